//! The nodes of an experiment and the resources that they need, as the `nodes` command prints them.

use super::timeouts::Timeouts;
use serde::{Deserialize, Serialize};
use simnet_core::trace::Name;
use std::collections::BTreeMap;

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
    /// The experiment's `[roles]` table, including the default values. The timers are scaled.
    #[serde(default)]
    pub roles: serde_json::Value,
    /// The roles that have no effect, each with the role that takes precedence.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub overridden_roles: BTreeMap<String, String>,
    /// The timeout factor.
    #[doc(hidden)]
    #[serde(flatten)]
    pub timeouts: Timeouts,
}

impl NodeList {
    /// Creates the list of a lab with a single protocol, and without timers.
    pub(crate) fn new(transport: String, nodes: Vec<NodeInfo>, roles: serde_json::Value) -> Self {
        let timeouts = Timeouts::default();
        NodeList { protocol: None, transport, nodes, roles, overridden_roles: BTreeMap::new(), timeouts }
    }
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
