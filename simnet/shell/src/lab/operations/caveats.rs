//! The notes for runs whose measures are true, but could mislead. Each states a fact of the run.

use super::log::{Log, Row, Status};
use super::recording::Recording;
use crate::local::run::notes::concerning;
use simnet_core::delay::Micros;
use simnet_core::{Name, NodeId};
use std::collections::{BTreeMap, BTreeSet};

/// A shorter delay gets no note, because a busy machine can cause it.
const MIN_DELAY_US: u64 = 50_000;
/// A note gives the lowest of these percentages that a rate is below, so that the runs of a study have equal notes.
const RATE_STEPS: [u64; 5] = [10, 25, 50, 75, 90];

/// The schedule that an experiment requests of each sender.
#[derive(Clone, Copy, Debug)]
pub struct Cadence {
    rounds: u64,
    interval: Micros,
}

impl Cadence {
    /// Returns the cadence of a sender that starts operations at `rounds` times, which are `interval` apart.
    pub fn new(rounds: u64, interval: Micros) -> Self {
        Cadence { rounds, interval }
    }
}

/// Returns the notes on a run of the nodes `names`.
pub(crate) fn caveats(recording: &Recording, names: &[Name], cadence: Option<Cadence>) -> Vec<String> {
    let mut notes: Vec<String> = recording.log.notes.iter().map(ToString::to_string).collect();
    if !recording.faults.is_empty() {
        notes.extend(stopped_senders(recording, names));
        notes.extend(skipped_deliveries(&recording.log, names));
    }
    notes.extend(held_back(&recording.log));
    if let Some(cadence) = cadence {
        notes.extend(below_rate(recording, names, cadence));
    }
    notes
}

/// Returns the notes on the crashes and pauses of nodes at which an operation has started.
fn stopped_senders(Recording { log, faults, .. }: &Recording, names: &[Name]) -> Vec<String> {
    let senders: BTreeSet<&str> = log.main_rows().map(|row| &*names[row.node.index()]).collect();
    let mut stopped: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for fault in faults {
        if let Some(node) = fault.node.as_deref()
            && senders.contains(node)
            && (fault.is_crash || fault.is_pause())
        {
            stopped.entry(if fault.is_crash { "crashed" } else { "paused" }).or_default().insert(node);
        }
    }

    let mut notes = Vec::new();
    for (how, nodes) in stopped {
        let nodes = concerning(nodes);
        notes.push(format!(
            "a sender was {how}, and `silence` and `failed` count only operations that started{nodes}"
        ));
    }
    notes
}

fn skipped_deliveries(log: &Log, names: &[Name]) -> Option<String> {
    let skipped = log.main_rows().filter(|row| row.status == Status::Skipped);
    let receivers: BTreeSet<&str> =
        skipped.map(|row| &*names[row.receiver.unwrap_or(row.node).index()]).collect();
    if receivers.is_empty() {
        return None;
    }
    Some(format!(
        "deliveries were skipped in a run with faults, and `silence` and `failed` do not count them{}",
        concerning(receivers)
    ))
}

/// Returns the note for a run in which messages were delivered long after the arrival that ends their latency.
fn held_back(log: &Log) -> Option<String> {
    let is_held = |row: &Row| {
        row.status == Status::Ok && row.end_us - row.start_us > row.latency_us.saturating_add(MIN_DELAY_US)
    };
    if !log.owed().any(is_held) || log.counts().failed == 0 {
        return None;
    }
    Some(
        "after a loss, a receiver held back later messages to keep their order; `silence` and `gap` include that wait, \
         but a latency ends at the arrival"
            .to_string(),
    )
}

/// Returns the note for a run in which a sender has been much slower than its `cadence`.
fn below_rate(
    recording: &Recording,
    names: &[Name],
    Cadence { rounds, interval }: Cadence,
) -> Option<String> {
    let mut by_sender: BTreeMap<NodeId, Vec<&Row>> = BTreeMap::new();
    for row in recording.log.main_rows() {
        by_sender.entry(row.node).or_default().push(row);
    }

    let mut lowest_percent = 100;
    for (node, mut rows) in by_sender {
        rows.sort_by_key(|row| row.start_us);
        // A restarted sender begins its schedule again.
        let name = Some(&names[node.index()]);
        if let Some(crash) =
            recording.faults.iter().find(|fault| fault.is_crash && fault.node.as_ref() == name)
        {
            rows.retain(|row| row.start_us <= crash.from_us);
        }
        rows.dedup_by_key(|row| row.start_us);
        let [first, .., last] = rows[..] else { continue };

        // A run may end before the last round, and the operations of one round may start at several times.
        let intervals = rounds.min(rows.len() as u64).saturating_sub(1);
        let requested_us = intervals.saturating_mul(interval.0);
        let actual_us = last.start_us - first.start_us;
        if requested_us > 0 && actual_us > requested_us.saturating_add(MIN_DELAY_US) {
            lowest_percent = lowest_percent.min(requested_us.saturating_mul(100) / actual_us);
        }
    }
    let step = RATE_STEPS.into_iter().find(|step| lowest_percent < *step)?;
    Some(format!(
        "the workload ran at less than {step}% of its requested rate, which is once every {interval}"
    ))
}
