//! Formats the time at which a result was produced.

use chrono::{DateTime, SecondsFormat, Utc};

/// Returns the current time in UTC, in ISO 8601 format. Later times sort after earlier ones.
pub fn now() -> String {
    format_timestamp(Utc::now())
}

fn format_timestamp(time: DateTime<Utc>) -> String {
    time.to_rfc3339_opts(SecondsFormat::Secs, true)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Stored results are ordered by this text, so its format must not change.
    #[test]
    fn timestamps_have_whole_seconds_and_end_with_z() {
        for (seconds, expected) in [
            (0, "1970-01-01T00:00:00Z"),
            (951_782_399, "2000-02-28T23:59:59Z"),
            (951_782_400, "2000-02-29T00:00:00Z"),
            (1_780_324_321, "2026-06-01T14:32:01Z"),
        ] {
            let time = DateTime::from_timestamp(seconds, 999_999_999).unwrap();
            assert_eq!(format_timestamp(time), expected);
        }
    }
}
