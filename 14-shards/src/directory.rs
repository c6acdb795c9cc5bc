//! The directory: the authority on the placement of shards, and the timestamp oracle (Percolator, §2.3).

use crate::message::{DirectoryCommand, Epoch, Response, Timestamp};
use crate::placement::{GroupId, Layout, Move, Placement, ShardId};
use serde::{Deserialize, Serialize};

/// The state of group 0.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Directory {
    placement: Placement,
    /// The highest timestamp that has been issued.
    last_timestamp: Timestamp,
}

impl Directory {
    /// Creates the directory of a new cluster.
    pub fn new(layout: Layout) -> Self {
        Directory { placement: Placement::new(layout), last_timestamp: 0 }
    }

    /// Returns the current placement.
    pub fn placement(&self) -> &Placement {
        &self.placement
    }

    /// Replaces the placement. Only provided code calls this, to cancel a move.
    pub(crate) fn set_placement(&mut self, placement: Placement) {
        self.placement = placement;
    }

    /// Executes `command`. The response is a timestamp, the resulting placement, or a refusal.
    pub fn apply(&mut self, command: DirectoryCommand) -> Response {
        if let DirectoryCommand::Timestamps(count) = command {
            let first = self.last_timestamp + 1;
            self.last_timestamp += u64::from(count.max(1));
            return Response::Timestamp(first);
        }

        let before = self.placement.clone();
        if let Err(reason) = self.change_placement(command) {
            return Response::Refused(reason);
        }
        if self.placement != before {
            self.placement.version += 1;
        }
        Response::Placement(Box::new(self.placement.clone()))
    }

    /// Applies `command` to the placement. An error means that nothing has changed.
    fn change_placement(&mut self, command: DirectoryCommand) -> Result<(), String> {
        match command {
            DirectoryCommand::Timestamps(_) | DirectoryCommand::Query => {}
            DirectoryCommand::Join(group) => self.join(group)?,
            DirectoryCommand::Leave(group) => self.leave(group)?,
            DirectoryCommand::BeginMove(planned) => {
                self.check_exists(planned.shard)?;
                self.begin_move(planned);
            }
            DirectoryCommand::FinishMove(shard, epoch) => {
                self.check_exists(shard)?;
                self.finish_move(shard, epoch);
            }
        }
        Ok(())
    }

    fn check_exists(&self, shard: ShardId) -> Result<(), String> {
        let count = self.placement.layout.shards;
        if shard.0 >= count {
            return Err(format!("there is no shard {}; the cluster has {count}", shard.0));
        }
        Ok(())
    }

    /// Ids are never reused, so that a delayed duplicate of a `Join` cannot undo a later `Leave`.
    fn join(&mut self, group: GroupId) -> Result<(), String> {
        if group == GroupId::DIRECTORY {
            return Err("group 0 is the directory and cannot store shards; use an id from 1".into());
        }
        if self.placement.retired.contains(&group) {
            return Err(format!("group {} has left and cannot join again; use a new id", group.0));
        }
        self.placement.groups.insert(group);
        Ok(())
    }

    fn leave(&mut self, group: GroupId) -> Result<(), String> {
        let Placement { groups, retired, .. } = &mut self.placement;
        if !groups.contains(&group) && !retired.contains(&group) {
            return Err(format!("group {} is not a member; the members are {groups:?}", group.0));
        }
        if groups.len() == 1 && groups.contains(&group) {
            return Err(format!("group {} is the last group; add another one first", group.0));
        }
        groups.remove(&group);
        retired.insert(group);
        Ok(())
    }

    /// Begins the move `planned`: the shard gets its epoch and its destination, and keeps its owner.
    ///
    /// The command may be a duplicate, or planned from an outdated placement. It has no effect unless all of
    /// the following hold:
    ///
    /// - `planned.epoch` is exactly 1 more than the shard's epoch.
    /// - The shard has no pending move.
    /// - The destination is in `placement.groups`, and is not the shard's owner.
    fn begin_move(&mut self, planned: Move) {
        // solution: begin — Part A: begin a move
        let at = &mut self.placement.shards[planned.shard.0 as usize];
        let is_current = planned.epoch == at.epoch + 1 && at.destination.is_none();
        if is_current && planned.to != at.owner && self.placement.groups.contains(&planned.to) {
            at.epoch = planned.epoch;
            at.destination = Some(planned.to);
        }
        // solution: end
    }

    /// Finishes the pending move of `shard`: its destination becomes its owner, even if that group has left
    /// in the meantime. Has no effect unless a move is pending and `epoch` is the shard's epoch.
    fn finish_move(&mut self, shard: ShardId, epoch: Epoch) {
        // solution: begin — Part A: finish a move
        let at = &mut self.placement.shards[shard.0 as usize];
        if at.epoch == epoch
            && let Some(destination) = at.destination.take()
        {
            at.owner = destination;
        }
        // solution: end
    }
}
