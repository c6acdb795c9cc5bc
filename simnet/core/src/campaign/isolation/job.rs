//! One run and its outcome, in a form that can be passed between threads and processes.

use crate::campaign::trial::Test;
use crate::campaign::{RunMode, Trial};
use crate::judge::panics;
use crate::judge::work_limit::{Limits, ScopedSetting};
use crate::sim::determinism::CHECKING_DETERMINISM;
use crate::sim::position::{PROBE, Probe};
use crate::sim::{Finished, IN_CAMPAIGN, Run};
use serde::{Deserialize, Serialize};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

/// A trial, with the thread-local settings that affect its run.
#[derive(Serialize, Deserialize)]
pub(super) struct Job {
    seed: u64,
    record: bool,
    mode: RunMode,
    pub limits: Limits,
    is_in_campaign: bool,
    is_checking_determinism: bool,
    is_quiet: bool,
    probe: Probe,
}

/// The outcome of a [`Job`].
#[derive(Serialize, Deserialize)]
pub(super) struct Outcome {
    /// The run, or the message with which the test has panicked.
    run: Result<Finished, String>,
    probe: Probe,
}

impl Job {
    /// Creates the job for `trial`, with the settings of this thread.
    pub fn new(trial: &Trial) -> Self {
        Job {
            seed: trial.seed,
            record: trial.record,
            mode: trial.mode.clone(),
            limits: Limits::of_this_thread(),
            is_in_campaign: IN_CAMPAIGN.get(),
            is_checking_determinism: CHECKING_DETERMINISM.get(),
            is_quiet: panics::QUIET.get(),
            probe: PROBE.take(),
        }
    }

    /// Runs the job in this process. With the interception layer, it gets a new thread.
    pub fn run(self, test: Test<'_>) -> Outcome {
        #[cfg(feature = "intercept")]
        return crate::intercept::on_seeded_thread(self.seed, || self.run_on_this_thread(test));
        #[cfg(not(feature = "intercept"))]
        self.run_on_this_thread(test)
    }

    fn run_on_this_thread(self, test: Test<'_>) -> Outcome {
        panics::install_hook();
        let _in_campaign = ScopedSetting::new(&IN_CAMPAIGN, self.is_in_campaign);
        let _compared = ScopedSetting::new(&CHECKING_DETERMINISM, self.is_checking_determinism);
        let _quiet = ScopedSetting::new(&panics::QUIET, self.is_quiet);
        PROBE.set(self.probe);

        let trial = Trial { seed: self.seed, record: self.record, mode: self.mode };
        let run = self.limits.apply(|| catch_unwind(AssertUnwindSafe(|| Finished::of(&*test(&trial)))));
        Outcome { run: run.map_err(|panic| panics::message(&*panic)), probe: PROBE.take() }
    }
}

impl Outcome {
    /// Returns the run, or panics, as if the test had been called on this thread.
    pub fn into_run(self) -> Box<dyn Run> {
        PROBE.set(self.probe);
        match self.run {
            Ok(run) => run.into_run(),
            // The panic hook has already printed the message.
            Err(message) => resume_unwind(Box::new(message)),
        }
    }
}
