//! The async server of Part B in the simulation: clients crash, links are cut, and packets are lost, doubled and late.
//!
//! The server is the student's [`attend`], compiled with the sockets and timers of `simnet::tokio`.

use crate::serve::asynchronous::attend;
use crate::serve::{House, Settings};
use simnet::program::{self, Program, Programs, output};
use simnet::{Campaign, NodeId, Sim, Trial, this_test, tokio};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::{Duration, sleep, timeout};

const COMMAND: &str = "cargo test -p lab-sockets --lib --features storms";
/// How long faults begin.
const STORM: Duration = Duration::from_secs(2);
/// The server's time limit for one wait.
const PATIENCE: Duration = Duration::from_secs(5);
/// The service answers a letter with so many copies of it, so that few requests fill the buffers of a connection.
const COPIES: usize = 1_000;
/// The answers to so many requests exceed those buffers.
const MANY: usize = 150;

const IN_ORDER: &str = "(8) each request is answered once, in order";
const SERVED: &str = "(8) once faults have ended, each request is answered";
const BOUNDED: &str = "(11) every wait has a time limit, so every connection ends";

/// A node's report to the test.
#[derive(Clone, Debug, PartialEq, serde::Serialize)]
enum State {
    /// The server has so many connections.
    Connections(usize),
    /// A client has started.
    Asking,
    /// A client has got all its answers.
    Served,
}

/// A way to serve one connection.
type Attend<F> = fn(TcpStream, SocketAddr, House) -> F;

async fn server<F: Future<Output = ()> + Send + 'static>(attend: Attend<F>) -> io::Result<()> {
    let mut house = House::new(Settings { patience: PATIENCE, ..Settings::default() }, Arc::new(|_| {}));
    house.service = Arc::new(|request| Some(request.repeat(COPIES)));
    let listener = TcpListener::bind("0.0.0.0:80").await?;
    let mut tasks = JoinSet::new();
    loop {
        output(State::Connections(tasks.len()));
        tokio::select! {
            Ok((stream, peer)) = listener.accept() => drop(tasks.spawn(attend(stream, peer, house.clone()))),
            Some(_) = tasks.join_next() => {}
        }
    }
}

/// `count` frames of `length` letters each: the first of `a`s, the second of `b`s, and so on.
fn frames(count: usize, length: usize) -> Vec<u8> {
    let frame = |letter| [&(length as u32).to_be_bytes()[..], &vec![letter; length]].concat();
    (b'a'..=b'z').cycle().take(count).map(frame).collect::<Vec<_>>().concat()
}

/// Sends requests in pieces of `piece` bytes, closes its side, and reads. Returns whether all answers came.
async fn ask(requests: usize, piece: usize) -> io::Result<bool> {
    let mut stream = TcpStream::connect("server:80").await?;
    for piece in frames(requests, 1).chunks(piece) {
        stream.write_all(piece).await?;
        sleep(Duration::from_millis(100)).await;
    }
    stream.shutdown().await?;
    let (expected, mut got) = (frames(requests, COPIES), Vec::new());
    let ended = stream.take(expected.len() as u64 + 1).read_to_end(&mut got).await;
    // A fault may end the answers early, but never changes them.
    assert!(
        expected.starts_with(&got),
        "{IN_ORDER}: after {} right answers to {requests} requests came other bytes",
        expected.iter().zip(&got).take_while(|(a, b)| a == b).count() / (expected.len() / requests)
    );
    ended.map(|length| length == expected.len())
}

/// Asks until one connection has brought all answers.
async fn client(requests: usize, piece: usize) {
    output(State::Asking);
    while !matches!(timeout(2 * PATIENCE, ask(requests, piece)).await, Ok(Ok(true))) {
        sleep(Duration::from_secs(1)).await;
    }
    output(State::Served);
}

/// Closes one connection within a frame. Then asks on another, keeps it open, and never reads.
async fn rude() {
    let requests = frames(MANY, 1);
    let _kept_open = timeout(STORM, async {
        TcpStream::connect("server:80").await?.write_all(&requests[..3]).await?;
        let mut stream = TcpStream::connect("server:80").await?;
        stream.write_all(&requests).await.map(|()| stream)
    })
    .await;
    std::future::pending().await
}

/// A server and three clients, in the storm of a trial or without faults.
fn run<F: Future<Output = ()> + Send + 'static>(attend: Attend<F>, storm: Option<&Trial>) -> Sim<Program> {
    let mut programs = Programs::new();
    let server = programs.node("server", move || server(attend));
    let clients = [programs.node("slow", || client(8, 3)), programs.node("bulk", || client(MANY, 400))];
    programs.node("rude", rude);
    let mut sim = match storm {
        Some(trial) => programs.in_a_storm(STORM, trial),
        None => Sim::new(0, programs.cluster()),
    };
    sim.run_for(STORM);
    programs.calm(&mut sim);
    let is = |sim: &Sim<Program>, node: NodeId, state: State| {
        sim.outputs().iter().rfind(|told| told.node == node).and_then(|told| told.output.get()) == Some(state)
    };
    sim.must_reach(SERVED, 12 * PATIENCE, |sim| clients.iter().all(|node| is(sim, *node, State::Served)));
    sim.must_reach(BOUNDED, 12 * PATIENCE, |sim| is(sim, server, State::Connections(0)));
    sim
}

#[test]
fn your_server_survives_every_storm() {
    Campaign::new(this_test!())
        .repeated_by(COMMAND)
        .seeds(300)
        .firing(&["crash", "partition", "pause", "clock", "drop", "duplicate", "late"])
        .run(|trial| run(attend, Some(trial)));
    program::must_repeat(5, |trial| run(attend, Some(trial)));
}

/// A wrong server: it reads without a time limit, and trusts TCP to report a client that is gone.
async fn trusting(mut stream: TcpStream, _: SocketAddr, house: House) {
    let mut request = [0; 5];
    while stream.read_exact(&mut request).await.is_ok()
        && let Ok(Ok(())) = timeout(PATIENCE, stream.write_all(&house.answer(&request[4..]))).await
    {}
}

#[test]
fn only_a_storm_catches_a_server_that_trusts_tcp() {
    assert_eq!(run(trusting, None).violation(), None);
    let broken = (0..300).find_map(|seed| run(trusting, Some(&Trial::new(seed, false))).violation().cloned());
    assert_eq!(broken.expect("a storm breaks a rule").rule, BOUNDED);
}
