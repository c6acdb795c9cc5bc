//! Starts the external programs that the tests use: the servers, zkCli.sh, and the Curator, Go and kazoo
//! clients.

use simnet::ChildGuard;
use simnet::test_kit::{cargo_build, reserve_ports, wait_for};
use std::collections::BTreeSet;
use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::OnceLock;
use std::time::Duration;

/// The pip requirement for the client whose test suite is run.
const KAZOO: &str = "kazoo==2.11.0";
/// The packages that kazoo's tests import. Later versions of pyOpenSSL lack functions that they use.
const TEST_DEPENDENCIES: [&str; 8] = [
    "pytest==8.3.5",
    "pytest-timeout==2.4.0",
    "pyOpenSSL==24.2.1",
    "pyjks",
    "gevent",
    "eventlet",
    "pure-sasl",
    "objgraph",
];

/// Returns the path of lab 06's binary, which is built on first use.
fn coordination() -> PathBuf {
    cargo_build(&["-p", "lab-coordination"])
}

/// Returns the path of lab 10's binary, which is built on first use.
fn raft() -> PathBuf {
    cargo_build(&["-p", "lab-raft"])
}

/// A server process on a reserved port. It is killed on drop.
pub struct Server {
    command: Command,
    child: ChildGuard,
    port: u16,
}

impl Server {
    pub fn ours(data: &Path) -> Self {
        let port = reserve_ports(1);
        let mut command = Command::new(coordination());
        command.args(["serve", "--port", &port.to_string(), "--data"]).arg(data);
        Self::start(port, command)
    }

    /// Starts lab 06's server with `--in-memory`, so that it loses all state when it exits.
    pub fn in_memory() -> Self {
        let port = reserve_ports(1);
        let mut command = Command::new(coordination());
        command.args(["serve", "--port", &port.to_string(), "--in-memory"]);
        Self::start(port, command)
    }

    /// Starts Apache ZooKeeper from the Debian package.
    pub fn zookeeper(data: &Path) -> Self {
        let port = reserve_ports(1);
        fs::create_dir_all(data).expect("create a directory");
        let config = data.join("zoo.cfg");
        let text = format!(
            "tickTime=2000\ndataDir={}\nclientPort={}\nclientPortAddress=127.0.0.1\nadmin.enableServer=false\n",
            data.display(),
            port
        );
        fs::write(&config, text).expect("write the file");
        let mut command = Command::new("java");
        command.args(["-Xmx256m", "-cp", "/etc/zookeeper/conf:/usr/share/java/zookeeper.jar"]);
        command.arg("org.apache.zookeeper.server.quorum.QuorumPeerMain").arg(config).current_dir(data);
        Self::start(port, command)
    }

    fn start(port: u16, mut command: Command) -> Self {
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        let child = command.spawn().map(ChildGuard::new).expect("the server starts");
        let server = Server { command, child, port };
        server.wait();
        server
    }

    pub fn port(&self) -> u16 {
        self.port
    }

    /// Kills the server and restarts it with the same port and data directory.
    fn restart(&mut self) {
        self.restart_after(|| {});
    }

    /// Like [`restart`](Self::restart), and calls `during_outage` while the server is down.
    pub fn restart_after(&mut self, during_outage: impl FnOnce()) {
        self.child.stop();
        during_outage();
        self.child = self.command.spawn().map(ChildGuard::new).expect("the server starts");
        self.wait();
    }

    fn wait(&self) {
        wait_for(&format!("{:?} is ready", self.command), || is_ready(self.port).then_some(()));
    }
}

/// Returns whether the server accepts sessions. ZooKeeper starts listening earlier, so this checks that
/// `srvr` reports a mode. A request that arrives too early may never be answered, hence the read timeout.
fn is_ready(port: u16) -> bool {
    let Ok(mut server) = TcpStream::connect(("127.0.0.1", port)) else { return false };
    let mut output = String::new();
    let result = server
        .set_read_timeout(Some(Duration::from_secs(1)))
        .and_then(|()| server.write_all(b"srvr"))
        .and_then(|()| server.read_to_string(&mut output));
    result.is_ok() && output.contains("Mode:")
}

