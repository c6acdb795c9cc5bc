//! The workload on turmoil. It uses UDP sockets, so each message is encoded to 24 bytes and decoded again.
//!
//! The other choices favor turmoil: addresses are resolved in advance, `tracing` has no subscriber, and
//! delays keep turmoil's exponential distribution between 1 and 10 ms. turmoil's cost is per tick, even an
//! idle one, so short delays make it faster.

use crate::workload::{Destinations, Rumor};
use crate::{Measured, Workload};
use std::cell::Cell;
use std::net::{Ipv4Addr, SocketAddr};
use std::rc::Rc;
use std::time::{Duration, Instant};
use turmoil::Sim;
use turmoil::net::UdpSocket;

const PORT: u16 = 1;

pub fn run(work: &Workload) -> Measured {
    let mut sim = turmoil::Builder::new()
        .rng_seed(1)
        .tick_duration(Duration::from_millis(1))
        .min_message_latency(Duration::from_millis(1))
        .max_message_latency(Duration::from_millis(10))
        .simulation_duration(Duration::from_secs(1_000_000))
        // A socket drops datagrams beyond its capacity, and all messages in flight could arrive at one
        // socket.
        .udp_capacity(work.in_flight as usize)
        .build();
    let addresses: Rc<[SocketAddr]> =
        (0..work.nodes).map(|node| (sim.lookup(format!("n{node}")), PORT).into()).collect();
    let delivered = Rc::new(Cell::new(0));
    for me in 0..work.nodes {
        let nodes = work.nodes;
        let in_flight = work.in_flight;
        let addresses = addresses.clone();
        let delivered = delivered.clone();
        sim.host(format!("n{me}"), move || {
            gossip(Destinations::new(me, nodes), in_flight, addresses.clone(), delivered.clone())
        });
    }
    work.warm_up(|messages| deliver(&mut sim, &delivered, messages));
    let before = delivered.get();
    let start = Instant::now();
    deliver(&mut sim, &delivered, work.messages);
    let elapsed = start.elapsed();
    let mut in_flight = 0;
    sim.links(|links| in_flight = links.flatten().count() as u64);
    assert_eq!(in_flight, work.in_flight, "nothing is lost");
    Measured { delivered: delivered.get() - before, elapsed }
}

async fn gossip(
    mut destinations: Destinations,
    in_flight: u64,
    addresses: Rc<[SocketAddr]>,
    delivered: Rc<Cell<u64>>,
) -> turmoil::Result {
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, PORT)).await?;
    for rumor in destinations.first_rumors(in_flight) {
        socket.send_to(&encode(&rumor), addresses[destinations.next_node() as usize]).await?;
    }
    let mut bytes = [0; 24];
    loop {
        socket.recv_from(&mut bytes).await?;
        delivered.set(delivered.get() + 1);
        let rumor = decode(&bytes).forwarded();
        socket.send_to(&encode(&rumor), addresses[destinations.next_node() as usize]).await?;
    }
}

/// Runs until at least `messages` more messages have arrived. The last tick can deliver extra ones, which
/// count.
fn deliver(sim: &mut Sim<'_>, delivered: &Cell<u64>, messages: u64) {
    let goal = delivered.get() + messages;
    // A message arrives at least every 10 ticks, so this bound is reached only if messages were lost.
    let mut ticks = 20 * messages + 1_000;
    while delivered.get() < goal {
        assert!(ticks > 0, "{messages} messages are delivered");
        ticks -= 1;
        sim.step().expect("a tick");
    }
}

fn encode(rumor: &Rumor) -> [u8; 24] {
    let mut bytes = [0; 24];
    for (bytes, word) in bytes.as_chunks_mut().0.iter_mut().zip([rumor.from, rumor.seq, rumor.payload]) {
        *bytes = word.to_le_bytes();
    }
    bytes
}

fn decode(bytes: &[u8; 24]) -> Rumor {
    let word = |at: usize| u64::from_le_bytes(bytes[at..at + 8].try_into().expect("8 bytes"));
    Rumor { from: word(0), seq: word(8), payload: word(16) }
}
