//! Applies the effects that a handler requests: sends, timers, writes, syncs and outputs.

use super::node::{Alarm, Deferred, Held, PendingCrash};
use super::queue::Slot;
use super::scenario::Syncs;
use super::{Event, Item, NodeStatus, REPLAY_BUFFER_LEN, Sim, event_word};
use crate::explain::record::{Detail, Emitted};
use crate::explain::trace::Kind;
use crate::judge::calls::TimedOutput;
use crate::judge::monitor::{MonitorEvent, Violation};
use crate::network::hub::Envelope;
use crate::network::{LinkEnd, StoredMessage, Verdict, apply_link_faults};
use crate::node::NodeId;
use crate::node::context::Effect;
use crate::node::kernel::Recorded;
use crate::node::process::{FITS, Message, Process, encoded_len, too_long};
use crate::node::random::RandomSource;
use crate::node::storage::{DiskOutcome, SyncPoint};
use crate::node::time::Time;
use std::hash::Hash;

/// The queue is not purged until it contains more than this many canceled timer events.
const MAX_TOMBSTONES: usize = 10_000;

impl<P: Process> Sim<P> {
    /// Applies, in order, the effects that the handler of node `id` has requested.
    #[inline]
    pub(super) fn apply_effects(&mut self, id: NodeId) {
        if self.handler.effects.is_empty() {
            return;
        }
        // Reversing and popping is cheaper than moving the buffer out of `self` to drain it.
        self.handler.effects.reverse();
        self.handler.applied = 0;
        while !self.handler.effects.is_empty() {
            let may_continue = self.checks.violation.is_none() && self.count_down_to_crash(id);
            if !may_continue {
                self.handler.effects.clear();
                break;
            }
            let Some(effect) = self.handler.effects.pop() else { break };
            match effect {
                Effect::Send { to, message } => self.send(id, to, message),
                Effect::SetTimer { timer, after_us } => self.set_timer(id, timer, after_us),
                Effect::CancelTimer(timer) => self.cancel_timer(id, &timer),
                Effect::Write(write) => self.write(id, *write),
                Effect::Sync => self.sync(id),
                Effect::Output(output) => self.output(id, output),
                Effect::Note(note) => {
                    self.record(Kind::Note, Some(id), Detail { why: Some(note.into()), ..Detail::default() });
                }
            }
            self.handler.applied += 1;
        }
        if let Some(log) = &mut self.script.log {
            log.count_effects(id, self.handler.applied);
        }
    }

    /// Counts the node's next effect toward its pending mid-handler crash (`Fault::CrashAmid`), and crashes
    /// the node if the countdown has already reached zero. Returns whether the node is still up.
    #[inline]
    fn count_down_to_crash(&mut self, id: NodeId) -> bool {
        let node = &mut self.nodes[id];
        let Some(crash) = &mut node.crash_amid else { return node.process.is_some() };
        if crash.effects_left > 0 {
            crash.effects_left -= 1;
            return node.process.is_some();
        }

        let PendingCrash { disk, fault, .. } = *crash;
        node.crash_amid = None;
        let has_crashed = self.crash_by(fault, id, disk);
        if has_crashed {
            self.fired(fault);
        }
        false
    }

    #[inline]
    fn send(&mut self, from: NodeId, to: NodeId, message: P::Message) {
        let node = &mut self.nodes[from];
        if node.syncing.is_some() && message.waits_for_sync() {
            node.held.push_back(Held::Send { to, message });
        } else {
            self.transmit(from, to, message);
        }
    }

