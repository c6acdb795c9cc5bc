//! One process and the rules of its world, without the world: it returns the necessary actions, in order, as data. Pure.
//!
//! An [`Engine`] receives an event and the time, lets the process react, and returns the [`Action`]s to carry out, in order, and the
//! [events](trace::Event) to record before any of them, unless [recording is off](Engine::without_events). The [`node`](super::node) around it does
//! that with sockets and files.

use super::alarms::Alarms;
use crate::local::frame::Letter;
use crate::local::transport::{Place, TransportKind};
use serde_json::{Value, json};
use simnet_core::context::{Context, Effect, EffectOf, React};
use simnet_core::monitor::Violation;
use simnet_core::process::{FITS, Message, Observe, Process, too_long};
use simnet_core::random::{Purpose, Random};
use simnet_core::record::{Detail, body_of};
use simnet_core::storage::{Contents, Write};
use simnet_core::trace::{self, Event, Kind, Name};
use simnet_core::{NodeId, Tally, Time};
use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// A node may send so many messages a microsecond, and their ids are still below those of its next life. There is room for 570 years.
const IDS_A_MICROSECOND: u64 = 1 << 10;

/// An action for the node.
#[derive(Debug)]
pub enum Action<O> {
    /// Send a letter to another node.
    Send {
        /// The receiver.
        to: NodeId,
        /// The letter.
        letter: Letter,
    },
    /// Make these writes durable; then call [`Engine::synced`].
    Commit(Vec<Write>),
    /// Report a value to the outside.
    Output(O),
}

/// A process at work.
pub struct Engine<P: Process> {
    place: Place,
    names: Vec<Name>,
    process: P,
    contents: Contents,
    random: Random,
    effects: Vec<EffectOf<P>>,
    alarms: Alarms<P::Timer>,
    /// Messages to itself, with their ids.
    own: VecDeque<(u64, P::Message)>,
    /// The writes since the last sync began.
    unsynced: Vec<Write>,
    syncing: bool,
    /// The effects that wait for the sync under way.
    held: VecDeque<EffectOf<P>>,
    clock: Vec<u64>,
    next_id: u64,
    records: bool,
    view: Option<fn(&P) -> Value>,
    seen: Value,
    tally: Tally,
    /// How long a message may be, encoded, in bytes.
    longest_message: usize,
    /// The node that stands for the programs behind this node's gateway.
    gateway: Option<NodeId>,
    actions: Vec<Action<P::Output>>,
    /// Messages for the gateway.
    foreign: Vec<P::Message>,
    events: Vec<Event>,
}

impl<P: Process> Engine<P> {
    /// An engine for `process`, which finds `contents` in its storage. Random choices follow from `seed` and the node alone, so each life of a node
    /// makes the same: a recorded run can be run again.
    ///
    /// Ids of messages and the node's own entry in the vector clock begin above those of all earlier lives: at the time when this life began.
    ///
    /// # Panics
    /// When the names are not as many as the nodes.
    pub fn new(process: P, place: Place, names: Vec<Name>, seed: u64, contents: Contents) -> Self {
        assert_eq!(names.len(), place.nodes as usize, "each node has a name");
        simnet_core::panics::remember_places();
        let mut clock = vec![0; names.len()];
        clock[place.me.index()] = place.life;
        Engine {
            names,
            process,
            contents,
            random: Random::new(seed, Purpose::Node(place.me.0)),
            effects: Vec::new(),
            alarms: Alarms::new(),
            own: VecDeque::new(),
            unsynced: Vec::new(),
            syncing: false,
            held: VecDeque::new(),
            clock,
            next_id: place.life.saturating_mul(IDS_A_MICROSECOND),
            records: true,
            view: None,
            seen: Value::Null,
            tally: Tally::new(place.nodes as usize),
            longest_message: TransportKind::default().longest_message(),
            gateway: None,
            actions: Vec::new(),
            foreign: Vec::new(),
            events: Vec::new(),
            place,
        }
    }

    /// Lets `node`, which has no process, send by [`Engine::request`] and receive by [`Engine::take_foreign`].
    pub fn with_gateway(mut self, node: NodeId) -> Self {
        self.gateway = Some(node);
        // Above its value in an earlier life of this program.
        self.clock[node.index()] = self.place.life;
        self
    }

    /// Drops messages of more than `bytes`, encoded, with a warning: the transport cannot carry them.
    pub fn with_longest_message(mut self, bytes: usize) -> Self {
        self.longest_message = bytes;
        self
    }

    /// Records the process' state as well, as its [`View`](Observe::View).
    pub fn recording_views(mut self) -> Self
    where
        P: Observe,
    {
        self.view = Some(|process| serde_json::to_value(process.view()).unwrap_or(Value::Null));
        self
    }

    /// Records nothing, and so spends no time on events. The vector clock goes on: other nodes may record.
    pub fn without_events(mut self) -> Self {
        self.records = false;
        self.view = None;
        self
    }

