//! Tests that `NodeHandle::stop` sends what the node has accepted, and frees what the node has used.

use serde::{Deserialize, Serialize};
use simnet::local::NodeHandle;
use simnet::local::gateway::Gateway;
use simnet::test_kit::{TIMEOUT, reserve_ports};
use simnet::{Cluster, Context, Message, NodeId, Observe, Process};
use std::net::TcpListener;
use std::path::Path;
use std::pin::pin;
use std::sync::{Arc, Barrier};
use std::task::{self, Waker};
use std::time::Duration;
use tokio::runtime;
use tokio::sync::mpsc;
use tokio::time::timeout;

const RECEIVER: NodeId = NodeId(1);
const PROGRAM: NodeId = NodeId(2);

static PAUSE: Barrier = Barrier::new(2);

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
enum Request {
    /// Stores the text, and sends it to the receiver after the sync.
    Forward(String),
    Output(String),
    /// Starts a compaction on another thread, and then reports an output.
    Compact,
    /// Waits twice at [`PAUSE`], and then syncs so much that the commit needs another thread.
    PauseAndSync,
    Panic,
}

impl Message for Request {
    fn name(&self) -> &'static str {
        "Request"
    }
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct Forwarder;

impl Process for Forwarder {
    type Message = Request;
    type Timer = ();
    type Output = String;

    fn start(&mut self, ctx: &mut Context<'_, Self>) {
        ctx.storage().release();
        ctx.set_timer((), Duration::MAX);
    }

    fn receive(&mut self, _: NodeId, request: Request, ctx: &mut Context<'_, Self>) {
        match request {
            Request::Forward(text) => {
                ctx.storage().append(&text);
                ctx.storage().sync();
                ctx.send(RECEIVER, Request::Output(text));
            }
            Request::Output(text) => ctx.output(text),
            Request::Compact => {
                ctx.storage().append(&"x".repeat(10_000));
                ctx.storage().checkpoint_in_background(&(), Arc::new(b"state"), &());
                ctx.storage().sync();
                ctx.output(String::new());
            }
            Request::PauseAndSync => {
                PAUSE.wait();
                PAUSE.wait();
                ctx.storage().append(&"x".repeat(2_000_000));
                ctx.storage().sync();
            }
            Request::Panic => panic!("as requested"),
        }
    }
}

impl Observe for Forwarder {
    type View = ();

    fn view(&self) {}
}

/// Starts one node. The sender listens on `port`, and the receiver on the next one.
async fn start(name: &str, port: u16, data: Option<&Path>) -> (NodeHandle<String>, mpsc::Sender<Request>) {
    let mut cluster = Cluster::new();
    cluster.node("sender", || Forwarder);
    cluster.node("receiver", || Forwarder);
    cluster.outsider("program");
    let peers = format!("sender=127.0.0.1:{port},receiver=127.0.0.1:{}", port + 1);
    let (gateway, requests) = Gateway::new(PROGRAM, drop);
    let node = NodeHandle::start_with_gateway(&cluster, name, &peers, data, gateway).await;
    (node.unwrap(), requests)
}

#[tokio::test(flavor = "multi_thread")]
async fn last_messages_arrive_in_order() {
    let directory = tempfile::tempdir().unwrap();
    let port = reserve_ports(2);
    let (mut receiver, _) = start("receiver", port, None).await;
    let texts: Vec<String> = (0..200).map(|number| number.to_string()).collect();

    for of_one_incarnation in texts.chunks(10) {
        let (sender, requests) = start("sender", port, Some(directory.path())).await;
        for text in of_one_incarnation {
            requests.send(Request::Forward(text.clone())).await.unwrap();
        }
        sender.stop().await.unwrap();
    }

    for text in texts {
        assert_eq!(timeout(TIMEOUT, receiver.recv()).await.unwrap().unwrap(), text);
    }
}

