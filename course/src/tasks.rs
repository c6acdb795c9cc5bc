//! The tasks of a student: each region of the solution, and whether it is written.
//!
//! The course's own repository has the regions themselves. A starter has `todo!`s in their place, which disappear as students write them, so `cargo
//! course starter` adds a list of all: `NN-topic/tasks.json`.

use crate::lab::{Lab, Part};
use crate::teach;
use crate::workspace::files;
use serde::{Deserialize, Serialize};

/// The list's name in a lab's folder.
pub const FILE: &str = "tasks.json";

/// A region to be written.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Task {
    /// The part's letter, `b`.
    pub part: String,
    /// `Part B: begin a ballot`.
    pub task: String,
    /// The file, relative to the lab's folder.
    pub file: String,
    /// The function that the region stands in.
    pub function: String,
    /// The `impl` around that function, `impl Reply`; empty when there is none, and absent in lists of earlier starters.
    #[serde(default)]
    pub within: Option<String>,
}

/// The place of a task in a student's file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Place {
    /// `07-paxos/src/acceptor.rs`.
    pub file: String,
    /// The line of its `todo!`, else that of its function; none when the function was renamed or removed.
    pub line: Option<usize>,
    /// The function.
    pub function: String,
    /// Whether its `todo!` is gone.
    pub written: bool,
    /// The first paragraph of the function's documentation.
    pub doc: String,
}

/// All tasks of a lab, in the order of its files.
pub fn all(lab: &Lab) -> Vec<Task> {
    files::read_json(&lab.folder.path.join(FILE)).unwrap_or_else(|| teach::tasks(lab))
}

/// The name of the function that a line begins.
pub fn function(line: &str) -> Option<&str> {
    let code = line.trim_start();
    let at = if code.starts_with("fn ") { 0 } else { code.find(" fn ")? + 1 };
    let before = &code[..at];
    let is_head = before.split_whitespace().all(|word| {
        ["pub", "async", "const", "unsafe", "extern"].contains(&word) || word.starts_with("pub(")
    });
    let name = &code[at + 3..];
    let end = name.find(|c: char| !c.is_alphanumeric() && c != '_').unwrap_or(name.len());
    (is_head && end > 0).then(|| &name[..end])
}

/// The `impl` around the function that begins at `head`, without its brace; empty when there is none.
pub fn within<'a>(lines: &[&'a str], head: usize) -> &'a str {
    if !lines[head].starts_with(char::is_whitespace) {
        return "";
    }
    let above = lines[..head].iter().rev();
    // The bounds of an `impl` may stand in lines of their own, after `where`.
    let begins = |line: &&str| line.starts_with(char::is_alphabetic) && !line.starts_with("where");
    let block = above.copied().find(begins).unwrap_or_default();
    if block.starts_with("impl") { block.trim_end_matches('{').trim_end() } else { "" }
}

/// The task whose function has a line, counted from 1, of a student's file (`07-paxos/src/acceptor.rs`).
pub fn at<'a>(lab: &Lab, tasks: &'a [Task], file: &str, line: usize) -> Option<&'a Task> {
    let own = file.strip_prefix(&format!("{}/", lab.folder.name))?;
    let text = lab.read(own)?;
    let lines: Vec<&str> = text.lines().collect();
    let around = lines.get(..line)?.iter().rposition(|line| function(line).is_some())?;
    tasks.iter().filter(|task| task.file == own).find(|task| head(task, &lines) == Some(around))
}

impl Task {
    /// The task without its part: `begin a ballot`.
    pub fn words(&self) -> &str {
        self.task.split_once(": ").map_or(&*self.task, |(_, words)| words)
    }

    /// Its place now.
    pub fn place(&self, lab: &Lab) -> Place {
        locate(self, lab.file(&self.file), &lab.read(&self.file).unwrap_or_default())
    }
}

/// The place of a task in the text of its file, which is called `file`.
pub fn locate(task: &Task, file: String, text: &str) -> Place {
    let lines: Vec<&str> = text.lines().collect();
    let todo = lines.iter().position(|line| is_todo(line, &task.task));
    // Two functions may have one task: this is the one around the `todo!`.
    let around = todo.and_then(|todo| lines[..todo].iter().rposition(|line| function(line).is_some()));
    let head = around.or_else(|| head(task, &lines));
    let doc = head.map_or(Vec::new(), |head| {
        let above = lines[..head].iter().rev().map(|line| line.trim_start());
        let above = above.take_while(|line| line.starts_with("///") || line.starts_with("#["));
        let mut doc: Vec<&str> = above.filter_map(|line| line.strip_prefix("///")).map(str::trim).collect();
        doc.reverse();
        // Later paragraphs, such as the errors, are left out.
        doc.into_iter().take_while(|line| !line.is_empty()).collect()
    });
    let named = head.and_then(|head| function(lines[head])).unwrap_or(&task.function).to_owned();
    let line = todo.or(head).map(|line| line + 1);
    Place { file, line, function: named, written: todo.is_none(), doc: doc.join(" ") }
}

/// The line where the function of a task begins. Two types may have a function of one name, so the `impl` around it counts too, unless the student
/// has changed that.
fn head(task: &Task, lines: &[&str]) -> Option<usize> {
    let named = || (0..lines.len()).rev().filter(|at| function(lines[*at]) == Some(&task.function));
    let own = named().find(|at| task.within.as_deref() == Some(within(lines, *at)));
    own.or_else(|| named().next())
}

/// Whether a line is the `todo!` of a task.
fn is_todo(line: &str, task: &str) -> bool {
    let Some((_, said)) = line.split_once("todo!(\"") else { return false };
    let said = said.replace("\\\"", "\"").replace("\\\\", "\\").replace("{{", "{").replace("}}", "}");
    said.strip_prefix(task).is_some_and(|rest| rest.starts_with('"'))
}

/// Whether nothing of a part is written yet.
pub fn is_untouched(lab: &Lab, part: &Part) -> bool {
    let mut own = all(lab).into_iter().filter(|task| task.part == part.id).peekable();
    own.peek().is_some() && own.all(|task| !task.place(lab).written)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_head_of_a_function_names_it() {
        assert_eq!(function("    pub async fn a(x: fn (u8)) {"), Some("a"));
        assert_eq!(function("fn b<T>() {"), Some("b"));
        for line in ["// a fn of x", "let fn_ = 1;", "call(fn x)", "fn (u8)"] {
            assert_eq!(function(line), None, "{line}");
        }
    }
}
