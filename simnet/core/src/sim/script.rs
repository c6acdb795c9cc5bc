//! Scripted runs, in which messages are delivered and timers fire only when a step calls for it.

use super::matching::{ScriptedMessage, check_absent, select};
use super::node::PendingCrash;
use super::partition::PARTITION;
use super::scenario::{Action, Deviation, End, STEP_US, Script, Step, Verb, split_rank};
use super::{NO_FAULT, NodeStatus, Sim, hash_of};
use crate::explain::diagram::describe_message;
use crate::explain::labels::checked_label;
use crate::explain::record::{Detail, body_of};
use crate::explain::trace::Kind;
use crate::network::StoredMessage;
use crate::network::fault::Fault;
use crate::node::cluster::Roster;
use crate::node::operations::Operations;
use crate::node::process::{Message, Process};
use crate::node::time::Time;
use crate::node::{Name, Names, NodeId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The maximum number of messages that are listed in the error for a step that matches no message.
const MAX_LISTED: usize = 8;

/// Something that shrinking can omit from a seeded run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Item {
    /// The fault with this index never begins.
    Fault(usize),
    /// This node never starts, and messages to it are dropped.
    Node(NodeId),
}

/// The measures by which shrinking compares runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[doc(hidden)]
pub struct Size {
    /// The number of scheduled faults that took effect, other than crashes. A scripted run has none.
    pub faults: usize,
    /// The number of crashes, whatever has caused them.
    pub crashes: u64,
    /// The number of messages delivered.
    pub messages: u64,
    /// The number of timers that fired.
    pub alarms: u64,
    /// The number of events of all kinds.
    pub events: u64,
}

/// The progress of a scripted run.
#[derive(Clone, Default)]
pub(super) struct Playback {
    pub script: Arc<Script>,
    /// The index of the next step.
    next: usize,
    /// The index of each executed step, and whether it was a delivery that changed no state.
    pub taken: Vec<(usize, bool)>,
    /// The steps that were executed with another message or at a later time than the script has, by index.
    pub adjusted: BTreeMap<usize, Step>,
    /// Whether a step is postponed until its timer is due.
    pub waits_for_timers: bool,
    /// The indices of the script's `send` steps whose messages the test has already sent with `Sim::inject`.
    sent: BTreeSet<usize>,
    /// The messages that have been sent, but neither delivered nor dropped.
    pub in_flight: Vec<ScriptedMessage>,
    /// The sides of the current partition, which together have all nodes. It is empty if there is no partition.
    pub partition: Vec<Vec<Name>>,
    /// The messages that have been delivered, and can be repeated.
    arrived: Vec<ScriptedMessage>,
    /// Why the next step could not be executed.
    blocked: Option<String>,
    pub operations: Operations,
}

impl Playback {
    /// Returns the clients' operations, if the script skips any or is being shrunk.
    pub(super) fn operations(&mut self) -> Option<&mut Operations> {
        if !self.script.lenient && self.script.skipped.is_empty() {
            return None;
        }
        self.operations.steps = self.taken.len();
        Some(&mut self.operations)
    }

    /// Returns the IDs of the messages that no step has delivered or dropped.
    pub(super) fn undelivered(&self) -> BTreeSet<u64> {
        self.in_flight.iter().map(|sent| sent.kept.id).collect()
    }

    /// Iterates over the messages in flight and their texts, oldest first.
    pub(super) fn in_flight(&self) -> impl Iterator<Item = (&StoredMessage<usize>, &str)> {
        self.in_flight.iter().map(|sent| (&sent.kept, &*sent.words))
    }

    /// Returns the line of the last step that was executed, or 0 if there is none.
    pub(super) fn last_line(&self) -> usize {
        self.taken.last().map_or(0, |(index, _)| self.script.steps[*index].line)
    }

