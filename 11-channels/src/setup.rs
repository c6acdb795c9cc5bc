//! The lab's [`Setup`]: cluster parameters, workloads, storms and the liveness goal. Provided code.

use crate::message::{Guarantee, Outcome, Sending, Spread};
use crate::node::{Node, User};
use crate::operations::Operations;
use crate::peer::{Pace, Peer};
use crate::rules::{ALIVE, GOAL, Rules, coverage_goal};
use crate::user::{Output, Script, Work};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use simnet::campaign::{Campaign, Report};
use simnet::checked::Duplicates;
use simnet::delay::Micros;
use simnet::lab::operations::{Cadence, Logger};
use simnet::lab::{Bounds, LeaderFn, Outputs, Progress, Setup, TestCase, facts, in_range};
use simnet::local::transport::TransportKind;
use simnet::random::Purpose;
use simnet::trace::Name;
use simnet::{Cluster, Delay, NodeId, Random, RandomSource, Sim, Storm, Swarm, Trial, Violation};
use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

/// How long a ping and its answer can travel in the fault-free phase of a storm.
const MAX_ROUND_TRIP: Micros = Micros(20_000);

/// How many syncs can delay a ping and its answer: each waits for up to two.
const SYNCS_PER_PING: u64 = 4;

/// The parameters of a run: the `[roles]` table of an experiment file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Roles {
    /// The number of nodes, named `n1`, `n2`, and so on.
    pub nodes: u32,
    /// How many nodes, counted from the first, are Raft voters for the registry (the replicated list of each
    /// channel's receivers).
    pub founders: u32,
    /// How many nodes, counted from the first, send jobs.
    pub senders: u32,
    /// How many nodes, counted from the last, receive jobs.
    pub receivers: u32,
    /// How many jobs each sender sends.
    pub jobs: u32,
    /// The interval between a sender's jobs.
    pub every: Micros,
    /// How long a receiver works on each job.
    pub takes: Micros,
    /// The capacity of each sender and receiver, in messages.
    pub buffer: u32,
    /// The size in bytes to which jobs and broadcasts are padded.
    pub value_bytes: u32,
    /// The capacity of each sender and receiver, in bytes. A single job may be larger.
    pub buffer_bytes: u32,
    /// The maximum size of a network message in bytes, to override the transport's limit.
    pub longest_message: Option<u32>,
    /// Whether a node that starts with an empty disk first asks its peers if a Raft log already exists. This
    /// keeps a node that has lost its disk from voting in an election as if it were new.
    pub asks: bool,
    /// The delivery guarantee: `at_most_once`, `at_least_once` or `exactly_once`.
    pub guarantee: Guarantee,
    /// The load balancing policy: `round_robin` or `least_loaded`.
    pub spread: Spread,
    /// How many broadcasts the first node sends.
    pub broadcasts: u32,
    /// The initial retransmission timeout.
    pub resend: Micros,
    /// The failure detector's timeout.
    pub silence: Micros,
    /// The interval between gossip rounds.
    pub round: Micros,
    /// How many peers a node gossips to in each round.
    pub fanout: u32,
    /// The minimum election timeout of the registry's Raft cluster.
    pub election: Micros,
    /// The heartbeat interval of the registry's Raft cluster.
    pub heartbeat: Micros,
}

impl Default for Roles {
    /// Three nodes, of which one sends and two receive.
    fn default() -> Self {
        let pace = Pace::default();
        Roles {
            nodes: 3,
            founders: 3,
            senders: 1,
            receivers: 2,
            jobs: 6,
            every: Micros(50_000),
            takes: Micros(10_000),
            buffer: 4,
            value_bytes: 0,
            buffer_bytes: pace.buffer as u32,
            longest_message: None,
            asks: pace.asks,
            guarantee: Guarantee::AtMostOnce,
            spread: Spread::RoundRobin,
            broadcasts: 0,
            resend: pace.resend.into(),
            silence: pace.silence.into(),
            round: pace.round.into(),
            fanout: pace.fanout,
            election: pace.log.election.into(),
            heartbeat: pace.log.heartbeat.into(),
        }
    }
}

impl fmt::Display for Roles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Roles { nodes, senders, receivers, jobs, broadcasts, .. } = self;
        write!(f, "nodes: {nodes}, senders: {senders}, jobs per sender: {jobs}, receivers: {receivers}")?;
        if *broadcasts > 0 {
            write!(f, ", broadcasts: {broadcasts}")?;
        }
        Ok(())
    }
}

