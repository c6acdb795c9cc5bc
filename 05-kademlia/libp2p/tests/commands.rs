//! Runs the program's commands on loopback.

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

/// Runs `bootstrap` with 2 nodes and `flags`. Returns the process and the port of its first node.
fn bootstrap(flags: &[&str]) -> (Network, String) {
    let mut command = program(&["bootstrap", "-n", "2"]);
    let mut network = Network(command.args(flags).stdout(Stdio::piped()).spawn().unwrap());
    let mut line = String::new();
    BufReader::new(network.0.stdout.take().unwrap()).read_line(&mut line).unwrap();
    let port = number(&line, "2 nodes are running, the first at /ip4/127.0.0.1/tcp/", "/p2p/");
    (network, port.to_string())
}

/// Runs a command that must succeed. Returns its standard output, followed by its standard error.
fn run(line: &[&str]) -> String {
    let Output { status, stdout, stderr } = program(line).output().unwrap();
    let output = String::from_utf8([stdout, stderr].concat()).unwrap();
    assert!(status.success(), "{line:?} failed: {output}");
    output
}

#[test]
fn nodes_of_two_processes_form_one_network() {
    let (_first, first_port) = bootstrap(&["-p", "0"]);
    let (_second, second_port) = bootstrap(&["-i", "127.0.0.1", "-p", &first_port, "--listen", "127.0.0.1"]);

    assert_eq!(run(&["set", "color", "red", "-p", &first_port]), "color is stored by 4 nodes\n");
    assert_eq!(run(&["get", "color", "-p", &second_port]), "red\n");
    let missing = run(&["get", "shape", "-d", "-p", &second_port]);
    assert!(missing.starts_with("None\nlookup: 4 requests, 0 failed, "), "{missing}");
}

#[test]
fn second_network_cannot_take_the_same_port() {
    let (_first, port) = bootstrap(&["-p", "0"]);

    let mut command = program(&["bootstrap", "-n", "2", "-p", &port]);
    let mut second = Network(command.stderr(Stdio::piped()).spawn().unwrap());

    let mut line = String::new();
    BufReader::new(second.0.stderr.take().unwrap()).read_line(&mut line).unwrap();
    assert!(line.contains(&format!("cannot listen on port {port}")), "{line}");
}
