//! Runs the gossip workload on simnet, with typed messages. The trace hash is computed, but no trace is
//! recorded.

use crate::workload::{Destinations, Rumor};
use crate::{Measured, Workload};
use simnet::{Cluster, Context, Message, NodeId, Process, Sim};
use std::time::{Duration, Instant};

impl Message for Rumor {
    fn name(&self) -> &'static str {
        "Rumor"
    }
}

/// A node that forwards every gossip message (`Rumor`) that it receives.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Gossiper {
    destinations: Destinations,
    in_flight: u64,
}

impl Process for Gossiper {
    type Message = Rumor;
    type Timer = ();
    type Output = ();

    fn start(&mut self, ctx: &mut Context<'_, Self>) {
        for rumor in self.destinations.first_rumors(self.in_flight) {
            ctx.send(NodeId(self.destinations.next_node()), rumor);
        }
    }

    fn receive(&mut self, _from: NodeId, rumor: Rumor, ctx: &mut Context<'_, Self>) {
        ctx.send(NodeId(self.destinations.next_node()), rumor.forwarded());
    }
}

pub fn run(work: &Workload) -> Measured {
    let mut cluster = Cluster::new();
    for me in 0..work.nodes {
        let nodes = work.nodes;
        let in_flight = work.in_flight;
        cluster.node(format!("n{me}"), move || Gossiper {
            destinations: Destinations::new(me, nodes),
            in_flight,
        });
    }
    // By default, delays are uniform between 1 and 10 ms, and the trace hash is enabled.
    let mut sim = Sim::new(1, &cluster);
    work.warm_up(|messages| deliver(&mut sim, messages));
    let before = sim.tally().delivered;
    let hash = sim.hash();
    let start = Instant::now();
    deliver(&mut sim, work.messages);
    let elapsed = start.elapsed();
    assert_ne!(sim.hash(), hash, "the trace is hashed");
    assert_eq!(sim.in_flight() as u64, work.in_flight, "nothing is lost");
    Measured { delivered: sim.tally().delivered - before, elapsed }
}

fn deliver(sim: &mut Sim<Gossiper>, messages: u64) {
    let goal = sim.tally().delivered + messages;
    let done = sim.run_until(Duration::from_secs(1_000_000), |sim| sim.tally().delivered >= goal);
    assert!(done, "{messages} messages are delivered");
}
