//! Measures the throughput of 2 real nodes over loopback TCP with 32 messages in flight, with and without
//! tracing.
//!
//! Run it with `cargo bench -p simnet --features local --bench live`. Messages are counted on delivery. With
//! tracing, each event and state change is written to a file before any resulting message leaves the node.
//! Without tracing, no trace events are created.

mod timing;

use serde::{Deserialize, Serialize};
use simnet::local::fault_injector::WireFaults;
use simnet::local::node::{Options, run, unix_us};
use simnet::local::transport::{Bound, TransportKind};
use simnet::{Context, Delay, Message, NodeId, Observe, Process};
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use tokio::sync::watch;

/// The number of messages delivered per round.
const MESSAGES: u64 = 4000;
/// The number of messages in flight at any time.
const IN_FLIGHT: u64 = 32;

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Ball {
    number: u64,
    hits: u64,
}

impl Message for Ball {
    fn name(&self) -> &'static str {
        "Ball"
    }
}

/// Sends each ball back and records its hit count, which gives the process a realistic amount of state.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Player {
    hits: BTreeMap<u64, u64>,
}

impl Player {
    fn new() -> Self {
        Player { hits: (0..IN_FLIGHT).map(|number| (number, 0)).collect() }
    }
}

impl Process for Player {
    type Message = Ball;
    type Timer = ();
    type Output = ();

    fn start(&mut self, ctx: &mut Context<'_, Self>) {
        if ctx.me() == NodeId(0) {
            for number in 0..IN_FLIGHT {
                ctx.send(NodeId(1), Ball { number, hits: 1 });
            }
        }
    }

    fn receive(&mut self, from: NodeId, ball: Ball, ctx: &mut Context<'_, Self>) {
        self.hits.insert(ball.number, ball.hits);
        if ball.hits < MESSAGES / IN_FLIGHT {
            ctx.send(from, Ball { hits: ball.hits + 1, ..ball });
        } else if self.hits.values().all(|hits| *hits + 1 >= MESSAGES / IN_FLIGHT) {
            ctx.output(());
        }
    }
}

impl Observe for Player {
    type View = BTreeMap<u64, u64>;

    fn view(&self) -> Self::View {
        self.hits.clone()
    }
}

/// Binds the sockets of 2 nodes and returns their options, without starting them.
async fn bind_nodes(traces: Option<&Path>) -> Vec<(Options, Bound)> {
    let mut nodes = Vec::new();
    for me in [0, 1] {
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
        let bound = Bound::bind(TransportKind::Tcp, address).await.expect("loopback has free ports");
        let options = Options {
            lab: "bench".to_string(),
            run_text: "two players".to_string(),
            run: 1,
            transport: TransportKind::Tcp,
            wire: WireFaults::NONE,
            seed: 7,
            names: vec!["a".into(), "b".into()],
            me: NodeId(me),
            epoch_us: unix_us(),
            data: None,
            traces: traces.map(Path::to_owned),
            delay: Delay::NONE,
            halt_after: None,
            watched_message: None,
        };
        nodes.push((options, bound));
    }
    nodes
}

/// Runs both nodes until [`MESSAGES`] messages have been delivered.
async fn play(nodes: Vec<(Options, Bound)>) {
    let addresses = nodes.iter().map(|(_, bound)| Some(bound.address())).collect();
    let (_addresses_tx, addresses) = watch::channel(addresses);
    let (end, ended) = watch::channel(false);
    let players = nodes.into_iter().map(|(options, bound)| {
        let mut ended = ended.clone();
        let stop = async move { drop(ended.wait_for(|ended| *ended).await) };
        run(
            Player::new(),
            options,
            bound,
            addresses.clone(),
            |_| end.send_modify(|ended| *ended = true),
            stop,
        )
    });
    let [first, second] = players.collect::<Vec<_>>().try_into().ok().expect("there are 2 nodes");
    let (first, second) = tokio::join!(first, second);
    let delivered = first.expect("the node shuts down cleanly").tally.delivered
        + second.expect("the node shuts down cleanly").tally.delivered;
    assert_eq!(delivered, MESSAGES, "the throughput assumes that every message was delivered");
}

fn main() {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    let dir = tempfile::tempdir().expect("a temporary directory");
    for (name, traces) in [("without a trace", None), ("with a trace", Some(dir.path()))] {
        timing::case(name, MESSAGES, || {
            let nodes = runtime.block_on(bind_nodes(traces));
            timing::timed(|| runtime.block_on(play(nodes)))
        });
    }
}
