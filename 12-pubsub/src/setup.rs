//! The lab's [`Setup`], which defines its storms and its liveness goal, and helpers for tests. Provided code.

use crate::agreement::{Watch, is_one_ring, settle};
use crate::chord::rules::describe_ring;
use crate::cluster::{Contract, Roles, Way};
use crate::contract::{Offer, fits};
use crate::directory::ring::FOUNDERS;
use crate::directory::{Kind, Layout};
use crate::front::timeline;
use crate::liveness::must_converge;
use crate::measure::{self, Measures};
use crate::node::{Node, Output, Role};
use crate::operations::Operations;
use crate::rules::{GOAL, Rules, WHOLE};
use serde_json::{Map, Value};
use simnet::campaign::{Campaign, Report};
use simnet::checked::Duplicates;
use simnet::delay::Micros;
use simnet::lab::operations::{Cadence, Log, Logger};
use simnet::lab::{Bounds, LeaderFn, Outputs, Progress, Setup, TestCase, in_range, reliable_fifo};
use simnet::random::Purpose;
use simnet::{
    Cluster, DiskOutcome, Fault, NetworkConditions, NodeId, Plan, Random, RandomSource, Sim, Storm, Swarm,
    Time, Trial,
};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The number of events after which a test's run counts as endless. A correct run has far fewer.
const MAX_EVENTS: u64 = 1_000_000;
/// The time that an experiment allows for the discovery, in leases. A DHT with brokers needs up to 4.
const DISCOVERY_LEASES: u64 = 5;

/// Runs a storm (a simulation with random faults) for one seed, followed by a fault-free phase in which all
/// nodes must agree. `change` adjusts the randomly generated cluster configuration.
///
/// With one seed in three, all publishers are equally strong. They rank in the same order as otherwise,
/// because the lower node ID wins a tie.
pub fn storm_of(trial: &Trial, change: impl FnOnce(Roles) -> Roles) -> Sim<Node> {
    let random = &mut Random::new(trial.seed, Purpose::Swarm);
    let roles = change(Roles::draw(random));
    let length = Duration::from_millis(*random.pick(&[100, 300, 600]));
    let case = TestCase::in_a_storm(roles, length, random);

    let roles = &case.setup;
    let Storm { weather, sync_delay, plan } = &case.storm;
    let has_ties = roles.contract == Contract::Exclusive && random.below(3) == 0;
    let offer = |index| Offer {
        strength: roles.offer(if has_ties { 0 } else { index }).strength,
        ..roles.offer(index)
    };
    let mut sim = trial
        .sim(&roles.cluster_with(roles.layout(), &offer))
        .with_hub(weather.hub())
        .with_sync_delay(*sync_delay)
        .with_plan(plan)
        .with_monitor(roles.rules())
        .with_event_limit(MAX_EVENTS)
        .described(if has_ties { format!("equal strengths, {case}") } else { case.to_string() });

    sim.run_for(length);
    let nodes: Vec<NodeId> = sim.nodes().collect();
    sim.stop_faults(&nodes, NetworkConditions { fifo: weather.fifo, ..NetworkConditions::default() }.hub());
    roles.recover(&mut sim, &mut case.when_done());
    sim
}

/// Runs `roles` under the faults of `plan`, until every subscriber has accounted for every sample and all
/// nodes agree.
pub fn run_with_faults(trial: &Trial, roles: Roles, plan: Plan) -> Sim<Node> {
    let mut case = TestCase::fault_free(roles);
    case.storm.plan = plan;
    let mut sim = case.begin(trial).with_event_limit(MAX_EVENTS);
    let timeout = case.setup.liveness_timeout();
    sim.must_reach(GOAL, timeout, case.when_done());
    let end = sim.now() + case.setup.agreement();
    settle(&case.setup, &mut sim, end);
    sim
}

/// Returns a plan in which `node` crashes permanently, `after` the start of the run.
pub fn dies(node: &str, after: Duration) -> Plan {
    Plan::new().at(after, Fault::Crash { node: node.into(), disk: DiskOutcome::Keep })
}

/// Returns the time, publisher and sequence number of each sample that `subscriber` has delivered, in order.
pub fn deliveries(sim: &Sim<Node>, subscriber: NodeId) -> Vec<(Time, NodeId, u64)> {
    let mut deliveries = Vec::new();
    for timed in sim.outputs() {
        if timed.node == subscriber
            && let Output::Heard { publisher, number, .. } = timed.output
        {
            deliveries.push((timed.at, publisher, number));
        }
    }
    deliveries
}