    /// Returns whether the test has yet to inject the message of a `send` step.
    fn awaits_injection(&self) -> bool {
        let mut steps = self.script.steps.iter().enumerate().skip(self.next);
        steps.any(|(index, step)| matches!(step.action, Action::Send { .. }) && !self.sent.contains(&index))
    }

    /// Returns the outcome of the script, assuming that no invariant was violated.
    pub(super) fn end(&self, now: Time) -> End {
        let Some(step) = self.script.steps.get(self.next) else { return End::Held };
        let why = self.blocked.clone().unwrap_or_else(|| format!("the run ended before this step, at {now}"));
        End::Deviated(Deviation { line: step.line, step: step.action.to_string(), why })
    }

    /// Matches a message that the test injects, given as JSON, to an unused `send` step. Returns whether
    /// there was one.
    fn claim_send_step(&mut self, sender: &Name, receiver: &Name, message: &str) -> bool {
        for (index, step) in self.script.steps.iter().enumerate() {
            let Action::Send { from, to, json } = &step.action else { continue };
            if from == sender && to == receiver && json == message && !self.sent.contains(&index) {
                self.sent.insert(index);
                return true;
            }
        }
        false
    }

    /// Returns the messages that a step with this `verb` can refer to.
    fn candidates(&self, verb: Verb) -> &[ScriptedMessage] {
        if verb == Verb::Repeat { &self.arrived } else { &self.in_flight }
    }

    /// Returns the index of the message that a step acts on, or `None` for an assertion that holds. The error
    /// explains why the step cannot be executed.
    fn find(
        &self,
        names: &[Name],
        verb: Verb,
        link: (NodeId, NodeId),
        words: &str,
    ) -> Result<Option<usize>, String> {
        let candidates = self.candidates(verb);
        let index = select(candidates, link, words)?;
        match (verb, index) {
            (Verb::Sent, Some(_)) => Ok(None),
            (Verb::Absent, None) => {
                check_absent(candidates, link, words)?;
                Ok(None)
            }
            (Verb::Absent, Some(index)) => {
                Err(format!("a matching message is in flight: {}", candidates[index].shown()))
            }
            // A lenient script skips the step, so it needs no explanation.
            (_, None) if self.script.lenient => Err(String::new()),
            (_, None) => Err(self.explain_missing(names, verb, link, words)),
            (Verb::Lose | Verb::Deliver | Verb::Repeat | Verb::Duplicate, index) => Ok(index),
        }
    }

    /// Returns the text of the message that has the same link and name as `words`, and the most fields in common
    /// with it. An exact match always wins, and ties go to the newest message.
    fn most_similar(&self, verb: Verb, link: (NodeId, NodeId), words: &str) -> Option<String> {
        let (rank, text) = split_rank(words);
        let mut exact = self.candidates(verb).iter().filter(|sent| sent.is_on(link) && sent.words == text);
        if exact.nth(rank.unwrap_or(1) - 1).is_some() {
            return Some(words.to_owned());
        }

        let name = text.split_whitespace().next()?;
        let fields: BTreeSet<&str> = words.split_whitespace().collect();
        let same_name = self.candidates(verb).iter().filter(|sent| sent.matches(link, name));
        let best = same_name
            .max_by_key(|sent| sent.words.split_whitespace().filter(|word| fields.contains(word)).count())?;
        Some(if rank.is_some() { format!("@1 {}", best.words) } else { best.words.clone() })
    }

    /// Applies `verb` to the message at `index`, and returns its envelope.
    fn take(&mut self, verb: Verb, index: usize) -> StoredMessage<usize> {
        if verb == Verb::Repeat {
            return self.arrived[index].kept.clone();
        }
        if verb == Verb::Duplicate {
            self.in_flight.push(self.in_flight[index].clone());
            return self.in_flight[index].kept.clone();
        }
        let sent = self.in_flight.remove(index);
        let kept = sent.kept.clone();
        if verb == Verb::Deliver {
            self.arrived.push(sent);
        }
        kept
    }

