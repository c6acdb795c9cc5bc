//! The lab's [`Setup`]: its cluster, its faults and its liveness goal. Provided code.

use crate::node::{Node, Output, Work};
use crate::operations::Operations;
use crate::packet::{Packet, Tsi};
use crate::receive_window::Patience;
use crate::receiver::Receiver;
use crate::rules::{GIVES_UP, Rules};
use crate::serial::Sqn;
use crate::source::{Pace, Source};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use simnet::delay::Micros;
use simnet::lab::operations::{Cadence, Logger};
use simnet::lab::{Bounds, Outputs, Progress, Setup, facts, in_range};
use simnet::local::transport::TransportKind;
use simnet::random::Purpose;
use simnet::swarm::Storm;
use simnet::text::plural;
use simnet::{Chance, Cluster, Fault, NodeId, Random, RandomSource, Sim, Swarm, Tally};
use std::collections::BTreeMap;
use std::fmt;
use std::net::Ipv4Addr;
use std::time::Duration;

/// The liveness property, which is checked once a simulation has stopped injecting faults. The last message never
/// leaves the transmit window, so a receiver must not report it as lost.
pub const GOAL: &str = "(7) liveness: once faults stop, each receiver delivers each source's last message, unless it joined after that message";

/// Replaces [`GOAL`] after a storm that has dropped every repair, so that the receivers had to give up.
const GOAL_WITHOUT_REPAIRS: &str = "(7) liveness: once faults stop, each receiver delivers or reports as lost every message published since it joined";

/// The liveness property that is checked last.
const ENDS_REPORTED: &str = "(7) liveness: when a source ends its session, each receiver reports that once";

/// The `[roles]` table of an experiment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Roles {
    /// The number of sources, named `s1`, `s2`, …
    pub sources: u32,
    /// The number of receivers, named `r1`, `r2`, …
    pub receivers: u32,
    /// How many messages each source sends.
    pub messages: u32,
    /// The size of each message, in bytes.
    pub length: u32,
    /// The interval between two messages of a source.
    pub every: Micros,
    /// The delay before the first message.
    pub begins: Micros,
    /// The rate limit of a source, in bytes per second.
    pub rate: u64,
    /// The size of the transmit and receive windows, in packets.
    pub window: u32,
    /// The maximum random back-off before a NAK.
    pub back_off: Micros,
}

impl Default for Roles {
    /// One source and five receivers.
    fn default() -> Self {
        Roles {
            sources: 1,
            receivers: 5,
            messages: 20,
            length: 20,
            every: Micros(10_000),
            begins: Micros(300_000),
            rate: 125_000,
            window: 80,
            back_off: Micros(50_000),
        }
    }
}

impl fmt::Display for Roles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sources = plural(self.sources, "source");
        let receivers = plural(self.receivers, "receiver");
        let messages = plural(self.messages, "message");
        let length = plural(self.length, "byte");
        write!(f, "{sources} and {receivers}, {messages} of {length} per source")
    }
}

