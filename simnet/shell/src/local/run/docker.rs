//! The Docker world: runs each node in its own container, on a network created for the run.
//!
//! A container starts from an empty image. It mounts only the run directory, the driver's executable and that
//! executable's shared libraries, at the same paths as on the host. So no image needs to be built, and the
//! containers always run the latest build.
//!
//! `docker kill` sends the signals for a crash and a pause. A cut uses blackhole routes, which the host's `ip` program
//! sets inside the containers, or `docker network disconnect` if it isolates a node.
//!
//! Every Docker object of a run has the label `simnet.run`, set to the run directory, so that the next run
//! can find what a killed driver left behind.
//!
//! Podman also works if its `podman-docker` package provides the `docker` command. Its JSON output has
//! different fields; see `subnets` and `is_rootless`.

use super::external::{self, Batch};
use super::run_folder::is_abandoned;
use super::world::{Cuts, Host, Run, World};
use serde_json::Value;
use simnet_core::NodeId;
use simnet_core::WorldKind;
use simnet_core::fault::Fault;
use std::ffi::{OsStr, OsString};
use std::fs;
use std::io::{self, Error, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::time::Duration;

/// The timeout for one `docker` command.
const COMMAND_TIMEOUT: Duration = Duration::from_mins(1);
/// The label on every object that a run creates. Its value is the run directory.
const LABEL: &str = "simnet.run";
/// The number of attempts to create the network, because another run may claim the subnet first.
const NETWORK_ATTEMPTS: u32 = 5;
/// The named pipe in each container from which `ip` reads its commands.
const ROUTES_PIPE: &str = "/simnet-routes";
/// The advice that ends an error if Docker is unavailable.
const ALTERNATIVE: &str = "or run on another world, such as `--on local`";

/// The Docker world. It requires Linux and a local Docker Engine.
#[derive(Debug)]
pub struct Docker {
    /// The path of the `ip` program, which cuts individual links. Without it, the nodes apply partitions
    /// themselves.
    ip: Option<PathBuf>,
    /// The dynamic loader invocation that precedes every command in a container.
    loader: Vec<String>,
    /// The run directory, set once there is something to clean up.
    folder: Option<PathBuf>,
    network: String,
    engine: Engine,
    /// The container name and address of each node, indexed by node ID.
    nodes: Vec<(String, Ipv4Addr)>,
    /// Nodes that were killed, and whose new containers may not be running yet.
    down: Vec<NodeId>,
    /// Nodes whose containers are disconnected from the network.
    disconnected: Vec<NodeId>,
    /// Links that have blackhole routes. This excludes the links of disconnected nodes.
    blackholed: Cuts,
}

impl Docker {
    /// Creates the world. No container exists until a run starts.
    pub fn new() -> Self {
        // On some systems `ip` is in an `sbin` directory, which is not on an ordinary user's PATH.
        let path = std::env::var_os("PATH").unwrap_or_default();
        let folders = std::env::split_paths(&path).chain(["/usr/sbin".into(), "/sbin".into()]);
        let ip = folders.map(|folder| folder.join("ip")).find(|program| program.is_file());
        Docker {
            ip,
            loader: Vec::new(),
            folder: None,
            network: String::new(),
            engine: Engine::Docker,
            nodes: Vec::new(),
            down: Vec::new(),
            disconnected: Vec::new(),
            blackholed: Cuts::new(),
        }
    }

    /// Creates a network for `nodes` nodes, and returns the address of the first node.
    fn make_network(&self, label: &str, nodes: u32) -> io::Result<Ipv4Addr> {
        // Containers can have fixed addresses only on an explicit subnet. So let Docker pick a free subnet,
        // then recreate the network with it.
        let create = ["network", "create", "--internal", "--label", label];
        for attempt in 1.. {
            docker_command(&[&create[..], &[&self.network]].concat())?;
            let subnets = subnets(&docker_command(&["network", "inspect", &self.network])?);
            let found = subnets.iter().find_map(|subnet| Some((subnet, address_range(subnet)?)));
            let Some((subnet, (first, capacity))) = found else {
                return Err(Error::other(format!(
                    "Docker chose the subnets {subnets:?}, but the nodes need an IPv4 subnet"
                )));
            };
            if nodes > capacity {
                return Err(Error::other(format!("{nodes} nodes do not fit in Docker's subnet {subnet}")));
            }
            docker_command(&["network", "rm", &self.network])?;
            match docker_command(&[&create[..], &["--subnet", subnet, &self.network]].concat()) {
                Ok(_) => return Ok(first),
                Err(error) if attempt == NETWORK_ATTEMPTS => return Err(error),
                Err(_) => {}
            }
        }
        unreachable!("the last attempt returns")
    }

    /// Sets blackhole routes for exactly these links.
    fn set_blackhole_routes(&mut self, wanted: Cuts) -> io::Result<()> {
        let mut senders = Vec::new();
        let mut batches = Vec::new();
        for sender in (0..self.nodes.len() as u32).map(NodeId) {
            let mut routes = String::new();
            for link in wanted.symmetric_difference(&self.blackholed).filter(|(from, _)| *from == sender) {
                let verb = if wanted.contains(link) { "replace" } else { "delete" };
                let (_, receiver) = link;
                let (_, address) = &self.nodes[receiver.index()];
                // Docker refuses to reconnect a container whose main table has a route within the subnet.
                routes += &format!("route {verb} blackhole {address} table local\n");
            }
            if routes.is_empty() || self.down.contains(&sender) {
                continue;
            }
            let mut exec = vec!["exec", "--user", "0", self.container(sender)];
            exec.extend(self.loader.iter().map(String::as_str));
            exec.extend([
                path_argument(self.ip.as_ref().ok_or(ErrorKind::Unsupported)?)?,
                "-batch",
                ROUTES_PIPE,
            ]);
            let mut command = Command::new("docker");
            command.args(exec);
            senders.push(sender);
            batches.push(Batch { command, pipe: self.routes_pipe(self.container(sender)), input: routes });
        }

        // Starting a command in a container can take longer than an election, but all links must change at once.
        let outputs = external::outputs_at_once(batches, COMMAND_TIMEOUT)?;
        for (sender, output) in senders.into_iter().zip(outputs) {
            if output.status.success() || self.has_succeeded(sender, Err(command_error(&output.stderr)))? {
                self.blackholed.retain(|(from, _)| *from != sender);
                self.blackholed.extend(wanted.iter().filter(|(from, _)| *from == sender));
            }
        }
        Ok(())
    }

    /// Returns the path of a container's [`ROUTES_PIPE`] on the host.
    fn routes_pipe(&self, container: &str) -> PathBuf {
        self.folder.clone().unwrap_or_default().join(format!("{container}.routes"))
    }

    /// Interprets the `answer` to a command for the container of `node`. A failure is not an error if that container is gone,
    /// because the driver reports such a node.
    fn has_succeeded(&self, node: NodeId, answer: io::Result<String>) -> io::Result<bool> {
        let Err(error) = answer else { return Ok(true) };
        let existing = docker_command(&["ps", "--all", "--format", "{{.Names}}"])?;
        if existing.lines().any(|name| name == self.container(node)) { Err(error) } else { Ok(false) }
    }

    fn container(&self, node: NodeId) -> &str {
        &self.nodes[node.index()].0
    }

    fn node_ids(&self) -> impl Iterator<Item = NodeId> {
        (0..self.nodes.len() as u32).map(NodeId)
    }

    /// Returns whether `cuts` separates `node` from every other node, in both directions.
    fn is_isolated(&self, node: NodeId, cuts: &Cuts) -> bool {
        let mut others = self.node_ids().filter(|other| *other != node);
        !cuts.is_empty() && others.all(|other| cuts.contains(&(node, other)) && cuts.contains(&(other, node)))
    }

    /// Returns the part of the `docker run` command that all nodes share. `info` is the output of
    /// `docker info`.
    fn shared_run_command(
        &self,
        run_folder: &Path,
        label: &str,
        info: &str,
        program: &Program,
    ) -> io::Result<Vec<OsString>> {
        let folder = path_argument(run_folder)?;
        let mount = format!("type=bind,src={folder},dst={folder}");
        let user = owner(run_folder)?;
        let mut shared = vec!["docker", "run", "--interactive", "--read-only", "--cap-drop", "ALL"];
        shared.extend(["--log-driver", "none", "--security-opt", "label=disable", "--label", label]);
        shared.extend(["--network", &self.network, "--mount", &mount]);
        // The nodes' files should belong to the user who started the run. A rootless engine ensures this by
        // itself.
        if !is_rootless(info) {
            shared.extend(["--user", &user]);
        }
        // Only `ip`, which runs as root, uses this capability. The node itself is unprivileged.
        shared.extend(["--cap-add", "NET_ADMIN"]);

        let mut shared: Vec<OsString> = shared.into_iter().map(Into::into).collect();
        for path in program.files().chain(self.ip.as_deref()) {
            let path = path_argument(path)?;
            shared.extend(["--mount".into(), format!("type=bind,src={path},dst={path},readonly").into()]);
        }
        Ok(shared)
    }
}

impl Default for Docker {
    fn default() -> Self {
        Docker::new()
    }
}

impl World for Docker {
    fn name(&self) -> &str {
        WorldKind::Docker.name()
    }

    fn can(&self, fault: &Fault) -> bool {
        use Fault::*;
        match fault {
            Pause { .. } | Isolate { .. } => true,
            Partition { .. } => self.ip.is_some(),
            OneWay { .. } | Deaf { .. } | Mute { .. } | Loss { .. } => false,
            Filter { .. } | Slow { .. } | Bandwidth { .. } => false,
            Crash { .. } | CrashAmid { .. } | DiskFull { .. } | Clock { .. } | Replay { .. } => false,
        }
    }

    fn lets_nodes_apply_faults(&self) -> bool {
        true
    }

    fn open(&mut self, run: &Run<'_>) -> io::Result<Vec<Host>> {
        let program = Program::of_this_process()?;
        self.loader = program.loader();
        ensure_engine()?;
        let info = docker_command(&["info", "--format", "{{json .}}"])?;
        self.engine = Engine::of(&info);
        // Ignore errors, because a concurrent run may be removing the same abandoned containers.
        let _ = remove_abandoned();

        let folder = path_argument(run.folder)?;
        let label = format!("{LABEL}={folder}");
        let name = run.folder.file_name().map_or("simnet".into(), OsStr::to_string_lossy);
        self.folder = Some(run.folder.to_owned());
        self.network = name.to_string();
        self.nodes.clear();
        self.down.clear();
        self.disconnected.clear();
        self.blackholed.clear();

        // Import an empty image. An empty tar archive consists of two 512-byte blocks of zeros.
        let archive = run.folder.join("nothing.tar");
        fs::write(&archive, [0; 1024])?;
        let image = docker_command(&[
            "import",
            "--change",
            &format!("LABEL {LABEL}={folder:?}"),
            path_argument(&archive)?,
        ])?;
        let first = self.make_network(&label, u32::try_from(run.names.len()).unwrap_or(u32::MAX))?;

        let shared = self.shared_run_command(run.folder, &label, &info, &program)?;
        let mut hosts = Vec::new();
        for (node, address) in run.names.iter().zip(u32::from(first)..) {
            let container = format!("{name}-{node}");
            let address = Ipv4Addr::from(address);
            let own = ["--name", &container, "--hostname", node, "--ip", &address.to_string(), image.trim()];
            let mut prefix = shared.clone();
            let pipe = self.routes_pipe(&container);
            external::create_pipe(&pipe)?;
            prefix.push(format!("--mount=type=bind,src={},dst={ROUTES_PIPE}", path_argument(&pipe)?).into());
            if self.engine != Engine::DockerBefore25 {
                prefix.push(mac_address_flag(address).into());
            }
            prefix.extend(own.map(Into::into));
            prefix.extend(self.loader.iter().map(Into::into));
            self.nodes.push((container, address));
            hosts.push(Host {
                // The interface disappears while the node is isolated. A socket bound to all interfaces
                // survives that.
                listen: SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0)),
                announce: Some(address.into()),
                ..Host::new(prefix, IpAddr::V4(address), run.folder)
            });
        }
        Ok(hosts)
    }

    fn kill(&mut self, node: NodeId, _process: u32) -> io::Result<()> {
        // Kill first, because Podman's `rm --force` waits for a graceful exit.
        let _ = docker_command(&["kill", self.container(node)]);
        docker_command(&["rm", "--force", self.container(node)])?;
        self.down.push(node);
        self.disconnected.retain(|other| *other != node);
        self.blackholed.retain(|(from, _)| *from != node);
        Ok(())
    }

    fn restarted(&mut self, node: NodeId) {
        self.down.retain(|other| *other != node);
    }

    fn pause(&mut self, node: NodeId, _process: u32) -> io::Result<()> {
        // `docker pause` would also prevent the `docker exec` that sets routes.
        docker_command(&["kill", "--signal", "STOP", self.container(node)]).map(drop)
    }

    fn resume(&mut self, node: NodeId, _process: u32) -> io::Result<()> {
        docker_command(&["kill", "--signal", "CONT", self.container(node)]).map(drop)
    }

    fn cut(&mut self, cuts: &Cuts) -> io::Result<()> {
        let isolated: Vec<NodeId> = self.node_ids().filter(|node| self.is_isolated(*node, cuts)).collect();

        // Add the new cuts before removing the old ones, so that a link in both sets is never briefly
        // restored.
        for &node in &isolated {
            if self.disconnected.contains(&node) || self.down.contains(&node) {
                continue;
            }
            let answer = docker_command(&["network", "disconnect", &self.network, self.container(node)]);
            if self.has_succeeded(node, answer)? {
                self.disconnected.push(node);
            }
        }
        let links = cuts.iter().filter(|(from, to)| !isolated.contains(from) && !isolated.contains(to));
        self.set_blackhole_routes(links.copied().collect())?;

        while let Some(&node) = self.disconnected.iter().find(|node| !isolated.contains(node)) {
            let (container, address) = &self.nodes[node.index()];
            let ip = address.to_string();
            let mac_address = mac_address_flag(*address);
            let mut connect = vec!["network", "connect", "--ip", &ip];
            if self.engine == Engine::Podman {
                connect.push(&mac_address);
            }
            connect.extend([self.network.as_str(), container.as_str()]);
            docker_command(&connect)?;
            self.disconnected.retain(|other| *other != node);
        }
        Ok(())
    }

    fn close(&mut self) -> io::Result<()> {
        let Some(folder) = self.folder.take() else { return Ok(()) };
        remove(path_argument(&folder)?)
    }
}

