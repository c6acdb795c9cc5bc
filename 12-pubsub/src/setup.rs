//! Whole runs, as [`simnet::lab`] asks for them: the rules, the storms, the goal. Given whole.

use crate::balance::group_of;
use crate::chord::rules::is_whole;
use crate::cluster::{Contract, Roles, Way};
use crate::contract::{Ownership, fits};
use crate::directory::ring::FOUNDERS;
use crate::directory::{BROKERS, Kind};
use crate::front::scene;
use crate::measure::Measures;
use crate::node::{Node, Output, Role};
use crate::rules::{AGREED, GOAL, LISTED, Rules, WHOLE, reader};
use serde_json::{Map, Value};
use simnet::campaign::{Campaign, Report};
use simnet::checked::Duplicates;
use simnet::delay::Micros;
use simnet::lab::{Bounds, Episode, Leads, Outputs, Progress, Setup, in_order, in_range};
use simnet::random::Purpose;
use simnet::trace::Name;
use simnet::{Cluster, NodeId, Plan, Random, RandomSource, Sim, Swarm, Time, Trial, Weather};
use std::time::Duration;

/// The run of a seed with roles like those drawn for it, as `change` has them: a storm, and then a calm in which all agree.
pub fn storm_of(trial: &Trial, change: impl FnOnce(Roles) -> Roles) -> Sim<Node> {
    let random = &mut Random::new(trial.seed, Purpose::Swarm);
    let roles = change(Roles::draw(random));
    let length = Duration::from_millis(*random.pick(&[100, 300, 600]));
    Episode::in_a_storm(roles, length, random).survive_and_reach_the_goal(trial)
}

/// The run of these roles under the faults of `plan`, until each subscriber knows what has become of each sample.
pub fn story(trial: &Trial, roles: Roles, plan: Plan) -> Sim<Node> {
    let mut episode = Episode::calm(roles);
    episode.storm.plan = plan;
    let mut sim = episode.begin(trial);
    let patience = episode.setup.patience();
    sim.must_reach(GOAL, patience, episode.when_done());
    sim
}

/// The samples that a subscriber has heard, in order: when, of whom, and which.
pub fn heard(sim: &Sim<Node>, subscriber: NodeId) -> Vec<(Time, NodeId, u64)> {
    let told = sim.outputs().iter().filter(|told| told.node == subscriber);
    let heard = told.filter_map(|told| match told.output {
        Output::Heard { publisher, number, .. } => Some((told.at, publisher, number)),
        _ => None,
    });
    heard.collect()
}

/// Runs a campaign. It stands here, and not in each test, so that the simulation of these nodes is compiled once.
pub fn run(campaign: &Campaign<'_>, trial: &(dyn Fn(&Trial) -> Sim<Node> + Sync)) -> Report {
    campaign.run(trial)
}

impl Roles {
    /// Within this time all agree, once faults have ended.
    pub fn agreement(&self) -> Duration {
        10 * Duration::from(self.lease)
    }

    fn check_directory(&self) -> Result<(), String> {
        let (lease, election) = (self.lease, self.election);
        if self.directory == Kind::Coordination && lease.0 > election.0.saturating_mul(10) {
            return Err(format!(
                "lease must be at most ten times election, since the coordination service grants no longer session: got {lease} and {election}"
            ));
        }
        let Some(nodes) = self.directories else { return Ok(()) };
        let (what, range) = match self.directory {
            Kind::Central if nodes == 1 => return Ok(()),
            Kind::Central => {
                return Err(format!(
                    "directories must be 1 for the central directory, got {nodes}: leave it out, or choose another directory"
                ));
            }
            Kind::Chord => ("directories of a Chord ring", FOUNDERS as u64..=1_000),
            Kind::Kademlia => ("directories of Kademlia", 1..=1_000),
            Kind::Coordination => ("directories of the coordination service", 1..=9),
        };
        in_range(&[(what, nodes.into(), range)])
    }

    /// Whether the directory's nodes that run are one ring. Other kinds of directories need none.
    pub fn is_one_ring(&self, sim: &Sim<Node>) -> bool {
        is_whole(self.directories().filter_map(|node| Some(&sim.process(node)?.directory().ring()?.node)))
    }

