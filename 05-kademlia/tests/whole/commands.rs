//! The commands, as somebody at a terminal uses them.

use std::io::{BufRead, BufReader};
use std::net::UdpSocket;
use std::process::{Child, Command, Stdio};

/// The first node of a network, which listens on `address`. It is killed with this value.
struct First {
    node: Child,
    address: &'static str,
    port: String,
}

impl First {
    fn start(address: &'static str) -> Self {
        let mut command = Command::new(env!("CARGO_BIN_EXE_kademlia"));
        command.args(["bootstrap", "-c", "-p", "0", "--listen", address]).stdout(Stdio::piped());
        let mut node = command.spawn().expect("it starts");
        let mut line = String::new();
        BufReader::new(node.stdout.take().expect("it is piped"))
            .read_line(&mut line)
            .expect("it says its port");
        let port = line.split_whitespace().next_back().expect("a port").to_string();
        First { node, address, port }
    }

    /// Carries out a command beside this node, and returns what it prints.
    fn ask(&self, arguments: &[&str]) -> String {
        let mut command = Command::new(env!("CARGO_BIN_EXE_kademlia"));
        let asked = command.args(arguments).args(["-i", self.address, "-p", &self.port]).output();
        let asked = asked.expect("it starts");
        String::from_utf8(if asked.status.success() { asked.stdout } else { asked.stderr }).expect("text")
    }
}

impl Drop for First {
    fn drop(&mut self) {
        let _ = self.node.kill();
        let _ = self.node.wait();
    }
}

#[test]
fn set_takes_the_bytes_that_get_prints() {
    let first = First::start("127.0.0.1");
    for (value, printed) in [
        (r"b'one\x00two\'\n\xff'", r"b'one\x00two\'\n\xff'"),
        ("b\"it's\"", r"b'it\'s'"),
        ("plain", "b'plain'"),
        ("b'", r"b'b\''"),
    ] {
        assert!(first.ask(&["set", "k", value, "-t", "bytes"]).contains("is stored by 1"), "{value}");
        assert_eq!(first.ask(&["get", "k"]).trim_end(), printed);
    }
    let wrong = first.ask(&["set", "k", r"b'\q'", "-t", "bytes"]);
    assert!(wrong.contains("the value must be bytes as they are, or as Python writes them"), "{wrong}");
}

#[test]
fn network_on_ipv6_is_used_as_any_other() {
    if UdpSocket::bind("[::1]:0").is_err() {
        return println!("not tried: this machine has no IPv6");
    }
    let first = First::start("::1");
    assert!(first.ask(&["set", "colour", "red"]).contains("is stored by 1"));
    assert_eq!(first.ask(&["get", "colour"]), "red\n");
}
