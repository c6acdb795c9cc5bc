//! A node's event loop: connects an [`Engine`](super::engine::Engine) to a real clock, sockets and files.

use super::cluster::{Gate, Membership};
use super::engine::{DECODING_ADVICE, header};
use super::fault_rules::{AddRules, DriverLink, FaultReport};
use super::node_core::{NodeCore, TypedCore};
use super::node_disk::Disk;
use super::outbox::{Outbox, Outgoing};
use super::polling::Polling;
use super::silence::Silence;
use crate::local::clients::gateway::Gateway;
use crate::local::console::warn;
use crate::local::disk::storage::{Opened, StorageError};
use crate::local::or_never;
use crate::local::record::recording::Recording;
use crate::local::wire::fault_injector::{InjectedFaults, WireFaults};
use crate::local::wire::frame::Envelope;
use crate::local::wire::transport::{Addresses, Bound, Identity, NodeLabels, TransportKind, Wire};
use serde::{Deserialize, Serialize};
use simnet_core::delay::Delay;
use simnet_core::monitor::Violation;
use simnet_core::storage::Write;
use simnet_core::time::micros;
use simnet_core::trace::{Kind, Name};
use simnet_core::{NodeId, Observe, Tally, TraceHash};
use std::fmt;
use std::future::{Future, poll_fn};
use std::hash::Hasher;
use std::io;
use std::ops::AddAssign;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;
use tokio::task::coop::unconstrained;
use tokio::task::yield_now;
use tokio::time::{Instant, sleep, sleep_until, timeout};

/// The maximum time that a node waits for the run's start time.
pub(in crate::local) const MAX_START_DELAY: Duration = Duration::from_secs(1);

/// The configuration of a node. Its text form is JSON, so that it can be passed on a command line.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Options {
    /// The lab's directory name, for the trace header.
    pub lab: String,
    /// A description of the run, for the trace header.
    pub run_text: String,
    /// The run ID. The node rejects peers that have a different one.
    pub run: u64,
    /// The transport between nodes, which must be the same for all of them.
    pub transport: TransportKind,
    /// The faults to inject. They apply only to datagram-based transports.
    pub wire: WireFaults,
    /// The seed for the processes' random choices.
    pub seed: u64,
    /// The names of all nodes, indexed by node ID.
    pub names: Vec<Name>,
    /// This node's index in `names`.
    pub me: NodeId,
    /// The start of the run in microseconds since the Unix epoch. All nodes measure time from this point.
    pub epoch_us: u64,
    /// The node's data directory. If `None`, storage is kept in memory only.
    pub data: Option<PathBuf>,
    /// The directory for the trace. If `None`, nothing is recorded.
    pub traces: Option<PathBuf>,
    /// An artificial delay before each message is sent, on top of the real network's. It never reorders
    /// messages on a transport that preserves order.
    pub delay: Delay,
    /// The name of a message type. After sending the first such message, the node stops handling events and
    /// waits for its parent process to kill it.
    pub halt_after: Option<String>,
    /// The name of a message type to watch for. The node reports the sender of each such message that it
    /// receives, so that the parent process knows when to kill that sender.
    #[serde(rename = "tell_of")]
    pub watched_message: Option<String>,
}

impl fmt::Display for Options {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&serde_json::to_string(self).map_err(|_| fmt::Error)?)
    }
}

impl FromStr for Options {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let options: Options = serde_json::from_str(text)
            .map_err(|error| format!("`{text}` does not hold the options of a node as JSON: {error}"))?;
        let nodes = options.names.len();
        if options.me.index() < nodes {
            Ok(options)
        } else {
            Err(format!("node {} is out of range for a cluster of size {nodes}", options.me))
        }
    }
}

/// Derives the ID of a manually started cluster from its protocol and node names.
pub(crate) fn cluster_id(protocol: &str, names: &[Name]) -> u64 {
    let mut hash = TraceHash::default();
    hash.write(protocol.as_bytes());
    for name in names.iter() {
        hash.write(format!(" {name}").as_bytes());
    }
    hash.finish()
}

/// Why a node stopped unexpectedly.
#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    /// A handler has panicked.
    #[error("{0}")]
    Broken(Violation),
    /// The storage failed. Any failed write stops the node.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// Another I/O operation failed.
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl From<Violation> for NodeError {
    fn from(violation: Violation) -> Self {
        NodeError::Broken(violation)
    }
}

