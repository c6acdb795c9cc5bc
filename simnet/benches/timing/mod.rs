//! Times the cases of a benchmark. A word on the command line chooses the cases whose name has it.

#![allow(clippy::disallowed_types, reason = "a benchmark reads the real clock")]

use std::time::{Duration, Instant};

/// How often a case is timed, after one round that warms it up.
const ROUNDS: usize = 21;

/// How long this work takes.
pub fn timed(work: impl FnOnce()) -> Duration {
    let begun = Instant::now();
    work();
    begun.elapsed()
}

/// Prints the messages a second of a case: the median, the least and the most. Each `round` handles `messages`, and returns its time.
pub fn case(name: &str, messages: u64, mut round: impl FnMut() -> Duration) {
    if !std::env::args().skip(1).all(|word| word.starts_with('-') || name.contains(&word)) {
        return;
    }
    round();
    let mut rate = || u128::from(messages) * 1_000_000_000 / round().as_nanos().max(1);
    let mut rates: Vec<u128> = (0..ROUNDS).map(|_| rate()).collect();
    rates.sort_unstable();
    println!("{name:<32} {:>11} a second ({} to {})", rates[ROUNDS / 2], rates[0], rates[ROUNDS - 1]);
}
