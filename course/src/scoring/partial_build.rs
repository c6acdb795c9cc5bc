//! Compiles as much of a submission as possible, so that one error does not cost all points.
//!
//! `cargo course grade` and the hosted autograders share this module, and so award the same points.

use super::{stub_function, unsafe_code};
use crate::scoring::compiler::is_error_summary;
use crate::scoring::machine::machine_fault_in;
use crate::workspace::Files;
use anyhow::{Result, bail};
use course_run::lab::Lab;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The maximum length of a stored compile error, in bytes.
const MAX_ERROR_BYTES: usize = 4_000;

/// A way to compile a lab's starter with a student's files laid over it.
pub trait Compile {
    /// Whether the starter has a version of `file`, which is relative to the lab's directory.
    fn is_in_starter(&self, file: &str) -> bool;

    /// Compiles the lab and its graded tests, and returns the errors. If `only_check` is set, the result will
    /// not be run.
    fn compile(&self, files: &Files, only_check: bool) -> Result<Vec<CompileError>>;
}

/// Compiles as much of `files` as possible, and returns the files that had errors.
///
/// Functions with errors are stubbed out. If that is not enough, whole files are replaced by the starter's
/// until the rest compiles. `forbids_unsafe` states whether the compiler rejects unsafe code in this lab.
pub fn build(
    lab: &Lab,
    mut files: Files,
    forbids_unsafe: bool,
    compiler: &impl Compile,
) -> Result<Vec<BrokenFile>> {
    let mut broken: BTreeMap<String, BrokenFile> = BTreeMap::new();
    // A test proves that it passed by printing a random secret, which unsafe code could read from memory.
    if !forbids_unsafe {
        remove_unsafe_files(&mut files, &mut broken);
    }

    loop {
        let errors = compiler.compile(&files, false)?;
        let Some(first) = errors.first() else { break };
        if files.is_empty() {
            bail!(
                "the starter of {} does not compile with its graded tests:\n{}",
                lab.folder.name,
                first.text
            );
        }

        let is_changed = stub_out_functions(lab, &errors, &mut files, &mut broken);
        if is_changed {
            continue;
        }

        let mut blamed = blamed(lab, &errors, &files);
        if blamed.is_empty() {
            // The error is in a provided file, so a student file must have changed a signature or type that it
            // uses.
            blamed = culprit(&files, compiler)?;
        }
        for file in blamed {
            files.remove(&file);
            // Keep the first error, because later ones are often caused by it.
            let error =
                errors.iter().find(|error| error.files.contains(&compiled_path(lab, &file))).unwrap_or(first);
            let replaced = BrokenFile::replaced_by_starter(&file, &error.text);
            broken.entry(file).or_insert(replaced).functions.clear();
        }
    }

    let mut all: Vec<BrokenFile> =
        lab.sheet.student_files.iter().filter_map(|file| broken.remove(file)).collect();
    all.extend(broken.into_values());
    for broken in &mut all {
        broken.is_added = !compiler.is_in_starter(&broken.file);
    }
    Ok(all)
}

/// Returns the path under which the compiler reports the lab's `file`. It is relative to the package's Cargo workspace.
fn compiled_path(lab: &Lab, file: &str) -> String {
    if lab.folder.is_practical() { file.to_owned() } else { lab.file(file) }
}

/// Removes the files that contain unsafe code, and records them in `broken`.
fn remove_unsafe_files(files: &mut Files, broken: &mut BTreeMap<String, BrokenFile>) {
    for (file, bytes) in std::mem::take(files) {
        if let Some(line) = unsafe_code::first_line(&String::from_utf8_lossy(&bytes)) {
            let error = format!("error: line {line} uses `unsafe`, but only safe code is accepted");
            broken.insert(file.clone(), BrokenFile::replaced_by_starter(&file, &error));
        } else {
            files.insert(file, bytes);
        }
    }
}