impl Roles {
    /// Returns the ids of all nodes.
    pub fn all(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.nodes).map(NodeId)
    }

    /// Returns the nodes' settings.
    pub fn pace(&self) -> Pace {
        let log = raft::Pace::default();
        // Leave half of each message for headers.
        let max_bytes = self.longest_message.map_or(usize::MAX, |longest| longest as usize / 2);
        Pace {
            log: raft::Pace {
                election: self.election.into(),
                heartbeat: self.heartbeat.into(),
                bytes: log.bytes.min(max_bytes),
                part: log.part.min(max_bytes),
                ..log
            },
            resend: self.resend.into(),
            silence: self.silence.into(),
            round: self.round.into(),
            fanout: self.fanout,
            buffer: self.buffer_bytes as usize,
            asks: self.asks,
        }
    }

    /// Returns whether each job of the sending `node` has an outcome. A node that has crashed need not finish.
    fn has_all_outcomes(&self, progress: &Progress<'_, Node>, node: NodeId) -> bool {
        if progress.has_crashed(node) {
            return true;
        }
        progress.count_since_start(node, |output| matches!(output, Output::Settled(..))) >= self.jobs as usize
    }

    /// Returns whether `node` has received every broadcast. A node that has restarted is allowed to miss some.
    fn has_all_broadcasts(&self, progress: &Progress<'_, Node>, node: NodeId) -> bool {
        if self.broadcasts == 0 {
            return true;
        }
        let has_restarted = progress.count_since_start(node, |_| true) < progress.count_of(node);
        let delivered = progress.count_since_start(node, |output| matches!(output, Output::Heard(_)));
        has_restarted || delivered >= self.broadcasts as usize
    }

    /// Returns the workload of the node with this index.
    fn work(&self, node: u32) -> Work {
        Work {
            sends: if node < self.senders { self.jobs } else { 0 },
            every: self.every.into(),
            receives: node >= self.nodes - self.receivers,
            takes: self.takes.into(),
            bytes: self.value_bytes as usize,
            buffer_bytes: self.buffer_bytes as usize,
            sending: Sending { capacity: self.buffer, guarantee: self.guarantee, spread: self.spread },
            broadcasts: if node == 0 { self.broadcasts } else { 0 },
        }
    }
}

/// Runs a storm (a simulation with random faults) for the trial's seed, followed by a fault-free phase in
/// which every message must get an outcome.
pub fn storm(trial: &Trial) -> Sim<Node> {
    TestCase::<Roles>::from_seed(trial.seed).check_safety_and_liveness(trial)
}

/// Like [`storm`], but lets `change` adjust the generated parameters, and includes crashes only if `crashes`
/// is set.
pub fn storm_of(trial: &Trial, change: impl FnOnce(Roles) -> Roles, crashes: bool) -> Sim<Node> {
    let random = &mut Random::new(trial.seed, Purpose::Swarm);
    let roles = change(Roles::draw(random));
    let length = Duration::from_millis(*random.pick(&[300, 600, 1_500]));
    let mut swarm = roles.swarm();
    if !crashes {
        swarm.crashing.clear();
    }
    TestCase::in_a_storm_of(&swarm, roles, length, random).check_safety_and_liveness(trial)
}

/// Runs a campaign (one test over many seeds). This non-generic wrapper lets all tests share one compiled
/// copy of the simulation.
pub fn run(campaign: &Campaign<'_>, trial: &(dyn Fn(&Trial) -> Sim<Node> + Sync)) -> Report {
    campaign.run(trial)
}

impl Setup for Roles {
    type Node = Node;
    type Rules = Rules;

    const PROTOCOL: &'static str = "channels";
    const STORM_TEST: &'static str = "part_d_every_message_has_a_fate_after_any_storm";
    const GOAL: &'static str = GOAL;
    const LEADS: Option<LeaderFn<Self::Node>> = Some(|node| {
        let member = node.peer().member();
        if member.leads() { Some(format!("term {}", member.status().term)) } else { None }
    });
    const ROUND_TRIP: Duration = Duration::from_millis(80);

    fn timers(&mut self) -> Vec<(&'static str, &mut Micros)> {
        vec![
            ("resend", &mut self.resend),
            ("silence", &mut self.silence),
            ("round", &mut self.round),
            ("election", &mut self.election),
            ("heartbeat", &mut self.heartbeat),
        ]
    }

    fn longest_message(&self, transport: TransportKind) -> usize {
        self.longest_message.map_or(transport.longest_message(), |bytes| bytes as usize)
    }

