//! One node as an operating system process: its engine, event loop and entry points.

pub mod child;
pub mod cluster;
pub mod control;
pub(crate) mod dns;
pub mod embedded;
pub mod engine;
pub(crate) mod experiment_node;
pub(super) mod fault_rules;
pub(super) mod handle;
mod narration;
pub mod node;
mod node_core;
mod node_disk;
mod outbox;
pub mod peers;
mod polling;
mod silence;
pub mod standalone;
pub mod stop;
mod timers;
pub mod todo;
