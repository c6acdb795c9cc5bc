//! The notes for runs whose measures are true, but could mislead.

use super::availability::awaited_until;
use super::log::{Log, Row, Status};
use super::recording::Recording;
use super::time_series::FaultSpan;
use simnet_core::delay::Micros;
use simnet_core::{Name, NodeId};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// A shorter delay gets no note, because a busy machine can cause it.
const MIN_DELAY_US: u64 = 50_000;
/// A note gives the lowest of these percentages that a rate is below, so that the runs of a study have equal notes.
const RATE_STEPS: [u64; 5] = [10, 25, 50, 75, 90];
/// The number of nodes that a note names.
const MAX_NAMED: usize = 3;
/// A receiver is owed nothing if this many messages of one sender are skipped, without an owed one between them.
const SKIPPED_IN_A_ROW: u32 = 3;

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

/// Returns the notes on a run of the nodes `names`. It `is_done` if it has completed its workload.
pub(crate) fn caveats(
    recording: &Recording,
    names: &[Name],
    cadence: Option<Cadence>,
    is_done: bool,
) -> Vec<String> {
    let mut notes = Vec::new();
    if !recording.faults.is_empty() {
        notes.extend(not_started(recording, names, is_done));
        notes.extend(not_owed(recording, names));
    }
    notes.extend(held_back(&recording.log));
    if let Some(cadence) = cadence {
        notes.extend(below_rate(recording, names, cadence));
    }
    notes
}

/// Groups the rows of the main kinds by a node, in the order of their starts.
fn rows_by(log: &Log, node_of: fn(&Row) -> Option<NodeId>) -> BTreeMap<NodeId, Vec<&Row>> {
    let mut by_node: BTreeMap<NodeId, Vec<&Row>> = BTreeMap::new();
    for row in log.rows.iter().filter(|row| !log.info(row.kind).is_secondary) {
        if let Some(node) = node_of(row) {
            by_node.entry(node).or_default().push(row);
        }
    }
    for rows in by_node.values_mut() {
        rows.sort_by_key(|row| row.start_us);
    }
    by_node
}

fn overlap_us(fault: &FaultSpan, period: &Range<u64>) -> u64 {
    period.end.min(fault.until_us.unwrap_or(u64::MAX)).saturating_sub(period.start.max(fault.from_us))
}

fn listed(names: BTreeSet<&str>) -> Option<String> {
    let more = if names.len() > MAX_NAMED { " and others" } else { "" };
    let named: Vec<&str> = names.into_iter().take(MAX_NAMED).collect();
    if named.is_empty() { None } else { Some(named.join(", ") + more) }
}

/// The periods in which a node has started no operation, and no operation of its own was pending.
struct Idle {
    before: Range<u64>,
    between: Vec<Range<u64>>,
    after: Range<u64>,
}

impl Idle {
    fn of(rows: &[&Row], end_us: u64) -> Self {
        let mut busy_until_us = rows[0].start_us;
        let mut between = Vec::new();
        for row in rows {
            if row.start_us > busy_until_us {
                between.push(busy_until_us..row.start_us);
            }
            let until_us =
                if row.status == Status::Skipped { row.start_us } else { awaited_until(row, end_us) };
            busy_until_us = busy_until_us.max(until_us);
        }
        Idle { before: 0..rows[0].start_us, between, after: busy_until_us..end_us }
    }

    /// Returns the length above which a pause is unusual: twice that of the longest one without a fault.
    fn unusual_us(&self, faults: &[FaultSpan]) -> u64 {
        let calm =
            self.between.iter().filter(|pause| faults.iter().all(|fault| overlap_us(fault, pause) == 0));
        let usual_us = calm.map(|pause| pause.end - pause.start).max().unwrap_or_else(|| {
            // If faults cover every pause, the second longest stands for the usual ones.
            let mut lengths_us: Vec<u64> = self.between.iter().map(|pause| pause.end - pause.start).collect();
            lengths_us.sort_unstable();
            lengths_us.into_iter().nth_back(1).unwrap_or(0)
        });
        usual_us.saturating_mul(2).max(MIN_DELAY_US)
    }

