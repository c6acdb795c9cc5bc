//! The measures of a run, from what its nodes have told. Given whole.

use crate::node::Output;
use serde_json::{Map, Value, json};
use simnet::NodeId;
use simnet::sim::TimedOutput;
use std::collections::BTreeMap;

/// The measures of a run. A lost sample has no latency: so the numbers of samples belong beside the latencies.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Measures {
    /// Samples that were published.
    pub published: u64,
    /// Samples that were heard, by all subscribers together.
    pub heard: u64,
    /// Samples that were missed.
    pub missed: u64,
    /// Samples that were not heard, since a stronger publisher was there.
    pub shadowed: u64,
    /// Samples that a subscriber has heard twice, in two of its lives.
    pub twice: u64,
    /// How often a publisher or a subscriber was told that the two do not fit.
    pub refused: u64,
    /// From publishing to hearing, in microseconds, the shortest first.
    pub latencies_us: Vec<u64>,
    /// The longest time of a subscriber between two samples, in microseconds.
    pub takeover_us: u64,
}

impl Measures {
    /// The measures of what was told.
    pub fn of(told: &[TimedOutput<Output>]) -> Self {
        let mut measures = Measures::default();
        let mut published = BTreeMap::new();
        let mut heard: BTreeMap<(NodeId, NodeId, u64, u64), u64> = BTreeMap::new();
        let mut last = BTreeMap::new();
        for TimedOutput { at, node, output } in told {
            match *output {
                Output::Published { session, number } => _ = published.insert((*node, session, number), *at),
                Output::Heard { publisher, session, number, .. } => {
                    *heard.entry((*node, publisher, session, number)).or_default() += 1;
                    if let Some(sent) = published.get(&(publisher, session, number)) {
                        measures.latencies_us.push((*at - *sent).as_micros() as u64);
                    }
                    if let Some(before) = last.insert(*node, *at) {
                        measures.takeover_us = measures.takeover_us.max((*at - before).as_micros() as u64);
                    }
                }
                Output::Missed { count, .. } => measures.missed += count,
                Output::Shadowed { count, .. } => measures.shadowed += count,
                Output::Refused { .. } => measures.refused += 1,
                Output::Began | Output::Joined { .. } | Output::Leads { .. } => {}
            }
        }
        measures.latencies_us.sort_unstable();
        (measures.published, measures.heard) = (published.len() as u64, heard.len() as u64);
        measures.twice = heard.values().filter(|times| **times > 1).count() as u64;
        measures
    }

    /// The latency that so many percent of the heard samples do not exceed; 0 when none was heard.
    pub fn percentile(&self, percent: usize) -> u64 {
        let place = (self.latencies_us.len() * percent).div_ceil(100).saturating_sub(1);
        self.latencies_us.get(place).copied().unwrap_or(0)
    }

    /// The table of a run's outcome.
    pub fn outcome(&self) -> Map<String, Value> {
        let Measures { published, heard, missed, shadowed, twice, refused, takeover_us, .. } = self;
        let outcome = json!({
            "published": published,
            "heard": heard,
            "missed": missed,
            "shadowed": shadowed,
            "twice": twice,
            "refused": refused,
            "p50_us": self.percentile(50),
            "p90_us": self.percentile(90),
            "p99_us": self.percentile(99),
            "max_us": self.percentile(100),
            "takeover_us": takeover_us,
        });
        outcome.as_object().cloned().unwrap_or_default()
    }
}
