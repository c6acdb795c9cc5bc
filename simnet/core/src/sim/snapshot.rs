//! Snapshots of the network and its nodes, which can be printed or serialized.

use super::faults::FaultState;
use super::node::{Deferred, Node};
use super::{Event, Sim};
use crate::network::delay::format_us;
use crate::network::fault::{Fault, Late};
use crate::network::{LinkFault, StoredMessage};
use crate::node::process::Process;
use crate::node::time::Time;
use crate::node::{Name, NodeId};
use crate::text::plural;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// A snapshot of the network and its nodes, returned by [`Sim::network`].
///
/// `Display` prints one summary line, plus one line for each active fault and each unhealthy node.
/// Serialization includes every field.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Network {
    /// The virtual time of the snapshot, in microseconds.
    pub at_us: u64,
    /// The active network faults, oldest first. Node faults appear in `nodes`.
    pub faults: Vec<ActiveFault>,
    /// All nodes, in ID order.
    pub nodes: Vec<NodeState>,
    /// The links that carry at least one message, sorted by sender and receiver.
    pub links: Vec<Link>,
}

/// An active network fault, and its effects so far.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ActiveFault {
    /// The kind of fault and its parameters.
    #[serde(flatten)]
    pub fault: Fault,
    /// How many messages the fault has dropped, delayed or queued.
    pub fired: u64,
    /// How many of the dropped messages will be delivered when the fault ends.
    pub kept: usize,
    /// The order in which those messages will be delivered.
    pub late: Late,
}

/// The messages traveling from one node to another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Link {
    /// The name of the sender.
    pub from: Name,
    /// The name of the receiver.
    pub to: Name,
    /// The number of messages scheduled for delivery, including duplicates.
    pub in_flight: usize,
    /// The number of messages that are held back until the test calls [`Sim::release`].
    pub held: usize,
}

/// Whether a node is running.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum NodeStatus {
    /// The node is handling events.
    Up,
    /// The node defers its events until it resumes.
    Paused,
    /// The node has crashed or has not started yet.
    Down,
    /// The node has no process. The test sends and receives on its behalf.
    Outsider,
}

/// The offset and drift of a node's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClockSkew {
    /// How far the clock is ahead of true time, in microseconds. A negative value means behind.
    pub ahead_us: i64,
    /// How fast the clock runs, in parts per million above the true rate. A negative value means slow.
    pub drift_ppm: i32,
}

/// The simulator's view of a node. It does not include the state of the process.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeState {
    /// The name under which the node was added to the cluster.
    pub name: Name,
    /// Whether the node is up, paused, down, or an outsider (a node without a process).
    pub standing: NodeStatus,
    /// The number of pending timers.
    pub alarms: usize,
    /// The number of messages that have arrived since the node was paused.
    pub waiting_messages: usize,
    /// The number of writes that a crash could lose.
    pub unsynced_writes: usize,
    /// The number of sends, outputs and syncs that wait for the sync in progress.
    pub behind_sync: usize,
    /// The clock's skew, or `None` if the clock is correct.
    pub clock: Option<ClockSkew>,
    /// Whether the next write will fail, which crashes the node.
    pub disk_full: bool,
    /// Whether the storage is detectably damaged, which prevents a restart.
    pub disk_damaged: bool,
    /// The number of effects left before a pending mid-handler crash.
    pub crashes_after_effects: Option<u32>,
}

impl<P: Process> Sim<P> {
    /// Returns a snapshot of the network and its nodes.
    ///
    /// This scans the whole event queue, so use it for diagnostics and not after every event.
    pub fn network(&self) -> Network {
        Network {
            at_us: self.now.0,
            faults: active_faults(&self.faults.rules, &self.faults.all),
            nodes: self.nodes.all.iter().map(|node| self.node_state(node)).collect(),
            links: self.busy_links(),
        }
    }

    /// Counts the messages on each link that has any.
    fn busy_links(&self) -> Vec<Link> {
        let mut links = BTreeMap::new();
        for event in self.queue.iter() {
            if let Event::Deliver { from, to, .. } = *event {
                let link = links.entry((from, to)).or_insert_with(|| self.empty_link(from, to));
                link.in_flight += 1;
            }
        }
        for &StoredMessage { from, to, .. } in &self.network.held {
            let link = links.entry((from, to)).or_insert_with(|| self.empty_link(from, to));
            link.held += 1;
        }
        links.into_values().collect()
    }

    fn empty_link(&self, from: NodeId, to: NodeId) -> Link {
        Link { from: self.name_of(from), to: self.name_of(to), in_flight: 0, held: 0 }
    }

