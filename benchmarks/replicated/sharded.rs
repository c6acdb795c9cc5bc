//! Compares lab 14's sharded store with etcd, on puts and on transfers between two accounts.
//!
//! Both systems run their default configuration, replicate 3 times, and are strictly serializable. A transfer
//! reads both balances, and writes them only if neither has changed; otherwise it starts again. etcd takes 2 `Txn`
//! requests for that, and our store takes `WATCH` with `MGET`, and `MULTI` to `EXEC`, as 2 pipelines. The total
//! is checked after every measurement.
//!
//! Our store runs 13 processes (3 groups, the directory and a gateway), and etcd runs 3. Clients of our store
//! are threads, and those of etcd are tasks that are spread over its members.

use crate::load::Measurement;
use crate::members::Members;
use crate::store::{Connection, Store};
use crate::{BYTES, Work, etcd, in_turn, report};
use simnet::test_kit::cargo_build;
use std::path::Path;
use std::time::{Duration, Instant};

pub const ACCOUNTS: u64 = 10_000;

/// What a client does again and again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    Put,
    Transfer,
}

/// Returns the key of a client's put with this number.
pub fn put_key(client: u64, number: u64) -> String {
    format!("load/{client}/{}", number % 100)
}

pub fn account(number: u64) -> String {
    format!("account/{number}")
}

/// Returns the two accounts of a client's transfer with this number, pseudorandomly. An account that does not
/// exist has the balance 0.
pub fn accounts(client: u64, number: u64) -> [String; 2] {
    use simnet::RandomSource;
    let mut random = simnet::Random::new(client << 32 | number, simnet::random::Purpose::Workload);
    let source = random.below(ACCOUNTS);
    [source, (source + 1 + random.below(ACCOUNTS - 1)) % ACCOUNTS].map(account)
}

/// Prints the comparison. Returns whether our store makes at least as many transfers as etcd with 64 clients.
pub fn compare(folder: &Path, work: Work) -> bool {
    let Some(theirs) = Members::etcd(&folder.join("etcd-transfers")) else {
        println!("etcd is not installed (sudo apt-get install etcd-server): no comparison");
        return false;
    };
    // An unoptimized benchmark is only a smoke test, which need not wait for a release build.
    let profile = if cfg!(debug_assertions) { "dev" } else { "release" };
    let program = cargo_build(&["-p", "lab-shards", "--profile", profile]);
    let mut ours = Store::new(&program, folder, "--groups 3");
    ours.start();
    let mut rows = Vec::new();
    for operation in [Operation::Put, Operation::Transfer] {
        for clients in [1, 64] {
            let measure = [&|_| load(&ours, operation, clients, work.time), &|_| {
                etcd::run(&theirs.ports, operation, clients, work.time)
            }] as [&dyn Fn(usize) -> Measurement; 2];
            let what = format!("{operation:?}, {}", simnet::text::plural(clients as u32, "client"));
            rows.push((what.to_lowercase(), in_turn(work.rounds, &measure)));
        }
    }
    let (speed, _) = report(["lab 14", theirs.name], &rows)[3];
    println!("{}: at least as fast: {}", rows[3].0, if speed >= 1.0 { "holds" } else { "DOES NOT HOLD" });
    speed >= 1.0
}

/// Runs `clients` closed-loop clients of our store for `time`.
fn load(store: &Store, operation: Operation, clients: u64, time: Duration) -> Measurement {
    let value = "v".repeat(BYTES as usize);
    let started = Instant::now();
    let run = |client: u64| {
        let mut connection = store.connect();
        let mut latencies = Vec::new();
        for number in (0..).take_while(|_| started.elapsed() < time) {
            let sent = Instant::now();
            match operation {
                Operation::Put => {
                    assert_eq!(connection.call(&format!("SET {} {value}", put_key(client, number))), "+OK");
                }
                Operation::Transfer => while !try_transfer(&mut connection, accounts(client, number)) {},
            }
            latencies.push(sent.elapsed().as_micros() as u32);
        }
        latencies
    };
    let latencies = std::thread::scope(|scope| {
        let threads: Vec<_> = (0..clients).map(|client| scope.spawn(move || run(client))).collect();
        threads.into_iter().flat_map(|thread| thread.join().expect("a client does not panic")).collect()
    });
    let measurement = Measurement::of(latencies, started.elapsed());
    let all = Vec::from_iter((0..ACCOUNTS).map(account));
    let mut connection = store.connect();
    let replies = all.chunks(1_000).map(|keys| connection.call(&format!("MGET {}", keys.join(" "))));
    assert_eq!(replies.flat_map(|reply| balances(&reply)).sum::<i64>(), 0, "the total has changed");
    measurement
}

/// Parses the reply to `MGET`.
fn balances(reply: &str) -> Vec<i64> {
    let parse = |it: &str| if it == "nil" { 0 } else { it.parse().unwrap_or_else(|_| panic!("got {reply}")) };
    reply.trim_matches(['[', ']']).split(' ').map(parse).collect()
}

/// Attempts a transfer, and returns whether it has committed.
fn try_transfer(connection: &mut Connection, [source, target]: [String; 2]) -> bool {
    let replies = connection.call(&format!("WATCH {source} {target}; MGET {source} {target}"));
    let old = balances(replies.trim_start_matches("+OK; "));
    let block = format!("MULTI; SET {source} {}; SET {target} {}; EXEC", old[0] - 1, old[1] + 1);
    match connection.call(&block).trim_start_matches("+OK; +QUEUED; +QUEUED; ") {
        "[+OK +OK]" => true,
        "nil" => false,
        other => panic!("EXEC returned {other}"),
    }
}
