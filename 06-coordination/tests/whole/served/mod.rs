//! The server as a program, on a free port of the loopback.
#![allow(clippy::disallowed_methods, reason = "a thread reads what the server says")]

use coordination::front::remote::Remote;
use coordination::node::Output;
use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::thread;
use std::time::Duration;

/// The server. It is killed with this value.
pub struct Server {
    pub child: Child,
    pub address: String,
    said: Receiver<String>,
}

impl Server {
    /// Starts it on this port, 0 for any, and waits until it serves.
    pub fn start(port: &str, more: &[&str]) -> Self {
        let mut command = Command::new(env!("CARGO_BIN_EXE_coordination"));
        command.args(["serve", "--port", port]).args(more);
        let mut child = command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().expect("it starts");
        let lines = BufReader::new(child.stderr.take().expect("it is piped")).lines();
        // It must not wait until somebody reads what it says.
        let (tell, said) = channel();
        thread::spawn(move || lines.map_while(Result::ok).try_for_each(|line| tell.send(line)));
        let mut server = Server { child, address: String::new(), said };
        let line = server.says("clients on ");
        let (_, rest) = line.split_once("clients on ").expect("it was found");
        server.address = rest.split(';').next().expect("there is a beginning").to_string();
        server
    }

    /// The next line with this text. It must come within a minute.
    pub fn says(&self, text: &str) -> String {
        loop {
            let line = self.said.recv_timeout(Duration::from_secs(60));
            let line = line.unwrap_or_else(|error| panic!("the server did not say `{text}`: {error}"));
            if line.contains(text) {
                return line;
            }
        }
    }

    pub fn port(&self) -> &str {
        self.address.rsplit(':').next().expect("an address has a port")
    }

    pub fn connect(&self) -> Remote {
        Remote::connect(&self.address, Duration::from_secs(10), |_: &Output| {}).expect("it listens")
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