impl Drop for Docker {
    /// Removes the run's containers, network and image after a panic. In every other case, `close` has
    /// already removed them.
    fn drop(&mut self) {
        let _ = self.close();
    }
}

/// Removes the Docker objects of runs whose driver (the managing process) was killed. Their images identify
/// them, because each run creates its image first and removes it last.
fn remove_abandoned() -> io::Result<()> {
    let label = format!("{{{{index .Config.Labels {LABEL:?}}}}}");
    // Inspect the images one by one, because another run may remove its image at any time.
    for image in listed("images", LABEL)?.split_whitespace() {
        if let Ok(folder) = docker_command(&["image", "inspect", "--format", &label, image])
            && is_abandoned(Path::new(folder.trim_end()))
        {
            remove(folder.trim_end())?;
        }
    }
    Ok(())
}

/// Removes the containers, networks and images of the run whose directory is `folder`.
fn remove(folder: &str) -> io::Result<()> {
    let label = format!("{LABEL}={folder}");
    // Remove the containers first, because a network or image that is in use cannot be removed.
    let containers = listed("ps", &label)?;
    let _ = apply_to_all(&["kill"], &containers);
    apply_to_all(&["rm", "--force"], &containers)?;

    let networks = docker_command(&["network", "ls", "--quiet", "--filter", &format!("label={label}")])?;
    apply_to_all(&["network", "rm"], &networks)?;

    let images = listed("images", &label)?;
    apply_to_all(&["rmi", "--force"], &images)
}

