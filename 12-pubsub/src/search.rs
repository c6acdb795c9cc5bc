//! The publishers that a reader has found in the directory, and asks for their samples.

use crate::contract::{Offer, Ownership, Request};
use crate::directory::{Entry, Record};
use crate::message::{Message, Wants};
use crate::node::{Ctx, Timer};
use crate::reader::Reader;
use simnet::trace::Name;
use simnet::{NodeId, Time};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The publishers that are known.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Search {
    asked: BTreeMap<NodeId, Asked>,
    /// Exclusive publishers that were not asked yet.
    waiting: Vec<(NodeId, Asked)>,
    /// When the last of them was asked.
    turn: Option<Time>,
    /// The time between two questions for the same missing samples.
    pause: Duration,
}

/// A publisher that was asked.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Asked {
    topic: Name,
    request: Request,
    strength: u32,
    at: Time,
}

impl Search {
    /// A search that has found nobody. It asks for the same samples again after `pause`.
    pub fn new(pause: Duration) -> Self {
        Search { asked: BTreeMap::new(), waiting: Vec::new(), turn: None, pause }
    }

    /// Whether a publisher is known.
    pub fn has_found(&self) -> bool {
        !self.asked.is_empty()
    }

    /// The directory has these records of a topic. Without a `request` the reader takes each offer as it is.
    ///
    /// Exclusive publishers are asked one after the other, each when the one before has answered.
    pub fn found(
        &mut self,
        topic: &Name,
        records: &[Record],
        request: Option<Request>,
        reader: &Reader,
        ctx: &mut Ctx<'_>,
    ) {
        let now = ctx.steady();
        let has_record = |node: &NodeId| records.iter().any(|record| record.node == *node);
        let speaks = |node: &NodeId| {
            reader.publishers.get(node).is_some_and(|incoming| {
                now - incoming.alive_at <= Duration::from_millis(incoming.offer.lease_ms.into())
            })
        };
        self.asked.retain(|node, asked| asked.topic != *topic || has_record(node) || speaks(node));
        let new: Vec<(NodeId, Offer)> = records
            .iter()
            .filter(|record| !self.asked.contains_key(&record.node))
            .filter_map(|record| match record.entry {
                Entry::Publisher(offer) => Some((record.node, offer)),
                Entry::Leader { .. } => None,
            })
            .collect();
        self.waiting.retain(|(_, asked)| asked.topic != *topic);
        for (node, offer) in new {
            let request = request.unwrap_or(offer.as_it_is());
            let asked = Asked { topic: topic.clone(), request, strength: offer.strength, at: now };
            match offer.ownership {
                Ownership::Shared => self.add(node, asked, reader, ctx),
                Ownership::Exclusive => self.waiting.push((node, asked)),
            }
        }
        if !self.waiting.is_empty() {
            self.sort();
            self.next_if_due(reader, ctx);
        }
    }

    /// Sorts the exclusive publishers that wait: the last one is asked next.
    fn sort(&mut self) {
        // solution: begin — Part C: whom to ask first
        self.waiting.sort_by_key(|(node, asked)| (asked.strength, Reverse(*node)));
        // solution: end
    }

    /// Asks the next publisher that waits.
    pub fn next(&mut self, reader: &Reader, ctx: &mut Ctx<'_>) {
        if let Some((node, asked)) = self.waiting.pop() {
            self.turn = Some(ctx.steady());
            self.add(node, asked, reader, ctx);
        }
        // A dead publisher may have a record still, and never answers.
        if self.waiting.is_empty() {
            ctx.cancel_timer(Timer::Turn);
        } else {
            ctx.set_timer(Timer::Turn, 3 * self.pause);
        }
    }

    /// The same, unless the one before has just been asked.
    fn next_if_due(&mut self, reader: &Reader, ctx: &mut Ctx<'_>) {
        if self.turn.is_none_or(|turn| ctx.steady() - turn > 3 * self.pause) {
            self.next(reader, ctx);
        }
    }

    /// Adds a publisher that is known from the samples that a leader has sent.
    pub fn take_over(&mut self, reader: &Reader, ctx: &mut Ctx<'_>) {
        for (node, incoming) in &reader.publishers {
            let (topic, offer) = (incoming.topic.clone(), incoming.offer);
            let asked =
                Asked { topic, request: offer.as_it_is(), strength: offer.strength, at: ctx.steady() };
            self.add(*node, asked, reader, ctx);
        }
    }

    fn add(&mut self, node: NodeId, asked: Asked, reader: &Reader, ctx: &mut Ctx<'_>) {
        self.asked.insert(node, asked);
        self.ask(node, reader, ctx);
    }

    /// Asks a publisher for all that comes after the reader's place.
    fn ask(&mut self, node: NodeId, reader: &Reader, ctx: &mut Ctx<'_>) {
        let Some(asked) = self.asked.get_mut(&node) else { return };
        asked.at = ctx.steady();
        let wants = Wants::Topic(asked.topic.clone(), asked.request);
        let place = reader.publishers.get(&node).map(|incoming| (node, incoming.place()));
        ctx.send(node, Message::Subscribe { wants, places: place.into_iter().collect() });
    }

    /// Samples of this publisher are missing: asks for them, unless it did so a moment ago.
    pub fn ask_again(&mut self, node: NodeId, reader: &Reader, ctx: &mut Ctx<'_>) {
        if self.asked.get(&node).is_some_and(|asked| ctx.steady() - asked.at >= self.pause) {
            self.ask(node, reader, ctx);
        }
    }

    /// Asks all publishers again, so that they know that the reader is there, and it knows that they are.
    pub fn renew(&mut self, reader: &Reader, ctx: &mut Ctx<'_>) {
        let nodes: Vec<NodeId> = self.asked.keys().copied().collect();
        nodes.into_iter().for_each(|node| self.ask(node, reader, ctx));
        self.next_if_due(reader, ctx);
    }

    /// Forgets the publishers of all other topics.
    pub fn keep(&mut self, topics: &BTreeSet<Name>) {
        self.asked.retain(|_, asked| topics.contains(&asked.topic));
        self.waiting.retain(|(_, asked)| topics.contains(&asked.topic));
    }

    /// Forgets all publishers.
    pub fn clear(&mut self) {
        self.asked.clear();
        self.waiting.clear();
    }
}
