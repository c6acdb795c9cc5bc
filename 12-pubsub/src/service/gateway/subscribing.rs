//! The gateway's subscribing clients. Each has one subscriber node for every published topic that its filters
//! match. Provided code.

use super::{FIRST_SUBSCRIBER, Gateway, protocol_topic};
use crate::contract::{Reliability, Request};
use crate::message::Message;
use crate::node::{Output, Role};
use crate::service::client::{Bytes, ClientId, Event, Filter, Loss, MAX_SUBSCRIPTIONS, check_topic, cost};
use crate::service::hosted::Hosted;
use crate::service::payloads::origin;
use crate::service::stream::Link;
use crate::service::{Ctx, PACE, Packet};
use crate::subscriber::Subscriber;
use simnet::{NodeId, Process};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// The size of its unacknowledged events at which a best-effort client starts to miss messages. A reliable
/// client slows its publishers down instead.
const MAX_BEST_EFFORT_BYTES: usize = 8 << 20;

/// A client that subscribes.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct SubscribingClient {
    request: Request,
    filters: BTreeSet<Filter>,
    /// The events that the client has not acknowledged, oldest first.
    unacknowledged: VecDeque<SentEvent>,
    unacknowledged_bytes: usize,
    /// The number of missed messages of each topic that have not been reported yet.
    gaps: BTreeMap<Bytes, u64>,
}

/// An event that has been sent to a client.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct SentEvent {
    cost: usize,
    /// The link of the sample that waits for the acknowledgment, if there is one.
    delivery: Option<Delivery>,
}

/// Identifies the link through which a sample was sent to a reliable client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Delivery {
    publisher: NodeId,
    session: u64,
    subscriber: NodeId,
}

/// A subscriber node, which receives one topic for one client.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Subscription {
    pub node: Hosted,
    pub client: ClientId,
    pub topic: Bytes,
}

impl SubscribingClient {
    fn matches(&self, topic: &[u8]) -> bool {
        self.filters.iter().any(|filter| filter.matches(topic))
    }

    fn is_reliable(&self) -> bool {
        self.request.reliability == Reliability::Reliable
    }

    fn is_full(&self) -> bool {
        !self.is_reliable() && self.unacknowledged_bytes >= MAX_BEST_EFFORT_BYTES
    }

    fn await_ack(&mut self, cost: usize, delivery: Option<Delivery>) {
        self.unacknowledged.push_back(SentEvent { cost, delivery });
        self.unacknowledged_bytes += cost;
    }

    /// Passes the unreported gaps to `emit`, unless the client's queue is full.
    fn report_gaps(&mut self, mut emit: impl FnMut(Event)) {
        while !self.is_full()
            && let Some((topic, count)) = self.gaps.pop_first()
        {
            self.await_ack(cost(&topic), None);
            emit(Event::Gap { topic, count });
        }
    }
}

const NOT_A_SUBSCRIBER: &str = "the client is not a subscriber";

impl Gateway {
    pub(super) fn add_subscriber(
        &mut self,
        client: ClientId,
        request: Request,
        filter: Option<Filter>,
        ctx: &mut Ctx<'_>,
    ) -> Result<(), String> {
        let subscriber = SubscribingClient {
            request,
            filters: BTreeSet::new(),
            unacknowledged: VecDeque::new(),
            unacknowledged_bytes: 0,
            gaps: BTreeMap::new(),
        };
        self.subscribers.insert(client, subscriber);
        self.emit(client, Event::Status(None), ctx);
        if let Some(filter) = filter {
            self.add_filter(client, filter, ctx)?;
        }
        Ok(())
    }

    pub(super) fn add_filter(
        &mut self,
        client: ClientId,
        filter: Filter,
        ctx: &mut Ctx<'_>,
    ) -> Result<(), String> {
        let subscriber = self.subscribers.get_mut(&client).ok_or(NOT_A_SUBSCRIBER)?;
        let (Filter::Exact(name) | Filter::Prefix(name)) = &filter;
        check_topic(name)?;
        if subscriber.filters.len() >= MAX_SUBSCRIPTIONS {
            return Err(format!("a client may have at most {MAX_SUBSCRIPTIONS} subscriptions"));
        }

        let added = self
            .streams
            .iter()
            .filter(|(_, stream)| filter.matches(&stream.topic) && !subscriber.matches(&stream.topic));
        let added: Vec<NodeId> = added.map(|(id, _)| *id).collect();
        subscriber.filters.insert(filter);
        for publisher in added {
            self.link(client, publisher, ctx)?;
        }
        Ok(())
    }

