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
/// A pause between two failures is idle time if it is this long, and exceeds the pauses around it by this factor.
const MIN_IDLE_US: u64 = 1_000_000;
const IDLE_FACTOR: u64 = 10;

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
pub(super) fn awaited_until(row: &Row, end_us: u64) -> u64 {
    if row.status == Status::Pending { end_us.max(row.start_us) } else { row.end_us }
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

/// Returns the longest periods without a success in which an operation was pending, or which lie between two failures.
/// They are (start, end) pairs, longest first.
pub(super) fn longest_silences(log: &Log, warmup_us: u64, end_us: u64) -> Vec<(u64, u64)> {
    let mut starts_us: Vec<u64> = log.owed().map(|row| row.start_us).collect();
    starts_us.sort_unstable();
    let mut starts_us = starts_us.into_iter().peekable();
    let mut by_end: Vec<&Row> = log.owed().collect();
    // The rows are almost in this order, which only the stable sort exploits.
    by_end.sort_by_key(|row| (awaited_until(row, end_us), row.status != Status::Ok));

    let mut longest = Vec::new();
    // The periods since the last success in which operations were pending, and some failed.
    let mut failed: Vec<Range<u64>> = Vec::new();
    // Whether an operation has failed since `silent_since_us`, while others are still pending.
    let mut has_failure = false;
    let mut success_us = None;
    let mut pending = 0_usize;
    let mut silent_since_us = 0;
    for row in by_end {
        let at_us = awaited_until(row, end_us);
        while let Some(start_us) = starts_us.next_if(|start_us| *start_us <= at_us) {
            if pending == 0 {
                silent_since_us = start_us;
            }
            pending += 1;
        }

        pending -= 1;
        if row.status == Status::Ok {
            let mut next_us = Some(silent_since_us);
            if std::mem::take(&mut has_failure) {
                failed.push(silent_since_us..at_us);
                next_us = None;
            }
            for silence in join_failures(&std::mem::take(&mut failed), success_us, next_us) {
                keep_if_long(&mut longest, silence, warmup_us);
            }
            if let Some(next_us) = next_us {
                keep_if_long(&mut longest, next_us..at_us, warmup_us);
            }
            silent_since_us = at_us;
            success_us = Some(at_us);
        } else {
            has_failure = pending > 0;
            if pending == 0 {
                failed.push(silent_since_us..at_us);
            }
        }
    }
    for silence in join_failures(&failed, success_us, None) {
        keep_if_long(&mut longest, silence, warmup_us);
    }
    longest
}

/// Joins the `failed` periods between a success at `success_us` and an attempt at `next_us` into one silence, or into
/// two if the clients were idle in one of the pauses.
fn join_failures(failed: &[Range<u64>], success_us: Option<u64>, next_us: Option<u64>) -> Vec<Range<u64>> {
    let (Some(first), Some(last)) = (failed.first(), failed.last()) else { return Vec::new() };
    let whole = first.start..last.end;
    let mut pauses: Vec<Range<u64>> = failed.windows(2).map(|pair| pair[0].end..pair[1].start).collect();
    pauses.sort_by_key(|pause| pause.end - pause.start);
    let Some(longest) = pauses.pop() else { return vec![whole] };

    pauses.extend(success_us.map(|success_us| success_us..first.start));
    pauses.extend(next_us.map(|next_us| last.end..next_us));
    let usual_us = pauses.iter().map(|pause| pause.end - pause.start).max().unwrap_or(u64::MAX);
    if longest.end - longest.start > usual_us.saturating_mul(IDLE_FACTOR).max(MIN_IDLE_US) {
        vec![whole.start..longest.start, longest.end..whole.end]
    } else {
        vec![whole]
    }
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
pub(super) fn longest_gap(log: &Log, warmup_us: u64, end_us: u64) -> Option<u64> {
    let mut by_receiver: BTreeMap<Option<NodeId>, Vec<&Row>> = BTreeMap::new();
    for row in log.owed() {
        by_receiver.entry(row.receiver).or_default().push(row);
    }
    // An operation that any node may complete waits in vain only while none has a success.
    if let Some(rows) = by_receiver.get_mut(&None) {
        rows.extend(log.owed().filter(|row| row.receiver.is_some()));
    }

    let mut longest_us = None;
    for rows in by_receiver.values() {
        let successes = rows.iter().filter(|row| row.status == Status::Ok);
        let mut edges_us: Vec<u64> = successes.map(|row| row.end_us).collect();
        edges_us.extend(rows.iter().map(|row| row.start_us).min());
        edges_us.extend(rows.iter().map(|row| awaited_until(row, end_us)).max());
        edges_us.sort();
        for pair in edges_us.windows(2) {
            longest_us = longest_us.max(pair[1].checked_sub(pair[0].max(warmup_us)));
        }
    }
    longest_us
}