/// Runs a `docker` command on the whitespace-separated `ids`, unless there are none.
fn apply_to_all(command: &[&str], ids: &str) -> io::Result<()> {
    let ids: Vec<&str> = ids.split_whitespace().collect();
    if !ids.is_empty() {
        docker_command(&[command, &ids].concat())?;
    }
    Ok(())
}

/// Lists the IDs of all containers (`ps`) or `images` with this label, one per line. Newer engines list
/// untagged images only with `--all`.
fn listed(what: &str, label: &str) -> io::Result<String> {
    docker_command(&[what, "--all", "--quiet", "--no-trunc", "--filter", &format!("label={label}")])
}

/// Extracts the subnets from the output of Docker's or Podman's `network inspect`.
fn subnets(answer: &str) -> Vec<String> {
    let answer: Value = serde_json::from_str(answer).unwrap_or_default();
    let docker = &answer[0]["IPAM"]["Config"];
    let podman = &answer[0]["subnets"];
    let mut subnets = Vec::new();
    for (list, key) in [(docker, "Subnet"), (podman, "subnet")] {
        let Some(entries) = list.as_array() else { continue };
        subnets.extend(entries.iter().filter_map(|entry| entry[key].as_str()).map(str::to_string));
    }
    subnets
}

/// Returns whether the output of Docker's or Podman's `info` describes a rootless engine.
fn is_rootless(answer: &str) -> bool {
    let answer: Value = serde_json::from_str(answer).unwrap_or_default();
    answer["SecurityOptions"].to_string().contains("rootless")
        || answer["host"]["security"]["rootless"] == Value::Bool(true)
}

