//! Watches the events of a run, and records its operations, outputs and leaders.

use super::failover::{LeaderFn, Leaders};
use super::log::{Log, Status};
use super::outputs::{OutputRows, OutputTimes, variant};
use super::stopwatch::{Latencies, Stopwatch};
use super::time_series::FaultSpan;
use serde_json::Value;
use simnet_core::monitor::{Coverage, Monitor, MonitorEvent, Nodes, Violation};
use simnet_core::{Name, NodeId, Process, Time};
use std::cell::RefCell;
use std::rc::Rc;

/// Writes all rows of a lab that needs its own state for that, such as who should receive a message.
pub trait Logger<P: Process> {
    /// Adds or changes the rows that `event` concerns.
    fn record(&mut self, event: &MonitorEvent<'_, P>, nodes: &dyn Nodes<P>, log: &mut Log);
}

/// All data from which the times of a run are computed.
#[derive(Default)]
pub(crate) struct Recording {
    pub log: Log,
    pub outputs: OutputTimes,
    pub leaders: Leaders,
    pub faults: Vec<FaultSpan>,
    /// The time at which the run ended.
    pub end_us: u64,
    /// The last part of the run, in which only the tool has waited, after the clients had exited.
    pub final_wait_us: u64,
}

/// What a lab has declared about its operations and leaders.
pub(crate) struct Sources<P: Process> {
    pub logger: Option<Box<dyn Logger<P>>>,
    pub is_failure: fn(&P::Output) -> bool,
    pub latencies: Option<Latencies<P>>,
    pub leads: Option<LeaderFn<P>>,
    pub group: fn(&P) -> u32,
}

/// A recording in progress. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct Recorder(Rc<RefCell<Unfinished>>);

#[derive(Default)]
pub(super) struct Unfinished {
    recording: Recording,
    /// Whether a [`Logger`] writes the rows, so that outputs declare none.
    has_logger: bool,
    of_outputs: OutputRows,
    pub stopwatch: Stopwatch,
}

impl Unfinished {
    /// Records an output. If it ends a request, that request gets `status`.
    pub fn output(&mut self, at_us: u64, node: NodeId, output: &Value, status: Status) {
        let Some((kind, fields)) = variant(output) else { return };
        self.recording.outputs.add(at_us, node, kind);
        if !self.has_logger {
            self.of_outputs.add(at_us, node, kind, fields, status);
        }
    }

    pub fn crash(&mut self, at_us: u64, node: NodeId) {
        self.of_outputs.abandon(at_us, node);
        self.stopwatch.log.now_us = at_us;
        self.stopwatch.crash(node);
    }

    pub fn finish(mut self, faults: Vec<FaultSpan>, end_us: u64) -> Recording {
        self.recording.log.append(self.of_outputs.finish(self.stopwatch.finish()));
        Recording { faults, end_us, ..self.recording }
    }
}

impl Recorder {
    /// Returns the monitor that fills this recording. It never reports a violation.
    pub fn monitor<P: Process>(&self, sources: Sources<P>) -> impl Monitor<P> + use<P> {
        self.0.borrow_mut().has_logger = sources.logger.is_some();
        RecordingMonitor { sources, recorder: self.clone() }
    }

    /// Returns the leader whose term began last, among the nodes that still act as leaders.
    pub fn leader(&self) -> Option<Name> {
        self.0.borrow().recording.leaders.newest()
    }

    /// Ends the recording of a run that has had `faults`, at `end_us`.
    pub fn finish(self, faults: Vec<FaultSpan>, end_us: u64) -> Recording {
        self.0.take().finish(faults, end_us)
    }
}

struct RecordingMonitor<P: Process> {
    sources: Sources<P>,
    recorder: Recorder,
}

impl<P: Process> Monitor<P> for RecordingMonitor<P> {
    fn check(
        &mut self,
        at: Time,
        event: &MonitorEvent<'_, P>,
        nodes: &dyn Nodes<P>,
        _coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        let state = &mut *self.recorder.0.borrow_mut();
        let at_us = at.as_micros();
        if let Some(logger) = &mut self.sources.logger {
            state.recording.log.now_us = at_us;
            logger.record(event, nodes, &mut state.recording.log);
        }
        if let Some(latencies) = self.sources.latencies {
            state.stopwatch.log.now_us = at_us;
            state.stopwatch.node = node_of(event).0;
            latencies(event, &mut state.stopwatch);
        }

        match *event {
            MonitorEvent::Sent { .. } | MonitorEvent::Delivered { .. } => return Ok(()),
            MonitorEvent::Output { node, output } => {
                let status = if (self.sources.is_failure)(output) { Status::Failed } else { Status::Ok };
                state.output(at_us, node, &serde_json::to_value(output).unwrap_or_default(), status);
                return Ok(());
            }
            MonitorEvent::Crashed { node } => state.crash(at_us, node),
            MonitorEvent::Handled { .. } | MonitorEvent::Restarted { .. } => {}
        }

        if let Some(leads) = self.sources.leads {
            let node = node_of(event);
            let process = nodes.process(node);
            let group = process.map_or(0, self.sources.group);
            state.recording.leaders.update(at_us, nodes.name(node), group, process.and_then(leads));
        }
        Ok(())
    }
}

/// Returns the node at which `event` happens.
fn node_of<P: Process>(event: &MonitorEvent<'_, P>) -> NodeId {
    match *event {
        MonitorEvent::Sent { from: node, .. }
        | MonitorEvent::Delivered { to: node, .. }
        | MonitorEvent::Output { node, .. }
        | MonitorEvent::Handled { node }
        | MonitorEvent::Crashed { node }
        | MonitorEvent::Restarted { node } => node,
    }
}
