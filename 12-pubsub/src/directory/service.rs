//! The server side of the `coordination` directory: lab 06's server on one node, or lab 10's ensemble on
//! several. Provided code.

use super::{Ctx, Layout, Message, Timer};
use coordination::server::{Server, Settings};
use raft::ensemble::{self, Replica};
use raft::node::Notice;
use raft::{Config, Member, Pace};
use simnet::{Context, NodeId, Process};

/// A coordination server.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Service {
    /// A standalone server, without replication.
    Alone(coordination::node::Node),
    /// A member of an ensemble.
    Member(ensemble::Node),
}

impl Service {
    pub(super) fn new(me: NodeId, layout: &Layout) -> Self {
        let election = layout.pace.election;
        // The server allows session timeouts of 2 to 20 ticks. Choose the tick so that the shortest timeout
        // equals the brokers' leadership lease, `election`.
        let settings = Settings { tick_ms: (election.as_millis() / 2) as u32, ..Settings::default() };
        // An ensemble needs at least two servers.
        let [_, .., last] = layout.servers()[..] else {
            return Service::Alone(coordination::node::Node::Server(Box::new(Server::new(settings))));
        };
        let servers = layout.servers();
        let listed_nodes = Some(servers.len() as u32);
        let pace = Pace { election: election / 2, heartbeat: election / 10, listed_nodes, ..Pace::default() };
        let mut member = Member::new(Config::of(servers.iter().copied()), last.0 + 1, pace);
        if layout.asks_first {
            member = member.among(servers.iter().copied()).asking_first();
        }
        // Pass `me` as the node id of the clients. Members need not forward requests, because clients find
        // the Raft leader themselves.
        Service::Member(ensemble::Node::Member(Box::new(Replica::new(member, me, settings))))
    }

    /// Starts the server. Like the other handlers, it returns the notices for the operator.
    pub(super) fn start(&mut self, ctx: &mut Ctx<'_>) -> Vec<Notice> {
        match self {
            Service::Alone(server) => run_standalone(ctx, |ctx| server.start(ctx)),
            Service::Member(member) => run_member(ctx, |ctx| member.start(ctx)),
        }
    }

    pub(super) fn receive(&mut self, from: NodeId, message: Message, ctx: &mut Ctx<'_>) -> Vec<Notice> {
        match (self, message) {
            (Service::Alone(server), Message::Service(message)) => {
                run_standalone(ctx, |ctx| server.receive(from, *message, ctx))
            }
            (Service::Member(member), Message::Service(message)) => {
                run_member(ctx, |ctx| member.receive(from, ensemble::Message::Words(*message), ctx))
            }
            (Service::Member(member), Message::Raft(message)) => {
                run_member(ctx, |ctx| member.receive(from, ensemble::Message::Log(*message), ctx))
            }
            (_, message) => {
                super::ignore(&message, ctx);
                Vec::new()
            }
        }
    }

    pub(super) fn alarm(&mut self, timer: ensemble::Timer, ctx: &mut Ctx<'_>) -> Vec<Notice> {
        match (self, timer) {
            (Service::Alone(server), ensemble::Timer::Service(timer)) => {
                run_standalone(ctx, |ctx| server.alarm(timer, ctx))
            }
            (Service::Member(member), timer) => run_member(ctx, |ctx| member.alarm(timer, ctx)),
            (Service::Alone(_), ensemble::Timer::Log(_)) => unreachable!("only an ensemble runs Raft"),
        }
    }
}

fn run_standalone(ctx: &mut Ctx<'_>, react: impl FnOnce(&mut coordination::node::Ctx<'_>)) -> Vec<Notice> {
    let timer = |timer| Timer::Service(ensemble::Timer::Service(timer));
    ctx.part(|message| Message::Service(Box::new(message)), timer, react);
    Vec::new()
}

fn run_member(ctx: &mut Ctx<'_>, react: impl FnOnce(&mut Context<'_, ensemble::Node>)) -> Vec<Notice> {
    let message = |message| match message {
        ensemble::Message::Words(message) => Message::Service(Box::new(message)),
        ensemble::Message::Log(message) => Message::Raft(Box::new(message)),
    };
    let mut notices = Vec::new();
    for output in ctx.part(message, Timer::Service, react) {
        if let ensemble::Output::Noticed(
            notice @ (Notice::AwaitsReply(_) | Notice::Returns | Notice::Renewed),
        ) = output
        {
            notices.push(notice);
        }
    }
    notices
}
