//! Writes an experiment's log of operations: one row for each value that the client stores or looks up, however often
//! it retries. The lookups of an audit are secondary rows. Provided code.

use crate::client::Request;
use crate::id::Id;
use crate::message::{Message, Output};
use crate::node::Node;
use simnet::lab::operations::{Log, Logger, RowId, Status};
use simnet::{MonitorEvent, NodeId, Nodes};
use std::collections::{BTreeMap, BTreeSet};

/// The operations of the workload generator.
#[derive(Default)]
pub(crate) struct Operations {
    /// The pending operations, by the RPC id of their latest attempt.
    pending: BTreeMap<Id, Operation>,
    /// The indices of the values that a node has stored. A lookup of any other value may correctly find nothing.
    stored: BTreeSet<u32>,
}

struct Operation {
    request: Request,
    client: NodeId,
    row: RowId,
}

impl Operations {
    fn start(&mut self, rpc: Id, request: Request, client: NodeId, log: &mut Log) {
        log.pool_as("Put or Get to Done");
        let kind = match request {
            Request::Put(_) => log.kind("Put to Done"),
            Request::Get(_) => log.kind("Get to Done"),
            Request::Audit(_) => log.secondary_kind("Audit to Done"),
        };
        self.pending.insert(rpc, Operation { request, client, row: log.start(kind, client, Some(client)) });
    }

    /// Ends the operation `rpc`, whose reply `has_value` and counts `copies` stored copies.
    fn end(&mut self, rpc: Id, has_value: bool, copies: u32, log: &mut Log) {
        let Some(Operation { request, row, .. }) = self.pending.remove(&rpc) else { return };
        let status = match request {
            Request::Put(index) if copies > 0 => {
                self.stored.insert(index);
                Status::Ok
            }
            Request::Get(index) | Request::Audit(index) if has_value || !self.stored.contains(&index) => {
                Status::Ok
            }
            Request::Put(_) | Request::Get(_) | Request::Audit(_) => Status::Failed,
        };
        log.set(row, status);
    }
}

impl Logger<Node> for Operations {
    fn record(&mut self, event: &MonitorEvent<'_, Node>, nodes: &dyn Nodes<Node>, log: &mut Log) {
        match *event {
            MonitorEvent::Sent {
                from,
                message: &(Message::Put { rpc, .. } | Message::Get { rpc, .. }),
                ..
            } => {
                if let Some(Node::Client(client)) = nodes.process(from)
                    && let Some(request) = client.pending_request(&rpc)
                    && !self.pending.contains_key(&rpc)
                {
                    self.start(rpc, request, from, log);
                }
            }
            MonitorEvent::Delivered { message: &Message::Done { rpc, ref value, copies, .. }, .. } => {
                self.end(rpc, value.is_some(), copies, log)
            }
            MonitorEvent::Output { node, output: Output::Unanswered } => {
                if let Some(Node::Client(client)) = nodes.process(node)
                    && let Some(&timed_out) =
                        self.pending.keys().find(|rpc| client.pending_request(rpc).is_none())
                    && let Some(operation) = self.pending.remove(&timed_out)
                {
                    self.pending.insert(client.latest_rpc(), operation);
                }
            }
            MonitorEvent::Crashed { node } => {
                for (_, operation) in self.pending.extract_if(.., |_, operation| operation.client == node) {
                    log.set(operation.row, Status::Failed);
                }
            }
            _ => {}
        }
    }
}
