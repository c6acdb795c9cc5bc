//! The nodes of an experiment and the resources that they need, as the `nodes` command prints them.

use serde::{Deserialize, Serialize};
use simnet_core::trace::Name;

/// The output of the `nodes` command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct NodeList {
    /// The value to pass to `node --protocol`, or `None` if the lab has only one protocol.
    pub protocol: Option<String>,
    /// The protocol's default transport, which `--transport` overrides.
    pub transport: String,
    /// All nodes, indexed by node ID.
    pub nodes: Vec<NodeInfo>,
    /// The experiment's `[roles]` table, including the default values.
    #[serde(default)]
    pub roles: serde_json::Value,
}

/// One entry of a [`NodeList`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct NodeInfo {
    /// The name to pass to the `node` command, such as `a2`.
    pub name: Name,
    /// Whether the node has durable state, and so needs a disk that survives a crash.
    pub remembers: bool,
    /// Whether the node is a client, which sends a request and exits when it receives the answer.
    pub is_client: bool,
}
