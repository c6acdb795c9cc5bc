//! Runs one process without doing any I/O, and returns the required I/O as data.
//!
//! An [`Engine`] takes an event and the current time, and calls the process's handler. It returns the
//! [`Action`]s to execute in order, and the [trace events](trace::Event) to record before executing them
//! (unless [recording is off](Engine::without_events)). The enclosing [`node`](super::node) does both, with
//! real sockets and files.

use super::narration::{Direction, Exchange};
use super::outbox::Dropped;
use super::timers::TimerQueue;
use crate::local::wire::frame::Envelope;
use crate::local::wire::transport::{Identity, TransportKind};
use serde_json::{Value, json};
use simnet_core::WorldKind;
use simnet_core::context::{Context, Effect, EffectOf, React};
use simnet_core::monitor::Violation;
use simnet_core::process::{FITS, Message, Observe, Process, too_long};
use simnet_core::random::{Purpose, Random};
use simnet_core::record::{Detail, body_of};
use simnet_core::storage::{BackgroundCheckpoint, Contents, Write};
use simnet_core::trace::{self, Event, Kind, Name};
use simnet_core::{Names, NodeId, Tally, Time};
use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// An incarnation's first message ID is its start time in microseconds multiplied by this factor. A node can
/// therefore send this many messages per microsecond without reusing an ID after a restart. The 64-bit IDs
/// last for 570 years.
pub(super) const IDS_PER_MICROSECOND: u64 = 1 << 10;

/// What to do about a message that cannot be decoded.
pub(super) const DECODING_ADVICE: &str = "start all nodes from the same build. If they are, the message's type may use \
    something that postcard cannot decode, such as serde's `tag`, `untagged` or `skip_serializing_if`, or a \
    `serde_json::Value`; see `simnet::Message`";

/// I/O that the engine's caller must perform.
#[derive(Debug)]
pub enum Action<O> {
    /// Send a message to another node.
    Send {
        /// The receiver.
        to: NodeId,
        /// The encoded message and its metadata.
        letter: Envelope,
    },
    /// Make these writes durable; then call [`Engine::synced`].
    Commit(Vec<Write>),
    /// Report an output of the process.
    Output(O),
}

/// A running process, with its timers, storage contents and vector clock.
pub struct Engine<P: Process> {
    identity: Identity,
    names: Vec<Name>,
    process: P,
    contents: Contents,
    random: Random,
    effects: Vec<EffectOf<P>>,
    timers: TimerQueue<P::Timer>,
    /// Undelivered messages from this node to itself, with their IDs.
    loopback: VecDeque<(u64, P::Message)>,
    /// The writes since the last sync began.
    unsynced: Vec<Write>,
    syncing: bool,
    /// Whether this incarnation has written a log entry or a checkpoint.
    has_logged: bool,
    /// Effects that are held back until the sync in progress completes.
    held: VecDeque<EffectOf<P>>,
    clock: Vec<u64>,
    next_id: u64,
    is_recording: bool,
    view: Option<fn(&P) -> Value>,
    last_view: Value,
    tally: Tally,
    /// The maximum size of an encoded message, in bytes.
    longest_message: usize,
    /// The node ID under which external clients appear to the process, if this node has a gateway for them.
    gateway: Option<NodeId>,
    actions: Vec<Action<P::Output>>,
    /// Outgoing messages for external clients, which the gateway has not taken yet.
    foreign: Vec<P::Message>,
    events: Vec<Event>,
    /// The messages that have not been narrated yet, or `None` if the node has no narration.
    exchanges: Option<Vec<Exchange>>,
}

