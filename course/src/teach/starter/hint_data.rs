//! Extracts the data behind a starter's hints: the tasks, from the solution regions, and the known mistakes,
//! from the headers of the wrong solutions.

use crate::feedback::mistakes::Mistake;
use crate::teach::bugs::bug;
use crate::teach::starter::regions::{self, Region};
use crate::teach::starter::strays::Untracked;
use crate::teach::starter::whole_file;
use crate::workspace::tasks::{self, Task};
use course_run::lab::Lab;
use std::collections::BTreeMap;

/// Returns the tasks of `lab` and its practical, in the order of the student files.
pub fn tasks(lab: &Lab) -> Vec<Task> {
    let lab = &lab.with_practical();
    let mut found = Vec::new();
    for file in &lab.sheet.student_files {
        let Some(text) = lab.read(file) else { continue };
        found.extend(tasks_in_file(file, &text, || whole_file::stub(lab, file).unwrap_or_default()));
    }
    found
}

/// Returns the tasks in one file of the reference solution. A whole-file task is located at the first `todo!` of
/// its `stub`, and any other task at its region.
fn tasks_in_file(file: &str, text: &str, stub: impl Fn() -> String) -> Vec<Task> {
    let is_whole_file = regions::is_all_solution(text);
    let mut found = Vec::new();
    for region in regions::read(text).unwrap_or_default() {
        let (source, begin) = if region.is_whole_file() {
            let stub = stub();
            let todo = stub.lines().position(|line| line.contains(&regions::todo_call(&region)));
            (stub, todo.map_or(0, |at| at + 1))
        } else {
            (text.to_owned(), region.begin)
        };

        let lines: Vec<&str> = source.lines().collect();
        let header = lines[..begin].iter().rposition(|line| tasks::function(line).is_some());
        let function = header.and_then(|header| tasks::function(lines[header])).unwrap_or_default();
        found.push(Task {
            is_whole_file,
            is_subtask: is_whole_file && !region.is_whole_file(),
            part: region.part,
            task: region.task,
            file: file.to_owned(),
            function: function.to_owned(),
            within: header.map(|header| tasks::within(&lines, header).to_owned()),
            former_titles: Vec::new(),
        });
    }
    found
}

/// Returns the description of the mistake in each wrong solution (bug patch) of `lab`. Returns an empty list
/// if a patch is invalid, which `cargo course check` reports.
///
/// Mistakes in whole-file tasks are left out. They are stated in terms of the reference solution's design, so the
/// same failure says nothing about a student's.
pub fn mistakes(lab: &Lab) -> Vec<Mistake> {
    mistakes_without(lab, &Untracked::default())
}

/// Like [`mistakes`], but leaves out the `ignored` patches.
pub fn mistakes_without(lab: &Lab, ignored: &Untracked) -> Vec<Mistake> {
    let designed: Vec<String> = whole_file::files(lab).keys().map(|file| lab.file(file)).collect();
    let mut bugs = bug::all(&lab.folder.path).unwrap_or_default();
    bugs.retain(|bug| !ignored.contains(&bug::in_workspace(lab, &bug.path)));
    bugs.retain(|bug| !designed.iter().any(|file| bug.files.contains(file)));

    let whole_files = whole_file::files(&lab.with_practical());
    let mut mistakes = Vec::new();
    for bug in bugs {
        let tasks = tasks_of(lab, &bug, &whole_files);
        mistakes.push(Mistake {
            title: bug.title,
            wrong: bug.wrong,
            tests: bug.caught_by,
            rule: bug.rule,
            tasks,
        });
    }
    mistakes
}

/// Returns the titles of the tasks that `bug` changes. `whole_files` is [`whole_file::files`] of the lab with its practical.
pub fn tasks_of(lab: &Lab, bug: &bug::Bug, whole_files: &BTreeMap<String, Region>) -> Vec<String> {
    let text = |file: &str| simnet::text::read(lab.folder.path.parent()?.join(file)).ok();
    let mut tasks = changed(&simnet::text::read(&bug.path).unwrap_or_default(), text);
    for (file, region) in whole_files {
        if bug.files.contains(&lab.file(file)) && !tasks.contains(&region.task) {
            tasks.push(region.task.clone());
        }
    }
    tasks
}

/// Returns the titles of the tasks whose regions `patch` changes. `text` returns the unpatched contents of a
/// file.
fn changed(patch: &str, text: impl Fn(&str) -> Option<String>) -> Vec<String> {
    let mut found: Vec<String> = Vec::new();
    let mut source = String::new();
    let mut lines = patch.lines().peekable();
    while let Some(line) = lines.next() {
        if let Some(file) = line.strip_prefix("--- a/") {
            source = text(file).unwrap_or_default();
        }
        let Some(header) = line.strip_prefix("@@ -") else { continue };
        let stated =
            header.split([',', ' ']).next().and_then(|number| number.parse().ok()).unwrap_or(1_usize);

        // The hunk's original lines, and the indices of the changed ones among them.
        let mut old = Vec::new();
        let mut changed = Vec::new();
        while let Some(line) = lines.next_if(|line| line.is_empty() || line.starts_with([' ', '+', '-'])) {
            match line.split_at_checked(1) {
                Some(("+", _)) => changed.push(old.len().saturating_sub(1)),
                Some(("-", _)) if line.starts_with("--- a/") => {
                    source = text(&line[6..]).unwrap_or_default();
                    break;
                }
                Some((sign, rest)) => {
                    if sign == "-" {
                        changed.push(old.len());
                    }
                    old.push(rest);
                }
                None => old.push(""),
            }
        }

        // A hunk at line 0 creates a file, which has no regions yet.
        if stated == 0 {
            continue;
        }

        let begin = locate_hunk(&source, &old, stated - 1);
        for region in regions::read(&source).unwrap_or_default() {
            let inside = |at: &usize| (region.begin..=region.end).contains(&(begin + at + 1));
            if changed.iter().any(inside) && !found.contains(&region.task) {
                found.push(region.task);
            }
        }
    }
    found
}

