//! Starts `pubsub up` and its clients as child processes. The tests in `interop/` use this module too.

use simnet::test_kit::{Program, reserve_ports, signal};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The number of consecutive ports that a cluster of these tests may use.
pub const PORTS: u16 = 8;

/// Returns the next `count` lines of a program's standard output, or fewer if it ends.
pub fn read_lines(program: &Program, count: usize) -> Vec<Vec<u8>> {
    std::iter::from_fn(|| program.stdout.next_bytes()).take(count).collect()
}

/// A running `pubsub up`.
pub struct Cluster {
    pub up: Program,
    pub port: u16,
    program: PathBuf,
}

impl Cluster {
    /// Starts a cluster on free ports, and waits until it is ready.
    pub fn start(program: &Path, data: &Path, flags: &[&str]) -> Self {
        let port = reserve_ports(PORTS);
        let mut command = Command::new(program);
        command.args(["up", "--port", &port.to_string(), "--data"]).arg(data).args(flags);
        let up = Program::start(&mut command);
        up.stderr.wait_for("ready on");
        Cluster { up, port, program: program.to_path_buf() }
    }

    /// Returns a `pubsub` command that uses this cluster's gateway.
    pub fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(&self.program);
        command.args(arguments).env("PUBSUB_GATEWAY", format!("127.0.0.1:{}", self.port));
        command
    }

    pub fn publish(&self, arguments: &[&str]) -> Program {
        Program::start(self.command(&["publish"]).args(arguments))
    }

    /// Starts a subscriber, and waits until it has subscribed.
    pub fn subscribe(&self, arguments: &[&str]) -> Program {
        let subscriber = Program::start(self.command(&["subscribe"]).args(arguments));
        subscriber.stderr.wait_for("subscribed to");
        subscriber
    }

    /// Kills the server `name`, and waits until `pubsub up` has noticed.
    pub fn kill(&self, name: &str) {
        let prefix = format!("{name} is process ");
        let process = self.up.log().lines().find_map(|line| line.strip_prefix(&prefix)?.parse().ok());
        let process = process.expect("`pubsub up` prints the ID of each process");
        assert!(signal(process, "KILL"), "cannot kill {name}");
        self.up.stderr.wait_for(&format!("{name} exited"));
    }
}
