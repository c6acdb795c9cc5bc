//! The control protocol between a node and its parent process: JSON lines over stdin and stdout.

use super::node::WireReport;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::net::SocketAddr;

/// A message that a node writes to its stdout.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FromNode {
    /// The node is listening on this address. This is its first message.
    Listening(SocketAddr),
    /// The process emitted this output.
    Output(Value),
    /// The node received a message of the type that [`Options::watched_message`](super::node::Options::watched_message) asks
    /// it to report. Holds the sender's name.
    Heard(String),
    /// The node has sent the message that [`Options::halt_after`](super::node::Options::halt_after) names,
    /// and is waiting to be killed.
    Halted,
    /// The node is exiting normally, with these transport counters. This is its last message.
    Done(WireReport),
}

/// A message that a node reads from its stdin. The node exits when stdin is closed, so it never outlives its
/// parent.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ToNode {
    /// The address to listen on, where port 0 means any free port. This is the first message.
    Listen(SocketAddr),
    /// The start of the run, in microseconds since the Unix epoch. It overrides the time in the node's
    /// options.
    Epoch(u64),
    /// The address of each node, indexed by node ID. The first of these messages starts the process.
    Addresses(Vec<Option<SocketAddr>>),
}

/// The message with which a node reports that it has begun a term as leader, or has stopped being the leader.
/// It is not a variant of [`FromNode`], because only the driver uses it.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct LeaderChange {
    pub is_leader: bool,
}

/// A message from a **wrapper**: a node that runs another program, in a process group of its own.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum FromWrapper {
    /// The ID of the program's process group, which the driver pauses instead of the wrapper. The wrapper kills that
    /// group when its stdin is closed.
    ProcessGroup(u32),
    /// The ID of the process that has been started in that group.
    Program(u32),
    /// The program, which was started before time 0, is ready.
    Ready,
}

/// A message that only a wrapper receives.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum ToWrapper {
    /// The run is over. The wrapper lets its program exit in order, and then exits too.
    Terminate,
    /// Kill the program at once. Unlike after a closed stdin, the driver still reads the reports.
    Kill,
}
