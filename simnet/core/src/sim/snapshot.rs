//! The state of the network and its nodes at one moment: as text, which is one line when all is well, and as JSON.

use super::node::Deferred;
use super::{Event, FaultState, Sim};
use crate::delay::format_us;
use crate::diagram::label::count;
use crate::fault::{Fault, Late};
use crate::network::Rule;
use crate::node::NodeId;
use crate::process::Process;
use crate::time::Time;
use crate::trace::Name;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// The state of the network and its nodes at one moment, from [`Sim::network`].
///
/// Its text is one line when there is no fault, and else one more for each fault and each ailing node. Serde writes all of it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Network {
    /// The moment, in virtual microseconds.
    pub at_us: u64,
    /// The faults of the network in force, in the order in which they began. A node's own faults are in its state.
    pub faults: Vec<InForce>,
    /// All nodes, in their order.
    pub nodes: Vec<NodeState>,
    /// The links on which messages are, by sender and reader.
    pub links: Vec<Link>,
}

/// A fault of the network in force.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InForce {
    /// The fault.
    #[serde(flatten)]
    pub fault: Fault,
    /// How many messages it has lost, delayed or made wait.
    pub fired: u64,
    /// How many of those it has lost will arrive at its end.
    pub kept: usize,
    /// The order in which they will arrive.
    pub late: Late,
}

/// Messages on the way from one node to another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Link {
    /// The sender.
    pub from: Name,
    /// The reader.
    pub to: Name,
    /// Copies that arrive by themselves.
    pub in_flight: usize,
    /// Copies that wait for [`Sim::release`].
    pub held: usize,
}

/// Whether a node reacts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Standing {
    /// It reacts.
    Up,
    /// It will react later, to everything that came meanwhile.
    Paused,
    /// It has no process.
    Down,
    /// It never had one: a test plays its part.
    Outsider,
}

/// How wrong a node's clock is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Clocked {
    /// Microseconds that it is ahead of true time now; behind, when negative.
    pub ahead_us: i64,
    /// Millionths that it runs fast; slow, when negative.
    pub drift_ppm: i32,
}

/// The state of a node, as far as the world knows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeState {
    /// The node.
    pub name: Name,
    /// Whether it reacts.
    pub standing: Standing,
    /// Alarms that are set.
    pub alarms: usize,
    /// Messages that came while it was paused.
    pub waiting_messages: usize,
    /// Writes that a crash could lose.
    pub unsynced_writes: usize,
    /// Sends, outputs and syncs that wait for the sync under way.
    pub behind_sync: usize,
    /// How wrong its clock is, when it is.
    pub clock: Option<Clocked>,
    /// Its next write fails.
    pub disk_full: bool,
    /// Its storage is damaged, and notices it: it does not start again.
    pub disk_damaged: bool,
    /// It will crash after so many more effects.
    pub crashes_after_effects: Option<u32>,
}

impl<P: Process> Sim<P> {
    /// The present state of the network and its nodes.
    ///
    /// It searches all events to come: use it for a message to people, not for each step.
    pub fn network(&self) -> Network {
        let (mut nodes, mut messages) = (Vec::new(), Vec::new());
        for index in 0..self.nodes.0.len() {
            nodes.push(self.node_state(index));
        }
        for event in self.queue.iter() {
            if let Event::Deliver { from, to, .. } = event {
                messages.push((*from, *to, false));
            }
        }
        for held in &self.held {
            messages.push((held.from, held.to, true));
        }
        let links = links(self.nodes.names(), &messages);
        Network { at_us: self.now.0, faults: in_force(&self.rules, &self.faults), nodes, links }
    }

    fn node_state(&self, index: usize) -> NodeState {
        let node = &self.nodes.0[index];
        let is_message = |deferred: &&Deferred<P::Message>| matches!(deferred, Deferred::Message { .. });
        NodeState {
            name: node.name.clone(),
            standing: node.status,
            alarms: node.alarms.len(),
            waiting_messages: node.inbox.iter().filter(is_message).count(),
            unsynced_writes: node.disk.unsynced_writes(),
            behind_sync: node.held.len(),
            clock: node.clock.wrong(self.now),
            disk_full: node.disk.full,
            disk_damaged: node.disk.damaged,
            crashes_after_effects: node.crash_amid.map(|(effects, _, _)| effects),
        }
    }
}

