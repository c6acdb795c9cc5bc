//! The Mininet world: each node runs on an emulated host, and the links between hosts have the delay, jitter,
//! loss and rate of the topology.
//!
//! The whole run happens inside the emulated network. A program selects this world by calling [`enter`],
//! which starts the course's `mininet/run.py`. That script builds the network in new namespaces, and runs the
//! same program with the same arguments inside them. There, `enter` returns the [`Mininet`] world, and the
//! run continues as in any other world. The namespaces disappear with their first process, so nothing
//! survives a killed driver.
//!
//! Each emulated link costs several processes, so the script gets only the part of the network that the run can use.

use super::injection_method::is_cut;
use super::world::{CUTS_WITHOUT_EFFECT, Change, Cuts, Host, PacketLoss, Run, World};
use crate::local::process::child::Signals;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use simnet_core::WorldKind;
use simnet_core::fault::Fault;
use simnet_core::nearest::hint;
use simnet_core::topology::{CUT, Graph, LinkCount, Placed};
use std::collections::{BTreeMap, BTreeSet};
use std::env;
use std::io::{self, BufRead, BufReader, Write};
use std::net::{IpAddr, Ipv4Addr, SocketAddrV4};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::process::Command;

/// The environment variable in which `run.py` passes the path of its control socket to the copy of this
/// program that runs inside the emulated network.
const SOCKET: &str = "SIMNET_MININET";
/// Debian and Ubuntu install Mininet for the system Python, which may not be the first one on the PATH.
const PYTHON: &str = "/usr/bin/python3";
/// The maximum number of hosts or nodes. Larger networks take too long to build; use the simulation for them.
const MAX_HOSTS: usize = 250;
/// The group that all nodes join if the topology has multicast. Each node has its own host, so all use this port.
const GROUP: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(239, 192, 0, 1), 5554);

/// The result of [`enter`], which depends on whether the caller is inside the emulated network.
#[derive(Debug)]
pub enum Entered {
    /// The caller is inside the network, and can run its cluster in this world.
    Inside(Mininet),
    /// The caller is outside the network. The copy of this program that ran inside it has already printed its
    /// results, and exited with this status.
    Ended(u8),
}

/// The Mininet world, as used by the program inside the emulated network.
#[derive(Debug)]
pub struct Mininet {
    socket: PathBuf,
    driver: Option<BufReader<UnixStream>>,
    /// The address of each node.
    addresses: Vec<IpAddr>,
    /// Each change with its request for `run.py`, which is `None` for a link that is not built.
    changes: Vec<(Change, Option<Value>)>,
    has_multicast: bool,
    /// The counters of all links. Those of a link that is not built stay 0.
    link_counts: BTreeMap<String, LinkCount>,
    notes: Vec<String>,
}

/// Outside the emulated network, reruns this program inside the network of `placed` and waits for it to exit.
/// Inside, returns the world.
///
/// # Errors
/// Fails if the network is too large or `run.py` cannot be started. The script itself reports any other
/// missing requirement before the run starts.
pub fn enter(placed: &Placed) -> io::Result<Entered> {
    enter_with_commands(placed, &[])
}

/// Like [`enter`], but the network also runs `commands`, each of which is a host's name and a shell command.
pub(crate) fn enter_with_commands(placed: &Placed, commands: &[String]) -> io::Result<Entered> {
    let hosts = placed.graph().hosts.len().max(placed.nodes().count());
    if hosts > MAX_HOSTS {
        let why = format!(
            "the mininet world supports at most {MAX_HOSTS} hosts and nodes, got {hosts}; next: use --on sim"
        );
        return Err(io::Error::new(io::ErrorKind::InvalidInput, why));
    }
    let commands =
        host_commands(placed, commands).map_err(|why| io::Error::new(io::ErrorKind::InvalidInput, why))?;
    let built = used_part(placed, &commands);
    if let Some(socket) = env::var_os(SOCKET) {
        return Ok(Entered::Inside(Mininet {
            socket: socket.into(),
            changes: changes(placed.graph(), &built),
            has_multicast: built.multicast,
            link_counts: zero_counts(placed.graph()),
            ..Mininet::unopened()
        }));
    }

    let network = network(placed, &built, &commands);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(outside(&network)).map(Entered::Ended)
}

