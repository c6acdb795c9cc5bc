//! Writes an experiment's log of operations: one row for each sample and each subscriber of its topic. Provided code.

use super::node::Node;
use super::topic::Topic;
use super::turn::Output;
use simnet::lab::operations::{Deliveries, Log, Logger, Status};
use simnet::{MonitorEvent, NodeId, Nodes};
use std::collections::BTreeMap;

/// The deliveries that the subscribers expect.
#[derive(Default)]
pub(super) struct Operations {
    subscribers: BTreeMap<NodeId, Subscriber>,
}

#[derive(Default)]
struct Subscriber {
    topics: Vec<Topic>,
    /// Whether the subscriber is up, and has not finished.
    is_receiving: bool,
    /// The stream of each topic and publisher.
    streams: BTreeMap<Topic, BTreeMap<String, Deliveries<u64>>>,
}

impl Subscriber {
    fn stream(&mut self, topic: Topic, publisher: &str) -> &mut Deliveries<u64> {
        self.streams.entry(topic).or_default().entry(publisher.to_string()).or_default()
    }

    /// Sets the status of all pending deliveries, and expects no more.
    fn stop(&mut self, status: Status, log: &mut Log) {
        self.is_receiving = false;
        for stream in self.streams.values_mut().flat_map(BTreeMap::values_mut) {
            stream.end_pending(log, .., status);
        }
    }

    fn record(&mut self, output: &Output, log: &mut Log) {
        match *output {
            Output::Topics(ref topics) => {
                self.topics.clone_from(topics);
                self.is_receiving = true;
            }
            Output::Received { topic, ref publisher, number, latency_us, .. } => {
                let stream = self.stream(topic, publisher);
                stream.end_pending(log, ..number, Status::Failed);
                if let Some(row) = stream.row(number) {
                    // The latency ends at the sample's arrival, after which it may have waited behind a missing one.
                    log.set(row, Status::Ok);
                    log.report_latency(row, latency_us);
                }
            }
            Output::Heard { .. } => self.stop(Status::Failed, log),
            Output::Refused(_) => self.stop(Status::Skipped, log),
            _ => {}
        }
    }
}

impl Logger<Node> for Operations {
    fn record(&mut self, event: &MonitorEvent<'_, Node>, nodes: &dyn Nodes<Node>, log: &mut Log) {
        match *event {
            MonitorEvent::Output { node, output: &Output::Published { topic, number, .. } } => {
                let kind = log.kind("Received latency");
                for (&receiver, subscriber) in &mut self.subscribers {
                    if !subscriber.topics.contains(&topic) {
                        continue;
                    }
                    let row = log.start(kind, node, Some(receiver));
                    subscriber.stream(topic, nodes.name(node)).expect(log, number, row);
                    if !subscriber.is_receiving {
                        log.set(row, Status::Skipped);
                    }
                }
            }
            MonitorEvent::Output { node, output } if nodes.name(node).starts_with("sub") => {
                self.subscribers.entry(node).or_default().record(output, log);
            }
            MonitorEvent::Crashed { node } => {
                if let Some(subscriber) = self.subscribers.get_mut(&node) {
                    subscriber.is_receiving = false;
                    for stream in subscriber.streams.values_mut().flat_map(BTreeMap::values_mut) {
                        stream.crash(log);
                    }
                }
            }
            _ => {}
        }
    }
}
