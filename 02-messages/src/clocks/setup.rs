//! The cluster parameters, faults and liveness goal for the clock workload. Provided code.

use super::gossip::{Event, Gossip};
use super::rules::ClockConditions;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use simnet::delay::Micros;
use simnet::lab::{Bounds, Outputs, Progress, Setup, facts, in_range};
use simnet::{Cluster, NodeId, Random, RandomSource, Swarm};
use std::fmt;
use std::time::Duration;

/// The maximum number of actions in a run. The monitor stores all predecessors of each event, so its memory
/// use is quadratic.
const MAX_ACTIONS: u64 = 2_000;

/// The parameters of the clock workload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Roles {
    /// The number of processes, from 1 to 100.
    pub processes: u32,
    /// The number of internal and send events per process.
    pub actions: u32,
    /// The maximum interval between two actions of a process.
    pub pace: Micros,
}

impl Default for Roles {
    fn default() -> Self {
        Roles { processes: 3, actions: 4, pace: Micros(10_000) }
    }
}

impl fmt::Display for Roles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} processes act {} times each, at most {} apart", self.processes, self.actions, self.pace)
    }
}

impl Setup for Roles {
    type Node = Gossip;
    type Rules = ClockConditions;

    const PROTOCOL: &'static str = "clocks";
    const STORM_TEST: &'static str = "part_c_clocks_agree_with_what_happened_before_in_any_weather";
    const GOAL: &'static str = "every process performs all its actions, because a logical clock never blocks";

    fn check(&self) -> Result<(), String> {
        let processes = u64::from(self.processes);
        let actions = u64::from(self.actions);
        in_range(&[("processes", processes, 1..=100)])?;
        let name = format!("actions for each of {processes} processes");
        in_range(&[(&name, actions, 0..=MAX_ACTIONS / processes)])
    }

    fn cluster(&self) -> Cluster<Gossip> {
        let mut cluster = Cluster::new();
        let Roles { processes, actions, pace } = self.clone();
        for number in 1..=processes {
            cluster.node(format!("p{number}"), move || Gossip::new(processes, actions, pace.into()));
        }
        cluster
    }

    fn sized(self, count: &dyn Fn(&str) -> u32) -> Self {
        Roles { processes: count("p"), ..self }
    }

    fn rules(&self) -> ClockConditions {
        ClockConditions::default()
    }

    fn draw(random: &mut Random) -> Self {
        Roles {
            processes: 1 + random.below(5) as u32,
            actions: 1 + random.below(12) as u32,
            pace: Micros(*random.pick(&[1_000, 10_000, 50_000])),
        }
    }

    /// Allows every network fault, but no crashes, because the clocks are not stored on disk.
    fn swarm(&self) -> Swarm {
        Swarm { messages: vec!["Gossip".into()], ..Swarm::default() }
    }

    fn liveness_timeout(&self) -> Duration {
        Duration::from_micros(self.pace.0) * (self.actions + 1) + Duration::from_secs(1)
    }

    fn is_done(&self, progress: &Progress<'_, Self::Node>) -> bool {
        let acted = progress.fold(|count: &mut u64, timed| {
            *count += u64::from(!matches!(timed.output, Event::Received { .. }));
        });
        *acted == u64::from(self.processes) * u64::from(self.actions)
    }

    fn outcome<'a>(
        &self,
        outputs: &Outputs<Self>,
        _process: &dyn Fn(NodeId) -> Option<&'a Gossip>,
    ) -> Map<String, Value> {
        let mut internal = 0;
        let mut sent = 0;
        let mut received = 0;
        let mut last = Map::new();
        for timed in outputs {
            match timed.output {
                Event::Internal(_) => internal += 1,
                Event::Sent { .. } => sent += 1,
                Event::Received { .. } => received += 1,
            }
            let (Event::Internal(at) | Event::Sent { at, .. } | Event::Received { at, .. }) = &timed.output;
            last.insert(format!("p{}", timed.node.0 + 1), json!(at.vector.to_string()));
        }
        facts([
            ("internal", json!(internal)),
            ("sent", json!(sent)),
            ("received", json!(received)),
            ("last vectors", last.into()),
        ])
    }

    fn small() -> Self {
        Roles { processes: 3, actions: 1, ..Roles::default() }
    }

    fn bounds(&self) -> Bounds {
        Bounds::default()
    }
}
