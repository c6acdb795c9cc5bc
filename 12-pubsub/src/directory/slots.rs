//! The directory on lab 05's Kademlia. Provided code.
//!
//! Kademlia stores one value per key, but a topic has several records. Each topic therefore has several keys,
//! its **slots**: `humidity#0`, `humidity#1`, … A node reads its slot before each write, and moves to the
//! next one if it holds another node's record (linear probing). A search reads all slots.

use super::{Answer, Ctx, Layout, Message, Record, Timer};
use kademlia::message::Timer as PeerTimer;
use kademlia::{Address, Id, Peer, Settings, Value};
use simnet::storage::Contents;
use simnet::trace::Name;
use simnet::{Effect, NodeId, Process};
use std::collections::BTreeMap;
use std::time::Duration;

/// The number of replicas of each record, which is also the number of bootstrap nodes.
const COPIES: usize = 3;

/// The purpose of a request to the Kademlia peer that runs on this node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Purpose {
    /// Check whether a slot (one of the topic's Kademlia keys) is free for this record. The number counts the
    /// occupied slots probed so far.
    Claim(Record, u32),
    /// Write a record of this topic.
    Write(Name),
    /// Read one slot (one of the Kademlia keys) of this topic.
    Read(Name),
}

/// A member or a client of the Kademlia network.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Slots {
    peer: kademlia::Node,
    /// The number of slots per topic. Each slot is a Kademlia key that holds one record.
    slots: u32,
    /// The index of the slot in which this node stores its own record.
    slot: u32,
    requests: u64,
    waiting: BTreeMap<Id, Purpose>,
    /// The searches in progress, by topic: the number of unread slots, and the records read so far.
    searches: BTreeMap<Name, (u32, BTreeMap<NodeId, Record>)>,
}

fn key(topic: &str, slot: u32) -> Id {
    Id::of(format!("{topic}#{slot}"))
}

impl Slots {
    pub(super) fn new(me: NodeId, layout: &Layout) -> Self {
        let lease = layout.pace.lease;
        let patience = layout.request_timeout();
        let settings =
            Settings { k: COPIES, patience, refresh: 3 * lease, lifetime: lease, ..Settings::default() };
        let seeds = layout.members.iter().take(COPIES).filter(|seed| **seed != me);
        let seeds = seeds.copied().map(Address::Node).collect();
        let peer = match layout.name(me) {
            Some(name) => Peer::new(Id::of(name), seeds, settings),
            None => Peer::client(seeds, settings),
        };
        let slots = layout.records.max(1);
        let waiting = BTreeMap::new();
        let searches = BTreeMap::new();
        Slots { peer: kademlia::Node::Peer(peer), slots, slot: me.0 % slots, requests: 0, waiting, searches }
    }

    pub(super) fn put(&mut self, record: Record, ctx: &mut Ctx<'_>) {
        // Run only one check for a free slot at a time. Two checks that both found the slot occupied would
        // each advance `self.slot`, and so skip a slot.
        match self.waiting.values_mut().find(|purpose| matches!(purpose, Purpose::Claim(..))) {
            Some(Purpose::Claim(earlier, _)) => *earlier = record,
            _ => self.request(key(&record.topic, self.slot), None, Purpose::Claim(record, 0), ctx),
        }
    }

    pub(super) fn find(&mut self, topic: &Name, ctx: &mut Ctx<'_>) {
        if self.searches.contains_key(topic) {
            return;
        }
        self.searches.insert(topic.clone(), (self.slots, BTreeMap::new()));
        for slot in 0..self.slots {
            self.request(key(topic, slot), None, Purpose::Read(topic.clone()), ctx);
        }
    }