    /// Whether the last search of each subscriber has found all nodes that run and that it needs: the leaders, or the publishers of its topic.
    pub fn are_listed(&self, sim: &Sim<Node>) -> bool {
        let finds = |subscriber: NodeId, topic: &str, node: NodeId| {
            sim.process(subscriber).is_none_or(|process| {
                process.directory().found.get(topic).is_some_and(|found| found.contains(&node))
            })
        };
        if self.way != Way::Broker {
            return self
                .pairs()
                .all(|(from, to, _)| !sim.is_up(from) || finds(to, &self.topic(from.0), from));
        }
        let mut leaders = self
            .brokers()
            .filter(|node| sim.process(*node).and_then(reader).is_some_and(|reader| reader.decides));
        leaders.all(|leader| self.subscribers().all(|subscriber| finds(subscriber, BROKERS, leader)))
    }

    /// The pairs of a publisher and a subscriber of one topic, and whether they fit.
    fn pairs(&self) -> impl Iterator<Item = (NodeId, NodeId, bool)> {
        let publishers = (0..).zip(self.publishers());
        publishers.flat_map(move |(place, publisher)| {
            let subscribers = (0..).zip(self.subscribers());
            subscribers.filter(move |(other, _)| self.topic(*other) == self.topic(place)).map(
                move |(other, subscriber)| {
                    (publisher, subscriber, fits(&self.offer(place), &self.request(other)).is_ok())
                },
            )
        })
    }

    /// Whether the nodes that run agree: on one leader for each group, on one group for each topic, and on the topic's owner while that one
    /// publishes.
    pub fn agree(&self, sim: &Sim<Node>) -> bool {
        let role = |node: NodeId| sim.process(node).map(Node::role);
        let leaders: Vec<(NodeId, u32, u64)> = self
            .brokers()
            .filter_map(|node| match role(node) {
                Some(Role::Broker(broker)) => Some((node, broker.group, broker.leads()?)),
                _ => None,
            })
            .collect();
        let mut groups: Vec<u32> = leaders.iter().map(|(_, group, _)| *group).collect();
        groups.sort_unstable();
        groups.dedup();
        if groups.len() != leaders.len() {
            return false;
        }
        let follows = |node: NodeId| {
            let Some(Role::Subscriber(subscriber)) = role(node) else { return true };
            let (home, known) = (subscriber.home(), subscriber.leaders());
            let leader = leaders.iter().find(|(_, group, _)| *group == home);
            leader.is_some_and(|(leader, _, epoch)| {
                (known.of(home), known.epoch(home)) == (Some(*leader), *epoch)
            }) && home == group_of(&subscriber.topic, self.active(sim))
        };
        (self.way != Way::Broker || self.subscribers().all(follows)) && self.agree_on_owners(sim)
    }

    /// How many groups share the topics, as the leader of the first one says.
    pub fn active(&self, sim: &Sim<Node>) -> u32 {
        let active = self.brokers().find_map(|node| match sim.process(node)?.role() {
            Role::Broker(broker) if broker.group == 1 && broker.leads().is_some() => Some(broker.active()),
            _ => None,
        });
        active.unwrap_or(1)
    }

    fn agree_on_owners(&self, sim: &Sim<Node>) -> bool {
        let publishes = |node: &NodeId| matches!(sim.process(*node).map(Node::role), Some(Role::Publisher(publisher)) if !publisher.has_ended());
        let is_up = |node: &NodeId| sim.is_up(*node);
        let owner = |topic: &Name| {
            let mut of_topic = (0..).zip(self.publishers()).filter(|(place, _)| self.topic(*place) == *topic);
            // They stand in the order of their strength.
            of_topic.find(|(_, node)| is_up(node)).map(|(_, node)| node)
        };
        self.offer(0).ownership == Ownership::Shared
            || self.brokers().chain(self.subscribers()).filter_map(|node| reader(sim.process(node)?)).all(
                |reader| {
                    let heard = reader.voices.iter().filter(|_| reader.decides);
                    heard
                        .filter(|(topic, _)| owner(topic).is_some_and(|owner| publishes(&owner)))
                        .all(|(topic, voice)| owner(topic) == Some(*voice))
                },
            )
    }
}

/// The latest of a node's outputs in its present life about which `what` has something to say.
fn last<T>(progress: &Progress<'_, Node>, node: NodeId, what: impl Fn(&Output) -> Option<T>) -> Option<T> {
    let of_node = progress.told().iter().rev().filter(|told| told.node == node);
    of_node.take_while(|told| told.output != Output::Began).find_map(|told| what(&told.output))
}

impl Setup for Roles {
    type Node = Node;
    type Rules = Rules;

