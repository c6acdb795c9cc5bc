//! Writes an experiment's log of operations: one row for each value that the client stores or looks up, however often
//! it retries. Secondary rows time each attempt of a lookup, and the lookups of an audit. Provided code.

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
    /// For a lookup of the workload, the row of its latest attempt.
    attempt: Option<RowId>,
}

impl Operation {
    fn start_attempt(&mut self, log: &mut Log) {
        if let Request::Get(_) = self.request {
            let kind = log.secondary_kind("Attempt to Done");
            self.attempt = Some(log.start(kind, self.client, Some(self.client)));
        }
    }

    fn end_attempt(&self, status: Status, log: &mut Log) {
        if let Some(attempt) = self.attempt {
            log.set(attempt, status);
        }
    }

    fn end(self, status: Status, log: &mut Log) {
        self.end_attempt(status, log);
        log.set(self.row, status);
    }
}

impl Operations {
    fn start(&mut self, rpc: Id, request: Request, client: NodeId, log: &mut Log) {
        log.pool_as("Put or Get to Done");
        let kind = match request {
            Request::Put(_) => log.kind("Put to Done"),
            Request::Get(_) => log.kind("Get to Done"),
            Request::Audit(_) => log.secondary_kind("Audit to Done"),
        };
        let row = log.start(kind, client, Some(client));
        let mut operation = Operation { request, client, row, attempt: None };
        operation.start_attempt(log);
        self.pending.insert(rpc, operation);
    }

    /// Ends the operation `rpc`, whose reply `has_value` and counts `copies` stored copies.
    fn end(&mut self, rpc: Id, has_value: bool, copies: u32, log: &mut Log) {
        let Some(operation) = self.pending.remove(&rpc) else { return };
        let status = match operation.request {
            Request::Put(index) if copies > 0 => {
                self.stored.insert(index);
                Status::Ok
            }
            Request::Get(index) | Request::Audit(index) if has_value || !self.stored.contains(&index) => {
                Status::Ok
            }
            Request::Put(_) | Request::Get(_) | Request::Audit(_) => Status::Failed,
        };
        operation.end(status, log);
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
                    && let Some(mut operation) = self.pending.remove(&timed_out)
                {
                    operation.end_attempt(Status::Failed, log);
                    operation.start_attempt(log);
                    self.pending.insert(client.latest_rpc(), operation);
                }
            }
            MonitorEvent::Crashed { node } => {
                for (_, operation) in self.pending.extract_if(.., |_, operation| operation.client == node) {
                    operation.end(Status::Failed, log);
                }
            }
            _ => {}
        }
    }
}
