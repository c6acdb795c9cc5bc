//! The graded tests of `lab.toml` and the functions of `tests/part_*.rs` must be the same.

use super::Linter;
use crate::lab::{Lab, Test};
use crate::tasks;
use crate::teach::tree;
use crate::workspace::files;
use anyhow::Result;
use std::collections::BTreeMap;
use std::path::Path;

/// A test function.
#[derive(Debug, PartialEq, Eq)]
struct Function {
    name: String,
    /// The line of its `fn`, from 1.
    line: usize,
    ignored: bool,
}

/// Checks the tests of a lab.
pub fn check(linter: &mut Linter, lab: &Lab) -> Result<()> {
    let mut files = functions_in(&lab.folder.path)?;
    files.retain(|file, _| file.starts_with("part_"));
    let mut sheet = linter.file(lab.file("lab.toml"));
    for test @ Test { name, file, .. } in lab.graded() {
        let path = lab.file_of(test);
        let Some(functions) = files.get(file) else {
            let read = format!("file = \"{file}\" for the test `{name}`");
            let next = "correct the name (without tests/ and .rs), or write the file";
            sheet.at(name, &read, &format!("a file {path}"), next);
            continue;
        };
        if functions.iter().all(|function| function.name != *name) {
            let expected = format!("a #[test] of this name in {path}");
            sheet.at(
                name,
                &format!("the graded test `{name}`"),
                &expected,
                "write the test, or correct the name",
            );
        }
    }
    for (stem, functions) in &files {
        let mut file = linter.file(lab.file(&format!("tests/{stem}.rs")));
        for Function { name, line, ignored } in functions {
            if !lab.graded().any(|test| test.name == *name && test.file == *stem) {
                let read = format!("the test `{name}`, which {} does not list", lab.file("lab.toml"));
                let next = "add a [[part.test]] for it, or move it to another file";
                file.at_line(*line, &read, "each #[test] of tests/part_*.rs graded", next);
            } else if *ignored {
                let read = format!("the graded test `{name}` is marked #[ignore]");
                file.at_line(
                    *line,
                    &read,
                    "graded tests run everywhere",
                    "take the mark away, or do not grade it",
                );
            }
        }
    }
    Ok(())
}

/// The names of the tests in `tests/` of a package.
pub fn names_in(package: &Path) -> Result<Vec<String>> {
    Ok(functions_in(package)?.into_values().flatten().map(|function| function.name).collect())
}

/// The test functions in `tests/` of a package, by their files without `.rs`.
fn functions_in(package: &Path) -> Result<BTreeMap<String, Vec<Function>>> {
    let stem = |path: &Path| path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
    let paths = tree::listed(&package.join("tests"), "rs")?;
    Ok(paths.iter().map(|path| (stem(path), functions(&files::read(path).unwrap_or_default()))).collect())
}

/// The test functions of a file.
fn functions(text: &str) -> Vec<Function> {
    let mut found = Vec::new();
    let (mut is_test, mut ignored) = (false, false);
    for (index, line) in text.lines().enumerate() {
        let line = line.trim();
        if let Some(attribute) = line.strip_prefix("#[") {
            let path = attribute.split(['(', ']', ' ', '=']).next().unwrap_or_default();
            // `#[test]`, and the variants of other crates: `#[tokio::test]`.
            is_test |= path.rsplit("::").next() == Some("test");
            ignored |= path == "ignore";
        }
        if let Some(name) = tasks::function(line) {
            if is_test {
                found.push(Function { name: name.to_owned(), line: index + 1, ignored });
            }
            (is_test, ignored) = (false, false);
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn test_functions_are_found() {
        let text = "\
fn helper() {}

/// A story.
#[test]
fn part_a_one() {
    fn inner() {}
}

#[tokio::test(flavor = \"current_thread\")]
#[ignore = \"needs a peer\"]
async fn part_a_two() {}

#[cfg(test)]
fn not_one() {}
";
        let found = functions(text);
        let seen: Vec<_> = found.iter().map(|f| (f.name.as_str(), f.line, f.ignored)).collect();
        assert_eq!(seen, [("part_a_one", 5, false), ("part_a_two", 11, true)]);
    }
}
