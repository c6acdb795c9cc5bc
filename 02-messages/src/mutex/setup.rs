//! The cluster parameters, faults and liveness goal for mutual exclusion. Provided code.

use super::process::{Mutex, Output, Pace};
use super::rules::{Exclusion, LIVENESS};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use simnet::checked::Order;
use simnet::delay::Micros;
use simnet::lab::{Bounds, Outputs, Progress, Setup, facts, in_range, keep_links_reliable, reliable_fifo};
use simnet::swarm::{NetworkConditions, Storm};
use simnet::{Cluster, NodeId, Random, RandomSource, Swarm};
use std::fmt;
use std::time::Duration;

/// The parameters of the mutual exclusion workload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Roles {
    /// The number of processes, from 1 to 100.
    pub processes: u32,
    /// The number of requests per process.
    pub wishes: u32,
    /// The maximum idle time before each request.
    pub think: Micros,
    /// The maximum time for which a process holds the resource.
    pub hold: Micros,
}

impl Default for Roles {
    fn default() -> Self {
        Roles { processes: 3, wishes: 2, think: Micros(20_000), hold: Micros(5_000) }
    }
}

impl fmt::Display for Roles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Roles { processes, wishes, think, hold } = self;
        write!(
            f,
            "processes: {processes}, requests per process: {wishes}, idle for up to {think}, holding for up to {hold}"
        )
    }
}

impl Roles {
    fn total_requests(&self) -> u64 {
        u64::from(self.processes) * u64::from(self.wishes)
    }
}

impl Setup for Roles {
    type Node = Mutex;
    type Rules = Exclusion;

    const PROTOCOL: &'static str = "mutex";
    const STORM_TEST: &'static str = "part_c_excludes_and_serves_everybody_in_any_weather_that_keeps_order";
    const GOAL: &'static str = LIVENESS;

    fn check(&self) -> Result<(), String> {
        in_range(&[("processes", self.processes.into(), 1..=100), ("wishes", self.wishes.into(), 0..=10_000)])
    }

    fn cluster(&self) -> Cluster<Mutex> {
        let mut cluster = Cluster::new();
        let pace = Pace { think: self.think.into(), hold: self.hold.into() };
        let wishes = self.wishes;
        for me in 0..self.processes {
            let others: Vec<NodeId> = (0..self.processes).filter(|other| *other != me).map(NodeId).collect();
            cluster.node(format!("p{}", me + 1), move || Mutex::new(others.clone(), wishes, pace));
        }
        cluster
    }

    fn sized(self, count: &dyn Fn(&str) -> u32) -> Self {
        Roles { processes: count("p"), ..self }
    }

    fn rules(&self) -> Exclusion {
        Exclusion::default()
    }

    fn draw(random: &mut Random) -> Self {
        Roles {
            processes: 1 + random.below(5) as u32,
            wishes: 1 + random.below(4) as u32,
            think: Micros(*random.pick(&[1, 5_000, 50_000])),
            hold: Micros(*random.pick(&[1, 2_000, 30_000])),
        }
    }

    fn swarm(&self) -> Swarm {
        Swarm::default()
    }

    fn default_network() -> NetworkConditions {
        reliable_fifo()
    }

    fn restrict_faults(&self, storm: &mut Storm) {
        keep_links_reliable(storm);
    }

    /// Allows each request its idle time and holding time, plus 1 second for its messages.
    fn liveness_timeout(&self) -> Duration {
        let per_request = Duration::from_micros(self.think.0 + self.hold.0) + Duration::from_secs(1);
        per_request * u32::try_from(self.total_requests() + 1).unwrap_or(u32::MAX)
    }

    fn is_done(&self, progress: &Progress<'_, Self::Node>) -> bool {
        let released = progress.fold(|count: &mut u64, timed| {
            *count += u64::from(matches!(timed.output, Output::Released(_)));
        });
        *released == self.total_requests()
    }

    fn outcome<'a>(
        &self,
        outputs: &Outputs<Self>,
        _process: &dyn Fn(NodeId) -> Option<&'a Mutex>,
    ) -> Map<String, Value> {
        let mut granted = Vec::new();
        for timed in outputs {
            if let Output::Granted(request) = timed.output {
                granted.push(request.to_string());
            }
        }
        facts([("granted", json!(granted.len())), ("in the order", json!(granted.join(" ")))])
    }

    fn small() -> Self {
        Roles { processes: 2, wishes: 2, ..Roles::default() }
    }

    fn bounds(&self) -> Bounds {
        Bounds { order: Order::Reliable, ..Bounds::default() }
    }
}
