//! `raft load`: measures the write throughput and latency of a running cluster. Provided code.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "this is an external client, not protocol code"
)]

use super::cluster::Members;
use raft::front::remote::Remote;
use raft::store::{Command, Op, Response};
use serde_json::json;
use simnet::lab::duration_flag;
use simnet::report::percentile;
use std::process::ExitCode;
use std::time::{Duration, Instant};

/// Write from many concurrent clients, each with one request in flight, and report throughput and latency.
#[derive(clap::Args, Clone, Debug)]
pub struct Load {
    #[command(flatten)]
    members: Members,
    /// The number of concurrent clients
    #[arg(long, default_value_t = 64, value_parser = clap::value_parser!(u16).range(1..=1_000))]
    clients: u16,
    /// The number of writes per client
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    writes: u32,
    /// The size of each value, in bytes
    #[arg(long, default_value_t = 256, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    bytes: u32,
    /// The timeout for each write, in seconds or with a unit
    #[arg(short, long, default_value = "30s", value_name = "SECONDS", value_parser = duration_flag::positive_seconds(86_400))]
    timeout: Duration,
}

impl Load {
    /// Runs the benchmark and prints the result as one line of JSON.
    ///
    /// # Errors
    /// Fails if a write is refused, or gets no reply within the timeout.
    pub fn run(self) -> anyhow::Result<ExitCode> {
        let hosts = self.members.hosts_for_clients()?;
        let start = Instant::now();
        let mut clients = Vec::new();
        for client in 0..self.clients {
            let mut remote = Remote::new(hosts.clone(), self.timeout);
            let value = "v".repeat(self.bytes as usize);
            let writes = self.writes;
            clients.push(std::thread::spawn(move || time_writes(&mut remote, client, writes, &value)));
        }

        let mut latencies_us = Vec::new();
        for client in clients {
            let latencies = client.join().map_err(|_| anyhow::anyhow!("a client thread panicked"))?;
            latencies_us.extend(latencies.map_err(anyhow::Error::msg)?);
        }
        let real_us = start.elapsed().as_micros() as u64;

        latencies_us.sort_unstable();
        let writes = latencies_us.len() as u64;
        simnet::report::print_line(json!({
            "clients": self.clients,
            "writes": writes,
            "writes_per_second": writes * 1_000_000 / real_us.max(1),
            "p50_us": percentile(&latencies_us, 50),
            "p99_us": percentile(&latencies_us, 99),
        }))?;
        Ok(ExitCode::SUCCESS)
    }
}

/// Performs one client's writes, one at a time, and returns the latency of each in microseconds.
fn time_writes(remote: &mut Remote, client: u16, writes: u32, value: &str) -> Result<Vec<u64>, String> {
    // The first write would otherwise also find the leader and open the session, and that would be the tail latency.
    remote.open_session()?;
    let mut latencies_us = Vec::new();
    for number in 0..writes {
        let key = format!("load/{client}/{}", number % 100);
        let command = Command::new(Op::Put { key, value: value.to_string(), lease: None });
        let start = Instant::now();
        match remote.command(command)? {
            Response::Written { .. } => latencies_us.push(start.elapsed().as_micros() as u64),
            other => return Err(format!("unexpected response to a write: {other:?}")),
        }
    }
    Ok(latencies_us)
}
