//! The subcommands that are specific to this lab. Provided code.

use anyhow::{Context, bail};
use clap::{Args, Subcommand, ValueEnum};
use kademlia::contact::Contact;
use kademlia::front::dht::Dht;
use kademlia::front::discovery::Publisher;
use kademlia::front::{crawl, discovery};
use kademlia::values::MOST;
use kademlia::{Id, Value};
use simnet::lab::{duration_flag, waiting};
use simnet::local::address::{is_local, listen_ip, remote_advice, report_bound, warn_if_unreachable};
use simnet::local::child::{Signals, warn_of_volatile_state};
use simnet::local::peers::Host;
use simnet::report::{UNDECIDED, print_error, print_line};
use simnet::text::{plural, warn};
use std::cell::Cell;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::net::UdpSocket;
use tokio::sync::broadcast::{self, error::RecvError};
use zmq::middleware::message::Endpoint;
use zmq::middleware::topic::Topic;
use zmq::middleware::turn::Output;

const DEFAULT_HOST: &str = "127.0.0.1";
const DEFAULT_PORT: u16 = 8468;

/// The lab-specific subcommands. All of them interoperate with nodes of the Python package `kademlia`.
#[derive(Subcommand)]
pub enum Command {
    /// Run a node that creates a network (-c) or joins an existing one (-i and -p)
    Bootstrap {
        /// Create a network instead of joining one
        #[arg(short, long)]
        create: bool,
        /// Keep the node's id, contacts and values in this directory across restarts
        #[arg(long, value_name = "DIR")]
        data: Option<PathBuf>,
        /// Record a trace of all events in this directory
        #[arg(long, value_name = "DIR")]
        trace: Option<PathBuf>,
        #[command(flatten)]
        network_args: NetworkArgs,
    },
    /// Store a value on the nodes closest to its key
    Set {
        /// The key to store the value under
        key: String,
        /// The value, parsed according to --type
        #[arg(allow_hyphen_values = true)]
        value: String,
        /// The type of the value: the int 2, the float 2.0 and the str "2" are different values
        #[arg(short, long, value_enum, default_value_t = Type::Str)]
        r#type: Type,
        #[command(flatten)]
        network_args: NetworkArgs,
    },
    /// Look up a key and print its value, or None if it is not found
    Get {
        /// The key to look up
        key: String,
        #[command(flatten)]
        network_args: NetworkArgs,
    },
    /// Run a lab 01 publisher, and register its address in the DHT under its topic
    Publish {
        /// The topic to publish, such as weather
        topic: Topic,
        /// The name that subscribers print for this publisher
        #[arg(short, long, default_value = "pub")]
        name: String,
        /// The IP address or host name at which subscribers can reach this publisher [default: the address from
        /// which this machine reaches the bootstrap node]
        #[arg(short, long)]
        address: Option<String>,
        /// Wait for this many subscribers before publishing
        #[arg(short, long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(..=1000))]
        subscribers: u32,
        /// The number of samples to publish
        #[arg(long, default_value_t = 10)]
        samples: u64,
        /// The number of samples per second
        #[arg(short, long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=1000))]
        frequency: u32,
        #[command(flatten)]
        network_args: NetworkArgs,
    },
    /// Look up the publisher of each topic in the DHT, subscribe, and print the samples
    Subscribe {
        /// The topics to subscribe to, such as weather
        #[arg(required = true)]
        topics: Vec<Topic>,
        /// Give up if a publisher is not found, or sends nothing, for this long
        #[arg(long, default_value = "60s", value_name = "SECONDS", value_parser = duration_flag::seconds)]
        timeout: Duration,
        #[command(flatten)]
        network_args: NetworkArgs,
    },
    /// Discover all nodes of the network, and print them with their positions in the id space
    Crawl {
        #[command(flatten)]
        network_args: NetworkArgs,
    },
}

/// The flags that select the bootstrap node and this node's own socket.
#[derive(Args)]
pub struct NetworkArgs {
    /// Print every message that is sent or received; `get` also prints a summary of its lookup
    #[arg(short, long)]
    debug: bool,
    /// The host of the bootstrap node, which can be any node of the network
    #[arg(short, long, value_name = "HOST", default_value = DEFAULT_HOST, value_parser = parse_host)]
    ipaddr: String,
    /// The port of the bootstrap node; with `bootstrap -c`, the port to listen on
    #[arg(short, long, default_value_t = DEFAULT_PORT)]
    port: u16,
    /// The port to listen on [default: the value of -p for bootstrap, otherwise any free port]
    #[arg(short, long, value_name = "PORT")]
    override_port: Option<u16>,
    /// The address to listen on. A host name other than localhost means all interfaces
    /// [default: loopback for `bootstrap` with -c or with an -i on loopback; otherwise all IPv4 addresses, and also
    /// IPv6 if the bootstrap node uses it]
    #[arg(long, value_name = "ADDRESS", value_parser = listen_ip)]
    listen: Option<IpAddr>,
}

