//! Checks the exam questions of a lab: that each can be printed, and has a run or a piece of code to judge.

use super::Linter;
use crate::lab::Lab;
use crate::teach::exam::{self, FILE, Material, Question};
use std::collections::BTreeSet;

/// Checks the questions of a lab, and returns how many there are.
pub fn check(linter: &mut Linter, lab: &Lab) -> usize {
    let workspace = linter.workspace;
    let mut file = linter.file(lab.file(FILE));
    let questions = exam::questions(lab).unwrap_or_else(|error| {
        let whole = format!("{error:#}");
        let error = whole.strip_prefix(&format!("{}: ", file.name)).unwrap_or(&whole);
        file.unread(error, "course/TEACHING.md, \"Exam questions\"");
        Vec::new()
    });
    let mut ids = BTreeSet::new();
    for question in &questions {
        let Question { id, part, points, ask, answer, bug, code, run, experiment, .. } = question;
        let line = file.line(|line| line.trim() == format!("id = \"{id}\""));
        let mut find = |read: &str, expected: &str, next: &str| file.at_line(line, read, expected, next);
        if !ids.insert(id) {
            find(&format!("the id `{id}` twice"), "a name for each question", "rename one");
        }
        if !lab.sheet.parts.iter().any(|known| known.id == *part) {
            find(&format!("part = \"{part}\""), "a part of the lab", "correct it");
        }
        if *points == 0 {
            find("points = 0", "at least one point", "correct it");
        }
        if ask.trim().is_empty() || answer.trim().is_empty() {
            find("an empty text", "a question and its answer", "write it");
        }
        if run.is_none() && code.is_empty() && bug.is_none() {
            find("only words", "a run or a piece of code to judge", "add `run`, `code` or `bug`");
        }
        if experiment.as_ref().is_some_and(|named| run.is_none() || !lab.folder.path.join(named).is_file()) {
            find(
                &format!("experiment = {experiment:?}"),
                "a file of the lab, whose run is quoted",
                "correct it",
            );
        }
        if let Err(error) = Material::of(workspace, lab, question) {
            find(&format!("{error:#}"), "what the question shows", "correct `code` or `bug`");
        }
    }
    questions.len()
}
