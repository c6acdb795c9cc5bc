//! Tests the blocking client against a mock member behind a link of limited bandwidth.

#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "the client blocks in real time")]

use raft::front::remote::Remote;
use raft::front::wire;
use raft::sessions::Serial;
use raft::store::{Command, Op, Response, Store};
use raft::{Ask, Reply};
use simnet::local::peers::Host;
use simnet::test_kit::TIMEOUT;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::thread;
use std::time::{Duration, Instant};

const VALUE_BYTES: usize = 1_000_000;
/// At this rate the value takes 3.3 s, which is longer than the client waits in its first attempt.
const LINK_BYTES_PER_MS: usize = 300;

/// Reads one request at the rate of the link, and answers it. Returns the number of bytes that the link has carried.
fn serve_one_request(mut stream: TcpStream) -> usize {
    let start = Instant::now();
    let mut received = Vec::new();
    let mut buffer = vec![0; 32 << 10];
    while let Ok(length @ 1..) = stream.read(&mut buffer) {
        received.extend_from_slice(&buffer[..length]);
        let transmission_time = Duration::from_millis((received.len() / LINK_BYTES_PER_MS) as u64);
        thread::sleep(transmission_time.saturating_sub(start.elapsed()));

        if let Some((number, ..)) = wire::read::<Ask<Store>>(&received).expect("the client sends a frame") {
            let mut reply = Vec::new();
            wire::write(&mut reply, number, &Reply::<Store>::Done(Response::Done))
                .expect("the reply is small");
            // The client may have given up on this attempt.
            let _ = stream.write_all(&reply);
            // Closing the socket with an unread probe would reset the connection.
            let _ = stream.read_to_end(&mut received);
            break;
        }
    }
    received.len()
}

/// Serves one connection after another, because they share the link, until one closes without a request. Returns the
/// number of bytes that the link has carried.
fn serve(listener: &TcpListener) -> usize {
    let mut total = 0;
    loop {
        let (stream, _) = listener.accept().expect("the listener works");
        match serve_one_request(stream) {
            0 => return total,
            bytes => total += bytes,
        }
    }
}

#[test]
fn large_request_succeeds_on_a_slow_link_without_many_copies() {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a loopback port is free");
    let address = listener.local_addr().expect("the socket is bound");
    let member = thread::spawn(move || serve(&listener));

    let host = Host { name: address.ip().to_string(), port: address.port() };
    let command = Command::new(Op::Put { key: "k".to_string(), value: "v".repeat(VALUE_BYTES), lease: None });
    let ask = Ask::Do { serial: Serial { session: 1, number: 1 }, command };
    let reply = Remote::new(vec![host], TIMEOUT).ask(&ask);
    drop(TcpStream::connect(address).expect("the member is listening"));
    let carried = member.join().expect("the member does not panic");

    assert_eq!(reply, Ok(Reply::Done(Response::Done)), "the link has carried {carried} bytes");
    // The second attempt is long enough, unless the machine is busy.
    let copies = carried / VALUE_BYTES;
    assert!(copies <= 4, "the link has carried {copies} copies of the value");
}
