//! `coordination serve`: runs a server for real ZooKeeper clients. Provided code.

use crate::front::gateway;
use crate::front::standalone::StandaloneServer;
use crate::message::Message;
use crate::node::{Node, Output, Timer};
use crate::server::{Server, Settings};
use clap::Args;
use simnet::lab::{block_on, duration_flag, fresh_seed};
use simnet::local::address::{listen_ip, port_advice};
use simnet::local::child::Signals;
use simnet::local::gateway::Gateway;
use simnet::local::standalone::{Standalone, run_standalone};
use simnet::{Cluster, NodeId, Observe};
use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::mpsc;

/// The connection id of the `ruok` command that the server is sent at startup, to detect when it is ready. No
/// client connection has this id.
const PROBE_CONNECTION: u64 = u64::MAX;
/// The node that stands for all clients. The server is node 0.
const CLIENTS: NodeId = NodeId(1);
const DEFAULT_RESERVE_MIB: u64 = 16;

/// Run a server for ZooKeeper clients, such as zkCli.sh, kazoo, Curator and go-zookeeper.
#[derive(Args, Clone, Debug)]
pub struct Serve {
    /// The port to listen on; 0 picks a free port.
    #[arg(short, long, default_value_t = 2181)]
    port: u16,
    /// The address to listen on. A host name other than localhost means all interfaces.
    #[arg(short, long, default_value_t = IpAddr::V4(Ipv4Addr::LOCALHOST), value_parser = listen_ip)]
    address: IpAddr,
    /// The directory for the log and snapshots. [default: coordination-PORT]
    #[arg(short, long)]
    data: Option<PathBuf>,
    /// Keep the data in memory instead. A restart then loses all znodes, and repeats fencing tokens.
    #[arg(long, conflicts_with_all = ["data", "reserve"])]
    in_memory: bool,
    #[command(flatten)]
    service: Service,
    /// Reject writes when the free disk space is less than the size of the data plus this many MiB.
    #[arg(long, default_value_t = DEFAULT_RESERVE_MIB, value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    reserve: u64,
    /// Record a replayable trace of all events in this directory.
    #[arg(long)]
    traces: Option<PathBuf>,
    /// Print a line whenever a session is opened, resumed, closed, expired or recovered.
    #[arg(long)]
    debug: bool,
}

/// The flags that a standalone server and a replicated ensemble have in common.
#[derive(Args, Clone, Debug)]
pub struct Service {
    /// ZooKeeper's tickTime, in milliseconds or with a unit. Session timeouts are clamped to between 2 and 20 ticks.
    #[arg(long, default_value_t = 2_000, value_name = "MS", value_parser = duration_flag::whole_millis::<u32>(1..=1_000_000))]
    tick: u32,
    /// The maximum number of connections from one address to each server; 0 means unlimited.
    #[arg(long, default_value_t = 60)]
    pub max_connections: usize,
    /// The digest of the superuser, who bypasses all access control lists, as `super:HASH`.
    #[arg(long)]
    super_digest: Option<String>,
}

impl Service {
    /// Converts the flags to server settings. Session passwords are derived from `secret`.
    pub fn settings(&self, secret: u64) -> Settings {
        Settings {
            tick_ms: self.tick,
            super_digest: self.super_digest.clone(),
            secret,
            ..Settings::default()
        }
    }
}

impl Serve {
    /// Serves clients until the process receives a termination signal.
    ///
    /// # Errors
    /// Fails if the port is in use, or if the data directory is unusable.
    pub fn run(self) -> anyhow::Result<()> {
        if self.debug && self.traces.is_some() {
            simnet::text::warn("warning: ignoring --debug, because --traces records the sessions instead");
        }
        block_on(self.serve())
    }

    /// Returns the data directory of the server on `port`, or `None` if it keeps its data in memory.
    fn data_directory(&self, port: u16) -> Option<PathBuf> {
        if self.in_memory {
            return None;
        }
        Some(self.data.clone().unwrap_or_else(|| format!("coordination-{port}").into()))
    }