impl Roles {
    /// Returns the IDs of the sources, which come first in the cluster.
    pub fn sources(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.sources).map(NodeId)
    }

    /// Returns the IDs of the receivers, which follow the sources.
    pub fn receivers(&self) -> impl Iterator<Item = NodeId> + use<> {
        (self.sources..self.sources + self.receivers).map(NodeId)
    }

    /// Returns the session identifier of a simulated source, which is derived from its ID.
    pub fn tsi(source: NodeId) -> Tsi {
        Tsi { gsi: *b"source", port: source.0 as u16 + 1 }
    }

    /// Returns the sources' rate limit and window size.
    pub fn pace(&self) -> Pace {
        Pace { rate: self.rate, burst: self.rate.max(3_000), window: self.window }
    }

    /// Returns the receivers' timeouts and limits.
    pub fn patience(&self) -> Patience {
        Patience { back_off: self.back_off.into(), size: self.window, ..Patience::default() }
    }

    /// Returns the state of each receiver that is running.
    fn receivers_up<'a>(&self, sim: &'a Sim<Node>) -> impl Iterator<Item = &'a Receiver> {
        self.receivers().filter_map(|node| match sim.process(node)? {
            Node::Receiver(receiver) => Some(receiver),
            Node::Source { .. } => None,
        })
    }

    /// Returns whether every running receiver has delivered, or reported as lost, every packet sent so far.
    fn all_packets_processed(&self, sim: &Sim<Node>) -> bool {
        self.sources().all(|source| {
            let newest = newest_packet(sim, source);
            self.receivers_up(sim).all(|receiver| has_processed(receiver, source, newest))
        })
    }

    /// Returns whether every running receiver has reported the end of every session since its last restart.
    fn all_ends_reported(&self, sim: &Sim<Node>) -> bool {
        let mut running = self.receivers().filter(|receiver| sim.is_up(*receiver));
        running.all(|receiver| reported_ends(sim, receiver) == self.sources as usize)
    }

    /// Describes the first thing that `node` lacks for [`GOAL`].
    fn missing_message(&self, sim: &Sim<Node>, node: NodeId) -> Option<String> {
        let life = |node| sim.first_output_index(node);
        let progress = Progress::<Node>::new(sim.outputs(), &life);
        let is_receiver = matches!(sim.process(node), Some(Node::Receiver(_)));
        for source in self.sources() {
            let Publications { messages, last } = *progress.fold_since_start(source, Publications::add);
            if messages != self.messages {
                if node == source {
                    let all = plural(self.messages, "message");
                    return Some(format!(
                        "the transmission of {all}, but has reported {messages} as published"
                    ));
                }
            } else if is_receiver && !has_last_message(&progress, node, source, last, messages) {
                let sessions = progress.fold_since_start(node, Reception::add);
                let state = match sessions.get(&Roles::tsi(source)) {
                    Some(reception) => reception.describe(),
                    None => "has not joined its session".to_owned(),
                };
                let number = messages.saturating_sub(1);
                return Some(format!("message {number} of {}, but {state}", sim.name(source)));
            }
        }
        None
    }

    /// Describes the first thing that `node` lacks for [`GOAL_WITHOUT_REPAIRS`].
    fn missing_packet(&self, sim: &Sim<Node>, node: NodeId) -> Option<String> {
        let Node::Receiver(receiver) = sim.process(node)? else { return None };
        let source =
            self.sources().find(|source| !has_processed(receiver, *source, newest_packet(sim, *source)))?;
        let name = sim.name(source);
        Some(match receiver.sessions().get(&Roles::tsi(source)) {
            Some(session) => format!("the packets of {name} from {} on", session.window.next()),
            None => format!("the packets of {name}, but has not joined its session"),
        })
    }

    /// Describes what `node` lacks for [`ENDS_REPORTED`].
    fn missing_end(&self, sim: &Sim<Node>, node: NodeId) -> Option<String> {
        let Node::Receiver(_) = sim.process(node)? else { return None };
        let ends = reported_ends(sim, node);
        if ends == self.sources as usize {
            return None;
        }
        Some(format!(
            "the end of {}, but has reported {}",
            plural(self.sources, "session"),
            plural(ends, "end")
        ))
    }

    fn work(&self, source: NodeId) -> Work {
        Work {
            topic: format!("s{}", source.0 + 1),
            messages: self.messages,
            length: self.length as usize,
            begins: self.begins.into(),
            every: self.every.into(),
        }
    }
}

impl Setup for Roles {
    type Node = Node;
    type Rules = Rules;

    const PROTOCOL: &'static str = "mcast";
    const STORM_TEST: &'static str = "part_d_everybody_gets_everything_or_is_told_after_any_storm";
    const GOAL: &'static str = GOAL;
    const TRANSPORT: TransportKind = TransportKind::Datagram;
    const ROUND_TRIP: Duration = Duration::from_millis(200);

    fn timers(&mut self) -> Vec<(&'static str, &mut Micros)> {
        vec![("back_off", &mut self.back_off)]
    }

    fn multicasts(&self) -> bool {
        true
    }

    fn requested_cadence(&self) -> Option<Cadence> {
        Some(Cadence::new(self.messages.into(), self.every))
    }

    fn operation_logger(&self) -> Option<Box<dyn Logger<Node>>> {
        Some(Box::new(Operations::new(self.receivers())))
    }

    fn check(&self) -> Result<(), String> {
        in_range(&[
            ("sources", self.sources.into(), 1..=100),
            ("receivers", self.receivers.into(), 0..=10_000),
            ("messages", self.messages.into(), 0..=1_000_000),
            ("length", self.length.into(), 0..=100_000),
            ("rate", self.rate, 1_000..=10_000_000_000),
            ("window", self.window.into(), 1..=1_000_000),
        ])
    }

