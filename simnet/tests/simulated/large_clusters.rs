//! Tests of clusters with thousands of nodes, and of nodes that join during a run.

use serde::{Deserialize, Serialize};
use simnet::trace::Kind;
use simnet::{Cluster, Context, Message, NodeId, Process, Sim};
use std::time::Duration;

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Token {
    passed: u64,
}

impl Message for Token {
    fn name(&self) -> &'static str {
        "Token"
    }
}

/// Forwards each token to the next node in the ring, and emits an output when it starts.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Ring {
    nodes: u32,
}

impl Process for Ring {
    type Message = Token;
    type Timer = ();
    type Output = &'static str;

    fn start(&mut self, ctx: &mut Context<'_, Self>) {
        ctx.output("starts");
    }

    fn receive(&mut self, _from: NodeId, token: Token, ctx: &mut Context<'_, Self>) {
        ctx.set_timer((), Duration::from_hours(1));
        ctx.send(NodeId((ctx.me().0 + 1) % self.nodes), Token { passed: token.passed + 1 });
    }
}

const SECOND: Duration = Duration::from_secs(1);

fn growing() -> (Cluster<Ring>, NodeId, NodeId) {
    let mut cluster = Cluster::new();
    let first = cluster.node("first", || Ring { nodes: 2 });
    let late = cluster.joining("late", 5 * SECOND, || Ring { nodes: 2 });
    (cluster, first, late)
}

#[test]
fn joining_node_starts_on_time_and_misses_earlier_messages() {
    let (cluster, first, late) = growing();
    assert_eq!(cluster.joins_at(late).as_micros(), 5_000_000);
    let mut sim = Sim::new(1, &cluster);
    sim.inject(first, late, Token { passed: 0 });
    sim.run_for(4 * SECOND);
    assert!(sim.is_up(first) && !sim.is_up(late));
    assert_eq!(sim.tally().dropped, 1);
    sim.run_for(2 * SECOND);
    assert!(sim.is_up(late));
    let starts: Vec<(u64, NodeId)> =
        sim.outputs().iter().map(|timed| (timed.at.as_micros(), timed.node)).collect();
    assert_eq!(starts, [(0, first), (5_000_000, late)]);
}

#[test]
fn stop_faults_starts_a_joining_node_once() {
    let (cluster, first, late) = growing();
    let mut sim = Sim::new(1, &cluster);
    sim.run_for(SECOND);
    sim.stop_faults(
        &[first, late],
        simnet::hub::Reorder::new(simnet::Delay::fixed(Duration::from_millis(1))),
    );
    assert!(sim.is_up(late));
    sim.run_for(10 * SECOND);
    assert_eq!(sim.outputs().len(), 2, "each node starts once");
}

#[test]
fn stop_faults_does_not_start_an_unlisted_joining_node() {
    let (cluster, first, late) = growing();
    let mut sim = Sim::new(1, &cluster);
    sim.run_for(SECOND);
    sim.stop_faults(&[first], simnet::hub::Reorder::new(simnet::Delay::fixed(Duration::from_millis(1))));
    sim.run_for(10 * SECOND);
    assert!(!sim.is_up(late));
}

#[test]
fn trace_of_a_large_cluster_keeps_its_last_events_with_bodies() {
    let nodes = 3_000;
    let mut cluster = Cluster::new();
    for node in 0..nodes {
        cluster.node(format!("n{node}"), move || Ring { nodes });
    }
    let mut sim = Sim::new(1, &cluster).recording(true);
    sim.inject(NodeId(0), NodeId(1), Token { passed: 0 });
    sim.run_until(1_000 * SECOND, |sim| sim.tally().delivered == 50_000);
    let trace = sim.trace("demo").expect("recording is enabled");
    assert!((20_000..=40_001).contains(&trace.events.len()), "{} events", trace.events.len());
    assert!(trace.header.run.contains("events are omitted"), "{}", trace.header.run);
    assert!(trace.events.iter().enumerate().all(|(index, event)| event.seq == index as u64));
    assert!(trace.events.iter().all(|event| event.clock.is_none()));
    let last = trace.events.iter().rfind(|event| event.kind == Kind::Send).expect("tokens were sent");
    assert_eq!(last.body, Some(serde_json::json!({ "passed": 50_000 })));
    // Each node has sent messages only to its successor.
    assert_eq!(sim.tally().pairs(), nodes as usize);
    assert_eq!(sim.tally().by_pair().values().map(|count| count.count).sum::<u64>(), 50_001);
}
