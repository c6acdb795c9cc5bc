//! A live run: a driver runs a cluster of real processes on the hosts of a [world](World), injects the
//! planned faults, and collects the trace.
//!
//! A lab needs three things for a live run:
//!
//! 1. A hidden subcommand or argument that runs one node, by passing [`Options`] and the cluster to
//!    [`child::play`](crate::local::child::play).
//! 2. A `run --on local` command that fills in a [`LiveRun`] and calls [`LiveRun::play`], with the command
//!    that starts a node and an event handler.
//! 3. A call to [`Replay::run`](crate::local::replay::Replay::run), which checks the trace with the lab's
//!    monitors, as for a simulated run.
//!
//! ```
//! use simnet::local::node::Options;
//! use simnet::local::live_run::{LiveRun, RunEvent};
//! use simnet::local::transport::TransportKind;
//! use simnet::{Cluster, Observe, Plan};
//! use std::process::Command;
//! use std::time::Duration;
//!
//! fn run_local<P>(cluster: &Cluster<P>) -> Result<(), Box<dyn std::error::Error>>
//! where
//!     P: Observe<Output: serde::de::DeserializeOwned>,
//! {
//!     let faults = Plan::new();
//!     let run = LiveRun {
//!         transport: TransportKind::Datagram,
//!         limit: Duration::from_secs(10),
//!         ..LiveRun::new("02-messages", cluster, 7, &faults)
//!     };
//!     let program = std::env::current_exe()?;
//!     let mut collected = Vec::new();
//!     let result = run.play(
//!         |node: &Options| {
//!             let mut command = Command::new(&program);
//!             command.args(["node", "--options", &node.to_string()]);
//!             Ok(command)
//!         },
//!         |run_event| {
//!             if let RunEvent::Told(node, output) = run_event {
//!                 collected.push((node, output));
//!             }
//!             // Stop once there are as many outputs as nodes.
//!             collected.len() == cluster.names().len()
//!         },
//!     )?;
//!     println!("{} events, {:?}", result.trace.events.len(), result.faults());
//!     Ok(())
//! }
//! ```

use super::driver::Description;
use super::driver::{Driver, Start, Watch};
use super::host_load::LoadMeter;
use super::injection::{self, Injection};
use super::lateness::Lateness;
use super::notes::Notes;
use super::run_folder::RunFolder;
use super::world::{ThisMachine, World};
use super::{silent_links, stalls};
use crate::local::process::child::Signals;
use crate::local::process::engine::header;
use crate::local::process::node::{Options, WireReport};
use crate::local::record::merge::crash_after;
use crate::local::record::recording::collect;
use crate::local::record::replay::{Replay, Replayed};
use crate::local::wire::fault_injector::WireFaults;
use crate::local::wire::transport::TransportKind;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};
use simnet_core::delay::Delay;
use simnet_core::fault::{Fault, Plan};
use simnet_core::report::{LiveReplay, RunReport};
use simnet_core::text::warn;
use simnet_core::time::micros;
use simnet_core::topology::CUT;
use simnet_core::trace::{Event, Kind, Name, ReadError, Trace};
use simnet_core::{Cluster, NodeId, Observe, Process, TraceHash};
use std::collections::BTreeMap;
use std::hash::Hasher;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// The limit on open files that a run asks for. The driver has several pipes per node, and a node has a connection to
/// each of its peers, so the 256 files that a terminal on macOS allows are too few.
pub(crate) const OPEN_FILES_LIMIT: u64 = 4_096;