    fn cluster(&self) -> Cluster<Node> {
        let mut cluster = Cluster::new();
        let group: Vec<NodeId> = self.sources().chain(self.receivers()).collect();
        let pace = self.pace();
        let patience = self.patience();
        for id in self.sources() {
            let group = group.clone();
            let work = self.work(id);
            let path = Ipv4Addr::from(Ipv4Addr::new(10, 0, 0, 1).to_bits() + id.0);
            cluster.node(work.topic.clone(), move || Node::Source {
                source: Box::new(Source::new(Roles::tsi(id), path, group.clone(), pace)),
                work: work.clone(),
                sent: 0,
            });
        }
        for number in 1..=self.receivers {
            let group = group.clone();
            cluster
                .node(format!("r{number}"), move || Node::Receiver(Receiver::new(group.clone(), patience)));
        }
        cluster
    }

    fn sized(self, count: &dyn Fn(&str) -> u32) -> Self {
        Roles { sources: count("s"), receivers: count("r"), ..self }
    }

    fn rules(&self) -> Rules {
        Rules::new(self.sources().map(|source| self.work(source)).collect(), self.pace(), self.patience())
    }

    fn draw(random: &mut Random) -> Self {
        let length = *random.pick(&[1, 20, 1_000, 4_000]);
        Roles {
            sources: 1 + random.below(2) as u32,
            receivers: 1 + random.below(5) as u32,
            messages: *random.pick(&[1, 10, 40]),
            length,
            every: Micros(*random.pick(&[1, 1_000, 10_000])),
            begins: Micros(*random.pick(&[0, 50_000, 300_000])),
            rate: *random.pick(&[100_000, 1_000_000, 100_000_000]),
            // Make the transmit window large enough for all packets of one message, so that the last message
            // can always be retransmitted.
            window: length.div_ceil(1_400) + 1 + *random.pick(&[2, 10, 200]),
            back_off: Micros(*random.pick(&[1, 5_000, 50_000])),
        }
    }

    /// Returns the faults that a randomized simulation may inject. Only receivers crash, and they lose their
    /// state. Sources do not crash, because a restarted source would begin a new session.
    fn swarm(&self) -> Swarm {
        let receivers: Vec<_> = (1..=self.receivers).map(|number| format!("r{number}").into()).collect();
        Swarm {
            messages: ["SPM", "ODATA", "RDATA", "NAK", "NCF"].map(Into::into).to_vec(),
            crashing: receivers.clone(),
            forgetful: receivers,
            ..Swarm::default()
        }
    }

    /// Removes clock faults and process pauses from a generated fault plan, because the invariants compare
    /// the receivers' timeouts with the simulation's true time.
    fn restrict_faults(&self, storm: &mut Storm) {
        storm.plan.faults.retain(|scheduled| !distorts_timeouts(&scheduled.fault));
    }

    /// Runs the phase with random faults for `length`. For 2% of the seeds, it also drops all retransmissions
    /// (RDATA) until every receiver has given up on its missing packets.
    fn run_fault_phase(&self, sim: &mut Sim<Node>, length: Duration) {
        if !drops_all_repairs(sim) {
            sim.run_for(length);
            return;
        }

        let lost = sim.begin(Fault::Filter {
            message: "RDATA".into(),
            from: Vec::new(),
            to: Vec::new(),
            chance: Chance::percent(100),
        });
        sim.run_for(length);

        // A receiver delays its retransmission request (NAK) while another receiver's request for the same
        // packet is pending. In the worst case the receivers use up their retries one after another, so the
        // time limit grows with their number.
        let Patience { back_off, confirmation, repair, tries, .. } = self.patience();
        let within = 2 * (back_off + confirmation + repair) * tries * self.receivers.max(1);
        sim.must_reach(GIVES_UP, within, |sim| self.receivers_up(sim).all(has_no_gaps));
        sim.end(lost);
    }

