//! `channels serve`, which connects a node's channels to standard input and output. Provided code.

use crate::front::addresses::{MAX_ROOM, SPARE};
use crate::front::program::{Channels, Options, Receiver, RecvError, SendError, Sender};
use crate::message::{Guarantee, Sending};
use anyhow::{Context, bail, ensure};
use simnet::local::address::{report_bound, warn_if_unreachable, with_port_advice};
use simnet::local::child::warn_of_volatile_state;
use simnet::local::stop::Stop;
use std::collections::BTreeMap;
use std::io::{self, BufRead, Write};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::task::{JoinSet, LocalSet};

/// The number of messages that each receiver buffers.
const RECEIVER_CAPACITY: u32 = 64;
/// How long a node that is stopped tries to send its buffered messages and to deregister.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(5);
/// The pause before a broadcast that did not fit into the buffer is tried again.
const BROADCAST_RETRY_DELAY: Duration = Duration::from_millis(50);

/// A subcommand that is specific to this lab.
#[derive(Debug, clap::Subcommand)]
#[non_exhaustive]
pub enum LabCommand {
    /// Run a node over gRPC. It reads `send CHANNEL TEXT` and `broadcast CHANNEL TEXT` from standard input
    Serve(Serve),
}

/// The flags of `channels serve`.
#[derive(Debug, clap::Args)]
pub struct Serve {
    /// The node's ID: n1 for the first address of --nodes, and so on, or a spare ID with --join
    #[arg(value_name = "ID", value_parser = parse_id)]
    index: usize,
    /// The addresses that the cluster is created with, which are the same on each of these nodes
    #[arg(long, value_name = "HOST:PORT,…", value_delimiter = ',', required_unless_present = "join")]
    nodes: Vec<String>,
    /// The number of IDs, including spare ones for nodes that join later [default: the length of --nodes]
    #[arg(long, value_name = "NODES")]
    room: Option<usize>,
    /// Join a cluster through the running node at this address
    #[arg(long, value_name = "HOST:PORT", requires = "listen", conflicts_with_all = ["nodes", "room"])]
    join: Option<String>,
    /// With --join, this node's own address, which the other nodes must be able to reach
    #[arg(long, value_name = "HOST:PORT", conflicts_with = "nodes")]
    listen: Option<String>,
    /// The data directory, which each of the first three nodes should have
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Receive this channel's messages and broadcasts, and print them. The flag can be repeated
    #[arg(long, value_name = "CHANNEL")]
    receive: Vec<String>,
}

/// Converts an ID such as `n4` to its index in the node list.
fn parse_id(id: &str) -> Result<usize, String> {
    match id.strip_prefix('n').map(str::parse::<u32>) {
        Some(Ok(number @ 1..)) => Ok(number as usize - 1),
        _ => Err("an ID is n1, n2, and so on".to_string()),
    }
}

/// Runs a subcommand.
///
/// # Errors
/// Fails if a flag, the address or the data directory cannot be used, or if another node holds the ID.
pub fn execute(command: LabCommand) -> anyhow::Result<ExitCode> {
    let LabCommand::Serve(serve) = command;
    let runtime = tokio::runtime::Runtime::new()?;
    // Printing can block, so those tasks stay on this thread, and the node runs on the runtime's threads.
    let result = LocalSet::new().block_on(&runtime, serve.run());
    // A read from standard input cannot be cancelled, so do not wait for it.
    runtime.shutdown_background();
    result
}

impl Serve {
    async fn run(self) -> anyhow::Result<ExitCode> {
        let port_flag = if self.join.is_some() { "--listen" } else { "--nodes" };
        let node = self.start().await.map_err(|error| with_port_advice(error, port_flag))?;
        let mut stop = Stop::listen()?;
        let id = format!("n{}", self.index + 1);

        let mut tasks = JoinSet::new();
        for channel in &self.receive {
            let messages = node.receiver(channel, RECEIVER_CAPACITY);
            tasks.spawn_local(print_all(messages, format!("received {channel}")));
            tasks.spawn_local(print_all(node.listener(channel), format!("broadcast {channel}")));
        }
        tasks.spawn_local(execute_input(node.clone()));
        eprintln!("{id} is running; stop with Ctrl-C");
        self.print_notes(&id, &node);

        let mut leads = node.leads();
        loop {
            tokio::select! {
                () = stop.requested() => break,
                Some(result) = tasks.join_next() => result??,
                () = node.stopped() => bail!("{id} has stopped"),
                Ok(()) = leads.changed() => {
                    let role = if *leads.borrow_and_update() { "now" } else { "no longer" };
                    eprintln!("{id} is {role} the registry's leader");
                }
            }
        }

        if !node.leave(LEAVE_TIMEOUT).await {
            eprintln!("{id} could not send its buffered messages and deregister within {LEAVE_TIMEOUT:?}");
        }
        Ok(stop.status(ExitCode::SUCCESS))
    }

