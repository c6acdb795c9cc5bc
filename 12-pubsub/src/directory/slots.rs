//! The directory on lab 05's Kademlia. Given whole.
//!
//! There a key has one value, and here a topic has several records. So a topic has several keys, its **slots**: `humidity#0`, `humidity#1`, … A node
//! reads its slot before each write, and moves on to the next one when another node's record is there. A search reads all slots.

use super::{Answer, Ctx, Layout, Message, Record, Timer};
use kademlia::message::Timer as Alarm;
use kademlia::{Address, Id, Peer, Settings, Value};
use simnet::storage::Contents;
use simnet::trace::Name;
use simnet::{Effect, NodeId, Process};
use std::collections::BTreeMap;
use std::time::Duration;

/// How many nodes keep a record, and through how many the others join.
const COPIES: usize = 3;

/// The purpose of a request to the node's own peer.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Why {
    /// To see whether the slot is free for this record, after so many taken ones.
    Claim(Record, u32),
    /// To write a record of this topic.
    Write(Name),
    /// To read one slot of this topic.
    Read(Name),
}

/// A member of the hash table, or a client of it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Slots {
    peer: kademlia::Node,
    /// How many slots a topic has.
    slots: u32,
    /// The slot of this node's record.
    slot: u32,
    requests: u64,
    waiting: BTreeMap<Id, Why>,
    /// The searches under way: how many slots are not read yet, and the records of the others.
    searches: BTreeMap<Name, (u32, BTreeMap<NodeId, Record>)>,
}

fn key(topic: &str, slot: u32) -> Id {
    Id::of(format!("{topic}#{slot}"))
}

impl Slots {
    pub(super) fn new(me: NodeId, layout: &Layout) -> Self {
        let (lease, patience) = (layout.pace.lease, layout.patience());
        let settings =
            Settings { k: COPIES, patience, refresh: 3 * lease, lifetime: lease, ..Settings::default() };
        let seeds = layout.members.iter().take(COPIES).filter(|seed| **seed != me);
        let seeds = seeds.copied().map(Address::Node).collect();
        let peer = match layout.name(me) {
            Some(name) => Peer::new(Id::of(name), seeds, settings),
            None => Peer::client(seeds, settings),
        };
        let slots = layout.records.max(1);
        let (waiting, searches) = (BTreeMap::new(), BTreeMap::new());
        Slots { peer: kademlia::Node::Peer(peer), slots, slot: me.0 % slots, requests: 0, waiting, searches }
    }

    pub(super) fn put(&mut self, record: Record, ctx: &mut Ctx<'_>) {
        // Two claims at a time would both move on from a slot that is taken, and skip the next one.
        match self.waiting.values_mut().find(|why| matches!(why, Why::Claim(..))) {
            Some(Why::Claim(earlier, _)) => *earlier = record,
            _ => self.request(key(&record.topic, self.slot), None, Why::Claim(record, 0), ctx),
        }
    }

    pub(super) fn find(&mut self, topic: &Name, ctx: &mut Ctx<'_>) {
        if self.searches.contains_key(topic) {
            return;
        }
        self.searches.insert(topic.clone(), (self.slots, BTreeMap::new()));
        for slot in 0..self.slots {
            self.request(key(topic, slot), None, Why::Read(topic.clone()), ctx);
        }
    }

    /// Asks the peer to write a value, or without one to read. The peer answers each request, also when no other node does.
    fn request(&mut self, key: Id, value: Option<Value>, why: Why, ctx: &mut Ctx<'_>) {
        self.requests += 1;
        let rpc = Id::of(self.requests.to_be_bytes());
        self.waiting.insert(rpc, why);
        let request = match value {
            Some(value) => kademlia::Message::Put { rpc, key, value },
            None => kademlia::Message::Get { rpc, key },
        };
        self.react(ctx, |peer, ctx| peer.receive(ctx.me(), request, ctx));
    }

    /// Lets the peer react. It gets no disk, since a record ends with its lease.
    pub(super) fn react(
        &mut self,
        ctx: &mut Ctx<'_>,
        react: impl FnOnce(&mut kademlia::Node, &mut kademlia::node::Ctx<'_>),
    ) {
        for effect in ctx.host(&mut Contents::default(), |ctx| react(&mut self.peer, ctx)) {
            self.carry_out(effect, ctx);
        }
    }

    fn carry_out(
        &mut self,
        effect: Effect<kademlia::Message, Alarm, kademlia::message::Output>,
        ctx: &mut Ctx<'_>,
    ) {
        match effect {
            Effect::Send { message: kademlia::Message::Done { rpc, value, copies, .. }, .. } => {
                self.done(rpc, value.and_then(|value| Record::read(&value.to_string())), copies, ctx);
            }
            Effect::Send { to, message } => ctx.send(to, Message::Kademlia(Box::new(message))),
            // The peer would renew a value for as long as it runs. Here only the role renews its record.
            Effect::SetTimer { timer: Alarm::Publish(_), .. } => {}
            Effect::SetTimer { timer, after_us } => {
                ctx.set_timer(Timer::Kademlia(timer), Duration::from_micros(after_us));
            }
            Effect::CancelTimer(timer) => ctx.cancel_timer(Timer::Kademlia(timer)),
            Effect::Note(note) => ctx.note(note),
            Effect::Write(_) | Effect::Sync | Effect::Output(_) => {}
        }
    }

    /// The peer has read the record `there`, or has written so many `copies`.
    fn done(&mut self, rpc: Id, there: Option<Record>, copies: u32, ctx: &mut Ctx<'_>) {
        match self.waiting.remove(&rpc) {
            Some(Why::Claim(record, taken)) => {
                if there.is_none_or(|there| there.node == record.node) {
                    let (key, value) = (key(&record.topic, self.slot), Value::Text(record.text()));
                    return self.request(key, Some(value), Why::Write(record.topic), ctx);
                }
                self.slot = (self.slot + 1) % self.slots;
                if taken + 1 < self.slots {
                    self.request(key(&record.topic, self.slot), None, Why::Claim(record, taken + 1), ctx);
                }
            }
            Some(Why::Write(topic)) if copies > 0 => ctx.output(Answer::Stored(topic)),
            Some(Why::Read(topic)) => {
                let Some((unread, mut records)) = self.searches.remove(&topic) else { return };
                // A node that has moved on may have an earlier record in another slot.
                let is_later =
                    |new: &Record| records.get(&new.node).is_none_or(|old| old.session < new.session);
                if let Some(record) = there.filter(is_later) {
                    records.insert(record.node, record);
                }
                if unread > 1 {
                    self.searches.insert(topic, (unread - 1, records));
                } else {
                    ctx.output(Answer::Found(topic, records.into_values().collect()));
                }
            }
            Some(Why::Write(_)) | None => {}
        }
    }
}