#[tokio::test]
async fn absent_or_stalled_peer_does_not_block() {
    let port = reserve_ports(2);
    for is_listening in [false, true] {
        let _never_reads = is_listening.then(|| TcpListener::bind(("127.0.0.1", port + 1)).unwrap());
        let (sender, requests) = start("sender", port, None).await;

        requests.send(Request::Forward("x".repeat(7_000_000))).await.unwrap();

        timeout(TIMEOUT, sender.stop()).await.expect("`stop` must return").unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn restarts_during_a_compaction() {
    let directory = tempfile::tempdir().unwrap();
    let port = reserve_ports(2);

    for should_fail in [false, true].repeat(50) {
        let (mut node, requests) = start("sender", port, Some(directory.path())).await;
        requests.send(Request::Compact).await.unwrap();
        node.recv().await.unwrap();
        if should_fail {
            requests.send(Request::Panic).await.unwrap();
        }

        assert_eq!(node.stop().await.is_err(), should_fail);
    }
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn copy_of_a_listener_does_not_keep_the_address() {
    let address = ("127.0.0.1", reserve_ports(1));
    let listener = simnet::local::ShutdownOnDrop(tokio::net::TcpListener::bind(address).await.unwrap());
    let _inherited = socket2::SockRef::from(&listener.0).try_clone().unwrap();

    drop(listener);

    TcpListener::bind(address).unwrap();
}

/// A child has a copy of each of its parent's sockets until it executes its program.
#[cfg(target_os = "linux")]
#[tokio::test(flavor = "multi_thread")]
async fn restarts_while_another_thread_starts_programs() {
    let port = reserve_ports(2);
    let program_starts = 200;
    let programs = tokio::task::spawn_blocking(move || {
        for _ in 0..program_starts {
            assert!(std::process::Command::new("true").status().unwrap().success());
        }
    });

    while !programs.is_finished() {
        let (node, _) = start("sender", port, None).await;
        node.stop().await.unwrap();
    }

    programs.await.unwrap();
}

#[tokio::test]
async fn stop_refuses_new_requests_and_delivers_accepted_ones() {
    let port = reserve_ports(2);
    let (mut receiver, _) = start("receiver", port, None).await;
    let (sender, requests) = start("sender", port, None).await;
    let reserved = requests.reserve().await.unwrap();
    let queued = requests.capacity();
    for number in 0..queued {
        requests.try_send(Request::Forward(number.to_string())).unwrap();
    }

    let mut stop = pin!(sender.stop());
    assert!(stop.as_mut().poll(&mut task::Context::from_waker(Waker::noop())).is_pending());
    assert!(requests.is_closed(), "the gateway must close before the node runs again");
    while requests.capacity() < queued {
        tokio::task::yield_now().await;
    }
    reserved.send(Request::Forward(queued.to_string()));
    stop.await.unwrap();

    for number in 0..=queued {
        assert_eq!(timeout(TIMEOUT, receiver.recv()).await.unwrap().unwrap(), number.to_string());
    }
}

#[tokio::test(start_paused = true)]
async fn unused_reservation_does_not_block() {
    let (node, requests) = start("sender", reserve_ports(2), None).await;
    let _reserved = requests.reserve().await.unwrap();

    timeout(TIMEOUT, node.stop()).await.expect("`stop` must return").unwrap();
}

#[test]
fn runtime_that_ends_before_a_commit_causes_no_panic() {
    let directory = tempfile::tempdir().unwrap();
    let runtime = runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    let (mut node, requests) = runtime.block_on(start("sender", reserve_ports(2), Some(directory.path())));
    // After this many syncs for single requests, the node no longer yields between a handler and its commit.
    let sequential_syncs = 20;
    for _ in 0..sequential_syncs {
        requests.try_send(Request::Compact).unwrap();
        runtime.block_on(node.recv()).unwrap();
    }
    requests.try_send(Request::PauseAndSync).unwrap();

    PAUSE.wait();
    runtime.shutdown_background();
    PAUSE.wait();

    let error = runtime::Builder::new_current_thread().build().unwrap().block_on(node.stop()).unwrap_err();
    assert!(error.to_string().contains("was cancelled"), "{error}");
}
