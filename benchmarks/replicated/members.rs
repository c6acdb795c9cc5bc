//! Starts a 3-member cluster of each system, as child processes on loopback ports.

use crate::load::Measurement;
use serde_json::Value;
use simnet::ChildGuard;
use simnet::test_kit::{cargo_build, reserve_ports};
use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// How many members each system has.
const COUNT: usize = 3;
/// The maximum time for a cluster to start and elect a leader.
const STARTUP_TIMEOUT: Duration = Duration::from_mins(1);

/// The members of one cluster. Dropping it kills their processes.
pub struct Members {
    pub name: &'static str,
    /// The members' client ports.
    pub ports: Vec<u16>,
    _processes: Vec<ChildGuard>,
}

/// Reserves `count` ports and their successors, because a member of lab 10 uses two adjacent ports.
pub fn free_ports(count: usize) -> Vec<u16> {
    let first = reserve_ports(2 * count as u16);
    (first..).step_by(2).take(count).collect()
}

/// Builds lab 10's program in the release profile, once, and returns its path.
fn raft() -> PathBuf {
    cargo_build(&["-p", "lab-raft", "--release"])
}

impl Members {
    /// Lab 10's key-value store.
    pub fn raft(data: &Path) -> Self {
        Self::ours("lab 10", "serve", data, |name| data.join(name))
    }

    /// Lab 06's znode tree, replicated by lab 10's Raft.
    pub fn coordination(data: &Path) -> Self {
        Self::ours("labs 06 and 10", "coordination", data, |_| data.to_path_buf())
    }

    fn ours(name: &'static str, service: &str, data: &Path, of: impl Fn(&str) -> PathBuf) -> Self {
        fs::create_dir_all(data).expect("a folder");
        let ports = free_ports(COUNT);
        let list = list(&ports);
        let start = |index: usize| {
            let member = format!("m{}", index + 1);
            let mut command = Command::new(raft());
            command.args([service, &member, "--members", &list, "--data"]).arg(of(&member));
            command
        };
        let members = Self::start(name, ports.iter().map(|port| port + 1).collect(), start);
        if service == "serve" {
            members.load(1, 1, 1);
        } else {
            members.wait_until(|port| query(port, b"srvr").contains("Mode:"));
        }
        members
    }

    /// etcd, if Debian's package is installed.
    pub fn etcd(data: &Path) -> Option<Self> {
        let installed = Command::new("etcd").arg("--version").stdout(Stdio::null()).status();
        installed.ok()?;
        let ports = free_ports(COUNT);
        let url = |port: u16| format!("http://127.0.0.1:{port}");
        let cluster: Vec<String> =
            ports.iter().enumerate().map(|(index, port)| format!("m{index}={}", url(port + 1))).collect();
        let start = |index: usize| {
            let clients = url(ports[index]);
            let peers = url(ports[index] + 1);
            let mut command = Command::new("etcd");
            command.args(["--name", &format!("m{index}"), "--initial-cluster", &cluster.join(",")]);
            command.args(["--listen-client-urls", &clients, "--advertise-client-urls", &clients]);
            command.args(["--listen-peer-urls", &peers, "--initial-advertise-peer-urls", &peers]);
            command.arg("--data-dir").arg(data.join(format!("m{index}")));
            command
        };
        let members = Self::start("etcd", ports.clone(), start);
        members
            .wait_until(|port| query(port, b"GET /health HTTP/1.0\r\n\r\n").contains("\"health\":\"true\""));
        Some(members)
    }

    /// Apache ZooKeeper, if Debian's package is installed.
    pub fn zookeeper(data: &Path) -> Option<Self> {
        if !Path::new("/usr/share/java/zookeeper.jar").exists() {
            return None;
        }
        let ports = free_ports(COUNT);
        let elections = free_ports(COUNT);
        let servers: String = (0..COUNT)
            .map(|index| format!("server.{index}=127.0.0.1:{}:{}\n", ports[index] + 1, elections[index]))
            .collect();
        let start = |index: usize| {
            let data = data.join(index.to_string());
            fs::create_dir_all(&data).expect("a folder");
            fs::write(data.join("myid"), index.to_string()).expect("a file");
            let config = data.join("zoo.cfg");
            let text = format!(
                "tickTime=2000\ninitLimit=10\nsyncLimit=5\ndataDir={}\nclientPort={}\nclientPortAddress=127.0.0.1\nmaxClientCnxns=0\nadmin.enableServer=false\n{servers}",
                data.display(),
                ports[index]
            );
            fs::write(&config, text).expect("a file");
            let mut command = Command::new("java");
            command.args(["-Xmx1g", "-cp", "/etc/zookeeper/conf:/usr/share/java/zookeeper.jar"]);
            command.arg("org.apache.zookeeper.server.quorum.QuorumPeerMain").arg(config).current_dir(data);
            command
        };
        let members = Self::start("ZooKeeper", ports.clone(), start);
        members.wait_until(|port| query(port, b"srvr").contains("Mode:"));
        Some(members)
    }

    fn start(name: &'static str, ports: Vec<u16>, command: impl Fn(usize) -> Command) -> Self {
        let start = |index| {
            let mut command = command(index);
            let command = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
            command.spawn().map(ChildGuard::new).expect("a member starts")
        };
        Members { name, ports, _processes: (0..COUNT).map(start).collect() }
    }

    /// Waits until `is_ready` holds for every member's client port.
    fn wait_until(&self, is_ready: impl Fn(u16) -> bool) {
        let started = Instant::now();
        for port in &self.ports {
            while !is_ready(*port) {
                assert!(started.elapsed() < STARTUP_TIMEOUT, "{} does not serve at port {port}", self.name);
                std::thread::sleep(Duration::from_millis(50));
            }
        }
    }

    /// Runs `raft load`, in which each of `clients` clients puts `writes` values of `bytes` bytes.
    pub fn load(&self, clients: u16, writes: u32, bytes: u32) -> Measurement {
        let ports: Vec<u16> = self.ports.iter().map(|port| port - 1).collect();
        let numbers = [u32::from(clients), writes, bytes].map(|number| number.to_string());
        let done = Command::new(raft())
            .args(["load", "--members", &list(&ports), "--clients", &numbers[0], "--writes", &numbers[1]])
            .args(["--bytes", &numbers[2]])
            .output()
            .expect("it starts");
        let report: Value = serde_json::from_slice(&done.stdout)
            .unwrap_or_else(|_| panic!("raft load: {}", String::from_utf8_lossy(&done.stderr)));
        let of = |key: &str| report[key].as_u64().expect("a number");
        Measurement { per_second: of("writes_per_second") as f64, p50_us: of("p50_us"), p99_us: of("p99_us") }
    }
}

/// Formats the value of lab 10's `--members` flag.
pub fn list(ports: &[u16]) -> String {
    let member = |(index, port)| format!("m{}=127.0.0.1:{port}", index + 1);
    ports.iter().enumerate().map(member).collect::<Vec<_>>().join(",")
}

/// Sends a request, and returns everything that the server sends before it closes the connection. Returns an
/// empty string if the server is not listening.
fn query(port: u16, request: &[u8]) -> String {
    let mut answer = Vec::new();
    if let Ok(mut server) = TcpStream::connect(("127.0.0.1", port)) {
        let limited = server.set_read_timeout(Some(Duration::from_secs(2)));
        let _ =
            limited.and_then(|()| server.write_all(request)).and_then(|()| server.read_to_end(&mut answer));
    }
    String::from_utf8_lossy(&answer).into_owned()
}
