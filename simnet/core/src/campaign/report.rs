//! The combined results of a campaign's runs.

use super::repeat::Outcome;
use super::shard::Summary;
use super::trial::Attempt;
use crate::judge::monitor::{Coverage, Violation};
use crate::judge::tally::Count;
use std::collections::BTreeMap;
use std::fmt;

/// A seed whose run violated an invariant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// The seed that reproduces the violation.
    pub seed: u64,
    /// The first violation of that run.
    pub violation: Violation,
}

/// The results of a campaign.
#[derive(Clone, Debug, Default)]
pub struct Report {
    /// How many seeds were run.
    pub seeds: u64,
    /// The failing seeds, in ascending order. A campaign that stops at the first failure has at most one.
    pub failures: Vec<Failure>,
    /// The seeds whose runs were undecided, in ascending order, each with the reason. No violation was found
    /// in these runs, but a checker gave up.
    pub unknown: Vec<(u64, String)>,
    /// How often each coverage goal (a named situation, such as a leader change) was reached, over all runs.
    pub marks: Coverage,
    /// How often each kind of fault took effect.
    pub faults: BTreeMap<&'static str, u64>,
    /// The messages sent in all runs, by message name.
    pub messages: BTreeMap<&'static str, Count>,
    /// The total number of events in all runs.
    pub events: u64,
    /// The total virtual time of all runs, in microseconds.
    pub virtual_us: u64,
}

impl Report {
    /// Builds the report of a single run.
    fn of(seed: u64, attempted: &Attempt) -> Self {
        let run = match attempted {
            Ok(sim) => sim.results(),
            Err(violation) => {
                let failure = Failure { seed, violation: violation.clone() };
                return Report { failures: vec![failure], ..Report::of_one_seed() };
            }
        };

        let mut report = Report {
            marks: run.marks.clone(),
            faults: run.tally.faults().clone(),
            messages: run.tally.by_name(),
            events: run.events,
            virtual_us: run.now.as_micros(),
            ..Report::of_one_seed()
        };
        if let Some(violation) = run.violation {
            report.failures.push(Failure { seed, violation: violation.clone() });
        } else if let Some(reason) = run.unknown {
            report.unknown.push((run.seed, reason.to_string()));
        }
        report
    }

    /// Returns a report that counts one seed, and nothing else.
    pub(super) fn of_one_seed() -> Self {
        Report { seeds: 1, ..Report::default() }
    }

    fn merge(&mut self, other: Report) {
        self.seeds += other.seeds;
        self.failures.extend(other.failures);
        self.unknown.extend(other.unknown);
        self.marks.add(&other.marks);
        for (kind, count) in other.faults {
            *self.faults.entry(kind).or_default() += count;
        }
        for (name, count) in other.messages {
            *self.messages.entry(name).or_default() += count;
        }
        self.events += other.events;
        self.virtual_us += other.virtual_us;
    }

    /// Returns the failing seeds, grouped by the invariant that they violated.
    pub fn by_rule(&self) -> BTreeMap<&str, Vec<u64>> {
        let mut rules: BTreeMap<&str, Vec<u64>> = BTreeMap::new();
        for failure in &self.failures {
            rules.entry(&failure.violation.rule).or_default().push(failure.seed);
        }
        rules
    }
}

impl fmt::Display for Report {
    /// Lists the coverage goals, faults and messages of all runs, then each violated invariant with its
    /// lowest seeds.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", Summary::from(self))
    }
}

/// The report of some runs, and the outcome of each seed that did not pass.
#[derive(Default)]
pub(super) struct Runs {
    pub report: Report,
    pub outcomes: BTreeMap<u64, Outcome>,
}

impl Runs {
    pub(super) fn of(seed: u64, attempted: &Attempt) -> Self {
        let report = Report::of(seed, attempted);
        let mut outcomes = BTreeMap::new();
        if !report.failures.is_empty() || !report.unknown.is_empty() {
            outcomes.insert(seed, Outcome::of(seed, attempted));
        }
        Runs { report, outcomes }
    }

    pub(super) fn merge(&mut self, other: Runs) {
        self.report.merge(other.report);
        self.outcomes.extend(other.outcomes);
    }
}
