//! Finds the paths in a lab of the files that were uploaded without `src/`: one by one, or as the contents of a
//! directory.
//!
//! A file is matched by its name, without a suffix such as `-1` or ` (1)`, against the starter's files and the modules
//! that the student's files declare. If several candidates have the name, these are preferred, in this order:
//!
//! 1. a file in a directory with the same name as in the upload;
//! 2. a file that the upload resembles;
//! 3. a file that is not provided code.
//!
//! If several still remain, the upload is left out and gets a remark. A file that matches nothing is placed in `src/`.

use crate::scoring::own_files::is_same_text;
use crate::syntax::tokens;
use crate::teach::grade::download::upload::{namesake, repeated};
use crate::tree::{self, Tree};
use crate::workspace::Files;
use crate::workspace::modules::module_dir;
use course_run::lab::Lab;
use std::collections::{BTreeMap, BTreeSet};

/// The most module names that are considered. A submission is read outside the sandbox, so its memory must be bounded.
const MAX_MODULE_NAMES: usize = 1_000;

/// The longest path of a module that is considered.
const MAX_MODULE_PATH_BYTES: usize = 256;

/// The most modules of one name that are considered, which bounds the work for each uploaded file.
const MAX_MODULES_PER_NAME: usize = 16;

/// A file that was uploaded without its path in the lab.
pub struct LooseFile {
    /// The path under which it was submitted.
    pub path: String,
    /// The contents.
    pub bytes: Vec<u8>,
    /// The number of a repeated upload, as in `log (1).rs`, or 0.
    upload_number: u32,
}

/// The modules that a student's files declare.
#[derive(Default, PartialEq, Eq)]
pub struct Modules {
    /// Maps a module's name to the directories, each with a final slash, in which the compiler looks for it.
    directories: BTreeMap<String, BTreeSet<String>>,
}

impl Modules {
    /// Adds each `mod name;` without a `#[path]` in `bytes`, which are the contents of the lab's `file`.
    pub fn add_declared(&mut self, file: &str, bytes: &[u8]) {
        if !file.starts_with("src/") || !file.ends_with(".rs") {
            return;
        }
        let directory = match file {
            "src/lib.rs" | "src/main.rs" => "src/".to_owned(),
            _ => module_dir(file),
        };

        let tokens = tokens::read(&String::from_utf8_lossy(bytes));
        let words: Vec<&str> = tokens.iter().map(|token| token.text.as_str()).collect();
        for statement in words.split_inclusive(|word| *word == ";") {
            if let [before @ .., "mod", name, ";"] = statement
                && !before.windows(3).any(|words| words == ["#", "[", "path"])
            {
                self.add(&directory, name);
            }
        }
    }

    /// Adds the module `name` in `directory`, unless its path is not a plain module path or a limit is reached.
    fn add(&mut self, directory: &str, name: &str) {
        if directory.len() + name.len() > MAX_MODULE_PATH_BYTES || self.directories.len() >= MAX_MODULE_NAMES
        {
            return;
        }
        // The directory of a file called `...rs` ends in `..`, through which provided code could be overwritten.
        if directory.contains('.') || name.contains('.') {
            return;
        }

        let directories = self.directories.entry(name.to_owned()).or_default();
        if directories.len() < MAX_MODULES_PER_NAME {
            directories.insert(directory.to_owned());
        }
    }

    /// Returns the paths at which the compiler would use a file called `name` that was uploaded in `directory`.
    fn paths(&self, directory: Option<&str>, name: &str) -> Vec<String> {
        let (module, file) = match directory {
            Some(directory) if name == "mod.rs" => (directory, format!("{directory}/mod.rs")),
            _ => (name.trim_end_matches(".rs"), name.to_owned()),
        };
        self.directories.get(module).into_iter().flatten().map(|parent| format!("{parent}{file}")).collect()
    }
}

/// The files that one student's submission for a lab can have.
pub struct Layout<'a> {
    /// The lab.
    pub lab: &'a Lab,
    /// The workspace as it was handed out.
    pub starter: &'a Tree,
    /// The modules that the student's files declare, whichever upload they are in.
    pub modules: Modules,
    /// Whether the student submitted just one Rust file.
    pub is_only_file: bool,
}

