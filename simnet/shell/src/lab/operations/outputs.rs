//! Writes the rows that a lab declares through the names of its outputs and of their fields.

use super::log::{Kind, Log, RowId, Status};
use serde_json::{Map, Value};
use simnet_core::NodeId;
use std::collections::{BTreeMap, BTreeSet};

/// The kinds of output that start a request. The node's next output completes the request, unless it starts
/// another one.
const REQUESTS: [&str; 3] = ["Asked", "Called", "Requested"];
/// An output field whose name has this suffix is a latency.
const LATENCY_SUFFIX: &str = "_us";

/// The times of a run's outputs.
#[derive(Default)]
pub(crate) struct OutputTimes {
    /// The time of the last output of each kind.
    pub last_us: BTreeMap<String, u64>,
    /// The times of two consecutive outputs of a node, keyed as `A to B`, unless the first starts a request.
    pub(super) pairs_us: BTreeMap<String, Vec<(u64, u64)>>,
    /// The kind and the time of each node's latest output.
    latest: BTreeMap<NodeId, (String, u64)>,
}

impl OutputTimes {
    pub(crate) fn add(&mut self, at_us: u64, node: NodeId, kind: &str) {
        self.last_us.insert(kind.to_string(), at_us);
        if let Some((earlier, since_us)) = self.latest.insert(node, (kind.to_string(), at_us))
            && !REQUESTS.contains(&&*earlier)
        {
            self.pairs_us.entry(format!("{earlier} to {kind}")).or_default().push((since_us, at_us));
        }
    }
}

/// The rows that outputs have declared.
#[derive(Default)]
pub(super) struct OutputRows {
    /// The kind of a request is that of its first output, until the second one is known.
    requests: Log,
    pending: BTreeMap<NodeId, RowId>,
    /// The latencies that outputs report in their fields.
    fields: Log,
}

impl OutputRows {
    /// Records an output. If it ends a request, that request gets `status`.
    pub(super) fn add(
        &mut self,
        at_us: u64,
        node: NodeId,
        kind: &str,
        fields: Option<&Map<String, Value>>,
        status: Status,
    ) {
        for (field, value) in fields.into_iter().flatten() {
            if let Some(field) = field.strip_suffix(LATENCY_SUFFIX)
                && let Some(latency_us) = value.as_u64()
            {
                self.add_field(at_us, node, &format!("{kind} {}", field.replace('_', " ")), latency_us);
            }
        }

        self.requests.now_us = at_us;
        if REQUESTS.contains(&kind) {
            self.abandon(at_us, node);
            let kind = self.requests.kind(kind);
            self.pending.insert(node, self.requests.start(kind, node, Some(node)));
        } else if let Some(row) = self.pending.remove(&node) {
            let first = self.requests.row_mut(row).kind;
            let name = format!("{} to {kind}", self.requests.info(first).name);
            self.requests.row_mut(row).kind = self.requests.kind(&name);
            self.requests.set(row, status);
        }
    }

    fn add_field(&mut self, at_us: u64, node: NodeId, name: &str, latency_us: u64) {
        let log = &mut self.fields;
        let kind = log.kind(name);
        log.now_us = at_us.saturating_sub(latency_us);
        let row = log.start(kind, node, Some(node));
        log.now_us = at_us;
        log.set(row, Status::Ok);
        log.report_latency(row, latency_us);
    }

    /// Records that `node` no longer waits for its request.
    pub(super) fn abandon(&mut self, at_us: u64, node: NodeId) {
        if let Some(row) = self.pending.remove(&node) {
            self.requests.now_us = at_us;
            self.requests.set(row, Status::Failed);
        }
    }

    /// Returns all rows. The main ones are the requests, or else those of `stopwatch`, or else those of the first field.
    pub(super) fn finish(mut self, stopwatch: Log) -> Log {
        let first_field = self.fields.kinds.iter().map(|kind| kind.name.clone()).min();
        for kind in &mut self.fields.kinds {
            kind.is_secondary = Some(&kind.name) != first_field.as_ref();
        }

        let mut log = self.requests;
        name_incomplete_requests(&mut log);
        log.append(stopwatch);
        log.append(self.fields);
        log
    }
}

/// Gives each request that never completed the kind of those that began with the same output and completed.
fn name_incomplete_requests(log: &mut Log) {
    let names: BTreeSet<String> = log.kinds.iter().map(|kind| kind.name.clone()).collect();
    let mut renamed: BTreeMap<Kind, Kind> = BTreeMap::new();
    for request in REQUESTS.into_iter().filter(|request| names.contains(*request)) {
        let prefix = format!("{request} to ");
        let usual = format!("{prefix}Answered");
        let completed = names.iter().find(|name| name.starts_with(&prefix)).unwrap_or(&usual);
        renamed.insert(log.kind(request), log.kind(completed));
    }
    for row in &mut log.rows {
        row.kind = *renamed.get(&row.kind).unwrap_or(&row.kind);
    }
}

/// Returns the variant name and the fields of a serialized enum, such as `"Finished"` or `{"Answered": …}`.
pub(super) fn variant(output: &Value) -> Option<(&str, Option<&Map<String, Value>>)> {
    match output {
        Value::String(kind) => Some((kind, None)),
        Value::Object(fields) => {
            fields.iter().next().map(|(kind, fields)| (kind.as_str(), fields.as_object()))
        }
        _ => None,
    }
}
