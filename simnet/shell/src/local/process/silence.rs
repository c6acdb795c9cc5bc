//! Notices that a manually started node gets no replies, and describes the possible causes.
//!
//! One message from another machine shows that this node is reachable and has the cluster's peer list, so nothing is
//! reported after that. If all nodes are on one machine, any message shows it.

use crate::WAIT_NOTICE;
use crate::local::wire::address::is_local;
use crate::local::wire::transport::{Addresses, WireCounts};
use simnet_core::NodeId;
use std::collections::BTreeSet;

/// How long a node waits for its first reply before it says so, in microseconds.
const MAX_SILENCE_US: u64 = 3_000_000;

/// The peers that a node has sent messages to, until one of them replies.
#[derive(Default)]
pub(super) struct Silence {
    /// The nodes whose messages show that this node is reachable. It is empty once nothing is left to report.
    witnesses: BTreeSet<NodeId>,
    sent_to: BTreeSet<NodeId>,
    received_from: BTreeSet<NodeId>,
    due_us: Option<u64>,
}

impl Silence {
    /// `hosts` has each node's `HOST:PORT`. It is empty if a driver has started the node, which then reports nothing.
    pub fn new(me: NodeId, hosts: &[String]) -> Self {
        let nodes = (0..).map(NodeId).take(hosts.len());
        let is_remote = |node: &NodeId| {
            let host = &hosts[node.index()];
            !is_local(host) && without_port(host) != without_port(&hosts[me.index()])
        };
        let remote: BTreeSet<NodeId> = nodes.clone().filter(is_remote).collect();
        let witnesses = if remote.is_empty() { nodes.collect() } else { remote };
        Silence { witnesses, ..Silence::default() }
    }

    /// Records a message to `peer`. Only the first one reads the clock.
    pub fn sent(&mut self, peer: NodeId, now_us: impl FnOnce() -> u64) {
        if !self.witnesses.is_empty() {
            self.sent_to.insert(peer);
            self.due_us.get_or_insert_with(|| now_us() + MAX_SILENCE_US);
        }
    }

    pub fn received(&mut self, peer: NodeId) {
        if self.witnesses.contains(&peer) {
            *self = Silence::default();
        } else if !self.witnesses.is_empty() {
            self.received_from.insert(peer);
        }
    }

    /// Returns when to call [`take_silent`](Self::take_silent).
    pub fn due_us(&self) -> Option<u64> {
        self.due_us
    }

    /// Returns the peers to report, at most once. There are none unless the node `is_waiting`, because some messages
    /// need no reply.
    pub fn take_silent(&mut self, is_waiting: bool) -> Vec<NodeId> {
        self.due_us = None;
        let silent: Vec<NodeId> = self.sent_to.difference(&self.received_from).copied().collect();
        if !is_waiting || silent.is_empty() {
            return Vec::new();
        }
        *self = Silence::default();
        silent
    }
}

fn without_port(address: &str) -> &str {
    address.trim_end_matches(|c| c != ':')
}

/// Returns the line that reports the `silent` peers of the node `me`.
pub(super) fn describe(me: NodeId, silent: &[NodeId], labels: &WireCounts, addresses: &Addresses) -> String {
    let mut names = Vec::new();
    for &peer in silent {
        match addresses.borrow()[peer.index()] {
            Some(_) => names.push(labels.node(peer)),
            None => names.push(format!("{}, whose name does not resolve", labels.node(peer))),
        }
    }

    let mut line = format!(
        "{WAIT_NOTICE}a reply from {}. Such a node may not be running, may wait for others, or may have a \
         different peer list.",
        names.join(", ")
    );
    let own_host = labels.configured_host(me).map(|host| without_port(host));
    let mut hosts = silent.iter().filter_map(|&peer| labels.configured_host(peer));
    if hosts.any(|host| !is_local(host) && Some(without_port(host)) != own_host) {
        line += &format!(
            " It may also listen only on loopback, or NAT or a firewall may keep it from reaching {}.",
            labels.node(me)
        );
    }
    line
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the state of node 0 after it has sent a message to nodes 1 and 2.
    fn after_broadcast(hosts: [&str; 3]) -> Silence {
        let mut silence = Silence::new(NodeId(0), &hosts.map(String::from));
        silence.sent(NodeId(1), || 0);
        silence.sent(NodeId(2), || 5);
        silence
    }

    #[test]
    fn a_local_reply_hides_no_silent_machine() {
        let mut silence = after_broadcast(["alpha:1", "alpha:2", "beta:1"]);
        silence.received(NodeId(1));

        assert_eq!(silence.due_us(), Some(MAX_SILENCE_US));
        assert_eq!(silence.take_silent(false), []);
        assert_eq!(silence.take_silent(true), [NodeId(2)]);

        silence.sent(NodeId(2), || MAX_SILENCE_US);
        assert_eq!(silence.due_us(), None);
    }

    #[test]
    fn a_reachable_node_reports_nobody() {
        for hosts in [["alpha:1", "beta:1", "gamma:1"], ["localhost:1", "127.0.0.1:2", "localhost:3"]] {
            let mut silence = after_broadcast(hosts);
            silence.received(NodeId(1));

            assert_eq!(silence.due_us(), None, "{hosts:?}");
        }
    }
}
