//! The Redis commands that the store supports, and their effect on keys. Provided code.

use super::handshake;
use super::resp::{Protocol, Reply};
use crate::bytes::{Bytes, Key, Value};
use crate::limits::{MAX_KEY_BYTES, MAX_VALUE_BYTES};
use crate::message::Writes;
use crate::placement::GroupId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const NOT_AN_INTEGER: &str = "ERR value is not an integer or out of range";
/// The options of `SET` that Redis has, apart from `NX` and `XX`.
const UNSUPPORTED_SET_OPTIONS: [&str; 6] = ["EX", "PX", "EXAT", "PXAT", "KEEPTTL", "GET"];
const SUPPORTED: &str = "GET SET DEL EXISTS INCR INCRBY DECR DECRBY MGET MSET WATCH UNWATCH MULTI EXEC DISCARD \
                         PING ECHO HELLO INFO QUIT SHARDS";

/// A client's request.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Command {
    Operation(Operation),
    Watch(Vec<Key>),
    Unwatch,
    Multi,
    Exec,
    Discard,
    Admin(Admin),
    /// A request that gets this error.
    Invalid(String),
    /// A `WATCH` that gets this error, after which `EXEC` must not run its block unguarded.
    InvalidWatch(String),
    /// Closes the connection, after replying with this error or with `OK`.
    Quit(Option<String>),
    /// Describes the server, after switching the connection to this protocol, if one is given.
    Hello(Option<Protocol>),
}

/// A command that can be part of a transaction.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Operation {
    Ping,
    Echo(Bytes),
    /// `UNWATCH` inside `MULTI`, where it has no effect.
    Nothing,
    Get(Key),
    MultiGet(Vec<Key>),
    Exists(Vec<Key>),
    Set(Vec<(Key, Value)>),
    /// Sets the key only if it exists (`XX`), or only if it does not (`NX`).
    SetIf {
        key: Key,
        value: Value,
        exists: bool,
    },
    Delete(Vec<Key>),
    Add(Key, i64),
    /// A command with a bad argument, which gets this error. Redis checks only the number of arguments when it
    /// queues a command, so this does not abort a `MULTI` block.
    Fail(String),
    /// `INFO` with these section names.
    Info(Vec<Bytes>),
}

/// A subcommand of `SHARDS`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Admin {
    Placement,
    /// Adds this group, or the one with the next unused number.
    Add(Option<GroupId>),
    Remove(GroupId),
    /// Removes a group without contacting it, unless that could lose data.
    ForceRemove(GroupId),
}

impl Command {
    /// Interprets a request, which has at least the command's name.
    pub fn parse(request: &[Bytes]) -> Command {
        Self::try_parse(&request[0], &request[1..]).unwrap_or_else(|error| Self::invalid(&request[0], error))
    }

    /// Returns the command that answers a request called `name` with `error`.
    pub fn invalid(name: &[u8], error: String) -> Command {
        if name.eq_ignore_ascii_case(b"WATCH") {
            Command::InvalidWatch(error)
        } else {
            Command::Invalid(error)
        }
    }

    fn try_parse(name: &[u8], arguments: &[Bytes]) -> Result<Command, String> {
        let name = name[..name.len().min(64)].to_ascii_uppercase();
        let command = match (&name[..], arguments) {
            (b"WATCH", [_, ..]) => Command::Watch(keys(arguments)?),
            (b"UNWATCH", []) => Command::Unwatch,
            (b"MULTI", []) => Command::Multi,
            (b"EXEC", []) => Command::Exec,
            (b"DISCARD", []) => Command::Discard,
            (b"QUIT", []) => Command::Quit(None),
            (b"HELLO", _) => Command::Hello(handshake::parse_hello(arguments)?),
            (b"SHARDS", _) => Command::Admin(parse_admin(arguments)?),
            _ => Command::Operation(parse_operation(&name, arguments)?),
        };
        Ok(command)
    }

    /// Returns the number of values that the command reads, each of which can be large.
    pub fn values_read(&self) -> usize {
        use Operation::{Add, Delete, Exists, Get, MultiGet, SetIf};
        match self {
            Command::Operation(Get(_) | Add(..) | SetIf { .. }) => 1,
            Command::Operation(MultiGet(keys) | Exists(keys) | Delete(keys)) => keys.len(),
            _ => 0,
        }
    }
}

