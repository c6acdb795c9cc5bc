//! The cluster parameters, faults and liveness goal for Ben-Or's algorithm. Provided code.

use super::message::{Bit, Coin};
use super::process::BenOr;
use super::rules::{Invariants, TERMINATION};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use simnet::delay::Micros;
use simnet::fault::{Late, Scheduled};
use simnet::lab::{Bounds, Outputs, Progress, Setup, facts};
use simnet::swarm::Storm;
use simnet::trace::Name;
use simnet::{Chance, Cluster, DiskOutcome, Fault, NodeId, Observe, Random, Swarm};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The maximum cluster size. The number of messages per round grows quadratically with the number of
/// processes.
pub const MAX_PROCESSES: usize = 30;

/// The parameters of one consensus instance among the processes `p1`, `p2`, and so on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Roles {
    /// The initial value of each process. The length determines the number of processes.
    pub values: Vec<Bit>,
    /// The maximum number of crashes, which must be less than half of the processes. Defaults to the largest
    /// such number.
    pub faulty: Option<usize>,
    /// The kind of coin that all processes use.
    pub coin: Coin,
}

impl Default for Roles {
    /// Returns 3 processes with the initial values 0, 1 and 1.
    fn default() -> Self {
        Roles { values: vec![Bit::Zero, Bit::One, Bit::One], faulty: None, coin: Coin::Fair }
    }
}

impl Roles {
    /// Creates a cluster with these initial values that tolerates as many crashes as possible.
    pub fn beginning_with(values: &[Bit]) -> Self {
        Roles { values: values.to_vec(), ..Roles::default() }
    }

    /// Returns *f*, the maximum number of crashes.
    pub fn faulty(&self) -> usize {
        self.faulty.unwrap_or_else(|| self.values.len().saturating_sub(1) / 2)
    }

    /// Returns the IDs of all processes.
    pub fn processes(&self) -> Vec<NodeId> {
        (0..self.values.len() as u32).map(NodeId).collect()
    }

    /// Returns the initial value of each process.
    pub fn initial(&self) -> BTreeMap<NodeId, Bit> {
        self.processes().into_iter().zip(self.values.iter().copied()).collect()
    }
}

impl std::fmt::Display for Roles {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let values: Vec<String> = self.values.iter().map(ToString::to_string).collect();
        let values = values.join(" ");
        let faulty = self.faulty();
        let coin = match self.coin {
            Coin::Fair => "a fair coin",
            Coin::Stuck => "a stuck coin",
        };
        write!(f, "processes with initial values {values}, up to {faulty} may crash, {coin}")
    }
}

/// Restricts a storm (a run with random faults) to the failure model of Ben-Or's paper: messages can be
/// delayed arbitrarily but are never lost, and at most `faulty` nodes crash, permanently.
fn restrict_to_failure_model(storm: &mut Storm, faulty: usize) {
    storm.weather.loss = Chance::NEVER;
    let mut crashed: BTreeSet<Name> = BTreeSet::new();
    let mut kept = Vec::new();
    for scheduled in std::mem::take(&mut storm.plan.faults) {
        match scheduled.fault {
            // Omit a crash that would exceed the limit.
            Fault::Crash { node, .. } | Fault::CrashAmid { node, .. }
                if crashed.len() >= faulty && !crashed.contains(&node) => {}
            Fault::Crash { node, .. } => {
                kept.push(permanent_crash(scheduled.at, node.clone()));
                crashed.insert(node);
            }
            Fault::CrashAmid { node, effects, .. } => {
                let fault = Fault::CrashAmid { node: node.clone(), effects, disk: DiskOutcome::Keep };
                kept.push(Scheduled { at: scheduled.at, lasts: None, late: Late::Never, fault });
                // `CrashAmid` crashes the node in the middle of a handler. Add a second crash 30 ms later
                // that keeps the node down, and that also takes effect if the node has run no handler by
                // then.
                kept.push(permanent_crash(Micros(scheduled.at.0 + 30_000), node.clone()));
                crashed.insert(node);
            }
            Fault::DiskFull { .. } => {}
            Fault::Partition { .. }
            | Fault::OneWay { .. }
            | Fault::Isolate { .. }
            | Fault::Deaf { .. }
            | Fault::Mute { .. }
            | Fault::Loss { .. }
            | Fault::Filter { .. }
            | Fault::Slow { .. }
            | Fault::Bandwidth { .. }
            | Fault::Pause { .. }
            | Fault::Clock { .. }
            | Fault::Replay { .. } => {
                // Messages that this fault blocks must arrive later, instead of being lost.
                let late = if scheduled.late == Late::Never { Late::Shuffled } else { scheduled.late };
                kept.push(Scheduled { late, ..scheduled });
            }
        }
    }
    kept.sort_by_key(|scheduled| scheduled.at);
    storm.plan.faults = kept;
}

