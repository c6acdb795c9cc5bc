//! Combines the client and the server into one [`Process`], and routes events to them. Provided code.

use super::call::{Answer, Call};
use super::client::Client;
use super::registry::Registry;
use super::request_id::RequestId;
use super::server::Server;
use serde::{Deserialize, Serialize};
use simnet::{Context, Names, NodeId, Observe, Process};

/// A handler's interface to the outside: messages, timers, storage and outputs.
pub type Ctx<'a> = Context<'a, Node>;

/// The messages between a client and the server.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Message {
    /// A call from a client.
    Request {
        /// Identifies the call among those of this client. Retransmissions reuse it.
        id: RequestId,
        /// The marshaled [`Call`].
        call: Vec<u8>,
    },
    /// The server's response to a request.
    Reply {
        /// The ID of the request that this reply answers.
        id: RequestId,
        /// The marshaled [`Answer`].
        answer: Vec<u8>,
    },
}

impl simnet::Message for Message {
    fn name(&self) -> &'static str {
        match self {
            Message::Request { .. } => "Request",
            Message::Reply { .. } => "Reply",
        }
    }

    fn decoded_fields(&self) -> Option<String> {
        super::labels::message(self)
    }
}

/// The timers of a client. The server has none.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Timer {
    /// The retransmission timer.
    Resend,
}

/// The events that a client reports.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Output {
    /// The client started a call.
    Called(Call),
    /// The client received the answer to its latest call.
    Answered(Answer),
    /// The client has no calls left.
    Finished,
}

/// A participant in a run.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Node {
    /// A node that makes calls.
    Client(Client),
    /// The node that executes calls.
    Server(Server),
}

impl Process for Node {
    type Message = Message;
    type Timer = Timer;
    type Output = Output;

    fn start(&mut self, ctx: &mut Ctx<'_>) {
        match self {
            Node::Client(client) => {
                client.start(ctx);
                // A client that crashed during its last call has nothing left to do.
                if client.is_done() {
                    ctx.output(Output::Finished);
                }
            }
            Node::Server(server) => server.start(ctx),
        }
    }

    fn receive(&mut self, from: NodeId, message: Message, ctx: &mut Ctx<'_>) {
        match (self, message) {
            (Node::Server(server), Message::Request { id, call }) => server.request(from, id, call, ctx),
            (Node::Client(client), Message::Reply { id, answer }) => {
                let was_done = client.is_done();
                client.answered(id, &answer, ctx);
                if client.is_done() && !was_done {
                    ctx.output(Output::Finished);
                }
            }
            // Correct nodes never send these, but a real network can deliver anything.
            (_, message) => ctx.note(format!("ignored {message:?}, which is not for this node")),
        }
    }

    fn alarm(&mut self, timer: Timer, ctx: &mut Ctx<'_>) {
        match (self, timer) {
            (Node::Client(client), Timer::Resend) => client.ask(ctx),
            (Node::Server(_), Timer::Resend) => unreachable!("the server sets no timer"),
        }
    }

    fn output_label(output: &Self::Output, _names: &Names) -> Option<String> {
        Some(super::labels::output(output))
    }
}

/// The part of a node's state that is exposed to invariant checks and space-time diagrams.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum View {
    /// The state of a client.
    Client {
        /// The number of calls that the client has started.
        begun: usize,
        /// The request ID of the call in flight, if any.
        open: Option<RequestId>,
    },
    /// The state of the server.
    Server {
        /// The current keys and values.
        registry: Registry,
        /// How many calls the server has executed. A call that is executed twice counts twice.
        carried_out: u64,
    },
}

impl Observe for Node {
    type View = View;

    fn view(&self) -> View {
        match self {
            Node::Client(client) => View::Client { begun: client.begun, open: client.open },
            Node::Server(server) => {
                View::Server { registry: server.registry.clone(), carried_out: server.carried_out }
            }
        }
    }

    fn waits_for(&self, _names: &Names) -> Option<String> {
        match self {
            Node::Client(client) => client.open.map(|id| format!("the reply to request {id}")),
            Node::Server(_) => None,
        }
    }
}
