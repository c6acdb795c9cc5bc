//! The docker world: each node in a container of its own, on a network of the run's own.
//!
//! A container has only the files that it is given: the run's folder, the program that drives the run, and the libraries that this program has
//! loaded, all at the paths where this machine has them. So no image has to be built first, and the containers run the program as last compiled.
//!
//! The engine carries out the faults: `docker pause`, `docker network disconnect`, and for a crash `docker kill`. A
//! partition, which leaves some links whole, uses blackhole routes, which this machine's `ip` sets in the containers.
//!
//! Everything of a run carries the label `simnet.run` with the run's folder, so that the next run finds the leftovers of a killed driver.
//!
//! Podman serves as well, where its package `podman-docker` gives it the name `docker`. Its objects have other fields: see `subnets` and `is_rootless`.

use super::run_folder::is_abandoned;
use super::world::{Cuts, Host, Run, World, kill};
use serde_json::Value;
use simnet_core::NodeId;
use simnet_core::fault::Fault;
use std::ffi::{OsStr, OsString};
use std::fs;
use std::io::{self, Error, ErrorKind, Write};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

/// How long the engine may take for one command.
const PATIENCE: Duration = Duration::from_secs(60);
/// The label of everything that a run makes; its value is the run's folder.
const LABEL: &str = "simnet.run";
/// How many attempts to make, since another run may take the network's addresses first.
const ATTEMPTS: u32 = 5;

/// The docker world. It takes Linux and a Docker Engine on this machine.
#[derive(Debug)]
pub struct Docker {
    /// The program `ip`, which cuts single links; without it only whole nodes can be cut off.
    ip: Option<PathBuf>,
    /// The prefix of a program's command in a container.
    loader: Vec<String>,
    /// The run's folder, once there is something to remove.
    folder: Option<PathBuf>,
    network: String,
    /// The nodes' containers and addresses, by id.
    nodes: Vec<(String, Ipv4Addr)>,
    /// Nodes whose containers are off the network.
    cut_off: Vec<NodeId>,
    /// Links with blackhole routes, besides those of nodes that are off the network.
    nowhere: Cuts,
}

impl Docker {
    /// A world without containers.
    pub fn new() -> Self {
        // Where only the administrator may use `ip`, a user's PATH lacks its folder.
        let path = std::env::var_os("PATH").unwrap_or_default();
        let folders = std::env::split_paths(&path).chain(["/usr/sbin".into(), "/sbin".into()]);
        let ip = folders.map(|folder| folder.join("ip")).find(|program| program.is_file());
        Docker {
            ip,
            loader: Vec::new(),
            folder: None,
            network: String::new(),
            nodes: Vec::new(),
            cut_off: Vec::new(),
            nowhere: Cuts::new(),
        }
    }

    /// Makes a network with room for so many nodes, and returns the address of the first.
    fn make_network(&self, label: &str, nodes: u32) -> io::Result<Ipv4Addr> {
        // Containers may have fixed addresses only where the run itself names the subnet. The engine knows the free ones, so it chooses first.
        let create = ["network", "create", "--internal", "--label", label];
        for attempt in 1.. {
            ask(&[&create[..], &[&self.network]].concat())?;
            let subnets = subnets(&ask(&["network", "inspect", &self.network])?);
            let found = subnets.iter().find_map(|subnet| Some((subnet, first_of(subnet)?)));
            let Some((subnet, (first, room))) = found else {
                return Err(Error::other(format!(
                    "the engine chose the subnets {subnets:?}, expected one of IPv4"
                )));
            };
            if nodes > room {
                return Err(Error::other(format!("{nodes} nodes do not fit the engine's subnet {subnet}")));
            }
            ask(&["network", "rm", &self.network])?;
            match ask(&[&create[..], &["--subnet", subnet, &self.network]].concat()) {
                Ok(_) => return Ok(first),
                Err(error) if attempt == ATTEMPTS => return Err(error),
                Err(_) => {}
            }
        }
        unreachable!("the last attempt returns")
    }

