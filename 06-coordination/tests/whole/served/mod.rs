//! Runs `coordination serve` as a child process on the loopback interface.

use coordination::front::remote::Remote;
use coordination::node::Output;
use simnet::test_kit::{Program, reserve_ports};
use std::path::Path;
use std::process::Command;
use std::time::Duration;

/// A server process, which is killed when this value is dropped.
pub struct Server {
    pub program: Program,
    pub address: String,
}

impl Server {
    /// Starts a server on `port` (0 picks a free port) with additional flags, and waits until it is ready.
    /// It keeps its data in memory, unless the flags have `--data`.
    pub fn start(port: &str, flags: &[&str]) -> Self {
        let mut command = Command::new(env!("CARGO_BIN_EXE_coordination"));
        command.args(["serve", "--port", port]).args(flags);
        if !flags.contains(&"--data") {
            command.arg("--in-memory");
        }
        Self::start_command(&mut command)
    }

    /// Starts a server with the default storage in `directory`, and waits until it is ready.
    pub fn start_in(directory: &Path, port: &str) -> Self {
        let mut command = Command::new(env!("CARGO_BIN_EXE_coordination"));
        Self::start_command(command.current_dir(directory).args(["serve", "--port", port]))
    }

    fn start_command(command: &mut Command) -> Self {
        let program = Program::start(command);
        let line = program.stderr.wait_for("clients on ");
        let (_, rest) = line.split_once("clients on ").expect("the line contains this text");
        let address = rest.split(';').next().expect("`split` yields at least one item").to_string();
        Server { program, address }
    }

    /// Starts a server on a port that no other socket takes while the server is down.
    pub fn start_on_reserved_port(flags: &[&str]) -> Self {
        Self::start(&reserve_ports(1).to_string(), flags)
    }

    /// Waits for a line of stderr that contains `text`, and returns it.
    #[track_caller]
    pub fn wait_for_line(&self, text: &str) -> String {
        self.program.stderr.wait_for(text)
    }

    pub fn port(&self) -> &str {
        self.address.rsplit(':').next().expect("an address has a port")
    }

    pub fn connect(&self) -> Remote {
        Remote::connect(&self.address, Duration::from_secs(40), |_: &Output| {})
            .expect("the server is listening")
    }
}