impl<P: Process> Engine<P> {
    /// Creates an engine for `process`, whose storage holds `contents`.
    ///
    /// Random choices depend only on `seed` and the node ID, so that a recorded run can be replayed. Each
    /// incarnation of a node needs another seed, or it draws the same numbers again.
    ///
    /// Message IDs and the node's own vector clock entry are
    /// derived from the incarnation's start time, so they exceed those of all earlier incarnations.
    ///
    /// # Panics
    /// Panics if the number of names differs from the number of nodes.
    pub fn new(process: P, identity: Identity, names: Vec<Name>, seed: u64, contents: Contents) -> Self {
        assert_eq!(names.len(), identity.nodes as usize, "each node has a name");
        simnet_core::panics::install_hook();
        let mut clock = vec![0; names.len()];
        clock[identity.me.index()] = identity.life;
        Engine {
            names,
            process,
            contents,
            random: Random::new(seed, Purpose::Node(identity.me.0)),
            effects: Vec::new(),
            timers: TimerQueue::new(),
            loopback: VecDeque::new(),
            unsynced: Vec::new(),
            syncing: false,
            has_logged: false,
            held: VecDeque::new(),
            clock,
            next_id: identity.life.saturating_mul(IDS_PER_MICROSECOND),
            is_recording: true,
            view: None,
            last_view: Value::Null,
            tally: Tally::new(identity.nodes as usize),
            longest_message: TransportKind::default().longest_message(),
            gateway: None,
            actions: Vec::new(),
            foreign: Vec::new(),
            events: Vec::new(),
            exchanges: None,
            identity,
        }
    }

    /// Attaches a gateway. `node`, which has no process, then sends with [`Engine::request`] and receives
    /// with [`Engine::take_foreign`].
    pub fn with_gateway(mut self, node: NodeId) -> Self {
        self.gateway = Some(node);
        if self.is_recording {
            // Start the gateway node's vector clock entry above any value that it had before a restart.
            self.clock[node.index()] = self.identity.life;
        }
        self
    }

    /// Sets the transport's size limit. Messages that encode to more than `bytes` are dropped with a warning.
    pub fn with_longest_message(mut self, bytes: usize) -> Self {
        self.longest_message = bytes;
        self
    }

    /// Also records the process's state, as [`Observe::recorded_state`] returns it.
    pub fn recording_views(mut self) -> Self
    where
        P: Observe,
    {
        self.view =
            Some(|process| simnet_core::panics::quietly(|| process.recorded_state()).unwrap_or(Value::Null));
        self
    }

    /// Turns recording off, to save time. The node's own entries of the vector clock then stay 0, which is the shortest
    /// value in a message. It still passes on the other entries, because other nodes may be recording.
    pub fn without_events(mut self) -> Self {
        self.is_recording = false;
        self.view = None;
        self.clock.fill(0);
        self
    }

    /// Collects the node's messages for [`Engine::take_exchanges`].
    pub(super) fn with_exchanges(mut self) -> Self {
        self.exchanges = Some(Vec::new());
        self
    }

    /// Starts the process at `now_us` microseconds into the run. `written` is the number of writes that its
    /// storage reflects.
    ///
    /// # Errors
    /// Returns a violation if the handler panics. The node must then stop.
    pub fn start(&mut self, written: u64, now_us: u64) -> Result<(), Violation> {
        let body = if self.is_recording { Some(json!({ "writes": written })) } else { None };
        self.record(now_us, Kind::Start, Detail { body, ..Detail::default() });
        self.handle(now_us, Box::new(|process, ctx| process.start(ctx)))
    }

    /// Returns the name of `node`, or a placeholder if it is out of range.
    pub(super) fn name(&self, node: NodeId) -> &str {
        self.names.get(node.index()).map_or("an unknown node", |name| name)
    }

    /// Delivers a message from another node. The inner result is an error if the message cannot be decoded.
    ///
    /// # Errors
    /// Returns a violation if the handler panics.
    pub fn receive(&mut self, envelope: &Envelope, now_us: u64) -> Result<Result<(), String>, Violation> {
        let length = envelope.message.len();
        let malformed =
            |what| Ok(Err(format!("the {length} bytes received are not a message of this protocol: {what}")));
        let message: P::Message = match simnet_core::encoding::take_from_bytes(&envelope.message) {
            Ok((message, [])) => message,
            Ok((_, rest)) => return malformed(format!("{} trailing bytes", rest.len())),
            Err(error) => return malformed(error.to_string()),
        };
        for (mine, theirs) in self.clock.iter_mut().zip(&envelope.clock) {
            *mine = (*mine).max(*theirs);
        }
        self.deliver(envelope.from, envelope.id, message, now_us).map(Ok)
    }

