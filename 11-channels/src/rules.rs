//! The invariants and the monitor that checks them. Provided code.

use crate::message::{Answer, Guarantee, Message, Outcome};
use crate::node::Node;
use crate::registry::Command;
use crate::user::{Output, job_name};
use raft::message::Ask;
use simnet::{Coverage, Monitor, MonitorEvent, NodeId, Nodes, Time, Violation};
use std::collections::BTreeSet;

/// No duplicates under at-most-once and exactly-once delivery.
pub const ONCE: &str =
    "(1) No duplicates: a message is received at most once, unless it was sent at-least-once";
/// The invariant that a sender is told [`Outcome::Delivered`] only if the message has really arrived.
pub const RECEIPT: &str = "(2) Accurate outcomes: a message that is reported as delivered was taken by a user, or reached a receiver if it was sent at-most-once";
/// The invariant that the buffers of senders and receivers use bounded memory.
pub const BUFFERS: &str = "(3) Bounded buffers: no buffer exceeds its limit of messages or bytes";
/// Deduplication of broadcasts.
pub const HEARD_ONCE: &str =
    "(4) No duplicate broadcasts: each incarnation of a node receives a broadcast at most once";
/// Liveness of messages and broadcasts.
pub const GOAL: &str =
    "(5) Progress: once faults stop, every message gets an outcome, and every broadcast reaches all nodes";

/// Eventual accuracy of the failure detector.
pub const ALIVE: &str = "(6) Eventual accuracy: once faults stop, no running node is evicted";

/// The coverage goals that the monitor recognizes. A campaign fails if its seeds never reach a goal that it
/// requires.
pub mod coverage_goal {

    /// A receiver gets a duplicate of an attempt.
    pub const COPY: &str = "a delivery attempt arrives twice";
    /// A sender gets the answer `Full`.
    pub const FULL: &str = "a receiver's buffer is full";
    /// A sender gets the answer `Forgotten`, because the receiver's node has restarted.
    pub const FORGOTTEN: &str = "a message arrives for an earlier incarnation of its receiver";
    /// A sending application gets the outcome `Unknown`: its message may or may not have been received.
    pub const UNKNOWN: &str = "a message's outcome is unknown";
    /// A user receives a broadcast.
    pub const HEARD: &str = "a broadcast is received";
    /// A node asks the registry to evict another.
    pub const EVICTED: &str = "a node is evicted";
    /// A node is evicted from the registry although it is still running, so the failure detector was wrong.
    pub const FALSELY_EVICTED: &str = "a running node is evicted";
    /// At-least-once delivery produces a duplicate.
    pub const TWICE: &str = "an at-least-once message is received twice";
}

/// The monitor that checks the invariants during one run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Rules {
    guarantee: Guarantee,
    /// The names of the jobs (the messages of the test workload) that have reached a receiver's node.
    arrived: BTreeSet<String>,
    /// The names of the jobs that a receiving application has taken from its buffer.
    received: BTreeSet<String>,
    /// The broadcasts that each node has received since it last started.
    heard: BTreeSet<(NodeId, String)>,
    /// The delivery attempts that have arrived.
    attempts: BTreeSet<AttemptId>,
}

/// Identifies a delivery attempt in the whole cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct AttemptId {
    from: NodeId,
    to: NodeId,
    /// The sender's incarnation number.
    life: u64,
    attempt: u64,
}

impl Rules {
    /// Creates the monitor for a run in which all senders use `guarantee`.
    pub fn new(guarantee: Guarantee) -> Self {
        Rules { guarantee, ..Rules::default() }
    }

    fn check_output(
        &mut self,
        node: NodeId,
        name: &str,
        output: &Output,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        match output {
            Output::Received(job) => self.check_received(name, job, coverage),
            Output::Settled(job, Outcome::Delivered) => self.check_delivered(name, job),
            Output::Settled(_, Outcome::Unknown) => {
                coverage.reach(coverage_goal::UNKNOWN);
                Ok(())
            }
            Output::Heard(broadcast) => {
                coverage.reach(coverage_goal::HEARD);
                self.check_heard(node, name, broadcast)
            }
            Output::Sent(_) | Output::Settled(..) => Ok(()),
        }
    }

    /// Checks invariant 1 (no duplicates) when an application takes `job`.
    fn check_received(&mut self, name: &str, job: &str, coverage: &mut Coverage) -> Result<(), Violation> {
        let is_new = self.received.insert(job.to_string());
        if is_new {
            return Ok(());
        }
        if self.guarantee == Guarantee::AtLeastOnce {
            coverage.reach(coverage_goal::TWICE);
            return Ok(());
        }
        let got = format!("{name} receives it a second time");
        Err(Violation::new(ONCE, format!("job {job} is received once"), got))
    }

