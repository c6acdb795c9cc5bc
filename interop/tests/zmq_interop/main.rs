//! Tests lab 01's sockets against libzmq: every pattern, in both directions, with either side binding, over
//! TCP and IPC. Further tests cover peers that send heartbeats and peers that restart.
//!
//! The tests install pyzmq, which bundles libzmq, from PyPI under `target/`.

#![allow(clippy::disallowed_methods, reason = "the test waits for external processes in real time")]
#![allow(missing_docs, reason = "test crates have no public API")]

mod libzmq;
mod nodes;
mod ours;

use comfy_table::{Table, TableStyle};
use futures_util::StreamExt;
use libzmq::{Peer, python};
use ours::{PairTest, message, with_timeout};
use simnet::test_kit::TIMEOUT;
use std::panic::{AssertUnwindSafe, catch_unwind};
use tokio::time::timeout;
use zeromq::{PullSocket, PushSocket, Socket, SocketEvent, SocketRecv, SocketSend, SubSocket, ZmqError};

/// The socket types to test, as (ours, libzmq's). A DEALER that talks to a REP, and a ROUTER that talks to a
/// REQ, must handle the empty delimiter frame.
const PAIRS: [(&str, &str); 14] = [
    ("REQ", "REP"),
    ("REP", "REQ"),
    ("PUB", "SUB"),
    ("SUB", "PUB"),
    ("XPUB", "XSUB"),
    ("XSUB", "XPUB"),
    ("PUSH", "PULL"),
    ("PULL", "PUSH"),
    ("ROUTER", "DEALER"),
    ("DEALER", "ROUTER"),
    ("ROUTER", "REQ"),
    ("DEALER", "REP"),
    ("REQ", "ROUTER"),
    ("REP", "DEALER"),
];

/// The number of messages per test case. Their lengths range from 0 to 70,000 bytes.
const ROUNDS: usize = 60;

fn block_on<T>(future: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()
        .expect("a runtime")
        .block_on(future)
}

fn panic_message(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().cloned();
    text.or_else(|| panic.downcast_ref::<&str>().map(ToString::to_string)).unwrap_or_default()
}

