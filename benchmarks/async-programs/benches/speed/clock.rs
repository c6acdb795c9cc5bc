//! The benchmark's clock. Each simulator runs on one thread, and that thread's CPU time is unaffected by
//! other load on the machine.

use rustix::time::{ClockId, clock_gettime};
use std::time::Duration;

/// Returns the CPU time that this thread has used so far.
pub fn cpu_time() -> Duration {
    clock_gettime(ClockId::ThreadCPUTime).try_into().expect("CPU time is not negative")
}
