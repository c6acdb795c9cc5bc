//! The client, which has one request outstanding at a time (§4.1). Provided code.

use crate::message::{ClientId, Message, Operation, Request};
use crate::node::{Ctx, Output, Timer};
use crate::view::{Configuration, View};
use simnet::{NodeId, StateMachine};
use std::time::Duration;

/// The storage key of the request-number. A restarted client must not reuse a number, because replicas would
/// treat the request as a duplicate.
const NUMBER: &str = "request-number";

/// Returns the client-id of the client that runs on `node`.
fn client_id(node: NodeId) -> ClientId {
    ClientId(node.0.into())
}

/// A client that runs a fixed list of operations.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Client<S: StateMachine> {
    configuration: Configuration,
    /// The latest view that the client knows. New requests go to its primary.
    view: View,
    work: Vec<Operation<S>>,
    /// The *request-number* of the latest request, counting from 1.
    pub(crate) number: u64,
    retry: Duration,
}

impl<S: StateMachine> Client<S> {
    /// Creates a client that requests the operations in `work` in order, and retransmits an unanswered
    /// request every `retry`.
    pub fn new(configuration: Configuration, work: Vec<Operation<S>>, retry: Duration) -> Self {
        Client { configuration, view: View::default(), work, number: 0, retry }
    }

    /// Returns the number of operations that have not completed.
    pub fn left(&self) -> usize {
        let completed = self.number.saturating_sub(1) as usize;
        self.work.len().saturating_sub(completed)
    }

    /// Runs at every start of the node, and sends the first request that has not been sent before.
    pub fn start(&mut self, ctx: &mut Ctx<'_, S>) {
        self.number = ctx.storage().read(NUMBER).unwrap_or(0);
        self.next(ctx);
    }

    /// Requests the next operation, or outputs `Finished` if there is none.
    fn next(&mut self, ctx: &mut Ctx<'_, S>) {
        self.number += 1;
        while ctx.skips_operation(self.number) {
            self.number += 1;
        }
        let Some(operation) = self.operation() else {
            ctx.cancel_timer(Timer::Retry);
            ctx.output(Output::Finished);
            return;
        };
        let mut storage = ctx.storage();
        storage.write(NUMBER, &self.number);
        storage.sync();
        ctx.output(Output::Asked(operation));
        self.ask(&[self.configuration.primary(self.view)], ctx);
    }

    /// Returns the operation of the current request, or `None` once all operations have completed.
    fn operation(&self) -> Option<Operation<S>> {
        self.work.get(self.number as usize - 1).cloned()
    }

    /// Sends the current request to `replicas`, and schedules its retransmission.
    fn ask(&self, replicas: &[NodeId], ctx: &mut Ctx<'_, S>) {
        let Some(operation) = self.operation() else { return };
        let request = Request { client: client_id(ctx.me()), number: self.number, operation };
        ctx.broadcast(replicas, Message::Request { epoch: self.view.epoch, request });
        ctx.set_timer(Timer::Retry, self.retry);
    }

    /// Sends an unanswered request to all replicas, since the primary may have changed.
    pub fn retry(&mut self, ctx: &mut Ctx<'_, S>) {
        self.ask(self.configuration.replicas(), ctx);
    }

    /// Handles a `Reply` or a `NewEpoch`, and ignores all other messages.
    pub fn receive(&mut self, message: Message<S>, ctx: &mut Ctx<'_, S>) {
        match message {
            Message::Reply { view, client, number, answer } => {
                let is_awaited = client == client_id(ctx.me()) && number == self.number;
                if !is_awaited || self.operation().is_none() {
                    return; // A reply to a different request.
                }
                if view.epoch == self.view.epoch {
                    self.view = view.max(self.view);
                }
                ctx.output(Output::Answered(answer));
                self.next(ctx);
            }
            Message::NewEpoch { view, configuration } if view.epoch > self.view.epoch => {
                self.view = view;
                self.configuration = configuration;
                self.ask(&[self.configuration.primary(view)], ctx);
            }
            _ => {}
        }
    }
}
