//! The part of a node that depends on a lab's types: its engine, its gateway and its notification callback.
//!
//! The enclosing [`node`](super::node) handles only envelopes and writes, so it is compiled once for the
//! commands that all labs share. [`run`](super::node::run) uses the concrete type instead, so that its future
//! can be `Send`.

use super::child::warn_of_volatile_state;
use super::control::LeaderChange;
use super::engine::{Action, Engine};
use super::narration::Narrator;
use super::node::{Notification, Options};
use super::outbox::Dropped;
use crate::local::clients::gateway::Gateway;
use crate::local::console;
use crate::local::wire::frame::Envelope;
use crate::local::wire::transport::Identity;
use simnet_core::monitor::Violation;
use simnet_core::storage::{BackgroundCheckpoint, Contents, Write};
use simnet_core::trace::{Event, Name};
use simnet_core::{Message, NodeId, Observe, Tally};
use std::task::{Context, Poll};

/// A type-erased node. Undocumented methods forward to the [`Engine`] methods of the same name.
pub(super) trait NodeCore {
    /// Returns whether the process can start with a damaged log and recover the lost entries from its peers
    /// ([`Process::REPAIRS_LOG`](simnet_core::Process::REPAIRS_LOG)).
    fn repairs_log(&self) -> bool;
    /// Builds the engine after the storage has been read.
    fn open(&mut self, identity: Identity, options: &Options, contents: Contents);
    /// Waits for at least one gateway request, and buffers all that are queued.
    fn poll_requests(&mut self, context: &mut Context<'_>) -> Poll<()>;
    /// Buffers all remaining requests of a closed gateway.
    fn poll_last_requests(&mut self, context: &mut Context<'_>) -> Poll<()>;
    /// Buffers up to `limit` queued gateway requests without waiting. Returns whether any are buffered.
    fn take_requests(&mut self, limit: usize) -> bool;
    /// Delivers the buffered requests to the process.
    fn serve(&mut self, now_us: u64) -> Result<(), Violation>;
    /// Passes the messages for external programs to the gateway. Returns whether there were any.
    fn answer(&mut self) -> bool;
    /// Passes the process's outputs, and the senders of watched messages in `watched_senders`, to the
    /// notification callback. Appends outgoing messages to `envelopes`, and returns the writes to commit, if
    /// any.
    fn act(
        &mut self,
        watched_senders: &[Name],
        envelopes: &mut Vec<(NodeId, Envelope)>,
    ) -> Option<Vec<Write>>;
    /// Reports that the node has halted.
    fn notify_halted(&mut self);
    /// Returns the name of the message in an envelope of this node.
    fn message_name(&self, envelope: &Envelope) -> &'static str;
    /// Prints the rest of the narration, and returns its last sentence, in which `reason` is a phrase such as "was
    /// stopped". Returns `None` if the node has no narration.
    fn conclude(&mut self, reason: &str) -> Option<String>;
    /// Returns whether the process [waits for](Observe::waits_for) something.
    fn is_waiting(&mut self) -> bool;
    /// Starts the process, and returns its [current members](Observe::current_members).
    fn start(&mut self, written: u64, now_us: u64) -> Result<Option<Vec<NodeId>>, Violation>;
    fn receive(&mut self, envelope: &Envelope, now_us: u64) -> Result<Result<(), String>, Violation>;
    fn wake(&mut self, now_us: u64) -> Result<(), Violation>;
    fn wakes_at(&mut self) -> Option<u64>;
    fn synced(&mut self, now_us: u64);
    fn record_drop(&mut self, dropped: Dropped, now_us: u64);
    fn has_logged(&mut self) -> bool;
    fn take_unsynced(&mut self) -> Vec<Write>;
    fn take_background_checkpoint(&mut self) -> Option<BackgroundCheckpoint>;
    fn take_events(&mut self) -> Vec<Event>;
    fn tally(&mut self) -> &Tally;
}

/// The [`NodeCore`] implementation for process `P`, with the notification callback `T`.
pub(super) struct TypedCore<P: Observe, T> {
    /// The process, until `open` moves it into the engine.
    process: Option<P>,
    engine: Option<Engine<P>>,
    gateway: Option<Gateway<P::Message>>,
    requests: Vec<P::Message>,
    notify: T,
    leader_watch: Option<LeaderWatch<P>>,
    /// Whether `open` creates the `narrator`.
    is_narrated: bool,
    narrator: Option<Narrator>,
    /// The name with which to warn, at the first sync, that the node has no data directory.
    volatile_node: Option<Name>,
}

/// Reports when a process begins or ends a term as leader.
pub(super) struct LeaderWatch<P> {
    term_of: fn(&P) -> Option<String>,
    report: fn(LeaderChange),
    /// The term of the last report.
    term: Option<String>,
}

impl<P> LeaderWatch<P> {
    /// `term_of` returns the term of a process that is a leader.
    pub fn new(term_of: fn(&P) -> Option<String>, report: fn(LeaderChange)) -> Self {
        LeaderWatch { term_of, report, term: None }
    }

    fn check(&mut self, process: &P) {
        let term = (self.term_of)(process);
        if term != self.term {
            (self.report)(LeaderChange { is_leader: term.is_some() });
            self.term = term;
        }
    }
}

impl<P: Observe, T: FnMut(Notification<'_, P::Output>)> TypedCore<P, T> {
    pub fn new(process: P, gateway: Option<Gateway<P::Message>>, notify: T) -> Self {
        TypedCore {
            process: Some(process),
            engine: None,
            gateway,
            requests: Vec::new(),
            notify,
            leader_watch: None,
            is_narrated: false,
            narrator: None,
            volatile_node: None,
        }
    }

    pub fn with_leader_watch(self, watch: LeaderWatch<P>) -> Self {
        TypedCore { leader_watch: Some(watch), ..self }
    }

    pub fn with_narration(self) -> Self {
        TypedCore { is_narrated: true, ..self }
    }

    pub fn with_warning_at_first_sync(self, node: Name) -> Self {
        TypedCore { volatile_node: Some(node), ..self }
    }

    /// Lets the engine handle an event, and narrates it, even if the handler has failed.
    fn step<R>(&mut self, now_us: u64, handle: impl FnOnce(&mut Engine<P>) -> R) -> R {
        let result = handle(self.engine());
        if let (Some(narrator), Some(engine)) = (&mut self.narrator, &mut self.engine) {
            narrator.record(engine.take_exchanges(), now_us);
            if narrator.next_tick_us().is_some_and(|tick_us| tick_us <= now_us) {
                narrator.tick(engine.waits_for(), now_us);
            }
            print_lines(narrator);
        }
        result
    }

    fn engine(&mut self) -> &mut Engine<P> {
        self.engine.as_mut().expect("a node opens its engine first")
    }
}

fn print_lines(narrator: &mut Narrator) {
    for line in narrator.take_lines() {
        console::narrate(line);
    }
}

impl<P: Observe, T: FnMut(Notification<'_, P::Output>)> NodeCore for TypedCore<P, T> {
    fn repairs_log(&self) -> bool {
        P::REPAIRS_LOG
    }

    fn open(&mut self, identity: Identity, options: &Options, contents: Contents) {
        let process = self.process.take().expect("a node opens its engine once");
        let engine = Engine::new(process, identity, options.names.clone(), options.seed, contents);
        let mut engine = engine.with_longest_message(options.transport.longest_message());
        if options.traces.is_some() {
            engine = engine.recording_views();
        } else if options.halt_after.is_none() && options.watched_message.is_none() {
            // Without a trace, events are needed only to detect the messages that `halt_after` and `watched_message`
            // name. Neither option is set, so skip recording.
            engine = engine.without_events();
        }
        if let Some(gateway) = &self.gateway {
            engine = engine.with_gateway(gateway.node());
        }
        if self.is_narrated {
            engine = engine.with_exchanges();
            self.narrator = Some(Narrator::new(options.me, options.names.clone(), identity.life));
        }
        self.engine = Some(engine);
    }

    fn poll_requests(&mut self, context: &mut Context<'_>) -> Poll<()> {
        let Some(gateway) = &mut self.gateway else { return Poll::Pending };
        gateway.poll_requests(context, &mut self.requests)
    }

    fn poll_last_requests(&mut self, context: &mut Context<'_>) -> Poll<()> {
        let Some(gateway) = &mut self.gateway else { return Poll::Ready(()) };
        gateway.poll_last_requests(context, &mut self.requests)
    }

    fn take_requests(&mut self, limit: usize) -> bool {
        while self.requests.len() < limit
            && let Some(request) = self.gateway.as_mut().and_then(Gateway::try_recv)
        {
            self.requests.push(request);
        }
        !self.requests.is_empty()
    }

    fn serve(&mut self, now_us: u64) -> Result<(), Violation> {
        for request in std::mem::take(&mut self.requests) {
            self.engine().request(request, now_us)?;
        }
        Ok(())
    }

    fn answer(&mut self) -> bool {
        let foreign = self.engine().take_foreign();
        let Some(gateway) = &mut self.gateway else { return false };
        let has_answers = !foreign.is_empty();
        for message in foreign {
            gateway.answer(message);
        }
        has_answers
    }

    fn act(
        &mut self,
        watched_senders: &[Name],
        envelopes: &mut Vec<(NodeId, Envelope)>,
    ) -> Option<Vec<Write>> {
        for from in watched_senders {
            (self.notify)(Notification::Heard(from));
        }
        if let (Some(watch), Some(engine)) = (&mut self.leader_watch, &self.engine) {
            watch.check(engine.process());
        }
        let mut commit = None;
        for action in self.engine().take_actions() {
            match action {
                Action::Send { to, letter: envelope } => envelopes.push((to, envelope)),
                Action::Output(output) => {
                    if let Some(narrator) = &mut self.narrator {
                        narrator.report_repetitions();
                        narrator.show_output(&|names| P::output_label(&output, names));
                        print_lines(narrator);
                    }
                    (self.notify)(Notification::Output(&output));
                }
                Action::Commit(writes) => commit = Some(writes),
            }
        }
        if commit.is_some()
            && let Some(node) = self.volatile_node.take()
        {
            warn_of_volatile_state(&node);
        }
        commit
    }

    fn notify_halted(&mut self) {
        (self.notify)(Notification::Halted);
    }

    fn is_waiting(&mut self) -> bool {
        self.engine().waits_for().is_some()
    }

    fn start(&mut self, written: u64, now_us: u64) -> Result<Option<Vec<NodeId>>, Violation> {
        self.step(now_us, |engine| engine.start(written, now_us))?;
        Ok(self.engine().process().current_members())
    }

    fn receive(&mut self, envelope: &Envelope, now_us: u64) -> Result<Result<(), String>, Violation> {
        self.step(now_us, |engine| engine.receive(envelope, now_us))
    }

    fn wake(&mut self, now_us: u64) -> Result<(), Violation> {
        self.step(now_us, |engine| engine.wake(now_us))
    }

    fn wakes_at(&mut self) -> Option<u64> {
        let tick_us = self.narrator.as_ref().and_then(Narrator::next_tick_us);
        [self.engine().wakes_at(), tick_us].into_iter().flatten().min()
    }

    fn conclude(&mut self, reason: &str) -> Option<String> {
        let mut narrator = self.narrator.take()?;
        let sentence = narrator.conclude(reason, self.engine().waits_for());
        print_lines(&mut narrator);
        Some(sentence)
    }

    fn synced(&mut self, now_us: u64) {
        self.step(now_us, |engine| engine.synced(now_us));
    }

    fn message_name(&self, envelope: &Envelope) -> &'static str {
        // The receiver reports a message that cannot be decoded.
        postcard::from_bytes::<P::Message>(&envelope.message).map_or("", |message| message.name())
    }

    fn record_drop(&mut self, dropped: Dropped, now_us: u64) {
        self.engine().record_drop(dropped, now_us);
    }

    fn has_logged(&mut self) -> bool {
        self.engine().has_logged()
    }

    fn take_unsynced(&mut self) -> Vec<Write> {
        self.engine().take_unsynced()
    }

    fn take_background_checkpoint(&mut self) -> Option<BackgroundCheckpoint> {
        self.engine().take_background_checkpoint()
    }

    fn take_events(&mut self) -> Vec<Event> {
        self.engine().take_events()
    }

    fn tally(&mut self) -> &Tally {
        self.engine().tally()
    }
}
