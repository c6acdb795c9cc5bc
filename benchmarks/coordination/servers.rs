//! Starts the two servers as child processes on free loopback ports.

use clap::Parser;
use coordination::front::serve::Serve;
use simnet::ChildGuard;
use simnet::test_kit::reserve_ports;
use std::fs;
use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, ExitCode, Stdio};
use std::time::{Duration, Instant};

/// The flag that makes this benchmark's binary run lab 06's server instead.
pub const SERVE: &str = "--serve";

/// A running server. Dropping it kills the process.
pub struct Server {
    pub name: &'static str,
    pub port: u16,
    child: ChildGuard,
}

#[derive(Parser)]
struct Flags {
    #[arg(long)]
    serve: bool,
    #[command(flatten)]
    server: Serve,
}

/// Runs lab 06's server in this process until it is killed.
pub fn serve_as_child(flags: &[String]) -> ExitCode {
    let program = std::iter::once("serve".to_string());
    let flags = Flags::parse_from(program.chain(flags.iter().filter(|flag| *flag != "--bench").cloned()));
    debug_assert!(flags.serve);
    match flags.server.run() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}

impl Server {
    pub fn ours(data: &Path) -> Self {
        let port = reserve_ports(1);
        let mut command = Command::new(std::env::current_exe().expect("this program"));
        command.args([SERVE, "--port", &port.to_string(), "--data"]).arg(data);
        Self::start("coordination", port, &mut command)
    }

    /// Apache ZooKeeper, if Debian's package is installed.
    pub fn zookeeper(data: &Path) -> Option<Self> {
        let jar = Path::new("/usr/share/java/zookeeper.jar");
        if !jar.exists() {
            return None;
        }
        let port = reserve_ports(1);
        fs::create_dir_all(data).expect("a folder");
        let config = data.join("zoo.cfg");
        let text = format!(
            "tickTime=2000\ndataDir={}\nclientPort={port}\nclientPortAddress=127.0.0.1\nmaxClientCnxns=0\nadmin.enableServer=false\n",
            data.display()
        );
        fs::write(&config, text).expect("a file");
        let mut command = Command::new("java");
        command.args(["-Xmx1g", "-cp", "/etc/zookeeper/conf:/usr/share/java/zookeeper.jar"]);
        command.arg("org.apache.zookeeper.server.quorum.QuorumPeerMain").arg(config).current_dir(data);
        Some(Self::start("ZooKeeper", port, &mut command))
    }

    fn start(name: &'static str, port: u16, command: &mut Command) -> Self {
        let child = command
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .map(ChildGuard::new);
        let server = Server { name, port, child: child.expect("the server starts") };
        let started = Instant::now();
        while TcpStream::connect(("127.0.0.1", port)).is_err() {
            assert!(started.elapsed() < Duration::from_secs(30), "{name} does not listen after 30 s");
            std::thread::sleep(Duration::from_millis(20));
        }
        server
    }

    /// Resumes the server, or suspends it so that its background work cannot slow the other server.
    pub fn set_running(&self, running: bool) {
        let signal = if running { "-CONT" } else { "-STOP" };
        let sent = Command::new("kill").args([signal, &self.child.id().to_string()]).status();
        assert!(sent.expect("`kill` is installed").success(), "{} has ended", self.name);
    }

    /// Returns the server's resident set size, in KiB.
    pub fn memory_kib(&self) -> u64 {
        let status = fs::read_to_string(format!("/proc/{}/status", self.child.id())).expect("it runs");
        let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).unwrap_or_default();
        line.trim().trim_end_matches(" kB").parse().expect("a number of kB")
    }
}
