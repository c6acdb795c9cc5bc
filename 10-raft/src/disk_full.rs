//! Serving reads while disks are full. Provided code.
//!
//! A member that cannot write must stop, because even an election needs the disk. So the leader refuses
//! clients' writes while some space remains: when its own disk is nearly full, or when the other disks are
//! not a majority. Reads, elections and deletions continue, and each member with a full disk compacts its log
//! eagerly, so that deletions free space.

use crate::disk::{self, Image};
use crate::log::Position;
use crate::member::{Member, Role};
use crate::message::Message;
use crate::node::Ctx;
use simnet::{NodeId, StateMachine, Time};
use std::collections::BTreeSet;
use std::sync::Arc;

/// How many bytes of committed entries a member with a full disk keeps for lagging followers.
const KEPT_BYTES: u64 = 256 << 10;

/// Whether a member's disk is nearly full, and which commands it accepts then.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[allow(unpredictable_function_pointer_comparisons, reason = "only real members, never compared, have one")]
pub(crate) struct DiskSpace<S: StateMachine> {
    is_full: bool,
    is_deletion: Option<fn(&S::Command) -> bool>,
}

impl<S: StateMachine> Default for DiskSpace<S> {
    fn default() -> Self {
        DiskSpace { is_full: false, is_deletion: None }
    }
}

impl<S: StateMachine> Member<S> {
    /// Makes the member accept the commands for which `is_deletion` is true, even while disks are full.
    #[must_use]
    pub fn with_deletions(mut self, is_deletion: fn(&S::Command) -> bool) -> Self {
        self.deployment.disk_space.is_deletion = Some(is_deletion);
        self
    }

    /// Handles [`Message::DiskSpace`] from a follower, or from the program that watches this member's disk.
    pub(crate) fn receive_disk_space(&mut self, from: NodeId, is_full: bool, ctx: &mut Ctx<'_, S>) {
        let is_own_disk = from.0 >= self.nodes;
        if is_own_disk {
            self.deployment.disk_space.is_full = is_full;
            if is_full && self.commit > 0 {
                self.compact_eagerly(ctx);
            }
        } else if let Role::Leader(lead) = &mut self.role
            && is_full
        {
            lead.full_disks.insert(from, ctx.now());
        }
    }

    /// Tells the leader if this follower's disk is full. The report is valid for one election timeout.
    pub(crate) fn report_full_disk(&self, leader: NodeId, ctx: &mut Ctx<'_, S>) {
        if self.deployment.disk_space.is_full {
            ctx.send(leader, Message::DiskSpace { is_full: true });
        }
    }

    /// Returns the members with full disks if the leader `me` must refuse writes because of them.
    pub(crate) fn blocking_disks(&self, me: NodeId, now: Time) -> Option<BTreeSet<NodeId>> {
        let Role::Leader(lead) = &self.role else { return None };
        let mut full = BTreeSet::new();
        for (node, reported_at) in &lead.full_disks {
            if now < *reported_at + self.pace.election {
                full.insert(*node);
            }
        }
        if self.deployment.disk_space.is_full {
            full.insert(me);
            return Some(full);
        }
        if full.is_empty() {
            return None;
        }

        let mut writable = BTreeSet::from([me]);
        for (node, peer) in &lead.peers {
            let is_up = now < peer.heard + self.pace.election;
            if is_up && !full.contains(node) {
                writable.insert(*node);
            }
        }
        if self.log.config().has_majority(&writable) { None } else { Some(full) }
    }

    /// Returns whether `command` is accepted while disks are full.
    pub(crate) fn needs_no_space(&self, command: &S::Command) -> bool {
        S::is_read(command)
            || self.deployment.disk_space.is_deletion.is_some_and(|is_deletion| is_deletion(command))
    }

    /// Replaces as much of the log as possible with a snapshot. Storage skips the write if it would not fit
    /// or would not save space.
    fn compact_eagerly(&mut self, ctx: &mut Ctx<'_, S>) {
        if self.image.last.index < self.commit {
            let term = self.log.term_at(self.commit).expect("the last committed entry is in the log");
            let (_, config) = self.log.config_at(self.commit);
            let last = Position { term, index: self.commit };
            self.image = Arc::new(Image { last, bytes: disk::seal(&config, &self.service) });
        }
        let mut end = self.log.before_last(self.commit, self.pace.keep, KEPT_BYTES);
        if let Role::Leader(lead) = &self.role {
            // Keep what running followers still need, because they may have no space for a whole snapshot.
            for peer in lead.peers.values() {
                if ctx.now() < peer.heard + self.pace.election {
                    end = end.min(peer.matched);
                }
            }
        }
        self.log.compact(end.max(self.log.base().index));
        self.kept = self.log.bytes();
        self.save_image_in_background(ctx);
    }
}