/// Stubs out the student's functions that contain errors. Returns whether any function was changed.
fn stub_out_functions(
    lab: &Lab,
    errors: &[CompileError],
    files: &mut Files,
    broken: &mut BTreeMap<String, BrokenFile>,
) -> bool {
    let mut is_changed = false;
    for error in errors {
        let Some(file) = error.files.first().and_then(|file| file.strip_prefix(&compiled_path(lab, "")))
        else {
            continue;
        };
        let Some(bytes) = files.get(file) else { continue };
        let Ok(text) = std::str::from_utf8(bytes) else { continue };
        let Some((text, name)) = stub_function::without_function(text, error.line) else { continue };

        files.insert(file.to_owned(), text.into_bytes());
        let known = broken
            .entry(file.to_owned())
            .or_insert_with(|| BrokenFile::replaced_by_starter(file, &error.text));
        known.functions.push(name);
        is_changed = true;
    }
    is_changed
}

/// Returns the student's files that `errors` point to, relative to the lab's directory.
fn blamed(lab: &Lab, errors: &[CompileError], files: &Files) -> BTreeSet<String> {
    let lab_dir = compiled_path(lab, "");
    let mut blamed = BTreeSet::new();
    for error in errors {
        let mut in_lab = error.files.iter().filter_map(|path| path.strip_prefix(&lab_dir));
        if let Some(file) = in_lab.find(|file| files.contains_key(*file)) {
            blamed.insert(file.to_owned());
        }
    }
    blamed
}

/// Finds the student file whose replacement by the starter's version makes the lab compile. Returns all files
/// if no single file does.
fn culprit(files: &Files, compiler: &impl Compile) -> Result<BTreeSet<String>> {
    for file in files.keys() {
        let mut others = files.clone();
        others.remove(file);
        if compiler.compile(&others, true)?.is_empty() {
            return Ok(BTreeSet::from([file.clone()]));
        }
    }
    Ok(files.keys().cloned().collect())
}

/// A submitted file that did not compile.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BrokenFile {
    /// The path, relative to the lab's directory.
    pub file: String,
    /// The functions that were stubbed out. If empty, the whole file was replaced by the starter's version.
    pub functions: Vec<String>,
    /// The first compile error in the file.
    pub error: String,
    /// Whether the student has added the file, so that the starter has no version of it.
    #[serde(rename = "added", default)]
    pub is_added: bool,
}

impl BrokenFile {
    /// Records a file that was replaced by the starter's version.
    pub fn replaced_by_starter(file: &str, error: &str) -> Self {
        BrokenFile {
            file: file.to_owned(),
            functions: Vec::new(),
            error: truncated(error, MAX_ERROR_BYTES),
            is_added: false,
        }
    }

    /// Describes what was graded in place of the file.
    pub fn describe_fallback(&self) -> String {
        match self.functions.as_slice() {
            [] if self.is_added => format!("{} does not compile, so it was left out", self.file),
            [] => format!("{} does not compile, so the starter's version was graded", self.file),
            functions => {
                format!(
                    "{} was graded without the functions that do not compile: {}",
                    self.file,
                    functions.join(", ")
                )
            }
        }
    }
}

/// Truncates `text` to at most `max_bytes` bytes at a character boundary, and notes how much was cut.
pub fn truncated(text: &str, max_bytes: usize) -> String {
    if text.len() <= max_bytes {
        return text.to_owned();
    }
    let end = (0..=max_bytes).rev().find(|at| text.is_char_boundary(*at)).unwrap_or(0);
    format!("{}\n… and {} more bytes", &text[..end], text.len() - end)
}

/// An error reported by rustc.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CompileError {
    /// The files that the error mentions, relative to the Cargo workspace, starting with its primary location.
    pub files: Vec<String>,
    /// The 1-based line of the primary location, or 0 if there is none.
    pub line: usize,
    /// The message, as rustc renders it.
    pub text: String,
}

