//! Describes how a student's new result differs from the one that it replaces.

use super::score::{SubmissionScore, TestScore, Verdict};
use course_run::show;

/// Returns the old and the new points, followed by a line for each test that differs.
pub fn changes(old: &SubmissionScore, new: &SubmissionScore) -> Vec<String> {
    let mut lines = Vec::new();
    if old.points == new.points {
        lines.push(format!("{} as before", show::count(new.points as usize, "point")));
    } else {
        lines.push(format!("from {} to {}", old.points, show::count(new.points as usize, "point")));
    }

    let mut common = 0;
    for test in &new.tests {
        let Some(earlier) = old.tests.iter().find(|earlier| earlier.test == test.test) else { continue };
        common += 1;
        if outcome(earlier) != outcome(test) {
            lines.push(format!("{}: {}, now {}", test.test, outcome(earlier), outcome(test)));
        }
    }

    // A release that renames tests would otherwise list each of them twice, for every student.
    let added = new.tests.len().saturating_sub(common);
    let removed = old.tests.len().saturating_sub(common);
    if added + removed > 0 {
        lines.push(format!("the lab has gained {}, and lost {removed}", show::count(added, "test")));
    }
    lines
}

fn outcome(test: &TestScore) -> String {
    let verdict = match test.verdict {
        Verdict::Passed => "passed",
        Verdict::Failed => "failed",
        Verdict::Unwritten => "not written",
        Verdict::Stopped => "exceeded a limit",
        Verdict::NotRun => "not run",
    };
    format!("{verdict} ({}/{})", test.points, test.possible)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// Returns a score with tests of 3 points each, which are given by their names and verdicts.
    fn score(tests: &[(&str, &str)]) -> SubmissionScore {
        let mut score = SubmissionScore::default();
        for &(name, verdict) in tests {
            let points: u32 = if verdict == "passed" { 3 } else { 0 };
            let test = json!({
                "part": "a", "test": name, "proves": "", "points": points, "possible": 3, "verdict": verdict,
                "said": "", "text": "", "millis": 0, "cpu_millis": 0,
            });
            score.tests.push(serde_json::from_value(test).unwrap());
            score.points += points;
        }
        score
    }

    #[test]
    fn lists_the_tests_that_differ() {
        let old = score(&[("same", "passed"), ("fixed", "failed"), ("begun", "unwritten")]);
        let new = score(&[("same", "passed"), ("fixed", "passed"), ("begun", "failed")]);

        let expected = [
            "from 3 to 6 points",
            "fixed: failed (0/3), now passed (3/3)",
            "begun: not written (0/3), now failed (0/3)",
        ];
        assert_eq!(changes(&old, &new), expected);
    }

    #[test]
    fn renamed_tests_are_only_counted() {
        let old = score(&[("old_name", "passed")]);
        let new = score(&[("new_name", "passed")]);

        assert_eq!(changes(&old, &new), ["3 points as before", "the lab has gained 1 test, and lost 1"]);
    }
}
