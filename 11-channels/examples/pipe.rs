//! Carries lines from the standard input of one process to the standard output of another, at least once.
//!
//! Run these commands in two terminals:
//!
//! ```text
//! cargo run -p lab-channels --example pipe -- receive 0 127.0.0.1:7301,127.0.0.1:7302
//! cargo run -p lab-channels --example pipe -- send 1 127.0.0.1:7301,127.0.0.1:7302
//! ```

use channels::{Channels, Guarantee, Options, Sending};
use clap::{Parser, ValueEnum};
use tokio::task::JoinSet;

/// The number of lines that each end buffers.
const CAPACITY: u32 = 256;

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

async fn send(node: &Channels) -> anyhow::Result<()> {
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
    let node = Channels::join(args.index, &args.nodes, Options::default()).await?;
    match args.role {
        Role::Send => send(&node).await,
        Role::Receive => receive(&node).await,
        Role::Idle => std::future::pending().await,
    }
}
