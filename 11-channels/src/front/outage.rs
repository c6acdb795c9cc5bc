//! Reports a node that this one keeps failing to reach, once for each outage. Provided code.

use crate::front::grpc::CONNECTION_TIMEOUT;
use simnet::NodeId;
use simnet::local::address::remote_advice;
use tokio::time::Instant;

/// The state of the attempts to connect to one node.
pub(crate) struct Outage {
    /// The node's name and address.
    node: String,
    /// The further causes to name if it is on another machine.
    advice: String,
    /// When the first attempt after the last successful one failed.
    since: Option<Instant>,
    is_reported: bool,
}

impl Outage {
    pub(crate) fn new(node: NodeId, address: &str) -> Self {
        let advice = remote_advice(address, "entry in --nodes, or its --listen,");
        Outage { node: format!("n{} at {address}", node.0 + 1), advice, since: None, is_reported: false }
    }

    /// Records a failed attempt. A short outage is not reported, because nodes start and restart at different times.
    pub(crate) fn record_failure(&mut self, reason: &str) {
        let since = *self.since.get_or_insert_with(Instant::now);
        if !self.is_reported && since.elapsed() >= CONNECTION_TIMEOUT {
            self.is_reported = true;
            eprintln!(
                "cannot reach {}: {reason}; this node keeps trying; next: unless that node has left, check that it runs, and that this machine can connect to its address{}",
                self.node, self.advice
            );
        }
    }

    pub(crate) fn record_success(&mut self) {
        self.since = None;
        if std::mem::take(&mut self.is_reported) {
            eprintln!("{} is reachable again", self.node);
        }
    }
}
