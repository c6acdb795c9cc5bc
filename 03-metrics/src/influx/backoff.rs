//! Exponential backoff with jitter.

use simnet::Random;
use simnet::random::Purpose;

/// The cap on a delay that a server requests with `Retry-After`: five minutes.
pub const LONGEST_ASKED_US: u64 = 300_000_000;

/// Computes retry delays that double with each failure, up to a maximum. Each delay is randomized (jitter),
/// so that clients that failed together do not retry together.
#[derive(Clone, Debug)]
pub struct Backoff {
    /// The nominal delay after the first failure, in microseconds.
    pub first_us: u64,
    /// The maximum nominal delay, in microseconds.
    pub most_us: u64,
    random: Random,
}

impl Backoff {
    /// Creates a backoff whose nominal delay grows from `first_us` to `most_us`. `seed` determines the
    /// jitter.
    pub fn new(first_us: u64, most_us: u64, seed: u64) -> Self {
        Backoff {
            first_us: first_us.max(1),
            most_us: most_us.max(first_us).max(1),
            random: Random::new(seed, Purpose::Workload),
        }
    }

    /// Returns the delay in microseconds after `failures` consecutive failures (1 or more).
    ///
    /// The nominal delay is `first_us × 2^(failures − 1)`, capped at `most_us`. Each call picks a new random
    /// delay between half of the nominal delay and all of it, using `self.random.between(a..b)`, which
    /// excludes `b`.
    ///
    /// `retry_after_s` is the server's `Retry-After` in seconds, which is capped at [`LONGEST_ASKED_US`]. The
    /// result is the larger of the two delays. Neither argument may cause an overflow, even at its maximum.
    pub fn pause_us(&mut self, failures: u32, retry_after_s: Option<u64>) -> u64 {
        // solution: begin — Part E: compute the backoff delay
        let doublings = failures.saturating_sub(1).min(40);
        let nominal = self.first_us.saturating_mul(1 << doublings).min(self.most_us);
        let jittered = nominal - self.random.between(0..nominal / 2 + 1);
        let requested = retry_after_s.unwrap_or(0).saturating_mul(1_000_000).min(LONGEST_ASKED_US);
        jittered.max(requested)
        // solution: end
    }
}
