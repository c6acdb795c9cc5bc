//! The middleware's invariants. Provided code.
//!
//! The monitor keeps its own counts from the messages and outputs that it observes, so it does not rely on
//! the nodes' state.

use super::discovery::Expected;
use super::message::{Content, Registrant, Request, Response, Role};
use super::node::{Message, Node};
use super::topic::Topic;
use super::turn::Output;
use simnet::monitor::{Coverage, Monitor, MonitorEvent, Nodes, Violation};
use simnet::sim::TimedOutput;
use simnet::{NodeId, Time};
use std::collections::{BTreeMap, BTreeSet};

/// The invariant that publishers wait for the start barrier.
pub const EARLY: &str =
    "(F1) no publisher starts before all participants have registered and all subscriptions are confirmed";
/// The invariant of at-most-once FIFO delivery.
pub const ORDER: &str =
    "(F2) a subscriber receives each sample at most once, in its publisher's order for that topic";
/// The invariant of topic filtering.
pub const ASKED: &str = "(F3) a subscriber receives only the topics that it subscribed to";
/// The invariant that samples are neither invented nor corrupted.
pub const TRUE: &str = "(F4) every received sample was published, and is unchanged";
/// The invariant that the middleware itself loses nothing.
pub const ALL: &str = "(F5) if the network loses nothing, a subscriber receives every sample of its topics";
/// The invariant that losses are counted.
pub const COUNTED: &str = "(F6) a subscriber reports the exact numbers of received and missed samples";
/// The invariant of unique registrations.
pub const NAMES: &str = "(F7) no two participants have the same name or endpoint";
/// The liveness goal: once faults stop, the discovery service lets every participant exit.
pub const ENDED: &str = "(F8) once faults stop, every participant is released";

/// The coverage goals that the monitor reports.
pub mod coverage_goal {
    /// Reached when the network reorders samples.
    pub const OVERTAKEN: &str = "a sample arrives before an earlier one of its publisher and topic";
    /// Reached when the network duplicates a sample.
    pub const COPY: &str = "a duplicate sample arrives";
    /// Reached when the network loses a sample.
    pub const MISSED: &str = "a subscriber reports missed samples";
    /// Reached when a registration is retransmitted or duplicated.
    pub const REGISTERED_AGAIN: &str = "a duplicate registration arrives";
    /// Reached with the `Broker` strategy.
    pub const PASSED_ON: &str = "the broker forwards a sample";
}

/// A stream, identified by its publisher and topic.
type Source = (String, Topic);

/// The monitor that checks the invariants during one run.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Invariants {
    names: Vec<String>,
    expected: Expected,
    /// The latest registration request of each node, whether or not it was accepted.
    asked: BTreeMap<NodeId, Registrant>,
    registered: BTreeMap<NodeId, Role>,
    subscribed: BTreeSet<NodeId>,
    topics: BTreeMap<NodeId, Vec<Topic>>,
    /// The published values of each stream, by sequence number.
    published: BTreeMap<Source, Vec<String>>,
    /// The same for each incarnation of a publisher that has crashed. The next one starts at 0 again.
    before_crashes: Vec<(Source, Vec<String>)>,
    /// The lowest sequence number that each subscriber may receive next from each stream.
    next: BTreeMap<(NodeId, Source), u64>,
    received: BTreeMap<NodeId, u64>,
    arrived: BTreeMap<(NodeId, Source), BTreeSet<u64>>,
}

impl Invariants {
    /// Creates the monitor for a run whose nodes have these `names`, indexed by node ID.
    pub fn new(expected: Expected, names: Vec<String>) -> Self {
        Invariants {
            names,
            expected,
            asked: BTreeMap::new(),
            registered: BTreeMap::new(),
            subscribed: BTreeSet::new(),
            topics: BTreeMap::new(),
            published: BTreeMap::new(),
            before_crashes: Vec::new(),
            next: BTreeMap::new(),
            received: BTreeMap::new(),
            arrived: BTreeMap::new(),
        }
    }

    fn name(&self, node: NodeId) -> String {
        self.names.get(node.index()).cloned().unwrap_or_else(|| node.to_string())
    }

