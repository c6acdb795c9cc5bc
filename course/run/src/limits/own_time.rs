//! Measures a program's **own time**: the wall-clock time during which it computed or slept.
//!
//! The rest of the wall-clock time is the machine's **delay**: the program was ready to run but had no core, waited
//! for the disk, or was suspended. Time limits apply to the own time, so that they do not depend on the load.

use super::process_tree::{Activity, Process};
use std::time::Duration;

/// A delay up to this long is always tolerated.
const TOLERATED_DELAY: Duration = Duration::from_mins(5);

/// A longer delay is tolerated while it is at most this multiple of the program's own time.
const MAX_SLOWDOWN: u32 = 20;

/// The times of one running program, which are updated from periodic samples.
#[derive(Clone, Copy, Debug, Default)]
pub struct OwnTime {
    /// The wall-clock time since the program started.
    pub elapsed: Duration,
    /// The CPU time of all of the program's processes.
    pub cpu: Duration,
    /// The sum of the sampling intervals after which all of the program's threads were sleeping.
    pub asleep: Duration,
    /// Whether the system has no samples to offer. All elapsed time then counts as own time.
    pub is_unmeasured: bool,
}

impl OwnTime {
    /// Adds a sample of the program's `processes`, which was taken `interval` after the previous one. Returns what
    /// each of them was doing.
    pub fn add_sample(&mut self, processes: &[Process], interval: Duration) -> Vec<Activity> {
        self.cpu = self.cpu.max(processes.iter().map(|process| process.cpu).sum());
        let activities: Vec<Activity> = processes.iter().map(Process::activity).collect();
        if activities.iter().all(|activity| matches!(activity, Activity::Asleep | Activity::Traced)) {
            self.asleep += interval;
        }
        activities
    }

    /// Returns the own time that the program would have on one core. Unlike [`total`](Self::total), it hardly
    /// depends on the load or on the number of cores, so it can be compared between machines.
    pub fn on_one_core(&self) -> Duration {
        if self.is_unmeasured { self.elapsed } else { self.cpu + self.asleep }
    }

    /// Returns the own time. It never exceeds the elapsed time, even if the program uses several cores.
    pub fn total(&self) -> Duration {
        self.elapsed.min(self.on_one_core())
    }

    /// Returns the time for which the machine has delayed the program.
    pub fn delay(&self) -> Duration {
        self.elapsed - self.total()
    }

    /// Whether the program makes so little progress that it is pointless to wait for it.
    pub fn is_starved(&self) -> bool {
        self.delay() > TOLERATED_DELAY && self.delay() > self.total() * MAX_SLOWDOWN
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn seconds(elapsed: u64, cpu: u64, asleep: u64) -> OwnTime {
        let [elapsed, cpu, asleep] = [elapsed, cpu, asleep].map(Duration::from_secs);
        OwnTime { elapsed, cpu, asleep, is_unmeasured: false }
    }

    #[test]
    fn only_computing_and_sleeping_count() {
        assert_eq!(seconds(100, 3, 4).total().as_secs(), 7);
        assert_eq!(seconds(100, 3, 4).delay().as_secs(), 93);
        assert_eq!(seconds(10, 40, 0).total().as_secs(), 10);
        assert_eq!(seconds(10, 40, 1).on_one_core().as_secs(), 41);
    }

    #[test]
    fn without_samples_all_elapsed_time_counts() {
        let time = OwnTime { is_unmeasured: true, ..seconds(400, 0, 0) };
        assert_eq!(time.total().as_secs(), 400);
        assert!(!time.is_starved());
    }

    #[test]
    fn a_slow_program_is_awaited_but_a_suspended_one_is_not() {
        assert!(!seconds(200, 0, 0).is_starved());
        assert!(!seconds(1_000, 100, 0).is_starved());
        assert!(seconds(310, 1, 0).is_starved());
    }
}
