//! The directory on part A's Chord ring: a topic's records lie under the topic's id. Given whole.
//!
//! The nodes `d1`, `d2`, … are the ring. All other nodes are its clients, and know its founders only.

use super::{Answer, Ctx, Layout, Message, Record, Timer};
use crate::chord::{self, Contact, Id, Item, Output, Settings};
use simnet::trace::Name;
use simnet::{NodeId, Time};
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Duration;

/// How many successors a node knows, and how many nodes keep a record.
pub const SUCCESSORS: usize = 3;
/// How many nodes the ring begins with: Zave's proof needs one more than a list has entries.
pub const FOUNDERS: usize = SUCCESSORS + 1;

/// A node's address on Mininet, where the first node's host is 10.0.0.1. Ids follow from it in every world, so all worlds have the same ring.
pub fn address(node: NodeId) -> SocketAddrV4 {
    SocketAddrV4::new(Ipv4Addr::from_bits(Ipv4Addr::new(10, 0, 0, 1).to_bits() + node.0), 5555)
}

/// A node's place on the ring: the id of `d1:10.0.0.6:5555`.
pub fn id(name: &str, node: NodeId) -> Id {
    Id::of(&format!("{name}:{}", address(node)))
}

/// A member of the ring, or a client of it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Ring {
    /// The protocol.
    pub node: chord::Node,
    /// The topics that this node has asked for, by their keys.
    topics: BTreeMap<Id, Name>,
    /// The protocol's outputs in the event at hand, for the rules to judge.
    pub(crate) told: Vec<Output>,
    /// The node's clock at the protocol's last event, for the rules to judge.
    pub(crate) now: Time,
}

impl Ring {
    pub(super) fn new(me: NodeId, layout: &Layout) -> Self {
        let settings =
            Settings { successors: SUCCESSORS, period: layout.pace.lease / 3, patience: layout.patience() };
        let contact = |node: &NodeId| {
            let id = layout.name(*node).map_or_else(Id::default, |name| id(&name, *node));
            Contact { id, node: *node, life: 0 }
        };
        let founders = layout.members.iter().take(FOUNDERS).map(contact).collect();
        let node = match layout.members.contains(&me) {
            true => chord::Node::new(contact(&me), founders, settings),
            false => chord::Node::client(contact(&me), founders, settings),
        };
        Ring { node, topics: BTreeMap::new(), told: Vec::new(), now: Time::ZERO }
    }

    pub(super) fn put(&mut self, record: &Record, ctx: &mut Ctx<'_>) {
        let item = Item {
            key: self.key(&record.topic),
            name: record.node.to_string(),
            version: record.session,
            value: record.text(),
            lives: Duration::from_millis(record.lease_ms.into()),
        };
        self.react(ctx, |node, ctx| node.put(item, ctx));
    }

    pub(super) fn find(&mut self, topic: &Name, ctx: &mut Ctx<'_>) {
        let key = self.key(topic);
        // A second search would wait for the same dead nodes.
        if !self.node.is_finding(key) {
            self.react(ctx, |node, ctx| node.find(key, ctx));
        }
    }

    fn key(&mut self, topic: &Name) -> Id {
        let key = Id::of(topic);
        self.topics.insert(key, topic.clone());
        key
    }

    /// Lets the protocol react, and turns its outputs into answers.
    pub(super) fn react(
        &mut self,
        ctx: &mut Ctx<'_>,
        react: impl FnOnce(&mut chord::Node, &mut chord::node::Ctx<'_>),
    ) {
        self.now = ctx.steady();
        for output in ctx.part(Message::Chord, Timer::Chord, |ctx| react(&mut self.node, ctx)) {
            self.answer(&output).into_iter().for_each(|answer| ctx.output(answer));
            self.told.push(output);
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
