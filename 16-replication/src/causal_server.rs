//! Connects a [`CausalReplica`] to the network. Provided code.
//!
//! The server retransmits updates until they are acknowledged, repeats the requests that had to wait, and
//! executes each request only once.

use crate::causal::{CausalReplica, Token, Update};
use crate::history::{Key, Value};
use crate::message::{Message, OperationId, Request, Response, Timer};
use crate::node::Ctx;
use simnet::NodeId;
use std::collections::BTreeMap;
use std::time::Duration;

/// A replica of the causal store, with its links.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct CausalServer {
    replica: CausalReplica,
    peers: Vec<NodeId>,
    retransmit: Duration,
    /// The number of updates that this replica has created.
    created: u64,
    /// The updates to retransmit, by receiver and number.
    unacknowledged: BTreeMap<(NodeId, u64), Update>,
    /// The latest request of each client.
    latest: BTreeMap<NodeId, LatestRequest>,
    /// The value that a new session would read, for each key of the workload.
    pub(crate) visible: BTreeMap<Key, Value>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct LatestRequest {
    id: OperationId,
    request: Request,
    token: Token,
    /// The reply, or `None` while the request waits.
    reply: Option<Message>,
}

impl CausalServer {
    pub(crate) fn new(me: NodeId, replicas: &[NodeId], keys: &[Key], retransmit: Duration) -> Self {
        CausalServer {
            replica: CausalReplica::new(me.index(), replicas.len()),
            peers: replicas.iter().copied().filter(|replica| *replica != me).collect(),
            retransmit,
            created: 0,
            unacknowledged: BTreeMap::new(),
            latest: BTreeMap::new(),
            visible: keys.iter().map(|key| (*key, Value::default())).collect(),
        }
    }

    /// Returns the number of updates that some peer has not acknowledged, counted once per peer.
    pub(crate) fn unacknowledged(&self) -> usize {
        self.unacknowledged.len()
    }

    /// Returns the clients whose requests wait.
    pub(crate) fn waiting_clients(&self) -> Vec<NodeId> {
        let waiting = self.latest.iter().filter(|(_, latest)| latest.reply.is_none());
        waiting.map(|(client, _)| *client).collect()
    }

    pub(crate) fn on_request(
        &mut self,
        client: NodeId,
        id: OperationId,
        request: Request,
        token: Token,
        ctx: &mut Ctx<'_>,
    ) {
        // The provided sessions use increasing IDs, so a request with a lower ID is an old duplicate.
        match self.latest.get(&client) {
            Some(latest) if id < latest.id => {}
            Some(latest) if id == latest.id => {
                if let Some(reply) = &latest.reply {
                    ctx.send(client, reply.clone());
                }
            }
            _ => {
                self.latest.insert(client, LatestRequest { id, request, token, reply: None });
                self.try_request(client, ctx);
                self.refresh_visible();
            }
        }
    }

    pub(crate) fn on_update(&mut self, from: NodeId, number: u64, update: Update, ctx: &mut Ctx<'_>) {
        self.replica.receive(update);
        ctx.send(from, Message::Ack { number });

        for client in self.waiting_clients() {
            self.try_request(client, ctx);
        }
        self.refresh_visible();
    }

    pub(crate) fn on_ack(&mut self, from: NodeId, number: u64, ctx: &mut Ctx<'_>) {
        self.unacknowledged.remove(&(from, number));
        if self.unacknowledged.is_empty() {
            ctx.cancel_timer(Timer::Tick);
        }
    }

    pub(crate) fn tick(&mut self, ctx: &mut Ctx<'_>) {
        for (&(peer, number), update) in &self.unacknowledged {
            ctx.send(peer, Message::Update { number, update: update.clone() });
        }
        ctx.set_timer(Timer::Tick, self.retransmit);
    }

    /// Executes and answers the latest request of `client`, unless it must wait.
    fn try_request(&mut self, client: NodeId, ctx: &mut Ctx<'_>) {
        let LatestRequest { id, request, mut token, .. } = self.latest[&client].clone();
        let Some(response) = self.execute(request, &mut token, ctx) else { return };

        let reply = Message::Reply { id, response, token };
        ctx.send(client, reply.clone());
        self.latest.get_mut(&client).expect("the client has a request").reply = Some(reply);
    }

    /// Executes `request`, and broadcasts the update of a write. Returns `None` if the session must wait.
    fn execute(&mut self, request: Request, token: &mut Token, ctx: &mut Ctx<'_>) -> Option<Response> {
        match request {
            Request::Read { key } => self.replica.read(key, token).map(Response::Value),
            Request::Write { key, value } => {
                let update = self.replica.write(key, value, token)?;
                self.broadcast(&update, ctx);
                Some(Response::Written)
            }
        }
    }

    /// Sends `update` to all peers, and stores it for retransmission. The timer for that is already set unless
    /// all earlier updates have been acknowledged.
    fn broadcast(&mut self, update: &Update, ctx: &mut Ctx<'_>) {
        if self.unacknowledged.is_empty() && !self.peers.is_empty() {
            ctx.set_timer(Timer::Tick, self.retransmit);
        }
        self.created += 1;
        for &peer in &self.peers {
            self.unacknowledged.insert((peer, self.created), update.clone());
            ctx.send(peer, Message::Update { number: self.created, update: update.clone() });
        }
    }

    fn refresh_visible(&mut self) {
        for (key, visible) in &mut self.visible {
            if let Some(value) = self.replica.read(*key, &mut Token::default()) {
                *visible = value;
            }
        }
    }
}
