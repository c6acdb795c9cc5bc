//! Whole-file tasks, in which students design everything in a file, including its types.
//!
//! The file's first line is `// solution: file — Part A: task title`, and the starter has a handwritten stub in
//! its place. The reference solution's further modules start with `// solution: omit`.
//!
//! Ordinary regions in the file are its **subtasks**. Each has its own title, part and hint, but the stub need
//! not have a function for it.

use crate::teach::starter::regions::{self, Region};
use crate::tree::{self, Tree};
use crate::workspace::modules::module_dir;
use crate::workspace::selection::Selection;
use anyhow::{Context, Result, anyhow};
use course_run::lab::Lab;
use std::collections::BTreeMap;

/// The directory of a lab that holds the stubs, each at the path of the file that it replaces.
pub const STUB_DIR: &str = "starter";

/// Returns the files that belong to a whole-file task, each with that task's region. Paths are relative to the
/// lab's directory.
///
/// An omitted file belongs to the task whose module contains it. If there is none, it is not in the result.
pub fn files(lab: &Lab) -> BTreeMap<String, Region> {
    let mut tasks: BTreeMap<String, Region> = BTreeMap::new();
    for file in &lab.sheet.student_files {
        if let Some(text) = lab.read(file)
            && regions::is_all_solution(&text)
            && let Ok(regions) = regions::read(&text)
            && let Some(whole_file) = regions.first()
        {
            tasks.insert(file.clone(), whole_file.clone());
        }
    }
    if tasks.is_empty() {
        return tasks;
    }

    let sources = tree::read_dir(&lab.folder.path, "src").unwrap_or_default();
    let mut files = tasks.clone();
    for (path, _) in tree::sources(&sources).filter(|(_, text)| regions::is_omitted(text)) {
        // Of nested modules, the innermost one has the longest directory.
        let owners = tasks.iter().filter(|(file, _)| path.starts_with(&module_dir(file)));
        let owner = owners.max_by_key(|(file, _)| module_dir(file).len());
        if let Some((_, region)) = owner {
            files.insert(path.clone(), region.clone());
        }
    }
    files
}

/// Returns the files that hold the reference solution: the student files, and the files that starters omit.
pub fn solution_files(lab: &Lab) -> Vec<String> {
    let omitted = files(lab).into_keys().filter(|file| !lab.sheet.student_files.contains(file));
    lab.sheet.student_files.iter().cloned().chain(omitted).collect()
}

/// Returns the reference solution's version of the [`solution_files`].
pub fn solved_files(lab: &Lab) -> Result<BTreeMap<String, Vec<u8>>> {
    let mut solved = BTreeMap::new();
    for file in solution_files(lab) {
        let bytes = tree::read_file(&lab.folder.path.join(&file))?.bytes;
        solved.insert(file, bytes);
    }
    Ok(solved)
}

/// Returns the stub that replaces `file` in a starter.
pub fn stub(lab: &Lab, file: &str) -> Result<String> {
    // The stubs of a practical are among those of its lab.
    if let Some((_, package)) = lab.folder.name.split_once('/') {
        return stub(&Lab::load(lab.folder.of_lab())?, &format!("{package}/{file}"));
    }
    let path = format!("{STUB_DIR}/{file}");
    lab.read(&path).with_context(|| {
        format!("{} is a whole-file task, but its stub {} is missing", lab.file(file), lab.file(&path))
    })
}

/// Returns the student files with exactly the `solved` tasks implemented, and without any markers.
///
/// Paths are relative to the lab's directory. For `placeholders`, see [`regions::starter_with_placeholders`].
pub fn student_code(
    lab: &Lab,
    solved: impl Fn(&Region) -> bool,
    placeholders: &BTreeMap<String, String>,
) -> Result<BTreeMap<String, String>> {
    let whole = files(lab);
    let mut code = BTreeMap::new();
    for file in solution_files(lab) {
        let text = lab.read(&file).with_context(|| {
            format!("{} lists `{file}`, which is missing or is not a text file", lab.file("lab.toml"))
        })?;
        let is_unsolved_whole_file = whole.get(&file).is_some_and(|region| !solved(region));
        if is_unsolved_whole_file && regions::is_omitted(&text) {
            continue;
        }

        let text = if is_unsolved_whole_file {
            stub(lab, &file)?
        } else {
            regions::starter_with_placeholders(&text, &solved, placeholders)
                .map_err(|errors| anyhow!("{}: {}; next: cargo course check", lab.file(&file), errors[0]))?
        };
        let text = if file.ends_with(".rs") { text } else { regions::comment_out_todos(&text) };
        code.insert(file, text);
    }
    Ok(code)
}

/// Returns a lab's text files as a student may have received them, keyed by their path within the lab.
///
/// The regions of parts that are not selected are solved, because the instructor may have handed them out that way.
/// For the same reason, a file with subtasks has the reference solution's code around them.
pub fn handed_out(selection: &Selection, starter: &Tree) -> Result<BTreeMap<String, String>> {
    let lab = &selection.lab;
    let mut given = BTreeMap::new();
    for (path, file) in starter {
        if let (Some(path), Some(text)) = (path.strip_prefix(&lab.file("")), file.text()) {
            given.insert(path.to_owned(), text.to_owned());
        }
    }

    let divided: Vec<Region> = subtasks(lab).into_iter().map(|subtask| subtask.file).collect();
    let is_solved = |region: &Region| {
        if region.is_whole_file() { divided.contains(region) } else { !selection.contains(&region.part) }
    };
    given.extend(student_code(lab, is_solved, &BTreeMap::new())?);
    Ok(given)
}

/// A region inside a whole-file task.
pub struct Subtask {
    /// The region of the whole file.
    pub file: Region,
    /// The subtask's own region.
    pub subtask: Region,
}

/// Returns the subtasks of all whole-file tasks of `lab`.
pub fn subtasks(lab: &Lab) -> Vec<Subtask> {
    let mut found = Vec::new();
    for file in &lab.sheet.student_files {
        let regions = regions::read(&lab.read(file).unwrap_or_default()).unwrap_or_default();
        if let [file, subtasks @ ..] = &regions[..]
            && file.is_whole_file()
        {
            found.extend(
                subtasks.iter().map(|subtask| Subtask { file: file.clone(), subtask: subtask.clone() }),
            );
        }
    }
    found
}
