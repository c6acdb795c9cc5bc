//! The README of a lab has every section of the house's anatomy, and its experiments can be read.

use super::Linter;
use crate::book::render;
use crate::lab::Folder;
use crate::teach::tree;
use anyhow::Result;
use simnet::lab::experiment;

/// A word of each required heading, and the content of its section.
const SECTIONS: [(&str, &str); 8] = [
    ("outcomes", "what a student can do afterwards"),
    ("background", "the idea, with the paper's figure in words"),
    ("invariants", "what must always hold, numbered"),
    ("predict", "questions to answer before the first line of code"),
    ("part", "a section for each part: files, tasks, commands, hours"),
    ("first minute", "which tests pass at once and which must be red"),
    ("questions", "questions with folded answers"),
    ("going further", "what to read and build next"),
];

/// Checks the handout of a lab.
pub fn check(linter: &mut Linter, folder: &Folder) -> Result<()> {
    for path in tree::listed(&folder.path.join("experiments"), "toml")? {
        if let Err(error) = experiment::seed(&path) {
            let name =
                format!("{}/experiments/{}", folder.name, path.file_name().unwrap_or_default().display());
            linter.file(name).at_line(1, &error.root_cause().to_string(), "an experiment file", "correct it");
        }
    }
    let mut file = linter.file(format!("{}/README.md", folder.name));
    if !folder.path.join("README.md").exists() {
        file.at_line(1, "no such file", "the lab's handout", "write it, as the other labs' are");
        return Ok(());
    }
    for (number, line) in (1..).zip(file.text.clone().lines()) {
        if ["<<<<<<< ", ">>>>>>> "].iter().any(|marker| line.starts_with(marker)) {
            let expected = "one text: this is the mark of a merge that nobody has finished";
            file.at_line(
                number,
                &format!("`{line}`"),
                expected,
                "choose one of the two, and take the marks away",
            );
        }
    }
    let headings = headings(&file.text);
    for (word, what) in SECTIONS {
        if !headings.iter().any(|heading| heading.contains(word)) {
            let next = format!("add a heading such as `## {}{}`", word[..1].to_uppercase(), &word[1..]);
            file.at_line(1, &format!("no heading with \"{word}\""), &format!("a section for {what}"), &next);
        }
    }
    Ok(())
}

/// The headings of a Markdown file, in small letters; lines in code blocks do not count.
fn headings(text: &str) -> Vec<String> {
    render::sections(text).iter().map(|section| section.title.to_lowercase()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn headings_in_code_are_none() {
        assert_eq!(headings("# A\n```\n# not\n```\n## B c\ntext\n"), ["a", "b c"]);
    }
}
