//! The Mininet world: each node runs on an emulated host, and the links between hosts have the delay, jitter, loss and rate of the topology.
//!
//! The whole run lives inside the emulated network. A program that is asked for this world calls [`enter`]: it starts `mininet/run.py` of the course,
//! which builds the network in namespaces of its own, and starts the same program with the same arguments inside. There `enter` returns the
//! [`Mininet`] world, and the run goes on as in any other world. The namespaces end with their first process, so nothing survives a killed driver.

use super::world::{Change, Cuts, Host, Run, World};
use crate::local::child::Signals;
use serde::Deserialize;
use serde_json::{Value, json};
use simnet_core::fault::Fault;
use simnet_core::topology::{CUT, Placed};
use std::env;
use std::io::{self, BufRead, BufReader, Write};
use std::net::IpAddr;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::process::Command;

/// Names the socket of the driver, for the program inside.
const SOCKET: &str = "SIMNET_MININET";
/// Debian's and Ubuntu's Mininet belongs to the system's Python, which need not be the first one of the path.
const PYTHON: &str = "/usr/bin/python3";
/// A larger network takes the kernel and the driver longer to build than a run may wait; use the simulation for it.
const MOST_HOSTS: usize = 250;

/// The side of the emulated network on which a program runs.
#[derive(Debug)]
pub enum Entered {
    /// Inside: the run can be played in this world.
    Inside(Mininet),
    /// Outside: the program has run inside and has ended with this exit status. It has reported everything.
    Ended(u8),
}

/// A network of emulated hosts, seen from inside.
#[derive(Debug)]
pub struct Mininet {
    socket: PathBuf,
    driver: Option<BufReader<UnixStream>>,
    /// The address of each node.
    addresses: Vec<IpAddr>,
    changes: Vec<(Change, Value)>,
}

/// Runs this program again inside the network of `placed`, with the same arguments, and waits for its end; inside, returns the world.
///
/// # Errors
/// When the network is too large, or the driver cannot be started. The driver itself reports anything else that is absent, in one line, before
/// anything starts.
pub fn enter(placed: &Placed) -> io::Result<Entered> {
    if let Some(socket) = env::var_os(SOCKET) {
        let (socket, changes) = (socket.into(), changes(placed));
        return Ok(Entered::Inside(Mininet { socket, driver: None, addresses: Vec::new(), changes }));
    }
    let hosts = placed.graph().hosts.len().max(placed.nodes().count());
    if hosts > MOST_HOSTS {
        let why = format!(
            "the world mininet takes at most {MOST_HOSTS} hosts and nodes, got {hosts}: use the world sim"
        );
        return Err(io::Error::new(io::ErrorKind::InvalidInput, why));
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(outside(placed)).map(Entered::Ended)
}

/// Starts the driver, passes it the network, and forwards the signal that asks this program to end.
async fn outside(placed: &Placed) -> io::Result<u8> {
    let workspace = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2);
    let driver = workspace.unwrap_or(Path::new(".")).join("mininet/run.py");
    for (needed, what) in [(Path::new(PYTHON), "the system's Python"), (&driver, "the course's driver")] {
        if !needed.is_file() {
            let why = format!("the world mininet needs {what}, and there is no {}", needed.display());
            return Err(io::Error::new(io::ErrorKind::NotFound, why));
        }
    }
    let mut signals = Signals::listen()?;
    let mut command = Command::new(PYTHON);
    command.arg(driver).arg(env::current_exe()?).args(env::args_os().skip(1));
    let mut child = command.stdin(Stdio::piped()).kill_on_drop(true).spawn()?;
    let mut stdin = child.stdin.take().expect("it is piped");
    // A driver that has refused to start has reported the reason.
    let _ = stdin.write_all(format!("{}\n", network(placed)).as_bytes()).await;
    let status = tokio::select! {
        status = child.wait() => status?,
        () = signals.arrive() => {
            let _ = stdin.write_all(b"interrupt\n").await;
            child.wait().await?
        }
    };
    Ok(code(status))
}

fn code(status: ExitStatus) -> u8 {
    use std::os::unix::process::ExitStatusExt;
    let code = status.code().or_else(|| status.signal().map(|signal| 128 + signal));
    code.and_then(|code| u8::try_from(code).ok()).unwrap_or(1)
}

/// The input of the driver: the network, and the host of each node.
fn network(placed: &Placed) -> Value {
    let mut network = json!(placed.graph());
    network["nodes"] = placed.nodes().map(|(_, host)| &**host).collect();
    network
}

/// The times at which links go down and come back, each with its request to the driver.
fn changes(placed: &Placed) -> Vec<(Change, Value)> {
    let mut changes = Vec::new();
    for link in &placed.graph().links {
        let name = link.name();
        let mut add = |at_us: u64, heals: bool| {
            let state = if heals { "up" } else { "down" };
            let described = format!("link {name} {state}");
            let change = Change { at: Duration::from_micros(at_us), heals, kind: CUT, described };
            changes.push((change, json!({ state: name })));
        };
        for (from_us, until_us) in together(&link.down_us) {
            add(from_us, false);
            until_us.into_iter().for_each(|until_us| add(until_us, true));
        }
    }
    changes
}

