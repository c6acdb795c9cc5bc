//! Tests Part B's async server in the simulator, with crashes, partitions, and lost, duplicated and delayed
//! packets. Provided code.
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
/// The length of the phase in which faults are injected.
const STORM: Duration = Duration::from_secs(2);
/// The server's idle timeout.
const IDLE_TIMEOUT: Duration = Duration::from_secs(5);
/// The service replies with this many copies of the request, so that a few requests fill a connection's
/// buffers.
const COPIES: usize = 1_000;
/// A number of requests that is large enough for the replies to overflow a connection's buffers.
const MANY: usize = 150;

const IN_ORDER: &str = "(8) each request is answered once, in order";
const SERVED: &str = "(8) once faults have ended, each request is answered";
const BOUNDED: &str = "(11) every wait has a timeout, so every connection ends";

/// A node's report to the test.
#[derive(Clone, Debug, PartialEq, serde::Serialize)]
enum State {
    /// The server has this many open connections.
    Connections(usize),
    /// A client has started.
    Asking,
    /// A client has received all its replies.
    Served,
}

/// An async function that serves one connection.
type Attend<F> = fn(TcpStream, SocketAddr, House) -> F;

async fn server<F: Future<Output = ()> + Send + 'static>(attend: Attend<F>) -> io::Result<()> {
    let mut house = House::new(Settings { patience: IDLE_TIMEOUT, ..Settings::default() }, Arc::new(|_| {}));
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

/// Returns `count` frames of `length` bytes each. The first is filled with `a`, the second with `b`, and so
/// on.
fn frames(count: usize, length: usize) -> Vec<u8> {
    let frame = |byte| [&(length as u32).to_be_bytes()[..], &vec![byte; length]].concat();
    (b'a'..=b'z').cycle().take(count).map(frame).collect::<Vec<_>>().concat()
}

/// Sends requests in chunks of `piece` bytes, half-closes, and reads. Returns whether all replies arrived.
async fn ask(requests: usize, piece: usize) -> io::Result<bool> {
    let mut stream = TcpStream::connect("server:80").await?;
    for piece in frames(requests, 1).chunks(piece) {
        stream.write_all(piece).await?;
        sleep(Duration::from_millis(100)).await;
    }
    stream.shutdown().await?;
    let expected = frames(requests, COPIES);
    let mut got = Vec::new();
    let ended = stream.take(expected.len() as u64 + 1).read_to_end(&mut got).await;
    // A fault may truncate the replies, but must never corrupt them.
    assert!(
        expected.starts_with(&got),
        "{IN_ORDER}: unexpected bytes arrived after {} correct replies to {requests} requests",
        expected.iter().zip(&got).take_while(|(a, b)| a == b).count() / (expected.len() / requests)
    );
    ended.map(|length| length == expected.len())
}

/// Reconnects and retries until a single connection delivers all replies.
async fn client(requests: usize, piece: usize) {
    output(State::Asking);
    while !matches!(timeout(2 * IDLE_TIMEOUT, ask(requests, piece)).await, Ok(Ok(true))) {
        sleep(Duration::from_secs(1)).await;
    }
    output(State::Served);
}

/// A misbehaving client. It closes one connection in the middle of a frame. It then sends requests on
/// another, keeps it open, and never reads the replies.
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

/// Simulates a server and three clients, with the random faults of the trial `storm`, or without faults if it
/// is `None`.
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
    programs.stop_faults(&mut sim);
    let is = |sim: &Sim<Program>, node: NodeId, state: State| {
        sim.outputs().iter().rfind(|entry| entry.node == node).and_then(|entry| entry.output.get())
            == Some(state)
    };
    sim.must_reach(SERVED, 12 * IDLE_TIMEOUT, |sim| clients.iter().all(|node| is(sim, *node, State::Served)));
    sim.must_reach(BOUNDED, 12 * IDLE_TIMEOUT, |sim| is(sim, server, State::Connections(0)));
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

/// A wrong server: it reads without a timeout, and relies on TCP to report a client that has disappeared.
async fn trusting(mut stream: TcpStream, _: SocketAddr, house: House) {
    let mut request = [0; 5];
    while stream.read_exact(&mut request).await.is_ok()
        && let Ok(Ok(())) = timeout(IDLE_TIMEOUT, stream.write_all(&house.answer(&request[4..]))).await
    {}
}

#[test]
fn server_without_a_read_timeout_fails_only_under_injected_faults() {
    assert_eq!(run(trusting, None).violation(), None);
    let broken = (0..300).find_map(|seed| run(trusting, Some(&Trial::new(seed, false))).violation().cloned());
    assert_eq!(broken.expect("some storm should violate an invariant").rule, BOUNDED);
}
