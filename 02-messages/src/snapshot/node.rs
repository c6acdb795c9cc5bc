//! A process that runs a computation and takes part in snapshots, using the two marker rules (Chandy and
//! Lamport 1985, §3.2).
//!
//! The algorithm assumes reliable FIFO channels. When a marker arrives, all messages that were sent before it
//! on the same channel have therefore arrived too.

use super::computation::{Computation, Global, SnapshotId};
use super::recording::{Part, Recording};
use crate::clocks::VectorClock;
use serde::{Deserialize, Serialize};
use simnet::{Context, Names, NodeId, Observe, Process};
use std::collections::BTreeMap;
use std::time::Duration;

/// The messages on a channel: those of the computation, and those of the snapshot algorithm.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Message<C: Computation> {
    /// An application message of the underlying computation.
    Basic {
        /// The payload, which is passed to [`Computation::receive`].
        message: C::Message,
        /// The sender's vector clock. Only the monitor uses it, to check that the cut is consistent.
        clock: VectorClock,
    },
    /// Separates the messages that were sent before the sender recorded its state from those sent afterward.
    Marker(SnapshotId),
    /// Carries a finished local snapshot to the initiator.
    Report {
        /// The global snapshot that this local snapshot belongs to.
        snapshot: SnapshotId,
        /// The sender's recorded state and the states of its incoming channels.
        part: Part<C>,
    },
}

impl<C: Computation> simnet::Message for Message<C> {
    fn name(&self) -> &'static str {
        match self {
            Message::Basic { message, .. } => simnet::Message::name(message),
            Message::Marker(_) => "Marker",
            Message::Report { .. } => "Report",
        }
    }
}

/// The timers that drive a process's workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Timer {
    /// It is time for the computation's next step.
    Turn,
    /// It is time to start a snapshot.
    Snapshot,
}

/// The events that a process outputs.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Output<C: Computation> {
    /// The process has recorded its local state.
    Recorded {
        /// The snapshot for which the state was recorded.
        snapshot: SnapshotId,
        /// The computation's local state at the cut.
        state: C::State,
        /// The vector clock at the cut, which counts only the sends and receipts of application messages.
        clock: VectorClock,
        /// The number of application messages sent before the cut, by receiver.
        sent: BTreeMap<NodeId, u64>,
        /// The number of application messages received before the cut, by sender.
        received: BTreeMap<NodeId, u64>,
    },
    /// The initiator has assembled a complete snapshot.
    Completed {
        /// The snapshot that was completed.
        snapshot: SnapshotId,
        /// The recorded states of all processes and channels.
        global: Global<C>,
    },
    /// The initiator announces that this snapshot shows termination.
    Terminated(SnapshotId),
}

/// Determines how many snapshots a process initiates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Plan {
    /// Starts this many snapshots, without waiting for earlier ones to complete.
    Times(u32),
    /// Takes one snapshot after another, until one shows that the computation has terminated.
    UntilTerminated,
}

/// The upper bounds for the random delays of the workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Pace {
    /// The maximum delay before each step of the computation.
    pub turn: Duration,
    /// The maximum delay before each snapshot.
    pub snapshot: Duration,
}

/// A process that runs the computation `C`, takes part in all snapshots, and may initiate some.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Node<C: Computation> {
    others: Vec<NodeId>,
    pace: Pace,
    plan: Plan,
    /// The application state, which snapshots read but never modify.
    computation: C,
    /// The number of snapshots that this process has initiated.
    begun: u32,
    /// The local snapshots that are still waiting for markers.
    recordings: BTreeMap<SnapshotId, Recording<C>>,
    /// For each incomplete snapshot that this process initiated, the local snapshots that the processes have
    /// reported so far.
    reports: BTreeMap<SnapshotId, BTreeMap<NodeId, Part<C>>>,
    clock: VectorClock,
    sent: BTreeMap<NodeId, u64>,
    received: BTreeMap<NodeId, u64>,
}

/// The context that the handlers of [`Node`] receive.
pub type Ctx<'a, C> = Context<'a, Node<C>>;

impl<C: Computation> Node<C> {
    /// Creates a process that runs `computation`, with a channel to and from each of `others`.
    pub fn new(computation: C, others: Vec<NodeId>, plan: Plan, pace: Pace) -> Self {
        let clock = VectorClock::new(others.len() + 1);
        Node {
            others,
            pace,
            plan,
            computation,
            begun: 0,
            recordings: BTreeMap::new(),
            reports: BTreeMap::new(),
            clock,
            sent: BTreeMap::new(),
            received: BTreeMap::new(),
        }
    }

