//! Log replication (paper §5.3): the leader copies its log to all other members.

use crate::log::{Entry, Payload, Position};
use crate::member::{Caller, Member, Pace, Role};
use crate::message::{Appended, Message};
use crate::node::{Ctx, Timer};
use crate::progress::{Flow, Leadership, Progress, WINDOW};
use simnet::{NodeId, StateMachine};
use std::collections::VecDeque;

/// The size up to which heartbeats repeat the entries of an unanswered probe. The copies for a paused follower pile up.
const MAX_REPEATED_BYTES: usize = 1 << 10;

impl<S: StateMachine> Member<S> {
    /// Becomes the leader after winning an election.
    pub(crate) fn lead(&mut self, ctx: &mut Ctx<'_, S>) {
        self.leader = Some(ctx.me());
        self.heard = ctx.now();
        ctx.cancel_timer(Timer::Election);
        self.role = Role::Leader(Box::new(Leadership::new(ctx.me(), &self.log, ctx.now())));
        // Entries of earlier terms commit only together with an entry of this term, so do not wait for a
        // client to provide one (paper §8).
        self.propose(Payload::Noop, None, ctx);
        ctx.set_timer(Timer::Heartbeat, self.pace.heartbeat);
    }

    /// Appends an entry to the leader's log, and replicates it. `caller` gets a reply when the entry is
    /// applied.
    pub(crate) fn propose(&mut self, payload: Payload<S>, caller: Option<Caller>, ctx: &mut Ctx<'_, S>) {
        let term = self.term;
        self.save_entries(vec![Entry { term, payload }], ctx);
        let index = self.log.last().index;
        let Role::Leader(lead) = &mut self.role else { return };
        if let Some(caller) = caller {
            lead.callers.insert(index, caller);
        }
        let is_config = self.log.config_index() == index;
        if is_config {
            for node in self.log.config().others(ctx.me()) {
                lead.peers.entry(node).or_insert_with(|| Progress::new(index, ctx.now()));
            }
        }

        // Send before syncing, so that the followers write in parallel with the leader (thesis §10.2.1).
        self.replicate_to_all(ctx);
        ctx.storage().sync();
        // The leader acknowledges the entry to itself. That message is held back until the disk sync
        // completes, so the leader counts its own copy only once it is durable.
        let result = Appended::Matches(index);
        ctx.send(ctx.me(), Message::Appended { term, round: 0, result });
    }

    /// Sends each follower its missing entries, as far as the limit on messages in flight (`WINDOW`) allows.
    pub(crate) fn replicate_to_all(&mut self, ctx: &mut Ctx<'_, S>) {
        let Role::Leader(lead) = &self.role else { return };
        let peers: Vec<NodeId> = lead.peers.keys().copied().collect();
        for peer in peers {
            self.replicate_to(peer, ctx);
        }
    }

    /// Sends messages to the follower `to` until it lacks no entries or its window is full.
    fn replicate_to(&mut self, to: NodeId, ctx: &mut Ctx<'_, S>) {
        while self.send_entries(to, false, ctx) {}
    }

    /// Starts a new heartbeat round. The heartbeats include entries for followers that lack some.
    pub(crate) fn beat(&mut self, ctx: &mut Ctx<'_, S>) {
        let Role::Leader(lead) = &mut self.role else { return };
        lead.reads.begin_round(ctx.now(), self.pace.reading);
        let peers: Vec<NodeId> = lead.peers.keys().copied().collect();
        for peer in peers {
            self.send_entries(peer, true, ctx);
        }
    }

