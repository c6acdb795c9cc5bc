//! Lists the book's chapters in reading order, and splits them into sections.

use super::{render, solved_parts};
use crate::pages::{CAPSTONE_PAGE, handout_dir};
use crate::workspace::paths;
use anyhow::Result;
use course_run::lab::{self, Folder, primer};
use course_run::workspace::{Workspace, files};
use simnet::{handout, text};

/// One Markdown file of the course, which becomes one page of the book.
#[derive(Debug, Default)]
pub struct Chapter {
    /// The source file, relative to the workspace root, such as `07-paxos/README.md`.
    pub file: String,
    /// The name of the output file, such as `07-paxos.html`.
    pub page: String,
    /// The sidebar heading under which this chapter is listed. It is empty for the first chapter.
    pub group: &'static str,
    /// The lab or the primer that this chapter belongs to, if any.
    pub lab: Option<Folder>,
    /// The Markdown source, without the links to the previous and the next page.
    pub text: String,
    /// The sections in document order. The first heading is the chapter's title.
    pub sections: Vec<Section>,
}

/// A heading and the text below it, up to the next heading.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Section {
    /// The heading level: 1 for `#`, 2 for `##`.
    pub level: usize,
    /// The link anchor, generated in the same way as on GitHub.
    pub id: String,
    /// The heading without markup.
    pub title: String,
    /// The section's plain text, for the search index.
    pub text: String,
}

impl Chapter {
    /// Parses a chapter that is not part of a book, and so has no page or group.
    pub fn new(file: &str, text: String) -> Self {
        Chapter { file: file.to_owned(), sections: render::sections(&text), text, ..Chapter::default() }
    }

    /// Returns the first heading, or the file name if there is none.
    pub fn title(&self) -> &str {
        self.sections.first().map_or(&self.file, |section| &section.title)
    }

    /// Returns whether this is a lab's page other than its README, under which it is then listed.
    pub fn is_nested(&self) -> bool {
        self.lab.as_ref().is_some_and(|lab| self.file != format!("{}/README.md", lab.name))
    }

    /// Returns a title that is unique in the book, such as `Lab 07, Part A: The acceptor`.
    pub fn full_title(&self) -> String {
        let title = self.title();
        match &self.lab {
            Some(lab) if self.is_nested() && lab.is_primer() => format!("Rust primer, {title}"),
            Some(lab) if self.is_nested() && !title.starts_with("Lab ") => {
                format!("Lab {:02}, {title}", lab.number)
            }
            _ => title.to_owned(),
        }
    }

    /// Returns the path that a recorded run beside this chapter has, relative to the workspace root.
    pub fn trace_file(&self) -> String {
        match self.file.rsplit_once('/') {
            Some((directory, _)) => format!("{directory}/{}", handout_dir::TRACE_FILE),
            None => handout_dir::TRACE_FILE.to_owned(),
        }
    }

    /// Returns the anchor of a section on the page that holds the whole book. An empty `section` stands for
    /// the start of the chapter.
    pub fn anchor_in_whole_book(&self, section: &str) -> String {
        let name = self.page.trim_end_matches(".html");
        if section.is_empty() { name.to_owned() } else { format!("{name}.{section}") }
    }
}

/// The page with a student's first step, with which the book opens. A starter has none, because its README has that role.
const START: &str = "docs/start.md";
/// The page whose title is that of the book.
pub const README: &str = "README.md";
/// The reference pages for working on the labs. A file that does not exist is skipped, as some are in a starter.
const FOR_STUDENTS: &[&str] = &[
    "docs/commands.md",
    "docs/commands/paths.md",
    "docs/commands/working.md",
    "docs/commands/testing.md",
    "docs/commands/running.md",
    "docs/debugging.md",
    "docs/machines.md",
    "docs/explorer.md",
    "docs/scenarios.md",
    "docs/glossary.md",
    "docs/labs.md",
    "docs/tested.md",
];
/// The reference pages for running and measuring programs.
const FOR_EXPERIMENTERS: &[&str] = &[
    "docs/experiments.md",
    "docs/experiments/project.md",
    "docs/experiments/measures.md",
    "docs/experiments/operations.md",
    "docs/experiments/database.md",
    "docs/experiments/faults.md",
    "docs/experiments/studies.md",
    "docs/experiments/figures.md",
    "docs/experiments/timeouts.md",
    "docs/experiments/notes.md",
    "docs/experiments/topologies.md",
    "docs/experiments/programs.md",
    "systems/README.md",
    "docs/experiments/bufferbloat.md",
    "docs/experiments/clusters.md",
    "docs/experiment-files.md",
    "docs/roles.md",
    "docker/README.md",
    "docs/kubernetes.md",
    "mininet/README.md",
];
/// The pages for those who test their own software with the framework.
const FOR_DEVELOPERS: &[&str] = &[
    "simnet/README.md",
    "simnet/core/src/program/guide.md",
    "simnet/core/src/network/faults.md",
    "docs/simtest.md",
    "docs/simtest-check.md",
    "docs/file-formats.md",
];
/// The pages on teaching and grading.
const FOR_INSTRUCTORS: &[&str] = &[
    "INSTRUCTORS.md",
    "docs/teaching.md",
    "docs/teaching/term.md",
    "docs/teaching/adapting.md",
    "docs/teaching/starters.md",
    "docs/teaching/slides.md",
    "docs/teaching/grading.md",
    "docs/teaching/grading/uploads.md",
    "docs/teaching/grading/results.md",
    "docs/teaching/grading/platforms.md",
    "docs/teaching/graders.md",
    "docs/teaching/exams.md",
    "docs/teaching/assignments.md",
    "docs/teaching/capstone.md",
];
/// The pages on changing the course.
const FOR_AUTHORS: &[&str] = &[
    "AUTHORING.md",
    "docs/teaching/authoring.md",
    "ARCHITECTURE.md",
    "CONTRIBUTING.md",
    "interop/README.md",
    "benchmarks/README.md",
    "solutions/README.md",
];

