//! Checks that the graded tests which a lab's pages and wrong solutions name exist.

use super::practical::TEST_PREFIX;
use super::{Checked, Linter};
use course_run::lab::Lab;
use simnet::nearest;

/// Reports each unknown test that the handout or the appendix of `lab` names.
pub fn check_pages(linter: &mut Linter, lab: &Lab) {
    let lab = lab.with_practical();
    let tests: Vec<&str> = lab.graded().map(|test| test.name.as_str()).collect();
    let test_files = lab.test_files();

    let mut pages = lab.pages();
    pages.push("APPENDIX.md".to_owned());
    for page in pages {
        let mut file = linter.file(lab.file(&page));
        let text = file.text.clone();
        for (number, line) in (1..).zip(text.lines()) {
            for name in unknown_names(line, &tests) {
                // Cargo's `--test` takes the name of a file without `.rs`.
                if !test_files.contains(name) {
                    report_unknown(&mut file, number, name, &tests, "a graded test of the lab");
                }
            }
        }
    }
}

/// Reports that `name` in the 1-based `line` is none of `tests`, and suggests the closest of them.
pub fn report_unknown(file: &mut Checked, line: usize, name: &str, tests: &[&str], expected: &str) {
    let suggestion = nearest::hint(name, tests.iter().copied());
    file.at_line(line, &format!("`{name}`{suggestion}"), expected, "correct the name");
}

/// Returns the words in `line` that have the form of a graded test's name, but name none of `tests`.
///
/// The start of a name is enough before `…` or `*`, and in a `cargo test` command, where it is a filter.
fn unknown_names<'a>(line: &'a str, tests: &[&str]) -> Vec<&'a str> {
    let mut unknown = Vec::new();
    let mut rest = line;
    while let Some(start) = rest.find(is_word_character) {
        rest = &rest[start..];
        let length = rest.find(|character| !is_word_character(character)).unwrap_or(rest.len());
        let word = &rest[..length];
        rest = &rest[length..];
        if !has_test_prefix(word) || rest.starts_with(".rs") {
            continue;
        }

        let may_be_shortened = rest.starts_with(['…', '*']) || line.contains("cargo test");
        let is_known = if may_be_shortened {
            tests.iter().any(|test| test.starts_with(word))
        } else {
            tests.contains(&word)
        };
        if !is_known {
            unknown.push(word);
        }
    }
    unknown
}

fn is_word_character(character: char) -> bool {
    character.is_ascii_alphanumeric() || character == '_'
}

/// Returns whether `word` starts like the test of a part, such as `part_a_`, or like the test of a practical.
fn has_test_prefix(word: &str) -> bool {
    match word.strip_prefix("part_") {
        Some(rest) => matches!(rest.as_bytes(), [b'a'..=b'z', b'_', ..]),
        None => word.starts_with(TEST_PREFIX),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TESTS: [&str; 2] = ["part_a_counts_every_step", "practical_counter_restarts"];

    #[test]
    fn unknown_names_are_found() {
        let line = "`part_a_counts_every_step`, `part_b_undo_is_exact` and practical_counter_stops";
        assert_eq!(unknown_names(line, &TESTS), ["part_b_undo_is_exact", "practical_counter_stops"]);
    }

    #[test]
    fn files_and_other_identifiers_are_not_test_names() {
        let line = "`tests/part_a_mine.rs` uses `part_size` and `counterpart_a_b`.";
        assert!(unknown_names(line, &TESTS).is_empty());
    }

    #[test]
    fn only_a_filter_or_a_marked_name_may_be_shortened() {
        assert!(unknown_names("`practical_counter_…` and `part_a_*`", &TESTS).is_empty());
        assert!(unknown_names("cargo test -p lab-counter part_a_counts", &TESTS).is_empty());

        assert_eq!(unknown_names("`part_a_counts` passes.", &TESTS), ["part_a_counts"]);
        assert_eq!(unknown_names("`part_a_undo_…` passes.", &TESTS), ["part_a_undo_"]);
        assert_eq!(unknown_names("cargo test -p lab-counter part_a_undo", &TESTS), ["part_a_undo"]);
    }
}
