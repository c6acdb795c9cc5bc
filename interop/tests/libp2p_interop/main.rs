//! Runs lab 05's libp2p program in a py-libp2p network, and py-libp2p nodes in a network of ours, over TCP,
//! Noise and Yamux.
//!
//! The program is built in its own package, and py-libp2p is installed from PyPI. All nodes run on
//! loopback.

#![allow(clippy::disallowed_methods, reason = "the test waits for external processes in real time")]
#![allow(missing_docs, reason = "test crates have no public API")]

#[path = "../python_nodes/mod.rs"]
mod python_nodes;

use python_nodes::Python;
use serde_json::{Value, json};
use simnet::test_kit::{Program, cargo_build};
use std::process::Command;

const PACKAGE: &str = "libp2p==0.8.1";
const SCRIPT: &str = "libp2p_interop/peer.py";

/// Returns a command for the lab's binary, which the first call builds.
fn program() -> Command {
    let manifest = concat!(env!("CARGO_MANIFEST_DIR"), "/../05-kademlia/libp2p/Cargo.toml");
    Command::new(cargo_build(&["--locked", "--manifest-path", manifest]))
}

/// Runs a client command against the node on `port` and returns its stdout. Panics if it fails.
fn run_client(line: &[&str], port: &str) -> String {
    let output = program().args(line).args(["--port", port]).output().expect("start the program");
    assert!(output.status.success(), "{line:?}: {output:?}");
    String::from_utf8(output.stdout).expect("the output is UTF-8")
}

/// Extracts the port from a multiaddress such as `/ip4/127.0.0.1/tcp/8468/p2p/…`.
fn port(address: &str) -> &str {
    address.split('/').nth(4).expect("a TCP multiaddress")
}

#[test]
#[ignore = "builds libp2p; needs Python 3 with venv, and PyPI; run: cargo test -p peers --test libp2p_interop -- --include-ignored"]
fn python_nodes_join_a_network_of_ours() {
    let command = ["bootstrap", "--nodes", "5", "--port", "0"];
    let ours = Program::start(program().args(command));
    let line = ours.stdout.next_line();
    let address = line.rsplit(' ').next().expect("the address comes last").trim();
    let (mut python, _) = Python::start(PACKAGE, SCRIPT, &["2".to_string(), address.to_string()]);
    let port = port(address);
    run_client(&["set", "/lab/ours", "red"], port);
    assert_eq!(
        python.ask(json!({"node": 0, "get": "/lab/ours"})),
        json!("red"),
        "Python reads the value that we stored"
    );
    python.ask(json!({"node": 1, "set": "/lab/theirs", "value": "blue"}));
    assert_eq!(run_client(&["get", "/lab/theirs"], port), "blue\n", "we read the value that Python stored");
    assert_eq!(python.ask(json!({"node": 1, "get": "/lab/nothing"})), Value::Null);
}

#[test]
#[ignore = "builds libp2p; needs Python 3 with venv, and PyPI; run: cargo test -p peers --test libp2p_interop -- --include-ignored"]
fn our_client_joins_a_network_of_python_nodes() {
    let (mut python, ready) = Python::start(PACKAGE, SCRIPT, &["3".to_string()]);
    let port = port(ready[0].as_str().expect("an address"));
    python.ask(json!({"node": 2, "set": "/lab/theirs", "value": "blue"}));
    assert_eq!(run_client(&["get", "/lab/theirs"], port), "blue\n", "we read the value that Python stored");
    assert!(run_client(&["set", "/lab/ours", "red"], port).contains("is stored by"));
    assert_eq!(
        python.ask(json!({"node": 1, "get": "/lab/ours"})),
        json!("red"),
        "Python reads the value that we stored"
    );
    assert_eq!(run_client(&["get", "/lab/nothing"], port), "None\n");
}