    pub(super) fn remove_filter(
        &mut self,
        client: ClientId,
        filter: &Filter,
        ctx: &mut Ctx<'_>,
    ) -> Result<(), String> {
        let subscriber = self.subscribers.get_mut(&client).ok_or(NOT_A_SUBSCRIBER)?;
        subscriber.filters.remove(filter);
        let filters = subscriber.filters.clone();
        self.remove_subscriptions(ctx, |subscription| {
            subscription.client == client && !filters.iter().any(|filter| filter.matches(&subscription.topic))
        });
        Ok(())
    }

    /// Links the new stream `publisher` to every client whose filters match its topic.
    pub(super) fn link_stream(&mut self, publisher: NodeId, ctx: &mut Ctx<'_>) {
        let topic = &self.streams[&publisher].topic;
        let matching = self.subscribers.iter().filter(|(_, subscriber)| subscriber.matches(topic));
        let clients: Vec<ClientId> = matching.map(|(client, _)| *client).collect();
        for client in clients {
            if let Err(reason) = self.link(client, publisher, ctx) {
                self.refuse(client, reason, ctx);
            }
        }
    }

    /// Links the stream `publisher` to the client's subscriber node for its topic, which is started if
    /// necessary.
    fn link(&mut self, client: ClientId, publisher: NodeId, ctx: &mut Ctx<'_>) -> Result<(), String> {
        let topic = self.streams[&publisher].topic.clone();
        let request = self.subscribers[&client].request;
        let existing =
            self.subscriptions.iter().find(|(_, other)| other.client == client && other.topic == topic);
        let id = match existing {
            Some((id, _)) => *id,
            None => self.start_subscription(client, topic.clone(), request, ctx)?,
        };

        let Some(stream) = self.streams.get_mut(&publisher) else { return Ok(()) };
        let incompatible = stream.link(id, &request, ctx.steady());
        if let Some(policy) = incompatible {
            self.emit(client, Event::Incompatible { topic, policy }, ctx);
        }
        Ok(())
    }

    fn start_subscription(
        &mut self,
        client: ClientId,
        topic: Bytes,
        request: Request,
        ctx: &mut Ctx<'_>,
    ) -> Result<NodeId, String> {
        if self.subscriptions.len() >= MAX_SUBSCRIPTIONS {
            return Err(format!(
                "the gateway already serves its maximum of {MAX_SUBSCRIPTIONS} pairs of a subscriber and a topic"
            ));
        }
        let id = loop {
            self.last_subscriber = self.last_subscriber.wrapping_add(1).max(FIRST_SUBSCRIBER);
            if !self.subscriptions.contains_key(&NodeId(self.last_subscriber)) {
                break NodeId(self.last_subscriber);
            }
        };
        let subscriber = Subscriber::new(protocol_topic(&topic), request, true, PACE);
        let mut node = Hosted::new(id, Role::Subscriber(Box::new(subscriber)));
        let effects = node.run(ctx, |node, ctx| node.start(ctx));
        node.send(effects.messages, &self.payloads, &mut self.retransmissions, ctx);
        self.subscriptions.insert(id, Subscription { node, client, topic });
        Ok(id)
    }

    /// Removes the selected subscriber nodes, so that no sample waits for them any longer.
    pub(super) fn remove_subscriptions(&mut self, ctx: &mut Ctx<'_>, select: impl Fn(&Subscription) -> bool) {
        self.subscriptions.retain(|_, subscription| !select(subscription));
        for stream in self.streams.values_mut() {
            stream.retain_links(|id| self.subscriptions.contains_key(id));
            for (client, event) in stream.settle(ctx.steady()) {
                ctx.send(self.clients, Packet::Event(client, event));
            }
        }
    }