    fn node_state(&self, node: &Node<P>) -> NodeState {
        let waiting = node.inbox.iter().filter(|deferred| matches!(deferred, Deferred::Message { .. }));
        NodeState {
            name: node.name.clone(),
            standing: node.status,
            alarms: node.alarms.len(),
            waiting_messages: waiting.count(),
            unsynced_writes: node.disk.unsynced_writes(),
            behind_sync: node.held.len(),
            clock: node.clock.skew(self.now),
            disk_full: node.disk.full,
            disk_damaged: node.disk.damaged,
            crashes_after_effects: node.crash_amid.map(|crash| crash.effects_left),
        }
    }
}

fn active_faults(rules: &[LinkFault], faults: &[FaultState]) -> Vec<ActiveFault> {
    let mut active = Vec::new();
    for rule in rules {
        let state = &faults[rule.fault];
        active.push(ActiveFault {
            fault: state.scheduled.fault.clone(),
            fired: state.fired,
            kept: rule.lost.len(),
            late: rule.late,
        });
    }
    active
}

impl Network {
    /// Returns whether no network fault is active, and every node is up with a correct clock, a working disk
    /// and no pending crash.
    pub fn is_healthy(&self) -> bool {
        self.faults.is_empty() && self.nodes.iter().all(NodeState::is_healthy)
    }

    /// Returns the number of messages that are in flight, held, or waiting at a paused node.
    pub fn messages(&self) -> usize {
        let on_links: usize = self.links.iter().map(|link| link.in_flight + link.held).sum();
        on_links + self.nodes.iter().map(|node| node.waiting_messages).sum::<usize>()
    }

    fn count_nodes(&self, status: NodeStatus) -> usize {
        self.nodes.iter().filter(|node| node.standing == status).count()
    }

    /// Returns one line for each active network fault, and for each node fault other than being down or
    /// paused.
    pub(super) fn problems(&self) -> impl Iterator<Item = String> {
        let of_nodes = self.nodes.iter().flat_map(NodeState::problems);
        self.faults.iter().map(ActiveFault::to_string).chain(of_nodes)
    }
}

impl NodeState {
    fn is_healthy(&self) -> bool {
        matches!(self.standing, NodeStatus::Up | NodeStatus::Outsider) && self.problems().is_empty()
    }

    fn problems(&self) -> Vec<String> {
        let name = &self.name;
        let mut problems = Vec::new();
        if let Some(clock) = self.clock {
            problems.push(format!("{name}: {clock}"));
        }
        if self.disk_full {
            problems.push(format!("{name}: disk is full"));
        }
        if self.disk_damaged {
            problems.push(format!("{name}: storage is damaged"));
        }
        if let Some(effects) = self.crashes_after_effects {
            problems.push(format!("{name}: will crash after {}", plural(effects, "more effect")));
        }
        problems
    }
}

impl fmt::Display for ActiveFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {} affected so far", self.fault, plural(self.fired, "message"))?;
        match (self.kept, self.late) {
            (0, _) | (_, Late::Never) => Ok(()),
            (kept, Late::InOrder) => write!(f, ", {kept} to be delivered when it ends"),
            (kept, Late::Shuffled) => write!(f, ", {kept} to be delivered when it ends, shuffled"),
        }
    }
}

impl fmt::Display for ClockSkew {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let direction = if self.ahead_us < 0 { "behind" } else { "ahead" };
        write!(f, "clock is {} {direction} and runs ", format_us(self.ahead_us.unsigned_abs()))?;
        match self.drift_ppm {
            0 => f.write_str("at the correct rate"),
            fast @ 1.. => write!(f, "{fast} ppm fast"),
            slow => write!(f, "{} ppm slow", slow.unsigned_abs()),
        }
    }
}

impl fmt::Display for Network {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let up = self.count_nodes(NodeStatus::Up);
        let all = self.nodes.len() - self.count_nodes(NodeStatus::Outsider);
        write!(f, "at {}", Time(self.at_us))?;
        if self.is_healthy() {
            write!(f, ": no faults, {} up", plural(up, "node"))?;
        } else {
            write!(f, ": {up} of {} up", plural(all, "node"))?;
        }

        let in_flight: usize = self.links.iter().map(|link| link.in_flight).sum();
        write!(f, ", {} in flight", plural(in_flight, "message"))?;
        let held: usize = self.links.iter().map(|link| link.held).sum();
        if held > 0 {
            write!(f, ", {held} held")?;
        }
        let kept: usize = self.faults.iter().map(|fault| fault.kept).sum();
        if kept > 0 {
            write!(f, ", {kept} to be delivered late")?;
        }

        for node in &self.nodes {
            match node.standing {
                NodeStatus::Up | NodeStatus::Outsider => {}
                NodeStatus::Down => write!(f, "\n    {} is down", node.name)?,
                NodeStatus::Paused => {
                    let waiting = plural(node.waiting_messages, "message");
                    write!(f, "\n    {} is paused, with {waiting} waiting", node.name)?;
                }
            }
        }
        for problem in self.problems() {
            write!(f, "\n    {problem}")?;
        }
        Ok(())
    }
}