/// Runs a campaign (one test over many seeds). Tests call this function instead of `Campaign::run`, so that
/// the simulation is compiled only once.
pub fn run(campaign: &Campaign<'_>, trial: &(dyn Fn(&Trial) -> Sim<Node> + Sync)) -> Report {
    campaign.run(trial)
}

impl Roles {
    /// Returns the time within which all nodes must agree on topic owners and group leaders once faults have
    /// stopped: 10 times `lease`.
    pub fn agreement(&self) -> Duration {
        10 * Duration::from(self.lease)
    }

    fn check_directory(&self) -> Result<(), String> {
        let lease = self.lease;
        let election = self.election;
        if self.directory == Kind::Coordination && lease.0 > election.0.saturating_mul(10) {
            return Err(format!(
                "lease must be at most 10 times election, the coordination service's maximum session timeout, got lease {lease} and election {election}"
            ));
        }

        let Some(nodes) = self.directories else { return Ok(()) };
        let (what, range) = match self.directory {
            Kind::Central if nodes == 1 => return Ok(()),
            Kind::Central => {
                return Err(format!(
                    "directories must be 1 for the central directory, got {nodes}; next: remove the key, or choose another kind of directory"
                ));
            }
            Kind::Chord => ("directories of a Chord ring", FOUNDERS as u64..=1_000),
            Kind::Kademlia => ("directories of Kademlia", 1..=1_000),
            Kind::Coordination => ("directories of the coordination service", 1..=9),
        };
        in_range(&[(what, nodes.into(), range)])
    }

    /// Returns whether `subscriber` has accounted for the last sample that `publisher` has to publish.
    fn has_all_samples(
        &self,
        latest: &BTreeMap<NodeId, Latest>,
        publisher: NodeId,
        subscriber: NodeId,
    ) -> bool {
        let (Some(sent), Some(received)) = (latest.get(&publisher), latest.get(&subscriber)) else {
            return false;
        };
        let Some((session, number)) = sent.published else { return false };
        number >= self.samples
            && received.reached.get(&publisher).is_some_and(|reached| *reached >= (session, number))
    }
}

/// What a node has reported since its last `Began`. A sample is identified by its session and number.
#[derive(Clone, Default)]
struct Latest {
    published: Option<(u64, u64)>,
    /// The last sample of each publisher that the node has accounted for.
    reached: BTreeMap<NodeId, (u64, u64)>,
    /// The publisher and the subscriber of each refusal.
    refusals: BTreeSet<(NodeId, NodeId)>,
}

impl Latest {
    fn add(&mut self, output: &Output) {
        match *output {
            Output::Began => *self = Latest::default(),
            Output::Published { session, number } => self.published = Some((session, number)),
            Output::Heard { publisher, session, number, .. }
            | Output::Joined { publisher, session, number }
            | Output::Shadowed { publisher, session, number, .. }
            | Output::Missed { publisher, session, number, .. } => {
                self.reached.insert(publisher, (session, number));
            }
            Output::Refused { publisher, subscriber, .. } => {
                self.refusals.insert((publisher, subscriber));
            }
            _ => {}
        }
    }
}

impl Setup for Roles {
    type Node = Node;
    type Rules = Rules;

    const PROTOCOL: &'static str = "pubsub";
    const STORM_TEST: &'static str = "part_d_all_rules_hold_in_any_storm";
    const GOAL: &'static str = GOAL;
    const HAD_STANDALONE_REPLICAS: bool = true;
    const LEADS: Option<LeaderFn<Node>> = Some(|node| match node.role() {
        Role::Broker(broker) => broker.leads().map(|epoch| format!("group {}, epoch {epoch}", broker.group)),
        _ => None,
    });
    const ROUND_TRIP: Duration = Duration::from_millis(30);

    fn timers(&mut self) -> Vec<(&'static str, &mut Micros)> {
        vec![("lease", &mut self.lease), ("election", &mut self.election), ("look", &mut self.look)]
    }

    /// Delays the first sample until the discovery is over, which could otherwise outlast the whole workload. The
    /// workload is not moved if the user has timed another event against it.
    fn derived_defaults(&self, is_stated: &dyn Fn(&str) -> bool) -> Vec<(&'static str, Micros)> {
        if ["faults", "topology.cuts", "roles.late"].into_iter().any(is_stated) {
            return Vec::new();
        }
        vec![("begins", Micros(self.lease.0.saturating_mul(DISCOVERY_LEASES)))]
    }