impl CompileError {
    /// Returns the error with which the build script of `lab` has rejected the student files that `message` names.
    pub fn of_build_script(lab: &Lab, message: &str) -> Self {
        let named = lab.sheet.student_files.iter().filter(|file| message.contains(*file));
        let files = named.map(|file| compiled_path(lab, file)).collect();
        CompileError { files, line: 0, text: format!("error: {message}") }
    }

    /// Whether the error points to no source file, as after a crash or a failure of the linker.
    pub fn has_no_location(&self) -> bool {
        self.files.is_empty()
    }
}

/// Fails if one of `errors` reports a fault of the machine. Errors with a location are never such a fault, because a
/// submission can choose their text.
pub fn ensure_no_machine_fault(errors: &[CompileError]) -> Result<()> {
    for error in errors.iter().filter(|error| error.has_no_location()) {
        if let Some(line) = machine_fault_in(&error.text) {
            bail!("the compiler did not finish: {line}");
        }
    }
    Ok(())
}

/// The fields of a rustc JSON diagnostic that the grader uses.
#[derive(Deserialize)]
struct Diagnostic {
    level: String,
    rendered: Option<String>,
    #[serde(default)]
    spans: Vec<Span>,
    #[serde(default)]
    children: Vec<Diagnostic>,
}

#[derive(Deserialize)]
struct Span {
    file_name: String,
    #[serde(default)]
    line_start: usize,
    is_primary: bool,
}

/// Extracts the errors from rustc's output, which has one JSON diagnostic per line.
pub fn compile_errors(text: &str) -> Vec<CompileError> {
    text.lines().filter_map(parse_error).collect()
}

/// Parses one JSON diagnostic. Returns `None` unless it is an error.
fn parse_error(line: &str) -> Option<CompileError> {
    let diagnostic: Diagnostic = serde_json::from_str(line).ok()?;
    // Skip warnings, and the final error that only counts the others.
    if !diagnostic.level.starts_with("error")
        || (diagnostic.spans.is_empty() && diagnostic.rendered.as_deref().is_some_and(is_error_summary))
    {
        return None;
    }

    let primary = diagnostic.spans.iter().filter(|span| span.is_primary);
    let others = diagnostic.spans.iter().filter(|span| !span.is_primary);
    let notes = diagnostic.children.iter().flat_map(|child| &child.spans);
    let line = primary.clone().next().map_or(0, |span| span.line_start);
    let files = primary.chain(others).chain(notes).map(|span| span.file_name.clone()).collect();
    Some(CompileError { files, line, text: diagnostic.rendered.unwrap_or_default().trim_end().to_owned() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn primary_location_is_listed_first() {
        let text = r#"{"message":"x","level":"error","spans":[{"file_name":"b.rs","is_primary":false},{"file_name":"a.rs","line_start":7,"is_primary":true}],"children":[{"level":"note","spans":[{"file_name":"c.rs","is_primary":true}],"children":[]}],"rendered":"error: x\n"}
{"message":"w","level":"warning","spans":[],"children":[],"rendered":"warning: w"}
{"message":"aborting due to 1 previous error","level":"error","spans":[],"children":[],"rendered":"error: aborting due to 1 previous error\n"}
not json"#;
        let expected = CompileError {
            files: ["a.rs", "b.rs", "c.rs"].map(str::to_owned).to_vec(),
            line: 7,
            text: "error: x".to_owned(),
        };
        assert_eq!(compile_errors(text), [expected]);
    }

    #[test]
    fn only_an_error_without_a_location_can_be_a_fault_of_the_machine() {
        for (files, text, is_fault) in [
            (vec![], "error: linking with `cc` failed\n  = note: ld terminated with signal 9 [Killed]", true),
            (vec![], "error: failed to write x.rmeta: No space left on device (os error 28)", true),
            (vec![], "error: values of the type `[u8; N]` are too big", false),
            (vec!["a.rs".to_owned()], "error: No space left on device", false),
        ] {
            let error = CompileError { files, line: 0, text: text.to_owned() };
            assert_eq!(ensure_no_machine_fault(&[error]).is_err(), is_fault, "{text}");
        }
    }
}
