//! Compares 3-member clusters: lab 10's key-value store with etcd, and lab 06's znode tree on lab 10's Raft
//! with Apache ZooKeeper. With `--sharded`, it compares [lab 14's store](sharded) with etcd instead.
//!
//! - `cargo bench -p peers --bench replicated`: all tables; about 5 minutes after the build
//! - `cargo bench -p peers --bench replicated -- --check`: also fail if a claim does not hold
//! - `cargo bench -p peers --bench replicated -- --test`: a smoke test with one small round
//! - `cargo bench -p peers --bench replicated -- --limit`: only one put's latency and its lower bound
//! - `cargo bench -p peers --bench replicated -- --sharded`: only lab 14; about 2 minutes
//!
//! etcd and ZooKeeper come from Debian (`sudo apt-get install etcd-server zookeeper`); `--limit` needs neither.
//! All members run as separate processes on this machine, sync their logs before they reply, and store their
//! data on the same disk. The systems are measured alternately, and clients are spread evenly over the
//! members. Each system is driven through its native protocol: gRPC for etcd, and length-prefixed frames for
//! lab 10. The store is also measured [as a library](library), whose callers need no network hop.

#![allow(missing_docs, reason = "a benchmark")]
#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    clippy::float_arithmetic,
    reason = "real time is measured"
)]

mod etcd;
mod library;
mod limit;
#[path = "../coordination/load.rs"]
#[allow(dead_code, reason = "only writes are compared")]
mod load;
mod members;
mod sharded;
#[path = "../stats.rs"]
mod stats;
#[path = "../../14-shards/tests/whole/store.rs"]
#[allow(dead_code, reason = "the lab's own tests use the rest")]
mod store;

use comfy_table::{CellAlignment, Table, TableStyle};
use library::{Library, Place};
use load::{Measurement, Operation, ratio};
use members::Members;
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

/// The size of a benchmark run.
#[derive(Clone, Copy)]
struct Work {
    rounds: usize,
    time: Duration,
    /// The number of puts per client of the key-value store.
    writes: u32,
}

const FULL: Work = Work { rounds: 3, time: Duration::from_secs(4), writes: 500 };
const TINY: Work = Work { rounds: 1, time: Duration::from_millis(300), writes: 5 };
/// The number of clients of the key-value store. Each has one put in flight.
const CLIENTS: u16 = 64;
/// The size of a value, in bytes.
const BYTES: u32 = 256;
/// The numbers of requests in flight at which our coordination service and ZooKeeper are measured.
const OUTSTANDING: [usize; 3] = [1, 16, 64];

/// The ratio to etcd's throughput that `--check` requires.
const STORE_SPEEDUP: f64 = 3.0;
/// The ratio to ZooKeeper's throughput that `--check` requires with several requests in flight.
const ENSEMBLE_SPEEDUP: f64 = 1.2;

/// A table row: its label, and each system's result in each round.
type Row = (String, Vec<Vec<Measurement>>);

fn main() -> ExitCode {
    if let [_, first, name, members, data] = &Vec::from_iter(std::env::args())[..]
        && first == library::MEMBER_ARGUMENT
    {
        library::run_member(name, members, data);
        return ExitCode::SUCCESS;
    }
    let has = |flag: &str| std::env::args().any(|other| other == flag);
    let work = if has("--test") { TINY } else { FULL };
    let folder = tempfile::tempdir().expect("a folder");
    if has("--limit") {
        limit::report(folder.path(), &Members::raft(&folder.path().join("raft")), BYTES);
        return ExitCode::SUCCESS;
    }
    let held = match has("--sharded") {
        true => sharded::compare(folder.path(), work),
        false => store(folder.path(), work) & ensemble(folder.path(), work),
    };
    if has("--check") && !held { ExitCode::FAILURE } else { ExitCode::SUCCESS }
}

/// Compares lab 10's library with its key-value store, and that with etcd. Returns whether the store has at least
/// [`STORE_SPEEDUP`] times etcd's throughput and no higher p99 latency.
fn store(folder: &Path, work: Work) -> bool {
    let ours = Members::raft(&folder.join("raft"));
    limit::report(folder, &ours, BYTES);
    let Some(theirs) = Members::etcd(&folder.join("etcd")) else {
        println!("etcd is not installed (sudo apt-get install etcd-server): no comparison");
        return false;
    };
    let library = Library::start(&folder.join("library"));
    let measure: [&dyn Fn(usize) -> Measurement; 4] = [
        &|_| ours.load(CLIENTS, work.writes, BYTES),
        &|_| etcd::load(&theirs.ports, CLIENTS, work.writes),
        &|_| library.load(Place::Leader, work.writes),
        &|_| library.load(Place::Follower, work.writes),
    ];
    let mut measurements = in_turn(work.rounds, &measure);

    let mut library_rows = Vec::new();
    for (place, of_library) in ["the leader", "a follower"].into_iter().zip(measurements.split_off(2)) {
        library_rows
            .push((format!("put, {CLIENTS} callers on {place}"), vec![of_library, measurements[0].clone()]));
    }
    report(["Replicated", "raft serve"], &library_rows);
    println!("The callers of Replicated run inside a member, so they need no network hop to reach it.");

    let rows = [(format!("put, {CLIENTS} clients"), measurements)];
    judge([&ours, &theirs], &rows, STORE_SPEEDUP)
}

