//! A simulated client that sends its requests one at a time and retries each until it is answered. Provided
//! code.

use crate::message::{Ask, Change, Message, Refusal, Reply};
use crate::node::{Ctx, Output, Timer};
use crate::sessions::Serial;
use serde::{Deserialize, Serialize};
use simnet::{NodeId, StateMachine};
use std::time::Duration;

/// One step of a client's workload.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Task<S: StateMachine> {
    /// Execute this command.
    Do(S::Command),
    /// Change the membership.
    Change(Change),
    /// Start a leadership transfer to this member.
    Transfer(NodeId),
    /// Transfer leadership to this member, and wait until it has become leader.
    Lead(NodeId),
}

/// A client that works through a fixed list of tasks.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Client<S: StateMachine> {
    members: Vec<NodeId>,
    work: Vec<Task<S>>,
    /// The pause between a reply and the next request.
    every: Duration,
    /// How long the client waits for a reply before it tries another member.
    retry: Duration,
    session: Option<u64>,
    /// The number of completed tasks.
    pub(crate) done: usize,
    /// The tag of the request in flight. Replies with other tags are ignored.
    tag: u64,
    /// The index in `members` of the member that requests are sent to.
    target: usize,
    /// Whether the client has followed a redirect since its last timeout. It follows only one, so that two
    /// members that name each other as leader cannot cause a busy loop.
    was_redirected: bool,
    /// Whether the client has started the current task, reported that as `Output::Asked`, and is waiting for
    /// the reply.
    is_waiting: bool,
    /// How often the leader has refused the current task with [`Refusal::Behind`], because the learner to be
    /// promoted has not caught up.
    behind: u32,
}

/// How often a client retries promoting a learner that is behind. There is a limit because the learner may
/// never start.
pub(crate) const MAX_PROMOTION_RETRIES: u32 = 20;

impl<S: StateMachine> Client<S> {
    /// Creates a client that sends `work` to `members`, starting with the member at index `first_target`.
    ///
    /// It pauses for `every` between tasks, and tries the next member after `retry` without a reply.
    pub fn new(
        members: Vec<NodeId>,
        work: Vec<Task<S>>,
        first_target: usize,
        every: Duration,
        retry: Duration,
    ) -> Self {
        let target = first_target % members.len().max(1);
        Client {
            members,
            work,
            every,
            retry,
            session: None,
            done: 0,
            tag: 0,
            target,
            was_redirected: false,
            is_waiting: false,
            behind: 0,
        }
    }

    /// Returns the total number of tasks.
    pub fn tasks(&self) -> usize {
        self.work.len()
    }

    /// Sends the first request.
    pub fn start(&mut self, ctx: &mut Ctx<'_, S>) {
        self.next(ctx);
    }

    /// Handles the timer, which means that a request has timed out or that the next one is due.
    pub fn wake(&mut self, ctx: &mut Ctx<'_, S>) {
        if self.is_waiting {
            self.target = (self.target + 1) % self.members.len();
        }
        self.next(ctx);
    }

    /// Starts or retries the current task. A session is opened before the first command.
    fn next(&mut self, ctx: &mut Ctx<'_, S>) {
        while !self.is_waiting && ctx.skips_operation(self.done as u64 + 1) && self.done + 1 < self.work.len()
        {
            self.done += 1;
            self.tag += 1;
        }
        let Some(task) = self.work.get(self.done) else { return };
        if !self.is_waiting {
            self.is_waiting = true;
            self.tag += 1;
            ctx.output(Output::Asked(task.clone()));
        }
        self.was_redirected = false;
        self.ask(ctx);
    }

    fn ask(&mut self, ctx: &mut Ctx<'_, S>) {
        let ask = match (&self.work[self.done], self.session) {
            (Task::Do(_), None) => Ask::Open,
            (Task::Do(command), Some(session)) => {
                Ask::Do { serial: Serial { session, number: self.tag }, command: command.clone() }
            }
            (Task::Change(change), _) => Ask::Change(*change),
            (Task::Transfer(to) | Task::Lead(to), _) => Ask::Transfer(*to),
        };
        ctx.send(self.members[self.target], Message::Request { tag: self.tag, ask });
        ctx.set_timer(Timer::Retry, self.retry);
    }

    /// Handles a reply from the member `from`. If that member has answered as the leader, the next request goes to it,
    /// even if the reply was so slow that the client has meanwhile retried with another member.
    pub(crate) fn receive(&mut self, from: NodeId, tag: u64, reply: Reply<S>, ctx: &mut Ctx<'_, S>) {
        let is_from_leader = self.awaits(tag) && !matches!(reply, Reply::NotLeader { .. });
        if is_from_leader && let Some(index) = self.members.iter().position(|member| *member == from) {
            self.target = index;
        }
        self.answered(tag, reply, ctx);
    }

    /// Returns whether `tag` belongs to the request in flight.
    fn awaits(&self, tag: u64) -> bool {
        self.is_waiting && tag == self.tag
    }

    /// Handles a reply as if it came from the member that got the latest copy of the request.
    /// [`Node::Client`](crate::Node::Client) knows the sender, and continues with that member instead.
    pub fn answered(&mut self, tag: u64, reply: Reply<S>, ctx: &mut Ctx<'_, S>) {
        if !self.awaits(tag) {
            return;
        }
        match reply {
            Reply::Opened { session } => {
                if self.session.is_none() {
                    self.session = Some(session);
                    // Use a new tag, so that a duplicate of this reply is not mistaken for the command's
                    // reply.
                    self.tag += 1;
                    self.ask(ctx);
                }
            }
            Reply::NotLeader { leader } => {
                if !self.was_redirected
                    && let Some(index) = self.members.iter().position(|member| Some(*member) == leader)
                {
                    self.was_redirected = true;
                    self.target = index;
                    self.ask(ctx);
                }
            }
            // These refusals are temporary, so the request is retried when the timer fires.
            Reply::Refused(Refusal::UnderWay | Refusal::TooEarly) => {}
            Reply::Refused(Refusal::Behind) if self.behind < MAX_PROMOTION_RETRIES => self.behind += 1,
            Reply::Expired => {
                self.session = None;
                self.finish(reply, ctx);
            }
            Reply::Changed => match self.work[self.done] {
                Task::Lead(to) if to != self.members[self.target] => self.ask_again_at(to, ctx),
                _ => self.finish(reply, ctx),
            },
            Reply::Done(_) | Reply::Refused(_) | Reply::Status(_) | Reply::TooLong { .. } => {
                self.finish(reply, ctx)
            }
        }
    }

    /// Makes the next retry go to `member`, and come soon. A [`Task::Lead`] needs the confirmation of the new leader.
    fn ask_again_at(&mut self, member: NodeId, ctx: &mut Ctx<'_, S>) {
        if let Some(index) = self.members.iter().position(|other| *other == member) {
            // The timer handler advances to the next member, so select the one before the target.
            self.target = (index + self.members.len() - 1) % self.members.len();
        }
        ctx.set_timer(Timer::Retry, self.retry / 4);
    }

    /// Reports the reply to the current task, and starts or schedules the next task, if there is one.
    fn finish(&mut self, reply: Reply<S>, ctx: &mut Ctx<'_, S>) {
        ctx.output(Output::Answered(reply));
        self.is_waiting = false;
        self.behind = 0;
        self.done += 1;
        if self.done == self.work.len() {
            ctx.cancel_timer(Timer::Retry);
            ctx.output(Output::Finished);
        } else if self.every.is_zero() {
            self.next(ctx);
        } else {
            ctx.set_timer(Timer::Retry, self.every);
        }
    }
}
