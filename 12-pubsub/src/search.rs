//! A reader's subscriptions to the publishers that it has discovered in the directory.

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

/// A reader's subscriptions, and the queue of publishers that it has yet to subscribe to.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Search {
    subscriptions: BTreeMap<NodeId, Subscription>,
    /// The exclusive publishers that have not been contacted yet. The last entry is the next one.
    queue: Vec<(NodeId, Subscription)>,
    /// When the reader last took an exclusive publisher from `queue` and subscribed to it. The next one waits
    /// for that publisher's reply or a timeout.
    turn_started: Option<Time>,
    /// The minimum interval between two requests for missing samples to the same publisher.
    retry_interval: Duration,
}

/// A subscription to one publisher.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Subscription {
    topic: Name,
    request: Request,
    strength: u32,
    /// When `Subscribe` was last sent.
    at: Time,
}

impl Search {
    /// Creates a search without publishers. Requests for missing samples are at least `retry_interval` apart.
    pub fn new(retry_interval: Duration) -> Self {
        Search { subscriptions: BTreeMap::new(), queue: Vec::new(), turn_started: None, retry_interval }
    }

    /// Returns whether the reader has subscribed to any publisher.
    pub fn has_found(&self) -> bool {
        !self.subscriptions.is_empty()
    }

    /// Updates the subscriptions from the directory's `records` of `topic`. New subscriptions use `request`,
    /// or [match each offer](crate::contract::Offer::as_it_is) if it is `None`.
    ///
    /// - A subscription of this topic whose publisher has no record is dropped, unless the time since the
    ///   publisher's `alive_at` is at most its lease. A directory that has crashed loses the records of live
    ///   publishers.
    /// - A new shared publisher is subscribed to immediately. All new exclusive publishers are passed to
    ///   `enqueue` together, even if there are none, so that it removes those that have lost their record.
    /// - Existing subscriptions are not renewed here, and those of other topics are not affected.
    pub fn found(
        &mut self,
        topic: &Name,
        records: &[Record],
        request: Option<Request>,
        reader: &Reader,
        ctx: &mut Ctx<'_>,
    ) {
        // solution: begin — Part B: update subscriptions from the directory
        let now = ctx.steady();
        self.subscriptions.retain(|node, subscription| {
            let has_record = records.iter().any(|record| record.node == *node);
            let is_alive = match reader.publishers.get(node) {
                Some(incoming) => {
                    now - incoming.alive_at <= Duration::from_millis(incoming.offer.lease_ms.into())
                }
                None => false,
            };
            subscription.topic != *topic || has_record || is_alive
        });

        let mut exclusive = Vec::new();
        for Record { node, entry, .. } in records {
            let Entry::Publisher(offer) = entry else { continue };
            if self.subscriptions.contains_key(node) {
                continue;
            }
            let request = request.unwrap_or(offer.as_it_is());
            let subscription =
                Subscription { topic: topic.clone(), request, strength: offer.strength, at: now };
            match offer.ownership {
                Ownership::Shared => self.add(*node, subscription, reader, ctx),
                Ownership::Exclusive => exclusive.push((*node, subscription)),
            }
        }
        self.enqueue(topic, exclusive, reader, ctx);
        // solution: end
    }

    /// Replaces the queued publishers of `topic` with `found`, and starts the next turn if it is due. If it
    /// is not due, no timer is set: unless a reply or a running timer ends the current turn, a later renewal
    /// or directory reply does.
    ///
    /// A new reader delivers the samples of whichever publisher replies first. The queue must therefore yield
    /// the strongest publisher first, and the lower node ID among equals.
    fn enqueue(
        &mut self,
        topic: &Name,
        found: Vec<(NodeId, Subscription)>,
        reader: &Reader,
        ctx: &mut Ctx<'_>,
    ) {
        if found.is_empty() && self.queue.is_empty() {
            return;
        }
        // solution: begin — Part C: order the publishers to subscribe to
        self.queue.retain(|(_, subscription)| subscription.topic != *topic);
        self.queue.extend(found);
        self.queue.sort_by_key(|(node, subscription)| (subscription.strength, Reverse(*node)));
        self.next_if_due(reader, ctx);
        // solution: end
    }

