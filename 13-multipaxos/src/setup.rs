//! The lab's [`Setup`]: cluster parameters, random faults and the liveness goal. Provided code.

use crate::harness::{Harness, with_limits};
use crate::interface::{Config, Design};
use crate::node::{Observed, Output};
use crate::rules::{self, PROGRESS, Rules};
use crate::search::{self, Scope};
use crate::workload::Workload;
use crate::{costs, nemesis};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use simnet::adversary::Target;
use simnet::delay::Micros;
use simnet::lab::{Bounds, LeaderFn, Outputs, Progress, Setup, TestCase, facts, in_range};
use simnet::random::Purpose;
use simnet::text::plural;
use simnet::{Chance, Cluster, Judgement, NodeId, Random, Sim, Storm, Swarm, Trial};
use std::collections::BTreeMap;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::marker::PhantomData;
use std::time::Duration;

/// A number of requests or slots that no test reaches.
const UNLIMITED: u32 = 1_000_000;

/// The factor by which the schedule of random faults is stretched, so that it spans several elections.
const STORM_STRETCH: u32 = 4;

/// The liveness deadline after a storm. It exceeds the [usual one](crate::harness::DEADLINE), because a timer
/// that was set under a slow clock may still be pending.
const STORM_DEADLINE: Duration = Duration::from_secs(30);

/// The default number of states after which the model checker stops.
const MAX_CHECKED_STATES: usize = 200_000;

/// The parameters of a run: the `[roles]` table of an experiment file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Roles {
    /// The number of servers, named `s1`, `s2`, and so on.
    pub servers: u32,
    /// The number of clients, named `c1`, `c2`, and so on.
    pub clients: u32,
    /// The number of commands that each client submits.
    pub requests: u32,
    /// The pattern of the commands.
    pub workload: Workload,
    /// The seed from which the commands are generated.
    pub workload_seed: u64,
    /// The number of keys in the workloads `mixed` and `overwrite`.
    pub keys: u32,
    /// The minimum size of a written value, in bytes.
    pub value_bytes: u32,
    /// A client's pause between a response and its next command.
    pub think_time: Micros,
    /// The value of [`Config::snapshot_every`].
    pub snapshot_every: u64,
    /// Whether random faults include crashes. An experiment lists its faults, so it has no such key.
    #[serde(skip)]
    pub crashes: bool,
}

impl Default for Roles {
    /// 3 servers, and 2 clients with 5 commands each.
    fn default() -> Self {
        Roles::new(3, 2).requests(5)
    }
}

/// The parameters never change during a run, so the hash of a client's state needs only one of them.
impl Hash for Roles {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.workload_seed.hash(state);
    }
}

impl Roles {
    /// Creates a cluster whose clients submit idempotent commands without end, and whose servers take no
    /// snapshots.
    pub fn new(servers: u32, clients: u32) -> Self {
        Roles {
            servers,
            clients,
            requests: UNLIMITED,
            workload: Workload::Idempotent,
            workload_seed: 0,
            keys: 2,
            value_bytes: 0,
            think_time: Micros(10_000),
            snapshot_every: UNLIMITED.into(),
            crashes: false,
        }
    }

    /// Creates a cluster of 3 to 5 servers and 1 to 3 clients for `seed`, and otherwise as [`Roles::new`] does.
    pub fn from_seed(seed: u64) -> Self {
        Roles::random(&mut Random::new(!seed, Purpose::Workload))
    }

    fn random(random: &mut Random) -> Self {
        let size = Roles::new(*random.pick(&[3, 3, 3, 4, 5]), random.between(1..4) as u32);
        let think_time = Micros(*random.pick(&[5_000, 20_000, 50_000]));
        Roles { workload_seed: random.bits(), think_time, ..size }
    }

    /// Sets the number of commands per client.
    #[must_use]
    pub fn requests(self, requests: u32) -> Self {
        Roles { requests, ..self }
    }

    /// Sets the pattern of the commands.
    #[must_use]
    pub fn workload(self, workload: Workload) -> Self {
        Roles { workload, ..self }
    }

    /// Sets the number of slots between snapshots.
    #[must_use]
    pub fn snapshot_every(self, snapshot_every: u64) -> Self {
        Roles { snapshot_every, ..self }
    }

    /// Lets random faults crash and restart the servers.
    #[must_use]
    pub fn with_crashes(self) -> Self {
        Roles { crashes: true, ..self }
    }

    pub(crate) fn server_ids(&self) -> Vec<NodeId> {
        (0..self.servers).map(NodeId).collect()
    }

    pub(crate) fn client_ids(&self) -> Vec<NodeId> {
        (self.servers..self.servers + self.clients).map(NodeId).collect()
    }
}

/// Runs a storm (a simulation with random faults and a [`nemesis`]) on the cluster `roles`, followed by a
/// fault-free phase in which the cluster must recover.
pub fn storm<D: Design>(trial: &Trial, roles: Roles) -> Sim<Observed<D>> {
    let random = &mut Random::new(trial.seed, Purpose::Swarm);
    let length = Duration::from_millis(*random.pick(&[100, 300, 600]));
    TestCase::in_a_storm(Lab::new(roles), length, random).check_safety_and_liveness(trial)
}

