//! How a follower accepts entries and snapshots.

use super::Ctx;
use super::log::{Log, Snapshot};
use super::message::{Append, Rpc};
use super::mistake::Mistake;
use super::server::{Role, Server};
use simnet::NodeId;

impl Server {
    pub(super) fn on_append(&mut self, from: NodeId, append: Append, ctx: &mut Ctx<'_>) {
        self.follow(from, ctx);
        let Append { previous_index, previous_term, entries, commit, round } = append;
        if previous_index > self.log.last_index() {
            self.send(from, Rpc::Rejected { next: self.log.last_index() + 1, round }, ctx);
            return;
        }
        // A compacted entry is committed, so it equals the leader's.
        if previous_index >= self.log.snapshot.index && self.log.term(previous_index) != Some(previous_term) {
            self.send(from, Rpc::Rejected { next: self.commit + 1, round }, ctx);
            return;
        }

        let matched = previous_index + entries.len() as u64;
        let mut has_written = false;
        for (index, entry) in (previous_index + 1..).zip(entries) {
            if index > self.log.snapshot.index && self.log.term(index) != Some(entry.term) {
                self.log.put(index, entry, ctx);
                has_written = true;
            }
        }
        self.acknowledge(from, Rpc::Appended { matched, round }, has_written, ctx);

        if matched > previous_index || !Mistake::HeartbeatAnnouncesNothing.is_planted() {
            self.commit_up_to(commit.min(matched), ctx);
        }
    }

    fn acknowledge(&self, leader: NodeId, acknowledgment: Rpc, has_written: bool, ctx: &mut Ctx<'_>) {
        if !has_written || Mistake::EntriesNotSynced.is_planted() {
            self.send(leader, acknowledgment, ctx);
        } else if Mistake::AckBeforeSync.is_planted() {
            self.send(leader, acknowledgment, ctx);
            ctx.storage().sync();
        } else {
            ctx.storage().sync();
            self.send(leader, acknowledgment, ctx);
        }
    }

    pub(super) fn on_install_snapshot(&mut self, from: NodeId, snapshot: Snapshot, ctx: &mut Ctx<'_>) {
        self.follow(from, ctx);
        let matched = snapshot.index;
        if snapshot.index > self.commit || Mistake::InstallsOldSnapshot.is_planted() {
            if Mistake::SnapshotDiscardsLog.is_planted() {
                self.log = Log::default();
            }
            self.log.compact(snapshot);
            self.restore_snapshot();
            ctx.storage().checkpoint(&self.log);
            ctx.storage().sync();
        }
        self.send(from, Rpc::Appended { matched, round: 0 }, ctx);
    }

    /// Accepts `leader` as the leader of the current term.
    fn follow(&mut self, leader: NodeId, ctx: &mut Ctx<'_>) {
        if Mistake::FollowingClearsVote.is_planted() {
            self.vote = None;
        }
        self.role = Role::Follower { leader: Some(leader) };
        self.reset_election_timer(ctx);
    }
}