    /// Checks the liveness goal, then ends the sessions and checks that the receivers report that.
    fn recover(&self, sim: &mut Sim<Node>, done: &mut dyn FnMut(&Sim<Node>) -> bool) {
        let within = Setup::liveness_timeout(self);
        if drops_all_repairs(sim) {
            let is_reached = |sim: &Sim<Node>| done(sim) || self.all_packets_processed(sim);
            sim.must_reach_explained(GOAL_WITHOUT_REPAIRS, within, is_reached, &|sim, node| {
                self.missing_packet(sim, node)
            });
        } else {
            sim.must_reach_explained(GOAL, within, done, &|sim, node| self.missing_message(sim, node));
        }

        // Ask the sources to end up to 10 times. A receiver ignores the source path messages (SPMs) that
        // announce the end if a later heartbeat overtakes them.
        for _ in 0..10 {
            for source in self.sources() {
                sim.inject(source, source, Packet::End);
            }
            if sim.run_until(Duration::from_millis(50), |sim| self.all_ends_reported(sim)) {
                return;
            }
        }
        sim.must_reach_explained(
            ENDS_REPORTED,
            Duration::ZERO,
            |sim| self.all_ends_reported(sim),
            &|sim, node| self.missing_end(sim, node),
        );
    }

    /// Chooses the nodes that must make progress: all sources, and a random subset of the receivers.
    fn core(&self, usable: &[NodeId], random: &mut Random) -> Vec<NodeId> {
        let mut receivers: Vec<NodeId> = self.receivers().filter(|node| usable.contains(node)).collect();
        random.shuffle(&mut receivers);
        receivers.truncate(1 + random.below(self.receivers.max(1).into()) as usize);
        self.sources().chain(receivers).collect()
    }

    /// Returns the time limit for reaching the liveness goal. It covers the longest heartbeat interval, which
    /// a receiver may need to discover a source, and the time to send all messages at the rate limit.
    fn liveness_timeout(&self) -> Duration {
        let bytes = u64::from(self.messages) * u64::from(self.length + 100);
        Duration::from_secs(100)
            + Duration::from_secs(bytes / self.rate)
            + Duration::from(self.every) * self.messages
    }

    fn is_done(&self, progress: &Progress<'_, Node>) -> bool {
        for source in self.sources() {
            let Publications { messages, last } = *progress.fold_since_start(source, Publications::add);
            if messages != self.messages {
                return false;
            }

            let mut running = self.receivers().filter(|receiver| progress.is_up(*receiver));
            if !running.all(|receiver| has_last_message(progress, receiver, source, last, self.messages)) {
                return false;
            }
        }
        true
    }

    fn outcome<'a>(
        &self,
        outputs: &Outputs<Self>,
        _process: &dyn Fn(NodeId) -> Option<&'a Node>,
    ) -> Map<String, Value> {
        let mut outcome = facts([("messages", json!(u64::from(self.messages) * u64::from(self.sources)))]);
        let mut delivered = 0;
        let mut unrecoverable = 0;
        for (number, receiver) in (1..).zip(self.receivers()) {
            let mut got = 0_u64;
            let mut lost = 0;
            for record in outputs.iter().filter(|record| record.node == receiver) {
                match record.output {
                    Output::Delivered { .. } => got += 1,
                    Output::Lost { packets, .. } => lost += u64::from(packets),
                    _ => {}
                }
            }
            let summary = if lost > 0 {
                format!("got {got}, {} unrecoverable", plural(lost, "packet"))
            } else {
                format!("got {got}")
            };
            outcome.insert(format!("r{number}"), json!(summary));
            delivered += got;
            unrecoverable += lost;
        }
        outcome.insert("measures".into(), json!({"delivered": delivered, "unrecoverable": unrecoverable}));
        outcome
    }

    /// Counts each repair once. The tally has one message for each node to which a packet is multicast.
    fn message_outcome(&self, tally: &Tally) -> Map<String, Value> {
        let copies = tally.by_name().get("RDATA").map_or(0, |rdata| rdata.count);
        let others = u64::from(self.sources + self.receivers - 1);
        facts([("repairs", json!(copies.div_ceil(others.max(1))))])
    }

    fn small() -> Self {
        Roles {
            receivers: 2,
            messages: 2,
            begins: Micros(0),
            window: 2,
            back_off: Micros(1),
            ..Roles::default()
        }
    }

    fn bounds(&self) -> Bounds {
        Bounds { max_states: Some(100_000), ..Bounds::default() }
    }
}

