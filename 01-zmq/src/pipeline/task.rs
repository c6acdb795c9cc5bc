//! Random tasks, their cost, and the best possible speedup.

use simnet::Random;
use simnet::random::Purpose;
use std::fmt;

/// A simulated unit of work, which a worker executes by sleeping.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Task {
    /// The task's ID within its batch, starting at 0.
    pub id: u32,
    /// The task's duration, in milliseconds.
    pub ms: u32,
}

/// Generates `count` tasks whose durations are uniform in 1 to `longest_ms` ms. The same seed gives the same
/// tasks.
pub fn tasks(seed: u64, count: u32, longest_ms: u32) -> Vec<Task> {
    let mut random = Random::new(seed, Purpose::Workload);
    let longest_ms = u64::from(longest_ms.max(1));
    (0..count).map(|id| Task { id, ms: random.between(1..longest_ms + 1) as u32 }).collect()
}

/// The amount of work in a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cost {
    /// The sum of all task durations in milliseconds, which is the time that one worker would need.
    pub total_ms: u64,
    /// The duration of the longest task, in milliseconds.
    pub longest_ms: u32,
}

impl Cost {
    /// Computes the total and the longest duration of `tasks`.
    pub fn of(tasks: &[Task]) -> Self {
        Cost {
            total_ms: tasks.iter().map(|task| u64::from(task.ms)).sum(),
            longest_ms: tasks.iter().map(|task| task.ms).max().unwrap_or(0),
        }
    }

    /// Returns the upper bound on the speedup with `workers` workers, rounded down to hundredths.
    ///
    /// The speedup can exceed neither the number of workers nor the total duration divided by that of the
    /// longest task. If the longest task takes 0 ms, only the first bound applies. The cost may come from an
    /// untrusted peer, so the computation must not overflow for any value.
    pub fn best(self, workers: u32) -> SpeedUp {
        // solution: begin — Part C: compute the upper bound on the speedup
        let by_workers = SpeedUp { hundredths: u64::from(workers) * 100 };
        if self.longest_ms == 0 {
            return by_workers;
        }
        let by_longest_task =
            SpeedUp { hundredths: self.total_ms.saturating_mul(100) / u64::from(self.longest_ms) };
        by_workers.min(by_longest_task)
        // solution: end
    }

    /// Returns the speedup of a batch that took `elapsed_us`. Saturates, because the cost may come from an
    /// untrusted peer.
    pub fn speed_up(self, elapsed_us: u64) -> SpeedUp {
        let total_us = self.total_ms.saturating_mul(1000);
        SpeedUp { hundredths: total_us.saturating_mul(100) / elapsed_us.max(1) }
    }
}

/// How many times faster a batch ran than it would on one worker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SpeedUp {
    /// The factor times 100. For example, 250 means 2.5 times as fast.
    pub hundredths: u64,
}

impl SpeedUp {
    /// Returns whether this is at least 85% of `best`.
    pub fn is_near(self, best: SpeedUp) -> bool {
        u128::from(self.hundredths) * 100 >= u128::from(best.hundredths) * 85
    }
}

impl fmt::Display for SpeedUp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{:02}", self.hundredths / 100, self.hundredths % 100)
    }
}