    fn initial_members(&self) -> Option<usize> {
        Some(self.founders as usize)
    }

    fn requested_cadence(&self) -> Option<Cadence> {
        Some(Cadence::new(self.jobs.into(), self.every))
    }

    fn operation_logger(&self) -> Option<Box<dyn Logger<Node>>> {
        Some(Box::new(Operations::default()))
    }

    fn check(&self) -> Result<(), String> {
        in_range(&[
            ("nodes", self.nodes.into(), 1..=10_000),
            ("founders", self.founders.into(), 1..=99),
            ("jobs", self.jobs.into(), 0..=1_000_000),
            ("buffer", self.buffer.into(), 1..=1_000_000),
            ("value_bytes", self.value_bytes.into(), 0..=1 << 20),
            ("buffer_bytes", self.buffer_bytes.into(), 1..=1 << 30),
            ("broadcasts", self.broadcasts.into(), 0..=10_000),
            ("fanout", self.fanout.into(), 1..=100),
            ("senders", self.senders.into(), 0..=self.nodes.into()),
            ("receivers", self.receivers.into(), 0..=self.nodes.into()),
        ])?;
        let min = 2 * self.value_bytes + 300;
        if let Some(longest) = self.longest_message
            && longest < min
        {
            return Err(format!(
                "longest_message must be at least {min} with jobs of {} bytes, got {longest}",
                self.value_bytes
            ));
        }
        if self.resend.0 == 0 || self.silence.0 < 2 * self.resend.0 || self.round.0 == 0 {
            return Err(format!(
                "resend and round must be above 0, and silence at least twice resend; got silence {}, resend {}, round {}",
                self.silence, self.resend, self.round
            ));
        }
        if self.heartbeat.0 == 0 || self.election.0 < 2 * self.heartbeat.0 {
            return Err(format!(
                "heartbeat must be above 0, and election at least twice as long; got election {} and heartbeat {}",
                self.election, self.heartbeat
            ));
        }
        Ok(())
    }

    fn cluster(&self) -> Cluster<Node> {
        let mut cluster = Cluster::new();
        let nodes = self.nodes;
        let founders = self.founders;
        let pace = self.pace();
        for node in 0..nodes {
            let script = Box::new(Script::new(self.work(node)));
            cluster.node(format!("n{}", node + 1), move || {
                Node::new(Peer::new(NodeId(node), nodes, founders, pace), User::Script(script.clone()))
            });
        }
        cluster
    }

    fn sized(self, count: &dyn Fn(&str) -> u32) -> Self {
        Roles { nodes: count("n"), ..self }
    }

    fn rules(&self) -> Rules {
        Rules::new(self.guarantee)
    }

    fn draw(random: &mut Random) -> Self {
        let nodes = *random.pick(&[3, 3, 4, 5]);
        let election = *random.pick(&[80_000, 150_000]);
        let resend = *random.pick(&[20_000, 50_000, 100_000]);
        Roles {
            nodes,
            founders: 3,
            senders: 1 + random.below(2) as u32,
            receivers: 1 + random.below(u64::from(nodes)) as u32,
            jobs: *random.pick(&[3, 10, 20]),
            every: Micros(*random.pick(&[0, 5_000, 30_000])),
            takes: Micros(*random.pick(&[0, 1_000, 20_000])),
            buffer: *random.pick(&[1, 2, 8]),
            value_bytes: *random.pick(&[0, 100]),
            buffer_bytes: *random.pick(&[1, 350, 10_000]),
            longest_message: *random.pick(&[None, Some(500)]),
            asks: true,
            guarantee: *random.pick(&[
                Guarantee::AtMostOnce,
                Guarantee::AtMostOnce,
                Guarantee::AtLeastOnce,
                Guarantee::ExactlyOnce,
            ]),
            spread: *random.pick(&[Spread::RoundRobin, Spread::LeastLoaded]),
            broadcasts: 0,
            resend: Micros(resend),
            silence: Micros(resend * *random.pick(&[2, 5, 10])),
            round: Micros(50_000),
            fanout: 2,
            election: Micros(election),
            heartbeat: Micros(election / 4),
        }
    }