/// The engines that differ in how a container gets its MAC address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Engine {
    /// It derives the MAC address from the IP address. A newer client refuses to pass it `--mac-address`.
    DockerBefore25,
    /// Only its `run` has `--mac-address`.
    Docker,
    /// Its `run` and its `network connect` have `--mac-address`.
    Podman,
}

impl Engine {
    /// Recognizes the engine by the output of its `info`.
    fn of(info: &str) -> Self {
        let info: Value = serde_json::from_str(info).unwrap_or_default();
        if info["host"].is_object() {
            return Engine::Podman;
        }
        let version = info["ServerVersion"].as_str().unwrap_or_default();
        match version.split('.').next().map(str::parse::<u32>) {
            Some(Ok(..25)) => Engine::DockerBefore25,
            _ => Engine::Docker,
        }
    }
}

/// Returns the flag that derives a container's MAC address from its IP address. With a new MAC address, a restarted node
/// would be unreachable until its peers' ARP entries have expired.
fn mac_address_flag(address: Ipv4Addr) -> String {
    let octets = address.octets().map(|octet| format!("{octet:02x}"));
    format!("--mac-address=02:42:{}", octets.join(":"))
}

/// Fails unless this user can reach an engine. Only the exit status decides, because the message differs between versions.
fn ensure_engine() -> io::Result<()> {
    match docker_command(&["version"]) {
        Err(error) if error.kind() == ErrorKind::Other => Err(Error::other(format!(
            "cannot connect to the Docker engine ({error}); next: start it (`sudo systemctl start docker`), \
             or join its group (`sudo usermod -aG docker $USER`) and log in again, {ALTERNATIVE}"
        ))),
        answer => answer.map(drop),
    }
}

