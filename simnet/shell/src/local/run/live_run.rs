//! A whole run of real processes: the driver plays a cluster on the hosts of a [world](World), kills and restarts nodes as planned, and collects the
//! trace.
//!
//! A lab needs three parts for it:
//!
//! 1. A hidden subcommand, or a hidden argument, takes [`Options`] and passes them to [`child::play`](crate::local::child::play) with the cluster: one node.
//! 2. `run --on local` fills in a [`LiveRun`], and calls [`LiveRun::play`] with the command that starts one node, and with a handler for the news.
//! 3. The trace goes to [`Replay::run`](crate::local::replay::Replay::run) with the lab's monitors, like a trace of the simulation.
//!
//! ```
//! use simnet::local::node::Options;
//! use simnet::local::live_run::{LiveRun, News};
//! use simnet::local::transport::TransportKind;
//! use simnet::{Cluster, Observe, Plan};
//! use std::process::Command;
//! use std::time::Duration;
//!
//! fn run_local<P: Observe<Output: serde::de::DeserializeOwned>>(cluster: &Cluster<P>) -> Result<(), Box<dyn std::error::Error>> {
//!     let faults = Plan::new();
//!     let run = LiveRun {
//!         transport: TransportKind::Datagram,
//!         limit: Duration::from_secs(10),
//!         ..LiveRun::new("02-messages", cluster, 7, &faults)
//!     };
//!     let program = std::env::current_exe()?;
//!     let mut told = Vec::new();
//!     let played = run.play(
//!         |node: &Options| {
//!             let mut command = Command::new(&program);
//!             command.args(["node", "--options", &node.to_string()]);
//!             Ok(command)
//!         },
//!         |news| {
//!             if let News::Told(node, output) = news {
//!                 told.push((node, output));
//!             }
//!             // All is done when each node has told something.
//!             told.len() == cluster.names().len()
//!         },
//!     )?;
//!     println!("{} events, {:?}", played.trace.events.len(), played.faults());
//!     Ok(())
//! }
//! ```

pub(crate) use super::driver::Description;
use super::driver::{Driver, Start, Watch};
use super::run_folder::RunFolder;
use super::world::{ThisMachine, World};
use crate::local::engine::header;
use crate::local::fault_injector::BadWire;
use crate::local::node::{Options, WireReport};
use crate::local::recording::collect;
use crate::local::replay::{Replay, Replayed};
use crate::local::transport::TransportKind;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};
use simnet_core::delay::Delay;
use simnet_core::fault::{Fault, Plan};
use simnet_core::report::{LiveReplay, RunReport};
use simnet_core::topology::CUT;
use simnet_core::trace::{Event, Kind, Name, ReadError, Trace};
use simnet_core::{Cluster, NodeId, Observe, Process, TraceHash};
use std::collections::BTreeMap;
use std::hash::Hasher;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// The run to play. Anything without a field here, such as the weather's delay, follows from the real network.
#[derive(Debug)]
pub struct LiveRun<'a, P: Process> {
    /// The lab's folder, for the header of the trace.
    pub lab: &'a str,
    /// The run, in words.
    pub described: String,
    /// The nodes.
    pub cluster: &'a Cluster<P>,
    /// The seed of the processes' random choices. Real networks and disks follow none.
    pub seed: u64,
    /// The faults. A crash is a kill -9 in every world; other faults depend on the [world](World::can), and the driver names those that it has to
    /// leave out.
    pub faults: &'a Plan,
    /// The transport.
    pub transport: TransportKind,
    /// Fault injection below it, where messages are datagrams. With other transports the driver leaves it out, and reports that.
    pub wire: BadWire,
    /// How long each message waits before it leaves, besides the network's own delay.
    pub delay: Delay,
    /// Kills that are triggered by a message.
    pub ambush: Option<Ambush>,
    /// How long the run may take.
    pub limit: Duration,
}

/// Nodes that are killed at a moment of the protocol that no timer could hit.
#[derive(Clone, Debug)]
pub struct Ambush {
    /// Each is killed once, and started again at once.
    pub nodes: Vec<NodeId>,
    /// The trigger: its first message of this name has left and arrived somewhere. In between it does nothing.
    pub after: String,
    /// Restart on an empty folder instead of its data: so the node forgets its promises, which a correct protocol must not allow.
    pub forget: bool,
}

/// News from a run while it plays.
#[derive(Clone, Debug)]
pub enum News<O> {
    /// A process has this output.
    Told(NodeId, O),
    /// A node was killed: it forgets everything that it had not stored.
    Killed(NodeId),
    /// A node that was killed runs again.
    StartedAgain(NodeId),
}

