//! A work queue across three processes. Node 0 sends jobs, and nodes 1 and 2 receive them.
//!
//! In three terminals, run `cargo run -p lab-channels --example work_queue N` with N = 0, 1 and 2. If you
//! stop one receiver, the other takes over.

use anyhow::Context;
use channels::{Channels, Json, Options, Sending};
use serde::{Deserialize, Serialize};
use std::time::Duration;

#[derive(Serialize, Deserialize)]
struct Job {
    number: u32,
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let nodes = [7301, 7302, 7303].map(|port| format!("127.0.0.1:{port}"));
    let me = std::env::args().nth(1).and_then(|me| me.parse().ok()).filter(|me| *me < nodes.len());
    let me = me.context("expected the node's number as the argument: 0, 1 or 2")?;
    let data = Some(std::env::temp_dir().join(format!("work_queue-{me}")));
    let node = Channels::join(me, &nodes, Options { data, ..Options::default() }).await?;
    if me == 0 {
        let jobs = node.sender("jobs", Sending::default());
        for number in 1.. {
            let receipt = jobs.send(&Json(Job { number })).await?;
            tokio::spawn(async move { println!("job {number}: {}", receipt.outcome().await) });
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    }
    let mut jobs = node.receiver::<Json<Job>>("jobs", 16);
    loop {
        let Json(job) = jobs.recv().await?;
        println!("works on job {}", job.number);
    }
}
