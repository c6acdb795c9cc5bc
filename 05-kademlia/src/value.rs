//! The value types that the DHT can store, which are those of the Python package `kademlia`. Provided code.

use serde::{Deserialize, Serialize};
use std::fmt;

/// A stored value. Values are typed, so 2, 2.0 and "2" are all different.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Value {
    /// An integer from -2^63 to 2^64 - 1.
    Int(i128),
    /// A 64-bit float, stored as its bits so that it can be hashed and ordered.
    Float(u64),
    /// A Python `bool`.
    Bool(bool),
    /// A Python `str`.
    Text(String),
    /// A Python `bytes` object.
    Bytes(Vec<u8>),
}

impl Value {
    /// The maximum size of a stored value, in bytes. Nodes of the Python package `kademlia` never send a
    /// larger one.
    pub const MAX_BYTES: usize = 8_192;

    /// Returns the size of the payload in bytes.
    pub fn size(&self) -> usize {
        match self {
            Value::Int(_) | Value::Float(_) => 8,
            Value::Bool(_) => 1,
            Value::Text(text) => text.len(),
            Value::Bytes(bytes) => bytes.len(),
        }
    }
}

impl From<&str> for Value {
    fn from(text: &str) -> Self {
        Value::Text(text.to_string())
    }
}

impl fmt::Display for Value {
    /// Formats the value as Python's `print` does.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Value::Int(number) => write!(f, "{number}"),
            Value::Float(bits) => write!(f, "{:?}", f64::from_bits(*bits)),
            Value::Bool(true) => f.write_str("True"),
            Value::Bool(false) => f.write_str("False"),
            Value::Text(text) => f.write_str(text),
            Value::Bytes(bytes) => write!(f, "b'{}'", bytes.escape_ascii()),
        }
    }
}

impl fmt::Debug for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Value::Text(text) => write!(f, "{text:?}"),
            other => write!(f, "{other}"),
        }
    }
}
