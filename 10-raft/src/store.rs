//! The replicated state machine: a key-value store with tables, ranges, compare-and-set, and leases with
//! fencing tokens. Provided code.
//!
//! To stay deterministic, the store never reads a clock. Instead, the leader [stamps](StateMachine::stamp)
//! each command with the time; see [`service_time`](crate::service_time).

use serde::{Deserialize, Serialize};
use simnet::StateMachine;
use std::collections::BTreeMap;
use std::ops::Bound;

/// The default table, which always exists.
pub const FIRST_TABLE: &str = "main";

/// The maximum size of a list of keys or tables in a response.
pub const MAX_LIST_BYTES: usize = 4_000_000;

/// An operation on one table of the store.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Command {
    /// The name of the table.
    pub table: String,
    /// The time on the store's replicated clock when the leader accepted the command, in milliseconds. A
    /// value of 0 does not advance that clock.
    pub at_ms: u64,
    /// The operation to perform.
    pub op: Op,
}

impl Command {
    /// Creates a command for the default table.
    pub fn new(op: Op) -> Self {
        Command { table: FIRST_TABLE.to_string(), at_ms: 0, op }
    }
}

/// The operations on a table.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Op {
    /// Read a value.
    Get {
        /// The key to read.
        key: String,
    },
    /// Write a value.
    Put {
        /// The key to write.
        key: String,
        /// The new value.
        value: String,
        /// An optional lease. Until it expires, no other holder may write the key.
        lease: Option<Lease>,
    },
    /// Compare-and-set: write a value if the key is in the expected state.
    Cas {
        /// The key to write.
        key: String,
        /// The condition for the write.
        expected: Expected,
        /// The new value.
        value: String,
        /// An optional lease. Until it expires, no other holder may write the key.
        lease: Option<Lease>,
    },
    /// Remove a key.
    Delete {
        /// The key to remove.
        key: String,
        /// The name under which the client holds leases. The command is refused if a different holder has a
        /// lease on the key.
        holder: Option<String>,
    },
    /// Read the keys in the range `from..to`, in order.
    Range {
        /// The inclusive lower bound.
        from: String,
        /// The exclusive upper bound, or an empty string for none.
        to: String,
        /// Whether to return the keys in descending order.
        descending: bool,
        /// The maximum number of keys to return.
        most: u32,
    },
    /// Read the keys that start with a prefix.
    Prefix {
        /// The prefix, which may be empty.
        prefix: String,
        /// The maximum number of keys to return.
        most: u32,
    },
    /// List the tables.
    Tables,
    /// Create the table.
    MakeTable,
    /// Remove the table and its contents.
    RemoveTable,
    /// Rename the table.
    RenameTable {
        /// The new name, which must not be in use.
        to: String,
    },
}

/// A request for exclusive write access to a key for a limited time.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Lease {
    /// The holder's name.
    pub holder: String,
    /// The duration, in milliseconds.
    pub lasts_ms: u64,
}

/// The condition of a compare-and-set.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Expected {
    /// The key does not exist.
    Absent,
    /// The key has this value.
    Value(String),
    /// The key has this version.
    Version(u64),
    /// The key has this fencing token.
    Token(u64),
}

impl Expected {
    /// Returns whether the condition holds for a key with this item.
    fn holds(&self, item: Option<&Item>) -> bool {
        match (self, item) {
            (Expected::Absent, item) => item.is_none(),
            (Expected::Value(value), Some(item)) => item.value == *value,
            (Expected::Version(version), Some(item)) => item.version == *version,
            (Expected::Token(token), Some(item)) => item.token == *token,
            (_, None) => false,
        }
    }
}

/// A key's value, version and lease.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Item {
    /// The value that was last written.
    pub value: String,
    /// The store's count of write commands when the key was written. It increases with every write of the
    /// key.
    pub version: u64,
    /// The fencing token, which increases with each new lease and is never reused. It is 0 without a lease.
    pub token: u64,
    /// The lease's holder, and its expiry in the store's time.
    pub lease: Option<(String, u64)>,
}

/// The response to a command.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Response {
    /// The key's item, or `None` if the key does not exist.
    Item(Option<Item>),
    /// The key was written.
    Written {
        /// The key's new version.
        version: u64,
        /// The fencing token, or 0 without a lease.
        token: u64,
    },
    /// The operation succeeded, and has no result.
    Done,
    /// The compare-and-set failed and changed nothing. This is the key's current item.
    Differs(Option<Item>),
    /// Another holder has a lease on the key, so nothing was changed.
    Leased {
        /// The name of the lease's holder.
        holder: String,
        /// The remaining time of the lease, in milliseconds.
        for_ms: u64,
    },
    /// The keys and values of a range.
    Items(Vec<(String, String)>),
    /// The names of the tables.
    Tables(Vec<String>),
    /// There is no such table.
    NoTable,
    /// The table already exists, or it is the default table, which cannot be removed or renamed.
    TableStays,
    /// The list would exceed [`MAX_LIST_BYTES`].
    TooLong,
}

/// The maximum size of an encoded string's length prefix.
const LENGTH_PREFIX_BYTES: usize = 5;

type Table = BTreeMap<String, Item>;

/// A key-value store with named tables.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Store {
    tables: BTreeMap<String, Table>,
    /// The latest timestamp of any write command, in milliseconds.
    now_ms: u64,
    /// The number of write commands applied, including those that failed.
    version: u64,
    /// The latest fencing token issued.
    token: u64,
}

impl Default for Store {
    fn default() -> Self {
        let mut tables = BTreeMap::new();
        tables.insert(FIRST_TABLE.to_string(), Table::new());
        Store { tables, now_ms: 0, version: 0, token: 0 }
    }
}

