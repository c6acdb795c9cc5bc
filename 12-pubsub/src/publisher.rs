//! A publisher: it has the samples of one topic, and sends them to whoever has asked.

use crate::contract::{Offer, Policy};
use crate::directory::{Ask, Entry, Record};
use crate::log::Log;
use crate::message::{Epoch, Message};
use crate::multicast::Multicast;
use crate::node::{Ctx, Output, Timer};
use crate::source::Source;
use simnet::NodeId;
use simnet::trace::Name;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The work of a publisher.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Work {
    /// The topic.
    pub topic: Name,
    /// The contract.
    pub offer: Offer,
    /// How many samples it publishes.
    pub samples: u64,
    /// The time between two.
    pub every: Duration,
    /// The wait before the first period.
    pub begins: Duration,
    /// The nodes that get each sample, whatever they want: the group of a multicast.
    pub group: Vec<NodeId>,
}

/// A publisher.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Publisher {
    work: Work,
    lease: Duration,
    session: u64,
    source: Source,
    refused: BTreeSet<NodeId>,
    /// Its source, when samples go by multicast.
    pub multicast: Option<Multicast>,
    /// What it asks of the directory.
    pub asks: Vec<Ask>,
}

/// The record of the disk with the publisher's life.
const SESSION: &str = "session";

impl Publisher {
    /// A publisher with this work. Its readers ask again within a `lease`.
    pub fn new(work: Work, lease: Duration) -> Self {
        let (source, refused, asks) = (Source::new(lease), BTreeSet::new(), Vec::new());
        Publisher { work, lease, session: 0, source, refused, multicast: None, asks }
    }

    /// Begins a new life, whose samples are numbered anew from 1: the source gets an empty [`Log`] under this node's id.
    ///
    /// Readers tell lives apart by `session`. It is 1 in the first life and one higher in each later one, whenever the node crashes: the disk has it under
    /// `SESSION`.
    pub fn start(&mut self, ctx: &mut Ctx<'_>) {
        // solution: begin — Part B: begin a new life
        self.session = ctx.storage().read::<u64>(SESSION).unwrap_or(0) + 1;
        ctx.storage().write(SESSION, &self.session);
        ctx.storage().sync();
        let log = Log::new(self.work.topic.clone(), self.work.offer, self.session, 1);
        self.source.logs = BTreeMap::from([(ctx.me(), log)]);
        // solution: end
        ctx.output(Output::Began);
        if !self.work.group.is_empty() {
            self.multicast = Some(Multicast::source(self.work.group.clone(), self.session, ctx));
        }
        self.renew(ctx);
        ctx.set_timer(Timer::Publish, self.work.begins + self.work.every);
    }

    /// Puts the record into the directory, again and again.
    pub fn renew(&mut self, ctx: &mut Ctx<'_>) {
        self.asks.push(Ask::Put(Record {
            topic: self.work.topic.clone(),
            node: ctx.me(),
            session: self.session,
            lease_ms: self.work.offer.lease_ms,
            entry: Entry::Publisher(self.work.offer),
        }));
        self.source.forget(ctx.steady());
        ctx.set_timer(Timer::Renew, self.lease / 3);
    }

    /// Publishes the next sample.
    pub fn publish(&mut self, ctx: &mut Ctx<'_>) {
        let (me, session) = (ctx.me(), self.session);
        let number = self.source.logs.get(&me).map_or(1, Log::next);
        ctx.output(Output::Published { session, number });
        // A reading between 0 and 99.
        let value = ctx.random(100) as u32;
        if let Some(multicast) = &mut self.multicast {
            let sample = self.source.keep(me, number, value, Epoch::PUBLISHER);
            sample.iter().for_each(|sample| multicast.publish(sample, ctx));
        } else {
            self.source.pass_on(me, number, value, Epoch::PUBLISHER, ctx);
        }
        if number < self.work.samples {
            ctx.set_timer(Timer::Publish, self.work.every);
        }
    }

    /// A reader asks, or a broker has refused one.
    pub fn receive(&mut self, from: NodeId, message: Message, ctx: &mut Ctx<'_>) {
        match message {
            Message::Subscribe { wants, places } => {
                for (publisher, policy) in self.source.subscribe(from, wants, &places, Epoch::PUBLISHER, ctx)
                {
                    self.refuse(publisher, from, policy, ctx);
                }
            }
            Message::Refused { publisher, subscriber, policy } => {
                self.refuse(publisher, subscriber, policy, ctx);
            }
            message => ctx.note(format!("ignored {message:?}: a publisher only sends")),
        }
    }

    /// Reports once that a subscriber asks for more than this publisher offers.
    fn refuse(&mut self, publisher: NodeId, subscriber: NodeId, policy: Policy, ctx: &mut Ctx<'_>) {
        if self.refused.insert(subscriber) {
            ctx.output(Output::Refused { publisher, subscriber, policy });
        }
    }

    /// Whether all samples are published.
    pub fn has_ended(&self) -> bool {
        self.source.logs.values().all(|log| log.next() > self.work.samples)
    }
}
