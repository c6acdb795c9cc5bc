//! Formats round-trip times as percentiles and a histogram. Provided code.

use hdrhistogram::Histogram;
use simnet::text::plural;

/// The number of buckets in the printed histogram.
const BUCKETS: usize = 40;
/// The width of the longest bar, in characters.
const MAX_BAR_WIDTH: u64 = 40;

/// Formats nanoseconds as microseconds with one decimal place.
fn micros(nanos: u64) -> String {
    format!("{}.{} µs", nanos / 1000, nanos % 1000 / 100)
}

/// Returns a line of percentiles, followed by a histogram whose buckets start at 1, 2, 4, … µs.
pub fn report(round_trips: &Histogram<u64>) -> String {
    let [min, max] = [round_trips.min(), round_trips.max()].map(micros);
    let [p50, p90, p99] = [0.5, 0.9, 0.99].map(|quantile| micros(round_trips.value_at_quantile(quantile)));
    let total = plural(round_trips.len(), "round trip");
    let mut text = format!("{total}: min {min}, p50 {p50}, p90 {p90}, p99 {p99}, max {max}");

    let counts: Vec<u64> = (0..BUCKETS).map(|bucket| count_in_bucket(round_trips, bucket)).collect();
    let max_count = counts.iter().copied().max().unwrap_or(0).max(1);
    // The empty buckets at both ends are not printed.
    let first = counts.iter().position(|count| *count > 0).unwrap_or(0);
    let last = counts.iter().rposition(|count| *count > 0).unwrap_or(0);
    for (bucket, count) in (first..).zip(&counts[first..=last]) {
        let start_us = bucket_start_us(bucket);
        let bar = "█".repeat((count * MAX_BAR_WIDTH / max_count) as usize);
        text += &format!("\n {start_us:>9} µs  {count:>8}  {bar}");
    }
    text
}

fn bucket_start_us(bucket: usize) -> u64 {
    1 << bucket
}

/// Returns the number of round trips in `bucket`. The first bucket also counts those shorter than 1 µs.
fn count_in_bucket(round_trips: &Histogram<u64>, bucket: usize) -> u64 {
    let start_ns = if bucket == 0 { 0 } else { bucket_start_us(bucket) * 1000 };
    let end_ns = bucket_start_us(bucket + 1) * 1000;
    round_trips.count_between(start_ns, end_ns - 1)
}