/// Interprets a command that can be part of a transaction. `name` is in upper case.
fn parse_operation(name: &[u8], arguments: &[Bytes]) -> Result<Operation, String> {
    let operation = match (name, arguments) {
        (b"GET", [name]) => Operation::Get(key(name)?),
        (b"SET", [name, new]) => Operation::Set(vec![(key(name)?, value(new)?)]),
        (b"SET", [name, new, options @ ..]) => parse_set_with_options(name, new, options)?,
        (b"MGET", [_, ..]) => Operation::MultiGet(keys(arguments)?),
        (b"MSET", [_, ..]) if arguments.len().is_multiple_of(2) => Operation::Set(pairs(arguments)?),
        (b"MSET" | b"PING", [_, _, ..]) => Operation::Fail(wrong_number_of_arguments(name)),
        (b"DEL", [_, ..]) => Operation::Delete(keys(arguments)?),
        (b"EXISTS", [_, ..]) => Operation::Exists(keys(arguments)?),
        (b"INCR", [name]) => Operation::Add(key(name)?, 1),
        (b"DECR", [name]) => Operation::Add(key(name)?, -1),
        (b"INCRBY", [name, amount]) => match integer(amount) {
            Ok(amount) => Operation::Add(key(name)?, amount),
            Err(error) => Operation::Fail(error),
        },
        (b"DECRBY", [name, amount]) => match integer(amount) {
            Ok(i64::MIN) => Operation::Fail("ERR decrement would overflow".to_string()),
            Ok(amount) => Operation::Add(key(name)?, -amount),
            Err(error) => Operation::Fail(error),
        },
        (b"INFO", _) => Operation::Info(arguments.to_vec()),
        (b"PING", []) => Operation::Ping,
        (b"PING" | b"ECHO", [text]) => Operation::Echo(text.clone()),
        _ if SUPPORTED.split(' ').any(|known| known.as_bytes() == name) => {
            return Err(wrong_number_of_arguments(name));
        }
        _ => {
            let shown = name.to_ascii_lowercase().escape_ascii().to_string();
            return Err(format!("ERR unknown command '{shown}'; this server supports {SUPPORTED}"));
        }
    };
    Ok(operation)
}

/// Interprets the arguments of `SHARDS`.
fn parse_admin(arguments: &[Bytes]) -> Result<Admin, String> {
    match arguments {
        [word] if is(word, "PLACEMENT") => Ok(Admin::Placement),
        [word] if is(word, "ADD") => Ok(Admin::Add(None)),
        [word, number] if is(word, "ADD") => Ok(Admin::Add(Some(group(number)?))),
        [word, number] if is(word, "REMOVE") => Ok(Admin::Remove(group(number)?)),
        [word, number, option] if is(word, "REMOVE") && is(option, "FORCE") => {
            Ok(Admin::ForceRemove(group(number)?))
        }
        _ => Err("ERR SHARDS takes PLACEMENT, ADD [group] or REMOVE group [FORCE]".to_string()),
    }
}

/// Interprets a `SET` that has at least one option.
///
/// An option that only Redis supports is an error that aborts a block, because the client expects the write to happen.
fn parse_set_with_options(name: &Bytes, new: &Bytes, options: &[Bytes]) -> Result<Operation, String> {
    let error = "ERR syntax error: SET supports only NX or XX".to_string();
    for (condition, exists) in [("NX", false), ("XX", true)] {
        if options.iter().all(|option| is(option, condition)) {
            return Ok(Operation::SetIf { key: key(name)?, value: value(new)?, exists });
        }
    }
    if options.iter().any(|option| UNSUPPORTED_SET_OPTIONS.iter().any(|known| is(option, known))) {
        return Err(error);
    }
    Ok(Operation::Fail(error))
}

pub(super) fn is(word: &Bytes, expected: &str) -> bool {
    word.eq_ignore_ascii_case(expected.as_bytes())
}

fn wrong_number_of_arguments(name: &[u8]) -> String {
    format!("ERR wrong number of arguments for '{}' command", name.to_ascii_lowercase().escape_ascii())
}

fn key(bytes: &Bytes) -> Result<Key, String> {
    limited("key", bytes, MAX_KEY_BYTES)
}

fn value(bytes: &Bytes) -> Result<Value, String> {
    limited("value", bytes, MAX_VALUE_BYTES)
}

fn keys(arguments: &[Bytes]) -> Result<Vec<Key>, String> {
    arguments.iter().map(key).collect()
}

/// Interprets arguments that alternate between keys and values.
fn pairs(arguments: &[Bytes]) -> Result<Vec<(Key, Value)>, String> {
    arguments.chunks(2).map(|pair| Ok((key(&pair[0])?, value(&pair[1])?))).collect()
}

fn group(word: &Bytes) -> Result<GroupId, String> {
    match integer(word).map(u32::try_from) {
        Ok(Ok(number)) => Ok(GroupId(number)),
        _ => Err("ERR a group is identified by its number, such as 2".to_string()),
    }
}

