//! A world is a way to start a command on a host.
//!
//! A [`LiveRun`](super::live_run::LiveRun) starts each node of a run by a command, sends the nodes each other's addresses over standard input and output,
//! kills them and starts them again. A [`World`] adds the differences between hosts: the command's prefix (`docker run -i …`, `mnexec -a PID …`), the
//! addresses, the folders as the node sees them, and the faults. [`ThisMachine`] is the simplest one; [`Docker`](super::docker::Docker) gives each
//! node a container.
//!
//! The driver calls a world in this order: [`can`](World::can) for each planned fault, [`open`](World::open), the faults as they come,
//! [`close`](World::close). It calls `close` also after an error and after Ctrl-C.

use simnet_core::NodeId;
use simnet_core::fault::Fault;
use simnet_core::trace::Name;
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// The run that is about to begin, as a world needs to know it.
#[derive(Clone, Copy, Debug)]
pub struct Run<'a> {
    /// The lab's folder: `07-paxos`.
    pub lab: &'a str,
    /// The nodes' names, by id.
    pub names: &'a [Name],
    /// The run's folder on this machine. The nodes write their data and their traces below it, so each host must see it.
    ///
    /// The driver of the run holds a lock in it: by [`is_abandoned`](super::run_folder::is_abandoned), a world distinguishes the leftovers of a
    /// killed driver from resources that another driver still uses.
    pub folder: &'a Path,
}

/// The host of one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Host {
    /// The prefix of the node's command line, which starts the program on this host. Empty on this machine.
    pub prefix: Vec<OsString>,
    /// The node's program, as the host sees it; `None` when it sees the same as this machine.
    pub program: Option<PathBuf>,
    /// Where the node listens. Port 0 is any free one.
    pub listen: SocketAddr,
    /// The address by which the other nodes reach it; `None` when it is the one on which it listens.
    pub announce: Option<IpAddr>,
    /// The run's folder, as the node sees it.
    pub folder: PathBuf,
}

impl Host {
    /// A host that shares the files of this machine, such as a network namespace: the node listens on any free port of `address`.
    pub fn new(prefix: Vec<OsString>, address: IpAddr, folder: &Path) -> Self {
        let listen = SocketAddr::new(address, 0);
        Host { prefix, program: None, listen, announce: None, folder: folder.to_owned() }
    }

    /// The command that starts `command` on this host.
    pub(crate) fn wrap(&self, command: Command) -> Command {
        let program = self.program.as_ref().map_or(command.get_program(), |program| program.as_os_str());
        let mut words =
            self.prefix.iter().map(OsString::as_os_str).chain([program]).chain(command.get_args());
        let mut wrapped = Command::new(words.next().expect("there is a program"));
        wrapped.args(words);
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

/// Pairs of nodes: no message passes from the first to the second.
pub type Cuts = BTreeSet<(NodeId, NodeId)>;

/// A change that a world makes to its own network in the course of a run, besides the faults of the plan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// The time, after the nodes have begun.
    pub at: Duration,
    /// Whether it repairs an earlier change.
    pub heals: bool,
    /// Its name in counters: `link_down`.
    pub kind: &'static str,
    /// Its description: `link s1-s2 down`.
    pub described: String,
}

/// A way to start commands on hosts.
pub trait World {
    /// Its name in reports and traces: `local`, `docker`, `mininet`.
    fn name(&self) -> &str;

    /// Whether it can carry out this fault of the plan. The driver names each fault that it cannot before anything starts, and plays without it.
    ///
    /// The driver asks for a `pause`, which goes to [`pause`](World::pause), and for an `isolate`, a `partition` and a `one_way`, which go to
    /// [`cut`](World::cut). A `crash` is a kill in every world, and there is no way to carry out the other kinds.
    fn can(&self, fault: &Fault) -> bool;

