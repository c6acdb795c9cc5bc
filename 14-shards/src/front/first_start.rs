//! Tells a group that waits for its first start from one that has lost its majority. Provided code.
//!
//! Neither has a leader, but two members are enough only for the second. The gateway therefore asks a member that knows
//! no leader whether it has data.

use super::admin::NUMBERING;
use crate::placement::GroupId;
use raft::message::Status;
use simnet::NodeId;
use std::collections::BTreeSet;
use std::time::Duration;

/// What a gateway knows about the groups' first starts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct FirstStarts {
    /// The groups that have had a leader, or a member with data.
    started: BTreeSet<GroupId>,
    /// The members that have replied that they have no data.
    empty: BTreeSet<NodeId>,
}

impl FirstStarts {
    pub fn has_started(&self, group: GroupId) -> bool {
        self.started.contains(&group)
    }

    pub fn record_leader(&mut self, group: GroupId) {
        self.started.insert(group);
    }

    pub fn record_status(&mut self, member: NodeId, status: &Status) {
        if status.has_data() {
            self.started.insert(NUMBERING.group(member));
        } else {
            self.empty.insert(member);
        }
    }

    /// Returns a member that has not replied, if those of `group` that have replied have no data.
    pub fn awaited_member(&self, group: GroupId) -> Option<NodeId> {
        let mut members = NUMBERING.members(group);
        let is_waiting =
            !self.has_started(group) && members.clone().any(|member| self.empty.contains(&member));
        if is_waiting { members.find(|member| !self.empty.contains(member)) } else { None }
    }

    /// Explains why `group` has had no leader for `timeout`.
    pub fn explain(&self, group: GroupId, timeout: Duration) -> String {
        match self.awaited_member(group) {
            Some(member) => awaits_member(member),
            None => no_leader(group, timeout),
        }
    }
}

/// Describes a group whose running members have no data, and wait for `member`.
pub(super) fn awaits_member(member: NodeId) -> String {
    let GroupId(group) = NUMBERING.group(member);
    format!(
        "group {group} waits for its first start, because {} has not replied, and may have data; next: run all of g{group}m1, g{group}m2 and g{group}m3 with `shards serve`",
        NUMBERING.name(member)
    )
}

/// Describes any other group without a leader.
pub(super) fn no_leader(GroupId(group): GroupId, timeout: Duration) -> String {
    format!(
        "group {group} has had no leader for {} s; next: run at least 2 of g{group}m1, g{group}m2 and g{group}m3 with `shards serve`, on their own data directories, or all 3 if the group is new",
        timeout.as_secs()
    )
}
