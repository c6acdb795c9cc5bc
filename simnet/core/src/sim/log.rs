//! Logs a seeded run as a list of steps, so that a script can reproduce the run.

use super::scenario::{Action, Step, Verb};
use super::script::words_of;
use super::{Sim, hash_of};
use crate::node::NodeId;
use crate::node::process::Process;
use crate::node::storage::DiskOutcome;
use std::collections::{BTreeMap, BTreeSet};

/// The steps of a run so far.
#[derive(Debug, Default)]
pub(crate) struct Log {
    pub steps: Vec<Step>,
    /// The IDs of the messages delivered so far. Delivering one of them again is logged as `repeat`.
    arrived: BTreeSet<u64>,
    /// The sent messages, by sender, receiver and text.
    sent: BTreeMap<(NodeId, NodeId, String), SameText>,
    /// The number of effects that the finished handlers of each node have applied since the latest step began. One step
    /// runs several handlers if a node sends messages to itself.
    effects: BTreeMap<NodeId, u32>,
}

/// The messages of one link that have the same text.
#[derive(Debug)]
struct SameText {
    /// Their IDs, oldest first.
    ids: Vec<u64>,
    first_hash: u64,
    /// Whether they differ in something that the text omits, such as the sequence number of a TCP segment.
    differ: bool,
}

impl Log {
    /// Returns the pattern that selects exactly the message `id`, whose text is `words`.
    fn pattern(&self, from: NodeId, to: NodeId, id: u64, words: String) -> String {
        let Some(SameText { ids, differ: true, .. }) = self.sent.get(&(from, to, words.clone())) else {
            return words;
        };
        // `deliver` selects among the messages in flight, and `repeat` among those that have arrived.
        let has_arrived = self.arrived.contains(&id);
        let not_older = ids.iter().rev().take_while(|other| **other >= id);
        let rank = not_older.filter(|other| self.arrived.contains(other) == has_arrived).count();
        format!("@{rank} {words}")
    }

    #[cold]
    pub fn count_effects(&mut self, node: NodeId, applied: u32) {
        *self.effects.entry(node).or_default() += applied;
    }
}

impl<P: Process> Sim<P> {
    /// Turns on logging of the run's steps.
    pub(crate) fn logging(mut self) -> Self {
        self.script.log = Some(Box::default());
        self.recording.has_observers = true;
        self
    }

    /// Appends a step to the log, if logging is on.
    #[cold]
    pub(super) fn log(&mut self, action: Action) {
        if let Some(log) = &mut self.script.log {
            log.steps.push(Step { at_us: self.now.0, action, line: 0 });
            log.effects.clear();
        }
    }

    /// Remembers a sent message, so that its delivery can be distinguished from those of similar messages.
    pub(super) fn log_transmission(&mut self, from: NodeId, to: NodeId, id: u64, message: &P::Message) {
        let Some(log) = &mut self.script.log else { return };
        let hash = hash_of(message);
        let first = SameText { ids: Vec::new(), first_hash: hash, differ: false };
        let same = log.sent.entry((from, to, words_of(message))).or_insert(first);
        same.ids.push(id);
        same.differ |= hash != same.first_hash;
    }

    #[cold]
    pub(super) fn log_delivery(&mut self, from: NodeId, to: NodeId, id: u64, message: &P::Message) {
        if from == to {
            return;
        }
        let Some(log) = &mut self.script.log else { return };
        let words = log.pattern(from, to, id, words_of(message));
        let is_first = log.arrived.insert(id);
        let verb = if is_first { Verb::Deliver } else { Verb::Repeat };
        self.log(Action::Message { verb, from: self.name_of(from), to: self.name_of(to), words });
    }

    #[cold]
    pub(super) fn log_timer(&mut self, node: NodeId, timer: &P::Timer) {
        self.log(Action::Alarm { node: self.name_of(node), timer: format!("{timer:?}") });
    }

    #[cold]
    pub(super) fn log_send(&mut self, from: NodeId, to: NodeId, message: &P::Message) {
        if let Ok(json) = serde_json::to_string(message) {
            self.log(Action::Send { from: self.name_of(from), to: self.name_of(to), json });
        }
    }

    #[cold]
    pub(super) fn log_sync(&mut self, node: NodeId) {
        self.log(Action::Sync { node: self.name_of(node) });
    }

    /// Logs a crash. A crash in the middle of a handler is logged before the step that runs the handler,
    /// because a replay must know about the crash before the handler starts.
    #[cold]
    pub(super) fn log_crash(&mut self, id: NodeId, disk: DiskOutcome) {
        let node = self.name_of(id);
        if self.handler.node != Some(id) {
            self.log(Action::Crash { node, after: None, disk });
            return;
        }

        let Some(log) = &mut self.script.log else { return };
        let after = log.effects.remove(&id).unwrap_or(0) + self.handler.applied;
        let at_us = log.steps.last().map_or(0, |step| step.at_us);
        let crash = Step { at_us, action: Action::Crash { node, after: Some(after), disk }, line: 0 };
        log.steps.insert(log.steps.len().saturating_sub(1), crash);
    }

    /// Logs that the clock of `id` is corrected, unless it is correct already.
    pub(super) fn log_correct_clock(&mut self, id: NodeId) {
        if self.nodes[id].clock.skewed_by.is_some() {
            self.log(Action::Clock { node: self.name_of(id), ahead_us: 0, drift_ppm: 0 });
        }
    }

    /// Logs that the disk of `id` is freed, if it is full.
    pub(super) fn log_free_disk(&mut self, id: NodeId) {
        if self.nodes[id].disk.full {
            self.log(Action::Disk { node: self.name_of(id), is_full: false });
        }
    }
}