fn limited(what: &str, bytes: &Bytes, max: usize) -> Result<Bytes, String> {
    if bytes.len() > max {
        return Err(format!("ERR a {what} may have at most {max} bytes, got {}", bytes.len()));
    }
    Ok(bytes.clone())
}

/// Parses a number. Like Redis, it rejects a plus sign and leading zeros.
pub(super) fn integer(bytes: &[u8]) -> Result<i64, String> {
    if let Ok(text) = str::from_utf8(bytes)
        && let Ok(number) = text.parse::<i64>()
        && number.to_string() == text
    {
        return Ok(number);
    }
    Err(NOT_AN_INTEGER.to_string())
}

/// Returns the value that a transaction sees: its own write, or else the value in its snapshot.
fn get(key: &Key, snapshot: &BTreeMap<Key, Option<Value>>, writes: &Writes) -> Option<Value> {
    match writes.get(key) {
        Some(written) => written.clone(),
        None => snapshot.get(key)?.clone(),
    }
}

/// Adds `amount` to a stored number. A missing value counts as 0.
fn add(old: Option<Value>, amount: i64) -> Result<i64, String> {
    let old = match old {
        Some(bytes) => integer(&bytes)?,
        None => 0,
    };
    old.checked_add(amount).ok_or_else(|| "ERR increment or decrement would overflow".to_string())
}

impl Operation {
    /// Returns whether the operation can store a value, and so fails when a disk is full.
    pub fn stores(&self) -> bool {
        matches!(self, Operation::Set(_) | Operation::SetIf { .. } | Operation::Add(..))
    }

    /// Adds the keys that the operation reads to `reads`, and those that it may write to `writes`.
    pub fn list_keys(&self, reads: &mut impl Extend<Key>, writes: &mut impl Extend<Key>) {
        match self {
            Operation::Ping
            | Operation::Echo(_)
            | Operation::Info(_)
            | Operation::Nothing
            | Operation::Fail(_) => {}
            Operation::Get(key) => reads.extend([key.clone()]),
            Operation::MultiGet(keys) | Operation::Exists(keys) => reads.extend(keys.iter().cloned()),
            Operation::Set(pairs) => writes.extend(pairs.iter().map(|(key, _)| key.clone())),
            Operation::SetIf { key, .. } | Operation::Add(key, _) => {
                reads.extend([key.clone()]);
                writes.extend([key.clone()]);
            }
            Operation::Delete(keys) => {
                reads.extend(keys.iter().cloned());
                writes.extend(keys.iter().cloned());
            }
        }
    }

    /// Executes the operation in a transaction that has read `snapshot`, and has made `writes` so far.
    pub(super) fn execute(&self, snapshot: &BTreeMap<Key, Option<Value>>, writes: &mut Writes) -> Reply {
        match self {
            Operation::Ping => Reply::Status("PONG"),
            Operation::Echo(text) => Reply::Bulk(Some(text.clone())),
            Operation::Info(sections) => handshake::info(sections),
            Operation::Nothing => Reply::OK,
            Operation::Fail(error) => Reply::Error(error.clone()),
            Operation::Get(key) => Reply::Bulk(get(key, snapshot, writes)),
            Operation::MultiGet(keys) => {
                let values = keys.iter().map(|key| Reply::Bulk(get(key, snapshot, writes)));
                Reply::Array(Some(values.collect()))
            }
            Operation::Exists(keys) => {
                let existing = keys.iter().filter(|key| get(key, snapshot, writes).is_some());
                Reply::Integer(existing.count() as i64)
            }
            Operation::Set(pairs) => {
                for (key, value) in pairs {
                    writes.insert(key.clone(), Some(value.clone()));
                }
                Reply::OK
            }
            Operation::SetIf { key, value, exists } => {
                if get(key, snapshot, writes).is_some() != *exists {
                    return Reply::Bulk(None);
                }
                writes.insert(key.clone(), Some(value.clone()));
                Reply::OK
            }
            Operation::Delete(keys) => {
                let mut deleted = 0;
                for key in keys {
                    if get(key, snapshot, writes).is_some() {
                        writes.insert(key.clone(), None);
                        deleted += 1;
                    }
                }
                Reply::Integer(deleted)
            }
            Operation::Add(key, amount) => match add(get(key, snapshot, writes), *amount) {
                Ok(new) => {
                    writes.insert(key.clone(), Some(new.to_string().into_bytes().into()));
                    Reply::Integer(new)
                }
                Err(error) => Reply::Error(error),
            },
        }
    }
}