    /// Explains that no message matches, and lists the candidates: first those on the same link, then those
    /// from the same sender, then those to the same receiver, then the rest.
    fn explain_missing(
        &self,
        names: &[Name],
        verb: Verb,
        (from, to): (NodeId, NodeId),
        words: &str,
    ) -> String {
        let is_repeat = verb == Verb::Repeat;
        let state = if is_repeat { "delivered so far" } else { "in flight" };
        let mut others: Vec<_> = self.candidates(verb).iter().collect();
        if others.is_empty() {
            return format!("no matching message; {state}: none");
        }

        let has_arrived = self.arrived.iter().any(|sent| sent.matches((from, to), words));
        let problem = if has_arrived && !is_repeat {
            "the message was already delivered"
        } else {
            "no matching message"
        };

        others.sort_by_cached_key(|sent| match (sent.kept.from == from, sent.kept.to == to) {
            (true, true) => 0,
            (true, false) => 1,
            (false, true) => 2,
            (false, false) => 3,
        });
        let mut lines: Vec<String> =
            others.iter().take(MAX_LISTED).map(|sent| sent.describe(names)).collect();
        let more = others.len().saturating_sub(MAX_LISTED);
        if more > 0 {
            lines.push(format!("and {more} more"));
        }
        format!("{problem}; {state}: {}", lines.join(", "))
    }
}

/// Returns the text by which a step identifies `message`. A scenario's parser reads that text back unchanged.
pub(super) fn words_of(message: &impl Message) -> String {
    let name = message.name();
    let mut body = body_of(message, name);
    if body.is_none() && serde_json::to_value(message).is_err() {
        // JSON cannot represent some messages, such as a map whose keys are structs. The name alone would not
        // distinguish them.
        body = Some(format!("{message:?}").into());
    }
    let text = describe_message(name, body.as_ref());
    if text.ends_with(' ') || text.contains("  ") || text.contains("# ") {
        // The parser collapses spaces, and takes "# " for the start of a comment.
        return text.split_whitespace().collect::<Vec<_>>().join(" ").replace("# ", "#· ");
    }
    text
}

/// Returns the name and the label of `message`, if it has a label.
fn labeled_words_of(message: &impl Message, names: &[Name]) -> Option<String> {
    let label = checked_label(&|| message.label(&Names::from_list(names)))?;
    Some(format!("{} {label}", message.name()).trim_end().to_owned())
}

/// Returns the nodes that `script` prevents from starting.
fn omitted_nodes(script: &Script, roster: &Roster) -> BTreeSet<Item> {
    script.without.iter().filter_map(|name| roster.find(name)).map(Item::Node).collect()
}

/// A function that parses a message from JSON.
pub(super) type ParseMessage<M> = fn(&str) -> serde_json::Result<M>;

impl<P: Process> Sim<P> {
    /// Makes the run follow `script` instead of random delays and scheduled faults.
    pub(crate) fn scripted(mut self, script: &Arc<Script>) -> Self {
        self.script.omitted = omitted_nodes(script, &self.nodes.roster);
        self.recording.tally.allow_redelivery();
        let mut playback = Playback { script: script.clone(), ..Playback::default() };
        for (name, numbers) in &script.skipped {
            if let Some(client) = self.nodes.find(name) {
                playback.operations.skipped.extend(numbers.iter().map(|number| (client, *number)));
            }
        }
        self.script.playback = Some(Box::new(playback));
        self
    }

