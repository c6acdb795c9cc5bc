//! Divides a run into periods in which operations completed at a steady rate.
//!
//! Fixed intervals would not do. Clients often complete in bursts, so equal intervals hold unequal numbers of them, and
//! an interval that contains the edge of an outage blurs it. Times in this file are indices of a series' `completions`.

use super::time_series::TimeSeries;
use simnet_core::report::percentile;
use std::ops::Range;

/// The number of parts of a run in which the usual pause between completions is sampled.
const PAUSE_SAMPLES: usize = 200;
/// A pause is an outage if it exceeds the usual one by this factor.
const OUTAGE_FACTOR: usize = 4;
/// A period has at least this many usual pauses, unless an outage cuts it short.
const MIN_PAUSES: usize = 5;
/// A period is not divided into parts of which more than this many would fit in the run.
const MAX_PERIODS: usize = 100;

/// The number of operations that completed in a period.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Rate {
    /// The period, in microseconds since the start of the run.
    pub period_us: Range<u64>,
    /// The number of completions.
    pub count: u64,
}

impl TimeSeries {
    /// Returns consecutive periods that cover the run, each with a steady rate. An outage is a period of its own.
    pub fn rates(&self) -> Vec<Rate> {
        let end = self.completions.len();
        let busy: Vec<usize> = (0..end).filter(|bin| self.completions[*bin] > 0).collect();
        let pause = usual_pause(&busy, end);
        let fit = Fit {
            completions: &self.completions,
            pause,
            min_length: (MIN_PAUSES * pause).max(end / MAX_PERIODS),
        };
        let longest_pause = (OUTAGE_FACTOR * pause).max(end / PAUSE_SAMPLES);

        let mut edges = vec![0, end];
        for stretch in busy.chunk_by(|earlier, later| later - earlier <= longest_pause) {
            // N bursts take N pauses, so half of a pause is added on each side. A single burst gets more, because
            // its rate would otherwise dwarf all others.
            let span = stretch[stretch.len() - 1] - stretch[0];
            let length = (span + pause).max(longest_pause);
            let start = stretch[0].saturating_sub((length - span) / 2);
            let period = start..(start + length).min(end);
            edges.extend([period.start, period.end]);
            fit.divide(period, &mut edges);
        }
        edges.sort_unstable();
        edges.dedup();

        let mut rates = Vec::new();
        for &[first, end] in edges.array_windows() {
            let period_us = first as u64 * self.bin_us..end as u64 * self.bin_us;
            rates.push(Rate { period_us, count: self.completions[first..end].iter().sum() });
        }
        rates
    }
}

/// Returns the usual time from one burst of completions to the next. `busy` has the times with a completion.
fn usual_pause(busy: &[usize], end: usize) -> usize {
    let mut longest = vec![0; PAUSE_SAMPLES];
    for &[previous, next] in busy.array_windows() {
        let part = next * PAUSE_SAMPLES / end;
        longest[part] = longest[part].max(next - previous);
    }
    longest.retain(|pause| *pause > 0);
    longest.sort_unstable();
    percentile(&longest, 75).unwrap_or(1)
}

/// Fits straight lines to the cumulative number of completions, with the Ramer–Douglas–Peucker algorithm.
struct Fit<'a> {
    completions: &'a [u64],
    pause: usize,
    min_length: usize,
}

impl Fit<'_> {
    /// Adds to `edges` the times within `period` at which the rate changes.
    fn divide(&self, period: Range<usize>, edges: &mut Vec<usize>) {
        let counts = &self.completions[period.clone()];
        let length = counts.len();
        if length < 2 * self.min_length {
            return;
        }

        // Distances from the line are multiplied by `length`, so that they are whole numbers.
        let total: u64 = counts.iter().sum();
        let mut so_far = 0;
        let mut largest_distance = 0;
        let mut farthest = 0;
        for (elapsed, count) in (1..).zip(counts) {
            so_far += count;
            let distance = (so_far * length as u64).abs_diff(total * elapsed as u64);
            if distance > largest_distance {
                largest_distance = distance;
                farthest = elapsed;
            }
        }

        // At a steady rate, the count is never 2 bursts and one operation away from the line.
        if largest_distance > 2 * self.pause as u64 * total + length as u64 {
            let edge = period.start + farthest.clamp(self.min_length, length - self.min_length);
            edges.push(edge);
            self.divide(period.start..edge, edges);
            self.divide(edge..period.end, edges);
        }
    }
}