    /// Sends one message with the next entries, if the window allows. A heartbeat is sent regardless,
    /// possibly without entries. Returns whether another message could follow immediately.
    fn send_entries(&mut self, to: NodeId, is_heartbeat: bool, ctx: &mut Ctx<'_, S>) -> bool {
        let Role::Leader(lead) = &mut self.role else { return false };
        if self.log.config().voters.len() == 1 && lead.stored < lead.first {
            // A sole voter is elected by its own vote, so it must not reveal its term until that vote is
            // durable.
            return false;
        }

        let Pace { batch, bytes: max_bytes, .. } = self.pace;
        let end = lead.may_send(&self.log);
        let round = lead.reads.round();
        let Some(peer) = lead.peers.get_mut(&to) else { return false };
        if peer.next <= self.log.base().index && !matches!(peer.flow, Flow::Snapshot { .. }) {
            peer.flow = Flow::Snapshot { image: self.image.clone(), offset: 0, sent: 0 };
            self.send_part(to, false, ctx);
            return false;
        }

        let window_is_open = match &peer.flow {
            Flow::Probe { asked } => !asked || is_heartbeat,
            Flow::Stream { flying } => {
                let bytes_in_flight: usize = flying.iter().map(|(_, bytes)| bytes).sum();
                flying.len() < WINDOW && bytes_in_flight < WINDOW * max_bytes
            }
            Flow::Snapshot { .. } => {
                if is_heartbeat {
                    self.send_part(to, true, ctx);
                }
                return false;
            }
        };
        if !is_heartbeat && (!window_is_open || peer.next > end) {
            return false;
        }

        let index = peer.next - 1;
        let term =
            self.log.term_at(index).expect("a follower that needs compacted entries gets a snapshot instead");
        let prev = Position { term, index };
        let missing = (end + 1).saturating_sub(peer.next) as usize;
        let max_entries = if window_is_open { batch.min(missing) } else { 0 };
        let mut entries = self.log.batch(peer.next, max_entries, max_bytes).to_vec();
        let length = entries.iter().map(Entry::size).sum();

        match &mut peer.flow {
            // A message without entries finds where the logs agree just as well, so do not resend large
            // entries with every heartbeat.
            Flow::Probe { asked: true } if length > max_bytes.min(MAX_REPEATED_BYTES) => entries.clear(),
            Flow::Probe { asked } => *asked = true,
            Flow::Stream { flying } if !entries.is_empty() => {
                peer.next += entries.len() as u64;
                flying.push_back((peer.next - 1, length));
            }
            _ => {}
        }
        let is_streaming = matches!(peer.flow, Flow::Stream { .. });
        if !is_streaming {
            self.send_for_comparison(to, round, index, ctx);
        }
        ctx.send(to, Message::AppendEntries { term: self.term, round, prev, entries, commit: self.commit });
        is_streaming
    }

    /// Handles AppendEntries at a follower (§5.3, Figure 2). The caller has already checked the leader's
    /// term.
    ///
    /// Sends `leader` an `Appended`, with this member's term and the request's `round`:
    ///
    /// - If the log has no entry at `prev`, with that term, nothing changes. The result is `Conflicts`, with
    ///   `prev.index` and the [last possible match](crate::log::Log::last_possible_match) for `prev`.
    /// - Otherwise, entries that the log already has are kept. The log is truncated only at the first entry
    ///   that conflicts, so a delayed message deletes nothing. New entries are stored with
    ///   [`save_entries`](Self::save_entries) and synced before the reply is sent. The result is `Matches`
    ///   with the index of the message's last entry (`prev.index` for a heartbeat), even if the log is
    ///   longer. The member commits up to that index or the leader's `commit`, whichever is lower.
    ///
    /// After compaction, `prev` and some of `entries` may lie before `log.base()`. They are committed, so
    /// they count as matching.
    pub(crate) fn append(
        &mut self,
        leader: NodeId,
        round: u64,
        prev: Position,
        entries: Vec<Entry<S>>,
        commit: u64,
        ctx: &mut Ctx<'_, S>,
    ) {
        // solution: begin — Part B: handle AppendEntries
        let compacted = self.log.base().index.saturating_sub(prev.index);
        // Compacted entries are committed, so they match the leader's.
        if compacted == 0 && self.log.term_at(prev.index) != Some(prev.term) {
            let hint = self.log.last_possible_match(prev);
            let result = Appended::Conflicts { prev: prev.index, hint };
            ctx.send(leader, Message::Appended { term: self.term, round, result });
            return;
        }

        let matched = prev.index + entries.len() as u64;
        // A delayed message may end before the log does, so truncate only at a real conflict.
        let mut first = prev.index + 1;
        for entry in &entries {
            if first > self.log.base().index && self.log.term_at(first) != Some(entry.term) {
                break;
            }
            first += 1;
        }
        if first <= matched {
            assert!(
                first > self.commit,
                "(3) Leader Completeness: the leader's entry at index {first} conflicts with a committed entry"
            );
            let known = (first - prev.index - 1) as usize;
            let new = entries.into_iter().skip(known).collect();
            self.log.truncate(first);
            self.save_entries(new, ctx);
            ctx.storage().sync();
        }

        ctx.send(leader, Message::Appended { term: self.term, round, result: Appended::Matches(matched) });
        // Entries after `matched` are unverified, and may be left over from another leader.
        self.commit_to(commit.min(matched), ctx);
        // solution: end
    }

