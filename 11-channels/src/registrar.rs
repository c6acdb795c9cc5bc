//! The registrar, a Raft client that submits a node's registry commands one at a time. Provided code.
//!
//! The id of its first session serves as the node's incarnation number. A session id is a log index, so a
//! later incarnation always has a higher number.

use crate::message::Message;
use crate::peer::{Ctx, Timer};
use crate::registry::{Command, Registry, Response};
use raft::message::{Ask, Change, Refusal, Reply};
use raft::sessions::Serial;
use simnet::NodeId;
use std::collections::VecDeque;
use std::time::Duration;

/// The maximum encoded size of a `Claim`, a receiver's request for the exclusive right to deliver a message.
pub(crate) const CLAIM_BYTES: usize = 70;

/// A request that the registrar submits to Raft.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Task {
    /// Open a session, whose id becomes the node's incarnation number.
    Live,
    /// Apply a command to the registry.
    Do(Command),
    /// Change the membership of the registry's Raft cluster.
    Members(Change),
}

/// A node's queue of registry tasks, and the state of its Raft session.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Registrar {
    members: Vec<NodeId>,
    /// How long the registrar waits for a reply before it tries another member.
    retry: Duration,
    /// The maximum number of claims (requests for the exclusive right to deliver a message) in one Raft log
    /// entry.
    max_claims: usize,
    session: Option<u64>,
    /// The tag of the request in flight. Replies with other tags are ignored.
    tag: u64,
    target: usize,
    /// The leader according to this node's own Raft member.
    leader: Option<NodeId>,
    /// Whether the registrar has followed a redirect since its last timeout. It follows only one, so that two
    /// members that name each other as leader cannot cause a busy loop.
    was_redirected: bool,
    /// The unfinished tasks, of which the first is in flight.
    tasks: VecDeque<Task>,
}

impl Registrar {
    /// Creates a registrar that sends its requests to `members`.
    pub fn new(members: Vec<NodeId>, retry: Duration, max_claims: usize) -> Self {
        Registrar {
            members,
            retry,
            max_claims,
            session: None,
            tag: 0,
            target: 0,
            leader: None,
            was_redirected: false,
            tasks: VecDeque::new(),
        }
    }

    /// Requests an incarnation number when the node starts.
    pub fn start(&mut self, ctx: &mut Ctx<'_>) {
        // Derive tags from the time, so that a reply to an earlier incarnation is not mistaken for a current
        // one.
        self.tag = ctx.now().as_micros() << 12;
        self.tasks.push_back(Task::Live);
        if self.members.contains(&ctx.me()) {
            // Send nothing yet, because `follow` is called once this node's own Raft member knows the leader.
            ctx.set_timer(Timer::Registrar, self.retry);
        } else {
            self.next(ctx);
        }
    }

    /// Switches to the leader that this node's Raft member has learned of, and resends the current task
    /// immediately.
    pub fn follow(&mut self, leader: Option<NodeId>, ctx: &mut Ctx<'_>) {
        if leader == self.leader {
            return;
        }
        self.leader = leader;
        if let Some(index) = self.index_of(leader) {
            self.target = index;
            self.ask(ctx);
        }
    }

    /// Returns the index of `leader` in `members`, if the leader is known and is one of them.
    fn index_of(&self, leader: Option<NodeId>) -> Option<usize> {
        let leader = leader?;
        self.members.iter().position(|member| *member == leader)
    }

    /// Returns whether there are no unfinished tasks.
    pub fn is_idle(&self) -> bool {
        self.tasks.is_empty()
    }

    /// Returns whether `task` is queued or in flight.
    pub fn has(&self, task: &Task) -> bool {
        self.tasks.contains(task)
    }

    /// Queues a request for the Raft cluster. Claims on exactly-once messages are merged into a queued batch
    /// of claims if possible.
    pub fn bring(&mut self, task: Task, ctx: &mut Ctx<'_>) {
        // The first task is in flight, so it cannot be extended.
        if self.tasks.len() > 1
            && let Task::Do(Command::Claim(more)) = &task
            && let Some(Task::Do(Command::Claim(claims))) = self.tasks.back_mut()
            && claims.len() < self.max_claims
        {
            claims.extend(more);
            return;
        }
        self.tasks.push_back(task);
        if self.tasks.len() == 1 {
            self.next(ctx);
        }
    }