    /// Hands a message to the network.
    ///
    /// # Panics
    /// Panics if the cluster has no node `to`.
    #[inline]
    pub(super) fn transmit(&mut self, from: NodeId, to: NodeId, message: P::Message) {
        assert!(
            to.index() < self.nodes.all.len(),
            "sent {message:?} to {to}, but the cluster has {} nodes",
            self.nodes.all.len()
        );
        let id = self.network.next_message_id;
        self.network.next_message_id += 1;
        if self.recording.hash_enabled {
            self.recording.hash.word(event_word(Kind::Send, from, to));
            message.hash(&mut self.recording.hash);
        }

        // Computing the encoded length doubles the cost of a send, so `bytes` is 0 unless the statistics or
        // the size limit below need it. A message that owns no heap memory is no larger than its type.
        let may_be_long = std::mem::needs_drop::<P::Message>();
        let bytes = if self.recording.counts_bytes || may_be_long { encoded_len(&message) } else { 0 };
        let counted_bytes = if self.recording.counts_bytes { bytes } else { 0 };
        self.recording.tally.sent(from, to, message.name(), counted_bytes);

        let omitted = !self.script.omitted.is_empty() && self.involves_omitted_node(from, to);
        if self.recording.has_observers {
            self.observe_send(from, to, id, &message, bytes, omitted);
        }
        if omitted {
            return;
        }
        if may_be_long && bytes > self.limits.max_message_bytes as u64 && self.uses_transport(from, to) {
            let (expected, got) = too_long(message.name(), bytes as usize, self.limits.max_message_bytes);
            self.stop_with(Violation::new(FITS, expected, got));
            return;
        }

        if from == to {
            self.queue.push(self.now.0, Event::Deliver { from, to, id, waited: false, message });
        } else if self.script.playback.is_some() {
            self.hold_for_script(from, to, id, message);
        } else {
            self.route(from, to, id, message);
        }
    }

    /// Passes a message through the active network faults and the hub (the network model), and schedules the
    /// delivery of each copy that remains.
    #[inline]
    fn route(&mut self, from: NodeId, to: NodeId, id: u64, message: P::Message) {
        let mut later_us = 0;
        if !self.faults.rules.is_empty() {
            match self.apply_network_faults(LinkEnd::Sender, from, to, &message) {
                Verdict::Passes { later_us: us } => later_us = us,
                Verdict::Lost { rule } => {
                    self.drop_by_fault(rule, from, to, id, message, from);
                    return;
                }
            }
        }

        // Add the delay of slow and bandwidth-limited links before the hub (the network model) sees the
        // message, so that a FIFO hub preserves the order even when such a fault ends.
        let at = Time(self.now.0.saturating_add(later_us));
        let envelope = Envelope { from, to, at, id, message: &message };
        self.network.copies.clear();
        self.network.hub.route(&envelope, &mut self.network.random, &mut self.network.copies);

        if let Some(delay_us) = self.network.copies.single_delay_us() {
            self.recording.tally.enqueued(from, to);
            let at_us = at.0.saturating_add(delay_us);
            self.queue.push(at_us, Event::Deliver { from, to, id, waited: false, message });
        } else {
            self.transmit_copies(from, to, id, message, at);
        }
    }

    /// Returns whether a message between these nodes uses the transport, and is therefore subject to its size
    /// limit. Messages from a node to itself, and to or from an outsider (a node played by the test), are
    /// not.
    #[cold]
    fn uses_transport(&self, from: NodeId, to: NodeId) -> bool {
        from != to && self.nodes[from].make.is_some() && self.nodes[to].make.is_some()
    }

    /// Returns whether the sender or the receiver was left out of this run while shrinking (minimizing) a
    /// failure.
    #[cold]
    fn involves_omitted_node(&self, from: NodeId, to: NodeId) -> bool {
        let omitted = &self.script.omitted;
        omitted.contains(&Item::Node(from)) || omitted.contains(&Item::Node(to))
    }

    /// Handles a message that the hub (the network model) has dropped, held back or duplicated.
    #[cold]
    fn transmit_copies(&mut self, from: NodeId, to: NodeId, id: u64, message: P::Message, at: Time) {
        let delays_us = std::mem::take(self.network.copies.delays_us());
        if let Some(side_effects) = self.network.copies.take_side_effects() {
            if let Some(counter) = side_effects.fault
                && !delays_us.is_empty()
            {
                self.recording.tally.fault(counter);
            }
            for (expedited, at_us) in side_effects.expedited {
                self.reschedule_delivery(expedited, at_us);
            }
        }

        if self.network.copies.is_held() {
            self.recording.tally.fault("hold");
            self.recording.tally.enqueued(from, to);
            self.network.held.push(StoredMessage { from, to, id, message: message.clone() });
        } else if delays_us.is_empty() {
            let reason = self.network.copies.loss_reason();
            self.recording.tally.fault(reason.unwrap_or("drop"));
            self.lose(from, to, id, &message, from, reason.unwrap_or("lost by the network"));
        }

        for (copy, delay_us) in delays_us.into_iter().enumerate() {
            // If a copy is held, that one counts as the original.
            let is_duplicate = copy > 0 || self.network.copies.is_held();
            if is_duplicate {
                self.recording.tally.fault("duplicate");
                self.record(Kind::Duplicate, Some(from), Detail::message(to, id, message.name()));
            }
            self.recording.tally.enqueued(from, to);
            let at_us = at.0.saturating_add(delay_us);
            self.queue.push(at_us, Event::Deliver { from, to, id, waited: false, message: message.clone() });
        }
    }

