//! The [`World`] trait: how to start a node's command on a host, and how to inject faults there.
//!
//! A [`LiveRun`](super::live_run::LiveRun) starts each node with a command, exchanges addresses with the
//! nodes over stdin and stdout, and kills and restarts them. A [`World`] supplies what differs between kinds
//! of host: the command prefix (`docker run -i …`, `mnexec -a PID …`), the addresses, the paths as the node
//! sees them, and the faults. [`ThisMachine`] is the simplest world; [`Docker`](super::docker::Docker) gives
//! each node a container.
//!
//! The driver calls [`can`](World::can) for each planned fault, then [`open`](World::open), then the fault
//! methods as scheduled, then [`collect`](World::collect), and finally [`close`](World::close). It calls `close`
//! even after an error or Ctrl-C.

use simnet_core::NodeId;
use simnet_core::WorldKind;
use simnet_core::fault::Fault;
use simnet_core::random::Chance;
use simnet_core::topology::LinkCount;
use simnet_core::trace::Name;
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// The note of a run in which no cut link has carried its traffic.
pub(crate) const CUTS_WITHOUT_EFFECT: &str = "topology.cuts had no effect";

/// What a world needs to know about the run that is about to start.
#[derive(Clone, Copy, Debug)]
pub struct Run<'a> {
    /// The lab's directory name, such as `07-paxos`.
    pub lab: &'a str,
    /// The names of all nodes, indexed by node ID.
    pub names: &'a [Name],
    /// The run directory on this machine. The nodes write their data and traces under it, so every host must
    /// have access to it, unless the world [collects](World::collect) the traces.
    ///
    /// The driver holds a lock in this directory. A world can use
    /// [`is_abandoned`](super::run_folder::is_abandoned) to distinguish the leftovers of a killed driver from
    /// resources that another driver is still using.
    pub folder: &'a Path,
}

/// The host of one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Host {
    /// The prefix of the node's command line, which starts the program on this host. Empty on this machine.
    pub prefix: Vec<OsString>,
    /// The path of the node's executable on the host, or `None` if it is the same as on this machine.
    pub program: Option<PathBuf>,
    /// The address that the node binds. Port 0 means any free port.
    pub listen: SocketAddr,
    /// The IP address at which peers reach the node, or `None` if it is the one in `listen`.
    pub announce: Option<IpAddr>,
    /// The path of the run directory on the host.
    pub folder: PathBuf,
}

impl Host {
    /// Creates a host that shares this machine's file system, such as a network namespace. The node listens
    /// on any free port of `address`.
    pub fn new(prefix: Vec<OsString>, address: IpAddr, folder: &Path) -> Self {
        let listen = SocketAddr::new(address, 0);
        Host { prefix, program: None, listen, announce: None, folder: folder.to_owned() }
    }

    /// Wraps `command` so that it runs on this host.
    pub(crate) fn wrap(&self, command: Command) -> Command {
        let program = match &self.program {
            Some(program) => program.as_os_str(),
            None => command.get_program(),
        };
        let mut arguments =
            self.prefix.iter().map(OsString::as_os_str).chain([program]).chain(command.get_args());
        let mut wrapped = Command::new(arguments.next().expect("there is a program"));
        wrapped.args(arguments);
        for (name, value) in command.get_envs() {
            match value {
                Some(value) => wrapped.env(name, value),
                None => wrapped.env_remove(name),
            };
        }
        if let Some(folder) = command.get_current_dir() {
            wrapped.current_dir(folder);
        }
        wrapped
    }
}

/// A set of directed links that are cut, each as a `(sender, receiver)` pair.
pub type Cuts = BTreeSet<(NodeId, NodeId)>;

/// The loss of a fraction of the packets from any of some nodes to any of some others.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PacketLoss {
    pub(super) senders: BTreeSet<NodeId>,
    pub(super) receivers: BTreeSet<NodeId>,
    pub(super) chance: Chance,
}

/// A network change that a world schedules itself in addition to the planned faults, such as a link failure
/// in a Mininet topology.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// The time since the nodes started.
    pub at: Duration,
    /// Whether this change undoes an earlier one.
    pub heals: bool,
    /// The name under which the change is counted, such as `link_down`.
    pub kind: &'static str,
    /// A description for logs and traces, such as `link s1-s2 down`.
    pub described: String,
}

/// An environment that provides a host for each node, and can inject faults.
pub trait World {
    /// Returns the name used in reports and traces, such as `local` or `docker`.
    fn name(&self) -> &str;