/// Compares lab 06's znode tree, replicated by lab 10's Raft, with ZooKeeper. Returns whether ours has at
/// least [`ENSEMBLE_SPEEDUP`] times the throughput and no higher p99 latency with several requests in flight.
fn ensemble(folder: &Path, work: Work) -> bool {
    let ours = Members::coordination(&folder.join("coordination"));
    let Some(theirs) = Members::zookeeper(&folder.join("zookeeper")) else {
        println!("ZooKeeper is not installed (sudo apt-get install zookeeper): no comparison");
        return false;
    };
    let mut rows = Vec::new();
    let mut unclaimed_rows = Vec::new();
    for system in [&ours, &theirs] {
        load::run(&system.ports, Operation::Set, 64, work.time);
    }
    for operation in [Operation::Create, Operation::Set] {
        for outstanding in OUTSTANDING {
            // Rotate the ports each round, so that a benchmark with a single connection talks to each member,
            // including the leader, in turn.
            let run = |system: &Members, round: usize| {
                let mut ports = system.ports.clone();
                ports.rotate_left(round % system.ports.len());
                load::run(&ports, operation, outstanding, work.time)
            };
            let measure = [&|round| run(&ours, round), &|round| run(&theirs, round)]
                as [&dyn Fn(usize) -> Measurement; 2];
            let what = format!("{operation:?}, {outstanding} outstanding").to_lowercase();
            let row = (what, in_turn(work.rounds, &measure));
            if outstanding == 1 {
                unclaimed_rows.push(row);
            } else {
                rows.push(row);
            }
        }
    }

    // With one request in flight, both systems mostly wait for the disk, so the ratio depends on the machine.
    report([ours.name, theirs.name], &unclaimed_rows);
    judge([&ours, &theirs], &rows, ENSEMBLE_SPEEDUP)
}

/// Measures all systems in every round, rotating which goes first. Returns the results per system.
fn in_turn(rounds: usize, systems: &[&dyn Fn(usize) -> Measurement]) -> Vec<Vec<Measurement>> {
    let mut measurements = vec![Vec::new(); systems.len()];
    for round in 0..rounds {
        for turn in 0..systems.len() {
            let system = (turn + round) % systems.len();
            measurements[system].push(systems[system](round));
        }
    }
    measurements
}

/// Prints the table, and returns each row's ratios of throughput and of p99 latency.
fn report(systems: [&str; 2], rows: &[Row]) -> Vec<(f64, f64)> {
    let mut table = Table::new();
    table.load_style(TableStyle::new());
    table.set_header(["operation", "members", "1/s", "p50 ms", "p99 ms", "ratio", "p99 ratio"]);
    for column in 2..7 {
        table.column_mut(column).expect("the column exists").set_cell_alignment(CellAlignment::Right);
    }
    let mut all_ratios = Vec::new();
    for (what, measurements) in rows {
        let [ours, theirs] = [0, 1].map(|system| {
            stats::median_by(measurements[system].iter().copied(), |measurement| measurement.per_second)
        });
        let speed = ratio(&measurements[0], &measurements[1], |measurement| measurement.per_second);
        let p99 = ratio(&measurements[0], &measurements[1], |measurement| measurement.p99_us as f64);
        let ratios = [String::new(), String::new(), format!("{speed:.2}"), format!("{p99:.2}")];
        for (index, (system, measurement)) in systems.iter().zip([ours, theirs]).enumerate() {
            table.add_row([
                what.clone(),
                system.to_string(),
                format!("{:.0}", measurement.per_second),
                format!("{:.2}", measurement.p50_us as f64 / 1000.0),
                format!("{:.2}", measurement.p99_us as f64 / 1000.0),
                ratios[2 * index].clone(),
                ratios[2 * index + 1].clone(),
            ]);
        }
        all_ratios.push((speed, p99));
    }
    println!("{table}");
    all_ratios
}

/// Prints the table. Returns whether, in every row, ours has at least `times` the throughput and no higher
/// p99 latency.
fn judge(systems: [&Members; 2], rows: &[Row], times: f64) -> bool {
    let ratios = report(systems.map(|system| system.name), rows).into_iter();
    let claims = Vec::from_iter(
        rows.iter().zip(ratios).map(|(row, (speed, p99))| (&row.0, speed >= times && p99 <= 1.0)),
    );
    for (what, holds) in &claims {
        println!(
            "{what}: {times} times as fast, and no slower at p99: {}",
            if *holds { "holds" } else { "DOES NOT HOLD" }
        );
    }
    claims.iter().all(|(_, holds)| *holds)
}