impl StateMachine for Store {
    type Command = Command;
    type Response = Response;

    fn apply(&mut self, command: Command) -> Response {
        if !Store::is_read(&command) {
            self.now_ms = self.now_ms.max(command.at_ms);
            self.version += 1;
        }
        let Command { table: name, op, .. } = command;
        match (op, self.tables.get(&name)) {
            (Op::Tables, _) => {
                let bytes: usize = self.tables.keys().map(|name| name.len() + LENGTH_PREFIX_BYTES).sum();
                if bytes > MAX_LIST_BYTES {
                    return Response::TooLong;
                }
                Response::Tables(self.tables.keys().cloned().collect())
            }
            (Op::MakeTable, Some(_)) => Response::TableStays,
            (Op::MakeTable, None) => {
                self.tables.insert(name, Table::new());
                Response::Done
            }
            (Op::RemoveTable | Op::RenameTable { .. }, _) if name == FIRST_TABLE => Response::TableStays,
            (Op::RenameTable { to }, _) if self.tables.contains_key(&to) => Response::TableStays,
            (_, None) => Response::NoTable,
            (Op::RemoveTable, _) => {
                self.tables.remove(&name);
                Response::Done
            }
            (Op::RenameTable { to }, _) => {
                if let Some(table) = self.tables.remove(&name) {
                    self.tables.insert(to, table);
                }
                Response::Done
            }
            (Op::Get { key }, Some(table)) => Response::Item(table.get(&key).cloned()),
            (Op::Range { from, to, .. }, _) if !to.is_empty() && from >= to => Response::Items(Vec::new()),
            (Op::Range { from, to, descending, most }, Some(table)) => {
                let end = if to.is_empty() { Bound::Unbounded } else { Bound::Excluded(to.as_str()) };
                let mut range = table.range::<str, _>((Bound::Included(from.as_str()), end));
                if descending { list(&mut range.rev(), most) } else { list(&mut range, most) }
            }
            (Op::Prefix { prefix, most }, Some(table)) => {
                let range = table.range::<str, _>((Bound::Included(prefix.as_str()), Bound::Unbounded));
                list(&mut range.take_while(|(key, _)| key.starts_with(&prefix)), most)
            }
            (Op::Put { key, value, lease }, _) => self.write(&name, key, value, lease),
            (Op::Cas { key, expected, value, lease }, Some(table)) => {
                let item = table.get(&key);
                if !expected.holds(item) {
                    return Response::Differs(item.cloned());
                }
                self.write(&name, key, value, lease)
            }
            (Op::Delete { key, holder }, Some(table)) => {
                if let Some(refusal) = leased(table.get(&key), holder.as_deref(), self.now_ms) {
                    return refusal;
                }
                self.tables.entry(name).or_default().remove(&key);
                Response::Done
            }
        }
    }

    fn is_read(command: &Command) -> bool {
        matches!(command.op, Op::Get { .. } | Op::Range { .. } | Op::Prefix { .. } | Op::Tables)
    }

    fn latest_ms(&self) -> Option<u64> {
        Some(self.now_ms)
    }

    fn stamp(mut command: Command, now_ms: u64) -> Command {
        command.at_ms = now_ms;
        command
    }

    fn snapshot(&self) -> Vec<u8> {
        postcard::to_vec(self).expect("the store is serializable")
    }

    fn restore(snapshot: &[u8]) -> Result<Self, String> {
        simnet::encoding::from_bytes(snapshot)
            .map_err(|error| format!("invalid key-value store in the snapshot: {error}"))
    }
}

impl Store {
    fn write(&mut self, table: &str, key: String, value: String, lease: Option<Lease>) -> Response {
        let Some(table) = self.tables.get_mut(table) else { return Response::NoTable };
        let old = table.get(&key);
        let holder = lease.as_ref().map(|lease| lease.holder.as_str());
        if let Some(refusal) = leased(old, holder, self.now_ms) {
            return refusal;
        }
        let token = match (&lease, old) {
            // A holder that renews an unexpired lease keeps its token.
            (Some(lease), Some(Item { lease: Some((holder, until)), token, .. }))
                if lease.holder == *holder && *until > self.now_ms =>
            {
                *token
            }
            (Some(_), _) => {
                self.token += 1;
                self.token
            }
            (None, _) => 0,
        };
        let lease = lease.map(|lease| (lease.holder, self.now_ms.saturating_add(lease.lasts_ms)));
        table.insert(key, Item { value, version: self.version, token, lease });
        Response::Written { version: self.version, token }
    }
}

/// Returns up to `max_keys` of the items, or `Response::TooLong` if they exceed the size limit.
fn list(items: &mut dyn Iterator<Item = (&String, &Item)>, max_keys: u32) -> Response {
    let mut list = Vec::new();
    let mut bytes = 0;
    for (key, item) in items.take(max_keys as usize) {
        bytes += key.len() + item.value.len() + 2 * LENGTH_PREFIX_BYTES;
        if bytes > MAX_LIST_BYTES {
            return Response::TooLong;
        }
        list.push((key.clone(), item.value.clone()));
    }
    Response::Items(list)
}

/// Returns `Response::Leased` if a holder other than `holder` has an unexpired lease on the item.
fn leased(item: Option<&Item>, holder: Option<&str>, now_ms: u64) -> Option<Response> {
    let (owner, until) = item?.lease.as_ref()?;
    if *until <= now_ms || holder == Some(owner) {
        return None;
    }
    Some(Response::Leased { holder: owner.clone(), for_ms: until - now_ms })
}