/// Runs a `docker` command, and returns its stdout.
fn docker_command(arguments: &[&str]) -> io::Result<String> {
    let mut command = Command::new("docker");
    command.args(arguments);
    let output = external::output(command, "", COMMAND_TIMEOUT, &|| false);
    let Output { status, stdout, stderr } = output.map_err(|error| {
        let why = match error.kind() {
            ErrorKind::NotFound => format!(
                "`docker` was not found; next: install Docker Engine (Debian: sudo apt install docker.io), {ALTERNATIVE}"
            ),
            ErrorKind::TimedOut => format!("`docker {}` timed out after {COMMAND_TIMEOUT:?}", arguments.join(" ")),
            _ => format!("could not start docker: {error}"),
        };
        Error::new(error.kind(), why)
    })?;
    if status.success() {
        return Ok(String::from_utf8_lossy(&stdout).into_owned());
    }
    Err(command_error(&stderr))
}

/// Converts the stderr of a failed `docker` command into an error.
fn command_error(stderr: &[u8]) -> Error {
    let message = String::from_utf8_lossy(stderr);
    // Skip Podman's notice that it emulates the Docker CLI.
    let is_reason = |line: &&str| !line.trim().is_empty() && !line.starts_with("Emulate Docker CLI");
    let message = message.lines().find(is_reason).unwrap_or("the command failed without an error message");
    Error::other(format!("docker: {message}"))
}

