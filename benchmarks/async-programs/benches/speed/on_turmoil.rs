//! Runs the workloads on turmoil. Its delays are skewed toward the short end of 1 to 10 ms, which favors it,
//! because every tick of simulated time has a cost.

#[path = "echo.rs"]
mod echo;
#[path = "grpc.rs"]
mod grpc;
#[path = "http.rs"]
mod http;

use crate::{Measured, Protocol, Workload, clock, count_response, responses};
use std::time::Duration;
use tokio::spawn;
use turmoil::net::{TcpListener, TcpStream};

async fn ring_node(next: String) -> turmoil::Result {
    spawn(echo::serve());
    tokio::time::sleep(Duration::from_millis(1)).await;
    let mut ticker = tokio::time::interval(Duration::from_millis(100));
    let mut stream = TcpStream::connect(next).await?;
    loop {
        ticker.tick().await;
        echo::exchange(&mut stream).await?;
    }
}

pub fn run(workload: &Workload) -> Measured {
    let mut sim = turmoil::Builder::new()
        .rng_seed(1)
        .tick_duration(Duration::from_millis(1))
        .min_message_latency(Duration::from_millis(1))
        .max_message_latency(Duration::from_millis(10))
        .simulation_duration(Duration::from_secs(1_000_000))
        .build();
    match workload.protocol {
        Protocol::Echo => sim.host("server", || async { Ok(echo::serve().await?) }),
        Protocol::Http => sim.host("server", http::serve),
        Protocol::Grpc => sim.host("server", grpc::serve),
        Protocol::Ring => {
            for node in 0..workload.clients {
                let next = format!("n{}:80", (node + 1) % workload.clients);
                sim.host(format!("n{node}"), move || ring_node(next.clone()));
            }
        }
    }
    for client in 0..workload.clients {
        let name = format!("c{client}");
        match workload.protocol {
            Protocol::Echo => sim.host(name, || async { Ok(echo::client_loop("server:80").await?) }),
            Protocol::Http => sim.host(name, || http::client_loop("server:80")),
            Protocol::Grpc => sim.host(name, || grpc::client_loop("server:80")),
            Protocol::Ring => {}
        }
    }
    let mut await_responses = |count: u64| {
        let goal = responses() + count;
        while responses() < goal {
            sim.step().expect("a tick");
        }
    };
    await_responses(workload.warm_up);
    let before = responses();
    let start = clock::cpu_time();
    await_responses(workload.responses);
    // One turmoil step delivers every message that is due, so the response count may slightly exceed the
    // target.
    Measured { delivered: responses() - before, elapsed: clock::cpu_time() - start }
}
