//! Lab 01's sockets against libzmq: each pattern, both directions, whoever binds, by TCP and by a local socket; then peers that send
//! heartbeats, and peers that start again.
//!
//! libzmq is that of pyzmq's wheel from PyPI. The tests install it themselves, below `target/`.

#![allow(clippy::disallowed_methods, reason = "libzmq is another program, and is waited for")]
#![allow(missing_docs, reason = "a test")]

mod libzmq;
mod nodes;
mod ours;

use comfy_table::{Table, TableStyle};
use futures_util::StreamExt;
use libzmq::{BOUND, Peer, python};
use ours::{Cell, bounded, message};
use std::panic::{AssertUnwindSafe, catch_unwind};
use tokio::time::timeout;
use zeromq::{PullSocket, PushSocket, Socket, SocketEvent, SocketRecv, SocketSend, SubSocket, ZmqError};

/// The pairs of the table: ours, theirs. A DEALER that talks to a REP, and a ROUTER to a REQ, mind the empty frame.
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

/// So many messages a cell, of lengths 0 to 70,000 bytes.
const ROUNDS: usize = 60;

fn block_on<T>(future: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()
        .expect("a runtime")
        .block_on(future)
}

fn said(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().cloned();
    text.or_else(|| panic.downcast_ref::<&str>().map(ToString::to_string)).unwrap_or_default()
}

#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test zmq_interop -- --include-ignored --nocapture"]
fn each_pattern_both_directions_whoever_binds() {
    let python = python();
    let folder = tempfile::tempdir().expect("a folder for sockets");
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
    let mut wrong = Vec::new();
    for (place, (ours, theirs)) in PAIRS.into_iter().enumerate() {
        let mut row = vec![ours.to_string(), theirs.to_string()];
        for (transport, bind) in [("tcp", true), ("tcp", false), ("ipc", true), ("ipc", false)] {
            let endpoint = match transport {
                "tcp" => "tcp://127.0.0.1:0".to_string(),
                _ => format!("ipc://{}/{place}-{bind}", folder.path().display()),
            };
            let more: &[&str] = if ours.starts_with("RE") { &["delimited"] } else { &[] };
            let cell = Cell { python: &python, theirs, bind, endpoint, rounds: ROUNDS, more };
            let done = catch_unwind(AssertUnwindSafe(|| block_on(cell.fill(ours))));
            row.push(if done.is_ok() { format!("{ROUNDS} right") } else { "WRONG".to_string() });
            if let Err(panic) = done {
                let who = if bind { "ours" } else { "libzmq's" };
                wrong.push(format!("{ours} and {theirs} by {transport}, {who} binds: {}", said(&*panic)));
            }
        }
        table.add_row(row);
    }
    println!("{table}");
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// libzmq asks "are you there?" with a command, PING, when ZMQ_HEARTBEAT_IVL is set. The crate `zeromq` 0.7 knows no command but READY, and
/// drops the connection. The lab says so; when this test fails, the lab has to be told that it is better now.
#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test zmq_interop -- --include-ignored"]
fn a_heartbeat_of_libzmq_ends_the_connection_and_the_monitor_says_so() {
    let python = python();
    block_on(async {
        let mut pull = PullSocket::new();
        let mut events = pull.monitor();
        let at = bounded("bind", pull.bind("tcp://127.0.0.1:0")).await.to_string();
        let _peer = Peer::start(&python, "PUSH", "connect", &at, 0, &["heartbeat"]);
        let dropped = async {
            loop {
                tokio::select! {
                    // The socket reads only while somebody receives.
                    _ = pull.recv() => {}
                    Some(event) = events.next() => if matches!(event, SocketEvent::Disconnected(_)) { return },
                }
            }
        };
        timeout(BOUND, dropped).await.expect("the connection is dropped at the first heartbeat");
        let again = async {
            loop {
                tokio::select! {
                    _ = pull.recv() => {}
                    Some(event) = events.next() => if matches!(event, SocketEvent::Accepted(..)) { return },
                }
            }
        };
        timeout(BOUND, again).await.expect("libzmq connects again");
    });
}

/// The same peers without heartbeats, and with an application's own, are not dropped: what the lab advises.
#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test zmq_interop -- --include-ignored"]
fn a_subscriber_finds_a_publisher_that_starts_again() {
    let python = python();
    block_on(async {
        let mut first = Peer::start(&python, "PUB", "bind", "tcp://127.0.0.1:0", 2, &[]);
        let mut sub = SubSocket::new();
        bounded("subscribe", sub.subscribe("t")).await;
        bounded("connect", sub.connect(&first.endpoint)).await;
        hear_the_end(&mut sub, &mut first).await;
        let at = first.endpoint.clone();
        drop(first);
        let mut second = Peer::start(&python, "PUB", "bind", &at, 2, &[]);
        hear_the_end(&mut sub, &mut second).await;
    });
}

/// Hears a publisher of two messages to its end.
async fn hear_the_end(sub: &mut SubSocket, peer: &mut Peer) {
    let mut told = false;
    loop {
        // Between two publishers a SUB may say that one has gone.
        let Ok(got) = timeout(BOUND, sub.recv()).await.expect("a publisher is heard within the bound") else {
            continue;
        };
        let frames = got.into_vec();
        match frames.get(1).map(|frame| &frame[..]) {
            Some(b"hello") if !told => {
                peer.say("heard");
                told = true;
            }
            Some(b"1") if told => break,
            _ => {}
        }
    }
    peer.say("all is here");
    peer.is_content();
}

/// A PUSH of this crate does not come back by itself; who watches the monitor knows, and connects again.
#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test zmq_interop -- --include-ignored"]
fn a_push_must_be_connected_again_to_a_pull_that_starts_again() {
    let python = python();
    block_on(async {
        let first = Peer::start(&python, "PULL", "bind", "tcp://127.0.0.1:0", 1, &[]);
        let mut push = PushSocket::new();
        let mut events = push.monitor();
        bounded("connect", push.connect(&first.endpoint)).await;
        let one = || message(vec![b"0".to_vec(), Vec::new()]);
        bounded("the first message", push.send(one())).await;
        first.is_content();
        let at = first.endpoint.clone();
        drop(first);
        let second = Peer::start(&python, "PULL", "bind", &at, 1, &[]);
        // Nobody reads from a PUSH, so it learns of the end by writing: what it writes until then is lost.
        let learnt = async {
            loop {
                let lost: Result<(), ZmqError> = push.send(one()).await;
                let noticed = timeout(std::time::Duration::from_millis(20), events.next()).await;
                if lost.is_err() || matches!(noticed, Ok(Some(SocketEvent::Disconnected(_)))) {
                    return;
                }
            }
        };
        timeout(BOUND, learnt).await.expect("a PUSH learns that its peer has gone");
        bounded("connect again", push.connect(&second.endpoint)).await;
        bounded("a message to the second", push.send(one())).await;
        second.is_content();
    });
}
