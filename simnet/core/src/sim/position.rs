//! The state of a scripted run after its last step, as `cargo course explore` shows it.
//!
//! A position is identified by the text of a scenario, and is computed by replaying that scenario from the
//! start. Going back or branching therefore needs no copy of the simulation.

use super::results::UNDELIVERED;
use super::scenario::{Action, Deviation, End, Script, Verb};
use super::{NodeStatus, Run, Sim};
use crate::explain::diagram::label::{compact, format_nested};
use crate::explain::trace::Trace;
use crate::judge::monitor::{Judgement, Violation};
use crate::node::log_row::LogRow;
use crate::node::process::{Observe, Process};
use crate::node::time::Time;
use crate::node::{Name, Names, NodeId};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::cell::RefCell;
use std::sync::Arc;
use std::time::Duration;

/// Steps to append to a scenario, chosen as a fault-free network would: first syncs, then the oldest message,
/// and then the earliest timer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Advance {
    /// The maximum number of steps.
    pub steps: usize,
    /// If not empty, only these nodes take steps, and they receive only each other's messages.
    pub among: Vec<Name>,
    /// Whether timers fire. Otherwise the steps end when no message is left.
    pub timers: bool,
}

/// The state of a run between two steps.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Position {
    /// The virtual time, in microseconds.
    pub now_us: u64,
    /// The hash of all events so far.
    pub trace_hash: String,
    /// The trace, in the format of a trace file.
    pub trace: String,
    /// The nodes, in cluster order.
    pub nodes: Vec<NodeSummary>,
    /// The messages in flight, oldest first.
    pub messages: Vec<InFlight>,
    /// The timers that are set, earliest first.
    pub timers: Vec<PendingTimer>,
    /// The sides of the current partition, or an empty list if the network is not partitioned.
    pub partition: Vec<Vec<Name>>,
    /// The violation that ended the run.
    pub violation: Option<Violation>,
    /// Why the check of the client history was undecided.
    pub unknown: Option<String>,
    /// The coverage goals that the run has reached.
    pub reached: Vec<String>,
    /// The line of the last step that was executed, or 0 if there is none or [`Advance`] appended it.
    pub line: usize,
    /// The steps that [`Advance`] appended, in scenario syntax.
    pub appended: Vec<String>,
}

/// The state of one node. For a crashed node, `fields` and `log` are what a restart would recover from its disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeSummary {
    /// The node's name.
    pub name: Name,
    /// Whether the node's process is running.
    pub is_up: bool,
    /// Whether the node is down and a `restart` step can start it.
    pub can_restart: bool,
    /// Whether the node is waiting for a `sync` step.
    pub is_syncing: bool,
    /// The names and values of the fields of [`Observe::protocol_state`].
    pub fields: Vec<(String, String)>,
    /// The result of [`Observe::waits_for`].
    pub waits_for: Option<String>,
    /// The result of [`Observe::log_row`].
    pub log: Option<LogRow>,
    /// A list of what is on the disk, if the node has crashed.
    pub disk: Option<String>,
}

/// One or more equal messages in flight on one link.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InFlight {
    /// The sender.
    pub from: Name,
    /// The receiver.
    pub to: Name,
    /// The message's name and fields.
    pub text: String,
    /// The ID of each copy in the trace.
    pub ids: Vec<u64>,
    /// Whether the receiver can receive the message, as opposed to being down.
    pub is_deliverable: bool,
}

impl InFlight {
    /// Returns the scenario line that applies `verb`, such as `deliver`, to the oldest copy.
    pub fn step(&self, verb: &str) -> String {
        format!("{verb} {}→{} {}", self.from, self.to, self.pattern())
    }

    /// Returns the text without the words that would start a comment in a scenario.
    fn pattern(&self) -> String {
        self.text.split_whitespace().filter(|word| !word.ends_with('#')).collect::<Vec<_>>().join(" ")
    }
}

/// A timer that is set.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingTimer {
    /// The node that set the timer.
    pub node: Name,
    /// The timer's `Debug` text.
    pub name: String,
    /// The virtual time at which the timer is due, in microseconds.
    pub due_us: u64,
    /// The milliseconds to wait before the next step so that the timer is due, or 0 if it already is.
    pub wait_ms: u64,
}

impl PendingTimer {
    /// Returns the scenario lines that advance the clock until the timer is due, and then fire it.
    pub fn step(&self) -> String {
        match self.wait_ms {
            0 => self.early_step(),
            wait_ms => format!("wait {wait_ms} ms\n{}", self.early_step()),
        }
    }

    /// Returns the scenario line that fires the timer without advancing the clock to its due time.
    pub fn early_step(&self) -> String {
        format!("alarm {} {}", self.node, self.name)
    }
}