/// Converts a path to a string that is safe in a comma-separated Docker option.
fn path_argument(path: &Path) -> io::Result<&str> {
    match path.to_str() {
        Some(text) if !text.contains([',', '"', '\n']) => Ok(text),
        _ => Err(Error::other(format!(
            "docker cannot mount {}: the path must be UTF-8 without commas, quotes or newlines",
            path.display()
        ))),
    }
}

/// Returns the first node address in a subnet such as `172.18.0.0/16`, and the number of usable addresses.
/// Docker reserves the preceding address for its gateway.
fn address_range(subnet: &str) -> Option<(Ipv4Addr, u32)> {
    let (base, bits) = subnet.split_once('/')?;
    let base: Ipv4Addr = base.parse().ok()?;
    let host_bits = 32u32.checked_sub(bits.parse().ok()?)?;
    let size = 1u32.checked_shl(host_bits).unwrap_or(u32::MAX);

    // The first two addresses are the network's and the gateway's, and the last is for broadcasts.
    let first = Ipv4Addr::from(u32::from(base).checked_add(2)?);
    Some((first, size.saturating_sub(3)))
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
    /// The directories of the shared libraries that it has loaded; empty if it is statically linked.
    libraries: Vec<String>,
    /// The path of the dynamic loader.
    loader: Option<String>,
}

impl Program {
    fn of_this_process() -> io::Result<Self> {
        let maps = fs::read_to_string("/proc/self/maps").map_err(|error| {
            let why = "the docker world shares this program with its containers, which requires Linux";
            Error::new(error.kind(), format!("{why}: {error}"))
        })?;
        Ok(Program::from_maps(std::env::current_exe()?, &maps))
    }

    /// Parses `maps`, the contents of `/proc/PID/maps`, in which each line ends with the path of a mapped
    /// file.
    fn from_maps(path: PathBuf, maps: &str) -> Self {
        let mut libraries = Vec::new();
        let mut loader = None;
        for file in maps.lines().filter_map(|line| Some(&line[line.find('/')?..])) {
            let Some((folder, name)) = file.rsplit_once('/') else { continue };
            if name.ends_with(".so") || name.contains(".so.") {
                libraries.push(folder.to_string());
                if loader.is_none() && name.starts_with("ld-") {
                    loader = Some(file.to_string());
                }
            }
        }
        libraries.sort();
        libraries.dedup();
        Program { path, libraries, loader }
    }

    /// Returns the host paths that a container must mount.
    fn files(&self) -> impl Iterator<Item = &Path> {
        self.libraries.iter().map(Path::new).chain([&*self.path])
    }

    /// Returns the arguments that run a program through the dynamic loader, so that the loader need not be at
    /// its usual path.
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

        let static_program = Program::from_maps("/paxos".into(), "55a0-55a1 r--p 00000000 08:01 42 /paxos\n");
        assert!(static_program.loader().is_empty());
        assert_eq!(static_program.files().count(), 1);
    }

    #[test]
    fn output_of_docker_and_podman_is_parsed() {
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
    fn node_addresses_start_after_the_docker_subnet_gateway() {
        assert_eq!(address_range("172.18.0.0/16"), Some(([172, 18, 0, 2].into(), 65533)));
        assert_eq!(address_range("10.0.0.8/29"), Some(([10, 0, 0, 10].into(), 5)));
        for wrong in ["fd00::/64", "10.0.0.0", "10.0.0.0/33"] {
            assert_eq!(address_range(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn mac_address_follows_ip_address() {
        assert_eq!(mac_address_flag([172, 18, 0, 10].into()), "--mac-address=02:42:ac:12:00:0a");
    }

    #[test]
    fn engines_are_recognized() {
        assert_eq!(Engine::of(r#"{"ServerVersion": "20.10.24+dfsg1"}"#), Engine::DockerBefore25);
        assert_eq!(Engine::of(r#"{"ServerVersion": "25.0.0"}"#), Engine::Docker);
        assert_eq!(Engine::of(r#"{"host": {"arch": "amd64"}}"#), Engine::Podman);
    }
}
