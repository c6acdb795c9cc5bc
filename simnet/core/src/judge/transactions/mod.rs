//! Checks a history of transactions against a consistency model.
//!
//! The checker uses only what clients observe. It follows Elle (Kingsbury & Alvaro, "Elle: Inferring
//! Isolation Anomalies from Experimental Observations", VLDB 2020): every value is written to a key at most
//! once, so a read identifies the transaction that it read from. From the reads, the checker infers the
//! **dependencies** of Adya's serialization graph ("Weak Consistency", MIT, 1999):
//!
//! | edge | from | to |
//! |---|---|---|
//! | `ww` | a writer | the writer of a later version of the key |
//! | `wr` | a writer | a transaction that read its version |
//! | `rw` | a reader | the writer of a later version than the one that it read |
//! | `rt` | a committed transaction | a transaction that was invoked after it had committed |
//!
//! Each edge means that one transaction must precede the other in any serial order, so a cycle is an
//! **anomaly**. [`AnomalyKind`] lists the anomalies, and [`Model`] states which of them each model forbids.
//!
//! ```
//! use simnet::transactions::{Access, Model, Outcome, Transaction, check};
//!
//! // Each transaction finds one list empty, and appends to the other.
//! let transaction = |name: &str, read, key, value| Transaction {
//!     name: name.to_string(),
//!     accesses: vec![Access::ReadList { key: read, values: vec![] }, Access::Append { key, value }],
//!     invoked: 0,
//!     outcome: Outcome::Committed { at: 10 },
//! };
//! let history = [transaction("T1", "x", "y", 1), transaction("T2", "y", "x", 2)];
//! assert!(check(&history, Model::SnapshotIsolation).is_ok());
//! assert_eq!(
//!     check(&history, Model::Serializable).unwrap_err().to_string(),
//!     "G2 (write skew): each transaction must precede the next
//!   T1  read x=[]  append y 1
//!     │ rw: T1 did not see the 2 that T2 appended to x
//!   T2  read y=[]  append x 2
//!     │ rw: T2 did not see the 1 that T1 appended to y
//!   T1"
//! );
//! ```
//!
//! # Lists and registers
//!
//! A key holds either a list or a register. Prefer lists: a read of a list reveals the order of all earlier
//! appends, so the checker finds every violation of read committed and of (strict) serializability. It finds
//! every violation of snapshot isolation if each append is eventually read, so end a test by reading all keys.
//!
//! A write to a register destroys the previous value, which makes the exact problem NP-complete. The checker
//! orders two versions of a register only if one is the initial state, if the writer of one had read the
//! other, or (in the real-time models) if one was committed before the writer or a reader of the other was invoked.
//! Every reported anomaly is real, but under snapshot isolation and serializability, an anomaly among blind writes
//! can be missed. `simtest` therefore also searches for an order of the commits.
//!
//! # Cost
//!
//! Checking takes O(n log n) time in the size of the history, provided that the number of writes per key is
//! bounded: retire a key after a few dozen writes. The search for the shortest cycle runs only if a cycle
//! exists, and settles for the shortest so far after a fixed number of steps.

mod anomaly;
mod dependencies;
mod graph;
mod model;
mod reads;

pub use anomaly::{Anomaly, AnomalyKind};
pub use model::Model;

use serde::{Deserialize, Serialize};
use std::fmt::{self, Display};

/// One read or write within a transaction.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Access<K, V> {
    /// Appends an element to a list.
    Append {
        /// The key of the list.
        key: K,
        /// The new element, which no other access appends to this key.
        value: V,
    },
    /// Reads a whole list.
    ReadList {
        /// The key of the list.
        key: K,
        /// The elements that the read returned, oldest first. A list is initially empty.
        values: Vec<V>,
    },
    /// Overwrites a register.
    Write {
        /// The key of the register.
        key: K,
        /// The new value, which no other access writes to this key.
        value: V,
    },
    /// Reads a register.
    Read {
        /// The key of the register.
        key: K,
        /// The value that the read returned, or `None` for the initial state.
        value: Option<V>,
    },
}