/// Returns the 0-based line of `source` at which a hunk's original lines, `old`, begin.
///
/// The file may have changed since the diff was made, so this is the match that is closest to the `stated` line.
fn locate_hunk(source: &str, old: &[&str], stated: usize) -> usize {
    let lines: Vec<&str> = source.lines().collect();
    let matches = lines.windows(old.len().max(1)).enumerate().filter(|(_, window)| *window == old);
    let closest = matches.map(|(start, _)| start).min_by_key(|start| start.abs_diff(stated));
    closest.unwrap_or(stated)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOLUTION: &str = "\
impl Counter {
    /// Counts a step
    /// and gives the sum.
    #[inline]
    pub(crate) fn step(&mut self) -> u64 {
        // solution: begin — Part A: count a \"step\" {x}
        self.steps += 1;
        // solution: end
    }

    /// Takes a step back.
    fn undo<T>(&mut self) {
        // Speaks of fn here.
        // solution: begin — Part B: undo
        self.steps -= 1;
        // solution: end
    }
}
";

    #[test]
    fn task_is_located_by_its_function() {
        let tasks = tasks_in_file("src/counter.rs", SOLUTION, String::new);
        let functions: Vec<_> =
            tasks.iter().map(|task| (&*task.part, task.short_title(), &*task.function)).collect();
        assert_eq!(functions, [("a", "count a \"step\" {x}", "step"), ("b", "undo", "undo")]);

        let starter = regions::starter(SOLUTION, |region| region.part == "b").unwrap();
        let locate_task = |index: usize| tasks::locate(&tasks[index], "f".to_owned(), &starter);
        let step = locate_task(0);
        assert_eq!(
            (step.line, step.written, &*step.doc),
            (Some(6), false, "Counts a step and gives the sum.")
        );
        let undo = locate_task(1);
        assert_eq!((undo.line, undo.written, &*undo.doc), (Some(10), true, "Takes a step back."));
        let gone = tasks::locate(&tasks[1], "f".to_owned(), "fn undone() {}\n");
        assert_eq!((gone.line, gone.written), (None, true));
    }

    #[test]
    fn functions_with_the_same_name_are_distinguished_by_their_type() {
        let solution = "\
fn read() {
    // solution: begin — Part A: read anything
    got();
    // solution: end
}

impl Request {
    fn read() {
        // solution: begin — Part A: read a request
        got();
        // solution: end
    }
}

impl<'a> From<&'a str> for Reply {
    fn read() {
        // solution: begin — Part A: read a reply
        got();
        // solution: end
    }
}
";
        let written = regions::starter(solution, |_| true).unwrap();
        let lines = |tasks: &[Task]| -> Vec<Option<usize>> {
            tasks.iter().map(|task| tasks::locate(task, String::new(), &written).line).collect()
        };
        let mut tasks = tasks_in_file("src/message.rs", solution, String::new);
        assert_eq!(lines(&tasks), [Some(1), Some(6), Some(12)], "{written}");
        // Starters from earlier releases have no type names in their task lists.
        for task in tasks.iter_mut() {
            task.within = None;
        }
        assert_eq!(lines(&tasks), [Some(12); 3]);
    }

    const SOURCE: &str = "\
// A line that the diff does not know of.
fn one() {
    // solution: begin — Part A: one
    let a = 1;
    // solution: end
}

fn two() {
    // solution: begin — Part B: two
    let b = 2;
    let c = 3;
    // solution: end
}
";

    #[test]
    fn changed_regions_are_found_after_lines_have_moved() {
        let patch = "\
Bug: X

diff --git a/f.rs b/f.rs
--- a/f.rs
+++ b/f.rs
@@ -1,5 +1,5 @@
 fn one() {
     // solution: begin — Part A: one
-    let a = 1;
+    let a = 2;
     // solution: end
 }
@@ -9,4 +9,3 @@
     let b = 2;
-    let c = 3;
     // solution: end
 }
";
        assert_eq!(changed(patch, |_| Some(SOURCE.to_owned())), ["Part A: one", "Part B: two"]);
        assert_eq!(
            changed(&patch[..patch.rfind("@@ -9").unwrap()], |_| Some(SOURCE.to_owned())),
            ["Part A: one"]
        );
        assert!(changed(patch, |_| None).is_empty());
    }

    #[test]
    fn new_file_changes_no_region() {
        let patch = "diff --git a/g.rs b/g.rs\n--- /dev/null\n+++ b/g.rs\n@@ -0,0 +1 @@\n+fn three() {}\n";
        assert!(changed(patch, |_| Some(SOURCE.to_owned())).is_empty());
    }
}