    /// Delivers a request that an external program sent through the gateway.
    ///
    /// # Errors
    /// Returns a violation if the handler panics.
    ///
    /// # Panics
    /// Panics if there is no [gateway](Engine::with_gateway).
    pub fn request(&mut self, message: P::Message, now_us: u64) -> Result<(), Violation> {
        let from = self.gateway.expect("requests come through a gateway");
        let id = self.record_send(from, self.identity.me, &message, now_us);
        self.deliver(from, id, message, now_us)
    }

    /// Records that `message` is sent, and returns its new ID.
    fn record_send(&mut self, from: NodeId, to: NodeId, message: &P::Message, now_us: u64) -> u64 {
        let id = self.next_id;
        let name = message.name();
        self.next_id += 1;
        let body = if self.is_recording { body_of(message, name) } else { None };
        self.record_of(from, now_us, Kind::Send, Detail { body, ..Detail::message(to, id, name) });
        id
    }

    fn deliver(&mut self, from: NodeId, id: u64, message: P::Message, now_us: u64) -> Result<(), Violation> {
        self.record(now_us, Kind::Deliver, Detail::message(from, id, message.name()));
        self.tally.delivered += 1;
        if let Some(exchanges) = &mut self.exchanges {
            exchanges.push(Exchange::new(Direction::Received, from, &message, &self.names));
        }
        self.handle(now_us, Box::new(move |process, ctx| process.receive(from, message, ctx)))
    }

    /// Returns when to call [`Engine::wake`] next, in microseconds since the run began.
    pub fn wakes_at(&self) -> Option<u64> {
        if self.loopback.is_empty() { self.timers.next_us() } else { Some(0) }
    }

    /// Handles one due event: a message from this node to itself, or else the earliest timer.
    ///
    /// # Errors
    /// Returns a violation if the handler panics.
    pub fn wake(&mut self, now_us: u64) -> Result<(), Violation> {
        if let Some((id, message)) = self.loopback.pop_front() {
            return self.deliver(self.identity.me, id, message, now_us);
        }
        let Some(timer) = self.timers.due(now_us) else { return Ok(()) };
        let name = if self.is_recording { Some(format!("{timer:?}")) } else { None };
        self.record(now_us, Kind::Timer, Detail { name: name.as_deref(), ..Detail::default() });
        self.handle(now_us, Box::new(move |process, ctx| process.alarm(timer, ctx)))
    }

    /// Reports that the sync in progress has completed. This releases the held effects, up to the next sync.
    pub fn synced(&mut self, now_us: u64) {
        self.syncing = false;
        self.record(now_us, Kind::Sync, Detail::default());
        while !self.syncing
            && let Some(effect) = self.held.pop_front()
        {
            if let Effect::Sync = effect {
                // Group commit: this sync also covers the writes of all later held syncs.
                self.held.retain(|held| !matches!(held, Effect::Sync));
            }
            self.perform(effect, now_us);
        }
    }

    /// Takes the unsynced writes, so that a node can save them during a clean shutdown.
    pub fn take_unsynced(&mut self) -> Vec<Write> {
        std::mem::take(&mut self.unsynced)
    }

    /// Takes the latest checkpoint that the process has asked to have written in the background.
    pub(super) fn take_background_checkpoint(&mut self) -> Option<BackgroundCheckpoint> {
        self.contents.take_background_checkpoint()
    }

    /// Takes the messages that the gateway must send to external programs.
    pub fn take_foreign(&mut self) -> Vec<P::Message> {
        std::mem::take(&mut self.foreign)
    }

