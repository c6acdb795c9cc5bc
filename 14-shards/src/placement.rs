//! Which shard holds a key, and which group holds a shard. Provided code.

use crate::message::Epoch;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// Identifies a replica group. Group 0 is the directory, and all others store shards.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct GroupId(pub u32);

impl GroupId {
    /// The group that holds the placement and issues timestamps.
    pub const DIRECTORY: GroupId = GroupId(0);
}

/// Identifies a shard, counting from 0.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ShardId(pub u32);

impl fmt::Debug for GroupId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "g{}", self.0)
    }
}

impl fmt::Debug for ShardId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "s{}", self.0)
    }
}

/// The shape of a new cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Layout {
    /// The number of shards, which never changes. It must be at least 1.
    pub shards: u32,
    /// The initial groups are numbered from 1 to this value, which must be at least 1.
    pub groups: u32,
}

impl Layout {
    /// Returns the shard that holds `key`. Stored data depends on this hash (FNV-1a, folded), so it never
    /// changes.
    pub fn shard_of(&self, key: &[u8]) -> ShardId {
        let mut hash: u64 = 0xcbf2_9ce4_8422_2325;
        for byte in key {
            hash = (hash ^ u64::from(*byte)).wrapping_mul(0x100_0000_01b3);
        }
        ShardId((hash ^ (hash >> 32)) as u32 % self.shards)
    }

    /// Returns all shards, in order.
    pub fn all_shards(&self) -> impl Iterator<Item = ShardId> + use<> {
        (0..self.shards).map(ShardId)
    }

    /// Returns the group that owns `shard` in a new cluster.
    pub fn initial_owner(&self, shard: ShardId) -> GroupId {
        GroupId(1 + shard.0 % self.groups)
    }
}

/// Where one shard is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Assignment {
    /// The group that has the shard or, during a move, the source.
    pub owner: GroupId,
    /// The number of moves that the shard has begun.
    pub epoch: Epoch,
    /// The destination, while a move is pending.
    pub destination: Option<GroupId>,
}

/// The move of one shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Move {
    /// The shard that moves.
    pub shard: ShardId,
    /// The epoch that the shard has during and after the move, which is 1 more than before.
    pub epoch: Epoch,
    /// The destination.
    pub to: GroupId,
}

/// The groups of the cluster, and the group that each shard is assigned to.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Placement {
    /// The shape that the cluster was created with.
    pub layout: Layout,
    /// Increases with every change, so that a client can tell which of two copies is newer.
    pub version: u64,
    /// The groups that should have shards. The set is never empty.
    pub groups: BTreeSet<GroupId>,
    /// The groups that have left. Each still owns its shards until they have moved.
    pub retired: BTreeSet<GroupId>,
    /// The assignment of each shard, indexed by its id.
    pub shards: Vec<Assignment>,
}

impl Placement {
    /// Returns the placement of a new cluster.
    pub fn new(layout: Layout) -> Self {
        let assign = |shard| Assignment { owner: layout.initial_owner(shard), epoch: 0, destination: None };
        let groups = (1..=layout.groups).map(GroupId).collect();
        let shards = layout.all_shards().map(assign).collect();
        Placement { layout, version: 0, groups, retired: BTreeSet::new(), shards }
    }

    /// Returns the assignment of `shard`.
    ///
    /// # Panics
    /// Panics if the shard does not exist.
    pub fn assignment(&self, shard: ShardId) -> Assignment {
        self.shards[shard.0 as usize]
    }

    /// Returns the moves that have begun but not finished, each with its source.
    pub fn pending_moves(&self) -> impl Iterator<Item = (GroupId, Move)> {
        self.layout.all_shards().zip(&self.shards).filter_map(|(shard, assignment)| {
            let to = assignment.destination?;
            Some((assignment.owner, Move { shard, epoch: assignment.epoch, to }))
        })
    }

    /// Returns the shards that each group will own once the pending moves have finished. Every group in
    /// [`groups`](Self::groups) has an entry, and so does every retired group that is left with a shard.
    pub fn shards_by_group(&self) -> BTreeMap<GroupId, Vec<ShardId>> {
        let mut owned: BTreeMap<_, _> = self.groups.iter().map(|group| (*group, Vec::new())).collect();
        for (shard, assignment) in self.layout.all_shards().zip(&self.shards) {
            let final_owner = assignment.destination.unwrap_or(assignment.owner);
            owned.entry(final_owner).or_default().push(shard);
        }
        owned
    }

    /// Returns whether no move is pending, no retired group owns a shard, and the groups' numbers of shards
    /// differ by at most 1.
    pub fn is_balanced(&self) -> bool {
        let owned = self.shards_by_group();
        let share = self.shards.len() / self.groups.len();
        let only_members_own_shards = owned.len() == self.groups.len();
        self.pending_moves().next().is_none()
            && only_members_own_shards
            && owned.values().all(|shards| (share..=share + 1).contains(&shards.len()))
    }

    /// Returns whether `group` is a member or still takes part in a move. If not, it is safe to shut it down.
    pub fn uses(&self, group: GroupId) -> bool {
        self.groups.contains(&group)
            || self.shards.iter().any(|at| at.owner == group || at.destination == Some(group))
    }
}
