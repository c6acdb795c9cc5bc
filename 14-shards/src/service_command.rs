//! The commands that only provided code sends: probes, and the steps that cancel a move. Provided code.
//!
//! A move whose destination has no space for the shard is **canceled**, so that the source serves the shard again.
//! The destination, the source and the directory cancel it in this order. Each of them advances the shard to the
//! next epoch, so that the commands of a mover that is still working on the move get `StaleEpoch`.
//!
//! The destination decides whether the move is canceled, because it either stores the last page first or the
//! cancellation. A mover deletes the source's copy only in the first case.

use crate::directory::Directory;
use crate::machine::Machine;
use crate::message::{DirectoryCommand, Epoch, Response};
use crate::migration::{Slot, State};
use crate::placement::ShardId;
use crate::shard::Shard;
use serde::{Deserialize, Serialize};

/// A command that no task has to send or to handle.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum ServiceCommand {
    /// Does nothing, but takes a log entry, so its response follows those of all earlier writes.
    Noop,
    /// Does nothing, but is refused while the group's disks are full.
    CheckSpace,
    /// Returns the timestamp that the directory will issue next, without issuing it.
    NextTimestamp,
    /// Makes the destination give up the move with this epoch. The response is `Ok` if it already serves the shard,
    /// and `StaleEpoch` if it never will. After `MoreGarbage`, the command must be repeated.
    CancelInstall(ShardId, Epoch),
    /// Makes the source serve the shard again. This is safe only after `CancelInstall` has got `StaleEpoch`.
    CancelFreeze(ShardId, Epoch),
    /// Makes the directory forget the move. This is safe only after `CancelFreeze` or `Recall`.
    CancelMove(ShardId, Epoch),
    /// Makes the source answer a `Fetch` of this move's last page with `WrongGroup`. It has no effect after `Freeze`.
    /// Only the members of `shards serve` execute this command and the next two.
    WithholdLastPage(ShardId, Epoch),
    /// Lets the source hand out the last page.
    ReleaseLastPage(ShardId, Epoch),
    /// Like `CancelFreeze`, but always safe, because it is `Refused` if the source may have handed out the last page.
    Recall(ShardId, Epoch),
}

impl ServiceCommand {
    pub(crate) fn name(self) -> &'static str {
        match self {
            ServiceCommand::Noop => "Noop",
            ServiceCommand::CheckSpace => "CheckSpace",
            ServiceCommand::NextTimestamp => "NextTimestamp",
            ServiceCommand::CancelInstall(..) => "CancelInstall",
            ServiceCommand::CancelFreeze(..) => "CancelFreeze",
            ServiceCommand::CancelMove(..) => "CancelMove",
            ServiceCommand::WithholdLastPage(..) => "WithholdLastPage",
            ServiceCommand::ReleaseLastPage(..) => "ReleaseLastPage",
            ServiceCommand::Recall(..) => "Recall",
        }
    }

    /// Executes the command on the state of a group.
    pub(crate) fn apply(self, machine: &mut Machine) -> Response {
        match (self, machine) {
            (ServiceCommand::Noop | ServiceCommand::CheckSpace, _) => Response::Ok,
            (_, Machine::Uninitialized) => Response::Uninitialized,
            (ServiceCommand::NextTimestamp, Machine::Directory(directory)) => {
                // Only the copy issues the timestamp, so the directory does not change.
                directory.clone().apply(DirectoryCommand::Timestamps(1))
            }
            (ServiceCommand::CancelInstall(shard, epoch), Machine::Storage(slots)) => {
                cancel_install(slots.entry(shard).or_default(), epoch)
            }
            (ServiceCommand::CancelFreeze(shard, epoch), Machine::Storage(slots)) => {
                if let Some(slot) = slots.get_mut(&shard) {
                    cancel_freeze(slot, epoch);
                }
                Response::Ok
            }
            (ServiceCommand::CancelMove(shard, epoch), Machine::Directory(directory)) => {
                cancel_move(directory, shard, epoch);
                Response::Ok
            }
            _ => Response::WrongGroup,
        }
    }
}

/// Gives up the move with `epoch` and discards its pages, unless the slot already has the whole shard.
fn cancel_install(slot: &mut Slot, epoch: Epoch) -> Response {
    if slot.epoch <= epoch {
        if matches!(slot.state, State::Serving | State::Frozen) {
            return Response::Ok;
        }
        slot.epoch = epoch + 1;
        slot.state = State::Absent;
    }

    if slot.state == State::Absent {
        // Freeing many pages at once would stall the group.
        if slot.shard.discard_page() {
            return Response::MoreGarbage;
        }
        slot.shard = Shard::default();
    }
    Response::StaleEpoch
}

fn cancel_freeze(slot: &mut Slot, epoch: Epoch) {
    let is_source = match slot.state {
        State::Frozen => slot.epoch == epoch,
        State::Serving => slot.epoch < epoch,
        State::Absent | State::Installing(_) => false,
    };
    if is_source {
        slot.epoch = epoch + 1;
        slot.state = State::Serving;
    }
}

fn cancel_move(directory: &mut Directory, shard: ShardId, epoch: Epoch) {
    let mut placement = directory.placement().clone();
    let Some(assignment) = placement.shards.get_mut(shard.0 as usize) else { return };
    if assignment.epoch != epoch || assignment.destination.is_none() {
        return;
    }
    assignment.epoch += 1;
    assignment.destination = None;
    placement.version += 1;
    directory.set_placement(placement);
}
