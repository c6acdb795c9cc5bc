//! Timing statistics of a run: latencies per client and per site, periods of unavailability, and leadership
//! terms.

use super::measure::Measure;
use super::stopwatch::{Latencies, Stopwatch};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use simnet_core::monitor::{Coverage, Monitor, MonitorEvent, Nodes, Violation};
use simnet_core::report::RunReport;
use simnet_core::report::{percentile, quantile};
use simnet_core::sim::TimedOutput;
use simnet_core::{Name, NodeId};
use simnet_core::{Process, Time};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

/// The kinds of output that mark the start of a request. The node's next output completes the request.
const REQUESTS: [&str; 3] = ["Asked", "Called", "Requested"];
/// An output field whose name has this suffix is treated as a latency.
const LATENCY_SUFFIX: &str = "_us";
/// Per-node latencies are omitted above this many nodes, and only the overall and per-site values remain.
const MAX_LABELS: usize = 100;
/// The number of unavailability periods to report, longest first.
const MAX_GAPS: usize = 5;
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
    /// site.
    pub latencies: BTreeMap<String, LatencySummary>,
    /// The median time between two consecutive outputs of a node, keyed by their kinds as `A to B`. Pairs
    /// that begin with a request are in `latencies` instead.
    pub medians_us: BTreeMap<String, u64>,
    /// The longest periods in which a request was pending and no request completed, as (start, end) pairs,
    /// longest first.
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

/// A period during which one node acted as leader.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Leadership {
    /// The name of the leader.
    pub node: Name,
    /// The leader's term, view or ballot as text, such as `term 3`.
    pub term: String,
    /// The time at which the node became leader, in microseconds.
    pub from_us: u64,
    /// The time at which the node stopped being leader, or `None` if it was still leader at the end of the
    /// run.
    pub until_us: Option<u64>,
}

impl LatencySummary {
    /// Summarizes a non-empty list of samples.
    fn of(samples: &[(NodeId, u64)]) -> Self {
        let mut samples: Vec<u64> = samples.iter().map(|(_, latency_us)| *latency_us).collect();
        samples.sort_unstable();
        let at = |percent: usize| percentile(&samples, percent).expect("there is a sample");
        let count = samples.len() as u64;
        LatencySummary { count, p50_us: at(50), p90_us: at(90), p99_us: at(99), longest_us: at(100) }
    }
}

/// Latency samples by name. Each sample is the node that measured it and a duration in microseconds.
pub(super) type Samples = BTreeMap<String, Vec<(NodeId, u64)>>;

/// The name of each node and, if the experiment has a topology, its site. Both are indexed by node ID.
pub(super) struct NodeLocations {
    pub names: Vec<Name>,
    pub sites: Option<Vec<Name>>,
}

impl Times {
    /// Computes the statistics of a run that ended at `end_us`, from its outputs and the data that a
    /// [`TimingMonitor`] recorded.
    pub(super) fn of<O: Serialize>(
        outputs: &[TimedOutput<O>],
        recording: Recording,
        end_us: u64,
        locations: &NodeLocations,
    ) -> Self {
        let to_json = |outputs: &TimedOutput<O>| {
            (outputs.at.as_micros(), outputs.node, serde_json::to_value(&outputs.output).unwrap_or_default())
        };
        Self::from_json(&mut outputs.iter().map(to_json), recording, end_us, locations)
    }

