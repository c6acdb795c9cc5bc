//! The clock of the measurements. Each simulator runs on one thread, whose processor time leaves out other work of the machine.

use rustix::time::{ClockId, clock_gettime};
use std::time::Duration;

/// The processor time that this thread has used.
pub fn used() -> Duration {
    clock_gettime(ClockId::ThreadCPUTime).try_into().expect("processor time is not negative")
}
