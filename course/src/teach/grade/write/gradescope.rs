//! Gradescope's `results.json`.

use super::super::marks::Marks;
use serde_json::{Value, json};

/// The object that `run_autograder` leaves in `/autograder/results/results.json`.
pub fn value(marks: &Marks) -> Value {
    let mut tests = Vec::new();
    for (number, part) in (1..).zip(marks.tests.chunk_by(|one, next| one.part == next.part)) {
        for (place, test) in (1..).zip(part) {
            tests.push(json!({
                "score": test.points,
                "max_score": test.possible,
                "status": if test.passed() { "passed" } else { "failed" },
                "name": test.test,
                "name_format": "text",
                "number": format!("{number}.{place}"),
                "output": if test.passed() { &test.proves } else { &test.text },
                "output_format": "text",
                "tags": [format!("part {}", test.part)],
                "visibility": "visible",
            }));
        }
    }
    json!({
        "score": marks.points,
        "execution_time": marks.millis.div_ceil(1_000),
        "output": opening(marks),
        "output_format": "text",
        "test_output_format": "text",
        "test_name_format": "text",
        "visibility": "visible",
        "stdout_visibility": "hidden",
        "tests": tests,
    })
}

/// The summary of the submission.
fn opening(marks: &Marks) -> String {
    let mut lines = vec![format!("{}: {} of {} points", marks.lab, marks.points, marks.possible)];
    lines.extend(marks.notes.iter().cloned());
    for broken in &marks.broken {
        lines.push(format!("{}:\n{}", broken.instead(), broken.error));
    }
    lines.join("\n")
}