/// Runs a [silent storm](TestCase::check_convergence) on the cluster `roles`, after which every server must apply
/// every decided slot. Odd seeds reduce the cluster to 2 or 3 servers and 1 client.
pub fn silent_storm<D: Design>(trial: &Trial, mut roles: Roles) -> Sim<Observed<D>> {
    let random = &mut Random::new(trial.seed, Purpose::Swarm);
    if trial.seed % 2 == 1 {
        roles.servers = *random.pick(&[2, 3, 3]);
        roles.clients = 1;
    }
    let length = Duration::from_millis(*random.pick(&[100, 300, 600]));
    let mut case = TestCase::in_a_storm(Lab::new(roles), length, random);
    case.length *= STORM_STRETCH;
    // Duplicates can congest a correct design, and only a `Harness` relieves that.
    case.storm.weather.duplication = Chance::NEVER;
    case.check_convergence(with_limits(case.begin(trial)))
}

/// A cluster of the design `D`. It is serialized as its [`Roles`].
#[derive(Clone, Serialize, Deserialize)]
#[serde(transparent, bound = "")]
pub struct Lab<D> {
    roles: Roles,
    #[serde(skip)]
    design: PhantomData<D>,
}

impl<D> Lab<D> {
    pub(crate) fn new(roles: Roles) -> Self {
        Lab { roles, design: PhantomData }
    }
}

impl<D> Default for Lab<D> {
    fn default() -> Self {
        Lab::new(Roles::default())
    }
}

impl<D> fmt::Debug for Lab<D> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.roles, f)
    }
}

impl<D> fmt::Display for Lab<D> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Roles { servers, clients, requests, snapshot_every, .. } = self.roles;
        write!(f, "{}, {}", plural(servers, "server"), plural(clients, "client"))?;
        if requests < UNLIMITED {
            write!(f, " with {} each", plural(requests, "command"))?;
        }
        if snapshot_every < UNLIMITED.into() {
            write!(f, ", a snapshot every {snapshot_every} slots")?;
        }
        Ok(())
    }
}

impl<D: Design> Setup for Lab<D> {
    type Node = Observed<D>;
    type Rules = Rules;

    const PROTOCOL: &'static str = "multipaxos";
    const STORM_TEST: &'static str = "part_e_survives_storms_with_snapshots";
    const GOAL: &'static str = PROGRESS;
    const LEADS: Option<LeaderFn<Self::Node>> = Some(|node| Some(format!("epoch {}", node.status()?.leads?)));

    fn check(&self) -> Result<(), String> {
        let roles = &self.roles;
        in_range(&[
            ("servers", roles.servers.into(), 1..=99),
            ("clients", roles.clients.into(), 1..=100),
            ("requests", roles.requests.into(), 1..=UNLIMITED.into()),
            ("keys", roles.keys.into(), 1..=1_000),
            ("value_bytes", roles.value_bytes.into(), 0..=1_000),
            ("snapshot_every", roles.snapshot_every, 2..=UNLIMITED.into()),
        ])
    }

    fn cluster(&self) -> Cluster<Observed<D>> {
        let roles = self.roles;
        let config = Config { servers: roles.server_ids(), snapshot_every: roles.snapshot_every };
        let mut cluster = Cluster::new();
        for (me, number) in roles.server_ids().into_iter().zip(1..) {
            let config = config.clone();
            cluster.node(format!("s{number}"), move || Observed::server(D::server(me, &config)));
        }
        for (me, number) in roles.client_ids().into_iter().zip(1..) {
            let config = config.clone();
            cluster
                .node(format!("c{number}"), move || Observed::client(D::client(me, &config), roles, number));
        }
        cluster
    }

    fn sized(self, count: &dyn Fn(&str) -> u32) -> Self {
        Lab::new(Roles { servers: count("s"), clients: count("c"), ..self.roles })
    }

    fn rules(&self) -> Rules {
        Rules::new(self.roles.servers)
    }

    fn draw(random: &mut Random) -> Self {
        let roles = Roles::random(random).workload(Workload::Mixed).with_crashes();
        Lab::new(roles.snapshot_every(*random.pick(&[2, 5, 20])))
    }

    fn swarm(&self) -> Swarm {
        let crashing = if self.roles.crashes { self.roles.servers } else { 0 };
        Swarm {
            crashing: (1..=crashing).map(|number| format!("s{number}").into()).collect(),
            ..Swarm::default()
        }
    }

    fn restrict_faults(&self, storm: &mut Storm) {
        let stretch = |time: Micros| Micros(time.0 * u64::from(STORM_STRETCH));
        for fault in &mut storm.plan.faults {
            fault.at = stretch(fault.at);
            fault.lasts = fault.lasts.map(stretch);
        }
    }

