//! The result that `classroom-resources/autograding-grading-reporter` reads, as a line for `$GITHUB_OUTPUT`.

use super::super::marks::Marks;
use super::base64;
use crate::lab::Lab;
use anyhow::Result;
use serde_json::{Value, json};

/// The reporter gets the result in a variable of the environment, and Linux allows 128 KiB for one, its name included.
const LONGEST: usize = 120 << 10;
/// The most letters of a failed test's text. The reporter shows only those of passed ones.
const TEXT: usize = 2_000;

/// The line `result=…`, short enough for a variable: the texts of failed tests are cut until it is.
pub fn text(lab: &Lab, marks: &Marks) -> Result<String> {
    let mut most = TEXT;
    loop {
        let result = base64::encode(serde_json::to_string(&value(lab, marks, most))?.as_bytes());
        if result.len() <= LONGEST || most == 0 {
            return Ok(format!("result={result}\n"));
        }
        most /= 2;
    }
}

fn value(lab: &Lab, marks: &Marks, most: usize) -> Value {
    let tests: Vec<Value> = marks
        .tests
        .iter()
        .map(|test| {
            let file = lab.test(&test.test).map(|known| lab.file_of(known));
            json!({
                "name": test.test,
                "status": if test.passed() { "pass" } else { "fail" },
                "score": test.points,
                "message": if test.passed() { test.proves.clone() } else { test.text.chars().take(most).collect() },
                "test_code": format!("cargo course test {} --part {}", lab.short(), test.part),
                "filename": file.unwrap_or_default(),
                "line_no": 0,
                "duration": test.millis,
            })
        })
        .collect();
    json!({
        "version": 1,
        "status": if marks.points == marks.possible { "pass" } else { "fail" },
        "max_score": marks.possible,
        "tests": tests,
    })
}