    /// Moves the delivery of the message `message_id` to `at_us`, if the message is still in flight.
    fn reschedule_delivery(&mut self, message_id: u64, at_us: u64) {
        let is_its_delivery =
            |event: &Event<P>| matches!(event, Event::Deliver { id, .. } if *id == message_id);
        if let Some(event) = self.queue.take(is_its_delivery, Event::Tombstone) {
            // Every tombstone in the queue is counted as a canceled timer.
            self.timers.canceled += 1;
            self.queue.push(at_us, event);
        }
    }

    /// Reports a send to the trace recorder, to the buffer of recent messages that a `Replay` fault
    /// redelivers, and to the invariant monitors.
    #[cold]
    fn observe_send(
        &mut self,
        from: NodeId,
        to: NodeId,
        id: u64,
        message: &P::Message,
        bytes: u64,
        omitted: bool,
    ) {
        // Do not record the messages of nodes that were left out while shrinking a failure, so that they do
        // not clutter its diagram.
        if self.recording.recorder.is_some() && !omitted {
            self.record(Kind::Send, Some(from), Detail::message(to, id, message.name()));
            if let Some(recorder) = &mut self.recording.recorder {
                recorder.attach(Box::new(Emitted::<P>::Message(message.clone())), bytes);
            }
            self.annotate(Recorded::Send { from, to, message });
        }
        self.log_transmission(from, to, id, message);

        if let Some(recent) = &mut self.network.replay_buffer
            && from != to
            && !omitted
        {
            if recent.len() == REPLAY_BUFFER_LEN {
                recent.pop_front();
            }
            recent.push_back(StoredMessage { from, to, id, message: message.clone() });
        }
        self.notify_monitors(MonitorEvent::Sent { from, to, message });
    }

    /// Applies the active network faults to a message, at the sender's or the receiver's end of the link.
    pub(super) fn apply_network_faults(
        &mut self,
        end: LinkEnd,
        from: NodeId,
        to: NodeId,
        message: &P::Message,
    ) -> Verdict {
        let faults = &mut self.faults.all;
        let tally = &mut self.recording.tally;
        apply_link_faults(
            &mut self.faults.rules,
            end,
            (from, to, message.name()),
            self.now.0,
            &|| encoded_len(message),
            &mut self.faults.random,
            &mut |fault| {
                faults[fault].fired += 1;
                tally.fault(faults[fault].scheduled.fault.kind());
            },
        )
    }

    /// Applies the active network faults to an arriving message, and returns whether one of them dropped it.
    pub(super) fn dropped_at_receiver(
        &mut self,
        from: NodeId,
        to: NodeId,
        id: u64,
        message: &P::Message,
    ) -> bool {
        match self.apply_network_faults(LinkEnd::Receiver, from, to, message) {
            Verdict::Passes { .. } => false,
            Verdict::Lost { rule } => {
                self.drop_by_fault(rule, from, to, id, message.clone(), to);
                true
            }
        }
    }

    /// Drops a message because of an active network fault. If that fault is configured to deliver its dropped
    /// messages when it ends, the message is stored until then.
    fn drop_by_fault(
        &mut self,
        rule: usize,
        from: NodeId,
        to: NodeId,
        id: u64,
        message: P::Message,
        dropped_at: NodeId,
    ) {
        let fault = self.faults.rules[rule].fault;
        let why = self.faults.all[fault].scheduled.fault.kind();
        self.lose(from, to, id, &message, dropped_at, why);
        if self.faults.rules[rule].late != crate::network::fault::Late::Never {
            self.recording.tally.enqueued(from, to);
            let kept = self.store_message(from, to, id, message);
            self.faults.rules[rule].lost.push(kept);
        }
    }

    /// Counts and records a dropped message. `dropped_at` is either the sender or the receiver.
    #[cold]
    pub(super) fn lose(
        &mut self,
        from: NodeId,
        to: NodeId,
        id: u64,
        message: &P::Message,
        dropped_at: NodeId,
        why: &str,
    ) {
        self.recording.tally.dropped += 1;
        if dropped_at == to {
            self.recording.tally.dropped_at_receiver(from, to);
        }
        self.hash_event(Kind::Drop, from, to);
        if self.recording.recorder.is_some() {
            let peer = if dropped_at == from { to } else { from };
            let detail = Detail::message(peer, id, message.name());
            self.record(Kind::Drop, Some(dropped_at), Detail { why: Some(why.to_string()), ..detail });
        }
    }

