//! Runs lab 07's Paxos with one container per node, managed by testcontainers, while containers are killed,
//! paused and disconnected. Every run is recorded and then replayed to check the lab's invariants.
//! The containers are those of the lab's practical, with a directory for traces added.
//!
//! `docker/build 07 && cargo test -p containers -- --ignored`

use paxos::{Node, Roles};
use paxos_containers::container::{self, Container};
use paxos_containers::{Deployment, NODES};
use serde_json::Value;
use simnet::lab::Setup;
use simnet::local::recording::collect;
use simnet::local::replay::Replay;
use simnet::trace::{Event, Kind, Name, Trace};
use std::collections::BTreeMap;
use std::process::Command;
use std::time::Duration;
use tempfile::TempDir;
use testcontainers::ImageExt;
use testcontainers::core::Mount;
use testcontainers::runners::AsyncRunner;
use tokio::task::JoinSet;

/// How long a test waits for an expected event.
const TIMEOUT: Duration = Duration::from_mins(1);

/// A cluster whose nodes are containers. Dropping it removes the containers and their files.
struct Cluster {
    nodes: BTreeMap<&'static str, Container>,
    deployment: Deployment,
    traces: TempDir,
}

impl Cluster {
    fn new() -> Self {
        let deployment = Deployment::new(None).unwrap();
        Cluster { nodes: BTreeMap::new(), deployment, traces: tempfile::tempdir().unwrap() }
    }

