//! The 95% confidence interval of a median, from order statistics.
//!
//! Each run is below the true median with a probability of 1/2, whatever the distribution is. The number of such runs
//! is therefore binomial. Of 10 runs, at most one is below the median with a probability of 11/1024, and likewise above
//! it. So the median lies between the second smallest and the second largest value with a probability of 97.9%.

#![allow(
    clippy::float_arithmetic,
    clippy::cast_precision_loss,
    reason = "the probabilities only select two of the results; they cannot affect a run"
)]

/// The fewest runs that have an interval. The smallest and the largest of 5 enclose the median only in 93.8% of all studies.
pub const MIN_RUNS: u32 = 6;
/// The largest probability with which the median may lie beyond one end of the interval.
const TAIL: f64 = 0.025;

/// Returns the ends of the interval for the `sorted` values of some runs, or `None` if they are too few.
pub fn interval(sorted: &[u64]) -> Option<[u64; 2]> {
    let rank = lower_rank(sorted.len());
    Some([sorted[rank.checked_sub(1)?], sorted[sorted.len() - rank]])
}

/// Returns the largest rank, counted from 1, whose value among those of `runs` runs is above the median with a
/// probability of at most [`TAIL`]. Returns 0 if there is none.
fn lower_rank(runs: usize) -> usize {
    // The probability that exactly `below` runs are below the median. It is a logarithm, because 2^-runs can underflow.
    let mut log_probability = runs as f64 * 0.5_f64.ln();
    let mut cumulative = 0.0;
    for below in 0..runs {
        cumulative += log_probability.exp();
        if cumulative > TAIL {
            return below;
        }
        log_probability += ((runs - below) as f64 / (below + 1) as f64).ln();
    }
    0
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the interval of the values from 1 to `runs`, each of which is its own rank.
    fn ranks(runs: u64) -> Option<[u64; 2]> {
        interval(&Vec::from_iter(1..=runs))
    }

    #[test]
    fn ranks_match_the_binomial_distribution() {
        // These were calculated with exact integers.
        let known = [
            (6, [1, 6]),
            (8, [1, 8]),
            (9, [2, 8]),
            (10, [2, 9]),
            (12, [3, 10]),
            (17, [5, 13]),
            (20, [6, 15]),
            (30, [10, 21]),
            (100, [40, 61]),
            (1_000, [469, 532]),
            (10_000, [4_902, 5_099]),
        ];
        for (runs, expected) in known {
            assert_eq!(ranks(runs), Some(expected), "{runs} runs");
        }
    }

    #[test]
    fn too_few_runs_have_no_interval() {
        for runs in 0..MIN_RUNS {
            assert_eq!(ranks(runs.into()), None, "{runs} runs");
        }
    }
}