    /// The process starts, `now_us` after the run began. `written` is the number of writes that its storage includes.
    ///
    /// # Errors
    /// When a handler panics, here and below: a rule is broken, and the node must stop.
    pub fn start(&mut self, written: u64, now_us: u64) -> Result<(), Violation> {
        let body = self.records.then(|| json!({ "writes": written }));
        self.record(now_us, Kind::Start, Detail { body, ..Detail::default() });
        self.handle(now_us, Box::new(|process, ctx| process.start(ctx)))
    }

    /// The name of a node.
    pub(super) fn name(&self, node: NodeId) -> &str {
        self.names.get(node.index()).map_or("an unknown node", |name| name)
    }

    /// A letter has come. Returns the reason if it cannot be decoded.
    ///
    /// # Errors
    /// When a handler panics.
    pub fn receive(&mut self, letter: &Letter, now_us: u64) -> Result<Result<(), String>, Violation> {
        let length = letter.message.len();
        let malformed =
            |what| Ok(Err(format!("read {length} bytes that are no message of this protocol: {what}")));
        let message: P::Message = match postcard::take_from_bytes(&letter.message) {
            Ok((message, [])) => message,
            Ok((_, rest)) => return malformed(format!("{} bytes too many", rest.len())),
            Err(error) => return malformed(error.to_string()),
        };
        for (mine, theirs) in self.clock.iter_mut().zip(&letter.clock) {
            *mine = (*mine).max(*theirs);
        }
        self.deliver(letter.from, letter.id, message, now_us).map(Ok)
    }

    /// A foreign program sends a request, through the gateway.
    ///
    /// # Errors
    /// When a handler panics.
    ///
    /// # Panics
    /// When there is no [gateway](Engine::with_gateway).
    pub fn request(&mut self, message: P::Message, now_us: u64) -> Result<(), Violation> {
        let from = self.gateway.expect("requests come through a gateway");
        let id = self.record_send(from, self.place.me, &message, now_us);
        self.deliver(from, id, message, now_us)
    }

    /// Gives a message its id, and records that it leaves.
    fn record_send(&mut self, from: NodeId, to: NodeId, message: &P::Message, now_us: u64) -> u64 {
        let (id, name) = (self.next_id, message.name());
        self.next_id += 1;
        let body = if self.records { body_of(message, name) } else { None };
        self.record_of(from, now_us, Kind::Send, Detail { body, ..Detail::message(to, id, name) });
        id
    }

    fn deliver(&mut self, from: NodeId, id: u64, message: P::Message, now_us: u64) -> Result<(), Violation> {
        self.record(now_us, Kind::Deliver, Detail::message(from, id, message.name()));
        self.tally.delivered += 1;
        self.handle(now_us, Box::new(move |process, ctx| process.receive(from, message, ctx)))
    }

    /// When [`Engine::wake`] has something to do, in microseconds since the run began.
    pub fn wakes_at(&self) -> Option<u64> {
        if self.own.is_empty() { self.alarms.next_us() } else { Some(0) }
    }

    /// Handles one due event: a message to itself, or the earliest alarm.
    ///
    /// # Errors
    /// When a handler panics.
    pub fn wake(&mut self, now_us: u64) -> Result<(), Violation> {
        if let Some((id, message)) = self.own.pop_front() {
            return self.deliver(self.place.me, id, message, now_us);
        }
        let Some(timer) = self.alarms.due(now_us) else { return Ok(()) };
        let name = self.records.then(|| format!("{timer:?}"));
        self.record(now_us, Kind::Timer, Detail { name: name.as_deref(), ..Detail::default() });
        self.handle(now_us, Box::new(move |process, ctx| process.alarm(timer, ctx)))
    }

    /// The sync under way has finished: the effects that waited for it leave, up to the next sync.
    pub fn synced(&mut self, now_us: u64) {
        self.syncing = false;
        self.record(now_us, Kind::Sync, Detail::default());
        while !self.syncing
            && let Some(effect) = self.held.pop_front()
        {
            if let Effect::Sync = effect {
                // The disk carries out all waiting syncs as one, which includes the writes of the later ones.
                self.held.retain(|held| !matches!(held, Effect::Sync));
            }
            self.perform(effect, now_us);
        }
    }

    /// The unsynced writes: a node that is shut down may still save them.
    pub fn take_unsynced(&mut self) -> Vec<Write> {
        std::mem::take(&mut self.unsynced)
    }

    /// Messages for foreign programs: the gateway sends them.
    pub fn take_foreign(&mut self) -> Vec<P::Message> {
        std::mem::take(&mut self.foreign)
    }

    /// The actions to carry out, in order.
    pub fn take_actions(&mut self) -> Vec<Action<P::Output>> {
        for action in &mut self.actions {
            if let Action::Commit(writes) = action {
                writes.append(&mut self.unsynced);
            }
        }
        std::mem::take(&mut self.actions)
    }

    /// The events to record before any action.
    pub fn take_events(&mut self) -> Vec<Event> {
        std::mem::take(&mut self.events)
    }

    /// The counters.
    pub fn tally(&self) -> &Tally {
        &self.tally
    }

