//! A client, which sends its requests to one node, one at a time, and never retries them.

use crate::message::Message;
use crate::node::{Ctx, Event};
use crate::server::Server;
use crate::workload::Workload;
use crate::workload::kafka::Consumer;
use simnet::{NodeId, Time};
use std::collections::VecDeque;
use std::time::Duration;

/// A request that is overdue by more than this, because the client was waiting for a reply, is skipped.
const MAX_LATENESS: Duration = Duration::from_secs(1);
/// A client gives up on its final reads after this many have failed in a row.
const MAX_FINAL_ATTEMPTS: u32 = 3;
/// The pause before a final read is repeated, in which the nodes may finish an election or a conflict.
const FINAL_RETRY_DELAY: Duration = Duration::from_secs(2);

/// What a client does. Times count from the start of the workload.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) struct Script {
    pub(crate) workload: Workload,
    pub(crate) server: NodeId,
    pub(crate) requests: VecDeque<(Duration, Message)>,
    pub(crate) timeout: Duration,
    /// The time of the final reads, or of the end of the run if there are none.
    pub(crate) final_at: Duration,
    pub(crate) final_reads: VecDeque<Message>,
    /// How often final reads may be repeated to fetch more. It stops a node that invents data forever.
    pub(crate) max_repeats: usize,
}

#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) struct Client {
    script: Script,
    coordinator: NodeId,
    /// When the workload started.
    epoch: Option<Time>,
    /// The `msg_id` of the latest request.
    msg_id: u64,
    /// The type of the request whose reply the client is waiting for.
    open: Option<&'static str>,
    /// The last message that was not the reply to the open request.
    ignored: Option<Message>,
    is_final: bool,
    failed_final_reads: u32,
    consumer: Consumer,
}

/// How a request has ended.
struct Completion {
    /// Whether the node has replied with a result.
    is_served: bool,
    /// If the request is a poll that has returned new messages, the request that commits them.
    commit: Option<Message>,
}

impl Client {
    pub(crate) fn new(script: Script, coordinator: NodeId) -> Self {
        Client {
            script,
            coordinator,
            epoch: None,
            msg_id: 0,
            open: None,
            ignored: None,
            is_final: false,
            failed_final_reads: 0,
            consumer: Consumer::default(),
        }
    }

    pub(crate) fn receive<S: Server>(&mut self, from: NodeId, message: Message, ctx: &mut Ctx<'_, S>) {
        if from == self.coordinator && self.epoch.is_none() {
            self.epoch = Some(ctx.steady());
            self.advance(ctx);
        } else if let Some(kind) = self.open
            && message.field("in_reply_to") == Some(self.msg_id)
        {
            let commit = self.consumer.advance(&message);
            let is_served = self.script.workload.is_result(kind, &message);
            ctx.output(Event::Replied(message));
            self.complete(Completion { is_served, commit }, ctx);
        } else {
            self.ignored = Some(message);
        }
    }

    pub(crate) fn wake<S: Server>(&mut self, ctx: &mut Ctx<'_, S>) {
        if self.open.is_some() {
            ctx.note("timeout");
            ctx.output(Event::TimedOut { ignored: self.ignored.take() });
            self.complete(Completion { is_served: false, commit: None }, ctx);
        } else {
            self.advance(ctx);
        }
    }

    /// Ends the open request, and sends or schedules the next one.
    fn complete<S: Server>(&mut self, completion: Completion, ctx: &mut Ctx<'_, S>) {
        let kind = self.open.take();
        let is_final_read = self.is_final && kind != Some("commit_offsets");
        if is_final_read {
            self.complete_final_read(&completion);
            let will_retry = !completion.is_served && !self.script.final_reads.is_empty();
            if will_retry {
                ctx.set_timer((), FINAL_RETRY_DELAY);
                return;
            }
        }

        match completion.commit {
            Some(commit) => self.send(&commit, ctx),
            None => self.advance(ctx),
        }
    }

    /// Updates the queue of final reads after an attempt at the first one. A read that stays in the queue is
    /// sent again.
    fn complete_final_read(&mut self, completion: &Completion) {
        if completion.is_served {
            self.failed_final_reads = 0;
        } else {
            self.failed_final_reads += 1;
            if self.failed_final_reads == MAX_FINAL_ATTEMPTS {
                self.script.final_reads.clear();
                return;
            }
        }

        // A poll that has returned messages is repeated, because the log may have more.
        let has_new_messages = completion.commit.is_some();
        if has_new_messages && self.script.max_repeats > 0 {
            self.script.max_repeats -= 1;
            return;
        }

        if completion.is_served {
            self.script.final_reads.pop_front();
        }
    }

    /// Sends the next request, or sets the timer for it.
    fn advance<S: Server>(&mut self, ctx: &mut Ctx<'_, S>) {
        let elapsed = ctx.steady() - self.epoch.unwrap_or_default();
        while let Some((at, request)) = self.script.requests.front().cloned() {
            if at > elapsed {
                ctx.set_timer((), at - elapsed);
                return;
            }
            self.script.requests.pop_front();
            if elapsed - at <= MAX_LATENESS {
                self.send(&request, ctx);
                return;
            }
        }
        if self.script.final_at > elapsed {
            ctx.set_timer((), self.script.final_at - elapsed);
            return;
        }
        if !self.is_final {
            self.is_final = true;
            self.consumer = Consumer::default();
        }
        if let Some(read) = self.script.final_reads.front().cloned() {
            self.send(&read, ctx);
        } else {
            ctx.cancel_timer(());
            ctx.output(Event::Finished);
        }
    }

    fn send<S: Server>(&mut self, request: &Message, ctx: &mut Ctx<'_, S>) {
        let mut body = self.consumer.fill_in(request);
        ctx.output(Event::Invoked { request: Message::new(&body), is_final: self.is_final });
        self.msg_id += 1;
        body["msg_id"] = self.msg_id.into();
        self.open = Some(request.kind());
        self.ignored = None;
        ctx.send(self.script.server, Message::new(&body));
        ctx.set_timer((), self.script.timeout);
    }
}
