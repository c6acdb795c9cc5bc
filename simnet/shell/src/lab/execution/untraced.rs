//! The report of a run whose nodes open their own sockets, and so record no trace: labs 03 and 04, and system files.

use crate::lab::experiment::links::{self, LinkCounts};
use crate::lab::operations::Times;
use crate::local::run::driver::Description;
use crate::local::run::host_load::HostLoad;
use crate::local::run::live_run::LiveRunResult;
use crate::local::run::world::World;
use serde::Serialize;
use serde_json::{Map, Value, json};
use simnet_core::monitor::Violation;
use simnet_core::{Count, Name};
use std::collections::BTreeMap;

/// A JSON report. [`Outcome`](crate::lab::result::outcome::Outcome) parses it, and describes its fields.
#[derive(Default, Serialize)]
pub(crate) struct Report {
    pub lab: String,
    pub world: String,
    pub seed: u64,
    pub nodes: Vec<Name>,
    pub outcome: Map<String, Value>,
    pub violations: Vec<Violation>,
    pub waits: Vec<String>,
    pub messages: BTreeMap<&'static str, Count>,
    pub faults: BTreeMap<&'static str, u64>,
    pub times: Times,
    pub trace_hash: &'static str,
    pub virtual_us: u64,
    pub real_us: u64,
    /// Always `null`.
    pub trace: (),
    #[serde(skip_serializing_if = "Option::is_none")]
    pub transport: Option<&'static str>,
    pub host: Option<HostLoad>,
    pub notes: Vec<String>,
    /// For a system file, the programs that have failed, each with the end of its output.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub failures: Vec<String>,
    #[serde(skip)]
    pub link_counts: LinkCounts,
}

impl Report {
    /// Returns a report with what the driver and the world know about a run.
    pub fn of(description: &Description<'_>, world: &dyn World, played: &LiveRunResult) -> Self {
        Report {
            lab: description.lab.to_string(),
            world: world.name().to_string(),
            seed: description.seed,
            nodes: description.roster.names.clone(),
            faults: played.faults(),
            link_counts: world.link_counts(),
            ..Report::default()
        }
    }

    pub fn to_json(&self) -> Value {
        let mut report = json!(self);
        links::report_counts(&self.link_counts, report.as_object_mut().expect("the report is an object"));
        report
    }
}