    /// Sets blackhole routes for exactly these links.
    fn lead_nowhere(&mut self, wanted: Cuts) -> io::Result<()> {
        for sender in (0..self.nodes.len() as u32).map(NodeId) {
            let mut routes = String::new();
            for link in wanted.symmetric_difference(&self.nowhere).filter(|(from, _)| *from == sender) {
                let verb = if wanted.contains(link) { "replace" } else { "delete" };
                routes += &format!("route {verb} blackhole {}\n", self.nodes[link.1.index()].1);
            }
            if routes.is_empty() {
                continue;
            }
            let mut words = vec!["exec", "--interactive", "--user", "0", self.container(sender)];
            words.extend(self.loader.iter().map(String::as_str));
            words.extend([text(self.ip.as_ref().ok_or(ErrorKind::Unsupported)?)?, "-batch", "-"]);
            if is_there(tell(&words, &routes))? {
                self.nowhere.retain(|(from, _)| *from != sender);
                self.nowhere.extend(wanted.iter().filter(|(from, _)| *from == sender));
            }
        }
        Ok(())
    }

    fn container(&self, node: NodeId) -> &str {
        &self.nodes[node.index()].0
    }
}

impl Default for Docker {
    fn default() -> Self {
        Docker::new()
    }
}

impl World for Docker {
    fn name(&self) -> &str {
        "docker"
    }

    fn can(&self, fault: &Fault) -> bool {
        match fault {
            Fault::Pause { .. } | Fault::Isolate { .. } => true,
            Fault::Partition { .. } => self.ip.is_some(),
            _ => false,
        }
    }

    fn open(&mut self, run: &Run<'_>) -> io::Result<Vec<Host>> {
        let program = Program::of_this_process()?;
        self.loader = program.loader();
        let info = ask(&["info", "--format", "{{json .}}"])?;
        // Another run may remove the same things at the same time.
        let _ = remove_abandoned();

        let folder = text(run.folder)?;
        let label = format!("{LABEL}={folder}");
        let name = run.folder.file_name().map_or("simnet".into(), OsStr::to_string_lossy);
        self.folder = Some(run.folder.to_owned());
        self.network = name.to_string();
        self.nodes.clear();
        self.cut_off.clear();
        self.nowhere.clear();
        let archive = run.folder.join("nothing.tar");
        fs::write(&archive, [0; 1024])?;
        let image = ask(&["import", "--change", &format!("LABEL {LABEL}={folder:?}"), text(&archive)?])?;
        let first = self.make_network(&label, u32::try_from(run.names.len()).unwrap_or(u32::MAX))?;

        let (mount, user) = (format!("type=bind,src={folder},dst={folder}"), owner(run.folder)?);
        let mut shared = vec!["docker", "run", "--interactive", "--read-only", "--cap-drop", "ALL"];
        shared.extend(["--log-driver", "none", "--security-opt", "label=disable", "--label", &label]);
        shared.extend(["--network", &self.network, "--mount", &mount]);
        // The nodes' files should belong to the user who started the run. An engine without root does that by itself.
        if !is_rootless(&info) {
            shared.extend(["--user", &user]);
        }
        // Only `ip` may change routes, and runs as root; the node has no privileges.
        shared.extend(["--cap-add", "NET_ADMIN"]);
        let mut shared: Vec<OsString> = shared.into_iter().map(Into::into).collect();
        for path in program.files().chain(self.ip.as_deref()) {
            let path = text(path)?;
            shared.extend(["--mount".into(), format!("type=bind,src={path},dst={path},readonly").into()]);
        }
        let mut hosts = Vec::new();
        for (node, address) in run.names.iter().zip(u32::from(first)..) {
            let (container, address) = (format!("{name}-{node}"), Ipv4Addr::from(address));
            let own = ["--name", &container, "--hostname", node, "--ip", &address.to_string(), image.trim()];
            let mut prefix = shared.clone();
            prefix.extend(own.map(Into::into));
            prefix.extend(self.loader.iter().map(Into::into));
            self.nodes.push((container, address));
            hosts.push(Host {
                // The interface disappears while the node is cut off, and comes back: a socket that listens on all interfaces stays.
                listen: SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0)),
                announce: Some(address.into()),
                ..Host::new(prefix, IpAddr::V4(address), run.folder)
            });
        }
        Ok(hosts)
    }

    fn kill(&mut self, node: NodeId, _process: u32) -> io::Result<()> {
        // Podman's `rm --force` lets a program end by itself.
        let _ = ask(&["kill", self.container(node)]);
        ask(&["rm", "--force", self.container(node)])?;
        self.cut_off.retain(|other| *other != node);
        self.nowhere.retain(|(from, _)| *from != node);
        Ok(())
    }

    fn pause(&mut self, node: NodeId, _process: u32) -> io::Result<()> {
        ask(&["pause", self.container(node)]).map(drop)
    }

    fn resume(&mut self, node: NodeId, _process: u32) -> io::Result<()> {
        ask(&["unpause", self.container(node)]).map(drop)
    }

    fn cut(&mut self, cuts: &Cuts) -> io::Result<()> {
        let nodes = || (0..self.nodes.len()).map(|node| NodeId(node as u32));
        let both = |one, other| cuts.contains(&(one, other)) && cuts.contains(&(other, one));
        let is_alone = |node| !cuts.is_empty() && nodes().all(|other| other == node || both(node, other));
        let alone: Vec<NodeId> = nodes().filter(|node| is_alone(*node)).collect();
        // In this order, a link that was cut before and is cut now stays cut in between.
        for &node in &alone {
            let disconnect = ["network", "disconnect", &self.network, self.container(node)];
            if !self.cut_off.contains(&node) && is_there(ask(&disconnect))? {
                self.cut_off.push(node);
            }
        }
        let links = cuts.iter().filter(|(from, to)| !alone.contains(from) && !alone.contains(to));
        self.lead_nowhere(links.copied().collect())?;
        while let Some(&node) = self.cut_off.iter().find(|node| !alone.contains(node)) {
            let (container, address) = &self.nodes[node.index()];
            ask(&["network", "connect", "--ip", &address.to_string(), &self.network, container])?;
            self.cut_off.retain(|other| *other != node);
        }
        Ok(())
    }

    fn close(&mut self) -> io::Result<()> {
        self.folder.take().map_or(Ok(()), |folder| remove(text(&folder)?))
    }
}

