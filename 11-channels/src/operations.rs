//! Writes an experiment's log of operations: for each job, one row until a receiver takes it, and a secondary one until
//! its sender knows the outcome. Provided code.

use crate::message::Outcome;
use crate::node::Node;
use crate::user::Output;
use simnet::lab::operations::{Log, Logger, RowId, Status};
use simnet::{MonitorEvent, NodeId, Nodes};
use std::collections::BTreeMap;

/// The jobs that have been sent, by name.
#[derive(Default)]
pub(crate) struct Operations {
    jobs: BTreeMap<String, Job>,
}

struct Job {
    sender: NodeId,
    receivers: Vec<NodeId>,
    received: RowId,
    settled: RowId,
    /// Whether any node has crashed since the job was sent, perhaps with the job in its buffer.
    has_seen_crash: bool,
}

impl Logger<Node> for Operations {
    fn record(&mut self, event: &MonitorEvent<'_, Node>, _nodes: &dyn Nodes<Node>, log: &mut Log) {
        match *event {
            MonitorEvent::Output { node, output: Output::Sent(name) } => {
                let kind = log.kind("Sent to Received");
                let received = log.start(kind, node, None);
                let kind = log.secondary_kind("Sent to Settled");
                let settled = log.start(kind, node, Some(node));
                self.jobs.insert(
                    name.clone(),
                    Job { sender: node, receivers: Vec::new(), received, settled, has_seen_crash: false },
                );
            }
            MonitorEvent::Output { node, output: Output::Received(name) } => {
                if let Some(job) = self.jobs.get_mut(name)
                    && !job.receivers.contains(&node)
                {
                    job.receivers.push(node);
                    log.complete_at(job.received, node);
                }
            }
            MonitorEvent::Output { output: Output::Settled(name, outcome), .. } => {
                let Some(job) = self.jobs.get(name) else { return };
                let is_delivered = *outcome == Outcome::Delivered;
                log.end(job.settled, if is_delivered { Status::Ok } else { Status::Failed });
                // A delivered job may wait in a buffer. Any other has failed, unless a receiver still takes it.
                if !is_delivered || job.has_seen_crash {
                    log.end(job.received, Status::Failed);
                }
            }
            MonitorEvent::Crashed { node } => {
                for job in self.jobs.values_mut() {
                    job.has_seen_crash = true;
                    if job.sender == node {
                        log.end(job.settled, Status::Failed);
                    }
                    if log.status(job.settled) != Status::Pending {
                        log.end(job.received, Status::Failed);
                    }
                }
            }
            _ => {}
        }
    }
}
