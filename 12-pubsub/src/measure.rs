//! The metrics of a run, computed from the outputs of its nodes. Provided code.

use crate::node::Output;
use crate::operations::LIVE;
use serde_json::{Map, Value, json};
use simnet::NodeId;
use simnet::lab::facts;
use simnet::lab::operations::Log;
use simnet::report::percentile;
use simnet::sim::TimedOutput;
use std::collections::BTreeMap;

/// The metrics of a run. A lost sample has no latency, so always read the latencies together with the counts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Measures {
    /// The number of samples that were published.
    pub published: u64,
    /// The number of distinct samples that were delivered, summed over all subscribers.
    pub heard: u64,
    /// The number of samples that subscribers counted as lost.
    pub missed: u64,
    /// The number of samples that were dropped because another publisher owned the topic.
    pub shadowed: u64,
    /// The number of samples that were delivered to the same subscriber more than once, which a restart can
    /// cause.
    pub twice: u64,
    /// The number of times that a publisher or subscriber reported that the offered and requested QoS are
    /// incompatible.
    pub refused: u64,
    /// The time from publication to each delivery, in microseconds, in ascending order.
    pub latencies_us: Vec<u64>,
    /// The longest time between two consecutive deliveries at any subscriber, in microseconds, or `None` if no
    /// subscriber has delivered two samples.
    pub takeover_us: Option<u64>,
}

impl Measures {
    /// Computes the metrics from all outputs of a run.
    pub fn of(outputs: &[TimedOutput<Output>]) -> Self {
        let mut measures = Measures::default();
        let mut published = BTreeMap::new();
        // The number of deliveries, by subscriber, publisher, session and sequence number.
        let mut heard: BTreeMap<(NodeId, NodeId, u64, u64), u64> = BTreeMap::new();
        let mut last_delivery = BTreeMap::new();
        for TimedOutput { at, node, output } in outputs {
            match *output {
                Output::Published { session, number } => {
                    published.insert((*node, session, number), *at);
                }
                Output::Heard { publisher, session, number, .. } => {
                    *heard.entry((*node, publisher, session, number)).or_default() += 1;
                    if let Some(sent) = published.get(&(publisher, session, number)) {
                        measures.latencies_us.push((*at - *sent).as_micros() as u64);
                    }
                    if let Some(previous) = last_delivery.insert(*node, *at) {
                        let gap_us = (*at - previous).as_micros() as u64;
                        measures.takeover_us = measures.takeover_us.max(Some(gap_us));
                    }
                }
                Output::Missed { count, .. } => measures.missed += count,
                Output::Shadowed { count, .. } => measures.shadowed += count,
                Output::Refused { .. } => measures.refused += 1,
                Output::Began | Output::Joined { .. } | Output::Leads { .. } | Output::Noticed(_) => {}
            }
        }
        measures.latencies_us.sort_unstable();
        measures.published = published.len() as u64;
        measures.heard = heard.len() as u64;
        measures.twice = heard.values().filter(|times| **times > 1).count() as u64;
        measures
    }

    /// Returns the metrics as the `outcome` object of a run's report.
    pub fn outcome(&self) -> Map<String, Value> {
        let Measures { published, heard, missed, shadowed, twice, refused, takeover_us, .. } = self;
        let outcome = json!({
            "published": published,
            "heard": heard,
            "missed": missed,
            "shadowed": shadowed,
            "twice": twice,
            "refused": refused,
            "takeover_us": takeover_us,
        });
        outcome.as_object().cloned().unwrap_or_default()
    }
}

/// Returns the entries of a run's `outcome` with the percentiles of its latency. Like that latency, they leave out the
/// samples that had to wait for their subscriber.
pub(crate) fn percentiles(log: &Log) -> Map<String, Value> {
    let latencies_us = log.latencies_us(LIVE);
    let entries = [("p50_us", 50), ("p90_us", 90), ("p99_us", 99), ("max_us", 100)];
    facts(entries.map(|(key, percent)| (key, json!(percentile(&latencies_us, percent)))))
}