/// Starts `run.py`, sends it the topology, and forwards any shutdown signal to it. Returns its exit status.
async fn outside(network: &Value) -> io::Result<u8> {
    let driver = find_driver(&env::current_exe()?);
    for (needed, what) in
        [(Path::new(PYTHON), "the system's Python"), (&driver, "the course's Mininet script")]
    {
        if !needed.is_file() {
            let why = format!("the mininet world needs {what}, but {} does not exist", needed.display());
            return Err(io::Error::new(io::ErrorKind::NotFound, why));
        }
    }
    let mut signals = Signals::listen()?;
    let mut command = Command::new(PYTHON);
    command.arg(driver).arg(env::current_exe()?).args(env::args_os().skip(1));
    let mut child = command.stdin(Stdio::piped()).kill_on_drop(true).spawn()?;
    let mut stdin = child.stdin.take().expect("it is piped");
    // Ignore errors: if the script has already exited, it has printed the reason.
    let _ = stdin.write_all(format!("{network}\n").as_bytes()).await;
    let status = tokio::select! {
        status = child.wait() => status?,
        () = signals.arrive() => {
            let _ = stdin.write_all(b"interrupt\n").await;
            child.wait().await?
        }
    };
    Ok(code(status))
}

/// Returns the path of `run.py` in the workspace that `program` belongs to.
///
/// The directory in which simnet was compiled comes last, because a starter reuses the build of another workspace.
fn find_driver(program: &Path) -> PathBuf {
    const DRIVER: &str = "mininet/run.py";
    let compiled_in = Path::new(env!("CARGO_MANIFEST_DIR"));
    // `cargo run` and `cargo test` set this variable, which helps if the target directory is outside the workspace.
    let started_in = env::var_os("CARGO_MANIFEST_DIR").map(PathBuf::from);

    for start in [Some(program), started_in.as_deref(), Some(compiled_in)].into_iter().flatten() {
        for directory in start.ancestors() {
            if directory.join(DRIVER).is_file() {
                return directory.join(DRIVER);
            }
        }
    }
    PathBuf::from(DRIVER)
}

/// Converts `status` to an exit code. As in a shell, a signal becomes 128 plus its number.
fn code(status: ExitStatus) -> u8 {
    use std::os::unix::process::ExitStatusExt;
    let code = match (status.code(), status.signal()) {
        (Some(code), _) => code,
        (None, Some(signal)) => 128 + signal,
        (None, None) => 1,
    };
    u8::try_from(code).unwrap_or(1)
}

/// A command of `--exec`.
#[derive(Debug, Serialize)]
struct HostCommand<'a> {
    host: &'a str,
    command: &'a str,
}

/// Parses the values of `--exec`.
fn host_commands<'a>(placed: &Placed, commands: &'a [String]) -> Result<Vec<HostCommand<'a>>, String> {
    let graph = placed.graph();
    let mut host_commands = Vec::new();
    for line in commands {
        let Some((host, command)) = line.trim().split_once(char::is_whitespace) else {
            return Err(format!(
                "--exec must be a host and a command in quotes, such as 'h2 ping h4', got `{line}`"
            ));
        };
        let hosts = || graph.hosts.iter().chain(&graph.routers).map(|name| &**name);
        if !hosts().any(|name| name == host) {
            let known: Vec<&str> = hosts().collect();
            let hint = match placed.nodes().find(|(node, _)| ***node == *host) {
                Some((node, its_host)) => {
                    format!("; next: write `{its_host}`, on which the node {node} runs")
                }
                None => hint(host, hosts()),
            };
            return Err(format!("--exec must start with a host ({}), got `{host}`{hint}", known.join(" ")));
        }
        host_commands.push(HostCommand { host, command });
    }
    Ok(host_commands)
}