/// The result of a run.
#[derive(Clone, Debug)]
pub struct Played {
    /// The whole run.
    pub trace: Trace,
    /// The counters of the sockets.
    pub wire: WireReport,
    /// How many nodes were killed.
    pub kills: u64,
    /// A signal has ended the run.
    pub interrupted: bool,
}

impl Played {
    /// How often each kind of fault took effect.
    pub fn faults(&self) -> BTreeMap<&'static str, u64> {
        let done = self.wire.mischief;
        let all = [
            // A node may be killed before it has recorded anything, so the driver counts the kills.
            ("crash", self.kills),
            ("drop", done.dropped),
            ("duplicate", done.duplicated),
            ("reorder", done.reordered),
        ];
        let mut faults = BTreeMap::new();
        faults.extend(all.into_iter().filter(|(_, count)| *count > 0));
        for event in &self.trace.events {
            let is_named = |kind: &&str| Some(*kind) == event.name.as_deref();
            let kind = match event.kind {
                Kind::Pause => Some("pause"),
                Kind::Partition => Fault::KINDS.into_iter().chain([CUT]).find(is_named),
                _ => None,
            };
            kind.into_iter().for_each(|kind| *faults.entry(kind).or_default() += 1);
        }
        faults
    }

    /// A fingerprint of this one run, which no seed can repeat.
    pub fn hash(&self) -> TraceHash {
        let mut hash = TraceHash::default();
        for event in &self.trace.events {
            hash.write(serde_json::to_string(event).unwrap_or_default().as_bytes());
        }
        hash
    }
}

/// Why a run could not be played to its end. None of its processes or files are left behind.
#[derive(Debug, thiserror::Error)]
pub enum LiveRunError {
    /// The system refuses.
    #[error("{what}: {error}")]
    System {
        /// The action that failed.
        what: String,
        /// The system's error.
        error: io::Error,
    },
    /// A node has ended by itself, without a broken rule.
    #[error("{0} has ended by itself; what it said stands above")]
    Ended(Name),
    /// The output of a node is not of this protocol.
    #[error("{node} reported `{output}`, expected an output of this protocol: {error}")]
    Output {
        /// The node.
        node: Name,
        /// The output.
        output: String,
        /// The error of the parser.
        error: serde_json::Error,
    },
    /// A trace of some node cannot be read.
    #[error("the nodes' traces cannot be merged: {0}")]
    Traces(#[from] ReadError),
    /// No node has recorded anything.
    #[error("no node has recorded anything")]
    Silent,
}

pub(super) fn failed(what: impl Into<String>) -> impl FnOnce(io::Error) -> LiveRunError {
    let what = what.into();
    |error| LiveRunError::System { what, error }
}

impl<'a, P: Process<Output: DeserializeOwned>> LiveRun<'a, P> {
    /// A run by TCP without added faults, of ten seconds at most.
    pub fn new(lab: &'a str, cluster: &'a Cluster<P>, seed: u64, faults: &'a Plan) -> Self {
        LiveRun {
            lab,
            described: format!("{} nodes as processes", cluster.names().len()),
            cluster,
            seed,
            faults,
            transport: TransportKind::Tcp,
            wire: BadWire::NONE,
            delay: Delay::NONE,
            ambush: None,
            limit: Duration::from_secs(10),
        }
    }

    /// Plays it as processes of this machine: [`play_in`](LiveRun::play_in) the [local world](ThisMachine).
    ///
    /// # Errors
    /// When the run cannot be played to its end.
    pub fn play(
        &self,
        command: impl Fn(&Options) -> io::Result<Command>,
        watch: impl FnMut(News<P::Output>) -> bool,
    ) -> Result<Played, LiveRunError> {
        self.play_in(&mut ThisMachine, command, watch)
    }

