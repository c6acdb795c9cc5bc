//! Counts with a noun in the right number.

use std::fmt::Display;

/// Formats `count` followed by `noun`, which is made plural unless `count` is displayed as `1`.
///
/// Only regular English plurals are formed. If `noun` has several words, the last one is made plural.
///
/// ```
/// use simnet::text::plural;
///
/// assert_eq!(plural(1, "learner"), "1 learner");
/// assert_eq!(plural(3, "learner"), "3 learners");
/// assert_eq!(plural(0, "log entry"), "0 log entries");
/// ```
pub fn plural(count: impl Display, noun: &str) -> String {
    let count = count.to_string();
    if count == "1" {
        return format!("1 {noun}");
    }
    if let Some(stem) = noun.strip_suffix('y')
        && !stem.ends_with(['a', 'e', 'i', 'o', 'u'])
    {
        return format!("{count} {stem}ies");
    }
    // The "ch" of "epoch" is pronounced as "k", so its plural is "epochs".
    let sibilant =
        ["s", "x", "z", "sh", "ch"].iter().any(|ending| noun.ends_with(ending)) && !noun.ends_with("epoch");
    format!("{count} {noun}{}", if sibilant { "es" } else { "s" })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plural_suffix_depends_on_the_ending_of_the_noun() {
        assert_eq!(
            ["process", "crash", "batch", "epoch", "retry", "key"].map(|noun| plural(2, noun)),
            ["2 processes", "2 crashes", "2 batches", "2 epochs", "2 retries", "2 keys"]
        );
    }
}