    /// The process.
    pub fn process(&self) -> &P {
        &self.process
    }

    fn handle(&mut self, now_us: u64, react: React<'_, P>) -> Result<(), Violation> {
        let me = self.place.me;
        let mut ctx = Context::new(me, Time(now_us), &mut self.random, &mut self.contents, &mut self.effects);
        if let Err(panic) = catch_unwind(AssertUnwindSafe(|| react(&mut self.process, &mut ctx))) {
            let violation = simnet_core::panics::violation(self.name(me), &*panic);
            self.record(now_us, Kind::Violation, Detail::violation(&violation));
            return Err(violation);
        }
        self.record_state(now_us);
        let mut effects = std::mem::take(&mut self.effects);
        effects.drain(..).for_each(|effect| self.perform(effect, now_us));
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
            Effect::Output(output) => self.tell(output, now_us),
            Effect::Sync => self.sync(now_us),
            Effect::SetTimer { timer, after_us } => self.alarms.set(timer, now_us.saturating_add(after_us)),
            Effect::CancelTimer(timer) => self.alarms.cancel(&timer),
            Effect::Write(write) => {
                let detail =
                    if self.records { Detail::write::<P>(&write, &self.names) } else { Detail::default() };
                self.record(now_us, Kind::Write, detail);
                self.unsynced.push(*write);
            }
            Effect::Note(note) => {
                self.record(now_us, Kind::Note, Detail { why: Some(note.into()), ..Detail::default() });
            }
        }
    }

    fn sync(&mut self, now_us: u64) {
        if self.unsynced.is_empty() {
            return self.record(now_us, Kind::Sync, Detail::default());
        }
        self.syncing = true;
        // Writes made before the disk begins join this sync: see `take_actions`.
        self.actions.push(Action::Commit(Vec::new()));
    }

    /// # Panics
    /// When there is no node `to`.
    fn transmit(&mut self, to: NodeId, message: P::Message, now_us: u64) {
        let nodes = self.names.len();
        assert!(to.index() < nodes, "sent {message:?} to {to}, but the cluster has {nodes} nodes");
        let (id, name) = (self.record_send(self.place.me, to, &message, now_us), message.name());
        if Some(to) == self.gateway {
            self.record_of(to, now_us, Kind::Deliver, Detail::message(self.place.me, id, name));
            // The gateway encodes it, in the foreign protocol.
            self.tally.sent(self.place.me, to, name, 0);
            return self.foreign.push(message);
        }
        let bytes = postcard::to_allocvec(&message).expect("messages are plain data");
        self.tally.sent(self.place.me, to, name, bytes.len() as u64);
        if to == self.place.me {
            return self.own.push_back((id, message));
        }
        if bytes.len() > self.longest_message {
            let (expected, got) = too_long(name, bytes.len(), self.longest_message);
            simnet_core::text::warn(format_args!(
                "{}: dropped a message to {}: {got}, and this transport carries {expected}",
                self.names[self.place.me.index()],
                self.names[to.index()]
            ));
            let broken = Detail::violation(&Violation::new(FITS, expected, got));
            let dropped = Detail { peer: Some(to), id: Some(id), name: Some(name), ..broken };
            return self.record(now_us, Kind::Drop, dropped);
        }
        let letter = Letter { from: self.place.me, id, clock: self.clock.clone(), message: bytes };
        self.actions.push(Action::Send { to, letter });
    }

    fn tell(&mut self, output: P::Output, now_us: u64) {
        let body = if self.records { body_of(&output, "") } else { None };
        self.record(now_us, Kind::Output, Detail { body, ..Detail::default() });
        self.actions.push(Action::Output(output));
    }

    fn record_state(&mut self, now_us: u64) {
        let Some(view) = self.view else { return };
        let state = view(&self.process);
        if state != self.seen {
            self.seen = state.clone();
            self.record(now_us, Kind::State, Detail { body: Some(state), ..Detail::default() });
        }
    }

    fn record(&mut self, now_us: u64, kind: Kind, detail: Detail<'_>) {
        self.record_of(self.place.me, now_us, kind, detail);
    }

    /// Records an event of this node, or of the one behind its gateway.
    fn record_of(&mut self, node: NodeId, now_us: u64, kind: Kind, detail: Detail<'_>) {
        if !matches!(kind, Kind::Drop | Kind::State | Kind::Violation) {
            self.clock[node.index()] += 1;
        }
        if !self.records {
            return;
        }
        self.events.push(Event {
            at: now_us,
            // Its place in this node's file; the merged trace has its own.
            seq: self.events.len() as u64,
            kind,
            node: Some(self.names[node.index()].clone()),
            peer: detail.peer.map(|peer| self.names[peer.index()].clone()),
            id: detail.id,
            name: detail.name.map(Name::from),
            body: detail.body,
            why: detail.why,
            clock: Some(self.clock.clone()),
        });
    }
}

/// The header of the file in which one node records one of its lives.
pub fn header(lab: &str, seed: u64, names: &[Name], run: &str) -> trace::Header {
    trace::Header::of("local", lab, seed, names, run)
}