    /// Returns whether one of `faults` coincides with an unusual pause of the node `name`.
    fn coincides(&self, name: &Name, faults: &[FaultSpan], is_done: bool) -> bool {
        let unusual_us = self.unusual_us(faults);
        let is_long = |pause: &&Range<u64>| pause.end.saturating_sub(pause.start) > unusual_us;
        let long: Vec<&Range<u64>> = self.between.iter().filter(is_long).collect();
        for fault in faults {
            // A pause that began long before the fault has another cause.
            let begins_with_fault = |pause: &Range<u64>| fault.from_us <= pause.start + unusual_us;
            if long.iter().any(|pause| begins_with_fault(pause) && overlap_us(fault, pause) > 0) {
                return true;
            }

            let delay_us = overlap_us(fault, &self.before);
            let resumed_after_us = self.before.end.checked_sub(fault.until_us.unwrap_or(u64::MAX));
            if delay_us > MIN_DELAY_US && resumed_after_us.is_some_and(|us| us <= unusual_us + 2 * delay_us) {
                return true;
            }

            // After its last operation, a node has usually just finished its work.
            let is_hit = fault.node.as_ref() == Some(name) && begins_with_fault(&self.after);
            if is_hit && fault.is_crash && fault.until_us.is_none() {
                return true;
            }
            if (is_hit || !is_done) && is_long(&&self.after) && overlap_us(fault, &self.after) > 0 {
                return true;
            }
        }
        false
    }
}

/// Returns the note for a run in which a fault has kept operations from starting.
fn not_started(recording: &Recording, names: &[Name], is_done: bool) -> Option<String> {
    let Recording { log, faults, end_us, .. } = recording;
    let by_node = rows_by(log, |row| Some(row.node));
    if by_node.is_empty() && !is_done {
        return Some(
            "no operation started in this run with faults, so it has no `silence` or `gap`".to_string(),
        );
    }

    let mut idle_nodes = BTreeSet::new();
    for (node, rows) in &by_node {
        let name = &names[node.index()];
        if Idle::of(rows, *end_us).coincides(name, faults, is_done) {
            idle_nodes.insert(&**name);
        }
    }
    idle_nodes.extend(absent_peers(recording, names, &by_node));
    Some(format!(
        "for a time during a fault, no operation started at {}, so `silence` and `gap` may understate the outage",
        listed(idle_nodes)?
    ))
}

/// Returns the nodes that a fault has hit and that occur in no row, although others of their role are in `by_node`.
fn absent_peers<'a>(
    recording: &'a Recording,
    names: &[Name],
    by_node: &BTreeMap<NodeId, Vec<&Row>>,
) -> Vec<&'a str> {
    let roles: BTreeSet<&str> = by_node.keys().map(|node| role_of(&names[node.index()])).collect();
    let mut absent: Vec<&str> = recording.faults.iter().filter_map(|fault| fault.node.as_deref()).collect();
    absent.retain(|name| {
        let mut present =
            recording.log.rows.iter().flat_map(|row| [row.node, row.receiver.unwrap_or(row.node)]);
        roles.contains(role_of(name)) && present.all(|node| *names[node.index()] != **name)
    });
    absent
}

fn role_of(name: &str) -> &str {
    name.trim_end_matches(char::is_numeric)
}

/// Returns the note for a run in which a fault has kept deliveries from being owed.
fn not_owed(recording: &Recording, names: &[Name]) -> Option<String> {
    let by_receiver = rows_by(&recording.log, |row| row.receiver.filter(|receiver| *receiver != row.node));
    let mut receivers = BTreeSet::from_iter(absent_peers(recording, names, &by_receiver));
    let first_us = by_receiver.values().map(|rows| rows[0].start_us).min()?;
    for (receiver, rows) in &by_receiver {
        let name = &names[receiver.index()];
        // A receiver that a fault has kept from subscribing has no rows of that time.
        let absent_us = first_us..rows[0].start_us;
        let mut ended =
            recording.faults.iter().filter(|fault| fault.until_us.is_some_and(|us| us <= absent_us.end));
        if ended.any(|fault| overlap_us(fault, &absent_us) > MIN_DELAY_US) {
            receivers.insert(name);
        }

        let mut skipped: BTreeMap<NodeId, u32> = BTreeMap::new();
        for row in rows {
            if row.status != Status::Skipped {
                skipped.clear();
                continue;
            }
            let count = skipped.entry(row.node).or_default();
            *count += 1;
            let instant = row.start_us..row.start_us + 1;
            for fault in recording.faults.iter().filter(|fault| overlap_us(fault, &instant) > 0) {
                if *count >= SKIPPED_IN_A_ROW || (fault.is_crash && fault.node.as_ref() == Some(name)) {
                    receivers.insert(name);
                }
            }
        }
    }
    Some(format!(
        "for a time during a fault, no delivery was owed to {}, so `failed` and `silence` may understate the outage",
        listed(receivers)?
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
    let mut lowest_percent = 100;
    for (node, mut rows) in rows_by(&recording.log, |row| Some(row.node)) {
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
