//! The gateway, which runs publisher and subscriber nodes on behalf of clients. Provided code.

mod publishing;
mod subscribing;

use super::client::{Bytes, ClientId, Event, MAX_CLIENTS, MAX_HISTORY, MAX_STREAMS, Request};
use super::payloads::Payloads;
use super::retransmission::Retransmissions;
use super::stream::Stream;
use super::{Ctx, FIRST_GATEWAY_NODE, Packet};
use crate::message::Message;
use crate::node::Timer;
use publishing::PublishingClient;
use simnet::trace::Name;
use simnet::{NodeId, Process};
use std::collections::BTreeMap;
use subscribing::{SubscribingClient, Subscription};

/// The lowest ID of a subscriber node. The IDs from [`FIRST_GATEWAY_NODE`] up to it are for publisher nodes,
/// and are reused, because brokers keep state for every publisher ID that they have seen.
const FIRST_SUBSCRIBER: u32 = FIRST_GATEWAY_NODE + MAX_STREAMS;

/// The state of the gateway. Only the last session number survives a crash.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Gateway {
    /// The node that represents all clients.
    clients: NodeId,
    publishers: BTreeMap<ClientId, PublishingClient>,
    subscribers: BTreeMap<ClientId, SubscribingClient>,
    streams: BTreeMap<NodeId, Stream>,
    subscriptions: BTreeMap<NodeId, Subscription>,
    pub payloads: Payloads,
    retransmissions: Retransmissions,
    /// The ID of the latest subscriber node.
    last_subscriber: u32,
}

/// Returns the name of a client's topic in the lab's protocol. It cannot be the directory's reserved topic.
fn protocol_topic(topic: &[u8]) -> Name {
    format!("/{}", topic.escape_ascii()).into()
}

impl Gateway {
    pub fn new(clients: NodeId) -> Self {
        Gateway {
            clients,
            publishers: BTreeMap::new(),
            subscribers: BTreeMap::new(),
            streams: BTreeMap::new(),
            subscriptions: BTreeMap::new(),
            payloads: Payloads::default(),
            retransmissions: Retransmissions::default(),
            last_subscriber: 0,
        }
    }

    pub fn start(&mut self, ctx: &mut Ctx<'_>) {
        // Start at a random ID, because the brokers may still have subscriptions of the last incarnation.
        self.last_subscriber = ctx.random(u32::MAX.into()) as u32;
    }

    /// Handles a client's request. An invalid request ends the client's session.
    pub fn request(&mut self, client: ClientId, request: Request, ctx: &mut Ctx<'_>) {
        let handled = match request {
            Request::Offer { offer, min_subscribers } => self
                .check_new_client(client, offer.history)
                .and_then(|()| self.add_publisher(client, offer, min_subscribers, ctx)),
            Request::Listen { request, filter } => self
                .check_new_client(client, request.history)
                .and_then(|()| self.add_subscriber(client, request, filter, ctx)),
            Request::Publish { topic, payload } => self.enqueue(client, topic, payload),
            Request::Subscribe(filter) => self.add_filter(client, filter, ctx),
            Request::Unsubscribe(filter) => self.remove_filter(client, &filter, ctx),
            Request::Ack(count) => self.acknowledge(client, count, ctx),
            Request::Status => {
                self.emit(client, Event::Status(self.waits_for(client)), ctx);
                return;
            }
            Request::Close => {
                self.close(client, ctx);
                Ok(())
            }
        };
        if let Err(reason) = handled {
            self.refuse(client, reason, ctx);
        }
        self.publish_queued(ctx);
    }

    /// Handles a message for one of the gateway's nodes. The node may have been removed.
    pub fn receive(
        &mut self,
        from: NodeId,
        to: NodeId,
        message: Message,
        payloads: BTreeMap<u64, Bytes>,
        ctx: &mut Ctx<'_>,
    ) {
        self.retransmissions.readers.record_renewal(from, &message, ctx.steady());
        match message {
            // The gateway reports incompatible QoS itself, as soon as it knows both clients.
            Message::Refused { .. } => {}
            _ if to.0 < FIRST_SUBSCRIBER => self.receive_as_publisher(from, to, message, ctx),
            _ => {
                self.receive_as_subscriber(from, to, message, payloads, ctx);
                self.publish_queued(ctx);
            }
        }
    }

    /// Handles a timer of one of the gateway's nodes. The node may have been removed.
    pub fn alarm(&mut self, id: NodeId, timer: Timer, ctx: &mut Ctx<'_>) {
        let publisher = self.streams.get_mut(&id).map(|stream| &mut stream.node);
        let subscriber = self.subscriptions.get_mut(&id).map(|subscription| &mut subscription.node);
        if let Some(node) = publisher.or(subscriber) {
            let effects = node.run(ctx, |node, ctx| node.alarm(timer, ctx));
            node.send(effects.messages, &self.payloads, &mut self.retransmissions, ctx);
        }

        // A publisher node renews its record periodically, so this check needs no timer of its own.
        let Some(stream) = self.streams.get_mut(&id) else { return };
        let has_expired = stream.expire_welcomes(ctx.steady());
        if has_expired {
            self.settle(id, ctx);
            self.publish_queued(ctx);
        }
    }

    fn check_new_client(&self, client: ClientId, history: u32) -> Result<(), String> {
        if self.publishers.contains_key(&client) || self.subscribers.contains_key(&client) {
            return Err("a connection can start only one publisher or subscriber".into());
        }
        if self.publishers.len() + self.subscribers.len() >= MAX_CLIENTS {
            return Err(format!("the gateway already has its maximum of {MAX_CLIENTS} clients"));
        }
        if history > MAX_HISTORY {
            return Err(format!("the history may have at most {MAX_HISTORY} messages, got {history}"));
        }
        Ok(())
    }

    fn emit(&self, client: ClientId, event: Event, ctx: &mut Ctx<'_>) {
        ctx.send(self.clients, Packet::Event(client, event));
    }

    /// Reports the samples of the stream `id` that have settled to their clients.
    fn settle(&mut self, id: NodeId, ctx: &mut Ctx<'_>) {
        let Some(stream) = self.streams.get_mut(&id) else { return };
        for (client, event) in stream.settle(ctx.steady()) {
            self.emit(client, event, ctx);
        }
    }

    fn refuse(&mut self, client: ClientId, reason: String, ctx: &mut Ctx<'_>) {
        self.emit(client, Event::Refused(reason), ctx);
        self.close(client, ctx);
    }

    fn close(&mut self, client: ClientId, ctx: &mut Ctx<'_>) {
        self.publishers.remove(&client);
        for stream in self.streams.values_mut() {
            if stream.owner == Some(client) {
                stream.owner = None;
            }
        }
        self.subscribers.remove(&client);
        self.remove_subscriptions(ctx, |subscription| subscription.client == client);
    }
}
