//! Extracts the first error or warning from the compiler's output.

use crate::show;

/// Returns the first error and a count of the others, which are often caused by the first.
pub fn first_error(output: &str) -> String {
    let mut errors: Vec<Vec<&str>> = Vec::new();
    let mut in_error = false;
    for line in output.lines() {
        let uncolored = console::strip_ansi_codes(line);
        let starts_diagnostic =
            |word: &str| uncolored.strip_prefix(word).is_some_and(|rest| rest.starts_with([':', '[']));
        let is_summary = is_error_summary(&uncolored);
        if starts_diagnostic("error") && !is_summary {
            errors.push(Vec::new());
            in_error = true;
        } else if starts_diagnostic("warning") || is_summary {
            in_error = false;
        }
        if in_error && let Some(error) = errors.last_mut() {
            error.push(line);
        }
    }
    let Some(first) = errors.first() else { return output.trim().to_owned() };
    let first = first.join("\n").trim_end().to_owned();
    match errors.len() - 1 {
        0 => first,
        more => format!("{first}\n\n… and {}", show::count(more, "more error")),
    }
}

/// Shortens a compiler's warning to its message and its location. Any other warning is returned unchanged.
pub fn without_source(warning: &str) -> String {
    match warning.lines().position(|line| line.contains("--> ")) {
        Some(location) => warning.split_inclusive('\n').take(location + 1).collect(),
        None => warning.to_owned(),
    }
}

/// Returns a paragraph with the first warning and a count of the others, or an empty string if there are none.
pub fn first_warning(warnings: &[String]) -> String {
    match warnings {
        [] => String::new(),
        [only] => format!("\n{}\n", only.trim_end()),
        [first, others @ ..] => {
            format!("\n{}\n\n… and {}\n", first.trim_end(), show::count(others.len(), "more warning"))
        }
    }
}

/// Returns whether this error is only a summary, such as "aborting due to 2 previous errors".
pub fn is_error_summary(error: &str) -> bool {
    error.starts_with("error: aborting due to") || error.starts_with("error: could not compile")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_error_is_shown_and_the_others_are_counted() {
        let output = "\
warning: unused
 --> a.rs:1

\x1b[1m\x1b[91merror[E0308]\x1b[0m: mismatched types
 --> b.rs:2

error: cannot find `x`
 --> c.rs:3

error: aborting due to 2 previous errors
";
        let first = first_error(output);
        assert!(first.starts_with("\x1b[1m\x1b[91merror[E0308]"), "{first}");
        assert!(first.ends_with(" --> b.rs:2\n\n… and 1 more error"), "{first}");
        assert_eq!(first_error("error: one\n"), "error: one");
        assert_eq!(first_error("linker `cc` not found\n"), "linker `cc` not found");
    }
}