impl Layout<'_> {
    /// Returns `files`, keyed by their paths in the lab. A file that is left out gets a remark in `notes`, unless it
    /// is under a `src/` directory or is neither a Rust file nor a student file.
    pub fn place(&self, files: Files, notes: &mut Vec<String>) -> BTreeMap<String, LooseFile> {
        let mut placed: BTreeMap<String, LooseFile> = BTreeMap::new();
        for (path, bytes) in files {
            // Skip files under a `src/` directory. If they were this lab's, their full path would have matched
            // already.
            if path.split('/').any(|part| part == "src") {
                continue;
            }

            let (name, mut upload_number) = split_upload_number(&path);
            let candidates = if path.ends_with(".rs") {
                self.candidates(directory_name(&path), &name, &bytes)
            } else if let Some((file, number)) = namesake(&path, &self.lab.sheet.student_files) {
                upload_number = number;
                vec![file.clone()]
            } else {
                continue;
            };
            let file = match candidates.as_slice() {
                [] => format!("src/{name}"),
                [file] => file.clone(),
                several => {
                    notes.push(format!(
                        "{path} could be any of {}; next: ask the student to submit the directories too",
                        several.join(", ")
                    ));
                    continue;
                }
            };

            if let Some(other) = placed.get(&file) {
                let original = self.starter.get(&self.lab.file(&file));
                let is_changed =
                    |bytes: &[u8]| !original.is_some_and(|given| is_same_text(&given.bytes, bytes));
                if (is_changed(&other.bytes), other.upload_number) >= (is_changed(&bytes), upload_number) {
                    notes.push(format!("{path} was ignored in favor of {}", other.path));
                    continue;
                }
                notes.push(format!("{} was ignored in favor of {path}", other.path));
            }
            placed.insert(file, LooseFile { path, bytes, upload_number });
        }
        placed
    }

    /// Returns the paths in the lab that best fit a file called `name` that was uploaded in `directory`.
    fn candidates(&self, directory: Option<&str>, name: &str, bytes: &[u8]) -> Vec<String> {
        let mut all = BTreeSet::from_iter(self.modules.paths(directory, name));
        for file in self.handed_out() {
            if fits(name, file, self.is_only_file) {
                all.insert(file.to_owned());
            }
        }

        let mut candidates = Vec::from_iter(all);
        prefer(&mut candidates, |file| directory_name(file) == directory);
        let similar = self.resemblance(&candidates).files_like(bytes);
        prefer(&mut candidates, |file| similar.contains(file));
        // A student may rewrite their own files, but may only add to the provided ones.
        prefer(&mut candidates, |file| !self.is_provided(file));
        candidates
    }

    /// Returns the student files, and the other files in the starter's `src/`.
    fn handed_out(&self) -> impl Iterator<Item = &str> {
        let lab_dir = format!("{}/", self.lab.folder.name);
        let in_lab = self.starter.keys().filter_map(move |path| path.strip_prefix(&lab_dir));
        let student_files = self.lab.sheet.student_files.iter().map(String::as_str);
        in_lab.filter(|file| file.starts_with("src/")).chain(student_files)
    }

    /// Whether `file` is in the starter's `src/`, and is not a student file.
    pub fn is_provided(&self, file: &str) -> bool {
        let is_student_file = self.lab.sheet.student_files.iter().any(|own| own == file);
        file.starts_with("src/") && !is_student_file && self.starter.contains_key(&self.lab.file(file))
    }

    /// Prepares to compare uploaded files with the starter's version of the `candidates`.
    pub fn resemblance(&self, candidates: &[String]) -> Resemblance<'_> {
        let mut lines_by_file = BTreeMap::new();
        for file in candidates {
            if let Ok(text) = tree::text(self.starter, &self.lab.file(file)) {
                lines_by_file.insert(file, line_set(text));
            }
        }

        let is_unique = |line: &str| lines_by_file.values().filter(|lines| lines.contains(line)).count() == 1;
        let mut unique_lines = BTreeMap::new();
        for (&file, lines) in &lines_by_file {
            unique_lines.insert(file.clone(), lines.iter().copied().filter(|line| is_unique(line)).collect());
        }
        Resemblance { unique_lines }
    }
}

