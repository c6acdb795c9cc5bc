//! The ungraded tests. They form one binary, so that they are linked once and so that tests that wait can run
//! in parallel with tests that compute.

#[path = "../network/mod.rs"]
mod network;

mod clients;
mod commands;
mod details;
mod dht;
mod discovery;
mod joining;
mod late_nodes;
mod polls;
mod program;
mod restarts;