    /// Starts `nodes` and waits until all of them are listening.
    async fn start(&mut self, nodes: &[&'static str]) {
        let traces = Mount::bind_mount(self.traces.path().to_str().unwrap(), "/traces");
        let mut starting = JoinSet::new();
        for node in nodes.iter().copied() {
            let mut service = self.deployment.service(node);
            service.arguments.push("--trace=/traces".to_owned());
            let request = container::request(&service).with_mount(traces.clone());
            starting.spawn(async move { (node, request.start().await) });
        }
        while let Some(started) = starting.join_next().await {
            let (node, container) = started.unwrap();
            let container =
                container.unwrap_or_else(|error| panic!("{node}: {error}; was docker/build 07 run?"));
            self.nodes.insert(node, container);
        }
    }

    /// Kills a node with `SIGKILL`.
    async fn kill(&self, node: &str) {
        container::kill(&self.nodes[node]).await.unwrap();
    }

    /// Disconnects a node from the Docker network.
    fn disconnect(&self, node: &str) {
        let service = self.deployment.service(node);
        docker(&["network", "disconnect", &service.network, &service.container_name]);
    }

    /// Connects a disconnected node to the Docker network again.
    fn reconnect(&self, node: &str) {
        let service = self.deployment.service(node);
        docker(&["network", "connect", &service.network, &service.container_name]);
    }

    /// Merges the traces recorded so far. `dead` lists the nodes that were killed and not restarted.
    fn trace(&self, dead: &[&str]) -> Option<Trace> {
        let dead: Vec<Name> = dead.iter().copied().map(Name::from).collect();
        collect(self.traces.path(), &dead).unwrap()
    }

    /// Waits until at least `count` recorded events match `predicate`, and returns them.
    async fn wait_for_events(
        &self,
        count: usize,
        what: &str,
        predicate: impl Fn(&Event) -> bool,
    ) -> Vec<Event> {
        let poll = async {
            loop {
                let events = self.trace(&[]).map_or(Vec::new(), |trace| trace.events);
                let matching: Vec<Event> = events.into_iter().filter(&predicate).collect();
                if matching.len() >= count {
                    return matching;
                }
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        };
        let poll = tokio::time::timeout(TIMEOUT, poll).await;
        poll.unwrap_or_else(|_| panic!("{what}: timed out after {TIMEOUT:?}"))
    }

    /// Waits for the decided value to reach the client or learner `node`, and returns it.
    async fn decided_value(&self, node: &str) -> String {
        let matching = self
            .wait_for_events(1, &format!("{node} learns the decided value"), |event| {
                decided_value_in(node, event).is_some()
            })
            .await;
        decided_value_in(node, &matching[0]).unwrap()
    }

    /// Stops all nodes, then replays the recorded run and checks the lab's invariants.
    async fn stop_and_check(self, dead: &[&str]) {
        for container in self.nodes.values() {
            if container.is_running().await.unwrap() {
                container.stop_with_timeout(Some(10)).await.unwrap();
            }
        }
        let trace = self.trace(dead).expect("the nodes recorded a trace");
        let roles = Roles::default();
        let cluster: simnet::Cluster<Node> = roles.cluster();
        let mut rules = roles.rules();
        let replay = Replay::run(&trace, &cluster, vec![&mut rules]).unwrap();
        assert_eq!(replay.violation(), None);
    }
}

fn decided_value_in(node: &str, event: &Event) -> Option<String> {
    if event.kind != Kind::Output || event.node.as_deref() != Some(node) {
        return None;
    }
    let output = event.body.as_ref()?;
    let value = output.get("Answered").or(output.get("Learned"));
    value.and_then(Value::as_str).map(str::to_string)
}

/// Matches the events in which `node` sends or receives (depending on `kind`) a message named `message`.
fn message_event(kind: Kind, node: &str, message: &str) -> impl Fn(&Event) -> bool {
    move |event| {
        event.kind == kind && event.node.as_deref() == Some(node) && event.name.as_deref() == Some(message)
    }
}

/// Runs the `docker` CLI, for operations that testcontainers does not offer.
fn docker(arguments: &[&str]) {
    let output = Command::new("docker").args(arguments).output().unwrap();
    assert!(output.status.success(), "docker {arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a Docker engine and lab 07's image; run: docker/build 07 && cargo test -p containers -- --ignored"]
async fn cluster_agrees_on_one_value() {
    let mut cluster = Cluster::new();
    cluster.start(&NODES).await;
    let value = cluster.decided_value("l1").await;
    assert!(["red", "blue"].contains(&value.as_str()), "{value}");
    for client in ["c1", "c2"] {
        assert_eq!(cluster.decided_value(client).await, value);
    }
    cluster.stop_and_check(&[]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a Docker engine and lab 07's image; run: docker/build 07 && cargo test -p containers -- --ignored"]
async fn cluster_decides_with_one_acceptor_killed() {
    let mut cluster = Cluster::new();
    cluster.start(&["p1", "a1", "a2", "a3", "l1"]).await;
    cluster.kill("a2").await;
    cluster.start(&["c1"]).await;
    assert_eq!(cluster.decided_value("c1").await, "red");
    assert_eq!(cluster.decided_value("l1").await, "red");
    cluster.stop_and_check(&["a2"]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a Docker engine and lab 07's image; run: docker/build 07 && cargo test -p containers -- --ignored"]
async fn cluster_waits_while_a_majority_is_disconnected() {
    let mut cluster = Cluster::new();
    cluster.start(&["a1", "a2", "a3"]).await;
    cluster.disconnect("a2");
    cluster.disconnect("a3");
    cluster.start(&["p1", "l1", "c1"]).await;
    // Only one acceptor replies, so the proposer keeps resending `Prepare` to the others.
    cluster.wait_for_events(1, "a1 promises", message_event(Kind::Send, "a1", "Promise")).await;
    cluster.wait_for_events(30, "p1 resends Prepare", message_event(Kind::Send, "p1", "Prepare")).await;
    let trace = cluster.trace(&[]).unwrap();
    assert!(
        !trace.events.iter().any(message_event(Kind::Send, "p1", "Accept")),
        "p1 sent Accept with only 1 of 3 promises"
    );
    assert!(
        !trace
            .events
            .iter()
            .any(|event| ["l1", "c1"].iter().any(|node| decided_value_in(node, event).is_some()))
    );
    cluster.reconnect("a2");
    cluster.reconnect("a3");
    assert_eq!(cluster.decided_value("c1").await, "red");
    assert_eq!(cluster.decided_value("l1").await, "red");
    cluster.stop_and_check(&[]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a Docker engine and lab 07's image; run: docker/build 07 && cargo test -p containers -- --ignored"]
async fn acceptor_killed_after_its_promise_keeps_it() {
    let mut cluster = Cluster::new();
    // Within a round, proposer p2's ballots are higher than p1's. p2 gets a promise from acceptor a1, and is
    // killed before it can propose a value.
    cluster.start(&["a1", "p2", "c2"]).await;
    cluster.wait_for_events(1, "a1 promises", message_event(Kind::Deliver, "p2", "Promise")).await;
    cluster.kill("a1").await;
    cluster.kill("p2").await;
    cluster.nodes["a1"].start().await.unwrap();
    cluster.start(&["p1"]).await;
    // p1 starts with a lower ballot than the one that a1 promised before it was killed.
    cluster.wait_for_events(1, "a1 rejects p1's ballot", message_event(Kind::Deliver, "p1", "Nack")).await;
    let trace = cluster.trace(&["p2"]).unwrap();
    let restart = trace.events.iter().position(|event| event.kind == Kind::Restart).expect("a1 restarted");
    let answer = trace.events[restart..].iter().find(|event| {
        event.kind == Kind::Send && event.node.as_deref() == Some("a1") && event.peer.as_deref() == Some("p1")
    });
    assert_eq!(answer.and_then(|answer| answer.name.as_deref()), Some("Nack"));
    cluster.start(&["a2", "a3", "l1"]).await;
    assert_eq!(cluster.decided_value("c2").await, "blue");
    assert_eq!(cluster.decided_value("l1").await, "blue");
    cluster.stop_and_check(&["p2"]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a Docker engine and lab 07's image; run: docker/build 07 && cargo test -p containers -- --ignored"]
async fn proposer_paused_before_a_decision_cannot_undo_it() {
    let mut cluster = Cluster::new();
    cluster.start(&["a1", "p1", "c1"]).await;
    cluster.wait_for_events(1, "p1 starts a ballot", message_event(Kind::Deliver, "p1", "Promise")).await;
    cluster.nodes["p1"].pause().await.unwrap();
    // Kill p1's client so that it cannot fail over to p2, because the test needs the other client's value,
    // "blue", to be chosen.
    cluster.kill("c1").await;
    cluster.start(&["a2", "a3", "p2", "l1", "c2"]).await;
    assert_eq!(cluster.decided_value("c2").await, "blue");
    assert_eq!(cluster.decided_value("l1").await, "blue");
    cluster.nodes["p1"].unpause().await.unwrap();
    cluster.wait_for_events(1, "p1 receives a Nack", message_event(Kind::Deliver, "p1", "Nack")).await;
    // p1 retries with a higher ballot, learns in phase 1 that "blue" was accepted, and proposes that value.
    let proposed = cluster.wait_for_events(1, "p1 proposes", message_event(Kind::Send, "p1", "Accept")).await;
    assert!(proposed[0].body.as_ref().is_some_and(|body| body["value"] == "blue"), "{:?}", proposed[0]);
    cluster.stop_and_check(&["c1"]).await;
}
