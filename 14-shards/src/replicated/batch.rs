//! The state machine that a Raft group replicates: a [`Machine`] that takes its commands in batches. Provided code.
//!
//! Replicating a log entry costs several messages and a disk sync on every member, whatever its size. A
//! transaction needs several commands, so a busy client puts the commands of many transactions in one entry.
//! A batch of reads needs no entry, because the leader answers it with ReadIndex. Every command is safe to execute
//! twice, so clients need no Raft sessions.

use crate::Machine;
use crate::message::{Command, MoveCommand, Response, ServiceCommand, ShardCommand};
use serde::Serialize;
use simnet::StateMachine;

/// The size at which a batch of commands, or of responses, is full. A larger command is sent alone.
pub(crate) const BATCH_BYTES: usize = 256 << 10;
/// The size above which a command that stores values counts as large.
const LARGE_COMMAND_BYTES: usize = 4 << 10;

/// A [`Machine`] whose command is a list of commands.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Batched(pub(crate) Machine);

impl StateMachine for Batched {
    type Command = Vec<Command>;
    type Response = Vec<Response>;

    fn apply(&mut self, commands: Vec<Command>) -> Vec<Response> {
        apply_batch(commands, |command| self.0.apply(command))
    }

    fn is_read(commands: &Vec<Command>) -> bool {
        commands.iter().all(Machine::is_read)
    }

    fn snapshot(&self) -> Vec<u8> {
        self.0.snapshot()
    }

    fn restore(snapshot: &[u8]) -> Result<Self, String> {
        Machine::restore(snapshot).map(Batched)
    }
}

/// Executes the commands in order, and stops early if their responses become too large for one reply. The
/// client then sends the remaining commands again.
pub(crate) fn apply_batch(
    commands: Vec<Command>,
    mut apply: impl FnMut(Command) -> Response,
) -> Vec<Response> {
    let mut responses = Vec::with_capacity(commands.len());
    let mut bytes = 0;
    for command in commands {
        let response = apply(command);
        bytes += encoded_size(&response);
        responses.push(response);
        if bytes > BATCH_BYTES {
            break;
        }
    }
    responses
}

/// Returns whether `command` stores new values. A group whose disks are full refuses only such commands.
pub(crate) fn stores_values(command: &Command) -> bool {
    match command {
        Command::Shard(_, ShardCommand::Prewrite { writes, .. }) => writes.values().any(Option::is_some),
        Command::Move(_, _, MoveCommand::Install(_)) | Command::Service(ServiceCommand::CheckSpace) => true,
        _ => false,
    }
}

/// Returns whether `command` is so large that sending it needlessly would burden a slow link.
pub(crate) fn is_large(command: &Command) -> bool {
    stores_values(command) && encoded_size(command) > LARGE_COMMAND_BYTES
}

/// Returns the size of `value` in a message, in bytes.
pub(crate) fn encoded_size(value: &impl Serialize) -> usize {
    postcard::serialized_size(value).expect("commands and responses are serializable")
}