    /// Checks invariant 2 (accurate outcomes) when a sender reports `job` as delivered.
    fn check_delivered(&self, name: &str, job: &str) -> Result<(), Violation> {
        let (jobs, verb) = match self.guarantee {
            Guarantee::AtMostOnce => (&self.arrived, "received"),
            Guarantee::AtLeastOnce | Guarantee::ExactlyOnce => (&self.received, "taken"),
        };
        if jobs.contains(job) {
            return Ok(());
        }
        let got = format!("none has, but {name} reports the job as delivered");
        Err(Violation::new(RECEIPT, format!("some receiver has {verb} job {job}"), got))
    }

    /// Checks invariant 4 (no duplicate broadcasts) when `node` receives `broadcast`.
    fn check_heard(&mut self, node: NodeId, name: &str, broadcast: &str) -> Result<(), Violation> {
        let is_new = self.heard.insert((node, broadcast.to_string()));
        if is_new {
            return Ok(());
        }
        let expected = format!("{name} receives broadcast {broadcast} once");
        Err(Violation::new(HEARD_ONCE, expected, "it receives the broadcast a second time"))
    }

    /// Records that `message` has arrived, and the coverage goals that this reaches.
    fn record_arrival(
        &mut self,
        from: NodeId,
        to: NodeId,
        message: &Message,
        nodes: &dyn Nodes<Node>,
        coverage: &mut Coverage,
    ) {
        match message {
            Message::Deliver { life, attempt, parcel, .. } => {
                self.arrived.insert(job_name(&parcel.body));
                let is_new = self.attempts.insert(AttemptId { from, to, life: *life, attempt: *attempt });
                if !is_new {
                    coverage.reach(coverage_goal::COPY);
                }
            }
            Message::Receipt { answer: Answer::Full, .. } => coverage.reach(coverage_goal::FULL),
            Message::Receipt { answer: Answer::Forgotten, .. } => coverage.reach(coverage_goal::FORGOTTEN),
            Message::Log(raft::Message::Request {
                ask: Ask::Do { command: Command::Evict { node, life }, .. },
                ..
            }) => {
                coverage.reach(coverage_goal::EVICTED);
                if nodes.process(*node).is_some_and(|node| node.peer().life() == Some(*life)) {
                    coverage.reach(coverage_goal::FALSELY_EVICTED);
                }
            }
            _ => {}
        }
    }
}

/// Checks invariant 3 (bounded buffers) for all buffers of a node.
fn check_buffers(node: &Node, name: &str) -> Result<(), Violation> {
    let max_bytes = node.peer().pace.buffer;
    for receiver in node.peer().receivers() {
        check_bytes(name, receiver.held, receiver.bytes, max_bytes)?;
        let capacity = receiver.capacity;
        if receiver.held > capacity {
            let expected = format!("the receiver at {name} holds no more than its capacity of {capacity}");
            let got = format!("{} buffered messages", receiver.held);
            return Err(Violation::new(BUFFERS, expected, got));
        }
    }

    for sender in node.peer().senders() {
        check_bytes(name, sender.unsettled(), sender.bytes(), max_bytes)?;
        let capacity = sender.sending.capacity;
        if sender.unsettled() > capacity {
            let expected = format!("the sender at {name} holds no more than its capacity of {capacity}");
            let got = format!("{} messages queued or in flight", sender.unsettled());
            return Err(Violation::new(BUFFERS, expected, got));
        }
    }
    Ok(())
}

/// Checks that a buffer with this many `messages` and `bytes` is within `max_bytes`, or has a single message.
fn check_bytes(name: &str, messages: u32, bytes: usize, max_bytes: usize) -> Result<(), Violation> {
    if messages < 2 || bytes <= max_bytes {
        return Ok(());
    }
    let expected = format!("each buffer at {name} holds at most {max_bytes} bytes, or a single message");
    Err(Violation::new(BUFFERS, expected, format!("{messages} messages with {bytes} bytes in total")))
}

impl Monitor<Node> for Rules {
    fn check(
        &mut self,
        _at: Time,
        event: &MonitorEvent<'_, Node>,
        nodes: &dyn Nodes<Node>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        match event {
            MonitorEvent::Output { node, output } => {
                self.check_output(*node, nodes.name(*node), output, coverage)
            }
            MonitorEvent::Handled { node } => match nodes.process(*node) {
                Some(process) => check_buffers(process, nodes.name(*node)),
                None => Ok(()),
            },
            MonitorEvent::Delivered { from, to, message } => {
                self.record_arrival(*from, *to, message, nodes, coverage);
                Ok(())
            }
            MonitorEvent::Restarted { node } => {
                // A restarted node has forgotten which broadcasts it has received.
                self.heard.retain(|(other, _)| other != node);
                Ok(())
            }
            MonitorEvent::Sent { .. } | MonitorEvent::Crashed { .. } => Ok(()),
        }
    }
}
