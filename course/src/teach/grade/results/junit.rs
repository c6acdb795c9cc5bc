//! Generates a JUnit XML report with one test suite per student.

use crate::teach::grade::scores::score::{SubmissionScore, Verdict};
use simnet::page::escape_html;

/// Returns the contents of `junit.xml`.
pub fn text(all: &[&SubmissionScore]) -> String {
    let failures = |score: &SubmissionScore| score.tests.iter().filter(|test| !test.passed()).count();
    let tests: usize = all.iter().map(|score| score.tests.len()).sum();
    let failed: usize = all.iter().map(|score| failures(score)).sum();
    let mut out = format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites name=\"course\" tests=\"{tests}\" failures=\"{failed}\">\n"
    );
    for score in all {
        out.push_str(&format!(
            "  <testsuite name=\"{}\" tests=\"{}\" failures=\"{}\" time=\"{}\">\n",
            escape_html(&score.student),
            score.tests.len(),
            failures(score),
            seconds(score.millis)
        ));
        for test in &score.tests {
            out.push_str(&format!(
                "    <testcase name=\"{}\" classname=\"{}.{}\" time=\"{}\"",
                escape_html(&test.test),
                escape_html(&score.lab),
                escape_html(&test.part),
                seconds(test.millis)
            ));
            match test.verdict {
                Verdict::Passed => out.push_str("/>\n"),
                _ => out.push_str(&format!(
                    ">\n      <failure message=\"{}\">{}</failure>\n    </testcase>\n",
                    escape_html(&test.summary),
                    escape_html(&test.text)
                )),
            }
        }
        out.push_str("  </testsuite>\n");
    }
    out + "</testsuites>\n"
}

fn seconds(millis: u64) -> String {
    format!("{}.{:03}", millis / 1_000, millis % 1_000)
}