#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test zmq_interop -- --include-ignored --nocapture"]
fn every_socket_pair_interoperates_over_tcp_and_ipc() {
    let python = python();
    let dir = tempfile::tempdir().expect("create a directory for IPC sockets");
    let mut table = Table::new();
    table.load_style(TableStyle::new());
    table.set_header([
        "ours",
        "libzmq's",
        "tcp, ours binds",
        "tcp, libzmq binds",
        "ipc, ours binds",
        "ipc, libzmq binds",
    ]);
    let mut failures = Vec::new();
    for (index, (ours, theirs)) in PAIRS.into_iter().enumerate() {
        let mut row = vec![ours.to_string(), theirs.to_string()];
        for (transport, bind) in [("tcp", true), ("tcp", false), ("ipc", true), ("ipc", false)] {
            let endpoint = match transport {
                "tcp" => "tcp://127.0.0.1:0".to_string(),
                _ => format!("ipc://{}/{index}-{bind}", dir.path().display()),
            };
            let options: &[&str] = if ours.starts_with("RE") { &["delimited"] } else { &[] };
            let pair_test = PairTest { python: &python, theirs, bind, endpoint, rounds: ROUNDS, options };
            let done = catch_unwind(AssertUnwindSafe(|| block_on(pair_test.run_with(ours))));
            row.push(if done.is_ok() { format!("{ROUNDS} passed") } else { "FAILED".to_string() });
            if let Err(panic) = done {
                let who = if bind { "ours" } else { "libzmq's" };
                failures.push(format!(
                    "{ours} and {theirs} over {transport}, {who} binds: {}",
                    panic_message(&*panic)
                ));
            }
        }
        table.add_row(row);
    }
    println!("{table}");
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

/// With `ZMQ_HEARTBEAT_IVL` set, libzmq sends PING commands. `zeromq` 0.7 does not answer them, so libzmq
/// drops the connection. Lab 01 documents this limitation, so update its handout if this test fails.
#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test zmq_interop -- --include-ignored"]
fn libzmq_heartbeat_causes_a_disconnect_that_the_monitor_reports() {
    let python = python();
    block_on(async {
        let mut pull = PullSocket::new();
        let mut events = pull.monitor();
        let at = with_timeout("bind", pull.bind("tcp://127.0.0.1:0")).await.to_string();
        let _peer = Peer::start(&python, "PUSH", "connect", &at, 0, &["heartbeat"]);
        let dropped = async {
            loop {
                tokio::select! {
                    // The socket only reads from its connections while `recv` is being polled.
                    _ = pull.recv() => {}
                    Some(event) = events.next() => if matches!(event, SocketEvent::Disconnected(_)) { return },
                }
            }
        };
        timeout(TIMEOUT, dropped).await.expect("libzmq drops the connection after its heartbeat timeout");
        let again = async {
            loop {
                tokio::select! {
                    _ = pull.recv() => {}
                    Some(event) = events.next() => if matches!(event, SocketEvent::Accepted(..)) { return },
                }
            }
        };
        timeout(TIMEOUT, again).await.expect("libzmq connects again");
    });
}

/// Without ZMTP heartbeats, as the lab recommends, connections are not dropped, and a SUB reconnects by
/// itself.
#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test zmq_interop -- --include-ignored"]
fn sub_reconnects_to_a_restarted_publisher() {
    let python = python();
    block_on(async {
        let mut first = Peer::start(&python, "PUB", "bind", "tcp://127.0.0.1:0", 2, &[]);
        let mut sub = SubSocket::new();
        with_timeout("subscribe", sub.subscribe("t")).await;
        with_timeout("connect", sub.connect(&first.endpoint)).await;
        receive_all(&mut sub, &mut first).await;
        let at = first.endpoint.clone();
        drop(first);
        let mut second = Peer::start(&python, "PUB", "bind", &at, 2, &[]);
        receive_all(&mut sub, &mut second).await;
    });
}

/// Completes the `hello` handshake with a publisher of two messages, and receives up to the last one.
async fn receive_all(sub: &mut SubSocket, peer: &mut Peer) {
    let mut confirmed = false;
    loop {
        // A SUB may return an error when the previous publisher disconnects.
        let Ok(got) = timeout(TIMEOUT, sub.recv()).await.expect("a message arrives before the timeout")
        else {
            continue;
        };
        let frames = got.into_vec();
        match frames.get(1).map(|frame| &frame[..]) {
            Some(b"hello") if !confirmed => {
                peer.write_line("subscribed");
                confirmed = true;
            }
            Some(b"1") if confirmed => break,
            _ => {}
        }
    }
    peer.write_line("done");
    peer.expect_ok();
}

/// A `zeromq` PUSH socket does not reconnect. Its owner must watch the socket's monitor events for the
/// disconnect, and connect again.
#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test zmq_interop -- --include-ignored"]
fn push_needs_a_manual_reconnect_to_a_restarted_pull() {
    let python = python();
    block_on(async {
        let first = Peer::start(&python, "PULL", "bind", "tcp://127.0.0.1:0", 1, &[]);
        let mut push = PushSocket::new();
        let mut events = push.monitor();
        with_timeout("connect", push.connect(&first.endpoint)).await;
        let one = || message(vec![b"0".to_vec(), Vec::new()]);
        with_timeout("the first message", push.send(one())).await;
        first.expect_ok();
        let at = first.endpoint.clone();
        drop(first);
        let second = Peer::start(&python, "PULL", "bind", &at, 1, &[]);
        // The messages that are sent before the close has arrived are lost.
        let detected = async {
            loop {
                let lost: Result<(), ZmqError> = push.send(one()).await;
                let noticed = timeout(std::time::Duration::from_millis(20), events.next()).await;
                if lost.is_err() || matches!(noticed, Ok(Some(SocketEvent::Disconnected(_)))) {
                    return;
                }
            }
        };
        timeout(TIMEOUT, detected).await.expect("the PUSH socket detects the disconnect");
        with_timeout("connect again", push.connect(&second.endpoint)).await;
        with_timeout("send to the restarted peer", push.send(one())).await;
        second.expect_ok();
    });
}
