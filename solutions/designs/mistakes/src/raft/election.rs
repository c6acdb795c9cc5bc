//! Leader election.

use super::Ctx;
use super::message::{Rpc, Timer};
use super::mistake::Mistake;
use super::server::{Role, Server};
use simnet::NodeId;
use std::time::Duration;

const MIN_ELECTION_TIMEOUT: Duration = Duration::from_millis(150);
const MAX_ELECTION_TIMEOUT: Duration = Duration::from_millis(300);

impl Server {
    pub(super) fn reset_election_timer(&self, ctx: &mut Ctx<'_>) {
        let timeout = if Mistake::FixedTimeout.is_planted() {
            MIN_ELECTION_TIMEOUT
        } else {
            ctx.random_duration(MIN_ELECTION_TIMEOUT..MAX_ELECTION_TIMEOUT)
        };
        ctx.set_timer(Timer::Election, timeout);
    }

    pub(super) fn start_election(&mut self, ctx: &mut Ctx<'_>) {
        self.term += 1;
        self.vote = Some(self.me);
        self.store_term_and_vote(ctx);
        self.role = Role::Candidate { voters: vec![self.me] };
        self.reset_election_timer(ctx);

        let request = Rpc::RequestVote { last_term: self.log.last_term(), last_index: self.log.last_index() };
        for peer in self.peers() {
            self.send(peer, request.clone(), ctx);
        }
        if self.majority() == 1 && !Mistake::SingleServerWaits.is_planted() {
            self.become_leader(ctx);
        }
    }

    pub(super) fn on_request_vote(
        &mut self,
        from: NodeId,
        last_term: u64,
        last_index: u64,
        ctx: &mut Ctx<'_>,
    ) {
        let is_free = self.vote.is_none() || self.vote == Some(from);
        if is_free && self.is_up_to_date(last_term, last_index) {
            self.vote = Some(from);
            self.store_term_and_vote(ctx);
            self.reset_election_timer(ctx);
            self.send(from, Rpc::Vote, ctx);
        } else if Mistake::RefusalResetsTimer.is_planted() && self.role != Role::Leader {
            self.reset_election_timer(ctx);
        }
    }

    /// Returns whether a log that ends with this term and index is at least as up to date as this server's.
    fn is_up_to_date(&self, last_term: u64, last_index: u64) -> bool {
        if Mistake::KeepsOwnLog.is_planted() {
            return true;
        }
        let own_index = self.log.last_index();
        let mut own_term = self.log.last_term();
        if Mistake::VoterIgnoresSnapshotTerm.is_planted() && self.log.entry(own_index).is_none() {
            own_term = 0;
        }
        (last_term, last_index) >= (own_term, own_index)
    }

    pub(super) fn on_vote(&mut self, from: NodeId, ctx: &mut Ctx<'_>) {
        let Role::Candidate { voters } = &mut self.role else { return };
        if !voters.contains(&from) || Mistake::DuplicateVoteCounts.is_planted() {
            voters.push(from);
        }
        if voters.len() >= self.majority() {
            self.become_leader(ctx);
        }
    }
}