    fn set_timer(&mut self, id: NodeId, timer: P::Timer, after_us: u64) {
        let token = self.timers.next_token;
        self.timers.next_token += 1;
        let node = &mut self.nodes[id];
        let at = Time(self.now.0.saturating_add(node.clock.true_us(after_us)));

        // In a run that follows a script, only a step fires the timer.
        let mut slot = None;
        if self.script.playback.is_none() {
            slot = Some(self.queue.push(at.0, Event::Alarm { node: id, token }));
        }

        match node.alarms.iter_mut().find(|alarm| alarm.timer == timer) {
            Some(alarm) => {
                let moved = std::mem::replace(alarm, Alarm { timer, token, at, slot });
                self.cancel_timer_event(moved.slot);
            }
            None => node.alarms.push(Alarm { timer, token, at, slot }),
        }

        if let Some(fault) = self.nodes[id].clock.skewed_by {
            self.fired(fault);
        }
    }

    #[inline]
    fn cancel_timer(&mut self, id: NodeId, timer: &P::Timer) {
        let alarms = &mut self.nodes[id].alarms;
        // Search from the end, because a canceled timer is usually the one set most recently.
        if let Some(index) = alarms.iter().rposition(|alarm| alarm.timer == *timer) {
            let alarm = alarms.remove(index);
            self.cancel_timer_event(alarm.slot);
        }
    }

    /// Marks the event of a timer that was reset or canceled as a tombstone.
    ///
    /// The queue is purged when more than half of it consists of tombstones. Otherwise a one-hour timer that
    /// is reset by every message would fill the queue.
    #[inline]
    fn cancel_timer_event(&mut self, slot: Option<Slot>) {
        if let Some(slot) = slot {
            self.queue.replace(slot, Event::Tombstone);
        }
        self.timers.canceled += 1;
        if self.timers.canceled > MAX_TOMBSTONES && self.timers.canceled > self.queue.len() / 2 {
            self.queue.retain(|event| !matches!(event, Event::Tombstone));
            self.timers.canceled = 0;
        }
    }

    fn write(&mut self, id: NodeId, write: crate::node::storage::Write) {
        let node = &mut self.nodes[id];
        if node.disk.full && !self.kernel.as_ref().is_some_and(|kernel| kernel.reports_full_disk()) {
            let fault = node.disk.full_by;
            // The disk is full, but a write cannot return an error to the handler, which has already
            // finished. So the node must crash before it handles another event.
            self.crash_by(fault, id, DiskOutcome::LoseUnsynced);
            self.fired(fault);
            return;
        }
        if self.recording.recorder.is_some() {
            self.record(Kind::Write, Some(id), Detail::write::<P>(&write, self.nodes.names()));
            self.annotate(Recorded::Write);
        }
        self.hash_event(Kind::Write, id, id);
        self.nodes[id].disk.write(write);
    }

    fn sync(&mut self, id: NodeId) {
        let node = &mut self.nodes[id];
        let point = node.disk.sync_point();
        if node.syncing.is_some() {
            node.held.push_back(Held::Sync(point));
        } else {
            self.begin_sync(id, point);
        }
    }

    fn begin_sync(&mut self, id: NodeId, point: SyncPoint) {
        let delay_us = self.storage.sync_delay.sample_us(&mut self.storage.random);
        let node = &mut self.nodes[id];
        node.syncing = Some(point);

        if let Some(playback) = &self.script.playback {
            // A script ignores the delay. With `Syncs::ByHand`, one of its `sync` steps completes the sync.
            if playback.script.syncs == Syncs::AtOnce {
                self.end_sync(id);
            }
        } else if delay_us == 0 {
            self.end_sync(id);
        } else {
            let incarnation = node.incarnation;
            self.queue.push(self.now.0.saturating_add(delay_us), Event::Synced { node: id, incarnation });
        }
    }

    fn end_sync(&mut self, id: NodeId) {
        let node = &mut self.nodes[id];
        if let Some(point) = node.syncing.take() {
            node.disk.synced(point);
            self.hash_event(Kind::Sync, id, id);
            self.record(Kind::Sync, Some(id), Detail::default());
            self.annotate(Recorded::Sync);
        }
    }

