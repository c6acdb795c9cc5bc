//! The leader: replication, commitment and ReadIndex reads.

use super::Ctx;
use super::log::Entry;
use super::message::{Append, Message, Request, Rpc, Timer};
use super::mistake::Mistake;
use super::server::{Role, Server};
use judge::Command;
use simnet::NodeId;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(50);
/// The maximum number of entries in an `Append`. The tests' logs are short, so with a higher limit every
/// message would reach the end of the log, and bugs such as that of Figure 8 could have no effect.
const MAX_BATCH: usize = 2;

#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub struct Leadership {
    followers: BTreeMap<NodeId, Progress>,
    /// The last index of the log when the term began, including the no-op.
    term_start: u64,
    /// The number of reads that have arrived in this term.
    round: u64,
    reads: Vec<Read>,
}

#[derive(Clone, Default, PartialEq, Eq, Hash)]
struct Progress {
    /// The next index to send. It advances without waiting for an acknowledgment.
    next: u64,
    matched: u64,
}

/// A `Get` that waits until a majority has confirmed the term, and `index` is applied.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Read {
    request: Request,
    index: u64,
    /// The round of the first `Append` that was sent after the read arrived.
    round: u64,
    confirmed_by: BTreeSet<NodeId>,
}

impl Server {
    pub(super) fn become_leader(&mut self, ctx: &mut Ctx<'_>) {
        self.role = Role::Leader;
        ctx.cancel_timer(Timer::Election);

        let earlier = std::mem::take(&mut self.leadership);
        let last_index = self.log.last_index();
        for peer in self.peers() {
            let matched = match earlier.followers.get(&peer) {
                Some(progress) if Mistake::KeepsMatchIndexes.is_planted() => progress.matched,
                _ => 0,
            };
            self.leadership.followers.insert(peer, Progress { next: last_index + 1, matched });
        }
        self.send_heartbeats(ctx);

        if !Mistake::NoNoop.is_planted() {
            self.append(None, ctx);
            self.replicate_to_all(ctx);
        }
        self.leadership.term_start = self.log.last_index();
    }

    pub(super) fn on_request(&mut self, request: Request, ctx: &mut Ctx<'_>) {
        if self.role != Role::Leader {
            if let Role::Follower { leader: Some(leader) } = self.role {
                ctx.send(request.client, Message::Redirect { leader });
            }
        } else if matches!(request.command, Command::Get { .. }) && !Mistake::NoNoop.is_planted() {
            // ReadIndex needs the no-op, so a design without one puts its reads in the log.
            self.start_read(request, ctx);
        } else if self.state.is_duplicate(&request) {
            self.answer_retry(&request, ctx);
        } else {
            self.append(Some(request), ctx);
            if !Mistake::WaitsForHeartbeat.is_planted() {
                self.replicate_to_all(ctx);
            }
        }
    }

    fn answer_retry(&self, request: &Request, ctx: &mut Ctx<'_>) {
        let session = &self.state.sessions[&request.client];
        if session.number == request.number && !Mistake::RetryNotAnswered.is_planted() {
            ctx.send(
                request.client,
                Message::Reply { number: session.number, response: session.response.clone() },
            );
        }
    }

    /// Appends an entry. Later messages wait for the sync, so an acknowledgment proves that it has completed.
    fn append(&mut self, request: Option<Request>, ctx: &mut Ctx<'_>) {
        self.log.put(self.log.last_index() + 1, Entry { term: self.term, request }, ctx);
        if !Mistake::LeaderDoesNotSync.is_planted() {
            ctx.storage().sync();
        }
        self.advance_commit(ctx);
    }

    pub(super) fn send_heartbeats(&mut self, ctx: &mut Ctx<'_>) {
        if self.role == Role::Leader {
            self.replicate_to_all(ctx);
            ctx.set_timer(Timer::Heartbeat, HEARTBEAT_INTERVAL);
        }
    }

    fn replicate_to_all(&mut self, ctx: &mut Ctx<'_>) {
        for peer in self.peers() {
            self.replicate(peer, ctx);
        }
    }

