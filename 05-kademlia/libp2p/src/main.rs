//! `kademlia-libp2p`: lab 05's `set` and `get` commands, built on libp2p's implementation of Kademlia.
//! Provided code.

mod open_files;
#[path = "../../../simnet/shell/src/local/wire/address/rule.rs"]
mod rule;

use anyhow::{Context, Result, anyhow, bail};
use clap::{Args, Parser, Subcommand};
use kademlia_libp2p::node::{Node, address};
use libp2p::Multiaddr;
use libp2p::multiaddr::Protocol;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, ToSocketAddrs};
use std::process::ExitCode;

/// The number of files that one more node or client may need. Its lookups reach a few times 20 nodes, and both ends
/// of each connection can be in this process.
const FILES_PER_NODE: usize = 128;

/// A distributed hash table on libp2p
#[derive(Parser)]
#[command(version)]
struct Program {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Run nodes until interrupted; they create a network, or join an existing one (-i)
    Bootstrap {
        /// The number of nodes
        #[arg(short, long, default_value_t = 20, value_parser = clap::value_parser!(u16).range(1..=200))]
        nodes: u16,
        /// The port of the first node, or 0 for any free port; with -i, the port of the bootstrap node
        #[arg(short, long, default_value_t = 8468)]
        port: u16,
        /// The name or IP address of a bootstrap node, whose network the nodes join
        #[arg(short, long, value_name = "ADDRESS", value_parser = resolve)]
        ipaddr: Option<IpAddr>,
        /// The address to listen on; a name other than localhost means all interfaces [default: 127.0.0.1]
        #[arg(long, value_name = "ADDRESS", value_parser = rule::listen_ip)]
        listen: Option<IpAddr>,
    },
    /// Publish a value
    Set {
        /// The key to store the value under
        key: String,
        /// The value, at most 12 KiB
        value: String,
        #[command(flatten)]
        place: Place,
    },
    /// Look up a key and print its value, or None if it is not found
    Get {
        /// The key to look up
        key: String,
        /// Also print the number of requests and the duration of the lookup
        #[arg(short, long)]
        debug: bool,
        #[command(flatten)]
        place: Place,
    },
    /// Start a network, publish a value through its first node, and look it up through each of the others
    Try {
        /// The key to store the value under
        key: String,
        /// The value, at most 12 KiB
        value: String,
        /// The number of nodes
        #[arg(short, long, default_value_t = 20, value_parser = clap::value_parser!(u16).range(2..=200))]
        nodes: u16,
    },
}

/// The flags that select the bootstrap node.
#[derive(Args)]
struct Place {
    /// The name or IP address of the bootstrap node, which can be any node of the network
    #[arg(short, long, value_name = "ADDRESS", default_value = "127.0.0.1", value_parser = resolve)]
    ipaddr: IpAddr,
    /// The port of the bootstrap node
    #[arg(short, long, default_value_t = 8468)]
    port: u16,
}

impl Place {
    /// Creates a client that is connected to the bootstrap node.
    async fn client(&self) -> Result<Node> {
        client(&address(self.ipaddr, self.port)).await
    }
}

/// Returns an IP address of `host`. It prefers IPv4, on which a node listens if it is given a name.
fn resolve(host: &str) -> Result<IpAddr> {
    let addresses = (host, 0).to_socket_addrs()?;
    let address = addresses.min_by_key(SocketAddr::is_ipv6).context("the name has no address")?;
    Ok(address.ip())
}

/// Returns the IP address and the port of `node`, which is the inverse of [`address`].
fn socket_address(node: &Multiaddr) -> SocketAddr {
    let mut address = SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0));
    for protocol in node {
        match protocol {
            Protocol::Ip4(ip) => address.set_ip(ip.into()),
            Protocol::Ip6(ip) => address.set_ip(ip.into()),
            Protocol::Tcp(port) => address.set_port(port),
            _ => {}
        }
    }
    address
}

/// Adds the possible causes to the `error` of a connection to `node`, if that is on another machine.
fn with_advice(error: anyhow::Error, node: &Multiaddr) -> anyhow::Error {
    anyhow!("{error:#}{}", rule::remote_advice(socket_address(node), "--listen"))
}

#[tokio::main]
async fn main() -> ExitCode {
    open_files::raise_limit();
    match run(Program::parse().command).await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::from(2)
        }
    }
}

