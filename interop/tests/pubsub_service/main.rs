//! Sends real data through `pubsub up`, with its own commands and with pyzmq, while leading brokers are
//! killed.

#![allow(clippy::disallowed_methods, reason = "the test waits for external processes in real time")]
#![allow(missing_docs, reason = "test crates have no public API")]

#[allow(dead_code, reason = "only the Python installation is used here")]
#[path = "../zmq_interop/libzmq.rs"]
mod libzmq;
#[allow(dead_code, reason = "the lab's own tests use the rest")]
#[path = "../../../12-pubsub/tests/service/programs.rs"]
mod programs;

use programs::{Cluster, read_lines};
use simnet::test_kit::{Program, cargo_build};
use std::io::Write;
use std::process::Command;

/// The number of lines that each publisher sends per round. It exceeds the default history, so the lines
/// survive a failover only if the publishers are slowed down.
const LINES: usize = 1_500;
/// A leading broker is killed in every round.
const ROUNDS: usize = 2;

fn pyzmq(cluster: &Cluster, kind: &str, topic: &str) -> Program {
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/pubsub_service/peer.py");
    let endpoint = format!("tcp://127.0.0.1:{}", cluster.port);
    Program::start(Command::new(libzmq::python()).args([script, kind, &endpoint, topic]))
}

/// Returns the broker that has most recently become the leader, waiting for one that is still running.
fn leader(up: &Program) -> String {
    const LEADS: &str = " is the leading broker";
    loop {
        let log = up.log();
        let last = log.lines().rev().find_map(|line| line.strip_suffix(LEADS));
        match last.filter(|name| !log.contains(&format!("{name} exited"))) {
            Some(name) => return name.to_string(),
            None => up.stderr.wait_for(LEADS),
        };
    }
}

/// Returns the line with this number. A round's lines exceed the gateway's 2 MiB queue for one client.
fn line(publisher: &str, number: usize) -> String {
    format!(
        "{publisher} {number} {}",
        "x".repeat(if number.is_multiple_of(50) { 100_000 } else { number % 7 })
    )
}

/// Panics unless `lines` has the lines of both publishers exactly once and in order, each after `prefix`.
fn check(subscriber: &str, prefix: &str, lines: &[Vec<u8>]) {
    for publisher in ["command", "pyzmq"] {
        let start = format!("{prefix}{publisher} ");
        let mut received = lines.iter().filter(|line| line.starts_with(start.as_bytes()));
        for number in 0..ROUNDS * LINES {
            let got = String::from_utf8_lossy(received.next().map_or(&b"nothing"[..], |line| line));
            let is_expected = got == format!("{prefix}{}", line(publisher, number));
            assert!(is_expected, "{subscriber} expected line {number} of {publisher}, got: {got:.40}");
        }
    }
}

#[test]
#[ignore = "installs pyzmq from PyPI"]
fn nothing_is_lost_or_duplicated_while_leading_brokers_are_killed() {
    let data = tempfile::tempdir().unwrap();
    let cluster = Cluster::start(&cargo_build(&["-p", "lab-pubsub"]), data.path(), &["--zmq-history", "1"]);
    let mut command_subscriber = cluster.subscribe(&["sensors/1"]);
    // ZeroMQ does not confirm a subscription. This line shows that it is active, and that history works.
    cluster.publish(&["sensors/0"]).with_input("first\n").expect_exit(0);
    let zmq_subscriber = pyzmq(&cluster, "sub", "sensors/");
    assert_eq!(read_lines(&zmq_subscriber, 1), [b"sensors/0 first"]);

    let mut command_publisher = cluster.publish(&["sensors/1", "--subscribers", "2"]);
    let mut zmq_publisher = pyzmq(&cluster, "pub", "sensors/1");
    zmq_publisher.stderr.wait_for("ready");
    let mut received = Vec::new();
    for round in 0..ROUNDS {
        std::thread::scope(|scope| {
            // The second half is written right after the kill, so some lines are always in flight during the
            // failover, however quickly the first half is delivered.
            let writers =
                [("command", &command_publisher), ("pyzmq", &zmq_publisher)].map(|(name, publisher)| {
                    let mut stdin = publisher.child.stdin.as_ref().unwrap();
                    let lines: Vec<String> =
                        (round * LINES..(round + 1) * LINES).map(|n| line(name, n) + "\n").collect();
                    let (killed_tx, killed) = std::sync::mpsc::channel();
                    scope.spawn(move || {
                        stdin.write_all(lines[..LINES / 2].concat().as_bytes()).unwrap();
                        killed.recv().unwrap();
                        stdin.write_all(lines[LINES / 2..].concat().as_bytes()).unwrap();
                    });
                    killed_tx
                });
            received.extend(read_lines(&command_subscriber, 100));
            let leader = leader(&cluster.up);
            cluster.kill(&leader);
            for writer in writers.iter() {
                writer.send(()).unwrap();
            }
            received.extend(read_lines(&command_subscriber, 2 * LINES - 100));
        });
    }
    drop(command_publisher.child.stdin.take());
    command_publisher.expect_exit_with(0, &format!("published {} lines", ROUNDS * LINES));
    check("the command", "", &received);
    check("pyzmq", "sensors/1 ", &read_lines(&zmq_subscriber, 2 * ROUNDS * LINES));

    // A late duplicate would arrive before this line.
    cluster.publish(&["sensors/1"]).with_input("last\n").expect_exit_with(0, "to 2 subscribers");
    assert_eq!(read_lines(&command_subscriber, 1), [b"last"]);
    assert_eq!(read_lines(&zmq_subscriber, 1), [b"sensors/1 last"]);
    command_subscriber.signal("INT");
    command_subscriber.expect_exit(0);

    let input = [&vec![b'x'; 2 << 20][..], b"\nvalid\n"].concat();
    let _oversized = pyzmq(&cluster, "pub", "sensors/2").with_input(input);
    cluster.up.stderr.wait_for("a payload may have at most 1048576 bytes");
    assert_eq!(read_lines(&zmq_subscriber, 1), [b"sensors/2 valid"]);
    assert!(!cluster.up.log().contains("disconnected the ZeroMQ socket"), "{}", cluster.up.log());
    assert_eq!(zmq_publisher.child.try_wait().unwrap(), None, "the publisher's heartbeats were answered");
}
