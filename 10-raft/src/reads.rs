//! Linearizable reads without a log entry: ReadIndex and leases (thesis §6.4).
//!
//! A leader that has been replaced without knowing it would return stale data. With ReadIndex, the leader
//! first confirms its leadership with a round of heartbeats that a majority acknowledges. Followers then
//! ignore candidates for one election timeout, so the same round also gives the leader a **lease**, during
//! which it can answer reads immediately.

use crate::member::{Caller, Member, Role};
use crate::message::Reply;
use crate::node::{Ctx, Timer};
use serde::{Deserialize, Serialize};
use simnet::{StateMachine, Time};
use std::collections::VecDeque;
use std::time::Duration;

/// How a leader serves reads.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reading {
    /// Through the log, like writes.
    Log,
    /// With ReadIndex: after a majority has acknowledged a new heartbeat round.
    #[default]
    Index,
    /// Immediately while the leader holds a lease, and otherwise with ReadIndex. The members' clock rates
    /// must not differ by more than 10%.
    Lease,
}

/// A read that is waiting for the leader to confirm its leadership.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Read<S: StateMachine> {
    caller: Caller,
    command: S::Command,
    /// The round that a majority must acknowledge: the first one that starts after the read arrived.
    round: u64,
}

/// A heartbeat round that has started.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Round {
    number: u64,
    started: Time,
}

/// The leader's heartbeat rounds, and the reads that wait for them.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Reads<S: StateMachine> {
    /// The latest round that has started.
    round: u64,
    /// The rounds that a majority has not acknowledged yet. Only used for leases.
    begun: VecDeque<Round>,
    /// When the latest round that a majority has acknowledged was started.
    lease_start: Option<Time>,
    /// The waiting reads, oldest first.
    waiting: VecDeque<Read<S>>,
}

impl<S: StateMachine> Default for Reads<S> {
    fn default() -> Self {
        Reads { round: 0, begun: VecDeque::new(), lease_start: None, waiting: VecDeque::new() }
    }
}

impl<S: StateMachine> Reads<S> {
    /// Returns the latest round that has started.
    pub(crate) fn round(&self) -> u64 {
        self.round
    }

    /// Starts the next round at time `now`.
    pub(crate) fn begin_round(&mut self, now: Time, reading: Reading) {
        self.round += 1;
        if reading == Reading::Lease {
            self.begun.push_back(Round { number: self.round, started: now });
        }
    }

    /// Returns the clients of the waiting reads.
    pub(crate) fn callers(&self) -> impl Iterator<Item = Caller> {
        self.waiting.iter().map(|read| read.caller)
    }

    /// Records that a majority has acknowledged all rounds up to `round`, which renews the lease.
    fn record_acknowledged(&mut self, round: u64) {
        while let Some(oldest) = self.begun.pop_front_if(|oldest| oldest.number <= round) {
            self.lease_start = Some(oldest.started);
        }
    }
}

impl<S: StateMachine> Member<S> {
    /// Handles a client's read: answers it from the lease, or queues it for the next heartbeat round.
    pub(crate) fn read(&mut self, caller: Caller, command: S::Command, ctx: &mut Ctx<'_, S>) {
        let has_lease = self.has_lease(ctx.now());
        let Role::Leader(lead) = &mut self.role else { return };
        if has_lease {
            let response = self.service.read(command);
            caller.reply(Reply::Done(response), ctx);
            return;
        }

        // Reads that arrive while a round is in flight share the next round.
        let in_flight = lead.reads.waiting.front().is_some_and(|read| read.round <= lead.reads.round);
        lead.reads.waiting.push_back(Read { caller, command, round: lead.reads.round + 1 });
        if !in_flight {
            self.beat(ctx);
            self.answer_reads(ctx);
        }
    }

