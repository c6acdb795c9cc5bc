//! The tests that are not graded. They are one program: it is linked once, and tests that wait run beside tests that compute.

#[path = "../network/mod.rs"]
mod network;

mod clients;
mod commands;
mod details;
mod dht;
mod discovery;
mod joining;
mod program;
mod restarts;
