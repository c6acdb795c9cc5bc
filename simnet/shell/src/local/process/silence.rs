//! Notices that a manually started node receives no messages, and describes the possible causes.
//!
//! One message from another machine shows that this node is reachable and has the cluster's peer list, so nothing is
//! reported after that. If all nodes are on one machine, any message shows it.

use crate::WAIT_NOTICE;
use crate::local::wire::address::is_local;
use crate::local::wire::transport::{Addresses, WireCounts};
use simnet_core::NodeId;
use std::collections::BTreeSet;

/// How long a node waits for its first message before it says so, in microseconds.
const MAX_SILENCE_US: u64 = 3_000_000;

/// What a node reports, each at most once.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Notice {
    /// The node waits for a reply from these peers.
    NoReply(Vec<NodeId>),
    /// The node waits for no reply, but no other machine has contacted it. An acceptor behind NAT is an example.
    NoContact,
}

/// Tracks a node's messages, until one shows that the node is reachable.
#[derive(Default)]
pub(super) struct Silence {
    /// The nodes whose messages show that this node is reachable. It is empty once nothing is left to report.
    witnesses: BTreeSet<NodeId>,
    sent_to: BTreeSet<NodeId>,
    received_from: BTreeSet<NodeId>,
    /// Whether some peer is on another machine, and [`Notice::NoContact`] has not been reported.
    expects_contact: bool,
    due_us: Option<u64>,
}

impl Silence {
    /// `hosts` has each node's `HOST:PORT`. It is empty if a driver has started the node, which then reports nothing.
    pub fn new(me: NodeId, hosts: &[String], now_us: u64) -> Self {
        let nodes = (0..).map(NodeId).take(hosts.len());
        let is_remote = |node: &NodeId| {
            let host = &hosts[node.index()];
            !is_local(host) && without_port(host) != without_port(&hosts[me.index()])
        };
        let remote: BTreeSet<NodeId> = nodes.clone().filter(is_remote).collect();
        if remote.is_empty() {
            return Silence { witnesses: nodes.collect(), ..Silence::default() };
        }
        let due_us = Some(now_us + MAX_SILENCE_US);
        Silence { witnesses: remote, expects_contact: true, due_us, ..Silence::default() }
    }

    /// Records a message to `peer`. It reads the clock only if the wait for a reply begins.
    pub fn sent(&mut self, peer: NodeId, now_us: impl FnOnce() -> u64) {
        if self.witnesses.is_empty() {
            return;
        }
        if self.sent_to.is_empty() || self.due_us.is_none() {
            self.due_us = Some(now_us() + MAX_SILENCE_US);
        }
        self.sent_to.insert(peer);
    }

    pub fn received(&mut self, peer: NodeId) {
        if self.witnesses.contains(&peer) {
            *self = Silence::default();
        } else if !self.witnesses.is_empty() {
            self.received_from.insert(peer);
        }
    }

    /// Returns when to call [`take_notice`](Self::take_notice).
    pub fn due_us(&self) -> Option<u64> {
        self.due_us
    }

    /// Returns what to report. A missing reply counts only if the node `is_waiting`, because some messages need none.
    pub fn take_notice(&mut self, is_waiting: bool) -> Option<Notice> {
        self.due_us = None;
        let silent: Vec<NodeId> = self.sent_to.difference(&self.received_from).copied().collect();
        if is_waiting && !silent.is_empty() {
            *self = Silence::default();
            Some(Notice::NoReply(silent))
        } else if self.expects_contact {
            self.expects_contact = false;
            Some(Notice::NoContact)
        } else {
            None
        }
    }
}

impl Notice {
    /// Returns the line that the node `me` prints.
    pub fn describe(&self, me: NodeId, labels: &WireCounts, addresses: &Addresses) -> String {
        match self {
            Notice::NoReply(silent) => describe_silent(me, silent, labels, addresses),
            Notice::NoContact => format!(
                "{WAIT_NOTICE}a first message from another machine. If another node is already sending to {}, \
                 NAT or a firewall may block those messages, or the two peer lists may differ.",
                labels.node(me)
            ),
        }
    }
}

fn without_port(address: &str) -> &str {
    address.trim_end_matches(|c| c != ':')
}

/// Returns the line that reports the `silent` peers of the node `me`.
fn describe_silent(me: NodeId, silent: &[NodeId], labels: &WireCounts, addresses: &Addresses) -> String {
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
        let mut silence = Silence::new(NodeId(0), &hosts.map(String::from), 0);
        silence.sent(NodeId(1), || 0);
        silence.sent(NodeId(2), || 5);
        silence
    }

    #[test]
    fn a_local_reply_hides_no_silent_machine() {
        let mut silence = after_broadcast(["alpha:1", "alpha:2", "beta:1"]);
        silence.received(NodeId(1));

        assert_eq!(silence.due_us(), Some(MAX_SILENCE_US));
        assert_eq!(silence.take_notice(false), Some(Notice::NoContact));
        assert_eq!(silence.take_notice(true), Some(Notice::NoReply(vec![NodeId(2)])));

        silence.sent(NodeId(2), || MAX_SILENCE_US);
        assert_eq!(silence.due_us(), None);
    }

    #[test]
    fn a_passive_node_reports_once() {
        let mut silence = Silence::new(NodeId(0), &["alpha:1", "beta:1"].map(String::from), 7);
        assert_eq!(silence.due_us(), Some(7 + MAX_SILENCE_US));
        assert_eq!(silence.take_notice(false), Some(Notice::NoContact));
        assert_eq!(silence.take_notice(false), None);

        let on_one_machine = Silence::new(NodeId(0), &["alpha:1", "alpha:2"].map(String::from), 7);
        assert_eq!(on_one_machine.due_us(), None);
    }

    #[test]
    fn a_late_request_gets_the_whole_wait() {
        let mut silence = Silence::new(NodeId(0), &["alpha:1", "beta:1"].map(String::from), 0);
        silence.sent(NodeId(1), || 2_000_000);
        assert_eq!(silence.due_us(), Some(2_000_000 + MAX_SILENCE_US));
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