    /// Initiates a snapshot. The initiator records its state without having received a marker.
    fn begin_snapshot(&mut self, ctx: &mut Ctx<'_, C>) {
        self.begun += 1;
        let snapshot = SnapshotId { initiator: ctx.me(), number: self.begun };
        self.reports.insert(snapshot, BTreeMap::new());
        self.record(snapshot, ctx);
        self.report_when_complete(snapshot, ctx);
    }

    /// The marker-sending rule: records the local state, and sends one marker to each of `others`, in order,
    /// before any further application message.
    ///
    /// Adds a [`Recording`] for `snapshot` to `recordings`, with all incoming channels open.
    fn record(&mut self, snapshot: SnapshotId, ctx: &mut Ctx<'_, C>) {
        let state = self.computation.state();
        let clock = self.clock.clone();
        let sent = self.sent.clone();
        let received = self.received.clone();
        ctx.output(Output::Recorded { snapshot, state: state.clone(), clock, sent, received });
        // solution: begin — Part D: the marker-sending rule
        self.recordings.insert(snapshot, Recording::begin(state, &self.others));
        ctx.broadcast(&self.others, Message::Marker(snapshot));
        // solution: end
    }

    /// The marker-receiving rule: records the local state if this is the first marker of `snapshot`, no
    /// matter which process sent it.
    ///
    /// Every marker, including the first, ends the recording of the channel from `from`. The channel of the
    /// first marker is therefore recorded as empty.
    fn marker(&mut self, from: NodeId, snapshot: SnapshotId, ctx: &mut Ctx<'_, C>) {
        // solution: begin — Part D: the marker-receiving rule
        if !self.recordings.contains_key(&snapshot) {
            self.record(snapshot, ctx);
        }
        if let Some(recording) = self.recordings.get_mut(&snapshot) {
            recording.marker(from);
        }
        // solution: end
        self.report_when_complete(snapshot, ctx);
    }

    /// Handles an application message. Every local snapshot in progress must see the message, because it may
    /// belong to the recorded state of its channel.
    fn basic(&mut self, from: NodeId, message: C::Message, clock: &VectorClock, ctx: &mut Ctx<'_, C>) {
        self.clock.receive(ctx.me(), clock);
        *self.received.entry(from).or_default() += 1;
        // solution: begin — Part D: pass a message to the snapshots in progress
        for recording in self.recordings.values_mut() {
            recording.message(from, &message);
        }
        // solution: end
        let was_active = self.computation.is_active();
        self.computation.receive(message);
        if !was_active {
            self.wait_for_turn(ctx);
        }
    }

    /// Sends the local snapshot to the initiator once a marker has arrived on every channel. No further
    /// markers will arrive, so the recording is removed.
    fn report_when_complete(&mut self, snapshot: SnapshotId, ctx: &mut Ctx<'_, C>) {
        let Some(part) = self.recordings.get(&snapshot).and_then(Recording::complete) else { return };
        self.recordings.remove(&snapshot);
        if snapshot.initiator == ctx.me() {
            self.report(ctx.me(), snapshot, part, ctx);
        } else {
            ctx.send(snapshot.initiator, Message::Report { snapshot, part });
        }
    }

    /// Handles a local snapshot at the initiator.
    ///
    /// Once the parts of all processes, including the initiator, have arrived, removes them from `reports`
    /// and calls `completed` exactly once. The parts must be sorted by process ID.
    fn report(&mut self, from: NodeId, snapshot: SnapshotId, part: Part<C>, ctx: &mut Ctx<'_, C>) {
        let Some(parts) = self.reports.get_mut(&snapshot) else { return };
        parts.insert(from, part);
        // solution: begin — Part D: assemble the global snapshot
        if parts.len() == self.others.len() + 1 {
            let parts = self.reports.remove(&snapshot).unwrap_or_default();
            self.completed(snapshot, Global { parts: parts.into_iter().collect() }, ctx);
        }
        // solution: end
    }

