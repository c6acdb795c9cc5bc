//! The service: a key-value store with tables, ranges, compare-and-set, and leases with fencing tokens. Given whole.
//!
//! The store takes the time from the commands: the leader [stamps](StateMachine::stamp) each of them with the store's latest time and what has passed
//! since then. So a lease ends when its length has passed, whatever time of day a member believes it is. A change of the leader may prolong it once.

use serde::{Deserialize, Serialize};
use simnet::StateMachine;
use std::collections::BTreeMap;
use std::ops::Bound;

/// The table that is always there.
pub const FIRST_TABLE: &str = "main";

/// The most bytes of a list of keys or tables.
pub const LONGEST_LIST: usize = 4_000_000;

/// A command.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Command {
    /// The table.
    pub table: String,
    /// The store's time when the leader took the command in, in milliseconds; 0 for its latest time.
    pub at_ms: u64,
    /// The operation.
    pub op: Op,
}

impl Command {
    /// A command on the first table.
    pub fn new(op: Op) -> Self {
        Command { table: FIRST_TABLE.to_string(), at_ms: 0, op }
    }
}

/// The operations on a table.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Op {
    /// Read a value.
    Get {
        /// Its key.
        key: String,
    },
    /// Write a value.
    Put {
        /// Its key.
        key: String,
        /// The value.
        value: String,
        /// A lease: until it ends, no other holder may write the key.
        lease: Option<Lease>,
    },
    /// Write a value if the key is as expected.
    Cas {
        /// The key.
        key: String,
        /// The condition for the write.
        expected: Expected,
        /// The new value.
        value: String,
        /// A lease: until it ends, no other holder may write the key.
        lease: Option<Lease>,
    },
    /// Remove a key.
    Delete {
        /// The key.
        key: String,
        /// The client's name as a holder: another holder's lease refuses the command.
        holder: Option<String>,
    },
    /// Read the keys from `from` to before `to`, in order.
    Range {
        /// The first key.
        from: String,
        /// The key after the last; empty for no end.
        to: String,
        /// Whether the last key comes first.
        descending: bool,
        /// The most keys to return.
        most: u32,
    },
    /// Read the keys that begin so.
    Prefix {
        /// The beginning.
        prefix: String,
        /// The most keys to return.
        most: u32,
    },
    /// List the tables.
    Tables,
    /// Add the table.
    MakeTable,
    /// Remove the table with all that it has.
    RemoveTable,
    /// Rename the table.
    RenameTable {
        /// Its new name.
        to: String,
    },
}

/// A lease on a key.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Lease {
    /// The holder's name.
    pub holder: String,
    /// How long, in milliseconds.
    pub lasts_ms: u64,
}

/// The condition of a compare-and-set.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Expected {
    /// The key is not there.
    Absent,
    /// It has this value.
    Value(String),
    /// It has this version.
    Version(u64),
    /// Its fencing token is this one.
    Token(u64),
}

/// A key's value, version and lease.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Item {
    /// The value.
    pub value: String,
    /// How many commands the store had carried out when it was written: each write of a key has a greater version than the one before.
    pub version: u64,
    /// The fencing token: greater with each new holder of the key's lease, and never used again. 0 without a lease.
    pub token: u64,
    /// The holder of the lease, and its end in the store's time.
    pub lease: Option<(String, u64)>,
}

/// The response to a command.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Response {
    /// The key's item, if the key is there.
    Item(Option<Item>),
    /// It was written, with this version and fencing token.
    Written {
        /// The version.
        version: u64,
        /// The token; 0 without a lease.
        token: u64,
    },
    /// It is done.
    Done,
    /// The key is not as expected; this is its item. Nothing was changed.
    Differs(Option<Item>),
    /// Another holder has leased the key. Nothing was changed.
    Leased {
        /// That holder.
        holder: String,
        /// The rest of its lease, in milliseconds.
        for_ms: u64,
    },
    /// The keys and values of a range.
    Items(Vec<(String, String)>),
    /// The names of the tables.
    Tables(Vec<String>),
    /// There is no such table.
    NoTable,
    /// There is such a table already, or it is the first one, which stays.
    TableStays,
    /// The list has more than [`LONGEST_LIST`] bytes.
    TooLong,
}

/// The most bytes before a text in a message: its length.
const HEAD: usize = 5;

type Table = BTreeMap<String, Item>;

/// The store.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Store {
    tables: BTreeMap<String, Table>,
    /// The greatest time that a command has brought, in milliseconds.
    now_ms: u64,
    /// The number of commands carried out that may write.
    version: u64,
    /// The last fencing token.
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
                let bytes: usize = self.tables.keys().map(|name| name.len() + HEAD).sum();
                if bytes > LONGEST_LIST {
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
            (op @ (Op::RemoveTable | Op::RenameTable { .. }), _) => {
                if let (Some(table), Op::RenameTable { to }) = (self.tables.remove(&name), op) {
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
                let fits = match (&expected, item) {
                    (Expected::Absent, item) => item.is_none(),
                    (Expected::Value(value), Some(item)) => item.value == *value,
                    (Expected::Version(version), Some(item)) => item.version == *version,
                    (Expected::Token(token), Some(item)) => item.token == *token,
                    (_, None) => false,
                };
                if fits { self.write(&name, key, value, lease) } else { Response::Differs(item.cloned()) }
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
        postcard::to_allocvec(self).expect("the store is plain data")
    }

    fn restore(snapshot: &[u8]) -> Result<Self, String> {
        postcard::from_bytes(snapshot).map_err(|error| format!("the snapshot is no key-value store: {error}"))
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
            // The holder renews a lease that has not ended.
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

/// The first `most` of these keys with their values, unless they have too many bytes.
fn list(items: &mut dyn Iterator<Item = (&String, &Item)>, most: u32) -> Response {
    let (mut list, mut bytes) = (Vec::new(), 0);
    for (key, item) in items.take(most as usize) {
        bytes += key.len() + item.value.len() + 2 * HEAD;
        if bytes > LONGEST_LIST {
            return Response::TooLong;
        }
        list.push((key.clone(), item.value.clone()));
    }
    Response::Items(list)
}

/// The refusal, if another holder has leased the key.
fn leased(item: Option<&Item>, holder: Option<&str>, now_ms: u64) -> Option<Response> {
    let (owner, until) = item?.lease.as_ref()?;
    let is_free = *until <= now_ms || holder == Some(owner);
    (!is_free).then(|| Response::Leased { holder: owner.clone(), for_ms: until - now_ms })
}