    /// Adds these statistics to `report` under the key `times`.
    pub(super) fn in_report(self, mut report: RunReport<'_>) -> RunReport<'_> {
        report.more.insert("times".to_string(), json!(self));
        report
    }

    /// Implements [`Times::of`]. Each output consists of its time in microseconds, its node and its JSON form.
    pub(super) fn from_json(
        outputs: &mut dyn Iterator<Item = (u64, NodeId, Value)>,
        recording: Recording,
        end_us: u64,
        locations: &NodeLocations,
    ) -> Self {
        let warmup_us = recording.stopwatch.warmup_us;
        let with_quantiles = recording.with_quantiles;
        let mut times = Times {
            leaders: recording.led,
            warmup_us: if warmup_us > 0 { Some(warmup_us) } else { None },
            ..Times::default()
        };

        // The kind and timestamp of each node's most recent output.
        let mut last_outputs: Vec<Option<(String, u64)>> = vec![None; locations.names.len()];
        let mut samples = Samples::new();
        let mut pairs = Samples::new();
        // The number of pending requests, and the start of the current period without a response.
        let mut waiting = 0;
        let mut silent_since_us = 0;

        for (at_us, node, output) in outputs {
            let Some((kind, fields)) = kind(&output) else { continue };
            for (field, latency_us) in fields.into_iter().flatten() {
                if let Some(field) = field.strip_suffix(LATENCY_SUFFIX)
                    && let Some(latency_us) = latency_us.as_u64()
                    && at_us.saturating_sub(latency_us) >= warmup_us
                {
                    let name = format!("{kind} {}", field.replace('_', " "));
                    samples.entry(name).or_default().push((node, latency_us));
                }
            }

            times.last_us.insert(kind.to_string(), at_us);
            let previous = last_outputs[node.index()].replace((kind.to_string(), at_us));
            if let Some((earlier, since_us)) = previous {
                let pair = format!("{earlier} to {kind}");
                let took_us = at_us.saturating_sub(since_us);
                let is_request = REQUESTS.contains(&&*earlier);
                if since_us >= warmup_us {
                    let group = if is_request { &mut samples } else { &mut pairs };
                    group.entry(pair).or_default().push((node, took_us));
                }
                if is_request {
                    times.silences_us.push((silent_since_us, at_us));
                    waiting -= 1;
                    silent_since_us = at_us;
                }
            }

            if REQUESTS.contains(&kind) {
                if waiting == 0 {
                    silent_since_us = at_us;
                }
                waiting += 1;
            }
        }

        if waiting > 0 {
            times.silences_us.push((silent_since_us, end_us.max(silent_since_us)));
        }
        times.keep_longest_silences(warmup_us);

        for (pair, samples) in pairs {
            times.medians_us.insert(pair, LatencySummary::of(&samples).p50_us);
        }
        for (name, samples) in samples.into_iter().chain(recording.stopwatch.samples_us) {
            if let Some(sites) = &locations.sites {
                times.add_per_label(&format!("{name} at"), &samples, sites, with_quantiles);
            }
            times.add_per_label(&format!("{name} of"), &samples, &locations.names, with_quantiles);
            times.add_latency(name, &samples, with_quantiles);
        }
        times
    }

    /// Removes the warm-up period from the silences, and keeps the [`MAX_GAPS`] longest, longest first.
    fn keep_longest_silences(&mut self, warmup_us: u64) {
        self.silences_us.retain(|(_, until)| *until >= warmup_us);
        for (from, _) in self.silences_us.iter_mut() {
            *from = warmup_us.max(*from);
        }
        self.silences_us.sort_by_key(|(from, until)| std::cmp::Reverse(until.saturating_sub(*from)));
        self.silences_us.truncate(MAX_GAPS);
    }

    fn add_latency(&mut self, name: String, samples: &[(NodeId, u64)], with_quantiles: bool) {
        if with_quantiles {
            let mut sorted: Vec<u64> = samples.iter().map(|(_, latency_us)| *latency_us).collect();
            sorted.sort_unstable();
            let count = sorted.len().min(MAX_QUANTILES);
            let quantiles = (1..=count).filter_map(|rank| quantile(&sorted, rank, count));
            self.quantiles_us.insert(name.clone(), quantiles.collect());
        }
        self.latencies.insert(name, LatencySummary::of(samples));
    }

    /// Groups the latency `samples` by label, and adds one distribution per group. `labels` holds each node's
    /// name or site. Adds nothing if there is only one label, or more than [`MAX_LABELS`].
    fn add_per_label(
        &mut self,
        name: &str,
        samples: &[(NodeId, u64)],
        labels: &[Name],
        with_quantiles: bool,
    ) {
        let mut per_label = Samples::new();
        for &(node, latency_us) in samples {
            per_label.entry(format!("{name} {}", labels[node.index()])).or_default().push((node, latency_us));
        }
        if (2..=MAX_LABELS).contains(&per_label.len()) {
            for (name, samples) in per_label {
                self.add_latency(name, &samples, with_quantiles);
            }
        }
    }
}

/// Returns the variant name and the fields of a serialized enum, such as `"Finished"` or `{"Answered": …}`.
fn kind(output: &Value) -> Option<(&str, Option<&serde_json::Map<String, Value>>)> {
    match output {
        Value::String(kind) => Some((kind, None)),
        Value::Object(fields) => {
            fields.iter().next().map(|(kind, fields)| (kind.as_str(), fields.as_object()))
        }
        _ => None,
    }
}

/// A function that returns a node's term as text if the node is a leader, and `None` otherwise.
pub type LeaderFn<P> = fn(&P) -> Option<String>;

/// The leadership terms and latency samples recorded during a run.
#[derive(Default)]
pub(super) struct Recording {
    led: Vec<Leadership>,
    stopwatch: Stopwatch,
    with_quantiles: bool,
}

impl Recording {
    pub(super) fn new(measure: &Measure) -> Self {
        let mut recording = Recording { with_quantiles: measure.quantiles, ..Recording::default() };
        recording.stopwatch.warmup_us = measure.warmup.0;
        recording
    }
}

/// A monitor that records leadership terms and latencies. It never reports a violation.
pub(super) struct TimingMonitor<P: Process> {
    leads: Option<LeaderFn<P>>,
    latencies: Option<Latencies<P>>,
    recording: Rc<RefCell<Recording>>,
}

impl<P: Process> TimingMonitor<P> {
    /// Returns the monitor and a handle to its data, which the caller can read after the run.
    pub fn new(
        leads: Option<LeaderFn<P>>,
        latencies: Option<Latencies<P>>,
        measure: &Measure,
    ) -> (Self, Rc<RefCell<Recording>>) {
        let recording = Rc::new(RefCell::new(Recording::new(measure)));
        (TimingMonitor { leads, latencies, recording: Rc::clone(&recording) }, recording)
    }
}

impl<P: Process> Monitor<P> for TimingMonitor<P> {
    fn check(
        &mut self,
        at: Time,
        event: &MonitorEvent<'_, P>,
        nodes: &dyn Nodes<P>,
        _coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        let Recording { led, stopwatch, .. } = &mut *self.recording.borrow_mut();
        if let Some(latencies) = self.latencies {
            stopwatch.now_us = at.as_micros();
            latencies(event, stopwatch);
        }
        let Some(leads) = self.leads else { return Ok(()) };
        let node = match event {
            MonitorEvent::Handled { node }
            | MonitorEvent::Crashed { node }
            | MonitorEvent::Restarted { node } => node,
            _ => return Ok(()),
        };
        let term = nodes.process(*node).and_then(leads);
        let name = nodes.name(*node);
        let current = led
            .iter_mut()
            .rev()
            .find(|leadership| leadership.until_us.is_none() && &*leadership.node == name);
        let recorded_term = current.as_ref().map(|leadership| &leadership.term);
        if recorded_term != term.as_ref() {
            if let Some(ended) = current {
                ended.until_us = Some(at.as_micros());
            }
            if let Some(term) = term {
                led.push(Leadership { node: name.into(), term, from_us: at.as_micros(), until_us: None });
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn times(outputs: &[(u64, u32, Value)]) -> Times {
        measured(outputs, &Measure::default())
    }

    fn measured(outputs: &[(u64, u32, Value)], measure: &Measure) -> Times {
        let names = ["c1", "c2", "m1"].map(Name::from).to_vec();
        let sites = ["paris", "rome", "rome"].map(Name::from).to_vec();
        let mut outputs = outputs.iter().map(|(at, node, output)| (*at, NodeId(*node), output.clone()));
        Times::from_json(
            &mut outputs,
            Recording::new(measure),
            100,
            &NodeLocations { names, sites: Some(sites) },
        )
    }

    #[test]
    fn latencies_are_reported_overall_per_node_and_per_site() {
        let times = times(&[
            (0, 0, json!({"Asked": 1})),
            (5, 1, json!({"Asked": 1})),
            (9, 2, json!("Woke")),
            (40, 0, json!("Answered")),
            (55, 1, json!("Answered")),
            (56, 1, json!({"Received": {"latency_us": 7, "number": 3}})),
        ]);
        let of = |name: &str| times.latencies[name].p50_us;
        assert_eq!((times.last_us["Answered"], of("Asked to Answered")), (55, 40));
        assert_eq!((of("Asked to Answered of c2"), of("Asked to Answered at rome")), (50, 50));
        assert_eq!((of("Received latency"), times.medians_us["Answered to Received"]), (7, 1));
    }

    #[test]
    fn warmup_excludes_the_requests_that_start_during_it() {
        let outputs = [
            (0, "Asked"),
            (50, "Answered"),
            (60, "Asked"),
            (69, "Answered"),
            (70, "Asked"),
            (73, "Answered"),
        ];
        let measure =
            Measure { warmup: simnet_core::delay::Micros(45), quantiles: true, ..Measure::default() };
        let times = measured(&outputs.map(|(at, kind)| (at, 0, json!(kind))), &measure);
        assert_eq!(times.quantiles_us["Asked to Answered"], [3, 9]);
        assert_eq!((times.latencies["Asked to Answered"].longest_us, times.silences_us[0]), (9, (60, 69)));
    }

    #[test]
    fn gaps_are_periods_with_a_pending_request_and_no_response() {
        let outputs =
            [(10, 0, "Asked"), (20, 1, "Asked"), (25, 0, "Answered"), (70, 1, "Answered"), (90, 0, "Asked")];
        let silences = times(&outputs.map(|(at, node, kind)| (at, node, json!(kind)))).silences_us;
        assert_eq!(silences, [(25, 70), (10, 25), (90, 100)]);
    }
}