    /// Makes a host for each node, in the order of their ids. It may also remove the leftovers of killed drivers.
    ///
    /// # Errors
    /// When something that the world needs is absent: in one line, with the way to get it.
    fn open(&mut self, run: &Run<'_>) -> io::Result<Vec<Host>>;

    /// Kills a node as `kill -9` does, and returns when it is dead. The driver itself kills the process that it has started, `process`: a world whose
    /// prefix becomes the node's program by `exec` has nothing to do.
    ///
    /// # Errors
    /// When the node may still live.
    fn kill(&mut self, node: NodeId, process: u32) -> io::Result<()> {
        let _ = (node, process);
        Ok(())
    }

    /// Stops a node from reacting until [`resume`](World::resume). By default it sends SIGSTOP to `process`, which the driver has started.
    ///
    /// # Errors
    /// When the node goes on.
    fn pause(&mut self, node: NodeId, process: u32) -> io::Result<()> {
        let _ = node;
        signal(process, Job::Stop)
    }

    /// Lets a paused node go on.
    ///
    /// # Errors
    /// When the node still does not react.
    fn resume(&mut self, node: NodeId, process: u32) -> io::Result<()> {
        let _ = node;
        signal(process, Job::Continue)
    }

    /// From now on exactly these links are cut; all others are whole. An empty set heals the network. The driver repeats the call when a node has
    /// started again while links are cut, before the others get its address.
    ///
    /// # Errors
    /// When the network could not be changed so.
    fn cut(&mut self, cuts: &Cuts) -> io::Result<()> {
        let _ = cuts;
        Err(io::ErrorKind::Unsupported.into())
    }

    /// The changes that the world makes to its own network in the course of the run. The driver calls [`change`](World::change) at the time of each,
    /// and records it.
    fn changes(&self) -> Vec<Change> {
        Vec::new()
    }

    /// Makes the change at this place of [`changes`](World::changes).
    ///
    /// # Errors
    /// When the network could not be changed so.
    fn change(&mut self, place: usize) -> io::Result<()> {
        let _ = place;
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Removes everything that this world has made for the run. All processes that the driver has started have ended.
    ///
    /// # Errors
    /// When a part cannot be removed. The message names it.
    fn close(&mut self) -> io::Result<()>;
}

/// The signals of a shell's `kill -STOP`, `kill -CONT` and `kill -KILL`.
enum Job {
    Stop,
    Continue,
    Kill,
}

/// Kills a process.
pub(crate) fn kill(process: u32) -> io::Result<()> {
    signal(process, Job::Kill)
}

#[cfg(unix)]
fn signal(process: u32, job: Job) -> io::Result<()> {
    use rustix::process::{Pid, Signal, kill_process};
    let pid = i32::try_from(process).ok().and_then(Pid::from_raw);
    let pid = pid.ok_or_else(|| io::Error::other(format!("{process} is no process")))?;
    let signal = match job {
        Job::Stop => Signal::STOP,
        Job::Continue => Signal::CONT,
        Job::Kill => Signal::KILL,
    };
    Ok(kill_process(pid, signal)?)
}

#[cfg(not(unix))]
fn signal(_: u32, _: Job) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

/// The local world: each node is a process of this machine, and listens on loopback.
#[derive(Clone, Copy, Debug, Default)]
pub struct ThisMachine;

impl World for ThisMachine {
    fn name(&self) -> &str {
        "local"
    }

    fn can(&self, fault: &Fault) -> bool {
        cfg!(unix) && matches!(fault, Fault::Pause { .. })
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
        let words = |command: &Command| -> Vec<String> {
            let words = std::iter::once(command.get_program()).chain(command.get_args());
            words.map(|word| word.to_string_lossy().into_owned()).collect()
        };
        assert_eq!(words(&here), ["/home/ada/paxos", "node", "a b"]);
        let host = Host::new(vec!["mnexec".into(), "-a".into(), "7".into()], address, Path::new("/run"));
        let there = Host { program: Some("/paxos".into()), ..host }.wrap(here);
        assert_eq!(words(&there), ["mnexec", "-a", "7", "/paxos", "node", "a b"]);
        assert_eq!(there.get_envs().count(), 1);
        assert_eq!(there.get_current_dir(), Some(Path::new("/home")));
    }
}
