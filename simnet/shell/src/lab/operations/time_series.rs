//! The data from which `cargo course run --timeline` draws a run. Its size does not grow with the number of
//! requests.

use super::log::{Log, Row, Status};
use super::partitions::Partition;
use serde::{Deserialize, Serialize};
use simnet_core::report::percentile;
use simnet_core::trace::Name;
use std::collections::BTreeMap;

/// Up to this many requests are listed one by one.
const MAX_LISTED: usize = 2_000;
/// A run with more requests is divided into this many intervals.
const INTERVALS: u64 = 400;
/// The percentiles of the latency that represent the requests of one interval.
const PERCENTILES: [usize; 5] = [0, 25, 50, 75, 100];
/// The maximum number of intervals in which completions are counted.
const MAX_BINS: u64 = 5_000;

/// The requests and faults of a run over time. Times are in microseconds since its start.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct TimeSeries {
    /// The name of the latency, or `None` if no request has completed.
    pub latency: Option<String>,
    /// The start and the latency of each completed request. Of more than 2,000 requests, only the fastest, the
    /// slowest and the quartiles of each of 400 intervals are listed.
    pub requests_us: Vec<(u64, u64)>,
    /// The number of requests that never completed.
    pub incomplete: u64,
    /// Their starts. Of more than 2,000, at most one per interval is listed.
    pub incomplete_us: Vec<u64>,
    /// The length of the intervals of `completions`, which is a power of 10.
    pub bin_us: u64,
    /// The number of requests that completed in each interval.
    pub completions: Vec<u64>,
    /// The faults and link cuts, in the order in which they began.
    pub faults: Vec<FaultSpan>,
    /// If the run has several kinds of operation, the series of each, without the faults.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub by_kind: BTreeMap<String, TimeSeries>,
}

/// The period in which a fault or a link cut was active.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct FaultSpan {
    /// A description, such as `crash m1`.
    pub what: String,
    /// The node that was crashed, paused or isolated, if any.
    pub node: Option<Name>,
    /// Whether the fault is a crash.
    pub is_crash: bool,
    /// The start, in microseconds.
    pub from_us: u64,
    /// The end, or `None` if the fault was still active at the end of the run.
    pub until_us: Option<u64>,
    /// The partitions that begin with it.
    #[serde(skip)]
    pub(crate) partitions: Vec<Partition>,
}

impl FaultSpan {
    /// Creates the span of a fault that is no crash, and has no single node as its target.
    pub(crate) fn new(what: String, from_us: u64, until_us: Option<u64>) -> Self {
        FaultSpan { what, node: None, is_crash: false, from_us, until_us, partitions: Vec::new() }
    }

    pub(super) fn is_pause(&self) -> bool {
        self.what.starts_with("pause ")
    }
}

impl TimeSeries {
    /// Summarizes a run that ended at `end_us`.
    pub(super) fn of(log: &Log, latency: String, faults: Vec<FaultSpan>, end_us: u64) -> Self {
        let mut by_kind = BTreeMap::new();
        for (kind, rows) in log.split_by_kind() {
            by_kind.insert(kind.to_string(), Self::of_rows(rows.iter().copied(), kind.to_string(), end_us));
        }
        TimeSeries { faults, by_kind, ..Self::of_rows(log.owed(), latency, end_us) }
    }

    fn of_rows<'a>(rows: impl Iterator<Item = &'a Row> + Clone, latency: String, end_us: u64) -> Self {
        let completed = rows.clone().filter(|row| row.status == Status::Ok);
        let end_us = completed.clone().map(|row| row.end_us).fold(end_us, u64::max);
        let interval_us = end_us.div_ceil(INTERVALS).max(1);

        let mut incomplete_us: Vec<u64> =
            rows.filter(|row| row.status != Status::Ok).map(|row| row.start_us).collect();
        let incomplete = incomplete_us.len() as u64;
        incomplete_us.sort_unstable();
        if incomplete_us.len() > MAX_LISTED {
            incomplete_us.dedup_by_key(|started_us| *started_us / interval_us);
        }

        let mut bin_us = 1;
        while end_us / bin_us >= MAX_BINS {
            bin_us *= 10;
        }
        let mut completions = vec![0; (end_us / bin_us) as usize + 1];
        for row in completed.clone() {
            completions[(row.end_us / bin_us) as usize] += 1;
        }

        TimeSeries {
            latency: completed.clone().next().map(|_| latency),
            requests_us: representatives(completed, interval_us),
            incomplete,
            incomplete_us,
            bin_us,
            completions,
            ..TimeSeries::default()
        }
    }

    /// Returns the number of completed requests, including those that are not listed.
    pub fn completed(&self) -> u64 {
        self.completions.iter().sum()
    }
}

/// Returns the start and the latency of each completed request or, if there are too many, of some per interval.
fn representatives<'a>(completed: impl Iterator<Item = &'a Row>, interval_us: u64) -> Vec<(u64, u64)> {
    let mut all: Vec<(u64, u64)> = completed.map(|row| (row.start_us, row.latency_us)).collect();
    if all.len() <= MAX_LISTED {
        return all;
    }

    all.sort_unstable_by_key(|(started_us, latency_us)| (started_us / interval_us, *latency_us));
    let mut chosen = Vec::new();
    for interval in all.chunk_by(|(a_us, _), (b_us, _)| a_us / interval_us == b_us / interval_us) {
        chosen.extend(PERCENTILES.iter().filter_map(|percent| percentile(interval, *percent)));
    }
    chosen.dedup();
    chosen
}
