//! Keeps the program building with an older `node.rs`, which `starter --update` leaves unchanged after a conflict.
//! Provided code.

use crate::node::Node;
use anyhow::{Result, bail};
use libp2p::Multiaddr;
use libp2p::kad::QueryStats;
use std::net::IpAddr;

/// Stands in for the methods that an older [`Node`] lacks. Rust prefers a type's own methods to those of a trait.
#[allow(async_fn_in_trait, reason = "only the program calls these methods")]
pub trait OlderNode {
    /// Stands in for [`Node::server`].
    async fn server(_: IpAddr, _: u16) -> Result<(Node, Multiaddr)> {
        bail!(
            "--listen needs `Node::server`; next: move your solution into src/node.rs.new, and rename that to node.rs"
        )
    }

    /// Stands in for [`Node::last_query`].
    fn last_query(&self) -> Option<QueryStats> {
        None
    }
}

impl OlderNode for Node {}
