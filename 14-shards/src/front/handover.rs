//! Lets the source of a move show that the destination has never served the shard. Provided code.
//!
//! A destination serves writes as soon as it has the last page. If it is lost after that, the source's copy may be
//! outdated. `Fetch` is a read and leaves no record, so the source **withholds** the last page until a log entry
//! releases it. Until then, the source can **recall** the shard, which cancels the move without the destination.

use crate::Machine;
use crate::message::{Command, Epoch, MoveCommand, Response, ServiceCommand};
use crate::migration::State;
use crate::placement::ShardId;
use serde::{Deserialize, Serialize};
use simnet::StateMachine;
use std::collections::BTreeMap;

/// For each shard, the epoch of the move whose last page the group has withheld since before the shard was frozen.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Withheld(BTreeMap<ShardId, Epoch>);

impl Withheld {
    /// Executes any command of a group.
    pub fn apply(&mut self, command: Command, machine: &mut Machine) -> Response {
        match command {
            _ if !matches!(machine, Machine::Storage(_)) => machine.apply(command),
            Command::Service(ServiceCommand::WithholdLastPage(shard, epoch)) => {
                if is_before_freeze(machine, shard, epoch) {
                    self.0.insert(shard, epoch);
                }
                Response::Ok
            }
            Command::Service(ServiceCommand::ReleaseLastPage(shard, epoch)) => {
                if self.contains(shard, epoch) {
                    self.0.remove(&shard);
                }
                Response::Ok
            }
            Command::Service(ServiceCommand::Recall(shard, epoch)) => self.recall(shard, epoch, machine),
            Command::Move(shard, epoch, MoveCommand::Fetch { .. }) if self.contains(shard, epoch) => {
                match machine.apply(command) {
                    Response::Page(page) if page.next.is_none() => Response::WrongGroup,
                    response => response,
                }
            }
            _ => machine.apply(command),
        }
    }

    fn contains(&self, shard: ShardId, epoch: Epoch) -> bool {
        self.0.get(&shard) == Some(&epoch)
    }

    fn recall(&self, shard: ShardId, epoch: Epoch, machine: &mut Machine) -> Response {
        // The move has been canceled or has finished, so neither this command nor `CancelMove` can do harm.
        let is_over = machine.slots().any(|(id, slot)| id == shard && slot.epoch > epoch);
        if is_over || is_before_freeze(machine, shard, epoch) || self.contains(shard, epoch) {
            ServiceCommand::CancelFreeze(shard, epoch).apply(machine)
        } else {
            Response::Refused(format!("the last page of shard {} may have been fetched", shard.0))
        }
    }
}

/// Returns whether the group still serves `shard`, and has not taken part in the move with `epoch`.
fn is_before_freeze(machine: &Machine, shard: ShardId, epoch: Epoch) -> bool {
    machine.slots().any(|(id, slot)| id == shard && slot.state == State::Serving && slot.epoch < epoch)
}