    /// Handles a follower's reply to AppendEntries, or the leader's message to itself that its sync has
    /// completed.
    pub(crate) fn appended(
        &mut self,
        from: NodeId,
        term: u64,
        round: u64,
        result: Appended,
        ctx: &mut Ctx<'_, S>,
    ) {
        self.adopt(term, ctx);
        let Role::Leader(lead) = &mut self.role else { return };
        if term < self.term {
            return;
        }

        if from == ctx.me() {
            if let Appended::Matches(index) = result {
                lead.stored = lead.stored.max(index);
                lead.wrote = ctx.now();
            }
        } else if let Some(peer) = lead.peers.get_mut(&from) {
            peer.heard = ctx.now();
            peer.round = peer.round.max(round);
            match result {
                Appended::Matches(index) => peer.record_match(index.min(self.log.last().index)),
                Appended::Conflicts { prev, hint } => {
                    let own = self.log.last_possible_match(hint);
                    peer.record_conflict(prev, own.index);
                }
                Appended::Lost(index) => {
                    *peer = Progress { round: peer.round, ..Progress::new(index + 1, peer.heard) };
                }
            }
        }

        self.commit_what_a_majority_has(ctx);
        self.answer_reads(ctx);
        self.decide_change(ctx);
        if from == ctx.me() {
            self.replicate_to_all(ctx);
        } else {
            self.replicate_to(from, ctx);
        }
        self.hand_over(ctx);
    }
}

impl Progress {
    /// Records that the follower's log matches the leader's up to `index`.
    ///
    /// Replies can be delayed and reordered, so `matched` never decreases, and `next` always stays above it.
    /// The effect on `flow` depends on its state:
    ///
    /// - A stream forgets the in-flight messages that end at or before `index`, which frees its window. Its
    ///   `next` does not decrease.
    /// - A probe becomes an empty stream that continues right after `matched`.
    /// - A snapshot transfer does the same, but only once `matched` has reached the snapshot's last index.
    fn record_match(&mut self, index: u64) {
        // solution: begin — Part B: handle a successful AppendEntries
        self.matched = self.matched.max(index);
        self.next = self.next.max(self.matched + 1);
        match &mut self.flow {
            Flow::Stream { flying } => flying.retain(|(last, _)| *last > index),
            Flow::Snapshot { image, .. } if self.matched < image.last.index => {}
            Flow::Probe { .. } | Flow::Snapshot { .. } => {
                self.next = self.matched + 1;
                self.flow = Flow::Stream { flying: VecDeque::new() };
            }
        }
        // solution: end
    }

    /// Records that the follower rejected a message whose previous index was `prev`. `possible` is the
    /// highest index at which the logs could still match.
    ///
    /// Starts a new probe that has not been sent yet, with `next` just after `possible`, but at most `prev`
    /// and always above `matched`.
    ///
    /// A stale rejection changes nothing. While probing, a rejection is stale unless it is for the current
    /// probe, whose previous index is `next - 1`. While streaming, it is stale if `prev` is at or below
    /// `matched`. During a snapshot transfer, every rejection is stale.
    fn record_conflict(&mut self, prev: u64, possible: u64) {
        // solution: begin — Part B: handle a rejected AppendEntries
        let is_stale = match self.flow {
            Flow::Probe { .. } => prev != self.next - 1,
            Flow::Stream { .. } => prev <= self.matched,
            Flow::Snapshot { .. } => true,
        };
        if !is_stale {
            self.next = possible.min(prev.saturating_sub(1)).max(self.matched) + 1;
            self.flow = Flow::Probe { asked: false };
        }
        // solution: end
    }
}