/// The configuration of a live run. Network conditions that have no field here are those of the real network.
#[derive(Debug)]
pub struct LiveRun<'a, P: Process> {
    /// The lab's directory name, for the trace header.
    pub lab: &'a str,
    /// A description of the run, for the trace header.
    pub described: String,
    /// The nodes to run, one OS process each.
    pub cluster: &'a Cluster<P>,
    /// The seed for the processes' random choices. It does not control the timing of real networks and disks.
    pub seed: u64,
    /// The faults to inject. A crash is a SIGKILL in every world. Support for other faults depends on the
    /// [world](World::can), and the driver warns about those that it skips.
    pub faults: &'a Plan,
    /// The transport that carries messages between the nodes.
    pub transport: TransportKind,
    /// The faults to inject into a datagram-based transport. With other transports, the driver skips them
    /// with a warning.
    pub wire: WireFaults,
    /// An artificial delay before each message is sent, on top of the real network's.
    pub delay: Delay,
    /// If set, kills nodes right after they send a given message, instead of at a planned time.
    pub ambush: Option<KillTrigger>,
    /// The time limit, measured from the start of the nodes.
    pub limit: Duration,
}

/// Kills nodes right after they send a given message, at a point in the protocol that a timed fault could not
/// hit.
#[derive(Clone, Debug)]
pub struct KillTrigger {
    /// The nodes to kill. Each is killed once and restarted immediately.
    pub nodes: Vec<NodeId>,
    /// The name of the trigger message. A node halts after sending the first such message, and is killed once
    /// that message has been received.
    pub after: String,
    /// Whether to restart with an empty data directory. The node then forgets its promises, which a correct
    /// protocol must not allow.
    pub forget: bool,
}

/// An event that the driver reports while a run is in progress.
#[derive(Clone, Debug)]
pub enum RunEvent<O> {
    /// A node's process emitted this output.
    Told(NodeId, O),
    /// A node was killed, and lost everything that it had not stored.
    Killed(NodeId),
    /// A killed node was restarted.
    Restarted(NodeId),
}

/// The result of a live run.
#[derive(Clone, Debug)]
pub struct LiveRunResult {
    /// The merged trace of all nodes, including the injected faults.
    pub trace: Trace,
    /// The transport counters, summed over the nodes.
    pub wire: WireReport,
    /// The number of times that a node was killed.
    pub kills: u64,
    /// Whether a signal ended the run.
    pub interrupted: bool,
}

impl LiveRunResult {
    /// How often each kind of fault took effect.
    pub fn faults(&self) -> BTreeMap<&'static str, u64> {
        let injected = self.wire.injected_faults;
        let all = [
            // A node may be killed before it has recorded anything, so use the kill counter instead of
            // counting crashes in the trace.
            ("crash", self.kills),
            ("drop", injected.dropped),
            ("duplicate", injected.duplicated),
            ("reorder", injected.reordered),
        ];
        let mut faults = BTreeMap::new();
        faults.extend(all.into_iter().filter(|(_, count)| *count > 0));
        for event in &self.trace.events {
            let is_named = |kind: &&str| Some(*kind) == event.name.as_deref();
            let kind = match event.kind {
                Kind::Pause => Some("pause"),
                Kind::Partition | Kind::Fault => Fault::KINDS.into_iter().chain([CUT]).find(is_named),
                _ => None,
            };
            if let Some(kind) = kind {
                *faults.entry(kind).or_default() += 1;
            }
        }
        faults
    }

    /// Returns a hash of this run's trace. Unlike that of a simulated run, it cannot be reproduced from the
    /// seed.
    pub fn hash(&self) -> TraceHash {
        let mut hash = TraceHash::default();
        for event in &self.trace.events {
            hash.write(serde_json::to_string(event).unwrap_or_default().as_bytes());
        }
        hash
    }
}

