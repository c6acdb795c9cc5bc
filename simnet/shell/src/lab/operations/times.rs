//! Computes the timing statistics of a report from the recording of a run.

use super::availability::{self, Outages, Throughput};
use super::failover::{FAILOVER, Failover, Leadership};
use super::log::{Counts, Kind, Log, Row, Status};
use super::recording::Recording;
use super::time_series::TimeSeries;
use serde::{Deserialize, Serialize};
use serde_json::json;
use simnet_core::Name;
use simnet_core::report::{RunReport, percentile, quantile};
use simnet_core::topology::Placed;
use std::collections::{BTreeMap, BTreeSet};

/// Per-node latencies are omitted above this many nodes, and only the overall and per-site values remain.
const MAX_LABELS: usize = 100;
/// The maximum number of quantiles of one latency.
const MAX_QUANTILES: usize = 500;

/// The timing statistics of a run. Timestamps are in microseconds since the start of the run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Times {
    /// The timestamp of the last output of each kind.
    pub last_us: BTreeMap<String, u64>,
    /// Latency distributions by name. They cover requests (`Asked to Answered`) and output fields whose names
    /// end in `_us` (`Received latency`). The suffix `of c1` selects one node, and `at paris` selects one
    /// site. `failover` is the time from a fault that stops or cuts off the leader until it has a successor.
    pub latencies: BTreeMap<String, LatencySummary>,
    /// The median time between two consecutive outputs of a node, keyed by their kinds as `A to B`. Pairs
    /// that begin with a request are in `latencies` instead.
    pub medians_us: BTreeMap<String, u64>,
    /// The longest periods from a moment at which an operation is pending until the next success, as (start, end)
    /// pairs, longest first.
    pub silences_us: Vec<(u64, u64)>,
    /// The leadership terms, in the order in which they started.
    pub leaders: Vec<Leadership>,
    /// The warm-up period, if there is one. Latencies, medians and silences exclude it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub warmup_us: Option<u64>,
    /// If the experiment sets `measure.quantiles`, the sorted samples of each latency. More than 500 samples are
    /// reduced to 500 evenly spaced quantiles, of which the last is the maximum.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub quantiles_us: BTreeMap<String, Vec<u64>>,
    /// The rate at which requests completed, or `None` if the run had no requests.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub throughput: Option<Throughput>,
    /// The number of operations with each outcome, including those of the warm-up period, or `None` if there were none.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub operations: Option<Counts>,
    /// For each latency that omits some, the number of operations that never completed.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub omitted: BTreeMap<String, u64>,
    /// The longest time between two successes at one receiver.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gap_us: Option<u64>,
    /// The silences and the gap of each kind of operation, if the run has several.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub by_kind: BTreeMap<String, Outages>,
    /// The time until which the pending operations count: the end of the run, without a system's final wait.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub end_us: Option<u64>,
    /// The latency that a study shows by default.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub main_latency: Option<String>,
    /// If the nodes share no clock, the latencies and other measures that compare the timestamps of two nodes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub two_clocks: Vec<String>,
    /// The requests and faults over time, if `run` was asked for them.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub series: Option<TimeSeries>,
}

/// A summary of a latency distribution, in microseconds. Percentiles use the nearest-rank method.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct LatencySummary {
    /// The number of samples.
    pub count: u64,
    /// The median.
    pub p50_us: u64,
    /// The 90th percentile.
    pub p90_us: u64,
    /// The 99th percentile.
    pub p99_us: u64,
    /// The largest sample.
    pub longest_us: u64,
}

/// The name of each node and, if the experiment has a topology, its site. Both are indexed by node ID.
pub(crate) struct NodeLocations {
    pub names: Vec<Name>,
    pub sites: Option<Vec<Name>>,
}

impl NodeLocations {
    pub fn new(names: &[Name], placed: Option<&Placed>) -> Self {
        let sites = placed.map(|placed| placed.nodes().map(|(_, host)| host.clone()).collect());
        NodeLocations { names: names.to_vec(), sites }
    }
}

/// What to report of a run.
#[derive(Clone, Copy, Default)]
pub(crate) struct Reporting {
    pub warmup_us: u64,
    pub with_quantiles: bool,
    pub with_series: bool,
    /// Whether the nodes' timestamps come from different clocks.
    pub has_several_clocks: bool,
}

/// The samples of one latency.
#[derive(Default)]
struct Samples {
    latencies_us: Vec<u64>,
    /// The number of operations that have no latency, because they never completed.
    omitted: u64,
}

impl Samples {
    fn add(&mut self, row: &Row) {
        match row.status {
            Status::Ok => self.latencies_us.push(row.latency_us),
            Status::Failed | Status::Pending => self.omitted += 1,
            Status::Skipped => {}
        }
    }
}

impl Times {
    /// Computes the statistics of a run.
    pub(crate) fn of(recording: &Recording, locations: &NodeLocations, reporting: Reporting) -> Self {
        let &Recording { ref log, ref outputs, ref leaders, ref faults, end_us, final_wait_us } = recording;
        let warmup_us = reporting.warmup_us;
        let main_names = main_names(log);
        let mut times = Times {
            last_us: outputs.last_us.clone(),
            leaders: leaders.0.clone(),
            warmup_us: if warmup_us > 0 { Some(warmup_us) } else { None },
            main_latency: main_names.first().map(ToString::to_string),
            ..Times::default()
        };
        if !log.rows.is_empty() {
            times.operations = Some(log.counts());
            times.add_availability(log, warmup_us, end_us - final_wait_us);
        }

        for (pair, periods_us) in &outputs.pairs_us {
            let counted = periods_us.iter().filter(|(from_us, _)| *from_us >= warmup_us);
            let mut lengths_us: Vec<u64> =
                counted.map(|(from_us, until_us)| until_us.saturating_sub(*from_us)).collect();
            lengths_us.sort_unstable();
            if let Some(median_us) = percentile(&lengths_us, 50) {
                times.medians_us.insert(pair.clone(), median_us);
            }
        }

        for (kind, info) in (0..).map(Kind).zip(&log.kinds) {
            times.add_rows(&info.name, log.rows.iter().filter(|row| row.kind == kind), locations, reporting);
        }
        if let Some(name) = log.pooled {
            times.add_rows(name, log.owed(), locations, reporting);
        }
        times.add_failovers(&leaders.failovers(faults), reporting);

        if reporting.has_several_clocks {
            times.two_clocks = measures_across_nodes(recording);
        }
        if reporting.with_series {
            times.series = Some(TimeSeries::of(log, main_names.join(", "), faults.clone(), end_us));
        }
        times
    }

