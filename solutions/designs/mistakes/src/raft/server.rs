//! A server's state, its recovery, the dispatch of its messages, and the application of committed entries.

use super::Ctx;
use super::leader::Leadership;
use super::log::{Log, Snapshot};
use super::message::{Message, Rpc, Timer};
use super::mistake::Mistake;
use super::state::State;
use judge::{Config, Digest, Slot, Status};
use simnet::NodeId;
use std::time::Duration;

/// The record that holds the term and the vote.
const TERM_AND_VOTE: &str = "term-and-vote";

#[derive(Clone, PartialEq, Eq, Hash)]
pub enum Role {
    Follower { leader: Option<NodeId> },
    Candidate { voters: Vec<NodeId> },
    Leader,
}

#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Server {
    pub(super) me: NodeId,
    config: Config,
    pub(super) term: u64,
    pub(super) vote: Option<NodeId>,
    pub(super) log: Log,
    pub(super) commit: u64,
    pub(super) applied: u64,
    pub(super) state: State,
    pub(super) role: Role,
    /// The state of the latest term that this server has led.
    pub(super) leadership: Leadership,
}

impl Server {
    pub(super) fn new(me: NodeId, config: &Config) -> Self {
        Server {
            me,
            config: config.clone(),
            term: 0,
            vote: None,
            log: Log::default(),
            commit: 0,
            applied: 0,
            state: State::default(),
            role: Role::Follower { leader: None },
            leadership: Leadership::default(),
        }
    }

    pub(super) fn recover(&mut self, ctx: &mut Ctx<'_>) {
        (self.term, self.vote) = ctx.storage().read(TERM_AND_VOTE).unwrap_or_default();
        self.log = Log::recover(ctx);
        self.restore_snapshot();
        if Mistake::NoTimerAfterRecovery.is_planted() && self.term > 0 {
            return;
        }
        self.reset_election_timer(ctx);
    }

    pub(super) fn restore_snapshot(&mut self) {
        self.state = self.log.snapshot.state.clone();
        self.commit = self.log.snapshot.index;
        self.applied = self.log.snapshot.index;
    }

    pub(super) fn store_term_and_vote(&self, ctx: &mut Ctx<'_>) {
        let omits_vote = Mistake::VoteNotStored.is_planted()
            || (Mistake::OwnVoteNotStored.is_planted() && self.vote == Some(self.me));
        let vote = if omits_vote { None } else { self.vote };
        ctx.storage().write(TERM_AND_VOTE, &(self.term, vote));
        if !Mistake::EpochNotSynced.is_planted() {
            ctx.storage().sync();
        }
    }

    pub(super) fn on_rpc(&mut self, from: NodeId, term: u64, rpc: Rpc, ctx: &mut Ctx<'_>) {
        if term > self.term {
            self.enter_term(term, ctx);
            if !(Mistake::LeaderTermNotStored.is_planted() && matches!(rpc, Rpc::Append(_))) {
                self.store_term_and_vote(ctx);
            }
        }
        if term < self.term {
            self.on_outdated_rpc(from, rpc, ctx);
            return;
        }

        match rpc {
            Rpc::RequestVote { last_term, last_index } => {
                self.on_request_vote(from, last_term, last_index, ctx)
            }
            Rpc::Vote => self.on_vote(from, ctx),
            Rpc::Append(append) => self.on_append(from, append, ctx),
            Rpc::InstallSnapshot(snapshot) => self.on_install_snapshot(from, snapshot, ctx),
            Rpc::Appended { matched, round } => self.on_appended(from, matched, round, ctx),
            Rpc::Rejected { next, round } => self.on_rejected(from, next, round, ctx),
        }
    }

    /// Handles a message of an earlier term. The sender of a request is informed of the current term.
    fn on_outdated_rpc(&mut self, from: NodeId, rpc: Rpc, ctx: &mut Ctx<'_>) {
        match rpc {
            Rpc::Vote if Mistake::OldVoteCounts.is_planted() => self.on_vote(from, ctx),
            Rpc::Appended { matched, .. } if Mistake::OldAckCounts.is_planted() => {
                self.on_appended(from, matched.min(self.log.last_index()), 0, ctx);
            }
            Rpc::RequestVote { .. } | Rpc::Append(_) | Rpc::InstallSnapshot(_) => {
                self.send(from, Rpc::Rejected { next: self.commit + 1, round: 0 }, ctx);
            }
            Rpc::Vote | Rpc::Appended { .. } | Rpc::Rejected { .. } => {}
        }
    }

    fn enter_term(&mut self, term: u64, ctx: &mut Ctx<'_>) {
        if self.role == Role::Leader {
            ctx.cancel_timer(Timer::Heartbeat);
            self.reset_election_timer(ctx);
        }
        self.term = term;
        self.vote = None;
        self.role = Role::Follower { leader: None };
    }

    /// Raises the commit index to `index`, if that is higher, and schedules the application of the entries.
    pub(super) fn commit_up_to(&mut self, index: u64, ctx: &mut Ctx<'_>) {
        if index > self.commit {
            self.commit = index;
            ctx.set_timer(Timer::Apply, Duration::ZERO);
        }
    }

    pub(super) fn apply_committed(&mut self, ctx: &mut Ctx<'_>) {
        while self.applied < self.commit {
            self.applied += 1;
            let entry = self.log.entry(self.applied).expect("the log has every committed entry");
            if let Some(request) = &entry.request
                && let Some(response) = self.state.apply(request)
                && self.role == Role::Leader
            {
                ctx.send(request.client, Message::Reply { number: request.number, response });
            }
        }
        if self.role == Role::Leader {
            self.answer_reads(ctx);
        }
        if self.applied - self.log.snapshot.index >= self.config.snapshot_every {
            self.take_snapshot(ctx);
        }
    }

    fn take_snapshot(&mut self, ctx: &mut Ctx<'_>) {
        let mut state = self.state.clone();
        if Mistake::SnapshotWithoutSessions.is_planted() {
            state.sessions.clear();
        }
        let term = self.log.term(self.applied).expect("the log has the last applied entry");
        self.log.compact(Snapshot { index: self.applied, term, state });
        if !Mistake::CompactsOnlyInMemory.is_planted() {
            ctx.storage().checkpoint(&self.log);
            ctx.storage().sync();
        }
    }

    pub(super) fn send(&self, to: NodeId, rpc: Rpc, ctx: &mut Ctx<'_>) {
        ctx.send(to, Message::Peer { term: self.term, rpc });
    }

    /// Returns the other servers.
    pub(super) fn peers(&self) -> Vec<NodeId> {
        let peers = self.config.servers.iter().copied().filter(|server| *server != self.me);
        if Mistake::HashOrder.is_planted() {
            return crate::in_hash_order(peers);
        }
        peers.collect()
    }

    pub(super) fn majority(&self) -> usize {
        if Mistake::HalfIsMajority.is_planted() {
            return self.config.servers.len().div_ceil(2);
        }
        self.config.majority()
    }

    pub(super) fn status(&self) -> Status<'_> {
        Status {
            epoch: self.term,
            leads: if self.role == Role::Leader { Some(self.term) } else { None },
            applied: self.applied,
            last_slot: self.log.last_index(),
            store: &self.state.store,
        }
    }

    pub(super) fn slot(&self, index: u64) -> Slot {
        match self.log.entry(index) {
            None if index <= self.log.snapshot.index => Slot::Compacted,
            None => Slot::Empty,
            Some(entry) if index <= self.commit => Slot::Decided(Digest::of(entry)),
            Some(entry) => Slot::Accepted { epoch: entry.term, value: Digest::of(entry) },
        }
    }
}
