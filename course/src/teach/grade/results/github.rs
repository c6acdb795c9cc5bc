//! Writes the result for `classroom-resources/autograding-grading-reporter`, as a line for `$GITHUB_OUTPUT`.

use crate::teach::grade::scores::score::{SubmissionScore, TestScore};
use anyhow::Result;
use base64::prelude::{BASE64_STANDARD, Engine};
use course_run::lab::Lab;
use serde_json::{Value, json};

/// The maximum size of the encoded result, in bytes. The reporter receives it in an environment variable,
/// which Linux limits to 128 KiB including the name.
const MAX_RESULT_BYTES: usize = 120 << 10;
/// The maximum length of a failed test's message, in characters. The reporter displays only the messages of
/// passed tests.
const MAX_MESSAGE_CHARS: usize = 2_000;

/// Returns the line `result=<base64>`, truncating the messages of failed tests until it fits in an
/// environment variable.
pub fn text(lab: &Lab, score: &SubmissionScore) -> Result<String> {
    let mut max_chars = MAX_MESSAGE_CHARS;
    loop {
        let result = BASE64_STANDARD.encode(serde_json::to_string(&value(lab, score, max_chars))?);
        if result.len() <= MAX_RESULT_BYTES || max_chars == 0 {
            return Ok(format!("result={result}\n"));
        }
        max_chars /= 2;
    }
}

fn value(lab: &Lab, score: &SubmissionScore, max_chars: usize) -> Value {
    // The format has no text above the tests, so a doubt goes into the first message.
    let mut doubt = score.doubt_for_student();
    let tests: Vec<Value> = score
        .tests
        .iter()
        .map(|test| {
            let file = lab.test(&test.test).map(|config| lab.file_of(config));
            let mut message = super::test_message(test);
            if let Some(doubt) = doubt.take() {
                message = format!("{doubt}\n\n{message}").chars().take(max_chars).collect();
            }
            if !test.passed() {
                message = message.chars().take(max_chars).collect();
            }
            json!({
                "name": test.test,
                "status": if test.passed() { "pass" } else { "fail" },
                "score": test.points,
                "message": message,
                "test_code": format!("cargo course test {} --part {}", lab.short(), test.part),
                "filename": file.unwrap_or_default(),
                "line_no": 0,
                "duration": test.millis,
            })
        })
        .collect();
    json!({
        "version": 1,
        "status": if score.points == score.possible && score.tests.iter().all(TestScore::passed) { "pass" } else { "fail" },
        "max_score": score.possible,
        "tests": tests,
    })
}
