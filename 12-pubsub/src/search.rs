//! The publishers that a reader has found in the directory, and asks for their samples.

use crate::contract::{Ownership, Request};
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
    /// Exclusive publishers that were not asked yet. The last one is asked next.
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

    /// The directory has these records of a topic. Without a `request` the reader takes each offer [as it is](crate::contract::Offer::as_it_is).
    ///
    /// - An asked publisher of this topic without a record is forgotten, unless the reader has heard of it within its lease: a directory that has crashed
    ///   has lost records of publishers that live.
    /// - A publisher that was not asked yet gets an `Asked`. `add` asks a shared one at once. The exclusive ones go to `line_up`, all in one call.
    pub fn found(
        &mut self,
        topic: &Name,
        records: &[Record],
        request: Option<Request>,
        reader: &Reader,
        ctx: &mut Ctx<'_>,
    ) {
        // solution: begin — Part B: follow the directory
        let now = ctx.steady();
        let has_record = |node: &NodeId| records.iter().any(|record| record.node == *node);
        let speaks = |node: &NodeId| {
            reader.publishers.get(node).is_some_and(|incoming| {
                now - incoming.alive_at <= Duration::from_millis(incoming.offer.lease_ms.into())
            })
        };
        self.asked.retain(|node, asked| asked.topic != *topic || has_record(node) || speaks(node));
        let mut exclusive = Vec::new();
        for Record { node, entry, .. } in records {
            let Entry::Publisher(offer) = entry else { continue };
            if self.asked.contains_key(node) {
                continue;
            }
            let request = request.unwrap_or(offer.as_it_is());
            let asked = Asked { topic: topic.clone(), request, strength: offer.strength, at: now };
            match offer.ownership {
                Ownership::Shared => self.add(*node, asked, reader, ctx),
                Ownership::Exclusive => exclusive.push((*node, asked)),
            }
        }
        self.line_up(topic, exclusive, reader, ctx);
        // solution: end
    }

    /// These exclusive publishers of a topic were `found`, and replace those of it that wait. A new reader hears the publisher that answers first, so
    /// they are asked in the order of their rank as owners. The first one is asked now, if it is due.
    fn line_up(&mut self, topic: &Name, found: Vec<(NodeId, Asked)>, reader: &Reader, ctx: &mut Ctx<'_>) {
        if found.is_empty() && self.waiting.is_empty() {
            return;
        }
        // solution: begin — Part C: whom to ask first
        self.waiting.retain(|(_, asked)| asked.topic != *topic);
        self.waiting.extend(found);
        self.waiting.sort_by_key(|(node, asked)| (asked.strength, Reverse(*node)));
        self.next_if_due(reader, ctx);
        // solution: end
    }

    /// Asks the next publisher that waits, and notes the time in `turn`. The reader calls this again when that publisher has answered.
    ///
    /// A dead publisher may have a record still, and never answers. So while others wait, [`Timer::Turn`] calls this after the search's `patience`.
    pub fn next(&mut self, reader: &Reader, ctx: &mut Ctx<'_>) {
        if self.waiting.is_empty() {
            return;
        }
        // solution: begin — Part C: ask one publisher after the other
        if let Some((node, asked)) = self.waiting.pop() {
            self.turn = Some(ctx.steady());
            self.add(node, asked, reader, ctx);
        }
        if self.waiting.is_empty() {
            ctx.cancel_timer(Timer::Turn);
        } else {
            ctx.set_timer(Timer::Turn, self.patience());
        }
        // solution: end
    }

    /// Asks the `next` publisher if none has had a `turn` yet, or if the last turn began more than the `patience` ago. Renewals and answers of the directory
    /// call this at any time, also while a stronger publisher's answer is under way.
    fn next_if_due(&mut self, reader: &Reader, ctx: &mut Ctx<'_>) {
        if self.waiting.is_empty() {
            return;
        }
        // solution: begin — Part C: let a publisher finish its turn
        if self.turn.is_none_or(|turn| ctx.steady() - turn > self.patience()) {
            self.next(reader, ctx);
        }
        // solution: end
    }

    /// The wait for an exclusive publisher's answer.
    fn patience(&self) -> Duration {
        3 * self.pause
    }

    /// A new leader asks all publishers that its reader knows from the earlier leader's samples. It takes each offer as it is, and needs neither the
    /// directory nor turns: the reader knows the owners.
    pub fn take_over(&mut self, reader: &Reader, ctx: &mut Ctx<'_>) {
        // solution: begin — Part D: ask the known publishers
        for (node, incoming) in &reader.publishers {
            let (topic, offer) = (incoming.topic.clone(), incoming.offer);
            let asked =
                Asked { topic, request: offer.as_it_is(), strength: offer.strength, at: ctx.steady() };
            self.add(*node, asked, reader, ctx);
        }
        // solution: end
    }

    /// Remembers a publisher, and asks it.
    fn add(&mut self, node: NodeId, asked: Asked, reader: &Reader, ctx: &mut Ctx<'_>) {
        self.asked.insert(node, asked);
        self.ask(node, reader, ctx);
    }

    /// Sends [`Message::Subscribe`] to a publisher of `asked`, and notes the time there. The message has the reader's place in this publisher's samples; a
    /// reader without a place is a newcomer.
    fn ask(&mut self, node: NodeId, reader: &Reader, ctx: &mut Ctx<'_>) {
        // solution: begin — Part B: ask a publisher
        let Some(asked) = self.asked.get_mut(&node) else { return };
        asked.at = ctx.steady();
        let wants = Wants::Topic(asked.topic.clone(), asked.request);
        let place = reader.publishers.get(&node).map(|incoming| (node, incoming.place()));
        ctx.send(node, Message::Subscribe { wants, places: place.into_iter().collect() });
        // solution: end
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
