//! Runs the `kademlia` commands as child processes.

use simnet::test_kit::Program;
use std::process::Command;

/// A `kademlia bootstrap -c` process that listens on `address`. It is killed on drop.
struct BootstrapNode {
    _node: Program,
    address: &'static str,
    port: String,
}

impl BootstrapNode {
    fn start(address: &'static str) -> Self {
        let mut command = Command::new(env!("CARGO_BIN_EXE_kademlia"));
        let node = Program::start(command.args(["bootstrap", "-c", "-p", "0", "--listen", address]));
        let line = node.stdout.next_line();
        let port =
            line.split_whitespace().next_back().expect("the line should end with the port").to_string();
        BootstrapNode { _node: node, address, port }
    }

    /// Runs a command against this node. Returns its stdout on success, and its stderr on failure.
    fn ask(&self, arguments: &[&str]) -> String {
        let mut command = Command::new(env!("CARGO_BIN_EXE_kademlia"));
        let asked = command.args(arguments).args(["-i", self.address, "-p", &self.port]).output();
        let asked = asked.expect("the command should start");
        String::from_utf8(if asked.status.success() { asked.stdout } else { asked.stderr })
            .expect("the output should be UTF-8")
    }
}

#[test]
fn set_accepts_the_bytes_that_get_prints() {
    let first = BootstrapNode::start("127.0.0.1");
    for (value, printed) in [
        (r"b'one\x00two\'\n\xff'", r"b'one\x00two\'\n\xff'"),
        ("b\"it's\"", r"b'it\'s'"),
        ("plain", "b'plain'"),
        ("b'", r"b'b\''"),
    ] {
        assert!(first.ask(&["set", "k", value, "-t", "bytes"]).contains("is stored by 1 node\n"), "{value}");
        assert_eq!(first.ask(&["get", "k"]).trim_end(), printed);
    }
    let wrong = first.ask(&["set", "k", r"b'\q'", "-t", "bytes"]);
    assert!(wrong.contains("the value must be plain text or a Python bytes literal"), "{wrong}");
}

#[test]
#[ignore = "needs the IPv6 address ::1; run: cargo test -p lab-kademlia --test whole ipv6 -- --ignored"]
fn set_and_get_work_over_ipv6() {
    let first = BootstrapNode::start("::1");
    assert!(first.ask(&["set", "colour", "red"]).contains("is stored by 1"));
    assert_eq!(first.ask(&["get", "colour"]), "red\n");
}

#[test]
fn node_listens_on_loopback_unless_it_is_told_otherwise() {
    let first = BootstrapNode::start("127.0.0.1");
    for flags in [
        &["-c", "-p", "0"][..],
        &["-o", "0", "-p", &first.port],
        &["-o", "0", "-i", "localhost", "-p", &first.port],
    ] {
        let node = Program::start(Command::new(env!("CARGO_BIN_EXE_kademlia")).arg("bootstrap").args(flags));

        let line = node.stderr.wait_for("bound to ");

        assert!(line.starts_with("bound to 127.0.0.1:"), "{flags:?}: {line}");
    }
}
