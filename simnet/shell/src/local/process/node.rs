//! A node as a process of the operating system: the clock, the sockets and the files around an [`Engine`](super::engine::Engine).

use super::engine::header;
use super::inside::{Inside, Typed};
use super::polling::Polling;
use crate::local::fault_injector::{BadWire, InjectedFaults};
use crate::local::folder::Folder;
use crate::local::frame::Letter;
use crate::local::gateway::Gateway;
use crate::local::or_never;
use crate::local::recording::Recording;
use crate::local::storage::{FileStorage, Opened, StorageError};
use crate::local::transport::{Addresses, Bound, Known, Place, TransportKind, Wire};
use serde::{Deserialize, Serialize};
use simnet_core::delay::Delay;
use simnet_core::monitor::Violation;
use simnet_core::random::{Purpose, Random};
use simnet_core::storage::Write;
use simnet_core::text::warn;
use simnet_core::time::micros;
use simnet_core::trace::{Event, Kind, Name};
use simnet_core::{NodeId, Observe, Tally};
use std::collections::BTreeMap;
use std::fmt;
use std::future::{Future, pending, poll_fn};
use std::io;
use std::ops::AddAssign;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;
use tokio::task::{JoinHandle, yield_now};
use tokio::time::{Instant, sleep, sleep_until};

/// The longest time that a node waits for the beginning of the run.
pub(in crate::local) const LONGEST_AHEAD: Duration = Duration::from_secs(1);

/// The options of a node, beside its process. As text it is JSON, to fit on a command line.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Options {
    /// The lab's folder, for the header of the trace.
    pub lab: String,
    /// The run, in words.
    pub run_text: String,
    /// The run. The node refuses those of another run.
    pub run: u64,
    /// The transport.
    pub transport: TransportKind,
    /// Fault injection below it, where messages are datagrams.
    pub wire: BadWire,
    /// The seed of the processes' random choices.
    pub seed: u64,
    /// The nodes' names, by id.
    pub names: Vec<Name>,
    /// This node.
    pub me: NodeId,
    /// When the run began, in microseconds of the Unix epoch: all nodes count from there.
    pub epoch_us: u64,
    /// The folder of the node's storage. Without one, it lasts as long as the process.
    pub data: Option<PathBuf>,
    /// The folder for the trace. Without one, nothing is recorded.
    pub traces: Option<PathBuf>,
    /// How long each message waits before it leaves, besides the network's own delay. Where the transport keeps the order of sending, so does the
    /// wait.
    pub delay: Delay,
    /// After the first message of this name has left, the node stops reacting: the driver is about to kill it.
    pub halt_after: Option<String>,
    /// The node reports each message of this name that arrives.
    pub tell_of: Option<String>,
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
            .map_err(|error| format!("read `{text}`, expected the options of a node as JSON: {error}"))?;
        let nodes = options.names.len();
        if options.me.index() < nodes {
            Ok(options)
        } else {
            Err(format!("read the node {}, expected one of {nodes}", options.me))
        }
    }
}

/// Why a node has stopped before it was asked to.
#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    /// A handler has panicked.
    #[error("{0}")]
    Broken(Violation),
    /// Its storage fails. A write that fails stops the node.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The system refuses.
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl From<Violation> for NodeError {
    fn from(violation: Violation) -> Self {
        NodeError::Broken(violation)
    }
}

/// The counters of a node's sockets.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WireReport {
    /// Bytes sent, with all heads, and with retransmissions.
    pub bytes_sent: u64,
    /// Bytes received.
    pub bytes_received: u64,
    /// Messages dropped for want of room, or lost with a connection.
    pub messages_dropped: u64,
    /// How many connections or messages were refused.
    pub refusals: u64,
    /// The injected faults, in datagrams.
    pub mischief: InjectedFaults,
}

impl AddAssign for WireReport {
    fn add_assign(&mut self, more: Self) {
        self.bytes_sent += more.bytes_sent;
        self.bytes_received += more.bytes_received;
        self.messages_dropped += more.messages_dropped;
        self.refusals += more.refusals;
        self.mischief.dropped += more.mischief.dropped;
        self.mischief.duplicated += more.mischief.duplicated;
        self.mischief.reordered += more.mischief.reordered;
    }
}

