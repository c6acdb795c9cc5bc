//! Reads the unit and the direction of latencies from their heading in a CSV file.

use anyhow::{Result, bail, ensure};

/// The words for milliseconds.
const MILLISECONDS: [&str; 6] = ["ms", "msec", "msecs", "millis", "millisecond", "milliseconds"];
/// The words for other units of time, with `u` in place of `µ`.
const OTHER_UNITS: [&str; 22] = [
    "s",
    "sec",
    "secs",
    "seconds",
    "us",
    "usec",
    "usecs",
    "useconds",
    "micro",
    "micros",
    "microsec",
    "microsecs",
    "microsecond",
    "microseconds",
    "ns",
    "nsec",
    "nsecs",
    "nano",
    "nanos",
    "nanosec",
    "nanosecond",
    "nanoseconds",
];
/// A heading that contains one of these names a delay.
const DELAY_WORDS: [&str; 6] = ["rtt", "latenc", "delay", "ping", "roundtrip", "oneway"];

/// Where a heading is.
#[derive(PartialEq)]
pub enum Position {
    /// Above the latencies of a list.
    Column,
    /// In the corner of a matrix, or in a title. It may describe the sites instead of the latencies.
    Table,
}

/// Fails if `heading` has another unit than milliseconds.
pub fn check_unit(heading: &str, position: Position) -> Result<()> {
    ensure!(
        !ends_with_other_unit(heading, position) && !names_delay_in_other_unit(heading),
        "the latencies must be in milliseconds, but their heading is `{heading}`; next: convert them if they are not, \
         and change the heading to `latency_ms`"
    );
    Ok(())
}

/// Returns whether the `headings` of a table say that it has one-way delays. Fails if they also name round trips.
pub fn say_one_way(headings: &[String]) -> Result<bool> {
    let naming = |word: &str| headings.iter().find(|heading| lowercase_letters(heading).contains(word));
    let Some(one_way) = naming("oneway") else { return Ok(false) };
    let has_rtt =
        |heading: &&String| words(heading).iter().any(|word| word.to_lowercase().starts_with("rtt"));
    if let Some(round_trip) = naming("roundtrip").or(headings.iter().find(has_rtt)) {
        bail!(
            "`{one_way}` names one-way delays, but `{round_trip}` names round trips; next: add --one-way if the values are \
             one-way delays, or else remove those words"
        );
    }
    Ok(true)
}

/// Returns whether `heading` says that its cells are delays, as `avg_rtt` and `time (ms)` do.
pub fn names_delay(heading: &str) -> bool {
    let letters = lowercase_letters(heading);
    DELAY_WORDS.iter().any(|word| letters.contains(*word)) || last_word(heading).eq_ignore_ascii_case("ms")
}

/// Returns whether `heading` ends like `avg_us` or `time (s)`. For a whole table, `US` is a country in `Region (US)`,
/// but not in `AVG_US`.
fn ends_with_other_unit(heading: &str, position: Position) -> bool {
    let unit = last_word(heading);
    let is_country = position == Position::Table && unit == "US" && !heading.ends_with("_US");
    !is_country && is_other_unit(unit)
}

/// Returns whether `heading` is like `rtt_us_avg`: it names a delay and another unit, but not milliseconds.
fn names_delay_in_other_unit(heading: &str) -> bool {
    let words = words(heading);
    let has_milliseconds = words.iter().any(|word| MILLISECONDS.contains(&word.to_lowercase().as_str()));
    // Without a delay, `second` is more often an ordinal.
    let has_other_unit = words.iter().any(|word| is_other_unit(word) || word.eq_ignore_ascii_case("second"));
    names_delay(heading) && has_other_unit && !has_milliseconds
}

fn is_other_unit(word: &str) -> bool {
    // These are the micro sign and the Greek letter mu, which look alike.
    OTHER_UNITS.contains(&word.to_lowercase().replace(['\u{b5}', '\u{3bc}'], "u").as_str())
}

fn last_word(heading: &str) -> &str {
    words(heading).pop().unwrap_or_default()
}

/// Splits `heading` at punctuation, and before a capital: `latencyUs (avg)` has the words `latency`, `Us` and `avg`.
fn words(heading: &str) -> Vec<&str> {
    // An apostrophe separates no words, because the `s` of `Azure's` is no unit.
    let is_separator = |c: char| !c.is_alphanumeric() && c != '\'' && c != '’';

    let mut words = Vec::new();
    for piece in heading.split(is_separator) {
        let piece = piece.trim_matches(['\'', '’']);
        let mut start = 0;
        // A single letter is a prefix, as in `mS`, and not a word.
        for (index, letter) in piece.char_indices().skip(2) {
            if letter.is_uppercase() && piece[..index].ends_with(char::is_lowercase) {
                words.push(&piece[start..index]);
                start = index;
            }
        }
        words.push(&piece[start..]);
    }
    words.retain(|word| !word.is_empty());
    words
}

fn lowercase_letters(text: &str) -> String {
    text.to_lowercase().replace(|c: char| !c.is_alphabetic(), "")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_word_names_round_trips() {
        assert!(say_one_way(&["One-way delay, port to port".to_owned()]).unwrap());
        assert!(say_one_way(&["one-way".to_owned(), "avgRTT".to_owned()]).is_err());
    }

    #[test]
    fn other_unit_is_refused_in_any_word() {
        for heading in [
            "rtt_us_avg",
            "latency_micros",
            "rtt (usecs)",
            "latencyUsP50",
            "\u{b5}s of delay",
            "ping [s], median",
            "RTT (US)",
            "AVG_US",
            "time (s)",
            "latency (second)",
        ] {
            assert!(check_unit(heading, Position::Column).is_err(), "{heading}");
            assert!(check_unit(heading, Position::Table).is_err(), "{heading}");
        }
    }

    #[test]
    fn heading_without_another_unit_is_accepted() {
        for heading in
            ["rtt", "rtt_ms_avg", "US latency in milliseconds", "Azure's latency", "us-east-1", "Region (US)"]
        {
            assert!(check_unit(heading, Position::Table).is_ok(), "{heading}");
        }
    }
}