/// The input and the result of the replay that this thread is computing a position from.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Probe {
    /// The nodes for which the scenario was written.
    pub nodes: Vec<Name>,
    pub lab: String,
    pub advance: Advance,
    pub found: Option<Result<Position, Deviation>>,
}

thread_local! {
    /// A test owns its simulation and may panic after the last step, so the position is passed through here.
    pub(crate) static PROBE: RefCell<Probe> = RefCell::default();
}

/// Adds the verdict on the client history to the position, if this thread has stored one.
pub(super) fn add_verdict(verdict: &Judgement) {
    PROBE.with_borrow_mut(|probe| match (&mut probe.found, verdict) {
        (Some(Ok(position)), Judgement::Broken(violation)) => {
            position.violation.get_or_insert_with(|| violation.clone());
        }
        (Some(Ok(position)), Judgement::Unknown(why)) => position.unknown = Some(why.clone()),
        _ => {}
    });
}

impl<P: Process> Sim<P> {
    /// Lets a scenario's `send` steps create their own messages, instead of waiting for a test to inject them.
    #[doc(hidden)]
    pub fn parsing_messages(mut self) -> Self {
        self.script.parse_message =
            Some(|json| Deserialize::deserialize(&serde_json::from_str::<Value>(json)?));
        self
    }
}

impl<P: Observe> Sim<P> {
    /// Makes the run store its position in [`PROBE`] after the last step of its script.
    pub(crate) fn probed(mut self) -> Self {
        self.script.probe = Some(Self::probe);
        self
    }

    /// Executes the rest of the script and the steps of the [`Advance`], and stores the position.
    fn probe(&mut self) {
        let Probe { nodes, lab, advance, .. } = PROBE.take();
        let found = match Deviation::of_nodes(&nodes, self.nodes.names()) {
            Some(deviation) => Err(deviation),
            None => self.explore(&advance, &lab),
        };
        PROBE.set(Probe { nodes, lab, advance, found: Some(found) });
    }

    /// Runs to the end of the script, appends and runs the steps of `advance` one at a time, and returns the final
    /// position.
    fn explore(&mut self, advance: &Advance, lab: &str) -> Result<Position, Deviation> {
        let mut appended = Vec::new();
        let mut position = loop {
            let end = Time(self.playback().script.end_us());
            self.run_for(if end > self.now { end - self.now } else { Duration::ZERO });
            if let End::Deviated(deviation) = self.results().end_of_script() {
                return Err(deviation);
            }

            let position = self.pending();
            if self.checks.violation.is_some() || appended.len() >= advance.steps {
                break position;
            }
            let next_start_us = self.queue.next_us();
            match append(&mut self.playback().script, &position, next_start_us, advance) {
                Some(step) => appended.push(step),
                None => break position,
            }
        };

        for (id, summary) in self.nodes().zip(&mut position.nodes) {
            self.add_state(id, summary);
        }
        let line = self.playback().last_line();
        let trace = self.trace(lab);
        Ok(complete(Position { appended, line, ..position }, self, trace))
    }

    /// Adds the state of a running node to its summary, or the durable state of a crashed one.
    fn add_state(&self, id: NodeId, summary: &mut NodeSummary) {
        let names = Names::from_list(self.nodes.names());
        let node = &self.nodes[id];
        if let Some(process) = &node.process {
            summary.fields = fields_of(&process.protocol_state(&names));
            summary.log = process.log_row(&names);
            summary.waits_for = process.waits_for(&names);
            return;
        }

        let has_crashed = node.incarnation > 0;
        // An async program keeps its files in the kernel, and cannot start without it.
        if !has_crashed || self.kernel.is_some() {
            return;
        }
        summary.disk = Some(node.describe_disk(self.nodes.names()));
        if let Some(process) = node.recovered(id, self.now) {
            summary.fields = fields_of(&process.protocol_state(&names));
            summary.log = process.log_row(&names);
        }
    }

    /// Returns the part of the position that determines which steps are possible.
    fn pending(&mut self) -> Position {
        let script = self.playback().script.clone();
        let mut position = Position::default();
        for node in &self.nodes.all {
            position.nodes.push(NodeSummary {
                name: node.name.clone(),
                is_up: node.process.is_some(),
                can_restart: node.status == NodeStatus::Down
                    && !node.disk.damaged
                    && !script.without.contains(&node.name),
                is_syncing: node.syncing.is_some(),
                fields: Vec::new(),
                waits_for: None,
                log: None,
                disk: None,
            });
            for alarm in &node.alarms {
                let name = format!("{:?}", alarm.timer);
                let due_us = alarm.at.0;
                let wait_ms = script.wait_ms_until(due_us);
                position.timers.push(PendingTimer { node: node.name.clone(), name, due_us, wait_ms });
            }
        }

        let playback = self.script.playback.as_ref().expect("a script is being played");
        for (message, text) in playback.in_flight() {
            let from = &self.nodes[message.from];
            let to = &self.nodes[message.to];
            let is_deliverable = to.status != NodeStatus::Down;
            position.add_message(&from.name, &to.name, text, message.id, is_deliverable);
        }
        position.partition = playback.partition.clone();
        position.sort_timers();
        position
    }
}