/// Returns a fault that crashes `node` at time `at` and never restarts it. The algorithm uses no storage: the
/// fault wipes the disk only because the test harness does not restart such a node when the faults stop.
fn permanent_crash(at: Micros, node: Name) -> Scheduled {
    Scheduled { at, lasts: None, late: Late::Never, fault: Fault::Crash { node, disk: DiskOutcome::Wipe } }
}

impl Setup for Roles {
    type Node = BenOr;
    type Rules = Invariants;

    const PROTOCOL: &'static str = "ben-or";
    const STORM_TEST: &'static str = "part_e_all_that_are_up_decide_the_same_bit";
    const GOAL: &'static str = TERMINATION;

    fn check(&self) -> Result<(), String> {
        let count = self.values.len();
        let faulty = self.faulty();
        if !(2..=MAX_PROCESSES).contains(&count) {
            return Err(format!("values must have 2–{MAX_PROCESSES} entries, one per process, got {count}"));
        }
        if 2 * faulty >= count {
            return Err(format!("faulty must be fewer than half of the {count} processes, got {faulty}"));
        }
        Ok(())
    }

    fn cluster(&self) -> Cluster<BenOr> {
        let mut cluster = Cluster::new();
        let processes = self.processes();
        let faulty = self.faulty();
        let coin = self.coin;
        for (index, value) in self.values.iter().copied().enumerate() {
            let processes = processes.clone();
            let name = format!("p{}", index + 1);
            cluster.node(name, move || BenOr::new(processes.clone(), faulty, value, coin));
        }
        cluster
    }

    fn sized(self, count: &dyn Fn(&str) -> u32) -> Self {
        let values = self.values.iter().copied().cycle().take(count("p") as usize).collect();
        Roles { values, ..self }
    }

    fn rules(&self) -> Invariants {
        Invariants::new(self.initial(), self.faulty())
    }

    fn draw(random: &mut Random) -> Self {
        let count = *random.pick(&[3, 3, 3, 5, 5, 5, 4, 2, 7]);
        let values = (0..count).map(|_| *random.pick(&[Bit::Zero, Bit::One])).collect();
        Roles { values, faulty: None, coin: Coin::Fair }
    }

    fn swarm(&self) -> Swarm {
        Swarm {
            crashing: self.cluster().names().cloned().collect(),
            messages: ["Report", "Proposal"].map(Into::into).to_vec(),
            ..Swarm::default()
        }
    }

    fn restrict_faults(&self, storm: &mut Storm) {
        restrict_to_failure_model(storm, self.faulty());
    }

    fn liveness_timeout(&self) -> Duration {
        // A round takes at most 20 ms in the fault-free phase, so this allows 100 rounds.
        Duration::from_secs(2)
    }

    /// Returns whether every running process has decided. It also requires at least *n* − *f* decisions,
    /// because the condition would otherwise hold trivially before any process has started.
    fn is_done(&self, progress: &Progress<'_, Self::Node>) -> bool {
        let decided: BTreeSet<NodeId> = progress.outputs().iter().map(|timed| timed.node).collect();
        if decided.len() + self.faulty() < self.values.len() {
            return false;
        }
        self.processes().iter().all(|process| decided.contains(process) || !progress.is_up(*process))
    }

    fn outcome<'a>(
        &self,
        outputs: &Outputs<Self>,
        process: &dyn Fn(NodeId) -> Option<&'a BenOr>,
    ) -> Map<String, Value> {
        let mut rounds = Map::new();
        for (name, id) in self.cluster().names().zip(self.processes()) {
            let state = match process(id) {
                None => "down".to_string(),
                Some(process) => match process.decision {
                    Some(decision) => format!("{} in round {}", decision.value, decision.round),
                    None => format!("undecided in round {}", process.round),
                },
            };
            rounds.insert(name.to_string(), state.into());
        }
        facts([
            ("decision", json!(outputs.first().map(|timed| timed.output.value))),
            ("decided_in_round", json!(outputs.iter().map(|timed| timed.output.round).max())),
            ("processes", rounds.into()),
        ])
    }

    fn small() -> Self {
        Roles::default()
    }

    fn bounds(&self) -> Bounds {
        Bounds {
            within: "at most 2 rounds; a crash appears as lost messages".to_string(),
            ..Bounds::default()
        }
    }

    fn is_within(&self, node: &BenOr) -> bool {
        node.view().round <= 2
    }
}