/// Feeds `lines` to zkCli.sh and returns its output, without log lines, timestamps and session IDs.
pub fn zk_cli(server: &Server, lines: &str) -> Vec<String> {
    let mut cli = Command::new("/usr/share/zookeeper/bin/zkCli.sh")
        .args(["-server", &format!("127.0.0.1:{}", server.port)])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("zkCli.sh is installed (sudo apt-get install zookeeper)");
    cli.stdin.take().expect("the stream is piped").write_all(lines.as_bytes()).expect("write to the peer");
    let output = cli.wait_with_output().expect("wait for completion");
    let text =
        [output.stdout, output.stderr].map(|bytes| String::from_utf8_lossy(&bytes).into_owned()).concat();
    let volatile = [
        "Zxid",
        "ctime",
        "mtime",
        "ephemeralOwner",
        "SLF4J",
        "Connecting to",
        "WatchedEvent",
        "WATCHER",
        "INFO",
        "DEBUG",
    ];
    let is_stable = |line: &&str| !line.trim().is_empty() && !volatile.iter().any(|word| line.contains(word));
    text.lines().filter(is_stable).map(str::to_string).collect()
}

/// Returns the command that runs `CuratorClient.java`.
pub fn curator() -> Command {
    let mut java = Command::new("java");
    java.args(["-cp", "/usr/share/java/curator-recipes.jar:/usr/share/java/slf4j-nop.jar"]);
    java.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/coordination/CuratorClient.java"));
    java
}