    /// Executes the script until `deadline`, or until `done` returns true. Returns true in the second case.
    pub(super) fn play_to(&mut self, deadline: Time, done: &mut dyn FnMut(&Self) -> bool) -> bool {
        self.run_probe_if_ready();

        let deadline = deadline.max(self.now);
        loop {
            self.process_due_events();
            if self.checks.violation.is_some() {
                return false;
            }
            if done(self) {
                return true;
            }

            let next = self.playback().next;
            let script = self.playback().script.clone();
            let step = match script.steps.get(next) {
                Some(step) if step.at_us <= deadline.0 => Some(step),
                _ => None,
            };
            // Nodes that join before the next step must start first.
            let until = match step {
                Some(step) => Time(step.at_us),
                None => deadline,
            };
            if self.has_event_by(until) {
                self.step();
                continue;
            }

            let Some(step) = step else { break };
            if let Err(why) = self.play_step(next, step) {
                // A lenient script skips impossible steps, but never a `send` step, because the test may still
                // inject its message.
                if !script.lenient || matches!(step.action, Action::Send { .. }) {
                    // The step is retried when the test continues the run.
                    self.playback().blocked = Some(why);
                    break;
                }
            }
            self.playback().next += 1;
        }
        self.now = self.now.max(deadline);
        false
    }

    /// Calls the explorer's probe, unless the script still needs a message from the test. The probe runs all steps at
    /// once, because the test may stop before the last one.
    fn run_probe_if_ready(&mut self) {
        let Some(probe) = self.script.probe else { return };
        if self.script.parse_message.is_none() && self.playback().awaits_injection() {
            return;
        }
        self.script.probe = None;
        probe(self);
    }

    /// Processes the queued events that are due. Node starts and messages from a node to itself are not steps of
    /// the script: they always happen, through the event queue.
    fn process_due_events(&mut self) {
        self.schedule_wakeups();
        while self.checks.violation.is_none() && self.has_event_by(self.now) {
            self.step();
            self.schedule_wakeups();
        }
    }

    /// Advances the time to `step`, which has this `index`, and executes it. The error explains why the step is
    /// impossible.
    fn play_step(&mut self, index: usize, step: &Step) -> Result<(), String> {
        let adjusted = self.adjust(index, step);
        let step = adjusted.as_ref().unwrap_or(step);
        self.now = self.now.max(Time(step.at_us));
        crate::judge::work_limit::check(self.events);
        self.events += 1;

        // The step must count as taken if a handler panics while it is executed.
        self.playback().taken.push((index, false));
        let executed = self.execute(&step.action);
        self.playback().taken.pop();

        let is_idle = executed?;
        self.playback().taken.push((index, is_idle));
        Ok(())
    }

    /// Returns the step to execute instead of `step`, which has this `index`, if shrinking has asked for similar
    /// messages or for timers that are due. That step is also stored in `Playback::adjusted`.
    fn adjust(&mut self, index: usize, step: &Step) -> Option<Step> {
        let playback = self.script.playback.as_ref().expect("a script is being played");
        if !playback.script.approximate && !playback.waits_for_timers {
            return None;
        }

        let mut step = step.clone();
        if playback.script.approximate
            && let Action::Message { verb, from, to, words } = &mut step.action
            && let Some(sender) = self.nodes.find(from)
            && let Some(receiver) = self.nodes.find(to)
            && let Some(similar) = playback.most_similar(*verb, (sender, receiver), words)
        {
            *words = similar;
        }
        if playback.waits_for_timers {
            let due_us = self.due_time(&step.action).unwrap_or(self.now).0;
            let earliest_us = due_us.next_multiple_of(STEP_US).max(self.now.0 + STEP_US);
            step.at_us = step.at_us.max(earliest_us);
        }
        self.playback().adjusted.insert(index, step.clone());
        Some(step)
    }

    /// Returns the time at which the timer of `action` is due, if the action fires a timer that is set.
    fn due_time(&self, action: &Action) -> Option<Time> {
        let Action::Alarm { node, timer } = action else { return None };
        let id = self.nodes.find(node)?;
        let alarm = self.nodes[id].alarms.iter().find(|alarm| format!("{:?}", alarm.timer) == *timer)?;
        Some(alarm.at)
    }

