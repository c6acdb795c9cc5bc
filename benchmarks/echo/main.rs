//! Compares lab 00's servers with tokio-util and libzmq. An 8-byte request gets a 17-byte reply, and an
//! 8-byte one-way message is only counted.
//!
//! - `cargo bench -p peers --bench echo`: the table
//! - `cargo bench -p peers --bench echo -- --test`: a smoke test with one small round
//!
//! - **Round trip**: one client sends a request and waits for the reply, repeatedly. System calls and
//!   wake-ups take half of the time, so the servers differ little.
//! - **One way**: the client writes one-way messages in batches of 64 KiB, and then a request. The reply
//!   contains the number of messages received, so the clock stops only after the server has processed them
//!   all.
//!
//! Every server is a thread of this process, and every round measures all of them. The three TCP servers use
//! the same 4-byte length prefix and the same client: lab 00's for round trips, and a plain frame writer for
//! one-way messages. libzmq needs its own client, which batches writes, and has an extra I/O thread at each
//! end. It uses REQ and REP sockets for round trips, and two DEALER sockets for one-way messages.

#![allow(missing_docs, reason = "a benchmark")]
#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    clippy::float_arithmetic,
    reason = "real time is measured"
)]

mod length_delimited;
mod libzmq_echo;
#[path = "../stats.rs"]
mod stats;

use comfy_table::{CellAlignment, Table, TableStyle};
use sockets::client::Client;
use sockets::frame;
use sockets::message::Reply;
use sockets::serve::{House, Model, Running, Settings, listen};
use sockets::stream::read_frame;
use stats::{Rounds, is_full_run, median_us, rate};
use std::io::Write;
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// The message to which a server replies.
pub const REQUEST: [u8; 8] = 5_u64.to_be_bytes();
/// The message that a server only counts.
pub const ONE_WAY: [u8; 8] = 0_u64.to_be_bytes();
const TIMEOUT: Duration = Duration::from_secs(20);
const BUFFER: usize = 64 * 1024;

/// The size of a benchmark run.
#[derive(Clone, Copy)]
struct Work {
    rounds: usize,
    trips: usize,
    streamed: usize,
}

const FULL: Work = Work { rounds: 7, trips: 20_000, streamed: 500_000 };
const TINY: Work = Work { rounds: 1, trips: 100, streamed: 2_000 };

/// The service: counts one-way messages, and replies to a request with the count since the previous request.
pub fn answer(messages: &AtomicU64, message: &[u8]) -> Option<Vec<u8>> {
    if message == ONE_WAY {
        messages.fetch_add(1, Ordering::Relaxed);
        return None;
    }
    assert_eq!(message, REQUEST);
    Some(Reply::Factorial(messages.swap(0, Ordering::Relaxed).into()).to_bytes())
}

/// Decodes the count in a reply.
pub fn counted(reply: &[u8]) -> usize {
    match Reply::from_bytes(reply) {
        Ok(Reply::Factorial(messages)) => messages.try_into().expect("the count fits"),
        reply => panic!("expected a message count, got {reply:?}"),
    }
}

/// Starts lab 00's server with this service instead of the factorial service.
fn start(model: Model) -> Running {
    let messages = AtomicU64::new(0);
    let mut house = House::new(Settings::default(), Arc::new(|_| {}));
    house.service = Arc::new(move |message| answer(&messages, message));
    let listener = listen((Ipv4Addr::LOCALHOST, 0).into(), 128).expect("a free port");
    Running::on(listener, model, house).expect("the socket is bound")
}

fn main() {
    let work = if is_full_run() { FULL } else { TINY };
    let mut trips: Vec<Rounds> = vec![Rounds::default(); 4];
    let mut streams: Vec<Rounds> = vec![Rounds::default(); 4];
    for _ in 0..work.rounds {
        for (index, model) in [Model::Poll, Model::Async].into_iter().enumerate() {
            let server = start(model);
            trips[index].0.push(trip_us(server.address, work.trips));
            streams[index].0.push(one_way_rate(server.address, work.streamed));
        }
        let server = length_delimited::Server::start();
        trips[2].0.push(trip_us(server.address, work.trips));
        streams[2].0.push(one_way_rate(server.address, work.streamed));
        drop(server);
        trips[3].0.push(libzmq_echo::trip_us(work.trips));
        streams[3].0.push(libzmq_echo::one_way_rate(work.streamed));
    }
    print(&trips, &streams, work);
}

/// Returns the median round-trip time, in microseconds.
fn trip_us(address: SocketAddr, trips: usize) -> f64 {
    let mut client = Client::connect("127.0.0.1", address.port(), TIMEOUT).expect("the server listens");
    let mut times = Vec::with_capacity(trips);
    for _ in 0..trips {
        let started = Instant::now();
        client.ask(5).expect("an answer");
        times.push(started.elapsed());
    }
    client.finish().expect("the server closes the connection cleanly");
    median_us(times)
}

/// Returns the throughput of one-way messages, in thousands per second.
fn one_way_rate(address: SocketAddr, messages: usize) -> f64 {
    let mut stream = TcpStream::connect(address).expect("the server listens");
    stream.set_read_timeout(Some(TIMEOUT)).expect("a time that is not 0");
    let started = Instant::now();
    let mut waiting = Vec::with_capacity(BUFFER + 64);
    for _ in 0..messages {
        frame::encode(&ONE_WAY, &mut waiting);
        if waiting.len() >= BUFFER {
            stream.write_all(&waiting).expect("the server reads");
            waiting.clear();
        }
    }
    frame::encode(&REQUEST, &mut waiting);
    stream.write_all(&waiting).expect("the server reads");
    let reply = read_frame(&mut stream, 1024).expect("a reply").expect("a reply");
    let elapsed = started.elapsed();
    assert_eq!(counted(&reply), messages, "the server should receive every message");
    rate(messages, elapsed)
}

fn print(trips: &[Rounds], streams: &[Rounds], work: Work) {
    let mut table = Table::new();
    table.load_style(TableStyle::new());
    table.set_header(["server", "round trip µs", "ratio", "one way k/s", "ratio"]);
    let names = ["lab 00, poll", "lab 00, async", "tokio-util LengthDelimitedCodec", "libzmq"];
    for (index, name) in names.into_iter().enumerate() {
        let in_trips = trips[index].over(&trips[3]);
        let in_streams = streams[index].over(&streams[3]);
        table.add_row([
            name.to_string(),
            format!("{:.1}", trips[index].median()),
            in_trips.to_string(),
            format!("{:.0}", streams[index].median()),
            in_streams.to_string(),
        ]);
    }
    for column in 1..5 {
        table.column_mut(column).expect("five columns").set_cell_alignment(CellAlignment::Right);
    }
    let Work { rounds, trips, streamed } = work;
    println!(
        "Medians of {rounds} rounds of {trips} round trips and {streamed} one-way messages; ratios to libzmq within a round (min to max)."
    );
    println!("{table}");
}
