//! The results of a class in the formats that other programs read, all from the same marks.
//!
//! ```text
//! RESULTS/table.txt        the table that is printed
//! RESULTS/grades.csv       a line for each student
//! RESULTS/tests.csv        a line for each test of each student
//! RESULTS/results.json     everything
//! RESULTS/junit.xml        for programs that show results of tests
//! RESULTS/students/NAME/   index.html for the student; gradescope.json, classroom50.json, github-output.txt; marks.json
//! ```

mod base64;
mod classroom50;
mod csv;
mod github;
mod gradescope;
mod junit;
mod page;
pub mod table;

use super::marks::Marks;
use crate::lab::Lab;
use anyhow::{Context, Result};
use serde_json::json;
use std::fs;
use std::path::{Path, PathBuf};

/// Writes the results of the whole class.
pub fn class(out: &Path, lab: &Lab, all: &[&Marks]) -> Result<()> {
    let whole = json!({
        "lab": lab.folder.name,
        "title": lab.sheet.title,
        "possible": lab.points(),
        "students": all,
    });
    put(&out.join("table.txt"), &table::text(lab, all))?;
    put(&out.join("grades.csv"), &csv::grades(lab, all))?;
    put(&out.join("tests.csv"), &csv::tests(all))?;
    put(&out.join("results.json"), &lines(&whole)?)?;
    put(&out.join("junit.xml"), &junit::text(all))
}

/// The folder of a student's results. A submission's name is that of a file, so it cannot point elsewhere.
pub fn student_folder(out: &Path, name: &str) -> PathBuf {
    out.join("students").join(name)
}

/// Writes the results of one student. The marks come last: their presence shows that all files are complete.
pub fn student(folder: &Path, lab: &Lab, marks: &Marks) -> Result<()> {
    put(&folder.join("index.html"), &page::text(lab, marks))?;
    put(&folder.join("gradescope.json"), &lines(&gradescope::value(marks))?)?;
    put(&folder.join("classroom50.json"), &lines(&classroom50::value(marks))?)?;
    put(&folder.join("github-output.txt"), &github::text(lab, marks)?)?;
    write_marks(&folder.join("marks.json"), marks)
}

/// Writes the marks themselves.
pub fn write_marks(path: &Path, marks: &Marks) -> Result<()> {
    put(path, &lines(marks)?)
}

fn lines(value: &impl serde::Serialize) -> Result<String> {
    Ok(serde_json::to_string_pretty(value)? + "\n")
}

/// Writes a file whole or not at all.
fn put(path: &Path, text: &str) -> Result<()> {
    let write = || {
        fs::create_dir_all(path.parent().unwrap_or(path))?;
        let beside = path.with_extension("new");
        fs::write(&beside, text)?;
        fs::rename(&beside, path)
    };
    write().with_context(|| format!("{} cannot be written", path.display()))
}
