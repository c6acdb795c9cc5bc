//! Tests that the sockets, files and timers of simulated async programs behave like real ones.

mod classic_bugs;
mod correct_programs;
mod crashes;
mod debugging;
mod differential;
mod faults;
mod files;
mod like_tokio;
mod limits;
mod reports;
mod socket_faults;
mod sockets;
mod streams;
mod timers;
mod wakers;

use simnet::program::{Program, Programs};
use simnet::tokio;
use simnet::{NodeId, Sim, Time};
use std::fmt::Debug;
use std::io;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

/// Excludes the other tests that could disturb a comparison with real sockets. Two comparisons could choose the
/// same UDP port, and a child process keeps every socket open until it has replaced its program.
fn lock_real_sockets() -> MutexGuard<'static, ()> {
    static LOCK: Mutex<()> = Mutex::new(());
    LOCK.lock().unwrap_or_else(PoisonError::into_inner)
}

const fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

const fn s(s: u64) -> Duration {
    Duration::from_secs(s)
}

/// Builds a fault-free simulation in which messages take 1 to 10 ms.
fn sim(programs: &Programs) -> Sim<Program> {
    Sim::new(7, programs.cluster())
}

/// Returns the outputs of type `T`, each with its node and time. Panics if the run has a violation.
fn timed_values<T: Clone + 'static>(sim: &Sim<Program>) -> Vec<(NodeId, Time, T)> {
    assert_eq!(sim.violation(), None);
    sim.outputs().iter().filter_map(|record| Some((record.node, record.at, record.output.get()?))).collect()
}

/// Returns the outputs of type `T`, without their nodes and times. Panics if the run has a violation.
fn values<T: Clone + Debug + 'static>(sim: &Sim<Program>) -> Vec<T> {
    timed_values(sim).into_iter().map(|(_, _, value)| value).collect()
}

/// An echo server on port 7.
async fn echo() -> io::Result<()> {
    let listener = TcpListener::bind("0.0.0.0:7").await?;
    loop {
        let (mut stream, _) = listener.accept().await?;
        tokio::spawn(async move {
            let (mut from, mut to) = stream.split();
            // Ignore errors: a client may disconnect at any time.
            let _ = tokio::io::copy(&mut from, &mut to).await;
        });
    }
}

/// Sends a number to the echo server and returns the response.
async fn exchange(stream: &mut TcpStream, number: u64) -> io::Result<u64> {
    stream.write_u64(number).await?;
    stream.read_u64().await
}
