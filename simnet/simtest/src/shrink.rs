//! Shrinks a failing case by delta debugging: it removes requests and faults while the same rule is violated.
//!
//! Unlike simnet's campaigns, it does not remove individual deliveries. Any eventually consistent protocol
//! fails if enough of its messages are never delivered, so that would hide the real cause.

use crate::case::Case;
use crate::run::{Pass, Runner};
use simnet::report::wall_clock;
use std::time::Duration;

const WINDOW_LENGTHS: [usize; 3] = [16, 128, 1024];

/// The smallest failing case that was found.
pub(crate) struct Shrunk {
    pub(crate) case: Case,
    pub(crate) runs: u64,
    /// Whether `--shrink-time` ran out, so that a smaller case may exist.
    pub(crate) timed_out: bool,
}

/// The error that ends the search when `--shrink-time` has run out.
struct OutOfTime;

/// Tests whether candidate cases violate `rule`.
struct Search<'a> {
    rule: &'a str,
    runner: Runner<'a>,
    deadline: Duration,
    runs: u64,
    timed_out: bool,
}

pub(crate) fn shrink(case: &Case, rule: &str, runner: Runner<'_>) -> Shrunk {
    let deadline = wall_clock() + case.options.shrink_time;
    let mut search = Search { rule, runner, deadline, runs: 0, timed_out: false };
    let mut case = case.clone();
    let timed_out = match search.minimize(&mut case) {
        // The last run may have failed after the deadline.
        Ok(()) => search.timed_out,
        Err(OutOfTime) => true,
    };
    Shrunk { case, runs: search.runs, timed_out }
}

impl Search<'_> {
    /// Replaces `case` with ever smaller cases that fail.
    fn minimize(&mut self, case: &mut Case) -> Result<(), OutOfTime> {
        // Short runs are cheap, so try those before halving a long one.
        for window in windows(case) {
            if self.fails(&window)? {
                *case = window;
                break;
            }
        }

        // Removing a fault can make more requests unnecessary.
        loop {
            self.remove_chunks(case, |case| &mut case.requests)?;
            let faults_before = case.faults.len();
            self.remove_chunks(case, |case| &mut case.faults)?;
            if case.faults.len() == faults_before {
                return Ok(());
            }
        }
    }

    /// Removes ever smaller chunks from one list of `case`, as long as it fails without them.
    fn remove_chunks<T>(
        &mut self,
        case: &mut Case,
        list: fn(&mut Case) -> &mut Vec<T>,
    ) -> Result<(), OutOfTime> {
        let original = list(case).len();
        let mut chunk = original;
        while chunk > 0 {
            let mut end = list(case).len();
            while end > 0 {
                let start = end.saturating_sub(chunk);
                let mut candidate = case.clone();
                list(&mut candidate).drain(start..end);
                // The first attempt has already tested the empty list.
                let is_tested = chunk < original && list(&mut candidate).is_empty();
                if !is_tested && self.fails(&candidate)? {
                    *case = candidate;
                }
                end = start;
            }
            chunk = if chunk == 1 { 0 } else { chunk.min(list(case).len()).div_ceil(2) };
        }
        Ok(())
    }

    /// Runs `candidate`, and returns whether it violates the rule.
    fn fails(&mut self, candidate: &Case) -> Result<bool, OutOfTime> {
        if self.timed_out {
            return Err(OutOfTime);
        }
        self.runs += 1;
        let run = (self.runner)(candidate, Pass { deadline: Some(self.deadline), ..Pass::default() });
        self.timed_out = wall_clock() > self.deadline;

        let fails = run.violation().is_some_and(|violation| violation.rule == self.rule);
        if !fails && self.timed_out {
            // The run may have been abandoned before it could fail.
            return Err(OutOfTime);
        }
        Ok(fails)
    }
}

/// Returns cases that keep only a few consecutive requests, from the start of the first fault or of the run.
fn windows(case: &Case) -> Vec<Case> {
    let mut starts = Vec::new();
    if let Some(first_fault) = case.faults.first() {
        let fault_at = u128::from(first_fault.at.0);
        starts.push(case.requests.partition_point(|planned| planned.at.as_micros() < fault_at));
    }
    starts.push(0);

    // Only a window with less than a quarter of the requests is tried.
    let mut windows = Vec::new();
    for length in WINDOW_LENGTHS.into_iter().filter(|length| length * 4 < case.requests.len()) {
        for &start in &starts {
            let requests = case.requests[start..].iter().take(length).cloned().collect();
            windows.push(Case { requests, ..case.clone() });
        }
    }
    windows
}
