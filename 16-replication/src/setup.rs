//! The [`Setup`] of each store: how runs are generated, which faults they inject, and when they are complete.
//! Provided code.

use crate::history::{Kind, Operation};
use crate::message::Output;
use crate::node::Node;
use crate::roles::Roles;
use crate::rules::{self, Invariants, Model, PROGRESS};
use crate::workload::Script;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use simnet::checked::Question;
use simnet::delay::Micros;
use simnet::lab::{Bounds, Outputs, Progress, Setup, facts};
use simnet::text::plural;
use simnet::trace::Name;
use simnet::{Cluster, Fault, Judgement, NodeId, Random, Sim, Storm, Swarm};
use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

/// The time within which all clients must finish once the faults have stopped.
const DEADLINE: Duration = Duration::from_secs(30);

/// The default number of states after which the model checker stops.
const MAX_CHECKED_STATES: usize = 2_000_000;

/// The three stores.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Protocol {
    /// The quorum store of Part B.
    Quorum,
    /// ABD, from Part C.
    Abd,
    /// The causal store of Part E.
    Causal,
}

/// A cluster of the store whose [`Protocol`] has the discriminant `STORE`. It is serialized as the `[roles]`
/// table of an experiment file.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct StoreSetup<const STORE: usize>(Roles);

/// A cluster of the quorum store.
pub type QuorumSetup = StoreSetup<{ Protocol::Quorum as usize }>;
/// A cluster of ABD.
pub type AbdSetup = StoreSetup<{ Protocol::Abd as usize }>;
/// A cluster of the causal store.
pub type CausalSetup = StoreSetup<{ Protocol::Causal as usize }>;

impl<const STORE: usize> StoreSetup<STORE> {
    const STORE: Protocol = [Protocol::Quorum, Protocol::Abd, Protocol::Causal][STORE];

    /// Returns the number of replicas that must be up for all operations to complete.
    fn needed_replicas(&self) -> u32 {
        match Self::STORE {
            Protocol::Quorum | Protocol::Abd => self.0.read_quorum().max(self.0.write_quorum()),
            Protocol::Causal => self.0.replicas,
        }
    }
}

impl<const STORE: usize> fmt::Display for StoreSetup<STORE> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let roles = &self.0;
        write!(f, "{}, {}", plural(roles.replicas, "replica"), plural(roles.client_count(), "client"))?;
        if Self::STORE == Protocol::Quorum {
            write!(f, ", R = {}, W = {}", roles.read_quorum(), roles.write_quorum())?;
        }
        Ok(())
    }
}

impl<const STORE: usize> Setup for StoreSetup<STORE> {
    type Node = Node;
    type Rules = Invariants;

