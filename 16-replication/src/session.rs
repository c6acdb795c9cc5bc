//! The client node, which runs a workload on one of the three stores. Provided code.
//!
//! It gives each operation an ID, sets the timers, and reports the outputs from which the history is built.

use crate::abd::AbdClient;
use crate::causal::Token;
use crate::client::Client;
use crate::message::{Message, OperationId, Output, Request, Response, Timer};
use crate::node::Ctx;
use crate::quorum::QuorumClient;
use crate::rules::RESPONSE;
use crate::workload::Workload;
use simnet::NodeId;
use std::time::Duration;

/// The highest number of a client. The last two decimal digits of an operation's ID are that number.
pub(crate) const MAX_CLIENTS: u64 = 99;

/// The name of the record with the number of operations that the client has started.
const STARTED: &str = "started";

/// The protocol that a session uses.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Backend {
    Quorum(QuorumClient),
    Abd(AbdClient),
    Causal(CausalClient),
}

/// The settings of a session.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Settings {
    /// The client's number, counting from 1.
    pub(crate) number: u64,
    pub(crate) workload: Workload,
    pub(crate) retransmit: Duration,
    pub(crate) abandon_after: Option<Duration>,
}

/// A client that performs the operations of its workload, one after another.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Session {
    settings: Settings,
    backend: Backend,
    /// The number of operations that the client has started, including those before a crash.
    started: u64,
    pub(crate) in_progress: Option<Request>,
    /// Whether the previous operation was abandoned. The next one then has no timeout, so that a client
    /// cannot finish its workload without ever receiving a response.
    has_just_abandoned: bool,
}

impl Session {
    pub(crate) fn new(settings: Settings, backend: Backend) -> Self {
        Session { settings, backend, started: 0, in_progress: None, has_just_abandoned: false }
    }

    pub(crate) fn start(&mut self, ctx: &mut Ctx<'_>) {
        self.started = ctx.storage().read(STARTED).unwrap_or(0);
        self.schedule_next(ctx);
    }

    pub(crate) fn receive(&mut self, from: NodeId, message: Message, ctx: &mut Ctx<'_>) {
        let response = match (&mut self.backend, message) {
            (Backend::Quorum(client), message) => deliver(client, from, message, ctx),
            (Backend::Abd(client), message) => deliver(client, from, message, ctx),
            (Backend::Causal(client), message) => client.receive(message),
        };
        if let Some(response) = response {
            self.complete(response, ctx);
        }
    }

    pub(crate) fn on_timer(&mut self, timer: Timer, ctx: &mut Ctx<'_>) {
        match timer {
            Timer::Next => self.invoke_next(ctx),
            Timer::Tick => {
                match &mut self.backend {
                    Backend::Quorum(client) => client.tick(ctx),
                    Backend::Abd(client) => client.tick(ctx),
                    Backend::Causal(client) => client.send_request(ctx),
                }
                ctx.set_timer(Timer::Tick, self.settings.retransmit);
            }
            Timer::Abandon => {
                // The last operation is never abandoned, because only the next invocation would end it.
                let has_next = self.settings.workload.pause_before(self.started, ctx).is_some();
                if has_next {
                    self.has_just_abandoned = true;
                    self.invoke_next(ctx);
                }
            }
        }
    }

    fn schedule_next(&self, ctx: &mut Ctx<'_>) {
        match self.settings.workload.pause_before(self.started, ctx) {
            Some(pause) => ctx.set_timer(Timer::Next, pause),
            None => ctx.output(Output::Finished),
        }
    }

    /// Passes over the operations that shrinking has removed. It draws their random numbers, so that the later
    /// operations stay the same.
    fn skip_operations(&mut self, ctx: &mut Ctx<'_>) {
        let workload = &self.settings.workload;
        while ctx.skips_operation(self.started + 1) {
            workload.request(self.started, 0, ctx);
            if let Backend::Causal(client) = &self.backend {
                client.choose_replica(ctx);
            }
            if workload.pause_before(self.started + 1, ctx).is_none() {
                return;
            }
            self.started += 1;
        }
    }

    fn invoke_next(&mut self, ctx: &mut Ctx<'_>) {
        self.skip_operations(ctx);

        // For example, the third operation of client 2 has the ID 302.
        let id = OperationId((self.started + 1) * (MAX_CLIENTS + 1) + self.settings.number);
        let request = self.settings.workload.request(self.started, id.0, ctx);

        // No message with this ID leaves the node before the sync, so no other operation can use it after a
        // crash.
        self.started += 1;
        ctx.storage().write(STARTED, &self.started);
        ctx.storage().sync();

        self.in_progress = Some(request);
        ctx.output(Output::Asked(request));
        match &mut self.backend {
            Backend::Quorum(client) => client.invoke(id, request, ctx),
            Backend::Abd(client) => client.invoke(id, request, ctx),
            Backend::Causal(client) => client.invoke(id, request, ctx),
        }

        ctx.set_timer(Timer::Tick, self.settings.retransmit);
        if let Some(timeout) = self.settings.abandon_after
            && !self.has_just_abandoned
        {
            ctx.set_timer(Timer::Abandon, timeout);
        }
    }

    fn complete(&mut self, response: Response, ctx: &mut Ctx<'_>) {
        match (self.in_progress.take(), response) {
            (Some(Request::Read { .. }), Response::Value(_)) => {}
            (Some(Request::Write { .. }), Response::Written) => {}
            (Some(request), _) => panic!("{RESPONSE}: {request} returned {response:?}"),
            (None, _) => panic!("{RESPONSE}: {response:?} was returned while no operation was in progress"),
        }
        self.has_just_abandoned = false;
        ctx.cancel_timer(Timer::Tick);
        ctx.cancel_timer(Timer::Abandon);

        ctx.output(Output::Answered(response));
        self.schedule_next(ctx);
    }
}

fn deliver(client: &mut dyn Client, from: NodeId, message: Message, ctx: &mut Ctx<'_>) -> Option<Response> {
    match message {
        Message::Value { id, version } => client.on_value(from, id, version, ctx),
        Message::Stored { id } => client.on_stored(from, id, ctx),
        _ => None,
    }
}

/// The client of the causal store.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct CausalClient {
    /// The replicas among which the client chooses one for each operation.
    replicas: Vec<NodeId>,
    token: Token,
    call: Option<Call>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Call {
    id: OperationId,
    request: Request,
    /// A request is retransmitted only to this replica, because another one would execute a write again.
    replica: NodeId,
}

impl CausalClient {
    pub(crate) fn new(replicas: Vec<NodeId>) -> Self {
        CausalClient { replicas, token: Token::default(), call: None }
    }

    fn choose_replica(&self, ctx: &mut Ctx<'_>) -> NodeId {
        self.replicas[ctx.random(self.replicas.len() as u64) as usize]
    }

    fn invoke(&mut self, id: OperationId, request: Request, ctx: &mut Ctx<'_>) {
        let replica = self.choose_replica(ctx);
        self.call = Some(Call { id, request, replica });
        self.send_request(ctx);
    }

    fn send_request(&self, ctx: &mut Ctx<'_>) {
        if let Some(Call { id, request, replica }) = self.call {
            ctx.send(replica, Message::Request { id, request, token: self.token.clone() });
        }
    }

    fn receive(&mut self, message: Message) -> Option<Response> {
        let Message::Reply { id, response, token } = message else { return None };
        if self.call?.id != id {
            return None;
        }
        self.call = None;
        self.token = token;
        Some(response)
    }
}
