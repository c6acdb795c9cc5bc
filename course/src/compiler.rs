//! Picks the compiler's message that helps first.

use crate::show;

/// The first error: the others often follow from it.
pub fn first_error(said: &str) -> String {
    let mut errors: Vec<Vec<&str>> = Vec::new();
    let mut in_error = false;
    for line in said.lines() {
        let plain = console::strip_ansi_codes(line);
        let begins = |word: &str| plain.strip_prefix(word).is_some_and(|rest| rest.starts_with([':', '[']));
        let counts = counts(&plain);
        if begins("error") && !counts {
            errors.push(Vec::new());
            in_error = true;
        } else if begins("warning") || counts {
            in_error = false;
        }
        if let Some(error) = errors.last_mut().filter(|_| in_error) {
            error.push(line);
        }
    }
    let Some(first) = errors.first() else { return said.trim().to_owned() };
    let first = first.join("\n").trim_end().to_owned();
    match errors.len() - 1 {
        0 => first,
        more => format!("{first}\n\n… and {} after it", show::count(more, "more error")),
    }
}

/// Whether an error only counts the others.
pub fn counts(error: &str) -> bool {
    error.starts_with("error: aborting due to") || error.starts_with("error: could not compile")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_error_is_shown_and_the_others_are_counted() {
        let said = "\
warning: unused
 --> a.rs:1

\x1b[1m\x1b[91merror[E0308]\x1b[0m: mismatched types
 --> b.rs:2

error: cannot find `x`
 --> c.rs:3

error: aborting due to 2 previous errors
";
        let first = first_error(said);
        assert!(first.starts_with("\x1b[1m\x1b[91merror[E0308]"), "{first}");
        assert!(first.ends_with(" --> b.rs:2\n\n… and 1 more error after it"), "{first}");
        assert_eq!(first_error("error: one\n"), "error: one");
        assert_eq!(first_error("linker `cc` not found\n"), "linker `cc` not found");
    }
}
