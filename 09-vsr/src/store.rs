//! The service that this lab replicates: a key-value store of strings. Provided code.

use serde::{Deserialize, Serialize};
use simnet::StateMachine;
use std::collections::BTreeMap;

/// A command to the store.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Command {
    /// Returns the value of `key`, or the empty string if it has none.
    Get {
        /// The key to read.
        key: String,
    },
    /// Sets `key` to `value`, and returns the key's value. If the store is [full](MAX_BYTES), that is the old
    /// one.
    Set {
        /// The key to write.
        key: String,
        /// The value to store.
        value: String,
    },
}

/// The maximum total size of all keys and values, as JSON. It leaves space for the client table and the log
/// within [`simnet::parts::MAX_MESSAGE_BYTES`], so that a replica's state can always be transferred.
pub const MAX_BYTES: usize = 384 << 20;

/// A map from string keys to string values, with a bounded total size.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Store {
    entries: BTreeMap<String, String>,
    /// An upper bound on the size of the entries as JSON.
    bytes: usize,
}

/// Returns an upper bound on the size of one entry as JSON.
fn size(key: &str, value: &str) -> usize {
    // The 6 bytes are four quotes, a colon and a comma.
    6 + key.bytes().chain(value.bytes()).map(escaped_size).sum::<usize>()
}

/// Returns an upper bound on the size of `byte` in a JSON string.
fn escaped_size(byte: u8) -> usize {
    match byte {
        // A control character is written as at most `\u00NN`.
        0..b' ' => 6,
        b'"' | b'\\' => 2,
        _ => 1,
    }
}

/// Appends `text` as a JSON string. Text that needs no escaping is copied directly, because a snapshot blocks
/// the server.
fn write_text(text: &str, json: &mut Vec<u8>) {
    if text.bytes().any(|byte| byte < b' ' || byte == b'"' || byte == b'\\') {
        serde_json::to_writer(json, text).expect("a string can always be serialized");
        return;
    }
    json.push(b'"');
    json.extend_from_slice(text.as_bytes());
    json.push(b'"');
}

impl StateMachine for Store {
    type Command = Command;
    type Response = String;

    fn apply(&mut self, command: Command) -> String {
        match command {
            Command::Get { key } => self.entries.get(&key).cloned().unwrap_or_default(),
            Command::Set { key, value } => {
                let old_value = self.entries.get(&key);
                let old_size = old_value.map_or(0, |old_value| size(&key, old_value));
                let new_size = size(&key, &value);
                let new_total = self.bytes - old_size + new_size;
                if new_size > old_size && new_total > MAX_BYTES {
                    return old_value.cloned().unwrap_or_default();
                }
                self.bytes = new_total;
                self.entries.insert(key, value.clone());
                value
            }
        }
    }

    fn snapshot(&self) -> Vec<u8> {
        let mut json = vec![b'{'];
        for (key, value) in &self.entries {
            if json.len() > 1 {
                json.push(b',');
            }
            write_text(key, &mut json);
            json.push(b':');
            write_text(value, &mut json);
        }
        json.push(b'}');
        json
    }

    fn restore(snapshot: &[u8]) -> Result<Self, String> {
        let entries: BTreeMap<String, String> = serde_json::from_slice(snapshot)
            .map_err(|error| format!("a snapshot of the store must be a JSON object of strings: {error}"))?;
        let bytes = entries.iter().map(|(key, value)| size(key, value)).sum();
        Ok(Store { entries, bytes })
    }
}