/// Returns the part of the network that connects the hosts of the nodes, of the flows and of the `commands`, and the
/// hosts whose names or addresses are in those commands.
fn used_part(placed: &Placed, commands: &[HostCommand<'_>]) -> Graph {
    let graph = placed.graph();
    let mut ends: BTreeSet<&str> = placed.nodes().map(|(_, host)| &**host).collect();
    for flow in &graph.traffic {
        ends.extend([&*flow.from, &*flow.to]);
    }

    for HostCommand { host, command } in commands {
        ends.insert(host);
        ends.extend(command.split_whitespace());
        let numbers: Vec<&str> = command.split(|c: char| !c.is_ascii_digit() && c != '.').collect();
        for subnet in &graph.subnets {
            for (member, address) in &subnet.members {
                if numbers.contains(&&*address.to_string()) {
                    // The switch selects the link that has this address, of which a router has several.
                    ends.extend([&**member, &*subnet.switches[0]]);
                }
            }
        }
    }
    graph.used_by(&ends)
}

/// Builds the input for `run.py`: the `built` part of the topology, the host of each node, and the `commands`.
fn network(placed: &Placed, built: &Graph, commands: &[HostCommand<'_>]) -> Value {
    let mut network = built.to_mininet_json();
    // A name such as `_h7` has the position of its host in the whole topology.
    network["names"] = built.hosts.iter().map(|host| placed.graph().mininet_name(host)).collect();
    network["nodes"] = placed.nodes().map(|(_, host)| &**host).collect();
    network["commands"] = json!(commands);
    network
}

/// Returns the counters of `graph` before any traffic.
fn zero_counts(graph: &Graph) -> BTreeMap<String, LinkCount> {
    let mut counts = BTreeMap::new();
    for [first, second] in graph.links.iter().map(|link| &link.ends) {
        counts.insert(format!("{first}>{second}"), LinkCount::default());
        counts.insert(format!("{second}>{first}"), LinkCount::default());
    }
    counts
}

/// Returns the scheduled link failures and recoveries of `graph`. Those of its `built` part have a request for `run.py`.
fn changes(graph: &Graph, built: &Graph) -> Vec<(Change, Option<Value>)> {
    let mut changes = Vec::new();
    for link in graph.links.iter().filter(|link| !link.down_us.is_empty()) {
        let is_built = built.links.contains(link);
        let name = link.name();
        let mut add = |at_us: u64, heals: bool| {
            let state = if heals { "up" } else { "down" };
            let described = format!("link {name} {state}");
            let change = Change { at: Duration::from_micros(at_us), heals, kind: CUT, described };
            let routes = if built.has_loops() { Some(built.routes_at(Some(at_us))) } else { None };
            let request = if is_built { Some(json!({ state: name, "routes": routes })) } else { None };
            changes.push((change, request));
        };
        for (from_us, until_us) in merge_intervals(&link.down_us) {
            add(from_us, false);
            if let Some(until_us) = until_us {
                add(until_us, true);
            }
        }
    }
    changes
}

/// Merges overlapping downtime intervals, so that a link comes back up only once. An end of `None` means
/// never.
fn merge_intervals(times: &[(u64, Option<u64>)]) -> Vec<(u64, Option<u64>)> {
    let mut times = times.to_vec();
    times.sort_unstable();
    let mut merged: Vec<(u64, Option<u64>)> = Vec::new();
    for (from, until) in times {
        match merged.last_mut() {
            // The previous interval never ends, so it contains this one.
            Some((_, None)) => {}
            Some((start, Some(end))) if from <= *end => {
                let extended = (*start, until.map(|until| until.max(*end)));
                merged.pop();
                merged.push(extended);
            }
            _ => merged.push((from, until)),
        }
    }
    merged
}

/// The reply of `run.py` to a request.
#[derive(Deserialize)]
struct Reply {
    error: Option<String>,
    /// The answer to the request `counters`.
    #[serde(default)]
    counters: BTreeMap<String, LinkCount>,
    /// The answer to the request `notes`.
    #[serde(default)]
    notes: Vec<String>,
}

impl Mininet {
    /// Returns a world without a network, which can only say what it supports.
    pub(crate) fn unopened() -> Self {
        Mininet {
            socket: PathBuf::new(),
            driver: None,
            addresses: Vec::new(),
            changes: Vec::new(),
            has_multicast: false,
            link_counts: BTreeMap::new(),
            notes: Vec::new(),
        }
    }

    /// Sends a request to `run.py`, and waits until it has been applied.
    fn send_request(&mut self, request: &Value) -> io::Result<Reply> {
        let driver = self.driver.as_mut().ok_or(io::ErrorKind::NotConnected)?;
        writeln!(driver.get_mut(), "{request}")?;
        let reply: Reply = read(driver)?;
        match reply.error {
            Some(error) => Err(io::Error::other(error)),
            None => Ok(reply),
        }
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
        WorldKind::Mininet.name()
    }

    fn can(&self, fault: &Fault) -> bool {
        is_cut(fault) || matches!(fault, Fault::Pause { .. })
    }

    fn lets_nodes_apply_faults(&self) -> bool {
        true
    }

    fn open(&mut self, run: &Run<'_>) -> io::Result<Vec<Host>> {
        #[derive(Deserialize)]
        struct HostInfo {
            process: u32,
            address: IpAddr,
        }
        let mut driver = BufReader::new(UnixStream::connect(&self.socket)?);
        let host_infos: Vec<HostInfo> = read(&mut driver)?;
        if host_infos.len() != run.names.len() {
            let read = host_infos.len();
            let expected = run.names.len();
            return Err(io::Error::other(format!(
                "mininet/run.py has hosts for {read} nodes, but the cluster has {expected}"
            )));
        }
        self.driver = Some(driver);
        self.notes = self.send_request(&json!({ "notes": true }))?.notes;
        self.addresses = host_infos.iter().map(|info| info.address).collect();
        let host = |info: &HostInfo| {
            let prefix = ["mnexec", "-a", &info.process.to_string()].map(Into::into).to_vec();
            let host = Host::new(prefix, info.address, run.folder);
            if self.has_multicast {
                Host { listen: GROUP.into(), announce: Some(info.address), ..host }
            } else {
                host
            }
        };
        Ok(host_infos.iter().map(host).collect())
    }

    fn cut(&mut self, cuts: &Cuts) -> io::Result<()> {
        let pairs: Vec<[IpAddr; 2]> = cuts
            .iter()
            .map(|(from, to)| [self.addresses[from.index()], self.addresses[to.index()]])
            .collect();
        self.send_request(&json!({ "cut": pairs })).map(drop)
    }

    fn can_lose_packets(&self) -> bool {
        true
    }

    fn lose_packets(&mut self, losses: &[PacketLoss]) -> io::Result<()> {
        let mut entries = Vec::new();
        for PacketLoss { senders, receivers, chance } in losses {
            let from: Vec<IpAddr> = senders.iter().map(|node| self.addresses[node.index()]).collect();
            let to: Vec<IpAddr> = receivers.iter().map(|node| self.addresses[node.index()]).collect();
            entries.push(json!({ "from": from, "to": to, "millionths": chance.as_millionths() }));
        }
        self.send_request(&json!({ "lose": entries })).map(drop)
    }

    fn changes(&self) -> Vec<Change> {
        self.changes.iter().map(|(change, _)| change.clone()).collect()
    }

    fn change(&mut self, index: usize) -> io::Result<()> {
        let Some(request) = self.changes[index].1.clone() else { return Ok(()) };
        self.send_request(&request).map(drop)
    }

    /// Reads the link counters and the notes, and closes the control socket. `run.py` removes the network when this program exits.
    fn close(&mut self) -> io::Result<()> {
        if self.driver.is_some() {
            let counters = self.send_request(&json!({ "counters": true }))?.counters;
            self.link_counts.extend(counters);
            self.notes = self.send_request(&json!({ "notes": true }))?.notes;
        }
        self.driver = None;
        Ok(())
    }

    fn notes(&self) -> Vec<String> {
        let mut notes = self.notes.clone();
        if !self.changes.is_empty() && self.changes.iter().all(|(_, request)| request.is_none()) {
            notes.push(CUTS_WITHOUT_EFFECT.to_string());
        }
        notes
    }

    fn link_counts(&self) -> BTreeMap<String, LinkCount> {
        self.link_counts.clone()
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
        let changes: Vec<(u128, String)> = changes(placed.graph(), placed.graph())
            .iter()
            .map(|(change, _)| (change.at.as_millis(), change.described.clone()))
            .collect();
        let expected = [(10, "down"), (40, "up"), (50, "down"), (70, "up")];
        assert_eq!(changes, expected.map(|(at, state)| (at, format!("link s1-s2 {state}"))));
        assert_eq!(merge_intervals(&[(5, Some(6)), (1, None)]), [(1, None)]);
    }

    #[test]
    fn script_input_lists_the_links_and_the_host_of_each_node() {
        let names = ["a", "b", "c"].map(Name::from);
        let placed = Topology::single(2).place(&Placement::default(), &names, 1).unwrap();
        let refusal = |line: &str| host_commands(&placed, &[line.to_string()]).unwrap_err();
        assert!(refusal("h3 ping h1").starts_with("--exec must start with a host (h1 h2), got `h3`"));
        assert!(refusal("h1").starts_with("--exec must be a host and a command"));

        let network = network(&placed, placed.graph(), &[HostCommand { host: "h2", command: "ping h1" }]);
        assert_eq!(network["commands"], json!([{ "host": "h2", "command": "ping h1" }]));
        assert_eq!(network["nodes"], json!(["h1", "h2", "h1"]));
        assert_eq!(network["switches"], json!(["s1"]));
        assert_eq!(network["links"][0]["ends"], json!(["h1", "s1"]));
    }

    /// Returns the links that are built for the nodes `a` and `b`, on four sites that all have links to each other.
    /// The shortest detour between their sites leads over that of `c`. `more` has further keys of the topology.
    fn built_links(more: &str, commands: &[&str]) -> String {
        let links = "{ link = 'a-s1' }, { link = 'b-s2' }, { link = 'c-s3' }, { link = 'd-s4' }, { link = 's1-s2' }, \
                     { link = 's1-s3' }, { link = 's2-s3' }, { link = 's3-s4' }, \
                     { link = 's1-s4', delay = '1ms' }, { link = 's2-s4', delay = '1ms' }";
        let topology = format!("kind = 'custom'\nrouting = 'hops'\nlinks = [{links}]\n{more}");
        let topology: Topology = toml::from_str(&topology).unwrap();
        let placed = topology.place(&Placement::default(), &["a", "b"].map(Name::from), 1).unwrap();
        let commands: Vec<String> = commands.iter().map(ToString::to_string).collect();

        let built = used_part(&placed, &host_commands(&placed, &commands).unwrap());
        built.links.iter().map(|link| link.name()).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn only_the_routes_between_nodes_are_built() {
        assert_eq!(built_links("", &[]), "a-s1 b-s2 s1-s2");
        assert_eq!(built_links("cuts = [{ link = 's3-s4', at = '1s' }]", &[]), "a-s1 b-s2 s1-s2");
    }

    #[test]
    fn detours_after_cuts_and_recoveries_are_built() {
        assert_eq!(built_links("cuts = [{ link = 's1-s2', at = '1s' }]", &[]), "a-s1 b-s2 s1-s2 s1-s3 s2-s3");

        let cuts = "cuts = [{ link = 's1-s3', at = '1s', duration = '2s' }, { link = 's1-s2', at = '2s' }]";
        assert_eq!(built_links(cuts, &[]), "a-s1 b-s2 s1-s2 s1-s3 s2-s3 s1-s4 s2-s4");
    }

    #[test]
    fn hosts_of_flows_and_commands_are_built() {
        let with_c = "a-s1 b-s2 c-s3 s1-s2 s1-s3 s2-s3";
        assert_eq!(built_links("traffic = [{ from = 'c', to = 'a', udp = '1mbit' }]", &[]), with_c);
        for command in ["c tcpdump", "a ping c", "a curl http://10.0.0.3:80/"] {
            assert_eq!(built_links("", &[command]), with_c, "{command}");
        }
    }
}