/// Counts messages by link. Each has its sender, its reader, and whether it is held.
fn links(names: &[Name], messages: &[(NodeId, NodeId, bool)]) -> Vec<Link> {
    let name = |node: NodeId| names[node.index()].clone();
    let mut links = BTreeMap::new();
    for &(from, to, is_held) in messages {
        let new = || Link { from: name(from), to: name(to), in_flight: 0, held: 0 };
        let link = links.entry((from, to)).or_insert_with(new);
        link.held += usize::from(is_held);
        link.in_flight += usize::from(!is_held);
    }
    links.into_values().collect()
}

fn in_force(rules: &[Rule], faults: &[FaultState]) -> Vec<InForce> {
    let of = |rule: &Rule| {
        let FaultState { scheduled, fired, .. } = &faults[rule.fault];
        InForce { fault: scheduled.fault.clone(), fired: *fired, kept: rule.lost.len(), late: rule.late }
    };
    rules.iter().map(of).collect()
}

impl Network {
    /// Whether no fault is in force, and each node up, with a right clock and a sound disk.
    pub fn is_healthy(&self) -> bool {
        self.faults.is_empty() && self.nodes.iter().all(NodeState::is_healthy)
    }

    /// Messages on their way: in flight, held, or waiting at a paused node.
    pub fn messages(&self) -> usize {
        let on_links: usize = self.links.iter().map(|link| link.in_flight + link.held).sum();
        on_links + self.nodes.iter().map(|node| node.waiting_messages).sum::<usize>()
    }

    /// A line for each fault in force, and for each fault of a node other than being down or paused.
    pub(super) fn ailments(&self) -> impl Iterator<Item = String> {
        let of_nodes = self.nodes.iter().flat_map(NodeState::ailments);
        self.faults.iter().map(InForce::to_string).chain(of_nodes)
    }
}

impl NodeState {
    fn is_healthy(&self) -> bool {
        matches!(self.standing, Standing::Up | Standing::Outsider) && self.ailments().next().is_none()
    }

    fn ailments(&self) -> impl Iterator<Item = String> {
        let clock = self.clock.map(|clock| format!("{clock}"));
        let full = self.disk_full.then(|| "its disk is full".to_string());
        let damaged = self.disk_damaged.then(|| "its storage is damaged".to_string());
        let amid =
            self.crashes_after_effects.map(|effects| format!("it crashes after {effects} more effects"));
        [clock, full, damaged, amid].into_iter().flatten().map(|what| format!("{}: {what}", self.name))
    }
}

impl fmt::Display for InForce {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {} so far", self.fault, count(self.fired as usize, "message"))?;
        match (self.kept, self.late) {
            (0, _) | (_, Late::Never) => Ok(()),
            (kept, Late::InOrder) => write!(f, ", {kept} of them to come at its end"),
            (kept, Late::Shuffled) => write!(f, ", {kept} of them to come at its end, shuffled"),
        }
    }
}

impl fmt::Display for Clocked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let way = if self.ahead_us < 0 { "behind" } else { "ahead" };
        write!(f, "its clock is {} {way}, and runs ", format_us(self.ahead_us.unsigned_abs()))?;
        match self.drift_ppm {
            0 => f.write_str("right"),
            fast @ 1.. => write!(f, "{fast} ppm fast"),
            slow => write!(f, "{} ppm slow", slow.unsigned_abs()),
        }
    }
}

impl fmt::Display for Network {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let is = |standing| self.nodes.iter().filter(move |node| node.standing == standing).count();
        let (up, all) = (is(Standing::Up), self.nodes.len() - is(Standing::Outsider));
        write!(f, "at {}", Time(self.at_us))?;
        if self.is_healthy() {
            write!(f, " all is well: {} up", count(up, "node"))?;
        } else {
            write!(f, ": {up} of {} up", count(all, "node"))?;
        }
        let in_flight: usize = self.links.iter().map(|link| link.in_flight).sum();
        write!(f, ", {} in flight", count(in_flight, "message"))?;
        let held: usize = self.links.iter().map(|link| link.held).sum();
        if held > 0 {
            write!(f, ", {held} held")?;
        }
        let kept: usize = self.faults.iter().map(|fault| fault.kept).sum();
        if kept > 0 {
            write!(f, ", {kept} to come late")?;
        }
        for node in &self.nodes {
            match node.standing {
                Standing::Up | Standing::Outsider => {}
                Standing::Down => write!(f, "\n    {} is down", node.name)?,
                Standing::Paused => {
                    let waiting = count(node.waiting_messages, "message");
                    write!(f, "\n    {} is paused, with {waiting} waiting", node.name)?;
                }
            }
        }
        self.ailments().try_for_each(|line| write!(f, "\n    {line}"))
    }
}