    /// Handles a timeout by retrying with the next member.
    pub fn wake(&mut self, ctx: &mut Ctx<'_>) {
        self.target += 1;
        self.was_redirected = false;
        self.ask(ctx);
    }

    /// Starts the first task under a new tag.
    fn next(&mut self, ctx: &mut Ctx<'_>) {
        self.tag += 1;
        self.was_redirected = false;
        self.ask(ctx);
    }

    /// Sends the first task to the current target, and sets the timeout.
    fn ask(&mut self, ctx: &mut Ctx<'_>) {
        let Some(task) = self.tasks.front() else {
            // Set the timer, so that the node compares the registry with its open receivers once more. It may
            // have been evicted from the registry while its last command was in flight.
            ctx.set_timer(Timer::Registrar, self.retry);
            return;
        };
        let ask = match (task, self.session) {
            (Task::Members(change), _) => Ask::Change(*change),
            (Task::Do(command), Some(session)) => {
                Ask::Do { serial: Serial { session, number: self.tag }, command: command.clone() }
            }
            (Task::Live | Task::Do(_), _) => Ask::Open,
        };
        let member = self.members[self.target % self.members.len()];
        ctx.send(member, Message::Log(raft::Message::Request { tag: self.tag, ask }));
        ctx.set_timer(Timer::Registrar, self.retry);
    }

    /// Like [`answered`](Self::answered), for a reply from the member `from`. If that member has answered as the
    /// leader, the next request goes to it, even if the registrar has meanwhile retried with another member.
    pub(crate) fn receive(
        &mut self,
        from: NodeId,
        tag: u64,
        reply: Reply<Registry>,
        ctx: &mut Ctx<'_>,
    ) -> Option<(Task, Result<Response, u64>)> {
        let is_from_leader = self.awaits(tag) && !matches!(reply, Reply::NotLeader { .. });
        if is_from_leader && let Some(index) = self.index_of(Some(from)) {
            self.target = index;
        }
        self.answered(tag, reply, ctx)
    }

    /// Returns whether `tag` belongs to the request in flight.
    fn awaits(&self, tag: u64) -> bool {
        tag == self.tag && !self.tasks.is_empty()
    }

    /// Handles a Raft reply. If it completes a task, returns that task with `Ok` and the registry's response,
    /// or with `Err` and the incarnation number for [`Task::Live`].
    pub fn answered(
        &mut self,
        tag: u64,
        reply: Reply<Registry>,
        ctx: &mut Ctx<'_>,
    ) -> Option<(Task, Result<Response, u64>)> {
        if !self.awaits(tag) {
            return None;
        }
        let result = match reply {
            Reply::Opened { session } => {
                self.session = Some(session);
                if self.tasks.front() != Some(&Task::Live) {
                    // This session replaces an expired one, so the task itself must still be sent.
                    self.next(ctx);
                    return None;
                }
                Err(session)
            }
            Reply::NotLeader { leader } => {
                if !self.was_redirected
                    && let Some(index) = self.index_of(leader)
                {
                    self.was_redirected = true;
                    self.target = index;
                    self.ask(ctx);
                }
                return None;
            }
            // These refusals are temporary, so the request is retried when the timer fires.
            Reply::Refused(Refusal::UnderWay | Refusal::TooEarly | Refusal::Behind) => return None,
            Reply::Expired => {
                // The command may already have been applied, but registry commands are idempotent.
                self.session = None;
                self.next(ctx);
                return None;
            }
            Reply::Done(response) => Ok(response),
            Reply::Changed | Reply::Refused(_) | Reply::Status(_) | Reply::TooLong { .. } => {
                Ok(Response::Done)
            }
        };
        let done = self.tasks.pop_front()?;
        self.next(ctx);
        Some((done, result))
    }
}
