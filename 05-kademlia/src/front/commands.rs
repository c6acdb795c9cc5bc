//! The commands that only this lab has.

use anyhow::{Context, bail};
use clap::{Args, Subcommand, ValueEnum};
use kademlia::front::dht::Dht;
use kademlia::front::discovery::Publisher;
use kademlia::front::{crawl, discovery};
use kademlia::values::MOST;
use kademlia::{Id, Value};
use simnet::local::child::Signals;
use simnet::report::{UNDECIDED, complain, say};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::atomic::Ordering;
use std::time::Duration;
use zmq::middleware::message::Endpoint;
use zmq::middleware::topic::Topic;
use zmq::middleware::turn::Output;

/// The commands that only this lab has. They speak with the nodes of the Python package `kademlia`.
#[derive(Subcommand)]
pub enum Own {
    /// Run a node: the first of a network with -c, or one that joins the network at -i and -p
    Bootstrap {
        /// Create a network instead of joining one
        #[arg(short, long)]
        create: bool,
        /// The folder for what the node keeps over a restart
        #[arg(long, value_name = "FOLDER")]
        data: Option<PathBuf>,
        /// The folder for a trace of all that happens
        #[arg(long, value_name = "FOLDER")]
        trace: Option<PathBuf>,
        #[command(flatten)]
        place: Place,
    },
    /// Publish a value: it lives for a day
    Set {
        /// The key
        key: String,
        /// The value
        #[arg(allow_hyphen_values = true)]
        value: String,
        /// The value's type: 2, 2.0 and "2" are three values
        #[arg(short, long, value_enum, default_value_t = Type::Str)]
        r#type: Type,
        #[command(flatten)]
        place: Place,
    },
    /// Find a value; prints None when there is none
    Get {
        /// The key
        key: String,
        #[command(flatten)]
        place: Place,
    },
    /// Measure something of lab 01, and publish it to subscribers who find this publisher by its topic
    Publish {
        /// The topic, such as weather
        topic: Topic,
        /// The publisher's name
        #[arg(short, long, default_value = "pub")]
        name: String,
        /// The address at which subscribers reach this publisher
        #[arg(short, long, default_value = "127.0.0.1")]
        address: String,
        /// Begin when so many have subscribed
        #[arg(short, long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(..=1000))]
        subscribers: u32,
        /// How many samples
        #[arg(long, default_value_t = 10)]
        samples: u64,
        /// How many samples a second
        #[arg(short, long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=1000))]
        frequency: u32,
        #[command(flatten)]
        place: Place,
    },
    /// Find the publisher of each of these topics, and print what it measures
    Subscribe {
        /// The topics, such as weather
        #[arg(required = true)]
        topics: Vec<Topic>,
        /// How many seconds a publisher may be absent or silent
        #[arg(long, default_value_t = 60, value_name = "SECONDS")]
        within: u64,
        #[command(flatten)]
        place: Place,
    },
    /// Find all nodes of the network, and print them as a table and a picture
    Crawl {
        #[command(flatten)]
        place: Place,
    },
}

/// Where the network is, and where the node of this command.
#[derive(Args)]
pub struct Place {
    /// Show each message
    #[arg(short, long)]
    debug: bool,
    /// The host of a node of the network
    #[arg(short, long, value_name = "HOST", default_value = "127.0.0.1")]
    ipaddr: String,
    /// The port of that node; a node that is the first listens on it
    #[arg(short, long, default_value_t = 8468)]
    port: u16,
    /// The port on which this node listens [default: bootstrap takes the port of -p, the other commands any that is free]
    #[arg(short, long, value_name = "PORT")]
    override_port: Option<u16>,
    /// The address on which this node listens [default: all of this machine's, of IPv6 too when the node at -i has such an address]
    #[arg(long, value_name = "ADDRESS")]
    listen: Option<IpAddr>,
}