impl Position {
    /// Adds a message in flight, as another copy if an equal message is on the same link.
    fn add_message(&mut self, from: &Name, to: &Name, text: &str, id: u64, is_deliverable: bool) {
        for other in &mut self.messages {
            if other.from == *from && other.to == *to && other.text == text {
                other.ids.push(id);
                return;
            }
        }

        let from = from.clone();
        let to = to.clone();
        let text = text.to_owned();
        self.messages.push(InFlight { from, to, text, ids: vec![id], is_deliverable });
    }

    fn sort_timers(&mut self) {
        self.timers.sort_by_key(|timer| timer.due_us);
    }
}

/// Appends the next step of `advance` to `script`, and returns its text. Returns `None` if no step is possible.
/// `next_start_us` is the time at which the next node joins the cluster.
fn append(
    script: &mut Arc<Script>,
    position: &Position,
    next_start_us: Option<u64>,
    advance: &Advance,
) -> Option<String> {
    let takes_part = |node: &Name| advance.among.is_empty() || advance.among.contains(node);
    let script = Arc::make_mut(script);

    if let Some(node) = position.nodes.iter().find(|node| node.is_syncing && takes_part(&node.name)) {
        return Some(append_action(script, Action::Sync { node: node.name.clone() }));
    }

    let message =
        position.messages.iter().find(|message| takes_part(&message.from) && takes_part(&message.to));
    if let Some(message) = message {
        let verb = if message.is_deliverable { Verb::Deliver } else { Verb::Lose };
        let from = message.from.clone();
        let to = message.to.clone();
        return Some(append_action(script, Action::Message { verb, from, to, words: message.pattern() }));
    }

    if !advance.timers {
        return None;
    }
    let timer = position.timers.iter().find(|timer| takes_part(&timer.node));
    // A node that joins before any timer is due starts by itself, so waiting is enough.
    if let Some(start_us) = next_start_us
        && timer.is_none_or(|timer| start_us < timer.due_us)
    {
        let wait_ms = start_us.saturating_sub(script.end_us()).div_ceil(1_000);
        return Some(append_wait(script, wait_ms));
    }

    let timer = timer?;
    let mut lines = Vec::new();
    if timer.wait_ms > 0 {
        lines.push(append_wait(script, timer.wait_ms));
    }
    lines.push(append_action(script, Action::Alarm { node: timer.node.clone(), timer: timer.name.clone() }));
    Some(lines.join("\n"))
}

/// Appends a step without a line number to `script`, and returns its text.
fn append_action(script: &mut Script, action: Action) -> String {
    let text = action.to_string();
    script.push(action, 0);
    text
}

/// Appends a `wait` to `script`, and returns its text.
fn append_wait(script: &mut Script, wait_ms: u64) -> String {
    script.wait(wait_ms.saturating_mul(1_000));
    format!("wait {wait_ms} ms")
}

/// Adds the trace and the verdict of `run` to `position`.
fn complete(position: Position, run: &dyn Run, trace: Option<Trace>) -> Position {
    let results = run.results();
    let mut text = Vec::new();
    if let Some(mut trace) = trace {
        // The user may still deliver these messages.
        for event in trace.events.iter_mut() {
            if event.why.as_deref() == Some(UNDELIVERED) {
                event.why = None;
            }
        }
        trace.write(&mut text).expect("writing to memory cannot fail");
    }
    Position {
        now_us: results.now.0,
        trace_hash: results.hash.to_string(),
        trace: String::from_utf8_lossy(&text).into_owned(),
        violation: results.violation.cloned(),
        reached: results.marks.iter().map(|(goal, _)| goal.to_owned()).collect(),
        ..position
    }
}

/// Splits a state into its top-level fields, each in the compact notation of diagrams.
fn fields_of(state: &Value) -> Vec<(String, String)> {
    match state {
        Value::Null => Vec::new(),
        Value::Object(map) => map.iter().map(|(name, value)| (name.clone(), format_nested(value))).collect(),
        other => vec![("state".to_owned(), compact(other))],
    }
}