impl Drop for Docker {
    /// Something is left to remove only after a panic.
    fn drop(&mut self) {
        let _ = self.close();
    }
}

/// Removes the leftovers of runs whose driver was killed. Each run makes its image first and removes it last.
fn remove_abandoned() -> io::Result<()> {
    let label = format!("{{{{index .Config.Labels {LABEL:?}}}}}");
    // The image of another run may disappear in between: each is asked about by itself.
    for image in listed("images", LABEL)?.split_whitespace() {
        if let Ok(folder) = ask(&["image", "inspect", "--format", &label, image])
            && is_abandoned(Path::new(folder.trim_end()))
        {
            remove(folder.trim_end())?;
        }
    }
    Ok(())
}

/// Removes the containers, networks and images of the run with this folder.
fn remove(folder: &str) -> io::Result<()> {
    let label = format!("{LABEL}={folder}");
    let all = |command: &[&str], ids: &str| {
        let ids: Vec<&str> = ids.split_whitespace().collect();
        if ids.is_empty() { Ok(()) } else { ask(&[command, &ids].concat()).map(drop) }
    };
    // In this order: a network in use cannot be removed, nor the image of a container.
    let containers = listed("ps", &label)?;
    let _ = all(&["kill"], &containers);
    all(&["rm", "--force"], &containers)?;
    all(&["network", "rm"], &ask(&["network", "ls", "--quiet", "--filter", &format!("label={label}")])?)?;
    all(&["rmi", "--force"], &listed("images", &label)?)
}

/// The ids of all containers (`ps`) or images with this label, one a line. Newer engines list images without a name only with `--all`.
fn listed(what: &str, label: &str) -> io::Result<String> {
    ask(&[what, "--all", "--quiet", "--no-trunc", "--filter", &format!("label={label}")])
}

/// The subnets in the answer to `network inspect`: Docker's, or Podman's.
fn subnets(answer: &str) -> Vec<String> {
    let answer: Value = serde_json::from_str(answer).unwrap_or_default();
    let (docker, podman) = (&answer[0]["IPAM"]["Config"], &answer[0]["subnets"]);
    let subnets = [(docker, "Subnet"), (podman, "subnet")].into_iter().flat_map(|(list, key)| {
        list.as_array().into_iter().flatten().filter_map(move |entry| entry[key].as_str())
    });
    subnets.map(str::to_string).collect()
}

/// Whether the engine runs without root, by its answer to `info`: Docker's, or Podman's.
fn is_rootless(answer: &str) -> bool {
    let answer: Value = serde_json::from_str(answer).unwrap_or_default();
    answer["SecurityOptions"].to_string().contains("rootless")
        || answer["host"]["security"]["rootless"] == Value::Bool(true)
}

