//! A stepped simulation without its process type, so that the strategies are compiled only once.

use super::target::{CloneMonitor, NodeRoles, Target};
use crate::campaign::{RunMode, Trial};
use crate::judge::monitor::{Coverage, Judgement, Monitor, MonitorEvent, Nodes, Violation};
use crate::network::StoredMessage;
use crate::node::NodeId;
use crate::node::process::{Message, Observe, Process};
use crate::node::time::Time;
use crate::sim::scenario::{Script, Syncs};
use crate::sim::{Input, Run, Sim};
use std::any::Any;
use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;

/// The number of events at which a run fails. Only nodes that send messages to themselves without end reach it,
/// because a run has at most a few thousand steps.
const MAX_EVENTS: u64 = 100_000;

/// A message that a node has sent to another.
#[derive(Clone)]
pub(super) struct Packet {
    pub from: NodeId,
    pub to: NodeId,
    /// The position in the order in which the messages of the run were sent.
    pub id: u64,
    /// The result of [`Message::name`].
    pub kind: &'static str,
    body: Rc<dyn Any>,
}

impl Packet {
    /// Returns the input that delivers this message.
    pub fn input(&self) -> Input<Rc<dyn Any>> {
        Input::Message(StoredMessage {
            from: self.from,
            to: self.to,
            id: self.id,
            message: self.body.clone(),
        })
    }
}

/// An input for one node, and its time.
#[derive(Clone)]
pub(super) struct Step {
    pub at: Time,
    pub node: NodeId,
    pub input: Input<Rc<dyn Any>>,
}

/// What the adversary can observe of a step.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Outcome {
    /// Whether the node has changed its [view](Observe::view) or written to storage.
    pub has_changed: bool,
    /// Whether the node has produced an output.
    pub has_output: bool,
}

/// The nodes of one run, with their monitor.
pub(super) trait World {
    /// Returns an independent copy.
    fn fork(&self) -> Box<dyn World>;
    /// Executes `step`.
    fn take_step(&mut self, step: &Step) -> Outcome;
    /// Moves the messages that have been sent since the last call to the end of `in_flight`.
    fn collect_sent(&mut self, in_flight: &mut Vec<Packet>);
    fn now(&self) -> Time;
    /// Returns the number of events, including the messages that nodes have sent to themselves.
    fn events(&self) -> u64;
    fn next_timer(&self, node: NodeId) -> Option<Time>;
    fn is_up(&self, node: NodeId) -> bool;
    fn is_syncing(&self, node: NodeId) -> bool;
    /// Returns whether `node` acts as a leader.
    fn leads(&self, node: NodeId) -> bool;
    fn coverage(&self) -> &Coverage;
    /// Returns the result of the target's function for the novelty search, if it has one.
    fn features(&self) -> Option<u64>;
    /// Checks the outputs so far. A violation ends the run.
    fn judge(&mut self);
    /// Returns whether that check has given up.
    fn is_undecided(&self) -> bool;
    fn violation(&self) -> Option<&Violation>;
}

/// A [`Target`] without its process type.
#[doc(hidden)]
pub struct AnyTarget(pub(super) Box<dyn Searchable>);

impl<P: Observe> From<Target<P>> for AnyTarget {
    fn from(target: Target<P>) -> Self {
        AnyTarget(Box::new(Rc::new(target)))
    }
}

/// The operations of a [`Target`] that depend on its process type.
pub(super) trait Searchable {
    fn roles(&self) -> NodeRoles;
    fn has_leaders(&self) -> bool;
    /// Starts the nodes.
    fn start(&self, seed: u64) -> Box<dyn World>;
    /// Converts the steps of a run to the steps of a scenario.
    fn script(&self, seed: u64, steps: &[Step]) -> Script;
    /// Runs an ordinary simulation that follows the script of `trial`, or else `script`. `verdict` is recorded
    /// if that run violates no invariant.
    fn replay(&self, trial: &Trial, script: Option<Script>, verdict: Judgement) -> Box<dyn Run>;
}

impl<P: Observe> Searchable for Rc<Target<P>> {
    fn roles(&self) -> NodeRoles {
        self.roles
    }

    fn has_leaders(&self) -> bool {
        self.is_leader.is_some()
    }

    fn start(&self, seed: u64) -> Box<dyn World> {
        Box::new(Stepped::start(self, Sim::new(seed, &self.cluster)))
    }

    fn script(&self, seed: u64, steps: &[Step]) -> Script {
        let mut world = Stepped::start(self, Sim::new(seed, &self.cluster).logging());
        for step in steps {
            world.take_step(step);
        }
        Script { steps: world.sim.results().logged.to_vec(), syncs: Syncs::ByHand, ..Script::default() }
    }