/// Why a run could not be completed. None of its processes or files are left behind.
#[derive(Debug, thiserror::Error)]
pub enum LiveRunError {
    /// An operating system operation failed.
    #[error("{what}: {error}")]
    System {
        /// The action that failed.
        what: String,
        /// The system's error.
        error: io::Error,
    },
    /// A node exited unexpectedly, without an invariant violation.
    #[error("{0} exited unexpectedly; see its output above")]
    Ended(Name),
    /// A node's output could not be decoded as this protocol's output type.
    #[error("{node} reported `{output}`, which is not an output of this protocol: {error}")]
    Output {
        /// The node that emitted the output.
        node: Name,
        /// The output, as JSON text.
        output: String,
        /// The deserialization error.
        error: serde_json::Error,
    },
    /// A node's trace file could not be read.
    #[error("could not merge the nodes' traces: {0}")]
    Traces(#[from] ReadError),
    /// No node wrote a trace file.
    #[error("no node wrote a trace file")]
    Silent,
}

pub(super) fn failed(what: impl Into<String>) -> impl FnOnce(io::Error) -> LiveRunError {
    let what = what.into();
    |error| LiveRunError::System { what, error }
}

impl<'a, P: Process<Output: DeserializeOwned>> LiveRun<'a, P> {
    /// Creates a run over TCP, with no added delay or datagram faults and a time limit of 10 s.
    pub fn new(lab: &'a str, cluster: &'a Cluster<P>, seed: u64, faults: &'a Plan) -> Self {
        LiveRun {
            lab,
            described: format!("{} nodes as processes", cluster.names().len()),
            cluster,
            seed,
            faults,
            transport: TransportKind::Tcp,
            wire: WireFaults::NONE,
            delay: Delay::NONE,
            ambush: None,
            limit: Duration::from_secs(10),
        }
    }

    /// Runs the cluster on this machine. This is [`play_in`](LiveRun::play_in) with the [local
    /// world](ThisMachine).
    ///
    /// # Errors
    /// Fails if the run cannot be completed.
    pub fn play(
        &self,
        command: impl Fn(&Options) -> io::Result<Command>,
        watch: impl FnMut(RunEvent<P::Output>) -> bool,
    ) -> Result<LiveRunResult, LiveRunError> {
        self.play_in(&mut ThisMachine, command, watch)
    }

