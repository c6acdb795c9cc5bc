//! The practical of lab 05: a distributed hash table on libp2p. Your tasks are in [`node`]. Provided code.

pub mod node;