/// The same times without overlaps: a link that is down twice at once comes back once.
fn together(times: &[(u64, Option<u64>)]) -> Vec<(u64, Option<u64>)> {
    let mut times = times.to_vec();
    times.sort_unstable();
    let mut apart: Vec<(u64, Option<u64>)> = Vec::new();
    for (from, until) in times {
        match apart.last_mut() {
            Some((_, last)) if last.is_none_or(|last| from <= last) => {
                *last = last.and_then(|last| Some(last.max(until?)));
            }
            _ => apart.push((from, until)),
        }
    }
    apart
}

impl Mininet {
    /// Asks the driver for a change of the network, and waits until it is made.
    fn ask(&mut self, wish: &Value) -> io::Result<()> {
        #[derive(Deserialize)]
        struct Reply {
            error: Option<String>,
        }
        let driver = self.driver.as_mut().ok_or(io::ErrorKind::NotConnected)?;
        writeln!(driver.get_mut(), "{wish}")?;
        let reply: Reply = read(driver)?;
        reply.error.map_or(Ok(()), |error| Err(io::Error::other(error)))
    }
}

fn read<T: for<'de> Deserialize<'de>>(driver: &mut impl BufRead) -> io::Result<T> {
    let mut line = String::new();
    driver.read_line(&mut line)?;
    serde_json::from_str(&line)
        .map_err(|error| io::Error::other(format!("mininet/run.py answered `{line}`: {error}")))
}

impl World for Mininet {
    fn name(&self) -> &str {
        "mininet"
    }

    /// Not a `one_way` cut: TCP's acknowledgements would be lost with it, so the way back would not be open.
    fn can(&self, fault: &Fault) -> bool {
        matches!(fault, Fault::Pause { .. } | Fault::Isolate { .. } | Fault::Partition { .. })
    }

    fn open(&mut self, run: &Run<'_>) -> io::Result<Vec<Host>> {
        #[derive(Deserialize)]
        struct Place {
            process: u32,
            address: IpAddr,
        }
        let mut driver = BufReader::new(UnixStream::connect(&self.socket)?);
        let places: Vec<Place> = read(&mut driver)?;
        if places.len() != run.names.len() {
            let (read, expected) = (places.len(), run.names.len());
            return Err(io::Error::other(format!(
                "mininet/run.py has hosts for {read} nodes, expected {expected}"
            )));
        }
        self.driver = Some(driver);
        self.addresses = places.iter().map(|place| place.address).collect();
        let host = |place: &Place| {
            let prefix = ["mnexec", "-a", &place.process.to_string()].map(Into::into).to_vec();
            Host::new(prefix, place.address, run.folder)
        };
        Ok(places.iter().map(host).collect())
    }

    fn cut(&mut self, cuts: &Cuts) -> io::Result<()> {
        let pairs: Vec<[IpAddr; 2]> = cuts
            .iter()
            .map(|(from, to)| [self.addresses[from.index()], self.addresses[to.index()]])
            .collect();
        self.ask(&json!({ "cut": pairs }))
    }

    fn changes(&self) -> Vec<Change> {
        self.changes.iter().map(|(change, _)| change.clone()).collect()
    }

    fn change(&mut self, place: usize) -> io::Result<()> {
        let wish = self.changes[place].1.clone();
        self.ask(&wish)
    }

    /// The network ends with the driver, and the driver with this program.
    fn close(&mut self) -> io::Result<()> {
        self.driver = None;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use simnet_core::delay::Micros;
    use simnet_core::topology::{Placement, Topology};
    use simnet_core::trace::Name;

    #[test]
    fn links_go_down_and_come_back_once_where_their_cuts_overlap() {
        let ms = |ms: u64| Micros(ms * 1_000);
        let names = ["a", "b"].map(Name::from);
        let topology = Topology::linear(2)
            .with_cut("s1-s2", ms(50), ms(20))
            .with_cut("s2-s1", ms(10), ms(20))
            .with_cut("s1-s2", ms(20), ms(20));
        let placed = topology.place(&Placement::default(), &names, 1).unwrap();
        let changes: Vec<(u128, String)> = changes(&placed)
            .iter()
            .map(|(change, _)| (change.at.as_millis(), change.described.clone()))
            .collect();
        let expected = [(10, "down"), (40, "up"), (50, "down"), (70, "up")];
        assert_eq!(changes, expected.map(|(at, state)| (at, format!("link s1-s2 {state}"))));
        assert_eq!(together(&[(5, Some(6)), (1, None)]), [(1, None)]);
    }

    #[test]
    fn driver_is_told_the_links_and_the_host_of_each_node() {
        let names = ["a", "b", "c"].map(Name::from);
        let placed = Topology::single(2).place(&Placement::default(), &names, 1).unwrap();
        let network = network(&placed);
        assert_eq!(network["nodes"], json!(["h1", "h2", "h1"]));
        assert_eq!(network["switches"], json!(["s1"]));
        assert_eq!(network["links"][0]["ends"], json!(["h1", "s1"]));
    }
}
