//! Checks a handout that is split into pages: the list of pages, the links between them, and the files that each
//! part names. A handout with a single page passes.

use super::Linter;
use crate::book::chapters;
use crate::pages::handout_dir;
use crate::pages::section::Section;
use crate::tree::{self, Tree};
use anyhow::Result;
use course_run::lab::{Lab, Part};
use pulldown_cmark::{Event, Parser, Tag};
use std::collections::BTreeSet;

/// The label of the files that a student edits in a part.
const EDIT: &str = "**Edit:**";
/// The label of the files that a student reads for a part.
const READ: &str = "**Read:**";
/// The table of pages, relative to the lab's directory.
const ALL_PAGES: &str = "README.md#pages";

/// Checks all that does not need a starter.
pub fn check(linter: &mut Linter, lab: &Lab) -> Result<()> {
    let pages = lab.pages();
    if pages.len() == 1 {
        return Ok(());
    }

    check_list(linter, lab, &pages)?;
    for position in 0..pages.len() {
        check_navigation(linter, lab, &pages, position);
    }
    for part in &lab.with_practical().sheet.parts {
        match page_of(lab, part) {
            Some(page) => check_opening(linter, lab, &page, part),
            None => linter.file(lab.file("README.md")).at_line(
                1,
                &format!("no page for {}", part.name()),
                &format!("a page that starts with `# {}: {}`", part.name(), part.title),
                "write the page, and list it in the table under `## Pages`",
            ),
        }
    }
    Ok(())
}

/// Checks that `starter` has the files that each part tells students to read.
pub fn check_files_to_read(linter: &mut Linter, lab: &Lab, starter: &Tree) {
    if lab.pages().len() == 1 {
        return;
    }

    for page in lab.with_practical().sheet.parts.iter().filter_map(|part| page_of(lab, part)) {
        let mut file = linter.file(&page);
        let Some(opening) = Opening::parse(&file.text) else { continue };
        for link in opening.read {
            if !tree::resolve(&page, &link).is_some_and(|path| starter.contains_key(&path)) {
                let line = file.line(|line| line.starts_with(READ));
                let found = format!("a link to `{link}`, which is not a file of a starter");
                file.at_line(line, &found, "files that students have", "correct or remove the link");
            }
        }
    }
}

/// Checks that the listed pages are exactly the Markdown files beside the README and in `handout/`, apart
/// from the appendix.
fn check_list(linter: &mut Linter, lab: &Lab, pages: &[String]) -> Result<()> {
    let prefix = handout_dir::prefix(lab);
    for page in pages {
        let name = page.trim_prefix(prefix);
        if name.contains('/') || lab.read(page).is_none() {
            let mut readme = linter.file(lab.file("README.md"));
            let line = readme.line(|line| line.starts_with('|') && line.contains(page));
            let expected = format!("a text file directly in {0}/handout or in {0}", lab.folder.name);
            readme.at_line(
                line,
                &format!("the page `{page}`"),
                &expected,
                "write the page, or correct its row",
            );
        }
    }

    let mut names = markdown_files(lab, "")?;
    names.extend(markdown_files(lab, prefix)?);
    for name in names {
        if name != "APPENDIX.md" && !pages.contains(&name) {
            linter.file(lab.file(&name)).at_line(
                1,
                "a page that README.md does not list, so that the book and the tests skip it",
                "a link to it in the first column of the table under `## Pages`",
                "add a row for the page, or remove the page",
            );
        }
    }
    Ok(())
}

/// Returns the lab-relative paths of the Markdown files in the directory `prefix`, which is empty or ends with `/`.
fn markdown_files(lab: &Lab, prefix: &str) -> Result<BTreeSet<String>> {
    let paths = tree::listed(&lab.folder.path.join(prefix), "md")?;
    let names = paths.iter().filter_map(|path| path.file_name());
    Ok(names.map(|name| format!("{prefix}{}", name.display())).collect())
}