/// Rejects `HOST:PORT`, because the port has its own flag.
fn parse_host(text: &str) -> Result<String, String> {
    // The last group of an IPv6 address is not a port.
    let is_ipv6 = !text.starts_with('[') && text.matches(':').count() > 1;
    match text.parse::<Host>() {
        Ok(Host { name, port }) if !is_ipv6 => {
            Err(format!("the port has its own flag; next: use `-i {name} -p {port}`"))
        }
        _ => Ok(text.to_string()),
    }
}

/// The supported value types, named as in Python.
#[derive(Clone, Copy, ValueEnum)]
pub enum Type {
    Str,
    Bytes,
    Int,
    Float,
    Bool,
}

impl Type {
    fn read(self, text: &str) -> anyhow::Result<Value> {
        let invalid = |what: &str| format!("the value must be {what}, got `{text}`");
        Ok(match self {
            Type::Str => Value::from(text),
            Type::Bytes => {
                Value::Bytes(bytes(text).with_context(|| {
                    invalid("plain text or a Python bytes literal, such as b'one\\x00two'")
                })?)
            }
            Type::Int => {
                let range = i128::from(i64::MIN)..=i128::from(u64::MAX);
                match text.parse::<i128>() {
                    Ok(number) if range.contains(&number) => Value::Int(number),
                    _ => bail!(invalid("an integer from -2^63 to 2^64 - 1")),
                }
            }
            Type::Float => {
                Value::Float(text.parse::<f64>().with_context(|| invalid("a number such as 2.5"))?.to_bits())
            }
            Type::Bool => match text.to_ascii_lowercase().as_str() {
                "true" => Value::Bool(true),
                "false" => Value::Bool(false),
                _ => bail!(invalid("true or false")),
            },
        })
    }
}

/// Parses a Python bytes literal such as `b'\x00'`, which is the format that `get` prints. Any other text is
/// taken as its UTF-8 bytes. Returns `None` for an invalid escape sequence.
fn bytes(text: &str) -> Option<Vec<u8>> {
    let Some(inner) = strip_bytes_quotes(text) else { return Some(text.as_bytes().to_vec()) };
    let mut bytes = Vec::new();
    let mut rest = inner.bytes();
    while let Some(byte) = rest.next() {
        if byte == b'\\' {
            bytes.push(read_escape(&mut rest)?);
        } else {
            bytes.push(byte);
        }
    }
    Some(bytes)
}

/// Returns the text between the quotes of `b'…'` or `b"…"`, or `None` if `text` has neither form.
fn strip_bytes_quotes(text: &str) -> Option<&str> {
    if let Some(rest) = text.strip_prefix("b'") {
        return rest.strip_suffix('\'');
    }
    text.strip_circumfix("b\"", '"')
}

/// Decodes the escape sequence that follows a backslash. Returns `None` if it is invalid.
fn read_escape(rest: &mut impl Iterator<Item = u8>) -> Option<u8> {
    match rest.next()? {
        b'n' => Some(b'\n'),
        b'r' => Some(b'\r'),
        b't' => Some(b'\t'),
        b'x' => {
            let digits = [rest.next()?, rest.next()?];
            u8::from_str_radix(std::str::from_utf8(&digits).ok()?, 16).ok()
        }
        escaped @ (b'\\' | b'\'' | b'"') => Some(escaped),
        _ => None,
    }
}

/// How long to wait for the bootstrap node. This allows for about three attempts.
const JOIN_TIMEOUT: Duration = Duration::from_secs(8);

impl NetworkArgs {
    /// Resolves the address of the bootstrap node.
    async fn seed(&self) -> anyhow::Result<SocketAddr> {
        let invalid = || format!("cannot resolve the host {} given with -i", self.ipaddr);
        let found = tokio::net::lookup_host((self.ipaddr.as_str(), self.port)).await.with_context(invalid)?;
        // Prefer IPv4, on which the Python package listens by default.
        let addresses: Vec<SocketAddr> = found.collect();
        let ipv4 = addresses.iter().find(|address| address.is_ipv4());
        ipv4.or(addresses.first()).copied().with_context(invalid)
    }