    fn swarm(&self) -> Swarm {
        let names: Vec<Name> = (1..=self.nodes).map(|number| format!("n{number}").into()).collect();
        // Nodes that are not voters need no data directory, so every crash wipes their disks.
        let forgetful = names.iter().skip(self.founders as usize).cloned().collect();
        let messages =
            ["Deliver", "Receipt", "Reminder", "Room", "Ping", "Pong", "Request", "Reply", "AppendEntries"];
        Swarm { messages: messages.map(Into::into).to_vec(), crashing: names, forgetful, ..Swarm::default() }
    }

    /// Shortens the syncs until a ping can be answered in time. They continue after the faults have stopped, so no
    /// failure detector could be accurate with slower ones.
    fn restrict_faults(&self, storm: &mut Storm) {
        // The first ping is sent after `resend`, and must be answered before `silence` has passed.
        let time_for_syncs = self.silence.0.saturating_sub(self.resend.0 + MAX_ROUND_TRIP.0);
        let longest_sync = time_for_syncs / SYNCS_PER_PING;
        if let Delay::Uniform { min_us, max_us } = &mut storm.sync_delay {
            *min_us = longest_sync.min(*min_us);
            *max_us = longest_sync.min(*max_us);
        }
    }

    fn core(&self, _usable: &[NodeId], _random: &mut Random) -> Vec<NodeId> {
        // Restart all nodes, including those that have lost their disks.
        self.all().collect()
    }

    /// Checks that in the fault-free phase every message gets an outcome and no running node is evicted.
    /// Evictions are tolerated at first, because they may stem from earlier faults.
    fn recover(&self, sim: &mut Sim<Node>, done: &mut dyn FnMut(&Sim<Node>) -> bool) {
        let grace_period = 2 * Duration::from(self.silence) + 10 * Duration::from(self.election);
        if sim.run_until(grace_period, &mut *done) {
            return;
        }

        let tolerated_evictions = sim.coverage().count(coverage_goal::FALSELY_EVICTED);
        sim.must_reach(GOAL, self.liveness_timeout(), done);
        let late_evictions = sim.coverage().count(coverage_goal::FALSELY_EVICTED) - tolerated_evictions;
        if late_evictions > 0 {
            sim.violate(Violation::new(
                ALIVE,
                "no evictions in the fault-free phase",
                format!("eviction requests for running nodes: {late_evictions}"),
            ));
        }
    }

    fn liveness_timeout(&self) -> Duration {
        let jobs = self.jobs * self.senders.max(1);
        let each = Duration::from(self.every) + Duration::from(self.takes) + Duration::from_millis(200);
        Duration::from_mins(1) + each * jobs + Duration::from(self.silence) * 10
    }

    fn is_done(&self, progress: &Progress<'_, Node>) -> bool {
        let mut senders = (0..self.senders).map(NodeId);
        senders.all(|node| self.has_all_outcomes(progress, node))
            && self.all().all(|node| self.has_all_broadcasts(progress, node))
    }

    fn outcome<'a>(
        &self,
        outputs: &Outputs<Self>,
        _process: &dyn Fn(NodeId) -> Option<&'a Node>,
    ) -> Map<String, Value> {
        let mut sent = 0;
        let mut unknown = 0;
        let mut heard = 0;
        let mut received: BTreeMap<&String, u32> = BTreeMap::new();
        for timed in outputs {
            match &timed.output {
                Output::Sent(_) => sent += 1,
                Output::Settled(_, Outcome::Unknown) => unknown += 1,
                Output::Settled(..) => {}
                Output::Received(job) => *received.entry(job).or_default() += 1,
                Output::Heard(_) => heard += 1,
            }
        }

        let mut outcome = facts([
            ("sent", json!(sent)),
            ("received", json!(received.len())),
            ("received_twice", json!(received.values().filter(|times| **times > 1).count())),
            ("unknown", json!(unknown)),
        ]);
        if self.broadcasts > 0 {
            outcome.insert("heard".to_string(), json!(heard));
        }
        outcome
    }

    fn small() -> Self {
        Roles { nodes: 2, founders: 1, receivers: 1, jobs: 1, buffer: 1, asks: false, ..Roles::default() }
    }

    fn bounds(&self) -> Bounds {
        Bounds {
            crashes: 0,
            may_crash: self.all().collect(),
            duplicates: Duplicates::AtMost(1),
            within: "at most 2 terms and 6 entries of the registry's log, and 2 delivery attempts"
                .to_string(),
            max_states: Some(100_000),
            ..Bounds::default()
        }
    }

    fn is_within(&self, node: &Node) -> bool {
        let status = node.peer().member().status();
        status.term <= 2 && status.last.index <= 6 && node.peer().attempts() <= 2
    }
}
