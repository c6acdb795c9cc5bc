//! Statistics that all benchmarks share.

#![allow(dead_code, reason = "each benchmark uses only some of these")]

use std::fmt;
use std::time::Duration;

/// Returns whether to take a full measurement. Under `cargo test`, or with `--test`, a benchmark runs only a
/// smoke test.
pub fn is_full_run() -> bool {
    let has = |flag: &str| std::env::args().any(|argument| argument == flag);
    has("--bench") && !has("--test")
}

/// Returns the value with the median key. Of an even number of values, it returns the upper median.
///
/// # Panics
/// Panics if `values` is empty.
pub fn median_by<T>(values: impl IntoIterator<Item = T>, key: impl Fn(&T) -> f64) -> T {
    let mut values: Vec<T> = values.into_iter().collect();
    values.sort_by(|a, b| key(a).total_cmp(&key(b)));
    values.swap_remove(values.len() / 2)
}

/// Returns the median of `values`, as [`median_by`] defines it.
pub fn median(values: impl IntoIterator<Item = f64>) -> f64 {
    median_by(values, |value| *value)
}

/// Returns the median of `times`, in microseconds.
pub fn median_us(times: Vec<Duration>) -> f64 {
    median(times.iter().map(|time| time.as_secs_f64() * 1e6))
}

/// Returns the rate of `count` events in `elapsed`, in thousands per second.
pub fn rate(count: usize, elapsed: Duration) -> f64 {
    count as f64 / elapsed.as_secs_f64() / 1000.0
}

/// One measurement per round. It is displayed as the median and the range.
#[derive(Clone, Default)]
pub struct Rounds(pub Vec<f64>);

impl Rounds {
    /// Returns the median over the rounds.
    pub fn median(&self) -> f64 {
        median(self.0.iter().copied())
    }

    /// Returns the ratio to `baseline` in each round, which cancels a slowdown that affects a whole round.
    pub fn over(&self, baseline: &Rounds) -> Rounds {
        Rounds(self.0.iter().zip(&baseline.0).map(|(ours, theirs)| ours / theirs).collect())
    }
}

impl fmt::Display for Rounds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let min = self.0.iter().copied().fold(f64::INFINITY, f64::min);
        let max = self.0.iter().copied().fold(0.0, f64::max);
        write!(f, "{:.2} ({min:.2} to {max:.2})", self.median())
    }
}
