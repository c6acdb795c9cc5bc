//! The work on simnet.

#[path = "echo.rs"]
pub mod echo;
#[path = "grpc.rs"]
pub mod grpc;
#[path = "http.rs"]
pub mod http;

use crate::{Measured, Protocol, Work, answered, answers, clock};
use simnet::Sim;
use simnet::program::{Program, Programs};
use simnet::tokio::net::{TcpListener, TcpStream};
use std::time::Duration;
use tokio::spawn;

/// The programs of some work, before their first event.
pub fn begin(work: &Work) -> Sim<Program> {
    let mut programs = Programs::new();
    match work.protocol {
        Protocol::Echo => _ = programs.node("server", echo::serve),
        Protocol::Http => _ = programs.node("server", http::serve),
        Protocol::Grpc => _ = programs.node("server", grpc::serve),
        Protocol::Neighbours => {
            for node in 0..work.clients {
                let next = format!("n{}:80", (node + 1) % work.clients);
                programs.node(format!("n{node}"), move || neighbour(next.clone()));
            }
            return Sim::new(1, programs.cluster());
        }
    }
    for client in 0..work.clients {
        let name = format!("c{client}");
        match work.protocol {
            Protocol::Http => programs.node(name, || http::ask("server:80")),
            Protocol::Grpc => programs.node(name, || grpc::ask("server:80")),
            _ => programs.node(name, || echo::ask("server:80")),
        };
    }
    // By default messages take 1 to 10 ms.
    Sim::new(1, programs.cluster())
}

async fn neighbour(next: String) {
    spawn(echo::serve());
    simnet::tokio::time::sleep(Duration::from_millis(1)).await;
    let mut beat = simnet::tokio::time::interval(Duration::from_millis(100));
    let mut stream = TcpStream::connect(next).await.expect("a connection");
    loop {
        beat.tick().await;
        echo::exchange(&mut stream).await.expect("an answer");
    }
}

pub fn run(work: &Work) -> Measured {
    let mut sim = begin(work);
    let mut answer = |count: u64| {
        let goal = answers() + count;
        let done = sim.run_until(Duration::from_secs(1_000_000), |_| answers() >= goal);
        assert!(done, "{count} answers come: {:?}", sim.violation());
    };
    answer(work.warm_up);
    let start = clock::used();
    answer(work.answers);
    Measured { delivered: work.answers, took: clock::used() - start }
}