    /// Describes the wait for the bootstrap node.
    fn awaited_seed(&self) -> String {
        format!(
            "the network of {}:{} (-i and -p); its first node is `kademlia bootstrap -c`{}",
            self.ipaddr,
            self.port,
            remote_advice(&self.ipaddr, "--listen")
        )
    }

    /// Says how to start a bootstrap node that `-i` and `-p` would reach.
    fn start_advice(&self) -> String {
        let listen = if is_local(&self.ipaddr) { "" } else { " --listen 0.0.0.0" };
        let other_causes = remote_advice(&self.ipaddr, "--listen");
        format!("start a node with kademlia bootstrap -c -p {}{listen}{other_causes}", self.port)
    }

    /// Chooses a local address from which `seed` is reachable. An IPv6 socket can also reach IPv4 nodes.
    fn listen(&self, port: u16, seed: Option<SocketAddr>) -> SocketAddr {
        let all = match seed {
            Some(seed) if seed.is_ipv6() => Ipv6Addr::UNSPECIFIED.into(),
            _ => Ipv4Addr::UNSPECIFIED.into(),
        };
        SocketAddr::new(self.listen.unwrap_or(all), port)
    }

    /// Chooses the address of a node that serves requests. It is on loopback, unless a flag names another machine.
    fn listen_as_server(&self, port: u16, seed: Option<SocketAddr>) -> SocketAddr {
        let is_remote = seed.is_some() && !is_local(&self.ipaddr);
        if is_remote || self.listen.is_some() {
            return self.listen(port, seed);
        }
        match seed {
            Some(SocketAddr::V6(_)) => (Ipv6Addr::LOCALHOST, port).into(),
            _ => (Ipv4Addr::LOCALHOST, port).into(),
        }
    }

    /// Returns the address from which this machine reaches the bootstrap node, as the host part of an endpoint.
    async fn own_host(&self) -> anyhow::Result<String> {
        let seed = self.seed().await?;
        if is_local(&self.ipaddr) {
            return Ok(Ipv4Addr::LOCALHOST.to_string());
        }
        if seed.ip().is_loopback() {
            // This is the machine's own name, which other machines resolve to an address that they can reach.
            return Ok(self.ipaddr.clone());
        }

        // Connecting a UDP socket sends nothing, but makes the operating system choose a source address.
        let socket = UdpSocket::bind(self.listen(0, Some(seed))).await?;
        socket.connect(seed).await.with_context(|| format!("cannot find a route to {seed}"))?;
        Ok(match socket.local_addr()?.ip().to_canonical() {
            IpAddr::V4(ip) => ip.to_string(),
            IpAddr::V6(ip) => format!("[{ip}]"),
        })
    }

    /// Starts a node in client mode. If the bootstrap node does not respond, prints an error and returns
    /// `None`.
    async fn join(&self) -> anyhow::Result<Option<Dht>> {
        let seed = self.seed().await?;
        let listen = self.listen(self.override_port.unwrap_or(0), Some(seed));
        let mut plan = Dht::listening(listen).joining([seed]).as_client();
        plan.debug = self.debug;
        let mut dht = Dht::start(plan).await?;
        match waiting::explain(self.awaited_seed(), dht.joined(JOIN_TIMEOUT)).await {
            Ok(_) => Ok(Some(dht)),
            Err(error) => {
                print_error(format_args!(
                    "{error} at {}:{}; next: {}",
                    self.ipaddr,
                    self.port,
                    self.start_advice()
                ));
                dht.stop().await?;
                Ok(None)
            }
        }
    }
}

/// Runs a subcommand, and returns its exit status.
pub fn execute(command: Command) -> anyhow::Result<ExitCode> {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    let status = runtime.block_on(run(command));
    runtime.shutdown_background();
    status
}

async fn run(command: Command) -> anyhow::Result<ExitCode> {
    match command {
        Command::Bootstrap { create, data, trace, network_args } => {
            bootstrap(create, data, trace, &network_args).await
        }
        Command::Set { key, value, r#type, network_args } => {
            let value = r#type.read(&value)?;
            run_set(&key, value, &network_args).await
        }
        Command::Get { key, network_args } => run_get(&key, &network_args).await,
        Command::Publish { topic, name, address, subscribers, samples, frequency, network_args } => {
            let Some(mut dht) = network_args.join().await? else { return Ok(ExitCode::from(UNDECIDED)) };
            let address = match address {
                Some(address) => address,
                None => network_args.own_host().await?,
            };
            let endpoint = Endpoint { address, port: 0 };
            let every = Duration::from_secs(1) / frequency;
            let publisher = Publisher { name, endpoint, topic, subscribers, samples, every };
            run_publisher(publisher, &mut dht).await?;
            dht.stop().await?;
            print_line(format_args!("published {} of {topic}", plural(samples, "sample")))?;
            Ok(ExitCode::SUCCESS)
        }
        Command::Subscribe { topics, timeout, network_args } => {
            run_subscribe(&topics, timeout, &network_args).await
        }
        Command::Crawl { network_args } => run_crawl(&network_args).await,
    }
}

