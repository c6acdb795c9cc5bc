//! The gateway's publishing clients: their queues, and the streams that publish their messages. Provided code.

use super::{FIRST_SUBSCRIBER, Gateway, protocol_topic};
use crate::contract::{Offer, Ownership, Policy, Reliability};
use crate::message::{Message, Wants};
use crate::node::{Role, SESSION, Timer};
use crate::publisher::{Publisher, Work};
use crate::service::client::{Bytes, ClientId, Event, MAX_STREAMS, Wait, check_message, cost, show};
use crate::service::hosted::Hosted;
use crate::service::stream::Stream;
use crate::service::{Ctx, FIRST_GATEWAY_NODE, Notice, PACE, Packet};
use simnet::{NodeId, Process};
use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

/// A client that publishes.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct PublishingClient {
    offer: Offer,
    min_subscribers: u32,
    /// The topic and payload of each message that has not been published yet. The client's connection bounds
    /// this queue.
    queue: VecDeque<(Bytes, Bytes)>,
    /// The incompatible policies that have been reported to the client.
    reported: BTreeSet<Policy>,
}

impl Gateway {
    pub(super) fn add_publisher(
        &mut self,
        client: ClientId,
        offer: Offer,
        min_subscribers: u32,
        ctx: &mut Ctx<'_>,
    ) -> Result<(), String> {
        if offer.reliability == Reliability::Reliable && offer.history == 0 {
            return Err(
                "reliable delivery retransmits from the history, so the history must be at least 1; \
                        next: raise it, or publish with best effort"
                    .into(),
            );
        }
        if Duration::from_millis(offer.lease_ms.into()) < PACE.lease {
            return Err(format!("the lease must be at least {:?}, got {}ms", PACE.lease, offer.lease_ms));
        }
        let queue = VecDeque::new();
        let reported = BTreeSet::new();
        self.publishers.insert(client, PublishingClient { offer, min_subscribers, queue, reported });
        self.emit(client, Event::Status(None), ctx);
        Ok(())
    }

    pub(super) fn enqueue(&mut self, client: ClientId, topic: Bytes, payload: Bytes) -> Result<(), String> {
        let publisher = self.publishers.get_mut(&client).ok_or("the client is not a publisher")?;
        check_message(&topic, &payload)?;
        publisher.queue.push_back((topic, payload));
        Ok(())
    }

    /// Publishes queued messages until all that remain have to wait. The client whose turn is first is
    /// chosen at random, so that clients which share a stream do not starve each other.
    pub(super) fn publish_queued(&mut self, ctx: &mut Ctx<'_>) {
        let waiting = self.publishers.iter().filter(|(_, publisher)| !publisher.queue.is_empty());
        let mut turns: VecDeque<ClientId> = waiting.map(|(client, _)| *client).collect();
        turns.rotate_left(ctx.random(turns.len() as u64) as usize);
        while let Some(client) = turns.pop_front() {
            let has_published = self.publish_next(client, ctx);
            if has_published {
                turns.push_back(client);
            }
        }
    }

    /// Publishes the first queued message of `client`. Returns `false` if there is none, or if it has to wait.
    ///
    /// Even a message that has to wait opens its stream, and has incompatible subscribers reported.
    fn publish_next(&mut self, client: ClientId, ctx: &mut Ctx<'_>) -> bool {
        let mut id = self.find_stream(client);
        if id.is_none() {
            id = self.open_stream(client, ctx);
        }
        let Some(id) = id else { return false };
        let busy_streams = self.streams.values().filter(|stream| stream.is_busy()).count();
        let Some(publisher) = self.publishers.get_mut(&client) else { return false };
        let Some(stream) = self.streams.get_mut(&id) else { return false };
        if publisher.offer.ownership == Ownership::Exclusive {
            stream.owner = Some(client);
        }

        for &policy in stream.refused.values() {
            let is_new = publisher.reported.insert(policy);
            if is_new {
                let event = Event::Incompatible { topic: stream.topic.clone(), policy };
                ctx.send(self.clients, Packet::Event(client, event));
            }
        }
        if stream.links.len() < publisher.min_subscribers as usize
            || !stream.has_capacity(busy_streams, ctx.steady())
        {
            return false;
        }

        let Some((topic, payload)) = publisher.queue.pop_front() else { return false };
        let number = stream.push(client, cost(&topic) + cost(&payload), ctx.steady());
        self.payloads.insert(id, stream.session, number, payload);
        let effects = stream.node.run(ctx, |node, ctx| node.alarm(Timer::Publish, ctx));
        stream.node.send(effects.messages, &self.payloads, &mut self.retransmissions, ctx);
        self.settle(id, ctx);
        true
    }