    const PROTOCOL: &'static str = match Self::STORE {
        Protocol::Quorum => "quorum",
        Protocol::Abd => "abd",
        Protocol::Causal => "causal",
    };
    const STORM_TEST: &'static str = match Self::STORE {
        Protocol::Quorum => "part_b_overlapping_quorums_are_regular_in_any_storm",
        Protocol::Abd => "part_c_linearizable_and_live_in_any_storm",
        Protocol::Causal => "part_e_causal_and_convergent_in_any_storm",
    };
    const GOAL: &'static str = PROGRESS;
    const ROUND_TRIP: Duration = Duration::from_millis(40);

    fn timers(&mut self) -> Vec<(&'static str, &mut Micros)> {
        vec![("retransmit", &mut self.0.retransmit)]
    }

    fn check(&self) -> Result<(), String> {
        self.0.check(Self::STORE)
    }

    fn cluster(&self) -> Cluster<Node> {
        self.0.cluster(Self::STORE)
    }

    fn sized(mut self, count: &dyn Fn(&str) -> u32) -> Self {
        self.0.replicas = count("r");
        if self.0.scripts.is_empty() {
            self.0.clients = Some(count("c"));
        }
        self
    }

    fn rules(&self) -> Invariants {
        Invariants::new(self.0.replicas)
    }

    fn draw(random: &mut Random) -> Self {
        StoreSetup(random_roles(Self::STORE, random))
    }

    fn swarm(&self) -> Swarm {
        if Self::STORE == Protocol::Causal {
            let messages = ["Request", "Reply", "Update", "Ack"].map(Name::from).into();
            return Swarm { messages, ..Swarm::default() };
        }
        let names: Vec<Name> = self.cluster().names().cloned().collect();
        Swarm {
            messages: ["Query", "Value", "Store", "Stored"].map(Name::from).into(),
            losable: names[..self.0.replicas as usize].to_vec(),
            most_lost: (self.0.replicas - self.needed_replicas()) as usize,
            crashing: names,
            ..Swarm::default()
        }
    }

    /// Removes the clock faults of the quorum store, which assumes correct clocks.
    fn restrict_faults(&self, storm: &mut Storm) {
        if Self::STORE == Protocol::Quorum {
            storm.plan.faults.retain(|scheduled| !matches!(scheduled.fault, Fault::Clock { .. }));
        }
    }

    /// Keeps all clients, and a random set of replicas that is large enough.
    fn core(&self, usable: &[NodeId], random: &mut Random) -> Vec<NodeId> {
        let mut replicas = self.0.replica_ids();
        replicas.retain(|replica| usable.contains(replica));
        random.shuffle(&mut replicas);
        let needed = u64::from(self.needed_replicas());
        let count = random.between(needed..replicas.len() as u64 + 1);
        replicas.truncate(count as usize);
        [replicas, self.0.client_ids()].concat()
    }

    /// Also waits until all updates of the causal store have arrived, so that its convergence is checked.
    fn recover(&self, sim: &mut Sim<Node>, done: &mut dyn FnMut(&Sim<Node>) -> bool) {
        sim.must_reach(PROGRESS, DEADLINE, |sim| {
            let mut servers = sim.nodes().filter_map(|node| sim.process(node)?.as_causal_server());
            done(sim) && servers.all(|server| server.unacknowledged() == 0)
        });
    }

    fn liveness_timeout(&self) -> Duration {
        DEADLINE
    }

    fn is_done(&self, progress: &Progress<'_, Node>) -> bool {
        // Whether the last output of each node is `Finished`.
        let finished = progress.fold(|finished: &mut BTreeMap<NodeId, bool>, timed| {
            finished.insert(timed.node, timed.output == Output::Finished);
        });
        self.0
            .client_ids()
            .into_iter()
            .all(|client| finished.get(&client) == Some(&true) || progress.has_crashed(client))
    }

    /// Only `quorum` orders its writes by the clients' clocks.
    fn clock_dependent_invariants(&self) -> Vec<&'static str> {
        if Self::STORE != Protocol::Quorum {
            return Vec::new();
        }
        match self.0.model(Self::STORE) {
            Some(Model::Regular) => vec![rules::REGULAR],
            Some(Model::Linearizable) => vec![rules::LINEARIZABLE],
            Some(Model::Causal) | None => Vec::new(),
        }
    }

    fn judge(&self, outputs: &Outputs<Self>) -> Judgement {
        match self.0.model(Self::STORE) {
            Some(model) => model.check(&rules::history_of(self.0.replicas, outputs)),
            None => Judgement::Held,
        }
    }

    fn outcome<'a>(
        &self,
        outputs: &Outputs<Self>,
        _process: &dyn Fn(NodeId) -> Option<&'a Node>,
    ) -> Map<String, Value> {
        summary(self.0.model(Self::STORE), &rules::history_of(self.0.replicas, outputs))
    }

    fn is_replica(&self, node: NodeId) -> bool {
        node.0 < self.0.replicas
    }

    fn clients(&self) -> Vec<NodeId> {
        self.0.client_ids()
    }

    fn is_answer(output: &Output) -> bool {
        *output == Output::Finished
    }

    /// Generates a small cluster whose clients are always ready, because the adversary decides when they
    /// continue.
    fn draw_for_search(random: &mut Random) -> Self {
        let replicas = *random.pick(&[3, 3, 4, 5]);
        // Operations on one key conflict most often, but state that a client carries over from an abandoned
        // operation may be harmless unless the next one has another key.
        let keys = if Self::STORE == Protocol::Causal { 2 } else { *random.pick(&[1, 2]) };
        let roles = Roles {
            operations: Some(100),
            keys: Some(keys),
            think_time: Some(Micros(0)),
            ..random_cluster(Self::STORE, replicas, random)
        };
        StoreSetup(Roles { clients: Some(3), ..roles })
    }

    /// Has only one writer, because all clocks are 0 in the model checker.
    fn small() -> Self {
        let texts = match Self::STORE {
            Protocol::Quorum | Protocol::Abd => ["w(x,1)", "r(x) r(x)"],
            Protocol::Causal => ["w(x,1) w(y,2)", "r(y) r(x)"],
        };
        let scripts = texts.map(|text| Script::try_from(text.to_owned()).expect("the script is valid"));
        let replicas = if Self::STORE == Protocol::Causal { 2 } else { 3 };
        StoreSetup(Roles { replicas, scripts: scripts.into(), ..Roles::default() })
    }

    fn bounds(&self) -> Bounds {
        let may_crash = match Self::STORE {
            Protocol::Quorum | Protocol::Abd => [self.0.replica_ids(), self.0.client_ids()].concat(),
            Protocol::Causal => Vec::new(),
        };
        Bounds { may_crash, ..Bounds::default() }
    }

    /// The model checker has no end-of-run check, so the monitor checks the history after every response.
    fn question(&self, bounds: &Bounds) -> Question<Node, Invariants> {
        Question::new(&self.cluster(), self.rules().checking(self.0.model(Self::STORE)))
            .with_crashes(bounds.crashes, &bounds.may_crash)
            .with_duplicates(bounds.duplicates)
            .with_max_states(MAX_CHECKED_STATES)
    }
}

