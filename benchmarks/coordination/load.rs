//! A closed-loop load generator for ZooKeeper's protocol, with a fixed number of requests in flight.

use coordination::acl::Acl;
use coordination::front::wire;
use coordination::message::Handshake;
use coordination::request::{Change, Kind, Operation as Write, Request};
use simnet::report::percentile;
use std::io::{Read, Write as _};
use std::net::TcpStream;
use std::sync::Barrier;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// The kinds of requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    Create,
    Set,
    Get,
}

impl Operation {
    pub const ALL: [Operation; 3] = [Operation::Create, Operation::Set, Operation::Get];
}

/// The result of one measurement.
#[derive(Clone, Copy, Debug)]
pub struct Measurement {
    pub per_second: f64,
    pub p50_us: u64,
    pub p99_us: u64,
}

impl Measurement {
    /// Summarizes the latencies of all requests, in microseconds. `taken` is the duration of the whole
    /// measurement.
    pub fn of(mut latencies_us: Vec<u32>, taken: Duration) -> Self {
        latencies_us.sort_unstable();
        let p50_us = percentile(&latencies_us, 50).expect("at least one request was answered");
        let p99_us = percentile(&latencies_us, 99).expect("at least one request was answered");
        let per_second = latencies_us.len() as f64 / taken.as_secs_f64();
        Measurement { per_second, p50_us: p50_us.into(), p99_us: p99_us.into() }
    }
}

/// Returns the median of the per-round ratios of a metric. The two systems are measured back to back in each
/// round, so a temporary slowdown of the machine affects both.
pub fn ratio(ours: &[Measurement], theirs: &[Measurement], of: impl Fn(&Measurement) -> f64) -> f64 {
    crate::stats::median(ours.iter().zip(theirs).map(|(ours, theirs)| of(ours) / of(theirs)))
}

/// The size of a znode's data, in bytes.
pub const DATA: usize = 100;
/// The maximum number of connections. Further requests are pipelined on them.
const CONNECTIONS: usize = 8;
/// A counter that gives each connection its own parent znode, so that no path is created twice.
static NUMBER: AtomicU64 = AtomicU64::new(0);

/// Flushes all dirty pages to disk, so that a measurement does not pay for the writes of the previous one.
pub fn flush_page_cache() {
    assert!(std::process::Command::new("sync").status().expect("`sync` is installed").success());
}

/// Creates `nodes` znodes.
pub fn fill(port: u16, nodes: usize) {
    let long = Duration::from_mins(2);
    let (latencies, _) = run_connection(port, Operation::Create, 64, &Barrier::new(1), long, nodes);
    assert_eq!(latencies.len(), nodes, "all znodes should be created within {long:?}");
}

/// Sends requests for `time`, keeping `outstanding` of them in flight. Connections use `ports` round-robin.
pub fn run(ports: &[u16], operation: Operation, outstanding: usize, time: Duration) -> Measurement {
    flush_page_cache();
    let connections = outstanding.min(CONNECTIONS);
    let start = Barrier::new(connections);
    let (latencies, taken) = std::thread::scope(|scope| {
        let start = &start;
        let clients: Vec<_> = (0..connections)
            .map(|number| {
                let port = ports[number % ports.len()];
                scope.spawn(move || {
                    run_connection(port, operation, outstanding / connections, start, time, usize::MAX)
                })
            })
            .collect();
        let mut latencies = Vec::new();
        let mut longest = Duration::ZERO;
        for client in clients {
            let (more, taken) = client.join().expect("a client does not panic");
            latencies.extend(more);
            longest = longest.max(taken);
        }
        (latencies, longest)
    });
    Measurement::of(latencies, taken)
}

/// Runs one connection with `window` requests in flight. It begins once all connections have reached the
/// `start` barrier, and stops after `time` or after `max_requests` requests. Returns each request's latency
/// in microseconds, and the total duration.
fn run_connection(
    port: u16,
    operation: Operation,
    window: usize,
    start: &Barrier,
    time: Duration,
    max_requests: usize,
) -> (Vec<u32>, Duration) {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).expect("the server listens");
    stream.set_nodelay(true).expect("a socket's option");
    let mut bytes = Vec::new();
    wire::write_handshake(&Handshake { timeout_ms: 30_000, ..Handshake::default() }, &mut bytes);
    stream.write_all(&bytes).expect("the server reads");
    let mut buffer = vec![0; 256 << 10];
    assert!(stream.read(&mut buffer).expect("the server answers") > 0, "the session was refused");

    let parent = format!("/n{}", NUMBER.fetch_add(1, Ordering::Relaxed));
    let create = |path: &str| {
        let path = path.to_string();
        let data = Some(vec![b'x'; DATA]);
        let kind = Kind::Persistent;
        let sequential = false;
        let with_stat = false;
        Request::Write(Change::One(Write::Create {
            path,
            data,
            acl: Acl::open(),
            kind,
            sequential,
            with_stat,
        }))
    };
    bytes.clear();
    wire::write_request(1, &create(&parent), &mut bytes);
    stream.write_all(&bytes).expect("the server reads");
    assert!(stream.read(&mut buffer).expect("the server answers") > 0);

    let mut number = 0_u64;
    let mut request = |to: &mut Vec<u8>| {
        number += 1;
        let path = parent.clone();
        let request = match operation {
            Operation::Create => create(&format!("{parent}/{number}")),
            Operation::Set => Request::Write(Change::One(Write::SetData {
                path,
                data: Some(vec![b'y'; DATA]),
                version: -1,
            })),
            Operation::Get => Request::GetData { path, watch: false },
        };
        wire::write_request(number as i32 + 1, &request, to);
    };
    let mut latencies = Vec::new();
    let mut sent = std::collections::VecDeque::new();
    let mut filled = 0;
    let mut answered = window;
    start.wait();
    let started = Instant::now();
    loop {
        bytes.clear();
        let now = Instant::now();
        if now < started + time {
            for _ in 0..answered.min(max_requests - latencies.len() - sent.len()) {
                request(&mut bytes);
                sent.push_back(now);
            }
            stream.write_all(&bytes).expect("the server reads");
        }
        if sent.is_empty() {
            return (latencies, started.elapsed());
        }
        let read = stream.read(&mut buffer[filled..]).expect("the server answers");
        assert!(read > 0, "the server has closed the connection");
        filled += read;
        let now = Instant::now();
        let mut start = 0;
        answered = 0;
        while let Some(head) = buffer[start..filled].first_chunk::<4>() {
            let end = start + 4 + i32::from_be_bytes(*head) as usize;
            if end > filled {
                break;
            }
            let error = i32::from_be_bytes(buffer[start + 16..start + 20].try_into().expect("4 bytes"));
            assert_eq!(error, 0, "a request has failed");
            latencies.push((now - sent.pop_front().expect("an answer has a request")).as_micros() as u32);
            answered += 1;
            start = end;
        }
        buffer.copy_within(start..filled, 0);
        filled -= start;
    }
}
