//! Converts between the schema's timestamps (`f64` seconds since the Unix epoch) and integer nanoseconds.
//!
//! An `f64` has 53 significant bits, so a present-day timestamp has a resolution of 238 ns.

#![allow(
    clippy::float_arithmetic,
    reason = "the schema's timestamps are floats, and no simulated run depends on them"
)]

/// Nanoseconds per second.
const SECOND: u64 = 1_000_000_000;

/// Converts nanoseconds since the Unix epoch to a timestamp in seconds.
pub fn stamp(nanoseconds: u64) -> f64 {
    // Convert the whole seconds separately, because an `f64` represents them exactly.
    (nanoseconds / SECOND) as f64 + (nanoseconds % SECOND) as f64 / SECOND as f64
}

/// Converts a timestamp in seconds to nanoseconds since the Unix epoch, to within 500 ns.
///
/// Returns `None` for NaN, an infinity, a negative timestamp, or one whose nanoseconds do not fit in a `u64`.
/// The schema's default of 0 is valid, and gives `Some(0)`. Small multiples of half a second, such as 1.5,
/// are converted exactly.
pub fn nanoseconds(stamp: f64) -> Option<u64> {
    // solution: begin — Part C: validate and convert a timestamp
    // Every comparison with NaN is false, so test for the valid range and negate the result.
    if !(stamp >= 0.0 && stamp < (u64::MAX / SECOND) as f64) {
        return None;
    }
    let seconds = stamp.trunc();
    let fraction_ns = ((stamp - seconds) * SECOND as f64).round();
    Some(seconds as u64 * SECOND + fraction_ns as u64)
    // solution: end
}

/// Returns `arrived - sent` in nanoseconds, saturating. The result can be negative if the sender's clock is
/// ahead.
pub fn between(sent: u64, arrived: u64) -> i64 {
    let took = i128::from(arrived) - i128::from(sent);
    took.clamp(i64::MIN.into(), i64::MAX.into()) as i64
}