/// Returns whether this simulation's seed is one of the 2% for which every retransmission (RDATA) is dropped.
fn drops_all_repairs(sim: &Sim<Node>) -> bool {
    Random::new(sim.seed(), Purpose::Workload).below(50) == 0
}

/// Returns whether `receiver` has delivered, or reported as lost, every packet that it knows of.
fn has_no_gaps(receiver: &Receiver) -> bool {
    receiver.sessions().values().all(|session| session.window.is_complete())
}

/// Returns the last packet that `source` has sent, if there is one.
fn newest_packet(sim: &Sim<Node>, source: NodeId) -> Option<Sqn> {
    sim.outputs().iter().rev().find_map(|record| match record.output {
        Output::Published { sqn, .. } if record.node == source => Some(sqn),
        _ => None,
    })
}

/// Returns whether `receiver` has delivered, or reported as lost, every packet of `source` up to `newest`.
fn has_processed(receiver: &Receiver, source: NodeId, newest: Option<Sqn>) -> bool {
    let Some(session) = receiver.sessions().get(&Roles::tsi(source)) else { return false };
    let is_past_newest = newest.is_none_or(|newest| session.window.next().ahead_of(newest) > 0);
    session.window.is_complete() && is_past_newest
}

/// Returns how often `receiver` has reported the end of a session since its last restart.
fn reported_ends(sim: &Sim<Node>, receiver: NodeId) -> usize {
    let first_output = sim.first_output_index(receiver).unwrap_or_default();
    sim.outputs()[first_output..]
        .iter()
        .filter(|record| record.node == receiver && matches!(record.output, Output::Ended { .. }))
        .count()
}

/// What a source has published.
#[derive(Clone, Copy, Default)]
struct Publications {
    messages: u32,
    /// The packet in which its last message begins.
    last: Option<Sqn>,
}

impl Publications {
    fn add(&mut self, output: &Output) {
        if let Output::Published { sqn, messages } = output
            && *messages > 0
        {
            self.last = Some(*sqn);
            self.messages += messages;
        }
    }
}

/// What a receiver has reported of one session.
#[derive(Clone, Default)]
struct Reception {
    /// The highest number of a delivered message.
    highest_number: Option<u32>,
    /// The first packet that it expected, each time it joined.
    joined_at: Vec<Sqn>,
    lost_packets: u64,
}

impl Reception {
    fn add(sessions: &mut BTreeMap<Tsi, Reception>, output: &Output) {
        match output {
            Output::Delivered { tsi, message } => {
                let reception = sessions.entry(*tsi).or_default();
                reception.highest_number = reception.highest_number.max(Work::number(message));
            }
            Output::Joined { tsi, next } => sessions.entry(*tsi).or_default().joined_at.push(*next),
            Output::Lost { tsi, packets } => {
                sessions.entry(*tsi).or_default().lost_packets += u64::from(*packets)
            }
            _ => {}
        }
    }

    fn describe(&self) -> String {
        let delivered = match self.highest_number {
            Some(number) => format!("none after message {number}"),
            None => "none".to_owned(),
        };
        format!("has delivered {delivered} and reported {} as lost", plural(self.lost_packets, "packet"))
    }
}

/// Returns whether `receiver` has delivered the source's last message, or joined too late for it. `last` is
/// the packet in which that message begins.
fn has_last_message(
    progress: &Progress<'_, Node>,
    receiver: NodeId,
    source: NodeId,
    last: Option<Sqn>,
    messages: u32,
) -> bool {
    let sessions = progress.fold_since_start(receiver, Reception::add);
    let Some(reception) = sessions.get(&Roles::tsi(source)) else { return false };
    let has_joined_after = |next: &Sqn| last.is_none_or(|last| next.ahead_of(last) > 0);
    reception.highest_number.is_some_and(|number| number + 1 == messages)
        || reception.joined_at.iter().any(has_joined_after)
}

/// Returns whether `fault` makes a node's timers fire earlier or later than they should in true time.
fn distorts_timeouts(fault: &Fault) -> bool {
    use Fault::*;
    match fault {
        Clock { .. } | Pause { .. } => true,
        Partition { .. } | OneWay { .. } | Isolate { .. } => false,
        Deaf { .. } | Mute { .. } | Loss { .. } | Filter { .. } | Slow { .. } | Bandwidth { .. } => false,
        Crash { .. } | CrashAmid { .. } | DiskFull { .. } | Replay { .. } => false,
    }
}