    /// Starts the next turn: subscribes to the next queued publisher, and records the time in `turn_started`.
    /// The reader calls this again when that publisher replies.
    ///
    /// A dead publisher may still have a record, and never replies. So [`Timer::Turn`] must fire after
    /// `turn_timeout` if the queue is still not empty, and is canceled otherwise.
    pub fn next(&mut self, reader: &Reader, ctx: &mut Ctx<'_>) {
        if self.queue.is_empty() {
            return;
        }
        // solution: begin — Part C: subscribe to the next queued publisher
        if let Some((node, subscription)) = self.queue.pop() {
            self.turn_started = Some(ctx.steady());
            self.add(node, subscription, reader, ctx);
        }
        if self.queue.is_empty() {
            ctx.cancel_timer(Timer::Turn);
        } else {
            ctx.set_timer(Timer::Turn, self.turn_timeout());
        }
        // solution: end
    }

    /// Starts the next turn if there has been none yet, or if the current one started more than
    /// `turn_timeout` ago.
    ///
    /// Renewals and directory replies call this at arbitrary times, including while the reply of a stronger
    /// publisher is in flight.
    fn next_if_due(&mut self, reader: &Reader, ctx: &mut Ctx<'_>) {
        if self.queue.is_empty() {
            return;
        }
        // solution: begin — Part C: let a publisher finish its turn
        if self.turn_started.is_none_or(|turn_started| ctx.steady() - turn_started > self.turn_timeout()) {
            self.next(reader, ctx);
        }
        // solution: end
    }

    /// Returns how long to wait for an exclusive publisher's reply before contacting the next one.
    fn turn_timeout(&self) -> Duration {
        3 * self.retry_interval
    }

    /// Subscribes a broker that has just become the leader to every publisher that its `reader` knows from
    /// its time as a backup, with a request that matches the publisher's offer. All are contacted at once
    /// instead of strongest first, because the reader already knows each topic's owner.
    pub fn take_over(&mut self, reader: &Reader, ctx: &mut Ctx<'_>) {
        // solution: begin — Part D: subscribe a new leader to the known publishers
        for (node, incoming) in &reader.publishers {
            let topic = incoming.topic.clone();
            let offer = incoming.offer;
            let subscription =
                Subscription { topic, request: offer.as_it_is(), strength: offer.strength, at: ctx.steady() };
            self.add(*node, subscription, reader, ctx);
        }
        // solution: end
    }

    /// Stores a subscription, and sends its first `Subscribe`.
    fn add(&mut self, node: NodeId, subscription: Subscription, reader: &Reader, ctx: &mut Ctx<'_>) {
        self.subscriptions.insert(node, subscription);
        self.ask(node, reader, ctx);
    }

    /// Sends [`Message::Subscribe`] for the subscription to `node`, if there is one, and records the time in
    /// its `at`.
    ///
    /// The message's `places` contains only the reader's position in this publisher's stream, and is empty if
    /// the reader has none yet.
    fn ask(&mut self, node: NodeId, reader: &Reader, ctx: &mut Ctx<'_>) {
        // solution: begin — Part B: subscribe to a publisher
        let Some(subscription) = self.subscriptions.get_mut(&node) else { return };
        subscription.at = ctx.steady();
        let wants = Wants::Topic(subscription.topic.clone(), subscription.request);
        let mut places = BTreeMap::new();
        if let Some(incoming) = reader.publishers.get(&node) {
            places.insert(node, incoming.place());
        }
        ctx.send(node, Message::Subscribe { wants, places });
        // solution: end
    }

    /// Requests missing samples from `node`, unless the last request was less than `retry_interval` ago.
    pub fn ask_again(&mut self, node: NodeId, reader: &Reader, ctx: &mut Ctx<'_>) {
        let Some(subscription) = self.subscriptions.get(&node) else { return };
        if ctx.steady() - subscription.at >= self.retry_interval {
            self.ask(node, reader, ctx);
        }
    }

    /// Renews every subscription. The request and its reply serve as heartbeats in both directions.
    pub fn renew(&mut self, reader: &Reader, ctx: &mut Ctx<'_>) {
        let nodes: Vec<NodeId> = self.subscriptions.keys().copied().collect();
        for node in nodes {
            self.ask(node, reader, ctx);
        }
        self.next_if_due(reader, ctx);
    }

    /// Drops all subscriptions and queued publishers, except those of `topics`.
    pub fn keep(&mut self, topics: &BTreeSet<Name>) {
        self.subscriptions.retain(|_, subscription| topics.contains(&subscription.topic));
        self.queue.retain(|(_, subscription)| topics.contains(&subscription.topic));
    }

    /// Drops all subscriptions and queued publishers.
    pub fn clear(&mut self) {
        self.subscriptions.clear();
        self.queue.clear();
    }
}