/// The transport counters of a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WireReport {
    /// Bytes sent, including headers and retransmissions.
    pub bytes_sent: u64,
    /// Bytes received, including headers and duplicates.
    pub bytes_received: u64,
    /// Messages dropped because a queue was full or a connection broke.
    pub messages_dropped: u64,
    /// The number of rejected connections and messages.
    pub refusals: u64,
    /// The number of datagrams affected by each injected fault.
    #[serde(rename = "mischief")]
    pub injected_faults: InjectedFaults,
}

impl AddAssign for WireReport {
    fn add_assign(&mut self, more: Self) {
        self.bytes_sent += more.bytes_sent;
        self.bytes_received += more.bytes_received;
        self.messages_dropped += more.messages_dropped;
        self.refusals += more.refusals;
        self.injected_faults.dropped += more.injected_faults.dropped;
        self.injected_faults.duplicated += more.injected_faults.duplicated;
        self.injected_faults.reordered += more.injected_faults.reordered;
    }
}

/// The final counters of a node.
#[derive(Clone, Debug)]
pub struct Report {
    /// Messages and bytes, counted as in the simulated world.
    pub tally: Tally,
    /// Traffic measured at the node's sockets.
    pub wire: WireReport,
}

/// A notification from a node to the code that runs it.
#[derive(Debug)]
pub enum Notification<'a, O> {
    /// The process emitted this output.
    Output(&'a O),
    /// The node has sent the message that [`Options::halt_after`] names, and is waiting to be killed.
    Halted,
    /// A message of the watched type ([`Options::watched_message`]) arrived. Holds the sender's name.
    Heard(&'a Name),
}

/// The number of samples taken to align the wall clock with the monotonic clock.
const CLOCK_SAMPLES: u32 = 20;

/// The time since the run began. It is set from the wall clock once, and then advances monotonically.
#[derive(Clone, Copy, Debug)]
pub(in crate::local) struct RunClock {
    base_us: u64,
    since: Instant,
}

impl RunClock {
    pub fn start(epoch_us: u64) -> Self {
        // The process may be preempted between reading the two clocks, for longer than a message takes to
        // arrive. So take several samples, and use the one with the smallest gap.
        let readings = (0..CLOCK_SAMPLES).map(|_| {
            let before = Instant::now();
            let wall_us = unix_us();
            (before.elapsed(), wall_us, before)
        });
        let (_, wall_us, since) = readings.min_by_key(|(gap, ..)| *gap).expect("there are several");
        RunClock { base_us: wall_us.saturating_sub(epoch_us), since }
    }

    pub fn now_us(&self) -> u64 {
        self.base_us + micros(self.since.elapsed())
    }

    pub fn instant(&self, at_us: u64) -> Instant {
        self.since + Duration::from_micros(at_us.saturating_sub(self.base_us))
    }
}

/// Returns the wall-clock time in microseconds since the Unix epoch, for use as a run's start time.
#[allow(clippy::disallowed_types, reason = "separate processes need the wall clock to agree on a start time")]
pub fn unix_us() -> u64 {
    micros(std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap_or_default())
}

/// If the previous commit was faster than this, the next one runs on the event loop, because handing it to a
/// thread would double its latency.
const INLINE_COMMIT_THRESHOLD: Duration = Duration::from_micros(500);
/// Replaces [`INLINE_COMMIT_THRESHOLD`] when no requests have shared a sync recently, because blocking the
/// event loop then delays no other work.
const IDLE_INLINE_COMMIT_THRESHOLD: Duration = Duration::from_millis(2);
/// The maximum time that a sync is delayed while requests that can share it keep arriving.
const GROUP_COMMIT_WINDOW: Duration = Duration::from_micros(200);
/// After this many consecutive syncs that no other request shared, only one in this many waits for group
/// commit. This avoids slowing down a single sequential client.
const MAX_UNSHARED_SYNCS: u32 = 16;
/// How long a node must be idle after a sync before it writes the sync marker (the on-disk record of how far
/// the journal is synced), in microseconds. A busy node thus never spends time on it.
const MARKER_DELAY_US: u64 = 1_000;
/// The maximum number of messages of one kind handled before the clock is read again.
const BATCH_SIZE: usize = 64;
/// The longest sleep of a paused node, in microseconds. It keeps the deadline of an endless pause representable.
const MAX_PAUSED_SLEEP_US: u64 = 60_000_000;
/// How long a [graceful](Shutdown::Graceful) shutdown waits for reserved requests, and for the peers to read the last
/// messages.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(3);
/// How long an [immediate](Shutdown::Immediate) shutdown waits for the peers to read the gate's last announcement.
const LAST_ANNOUNCEMENT_TIMEOUT: Duration = Duration::from_millis(200);

/// How a node stops. It saves its storage in either case.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Shutdown {
    /// Queued requests and messages are discarded.
    Immediate,
    /// The process receives the remaining requests of the gateway, which must be closed, and its messages are sent.
    Graceful,
}

