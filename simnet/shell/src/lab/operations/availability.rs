//! The measures that depend on when operations started and ended: `throughput`, `silence` and `gap`. Each function
//! takes the end of the warm-up period and that of the workload.

use super::log::{Log, Row, Status};
use serde::{Deserialize, Serialize};
use simnet_core::NodeId;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;

/// The number of silences to report.
const MAX_SILENCES: usize = 5;

/// The number of requests that completed in a period.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Throughput {
    /// The number of completed requests that started after the warm-up period.
    pub requests: u64,
    /// The time from the first start after the warm-up to the last end, in microseconds. Failed requests count for it.
    /// If a client was still blocked by a request at the end of the run, the period lasts until then.
    pub period_us: u64,
}

impl Throughput {
    /// Returns the requests per second in thousandths, or `None` if they took no time.
    pub fn thousandths_per_second(self) -> Option<u64> {
        if self.requests == 0 {
            return Some(0);
        }
        let period_us = u128::from(self.period_us);
        // Adding half of the divisor rounds to the nearest thousandth.
        let rate = (u128::from(self.requests) * 1_000_000_000 + period_us / 2).checked_div(period_us)?;
        rate.try_into().ok()
    }
}

/// Returns the time until which an operation was waited for.
fn awaited_until(row: &Row, end_us: u64) -> u64 {
    if row.status == Status::Pending { end_us } else { row.end_us }
}

/// Returns the throughput of the operations that started after the warm-up period.
pub(super) fn throughput(log: &Log, warmup_us: u64, end_us: u64) -> Throughput {
    let counted = log.owed().filter(|row| row.start_us >= warmup_us);
    let from_us = counted.clone().map(|row| row.start_us).min().unwrap_or_default();
    let mut until_us = counted.clone().map(|row| row.end_us).max().unwrap_or_default();
    if has_blocked_client(log) {
        until_us = until_us.max(end_us);
    }
    let requests = counted.filter(|row| row.status == Status::Ok).count() as u64;
    Throughput { requests, period_us: until_us - from_us }
}

/// Returns whether the last request of some client is pending. No pending delivery, and no earlier request, has kept
/// another operation from starting.
fn has_blocked_client(log: &Log) -> bool {
    let mut last_requests: BTreeMap<NodeId, &Row> = BTreeMap::new();
    for row in log.owed().filter(|row| row.receiver == Some(row.node)) {
        let last = last_requests.entry(row.node).or_insert(row);
        if row.start_us >= last.start_us {
            *last = row;
        }
    }
    last_requests.values().any(|row| row.status == Status::Pending)
}

/// The `silence` and the `gap` of some operations.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Outages {
    /// The longest silences, as (start, end) pairs, longest first.
    pub silences_us: Vec<(u64, u64)>,
    /// The longest time between two successes at one receiver, and at least the longest silence.
    pub gap_us: Option<u64>,
}

impl Outages {
    pub(super) fn of(mut rows: Vec<&Row>, warmup_us: u64, end_us: u64) -> Self {
        // The rows are almost in this order, which only the stable sort exploits.
        rows.sort_by_key(|row| row.start_us);
        let silences_us = longest_silences(&rows, warmup_us, end_us);
        // One silence may span the failures of several receivers, each of which was there for only a part of it.
        let silence_us = silences_us.first().map(|(from_us, until_us)| until_us - from_us);
        Outages { gap_us: longest_gap(&rows, warmup_us, end_us).max(silence_us), silences_us }
    }
}

/// Returns the times at which an outage can end, in order: each success, and the end of the last operation.
fn outage_ends(rows: &[&Row], end_us: u64) -> Vec<u64> {
    let successes = rows.iter().filter(|row| row.status == Status::Ok);
    let mut ends_us: Vec<u64> = successes.map(|row| row.end_us).collect();
    ends_us.extend(rows.iter().map(|row| awaited_until(row, end_us)).max());
    ends_us.sort();
    ends_us.dedup();
    ends_us
}

/// Returns the longest periods from a moment at which an operation is pending until the next success. The `rows` are
/// in the order of their starts.
fn longest_silences(rows: &[&Row], warmup_us: u64, end_us: u64) -> Vec<(u64, u64)> {
    // A success that takes no time is never pending, whereas a failure is pending at least at its start.
    let mut upcoming =
        rows.iter().filter(|row| row.status != Status::Ok || row.start_us < row.end_us).peekable();
    let mut longest = Vec::new();
    let mut previous_us = 0;
    let mut pending_until_us = 0;
    for until_us in outage_ends(rows, end_us) {
        let mut from_us = if pending_until_us > previous_us { previous_us } else { until_us };
        while let Some(row) = upcoming.next_if(|row| row.start_us < until_us) {
            from_us = from_us.min(row.start_us);
            pending_until_us = pending_until_us.max(awaited_until(row, end_us));
        }
        keep_if_long(&mut longest, from_us..until_us, warmup_us);
        previous_us = until_us;
    }
    longest
}

/// Adds the part of `silence` after the warm-up period to `longest`, if it is one of the longest.
fn keep_if_long(longest: &mut Vec<(u64, u64)>, silence: Range<u64>, warmup_us: u64) {
    let from_us = silence.start.max(warmup_us);
    let shortest_us = longest.get(MAX_SILENCES - 1).map(|(from_us, until_us)| until_us - from_us);
    if silence.end.checked_sub(from_us) > shortest_us {
        longest.push((from_us, silence.end));
        longest.sort_by_key(|(from_us, until_us)| Reverse(until_us - from_us));
        longest.truncate(MAX_SILENCES);
    }
}

/// Returns the longest time between two successes at one receiver. So that an outage at either end of the run counts
/// too, a receiver's first gap begins with its first operation, and its last one lasts while it waits in vain.
fn longest_gap(rows: &[&Row], warmup_us: u64, end_us: u64) -> Option<u64> {
    let mut by_receiver: BTreeMap<Option<NodeId>, Vec<&Row>> = BTreeMap::new();
    for row in rows {
        by_receiver.entry(row.receiver).or_default().push(row);
    }
    // An operation that any node may complete waits in vain only while none has a success.
    if let Some(unclaimed) = by_receiver.get_mut(&None) {
        unclaimed.extend(rows.iter().filter(|row| row.receiver.is_some()));
    }

    let mut longest_us = None;
    for own in by_receiver.values() {
        let mut from_us = own.iter().map(|row| row.start_us).min()?;
        for until_us in outage_ends(own, end_us) {
            longest_us = longest_us.max(until_us.checked_sub(from_us.max(warmup_us)));
            from_us = until_us;
        }
    }
    longest_us
}
