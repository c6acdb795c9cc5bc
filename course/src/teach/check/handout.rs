//! Checks that a lab's handout has all required sections, and that its experiment files parse.

use super::{Checked, Linter};
use crate::book::render;
use crate::tree;
use anyhow::Result;
use course_run::lab::Folder;
use simnet::lab::experiment;
use simnet::{handout, text};

/// For each required section, a phrase that its heading must contain and a description of its contents.
const SECTIONS: [(&str, &str); 8] = [
    ("outcomes", "what a student will be able to do afterwards"),
    ("background", "the idea, including an explanation of the paper's figure"),
    ("invariants", "a numbered list of the properties that must always hold"),
    ("predict", "questions to answer before writing any code"),
    ("part", "each part: its files, tasks, commands and hours"),
    ("first minute", "which tests pass immediately, and which are expected to fail"),
    ("questions", "questions with collapsed answers"),
    ("going further", "what to read and build next"),
];

/// Checks the experiment files and the handout of a lab, including leftover merge conflict markers.
pub fn check(linter: &mut Linter, folder: &Folder) -> Result<()> {
    for path in tree::listed(&folder.path.join("experiments"), "toml")? {
        if let Err(error) = experiment::seed(&path) {
            let name =
                format!("{}/experiments/{}", folder.name, path.file_name().unwrap_or_default().display());
            linter.file(name).at_line(
                1,
                &error.root_cause().to_string(),
                "a valid experiment file",
                "correct it",
            );
        }
    }
    let mut file = linter.file(format!("{}/README.md", folder.name));
    if !folder.path.join("README.md").exists() {
        file.at_line(
            1,
            "no such file",
            "the lab's handout",
            "write it, using another lab's README as a model",
        );
        return Ok(());
    }

    let mut headings = Vec::new();
    let readme = text::read(folder.path.join("README.md")).unwrap_or_default();
    for page in handout::page_names(&readme) {
        let mut page = linter.file(format!("{}/{page}", folder.name));
        check_conflict_markers(&mut page);
        headings.extend(self::headings(&page.text));
    }

    let mut file = linter.file(format!("{}/README.md", folder.name));
    for (word, contents) in SECTIONS {
        if !headings.iter().any(|heading| heading.contains(word)) {
            let next = format!("add a heading such as `## {}{}`", word[..1].to_uppercase(), &word[1..]);
            file.at_line(
                1,
                &format!("no heading with \"{word}\""),
                &format!("a section for {contents}"),
                &next,
            );
        }
    }
    Ok(())
}

fn check_conflict_markers(page: &mut Checked) {
    for (number, line) in (1..).zip(page.text.clone().lines()) {
        if ["<<<<<<< ", ">>>>>>> "].iter().any(|marker| line.starts_with(marker)) {
            let next = "resolve the conflict and remove the markers";
            page.at_line(number, &format!("`{line}`"), "no merge conflict markers", next);
        }
    }
}

/// Returns the headings of a Markdown file in lowercase, ignoring lines in code blocks.
fn headings(text: &str) -> Vec<String> {
    render::sections(text).iter().map(|section| section.title.to_lowercase()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_in_code_blocks_are_not_headings() {
        assert_eq!(headings("# A\n```\n# not\n```\n## B c\ntext\n"), ["a", "b c"]);
    }
}
