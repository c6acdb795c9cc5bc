//! Writes an experiment's log of operations: one row for each data packet and each receiver. Provided code.

use crate::node::{Node, Output};
use crate::packet::{Packet, Tsi};
use simnet::lab::operations::{Deliveries, Log, Logger, Status};
use simnet::{MonitorEvent, NodeId, Nodes};
use std::collections::{BTreeMap, BTreeSet};

/// The packets that the receivers expect. An experiment is too short for their numbers to wrap around.
pub(crate) struct Operations {
    /// The number of each source's latest packet.
    published: BTreeMap<Tsi, u32>,
    receivers: BTreeMap<NodeId, BTreeMap<Tsi, Stream>>,
}

/// The packets from one source to one receiver.
#[derive(Default)]
struct Stream {
    rows: Deliveries<u32>,
    /// Once the receiver has joined, the first packet that has neither arrived nor been reported as lost.
    next: Option<u32>,
    /// The later packets that have arrived.
    early: BTreeSet<u32>,
}

impl Stream {
    fn join(&mut self, first: u32, log: &mut Log) {
        // The receiver was running when these packets were sent, although it does not report them as lost.
        self.rows.end_pending(log, ..first, Status::Failed);
        self.rows.report(log, first.., Status::Pending);
        self.advance_from(first);
    }

    fn arrive(&mut self, sqn: u32, log: &mut Log) {
        if self.next.is_some_and(|next| sqn < next) {
            return;
        }
        self.rows.report(log, sqn..=sqn, Status::Ok);
        self.early.insert(sqn);
        if let Some(next) = self.next {
            self.advance_from(next);
        }
    }

    /// Fails the next `count` packets. A receiver that is far behind also discards packets that have arrived.
    fn lose(&mut self, count: u32, log: &mut Log) {
        let Some(next) = self.next else { return };
        let lost = next..next.saturating_add(count);
        self.rows.report(log, lost.clone(), Status::Failed);
        for row in self.early.range(lost.clone()).filter_map(|sqn| self.rows.row(*sqn)) {
            log.set(row, Status::Failed);
        }
        self.early = self.early.split_off(&lost.end);
        self.advance_from(lost.end);
    }

    fn advance_from(&mut self, mut next: u32) {
        while self.early.remove(&next) {
            next += 1;
        }
        self.next = Some(next);
    }

    fn crash(&mut self, log: &mut Log) {
        self.next = None;
        self.rows.crash(log);
        self.early.clear();
    }
}

impl Operations {
    pub(crate) fn new(receivers: impl Iterator<Item = NodeId>) -> Self {
        Operations {
            published: BTreeMap::new(),
            receivers: receivers.map(|node| (node, BTreeMap::new())).collect(),
        }
    }

    /// Returns `None` if `node` is a source, which ignores the packets of other sources.
    fn stream(&mut self, node: NodeId, tsi: Tsi) -> Option<&mut Stream> {
        Some(self.receivers.get_mut(&node)?.entry(tsi).or_default())
    }

    fn publish(&mut self, source: NodeId, tsi: Tsi, sqn: u32, nodes: &dyn Nodes<Node>, log: &mut Log) {
        // A multicast is one message for each member of the group.
        if self.published.insert(tsi, sqn) == Some(sqn) {
            return;
        }
        let kind = log.kind("ODATA to arrival");
        for (&receiver, streams) in &mut self.receivers {
            let row = log.start(kind, source, Some(receiver));
            streams.entry(tsi).or_default().rows.expect(log, sqn, row);
            if nodes.process(receiver).is_none() {
                log.set(row, Status::Skipped);
            }
        }
    }
}

impl Logger<Node> for Operations {
    fn record(&mut self, event: &MonitorEvent<'_, Node>, nodes: &dyn Nodes<Node>, log: &mut Log) {
        match *event {
            MonitorEvent::Sent { from, message: &Packet::Odata { tsi, sqn, .. }, .. } => {
                self.publish(from, tsi, sqn.0, nodes, log)
            }
            MonitorEvent::Delivered {
                to,
                message: Packet::Odata { tsi, sqn, .. } | Packet::Rdata { tsi, sqn, .. },
                ..
            } => {
                let Some(stream) = self.stream(to, *tsi) else { return };
                stream.arrive(sqn.0, log);
            }
            MonitorEvent::Output { node, output: &Output::Joined { tsi, next } } => {
                let Some(stream) = self.stream(node, tsi) else { return };
                stream.join(next.0, log);
            }
            MonitorEvent::Output { node, output: &Output::Lost { tsi, packets } } => {
                let Some(stream) = self.stream(node, tsi) else { return };
                stream.lose(packets, log);
            }
            MonitorEvent::Crashed { node } => {
                let Some(streams) = self.receivers.get_mut(&node) else { return };
                for stream in streams.values_mut() {
                    stream.crash(log);
                }
            }
            _ => {}
        }
    }
}