    /// Adds these statistics to `report` under the key `times`.
    pub(crate) fn in_report(self, mut report: RunReport<'_>) -> RunReport<'_> {
        report.more.insert("times".to_string(), json!(self));
        report
    }

    /// Returns the note for a run in which a leader was not replaced.
    pub(crate) fn failover_note(&self) -> Option<String> {
        self.omitted.get(FAILOVER)?;
        Some("a fault hit a leader, which had no successor by the end of the run, so `failover` is not reached".to_string())
    }

    fn add_availability(&mut self, log: &Log, warmup_us: u64, end_us: u64) {
        // A node's clock may be slightly ahead of the one that has timed the end.
        let end_us = log.owed().map(|row| row.start_us).fold(end_us, u64::max);
        self.end_us = Some(end_us);
        self.throughput = Some(availability::throughput(log, warmup_us, end_us));

        let overall = Outages::of(log.owed().collect(), warmup_us, end_us);
        self.silences_us = overall.silences_us;
        self.gap_us = overall.gap_us;
        for (kind, rows) in log.split_by_kind() {
            self.by_kind.insert(kind.to_string(), Outages::of(rows, warmup_us, end_us));
        }
    }

    /// Adds the latency `name` of `rows`: overall, for each site and for each node.
    fn add_rows<'a>(
        &mut self,
        name: &str,
        rows: impl Iterator<Item = &'a Row> + Clone,
        locations: &NodeLocations,
        reporting: Reporting,
    ) {
        let rows = rows.filter(|row| row.start_us >= reporting.warmup_us && row.status != Status::Skipped);
        for (preposition, labels) in [("at", locations.sites.as_ref()), ("of", Some(&locations.names))] {
            let Some(labels) = labels else { continue };
            let mut per_label: BTreeMap<&Name, Samples> = BTreeMap::new();
            for row in rows.clone() {
                if let Some(receiver) = row.receiver {
                    per_label.entry(&labels[receiver.index()]).or_default().add(row);
                }
            }
            if (2..=MAX_LABELS).contains(&per_label.len()) {
                for (label, samples) in per_label {
                    self.add_latency(&format!("{name} {preposition} {label}"), samples, reporting);
                }
            }
        }

        let mut overall = Samples::default();
        for row in rows {
            overall.add(row);
        }
        self.add_latency(name, overall, reporting);
    }

    fn add_failovers(&mut self, failovers: &[Failover], reporting: Reporting) {
        let mut samples = Samples::default();
        for &Failover { from_us, until_us } in failovers {
            match until_us {
                Some(_) if from_us < reporting.warmup_us => {}
                Some(until_us) => samples.latencies_us.push(until_us.saturating_sub(from_us)),
                None => samples.omitted += 1,
            }
        }
        self.add_latency(FAILOVER, samples, reporting);
    }

    fn add_latency(&mut self, name: &str, samples: Samples, reporting: Reporting) {
        if samples.omitted > 0 {
            self.omitted.insert(name.to_string(), samples.omitted);
        }
        let mut sorted = samples.latencies_us;
        if sorted.is_empty() {
            return;
        }
        sorted.sort_unstable();

        if reporting.with_quantiles {
            let count = sorted.len().min(MAX_QUANTILES);
            let quantiles = (1..=count).filter_map(|rank| quantile(&sorted, rank, count));
            self.quantiles_us.insert(name.to_string(), quantiles.collect());
        }
        let [p50_us, p90_us, p99_us, longest_us] =
            [50, 90, 99, 100].map(|percent| percentile(&sorted, percent).expect("there is a sample"));
        let count = sorted.len() as u64;
        self.latencies.insert(name.to_string(), LatencySummary { count, p50_us, p90_us, p99_us, longest_us });
    }
}

/// Returns the sorted names of the latencies that cover the main kinds.
fn main_names(log: &Log) -> Vec<&str> {
    let mut names = BTreeSet::new();
    for row in log.owed() {
        names.insert(log.pooled.unwrap_or(&log.info(row.kind).name));
    }
    names.into_iter().collect()
}

/// Returns the names of the measures that compare timestamps of different nodes.
fn measures_across_nodes(Recording { log, leaders, .. }: &Recording) -> Vec<String> {
    let is_one_way = |row: &Row| log.info(row.kind).is_reported || row.receiver != Some(row.node);
    let kinds: BTreeSet<Kind> = log.rows.iter().filter(|row| is_one_way(row)).map(|row| row.kind).collect();
    let mut names: Vec<String> = kinds.into_iter().map(|kind| log.info(kind).name.clone()).collect();

    let first_client = log.owed().next().map(|row| row.node);
    if log.owed().any(|row| is_one_way(row) || Some(row.node) != first_client) {
        names.extend(["silence", "throughput"].map(String::from));
    }
    if !leaders.0.is_empty() {
        names.push(FAILOVER.to_string());
    }
    names
}