    async fn serve(self) -> anyhow::Result<()> {
        // A trace is replayed with the default settings, in which the secret for session passwords is 0. A
        // run that records a trace must use the same secret.
        let settings = self.service.settings(if self.traces.is_some() { 0 } else { fresh_seed() });
        let server = Server::new(settings);

        let signals = Signals::listen()?;
        let bind_address = SocketAddr::new(self.address, self.port);
        let listener =
            TcpListener::bind(bind_address).await.map_err(|error| listen_error(bind_address, &error))?;
        let address = listener.local_addr()?;
        let data = self.data_directory(address.port());
        let standalone = Standalone {
            lab: "06-coordination".to_string(),
            described: format!("a server on {address}"),
            seed: 0,
            // Use Unix time, because clients see it in each znode's ctime and mtime.
            epoch_us: 0,
            data: data.clone(),
            traces: self.traces,
        };

        let storage_note = match &data {
            Some(directory) => format!("data is stored in {}", directory.display()),
            None => "data is kept in memory only".to_string(),
        };
        let unwrap = move |message: Message| match message {
            Message::Inspected { connection: PROBE_CONNECTION, .. } => {
                simnet::text::warn(format_args!("serving ZooKeeper clients on {address}; {storage_note}"));
                None
            }
            message => Some(message),
        };
        let (gateway, requests) = gateway::open(listener, CLIENTS, self.service.max_connections, unwrap);

        if let Some(directory) = data {
            let reserve = self.reserve << 20;
            let full = is_full(&directory, reserve);
            // Queue the disk status now, so that the server receives it before any client's request.
            let _ = requests.try_send(Message::Disk { full });
            tokio::spawn(watch_disk(directory, reserve, full, requests.clone()));
        }

        // Send the server a health check. It replies only after it has recovered its data, and the reply
        // triggers the "serving ZooKeeper clients" message.
        let _ =
            requests.try_send(Message::Inspect { connection: PROBE_CONNECTION, word: "ruok".to_string() });

        if standalone.traces.is_some() {
            // A trace is replayed on `Node`, so it must be recorded from one.
            run_server(Node::Server(Box::new(server)), standalone, gateway, signals).await
        } else {
            let server = StandaloneServer::new(server).logging_sessions(self.debug);
            run_server(server, standalone, gateway, signals).await
        }
    }
}

/// Describes a failure to listen on `address`, and names the flag that can fix it.
fn listen_error(address: SocketAddr, error: &io::Error) -> anyhow::Error {
    let advice = match error.kind() {
        ErrorKind::PermissionDenied => "; next: choose another port with -p",
        ErrorKind::AddrNotAvailable => "; next: choose an address of this machine with -a",
        _ => &port_advice(error, "-p"),
    };
    anyhow::anyhow!("could not listen on {address}: {error}{advice}")
}

/// Runs `server` until a termination signal arrives.
async fn run_server<P>(
    server: P,
    standalone: Standalone,
    gateway: Gateway<Message>,
    mut signals: Signals,
) -> anyhow::Result<()>
where
    P: Observe<Message = Message, Timer = Timer, Output = Output> + Send + Sync,
{
    let mut cluster = Cluster::new();
    cluster.node("server", move || server.clone());
    cluster.outsider("clients");
    let shutdown = async move { signals.arrive().await };
    // Run the server as a task, so that the connection tasks can wake it without a system call.
    tokio::spawn(async move { run_standalone(&cluster, standalone, gateway, |_| {}, shutdown).await })
        .await??;
    Ok(())
}

/// Returns whether the free disk space is less than the size of the journal plus `reserve` bytes. That much
/// must stay free, so that the server can still expire sessions and write a snapshot.
fn is_full(directory: &Path, reserve: u64) -> bool {
    let journal = std::fs::metadata(directory.join("journal")).map_or(0, |journal| journal.len());
    let free_bytes = rustix::fs::statvfs(directory).map(|disk| disk.f_bavail * disk.f_frsize);
    // If the free space is unknown, assume that there is enough. A full disk will still make a write fail.
    free_bytes.is_ok_and(|free_bytes| free_bytes < journal + reserve)
}

/// Polls the free disk space, and notifies the server whenever [`is_full`] changes.
async fn watch_disk(directory: PathBuf, reserve: u64, mut was_full: bool, server: mpsc::Sender<Message>) {
    loop {
        tokio::time::sleep(Duration::from_millis(200)).await;
        let full = is_full(&directory, reserve);
        if full != was_full {
            let status = if full {
                "the disk is full; rejecting writes; next: free some space, or delete znodes"
            } else {
                "the disk has free space again; accepting writes"
            };
            simnet::text::warn(format_args!("{}: {status}", directory.display()));
            if server.send(Message::Disk { full }).await.is_err() {
                return;
            }
            was_full = full;
        }
    }
}
