//! Collects sample latencies, and computes their percentiles. Provided code.
//!
//! A latency is the subscriber's arrival time minus the publisher's send time. The two clocks may differ, so
//! it can be negative. The histogram of lab 03 (metrics) holds only unsigned values, so this module stores
//! each latency and computes exact percentiles with that lab's code.

use metrics::Percentiles;
use std::collections::VecDeque;

/// The number of most recent latencies that are kept. They take 8 MB.
pub const MAX_LATENCIES: usize = 1 << 20;

/// The latencies of the most recent samples, in nanoseconds.
#[derive(Clone, Default)]
pub struct Latencies {
    recent: VecDeque<f64>,
}

impl Latencies {
    /// Records a latency, and drops the oldest one if the window is full.
    pub fn add(&mut self, latency: i64) {
        if self.recent.len() == MAX_LATENCIES {
            self.recent.pop_front();
        }
        self.recent.push_back(latency as f64);
    }

    /// Returns how many latencies are negative, which happens if the publisher's clock is ahead.
    pub fn negative_count(&self) -> u64 {
        self.recent.iter().filter(|latency| **latency < 0.0).count() as u64
    }

    /// Returns the percentiles over the latencies in `all`, or `None` if there are no latencies.
    pub fn percentiles<'a>(all: impl IntoIterator<Item = &'a Latencies>) -> Option<Percentiles> {
        let mut values: Vec<f64> = all.into_iter().flat_map(|latencies| &latencies.recent).copied().collect();
        Percentiles::of(&mut values)
    }
}
