//! The state that the tests of one run share: their results so far, and the time that they have spent.

use super::Graded;
use crate::scoring::times::{self, Times};
use course_run::cargo::Built;
use course_run::lab::{Lab, Test};
use course_run::limits::Clock;
use std::sync::atomic::AtomicUsize;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// The state shared by all tests of one run.
pub(super) struct RunState<'a> {
    clock: Clock,
    /// The tests whose files have not been built yet, in the order of `lab.toml`.
    pub(super) unbuilt: Vec<&'a Test>,
    pub(super) builds: usize,
    build_time: Duration,
    /// What `clock` would show if no test had waited for a core.
    spent: Mutex<Duration>,
    /// The reference solution's time for each test.
    pub(super) times: Option<Times>,
    /// The position of the first test that has timed out, or `usize::MAX`. The tests after it are stopped or skipped,
    /// because they would probably time out too.
    pub(super) first_hung: AtomicUsize,
    /// Whether the binary contains each test file as a module, which prefixes the test names.
    pub(super) in_modules: bool,
    /// The compiler's warnings.
    pub(super) warnings: Vec<String>,
    progress: Mutex<Progress>,
}

/// The results of a run so far.
#[derive(Default)]
pub(super) struct Progress {
    pub(super) finished: Vec<Graded>,
    /// The name of the test whose failure was reported before the end of the run.
    pub(super) reported: Option<String>,
}

impl Progress {
    pub(super) fn result(&self, test: &Test) -> Option<&Graded> {
        self.finished.iter().find(|graded| graded.name == test.name)
    }
}

impl RunState<'_> {
    pub(super) fn begin(lab: &Lab, in_modules: bool) -> Self {
        RunState {
            clock: Clock::start(),
            unbuilt: Vec::new(),
            builds: 0,
            build_time: Duration::ZERO,
            spent: Mutex::default(),
            times: times::read(lab),
            first_hung: AtomicUsize::new(usize::MAX),
            in_modules,
            warnings: Vec::new(),
            progress: Mutex::default(),
        }
    }

    pub(super) fn add_build(&mut self, built: &Built, took: Duration) {
        self.builds += 1;
        self.build_time += took;
        // Cargo repeats the library's warnings in each build.
        for warning in &built.warnings {
            let plain = console::strip_ansi_codes(warning);
            if self.warnings.iter().all(|known| console::strip_ansi_codes(known) != plain) {
                self.warnings.push(warning.clone());
            }
        }
    }

    /// Returns the elapsed time, without the builds.
    pub(super) fn elapsed(&self) -> Duration {
        self.clock.elapsed().saturating_sub(self.build_time)
    }

    pub(super) fn progress(&self) -> MutexGuard<'_, Progress> {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn spent(&self) -> MutexGuard<'_, Duration> {
        self.spent.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records that a test has ended when the run had spent `time`. Tests run in parallel, so their times overlap.
    pub(super) fn advance_to(&self, time: Duration) {
        let mut spent = self.spent();
        *spent = time.max(*spent);
    }
}
