//! Runs the commands against networks of 20 and of 3 nodes on loopback.

use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Output, Stdio};

/// A `bootstrap` process that is killed on drop. This crate does not depend on simnet, which has `ChildGuard`.
struct Network(Child);

impl Drop for Network {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn program(line: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_kademlia-libp2p"));
    command.args(line);
    command
}

/// Parses the number between `before` and `after` in `text`.
fn number(text: &str, before: &str, after: &str) -> u32 {
    let found = text.split_once(before).and_then(|(_, rest)| rest.split_once(after));
    found
        .and_then(|(number, _)| number.parse().ok())
        .unwrap_or_else(|| panic!("expected a number between `{before}` and `{after}` in: {text}"))
}

/// Starts a network of `nodes` nodes, sets a value with one client, and reads it with another. Returns the
/// number of nodes that stored it.
fn set_and_get(nodes: &str) -> u32 {
    let mut network =
        Network(program(&["bootstrap", "-n", nodes, "-p", "0"]).stdout(Stdio::piped()).spawn().unwrap());
    let mut line = String::new();
    BufReader::new(network.0.stdout.take().unwrap()).read_line(&mut line).unwrap();
    let port =
        number(&line, &format!("{nodes} nodes are running, the first at /ip4/127.0.0.1/tcp/"), "/p2p/")
            .to_string();
    let run = |line: &[&str]| {
        let Output { status, stdout, stderr } = program(&[line, &["-p", &port]].concat()).output().unwrap();
        let said = String::from_utf8([stdout, stderr].concat()).unwrap();
        assert!(status.success(), "{said}");
        said
    };
    let copies = number(&run(&["set", "colour", "red"]), "colour is stored by ", " nodes");
    assert_eq!(run(&["get", "colour"]), "red\n");
    assert_eq!(run(&["get", "shape"]), "None\n");
    copies
}

#[test]
fn practical_value_that_one_client_sets_is_found_by_another() {
    // If the nodes have not added each other to their routing tables, the value gets only a few copies.
    let copies = set_and_get("20");
    assert!(copies >= 15, "{copies} of 20 nodes have the value");
}

#[test]
fn practical_network_of_fewer_than_20_nodes_stores_a_value() {
    let copies = set_and_get("3");
    assert!((1..=3).contains(&copies), "{copies} of 3 nodes have the value");
}
