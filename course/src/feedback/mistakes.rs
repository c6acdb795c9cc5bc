//! Descriptions of common mistakes, which the later steps of a hint show when they match a failure.
//!
//! The descriptions come from the headers of a lab's wrong solutions. A starter contains only the
//! descriptions, encoded with ROT13 so that students do not read them by accident.

use crate::scoring::failure::Failure;
use course_run::lab::Lab;
use serde::{Deserialize, Serialize};

/// The name of the encoded list in a starter's lab directory.
pub const FILE: &str = "mistakes.rot13";

/// The maximum number of mistakes shown for one failure.
const MAX_SHOWN: usize = 2;

/// A common student mistake, described by the header of one wrong solution (a patch that plants that bug).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mistake {
    /// A short summary, shown in the second step of a hint.
    pub title: String,
    /// The full explanation, shown in the third step of a hint.
    pub wrong: String,
    /// The tests that the mistake causes to fail.
    pub tests: Vec<String>,
    /// A substring of the invariant that the mistake violates.
    pub rule: Option<String>,
    /// The tasks in which the mistake occurs, such as `Part A: answer a Prepare`.
    pub tasks: Vec<String>,
}

/// Returns the known mistakes of a lab. If the lab has no list, `from_solution` finds them.
pub fn all(lab: &Lab, from_solution: fn(&Lab) -> Vec<Mistake>) -> Vec<Mistake> {
    let listed = lab.read(FILE).map(|text| rot13(&text));
    listed.and_then(|text| serde_json::from_str(&text).ok()).unwrap_or_else(|| from_solution(lab))
}

/// Encodes or decodes ROT13.
pub fn rot13(text: &str) -> String {
    let rotate = |c: char| match c {
        'a'..='m' | 'A'..='M' => char::from(c as u8 + 13),
        'n'..='z' | 'N'..='Z' => char::from(c as u8 - 13),
        _ => c,
    };
    text.chars().map(rotate).collect()
}

/// Returns the mistakes in the tasks with `titles` that make `test` fail. If some of them also violate the same
/// invariant as `failure`, only those are returned.
pub fn explaining<'a>(
    all: &'a [Mistake],
    test: &str,
    failure: &Failure,
    titles: &[&str],
) -> Vec<&'a Mistake> {
    let mut found = Vec::new();
    for mistake in all {
        let is_in_task = mistake.tasks.iter().any(|task| titles.contains(&task.as_str()));
        if is_in_task && mistake.tests.iter().any(|name| name == test) {
            found.push(mistake);
        }
    }
    if found.iter().any(|mistake| mistake.matches_invariant(failure)) {
        found.retain(|mistake| mistake.matches_invariant(failure));
    }

    // The fewer tests a mistake fails, the more specifically it explains this failure.
    found.sort_by_key(|mistake| mistake.tests.len());
    found.truncate(MAX_SHOWN);
    found
}

impl Mistake {
    /// Returns whether `failure` reports the invariant that this mistake violates.
    fn matches_invariant(&self, failure: &Failure) -> bool {
        self.rule.as_ref().is_some_and(|rule| failure.text.contains(&**rule))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mistake(title: &str, tests: &[&str], rule: Option<&str>, task: &str) -> Mistake {
        Mistake {
            title: title.to_owned(),
            wrong: String::new(),
            tests: tests.iter().map(|test| (*test).to_owned()).collect(),
            rule: rule.map(str::to_owned),
            tasks: vec![task.to_owned()],
        }
    }

    #[test]
    fn mistakes_are_matched_by_invariant_and_test() {
        let all = [
            mistake("one", &["a", "campaign"], Some("(1)"), "A"),
            mistake("two", &["b", "campaign"], Some("(2)"), "A"),
            mistake("three", &["c", "campaign"], Some("(2)"), "B"),
            mistake("four", &["campaign"], None, "A"),
        ];
        let titles = |test: &str, output: &str| -> Vec<&str> {
            let found = explaining(&all, test, &Failure::read(output), &["A"]);
            found.into_iter().map(|mistake| &*mistake.title).collect()
        };
        assert_eq!(titles("campaign", "rule broken: (1) x"), ["one"]);
        assert_eq!(titles("campaign", "rule broken: (2) x"), ["two"], "mistake three is in another task");
        assert_eq!(titles("a", "assertion failed"), ["one"]);
        assert_eq!(titles("campaign", "rule broken: (9) x"), ["four", "one"]);
        assert!(titles("other", "rule broken: (1) x").is_empty());
    }
}
