//! foca: four nodes run SWIM over UDP, with the crate's settings for a LAN and identities that rejoin.

use crate::assert_finds;
use foca::{AccumulatingRuntime, Config, Foca, Identity, PostcardCodec, Timer};
use rand::rngs::StdRng;
use serde::{Deserialize, Serialize};
use simnet::program::{Program, Programs, output};
use simnet::{Sim, Trial, this_test};
use std::collections::BTreeSet;
use std::error::Error;
use std::net::SocketAddr;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tokio::net::{UdpSocket, lookup_host};
use tokio::time::{Instant, interval, sleep_until};

const NODES: [&str; 4] = ["n1", "n2", "n3", "n4"];
const PORT: u16 = 7946;
const STORM_LENGTH: Duration = Duration::from_secs(30);
/// foca contacts the members that it has declared down every 65 s, so this allows several attempts.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(600);

const MEMBERSHIP_CONVERGES: &str = "every node lists all other nodes";

/// An address with a generation, which grows when the node restarts or rejoins.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Id {
    address: SocketAddr,
    generation: u128,
}

impl Identity for Id {
    type Addr = SocketAddr;

    fn renew(&self) -> Option<Self> {
        Some(Id { address: self.address, generation: self.generation + 1 })
    }

    fn addr(&self) -> SocketAddr {
        self.address
    }

    fn win_addr_conflict(&self, other: &Self) -> bool {
        self.generation > other.generation
    }
}

async fn address_of(name: &str) -> Result<SocketAddr, Box<dyn Error>> {
    Ok(lookup_host((name, PORT)).await?.next().ok_or("the node has no address")?)
}

/// Outputs the number of other members every second, and announces itself to all nodes while there are none.
async fn member(name: &str) -> Result<(), Box<dyn Error>> {
    let address = address_of(name).await?;
    let socket = UdpSocket::bind(address).await?;
    let id = Id { address, generation: SystemTime::now().duration_since(UNIX_EPOCH)?.as_micros() };
    let config = Config::new_lan(u32::try_from(NODES.len())?.try_into()?);
    let mut foca = Foca::new(id, config, rand::make_rng::<StdRng>(), PostcardCodec);

    let mut runtime = AccumulatingRuntime::new();
    let mut timers: Vec<(Instant, Timer<Id>)> = Vec::new();
    let mut ticker = interval(Duration::from_secs(1));
    let mut buffer = [0; 1_500];
    loop {
        let next_timer = timers.first().map(|(at, _)| *at);
        tokio::select! {
            received = socket.recv(&mut buffer) => {
                // foca rejects some packets, such as those of this node's earlier identities.
                _ = foca.handle_data(&buffer[..received?], &mut runtime);
            }
            () = sleep_until(next_timer.unwrap_or_else(Instant::now)), if next_timer.is_some() => {
                foca.handle_timer(timers.remove(0).1, &mut runtime)?;
            }
            _ = ticker.tick() => {
                output(foca.num_members());
                if foca.num_members() == 0 {
                    for seed in NODES.into_iter().filter(|seed| *seed != name) {
                        foca.announce(Id { address: address_of(seed).await?, generation: 0 }, &mut runtime)?;
                    }
                }
            }
        }
        while let Some((to, bytes)) = runtime.to_send() {
            socket.send_to(&bytes, to.address).await?;
        }
        while let Some((after, timer)) = runtime.to_schedule() {
            timers.push((Instant::now() + after, timer));
        }
        timers.sort();
    }
}

fn storm(trial: &Trial) -> Sim<Program> {
    let mut programs = Programs::new();
    for name in NODES {
        programs.node(name, move || member(name));
    }
    let mut sim = programs.in_a_storm(STORM_LENGTH, trial);
    sim.run_for(STORM_LENGTH);
    programs.stop_faults(&mut sim);

    let before = sim.outputs().len();
    sim.must_reach(MEMBERSHIP_CONVERGES, RECOVERY_TIMEOUT, |sim| {
        let recent = sim.outputs()[before..].iter().rev().take(NODES.len());
        let complete = recent.filter(|record| record.output.get() == Some(NODES.len() - 1));
        complete.map(|record| record.node).collect::<BTreeSet<_>>().len() == NODES.len()
    });
    sim
}

#[test]
fn membership_converges_after_a_storm() {
    assert_finds(this_test!(), 20, &[], storm);
}