    /// Returns whether this world has its own means to inject `fault`. If neither it
    /// [nor the nodes](World::lets_nodes_apply_faults) have, the driver warns before the run starts, and skips the fault.
    ///
    /// The result matters only for `pause`, which is injected with [`pause`](World::pause), and for
    /// `isolate`, `partition` and `one_way`, which are injected with [`cut`](World::cut). Every world
    /// supports `crash`.
    fn can(&self, fault: &Fault) -> bool;

    /// Returns whether the nodes themselves apply those of `pause`, `isolate`, `partition`, `one_way`, `loss`, `slow`
    /// and `filter` that this world cannot inject. They need no privileges for that. The default is `false`.
    fn lets_nodes_apply_faults(&self) -> bool {
        false
    }

    /// Creates a host for each node, in node ID order. It may also remove resources that earlier, killed runs
    /// left behind.
    ///
    /// # Errors
    /// Fails if a requirement is missing. The message is one line, and explains how to meet the requirement.
    /// An error of the kind [`Interrupted`](io::ErrorKind::Interrupted) ends the run as Ctrl-C does.
    fn open(&mut self, run: &Run<'_>) -> io::Result<Vec<Host>>;

    /// Kills a node as SIGKILL does, and returns once it is dead. The driver itself kills its child
    /// `process`, so a world whose command prefix `exec`s the node's program has nothing to do.
    ///
    /// # Errors
    /// Fails if the node may still be running.
    fn kill(&mut self, node: NodeId, process: u32) -> io::Result<()> {
        let _ = (node, process);
        Ok(())
    }

    /// Reports that a killed node is listening again. Until then, its host may not be ready for [`cut`](World::cut).
    fn restarted(&mut self, node: NodeId) {
        let _ = node;
    }

    /// Pauses a node until [`resume`](World::resume). The default sends SIGSTOP to the driver's child
    /// `process`.
    ///
    /// # Errors
    /// Fails if the node could not be paused.
    fn pause(&mut self, node: NodeId, process: u32) -> io::Result<()> {
        let _ = node;
        signal(process, ProcessSignal::Stop)
    }

    /// Resumes a paused node. The default sends SIGCONT to `process`.
    ///
    /// # Errors
    /// Fails if the node is still paused.
    fn resume(&mut self, node: NodeId, process: u32) -> io::Result<()> {
        let _ = node;
        signal(process, ProcessSignal::Continue)
    }

    /// Cuts exactly these links, and restores all others. An empty set heals the network. If a node restarts
    /// while links are cut, the driver repeats the call before the other nodes learn its address.
    /// A call can also come while a node is starting, before [`restarted`](World::restarted).
    ///
    /// # Errors
    /// Fails if the network could not be reconfigured.
    fn cut(&mut self, cuts: &Cuts) -> io::Result<()> {
        let _ = cuts;
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Returns whether this world injects `loss` with [`lose_packets`](World::lose_packets).
    #[doc(hidden)]
    fn can_lose_packets(&self) -> bool {
        false
    }

    /// Applies exactly these losses, each independently of the others.
    #[doc(hidden)]
    fn lose_packets(&mut self, losses: &[PacketLoss]) -> io::Result<()> {
        let _ = losses;
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Fails if a host has been lost. The driver calls this about once per second, so it must not wait for a reply.
    #[doc(hidden)]
    fn check_hosts(&mut self) -> io::Result<()> {
        Ok(())
    }

    /// Returns the machine of each host from the last call of `open`, or nothing if the world has only this machine.
    #[doc(hidden)]
    fn machines(&self) -> Vec<String> {
        Vec::new()
    }

    /// Returns the network changes that the world itself schedules for the run. The driver calls
    /// [`change`](World::change) at the time of each, and records it in the trace.
    fn changes(&self) -> Vec<Change> {
        Vec::new()
    }

    /// Applies the change at index `index` in [`changes`](World::changes).
    ///
    /// # Errors
    /// Fails if the network could not be reconfigured.
    fn change(&mut self, index: usize) -> io::Result<()> {
        let _ = index;
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Copies the nodes' trace files into the directory `traces` on this machine, after the nodes have stopped. The
    /// default does nothing, which suits hosts that share the run directory.
    ///
    /// # Errors
    /// Fails if a file is lost. The kind [`Interrupted`](io::ErrorKind::Interrupted) has the same meaning as for
    /// [`open`](World::open).
    fn collect(&mut self, traces: &Path) -> io::Result<()> {
        let _ = traces;
        Ok(())
    }

    /// Returns whether the nodes run on this machine, so that its load says something about the run.
    fn is_on_this_machine(&self) -> bool {
        true
    }

    /// Returns whether all hosts from the last call of [`open`](World::open) read the same clock.
    fn shares_clock(&self) -> bool {
        true
    }

    /// Returns by how many microseconds the clock of a node's host is ahead of this machine's. The driver adds
    /// that to the start time that it sends to the node.
    fn clock_offset_us(&self, node: NodeId) -> i64 {
        let _ = node;
        0
    }

    /// Removes everything that this world created for the run. It is called after all of the driver's child
    /// processes have exited.
    ///
    /// # Errors
    /// Fails if a resource cannot be removed. The message names the resource.
    fn close(&mut self) -> io::Result<()>;

    /// Returns one sentence for each way in which this world departs from the experiment, such as a delay that
    /// it has rounded. The driver asks after [`open`](World::open) and again after [`close`](World::close). It
    /// prints each sentence once, and the run's report lists them under `notes`.
    ///
    /// A study merges equal sentences, so they should not contain anything that differs between runs.
    fn notes(&self) -> Vec<String> {
        Vec::new()
    }

    /// Returns the traffic on each emulated link between the last calls of `open` and `close`.
    #[doc(hidden)]
    fn link_counts(&self) -> BTreeMap<String, LinkCount> {
        BTreeMap::new()
    }
}

/// A portable stand-in for SIGSTOP, SIGCONT, SIGTERM and SIGKILL.
#[derive(Clone, Copy)]
pub(crate) enum ProcessSignal {
    Stop,
    Continue,
    #[cfg(all(unix, feature = "lab"))]
    Terminate,
    Kill,
}

/// Sends SIGKILL to the process with this PID.
pub(crate) fn kill(process: u32) -> io::Result<()> {
    signal(process, ProcessSignal::Kill)
}

pub(super) fn signal(process: u32, kind: ProcessSignal) -> io::Result<()> {
    send(process, kind, false)
}

/// Signals the process group of a wrapper's program. A group whose program has exited needs no signal.
pub(crate) fn signal_group(group: u32, kind: ProcessSignal) {
    let _ = send(group, kind, true);
    // The group's first process kills it if the wrapper dies, so that process must not stay paused.
    let _ = signal(group, ProcessSignal::Continue);
}

#[cfg(unix)]
fn send(process: u32, kind: ProcessSignal, is_group: bool) -> io::Result<()> {
    use rustix::process::{Pid, Signal, kill_process, kill_process_group};
    let pid = i32::try_from(process).ok().and_then(Pid::from_raw);
    let pid = pid.ok_or_else(|| io::Error::other(format!("{process} is not a valid process ID")))?;
    let signal = match kind {
        ProcessSignal::Stop => Signal::STOP,
        ProcessSignal::Continue => Signal::CONT,
        #[cfg(feature = "lab")]
        ProcessSignal::Terminate => Signal::TERM,
        ProcessSignal::Kill => Signal::KILL,
    };
    let sent = if is_group { kill_process_group(pid, signal) } else { kill_process(pid, signal) };
    Ok(sent?)
}

#[cfg(not(unix))]
fn send(_: u32, _: ProcessSignal, _: bool) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

/// The local world: each node is a process on this machine, listening on loopback.
#[derive(Clone, Copy, Debug, Default)]
pub struct ThisMachine;

impl World for ThisMachine {
    fn name(&self) -> &str {
        WorldKind::Local.name()
    }

    fn can(&self, fault: &Fault) -> bool {
        cfg!(unix) && matches!(fault, Fault::Pause { .. })
    }

    fn lets_nodes_apply_faults(&self) -> bool {
        true
    }

    fn open(&mut self, run: &Run<'_>) -> io::Result<Vec<Host>> {
        let host = Host::new(Vec::new(), Ipv4Addr::LOCALHOST.into(), run.folder);
        Ok(vec![host; run.names.len()])
    }

    fn close(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prefix_and_program_of_a_host_go_before_the_arguments() {
        let mut command = Command::new("/home/ada/paxos");
        command.args(["node", "a b"]).env("RUST_BACKTRACE", "1").current_dir("/home");
        let address = Ipv4Addr::LOCALHOST.into();
        let here = Host::new(Vec::new(), address, Path::new("/run")).wrap(command);
        let arguments = |command: &Command| -> Vec<String> {
            let arguments = std::iter::once(command.get_program()).chain(command.get_args());
            arguments.map(|argument| argument.to_string_lossy().into_owned()).collect()
        };
        assert_eq!(arguments(&here), ["/home/ada/paxos", "node", "a b"]);
        let host = Host::new(vec!["mnexec".into(), "-a".into(), "7".into()], address, Path::new("/run"));
        let there = Host { program: Some("/paxos".into()), ..host }.wrap(here);
        assert_eq!(arguments(&there), ["mnexec", "-a", "7", "/paxos", "node", "a b"]);
        assert_eq!(there.get_envs().count(), 1);
        assert_eq!(there.get_current_dir(), Some(Path::new("/home")));
    }
}
