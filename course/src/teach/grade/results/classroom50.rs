//! Generates Classroom 50's `result.json`, in the `classroom50/result/v1` schema.

use crate::teach::grade::scores::score::SubmissionScore;
use crate::teach::grade::scores::timestamp;
use serde_json::{Value, json};

/// Returns the result object. In a Classroom 50 runner, environment variables identify the submission.
pub fn value(score: &SubmissionScore) -> Value {
    let env_or = |name: &str, default: &str| std::env::var(name).unwrap_or_else(|_| default.to_owned());
    let mut tests = Vec::new();
    // The schema has no place for a remark.
    if let Some(doubt) = score.doubt_for_student() {
        tests.push(json!({"test-name": doubt, "passed": false, "score": 0, "max-score": 0}));
    }
    for test in &score.tests {
        tests.push(json!({
            "test-name": test.test,
            "passed": test.passed(),
            "score": test.points,
            "max-score": test.possible,
        }));
    }
    json!({
        "schema": "classroom50/result/v1",
        "classroom": env_or("CLASSROOM", "course"),
        "assignment": env_or("ASSIGNMENT", &score.lab),
        "submission": env_or("SUBMISSION_TAG", &score.student),
        "commit": env_or("COMMIT_URL", ""),
        "release": env_or("RELEASE_URL", ""),
        "review": env_or("REVIEW_URL", ""),
        "datetime": timestamp::now(),
        "score": score.points,
        "max-score": score.possible,
        "tests": tests,
    })
}
