//! Runs whose caller chooses one step at a time, and that can be copied between two steps.
//!
//! A step has the same effect as in a script, so the logged steps of such a run replay as a scenario.

use super::scenario::{Script, Syncs};
use super::state::{Checks, FaultInjector, HandlerState, NetworkState, Recording, ScriptState};
use super::{NO_FAULT, NodeStatus, Sim};
use crate::explain::trace::Kind;
use crate::network::StoredMessage;
use crate::node::NodeId;
use crate::node::process::Process;
use crate::node::storage::{DiskOutcome, SyncPoint};
use crate::node::time::Time;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

/// What happens to a node in one step.
#[derive(Clone)]
pub(crate) enum Input<M> {
    /// The node receives a message, for the first time or again.
    Message(StoredMessage<M>),
    /// The node's earliest timer fires.
    Timer,
    /// The node's sync completes.
    Sync,
    /// The node crashes.
    Crash(DiskOutcome),
    /// The node restarts.
    Restart,
}

impl<P: Process> Sim<P> {
    /// Starts the nodes, and then makes the run wait for [`Sim::take_step`]. Call it after adding the monitors.
    pub(crate) fn stepped(self) -> Self {
        let script = Arc::new(Script { syncs: Syncs::ByHand, ..Script::default() });
        let mut sim = self.scripted(&script).without_hash();
        sim.script.outbox = Some(Vec::new());
        sim.run_for(Duration::ZERO);
        sim
    }

    /// Copies a stepped run, without its monitors, its counters and its log of steps.
    pub(crate) fn fork(&self) -> Self {
        let next_message_id = self.network.next_message_id;
        Sim {
            seed: self.seed,
            now: self.now,
            queue: self.queue.clone(),
            events: self.events,
            nodes: self.nodes.clone(),
            initial_nodes: self.initial_nodes,
            starts_and_crashes: self.starts_and_crashes,
            outputs: self.outputs.clone(),
            handler: HandlerState::new(),
            network: NetworkState { next_message_id, ..NetworkState::new(self.seed) },
            timers: self.timers.clone(),
            storage: self.storage.clone(),
            faults: FaultInjector { random: self.faults.random.clone(), ..FaultInjector::new(self.seed) },
            checks: Checks { coverage: self.checks.coverage.clone(), ..Checks::new() },
            recording: Recording { hash_enabled: false, ..Recording::new(self.nodes.all.len()) },
            script: ScriptState {
                playback: self.script.playback.clone(),
                outbox: self.script.outbox.clone(),
                ..ScriptState::new()
            },
            limits: self.limits.clone(),
            kernel: None,
        }
    }

    /// Advances the time to `at`, and gives `input` to `node`. The messages that the node sends to itself are
    /// delivered in the same step.
    pub(crate) fn take_step(&mut self, at: Time, node: NodeId, input: Input<P::Message>) {
        let step = catch_unwind(AssertUnwindSafe(|| {
            self.process_queue_until(at);
            if self.checks.violation.is_none() {
                self.now = at;
                self.events += 1;
                self.give(node, input);
                self.process_queue_until(at);
            }
            true
        }));
        self.report_handler_panic(step);
    }

    fn process_queue_until(&mut self, until: Time) {
        while self.checks.violation.is_none() && self.has_event_by(until) {
            self.step();
        }
    }

    fn give(&mut self, node: NodeId, input: Input<P::Message>) {
        match input {
            Input::Message(sent) => self.deliver(sent.from, node, sent.id, false, sent.message),
            Input::Timer => {
                let alarms = &self.nodes[node].alarms;
                if let Some(earliest) = (0..alarms.len()).min_by_key(|index| alarms[*index].at) {
                    self.fire_timer(node, earliest);
                }
            }
            Input::Sync => self.synced(node),
            Input::Crash(disk) => {
                self.crash_by(NO_FAULT, node, disk);
            }
            Input::Restart => {
                if self.nodes[node].status == NodeStatus::Down {
                    self.start(node, Kind::Restart);
                }
            }
        }
    }

    /// Removes the messages that have been sent since the last call, oldest first.
    pub(crate) fn drain_outbox(&mut self) -> impl Iterator<Item = StoredMessage<P::Message>> {
        self.script.outbox.as_mut().expect("the run is stepped").drain(..)
    }

    /// Returns the time at which the earliest timer of `node` is due.
    pub(crate) fn next_timer(&self, node: NodeId) -> Option<Time> {
        self.nodes[node].alarms.iter().map(|alarm| alarm.at).min()
    }

    /// Returns whether `node` has a sync in progress.
    pub(crate) fn is_syncing(&self, node: NodeId) -> bool {
        self.nodes[node].syncing.is_some()
    }

    /// Returns a value that changes with every write of `node`.
    pub(crate) fn write_position(&self, node: NodeId) -> SyncPoint {
        self.nodes[node].disk.sync_point()
    }

    /// Returns the processes, as monitors see them.
    pub(crate) fn processes(&self) -> &dyn crate::judge::monitor::Nodes<P> {
        &self.nodes
    }

    /// Runs a scripted simulation until its last step. While a run is being shrunk, a timer's step waits until
    /// the timer is due, so that the shrunk run does not rely on a timer that fires early.
    pub(crate) fn finish_script_without_early_timers(&mut self) {
        let playback = self.playback();
        playback.waits_for_timers = playback.script.lenient;
        let end = Time(self.playback().script.end_us());
        self.run_for(end.max(self.now) - self.now);
    }
}