/// Builds `go_client.go` offline and returns the command that runs it.
pub fn go() -> Command {
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR"));
    let program = dir.join("go-client");
    let built = Command::new("go")
        .args(["build", "-o"])
        .arg(&program)
        .arg(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/coordination/go_client.go"))
        .envs([("GO111MODULE", "off"), ("GOPATH", "/usr/share/gocode")])
        .env("GOCACHE", dir.join("go-cache"))
        .status()
        .expect("Go is installed (sudo apt-get install golang-go golang-github-samuel-go-zookeeper-dev)");
    assert!(built.success(), "the Go client does not build");
    Command::new(program)
}

/// Returns the command that runs `kazoo_client.py`.
pub fn kazoo_client() -> Command {
    let mut command = Command::new(python());
    command.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/coordination/kazoo_client.py"));
    command
}

/// Returns the command that runs `kazoo_election.py`.
pub fn kazoo_election() -> Command {
    let mut command = Command::new(python());
    command.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/coordination/kazoo_election.py"));
    command
}

/// Returns the command that runs `kazoo_overload.py` in namespaces of its own, with its data in `directory`.
pub fn kazoo_overload(directory: &Path) -> Command {
    let mut command = Command::new("timeout");
    command.args(["--signal=KILL", "240", "unshare"]).args(simnet::test_kit::unshare().get_args());
    command.args(["--net", "--pid", "--kill-child"]);
    command.arg(python()).arg(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/coordination/kazoo_overload.py"));
    command.arg(raft()).current_dir(directory);
    command
}

/// Runs `client` against `server` and returns the lines that it prints. When the client prints "restart the
/// server", the server is killed and restarted.
pub fn run_client(client: &Command, server: &mut Server) -> Vec<String> {
    // A client that hangs also indicates a bug, so it runs under a timeout.
    let mut client = Command::new("timeout")
        .arg("240")
        .arg(client.get_program())
        .args(client.get_args())
        .arg(format!("127.0.0.1:{}", server.port))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("run `timeout`");
    let mut to = client.stdin.take().expect("the stream is piped");
    let from = client.stdout.take();
    let mut printed = Vec::new();
    for line in BufReader::new(from.expect("the stream is piped")).lines() {
        let line = line.expect("the output is UTF-8");
        if line == "restart the server" {
            server.restart();
            to.write_all(b"\n").expect("write to the client's stdin");
        }
        printed.push(line);
    }
    let status = client.wait().expect("wait for the client");
    assert!(status.success(), "the client failed ({status}) after printing:\n{}", printed.join("\n"));
    printed
}

/// What kazoo's suite runs against.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Service {
    /// A single lab 06 server.
    Server,
    /// Three lab 10 Raft members that replicate lab 06's tree.
    Ensemble,
}

/// The results of a run of kazoo's tests.
pub struct KazooResults {
    /// The number of tests that passed.
    pub passed: usize,
    /// The names of the tests that failed.
    pub failed: BTreeSet<String>,
    /// pytest's output before its summary, which has the traceback of each failure.
    pub tracebacks: String,
}

/// Runs `files` of kazoo's test suite, or all of it if `files` is empty.
pub fn kazoo(service: Service, files: &[&str]) -> KazooResults {
    let python = python();
    let here = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/coordination");
    let tests = Command::new(&python)
        .args(["-c", "import kazoo.tests, os; print(os.path.dirname(kazoo.tests.__file__))"])
        .output()
        .expect("run Python");
    let tests = PathBuf::from(String::from_utf8_lossy(&tests.stdout).trim());
    let files = if files.is_empty() {
        vec![tests.clone()]
    } else {
        files.iter().map(|file| tests.join(file)).collect()
    };
    let path = format!("{here}:{}", std::env::var("PATH").unwrap_or_default());
    let port = reserve_ports(1);
    let (mut command, members, first_port) = match service {
        Service::Server => (Command::new(&python), "1", port.to_string()),
        Service::Ensemble => {
            // The suite needs about 30 consecutive ports, which a new network namespace guarantees.
            let mut command = simnet::test_kit::unshare();
            let script = "ip link set lo up && exec \"$@\"";
            command.args(["--net", "sh", "-c", script, "sh"]).arg(&python);
            command.env("RAFT", raft());
            (command, "3", "20000".to_string())
        }
    };
    let done = command
        .args([
            "-m",
            "pytest",
            "-q",
            "-rpfE",
            "--tb=short",
            "--timeout=60",
            "-p",
            "no:logging",
            "-p",
            "no:cacheprovider",
        ])
        .args(files)
        .env("PATH", path)
        .env("COORDINATION", coordination())
        .envs([("ZOOKEEPER_PATH", "/usr/share/java"), ("ZOOKEEPER_VERSION", "3.8.0")])
        .envs([("ZOOKEEPER_CLUSTER_SIZE", members), ("ZOOKEEPER_PORT_OFFSET", &first_port)])
        .output()
        .expect("pytest runs");
    let text = String::from_utf8_lossy(&done.stdout);
    let tests_with_status = |what: &str| -> BTreeSet<String> {
        let tests = text.lines().filter_map(|line| line.strip_prefix(what)?.split(".py::").nth(1));
        tests.map(|test| test.split(" - ").next().unwrap_or(test).to_string()).collect()
    };
    let passed = text.lines().filter(|line| line.starts_with("PASSED ")).count();
    assert!(passed > 0, "no kazoo test passed:\n{text}{}", String::from_utf8_lossy(&done.stderr));
    let failed = tests_with_status("FAILED ").into_iter().chain(tests_with_status("ERROR ")).collect();
    let tracebacks = text.split("short test summary info").next().unwrap_or_default().to_string();
    KazooResults { passed, failed, tracebacks }
}

/// Returns the interpreter of a virtual environment with kazoo. The first call creates it, and concurrent calls
/// wait, because they would otherwise use a half-installed environment.
fn python() -> PathBuf {
    static PYTHON: OnceLock<PathBuf> = OnceLock::new();
    PYTHON.get_or_init(install_kazoo).clone()
}

fn install_kazoo() -> PathBuf {
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join("kazoo-2.11.0");
    let python = dir.join("bin/python3");
    let marker = dir.join("installed");
    if !marker.exists() {
        let run = |program: &Path, arguments: &[&str]| {
            let done = Command::new(program).args(arguments).output().expect("Python 3 is installed");
            let output = String::from_utf8_lossy(&done.stderr);
            assert!(
                done.status.success(),
                "{arguments:?} failed; this test needs Python 3 with venv, and access to PyPI:\n{output}"
            );
        };
        run(Path::new("python3"), &["-m", "venv", &dir.to_string_lossy()]);
        let install = ["-m", "pip", "install", "--quiet", "--disable-pip-version-check", KAZOO];
        run(&python, &[&install[..], &TEST_DEPENDENCIES].concat());
        fs::write(marker, "").expect("write the installation marker");
    }
    python
}
