//! The results of a run in a form that can leave its thread or process, which a [`Sim`](super::Sim) cannot.

use super::faults::FaultState;
use super::scenario::{End, Step};
use super::{Results, Run};
use crate::explain::trace::{Event, Header, Trace};
use crate::judge::monitor::{Coverage, Violation};
use crate::judge::tally::{Count, Tally};
use crate::node::Name;
use crate::node::hash::TraceHash;
use crate::node::operations::Operation;
use crate::node::time::Time;
use serde::{Deserialize, Deserializer, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};

/// A copy of the [`Results`] and the trace of a run.
#[derive(Serialize, Deserialize)]
pub(crate) struct Finished {
    seed: u64,
    names: Vec<Name>,
    now: Time,
    hash: u64,
    #[serde(deserialize_with = "static_keys")]
    messages: BTreeMap<&'static str, Count>,
    #[serde(deserialize_with = "static_keys")]
    fault_counts: BTreeMap<&'static str, u64>,
    delivered: u64,
    #[serde(deserialize_with = "static_keys")]
    goals: BTreeMap<&'static str, u64>,
    violation: Option<Violation>,
    unknown: Option<String>,
    events: u64,
    liveness_failed: bool,
    needs_premise: bool,
    faults: Vec<FaultState>,
    logged: Vec<Step>,
    taken: Option<Vec<(usize, bool)>>,
    adjusted: Option<BTreeMap<usize, Step>>,
    operations: Vec<Operation>,
    alarms: u64,
    crashes: u64,
    end: End,
    trace: Option<(Header, Vec<Event>)>,
}

impl Finished {
    pub fn of(run: &dyn Run) -> Self {
        let results = run.results();
        Finished {
            seed: results.seed,
            names: results.names.to_vec(),
            now: results.now,
            hash: results.hash.state(),
            messages: results.tally.by_name(),
            fault_counts: results.tally.faults().clone(),
            delivered: results.tally.delivered,
            goals: results.marks.iter().collect(),
            violation: results.violation.cloned(),
            unknown: results.unknown.map(str::to_owned),
            events: results.events,
            liveness_failed: results.liveness_failed,
            needs_premise: results.needs_premise,
            faults: results.faults.to_vec(),
            logged: results.logged.to_vec(),
            taken: results.taken.map(<[_]>::to_vec),
            adjusted: results.adjusted.cloned(),
            operations: results.operations.to_vec(),
            alarms: results.alarms,
            crashes: results.crashes,
            end: results.end_of_script(),
            trace: run.trace("").map(|trace| (trace.header, trace.events)),
        }
    }

    pub fn into_run(self) -> Box<dyn Run> {
        let tally = Tally::of_totals(&self.messages, self.fault_counts.clone(), self.delivered);
        let coverage = Coverage::of_counts(self.goals.clone());
        Box::new(Restored { run: self, tally, coverage })
    }
}

/// A finished run with the counters that [`Results`] refers to.
struct Restored {
    run: Finished,
    tally: Tally,
    coverage: Coverage,
}

impl Run for Restored {
    fn results(&self) -> Results<'_> {
        let run = &self.run;
        Results {
            seed: run.seed,
            names: &run.names,
            now: run.now,
            hash: TraceHash::from_state(run.hash),
            tally: &self.tally,
            marks: &self.coverage,
            violation: run.violation.as_ref(),
            unknown: run.unknown.as_deref(),
            events: run.events,
            liveness_failed: run.liveness_failed,
            needs_premise: run.needs_premise,
            faults: &run.faults,
            logged: &run.logged,
            taken: run.taken.as_deref(),
            adjusted: run.adjusted.as_ref(),
            operations: &run.operations,
            alarms: run.alarms,
            crashes: run.crashes,
            playback: None,
            stored_end: Some(&run.end),
        }
    }

    fn trace(&self, lab: &str) -> Option<Trace> {
        let (mut header, events) = self.run.trace.clone()?;
        header.lab = lab.to_owned();
        Some(Trace { header, events })
    }
}

/// Deserializes a map whose keys are string constants. Each distinct key is leaked once.
pub(crate) fn static_keys<'de, D, V>(deserializer: D) -> Result<BTreeMap<&'static str, V>, D::Error>
where
    D: Deserializer<'de>,
    V: Deserialize<'de>,
{
    static KEYS: Mutex<BTreeSet<&'static str>> = Mutex::new(BTreeSet::new());
    let entries = BTreeMap::<String, V>::deserialize(deserializer)?;
    let mut keys = KEYS.lock().unwrap_or_else(PoisonError::into_inner);
    let mut map = BTreeMap::new();
    for (key, value) in entries {
        let key = match keys.get(key.as_str()) {
            Some(known) => *known,
            None => key.leak(),
        };
        keys.insert(key);
        map.insert(key, value);
    }
    Ok(map)
}
