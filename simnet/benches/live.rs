//! Messages a second of live nodes, with and without a trace: two of them, over TCP on loopback, with 32 messages under way.
//!
//! `cargo bench -p simnet --features local --bench live`. A message counts when it is delivered. With a trace, each event and each change of the state is
//! written to a file before anything that follows from it leaves the node; without one, no event is made.

mod timing;

use serde::{Deserialize, Serialize};
use simnet::local::fault_injector::BadWire;
use simnet::local::node::{Options, run, unix_us};
use simnet::local::transport::{Bound, TransportKind};
use simnet::{Context, Delay, Message, NodeId, Observe, Process};
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use tokio::sync::watch;

/// Messages of one run.
const MESSAGES: u64 = 4000;
/// How many are under way at a time.
const UNDER_WAY: u64 = 32;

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

/// Returns each ball, and remembers how often it has seen it: a state of a size that protocols have.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Player {
    hits: BTreeMap<u64, u64>,
}

impl Player {
    fn new() -> Self {
        Player { hits: (0..UNDER_WAY).map(|number| (number, 0)).collect() }
    }
}

impl Process for Player {
    type Message = Ball;
    type Timer = ();
    type Output = ();

    fn start(&mut self, ctx: &mut Context<'_, Self>) {
        if ctx.me() == NodeId(0) {
            (0..UNDER_WAY).for_each(|number| ctx.send(NodeId(1), Ball { number, hits: 1 }));
        }
    }

    fn receive(&mut self, from: NodeId, ball: Ball, ctx: &mut Context<'_, Self>) {
        self.hits.insert(ball.number, ball.hits);
        if ball.hits < MESSAGES / UNDER_WAY {
            ctx.send(from, Ball { hits: ball.hits + 1, ..ball });
        } else if self.hits.values().all(|hits| *hits + 1 >= MESSAGES / UNDER_WAY) {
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

/// Two nodes that have taken their addresses, and have not begun.
async fn court(traces: Option<&Path>) -> Vec<(Options, Bound)> {
    let mut court = Vec::new();
    for me in [0, 1] {
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
        let bound = Bound::bind(TransportKind::Tcp, address).await.expect("loopback has free ports");
        let options = Options {
            lab: "bench".to_string(),
            run_text: "two players".to_string(),
            run: 1,
            transport: TransportKind::Tcp,
            wire: BadWire::NONE,
            seed: 7,
            names: vec!["a".into(), "b".into()],
            me: NodeId(me),
            epoch_us: unix_us(),
            data: None,
            traces: traces.map(Path::to_owned),
            delay: Delay::NONE,
            halt_after: None,
            tell_of: None,
        };
        court.push((options, bound));
    }
    court
}

/// Lets them play until every ball has been hit as often as planned.
async fn play(court: Vec<(Options, Bound)>) {
    let addresses = court.iter().map(|(_, bound)| Some(bound.address())).collect();
    let (_book, addresses) = watch::channel(addresses);
    let (end, ended) = watch::channel(false);
    let players = court.into_iter().map(|(options, bound)| {
        let mut ended = ended.clone();
        let stop = async move { drop(ended.wait_for(|ended| *ended).await) };
        run(Player::new(), options, bound, addresses.clone(), |_| _ = end.send_replace(true), stop)
    });
    let [one, other] = players.collect::<Vec<_>>().try_into().ok().expect("there are two");
    let (one, other) = tokio::join!(one, other);
    let delivered =
        one.expect("it ends in order").tally.delivered + other.expect("it ends in order").tally.delivered;
    assert_eq!(delivered, MESSAGES, "each message that was counted has arrived");
}

fn main() {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    let folder = tempfile::tempdir().expect("a temporary folder");
    for (name, traces) in [("without a trace", None), ("with a trace", Some(folder.path()))] {
        timing::case(name, MESSAGES, || {
            let court = runtime.block_on(court(traces));
            timing::timed(|| runtime.block_on(play(court)))
        });
    }
}
