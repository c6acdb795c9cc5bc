//! Checks that each task has its hints, and that each hint has an existing subject.

use super::{Checked, Linter};
use crate::hints::{self, Hint, Hints};
use crate::lab::Lab;
use crate::tasks;
use crate::teach::tree;
use anyhow::Result;
use simnet::nearest;
use std::collections::BTreeSet;

/// A step longer than this belongs in the handout.
const LONGEST: usize = 300;

/// Checks the hints of a lab.
pub fn check(linter: &mut Linter, lab: &Lab) -> Result<()> {
    let sources = tree::read_folder(&linter.workspace.root, &lab.folder.name)?;
    let is_said = |words: &str| tree::sources(&sources).any(|(_, text)| text.contains(words));
    let mut file = linter.file(lab.file(hints::FILE));
    let hints = match toml::from_str::<Hints>(&file.text) {
        Ok(hints) => hints,
        Err(error) => {
            file.unread(&error.to_string(), "course/README.md, \"hints.toml\"");
            return Ok(());
        }
    };
    let tasks: BTreeSet<String> = tasks::all(lab).into_iter().map(|task| task.task).collect();
    for task in tasks.iter().filter(|task| hints.of_name(task).is_none()) {
        let expected = "three steps for each task: the idea, where to look, nearly the answer";
        let next = "add a [[hint]] with `for` and `steps` (course/README.md, \"hints.toml\")";
        file.at_line(1, &format!("no hint for \"{task}\""), expected, next);
    }
    let mut seen = BTreeSet::new();
    for hint in &hints.all {
        for key in &hint.keys {
            let is_task = key.strip_prefix("Part ").is_some_and(|rest| rest.get(1..3) == Some(": "));
            let (known, expected) = match key {
                _ if is_task => (tasks.contains(key), "a task of this lab's regions"),
                _ if key.starts_with("part_") => (lab.test(key).is_ok(), "a graded test of this lab"),
                _ => (is_said(key), "the first words of a rule in the lab's sources"),
            };
            if !known {
                let near = nearest::hint(key, tasks.iter().map(String::as_str));
                file.at(key, &format!("a hint for \"{key}\"{near}"), expected, "correct it");
            }
            if !seen.insert(key) {
                file.at(key, &format!("a second hint for \"{key}\""), "one", "correct it");
            }
        }
        check_steps(&mut file, hint, &tasks);
    }
    Ok(())
}

fn check_steps(file: &mut Checked, hint: &Hint, tasks: &BTreeSet<String>) {
    let mut find = |key: &str, read: String, expected: &str| file.at(key, &read, expected, "correct it");
    let name = hint.keys.first().map_or("[[hint]]", String::as_str);
    if hint.keys.is_empty() {
        find(name, "a hint for nothing".to_owned(), "a task, a test, or the first words of a rule in `for`");
    }
    if let Some(task) = hint.task.as_ref().filter(|task| !tasks.contains(*task)) {
        find(task, format!("task = \"{task}\""), "a task of this lab's regions");
    }
    for step in &hint.steps {
        let length = step.chars().count();
        if step.trim().is_empty() || length > LONGEST {
            find(name, format!("a step of {length} letters"), "1 to 300 letters");
        }
    }
}
