//! Follows how each subscriber of an experiment finds its publishers, for the log of operations. Provided code.
//!
//! A subscriber **knows** a publisher once the directory has listed it, or once its broker has named it. It has
//! **joined** that publisher's stream once the reply to its subscription has arrived.

use crate::cluster::Roles;
use crate::node::{Node, Role};
use crate::rules::SampleId;
use simnet::NodeId;
use simnet::lab::operations::{Log, RowId, Status};
use std::collections::{BTreeMap, BTreeSet};

/// The name of the latency from a subscriber's start until it knows all running publishers of its topic.
const DISCOVERY: &str = "discovery";

/// What the running subscribers have discovered.
#[derive(Default)]
pub(crate) struct Discovery {
    subscribers: BTreeMap<NodeId, Search>,
    /// The nodes that have crashed, and have not started again.
    down: BTreeSet<NodeId>,
    /// The latest sample of each publisher.
    latest: BTreeMap<NodeId, SampleId>,
}

/// The progress of one subscriber since its start.
struct Search {
    row: RowId,
    /// The publishers of its topic.
    publishers: Vec<NodeId>,
    known: BTreeSet<NodeId>,
    /// For each stream that it has joined, the last sample that had been published by then.
    joined_after: BTreeMap<NodeId, Option<SampleId>>,
}

impl Discovery {
    /// Records the start of `node`. A subscriber gets a row, unless its topic has no publisher.
    pub(crate) fn start(&mut self, node: NodeId, roles: &Roles, log: &mut Log) {
        self.down.remove(&node);
        let Some((index, _)) = (0..).zip(roles.subscribers()).find(|(_, other)| *other == node) else {
            return;
        };
        let topic = roles.topic(index);
        let publishers: Vec<NodeId> =
            roles.publishers().filter(|other| roles.topic(other.0) == topic).collect();
        if !publishers.is_empty() {
            let kind = log.secondary_kind(DISCOVERY);
            let row = log.start(kind, node, Some(node));
            let search = Search { row, publishers, known: BTreeSet::new(), joined_after: BTreeMap::new() };
            self.subscribers.insert(node, search);
        }
    }

    pub(crate) fn crash(&mut self, node: NodeId, log: &mut Log) {
        self.down.insert(node);
        if let Some(search) = self.subscribers.remove(&node) {
            log.end(search.row, Status::Failed);
        }
    }

    pub(crate) fn publish(&mut self, publisher: NodeId, sample: SampleId) {
        self.latest.insert(publisher, sample);
    }

    /// Records that `node` has learned of the incompatible QoS of `publisher`, which is all that a broker says about it.
    pub(crate) fn refuse(&mut self, node: NodeId, publisher: NodeId) {
        if let Some(search) = self.subscribers.get_mut(&node) {
            search.known.insert(publisher);
        }
    }

    /// Records what `node` knows after it has handled an event.
    pub(crate) fn observe(&mut self, node: NodeId, process: &Node, log: &mut Log) {
        let Role::Subscriber(subscriber) = process.role() else { return };
        let Some(search) = self.subscribers.get_mut(&node) else { return };
        let streams = &subscriber.reader().publishers;
        if search.joined_after.len() < search.publishers.len() {
            for publisher in streams.keys() {
                search.joined_after.entry(*publisher).or_insert(self.latest.get(publisher).copied());
            }
        }

        if log.status(search.row) != Status::Pending {
            return;
        }
        search.known.extend(streams.keys());
        search.known.extend(process.directory().found.get(&subscriber.topic).into_iter().flatten());
        let mut running = search.publishers.iter().filter(|publisher| !self.down.contains(publisher));
        if !search.known.is_empty() && running.all(|publisher| search.known.contains(publisher)) {
            log.set(search.row, Status::Ok);
        }
    }

    /// Returns whether `sample` was published before `subscriber` had joined the stream of `publisher`.
    pub(crate) fn precedes_join(&self, subscriber: NodeId, publisher: NodeId, sample: SampleId) -> bool {
        let joined_after =
            self.subscribers.get(&subscriber).and_then(|search| search.joined_after.get(&publisher));
        joined_after.is_none_or(|last| Some(sample) <= *last)
    }
}
