//! Writes an experiment's log of operations: one row for each request that a client's program sends. Provided code.

use crate::error::Error;
use crate::message::Message;
use crate::node::Node;
use crate::request::Response;
use simnet::lab::operations::{Log, Logger, RowId, Status};
use simnet::{MonitorEvent, NodeId, Nodes};
use std::collections::BTreeMap;

/// The connection of each client.
#[derive(Default)]
pub(crate) struct Operations {
    clients: BTreeMap<NodeId, Connection>,
}

#[derive(Default)]
struct Connection {
    id: u64,
    is_open: bool,
    /// The sequence number of the next message that the client accepts.
    next: u64,
    /// The row for the xid of each pending request, also of earlier connections.
    pending: BTreeMap<i32, RowId>,
}

impl Connection {
    fn fail_pending(&mut self, log: &mut Log) {
        for row in std::mem::take(&mut self.pending).into_values() {
            log.set(row, Status::Failed);
        }
    }

    fn receive(&mut self, message: &Message, log: &mut Log) {
        match *message {
            // A request that was lost with its connection blocks the program until the next connection is open.
            Message::Opened { connection, .. } if connection == self.id && !self.is_open => {
                self.is_open = true;
                self.fail_pending(log);
            }
            Message::Notify { connection, place, .. } if self.accepts(connection, place) => self.next += 1,
            Message::Answer { ref result, connection, place, xid, .. } if self.accepts(connection, place) => {
                self.next += 1;
                if let Some(row) = self.pending.remove(&xid) {
                    log.set(row, status_of(result));
                }
            }
            _ => {}
        }
    }

    fn accepts(&self, connection: u64, place: u64) -> bool {
        self.is_open && connection == self.id && place == self.next
    }
}

/// Returns the status of an answered request. An error that describes the state of the tree is a correct answer.
fn status_of(result: &Result<Response, Error>) -> Status {
    match result {
        Ok(_) | Err(Error::NoNode | Error::NodeExists | Error::BadVersion | Error::NotEmpty) => Status::Ok,
        Err(_) => Status::Failed,
    }
}

impl Logger<Node> for Operations {
    fn record(&mut self, event: &MonitorEvent<'_, Node>, _nodes: &dyn Nodes<Node>, log: &mut Log) {
        match *event {
            MonitorEvent::Sent { from, message: &Message::Open { connection, .. }, .. } => {
                let client = self.clients.entry(from).or_default();
                client.id = connection;
                client.is_open = false;
                client.next = 0;
            }
            // The client's own requests, such as pings, have the xid 0.
            MonitorEvent::Sent { from, message: &Message::Ask { xid: xid @ 1.., .. }, .. } => {
                let kind = log.kind("Ask to Answer");
                self.clients.entry(from).or_default().pending.insert(xid, log.start(kind, from, Some(from)));
            }
            MonitorEvent::Delivered { to, message, .. } => {
                if let Some(client) = self.clients.get_mut(&to) {
                    client.receive(message, log);
                }
            }
            MonitorEvent::Crashed { node } => self.clients.entry(node).or_default().fail_pending(log),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn correct_negative_answer_is_ok_but_a_rejection_is_not() {
        assert_eq!(status_of(&Err(Error::NoNode)), Status::Ok);
        assert_eq!(status_of(&Err(Error::SessionExpired)), Status::Failed);
    }
}