/// The groups of reference pages, each with its heading in the sidebar.
const REFERENCE: [(&str, &[&str]); 5] = [
    ("For students", FOR_STUDENTS),
    ("For experimenters", FOR_EXPERIMENTERS),
    ("For developers", FOR_DEVELOPERS),
    ("For instructors", FOR_INSTRUCTORS),
    ("For authors", FOR_AUTHORS),
];

/// Reads all chapters that exist, in reading order.
pub fn all(workspace: &Workspace) -> Result<Vec<Chapter>> {
    let contents = contents(workspace)?;
    let mut chapters = Vec::new();
    for (group, file) in &contents {
        let path = workspace.root.join(file);
        if path.is_file() {
            let lab = match file.split_once('/') {
                Some((primer::NAME, _)) => primer::folder(workspace),
                Some((name, _)) => Folder::read(&workspace.root.join(name)),
                None => None,
            };
            let text = without_navigation(&text::read(&path)?).to_owned();
            let page = if group.is_empty() { "index.html".to_owned() } else { page_name(file, &contents) };
            chapters.push(Chapter { page, group, lab, ..Chapter::new(file, text) });
        }
    }
    solved_parts::mark(workspace, &mut chapters)?;
    Ok(chapters)
}

/// Returns a page without its closing rule and the line of links to the previous and the next page.
pub fn without_navigation(page: &str) -> &str {
    match page.trim_end().rsplit_once("\n---\n") {
        Some((body, links)) if is_navigation(links.trim_start()) => body,
        _ => page,
    }
}

fn is_navigation(text: &str) -> bool {
    (text.starts_with("Previous: [") || text.starts_with("Next: [")) && !text.contains("\n\n")
}

/// Returns the group and the file of each possible chapter.
fn contents(workspace: &Workspace) -> Result<Vec<(&'static str, String)>> {
    let has_start = workspace.root.join(START).is_file();
    let mut contents = vec![("", if has_start { START } else { README }.to_owned())];

    let main_sequence = paths::main_sequence(workspace)?;
    let (main, further): (Vec<_>, Vec<_>) =
        lab::folders(workspace)?.into_iter().partition(|folder| main_sequence.contains(&folder.number));
    let further_group = if main.is_empty() { "Labs" } else { "Further labs" };
    let primer = Vec::from_iter(primer::folder(workspace));
    for (group, folders) in [("Rust", primer), ("Main sequence", main)] {
        for folder in folders {
            contents.extend(pages_of(&folder).into_iter().map(|file| (group, file)));
        }
    }
    contents.push(("Your own system", CAPSTONE_PAGE.to_owned()));
    for folder in further {
        contents.extend(pages_of(&folder).into_iter().map(|file| (further_group, file)));
    }

    if has_start {
        contents.push(("For students", README.to_owned()));
    }
    for (group, files) in REFERENCE {
        contents.extend(files.iter().map(|file| (group, (*file).to_owned())));
    }
    contents.extend(unlisted_docs(workspace)?.into_iter().map(|file| ("Other pages", file)));
    Ok(contents)
}

/// Returns the possible pages of a lab or of the primer.
fn pages_of(folder: &Folder) -> Vec<String> {
    let readme = text::read(folder.path.join(README)).unwrap_or_default();
    let mut files = handout::page_names(&readme);
    files.extend(["APPENDIX.md", "experiments/README.md"].map(str::to_owned));
    files.iter().map(|file| format!("{}/{file}", folder.name)).collect()
}

/// Returns the pages in `docs/` that have no fixed place in the book.
fn unlisted_docs(workspace: &Workspace) -> Result<Vec<String>> {
    let folder = workspace.root.join("docs");
    if !folder.is_dir() {
        return Ok(Vec::new());
    }
    let mut pages: Vec<String> =
        files::list_recursive(&folder)?.iter().map(|file| format!("docs/{file}")).collect();
    pages.retain(|file| {
        file.ends_with(".md")
            && file != START
            && REFERENCE.iter().all(|(_, listed)| !listed.contains(&file.as_str()))
    });
    pages.sort();
    Ok(pages)
}

/// Returns the name of a chapter's page. All pages share one directory, so `docs/commands.md` becomes
/// `docs-commands.html`. The name omits a lab's `handout/`, unless another file of `contents` would then share it.
fn page_name(file: &str, contents: &[(&str, String)]) -> String {
    let file = match handout_dir::flat_path(file) {
        Some(flat) if contents.iter().all(|(_, other)| *other != flat) => flat,
        _ => file.to_owned(),
    };
    let name = file.trim_end_matches(".md").trim_end_matches("/README").replace('/', "-");
    format!("{}.html", name.to_lowercase())
}