    /// Executes one step. Returns whether it was a delivery that changed no state, or why it could not be
    /// executed.
    fn execute(&mut self, action: &Action) -> Result<bool, String> {
        match action {
            Action::Message { verb, from, to, words } => return self.execute_message(*verb, from, to, words),
            Action::Send { from, to, json } => self.execute_send(from, to, json)?,
            Action::Alarm { node, timer } => self.execute_timer(node, timer)?,
            Action::Partition { sides } => self.execute_partition(sides),
            Action::Heal => self.execute_heal()?,
            Action::Clock { node, ahead_us, drift_ppm } => {
                let id = self.node_named(node)?;
                let fault = Fault::Clock { node: node.clone(), ahead_us: *ahead_us, drift_ppm: *drift_ppm };
                self.record_fault(Kind::Fault, &fault);
                self.nodes[id].clock.set(self.now, &fault, NO_FAULT);
            }
            Action::Disk { node, is_full } => {
                let id = self.node_named(node)?;
                let kind = if *is_full { Kind::Fault } else { Kind::Heal };
                self.record_fault(kind, &Fault::DiskFull { node: node.clone() });
                self.nodes[id].disk.full = *is_full;
                self.nodes[id].disk.full_by = NO_FAULT;
            }
            Action::Crash { node, after, disk } => {
                // A node that is down can crash in the handler that restarts it.
                let id = if after.is_some() { self.node_named(node)? } else { self.running_node(node)? };
                self.recording.tally.fault("crash");
                if let Some(effects_left) = *after {
                    self.nodes[id].crash_amid =
                        Some(PendingCrash { effects_left, disk: *disk, fault: NO_FAULT });
                } else {
                    self.crash_by(NO_FAULT, id, *disk);
                }
            }
            Action::Restart { node } => {
                let id = self.node_named(node)?;
                let state = &self.nodes[id];
                let is_omitted = self.script.omitted.contains(&Item::Node(id));
                if state.status != NodeStatus::Down || state.disk.damaged || is_omitted {
                    return Err(format!("{node} is not down, or cannot start"));
                }
                self.start(id, Kind::Restart);
            }
            Action::Sync { node } => {
                let id = self.running_node(node)?;
                if self.nodes[id].syncing.is_none() {
                    return Err(format!("{node} has no sync in progress"));
                }
                self.synced(id);
            }
        }
        Ok(false)
    }

    pub(super) fn playback(&mut self) -> &mut Playback {
        self.script.playback.as_mut().expect("a script is being played")
    }

    fn node_named(&self, name: &Name) -> Result<NodeId, String> {
        self.nodes.find(name).ok_or_else(|| format!("the cluster has no node `{name}`"))
    }

    fn running_node(&self, name: &Name) -> Result<NodeId, String> {
        let id = self.node_named(name)?;
        match self.nodes[id].status {
            NodeStatus::Up => Ok(id),
            _ => Err(format!("{name} is down")),
        }
    }

    fn execute_timer(&mut self, node: &Name, timer: &str) -> Result<(), String> {
        let id = self.running_node(node)?;
        let mut names = Vec::new();
        for (index, alarm) in self.nodes[id].alarms.iter().enumerate() {
            let name = format!("{:?}", alarm.timer);
            if name == timer {
                self.fire_timer(id, index);
                return Ok(());
            }
            names.push(name);
        }
        let names = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
        Err(format!("{node} has no such timer; its timers: {names}"))
    }

    fn execute_send(&mut self, from: &Name, to: &Name, json: &str) -> Result<(), String> {
        let playback = self.script.playback.as_ref().expect("a script is being played");
        if let Some(read) = self.script.parse_message {
            let message = read(json)
                .map_err(|error| format!("`{json}` is not a valid message of this protocol: {error}"))?;
            let from = self.node_named(from)?;
            let to = self.node_named(to)?;
            self.transmit(from, to, message);
            return Ok(());
        }
        // Without a JSON parser for messages, the script cannot send this one. The step succeeds only if the
        // test has already injected it.
        if playback.sent.contains(&playback.next) {
            Ok(())
        } else {
            Err("the test has not sent this message".to_owned())
        }
    }