/// Recognizes the file of the starter from which an uploaded file is derived.
pub struct Resemblance<'a> {
    /// The lines that the starter has in each candidate and in no other.
    unique_lines: BTreeMap<String, BTreeSet<&'a str>>,
}

impl Resemblance<'_> {
    /// Returns the candidates of whose unique lines `bytes` have more than a third.
    pub fn files_like(&self, bytes: &[u8]) -> BTreeSet<String> {
        let text = String::from_utf8_lossy(bytes);
        let uploaded = line_set(&text);
        let mut similar = BTreeSet::new();
        for (file, unique) in &self.unique_lines {
            if uploaded.iter().filter(|line| unique.contains(**line)).count() * 3 > unique.len() {
                similar.insert(file.clone());
            }
        }
        similar
    }
}

/// Keeps only the preferred `candidates`, if there are any.
fn prefer(candidates: &mut Vec<String>, is_preferred: impl Fn(&str) -> bool) {
    if candidates.iter().any(|file| is_preferred(file)) {
        candidates.retain(|file| is_preferred(file));
    }
}

/// Returns the lines of `text` without their indentation, apart from the empty ones.
fn line_set(text: &str) -> BTreeSet<&str> {
    text.lines().map(str::trim).filter(|line| !line.is_empty()).collect()
}

/// Returns the name of the directory that directly contains `path`.
fn directory_name(path: &str) -> Option<&str> {
    path.rsplit('/').nth(1)
}

/// Splits a file name into its original name and its re-upload number, as in `log (1).rs` or Canvas's
/// `log-1.rs`.
pub fn split_upload_number(path: &str) -> (String, u32) {
    let name = path.rsplit('/').next().unwrap_or(path);
    let (stem, number) = repeated(name.trim_suffix(".rs"));
    (format!("{stem}.rs"), number)
}

/// Whether the uploaded file `name` matches the lab's `file`.
///
/// Learning platforms prefix the name with the student's name and ID numbers. If the upload is a single file,
/// any prefix is accepted.
fn fits(name: &str, file: &str, is_only_file: bool) -> bool {
    let file_name = file.rsplit('/').next().unwrap_or(file);
    let Some(prefix) = name.strip_suffix(file_name) else { return false };
    match prefix.strip_suffix(['_', '-', ' ']) {
        Some(student) => is_only_file || student.ends_with(|last: char| last.is_ascii_digit()),
        None => prefix.is_empty(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn declared_modules_are_bounded() {
        let mut modules = Modules::default();
        modules.add_declared(&format!("src/{}.rs", "a".repeat(MAX_MODULE_PATH_BYTES)), b"mod part;");
        assert!(modules.directories.is_empty());

        for number in 0..2 * MAX_MODULE_NAMES {
            let text = format!("mod part; mod part_{number};");
            modules.add_declared(&format!("src/file_{number}.rs"), text.as_bytes());
        }
        assert_eq!(modules.directories.len(), MAX_MODULE_NAMES);
        assert_eq!(modules.paths(None, "part.rs").len(), MAX_MODULES_PER_NAME);
    }

    #[test]
    fn uploaded_name_matches_despite_prefixes_and_upload_numbers() {
        for (uploaded, number) in [
            ("log.rs", 0),
            ("a/log (2).rs", 2),
            ("log-1.rs", 1),
            ("lee_12_345_log-3.rs", 3),
            ("lee_19 log.rs", 0),
        ] {
            let (name, parsed) = split_upload_number(uploaded);
            assert!(fits(&name, "src/log.rs", false) && parsed == number, "{uploaded}: {name} {parsed}");
        }
        for other in ["my_log.rs", "backlog.rs", "logs.rs"] {
            assert!(!fits(&split_upload_number(other).0, "src/log.rs", false), "{other}");
        }
        assert!(fits("anna_log.rs", "src/log.rs", true));
    }
}
