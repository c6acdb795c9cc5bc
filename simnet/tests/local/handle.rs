//! Tests `NodeHandle`.

use serde::{Deserialize, Serialize};
use simnet::local::NodeHandle;
use simnet::local::gateway::Gateway;
use simnet::local::node::NodeError;
use simnet::test_kit::{reserve_ports, wait_for};
use simnet::{Cluster, Context, Message, NodeId, Observe, Process};
use std::assert_matches;
use std::io::ErrorKind;
use std::net::TcpListener;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::timeout;

const PROGRAM: NodeId = NodeId(1);

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
enum Request {
    Output { text: String, copies: u32 },
    Panic,
}

impl Message for Request {
    fn name(&self) -> &'static str {
        "Request"
    }
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct Server;

impl Process for Server {
    type Message = Request;
    type Timer = ();
    type Output = String;

    fn start(&mut self, _: &mut Context<'_, Self>) {}

    fn receive(&mut self, _: NodeId, request: Request, ctx: &mut Context<'_, Self>) {
        let Request::Output { text, copies } = request else { panic!("as requested") };
        for _ in 0..copies {
            ctx.output(text.clone());
        }
    }

    fn alarm(&mut self, (): (), _: &mut Context<'_, Self>) {}
}

impl Observe for Server {
    type View = ();

    fn view(&self) {}
}

fn cluster() -> Cluster<Server> {
    let mut cluster = Cluster::new();
    cluster.node("server", || Server);
    cluster.outsider("program");
    cluster
}

fn peers(port: u16) -> String {
    format!("server=127.0.0.1:{port}")
}

async fn start(port: u16) -> (NodeHandle<String>, mpsc::Sender<Request>) {
    let (gateway, requests) = Gateway::new(PROGRAM, drop);
    let node = NodeHandle::start_with_gateway(&cluster(), "server", &peers(port), None, gateway).await;
    (node.unwrap(), requests)
}

#[tokio::test]
async fn unread_outputs_are_bounded() {
    let (mut node, requests) = start(reserve_ports(1)).await;

    requests.send(Request::Output { text: "x".repeat(1_000_000), copies: 20 }).await.unwrap();

    for _ in 0..16 {
        assert_eq!(node.recv().await.unwrap().len(), 1_000_000);
    }
    assert_matches!(node.recv().await, Err(NodeError::Io(error)) if error.kind() == ErrorKind::QuotaExceeded);
    requests.send(Request::Output { text: "later".to_string(), copies: 1 }).await.unwrap();
    assert_eq!(node.recv().await.unwrap(), "later");
}

#[tokio::test]
#[allow(clippy::disallowed_methods, reason = "the program is slower than its node")]
async fn queued_outputs_do_not_starve_a_timer() {
    let (mut node, requests) = start(reserve_ports(1)).await;
    let copies = 1_000;
    requests.send(Request::Output { text: "x".to_string(), copies }).await.unwrap();
    node.recv().await.unwrap();

    let read_slowly = async {
        for _ in 1..copies {
            node.recv().await.unwrap();
            std::thread::sleep(Duration::from_millis(10));
        }
    };

    assert!(timeout(Duration::from_millis(1), read_slowly).await.is_err());
}

#[tokio::test]
async fn panic_reaches_the_program() {
    let (mut node, requests) = start(reserve_ports(1)).await;

    requests.send(Request::Panic).await.unwrap();

    let error = node.recv().await.unwrap_err().to_string();
    assert!(error.contains("as requested"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn drop_stops_the_node() {
    let port = reserve_ports(1);
    let (node, _requests) = start(port).await;

    drop(node);

    wait_for("the port is free", || TcpListener::bind(("127.0.0.1", port)).ok());
}

#[tokio::test(flavor = "multi_thread")]
async fn start_reports_mistakes_and_works_after_stop() {
    let directory = tempfile::tempdir().unwrap();
    let data = Some(directory.path());
    let port = reserve_ports(2);
    let first = NodeHandle::start(&cluster(), "server", &peers(port), data).await.unwrap();

    for (name, peers, expected) in [
        ("program", peers(port + 1), "must be one of: server, got `program`"),
        ("server", "other=127.0.0.1:1".to_string(), "contains `other`"),
        ("server", peers(port), "in use"),
        ("server", peers(port + 1), "is locked"),
    ] {
        let error = NodeHandle::start(&cluster(), name, &peers, data).await.unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }

    first.stop().await.unwrap();
    NodeHandle::start(&cluster(), "server", &peers(port), data).await.unwrap();
}