    /// When a publisher publishes a sample, checks that it has waited for all registrations and subscriptions
    /// (invariant F1), and that it numbers its samples consecutively (part of F2).
    fn published(&mut self, node: NodeId, topic: Topic, number: u64, value: &str) -> Result<(), Violation> {
        self.check_may_publish(node, topic)?;

        let name = self.name(node);
        let values = self.published.entry((name.clone(), topic)).or_default();
        if values.len() as u64 != number {
            let expected = format!("sample {} of {topic}", values.len());
            let got = format!("{name} publishes sample {number}");
            return Err(Violation::new(ORDER, expected, got));
        }
        values.push(value.to_string());
        Ok(())
    }

    /// Checks that all participants have registered, and that all receivers have confirmed their subscriptions.
    fn check_may_publish(&self, node: NodeId, topic: Topic) -> Result<(), Violation> {
        let roles = [Role::Publisher, Role::Subscriber, Role::Broker];
        let have_all_registered =
            roles.into_iter().all(|role| self.count_registered(role) == self.expected.of(role));
        let receivers = self.expected.of(Role::Subscriber) + self.expected.of(Role::Broker);
        let subscribed = self.subscribed.len() as u32;
        if have_all_registered && subscribed >= receivers {
            return Ok(());
        }

        let name = self.name(node);
        let counts = roles
            .map(|role| format!("{} of {} {role}s", self.count_registered(role), self.expected.of(role)))
            .join(", ");
        let got = format!(
            "{name} publishes {topic}; registered: {counts}; subscribed: {subscribed} of {receivers}"
        );
        Err(Violation::new(EARLY, "all participants registered and all subscriptions confirmed", got))
    }

    fn count_registered(&self, role: Role) -> u32 {
        self.registered.values().filter(|other| **other == role).count() as u32
    }

    /// When a subscriber receives a sample, checks that it is in order and no duplicate (invariant F2), of a
    /// subscribed topic (F3), and unchanged since it was published (F4).
    fn received(&mut self, node: NodeId, source: Source, number: u64, value: &str) -> Result<(), Violation> {
        let name = self.name(node);
        let (publisher, topic) = source.clone();
        // Format this lazily, because it is needed only for a violation.
        let got =
            || format!("{name} receives sample {number} of {topic} from {publisher}, with value {value}");
        let wanted = self.topics.get(&node).map(Vec::as_slice).unwrap_or_default();
        if !wanted.contains(&topic) {
            return Err(Violation::new(ASKED, format!("one of the topics {wanted:?}"), got()));
        }

        let earlier = self.before_crashes.iter().filter(|(of, _)| *of == source).map(|(_, values)| values);
        let index = usize::try_from(number).unwrap_or(usize::MAX);
        let mut candidates =
            self.published.get(&source).into_iter().chain(earlier).filter_map(|values| values.get(index));
        let Some(known) = candidates.next() else {
            let expected = format!("no sample {number}, since it was never published");
            return Err(Violation::new(TRUE, expected, got()));
        };
        if known != value && candidates.all(|other| other != value) {
            return Err(Violation::new(TRUE, format!("the published value {known}"), got()));
        }

        let next = self.next.entry((node, source)).or_default();
        if number < *next {
            return Err(Violation::new(ORDER, format!("sample {next}, or a later one"), got()));
        }
        *next = number + 1;
        *self.received.entry(node).or_default() += 1;
        Ok(())
    }

    /// Checks invariant F6: the numbers of received and missed samples that a subscriber reports are exact.
    fn heard(
        &self,
        node: NodeId,
        received: u64,
        missed: u64,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        if missed > 0 {
            coverage.reach(coverage_goal::MISSED);
        }
        let wanted = self.topics.get(&node).map(Vec::as_slice).unwrap_or_default();
        let mut lengths: BTreeMap<&Source, usize> = BTreeMap::new();
        let earlier = self.before_crashes.iter().map(|(source, values)| (source, values));
        for (source, values) in
            self.published.iter().chain(earlier).filter(|((_, topic), _)| wanted.contains(topic))
        {
            let length = lengths.entry(source).or_default();
            *length = values.len().max(*length);
        }
        let all = lengths.values().sum::<usize>() as u64;
        let delivered = self.received.get(&node).copied().unwrap_or(0);
        if received != delivered || received + missed != all {
            let expected = format!(
                "{delivered} received and {} missed, of {all} published on its topics",
                all.saturating_sub(delivered)
            );
            let got = format!("{} reports {received} received and {missed} missed", self.name(node));
            return Err(Violation::new(COUNTED, expected, got));
        }
        Ok(())
    }

