//! Assertions of a graded test that name the broken rule, the expected value and the actual one. The course's tool reads these lines.

use std::fmt::{Debug, Display};

/// Requires the actual value to equal the expected one.
#[track_caller]
pub fn expect<T: Debug + PartialEq>(rule: impl Display, expected: T, got: T) {
    assert!(got == expected, "rule broken: {rule}\n  expected: {}\n  got: {}", shown(&expected), shown(&got));
}

/// Requires a condition that several values can meet: `expected` describes them in words.
#[track_caller]
pub fn expect_that(rule: impl Display, expected: &str, holds: bool, got: impl Debug) {
    assert!(holds, "rule broken: {rule}\n  expected: {expected}\n  got: {}", shown(&got));
}

/// Requires a result without an error, and returns its value.
#[track_caller]
pub fn expect_ok<T, E: Debug>(rule: impl Display, expected: &str, got: Result<T, E>) -> T {
    got.unwrap_or_else(|error| {
        panic!("rule broken: {rule}\n  expected: {expected}\n  got: {}", shown(&error))
    })
}

/// A value as Rust's code has it; a text with backslashes as a raw string: `r"\\"` has two of them, and so does the text.
fn shown(value: &impl Debug) -> String {
    let code = format!("{value:?}");
    let text =
        code.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).filter(|text| text.contains('\\'));
    match text.map(|text| text.replace("\\\\", "\0")) {
        Some(plain) if !plain.contains('\\') => format!("r\"{}\"", plain.replace('\0', "\\")),
        _ => code,
    }
}

#[cfg(test)]
mod tests {
    use super::shown;

    #[test]
    fn backslashes_are_as_many_as_the_text_has() {
        assert_eq!(shown(&r"a\\"), r#"r"a\\""#);
        for other in ["plain", "a \" b\\", "\\\n"] {
            assert_eq!(shown(&other), format!("{other:?}"));
        }
    }
}
