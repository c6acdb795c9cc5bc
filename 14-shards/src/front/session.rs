//! The `MULTI` and `WATCH` state of one connection, with the semantics of Redis. Provided code.

use super::command::{Admin, Command, Operation};
use super::resp::{Protocol, Reply};
use crate::bytes::Key;
use crate::message::Timestamp;
use std::collections::BTreeMap;

/// The maximum size of one connection's queued commands and watched keys, in bytes.
pub(super) const MAX_SESSION_BYTES: usize = 4 << 20;
/// The same limit for all connections together.
const MAX_TOTAL_BYTES: usize = 128 << 20;
/// The memory that a queued command takes in addition to its request, in bytes.
pub(super) const COMMAND_OVERHEAD: usize = 128;

/// What the gateway must do for a command.
pub(super) enum Action {
    Reply(Reply),
    /// Reply, and close the connection.
    Quit(Reply),
    /// Obtain a timestamp, and pass it to [`Session::watch`] with these keys.
    Watch(Vec<Key>),
    /// Run a command that is outside `MULTI`.
    Run(Operation),
    /// Run the commands of a `MULTI` block, unless a key has changed after its timestamp.
    Exec(Vec<Operation>, Vec<(Key, Timestamp)>),
    Admin(Admin),
    /// Switch to this protocol, if one is given, and describe the server.
    Hello(Option<Protocol>),
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Session {
    /// The commands since `MULTI`, or `None` outside a block.
    block: Option<Vec<Operation>>,
    /// Whether a `WATCH` or a command in the block was rejected, so that `EXEC` must fail.
    is_spoiled: bool,
    watches: BTreeMap<Key, Timestamp>,
    /// Whether a `WATCH` has timed out, so that its keys may have changed unnoticed.
    has_missed_watch: bool,
    /// The size of the requests that built `block` and `watches`.
    pub bytes: usize,
}

impl Session {
    /// Handles a command whose request had `bytes` bytes. `others` is the total size of all other sessions.
    pub fn accept(&mut self, command: Command, bytes: usize, others: usize) -> Action {
        let is_stored = match command {
            Command::Operation(_) | Command::Unwatch => self.block.is_some(),
            Command::Watch(_) => self.block.is_none(),
            _ => false,
        };
        if is_stored && !self.reserve(bytes + COMMAND_OVERHEAD, others) {
            return self.spoil(&format!(
                "ERR MULTI and WATCH may hold {MAX_SESSION_BYTES} bytes per connection, and {MAX_TOTAL_BYTES} in total"
            ));
        }

        match (command, &mut self.block) {
            (Command::Quit(None), _) => Action::Quit(Reply::OK),
            (Command::Quit(Some(text)), _) => Action::Quit(Reply::Error(text)),
            (Command::Operation(operation), None) => Action::Run(operation),
            (Command::Watch(keys), None) => Action::Watch(keys),
            (Command::Admin(admin), None) => Action::Admin(admin),
            (Command::Hello(protocol), None) => Action::Hello(protocol),
            (Command::Invalid(text), None) => error(&text),
            (Command::Exec, None) => error("ERR EXEC without MULTI"),
            (Command::Discard, None) => error("ERR DISCARD without MULTI"),
            (Command::Multi, None) => {
                self.block = Some(Vec::new());
                Action::Reply(Reply::OK)
            }
            (Command::Unwatch, None) | (Command::Discard, Some(_)) => {
                *self = Session::default();
                Action::Reply(Reply::OK)
            }
            (Command::Operation(operation), Some(block)) => {
                block.push(operation);
                Action::Reply(Reply::Status("QUEUED"))
            }
            (Command::Unwatch, Some(block)) => {
                block.push(Operation::Nothing);
                Action::Reply(Reply::Status("QUEUED"))
            }
            (Command::Multi, Some(_)) => error("ERR MULTI calls can not be nested"),
            (Command::Watch(_), Some(_)) => error("ERR WATCH inside MULTI is not allowed"),
            (Command::Admin(_), Some(_)) => self.spoil("ERR SHARDS inside MULTI is not allowed"),
            (Command::Hello(_), Some(_)) => self.spoil("ERR HELLO inside MULTI is not allowed"),
            (Command::Invalid(text), Some(_)) | (Command::InvalidWatch(text), _) => self.spoil(&text),
            (Command::Exec, Some(_)) => self.exec(),
        }
    }

    /// Adds `bytes` to the size of the session. Returns `false`, and changes nothing, if that would exceed a limit.
    fn reserve(&mut self, bytes: usize, others: usize) -> bool {
        let limit = MAX_SESSION_BYTES.min(MAX_TOTAL_BYTES.saturating_sub(others));
        if self.bytes + bytes > limit {
            return false;
        }
        self.bytes += bytes;
        true
    }

    /// Rejects a command, and makes the next `EXEC` fail.
    fn spoil(&mut self, text: &str) -> Action {
        self.is_spoiled = true;
        error(text)
    }

    /// Ends the block, and resets the session.
    fn exec(&mut self) -> Action {
        let session = std::mem::take(self);
        if session.is_spoiled {
            error("EXECABORT Transaction discarded because of previous errors.")
        } else if session.has_missed_watch {
            Action::Reply(Reply::Array(None))
        } else {
            Action::Exec(session.block.unwrap_or_default(), session.watches.into_iter().collect())
        }
    }

    /// Watches `keys` for changes after `timestamp`. If there is none because the directory did not respond,
    /// the next `EXEC` returns null, as if a key had changed: a client that has pipelined it must not run the
    /// block unguarded, and any client retries after that reply.
    pub fn watch(&mut self, keys: Vec<Key>, timestamp: Option<Timestamp>) {
        let Some(timestamp) = timestamp else {
            self.has_missed_watch = true;
            return;
        };
        for key in keys {
            self.watches.entry(key).or_insert(timestamp);
        }
    }
}

fn error(text: &str) -> Action {
    Action::Reply(Reply::Error(text.to_string()))
}