/// The counters of a node.
#[derive(Clone, Debug)]
pub struct Report {
    /// Messages and bytes, counted as in the simulated world.
    pub tally: Tally,
    /// The counters of its sockets.
    pub wire: WireReport,
}

/// News from a node to the program that started it.
#[derive(Debug)]
pub enum News<'a, O> {
    /// The process has an output.
    Output(&'a O),
    /// The node has halted, as its options ask.
    Halted,
    /// A message of the name in the options has come from this node.
    Heard(&'a Name),
}

/// How often the two clocks are compared at the start.
const READINGS: u32 = 20;

/// The time of the run: the system's clock at the start, and from then on one that never runs back.
#[derive(Clone, Copy, Debug)]
pub(super) struct RunClock {
    base_us: u64,
    since: Instant,
}

impl RunClock {
    pub fn start(epoch_us: u64) -> Self {
        // Two clocks are read, and the process may lose the processor in between for longer than a message takes: the narrowest of
        // several readings counts.
        let readings = (0..READINGS).map(|_| {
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

/// The time by the system's clock, in microseconds of the Unix epoch: a run's beginning.
#[allow(
    clippy::disallowed_types,
    reason = "this is the shell: a common epoch is what all nodes' clocks share"
)]
pub fn unix_us() -> u64 {
    micros(std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap_or_default())
}

/// The node's storage: at rest, or at work in a thread that may wait for the disk.
enum Disk {
    None,
    AtRest {
        storage: Box<FileStorage<Folder>>,
        /// How long the last commit took.
        took: Duration,
    },
    AtWork(JoinHandle<Committed>),
}

/// The storage comes back, with the result, and how long it took.
type Committed = (Box<FileStorage<Folder>>, Result<(), StorageError>, Duration);

/// The node waits for a disk that was last this fast: waking a thread for it, and being woken by it, would take as long again.
const SOON: Duration = Duration::from_micros(500);
/// The same for a node that nobody else has asked for anything lately: there is no other work for which it should be free.
const SOON_ENOUGH_ALONE: Duration = Duration::from_millis(2);
/// A sync is put off for at most this long while more requests come that can share it.
const GATHERS: Duration = Duration::from_micros(200);
/// After so many waits in vain, only one sync in as many is put off: a client that waits for each answer need not wait for others as well.
const IN_VAIN: u32 = 16;
/// After a sync without another one for so long, the journal gets its mark, in microseconds: a node with work to do is not kept from it.
const MARKS_AFTER_US: u64 = 1_000;
/// So many messages of a kind are handled before the time is looked at again.
const AT_ONCE: usize = 64;
/// More bytes than this always go to a thread.
const MUCH: usize = 1 << 20;

impl Disk {
    fn open(options: &Options, repairs: bool) -> Result<(Self, Opened), NodeError> {
        let Some(folder) = &options.data else { return Ok((Disk::None, Opened::default())) };
        let (name, shown) = (&options.names[options.me.index()], folder.display());
        let (storage, opened) = FileStorage::open_for(Folder::take(folder)?, options.me, name, repairs)?;
        if let Some(damage) = storage.damage() {
            warn(format_args!(
                "{shown}: the journal is damaged {damage}; the node gets the lost entries again from the others"
            ));
        }
        if opened.torn > 0 {
            warn(format_args!("{shown}: threw away {} bytes of a write that was never synced", opened.torn));
        }
        Ok((Disk::AtRest { storage: Box::new(storage), took: Duration::MAX }, opened))
    }

    /// Makes these writes durable, or begins to. The node waits for a disk that was last faster than `patience`; a thread does for a slower one.
    /// Returns whether there is anything to wait for.
    fn commit(&mut self, writes: Vec<Write>, patience: Duration) -> Result<bool, StorageError> {
        match std::mem::replace(self, Disk::None) {
            Disk::AtRest { mut storage, took } => {
                let bytes = writes.iter().map(Write::size).sum::<usize>();
                let is_quick = took < patience && bytes < MUCH && !storage.may_take_long(bytes);
                let commit = move || {
                    let begun = Instant::now();
                    // The node adds the mark when it has a moment. Where the disk is slow, this thread does: the node must not wait for it.
                    let done =
                        if is_quick { storage.commit_unmarked(writes) } else { storage.commit(writes) };
                    (storage, done, begun.elapsed())
                };
                if is_quick {
                    let (storage, done, took) = commit();
                    *self = Disk::AtRest { storage, took };
                    return done.map(|()| false);
                }
                *self = Disk::AtWork(tokio::task::spawn_blocking(commit));
                Ok(true)
            }
            Disk::None => Ok(false),
            Disk::AtWork(_) => unreachable!("the engine asks for one commit at a time"),
        }
    }

    /// Marks the last commit as synced.
    fn mark(&mut self) -> Result<(), StorageError> {
        if let Disk::AtRest { storage, .. } = self { storage.mark() } else { Ok(()) }
    }

    /// Waits for the end of the commit that is under way. It may be dropped while it waits.
    async fn finished(&mut self) -> Result<(), StorageError> {
        let Disk::AtWork(work) = self else { return pending().await };
        let (storage, done, took) = work.await.expect("storage does not panic");
        *self = Disk::AtRest { storage, took };
        done
    }
}

struct Shell<'a, I: ?Sized> {
    options: Options,
    inside: &'a mut I,
    clock: RunClock,
    wire: Wire,
    disk: Disk,
    /// When the journal gets its mark.
    marks_at: Option<u64>,
    recording: Option<Recording>,
    /// Messages that wait before they leave, by the time when they do.
    delayed: BTreeMap<(u64, u64), (NodeId, Letter)>,
    delays: Random,
    /// For each node, when the last message to it leaves, if the transport keeps the order of sending: later messages leave no earlier.
    leaves_last: Option<Vec<u64>>,
    halted: bool,
    /// How many syncs since the last one that others shared, up to twice [`IN_VAIN`].
    alone: u32,
    /// Whether messages have been sent since the node last waited for news.
    has_sent: bool,
    /// Senders of watched messages, still to be reported.
    heard: Vec<Name>,
}

/// Runs a node until `stop` is done. It reports to `tell`, always after recording the events that led to the report.
///
/// # Errors
/// When the node cannot start, its storage fails, or a handler panics.
pub async fn run<P: Observe>(
    process: P,
    options: Options,
    bound: Bound,
    addresses: Addresses,
    tell: impl FnMut(News<'_, P::Output>),
    stop: impl Future<Output = ()>,
) -> Result<Report, NodeError> {
    run_with_gateway(process, options, bound, addresses, None, tell, stop).await
}

/// [`run`], with a gateway for programs that speak a foreign protocol.
///
/// # Errors
/// As `run`.
pub async fn run_with_gateway<P: Observe>(
    process: P,
    options: Options,
    bound: Bound,
    addresses: Addresses,
    gateway: Option<Gateway<P::Message>>,
    tell: impl FnMut(News<'_, P::Output>),
    stop: impl Future<Output = ()>,
) -> Result<Report, NodeError> {
    run_among(&mut Typed::new(process, gateway, tell), options, (bound, addresses, Vec::new()), stop).await
}

/// [`run_with_gateway`], for a node whose user has typed the addresses of all nodes.
pub(super) async fn run_among(
    inside: &mut (impl Inside + ?Sized),
    options: Options,
    (bound, addresses, hosts): (Bound, Addresses, Vec<String>),
    stop: impl Future<Output = ()>,
) -> Result<Report, NodeError> {
    let (disk, Opened { contents, written, .. }) = Disk::open(&options, inside.repairs_log())?;
    let ahead = Duration::from_micros(options.epoch_us.saturating_sub(unix_us()));
    // Another machine's clock may be wrong for good.
    sleep(ahead.min(LONGEST_AHEAD)).await;
    let clock = RunClock::start(options.epoch_us);
    let nodes = u32::try_from(options.names.len()).expect("fewer than 2^32 nodes");
    let place = Place { run: options.run, me: options.me, nodes, life: clock.now_us().max(1) };
    let recording = match &options.traces {
        Some(folder) => {
            let header = header(&options.lab, options.seed, &options.names, &options.run_text);
            Some(Recording::begin(folder, &options.names[options.me.index()], place.life, &header)?)
        }
        None => None,
    };
    inside.open(place, &options, contents);
    let delays = Random::new(options.seed, Purpose::Network);
    // Each node's wire has its own random faults.
    let wire_seed = options.seed.wrapping_add(u64::from(options.me.0) << 32);
    let leaves_last = bound.keeps_order().then(|| vec![0; options.names.len()]);
    let wire = bound.over(wire_seed, options.wire).start(place, addresses);
    wire.counts().know(Known { names: options.names.clone(), hosts });
    let mut shell = Shell {
        options,
        inside,
        clock,
        wire,
        disk,
        marks_at: None,
        recording,
        delayed: BTreeMap::new(),
        delays,
        leaves_last,
        halted: false,
        alone: 0,
        has_sent: false,
        heard: Vec::new(),
    };
    let ended = shell.live(written, stop).await;
    // The events are recorded even when the node fails.
    shell.record()?;
    ended?;
    shell.save().await?;
    let counts = shell.wire.counts();
    let wire = WireReport {
        bytes_sent: counts.bytes_sent(),
        bytes_received: counts.bytes_received(),
        messages_dropped: counts.messages_dropped(),
        refusals: counts.refusals(),
        mischief: counts.mischief_done(),
    };
    Ok(Report { tally: shell.inside.tally().clone(), wire })
}

impl<I: Inside + ?Sized> Shell<'_, I> {
    async fn live(&mut self, written: u64, stop: impl Future<Output = ()>) -> Result<(), NodeError> {
        tokio::pin!(stop);
        self.inside.start(written, self.clock.now_us())?;
        // The nodes of an experiment share one machine with many others, and do not poll.
        let is_service = self.options.data.is_some() && self.options.traces.is_none();
        let mut polling = Polling::new();
        loop {
            self.carry_out().await?;
            self.has_sent = false;
            let wakes_at = self.wakes_at();
            tokio::select! {
                () = &mut stop => return Ok(()),
                letter = self.wire.receive(), if !self.halted => self.receive(&letter)?,
                () = poll_fn(|context| self.inside.poll_requests(context)), if !self.halted => self.inside.serve(self.clock.now_us())?,
                done = self.disk.finished(), if !self.halted => {
                    done?;
                    self.synced();
                }
                () = or_never(wakes_at.map(sleep_until)) => self.wake()?,
                () = polling.begin(), if is_service => {}
            }
            polling.end();
        }
    }

    fn receive(&mut self, letter: &Letter) -> Result<(), NodeError> {
        if let Err(why) = self.inside.receive(letter, self.clock.now_us())? {
            warn(format_args!(
                "{}: refused a message of {}: {why}; start all nodes from the same build",
                self.wire.counts().node(self.options.me),
                self.wire.counts().node(letter.from)
            ));
        }
        Ok(())
    }

    /// Before a sync begins, lets messages leave that need not wait for it, and handles those that come meanwhile: the more of them share a sync, the
    /// fewer syncs there are. Adds their writes to `writes`.
    async fn gather(&mut self, writes: &mut Vec<Write>) -> Result<(), NodeError> {
        if self.options.halt_after.is_some() {
            // The node must react to nothing after that message, which leaves only when this has returned.
            return Ok(());
        }
        self.alone += 1;
        if self.alone == 2 * IN_VAIN {
            self.alone = IN_VAIN;
        }
        if self.alone > IN_VAIN {
            if self.has_sent {
                // The tasks that send have their turn before the disk has the thread.
                yield_now().await;
            }
            return Ok(());
        }
        let begun = Instant::now();
        while matches!(self.disk, Disk::AtRest { .. }) && begun.elapsed() < GATHERS {
            // The first yield lets the runtime look at the sockets, the second one lets the tasks run that read them.
            yield_now().await;
            yield_now().await;
            let letters = self.wire.waiting(AT_ONCE);
            if !self.inside.take_requests(AT_ONCE) && letters.is_empty() {
                break;
            }
            self.alone = 0;
            letters.iter().try_for_each(|letter| self.receive(letter))?;
            self.inside.serve(self.clock.now_us())?;
            writes.extend(self.act()?.into_iter().flatten());
            writes.append(&mut self.inside.take_unsynced());
        }
        Ok(())
    }

    fn synced(&mut self) {
        let now_us = self.clock.now_us();
        self.marks_at = (!matches!(self.disk, Disk::None)).then_some(now_us + MARKS_AFTER_US);
        self.inside.synced(now_us);
    }

    fn wakes_at(&mut self) -> Option<Instant> {
        let delayed = self.delayed.keys().next().map(|(at_us, _)| *at_us);
        let engine = if self.halted { None } else { self.inside.wakes_at() };
        delayed.into_iter().chain(engine).chain(self.marks_at).min().map(|at_us| self.clock.instant(at_us))
    }

    fn wake(&mut self) -> Result<(), NodeError> {
        let now_us = self.clock.now_us();
        while let Some(entry) = self.delayed.first_entry()
            && entry.key().0 <= now_us
        {
            let (to, letter) = entry.remove();
            self.wire.send(to, letter);
            self.has_sent = true;
        }
        if self.marks_at.is_some_and(|at| at <= now_us) {
            self.marks_at = None;
            self.disk.mark()?;
        }
        if !self.halted {
            self.inside.wake(now_us)?;
            // Messages of the node to itself.
            for _ in 1..AT_ONCE {
                if self.options.halt_after.is_some() || self.inside.wakes_at() != Some(0) {
                    break;
                }
                self.inside.wake(now_us)?;
            }
        }
        Ok(())
    }

    fn record(&mut self) -> io::Result<()> {
        let events = self.inside.take_events();
        let is = |event: &Event, kind: Kind, name: &Option<String>| {
            event.kind == kind && name.is_some() && event.name.as_deref() == name.as_deref()
        };
        self.halted |= events.iter().any(|event| is(event, Kind::Send, &self.options.halt_after));
        let heard = events.iter().filter(|event| is(event, Kind::Deliver, &self.options.tell_of));
        self.heard.extend(heard.filter_map(|event| event.peer.clone()));
        match &mut self.recording {
            Some(recording) => recording.add(events),
            None => Ok(()),
        }
    }

    /// Records the events, and carries out the actions but for a commit, whose writes it returns.
    fn act(&mut self) -> Result<Option<Vec<Write>>, NodeError> {
        let before = self.halted;
        self.record()?;
        let mut letters = Vec::new();
        self.has_sent |= self.inside.answer();
        let commit = self.inside.act(&std::mem::take(&mut self.heard), &mut letters);
        letters.into_iter().for_each(|(to, letter)| self.send(to, letter));
        if self.halted && !before {
            self.inside.tell_halted();
        }
        Ok(commit)
    }

    /// Carries out all actions.
    async fn carry_out(&mut self) -> Result<(), NodeError> {
        while let Some(mut writes) = self.act()? {
            self.gather(&mut writes).await?;
            let patience = if self.alone > IN_VAIN { SOON_ENOUGH_ALONE } else { SOON };
            if !self.disk.commit(writes, patience)? {
                self.synced();
            }
        }
        Ok(())
    }

    fn send(&mut self, to: NodeId, letter: Letter) {
        self.has_sent = true;
        if self.options.delay == Delay::NONE {
            self.wire.send(to, letter);
            return;
        }
        let mut leaves = self.clock.now_us() + self.options.delay.draw_us(&mut self.delays);
        if let Some(last) = &mut self.leaves_last {
            leaves = leaves.max(last[to.index()]);
            last[to.index()] = leaves;
        }
        // Ids grow, so messages that leave at one time leave in the order of sending.
        self.delayed.insert((leaves, letter.id), (to, letter));
    }

    /// Before a normal end: waits for the disk, and saves the unsynced writes.
    async fn save(&mut self) -> Result<(), NodeError> {
        if let Disk::AtWork(_) = self.disk {
            self.disk.finished().await?;
        }
        let unsynced = self.inside.take_unsynced();
        if !unsynced.is_empty() && self.disk.commit(unsynced, SOON)? {
            self.disk.finished().await?;
        }
        Ok(self.disk.mark()?)
    }
}
