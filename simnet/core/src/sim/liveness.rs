//! Liveness checking. Once the faults stop, a core set of nodes must make progress. If the run stalls, the
//! report lists what each node is waiting for.

use super::node::Node;
use super::{Event, LARGE_CLUSTER, NO_FAULT, Network, NodeStatus, Sim};
use crate::judge::monitor::{Nodes, Violation};
use crate::network::delay::format_us;
use crate::network::hub::Hub;
use crate::node::process::{Observe, Process};
use crate::node::storage::DiskOutcome;
use crate::node::time::Time;
use crate::node::{Names, NodeId};
use crate::text::plural;
use std::time::Duration;

/// The maximum number of nodes in the stall report of a large cluster.
const MAX_LISTED: usize = 50;

impl<P: Process> Sim<P> {
    /// Starts the fault-free phase: ends all active faults, ignores all scheduled ones, and routes messages
    /// through `hub` from now on. The nodes in `core` are restarted or resumed, and all other nodes are
    /// crashed permanently.
    ///
    /// Returns the nodes in `core` that cannot restart because their storage is damaged.
    pub fn stop_faults(&mut self, core: &[NodeId], hub: impl Hub<P::Message> + 'static) -> Vec<NodeId> {
        self.end_storm(core, Some(Box::new(hub)))
    }

    /// Starts the fault-free phase as [`Sim::stop_faults`] does, but keeps the current hub (network model).
    /// Use this with a FIFO hub, which must remember the messages in flight to preserve their order.
    pub fn stop_faults_keeping_hub(&mut self, core: &[NodeId]) -> Vec<NodeId> {
        self.end_storm(core, None)
    }

    /// Implements [`Sim::stop_faults`]. If `hub` is `None`, the current hub is kept.
    fn end_storm(&mut self, core: &[NodeId], hub: Option<Box<dyn Hub<P::Message>>>) -> Vec<NodeId> {
        self.start_initial_nodes();
        if let Some(kernel) = &mut self.kernel {
            kernel.stop_faults();
        }
        // In a run that follows a script, only its steps crash and restart nodes.
        if self.script.playback.is_some() {
            return Vec::new();
        }

        self.heal();
        for id in self.nodes() {
            self.log_correct_clock(id);
            self.log_free_disk(id);
            let node = &mut self.nodes[id];
            node.clock.correct(self.now);
            node.disk.full = false;
            node.crash_amid = None;
            self.resume(id);
        }
        self.faults.stopped = true;
        if let Some(hub) = hub {
            self.network.hub = hub;
        }

        let mut damaged = Vec::new();
        for id in self.nodes() {
            if self.nodes[id].status == NodeStatus::Outsider {
                continue;
            }
            if !core.contains(&id) {
                self.crash_by(NO_FAULT, id, DiskOutcome::Keep);
            } else if !self.is_up(id) {
                let has_restarted = self.restart(id);
                if !has_restarted {
                    damaged.push(id);
                }
            }
        }
        damaged
    }

    /// Returns the number of messages in flight, including those that are held back until the test releases
    /// them.
    pub fn in_flight(&self) -> usize {
        let queued = self.queue.iter().filter(|event| matches!(event, Event::Deliver { .. })).count();
        queued + self.network.held.len()
    }
}

impl<P: Observe> Sim<P> {
    /// Runs until `done` returns true, and returns whether it did. If that takes longer than `within` of
    /// virtual time, reports a violation of the liveness property named `rule`.
    pub fn must_reach(&mut self, rule: &str, within: Duration, done: impl FnMut(&Self) -> bool) -> bool {
        let reached = self.run_until(within, done);
        // Missing the deadline is not a violation if the run follows a script (an explicit list of steps),
        // because the script may never deliver the messages that are needed.
        if !reached && self.checks.violation.is_none() && self.script.playback.is_none() {
            self.checks.liveness_failed = true;
            let within = format_us(crate::node::time::micros(within));
            let expected = format!("the goal is reached within {within} of virtual time");
            self.violate(Violation::new(rule, expected, self.stall_report()));
        }
        reached
    }

    /// Describes why the run may have stalled: the number of messages in flight, one line per node as in
    /// [`Sim::waits`], and one line per active fault.
    pub fn stall_report(&self) -> String {
        format_stall(&self.network(), self.waits())
    }

    /// Returns one line per node, other than those played by the test, that states what the node is waiting
    /// for and which timers it has set. For a cluster of more than 64 nodes, only the first 50 waiting nodes
    /// are listed.
    pub fn waits(&self) -> Vec<String> {
        let names = Names::from_list(self.nodes.names());
        let is_large = self.nodes.count() > LARGE_CLUSTER;
        let mut lines = Vec::new();
        let mut more = 0;
        for node in &self.nodes.all {
            if node.status == NodeStatus::Outsider {
                continue;
            }
            if is_large && !is_waiting(node, &names) {
                continue;
            }
            if is_large && lines.len() == MAX_LISTED {
                more += 1;
                continue;
            }
            lines.push(self.describe_wait(node, &names));
        }
        if more > 0 {
            lines.push(format!("and {}", plural(more, "more waiting node")));
        }
        lines
    }

    /// Formats the line of `node` in [`Sim::waits`].
    fn describe_wait(&self, node: &Node<P>, names: &Names) -> String {
        let mut timers = Vec::new();
        for alarm in &node.alarms {
            let left_us = alarm.at.0.saturating_sub(self.now.0);
            timers.push(format!("{:?} in {}", alarm.timer, format_us(left_us)));
        }
        let timers = if timers.is_empty() { "no timer set".to_string() } else { timers.join(", ") };
        let paused = if node.status == NodeStatus::Paused { "is paused, and " } else { "" };
        format!("{} {paused}{} ({timers})", node.name, waits(node.process.as_ref(), names))
    }
}

fn is_waiting<P: Observe>(node: &Node<P>, names: &Names) -> bool {
    node.process.as_ref().is_some_and(|process| process.waits_for(names).is_some())
}

fn format_stall(network: &Network, waits: Vec<String>) -> String {
    let messages: usize = network.links.iter().map(|link| link.in_flight + link.held).sum();
    let header =
        format!("not reached by {}, with {} in flight", Time(network.at_us), plural(messages, "message"));

    let mut lines = vec![header];
    lines.extend(waits);
    lines.extend(network.problems());
    lines.join("\n")
}

/// Describes what a process is waiting for, such as `waits for an answer`. Pass `None` for a node that is
/// down.
pub fn waits<P: Observe>(process: Option<&P>, names: &Names) -> String {
    let Some(process) = process else { return "is down".to_string() };
    match process.waits_for(names) {
        Some(what) => format!("waits for {what}"),
        None => "has no pending work".to_string(),
    }
}
