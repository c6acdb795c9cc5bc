//! How long samples were on their way, with percentiles. Each is the difference of two clocks, so each has a sign: lab 03's histogram has
//! none, and its exact percentiles do.

use metrics::Percentiles;
use std::collections::VecDeque;

/// So many are kept, the last ones: 8 MB.
const MOST: usize = 1 << 20;

/// The latencies of the last samples, in nanoseconds.
#[derive(Clone, Default)]
pub struct Latencies {
    last: VecDeque<f64>,
}

impl Latencies {
    /// One more.
    pub fn add(&mut self, latency: i64) {
        if self.last.len() == MOST {
            self.last.pop_front();
        }
        self.last.push_back(latency as f64);
    }

    /// How many are below zero, because the clocks differ.
    pub fn early(&self) -> u64 {
        self.last.iter().filter(|latency| **latency < 0.0).count() as u64
    }

    /// The percentiles of all of these; `None` if there are none.
    pub fn percentiles<'a>(all: impl IntoIterator<Item = &'a Latencies>) -> Option<Percentiles> {
        let mut values: Vec<f64> = all.into_iter().flat_map(|latencies| &latencies.last).copied().collect();
        Percentiles::of(&mut values)
    }
}
