//! The work on turmoil. Its delays lean to the short end of 1 to 10 ms, which is in its favour: it pays for each tick of virtual time.

#[path = "echo.rs"]
mod echo;
#[path = "grpc.rs"]
mod grpc;
#[path = "http.rs"]
mod http;

use crate::{Measured, Protocol, Work, answered, answers, clock};
use std::time::Duration;
use tokio::spawn;
use turmoil::net::{TcpListener, TcpStream};

async fn neighbour(next: String) -> turmoil::Result {
    spawn(echo::serve());
    tokio::time::sleep(Duration::from_millis(1)).await;
    let mut beat = tokio::time::interval(Duration::from_millis(100));
    let mut stream = TcpStream::connect(next).await?;
    loop {
        beat.tick().await;
        echo::exchange(&mut stream).await?;
    }
}

pub fn run(work: &Work) -> Measured {
    let mut sim = turmoil::Builder::new()
        .rng_seed(1)
        .tick_duration(Duration::from_millis(1))
        .min_message_latency(Duration::from_millis(1))
        .max_message_latency(Duration::from_millis(10))
        .simulation_duration(Duration::from_secs(1_000_000))
        .build();
    match work.protocol {
        Protocol::Echo => sim.host("server", || async { Ok(echo::serve().await?) }),
        Protocol::Http => sim.host("server", http::serve),
        Protocol::Grpc => sim.host("server", grpc::serve),
        Protocol::Neighbours => {
            for node in 0..work.clients {
                let next = format!("n{}:80", (node + 1) % work.clients);
                sim.host(format!("n{node}"), move || neighbour(next.clone()));
            }
        }
    }
    for client in 0..work.clients {
        let name = format!("c{client}");
        match work.protocol {
            Protocol::Echo => sim.host(name, || async { Ok(echo::ask("server:80").await?) }),
            Protocol::Http => sim.host(name, || http::ask("server:80")),
            Protocol::Grpc => sim.host(name, || grpc::ask("server:80")),
            Protocol::Neighbours => {}
        }
    }
    let mut answer = |count: u64| {
        let goal = answers() + count;
        while answers() < goal {
            sim.step().expect("a tick");
        }
    };
    answer(work.warm_up);
    let (before, start) = (answers(), clock::used());
    answer(work.answers);
    // A tick brings all that is due in it, so there may be a few more.
    Measured { delivered: answers() - before, took: clock::used() - start }
}