    /// Runs the cluster on the hosts of `world`.
    ///
    /// The run ends when `watch` has returned `true` and all planned faults have been injected, when the time
    /// limit expires, or on a signal. The driver logs its actions to stderr, starting with the faults that
    /// this world does not support.
    ///
    /// `command` builds the command that would run a node on this machine, and the world adapts it to the
    /// node's host. `watch` receives each event and returns whether the run is done. No process or file of
    /// the run outlives this call.
    ///
    /// # Errors
    /// Fails if the run cannot be completed.
    pub fn play_in(
        &self,
        world: &mut dyn World,
        command: impl Fn(&Options) -> io::Result<Command>,
        mut watch: impl FnMut(RunEvent<P::Output>) -> bool,
    ) -> Result<LiveRunResult, LiveRunError> {
        let description = Description {
            lab: self.lab,
            described: &self.described,
            roster: self.cluster.roster(),
            seed: self.seed,
            faults: self.faults,
            transport: self.transport,
            wire: self.wire,
            delay: self.delay,
            kill_trigger: self.ambush.as_ref(),
            limit: self.limit,
            is_traced: true,
            stages: None,
        };
        let mut watch = |run_event: &RunEvent<Value>, _more_follow| {
            Ok(watch(match *run_event {
                RunEvent::Told(node, ref output) => RunEvent::Told(node, Deserialize::deserialize(output)?),
                RunEvent::Killed(node) => RunEvent::Killed(node),
                RunEvent::Restarted(node) => RunEvent::Restarted(node),
            }))
        };
        let (result, _) = play(&description, world, &command, &mut watch, &mut Notes::default())?;
        Ok(result)
    }
}

/// The type-erased implementation of [`LiveRun::play_in`], with outputs as JSON. It also returns the meter of
/// the machine's load, unless the nodes ran elsewhere, or a signal arrived before they had started.
pub(crate) fn play(
    description: &Description<'_>,
    world: &mut dyn World,
    command: Start<'_>,
    watch: Watch<'_>,
    notes: &mut Notes,
) -> Result<(LiveRunResult, Option<LoadMeter>), LiveRunError> {
    match play_until_exit(description, world, command, watch, notes)? {
        Playback { exited: Some(node), .. } => Err(LiveRunError::Ended(node)),
        Playback { result, meter, exited: None } => Ok((result, meter)),
    }
}

/// A live run that may have been cut short.
pub(crate) struct Playback {
    pub result: LiveRunResult,
    pub meter: Option<LoadMeter>,
    /// The node whose unexpected exit has ended the run.
    pub exited: Option<Name>,
}

/// Like [`play`], but if a node exits unexpectedly, it returns what has happened until then.
pub(crate) fn play_until_exit(
    description: &Description<'_>,
    world: &mut dyn World,
    command: Start<'_>,
    watch: Watch<'_>,
    notes: &mut Notes,
) -> Result<Playback, LiveRunError> {
    // A small run also works with the old limit.
    let _ = rlimit::increase_nofile_limit(OPEN_FILES_LIMIT);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(failed("could not start the tokio runtime"))?;
    // Install the handlers before anything is created, so that a signal always ends the run cleanly.
    let signals = runtime.block_on(async { Signals::listen() });
    let mut signals = signals.map_err(failed("could not install signal handlers"))?;
    let folder =
        RunFolder::make(description.lab).map_err(failed("could not create a temporary directory"))?;
    let mut driver = Driver::new(description, world, folder.path(), command, watch, notes);
    let mut result = runtime.block_on(driver.run(&mut signals));
    let dead = driver.dead();
    let Driver { kills, ended, injections, lateness, meter, todo, mut faults, duration, .. } = driver;
    if let Ok((wire, false)) = result {
        result = match world.collect(&traces(folder.path())) {
            Ok(()) => Ok((wire, false)),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => Ok((wire, true)),
            Err(error) => Err(failed("could not collect the nodes' traces")(error)),
        };
    }
    // Clean up even after a failed run, but return the run's error, because it is the root cause.
    let closed = world.close().map_err(failed(format!("could not clean up the {} world", world.name())));
    if let Some(todo) = todo.get() {
        // Exiting runs no destructors.
        drop(folder);
        closed?;
        todo.exit();
    }
    let (wire, mut interrupted) = match (result, closed) {
        (Err(cause), Err(leftovers)) => {
            warn(format_args!("warning: {leftovers}"));
            return Err(cause);
        }
        (Err(error), Ok(())) | (Ok(_), Err(error)) => return Err(error),
        (Ok(result), Ok(())) => result,
    };
    notes.add_all(world.notes());
    let &Description { lab, seed, roster, described, is_traced, .. } = description;

    let collected = if is_traced {
        runtime.block_on(collect_promptly(traces(folder.path()), dead, &mut signals, &mut interrupted))
    } else {
        Ok(None)
    };
    // Do not wait for a merge that was abandoned.
    runtime.shutdown_background();
    let mut trace = match collected? {
        Some(trace) => trace,
        // A signal may arrive before any node has created its trace file.
        None if interrupted || !is_traced => {
            Trace { header: header(lab, seed, &roster.names, described), events: Vec::new() }
        }
        None => return Err(LiveRunError::Silent),
    };
    folder.remove().map_err(failed("could not remove the run's temporary directory"))?;
    trace.header.world = world.name().to_string();
    // Set the Git commit in the trace header here, because the nodes' hosts may lack the environment variable
    // that holds it.
    trace.header.commit = simnet_core::trace::commit();
    add_faults(&mut trace, description, injections, lateness, duration, notes);
    let result = LiveRunResult { trace, wire, kills, interrupted };
    let has_violation = result.trace.events.iter().any(|event| event.kind == Kind::Violation);
    if ended.is_some() && !interrupted && !has_violation {
        return Ok(Playback { result, meter, exited: ended });
    }

    let loss =
        if description.transport == TransportKind::Datagram { Some(description.wire.drop) } else { None };
    faults.retain(|planned| !silent_links::has_recorded_drops(planned, world));
    if let Some(mut note) = silent_links::note(&result.trace, &faults, micros(duration), loss) {
        if !world.is_on_this_machine() {
            note +=
                "; next: check whether a firewall or a NetworkPolicy blocks the traffic between their hosts";
        }
        notes.add(note);
    }
    Ok(Playback { result, meter, exited: None })
}

/// Adds the faults to the `trace` of a run of `duration`, each at the time at which it took effect, and notes how they
/// have turned out.
fn add_faults(
    trace: &mut Trace,
    description: &Description<'_>,
    mut injections: Vec<Injection>,
    mut lateness: Lateness,
    duration: Duration,
    notes: &mut Notes,
) {
    if description.is_traced {
        let transfers = injection::transfers(trace, &injections);
        injection::narrow(&mut injections, trace, &transfers);
        if !description.transport.has_datagrams() {
            notes.add_all(stalls::notes(&injections, &transfers, &trace.header.nodes, micros(duration)));
        }
    }

    let mut events = Vec::new();
    for Injection { mut event, window_us, step, .. } in injections {
        if !description.is_traced && event.kind != Kind::Crash {
            event.at = *window_us.end();
        }
        if let Some(step) = step {
            lateness.record_step(step, Duration::from_micros(event.at));
        }
        events.push(event);
    }
    notes.add_all(lateness.notes());

    if description.is_traced {
        // A node records its restart itself.
        events.retain(|event| event.kind != Kind::Restart);
        insert(trace, events);
    } else {
        trace.events = events;
    }
}

/// How long merging the traces may continue after a signal.
const MERGE_GRACE_PERIOD: Duration = Duration::from_secs(2);

/// Merges the traces in `folder`, and sets `interrupted` if a signal arrives meanwhile. In an interrupted run,
/// gives up after [`MERGE_GRACE_PERIOD`] and returns `None`.
async fn collect_promptly(
    folder: PathBuf,
    dead: Vec<Name>,
    signals: &mut Signals,
    interrupted: &mut bool,
) -> Result<Option<Trace>, ReadError> {
    let give_up = async {
        if !*interrupted {
            signals.arrive().await;
            *interrupted = true;
        }
        tokio::time::sleep(MERGE_GRACE_PERIOD).await;
    };
    tokio::select! {
        biased;
        collected = tokio::task::spawn_blocking(move || collect(&folder, &dead)) => {
            collected.map_err(io::Error::other)?
        }
        () = give_up => {
            warn(format_args!("the trace is left empty, because merging it takes more than {MERGE_GRACE_PERIOD:?}"));
            Ok(None)
        }
    }
}

/// Returns the subdirectory of the run directory in which the nodes write their traces.
pub(super) fn traces(folder: &Path) -> PathBuf {
    folder.join("traces")
}

/// Inserts the injected faults into the trace, each at its time.
fn insert(trace: &mut Trace, mut fault_events: Vec<Event>) {
    // The crashes come first, because `crash_at` would take a pause for an event of the node itself.
    fault_events.sort_by_key(|event| event.kind != Kind::Crash);
    for fault_event in fault_events {
        let events = &mut trace.events;
        let mut from = 0;
        let mut event = fault_event;
        let first_own = events.iter().position(|other| other.node == event.node);
        if event.kind == Kind::Crash && first_own.is_none_or(|first| events[first].at > event.at) {
            // The node was killed before it had started, so merging has taken its restart for its start.
            if let Some(first) = first_own
                && events[first].kind == Kind::Start
            {
                events[first].kind = Kind::Restart;
            }
        } else if event.kind == Kind::Crash {
            add_final_crash(events, &event);
            // Merging placed the crash at the node's last event, so move it to the actual time of the kill.
            let Some(position) = crash_at(events, &event) else { continue };
            from = position;
            event = Event { at: event.at, ..events.remove(position) };
        }
        let later = events[from..].iter().position(|other| other.at > event.at);
        match later {
            Some(later) => events.insert(from + later, event),
            None => events.push(event),
        }
    }
    for (event, seq) in trace.events.iter_mut().zip(0..) {
        event.seq = seq;
    }
}

/// Adds the crash that merging cannot infer: that of a node which was restarted after `kill`, but has recorded nothing
/// more before the end of the run.
fn add_final_crash(events: &mut Vec<Event>, kill: &Event) {
    let Some(position) = events.iter().rposition(|event| event.node == kill.node) else { return };
    let last = &events[position];
    if last.kind != Kind::Crash && last.at <= kill.at {
        events.insert(position + 1, crash_after(last));
    }
}

/// Returns the index of the crash event for `kill`: the one between the node's last event before the kill and
/// its first event after it.
fn crash_at(events: &[Event], kill: &Event) -> Option<usize> {
    let mut own = events.iter().enumerate().filter(|(_, event)| event.node == kill.node).peekable();
    while let Some((position, event)) = own.next() {
        let is_last_before_kill = own.peek().is_none_or(|(_, next)| next.at > kill.at);
        if event.kind == Kind::Crash && event.at <= kill.at && is_last_before_kill {
            return Some(position);
        }
    }
    None
}

impl<'a, P: Observe<Output: DeserializeOwned>> LiveReplay<'a> for Replay<'_, P> {
    type Run = LiveRun<'a, P>;
    type Played = LiveRunResult;