    /// Says where the node listens, and what would keep it from working across machines or restarts.
    fn print_notes(&self, id: &str, node: &Channels) {
        let bound = node.bound_address();
        report_bound(bound);
        if bound.ip().is_loopback() {
            let listed = self.nodes.iter().filter(|address| *address != SPARE);
            warn_if_unreachable(bound, listed, "its entry in --nodes");
        }
        if node.is_voter() && self.data.is_none() {
            warn_of_volatile_state(id);
        }
    }

    async fn start(&self) -> anyhow::Result<Channels> {
        let options = Options { data: self.data.clone(), ..Options::default() };
        if let (Some(contact), Some(address)) = (&self.join, &self.listen) {
            return Ok(Channels::join_through(self.index, address, contact, options).await?);
        }

        let mut nodes = self.nodes.clone();
        if let Some(room) = self.room {
            let listed = nodes.len();
            ensure!(
                (listed..=MAX_ROOM).contains(&room),
                "--room must be between the length of --nodes ({listed}) and {MAX_ROOM}, got {room}"
            );
            nodes.resize(room, SPARE.to_string());
        }
        ensure!(
            self.index < nodes.len(),
            "the ID must be n1 to n{}, got n{}; next: to add a node, start the listed nodes with --room, and the new one with --join and --listen",
            nodes.len(),
            self.index + 1
        );
        Ok(Channels::join(self.index, &nodes, options).await?)
    }
}

/// Prints each message after `prefix`, until the node stops.
async fn print_all(mut messages: Receiver<String>, prefix: String) -> anyhow::Result<()> {
    loop {
        match messages.recv().await {
            Ok(text) => writeln!(io::stdout(), "{prefix} {text}").context("cannot print a message")?,
            Err(RecvError::Closed) => return Ok(()),
            Err(error @ RecvError::Refused(_)) => return Err(error.into()),
            Err(error) => eprintln!("{prefix}: {error}"),
        }
    }
}

/// Executes the lines of standard input. An invalid line is reported and skipped.
async fn execute_input(node: Channels) -> anyhow::Result<()> {
    let (queue, mut lines) = mpsc::channel(1);
    tokio::task::spawn_blocking(move || {
        for line in io::stdin().lock().split(b'\n') {
            if queue.blocking_send(line).is_err() {
                return;
            }
        }
    });

    let mut console = Console { node, senders: BTreeMap::new() };
    let mut number = 0u64;
    while let Some(line) = lines.recv().await {
        number += 1;
        let line = line.context("cannot read standard input")?;
        if let Err(error) = console.execute(&line).await {
            eprintln!("skipped line {number}: {error}");
        }
    }
    Ok(())
}

/// A node, and a sender for each channel that the input has named.
struct Console {
    node: Channels,
    senders: BTreeMap<String, Sender<String>>,
}

impl Console {
    async fn execute(&mut self, line: &[u8]) -> anyhow::Result<()> {
        let words: Vec<&str> = str::from_utf8(line)?.splitn(3, ' ').collect();
        match words[..] {
            [""] => Ok(()),
            ["send", channel, text] => Ok(self.send(channel, text.to_string()).await?),
            ["broadcast", channel, text] => Ok(self.broadcast(channel, text).await?),
            _ => bail!("expected `send CHANNEL TEXT` or `broadcast CHANNEL TEXT`"),
        }
    }

    /// Waits for buffer space, and sends `text` at least once. Its outcome is printed later.
    async fn send(&mut self, channel: &str, text: String) -> Result<(), SendError> {
        let sending = Sending { guarantee: Guarantee::AtLeastOnce, ..Sending::default() };
        let sender =
            self.senders.entry(channel.to_string()).or_insert_with(|| self.node.sender(channel, sending));
        let receipt = sender.send(&text).await?;

        let channel = channel.to_string();
        tokio::task::spawn_local(async move {
            let outcome = receipt.outcome().await;
            // The node keeps sending even if standard output is closed.
            let _ = writeln!(io::stdout(), "{outcome} {channel} {text}");
        });
        Ok(())
    }

    /// Waits for buffer space, and broadcasts `text`.
    async fn broadcast(&self, channel: &str, text: &str) -> Result<(), SendError> {
        loop {
            match self.node.broadcast(channel, &text.to_string()) {
                Err(SendError::Full) => tokio::time::sleep(BROADCAST_RETRY_DELAY).await,
                result => return result,
            }
        }
    }
}
