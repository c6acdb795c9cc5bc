//! Writes an experiment's log of operations: one row for each `Put` or `Get` that the client sends. Provided code.

use crate::id::Id;
use crate::message::{Message, Output};
use crate::node::Node;
use simnet::lab::operations::{Log, Logger, RowId, Status};
use simnet::{MonitorEvent, NodeId, Nodes};
use std::collections::BTreeMap;

/// The pending attempts of each client's current incarnation.
#[derive(Default)]
pub(crate) struct Operations {
    pending: BTreeMap<NodeId, BTreeMap<Id, RowId>>,
}

impl Operations {
    fn start(&mut self, name: &str, client: NodeId, rpc: Id, log: &mut Log) {
        log.pool_as("Put or Get to Done");
        let kind = log.kind(name);
        self.pending.entry(client).or_default().insert(rpc, log.start(kind, client, Some(client)));
    }

    fn end(&mut self, client: NodeId, rpc: Id, status: Status, log: &mut Log) {
        if let Some(row) = self.pending.entry(client).or_default().remove(&rpc) {
            log.set(row, status);
        }
    }
}

impl Logger<Node> for Operations {
    fn record(&mut self, event: &MonitorEvent<'_, Node>, nodes: &dyn Nodes<Node>, log: &mut Log) {
        match *event {
            MonitorEvent::Sent { from, message: &Message::Put { rpc, .. }, .. } => {
                self.start("Put to Done", from, rpc, log)
            }
            MonitorEvent::Sent { from, message: &Message::Get { rpc, .. }, .. } => {
                self.start("Get to Done", from, rpc, log)
            }
            MonitorEvent::Delivered { to, message: &Message::Done { rpc, .. }, .. } => {
                self.end(to, rpc, Status::Ok, log)
            }
            MonitorEvent::Output { node, output: Output::Unanswered } => {
                if let Some(Node::Client(client)) = nodes.process(node)
                    && let Some(attempts) = self.pending.get(&node)
                    && let Some(&timed_out) = attempts.keys().find(|rpc| !client.is_pending(rpc))
                {
                    self.end(node, timed_out, Status::Failed, log);
                }
            }
            MonitorEvent::Crashed { node } => {
                for row in self.pending.remove(&node).unwrap_or_default().into_values() {
                    log.set(row, Status::Failed);
                }
            }
            _ => {}
        }
    }
}
