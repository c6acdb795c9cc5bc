//! Reports a violation that the test has not read.
//!
//! A violation stops the simulation, but does not fail the test by itself. A test that never calls
//! [`Sim::violation`](super::Sim::violation) would therefore pass although a handler has panicked.

use crate::judge::monitor::Violation;
use std::cell::Cell;
use std::io::Write;

/// The environment variable that turns the warning into a panic, if its value is `fail`.
const VARIABLE: &str = "SIMNET_UNREAD_VIOLATION";

/// The text of a run's violation, until the test reads the violation. Dropping it before that is reported.
#[derive(Default)]
pub(super) struct UnreadViolation(Cell<Option<String>>);

impl UnreadViolation {
    /// Remembers `violation`, which has ended the run of `seed`.
    pub fn set(&self, violation: &Violation, seed: u64) {
        self.0.set(Some(format!("{violation}\n  this violation stopped the simulation of seed {seed}")));
    }

    /// Records that the violation has been read.
    pub fn mark_read(&self) {
        self.0.take();
    }
}

impl Drop for UnreadViolation {
    fn drop(&mut self) {
        let Some(violation) = self.0.take() else { return };
        if std::thread::panicking() {
            return;
        }
        let text = format!(
            "{violation}, but the test did not look at it; \
             next: end the test with `assert_eq!(sim.violation(), None)`"
        );

        if std::env::var_os(VARIABLE).is_some_and(|value| value == "fail") {
            panic!("{text}");
        } else {
            // Unlike `eprintln!`, this is not hidden by the test harness when the test passes.
            let _ = writeln!(std::io::stderr(), "warning: {text}\n  {VARIABLE}=fail makes this an error");
        }
    }
}
