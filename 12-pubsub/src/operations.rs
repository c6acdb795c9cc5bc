//! Writes an experiment's log of operations: one row for each sample and each subscriber that has its topic and a
//! compatible QoS. `discovery.rs` adds one for each start of a subscriber. Provided code.

use crate::cluster::{Contract, Roles};
use crate::contract::fits;
use crate::discovery::Discovery;
use crate::node::{Node, Output};
use crate::rules::SampleId;
use simnet::lab::operations::{Deliveries, Log, Logger, Status};
use simnet::{MonitorEvent, NodeId, Nodes};
use std::collections::{BTreeMap, BTreeSet};

/// The name of the latency of samples.
pub(crate) const LIVE: &str = "Published to Heard";
/// The name of the latency of the samples that were published before their subscriber had joined their stream. It
/// includes the wait for that subscriber's start and discovery.
const RETAINED: &str = "Retained to Heard";

const LOST_BEFORE_JOIN: &str = "samples were lost before a running subscriber had joined their stream, and count as \
                                `failed`; next: to publish only after the discovery, raise roles.begins";

/// The deliveries that the subscribers expect.
pub(crate) struct Operations {
    roles: Roles,
    /// The streams of each publisher that has published a sample, by subscriber.
    streams: BTreeMap<NodeId, BTreeMap<NodeId, Deliveries<SampleId>>>,
    /// The nodes that have started, and have not crashed since.
    running: BTreeSet<NodeId>,
    discovery: Discovery,
}

impl Operations {
    pub(crate) fn new(roles: &Roles) -> Self {
        Operations {
            roles: roles.clone(),
            streams: BTreeMap::new(),
            running: BTreeSet::new(),
            discovery: Discovery::default(),
        }
    }

    fn publish(&mut self, publisher: NodeId, sample: SampleId, log: &mut Log) {
        self.discovery.publish(publisher, sample);
        let kind = log.kind(LIVE);
        let is_standby = self.is_standby(publisher);
        let streams = self.streams.entry(publisher).or_insert_with(|| streams_of(&self.roles, publisher));
        for (&subscriber, stream) in streams {
            let row = log.start(kind, publisher, Some(subscriber));
            stream.expect(log, sample, row);
            // The subscriber may still get the sample later, from a history or after a change of owner.
            if is_standby || !self.running.contains(&subscriber) {
                log.set(row, Status::Skipped);
            }
        }
    }

    /// Returns whether a stronger publisher of the same exclusive topic is running.
    fn is_standby(&self, publisher: NodeId) -> bool {
        let roles = &self.roles;
        let mut rivals =
            roles.publishers().filter(|other| other.0 % roles.topics == publisher.0 % roles.topics);
        let strength = roles.offer(publisher.0).strength;
        roles.contract == Contract::Exclusive
            && rivals.any(|other| self.running.contains(&other) && roles.offer(other.0).strength > strength)
    }

    /// Records what `subscriber` reports about the `count` samples up to `number`.
    fn report(&mut self, subscriber: NodeId, output: &Output, log: &mut Log) {
        let (publisher, session, number, count, status) = match *output {
            Output::Heard { publisher, session, number, .. } => (publisher, session, number, 1, Status::Ok),
            Output::Missed { publisher, session, number, count } => {
                (publisher, session, number, count, Status::Failed)
            }
            Output::Shadowed { publisher, session, number, count } => {
                (publisher, session, number, count, Status::Skipped)
            }
            Output::Joined { publisher, session, number } => (publisher, session, number, 0, Status::Skipped),
            _ => return,
        };
        let Some(streams) = self.streams.get_mut(&publisher) else { return };
        let Some(stream) = streams.get_mut(&subscriber) else { return };

        if status == Status::Ok
            && self.discovery.precedes_join(subscriber, publisher, (session, number))
            && let Some(row) = stream.row((session, number))
            && log.status(row) != Status::Ok
        {
            let kind = log.kind(RETAINED);
            log.set_kind(row, kind);
        }
        let first = number.saturating_add(1).saturating_sub(count);
        stream.report(log, (session, first)..=(session, number), status);
        // A subscriber reports every sample since it has joined. It was already running when any earlier one that is
        // still pending was published, so that one is lost.
        if stream.end_pending(log, ..(session, first), Status::Failed) > 0 {
            log.note(LOST_BEFORE_JOIN);
        }
    }

    fn crash(&mut self, node: NodeId, log: &mut Log) {
        self.running.remove(&node);
        self.discovery.crash(node, log);
        for stream in self.streams.values_mut().filter_map(|streams| streams.get_mut(&node)) {
            stream.crash(log);
        }
        // A subscriber cannot notice that the last samples of a crashed publisher are missing. They have failed, unless
        // they still arrive.
        for stream in self.streams.get_mut(&node).into_iter().flat_map(BTreeMap::values_mut) {
            stream.end_pending(log, .., Status::Failed);
        }
    }
}

/// Returns an empty stream for each subscriber that `publisher` serves.
fn streams_of(roles: &Roles, publisher: NodeId) -> BTreeMap<NodeId, Deliveries<SampleId>> {
    let mut streams = BTreeMap::new();
    for (index, subscriber) in (0..).zip(roles.subscribers()) {
        if roles.topic(index) == roles.topic(publisher.0)
            && fits(&roles.offer(publisher.0), &roles.request(index)).is_ok()
        {
            streams.insert(subscriber, Deliveries::default());
        }
    }
    streams
}

impl Logger<Node> for Operations {
    fn record(&mut self, event: &MonitorEvent<'_, Node>, nodes: &dyn Nodes<Node>, log: &mut Log) {
        match *event {
            MonitorEvent::Output { node, output: Output::Began } => {
                self.running.insert(node);
                self.discovery.start(node, &self.roles, log);
            }
            MonitorEvent::Output { node, output: &Output::Refused { publisher, .. } } => {
                self.discovery.refuse(node, publisher)
            }
            MonitorEvent::Handled { node } => {
                if let Some(process) = nodes.process(node) {
                    self.discovery.observe(node, process, log);
                }
            }
            MonitorEvent::Output { node, output: &Output::Published { session, number } } => {
                self.publish(node, (session, number), log)
            }
            MonitorEvent::Output { node, output } => self.report(node, output, log),
            MonitorEvent::Crashed { node } => self.crash(node, log),
            _ => {}
        }
    }
}
