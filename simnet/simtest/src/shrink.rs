//! Shrinks a failing case by delta debugging: it removes requests and faults while the same rule is violated.
//!
//! Unlike simnet's campaigns, it does not remove individual deliveries. Any eventually consistent protocol
//! fails if enough of its messages are never delivered, so that would hide the real cause.

use crate::case::Case;
use crate::run::{Pass, Runner};
use simnet::report::wall_clock;
use std::time::Duration;

const WINDOW_LENGTHS: [usize; 3] = [16, 128, 1024];

/// The budget of events for each millisecond of `--shrink-time`. Nodes that are faster than this are shrunk to the same
/// case on every machine.
const EVENTS_PER_MILLISECOND: u128 = 50;

/// The smallest failing case that was found.
pub(crate) struct Shrunk {
    pub(crate) case: Case,
    pub(crate) runs: u64,
    /// The limit that ended the search, so that a smaller case may exist.
    pub(crate) stopped_by: Option<Limit>,
}

/// A limit that ends the search.
pub(crate) enum Limit {
    Events,
    WallClock,
}

/// Tests whether candidate cases violate `rule`.
struct Search<'a> {
    rule: &'a str,
    runner: Runner<'a>,
    deadline: Duration,
    events_left: u128,
    runs: u64,
}

pub(crate) fn shrink(case: &Case, rule: &str, runner: Runner<'_>) -> Shrunk {
    let deadline = wall_clock() + case.options.shrink_time;
    let events_left = case.options.shrink_time.as_millis() * EVENTS_PER_MILLISECOND;
    let mut search = Search { rule, runner, deadline, events_left, runs: 0 };
    let mut case = case.clone();
    let stopped_by = search.minimize(&mut case).err();
    Shrunk { case, runs: search.runs, stopped_by }
}

impl Search<'_> {
    /// Replaces `case` with ever smaller cases that fail.
    fn minimize(&mut self, case: &mut Case) -> Result<(), Limit> {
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
    fn remove_chunks<T>(&mut self, case: &mut Case, list: fn(&mut Case) -> &mut Vec<T>) -> Result<(), Limit> {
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
    fn fails(&mut self, candidate: &Case) -> Result<bool, Limit> {
        if self.events_left == 0 {
            return Err(Limit::Events);
        }
        self.runs += 1;
        let run = (self.runner)(candidate, Pass { deadline: Some(self.deadline), ..Pass::default() });
        self.events_left = self.events_left.saturating_sub(run.events.into());

        let fails = run.violation().is_some_and(|violation| violation.rule == self.rule);
        if !fails && wall_clock() > self.deadline {
            // The run may have been abandoned before it could fail.
            return Err(Limit::WallClock);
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