/// Turns a lookup that no node has answered into an empty result, for which the commands have their own exit status.
fn or_empty<T: Default>(result: anyhow::Result<T>) -> anyhow::Result<T> {
    match result {
        Err(error) if error.is::<std::io::Error>() => Ok(T::default()),
        result => result,
    }
}

/// Stores `value` under `key`, and prints the number of copies.
async fn run_set(key: &str, value: Value, network_args: &NetworkArgs) -> anyhow::Result<ExitCode> {
    let Some(mut dht) = network_args.join().await? else { return Ok(ExitCode::from(UNDECIDED)) };
    let copies = or_empty(dht.put(Id::of(key), value).await)?;
    dht.stop().await?;

    if copies == 0 {
        print_error(format_args!(
            "no node stored {key}: the closest nodes are unreachable or full ({MOST} values each); next: try again later"
        ));
        return Ok(ExitCode::from(UNDECIDED));
    }
    print_line(format_args!("{key} is stored by {}", plural(copies, "node")))?;
    Ok(ExitCode::SUCCESS)
}

/// Looks up `key`, and prints its value or `None`.
async fn run_get(key: &str, network_args: &NetworkArgs) -> anyhow::Result<ExitCode> {
    let Some(mut dht) = network_args.join().await? else { return Ok(ExitCode::from(UNDECIDED)) };
    let start = tokio::time::Instant::now();
    let (value, steps) = or_empty(dht.get(Id::of(key)).await)?;
    let elapsed_us = start.elapsed().as_micros();
    dht.stop().await?;

    if network_args.debug && !steps.is_empty() {
        let failed = steps.iter().filter(|step| step.failed).count();
        let millis = format!("{}.{:03}", elapsed_us / 1000, elapsed_us % 1000);
        warn(format_args!("lookup: {} requests, {failed} failed, {millis} ms", steps.len()));
    }

    if value.is_none() && steps.iter().all(|step| step.failed) {
        print_error(format_args!(
            "no node answered the lookup of {key}, so it is unknown whether it has a value; next: try again later"
        ));
        return Ok(ExitCode::from(UNDECIDED));
    }
    match value {
        Some(value) => print_line(&value)?,
        None => print_line("None")?,
    }
    Ok(ExitCode::SUCCESS)
}

/// Publishes and prints the samples, once the subscribers have connected.
async fn run_publisher(publisher: Publisher, dht: &mut Dht) -> anyhow::Result<()> {
    let subscribers = plural(publisher.subscribers, "subscriber");
    let wait = format!(
        "{subscribers}; next: start `kademlia subscribe {}`, or pass -s 0. If one is running, check that it can \
         reach {} (-a), which NAT or a firewall may prevent",
        publisher.topic, publisher.endpoint.address
    );
    let has_begun = Cell::new(false);
    let publish = publisher.run(dht, |output| {
        has_begun.set(true);
        print_sample(output);
    });
    waiting::explain_unless(&has_begun, wait, publish).await
}

/// Prints the samples of `topics` until their publishers have finished.
async fn run_subscribe(
    topics: &[Topic],
    timeout: Duration,
    network_args: &NetworkArgs,
) -> anyhow::Result<ExitCode> {
    let Some(mut dht) = network_args.join().await? else { return Ok(ExitCode::from(UNDECIDED)) };
    let counts = tokio::select! {
        counts = discovery::subscribe(&mut dht, topics, timeout, print_sample) => counts,
        () = waiting::stdout_closed() => return dht.stop().await.map(|()| ExitCode::SUCCESS),
    };
    dht.stop().await?;

    match counts {
        Ok((received, missed)) => {
            print_line(format_args!("{} received, {missed} missed", plural(received, "sample")))?;
            Ok(if missed == 0 { ExitCode::SUCCESS } else { ExitCode::from(UNDECIDED) })
        }
        Err(error) => {
            print_error(format_args!("{error:#}"));
            Ok(ExitCode::from(UNDECIDED))
        }
    }
}