    /// Asks the local peer to write `value`, or to read if it is `None`. The peer always replies, even if no
    /// other node does.
    fn request(&mut self, key: Id, value: Option<Value>, purpose: Purpose, ctx: &mut Ctx<'_>) {
        self.requests += 1;
        let rpc = Id::of(self.requests.to_be_bytes());
        self.waiting.insert(rpc, purpose);
        let request = match value {
            Some(value) => kademlia::Message::Put { rpc, key, value },
            None => kademlia::Message::Get { rpc, key },
        };
        self.react(ctx, |peer, ctx| peer.receive(ctx.me(), request, ctx));
    }

    /// Runs a handler of the local Kademlia peer. It gets no stable storage, because records expire with
    /// their lease.
    pub(super) fn react(
        &mut self,
        ctx: &mut Ctx<'_>,
        react: impl FnOnce(&mut kademlia::Node, &mut kademlia::node::Ctx<'_>),
    ) {
        for effect in ctx.host(&mut Contents::default(), |ctx| react(&mut self.peer, ctx)) {
            self.apply_effect(effect, ctx);
        }
    }

    fn apply_effect(
        &mut self,
        effect: Effect<kademlia::Message, PeerTimer, kademlia::message::Output>,
        ctx: &mut Ctx<'_>,
    ) {
        match effect {
            Effect::Send { message: kademlia::Message::Done { rpc, value, copies, .. }, .. } => {
                self.done(rpc, value.and_then(|value| Record::read(&value.to_string())), copies, ctx);
            }
            Effect::Send { to, message } => ctx.send(to, Message::Kademlia(Box::new(message))),
            // Disable Kademlia's periodic republishing, so that a record expires unless its publisher or
            // broker renews it.
            Effect::SetTimer { timer: PeerTimer::Publish(_), .. } => {}
            Effect::SetTimer { timer, after_us } => {
                ctx.set_timer(Timer::Kademlia(timer), Duration::from_micros(after_us));
            }
            Effect::CancelTimer(timer) => ctx.cancel_timer(Timer::Kademlia(timer)),
            Effect::Note(note) => ctx.note(note),
            Effect::Write(_) | Effect::Sync | Effect::Output(_) => {}
        }
    }

    /// Handles a completed request: a read that returned `stored`, or a write that reached `copies` replicas.
    fn done(&mut self, rpc: Id, stored: Option<Record>, copies: u32, ctx: &mut Ctx<'_>) {
        match self.waiting.remove(&rpc) {
            Some(Purpose::Claim(record, taken)) => self.continue_claim(record, taken, stored, ctx),
            Some(Purpose::Write(topic)) if copies > 0 => ctx.output(Answer::Stored(topic)),
            Some(Purpose::Read(topic)) => self.continue_search(topic, stored, ctx),
            Some(Purpose::Write(_)) | None => {}
        }
    }

    /// Writes `record` to the current slot, or probes the next slot if `stored` is another node's record.
    /// `taken` counts the occupied slots before the current one.
    fn continue_claim(&mut self, record: Record, taken: u32, stored: Option<Record>, ctx: &mut Ctx<'_>) {
        if stored.is_none_or(|stored| stored.node == record.node) {
            let key = key(&record.topic, self.slot);
            let value = Value::Text(record.text());
            self.request(key, Some(value), Purpose::Write(record.topic), ctx);
            return;
        }

        self.slot = (self.slot + 1) % self.slots;
        if taken + 1 < self.slots {
            self.request(key(&record.topic, self.slot), None, Purpose::Claim(record, taken + 1), ctx);
        }
    }

    /// Adds the contents of one slot to the search for `topic`, and reports the result after the last slot.
    fn continue_search(&mut self, topic: Name, stored: Option<Record>, ctx: &mut Ctx<'_>) {
        let Some((unread, mut records)) = self.searches.remove(&topic) else { return };
        // A node that has changed its slot may have left an older record in another one.
        if let Some(record) = stored
            && records.get(&record.node).is_none_or(|old| old.session < record.session)
        {
            records.insert(record.node, record);
        }

        if unread > 1 {
            self.searches.insert(topic, (unread - 1, records));
        } else {
            ctx.output(Answer::Found(topic, records.into_values().collect()));
        }
    }
}
