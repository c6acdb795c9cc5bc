//! Ordinary async programs in the simulated world: their sockets, files and timers behave as the real ones do.

mod faults;
mod files;
mod like_tokio;
mod limits;
mod streams;
mod timers;

use simnet::program::{Program, Programs};
use simnet::tokio;
use simnet::{NodeId, Sim, Time};
use std::fmt::Debug;
use std::io;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

const fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

const fn s(s: u64) -> Duration {
    Duration::from_secs(s)
}

/// The run of some programs, with messages that take 1 to 10 ms.
fn sim(programs: &Programs) -> Sim<Program> {
    Sim::new(7, programs.cluster())
}

/// What the programs have reported.
fn told<T: Clone + 'static>(sim: &Sim<Program>) -> Vec<(NodeId, Time, T)> {
    assert_eq!(sim.violation(), None);
    sim.outputs().iter().filter_map(|told| Some((told.node, told.at, told.output.get()?))).collect()
}

/// The same, the values alone.
fn values<T: Clone + Debug + 'static>(sim: &Sim<Program>) -> Vec<T> {
    told(sim).into_iter().map(|(_, _, value)| value).collect()
}

/// Returns to each client what it sends.
async fn echo() -> io::Result<()> {
    let listener = TcpListener::bind("0.0.0.0:7").await?;
    loop {
        let (mut stream, _) = listener.accept().await?;
        tokio::spawn(async move {
            let (mut from, mut to) = stream.split();
            // A client that has gone away is no fault of the server's.
            let _ = tokio::io::copy(&mut from, &mut to).await;
        });
    }
}

/// Sends a number to the echo server, and waits for it.
async fn exchange(stream: &mut TcpStream, number: u64) -> io::Result<u64> {
    stream.write_u64(number).await?;
    stream.read_u64().await
}