    /// Sends `peer` its next entries, which may be none, or the snapshot if they are compacted.
    fn replicate(&mut self, peer: NodeId, ctx: &mut Ctx<'_>) {
        let next = self.progress(peer).next;
        let Some(previous_term) = self.log.term(next - 1) else {
            self.progress(peer).next = self.log.snapshot.index + 1;
            self.send(peer, Rpc::InstallSnapshot(self.log.snapshot.clone()), ctx);
            return;
        };
        let entries = self.log.batch(next, MAX_BATCH);
        self.progress(peer).next += entries.len() as u64;
        let round = self.leadership.round;
        let append = Append { previous_index: next - 1, previous_term, entries, commit: self.commit, round };
        self.send(peer, Rpc::Append(append), ctx);
    }

    pub(super) fn on_appended(&mut self, from: NodeId, matched: u64, round: u64, ctx: &mut Ctx<'_>) {
        if self.role != Role::Leader {
            return;
        }
        let progress = self.progress(from);
        progress.matched = progress.matched.max(matched);
        progress.next = progress.next.max(matched + 1);
        if progress.next <= self.log.last_index() {
            self.replicate(from, ctx);
        }
        self.advance_commit(ctx);
        self.confirm_reads(from, round, ctx);
    }

    pub(super) fn on_rejected(&mut self, from: NodeId, next: u64, round: u64, ctx: &mut Ctx<'_>) {
        if self.role != Role::Leader {
            return;
        }
        let progress = self.progress(from);
        if next < progress.next {
            progress.next = next;
            self.replicate(from, ctx);
        }
        self.confirm_reads(from, round, ctx);
    }

    fn progress(&mut self, peer: NodeId) -> &mut Progress {
        self.leadership.followers.get_mut(&peer).expect("the leader tracks every other server")
    }

    /// Commits the highest index that a majority has, if its entry is of the current term.
    fn advance_commit(&mut self, ctx: &mut Ctx<'_>) {
        let mut indexes: Vec<u64> = self.leadership.followers.values().map(|peer| peer.matched).collect();
        indexes.push(self.log.last_index());
        indexes.sort_unstable();
        let index = indexes[indexes.len() - self.majority()].min(self.log.last_index());
        if self.log.term(index) == Some(self.term) || Mistake::CommitsOldTerm.is_planted() {
            self.commit_up_to(index, ctx);
        }
    }

    fn start_read(&mut self, request: Request, ctx: &mut Ctx<'_>) {
        // Until the no-op is committed, the commit index may be lower than that of an earlier leader.
        let mut index = self.commit;
        if !Mistake::ReadBeforeFirstCommit.is_planted() {
            index = index.max(self.leadership.term_start);
        }
        self.leadership.round += 1;
        let round = self.leadership.round;
        self.leadership.reads.push(Read { request, index, round, confirmed_by: BTreeSet::new() });
        self.replicate_to_all(ctx);
        self.confirm_reads(self.me, round, ctx);
    }

    /// Records that `server` was still in this term after the reads up to `round` had arrived.
    fn confirm_reads(&mut self, server: NodeId, round: u64, ctx: &mut Ctx<'_>) {
        for read in &mut self.leadership.reads {
            if round >= read.round || Mistake::ReadCountsEarlierAcks.is_planted() {
                read.confirmed_by.insert(server);
            }
        }
        self.answer_reads(ctx);
    }

    pub(super) fn answer_reads(&mut self, ctx: &mut Ctx<'_>) {
        let reached = if Mistake::ReadBeforeApply.is_planted() { self.commit } else { self.applied };
        for read in std::mem::take(&mut self.leadership.reads) {
            if read.confirmed_by.len() >= self.majority() && read.index <= reached {
                let response = self.state.store.read(read.request.command.key());
                ctx.send(read.request.client, Message::Reply { number: read.request.number, response });
            } else {
                self.leadership.reads.push(read);
            }
        }
    }
}