/// Lists the nodes of the network.
async fn run_crawl(network_args: &NetworkArgs) -> anyhow::Result<ExitCode> {
    if network_args.debug {
        warn("warning: ignoring --debug, because the crawler does not print its messages");
    }
    let seed = network_args.seed().await?;
    let listen = network_args.listen(network_args.override_port.unwrap_or(0), Some(seed));
    let network = crawl::crawl(listen, seed).await?;
    print_line(&network)?;
    if network.0.is_empty() {
        print_error(format_args!("no node responded at {seed}; next: {}", network_args.start_advice()));
    }
    if network.is_truncated() {
        print_error(format_args!(
            "the crawler stopped at its limit of {} nodes, so the list is incomplete",
            network.0.len()
        ));
    }
    let is_complete = !network.0.is_empty() && !network.is_truncated();
    Ok(if is_complete { ExitCode::SUCCESS } else { ExitCode::from(UNDECIDED) })
}

/// Prints a published or received sample. Write errors are ignored, so that a publisher keeps serving its
/// subscribers after stdout has been closed.
fn print_sample(output: &Output) {
    let _ = match output {
        Output::Published { topic, number, value } => print_line(format_args!("{topic} {number}: {value}")),
        Output::Received { topic, publisher, number, value, .. } => {
            print_line(format_args!("{topic} {number} of {publisher}: {value}"))
        }
        _ => Ok(()),
    };
}

/// Prints each node that joins. It runs on its own thread, so that a stopped terminal does not block the node.
fn show_joins(mut joins: broadcast::Receiver<Contact>) {
    loop {
        match joins.blocking_recv() {
            Ok(contact) => warn(format_args!("node {:.8} joins from {}", contact.id, contact.address)),
            Err(RecvError::Lagged(count)) => warn(format_args!("… {} not shown", plural(count, "join"))),
            Err(RecvError::Closed) => return,
        }
    }
}

/// Runs a node until the process receives a termination signal.
async fn bootstrap(
    create: bool,
    data: Option<PathBuf>,
    traces: Option<PathBuf>,
    network_args: &NetworkArgs,
) -> anyhow::Result<ExitCode> {
    let mut signals = Signals::listen()?;
    let port = network_args.override_port.unwrap_or(network_args.port);
    if create && network_args.ipaddr != DEFAULT_HOST {
        warn("warning: ignoring -i, because -c creates a network instead of joining one");
    }
    if create && ![port, DEFAULT_PORT].contains(&network_args.port) {
        warn("warning: ignoring -p, because -o sets the port of the new network");
    }
    let seed = if create { None } else { Some(network_args.seed().await?) };
    let mut plan = Dht::listening(network_args.listen_as_server(port, seed)).joining(seed);
    plan.debug = network_args.debug;
    plan.data = data.clone();
    plan.traces = traces;
    let mut dht = Dht::start(plan).await?;
    let joins = dht.joins();
    print_line(format_args!("listening on port {}", dht.address().port()))?;
    report_bound(dht.address());
    if dht.address().ip().is_loopback() {
        warn_if_unreachable(dht.address(), seed, "--listen");
    }
    if data.is_none() {
        warn_of_volatile_state("this node");
    }
    std::thread::Builder::new().name("joins".to_string()).spawn(move || show_joins(joins))?;

    if !create {
        tokio::select! {
            () = signals.arrive() => return dht.stop().await.map(|()| ExitCode::SUCCESS),
            joined = waiting::explain(network_args.awaited_seed(), dht.joined(JOIN_TIMEOUT)) => match joined {
                Ok(contacts) => print_line(format_args!("joined the network; contacts: {contacts}"))?,
                Err(error) => print_error(format_args!("{error} at {}:{}; still retrying; the first node of a network needs -c", network_args.ipaddr, network_args.port)),
            }
        }
    }
    tokio::select! {
        () = signals.arrive() => {}
        ended = dht.ended() => return ended.map(|()| ExitCode::SUCCESS),
    }

    let understood = dht.traffic().understood.load(Ordering::Relaxed);
    let malformed = dht.traffic().malformed.load(Ordering::Relaxed);
    print_line(format_args!("node stopped; valid datagrams: {understood}, malformed: {malformed}"))?;
    dht.stop().await?;
    Ok(ExitCode::SUCCESS)
}

#[cfg(test)]
mod tests {
    use super::NetworkArgs;

    #[test]
    fn advised_bootstrap_node_is_reachable_from_the_client() {
        let advice = |host: &str| {
            let ipaddr = host.to_string();
            NetworkArgs { debug: false, ipaddr, port: 9000, override_port: None, listen: None }.start_advice()
        };

        assert!(advice("127.0.0.1").ends_with("bootstrap -c -p 9000"));
        assert!(advice("h3").contains("bootstrap -c -p 9000 --listen 0.0.0.0"));
    }
}
