//! The directory on part A's Chord ring. A topic's records are stored under the hash of its name. Provided
//! code.
//!
//! The nodes `d1`, `d2`, … form the ring. All other nodes are clients, which know only its initial members.

use super::{Answer, Ctx, Layout, Message, Record, Timer};
use crate::chord::{self, Contact, Id, Item, Output, Settings};
use simnet::trace::Name;
use simnet::{NodeId, Time};
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Duration;

/// L, the length of a successor list and the number of replicas of each record.
pub const SUCCESSORS: usize = 3;
/// The number of initial members. Zave's proof of Chord's correctness requires at least one more than the
/// length of a successor list.
pub const FOUNDERS: usize = SUCCESSORS + 1;

/// Returns a node's address on Mininet, where the first host is 10.0.0.1. Chord IDs are derived from it in
/// every world, so all worlds have the same ring.
pub fn address(node: NodeId) -> SocketAddrV4 {
    SocketAddrV4::new(Ipv4Addr::from_bits(Ipv4Addr::new(10, 0, 0, 1).to_bits() + node.0), 5555)
}

/// Returns a node's position on the ring: the hash of its name and address, such as `d1:10.0.0.6:5555`.
pub fn id(name: &str, node: NodeId) -> Id {
    Id::of(&format!("{name}:{}", address(node)))
}

/// A member of the ring, or a client of it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Ring {
    /// The Chord state machine.
    pub node: chord::Node,
    /// The topics that this node has used, by key, for translating results back.
    topics: BTreeMap<Id, Name>,
    /// Chord's outputs during the current event. Only the monitor reads them.
    pub(crate) outputs: Vec<Output>,
    /// The node's clock at Chord's last event. Only the monitor reads it.
    pub(crate) now: Time,
}

impl Ring {
    pub(super) fn new(me: NodeId, layout: &Layout) -> Self {
        let settings = Settings {
            successors: SUCCESSORS,
            period: layout.pace.lease / 3,
            patience: layout.request_timeout(),
        };
        let contact = |node: &NodeId| {
            let id = match layout.name(*node) {
                Some(name) => id(&name, *node),
                None => Id::default(),
            };
            Contact { id, node: *node, life: 0 }
        };
        let founders = layout.members.iter().take(FOUNDERS).map(contact).collect();
        let node = if layout.members.contains(&me) {
            chord::Node::new(contact(&me), founders, settings)
        } else {
            chord::Node::client(contact(&me), founders, settings)
        };
        Ring { node, topics: BTreeMap::new(), outputs: Vec::new(), now: Time::ZERO }
    }

    pub(super) fn put(&mut self, record: &Record, ctx: &mut Ctx<'_>) {
        let item = Item {
            key: self.register_topic(&record.topic),
            name: record.node.to_string(),
            version: record.session,
            value: record.text(),
            lives: Duration::from_millis(record.lease_ms.into()),
        };
        self.react(ctx, |node, ctx| node.put(item, ctx));
    }

    pub(super) fn find(&mut self, topic: &Name, ctx: &mut Ctx<'_>) {
        let key = self.register_topic(topic);
        // Do not start a second lookup of the same key, which would wait for the same dead nodes as the
        // first.
        if !self.node.is_finding(key) {
            self.react(ctx, |node, ctx| node.find(key, ctx));
        }
    }

    /// Returns the key of `topic`, and records it so that Chord's results can be translated back.
    fn register_topic(&mut self, topic: &Name) -> Id {
        let key = Id::of(topic);
        self.topics.insert(key, topic.clone());
        key
    }

    /// Runs a handler of the Chord node, and translates its outputs into directory replies.
    pub(super) fn react(
        &mut self,
        ctx: &mut Ctx<'_>,
        react: impl FnOnce(&mut chord::Node, &mut chord::node::Ctx<'_>),
    ) {
        self.now = ctx.steady();
        for output in ctx.part(Message::Chord, Timer::Chord, |ctx| react(&mut self.node, ctx)) {
            if let Some(answer) = self.answer(&output) {
                ctx.output(answer);
            }
            self.outputs.push(output);
        }
    }

    fn answer(&self, output: &Output) -> Option<Answer> {
        match output {
            Output::Stored { key, .. } => Some(Answer::Stored(self.topics.get(key)?.clone())),
            Output::Found { key, items, .. } => {
                let records = items.iter().filter_map(|item| Record::read(&item.value));
                Some(Answer::Found(self.topics.get(key)?.clone(), records.collect()))
            }
            Output::Joined | Output::Asked(_) => None,
        }
    }
}
