//! Compares the throughput and latency of lab 06's server with Apache ZooKeeper 3.8, using the same client.
//!
//! - `cargo bench -p peers --bench coordination`: the table; about 4 minutes after the build
//! - `cargo bench -p peers --bench coordination -- --check`: also fail if a claim does not hold
//! - `cargo bench -p peers --bench coordination -- --alone`: only lab 06's server, for tuning
//! - `cargo bench -p peers --bench coordination -- --test`: a smoke test with one small round
//!
//! ZooKeeper comes from Debian (`sudo apt-get install zookeeper`). Both servers run as separate processes, sync
//! their log before each reply, and store their data on the same disk. They are measured alternately, and
//! receive the same bytes over up to 8 connections with a fixed number of requests in flight. A warm-up phase
//! lets ZooKeeper's JVM compile its hot code first.

#![allow(missing_docs, reason = "a benchmark")]
#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    clippy::float_arithmetic,
    reason = "real time is measured"
)]

mod load;
mod servers;
#[path = "../stats.rs"]
mod stats;

use comfy_table::{CellAlignment, Table, TableStyle};
use load::{Measurement, Operation, ratio, run};
use servers::Server;
use std::process::ExitCode;
use std::time::Duration;

/// The size of a benchmark run.
struct Work {
    rounds: usize,
    time: Duration,
    warm_up: Duration,
    /// The number of znodes at which memory use is compared.
    nodes: usize,
}

const FULL: Work =
    Work { rounds: 9, time: Duration::from_secs(1), warm_up: Duration::from_secs(4), nodes: 100_000 };
const TINY: Work =
    Work { rounds: 1, time: Duration::from_millis(200), warm_up: Duration::from_millis(200), nodes: 1_000 };
/// The numbers of requests in flight to measure.
const OUTSTANDING: [usize; 3] = [1, 16, 64];

fn main() -> ExitCode {
    let flags: Vec<String> = std::env::args().skip(1).collect();
    let has = |flag: &str| flags.iter().any(|other| other == flag);
    if has(servers::SERVE) {
        return servers::serve_as_child(&flags);
    }
    let work = if has("--test") { TINY } else { FULL };
    let folder = tempfile::tempdir().expect("a folder");
    let mut servers = vec![Server::ours(&folder.path().join("ours"))];
    if !has("--alone") {
        match Server::zookeeper(&folder.path().join("zookeeper")) {
            Some(server) => servers.push(server),
            None => println!("ZooKeeper is not installed (sudo apt-get install zookeeper): no comparison"),
        }
    }
    for server in &servers {
        load::fill(server.port, work.nodes);
    }
    let memory: Vec<u64> = servers.iter().map(|server| server.memory_kib()).collect();
    for server in &servers {
        for operation in Operation::ALL {
            run(&[server.port], operation, 64, work.warm_up);
        }
        server.set_running(false);
    }
    // Each round measures each server once per operation and concurrency level.
    let mut measurements: Vec<(Operation, usize, Vec<Vec<Measurement>>)> = Vec::new();
    for operation in Operation::ALL {
        for outstanding in OUTSTANDING {
            let mut by_server = vec![Vec::new(); servers.len()];
            for round in 0..work.rounds {
                for turn in 0..servers.len() {
                    let index = (turn + round) % servers.len();
                    let server = &servers[index];
                    server.set_running(true);
                    by_server[index].push(run(&[server.port], operation, outstanding, work.time));
                    server.set_running(false);
                }
            }
            measurements.push((operation, outstanding, by_server));
        }
    }
    let held = report(&servers, &measurements, work.nodes, &memory);
    if has("--check") && !held { ExitCode::FAILURE } else { ExitCode::SUCCESS }
}

fn report(
    servers: &[Server],
    measurements: &[(Operation, usize, Vec<Vec<Measurement>>)],
    nodes: usize,
    memory_kib: &[u64],
) -> bool {
    let mut table = Table::new();
    table.load_style(TableStyle::new());
    table.set_header(["operation", "outstanding", "server", "1/s", "p50 ms", "p99 ms", "ratio", "p99 ratio"]);
    for column in (1..8).filter(|column| *column != 2) {
        table.column_mut(column).expect("the column exists").set_cell_alignment(CellAlignment::Right);
    }
    let mut held = true;
    let mut claims = Vec::new();
    for (operation, outstanding, by_server) in measurements {
        let middle: Vec<Measurement> = by_server
            .iter()
            .map(|rounds| stats::median_by(rounds.iter().copied(), |measurement| measurement.per_second))
            .collect();
        for ((server, measurement), rounds) in servers.iter().zip(&middle).zip(by_server) {
            let ratios = (server.name != servers[0].name).then(|| {
                (
                    ratio(&by_server[0], rounds, |measurement| measurement.per_second),
                    ratio(&by_server[0], rounds, |measurement| measurement.p99_us as f64),
                )
            });
            table.add_row([
                format!("{operation:?}").to_lowercase(),
                outstanding.to_string(),
                server.name.to_string(),
                format!("{:.0}", measurement.per_second),
                format!("{:.3}", measurement.p50_us as f64 / 1000.0),
                format!("{:.3}", measurement.p99_us as f64 / 1000.0),
                ratios.map_or(String::new(), |(speed, _)| format!("{speed:.2}")),
                ratios.map_or(String::new(), |(_, p99)| format!("{p99:.2}")),
            ]);
            // With one request in flight, both servers mostly wait for the same disk sync, so nothing is claimed.
            if *operation != Operation::Get
                && *outstanding > 1
                && let Some((speed, p99)) = ratios
            {
                let claimed = 1.5;
                claims.push((
                    format!(
                        "{operation:?} with {outstanding} outstanding, {claimed} times as fast and no slower at p99"
                    ),
                    speed >= claimed && p99 <= 1.0,
                ));
            }
        }
    }
    println!("{table}");
    for (server, kib) in servers.iter().zip(memory_kib) {
        println!("{}: {} MiB with {nodes} nodes of {} bytes", server.name, kib / 1024, load::DATA);
    }
    if let [ours, theirs] = memory_kib {
        claims.push(("a quarter of the memory".to_string(), ours * 4 <= *theirs));
    }
    for (claim, holds) in &claims {
        println!("{claim}: {}", if *holds { "holds" } else { "DOES NOT HOLD" });
        held &= holds;
    }
    held
}