    fn leader_group(node: &Node) -> u32 {
        match node.role() {
            Role::Broker(broker) => broker.group,
            _ => 0,
        }
    }

    fn multicasts(&self) -> bool {
        self.way == Way::Multicast
    }

    fn requested_cadence(&self) -> Option<Cadence> {
        Some(Cadence::new(self.samples, self.every))
    }

    fn operation_logger(&self) -> Option<Box<dyn Logger<Node>>> {
        Some(Box::new(Operations::new(self)))
    }

    fn check(&self) -> Result<(), String> {
        in_range(&[
            ("publishers", self.publishers.into(), 1..=1_000),
            ("subscribers", self.subscribers.into(), 1..=1_000),
            ("brokers", self.brokers.into(), 0..=100),
            ("topics", self.topics.into(), 1..=1_000),
            ("groups", self.groups.into(), 1..=100),
            ("samples", self.samples, 1..=1_000_000),
            ("history", self.history.into(), 0..=100_000),
            ("every, in microseconds,", self.every.0, 1..=3_600_000_000),
            ("look, in microseconds,", self.look.0, 1_000..=3_600_000_000),
            ("begins, in microseconds,", self.begins.0, 0..=3_600_000_000),
            ("lease, in microseconds,", self.lease.0, 3_000..=3_600_000_000),
        ])?;
        self.check_directory()?;
        if self.way == Way::Broker && self.brokers < self.groups {
            return Err(format!(
                "brokers must be at least groups, got brokers {} and groups {}",
                self.brokers, self.groups
            ));
        }
        if self.lease.0 < 3 * self.look.0 || self.lease < self.election || self.election.0 < 3 * self.look.0 {
            return Err(format!(
                "lease must be at least election, and election at least 3 times look, got lease {}, election {}, look {}",
                self.lease, self.election, self.look
            ));
        }
        if self.contract == Contract::Exclusive && self.deadline < self.every {
            return Err(format!(
                "deadline must be at least every, or no publisher can meet it, got deadline {} and every {}",
                self.deadline, self.every
            ));
        }
        if self.low > self.high {
            return Err(format!("low must be at most high, got low {} and high {}", self.low, self.high));
        }
        Ok(())
    }

    fn cluster(&self) -> Cluster<Node> {
        Roles::cluster(self)
    }

    fn is_replica(&self, node: NodeId) -> bool {
        let layout = self.layout();
        layout.servers().len() > 1 && layout.servers().contains(&node)
    }

    fn cluster_for_manual_start(&self) -> Cluster<Node> {
        self.cluster_with(Layout { asks_first: true, ..self.layout() }, &|index| self.offer(index))
    }

    fn sized(self, count: &dyn Fn(&str) -> u32) -> Self {
        let brokers = if self.way == Way::Broker { count("b") } else { self.brokers };
        Roles {
            publishers: count("pub"),
            subscribers: count("sub"),
            brokers,
            directories: Some(count("d")),
            ..self
        }
    }

    fn rules(&self) -> Rules {
        Rules::new(self)
    }

    fn rules_in(&self, storm: &Storm) -> Rules {
        let mut rules = self.rules();
        rules.watch = Some(Box::new(Watch::new(self, storm)));
        rules
    }

    /// Generates a random cluster configuration. It has the central directory and no multicast, so that the
    /// graded tests depend on neither the student's Chord (part A) nor another lab.
    fn draw(random: &mut Random) -> Self {
        let lease = *random.pick(&[150_000, 300_000]);
        let every = *random.pick(&[10_000, 20_000, 30_000]);
        Roles {
            publishers: 1 + random.below(3) as u32,
            subscribers: 1 + random.below(3) as u32,
            brokers: 2 + random.below(2) as u32,
            way: *random.pick(&[Way::Broker, Way::Broker, Way::Direct, Way::Direct]),
            contract: *random.pick(&[
                Contract::None,
                Contract::History,
                Contract::Exclusive,
                Contract::Exclusive,
            ]),
            topics: 1 + random.below(2) as u32,
            samples: 1_200_000 / every,
            every: Micros(every),
            history: *random.pick(&[3, 10, 50]),
            deadline: Micros(every * *random.pick(&[2, 4])),
            lease: Micros(lease),
            election: Micros(lease / *random.pick(&[1, 2])),
            look: Micros(*random.pick(&[5_000, 20_000])),
            late: Micros(*random.pick(&[0, 0, 200_000])),
            demanding: u32::from(random.below(8) == 0),
            ..Roles::default()
        }
    }

