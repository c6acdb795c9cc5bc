//! Runs the workloads on simnet.

#[path = "echo.rs"]
pub mod echo;
#[path = "grpc.rs"]
pub mod grpc;
#[path = "http.rs"]
pub mod http;

use crate::{Measured, Protocol, Workload, clock, count_response, responses};
use simnet::Sim;
use simnet::program::{Program, Programs};
use simnet::tokio::net::{TcpListener, TcpStream};
use std::time::Duration;
use tokio::spawn;

/// Builds the simulation of a workload, without running it.
pub fn begin(workload: &Workload) -> Sim<Program> {
    let mut programs = Programs::new();
    match workload.protocol {
        Protocol::Echo => _ = programs.node("server", echo::serve),
        Protocol::Http => _ = programs.node("server", http::serve),
        Protocol::Grpc => _ = programs.node("server", grpc::serve),
        Protocol::Ring => {
            for node in 0..workload.clients {
                let next = format!("n{}:80", (node + 1) % workload.clients);
                programs.node(format!("n{node}"), move || ring_node(next.clone()));
            }
            return Sim::new(1, programs.cluster());
        }
    }
    for client in 0..workload.clients {
        let name = format!("c{client}");
        match workload.protocol {
            Protocol::Http => programs.node(name, || http::client_loop("server:80")),
            Protocol::Grpc => programs.node(name, || grpc::client_loop("server:80")),
            _ => programs.node(name, || echo::client_loop("server:80")),
        };
    }
    // By default messages take 1 to 10 ms.
    Sim::new(1, programs.cluster())
}

async fn ring_node(next: String) {
    spawn(echo::serve());
    simnet::tokio::time::sleep(Duration::from_millis(1)).await;
    let mut ticker = simnet::tokio::time::interval(Duration::from_millis(100));
    let mut stream = TcpStream::connect(next).await.expect("a connection");
    loop {
        ticker.tick().await;
        echo::exchange(&mut stream).await.expect("an answer");
    }
}

pub fn run(workload: &Workload) -> Measured {
    let mut sim = begin(workload);
    let mut await_responses = |count: u64| {
        let goal = responses() + count;
        let done = sim.run_until(Duration::from_secs(1_000_000), |_| responses() >= goal);
        assert!(done, "{count} responses did not arrive: {:?}", sim.violation());
    };
    await_responses(workload.warm_up);
    let start = clock::cpu_time();
    await_responses(workload.responses);
    Measured { delivered: workload.responses, elapsed: clock::cpu_time() - start }
}
