//! [Admission control](simnet::admission) for the writes of clients with sessions. Provided code.
//!
//! A leader cannot take an entry back, so it replicates every write in its log, even if the client has given up. Under
//! overload, writes therefore wait outside the log, where they can still be refused.

use crate::log::Payload;
use crate::member::{Caller, Member, encoded_size};
use crate::message::{Refusal, Reply};
use crate::node::Ctx;
use crate::sessions::Serial;
use simnet::admission::{Decision, Queue, Window};
use simnet::{StateMachine, Time};
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// How long an entry should take to commit on a busy link. Heartbeats wait behind the entries, so this is well below
/// the election timeout of `raft serve`.
const TARGET_DELAY: Duration = Duration::from_millis(500);
/// The size that the uncommitted writes may have on any link.
const MIN_WINDOW_BYTES: usize = 16 << 10;
/// How long a write may wait before it is refused. This is half of the default timeout of `raft shell`.
pub(crate) const MAX_WAIT: Duration = Duration::from_secs(5);
/// The size up to which a write does not wait, so that large values cannot make a lease's renewal fail.
pub(crate) const SMALL_WRITE_BYTES: u64 = 512;

/// A write that is not in the log yet.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Write<S: StateMachine> {
    serial: Serial,
    command: S::Command,
}

/// A write that is in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Proposal {
    index: u64,
    bytes: usize,
}

/// The writes that a leader has received and not committed.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Backlog<S: StateMachine> {
    queue: Queue<Write<S>>,
    /// The sender of the latest copy of each waiting write, by its session and its number.
    callers: BTreeMap<(u64, u64), Caller>,
    proposals: VecDeque<Proposal>,
}

impl<S: StateMachine> Backlog<S> {
    /// Queues a write. A copy of a waiting write only takes over its reply.
    pub(crate) fn push(&mut self, caller: Caller, serial: Serial, command: S::Command, now: Time) {
        let is_new = self.callers.insert((serial.session, serial.number), caller).is_none();
        if is_new {
            let bytes = encoded_size(&command);
            self.queue.push(Write { serial, command }, bytes, now + MAX_WAIT);
        }
    }

    /// Frees the room of the proposals up to the index `commit`.
    fn complete_up_to(&mut self, commit: u64, now: Time) {
        while let Some(proposal) = self.proposals.pop_front_if(|proposal| proposal.index <= commit) {
            self.queue.complete(proposal.bytes, now);
        }
    }

    /// Frees the room of all proposals, because another leader may replace them.
    fn release_all(&mut self) {
        for proposal in self.proposals.drain(..) {
            self.queue.release(proposal.bytes);
        }
    }
}

impl<S: StateMachine> Member<S> {
    /// Makes the member, as leader, keep only as many uncommitted writes as it commits in 500 ms. Further writes
    /// wait, and get [`Refusal::Overloaded`] after 5 s. Only an [`Ask::Do`](crate::Ask::Do) whose command exceeds
    /// 512 bytes is affected.
    #[must_use]
    pub fn with_admission_control(mut self) -> Self {
        let queue = Queue::new(Window::new(MIN_WINDOW_BYTES, TARGET_DELAY));
        self.deployment.backlog =
            Some(Box::new(Backlog { queue, callers: BTreeMap::new(), proposals: VecDeque::new() }));
        self
    }

    /// Proposes the waiting writes that fit, and answers those that this member will not propose.
    pub(crate) fn admit_writes(&mut self, ctx: &mut Ctx<'_, S>) {
        let Some(mut backlog) = self.deployment.backlog.take() else { return };
        backlog.complete_up_to(self.commit, ctx.steady());
        if !self.takes_requests() {
            backlog.release_all();
        }

        while let Some(decision) = backlog.queue.poll(ctx.steady()) {
            let (Decision::Start(write, _) | Decision::Refuse(write)) = &decision;
            let key = (write.serial.session, write.serial.number);
            let caller = backlog.callers.remove(&key).expect("every waiting write has a caller");
            match decision {
                Decision::Refuse(_) => caller.reply(Reply::Refused(Refusal::Overloaded), ctx),
                Decision::Start(write, bytes) => match self.propose_write(write, caller, ctx) {
                    Some(index) => backlog.proposals.push_back(Proposal { index, bytes }),
                    None => backlog.queue.release(bytes),
                },
            }
        }
        self.deployment.backlog = Some(backlog);
    }

    /// Appends a write to the log, and returns its index. If the member has stopped leading or a disk has filled up
    /// while the write was waiting, it replies instead.
    fn propose_write(&mut self, write: Write<S>, caller: Caller, ctx: &mut Ctx<'_, S>) -> Option<u64> {
        let Write { serial, command } = write;
        if !self.takes_requests() {
            caller.reply(Reply::NotLeader { leader: None }, ctx);
            return None;
        }
        if let Some(refusal) = self.lack_of_space(&command, ctx) {
            caller.reply(Reply::Refused(refusal), ctx);
            return None;
        }
        let command = S::stamp(command, self.service_time_ms(ctx.now()));
        self.propose(Payload::Command { serial, command }, Some(caller), ctx);
        Some(self.log.last().index)
    }
}
