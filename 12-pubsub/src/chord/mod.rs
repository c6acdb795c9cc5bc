//! Chord, a distributed hash table whose nodes form a ring. Provided code.
//!
//! Lookups follow Stoica et al., *Chord: A Scalable Peer-to-peer Lookup Service for Internet Applications*
//! (2001). Ring maintenance is modeled on Pamela Zave's corrected protocol (2017); [`ring`] describes the
//! differences. Nodes and keys are hashed onto a circle of 2^48 identifiers, and a key belongs to the first
//! node at or after it (consistent hashing).
//!
//! | Module | Contents |
//! |---|---|
//! | [`id`] | Identifiers and intervals on the ring |
//! | [`ring`] | Stabilization: the successor list and the predecessor |
//! | [`lookup`] | Iterative lookups and the finger table |
//! | [`records`] | Replication of each record on L nodes |
//! | [`message`] | Messages, timers and outputs |
//! | [`node`] | The [`Process`](simnet::Process): requests, replies and timeouts |
//! | [`arrival`] | Creating the ring and joining it |
//! | [`search`] | Operations that start with a lookup: put, get, join and finger refresh |
//! | [`rules`] | The invariants |
//!
//! A [`Node`] runs on its own, or as a [part](simnet::Context::part) of another process, which then calls
//! [`Node::put`] and [`Node::find`].

pub mod arrival;
pub mod hops;
pub mod id;
pub mod lookup;
pub mod message;
pub mod node;
pub mod records;
pub mod ring;
pub mod rules;
pub mod search;
pub(crate) mod state;

pub use id::Id;
pub use message::{Contact, Item, Message, Output, Timer};
pub use node::{Node, Settings};