    /// Runs one attack of the nemesis while the scheduled faults take place.
    fn run_fault_phase(&self, sim: &mut Sim<Observed<D>>, length: Duration) {
        let end = sim.now() + length * STORM_STRETCH;
        let mut cluster = Harness::new(sim, self.roles);
        nemesis::attack(&mut cluster);
        let now = cluster.sim.now();
        cluster.run_for(end.max(now) - now);
    }

    /// Keeps all clients and a random majority of the servers for the fault-free phase.
    fn core(&self, _usable: &[NodeId], random: &mut Random) -> Vec<NodeId> {
        let mut servers = self.roles.server_ids();
        random.shuffle(&mut servers);
        let count = servers.len() as u64;
        let majority = count / 2 + 1;
        servers.truncate(random.between(majority..count + 1) as usize);
        [servers, self.roles.client_ids()].concat()
    }

    /// Requires 3 more responses for every running client, and then that the running servers converge.
    fn recover(&self, sim: &mut Sim<Observed<D>>, _done: &mut dyn FnMut(&Sim<Observed<D>>) -> bool) {
        let mut clients = self.roles.client_ids();
        clients.retain(|client| sim.is_up(*client));
        let mut cluster = Harness::new(sim, self.roles);
        if clients.is_empty() {
            cluster.must_apply_past_decisions(STORM_DEADLINE);
            // The commands that were in progress when the clients stopped may still be decided.
            cluster.run_for(Duration::from_secs(1));
        } else {
            cluster.must_answer_within(&clients, 3, STORM_DEADLINE);
        }
        cluster.must_converge_within(STORM_DEADLINE);
    }

    fn liveness_timeout(&self) -> Duration {
        STORM_DEADLINE
    }

    fn is_done(&self, progress: &Progress<'_, Observed<D>>) -> bool {
        // Whether the last output of each node is `Finished`.
        let finished = progress.fold(|finished: &mut BTreeMap<NodeId, bool>, timed| {
            finished.insert(timed.node, timed.output == Output::Finished);
        });
        self.roles
            .client_ids()
            .into_iter()
            .all(|client| finished.get(&client) == Some(&true) || progress.has_crashed(client))
    }

    fn judge(&self, outputs: &Outputs<Self>) -> Judgement {
        rules::check_history(&self.roles.client_ids(), outputs)
    }

    fn outcome<'a>(
        &self,
        outputs: &Outputs<Self>,
        process: &dyn Fn(NodeId) -> Option<&'a Observed<D>>,
    ) -> Map<String, Value> {
        let mut applied = None;
        // The highest epoch that a running server leads, and that server's number.
        let mut leader = None;
        for (number, id) in (1u32..).zip(self.roles.server_ids()) {
            let Some(status) = process(id).and_then(Observed::status) else { continue };
            applied = applied.max(Some(status.applied));
            if let Some(epoch) = status.leads {
                leader = leader.max(Some((epoch, number)));
            }
        }

        let answered = outputs.iter().filter(|timed| matches!(timed.output, Output::Answered(_))).count();
        facts([
            ("answered", json!(answered)),
            ("applied", json!(applied)),
            ("leader", json!(leader.map(|(_, number)| format!("s{number}")))),
            ("epoch", json!(leader.map(|(epoch, _)| epoch))),
            ("costs", costs::table::<D>()),
        ])
    }

    fn is_replica(&self, node: NodeId) -> bool {
        node.0 < self.roles.servers
    }

    fn clients(&self) -> Vec<NodeId> {
        self.roles.client_ids()
    }

    fn is_answer(output: &Output) -> bool {
        *output == Output::Finished
    }

    fn draw_for_search(random: &mut Random) -> Self {
        let scope = *random.pick(&[Scope::Clients, Scope::Snapshots]);
        Lab::new(search::cluster(scope, random))
    }

    fn target(&self) -> Target<Observed<D>> {
        let servers = self.roles.server_ids();
        let mut target = Target::new(&self.cluster(), self.rules())
            .with_servers(&servers)
            .with_leaders(|node| node.status().is_some_and(|status| status.leads.is_some()))
            .with_features(search::features)
            .described(self.to_string());
        if self.roles.crashes {
            target = target.with_crashes(&servers);
        }
        // Parts B and C use the idempotent workload, and linearizable reads are the task of Part D.
        if self.roles.workload != Workload::Idempotent {
            let clients = self.roles.client_ids();
            target = target.with_judge(move |outputs| rules::check_history(&clients, outputs));
        }
        target
    }

    fn small() -> Self {
        Lab::new(Roles::new(3, 1).requests(1))
    }

    /// The tests do not know a design's state, so they cannot bound it. The search stops after a fixed number
    /// of states instead, and then reports that it is undecided.
    fn bounds(&self) -> Bounds {
        Bounds {
            may_crash: self.roles.server_ids(),
            max_states: Some(MAX_CHECKED_STATES),
            ..Bounds::default()
        }
    }
}
