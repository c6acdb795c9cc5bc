//! The key-value store that the servers replicate. Provided code.

use crate::interface::Digest;
use crate::labels;
use serde::{Deserialize, Serialize};
use simnet::{StateMachine, TraceHash};
use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};

/// An operation on the store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Returns the value of a key.
    Get {
        /// The key to read.
        key: String,
    },
    /// Sets the value of a key.
    Put {
        /// The key to write.
        key: String,
        /// The new value.
        value: String,
    },
    /// Appends to the value of a key, and returns the new value. A missing key counts as empty.
    Append {
        /// The key to write.
        key: String,
        /// The text to append.
        suffix: String,
    },
}

impl Command {
    /// Returns the key that the command accesses.
    pub fn key(&self) -> &str {
        match self {
            Command::Get { key } | Command::Put { key, .. } | Command::Append { key, .. } => key,
        }
    }
}

/// Hashes the same data as `#[derive(Hash)]`. It also lets failure reports show which commands are in a slot.
impl Hash for Command {
    fn hash<H: Hasher>(&self, state: &mut H) {
        labels::record(self);
        std::mem::discriminant(self).hash(state);
        match self {
            Command::Get { key } => key.hash(state),
            Command::Put { key, value } => (key, value).hash(state),
            Command::Append { key, suffix } => (key, suffix).hash(state),
        }
    }
}

/// The result of a [`Command`].
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Response {
    /// The result of a `Put`.
    Written,
    /// The result of a `Get` or an `Append`.
    Value(String),
    /// The result of a `Get` of a key that has never been written.
    NotFound,
}

/// A map from strings to strings. It is serializable, so it can be part of a message or a checkpoint.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Store {
    entries: BTreeMap<String, String>,
    /// The XOR of the hashes of all entries, so that comparing two stores takes constant time.
    checksum: u64,
}

impl Store {
    /// Executes `command` and returns its result.
    pub fn execute(&mut self, command: &Command) -> Response {
        match command {
            Command::Get { key } => self.read(key),
            Command::Put { key, value } => {
                self.insert(key, value.clone());
                Response::Written
            }
            Command::Append { key, suffix } => {
                let value = self.entries.get(key).cloned().unwrap_or_default() + suffix;
                self.insert(key, value.clone());
                Response::Value(value)
            }
        }
    }

    /// Returns the result of a `Get` of `key`.
    pub fn read(&self, key: &str) -> Response {
        match self.entries.get(key) {
            Some(value) => Response::Value(value.clone()),
            None => Response::NotFound,
        }
    }

    /// Returns a digest of the contents.
    pub(crate) fn digest(&self) -> Digest {
        Digest::of(&self.checksum)
    }

    fn insert(&mut self, key: &str, value: String) {
        self.checksum ^= hash_entry(key, &value);
        if let Some(old) = self.entries.insert(key.to_string(), value) {
            self.checksum ^= hash_entry(key, &old);
        }
    }
}

fn hash_entry(key: &str, value: &str) -> u64 {
    let mut hash = TraceHash::default();
    (key, value).hash(&mut hash);
    hash.value()
}

impl StateMachine for Store {
    type Command = Command;
    type Response = Response;

    fn apply(&mut self, command: Command) -> Response {
        self.execute(&command)
    }

    fn is_read(command: &Command) -> bool {
        matches!(command, Command::Get { .. })
    }

    fn snapshot(&self) -> Vec<u8> {
        postcard::to_vec(self).expect("a store is serializable")
    }

    fn restore(snapshot: &[u8]) -> Result<Self, String> {
        simnet::encoding::from_bytes(snapshot)
            .map_err(|error| format!("invalid snapshot of a store: {error}"))
    }
}
