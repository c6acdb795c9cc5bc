//! Recognizes the response to a write with points that are older than the bucket's retention period. Provided
//! code.

/// Up to InfluxDB 2.7.11, the number of expired points follows this text.
const BEFORE_COUNT: &str = "points beyond retention policy dropped=";
/// Later versions write `dropped 2 points outside retention policy of duration 1h0m0s`.
const AFTER_COUNT: &str = " points outside retention policy";
/// Phrases that show that the server also dropped points for another reason.
const OTHER_PROBLEMS: [&str; 4] =
    ["unable to parse", "bad timestamp", "field type conflict", "outside write window"];

/// Returns how many points the server dropped as expired, if that was the only problem. The server has stored
/// the other points.
pub(super) fn expired_count(status: u16, body: &str) -> Option<usize> {
    if !matches!(status, 400 | 422) || OTHER_PROBLEMS.iter().any(|phrase| body.contains(phrase)) {
        return None;
    }

    let is_no_digit = |c: char| !c.is_ascii_digit();
    let digits = match body.split_once(AFTER_COUNT) {
        Some((before, _)) => before.rsplit(is_no_digit).next()?,
        None => body.split_once(BEFORE_COUNT)?.1.split(is_no_digit).next()?,
    };
    // An error that counts no expired point must have another cause.
    digits.parse().ok().filter(|count| *count > 0)
}