    /// Completes the node's current sync, and releases the effects that were waiting for it, up to the next
    /// sync.
    pub(super) fn synced(&mut self, id: NodeId) {
        let node = &mut self.nodes[id];
        if node.status == NodeStatus::Paused {
            node.inbox.push_back(Deferred::Synced);
            return;
        }
        if self.script.log.is_some() {
            self.log_sync(id);
        }
        self.end_sync(id);

        while self.nodes[id].syncing.is_none() && self.checks.violation.is_none() {
            match self.nodes[id].held.pop_front() {
                None => break,
                Some(Held::Send { to, message }) => self.transmit(id, to, message),
                Some(Held::Output(output)) => self.emit_output(id, output),
                Some(Held::Sync(point)) => {
                    let point = self.group_commit(id, point);
                    self.begin_sync(id, point);
                }
            }
        }
    }

    /// Simulates group commit: with a probability of 50%, merges all queued syncs into one. Returns the point
    /// up to which the next sync makes writes durable.
    fn group_commit(&mut self, id: NodeId, point: SyncPoint) -> SyncPoint {
        let held = &mut self.nodes[id].held;
        let last = held.iter().rev().find_map(|held| match held {
            Held::Sync(point) => Some(*point),
            _ => None,
        });
        match last {
            Some(last) if self.storage.random.below(2) == 0 => {
                held.retain(|held| !matches!(held, Held::Sync(_)));
                last
            }
            _ => point,
        }
    }

    fn output(&mut self, id: NodeId, output: P::Output) {
        let node = &mut self.nodes[id];
        if P::OUTPUT_WAITS && node.syncing.is_some() {
            node.held.push_back(Held::Output(output));
        } else {
            self.emit_output(id, output);
        }
    }

    fn emit_output(&mut self, id: NodeId, output: P::Output) {
        self.hash_event(Kind::Output, id, id);
        if let Some(recorder) = &mut self.recording.recorder {
            recorder.event(self.now.0, Kind::Output, Some(id), Detail::default());
            recorder.attach(Box::new(Emitted::<P>::Output(output.clone())), 0);
        }
        self.notify_monitors(MonitorEvent::Output { node: id, output: &output });
        self.outputs.push(TimedOutput { at: self.now, node: id, output });
    }

    /// Releases the held messages for which `which` returns true. They arrive after `delay`, in the order in
    /// which they were sent.
    pub fn release(
        &mut self,
        delay: std::time::Duration,
        mut which: impl FnMut(&Envelope<'_, P::Message>) -> bool,
    ) {
        let at = self.now + delay;
        let released = self.network.held.extract_if(.., |held| which(&held.envelope(self.now)));
        for StoredMessage { from, to, id, message } in released {
            self.queue.push(at.0, Event::Deliver { from, to, id, waited: false, message });
        }
    }

    /// Returns the messages that the hub (the network model) has held back and that the test has not
    /// released.
    pub fn held(&self) -> impl Iterator<Item = Envelope<'_, P::Message>> {
        self.network.held.iter().map(|kept| kept.envelope(self.now))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::node::cluster::Cluster;
    use crate::node::context::Context;
    use std::time::Duration;

    /// Sends messages to itself forever, and resets a one-hour timer on each.
    #[derive(Clone, PartialEq, Eq, Hash)]
    struct TimerResetter;

    impl Message for () {
        fn name(&self) -> &'static str {
            "Again"
        }
    }

    impl Process for TimerResetter {
        type Message = ();
        type Timer = ();
        type Output = ();

        fn start(&mut self, ctx: &mut Context<'_, Self>) {
            ctx.send(ctx.me(), ());
        }

        fn receive(&mut self, _from: NodeId, (): (), ctx: &mut Context<'_, Self>) {
            ctx.set_timer((), Duration::from_hours(1));
            ctx.send(ctx.me(), ());
        }

        fn alarm(&mut self, (): (), ctx: &mut Context<'_, Self>) {
            ctx.output(());
        }
    }

    #[test]
    fn repeatedly_resetting_a_timer_does_not_fill_the_event_queue() {
        let mut cluster = Cluster::new();
        cluster.node("n1", || TimerResetter);
        let mut sim = Sim::new(1, &cluster);
        sim.run_until(Duration::from_secs(1), |sim| sim.recording.tally.delivered == 100_000);
        assert!(sim.queue.len() <= MAX_TOMBSTONES + 3, "{} events are queued", sim.queue.len());
        assert_eq!(sim.nodes.all[0].alarms.len(), 1);
    }
}
