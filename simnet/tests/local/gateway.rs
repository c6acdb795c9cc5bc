//! Tests that external requests pass through a gateway to the process, that responses come back, and that the
//! run can be replayed.

use serde::{Deserialize, Serialize};
use simnet::local::gateway::Gateway;
use simnet::local::node::{Options, run_with_gateway, unix_us};
use simnet::local::recording::collect;
use simnet::local::replay::Replay;
use simnet::local::transport::{Bound, TransportKind};
use simnet::{Cluster, Context, Message, NodeId, Observe, Process};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use tokio::sync::{mpsc, watch};

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
enum Counting {
    Add { client: u64, number: u64 },
    Sum { client: u64, sum: u64 },
}

impl Message for Counting {
    fn name(&self) -> &'static str {
        match self {
            Counting::Add { .. } => "Add",
            Counting::Sum { .. } => "Sum",
        }
    }
}

/// Keeps a durable sum of the numbers that it receives, and responds with the sum.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
struct Counter {
    sum: u64,
}

impl Process for Counter {
    type Message = Counting;
    type Timer = ();
    type Output = u64;

    fn start(&mut self, ctx: &mut Context<'_, Self>) {
        self.sum = ctx.storage().read("sum").unwrap_or(0);
    }

    fn receive(&mut self, from: NodeId, message: Counting, ctx: &mut Context<'_, Self>) {
        if let Counting::Add { client, number } = message {
            self.sum += number;
            ctx.storage().write("sum", &self.sum);
            ctx.storage().sync();
            ctx.send(from, Counting::Sum { client, sum: self.sum });
        }
    }
}

impl Observe for Counter {
    type View = u64;
    fn view(&self) -> u64 {
        self.sum
    }
}

fn cluster() -> (Cluster<Counter>, NodeId, NodeId) {
    let mut cluster = Cluster::new();
    let server = cluster.node("server", Counter::default);
    let outside = cluster.outsider("outside");
    (cluster, server, outside)
}

/// Runs one incarnation of the server, during which two external clients send three requests in total.
/// Returns the responses.
async fn run_incarnation(folder: &std::path::Path, epoch_us: u64) -> Vec<Counting> {
    let (cluster, server, outside) = cluster();
    let options = Options {
        lab: "test".to_string(),
        run_text: "a gateway".to_string(),
        run: 1,
        transport: TransportKind::Tcp,
        wire: Default::default(),
        seed: 7,
        names: cluster.names().cloned().collect(),
        me: server,
        epoch_us,
        data: Some(folder.join("data")),
        traces: Some(folder.join("traces")),
        delay: simnet::Delay::NONE,
        halt_after: None,
        watched_message: None,
    };
    let (answer_sender, mut answers) = mpsc::unbounded_channel();
    let (gateway, requests) = Gateway::new(outside, move |message| {
        let _ = answer_sender.send(message);
    });
    let responses = Arc::new(Mutex::new(Vec::new()));
    let collected = responses.clone();
    let clients = async move {
        for (client, number) in [(1, 5), (2, 6), (1, 7)] {
            requests.send(Counting::Add { client, number }).await.expect("the node runs");
        }
        for _ in 0..3 {
            let answer = answers.recv().await.expect("each request is answered");
            collected.lock().unwrap().push(answer);
        }
    };
    let bound = Bound::bind(TransportKind::Tcp, SocketAddr::from(([127, 0, 0, 1], 0))).await.unwrap();
    let (_book, addresses) = watch::channel(vec![None; 2]);
    let process = cluster.build(server).unwrap();
    run_with_gateway(process, options, bound, addresses, Some(gateway), |_| {}, clients).await.unwrap();
    responses.lock().unwrap().clone()
}

#[tokio::test]
async fn external_requests_are_answered_recorded_and_replayed() {
    let folder = tempfile::tempdir().unwrap();
    let epoch_us = unix_us();
    let sum = |client, sum| Counting::Sum { client, sum };
    assert_eq!(run_incarnation(folder.path(), epoch_us).await, [sum(1, 5), sum(2, 11), sum(1, 18)]);
    // The second incarnation continues from the sum that the first one acknowledged.
    assert_eq!(run_incarnation(folder.path(), epoch_us).await, [sum(1, 23), sum(2, 29), sum(1, 36)]);

    let trace =
        collect(&folder.path().join("traces"), &[]).unwrap().expect("both incarnations were recorded");
    let (cluster, server, _) = cluster();
    let replay = Replay::run(&trace, &cluster, vec![]).unwrap();
    assert_eq!(replay.violation(), None);
    assert_eq!(replay.process(server), Some(&Counter { sum: 36 }));
    assert_eq!(replay.tally().delivered, 12, "3 requests and 3 responses per incarnation");
}