/// A stop signal without a value requests an immediate shutdown.
impl From<()> for Shutdown {
    fn from((): ()) -> Self {
        Shutdown::Immediate
    }
}

/// Why the event loop has woken up.
enum Wakeup {
    Message(Envelope),
    Requests,
    Synced,
    Deadline,
    /// There is nothing for the process to handle.
    Idle,
}

struct EventLoop<'a, I: ?Sized> {
    options: Options,
    inner: &'a mut I,
    clock: RunClock,
    wire: Wire,
    addresses: Addresses,
    silence: Silence,
    /// All envelopes pass through the gate, which keeps the members of different clusters apart.
    gate: Gate,
    disk: Disk,
    /// When to write the sync marker (the on-disk record of how far the journal is synced), in microseconds
    /// since the run began.
    marker_due_us: Option<u64>,
    recording: Option<Recording>,
    outbox: Outbox,
    /// The source of the outbox's rules. A node that was started by hand has none.
    driver: Option<DriverLink>,
    halted: bool,
    /// The number of syncs since one was last shared by several requests (group commit). It is halved on
    /// reaching twice [`MAX_UNSHARED_SYNCS`], which makes the node try group commit again.
    unshared_syncs: u32,
    /// Whether any message has been sent since the node last waited for an event.
    has_sent: bool,
    /// The senders of received messages of the watched type ([`Options::watched_message`]) that have not been
    /// reported yet.
    watched_senders: Vec<Name>,
}

