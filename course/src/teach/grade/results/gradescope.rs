//! Generates Gradescope's `results.json`.

use crate::teach::grade::execution::harness;
use crate::teach::grade::scores::score::{SubmissionScore, TestScore, Verdict};
use serde_json::{Value, json};

/// Returns the object that `run_autograder` writes to `/autograder/results/results.json`.
pub fn value(score: &SubmissionScore) -> Value {
    let mut tests = Vec::new();
    let mut withheld = Vec::new();
    for (number, part) in (1..).zip(score.tests.chunk_by(|previous, next| previous.part == next.part)) {
        for (position, test) in (1..).zip(part) {
            let mut output = super::test_message(test);
            if score.first_seed.is_some() && !test.passed() {
                withheld.push(format!("{}\n{output}", test.test));
                output = without_output(test);
            }
            tests.push(json!({
                "score": test.points,
                "max_score": test.possible,
                "status": if test.passed() { "passed" } else { "failed" },
                "name": test.test,
                "name_format": "text",
                "number": format!("{number}.{position}"),
                "output": output,
                "output_format": "text",
                "tags": [format!("part {}", test.part)],
                "visibility": "visible",
            }));
        }
    }
    if !withheld.is_empty() {
        // The due date would be too early, because other students may have an extension.
        tests.push(json!({
            "name": "Output of the failed tests",
            "score": 0,
            "max_score": 0,
            "status": "failed",
            "output": withheld.join("\n\n"),
            "visibility": "after_published",
        }));
    }
    for item in score.manual.iter().flat_map(|manual| &manual.items) {
        let Some(points) = item.points else { continue };
        let mut entry =
            json!({ "name": item.name, "score": points, "tags": ["manual"], "visibility": "visible" });
        if let Some(possible) = item.possible {
            entry["max_score"] = json!(possible);
        }
        tests.push(entry);
    }
    let mut result = json!({
        "execution_time": score.millis.div_ceil(1_000),
        "output": overview(score),
        "output_format": "text",
        "test_output_format": "text",
        "test_name_format": "text",
        "visibility": "visible",
        "stdout_visibility": "hidden",
        "tests": tests,
    });
    if let Some(total) = score.total() {
        result["score"] = json!(total);
    }
    result
}

/// Describes a failed test without its output, which may name the secret seed.
fn without_output(test: &TestScore) -> String {
    let cause = match test.verdict {
        // The message of a `todo!` is the student's own text, so it could contain the seed too.
        Verdict::Unwritten if test.blocking_part().is_some() => {
            "It was blocked by a `todo!` of an earlier part, which `cargo course test` names."
        }
        Verdict::Unwritten => "It reached a `todo!`.",
        Verdict::Stopped => "It exceeded a time or memory limit.",
        Verdict::NotRun => "It was not run, because the time for all tests was used up.",
        Verdict::Failed | Verdict::Passed => {
            "If it passes on your machine, try more seeds with the flag --seeds."
        }
    };
    format!(
        "This test checks: {}\n\n{cause} The seeds are secret, so the output appears once the grades are published.",
        test.proves
    )
}

/// Returns the text above the list of tests: any doubt, the score, remarks and compile errors.
fn overview(score: &SubmissionScore) -> String {
    let mut lines = Vec::from_iter(score.doubt_for_student());
    lines.push(format!("{}: {}", score.lab, score.describe_total()));
    lines.extend(score.comment().lines().map(str::to_owned));
    for note in &score.notes {
        // The remark about a skipped test quotes its output.
        if score.first_seed.is_none() || !note.contains(harness::SKIPPED) {
            lines.push(note.clone());
        }
    }
    for broken in &score.broken {
        lines.push(format!("{}:\n{}", broken.describe_fallback(), broken.error));
    }
    lines.join("\n")
}