    /// Passes a message to the subscriber node `to`, and what that node delivers to its client.
    pub(super) fn receive_as_subscriber(
        &mut self,
        from: NodeId,
        to: NodeId,
        message: Message,
        mut payloads: BTreeMap<u64, Bytes>,
        ctx: &mut Ctx<'_>,
    ) {
        let Some(Subscription { node, client, topic }) = self.subscriptions.get_mut(&to) else { return };
        let origin = origin(&message);
        let effects = node.run(ctx, |node, ctx| node.receive(from, message, ctx));
        node.send(effects.messages, &self.payloads, &mut self.retransmissions, ctx);

        // A broker may still send the samples of a stream that has been removed. They are not delivered.
        let Some((publisher, session)) = origin else { return };
        let Some(stream) = self.streams.get_mut(&publisher) else { return };
        if stream.session != session {
            return;
        }
        let Some(&Link { first, first_live, .. }) = stream.links.get(&to) else { return };
        let Some(subscriber) = self.subscribers.get_mut(client) else { return };

        let mut emit = |event| ctx.send(self.clients, Packet::Event(*client, event));
        let mut awaiting_ack = Vec::new();
        for output in effects.outputs {
            // An output that leaves no gap for the client is handled completely in its arm.
            let missed = match output {
                Output::Heard { number, .. } if number >= first => match payloads.remove(&number) {
                    Some(payload) if !subscriber.is_full() => {
                        let bytes = cost(topic) + cost(&payload);
                        if subscriber.is_reliable() {
                            let delivery = Delivery { publisher, session, subscriber: to };
                            subscriber.await_ack(bytes, Some(delivery));
                            awaiting_ack.push(number);
                        } else {
                            subscriber.await_ack(bytes, None);
                            stream.count_receiver(number);
                        }
                        emit(Event::Message { topic: topic.clone(), payload });
                        continue;
                    }
                    // The payload is missing, or the client's queue is full.
                    _ => number..=number,
                },
                Output::Missed { number, count, .. } if number >= first => {
                    first.max(number + 1 - count)..=number
                }
                // The stream has continued without this subscriber, whose welcome was overdue.
                Output::Joined { number, .. } if number >= first_live => first_live..=number,
                Output::Shadowed { number, count, .. } => {
                    stream.record_loss(number + 1 - count..=number, Loss::Shadowed);
                    continue;
                }
                _ => continue,
            };
            *subscriber.gaps.entry(topic.clone()).or_default() += missed.end() + 1 - missed.start();
            subscriber.report_gaps(&mut emit);
            if subscriber.is_reliable() {
                stream.record_loss(missed, Loss::Missed);
            }
        }

        let Role::Subscriber(role) = node.node.role() else { return };
        let Some(link) = stream.links.get_mut(&to) else { return };
        link.next = match role.reader().publishers.get(&publisher) {
            Some(incoming) if incoming.session == session => Some(incoming.next),
            _ => None,
        };
        link.unacknowledged.extend(awaiting_ack);
        self.settle(publisher, ctx);
    }

    /// Handles the client's acknowledgment of its `count` oldest unacknowledged events.
    pub(super) fn acknowledge(
        &mut self,
        client: ClientId,
        count: usize,
        ctx: &mut Ctx<'_>,
    ) -> Result<(), String> {
        let subscriber = self.subscribers.get_mut(&client).ok_or(NOT_A_SUBSCRIBER)?;
        let sent = subscriber.unacknowledged.len();
        if count > sent {
            return Err(format!("the client acknowledged {count} events, but only {sent} are outstanding"));
        }

        let mut advanced = BTreeSet::new();
        for SentEvent { cost, delivery } in subscriber.unacknowledged.drain(..count) {
            subscriber.unacknowledged_bytes -= cost;
            let Some(delivery) = delivery else { continue };
            let Some(stream) = self.streams.get_mut(&delivery.publisher) else { continue };
            if stream.session != delivery.session {
                continue;
            }
            let Some(link) = stream.links.get_mut(&delivery.subscriber) else { continue };
            if let Some(number) = link.unacknowledged.pop_front() {
                stream.count_receiver(number);
                advanced.insert(delivery.publisher);
            }
        }

        subscriber.report_gaps(|event| ctx.send(self.clients, Packet::Event(client, event)));
        for publisher in advanced {
            self.settle(publisher, ctx);
        }
        Ok(())
    }
}
