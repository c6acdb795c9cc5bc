//! One run of the search: its nodes, its messages, and the steps that have led to them.

use super::held::HeldMessages;
use super::node_set::NodeSet;
use super::target::NodeRoles;
use super::world::{Outcome, Packet, Step, World};
use crate::node::NodeId;
use crate::node::random::{Chance, Random};
use crate::node::storage::DiskOutcome;
use crate::node::time::Time;
use crate::sim::Input;
use crate::sim::scenario::STEP_US;
use std::any::Any;
use std::cell::Cell;
use std::rc::Rc;

/// A timer that is due later than this, in microseconds, never fires.
const MAX_TIMER_WAIT_US: u64 = 600_000_000;
/// The number of old messages that are kept for late duplicates.
const MAX_OLD_MESSAGES: usize = 48;

/// A run in progress. After a violation, its steps have no effect.
pub(super) struct Run {
    pub world: Box<dyn World>,
    pub roles: NodeRoles,
    /// The messages that have been neither delivered nor lost, oldest first.
    pub in_flight: Vec<Packet>,
    /// A sample of the delivered and lost messages to servers, which may arrive again at any time.
    pub old: Vec<Packet>,
    pub held: HeldMessages,
    pub steps: Vec<Step>,
    /// The number of responses. A response is an output of a client that has just received a message.
    pub responses: u32,
    /// The sender of the latest response, which is probably the leader.
    pub last_responder: Option<NodeId>,
    /// The number of events of this run and all its forks.
    events: Rc<Cell<u64>>,
}

impl Run {
    pub fn new(mut world: Box<dyn World>, roles: NodeRoles) -> Self {
        let mut in_flight = Vec::new();
        world.collect_sent(&mut in_flight);
        Run {
            world,
            roles,
            in_flight,
            old: Vec::new(),
            held: HeldMessages::default(),
            steps: Vec::new(),
            responses: 0,
            last_responder: None,
            events: Rc::default(),
        }
    }

    /// Returns a copy that continues independently.
    pub fn fork(&self) -> Self {
        Run {
            world: self.world.fork(),
            roles: self.roles,
            in_flight: self.in_flight.clone(),
            old: self.old.clone(),
            held: self.held.clone(),
            steps: self.steps.clone(),
            responses: self.responses,
            last_responder: self.last_responder,
            events: Rc::clone(&self.events),
        }
    }

    /// Returns the number of events of all runs that descend from the same start.
    pub fn events_of_search(&self) -> u64 {
        self.events.get()
    }

    /// Counts an attempt to take a step as an event, so that a search also ends if its cluster has nothing to do.
    pub fn idle(&self) {
        self.spend(1);
    }

    fn spend(&self, events: u64) {
        self.events.set(self.events.get() + events);
    }

    pub fn has_failed(&self) -> bool {
        self.world.violation().is_some()
    }

    /// Checks the outputs of a finished run, and returns whether the run must be reported: because it has
    /// violated an invariant, or because the check has given up.
    pub fn finish(&mut self) -> bool {
        self.world.judge();
        self.has_failed() || self.world.is_undecided()
    }

    /// Returns the time of the next step, unless that step waits for a timer.
    pub fn next_step_time(&self) -> Time {
        Time(self.world.now().0 + STEP_US)
    }

    /// Returns the time at which the earliest timer of `node` is due.
    pub fn next_timer(&self, node: NodeId) -> Option<Time> {
        let due = self.world.next_timer(node)?;
        if due.0 > self.world.now().0 + MAX_TIMER_WAIT_US { None } else { Some(due) }
    }

    /// Waits until the earliest timer of `node` is due, and fires it. The timers of other nodes may be late.
    pub fn fire_timer(&mut self, node: NodeId) -> Outcome {
        let Some(due) = self.next_timer(node) else { return Outcome::default() };
        let at = Time(due.0.next_multiple_of(STEP_US)).max(self.next_step_time());
        self.take_step(Step { at, node, input: Input::Timer })
    }

    /// Delivers a copy of `packet`, and counts a response if that makes a client produce an output.
    pub fn deliver(&mut self, packet: &Packet) -> Outcome {
        let outcome = self.give(packet.to, packet.input());
        if outcome.has_output && self.roles.clients().contains(packet.to) {
            self.responses += 1;
            self.last_responder = Some(packet.from);
        }
        outcome
    }

    pub fn complete_sync(&mut self, node: NodeId) -> Outcome {
        self.give(node, Input::Sync)
    }

    /// Crashes those of `nodes` that may crash, with a random prefix of their unsynced writes, and restarts them.
    pub fn restart(&mut self, nodes: NodeSet, random: &mut Random) {
        const DISKS: [DiskOutcome; 3] =
            [DiskOutcome::LoseUnsynced, DiskOutcome::TearLastWrite, DiskOutcome::Keep];
        for node in nodes.intersection(self.roles.may_crash).iter() {
            if self.world.is_up(node) {
                self.give(node, Input::Crash(*random.pick(&DISKS)));
                self.give(node, Input::Restart);
            }
        }
    }

    /// Offers a message that is no longer in flight for the sample of old messages. If the sample is full, the
    /// message replaces another with the probability `replace`.
    pub fn keep_as_old(&mut self, packet: Packet, replace: Chance, random: &mut Random) {
        if !self.roles.servers.contains(packet.to) {
            return;
        }
        if self.old.len() < MAX_OLD_MESSAGES {
            self.old.push(packet);
        } else if random.happens(replace) {
            let index = random.between(0..MAX_OLD_MESSAGES as u64) as usize;
            self.old[index] = packet;
        }
    }

    fn give(&mut self, node: NodeId, input: Input<Rc<dyn Any>>) -> Outcome {
        self.take_step(Step { at: self.next_step_time(), node, input })
    }

    fn take_step(&mut self, step: Step) -> Outcome {
        if self.has_failed() {
            return Outcome::default();
        }
        let earlier_events = self.world.events();
        let outcome = self.world.take_step(&step);
        self.spend(self.world.events() - earlier_events);

        let first_sent = self.in_flight.len();
        self.world.collect_sent(&mut self.in_flight);
        if self.roles.servers.contains(step.node) {
            self.held.observe(step.node, self.world.leads(step.node));
            for packet in &self.in_flight[first_sent..] {
                self.held.offer(packet);
            }
        }
        self.steps.push(step);
        outcome
    }
}
