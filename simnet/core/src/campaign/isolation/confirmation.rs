//! Tries the replay of a seed in a fresh process, before a report promises it.
//!
//! Two runs in the campaign's process can agree only because they share the `static`s that earlier seeds have
//! initialized. The replay command starts without those.

use super::child::EarlierCampaign;
use super::job::Job;
use super::parent::{REACHES_CAMPAIGN, TestProgram};
use crate::campaign::repeat::{Outcome, Repetition, attempt_quietly};
use crate::campaign::{EXPLANATION_TIMEOUT, Trial};
use crate::judge::{warnings, work_limit};
use std::cell::Cell;
use std::thread;

thread_local! {
    /// Whether [`confirm`] starts a process. It is set while this thread's campaign uses the interception layer
    /// without fresh processes.
    pub(super) static CONFIRMS_REPLAYS: Cell<bool> = const { Cell::new(false) };
}

/// Compares `first`, which repeats in this process, with the run that its replay command would perform.
pub(in crate::campaign) fn confirm(first: &Outcome) -> Repetition {
    // A fresh process forwards its warnings, and nobody reads its reports.
    if !CONFIRMS_REPLAYS.get() || warnings::is_forwarding() {
        return Repetition::Same;
    }
    if thread::current().name().is_none() {
        return Repetition::Unconfirmed("the campaign was not started on the test's own thread".to_owned());
    }

    let earlier = vec![EarlierCampaign::RunsAgain; super::EARLIER_CAMPAIGNS.with_borrow(Vec::len)];
    let program = TestProgram::of_this_thread(earlier).replaying(first.seed);
    work_limit::with_timeout(EXPLANATION_TIMEOUT, || {
        let fresh =
            attempt_quietly(&|trial| program.run(Job::new(trial)).into_run(), Trial::new(first.seed, false));
        if let Err(violation) = &fresh
            && violation.rule == REACHES_CAMPAIGN
        {
            return Repetition::Unconfirmed(violation.got.clone());
        }
        match first.compare(&fresh) {
            Repetition::Different(_) if has_same_rule(first, &Outcome::of(first.seed, &fresh)) => {
                Repetition::SameRule
            }
            Repetition::Different(difference) => {
                Repetition::Different(format!("{difference} in a new process"))
            }
            other => other,
        }
    })
}

fn has_same_rule(first: &Outcome, second: &Outcome) -> bool {
    match (&first.violation, &second.violation) {
        (Some(first), Some(second)) => first.rule == second.rule,
        _ => false,
    }
}