    /// Plays it on the hosts of `world`, until `watch` returns that all is done and all planned faults have happened, until the limit is reached, or
    /// until a signal comes. It reports its actions on standard error, beginning with the faults of the plan that this world cannot carry out.
    ///
    /// `command` makes the command that would play one node on this machine; the world starts it on the node's host. `watch` gets the news, and
    /// returns each time whether all is done. No process and no file of the run outlives this call.
    ///
    /// # Errors
    /// When the run cannot be played to its end.
    pub fn play_in(
        &self,
        world: &mut dyn World,
        command: impl Fn(&Options) -> io::Result<Command>,
        mut watch: impl FnMut(News<P::Output>) -> bool,
    ) -> Result<Played, LiveRunError> {
        let description = Description {
            lab: self.lab,
            described: &self.described,
            roster: self.cluster.roster(),
            seed: self.seed,
            faults: self.faults,
            transport: self.transport,
            wire: self.wire,
            delay: self.delay,
            ambush: self.ambush.as_ref(),
            limit: self.limit,
        };
        let mut watch = |news: &News<Value>| {
            Ok(watch(match *news {
                News::Told(node, ref output) => News::Told(node, Deserialize::deserialize(output)?),
                News::Killed(node) => News::Killed(node),
                News::StartedAgain(node) => News::StartedAgain(node),
            }))
        };
        play(&description, world, &command, &mut watch)
    }
}

/// [`LiveRun::play_in`], with outputs as JSON.
pub(crate) fn play(
    description: &Description<'_>,
    world: &mut dyn World,
    command: Start<'_>,
    watch: Watch<'_>,
) -> Result<Played, LiveRunError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(failed("no runtime can be had"))?;
    let folder = RunFolder::make(description.lab).map_err(failed("no temporary folder can be made"))?;
    let mut driver = Driver::new(description, world, folder.path(), command, watch);
    let played = runtime.block_on(driver.run());
    let dead = driver.dead();
    let Driver { kills, ended, troubles, .. } = driver;
    // The world is cleaned up even after a failed run; the first error has the cause.
    let closed = world.close().map_err(failed(format!("the {} world cannot be cleaned up", world.name())));
    let (wire, interrupted) = played?;
    closed?;
    let &Description { lab, seed, roster, described, .. } = description;
    let nothing = || Trace { header: header(lab, seed, &roster.names, described), events: Vec::new() };
    let told = collect(&traces(folder.path()), &dead)?;
    // A signal may come before any node has begun its trace.
    let mut trace = told.or_else(|| interrupted.then(nothing)).ok_or(LiveRunError::Silent)?;
    folder.remove().map_err(failed("the run's temporary folder cannot be removed"))?;
    trace.header.world = world.name().to_string();
    // A host need not have the driver's environment.
    trace.header.commit = simnet_core::trace::commit();
    insert(&mut trace, troubles);
    if let Some(node) = ended
        && !trace.events.iter().any(|event| event.kind == Kind::Violation)
    {
        return Err(LiveRunError::Ended(node));
    }
    Ok(Played { trace, wire, kills, interrupted })
}

/// Where the nodes write their traces, below the run's folder.
pub(super) fn traces(folder: &Path) -> PathBuf {
    folder.join("traces")
}

/// Inserts the driver's actions on nodes and network into the trace, each at its time.
fn insert(trace: &mut Trace, troubles: Vec<Event>) {
    for trouble in troubles {
        let events = &mut trace.events;
        let (mut from, mut event) = (0, trouble);
        if event.kind == Kind::Crash {
            // The nodes' traces have the crash, but not its time: a killed process has only a last event.
            let Some(place) = crash_at(events, &event) else { continue };
            (from, event) = (place, Event { at: event.at, ..events.remove(place) });
        }
        let later = events[from..].iter().position(|other| other.at > event.at);
        events.insert(later.map_or(events.len(), |later| from + later), event);
    }
    trace.events.iter_mut().zip(0..).for_each(|(event, seq)| event.seq = seq);
}

/// The crash of this node that lies between its last event before this kill and its first event after it.
fn crash_at(events: &[Event], kill: &Event) -> Option<usize> {
    let mut own = events.iter().enumerate().filter(|(_, event)| event.node == kill.node).peekable();
    while let Some((place, event)) = own.next() {
        let is_over = own.peek().is_none_or(|(_, next)| next.at > kill.at);
        if event.kind == Kind::Crash && event.at <= kill.at && is_over {
            return Some(place);
        }
    }
    None
}

impl<'a, P: Observe<Output: DeserializeOwned>> LiveReplay<'a> for Replay<'_, P> {
    type Run = LiveRun<'a, P>;
    type Played = Played;

    fn report(&'a self, run: &LiveRun<'a, P>, played: &Played) -> RunReport<'a> {
        played.report(run.lab, run.transport, &self.replayed, self.waits())
    }
}

impl Played {
    /// The world's part of the report.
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
        crate::local::merge::event(at, kind, node.map(Name::from))
    }

    #[test]
    fn kills_pauses_and_cuts_stand_in_the_trace_at_their_time() {
        let (a, b) = (Some("a"), Some("b"));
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
        let troubles = vec![
            event(20, Kind::Crash, a),
            event(15, Kind::Partition, None),
            event(40, Kind::Crash, a),
            // This one was killed before it had recorded any event of that life.
            event(41, Kind::Crash, b),
        ];
        insert(&mut trace, troubles);
        let told: Vec<(u64, u64, Kind)> =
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
        ];
        assert_eq!(told, expected);
    }
}