/// Generates the cluster and the workload of a storm.
fn random_roles(protocol: Protocol, random: &mut Random) -> Roles {
    let replicas = *random.pick(&[1, 2, 3, 3, 3, 3, 4, 5, 5]);
    Roles {
        clients: Some(random.between(2..5) as u32),
        operations: Some(random.between(6..14) as u32),
        keys: Some(*random.pick(&[1, 2, 3])),
        think_time: Some(Micros(*random.pick(&[0, 3_000, 20_000]))),
        retransmit: Micros(*random.pick(&[15_000, 50_000, 150_000])),
        ..random_cluster(protocol, replicas, random)
    }
}

/// Generates the parameters that depend on the protocol.
fn random_cluster(protocol: Protocol, replicas: u32, random: &mut Random) -> Roles {
    let mut roles = Roles { replicas, ..Roles::default() };
    if protocol == Protocol::Quorum {
        let read_quorum = random.between(1..u64::from(replicas) + 1) as u32;
        roles.read_quorum = Some(read_quorum);
        roles.write_quorum = Some(replicas + 1 - read_quorum);
    }
    if protocol == Protocol::Causal {
        roles.sticky = Some(*random.pick(&[false, false, true]));
    } else {
        roles.abandon_after = *random.pick(&[None, Some(Micros(12_000)), Some(Micros(40_000))]);
    }
    roles
}

/// Returns the rows of a run's result table.
fn summary(model: Option<Model>, history: &[Operation]) -> Map<String, Value> {
    let reads = latencies(history, Kind::Read);
    let writes = latencies(history, Kind::Write);
    let stale = rules::count_stale_reads(history);
    facts([
        ("model", json!(model)),
        ("reads", json!(reads.len())),
        ("writes", json!(writes.len())),
        ("stale_reads", json!(stale)),
        ("median_read_us", json!(reads.get(reads.len() / 2))),
        ("median_write_us", json!(writes.get(writes.len() / 2))),
    ])
}

/// Returns the sorted latencies of the completed operations of one kind, in microseconds.
fn latencies(history: &[Operation], kind: Kind) -> Vec<u64> {
    let of_kind = history.iter().filter(|operation| operation.kind == kind);
    let mut latencies: Vec<u64> =
        of_kind.filter_map(|operation| Some(operation.end? - operation.start)).collect();
    latencies.sort_unstable();
    latencies
}
