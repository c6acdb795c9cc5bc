//! The messages between a node and the program that started it: a line of JSON each, over standard input and output. Pure.

use super::node::WireReport;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::net::SocketAddr;

/// From the node, on its standard output.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FromNode {
    /// It listens there: its first message.
    Listening(SocketAddr),
    /// Its process has this output.
    Output(Value),
    /// A message of the watched name has come from this node.
    Heard(String),
    /// It has halted, as requested.
    Halted,
    /// It ends normally, with the counters of its sockets: its last message.
    Done(WireReport),
}

/// To the node, on its standard input. When that is closed, the node ends: so it never outlives its parent.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ToNode {
    /// Listen there; port 0 is any free one. The first message.
    Listen(SocketAddr),
    /// The run begins: the time in microseconds of the Unix epoch from which all nodes count. Without it they count from the time in their options.
    Epoch(u64),
    /// The address of each node, by id. The process starts with the first of these.
    Addresses(Vec<Option<SocketAddr>>),
}
