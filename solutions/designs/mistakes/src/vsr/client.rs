//! The client, which sends a request to the primary of the latest view that it knows, and retries at all replicas.

use super::message::{Body, Message, Request, Timer};
use super::mistake::Mistake;
use super::{Ctx, primary};
use judge::{Command, Config};
use std::time::Duration;

const RESEND_TIMEOUT: Duration = Duration::from_millis(100);

#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Client {
    config: Config,
    view: u64,
    number: u64,
    /// The message with the outstanding request.
    outstanding: Option<Message>,
}

impl Client {
    pub(super) fn new(config: Config) -> Self {
        Client { config, view: 0, number: 0, outstanding: None }
    }

    pub(super) fn submit(&mut self, operation: Command, ctx: &mut Ctx<'_>) {
        self.number += 1;
        let request = Request { client: ctx.me(), number: self.number, operation };
        let message = Message { view: self.view, body: Body::Request(request) };
        ctx.send(primary(&self.config, self.view), message.clone());
        ctx.set_timer(Timer::Resend, RESEND_TIMEOUT);
        self.outstanding = Some(message);
    }

    pub(super) fn resend(&self, ctx: &mut Ctx<'_>) {
        if let Some(message) = &self.outstanding {
            ctx.broadcast(&self.config.servers, message.clone());
            ctx.set_timer(Timer::Resend, RESEND_TIMEOUT);
        }
    }

    pub(super) fn receive(&mut self, message: Message, ctx: &mut Ctx<'_>) {
        let Body::Reply { number, result } = message.body else { return };
        if !Mistake::ClientForgetsLeader.is_planted() {
            self.view = self.view.max(message.view);
        }
        if self.outstanding.is_some() && (number == self.number || Mistake::AnyReplyCounts.is_planted()) {
            self.outstanding = None;
            ctx.cancel_timer(Timer::Resend);
            ctx.output(result);
        }
    }
}