    /// Takes the pending actions, which must be executed in order.
    pub fn take_actions(&mut self) -> Vec<Action<P::Output>> {
        for action in &mut self.actions {
            if let Action::Commit(writes) = action {
                writes.append(&mut self.unsynced);
            }
        }
        std::mem::take(&mut self.actions)
    }

    /// Takes the trace events, which must be recorded before any action is executed.
    pub fn take_events(&mut self) -> Vec<Event> {
        std::mem::take(&mut self.events)
    }

    /// Takes the messages that the node has sent and received.
    pub(super) fn take_exchanges(&mut self) -> Vec<Exchange> {
        self.exchanges.as_mut().map(std::mem::take).unwrap_or_default()
    }

    /// Describes what the process is waiting for.
    pub(super) fn waits_for(&self) -> Option<String>
    where
        P: Observe,
    {
        self.process.waits_for(&Names::from_list(&self.names))
    }

    /// Returns the counts of messages and bytes so far.
    pub fn tally(&self) -> &Tally {
        &self.tally
    }

    /// Returns the process in its current state.
    pub fn process(&self) -> &P {
        &self.process
    }

    /// Returns whether this incarnation has written a log entry or a checkpoint, synced or not.
    pub(super) fn has_logged(&self) -> bool {
        self.has_logged
    }

    fn handle(&mut self, now_us: u64, react: React<'_, P>) -> Result<(), Violation> {
        let me = self.identity.me;
        let mut ctx = Context::new(me, Time(now_us), &mut self.random, &mut self.contents, &mut self.effects);
        if let Err(panic) = catch_unwind(AssertUnwindSafe(|| react(&mut self.process, &mut ctx))) {
            let violation = simnet_core::panics::violation(self.name(me), &*panic);
            self.record(now_us, Kind::Violation, Detail::violation(&violation));
            return Err(violation);
        }
        self.record_state(now_us);
        let mut effects = std::mem::take(&mut self.effects);
        for effect in effects.drain(..) {
            self.perform(effect, now_us);
        }
        // Reuse the empty vector's allocation for the next handler.
        self.effects = effects;
        Ok(())
    }

    fn perform(&mut self, effect: EffectOf<P>, now_us: u64) {
        match effect {
            Effect::Send { ref message, .. } if self.syncing && message.waits_for_sync() => {
                self.held.push_back(effect);
            }
            Effect::Output(_) | Effect::Sync if self.syncing => self.held.push_back(effect),
            Effect::Send { to, message } => self.transmit(to, message, now_us),
            Effect::Output(output) => self.emit_output(output, now_us),
            Effect::Sync => self.sync(now_us),
            Effect::SetTimer { timer, after_us } => self.timers.set(timer, now_us.saturating_add(after_us)),
            Effect::CancelTimer(timer) => self.timers.cancel(&timer),
            Effect::Write(write) => {
                let detail = if self.is_recording {
                    Detail::write::<P>(&write, &self.names)
                } else {
                    Detail::default()
                };
                self.record(now_us, Kind::Write, detail);
                if matches!(*write, Write::Append { .. } | Write::Checkpoint { .. }) {
                    self.has_logged = true;
                }
                self.unsynced.push(*write);
            }
            Effect::Note(note) => {
                self.record(now_us, Kind::Note, Detail { why: Some(note.into()), ..Detail::default() });
            }
        }
    }

    fn sync(&mut self, now_us: u64) {
        if self.unsynced.is_empty() {
            self.record(now_us, Kind::Sync, Detail::default());
            return;
        }
        self.syncing = true;
        // The commit is empty for now. `take_actions` fills in the writes, so that any made before the commit
        // starts share this sync.
        self.actions.push(Action::Commit(Vec::new()));
    }