    /// Outputs a complete snapshot. With `Plan::UntilTerminated`, it then announces termination if the
    /// snapshot shows it, and otherwise schedules the next snapshot.
    fn completed(&mut self, snapshot: SnapshotId, global: Global<C>, ctx: &mut Ctx<'_, C>) {
        let has_terminated = C::has_terminated(&global);
        ctx.output(Output::Completed { snapshot, global });
        if self.plan == Plan::UntilTerminated {
            if has_terminated {
                ctx.output(Output::Terminated(snapshot));
            } else {
                self.wait_for_snapshot(ctx);
            }
        }
    }

    fn wait_for_turn(&self, ctx: &mut Ctx<'_, C>) {
        if self.computation.is_active() {
            let after = ctx.random_duration(Duration::ZERO..self.pace.turn);
            ctx.set_timer(Timer::Turn, after);
        }
    }

    fn wait_for_snapshot(&self, ctx: &mut Ctx<'_, C>) {
        let more = match self.plan {
            Plan::Times(times) => self.begun < times,
            Plan::UntilTerminated => true,
        };
        if more {
            let after = ctx.random_duration(Duration::ZERO..self.pace.snapshot);
            ctx.set_timer(Timer::Snapshot, after);
        }
    }

    /// Returns the local process of the underlying computation.
    pub fn computation(&self) -> &C {
        &self.computation
    }

    /// Returns the numbers of application messages sent and received, in that order.
    pub fn counts(&self) -> (u64, u64) {
        (self.sent.values().sum(), self.received.values().sum())
    }

    /// Returns the number of snapshots that this process has initiated.
    pub fn begun(&self) -> u32 {
        self.begun
    }
}

impl<C: Computation> Process for Node<C> {
    type Message = Message<C>;
    type Timer = Timer;
    type Output = Output<C>;

    fn start(&mut self, ctx: &mut Ctx<'_, C>) {
        self.wait_for_turn(ctx);
        self.wait_for_snapshot(ctx);
    }

    fn receive(&mut self, from: NodeId, message: Message<C>, ctx: &mut Ctx<'_, C>) {
        match message {
            Message::Basic { message, clock } => self.basic(from, message, &clock, ctx),
            Message::Marker(snapshot) => self.marker(from, snapshot, ctx),
            Message::Report { snapshot, part } => self.report(from, snapshot, part, ctx),
        }
    }

    fn alarm(&mut self, timer: Timer, ctx: &mut Ctx<'_, C>) {
        match timer {
            Timer::Turn => {
                let sends = self.computation.turn(&self.others, &mut |bound| ctx.random(bound));
                for (to, message) in sends {
                    self.clock.tick(ctx.me());
                    *self.sent.entry(to).or_default() += 1;
                    ctx.send(to, Message::Basic { message, clock: self.clock.clone() });
                }
                self.wait_for_turn(ctx);
            }
            Timer::Snapshot => {
                self.begin_snapshot(ctx);
                // With `UntilTerminated`, `completed` schedules the next snapshot instead.
                if self.plan != Plan::UntilTerminated {
                    self.wait_for_snapshot(ctx);
                }
            }
        }
    }
}

/// The part of a process's state that monitors and diagrams can see.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct View<C: Computation> {
    /// The computation's current local state.
    pub state: C::State,
    /// The number of application messages sent.
    pub sent: u64,
    /// The number of application messages received.
    pub received: u64,
    /// The local snapshots in progress, each with the processes whose markers are still missing.
    pub recording: Vec<(SnapshotId, Vec<NodeId>)>,
}

impl<C: Computation> Observe for Node<C> {
    type View = View<C>;

    fn view(&self) -> View<C> {
        let (sent, received) = self.counts();
        let mut recording = Vec::new();
        for (snapshot, local) in &self.recordings {
            let open_channels = local.open().copied().collect();
            recording.push((*snapshot, open_channels));
        }
        View { state: self.computation.state(), sent, received, recording }
    }

    fn waits_for(&self, names: &Names) -> Option<String> {
        if let Some((snapshot, recording)) = self.recordings.first_key_value() {
            return Some(format!("markers of snapshot {snapshot} from {}", names.list(recording.open())));
        }
        let Some((snapshot, parts)) = self.reports.first_key_value() else {
            let state = self.computation.state();
            let begun = self.begun;
            return Some(format!(
                "no marker or report (local state: {state:?}, snapshots initiated: {begun})"
            ));
        };
        let missing = self.others.iter().filter(|other| !parts.contains_key(other));
        Some(format!("reports for snapshot {snapshot} from {}", names.list(missing)))
    }
}