    /// Checks invariant F7 (names and endpoints are unique) when the discovery service accepts a
    /// registration.
    fn accepted(&mut self, node: NodeId) -> Result<(), Violation> {
        let Some(new) = self.asked.get(&node) else { return Ok(()) };
        for (other, known) in &self.asked {
            if *other == node || !self.registered.contains_key(other) {
                continue;
            }
            let same_endpoint = known.endpoint.is_some() && known.endpoint == new.endpoint;
            if known.name == new.name || same_endpoint {
                let expected = format!("a name and an endpoint that differ from those of {known:?}");
                let got = format!("{} registers as {new:?}", self.name(node));
                return Err(Violation::new(NAMES, expected, got));
            }
        }
        self.registered.insert(node, new.role);
        Ok(())
    }

    /// Resets the counts of a crashed node, because it has no stable storage.
    fn crashed(&mut self, node: NodeId) {
        self.received.remove(&node);
        self.next.retain(|(subscriber, _), _| *subscriber != node);
        let name = self.name(node);
        for (source, values) in self.published.iter_mut().filter(|((publisher, _), _)| *publisher == name) {
            self.before_crashes.push((source.clone(), std::mem::take(values)));
        }
    }

    /// Records that a sample has reached the node `to`, and the coverage goals for reordering and duplication.
    fn arrives(&mut self, to: NodeId, source: Source, number: u64, coverage: &mut Coverage) {
        let arrived = self.arrived.entry((to, source)).or_default();
        // Samples are numbered from 0, so `number` samples precede this one.
        let lacks_earlier_sample = (arrived.len() as u64) < number;
        let is_duplicate = !arrived.insert(number);
        if is_duplicate {
            coverage.reach(coverage_goal::COPY);
        } else if lacks_earlier_sample {
            coverage.reach(coverage_goal::OVERTAKEN);
        }
    }
}

impl Monitor<Node> for Invariants {
    fn check(
        &mut self,
        _at: Time,
        event: &MonitorEvent<'_, Node>,
        _nodes: &dyn Nodes<Node>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        match event {
            MonitorEvent::Delivered { from, message: Message::Request(asked), .. } => match &asked.request {
                Request::Register(registrant) => {
                    let earlier_registration = self.asked.insert(*from, registrant.clone());
                    if earlier_registration.is_some() {
                        coverage.reach(coverage_goal::REGISTERED_AGAIN);
                    }
                }
                Request::Subscribed => {
                    self.subscribed.insert(*from);
                }
                _ => {}
            },
            MonitorEvent::Sent { to, message: Message::Response(answered), .. }
                if answered.response == Response::Registered =>
            {
                self.accepted(*to)?;
            }
            MonitorEvent::Delivered { from, to, message: Message::Publication(publication) } => {
                if let Content::Sample { number, .. } = &publication.content {
                    if self.registered.get(from) == Some(&Role::Broker) {
                        coverage.reach(coverage_goal::PASSED_ON);
                    }
                    let source = (publication.publisher.clone(), publication.topic);
                    self.arrives(*to, source, *number, coverage);
                }
            }
            MonitorEvent::Crashed { node } => self.crashed(*node),
            MonitorEvent::Output { node, output } => match output {
                Output::Topics(topics) => {
                    self.topics.insert(*node, topics.clone());
                }
                Output::Published { topic, number, value } => {
                    self.published(*node, *topic, *number, value)?
                }
                Output::Received { topic, publisher, number, value, .. } => {
                    self.received(*node, (publisher.clone(), *topic), *number, value)?;
                }
                Output::Heard { received, missed } => self.heard(*node, *received, *missed, coverage)?,
                Output::Entered(_) | Output::Released | Output::Refused(_) => {}
            },
            _ => {}
        }
        Ok(())
    }
}

/// Checks invariant F5 (the middleware itself loses no sample): returns a violation if a subscriber missed
/// one. Call this only for a run in which the network lost nothing.
pub fn missed(outputs: &[TimedOutput<Output>], names: &[String]) -> Option<Violation> {
    for timed in outputs {
        if let Output::Heard { received, missed } = timed.output
            && missed > 0
        {
            let name = &names[timed.node.index()];
            let got = format!("{name} received {received} samples and missed {missed}");
            return Some(Violation::new(ALL, "0 missed samples", got));
        }
    }
    None
}
