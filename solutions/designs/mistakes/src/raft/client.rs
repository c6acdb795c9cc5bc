//! The client, which follows one redirect per timeout, and otherwise tries the servers in turn.

use super::Ctx;
use super::message::{Message, Request, Timer};
use super::mistake::Mistake;
use judge::{Command, Config, Response};
use simnet::NodeId;
use std::time::Duration;

const RETRY_TIMEOUT: Duration = Duration::from_millis(100);

#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Client {
    servers: u32,
    leader: NodeId,
    timeouts: u32,
    commands: u64,
    pending: Option<Request>,
    may_follow_redirect: bool,
}

impl Client {
    pub(super) fn new(config: &Config) -> Self {
        Client {
            servers: config.servers.len() as u32,
            leader: NodeId(0),
            timeouts: 0,
            commands: 0,
            pending: None,
            may_follow_redirect: false,
        }
    }

    pub(super) fn submit(&mut self, command: Command, ctx: &mut Ctx<'_>) {
        self.commands += 1;
        self.pending = Some(Request { client: ctx.me(), number: self.commands, command });
        if Mistake::ClientForgetsLeader.is_planted() {
            self.leader = NodeId(0);
        }
        self.start_attempt(self.leader, ctx);
    }

    pub(super) fn retry(&mut self, ctx: &mut Ctx<'_>) {
        self.timeouts += 1;
        self.start_attempt(NodeId(self.timeouts % self.servers), ctx);
    }

    fn start_attempt(&mut self, server: NodeId, ctx: &mut Ctx<'_>) {
        if let Some(request) = &self.pending {
            self.may_follow_redirect = true;
            ctx.send(server, Message::Request(request.clone()));
            ctx.set_timer(Timer::Retry, RETRY_TIMEOUT);
        }
    }

    pub(super) fn on_redirect(&mut self, leader: NodeId, ctx: &mut Ctx<'_>) {
        if let Some(request) = &self.pending
            && self.may_follow_redirect
        {
            self.may_follow_redirect = false;
            ctx.send(leader, Message::Request(request.clone()));
        }
    }

    pub(super) fn on_reply(&mut self, from: NodeId, number: u64, response: Response, ctx: &mut Ctx<'_>) {
        let is_current = number == self.commands || Mistake::AnyReplyCounts.is_planted();
        if is_current && self.pending.is_some() {
            self.pending = None;
            self.leader = from;
            ctx.cancel_timer(Timer::Retry);
            ctx.output(response);
        }
    }
}