/// Checks that `pages[position]` ends with links to the previous and the next page.
fn check_navigation(linter: &mut Linter, lab: &Lab, pages: &[String], position: usize) {
    let page = &pages[position];
    let Some(text) = lab.read(page) else { return };
    let all_pages = handout_dir::link(page, ALL_PAGES);

    let mut expected = Vec::new();
    if position > 0 {
        expected.push(format!("Previous: […]({})", handout_dir::link(page, &pages[position - 1])));
    }
    if position > 1 {
        expected.push(format!("[All pages]({all_pages})"));
    }
    if let Some(next) = pages.get(position + 1) {
        expected.push(format!("Next: […]({})", handout_dir::link(page, next)));
    }
    let expected = expected.join(" · ");

    let navigation = &text[chapters::without_navigation(&text).len()..];
    if neighbors(navigation, &all_pages) != neighbors(&expected, &all_pages) {
        let last_line = text.trim_end().lines().last().unwrap_or_default();
        linter.file(lab.file(page)).at_line(
            text.trim_end().lines().count().max(1),
            &format!("the last line `{last_line}`"),
            &format!("a line `---`, an empty line, and `{expected}`"),
            "end the page with these links, which follow the order of the table under `## Pages`",
        );
    }
}

/// Returns the targets of a line of navigation links, except for the optional link to the table of pages.
fn neighbors(navigation: &str, all_pages: &str) -> Vec<String> {
    links(navigation).into_iter().filter(|link| link != all_pages).collect()
}

/// Returns the path of the page whose title is the name of `part`.
pub fn page_of(lab: &Lab, part: &Part) -> Option<String> {
    let section = Section::of(lab, part)?;
    (section.level == 1).then_some(section.file)
}

/// Checks that the page of `part` begins with the part's files, and with files to read.
fn check_opening(linter: &mut Linter, lab: &Lab, page: &str, part: &Part) {
    let page_in_lab = page.strip_prefix(&lab.file("")).unwrap_or(page);
    let mut file = linter.file(page);
    let Some(opening) = Opening::parse(&file.text) else {
        let edit: Vec<String> = part
            .files
            .iter()
            .map(|file| format!("[`{file}`]({})", handout_dir::link(page_in_lab, file)))
            .collect();
        let expected = format!("these paragraphs below the title:\n{EDIT} {}.\n\n{READ} …", edit.join(", "));
        file.at_line(
            1,
            "a page that does not begin with the files to edit and to read",
            &expected,
            "add them",
        );
        return;
    };

    let files: BTreeSet<String> =
        part.files.iter().map(|file| handout_dir::link(page_in_lab, file)).collect();
    if opening.edit != files {
        let line = file.line(|line| line.starts_with(EDIT));
        let expected = format!("links to the `files` of {} in lab.toml: {}", part.name(), list(&files));
        let next = "correct the links, or lab.toml";
        file.at_line(line, &format!("links to {}", list(&opening.edit)), &expected, next);
    }
    if opening.read.is_empty() {
        let line = file.line(|line| line.starts_with(READ));
        file.at_line(line, "no link to a file", "links to the few files that the part needs", "add them");
    }
}

fn list(files: &BTreeSet<String>) -> String {
    if files.is_empty() {
        return "no file".to_owned();
    }
    files.iter().map(|file| format!("`{file}`")).collect::<Vec<_>>().join(", ")
}

/// The files that the start of a part's page links to, relative to the page.
struct Opening {
    edit: BTreeSet<String>,
    read: BTreeSet<String>,
}

impl Opening {
    /// Returns `None` unless the two labeled paragraphs follow the title. A bullet list may follow each of them.
    fn parse(page: &str) -> Option<Self> {
        let page = page.replace("\r\n", "\n");
        let blocks = page.split("\n\n").map(str::trim).filter(|block| !block.is_empty());
        let mut blocks = blocks.skip(1).peekable();

        let mut files_after = |label: &str| {
            let mut text = blocks.next()?.strip_prefix(label)?.to_owned();
            while let Some(items) = blocks.next_if(|block| block.starts_with("- ")) {
                text = format!("{text}\n\n{items}");
            }
            Some(linked_files(&text))
        };
        Some(Opening { edit: files_after(EDIT)?, read: files_after(READ)? })
    }
}

/// Returns the local files that `text` links to.
fn linked_files(text: &str) -> BTreeSet<String> {
    let mut files = BTreeSet::new();
    for link in links(text) {
        let file = link.split('#').next().unwrap_or_default();
        if !file.is_empty() && !file.contains(':') {
            files.insert(file.to_owned());
        }
    }
    files
}

/// Returns the targets of the links in `text`.
fn links(text: &str) -> Vec<String> {
    let mut targets = Vec::new();
    for event in Parser::new(text) {
        if let Event::Start(Tag::Link { dest_url, .. }) = event {
            targets.push(dest_url.to_string());
        }
    }
    targets
}
