//! Known mistakes that break a rule, in words: the last steps of a hint name them.
//!
//! They come from the headers of a lab's wrong solutions. A starter has only a list of these words, in ROT13, so that a student reads of a mistake
//! when a hint shows it, and not when he opens the folder.

use crate::failure::Failure;
use crate::lab::Lab;
use crate::teach;
use serde::{Deserialize, Serialize};

/// The list's name in a lab's folder.
pub const FILE: &str = "mistakes.rot13";

/// So many mistakes are shown for one failure.
const MOST: usize = 2;

/// A common mistake.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mistake {
    /// In a few words.
    pub title: String,
    /// The mistake in full.
    pub wrong: String,
    /// The tests that it breaks.
    pub tests: Vec<String>,
    /// Words of the rule that it breaks.
    pub rule: Option<String>,
    /// The tasks that it is made in, `Part A: answer a Prepare`.
    pub tasks: Vec<String>,
}

/// The known mistakes of a lab.
pub fn all(lab: &Lab) -> Vec<Mistake> {
    // Earlier starters have it in plain text.
    let listed = lab.read(FILE).map(|text| rot13(&text)).or_else(|| lab.read("mistakes.json"));
    listed.and_then(|text| serde_json::from_str(&text).ok()).unwrap_or_else(|| teach::mistakes(lab))
}

/// Moves each letter by half of the alphabet; twice gives the text again.
pub fn rot13(text: &str) -> String {
    let moved = |letter: char| match letter {
        'a'..='m' | 'A'..='M' => char::from(letter as u8 + 13),
        'n'..='z' | 'N'..='Z' => char::from(letter as u8 - 13),
        _ => letter,
    };
    text.chars().map(moved).collect()
}

/// The mistakes that explain a failure of a test, the likeliest first. A mistake in a task that is still unwritten explains nothing.
pub fn behind<'a>(
    all: &'a [Mistake],
    test: &str,
    failure: &Failure,
    is_written: impl Fn(&str) -> bool,
) -> Vec<&'a Mistake> {
    let possible =
        |mistake: &&Mistake| mistake.tasks.is_empty() || mistake.tasks.iter().any(|task| is_written(task));
    let names = |mistake: &Mistake| mistake.tests.iter().any(|name| name == test);
    let says = |mistake: &Mistake| mistake.says(failure);
    let known = || all.iter().filter(possible);
    let mut found: Vec<&Mistake> = known().filter(|mistake| names(mistake) && says(mistake)).collect();
    if found.is_empty() {
        // A test that few mistakes break points to these, whatever its output. One that many break, a campaign, does not.
        found = known().filter(|mistake| names(mistake)).collect();
        found.truncate(if found.len() > MOST + 1 { 0 } else { MOST });
    }
    if found.is_empty() {
        found = known().filter(|mistake| says(mistake)).collect();
    }
    // A mistake that breaks few tests explains this failure more surely.
    found.sort_by_key(|mistake| mistake.tests.len());
    found.truncate(MOST);
    found
}

/// Keeps the mistakes in this task; without one, those that break the very rule of this failure.
pub fn keep_those_in(found: &mut Vec<Mistake>, task: &str, failure: &Failure) {
    let is_there = |mistake: &Mistake| mistake.tasks.iter().any(|one| one == task);
    if found.iter().any(is_there) {
        found.retain(is_there);
    } else {
        found.retain(|mistake| mistake.says(failure));
    }
}

impl Mistake {
    /// Whether it breaks the rule that this failure names.
    fn says(&self, failure: &Failure) -> bool {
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
    fn the_rule_and_the_test_decide_which_mistake_it_is() {
        let all = [
            mistake("one", &["a", "campaign"], Some("(1)"), "A"),
            mistake("two", &["b", "campaign"], Some("(2)"), "A"),
            mistake("three", &["c", "campaign"], Some("(2)"), "B"),
            mistake("four", &["campaign"], None, "A"),
        ];
        let titles = |test: &str, said: &str| -> Vec<&str> {
            let found = behind(&all, test, &Failure::read(said), |task| task == "A");
            found.into_iter().map(|mistake| &*mistake.title).collect()
        };
        assert_eq!(titles("campaign", "rule broken: (1) x"), ["one"]);
        assert_eq!(titles("campaign", "rule broken: (2) x"), ["two"], "three is not written");
        assert_eq!(titles("a", "assertion failed"), ["one"]);
        assert_eq!(titles("other", "rule broken: (1) x"), ["one"]);
        assert!(titles("campaign", "rule broken: (9) x").len() <= MOST);
        assert!(titles("other", "assertion failed").is_empty());
    }
}