/// Whether a command found its container. A killed one is absent; the driver repeats the cuts when it has started again.
fn is_there(answer: io::Result<String>) -> io::Result<bool> {
    match answer {
        Ok(_) => Ok(true),
        Err(error) if error.to_string().to_lowercase().contains("no such container") => Ok(false),
        Err(error) => Err(error),
    }
}

/// Runs one command of the engine's, and returns its output.
fn ask(arguments: &[&str]) -> io::Result<String> {
    tell(arguments, "")
}

/// Runs one command of the engine's with this input, of a few lines at most, and returns its output.
fn tell(arguments: &[&str], input: &str) -> io::Result<String> {
    const HOW: &str = "or run on another world, such as `--on local`";
    let mut command = Command::new("docker");
    command.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    // Ctrl-C must not end the cleanup.
    #[cfg(unix)]
    std::os::unix::process::CommandExt::process_group(&mut command, 0);
    let mut child = command.spawn().map_err(|error| match error.kind() {
        ErrorKind::NotFound => Error::new(
            error.kind(),
            format!("there is no program `docker` here: install Docker Engine (Debian: apt install docker.io), {HOW}"),
        ),
        kind => Error::new(kind, format!("docker cannot be started: {error}")),
    })?;
    if let Some(mut stdin) = child.stdin.take() {
        // A command that reads no input may have ended.
        let _ = stdin.write_all(input.as_bytes());
    }
    let process = child.id();
    let (answer, answered) = mpsc::channel();
    thread::Builder::new().spawn(move || answer.send(child.wait_with_output()))?;
    let Ok(output) = answered.recv_timeout(PATIENCE) else {
        let _ = kill(process);
        let why = format!(
            "the Docker engine did not carry out `docker {}` within {PATIENCE:?}",
            arguments.join(" ")
        );
        return Err(Error::new(ErrorKind::TimedOut, why));
    };
    let Output { status, stdout, stderr } = output?;
    if status.success() {
        return Ok(String::from_utf8_lossy(&stdout).into_owned());
    }
    let said = String::from_utf8_lossy(&stderr);
    // Podman says first that it is not Docker.
    let is_reason = |line: &&str| !line.trim().is_empty() && !line.starts_with("Emulate Docker CLI");
    let said = said.lines().find(is_reason).unwrap_or("it did not say why");
    let is_absent = ["Cannot connect to the Docker daemon", "permission denied", "error during connect"];
    Err(Error::other(match is_absent.iter().any(|absent| said.contains(absent)) {
        true => format!(
            "no Docker engine answers ({said}): start it (`sudo systemctl start docker`) as a user who may use it, {HOW}"
        ),
        false => format!("docker: {said}"),
    }))
}

/// A path as text, for a command line on which commas separate fields.
fn text(path: &Path) -> io::Result<&str> {
    path.to_str().filter(|path| !path.contains([',', '"', '\n'])).ok_or_else(|| {
        Error::other(format!(
            "docker cannot mount {}: the path must be text without commas and quotes",
            path.display()
        ))
    })
}

/// The first address for a node in a subnet such as `172.18.0.0/16`, and how many there are. The engine takes the one below for itself.
fn first_of(subnet: &str) -> Option<(Ipv4Addr, u32)> {
    let (base, bits) = subnet.split_once('/')?;
    let base: Ipv4Addr = base.parse().ok()?;
    let size = 1u32.checked_shl(32u32.checked_sub(bits.parse().ok()?)?).unwrap_or(u32::MAX);
    Some((Ipv4Addr::from(u32::from(base).checked_add(2)?), size.saturating_sub(3)))
}

#[cfg(unix)]
fn owner(folder: &Path) -> io::Result<String> {
    use std::os::unix::fs::MetadataExt;
    let folder = fs::metadata(folder)?;
    Ok(format!("{}:{}", folder.uid(), folder.gid()))
}

#[cfg(not(unix))]
fn owner(_: &Path) -> io::Result<String> {
    Err(ErrorKind::Unsupported.into())
}

/// A program, with the files that it needs in an empty container.
struct Program {
    path: PathBuf,
    /// The folders of the libraries that it has loaded. A program that is linked statically has none.
    libraries: Vec<String>,
    /// The library that loads the others.
    loader: Option<String>,
}