    fn swarm(&self) -> Swarm {
        let messages = ["Put", "Find", "Found", "Lead", "Led", "Subscribe", "History", "Sample", "Replica"];
        let of_directory: &[&str] = match self.directory {
            Kind::Central => &[],
            Kind::Chord => &["Neighbours", "Notify", "Way", "Keep", "Records"],
            Kind::Kademlia => &["Pong", "Nodes", "FindValue", "Store"],
            Kind::Coordination => &["Open", "Opened", "create", "Answer", "Notify"],
        };
        let of_way: &[&str] =
            if self.way == Way::Multicast { &["ODATA", "SPM", "NAK", "RDATA"] } else { &[] };
        Swarm {
            messages: [&messages, of_directory, of_way].concat().into_iter().map(Into::into).collect(),
            crashing: self.cluster().names().cloned().collect(),
            ..Swarm::default()
        }
    }

    /// Links deliver messages reliably and in order, as TCP does.
    fn default_network() -> NetworkConditions {
        reliable_fifo()
    }

    /// In the fault-free phase, the ring must stabilize, all nodes must agree, and then the last samples must
    /// reach every subscriber.
    fn recover(&self, sim: &mut Sim<Node>, done: &mut dyn FnMut(&Sim<Node>) -> bool) {
        let end = sim.now() + self.agreement();
        let within = self.agreement();
        must_converge(
            sim,
            WHOLE,
            within,
            |sim| is_one_ring(self, &|node| sim.process(node)),
            |sim| {
                let ring =
                    self.directories().filter_map(|node| Some(&sim.process(node)?.directory().ring()?.node));
                describe_ring(sim, ring, within)
            },
        );
        settle(self, sim, end);
        sim.must_reach(GOAL, self.liveness_timeout(), done);
    }

    fn liveness_timeout(&self) -> Duration {
        Duration::from(self.begins) + Duration::from(self.every) * self.samples as u32 + 2 * self.agreement()
    }

    /// The run is done once each subscriber has accounted for the last sample of every compatible publisher,
    /// and both sides have reported every incompatibility. Nodes that are down are exempt.
    fn is_done(&self, progress: &Progress<'_, Node>) -> bool {
        let latest = progress.fold(|latest: &mut BTreeMap<NodeId, Latest>, timed| {
            latest.entry(timed.node).or_default().add(&timed.output);
        });
        for (publisher_index, publisher) in (0..).zip(self.publishers()) {
            for (subscriber_index, subscriber) in (0..).zip(self.subscribers()) {
                if self.topic(publisher_index) != self.topic(subscriber_index)
                    || progress.has_crashed(publisher)
                    || progress.has_crashed(subscriber)
                {
                    continue;
                }
                let is_settled = match fits(&self.offer(publisher_index), &self.request(subscriber_index)) {
                    Ok(()) => self.has_all_samples(&latest, publisher, subscriber),
                    Err(_) => both_report_refusal(&latest, publisher, subscriber),
                };
                if !is_settled {
                    return false;
                }
            }
        }
        true
    }

    fn outcome<'a>(
        &self,
        timed: &Outputs<Self>,
        _process: &dyn Fn(NodeId) -> Option<&'a Node>,
    ) -> Map<String, Value> {
        let mut outcome = Measures::of(timed).outcome();
        outcome.insert("samples_at_sub1".to_string(), timeline::of(self, timed).join("\n").into());
        outcome
    }

    fn operations_outcome(&self, log: &Log) -> Map<String, Value> {
        measure::percentiles(log)
    }

    fn small() -> Self {
        let way = Way::Direct;
        let contract = Contract::History;
        Roles { publishers: 1, subscribers: 1, way, contract, samples: 2, history: 1, ..Roles::default() }
    }

    fn bounds(&self) -> Bounds {
        // Chord and Kademlia nodes keep their records in memory. Only the first directory nodes, which store
        // the brokers' epochs, have disks, so only they may crash here.
        let disks = self.layout().servers().len().max(1);
        Bounds {
            crashes: 0,
            may_crash: self.publishers().chain(self.directories().take(disks)).collect(),
            duplicates: Duplicates::Any,
            max_states: Some(100_000),
            ..Bounds::default()
        }
    }
}

/// Returns whether the publisher `from` and the subscriber `to` have both reported that they are incompatible.
fn both_report_refusal(latest: &BTreeMap<NodeId, Latest>, from: NodeId, to: NodeId) -> bool {
    [from, to]
        .iter()
        .all(|node| latest.get(node).is_some_and(|reported| reported.refusals.contains(&(from, to))))
}