async fn run(command: Command) -> Result<()> {
    match command {
        Command::Bootstrap { nodes, port, ipaddr, listen } => {
            let own_ip = listen.unwrap_or(Ipv4Addr::LOCALHOST.into());
            if let Some(peer) = ipaddr
                && own_ip.is_loopback()
                && let Some(warning) =
                    rule::loopback_warning(&own_ip.to_string(), &peer.to_string(), "--listen")
            {
                eprintln!("{warning}");
            }

            let members = match ipaddr {
                Some(ip) => join_network(nodes, listen, &address(ip, port)).await?,
                None => create_network(nodes, listen, port).await?,
            };
            println!("{nodes} nodes are running, the first at {}", members[0]);
            let bound = SocketAddr::new(own_ip, socket_address(&members[0]).port());
            eprintln!("{}", rule::describe_bound(bound));
            std::future::pending().await
        }
        Command::Set { key, value, place } => {
            let copies = place.client().await?.put(&key, value.into_bytes()).await?;
            println!("{key} is stored by {copies} {}", if copies == 1 { "node" } else { "nodes" });
            Ok(())
        }
        Command::Get { key, debug, place } => {
            let mut client = place.client().await?;
            let value = client.get(&key).await?;
            if debug && let Some(stats) = client.last_query() {
                let elapsed_us = stats.duration().unwrap_or_default().as_micros();
                let millis = format!("{}.{:03}", elapsed_us / 1000, elapsed_us % 1000);
                eprintln!(
                    "lookup: {} requests, {} failed, {millis} ms",
                    stats.num_requests(),
                    stats.num_failures()
                );
            }
            println!("{}", value.map_or("None".into(), |value| String::from_utf8_lossy(&value).into_owned()));
            Ok(())
        }
        Command::Try { key, value, nodes } => {
            let members = create_network(nodes, None, 0).await?;
            let copies = client(&members[0]).await?.put(&key, value.clone().into_bytes()).await?;
            println!("{key} is stored by {copies} of {nodes} nodes");
            let others = &members[1..];
            let mut found = 0;
            for member in others {
                let got = client(member).await?.get(&key).await?;
                found += usize::from(got.as_deref() == Some(value.as_bytes()));
            }
            println!("{key} is found through {found} of the {} others", others.len());
            if found < others.len() {
                bail!("the value was not found through every node");
            }
            Ok(())
        }
    }
}

/// Creates a client that is connected to the node at `member`.
async fn client(member: &Multiaddr) -> Result<Node> {
    open_files::require(FILES_PER_NODE)?;
    let mut client = Node::client()?;
    client.meet(member).await.map_err(|error| with_advice(error, member))?;
    Ok(client)
}

/// Creates a server node that listens on `listen`, or else on loopback. Also returns its address.
async fn server(listen: Option<IpAddr>, port: u16) -> Result<(Node, Multiaddr)> {
    open_files::require(FILES_PER_NODE)?;

    // libp2p would share a port with another libp2p node, but an ordinary listener fails if the port is in use.
    let ip = listen.unwrap_or(Ipv4Addr::LOCALHOST.into());
    std::net::TcpListener::bind((ip, port)).map_err(|error| {
        let advice = match error.kind() {
            std::io::ErrorKind::AddrInUse => rule::port_advice(&error, "-p"),
            _ => "; next: check -p and --listen".to_string(),
        };
        anyhow!("cannot listen on port {port} of {ip}: {error}{advice}")
    })?;

    match listen {
        Some(ip) => Node::server(ip, port).await,
        None => Node::member(port).await,
    }
}

/// Starts `nodes` nodes, which join through the first, and returns their addresses. The first listens on `port`.
async fn create_network(nodes: u16, listen: Option<IpAddr>, port: u16) -> Result<Vec<Multiaddr>> {
    let (first, address) = server(listen, port).await?;
    tokio::spawn(first.serve());
    let mut members = join_network(nodes - 1, listen, &address).await?;
    members.insert(0, address);
    Ok(members)
}

/// Starts `nodes` nodes, which join through the node at `bootstrap`, and returns their addresses.
async fn join_network(nodes: u16, listen: Option<IpAddr>, bootstrap: &Multiaddr) -> Result<Vec<Multiaddr>> {
    let mut members = Vec::new();
    for _ in 0..nodes {
        let (mut node, address) = server(listen, 0).await?;
        node.join(bootstrap).await.map_err(|error| with_advice(error, bootstrap))?;
        tokio::spawn(node.serve());
        members.push(address);
    }
    Ok(members)
}