/// The types of values, by their names in Python.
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
        let wrong = |what: &str| format!("the value must be {what}, got `{text}`");
        Ok(match self {
            Type::Str => Value::from(text),
            Type::Bytes => Value::Bytes(bytes(text).with_context(|| {
                wrong("bytes as they are, or as Python writes them, such as b'one\\x00two'")
            })?),
            Type::Int => {
                let range = i128::from(i64::MIN)..=i128::from(u64::MAX);
                let number: Option<i128> = text.parse().ok().filter(|number| range.contains(number));
                Value::Int(number.with_context(|| wrong("a whole number from -2^63 to 2^64 - 1"))?)
            }
            Type::Float => {
                Value::Float(text.parse::<f64>().with_context(|| wrong("a number such as 2.5"))?.to_bits())
            }
            Type::Bool => match text.to_ascii_lowercase().as_str() {
                "true" => Value::Bool(true),
                "false" => Value::Bool(false),
                _ => bail!(wrong("true or false")),
            },
        })
    }
}

/// Bytes as Python writes them, and as `get` prints them: `b'\x00'`. Other text stands for its own bytes.
fn bytes(text: &str) -> Option<Vec<u8>> {
    let quoted = |quote| text.strip_prefix('b')?.strip_prefix(quote)?.strip_suffix(quote);
    let Some(inner) = quoted('\'').or_else(|| quoted('"')) else { return Some(text.as_bytes().to_vec()) };
    let (mut bytes, mut rest) = (Vec::new(), inner.bytes());
    while let Some(byte) = rest.next() {
        bytes.push(match byte {
            b'\\' => match rest.next()? {
                b'n' => b'\n',
                b'r' => b'\r',
                b't' => b'\t',
                b'x' => {
                    let digits = [rest.next()?, rest.next()?];
                    u8::from_str_radix(std::str::from_utf8(&digits).ok()?, 16).ok()?
                }
                escaped @ (b'\\' | b'\'' | b'"') => escaped,
                _ => return None,
            },
            byte => byte,
        });
    }
    Some(bytes)
}

/// How long a node of the network may take to answer: three requests.
const PATIENCE: Duration = Duration::from_secs(8);

impl Place {
    /// The node of the network: a host name is looked up.
    async fn seed(&self) -> anyhow::Result<SocketAddr> {
        let wrong = || format!("the host {} of -i is not known", self.ipaddr);
        let found = tokio::net::lookup_host((self.ipaddr.as_str(), self.port)).await.with_context(wrong)?;
        // The Python package listens on IPv4, unless it is told otherwise.
        found.min_by_key(SocketAddr::is_ipv6).with_context(wrong)
    }

    /// Where this node listens, to reach this one. A socket of IPv6 reaches IPv4, too.
    fn listen(&self, port: u16, seed: Option<SocketAddr>) -> SocketAddr {
        let all = match seed {
            Some(seed) if seed.is_ipv6() => Ipv6Addr::UNSPECIFIED.into(),
            _ => Ipv4Addr::UNSPECIFIED.into(),
        };
        SocketAddr::new(self.listen.unwrap_or(all), port)
    }

    /// A client of the network, for one request; `None` when no node answers.
    async fn join(&self) -> anyhow::Result<Option<Dht>> {
        let seed = self.seed().await?;
        let listen = self.listen(self.override_port.unwrap_or(0), Some(seed));
        let mut plan = Dht::listening(listen).joining([seed]).as_client();
        plan.debug = self.debug;
        let mut dht = Dht::start(plan).await?;
        match dht.joined(PATIENCE).await {
            Ok(_) => Ok(Some(dht)),
            Err(error) => {
                complain(format_args!(
                    "{error} at {}:{}; start one with: kademlia bootstrap -c -p {}",
                    self.ipaddr, self.port, self.port
                ));
                dht.stop().await?;
                Ok(None)
            }
        }
    }
}

/// Carries out a command.
pub fn carry_out(own: Own) -> anyhow::Result<ExitCode> {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    let status = runtime.block_on(run(own));
    runtime.shutdown_background();
    status
}