/// Runs a node until `stop` completes. Each call to `notify` comes after the events that caused it have been
/// recorded.
///
/// # Errors
/// Fails if the node cannot start, its storage fails, or a handler panics.
pub async fn run<P: Observe>(
    process: P,
    options: Options,
    bound: Bound,
    addresses: Addresses,
    notify: impl FnMut(Notification<'_, P::Output>),
    stop: impl Future<Output = ()>,
) -> Result<Report, NodeError> {
    run_with_gateway(process, options, bound, addresses, None, notify, stop).await
}

/// Runs a node until `stop` completes, with a gateway for external programs that speak another protocol.
///
/// # Errors
/// Fails like [`run`].
pub async fn run_with_gateway<P: Observe>(
    process: P,
    options: Options,
    bound: Bound,
    addresses: Addresses,
    gateway: Option<Gateway<P::Message>>,
    notify: impl FnMut(Notification<'_, P::Output>),
    stop: impl Future<Output = ()>,
) -> Result<Report, NodeError> {
    run_with_hosts(
        &mut TypedCore::new(process, gateway, notify),
        options,
        None,
        (bound, addresses, Vec::new()),
        None,
        stop,
    )
    .await
}

/// Implements [`run_with_gateway`]. `hosts` holds the nodes' addresses as the user configured them, for
/// warnings; it may be empty. Without a `membership`, the node neither records nor checks its cluster.
pub(super) async fn run_with_hosts(
    inner: &mut (impl NodeCore + ?Sized),
    options: Options,
    membership: Option<Membership>,
    (bound, addresses, hosts): (Bound, Addresses, Vec<String>),
    driver: Option<DriverLink>,
    stop: impl Future<Output: Into<Shutdown>>,
) -> Result<Report, NodeError> {
    let (disk, Opened { mut contents, written, .. }) = Disk::open(&options, inner.repairs_log())?;
    let mut gate = Gate::new(membership, options.me, &options.names);
    if let Some(directory) = &options.data {
        gate.open(directory, disk.owner_name(), &contents)?;
        // A trace must show every write as it happens, so a recorded run writes its checkpoints at once.
        if options.traces.is_none() {
            contents.enable_background_checkpoints();
        }
    }

    let ahead = Duration::from_micros(options.epoch_us.saturating_sub(unix_us()));
    // Limit the wait, because the start time may come from a machine whose clock is wrong.
    sleep(ahead.min(MAX_START_DELAY)).await;
    let clock = RunClock::start(options.epoch_us);
    let nodes = u32::try_from(options.names.len()).expect("fewer than 2^32 nodes");
    let identity = Identity { run: options.run, me: options.me, nodes, life: clock.now_us().max(1) };
    let recording = match &options.traces {
        Some(folder) => {
            let header = header(&options.lab, options.seed, &options.names, &options.run_text);
            Some(Recording::begin(folder, &options.names[options.me.index()], identity.life, &header)?)
        }
        None => None,
    };
    inner.open(identity, &options, contents);

    // Give each node a different sequence of injected faults.
    let wire_seed = options.seed.wrapping_add(u64::from(options.me.0) << 32);
    let outbox = Outbox::new(options.names.len(), options.delay, bound.keeps_order(), wire_seed);
    let wire = bound.over(wire_seed, options.wire).start(identity, addresses.clone());
    let silence = Silence::new(options.me, &hosts, clock.now_us());
    wire.counts().set_labels(NodeLabels { names: options.names.clone(), hosts });

    let mut event_loop = EventLoop {
        options,
        inner,
        clock,
        wire,
        addresses,
        silence,
        gate,
        disk,
        marker_due_us: None,
        recording,
        outbox,
        driver,
        halted: false,
        unshared_syncs: 0,
        has_sent: false,
        watched_senders: Vec::new(),
    };
    let ended = match event_loop.run_until(identity, written, async { stop.await.into() }).await {
        Ok(shutdown) => event_loop.shut_down(shutdown).await,
        Err(error) => Err(error),
    };
    let ended = ended.map_err(|error| event_loop.gate.fail(error));
    // Even a node that has failed records its events, and frees its address and its directory for the next start.
    let recorded = event_loop.record();
    event_loop.wire.close().await;
    event_loop.disk.close().await;
    recorded?;
    ended?;

    let counts = event_loop.wire.counts();
    let wire = WireReport {
        bytes_sent: counts.bytes_sent(),
        bytes_received: counts.bytes_received(),
        messages_dropped: counts.messages_dropped(),
        refusals: counts.refusals(),
        injected_faults: counts.injected_faults(),
    };
    Ok(Report { tally: event_loop.inner.tally().clone(), wire })
}

impl<I: NodeCore + ?Sized> EventLoop<'_, I> {
    /// Starts the process, whose storage reflects `written` writes, and handles events until `stop` completes.
    async fn run_until(
        &mut self,
        identity: Identity,
        written: u64,
        stop: impl Future<Output = Shutdown>,
    ) -> Result<Shutdown, NodeError> {
        tokio::pin!(stop);
        while let Some(driver) = &mut self.driver
            && let Ok(added) = driver.rules.try_recv()
        {
            self.add_rules(added);
        }
        self.gate.start(identity.life, || self.inner.start(written, self.clock.now_us()))?;
        self.flush_gate();
        // Busy-poll only in a standalone service (one with a data directory and no trace), because the nodes
        // of an experiment share one machine with many others.
        let is_service = self.options.data.is_some() && self.options.traces.is_none();
        let mut polling = Polling::new();
        loop {
            self.execute_actions().await?;
            self.release_messages().await?;
            self.has_sent = false;
            let wakes_at = self.wakes_at();
            let wakeup = tokio::select! {
                shutdown = &mut stop => return Ok(shutdown),
                envelope = self.wire.receive(), if !self.halted => Wakeup::Message(envelope),
                () = poll_fn(|context| self.inner.poll_requests(context)), if !self.halted => Wakeup::Requests,
                done = self.disk.finished(), if !self.halted => {
                    done?;
                    Wakeup::Synced
                }
                () = or_never(wakes_at.map(sleep_until)) => Wakeup::Deadline,
                Some(added) = or_never(self.driver.as_mut().map(|driver| driver.rules.recv())) => {
                    self.add_rules(added);
                    Wakeup::Idle
                }
                () = polling.begin(), if is_service => Wakeup::Idle,
            };

            if !self.outbox.is_transparent() {
                tokio::select! {
                    biased;
                    resumed = self.wait_while_paused() => resumed?,
                    shutdown = &mut stop => return Ok(shutdown),
                }
            }
            match wakeup {
                Wakeup::Message(envelope) => self.receive(envelope)?,
                Wakeup::Requests => self.inner.serve(self.clock.now_us())?,
                Wakeup::Synced => self.synced(),
                Wakeup::Deadline => self.wake()?,
                Wakeup::Idle => {}
            }
            polling.end();
        }
    }

    fn add_rules(&mut self, added: AddRules) {
        self.outbox.add_rules(added.rules, self.clock.now_us());
    }

    /// Returns once no fault pauses this node. Messages that it has sent before the pause still leave when they are due.
    async fn wait_while_paused(&mut self) -> io::Result<()> {
        while let Some(until_us) = self.outbox.paused_until(self.clock.now_us()) {
            self.release_messages().await?;
            let due_us = self.outbox.next_due_us().unwrap_or(until_us);
            let wakes_at_us = until_us.min(due_us).min(self.clock.now_us() + MAX_PAUSED_SLEEP_US);
            tokio::select! {
                () = sleep_until(self.clock.instant(wakes_at_us)) => {}
                Some(added) = or_never(self.driver.as_mut().map(|driver| driver.rules.recv())) => self.add_rules(added),
            }
        }
        Ok(())
    }

    /// Sends all messages of the outbox that are due, records those that it has dropped, and passes on its reports.
    async fn release_messages(&mut self) -> io::Result<()> {
        if !self.outbox.is_transparent() {
            while self.release_batch() == BATCH_SIZE {
                // Let the transport empty its queue, which the end of a cut could otherwise overflow.
                yield_now().await;
            }
            for dropped in self.outbox.dropped.drain(..) {
                self.inner.record_drop(dropped, self.clock.now_us());
            }
            self.record()?;
        }
        if let Some(driver) = &self.driver {
            for report in self.outbox.reports.drain(..) {
                (driver.report)(report);
            }
        }
        Ok(())
    }

    /// Sends up to [`BATCH_SIZE`] messages of the outbox that are due, and returns their number.
    fn release_batch(&mut self) -> usize {
        let now_us = self.clock.now_us();
        for released in 0..BATCH_SIZE {
            let Some(Outgoing { to, envelope, .. }) = self.outbox.pop(now_us) else { return released };
            self.gate.send(to, envelope);
            self.flush_gate();
        }
        BATCH_SIZE
    }

    /// Passes `envelope` to the gate, and delivers every envelope that the gate then admits.
    fn receive(&mut self, envelope: Envelope) -> Result<(), NodeError> {
        let now_us = self.clock.now_us();
        self.silence.received(envelope.from);
        self.gate.receive(envelope, now_us)?;
        self.flush_gate();
        while let Some(envelope) = self.gate.next_admitted() {
            let had_logged = self.inner.has_logged();
            if let Err(why) = self.inner.receive(&envelope, now_us)? {
                warn(format_args!(
                    "{}: refused a message from {}: {why}; next: {DECODING_ADVICE}",
                    self.wire.counts().node(self.options.me),
                    self.wire.counts().node(envelope.from)
                ));
            }
            if !had_logged && self.inner.has_logged() {
                self.gate.join_sender_of(&envelope);
                self.flush_gate();
            }
        }
        Ok(())
    }

    /// Passes the gate's outgoing envelopes to the transport.
    fn flush_gate(&mut self) {
        while let Some((to, envelope)) = self.gate.next_outgoing() {
            if !self.wire.send(to, envelope) {
                self.outbox.report(FaultReport::Overflowed { to });
            }
        }
    }

    /// Implements group commit. Before a sync starts, sends the messages that do not depend on it, handles
    /// any that arrive meanwhile, and adds their writes to `writes`, so that fewer syncs are needed.
    async fn group_commit(&mut self, writes: &mut Vec<Write>) -> Result<(), NodeError> {
        if self.options.halt_after.is_some() {
            // Skip group commit, which handles further events. A node must handle none after it sends its
            // `halt_after` message, and that message may be waiting for this sync.
            return Ok(());
        }

        // Count this sync as unshared until a request joins it. After many unshared syncs, wait for requests
        // only each time the count is reset here.
        self.unshared_syncs += 1;
        if self.unshared_syncs == 2 * MAX_UNSHARED_SYNCS {
            self.unshared_syncs = MAX_UNSHARED_SYNCS;
        }
        if self.unshared_syncs > MAX_UNSHARED_SYNCS {
            if self.has_sent {
                // Let the sending tasks run before the commit blocks this thread.
                yield_now().await;
            }
            return Ok(());
        }

        let started = Instant::now();
        while matches!(self.disk, Disk::Idle { .. }) && started.elapsed() < GROUP_COMMIT_WINDOW {
            // The first yield lets the runtime poll the sockets, and the second runs the tasks that read
            // them.
            yield_now().await;
            yield_now().await;
            let envelopes = self.wire.try_receive_many(BATCH_SIZE);
            let has_requests = self.inner.take_requests(BATCH_SIZE);
            if !has_requests && envelopes.is_empty() {
                break;
            }
            self.unshared_syncs = 0;
            for envelope in envelopes {
                self.receive(envelope)?;
            }
            self.inner.serve(self.clock.now_us())?;
            if let Some(more_writes) = self.act()? {
                writes.extend(more_writes);
            }
            writes.append(&mut self.inner.take_unsynced());
        }
        Ok(())
    }

    /// Schedules the sync marker, and reports the completed sync to the engine.
    fn synced(&mut self) {
        let now_us = self.clock.now_us();
        self.marker_due_us = match self.disk {
            Disk::None => None,
            _ => Some(now_us + MARKER_DELAY_US),
        };
        self.gate.synced();
        self.inner.synced(now_us);
    }

    fn wakes_at(&mut self) -> Option<Instant> {
        let delayed = self.outbox.next_due_us();
        let engine = if self.halted { None } else { self.inner.wakes_at() };
        let deadlines = [delayed, engine, self.marker_due_us, self.silence.due_us(), self.gate.wakes_at_us()];
        let earliest_us = deadlines.into_iter().flatten().min()?;
        Some(self.clock.instant(earliest_us))
    }

    fn report_silent_peers(&mut self) {
        if let Some(notice) = self.silence.take_notice(self.inner.is_waiting()) {
            warn(notice.describe(self.options.me, self.wire.counts(), &self.addresses));
        }
    }

    /// Handles what is due: the sync marker, the report of silent peers, the gate's save, and the process's own events.
    fn wake(&mut self) -> Result<(), NodeError> {
        let now_us = self.clock.now_us();
        if self.marker_due_us.is_some_and(|at| at <= now_us) {
            self.marker_due_us = None;
            self.disk.mark()?;
        }
        if self.silence.due_us().is_some_and(|at| at <= now_us) {
            self.report_silent_peers();
        }
        self.gate.wake(now_us);
        self.flush_gate();
        if !self.halted {
            self.inner.wake(now_us)?;
            // Deliver any further messages that the node has sent to itself.
            for _ in 1..BATCH_SIZE {
                if self.options.halt_after.is_some() || self.inner.wakes_at() != Some(0) {
                    break;
                }
                self.inner.wake(now_us)?;
            }
        }
        Ok(())
    }

    /// Writes the pending events to the trace, if there is one. Also halts the node if it has sent its
    /// `halt_after` message, and notes the senders of watched messages.
    fn record(&mut self) -> io::Result<()> {
        let events = self.inner.take_events();
        for event in &events {
            let Some(name) = event.name.as_deref() else { continue };
            if event.kind == Kind::Send && self.options.halt_after.as_deref() == Some(name) {
                self.halted = true;
            }
            if event.kind == Kind::Deliver
                && self.options.watched_message.as_deref() == Some(name)
                && let Some(sender) = &event.peer
            {
                self.watched_senders.push(sender.clone());
            }
        }

        match &mut self.recording {
            Some(recording) => recording.add(events),
            None => Ok(()),
        }
    }

    /// Records the pending events, and executes all actions except a commit, whose writes it returns.
    fn act(&mut self) -> Result<Option<Vec<Write>>, NodeError> {
        // Recording may halt the node. That is reported once, after the pending actions.
        let was_halted = self.halted;
        self.record()?;

        let has_answered_clients = self.inner.answer();
        if has_answered_clients {
            self.has_sent = true;
        }

        let watched_senders = std::mem::take(&mut self.watched_senders);
        let mut envelopes = Vec::new();
        let commit = self.inner.act(&watched_senders, &mut envelopes);
        for (to, envelope) in envelopes {
            self.send(to, envelope);
        }

        if self.halted && !was_halted {
            self.inner.notify_halted();
        }
        Ok(commit)
    }

    /// Executes all pending actions, including commits.
    async fn execute_actions(&mut self) -> Result<(), NodeError> {
        while let Some(mut writes) = self.act()? {
            self.group_commit(&mut writes).await?;
            let threshold = if self.unshared_syncs > MAX_UNSHARED_SYNCS {
                IDLE_INLINE_COMMIT_THRESHOLD
            } else {
                INLINE_COMMIT_THRESHOLD
            };
            self.gate.observe(&writes);
            self.flush_gate();

            let checkpoint = self.inner.take_background_checkpoint();
            let is_in_progress = self.disk.commit(writes, checkpoint, threshold)?;
            if !is_in_progress {
                self.synced();
            }
        }
        Ok(())
    }

    fn send(&mut self, to: NodeId, envelope: Envelope) {
        self.has_sent = true;
        self.silence.sent(to, || self.clock.now_us());
        if self.outbox.is_transparent() {
            self.gate.send(to, envelope);
            self.flush_gate();
            return;
        }
        let name = self.inner.message_name(&envelope);
        self.outbox.push(Outgoing { to, name, envelope }, self.clock.now_us());
        self.release_batch();
    }

    async fn shut_down(&mut self, shutdown: Shutdown) -> Result<(), NodeError> {
        if shutdown == Shutdown::Graceful {
            self.finish_accepted_work().await?;
        }
        self.record()?;
        self.save().await?;

        let has_announced = self.gate.close();
        self.flush_gate();
        if shutdown == Shutdown::Graceful {
            self.wire.flush(FLUSH_TIMEOUT).await;
        } else if has_announced {
            let _ = timeout(LAST_ANNOUNCEMENT_TIMEOUT, self.wire.flush(FLUSH_TIMEOUT)).await;
        }
        Ok(())
    }

    /// Delivers the gateway's queued requests, and completes every sync, which releases the messages that wait for it.
    /// It ends even under load, because the process receives no other event.
    async fn finish_accepted_work(&mut self) -> Result<(), NodeError> {
        // Without `unconstrained`, tokio would interrupt a long queue, and the timeout could then cut it short.
        let last_requests = unconstrained(poll_fn(|context| self.inner.poll_last_requests(context)));
        if timeout(FLUSH_TIMEOUT, last_requests).await.is_err() {
            warn(format_args!(
                "{}: a request may be lost, because its sender has not used its reserved place within {FLUSH_TIMEOUT:?}",
                self.wire.counts().node(self.options.me)
            ));
        }
        self.inner.serve(self.clock.now_us())?;
        loop {
            if let Disk::Committing(_) = self.disk {
                self.disk.finished().await?;
                self.synced();
            }
            let Some(writes) = self.act()? else { return Ok(()) };
            self.gate.observe(&writes);
            self.flush_gate();
            let is_in_progress = self.disk.commit(writes, None, INLINE_COMMIT_THRESHOLD)?;
            if !is_in_progress {
                self.synced();
            }
        }
    }

    /// Prepares for a clean shutdown: waits for the commit in progress, then commits the unsynced writes.
    async fn save(&mut self) -> Result<(), NodeError> {
        if let Disk::Committing(_) = self.disk {
            self.disk.finished().await?;
            self.gate.synced();
        }
        let unsynced = self.inner.take_unsynced();
        if !unsynced.is_empty() {
            let is_in_progress = self.disk.commit(unsynced, None, INLINE_COMMIT_THRESHOLD)?;
            if is_in_progress {
                self.disk.finished().await?;
            }
        }
        Ok(self.disk.mark()?)
    }
}
