//! Raft, as in Figure 2 of the paper, with snapshots and ReadIndex reads.
//!
//! A server applies its committed entries in a separate event, as an implementation with an apply thread does.

mod client;
mod election;
mod follower;
mod leader;
mod log;
mod message;
mod mistake;
mod server;
mod state;

use client::Client;
use judge::{Command, Config, Design, Response, Slot, Status};
use message::{Message, Timer};
use server::Server;
use simnet::{Context, NodeId, Process};

type Ctx<'a> = Context<'a, Node>;

/// A Raft server or a client.
#[derive(Clone, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Node {
    /// A follower, candidate or leader.
    Server(Box<Server>),
    /// A client.
    Client(Client),
}

impl Process for Node {
    type Message = Message;
    type Timer = Timer;
    type Output = Response;

    fn start(&mut self, ctx: &mut Ctx<'_>) {
        match self {
            Node::Server(server) => server.recover(ctx),
            Node::Client(_) => {}
        }
    }

    fn receive(&mut self, from: NodeId, message: Message, ctx: &mut Ctx<'_>) {
        match (self, message) {
            (Node::Server(server), Message::Request(request)) => server.on_request(request, ctx),
            (Node::Server(server), Message::Peer { term, rpc }) => server.on_rpc(from, term, rpc, ctx),
            (Node::Client(client), Message::Reply { number, response }) => {
                client.on_reply(from, number, response, ctx);
            }
            (Node::Client(client), Message::Redirect { leader }) => client.on_redirect(leader, ctx),
            _ => {}
        }
    }

    fn alarm(&mut self, timer: Timer, ctx: &mut Ctx<'_>) {
        match (self, timer) {
            (Node::Server(server), Timer::Election) => server.start_election(ctx),
            (Node::Server(server), Timer::Heartbeat) => server.send_heartbeats(ctx),
            (Node::Server(server), Timer::Apply) => server.apply_committed(ctx),
            (Node::Client(client), Timer::Retry) => client.retry(ctx),
            _ => {}
        }
    }
}

impl Design for Node {
    fn server(me: NodeId, config: &Config) -> Self {
        Node::Server(Box::new(Server::new(me, config)))
    }

    fn client(_me: NodeId, config: &Config) -> Self {
        Node::Client(Client::new(config))
    }

    fn submit(&mut self, command: Command, ctx: &mut Ctx<'_>) {
        match self {
            Node::Server(_) => unreachable!("only a client is given commands"),
            Node::Client(client) => client.submit(command, ctx),
        }
    }

    fn status(&self) -> Option<Status<'_>> {
        match self {
            Node::Server(server) => Some(server.status()),
            Node::Client(_) => None,
        }
    }

    fn slot(&self, index: u64) -> Slot {
        match self {
            Node::Server(server) => server.slot(index),
            Node::Client(_) => Slot::Empty,
        }
    }
}