async fn run(own: Own) -> anyhow::Result<ExitCode> {
    match own {
        Own::Bootstrap { create, data, trace, place } => bootstrap(create, data, trace, &place).await,
        Own::Set { key, value, r#type, place } => {
            let value = r#type.read(&value)?;
            let Some(mut dht) = place.join().await? else { return Ok(ExitCode::from(UNDECIDED)) };
            let copies = dht.put(Id::of(&key), value).await?;
            dht.stop().await?;
            if copies == 0 {
                complain(format_args!(
                    "no node has stored {key}: each keeps {MOST} values at most, and all that were asked are full or gone; try again later"
                ));
                return Ok(ExitCode::from(UNDECIDED));
            }
            say(format_args!("{key} is stored by {copies} nodes"))?;
            Ok(ExitCode::SUCCESS)
        }
        Own::Get { key, place } => {
            let Some(mut dht) = place.join().await? else { return Ok(ExitCode::from(UNDECIDED)) };
            let (value, _) = dht.get(Id::of(&key)).await?;
            dht.stop().await?;
            say(value.map_or_else(|| "None".to_string(), |value| value.to_string()))?;
            Ok(ExitCode::SUCCESS)
        }
        Own::Publish { topic, name, address, subscribers, samples, frequency, place } => {
            let Some(mut dht) = place.join().await? else { return Ok(ExitCode::from(UNDECIDED)) };
            let endpoint = Endpoint { address, port: 0 };
            let every = Duration::from_secs(1) / frequency;
            let publisher = Publisher { name, endpoint, topic, subscribers, samples, every };
            publisher.run(&mut dht, tell).await?;
            dht.stop().await?;
            say(format_args!("{samples} samples of {topic} are published"))?;
            Ok(ExitCode::SUCCESS)
        }
        Own::Subscribe { topics, within, place } => {
            let Some(mut dht) = place.join().await? else { return Ok(ExitCode::from(UNDECIDED)) };
            let heard = discovery::subscribe(&mut dht, &topics, Duration::from_secs(within), tell).await;
            dht.stop().await?;
            match heard {
                Ok((received, missed)) => {
                    say(format_args!("{received} samples heard, {missed} missed"))?;
                    Ok(ExitCode::SUCCESS)
                }
                Err(error) => {
                    complain(format_args!("{error:#}"));
                    Ok(ExitCode::from(UNDECIDED))
                }
            }
        }
        Own::Crawl { place } => {
            let seed = place.seed().await?;
            let listen = place.listen(place.override_port.unwrap_or(0), Some(seed));
            let network = crawl::crawl(listen, seed).await?;
            say(&network)?;
            Ok(if network.0.is_empty() { ExitCode::from(UNDECIDED) } else { ExitCode::SUCCESS })
        }
    }
}

/// Prints a sample that was published or heard. When the reader of the output has gone, the subscribers are still served.
fn tell(output: &Output) {
    let _ = match output {
        Output::Published { topic, number, value } => say(format_args!("{topic} {number}: {value}")),
        Output::Received { topic, publisher, number, value, .. } => {
            say(format_args!("{topic} {number} of {publisher}: {value}"))
        }
        _ => Ok(()),
    };
}

/// Runs a node until a signal comes.
async fn bootstrap(
    create: bool,
    data: Option<PathBuf>,
    traces: Option<PathBuf>,
    place: &Place,
) -> anyhow::Result<ExitCode> {
    let mut signals = Signals::listen()?;
    let port = place.override_port.unwrap_or(place.port);
    let seed = if create { None } else { Some(place.seed().await?) };
    let mut plan = Dht::listening(place.listen(port, seed)).joining(seed);
    (plan.debug, plan.data, plan.traces) = (place.debug, data, traces);
    let mut dht = Dht::start(plan).await?;
    say(format_args!("a node listens on port {}", dht.address().port()))?;
    if !create {
        tokio::select! {
            () = signals.arrive() => return dht.stop().await.map(|()| ExitCode::SUCCESS),
            joined = dht.joined(PATIENCE) => match joined {
                Ok(contacts) => say(format_args!("it has joined, and knows {contacts} others"))?,
                Err(error) => complain(format_args!("{error} at {}:{}; it goes on asking", place.ipaddr, place.port)),
            }
        }
    }
    tokio::select! {
        () = signals.arrive() => {}
        ended = dht.ended() => return ended.map(|()| ExitCode::SUCCESS),
    }
    let count = |counter: &std::sync::atomic::AtomicU64| counter.load(Ordering::Relaxed);
    let (understood, malformed) = (count(&dht.traffic().understood), count(&dht.traffic().malformed));
    say(format_args!("the node has ended: {understood} datagrams understood, {malformed} ignored"))?;
    dht.stop().await?;
    Ok(ExitCode::SUCCESS)
}
