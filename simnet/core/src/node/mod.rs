//! The interface that a protocol is written against: the process, its context, storage and randomness.
//!
//! **Invariant:** a handler acts only through its `Context`.

pub mod admission;
mod background_checkpoint;
pub mod checksum;
pub mod cluster;
pub mod context;
pub mod encoding;
pub mod hash;
mod id;
pub(crate) mod kernel;
pub(crate) mod log_row;
pub(crate) mod operations;
pub mod pairs;
pub mod parts;
pub mod process;
pub mod random;
pub mod state_machine;
pub mod storage;
pub mod time;

pub use id::{Name, Names, NodeId};
