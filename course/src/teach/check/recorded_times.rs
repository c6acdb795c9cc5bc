//! Checks that a lab's `times.json` lists exactly its graded tests, because their time limits depend on it.
//!
//! A lab without the file passes.

use super::Linter;
use crate::lab::Lab;
use crate::testing::times::{self, Times};

/// Reports an invalid file, each graded test that it lacks, and each entry that is not a graded test.
pub fn check(linter: &mut Linter, lab: &Lab) {
    if !lab.folder.path.join(times::FILE).exists() {
        return;
    }
    let mut file = linter.file(lab.file(times::FILE));
    let expected = "the reference solution's time for each graded test, in whole seconds";
    let next = format!("cargo course check --parts {} --times", lab.short());

    let times: Times = match serde_json::from_str(&file.text) {
        Ok(times) => times,
        Err(error) => {
            file.at_line(error.line(), &error.to_string(), expected, &next);
            return;
        }
    };

    for test in lab.graded() {
        if !times.contains_key(&test.name) {
            file.at_line(1, &format!("no time for `{}`", test.name), expected, &next);
        }
    }
    for name in times.keys() {
        if !lab.graded().any(|test| test.name == *name) {
            file.at(name, &format!("a time for `{name}`, which is not a graded test"), expected, &next);
        }
    }
}