    /// Returns whether the leader may answer a read at `now` without contacting its followers (thesis
    /// §6.4.1).
    ///
    /// This requires all of the following:
    ///
    /// - `pace.reading` is [`Reading::Lease`].
    /// - The leader's no-op entry, at index `lead.first`, is committed.
    /// - The leader has not sent TimeoutNow in this term (`lead.has_handed_over`).
    /// - The lease that started at `lead.reads.lease_start` has not expired.
    ///
    /// A lease lasts at most 9/10 of `pace.election`, and the remaining 10% allows for clock drift. Any
    /// shorter duration above zero is also correct, but makes more reads wait for a heartbeat round.
    fn has_lease(&self, now: Time) -> bool {
        let Role::Leader(lead) = &self.role else { return false };
        // solution: begin — Part D: check the leader's lease
        let duration = self.pace.election - self.pace.election / 10;
        self.pace.reading == Reading::Lease
            && self.commit >= lead.first
            && !lead.has_handed_over
            && lead.reads.lease_start.is_some_and(|begun| now < begun + duration)
        // solution: end
    }

    /// Answers the waiting reads for which leadership has been confirmed (ReadIndex, thesis §6.4).
    ///
    /// A round is confirmed once a majority of the voters has acknowledged it or a later one. A follower's
    /// latest round is its `Progress::round`, and the leader counts as having acknowledged the current
    /// `round`. The latest confirmed round must be passed to [`Reads::record_acknowledged`], even if no read
    /// is waiting.
    ///
    /// No read is answered until the leader's no-op entry, at index `lead.first`, is committed. After that,
    /// each read whose round is confirmed is removed from `lead.reads.waiting`, and gets `Reply::Done` with
    /// the result of `service.read`. If the oldest remaining read needs a round that has not started, this
    /// starts one with [`beat`](Self::beat).
    pub(crate) fn answer_reads(&mut self, ctx: &mut Ctx<'_, S>) {
        let Role::Leader(lead) = &mut self.role else { return };
        if lead.reads.waiting.is_empty() && self.pace.reading != Reading::Lease {
            return;
        }
        let round = lead.reads.round;
        // solution: begin — Part D: answer reads
        let confirmed = self.log.config().reached_by_majority(|voter| {
            if voter == ctx.me() { round } else { lead.peers.get(&voter).map_or(0, |peer| peer.round) }
        });
        lead.reads.record_acknowledged(confirmed);
        if self.commit < lead.first {
            // Until the leader's no-op entry is committed, the state machine may lack writes that earlier
            // leaders have acknowledged.
            return;
        }
        while let Some(read) = lead.reads.waiting.pop_front_if(|read| read.round <= confirmed) {
            read.caller.reply(Reply::Done(self.service.read(read.command)), ctx);
        }
        if lead.reads.waiting.front().is_some_and(|read| read.round > round) {
            self.beat(ctx);
        }
        // solution: end
    }

    /// Handles the heartbeat timer by starting the next round.
    ///
    /// The leader steps down instead if it has had no contact with a majority for two election timeouts
    /// (CheckQuorum, thesis §6.2), or if its disk has stalled for that long. Its clients can then look for a
    /// new leader.
    pub(crate) fn heartbeat_is_due(&mut self, ctx: &mut Ctx<'_, S>) {
        let Role::Leader(lead) = &mut self.role else { return };
        let now = ctx.now();
        if lead.stored >= self.log.last().index {
            lead.wrote = now;
        }
        self.heard = self.log.config().reached_by_majority(|voter| {
            if voter == ctx.me() { now } else { lead.peers.get(&voter).map_or(Time::ZERO, |peer| peer.heard) }
        });
        let last_progress = self.heard.min(lead.wrote);
        if self.pace.election > Duration::ZERO && now >= last_progress + 2 * self.pace.election {
            self.step_down(ctx);
            return;
        }

        self.give_up_transfer(now);
        self.decide_change(ctx);
        self.beat(ctx);
        ctx.set_timer(Timer::Heartbeat, self.pace.heartbeat);
    }
}