impl<K, V> Access<K, V> {
    fn key(&self) -> &K {
        let (Self::Append { key, .. }
        | Self::ReadList { key, .. }
        | Self::Write { key, .. }
        | Self::Read { key, .. }) = self;
        key
    }

    fn is_list(&self) -> bool {
        matches!(self, Self::Append { .. } | Self::ReadList { .. })
    }

    fn written(&self) -> Option<&V> {
        match self {
            Self::Append { value, .. } | Self::Write { value, .. } => Some(value),
            Self::ReadList { .. } | Self::Read { .. } => None,
        }
    }

    /// Returns the values that a read returned (at most one for a register), or `None` for a write.
    fn returned(&self) -> Option<&[V]> {
        match self {
            Self::ReadList { values, .. } => Some(values),
            Self::Read { value, .. } => Some(value.as_slice()),
            Self::Append { .. } | Self::Write { .. } => None,
        }
    }
}

/// Prints `append x 1`, `read x=[1, 2]`, `write x 1`, `read x=1` or `read x=nil`.
impl<K: Display, V: Display> Display for Access<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Append { key, value } => write!(f, "append {key} {value}"),
            Self::ReadList { key, values } => {
                let values: Vec<String> = values.iter().map(V::to_string).collect();
                write!(f, "read {key}=[{}]", values.join(", "))
            }
            Self::Write { key, value } => write!(f, "write {key} {value}"),
            Self::Read { key, value: Some(value) } => write!(f, "read {key}={value}"),
            Self::Read { key, value: None } => write!(f, "read {key}=nil"),
        }
    }
}

/// How a transaction ended, as far as its client knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    /// The client learned that the transaction committed.
    Committed {
        /// When the client received the response, on the same scale as [`Transaction::invoked`].
        at: u64,
    },
    /// The transaction definitely had no effect.
    Aborted,
    /// The transaction may commit at any time after its invocation, or never.
    Unknown,
}

/// A transaction, as its client observed it.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Transaction<K, V> {
    /// The name by which an [`Anomaly`] refers to the transaction, such as `c1.3`.
    pub name: String,
    /// The reads and writes in program order. Reads are ignored unless the transaction committed.
    pub accesses: Vec<Access<K, V>>,
    /// When the client invoked the transaction, in any unit. Equal times count as concurrent.
    pub invoked: u64,
    /// How the transaction ended.
    pub outcome: Outcome,
}

impl<K, V> Transaction<K, V> {
    fn committed_at(&self) -> Option<u64> {
        match self.outcome {
            Outcome::Committed { at } => Some(at),
            Outcome::Aborted | Outcome::Unknown => None,
        }
    }
}

/// Prints the name and the accesses on one line, without the reads that the checker ignores.
impl<K: Display, V: Display> Display for Transaction<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)?;
        for access in &self.accesses {
            if self.committed_at().is_some() || access.written().is_some() {
                write!(f, "  {access}")?;
            }
        }
        match self.outcome {
            Outcome::Committed { .. } => Ok(()),
            Outcome::Aborted => f.write_str("  (aborted)"),
            Outcome::Unknown => f.write_str("  (outcome unknown)"),
        }
    }
}

/// Looks for an anomaly that `model` forbids in `history`. The transactions may be in any order. [Lists and
/// registers](self#lists-and-registers) states when `Ok` proves that the model allows the history.
///
/// # Errors
/// Returns the first anomaly that the model forbids. Anomalies of single reads come first. Cycles follow in
/// the order G0, G1c, G-single, G-nonadjacent, G2, and then in the same order with real-time edges. Among
/// the cycles of one kind, the checker reports a shortest one.
pub fn check<K: Ord + Display, V: Ord + Display>(
    history: &[Transaction<K, V>],
    model: Model,
) -> Result<(), Anomaly> {
    let keys = reads::check(history, model)?;
    match dependencies::infer(history, &keys, model).forbidden_cycle(model) {
        Some(cycle) => Err(Anomaly::from_cycle(history, model, &cycle)),
        None => Ok(()),
    }
}