    fn report(&'a self, run: &LiveRun<'a, P>, result: &LiveRunResult) -> RunReport<'a> {
        result.report(run.lab, run.transport, &self.replayed, self.waits())
    }
}

impl LiveRunResult {
    /// Builds the part of the run report that does not depend on the lab.
    pub(crate) fn report<'a>(
        &self,
        lab: &'a str,
        transport: TransportKind,
        replayed: &'a Replayed,
        waits: Vec<String>,
    ) -> RunReport<'a> {
        let mut more = Map::new();
        more.insert("transport".to_string(), json!(transport.to_string()));
        more.insert("wire".to_string(), json!(self.wire));
        RunReport {
            lab,
            world: &replayed.header.world,
            seed: replayed.header.seed,
            nodes: replayed.header.nodes.clone(),
            outcome: Map::new(),
            done: false,
            violation: replayed.violation.as_ref(),
            unknown: None,
            tally: &replayed.tally,
            faults: self.faults(),
            idle_faults: Vec::new(),
            trace_hash: self.hash().to_string(),
            virtual_us: self.trace.events.last().map_or(0, |event| event.at),
            real_us: 0,
            trace: None,
            waits,
            more,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(at: u64, kind: Kind, node: Option<&str>) -> Event {
        crate::local::record::merge::event(at, kind, node.map(Name::from))
    }

    #[test]
    fn injected_faults_are_inserted_into_the_trace_at_their_time() {
        let a = Some("a");
        let b = Some("b");
        let events = vec![
            event(1, Kind::Start, a),
            event(2, Kind::Start, b),
            event(3, Kind::Note, a),
            event(3, Kind::Crash, a),
            event(10, Kind::Note, b),
            event(30, Kind::Restart, a),
            event(31, Kind::Crash, a),
        ];
        let mut trace = Trace { header: header("test", 1, &["a".into(), "b".into()], ""), events };
        let fault_events = vec![
            event(20, Kind::Crash, a),
            event(15, Kind::Partition, None),
            event(40, Kind::Crash, a),
            // The run has ended before the next incarnation of b recorded any event.
            event(41, Kind::Crash, b),
        ];
        insert(&mut trace, fault_events);
        let collected: Vec<(u64, u64, Kind)> =
            trace.events.iter().map(|event| (event.seq, event.at, event.kind)).collect();
        let expected = [
            (0, 1, Kind::Start),
            (1, 2, Kind::Start),
            (2, 3, Kind::Note),
            (3, 10, Kind::Note),
            (4, 15, Kind::Partition),
            (5, 20, Kind::Crash),
            (6, 30, Kind::Restart),
            (7, 40, Kind::Crash),
            (8, 41, Kind::Crash),
        ];
        assert_eq!(collected, expected);
    }
}
