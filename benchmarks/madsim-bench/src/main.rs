//! The madsim side of two benchmarks, which build and run this program:
//!
//! - `cargo bench -p peers --bench simulation` runs
//!   `madsim-bench NODES IN_FLIGHT WARM_UP_MILLISECONDS WARM_UP_MESSAGES MESSAGES`.
//! - `cargo bench -p async-programs` runs `madsim-bench CLIENTS WARM_UP_RESPONSES RESPONSES`.
//!
//! It prints one line, `delivered=N nanoseconds=N`. Endpoints carry the typed message, so madsim does not
//! have to encode it. Each node is a single task that receives and forwards, as is idiomatic in madsim.
//! Because every send and receive sleeps for at least 1 ms of virtual time, some in-flight messages wait in
//! mailboxes, where they cost madsim no more than in the network.

// The clock is read outside the simulation, where madsim does not intercept it.
#![allow(clippy::disallowed_types, reason = "a benchmark reads the real clock")]

#[cfg(madsim)]
mod echo;
#[path = "../../simulation/workload.rs"]
mod workload;

#[cfg(madsim)]
fn main() {
    let numbers: Vec<u64> = std::env::args().skip(1).map(|word| word.parse().expect("a number")).collect();
    match numbers[..] {
        [clients, warm_up, responses] => echo::main(clients, warm_up, responses),
        _ => simulated::main(&numbers),
    }
}

#[cfg(not(madsim))]
fn main() {
    eprintln!("this program must be built with --cfg madsim; next: cargo bench -p peers --bench simulation");
    std::process::exit(2);
}

#[cfg(madsim)]
mod simulated {
    use super::workload::{Destinations, Rumor};
    use madsim::net::Endpoint;
    use madsim::runtime::Runtime;
    use std::net::{IpAddr, Ipv4Addr, SocketAddr};
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
    use std::time::{Duration, Instant};
    use tokio::sync::{Barrier, Notify};

    const TAG: u64 = 1;

    /// Counts deliveries, and notifies `reached` when the count reaches `goal`.
    struct Counter {
        delivered: AtomicU64,
        goal: AtomicU64,
        reached: Notify,
    }

    pub fn main(numbers: &[u64]) {
        let [nodes, in_flight, warm_up_ms, warm_up_messages, messages] = *numbers else {
            panic!("usage: madsim-bench NODES IN_FLIGHT WARM_UP_MILLISECONDS WARM_UP_MESSAGES MESSAGES")
        };
        let nodes = u32::try_from(nodes).expect("the node count fits in a u32");

        let mut config = madsim::Config::default();
        config.net.send_latency = Duration::from_millis(1)..Duration::from_millis(10);
        config.net.packet_loss_rate = 0.0;
        let runtime = Runtime::with_seed_and_config(1, config);
        let addresses: Arc<Vec<SocketAddr>> = Arc::new(
            (0..nodes).map(|node| (IpAddr::V4(Ipv4Addr::from(0x0a00_0001 + node)), 1).into()).collect(),
        );
        let counter = Arc::new(Counter {
            delivered: AtomicU64::new(0),
            goal: AtomicU64::new(u64::MAX),
            reached: Notify::new(),
        });
        // Wait until all sockets are bound, because a message to an unbound address is lost.
        let bound = Arc::new(Barrier::new(nodes as usize));
        for me in 0..nodes {
            let address = addresses[me as usize];
            let host = runtime.create_node().ip(address.ip()).build();
            let addresses = addresses.clone();
            let counter = counter.clone();
            let bound = bound.clone();
            host.spawn(async move {
                let endpoint = Endpoint::bind(address).await.expect("bind");
                bound.wait().await;
                let mut destinations = Destinations::new(me, nodes);
                for rumor in destinations.first_rumors(in_flight) {
                    let to = addresses[destinations.next_node() as usize];
                    endpoint.send_to_raw(to, TAG, Box::new(rumor)).await.expect("send");
                }
                loop {
                    let (payload, _) = endpoint.recv_from_raw(TAG).await.expect("receive");
                    let rumor = payload.downcast::<Rumor>().expect("the payload is a `Rumor`");
                    if counter.delivered.fetch_add(1, Relaxed) + 1 == counter.goal.load(Relaxed) {
                        counter.reached.notify_one();
                    }
                    let to = addresses[destinations.next_node() as usize];
                    endpoint.send_to_raw(to, TAG, Box::new(rumor.forwarded())).await.expect("send");
                }
            });
        }

        let deliver = |messages: u64| {
            counter.goal.store(counter.delivered.load(Relaxed) + messages, Relaxed);
            runtime.block_on(counter.reached.notified());
        };
        let start = Instant::now();
        loop {
            deliver(warm_up_messages);
            if start.elapsed() >= Duration::from_millis(warm_up_ms) {
                break;
            }
        }
        let before = counter.delivered.load(Relaxed);
        let start = Instant::now();
        deliver(messages);
        let elapsed = start.elapsed();
        let delivered = counter.delivered.load(Relaxed) - before;
        println!("delivered={delivered} nanoseconds={}", elapsed.as_nanos());
    }
}
