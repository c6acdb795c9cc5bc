//! The benchmark's service, implemented with libzmq.

use crate::stats::{median_us, rate};
use crate::{ONE_WAY, REQUEST, answer, counted};
use libzmq::{Context, DEALER, REP, REQ, Socket, SocketType};
use std::sync::atomic::AtomicU64;
use std::thread;
use std::time::Instant;

/// How long libzmq may wait for a message, in milliseconds.
const TIMEOUT_MS: i32 = 20_000;

fn socket(context: &Context, kind: SocketType) -> Socket {
    let socket = context.socket(kind).expect("a socket");
    socket.set_rcvtimeo(TIMEOUT_MS).expect("an option");
    socket.set_sndtimeo(TIMEOUT_MS).expect("an option");
    socket.set_sndhwm(0).expect("an option");
    socket.set_rcvhwm(0).expect("an option");
    socket
}

/// Starts a server that answers `requests` requests, and connects a client to it. Each has its own context,
/// as two programs would.
fn pair(server: SocketType, client: SocketType, requests: usize) -> (thread::JoinHandle<()>, Socket) {
    let listening = socket(&Context::new(), server);
    listening.bind("tcp://127.0.0.1:*").expect("a free port");
    let endpoint = listening.get_last_endpoint().expect("the socket is bound").expect("the text is UTF-8");
    let serving = thread::spawn(move || {
        let messages = AtomicU64::new(0);
        let mut answered = 0;
        while answered < requests {
            let message = listening.recv_bytes(0).expect("a message");
            if let Some(reply) = answer(&messages, &message) {
                listening.send(reply, 0).expect("the send succeeds");
                answered += 1;
            }
        }
    });
    let client = socket(&Context::new(), client);
    client.connect(&endpoint).expect("an endpoint");
    (serving, client)
}

/// Returns the median round-trip time, in microseconds.
pub fn trip_us(trips: usize) -> f64 {
    let (serving, client) = pair(REP, REQ, trips);
    let mut times = Vec::with_capacity(trips);
    for _ in 0..trips {
        let started = Instant::now();
        client.send(&REQUEST[..], 0).expect("the send succeeds");
        assert_eq!(counted(&client.recv_bytes(0).expect("a reply")), 0);
        times.push(started.elapsed());
    }
    serving.join().expect("the server does not panic");
    median_us(times)
}

/// Returns the throughput of one-way messages, in thousands per second. libzmq batches writes automatically.
pub fn one_way_rate(messages: usize) -> f64 {
    let (serving, client) = pair(DEALER, DEALER, 1);
    let started = Instant::now();
    for _ in 0..messages {
        client.send(&ONE_WAY[..], 0).expect("the send succeeds");
    }
    client.send(&REQUEST[..], 0).expect("the send succeeds");
    let reply = client.recv_bytes(0).expect("a reply");
    let elapsed = started.elapsed();
    assert_eq!(counted(&reply), messages, "the server should receive every message");
    serving.join().expect("the server does not panic");
    rate(messages, elapsed)
}
