//! What a node's kernel does on behalf of the processes that have been killed.

use super::current_node::NodeState;
use super::packet::{Kind, Packet};
use super::stack::Stack;
use crate::node::NodeId;
use crate::node::kernel::Actions;
use crate::node::time::Time;

/// The connections of one node whose process is gone. As on Linux, they keep retransmitting their data and their
/// `Fin`, also after the program has restarted. Otherwise a peer that only reads could wait forever.
#[derive(Default)]
pub(super) struct Orphans {
    processes: Vec<KilledProcess>,
    /// The time of the earliest timer that the simulator has yet to fire.
    timer: Option<Time>,
}

struct KilledProcess {
    stack: Stack,
    /// The true time of the kill, and the reading of the node's monotonic clock, on which `stack` depends.
    killed_at: Time,
    clock_at_kill_us: u64,
}

impl KilledProcess {
    fn clock_us(&self, now: Time) -> u64 {
        self.clock_at_kill_us + (now.0 - self.killed_at.0)
    }

    /// Returns the true time of the stack's next deadline.
    fn due(&self) -> Option<Time> {
        let after_kill_us = self.stack.due()?.saturating_sub(self.clock_at_kill_us);
        Some(Time(self.killed_at.0 + after_kill_us))
    }
}

impl Orphans {
    /// Takes over the connections of a process whose sockets have just been closed.
    pub fn adopt(&mut self, now: Time, node: NodeState) -> Actions<Packet> {
        self.processes.push(KilledProcess { stack: node.stack, killed_at: now, clock_at_kill_us: node.now });
        self.send(now)
    }

    /// Handles a packet from `peer`, or returns `None` if it belongs to none of these connections.
    pub fn receive(&mut self, now: Time, peer: NodeId, packet: &Packet) -> Option<Actions<Packet>> {
        let process =
            self.processes.iter_mut().find(|process| process.stack.has_connection_for(peer, packet))?;
        process.stack.receive(process.clock_us(now), peer, packet.clone());
        Some(self.send(now))
    }

    /// Retransmits the packets whose timeout has expired.
    pub fn on_timer(&mut self, now: Time) -> Actions<Packet> {
        if self.timer.is_some_and(|at| at <= now) {
            self.timer = None;
        }
        for process in &mut self.processes {
            process.stack.on_timer(process.clock_us(now));
        }
        self.send(now)
    }

    /// Returns the packets for other nodes, and a timer if the next deadline is earlier than the pending timer.
    ///
    /// Discards the packets for this node itself. Also removes the connections that have nothing left to deliver, and
    /// the processes that have no connections left.
    fn send(&mut self, now: Time) -> Actions<Packet> {
        let mut actions = Actions::default();
        for process in &mut self.processes {
            process.stack.send(process.clock_us(now));
            let me = process.stack.me;
            actions.messages.extend(process.stack.out.drain(..).filter(|(to, _)| *to != me));
            process.stack.retain_closing();
        }
        self.processes.retain(|process| !process.stack.connections.is_empty());

        if let Some(due) = self.processes.iter().filter_map(KilledProcess::due).min()
            && self.timer.is_none_or(|timer| due < timer)
        {
            self.timer = Some(due);
            actions.timer = Some(due);
        }
        actions
    }
}

/// Returns the reply to any other packet that arrives before the process has restarted.
pub(super) fn reply(packet: &Packet) -> Option<Packet> {
    let is_segment = matches!(packet.kind, Kind::Syn | Kind::SynAck | Kind::Data | Kind::Fin);
    if is_segment || packet.wants_unreachable() { Some(packet.rejection()) } else { None }
}
