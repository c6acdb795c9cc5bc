//! Checks that each exam question of a lab can be printed, and shows a run or a piece of code.

use super::Linter;
use crate::teach::exam::{self, FILE, Material, Question};
use course_run::lab::Lab;
use std::collections::BTreeSet;

/// Checks the questions of `lab`, and returns their number.
pub fn check(linter: &mut Linter, lab: &Lab) -> usize {
    let workspace = linter.workspace;
    let mut file = linter.file(lab.file(FILE));
    let questions = match exam::questions(lab) {
        Ok(questions) => questions,
        Err(error) => {
            let message = format!("{error:#}");
            let error = message.strip_prefix(&format!("{}: ", file.name)).unwrap_or(&message);
            file.report_parse_error(error, "docs/teaching/exams.md, \"Exam questions\"");
            return 0;
        }
    };

    let mut ids = BTreeSet::new();
    for question in &questions {
        let Question { id, part, points, ask, answer, bug, code, pseudocode, run, experiment, .. } = question;
        let line = file.line(|line| line.trim() == format!("id = \"{id}\""));
        let mut report = |found: &str, expected: &str, next: &str| file.at_line(line, found, expected, next);

        if !ids.insert(id) {
            report(&format!("the id `{id}` twice"), "a unique id for each question", "rename one of them");
        }
        if !lab.sheet.parts.iter().any(|known| known.id == *part) {
            report(&format!("part = \"{part}\""), "a part of the lab", "correct it");
        }
        if *points == 0 {
            report("points = 0", "at least one point", "correct it");
        }
        if ask.trim().is_empty() || answer.trim().is_empty() {
            report("an empty `ask` or `answer`", "a question and its answer", "write the missing text");
        }
        if run.is_none() && code.is_empty() && pseudocode.is_none() && bug.is_none() {
            report(
                "a question with only text",
                "a run or a piece of code to analyze",
                "add `run`, `code`, `pseudocode` or `bug`",
            );
        }
        if let Some(path) = experiment
            && (run.is_none() || !lab.folder.path.join(path).is_file())
        {
            report(
                &format!("experiment = {experiment:?}"),
                "an experiment file in the lab, and a `run` that quotes its output",
                "correct it",
            );
        }

        match Material::of(workspace, lab, question) {
            Ok(material) => {
                for leftover in material.leftovers {
                    report(
                        &format!("`{leftover}` in the listing"),
                        "code without leftovers of the patch, which give the answer away",
                        "remove the line in the wrong solution's patch",
                    );
                }
            }
            Err(error) => report(
                &format!("{error:#}"),
                "a reference to an existing function or wrong solution",
                "correct `code` or `bug`",
            ),
        }
    }
    questions.len()
}
