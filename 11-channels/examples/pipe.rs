//! Carries lines from the standard input of one process to the standard output of another, at least once.
//!
//! Run these commands in two terminals:
//!
//! ```text
//! cargo run -p lab-channels --example pipe -- receive 0 127.0.0.1:7301,127.0.0.1:7302
//! cargo run -p lab-channels --example pipe -- send 1 127.0.0.1:7301,127.0.0.1:7302
//! ```
//!
//! Either end can be started again, because each keeps its copy of the registry in the directory for temporary files.

use anyhow::Context;
use channels::{Channels, Guarantee, Options, Sending};
use clap::{Parser, ValueEnum};
use std::time::Duration;
use tokio::task::JoinSet;

/// The number of lines that each end buffers.
const CAPACITY: u32 = 256;
/// How long the sender tries to deregister at the end of its input.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Clone, ValueEnum)]
enum Role {
    /// Send each line of standard input, and print its outcome
    Send,
    /// Print each line that arrives
    Receive,
    /// Only replicate the registry
    Idle,
}

#[derive(Parser)]
struct Args {
    role: Role,
    /// This node's position in the list, from 0
    index: usize,
    /// All nodes, as HOST:PORT,HOST:PORT,…
    #[arg(value_delimiter = ',', required = true)]
    nodes: Vec<String>,
}

async fn send(node: Channels) -> anyhow::Result<()> {
    let sending = Sending { guarantee: Guarantee::AtLeastOnce, capacity: CAPACITY, ..Sending::default() };
    let sender = node.sender::<String>("lines", sending);
    let mut outcomes = JoinSet::new();
    // Reading blocks only the main thread, and the node runs on the runtime's other threads.
    for line in std::io::stdin().lines() {
        let receipt = sender.send(&line?).await?;
        outcomes.spawn(async move { println!("{:?}", receipt.outcome().await) });
        // Discard the tasks that have finished.
        while outcomes.try_join_next().is_some() {}
    }
    outcomes.join_all().await;
    // Every line has its outcome, so nothing is lost if this times out.
    node.leave(LEAVE_TIMEOUT).await;
    Ok(())
}

async fn receive(node: &Channels) -> anyhow::Result<()> {
    let mut receiver = node.receiver::<String>("lines", CAPACITY);
    loop {
        println!("{}", receiver.recv().await?);
    }
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let args = Args::parse();
    let address = args.nodes.get(args.index).context("the index is beyond the end of the list")?;
    let directory = format!("pipe-{}-of-{}-{address}", args.index, args.nodes.len());
    let data = Some(std::env::temp_dir().join(directory));
    let node = Channels::join(args.index, &args.nodes, Options { data, ..Options::default() }).await?;
    match args.role {
        Role::Send => send(node).await,
        Role::Receive => receive(&node).await,
        Role::Idle => std::future::pending().await,
    }
}
