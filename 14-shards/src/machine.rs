//! The state machine that every group replicates. Provided code.

use crate::directory::Directory;
use crate::message::{Command, DirectoryCommand, MoveCommand, Response, ServiceCommand, ShardCommand};
use crate::migration::Slot;
use crate::placement::{GroupId, Layout, ShardId};
use serde::{Deserialize, Serialize};
use simnet::StateMachine;
use std::collections::BTreeMap;

/// The state of one group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Machine {
    /// A new group, which is waiting for [`Command::Bootstrap`].
    #[default]
    Uninitialized,
    /// Group 0.
    Directory(Directory),
    /// Any other group, with a slot for each shard that it has, or has had.
    Storage(BTreeMap<ShardId, Slot>),
}

impl Machine {
    /// Returns the initial state of `group`. A group that is not part of `layout` starts without shards.
    pub fn new(group: GroupId, layout: Layout) -> Self {
        if group == GroupId::DIRECTORY {
            return Machine::Directory(Directory::new(layout));
        }
        let owned = layout.all_shards().filter(|shard| layout.initial_owner(*shard) == group);
        Machine::Storage(owned.map(|shard| (shard, Slot::initial())).collect())
    }

    /// Returns the group's slots. The directory has none.
    pub fn slots(&self) -> impl Iterator<Item = (ShardId, &Slot)> {
        let slots = if let Machine::Storage(slots) = self { Some(slots) } else { None };
        slots.into_iter().flatten().map(|(shard, slot)| (*shard, slot))
    }
}

impl StateMachine for Machine {
    type Command = Command;
    type Response = Response;

    fn apply(&mut self, command: Command) -> Response {
        match (&mut *self, command) {
            (_, Command::Bootstrap(_, layout)) if layout.shards == 0 || layout.groups == 0 => {
                Response::Refused(format!("a cluster needs at least 1 shard and 1 group, got {layout:?}"))
            }
            (Machine::Uninitialized, Command::Bootstrap(group, layout)) => {
                *self = Machine::new(group, layout);
                Response::Ok
            }
            (machine, Command::Service(command)) => command.apply(machine),
            (Machine::Uninitialized, _) => Response::Uninitialized,
            (_, Command::Bootstrap(..)) => Response::Ok,
            (Machine::Directory(directory), Command::Directory(command)) => directory.apply(command),
            (Machine::Storage(slots), Command::Shard(shard, command)) => match slots.get_mut(&shard) {
                Some(slot) => slot.serve(command),
                None => Response::WrongGroup,
            },
            (Machine::Storage(slots), Command::Move(shard, epoch, command @ MoveCommand::Install(_))) => {
                slots.entry(shard).or_default().migrate(epoch, command)
            }
            (Machine::Storage(slots), Command::Move(shard, epoch, command)) => match slots.get_mut(&shard) {
                Some(slot) => slot.migrate(epoch, command),
                None => Response::StaleEpoch,
            },
            _ => Response::WrongGroup,
        }
    }

    fn is_read(command: &Command) -> bool {
        use ShardCommand::{Read, Status, Validate};
        matches!(
            command,
            Command::Directory(DirectoryCommand::Query)
                | Command::Shard(_, Read { .. } | Validate { .. } | Status { .. })
                | Command::Move(_, _, MoveCommand::Fetch { .. })
                | Command::Service(ServiceCommand::NextTimestamp)
        )
    }

    fn snapshot(&self) -> Vec<u8> {
        postcard::to_vec(self).expect("postcard can encode every field of a machine")
    }

    fn restore(snapshot: &[u8]) -> Result<Self, String> {
        simnet::encoding::from_bytes(snapshot)
            .map_err(|error| format!("invalid snapshot of a group: {error}"))
    }
}
