//! Log compaction and InstallSnapshot (paper §7).

use crate::disk::{self, Image};
use crate::log::{Log, Position};
use crate::member::{Member, Role};
use crate::message::{Appended, Message};
use crate::node::Ctx;
use crate::progress::Flow;
use simnet::{NodeId, StateMachine};
use std::sync::Arc;

/// A state above this size is expensive to write, so its snapshots are taken less often.
const LARGE_STATE_BYTES: u64 = 64 << 10;
/// For a large state, the log must grow by at least this much between snapshots, and by twice the state's
/// size.
const MIN_GROWTH_BYTES: u64 = 8 << 20;
/// A log that has grown by this much is compacted, however few entries it has.
const MAX_GROWTH_BYTES: u64 = 32 << 20;

impl<S: StateMachine> Member<S> {
    /// Takes a snapshot if the log has grown enough, and discards all but the last `pace.keep` committed
    /// entries.
    ///
    /// A large state is written less often, so that the cost of snapshots stays proportional to the bytes
    /// appended to the log.
    pub(crate) fn compact(&mut self, ctx: &mut Ctx<'_, S>) {
        if !self.is_due_for_snapshot(ctx.me()) {
            return;
        }
        let term = self.log.term_at(self.commit).expect("the last committed entry is in the log");
        let (_, config) = self.log.config_at(self.commit);
        let last = Position { term, index: self.commit };
        let bytes = self.append_terms(disk::seal(&config, &self.service));
        self.image = Arc::new(Image { last, bytes });

        let new_base = self.log.before_last(self.commit, self.pace.keep, MAX_GROWTH_BYTES);
        self.log.compact(new_base);
        self.kept = self.log.bytes();
        self.save_image_in_background(ctx);
    }

    /// Returns whether the log of this member, `me`, has grown enough since the latest snapshot.
    fn is_due_for_snapshot(&self, me: NodeId) -> bool {
        let grown = self.log.bytes().saturating_sub(self.kept);
        let is_long = self.commit - self.log.base().index >= 2 * self.pace.keep || grown >= MAX_GROWTH_BYTES;

        let state = self.image.bytes.len() as u64;
        let min_growth = if state > LARGE_STATE_BYTES { MIN_GROWTH_BYTES.max(2 * state) } else { 0 };
        // Stagger the members' snapshots, so that they are not all slow at the same time.
        let stagger = min_growth / 4 * u64::from(me.0 % 3);
        is_long && grown >= min_growth + stagger
    }

    /// Sends the current snapshot chunk to the follower `to`. For a heartbeat, the chunk is empty.
    pub(crate) fn send_part(&mut self, to: NodeId, is_heartbeat: bool, ctx: &mut Ctx<'_, S>) {
        let Role::Leader(lead) = &mut self.role else { return };
        let round = lead.reads.round();
        let Some(peer) = lead.peers.get_mut(&to) else { return };
        let Flow::Snapshot { image, offset, sent } = &mut peer.flow else { return };

        let last = image.last;
        let offset = *offset;
        let rest = image.bytes.get(offset as usize..).unwrap_or_default();
        let max_bytes = if is_heartbeat { 0 } else { self.pace.part };
        let bytes = rest[..rest.len().min(max_bytes)].to_vec();
        let done = bytes.len() == rest.len();
        if !is_heartbeat {
            *sent = round;
        }
        ctx.send(to, Message::InstallSnapshot { term: self.term, round, last, offset, bytes, done });
    }

    /// Handles a follower's request for the next chunk of a snapshot.
    pub(crate) fn send_next_part(
        &mut self,
        from: NodeId,
        term: u64,
        round: u64,
        (wanted, next): (Position, u64),
        ctx: &mut Ctx<'_, S>,
    ) {
        self.adopt(term, ctx);
        let Role::Leader(lead) = &mut self.role else { return };
        if term != self.term {
            return;
        }
        let Some(peer) = lead.peers.get_mut(&from) else { return };

        peer.heard = ctx.now();
        peer.round = peer.round.max(round);
        // A request for the chunk in flight is answered only in a later round, when that chunk counts as lost.
        if let Flow::Snapshot { image, offset, sent } = &mut peer.flow
            && image.last == wanted
            && (*offset != next || round > *sent)
        {
            *offset = next;
            self.send_part(from, false, ctx);
        }
        self.answer_reads(ctx);
    }

    /// Handles InstallSnapshot: buffers the chunk, and installs the snapshot once it is complete.
    pub(crate) fn take_part(
        &mut self,
        leader: NodeId,
        round: u64,
        last: Position,
        (offset, bytes, done): (u64, Vec<u8>, bool),
        ctx: &mut Ctx<'_, S>,
    ) {
        let term = self.term;
        if last.index <= self.commit {
            // The snapshot is stale: this member has already committed everything in it.
            let result = Appended::Matches(self.commit);
            ctx.send(leader, Message::Appended { term, round, result });
            return;
        }

        let is_new_snapshot = self.incoming.as_ref().is_none_or(|(buffered_last, _)| *buffered_last != last);
        if is_new_snapshot {
            self.incoming = Some((last, Vec::new()));
        }
        let Some((_, buffer)) = &mut self.incoming else { return };
        let is_next_chunk = buffer.len() as u64 == offset;
        if is_next_chunk {
            buffer.extend(bytes);
        }
        if !is_next_chunk || !done {
            let offset = buffer.len() as u64;
            ctx.send(leader, Message::SnapshotNext { term, round, last, offset });
            return;
        }

        let (_, bytes) = self.incoming.take().unwrap_or_default();
        self.check_terms_of_snapshot(&bytes);
        self.install(Image { last, bytes }, ctx);
        self.kept = self.log.bytes();
        let result = Appended::Matches(last.index);
        ctx.send(leader, Message::Appended { term, round, result });
    }

    /// Installs a complete snapshot that ends after this member's commit index (Figure 13). The caller sends
    /// the reply.
    ///
    /// If the log has the snapshot's last included entry, with the same term, the entries after it are kept.
    /// Otherwise the log is replaced by an empty one with the snapshot's configuration. Either way,
    /// `log.base()` is then `image.last`, and the configuration at the base is the snapshot's, because a new leader
    /// may replace a later configuration among the kept entries.
    ///
    /// Afterward, `service`, `commit` and `image` reflect the snapshot, and [`save_image`](Self::save_image)
    /// has made the new snapshot and log durable. Do not call `save_image_in_background`: a real member
    /// would then send its reply before the snapshot is on disk.
    ///
    /// # Panics
    /// May panic if [`disk::open`] cannot decode the snapshot.
    fn install(&mut self, image: Image, ctx: &mut Ctx<'_, S>) {
        // solution: begin — Part C: install a snapshot
        let (config, service) = match disk::open(&image.bytes) {
            Ok(state) => state,
            Err(error) => panic!("cannot decode the leader's snapshot: {error}"),
        };
        let last = image.last;
        let fits = self.log.term_at(last.index) == Some(last.term);
        if fits {
            self.log.compact(last.index);
        } else {
            self.log = Log::new(last, config);
        }
        self.service = service;
        self.commit = last.index;
        self.image = Arc::new(image);
        self.save_image(ctx);
        // solution: end
    }
}