    /// Marks the unused `send` step for a message that the test injects as used. Returns `false` if the script has
    /// no such step, in which case the caller discards the message.
    #[cold]
    pub(super) fn claim_send_step(&mut self, from: NodeId, to: NodeId, message: &P::Message) -> bool {
        let Ok(message) = serde_json::to_string(message) else { return false };
        let sender = self.name_of(from);
        let receiver = self.name_of(to);
        self.playback().claim_send_step(&sender, &receiver, &message)
    }

    /// Executes a step about a message. Returns whether it was a delivery that left the receiver's state unchanged,
    /// or why it could not be executed.
    fn execute_message(&mut self, verb: Verb, from: &Name, to: &Name, words: &str) -> Result<bool, String> {
        let sender = self.node_named(from)?;
        let receiver = self.node_named(to)?;
        let playback = self.script.playback.as_ref().expect("a script is being played");
        let Some(index) = playback.find(self.nodes.names(), verb, (sender, receiver), words)? else {
            // The step is an assertion, and it holds.
            return Ok(false);
        };
        if matches!(verb, Verb::Deliver | Verb::Repeat)
            && matches!(self.nodes[receiver].status, NodeStatus::Down | NodeStatus::Paused)
            && !self.kernel_receives(sender, receiver)
        {
            return Err(format!("{to} is down"));
        }
        if self.are_partitioned(sender, receiver) {
            return Err(format!("a partition separates {from} from {to}"));
        }
        let playback = self.script.playback.as_ref().expect("a script is being played");
        let is_being_shrunk = playback.script.lenient;
        if is_being_shrunk && self.checks.assumes_reliable_fifo {
            let oldest =
                playback.in_flight().position(|(sent, _)| (sent.from, sent.to) == (sender, receiver));
            if verb != Verb::Deliver || oldest != Some(index) {
                return Err(format!("the link from {from} to {to} is reliable and FIFO"));
            }
        }

        let StoredMessage { id, message: stored_index, .. } = self.playback().take(verb, index);
        let message = self.network.stored[stored_index].clone().expect("a script keeps its messages");
        if verb == Verb::Lose {
            self.recording.tally.fault("drop");
            self.lose(sender, receiver, id, &message, sender, "lost by the network");
            return Ok(false);
        }
        if matches!(verb, Verb::Repeat | Verb::Duplicate) {
            self.recording.tally.fault("duplicate");
        }
        if verb == Verb::Duplicate {
            self.record(Kind::Duplicate, Some(sender), Detail::message(receiver, id, message.name()));
            return Ok(false);
        }

        let finds_idle = self.playback().script.finds_idle_deliveries;
        let old_state_hash = if finds_idle { self.process(receiver).map(hash_of) } else { None };
        self.deliver(sender, receiver, id, false, message);
        let is_idle = old_state_hash.is_some() && old_state_hash == self.process(receiver).map(hash_of);
        Ok(is_idle)
    }

    /// Stores a sent message until a step of the script delivers or drops it. In a stepped run, it goes to the
    /// outbox instead. A message that crosses a partition is dropped at once.
    #[cold]
    pub(super) fn hold_for_script(&mut self, from: NodeId, to: NodeId, id: u64, message: P::Message) {
        if let Some(outbox) = &mut self.script.outbox {
            outbox.push(StoredMessage { from, to, id, message });
            return;
        }
        if self.are_partitioned(from, to) {
            self.lose(from, to, id, &message, from, PARTITION);
            return;
        }
        let words = words_of(&message);
        // Shrinking generates its steps, which never have labels.
        let labeled = if self.playback().script.lenient {
            None
        } else {
            labeled_words_of(&message, self.nodes.names())
        };
        let sent = ScriptedMessage { kept: self.store_message(from, to, id, message), words, labeled };
        self.playback().in_flight.push(sent);
    }

    pub(super) fn name_of(&self, node: NodeId) -> Name {
        self.nodes[node].name.clone()
    }
}