    /// Records a send, and queues the message for the gateway, this node or the transport. Drops a message that
    /// is too long for the transport.
    ///
    /// # Panics
    /// Panics if node `to` does not exist.
    fn transmit(&mut self, to: NodeId, message: P::Message, now_us: u64) {
        let nodes = self.names.len();
        assert!(to.index() < nodes, "sent {message:?} to {to}, but the cluster has {nodes} nodes");
        let id = self.record_send(self.identity.me, to, &message, now_us);
        let name = message.name();
        if let Some(exchanges) = &mut self.exchanges {
            exchanges.push(Exchange::new(Direction::Sent, to, &message, &self.names));
        }
        if Some(to) == self.gateway {
            self.record_of(to, now_us, Kind::Deliver, Detail::message(self.identity.me, id, name));
            // Count 0 bytes, because the gateway encodes the message in the external protocol.
            self.tally.sent(self.identity.me, to, name, 0);
            self.foreign.push(message);
            return;
        }

        let bytes = postcard::to_vec(&message).expect("messages are plain data");
        self.tally.sent(self.identity.me, to, name, bytes.len() as u64);
        if to == self.identity.me {
            self.loopback.push_back((id, message));
            return;
        }

        if bytes.len() > self.longest_message {
            let (expected, got) = too_long(name, bytes.len(), self.longest_message);
            crate::local::console::warn(format_args!(
                "{}: dropped a message to {}: {got}, but this transport carries {expected}",
                self.names[self.identity.me.index()],
                self.names[to.index()]
            ));
            let broken = Detail::violation(&Violation::new(FITS, expected, got));
            let dropped = Detail { peer: Some(to), id: Some(id), name: Some(name), ..broken };
            self.record(now_us, Kind::Drop, dropped);
            return;
        }

        let envelope = Envelope { from: self.identity.me, id, clock: self.clock.clone(), message: bytes };
        self.actions.push(Action::Send { to, letter: envelope });
    }

    /// Records that a fault has dropped a message of this node.
    pub(super) fn record_drop(&mut self, Dropped { message, why }: Dropped, now_us: u64) {
        let detail = Detail::message(message.to, message.envelope.id, message.name);
        self.record(now_us, Kind::Drop, Detail { why: Some(why.to_string()), ..detail });
    }

    fn emit_output(&mut self, output: P::Output, now_us: u64) {
        let body = if self.is_recording { body_of(&output, "") } else { None };
        self.record(now_us, Kind::Output, Detail { body, ..Detail::default() });
        self.actions.push(Action::Output(output));
    }

    fn record_state(&mut self, now_us: u64) {
        let Some(view) = self.view else { return };
        let state = view(&self.process);
        if state != self.last_view {
            self.last_view = state.clone();
            self.record(now_us, Kind::State, Detail { body: Some(state), ..Detail::default() });
        }
    }

    fn record(&mut self, now_us: u64, kind: Kind, detail: Detail<'_>) {
        self.record_of(self.identity.me, now_us, kind, detail);
    }

    /// Records a trace event of `node`, which is either this node or the node that represents its external
    /// clients.
    fn record_of(&mut self, node: NodeId, now_us: u64, kind: Kind, detail: Detail<'_>) {
        if !self.is_recording {
            return;
        }
        if !matches!(kind, Kind::Drop | Kind::State | Kind::Violation) {
            self.clock[node.index()] += 1;
        }
        self.events.push(Event {
            at: now_us,
            // A provisional number: the recording and the merged trace each renumber the events.
            seq: self.events.len() as u64,
            kind,
            node: Some(self.names[node.index()].clone()),
            peer: detail.peer.map(|peer| self.names[peer.index()].clone()),
            id: detail.id,
            name: detail.name.map(Name::from),
            body: detail.body,
            why: detail.why,
            clock: Some(self.clock.clone()),
            label: None,
        });
    }
}

/// Returns the header for the trace file of one incarnation of a node.
pub fn header(lab: &str, seed: u64, names: &[Name], run: &str) -> trace::Header {
    trace::Header::of(WorldKind::Local.name(), lab, seed, names, run)
}