    /// Returns the stream for the first queued message of `client`, if both exist.
    fn find_stream(&self, client: ClientId) -> Option<NodeId> {
        let publisher = self.publishers.get(&client)?;
        let (topic, _) = publisher.queue.front()?;
        let usable = self.streams.iter().filter(|(_, stream)| {
            stream.topic == *topic
                && stream.offer == publisher.offer
                && stream.owner.is_none_or(|owner| owner == client)
        });
        // Prefer a stream that the client already owns.
        usable.max_by_key(|(_, stream)| stream.owner == Some(client)).map(|(id, _)| *id)
    }

    /// Starts a stream for the first queued message of `client`. Returns `None` if there is no such message,
    /// or if all IDs are in use.
    fn open_stream(&mut self, client: ClientId, ctx: &mut Ctx<'_>) -> Option<NodeId> {
        let publisher = self.publishers.get(&client)?;
        let (topic, _) = publisher.queue.front()?;
        let topic = topic.clone();
        let offer = publisher.offer;

        let mut unused =
            (FIRST_GATEWAY_NODE..FIRST_SUBSCRIBER).map(NodeId).find(|id| !self.streams.contains_key(id));
        if unused.is_none() {
            unused = self.evict_stream(ctx);
        }
        let Some(id) = unused else {
            // A client that has messages in flight waits instead, because their streams will become idle.
            if !self.streams.values().any(|stream| stream.has_unsettled(client)) {
                let reason =
                    format!("cannot publish on {}: all {MAX_STREAMS} streams are in use", show(&topic));
                self.refuse(client, reason, ctx);
            }
            return None;
        };

        let work = Work {
            topic: protocol_topic(&topic),
            offer,
            samples: u64::MAX,
            every: Duration::ZERO,
            begins: Duration::ZERO,
            group: Vec::new(),
        };
        let mut node = Hosted::new(id, Role::Publisher(Box::new(Publisher::new(work, PACE.lease))));

        // All streams share one stored session number, so that a reused ID always gets a higher session.
        let mut session: u64 = ctx.storage().read(SESSION).unwrap_or(0);
        let effects = node.run(ctx, |node, ctx| {
            ctx.storage().write(SESSION, &session);
            node.start(ctx);
            session = ctx.storage().read(SESSION).unwrap_or(session);
        });
        ctx.storage().write(SESSION, &session);
        ctx.storage().sync();

        node.send(effects.messages, &self.payloads, &mut self.retransmissions, ctx);
        self.streams.insert(id, Stream::new(node, topic, offer, session, ctx.steady()));
        self.link_stream(id, ctx);
        Some(id)
    }

    /// Removes the idle stream that was used least recently, and returns its ID. A stream for which a client
    /// has queued its next message is kept.
    fn evict_stream(&mut self, ctx: &mut Ctx<'_>) -> Option<NodeId> {
        let needed: BTreeSet<NodeId> =
            self.publishers.keys().filter_map(|client| self.find_stream(*client)).collect();
        let idle = self.streams.iter().filter(|(id, stream)| stream.is_idle() && !needed.contains(id));
        let (&id, _) = idle.min_by_key(|(_, stream)| stream.used_at)?;
        let topic = self.streams.remove(&id)?.topic;
        if self.streams.values().all(|stream| stream.topic != topic) {
            self.remove_subscriptions(ctx, |subscription| subscription.topic == topic);
        }
        ctx.output(Notice::Evicted(topic));
        Some(id)
    }

    pub(super) fn receive_as_publisher(
        &mut self,
        from: NodeId,
        to: NodeId,
        mut message: Message,
        ctx: &mut Ctx<'_>,
    ) {
        let Some(stream) = self.streams.get_mut(&to) else { return };
        if let Message::Subscribe { wants: Wants::Topic(topic, request), .. } = &mut message {
            // The broker may have subscribed to an earlier stream with this ID, and another topic or offer.
            if stream.is_muted() || *topic != protocol_topic(&stream.topic) {
                return;
            }
            *request = stream.offer.as_it_is();
        }
        let effects = stream.node.run(ctx, |node, ctx| node.receive(from, message, ctx));
        stream.node.send(effects.messages, &self.payloads, &mut self.retransmissions, ctx);
    }

    /// Returns what the oldest unsettled message of `client` is waiting for.
    pub(super) fn waits_for(&self, client: ClientId) -> Option<Wait> {
        if let Some(stream) = self.streams.values().find(|stream| stream.has_unsettled(client)) {
            return Some(stream.waits_for());
        }
        let stream = &self.streams[&self.find_stream(client)?];
        let subscribers = stream.links.len() as u32;
        let needs_more = subscribers < self.publishers[&client].min_subscribers;
        Some(if needs_more { Wait::Subscribers(subscribers) } else { stream.waits_for() })
    }
}
