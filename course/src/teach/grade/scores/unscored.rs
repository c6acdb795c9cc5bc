//! The tasks of a practical that no test with points checks, so that only the instructor can judge them.

use crate::syntax::{functions, tokens};
use crate::teach::starter::hint_data;
use crate::workspace::{Files, tasks};
use anyhow::Result;
use course_run::lab::{Lab, Practical};
use serde::{Deserialize, Serialize};

/// The most lines of a task's code that are stored.
const MAX_LINES: usize = 200;

/// A task without points, as a student has submitted it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnscoredTask {
    /// The task's title.
    pub task: String,
    /// Whether the submission has the function, without a `todo!`.
    #[serde(rename = "written")]
    pub is_written: bool,
    /// The text of the function. It is empty if the submission has none of that name.
    pub code: String,
}

/// Returns the tasks without points in the submitted `files` of a practical's `package`. A lab has none.
pub fn tasks(package: &Lab, files: &Files) -> Result<Vec<UnscoredTask>> {
    if !package.folder.is_practical() {
        return Ok(Vec::new());
    }
    let lab = Lab::load(package.folder.of_lab())?;

    let mut unscored = Vec::new();
    for task in tasks::all(&lab, hint_data::tasks) {
        let has_points =
            package.graded().any(|test| test.points > 0 && test.task.as_ref() == Some(&task.task));
        if task.part != Practical::ID || has_points {
            continue;
        }
        let submitted = files.iter().find(|(file, _)| package.file(file) == lab.file(&task.file));
        let text = submitted.map(|(_, bytes)| String::from_utf8_lossy(bytes)).unwrap_or_default();
        let code = if task.function.is_empty() {
            first_lines(text.lines())
        } else {
            function_in(&text, &task.function)
        };

        let has_macro =
            tokens::read(&code).iter().any(|token| ["todo", "unimplemented"].contains(&&*token.text));
        let is_written = !code.is_empty() && !has_macro && tasks::locate(&task, String::new(), &text).written;
        unscored.push(UnscoredTask { task: task.task, is_written, code });
    }
    Ok(unscored)
}

/// Returns the lines of the function `name` in `text`, or nothing if there is no such function.
fn function_in(text: &str, name: &str) -> String {
    match functions::all(text).into_iter().find(|function| function.name == name) {
        Some(function) => first_lines(text.lines().take(function.ends).skip(function.begins - 1)),
        None => String::new(),
    }
}

fn first_lines<'a>(lines: impl Iterator<Item = &'a str>) -> String {
    Vec::from_iter(lines.take(MAX_LINES)).join("\n")
}