    const PROTOCOL: &'static str = "pubsub";
    const STORM_TEST: &'static str = "part_d_all_rules_hold_in_any_storm";
    const GOAL: &'static str = GOAL;
    const LEADS: Option<Leads<Node>> = Some(|node| match node.role() {
        Role::Broker(broker) => broker.leads().map(|epoch| format!("group {}, epoch {epoch}", broker.group)),
        _ => None,
    });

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
            return Err(format!("brokers must be at least groups, got {} and {}", self.brokers, self.groups));
        }
        if self.lease.0 < 3 * self.look.0 || self.lease < self.election || self.election.0 < 3 * self.look.0 {
            return Err(format!(
                "lease must be at least election, and election three times look: got lease {}, election {}, look {}",
                self.lease, self.election, self.look
            ));
        }
        if self.contract == Contract::Exclusive && self.deadline < self.every {
            return Err(format!(
                "deadline must be at least every, or no publisher keeps it: got {} and {}",
                self.deadline, self.every
            ));
        }
        if self.low > self.high {
            return Err(format!("low must be at most high, got {} and {}", self.low, self.high));
        }
        Ok(())
    }

    fn cluster(&self) -> Cluster<Node> {
        Roles::cluster(self)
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

    /// The directory is the central one, and no way is `multicast`: so the graded storms need neither part A nor another lab.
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

    /// Links keep messages in order, as TCP does.
    fn weather() -> Weather {
        in_order()
    }

    /// In the calm all agree soon, and then the last samples reach everybody.
    fn recover(&self, sim: &mut Sim<Node>, done: &mut dyn FnMut(&Sim<Node>) -> bool) {
        let end = sim.now() + self.agreement();
        sim.must_reach(WHOLE, end - sim.now(), |sim| self.is_one_ring(sim));
        sim.must_reach(AGREED, end - sim.now(), |sim| self.agree(sim));
        sim.must_reach(LISTED, end - sim.now(), |sim| self.are_listed(sim));
        sim.must_reach(GOAL, self.patience(), done);
    }

    fn patience(&self) -> Duration {
        Duration::from(self.begins) + Duration::from(self.every) * self.samples as u32 + 2 * self.agreement()
    }

    /// Each subscriber has heard, missed or not heard for a stronger one the last sample of each publisher that fits; and of the others both sides
    /// know. Those that have crashed for good need not.
    fn is_done(&self, progress: &Progress<'_, Node>) -> bool {
        let has_crashed = |node: NodeId| {
            !progress.is_up(node) && progress.told().iter().rev().any(|told| told.node == node)
        };
        let is_settled = |(from, to, fit): (NodeId, NodeId, bool)| {
            if has_crashed(from) || has_crashed(to) {
                return true;
            }
            if !fit {
                return [from, to].iter().all(|node| refused(progress, *node, (from, to)));
            }
            let published = last(progress, from, |output| match output {
                Output::Published { session, number } => Some((*session, *number)),
                _ => None,
            });
            published.is_some_and(|(_, number)| number >= self.samples)
                && reached(progress, to, from) >= published
        };
        self.pairs().all(is_settled)
    }

    fn outcome<'a>(
        &self,
        told: &Outputs<Self>,
        _process: &dyn Fn(NodeId) -> Option<&'a Node>,
    ) -> Map<String, Value> {
        let mut outcome = Measures::of(told).outcome();
        outcome.insert("samples_at_sub1".to_string(), scene::of(self, told).join("\n").into());
        outcome
    }

    fn small() -> Self {
        let (way, contract) = (Way::Direct, Contract::History);
        Roles { publishers: 1, subscribers: 1, way, contract, samples: 2, history: 1, ..Roles::default() }
    }

    fn bounds(&self) -> Bounds {
        // A hash table keeps its records in memory; its first node has the epochs.
        let disks = if self.directory == Kind::Coordination { usize::MAX } else { 1 };
        Bounds {
            crashes: 0,
            may_crash: self.publishers().chain(self.directories().take(disks)).collect(),
            duplicates: Duplicates::Any,
            ..Bounds::default()
        }
    }
}

/// Whether a node has said that these two do not fit.
fn refused(progress: &Progress<'_, Node>, node: NodeId, pair: (NodeId, NodeId)) -> bool {
    let said = last(progress, node, |output| match output {
        Output::Refused { publisher, subscriber, .. } => (pair == (*publisher, *subscriber)).then_some(()),
        _ => None,
    });
    said.is_some()
}

/// The last sample of a publisher of which a subscriber knows what has become.
fn reached(progress: &Progress<'_, Node>, subscriber: NodeId, from: NodeId) -> Option<(u64, u64)> {
    last(progress, subscriber, |output| match output {
        Output::Heard { publisher, session, number, .. }
        | Output::Joined { publisher, session, number }
        | Output::Shadowed { publisher, session, number, .. }
        | Output::Missed { publisher, session, number, .. } => {
            (*publisher == from).then_some((*session, *number))
        }
        _ => None,
    })
}
