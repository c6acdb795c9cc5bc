//! Formats the time at which a result was produced.

/// Returns the current time in UTC, in ISO 8601 format. Later times sort after earlier ones.
#[allow(clippy::disallowed_types, reason = "the result includes the time at which it was generated")]
pub fn now() -> String {
    let since = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH);
    format_timestamp(since.map_or(0, |since| since.as_secs()))
}

/// Formats a Unix timestamp in ISO 8601 format, such as `2026-06-01T14:32:01Z`.
fn format_timestamp(seconds: u64) -> String {
    let leap = |year: u64| year.is_multiple_of(4) && (!year.is_multiple_of(100) || year.is_multiple_of(400));
    let mut days = seconds / 86_400;
    let mut year = 1970;
    while days >= 365 + u64::from(leap(year)) {
        days -= 365 + u64::from(leap(year));
        year += 1;
    }
    let february = 28 + u64::from(leap(year));
    let mut month = 1;
    for length in [31, february, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31] {
        if days < length {
            break;
        }
        days -= length;
        month += 1;
    }
    let hour = seconds / 3_600 % 24;
    let minute = seconds / 60 % 60;
    let second = seconds % 60;
    format!("{year}-{month:02}-{:02}T{hour:02}:{minute:02}:{second:02}Z", days + 1)
}

#[cfg(test)]
mod tests {
    #[test]
    fn timestamps_are_formatted_across_leap_days() {
        assert_eq!(super::format_timestamp(0), "1970-01-01T00:00:00Z");
        assert_eq!(super::format_timestamp(951_782_399), "2000-02-28T23:59:59Z");
        assert_eq!(super::format_timestamp(951_782_400), "2000-02-29T00:00:00Z");
        assert_eq!(super::format_timestamp(1_780_324_321), "2026-06-01T14:32:01Z");
    }
}