impl Program {
    fn of_this_process() -> io::Result<Self> {
        let maps = fs::read_to_string("/proc/self/maps").map_err(|error| {
            let why = "the docker world shares this program with its containers, which takes Linux";
            Error::new(error.kind(), format!("{why}: {error}"))
        })?;
        Ok(Program::from_maps(std::env::current_exe()?, &maps))
    }

    /// `maps` is the content of `/proc/PID/maps`: one mapped file a line, its path last.
    fn from_maps(path: PathBuf, maps: &str) -> Self {
        let (mut libraries, mut loader) = (Vec::new(), None);
        for file in maps.lines().filter_map(|line| Some(&line[line.find('/')?..])) {
            let Some((folder, name)) = file.rsplit_once('/') else { continue };
            if name.ends_with(".so") || name.contains(".so.") {
                libraries.push(folder.to_string());
                loader = loader.or(name.starts_with("ld-").then(|| file.to_string()));
            }
        }
        libraries.sort();
        libraries.dedup();
        Program { path, libraries, loader }
    }

    /// The files of this machine that a container needs.
    fn files(&self) -> impl Iterator<Item = &Path> {
        self.libraries.iter().map(Path::new).chain([&*self.path])
    }

    /// The prefix of the program's path: the loader, with the libraries' folders. So the program needs no loader at its usual path.
    fn loader(&self) -> Vec<String> {
        let Some(loader) = &self.loader else { return Vec::new() };
        vec![loader.clone(), "--library-path".to_string(), self.libraries.join(":")]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loader_and_libraries_are_those_that_the_process_has_mapped() {
        let maps = "\
55a0-55a1 r--p 00000000 08:01 42 /home/ada/target/debug/paxos
7f00-7f01 r-xp 00000000 08:01 43 /usr/lib/x86_64-linux-gnu/libc.so.6
7f02-7f03 r-xp 00000000 08:01 44 /usr/lib/x86_64-linux-gnu/libgcc_s.so.1
7f04-7f05 rw-p 00000000 00:00 0
7f06-7f07 r--p 00000000 08:01 45 /usr/lib/x86_64-linux-gnu/ld-linux-x86-64.so.2
7ffc-7ffd rw-p 00000000 00:00 0 [stack]
";
        let program = Program::from_maps("/home/ada/target/debug/paxos".into(), maps);
        let folder = "/usr/lib/x86_64-linux-gnu";
        let loader = format!("{folder}/ld-linux-x86-64.so.2");
        assert_eq!(program.loader(), [loader.as_str(), "--library-path", folder]);
        let files: Vec<&Path> = program.files().collect();
        assert_eq!(files, [Path::new(folder), Path::new("/home/ada/target/debug/paxos")]);

        let alone = Program::from_maps("/paxos".into(), "55a0-55a1 r--p 00000000 08:01 42 /paxos\n");
        assert!(alone.loader().is_empty());
        assert_eq!(alone.files().count(), 1);
    }

    #[test]
    fn answers_of_docker_and_podman_are_understood() {
        let docker =
            r#"[{"Name": "x", "IPAM": {"Driver": "default", "Config": [{"Subnet": "172.18.0.0/16"}]}}]"#;
        let podman = r#"[{"name": "x", "subnets": [{"subnet": "10.89.0.0/24", "gateway": "10.89.0.1"}]}]"#;
        assert_eq!([docker, podman].map(subnets), [["172.18.0.0/16"], ["10.89.0.0/24"]]);
        assert_eq!(subnets("[]"), [""; 0]);
        let rootless = [
            r#"{"SecurityOptions": ["name=seccomp", "name=rootless"]}"#,
            r#"{"host": {"security": {"rootless": true}}}"#,
        ];
        assert!(rootless.into_iter().all(is_rootless));
        let as_root =
            [r#"{"SecurityOptions": ["name=seccomp"]}"#, r#"{"host": {"security": {"rootless": false}}}"#];
        assert!(!as_root.into_iter().any(is_rootless));
    }

    #[test]
    fn nodes_get_the_addresses_after_the_gateway() {
        assert_eq!(first_of("172.18.0.0/16"), Some(([172, 18, 0, 2].into(), 65533)));
        assert_eq!(first_of("10.0.0.8/29"), Some(([10, 0, 0, 10].into(), 5)));
        for wrong in ["fd00::/64", "10.0.0.0", "10.0.0.0/33"] {
            assert_eq!(first_of(wrong), None, "{wrong}");
        }
    }
}