    fn replay(&self, trial: &Trial, script: Option<Script>, verdict: Judgement) -> Box<dyn Run> {
        let mut sim = trial.sim(&self.cluster);
        if !matches!(trial.mode, RunMode::Scripted(_) | RunMode::Explored(_)) {
            sim = sim.scripted(&Arc::new(script.unwrap_or_default()));
        }
        let monitor = SharedMonitor::new(&*self.monitor);
        let mut sim = sim.with_monitor(monitor).with_event_limit(MAX_EVENTS).described(&*self.description);

        sim.finish_script_without_early_timers();
        sim.conclude((self.judge)(sim.outputs()));
        if sim.violation().is_none() {
            sim.conclude(verdict);
        }
        Box::new(sim)
    }
}

/// A monitor that a simulation calls, and that its owner can still copy.
struct SharedMonitor<P: Process>(Rc<RefCell<Box<dyn CloneMonitor<P>>>>);

impl<P: Process> SharedMonitor<P> {
    fn new(original: &dyn CloneMonitor<P>) -> Self {
        SharedMonitor(Rc::new(RefCell::new(original.clone_box())))
    }

    fn share(&self) -> Self {
        SharedMonitor(Rc::clone(&self.0))
    }
}

impl<P: Process> Monitor<P> for SharedMonitor<P> {
    fn check(
        &mut self,
        at: Time,
        event: &MonitorEvent<'_, P>,
        nodes: &dyn Nodes<P>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        self.0.borrow_mut().check(at, event, nodes, coverage)
    }
}

/// A stepped simulation of a target.
struct Stepped<P: Observe> {
    target: Rc<Target<P>>,
    sim: Sim<P>,
    monitor: SharedMonitor<P>,
}

impl<P: Observe> Stepped<P> {
    fn start(target: &Rc<Target<P>>, sim: Sim<P>) -> Self {
        let monitor = SharedMonitor::new(&*target.monitor);
        let sim = sim.with_monitor(monitor.share()).with_event_limit(MAX_EVENTS).stepped();
        Stepped { target: Rc::clone(target), sim, monitor }
    }

    /// Returns the process on `node`. After a violation there is none, because a handler that has panicked may
    /// have left a state whose inspection panics too.
    fn process(&self, node: NodeId) -> Option<&P> {
        if self.sim.violation().is_some() {
            return None;
        }
        self.sim.process(node)
    }

    fn view(&self, node: NodeId) -> Option<P::View> {
        self.process(node).map(P::view)
    }
}

impl<P: Observe> World for Stepped<P> {
    fn fork(&self) -> Box<dyn World> {
        let monitor = SharedMonitor::new(&**self.monitor.0.borrow());
        let sim = self.sim.fork().with_monitor(monitor.share());
        Box::new(Stepped { target: Rc::clone(&self.target), sim, monitor })
    }

    fn take_step(&mut self, step: &Step) -> Outcome {
        let input = match &step.input {
            Input::Message(StoredMessage { from, to, id, message }) => {
                let message = message.downcast_ref::<P::Message>().expect("this run has sent the message");
                Input::Message(StoredMessage { from: *from, to: *to, id: *id, message: message.clone() })
            }
            Input::Timer => Input::Timer,
            Input::Sync => Input::Sync,
            Input::Crash(disk) => Input::Crash(*disk),
            Input::Restart => Input::Restart,
        };

        let old_view = self.view(step.node);
        let old_write_position = self.sim.write_position(step.node);
        let old_output_count = self.sim.outputs().len();

        self.sim.take_step(step.at, step.node, input);

        Outcome {
            has_changed: self.view(step.node) != old_view
                || self.sim.write_position(step.node) != old_write_position,
            has_output: self.sim.outputs().len() > old_output_count,
        }
    }

    fn collect_sent(&mut self, in_flight: &mut Vec<Packet>) {
        for StoredMessage { from, to, id, message } in self.sim.drain_outbox() {
            in_flight.push(Packet { from, to, id, kind: message.name(), body: Rc::new(message) });
        }
    }

    fn now(&self) -> Time {
        self.sim.now()
    }

    fn events(&self) -> u64 {
        self.sim.events()
    }

    fn next_timer(&self, node: NodeId) -> Option<Time> {
        self.sim.next_timer(node)
    }

    fn is_up(&self, node: NodeId) -> bool {
        self.sim.is_up(node)
    }

    fn is_syncing(&self, node: NodeId) -> bool {
        self.sim.is_syncing(node)
    }

    fn leads(&self, node: NodeId) -> bool {
        match (&self.target.is_leader, self.process(node)) {
            (Some(is_leader), Some(process)) => is_leader(process),
            _ => false,
        }
    }

    fn coverage(&self) -> &Coverage {
        self.sim.coverage()
    }

    fn features(&self) -> Option<u64> {
        self.target.features.map(|features| features(self.sim.processes()))
    }

    fn judge(&mut self) {
        if self.sim.violation().is_none() {
            self.sim.conclude((self.target.judge)(self.sim.outputs()));
        }
    }

    fn is_undecided(&self) -> bool {
        self.sim.unknown().is_some()
    }

    fn violation(&self) -> Option<&Violation> {
        self.sim.violation()
    }
}
