//! A protocol of your own: the bully election, in which the highest node that sends heartbeats leads. The same code
//! runs first in the simulation and then over TCP. It needs no lab.
//!
//! ```console
//! $ cargo run --example bully -- n1=127.0.0.1:7001,n2=127.0.0.1:7002,n3=127.0.0.1:7003
//! simulated: n1 follows n3
//! simulated: n1 follows n2, after n3 has crashed
//! over TCP: n1 follows n3
//! over TCP: n1 follows n2, after n3 has stopped
//! ```

use anyhow::{Context as _, Result, ensure};
use serde::{Deserialize, Serialize};
use simnet::local::NodeHandle;
use simnet::{Cluster, Context, DiskOutcome, Message, NodeId, Observe, Process, Sim};
use std::time::Duration;

const N1: NodeId = NodeId(0);
const N2: NodeId = NodeId(1);
const N3: NodeId = NodeId(2);
const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(50);
/// A node that receives no heartbeat from a higher node for this long becomes the leader.
const ELECTION_TIMEOUT: Duration = Duration::from_millis(500);

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Heartbeat;

impl Message for Heartbeat {
    fn name(&self) -> &'static str {
        "Heartbeat"
    }
}

#[derive(Clone, Default, PartialEq, Eq, Hash)]
struct Bully {
    leader: Option<NodeId>,
}

impl Bully {
    fn follow(&mut self, leader: NodeId, ctx: &mut Context<'_, Self>) {
        if self.leader != Some(leader) {
            self.leader = Some(leader);
            ctx.output(leader);
        }
    }
}

// The handlers do no I/O and read no clock, which is why they can run in both worlds.
impl Process for Bully {
    type Message = Heartbeat;
    type Timer = ();
    type Output = NodeId;

    fn start(&mut self, ctx: &mut Context<'_, Self>) {
        ctx.set_timer((), ELECTION_TIMEOUT);
    }

    fn receive(&mut self, from: NodeId, _: Heartbeat, ctx: &mut Context<'_, Self>) {
        if from > ctx.me() && Some(from) >= self.leader {
            self.follow(from, ctx);
            ctx.set_timer((), ELECTION_TIMEOUT);
        }
    }

    fn alarm(&mut self, (): (), ctx: &mut Context<'_, Self>) {
        self.follow(ctx.me(), ctx);
        ctx.broadcast(&[N1, N2, N3], Heartbeat);
        ctx.set_timer((), HEARTBEAT_INTERVAL);
    }
}

impl Observe for Bully {
    type View = Option<NodeId>;

    fn view(&self) -> Self::View {
        self.leader
    }
}

#[tokio::main]
async fn main() -> Result<()> {
    let peers = std::env::args().nth(1).context("usage: bully n1=HOST:PORT,n2=HOST:PORT,n3=HOST:PORT")?;
    let mut cluster = Cluster::new();
    for name in ["n1", "n2", "n3"] {
        cluster.node(name, Bully::default);
    }

    simulate(&cluster)?;
    run_over_tcp(&cluster, &peers).await
}

/// Time is virtual, so this returns at once, and the same seed always gives the same run.
fn simulate(cluster: &Cluster<Bully>) -> Result<()> {
    let seed = 1;
    let mut sim = Sim::new(seed, cluster);
    sim.run_for(Duration::from_secs(10));
    ensure!(sim.process(N1).and_then(Bully::view) == Some(N3), "n1 does not follow n3");
    println!("simulated: n1 follows n3");

    sim.crash(N3, DiskOutcome::LoseUnsynced);
    sim.run_for(Duration::from_secs(10));
    ensure!(sim.process(N1).and_then(Bully::view) == Some(N2), "n1 does not follow n2");
    println!("simulated: n1 follows n2, after n3 has crashed");
    Ok(())
}

/// Each of these handles could also be in a program of its own, on another machine.
async fn run_over_tcp(cluster: &Cluster<Bully>, peers: &str) -> Result<()> {
    let mut n1 = NodeHandle::start(cluster, "n1", peers, None).await?;
    let _n2 = NodeHandle::start(cluster, "n2", peers, None).await?;
    let n3 = NodeHandle::start(cluster, "n3", peers, None).await?;
    // A lower node may lead for a moment, until the first heartbeat of a higher one arrives.
    while n1.recv().await? != N3 {}
    println!("over TCP: n1 follows n3");

    n3.stop().await?;
    while n1.recv().await? != N2 {}
    println!("over TCP: n1 follows n2, after n3 has stopped");
    Ok(())
}
