//! Viewstamped Replication, as in *Viewstamped Replication Revisited* (2012), with its state on disk.
//!
//! The stored state makes the paper's recovery protocol unnecessary. A replica also sends `DoViewChange` as soon
//! as it enters a view, because it cannot forget that view.

mod client;
mod log;
mod message;
mod mistake;
mod normal;
mod replica;
mod service;
mod view_change;

use client::Client;
use judge::{Command, Config, Design, Response, Slot, Status};
use message::{Message, Timer};
use replica::Replica;
use simnet::{Context, NodeId, Process};

type Ctx<'a> = Context<'a, Node>;

/// A replica or a client.
#[derive(Clone, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Node {
    /// A primary or a backup.
    Replica(Box<Replica>),
    /// A client.
    Client(Client),
}

impl Node {
    fn replica(&self) -> Option<&Replica> {
        match self {
            Node::Replica(replica) => Some(replica),
            Node::Client(_) => None,
        }
    }
}

/// Returns the primary of `view`.
fn primary(config: &Config, view: u64) -> NodeId {
    config.servers[view as usize % config.servers.len()]
}

impl Process for Node {
    type Message = Message;
    type Timer = Timer;
    type Output = Response;

    fn start(&mut self, ctx: &mut Ctx<'_>) {
        if let Node::Replica(replica) = self {
            replica.start(ctx);
        }
    }

    fn receive(&mut self, from: NodeId, message: Message, ctx: &mut Ctx<'_>) {
        match self {
            Node::Replica(replica) => replica.receive(from, message, ctx),
            Node::Client(client) => client.receive(message, ctx),
        }
    }

    fn alarm(&mut self, timer: Timer, ctx: &mut Ctx<'_>) {
        match self {
            Node::Replica(replica) if timer == Timer::Commit => replica.send_commit(ctx),
            Node::Replica(replica) => replica.start_next_view(ctx),
            Node::Client(client) => client.resend(ctx),
        }
    }
}

impl Design for Node {
    fn server(me: NodeId, config: &Config) -> Self {
        Node::Replica(Box::new(Replica::new(me, config.clone())))
    }

    fn client(_me: NodeId, config: &Config) -> Self {
        Node::Client(Client::new(config.clone()))
    }

    fn submit(&mut self, command: Command, ctx: &mut Ctx<'_>) {
        if let Node::Client(client) = self {
            client.submit(command, ctx);
        }
    }

    fn status(&self) -> Option<Status<'_>> {
        self.replica().map(Replica::status)
    }

    fn slot(&self, index: u64) -> Slot {
        self.replica().map_or(Slot::Empty, |replica| replica.slot(index))
    }
}
