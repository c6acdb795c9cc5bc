//! `zmq middleware`: discovery, publisher, subscriber and broker, a program each.

use super::options::LogLevel;
use super::terminal::say;
use anyhow::Result;
use clap::{Args, Subcommand};
use hdrhistogram::Histogram;
use simnet::Random;
use simnet::campaign::parse_seed;
use simnet::random::Purpose;
use simnet::report::UNDECIDED;
use simnet::text::{self, warn};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;
use zmq::middleware::application::{Publisher, Subscriber};
use zmq::middleware::config::{Config, Dissemination};
use zmq::middleware::discovery::Expected;
use zmq::middleware::frequency::Frequency;
use zmq::middleware::message::{Endpoint, Role};
use zmq::middleware::participant::{AnyApplication, Identity, Participant};
use zmq::middleware::setup::{in_words, latency_histogram};
use zmq::middleware::shell::{Desk, ShellError, Sockets, take_part};
use zmq::middleware::topic::Topic;
use zmq::middleware::turn::Output;

/// The programs of `zmq middleware`.
#[derive(Subcommand)]
pub enum Program {
    /// Registers the participants, and lets all begin and end together
    Discovery {
        /// The number of publishers to wait for
        #[arg(short = 'P', long = "publishers", value_name = "numPubs", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=1000))]
        publishers: u32,
        /// The number of subscribers to wait for
        #[arg(short = 'S', long = "subscribers", value_name = "numSubs", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=1000))]
        subscribers: u32,
        /// The address to listen at
        #[arg(short, long, default_value = "127.0.0.1")]
        address: String,
        /// The port; 0 for any that is free
        #[arg(short, long, default_value_t = 5555)]
        port: u16,
        #[command(flatten)]
        common: Common,
    },
    /// Measures its topics, and publishes the samples
    Publisher {
        /// Its name
        #[arg(short, long, default_value = "pub")]
        name: String,
        /// The address that it listens at, and that the other programs use
        #[arg(short, long, default_value = "127.0.0.1")]
        address: String,
        /// The port; 0 for any that is free
        #[arg(short, long, default_value_t = 5577)]
        port: u16,
        /// How many topics it publishes, drawn from nine
        #[arg(short = 'T', long = "num_topics", default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..=9))]
        num_topics: u8,
        /// How many times a second it measures each of them; less than once is possible, such as 0.25
        #[arg(short, long, default_value = "1", allow_hyphen_values = true)]
        frequency: Frequency,
        /// How many times it measures
        #[arg(short, long, default_value_t = 1000)]
        iters: u64,
        #[command(flatten)]
        membership: Membership,
    },
    /// Receives all samples of its topics
    Subscriber {
        /// Its name
        #[arg(short, long, default_value = "sub")]
        name: String,
        /// How many topics it subscribes to, drawn from nine
        #[arg(short = 'T', long = "num_topics", default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..=9))]
        num_topics: u8,
        #[command(flatten)]
        membership: Membership,
    },
    /// Passes all samples on, with `Strategy=Broker`
    Broker {
        /// Its name
        #[arg(short, long, default_value = "broker")]
        name: String,
        /// The address that it listens at, and that the other programs use
        #[arg(short, long, default_value = "127.0.0.1")]
        address: String,
        /// The port; 0 for any that is free
        #[arg(short, long, default_value_t = 5578)]
        port: u16,
        #[command(flatten)]
        membership: Membership,
    },
}

/// The flags of all programs.
#[derive(Args)]
pub struct Common {
    /// The configuration; all programs must be given the same
    #[arg(short, long, default_value = "config.ini")]
    config: PathBuf,
    /// 10 or debug: each sample; 20 or info: each state; 30 or warning, 40 or error, 50 or critical: errors only
    #[arg(short, long, value_enum, ignore_case = true, hide_possible_values = true, default_value = "info")]
    loglevel: LogLevel,
    /// End with status 3 when not all is done after so many seconds
    #[arg(long, value_name = "SECONDS")]
    within: Option<u64>,
}

/// The flags of all participants.
#[derive(Args)]
pub struct Membership {
    /// The address of the discovery
    #[arg(short, long, default_value = "localhost:5555", value_name = "HOST:PORT", value_parser = parse_endpoint)]
    discovery: Endpoint,
    /// The seed of the topics and measurements. Each name gives other ones
    #[arg(long, value_parser = parse_seed, default_value = "7")]
    seed: u64,
    /// How many seconds to wait for a program that is not there yet
    #[arg(long, default_value_t = 5, value_name = "SECONDS")]
    patience: u64,
    #[command(flatten)]
    common: Common,
}

/// `HOST:PORT`.
fn parse_endpoint(text: &str) -> Result<Endpoint, String> {
    let wrong = || format!("read `{text}`, expected HOST:PORT, such as localhost:5555");
    let (address, port) = text.rsplit_once(':').ok_or_else(wrong)?;
    let port = port.parse().map_err(|_| wrong())?;
    if address.is_empty() { Err(wrong()) } else { Ok(Endpoint { address: address.to_string(), port }) }
}

/// Runs one of the programs.
pub async fn middleware(program: Program) -> Result<ExitCode> {
    let done = match program {
        Program::Discovery { publishers, subscribers, address, port, common } => {
            let expected = Expected { publishers, subscribers, dissemination: dissemination(&common)? };
            discovery(&Endpoint { address, port }, expected, &common).await
        }
        Program::Publisher { name, address, port, num_topics, frequency, iters, membership } => {
            let application = AnyApplication::Publisher(Publisher::new(num_topics.into(), frequency, iters));
            participant(&name, application, Some(Endpoint { address, port }), &membership).await
        }
        Program::Subscriber { name, num_topics, membership } => {
            let application = AnyApplication::Subscriber(Subscriber::new(num_topics.into()));
            participant(&name, application, None, &membership).await
        }
        Program::Broker { name, address, port, membership } => {
            let application = AnyApplication::Subscriber(Subscriber::broker());
            participant(&name, application, Some(Endpoint { address, port }), &membership).await
        }
    };
    match done {
        Ok(()) => Ok(ExitCode::SUCCESS),
        Err(error) if matches!(error.downcast_ref(), Some(ShellError::TimedOut { .. })) => {
            warn(format_args!("error: {error}"));
            Ok(ExitCode::from(UNDECIDED))
        }
        Err(error) => Err(error),
    }
}

/// How samples travel, by the configuration.
fn dissemination(common: &Common) -> Result<Dissemination> {
    let path = common.config.display();
    let text = text::read(&common.config)
        .map_err(|why| anyhow::anyhow!("{why}; say where the configuration is with -c"))?;
    Config::read(&text).map(|config| config.dissemination).map_err(|why| anyhow::anyhow!("{path}, {why}"))
}

async fn discovery(endpoint: &Endpoint, expected: Expected, common: &Common) -> Result<()> {
    let (desk, port) = Desk::open(endpoint, expected).await?;
    say(&format!(
        "discovery listens on {}:{port}, dissemination {}",
        endpoint.address, expected.dissemination
    ));
    Ok(desk.serve(common.within.map(Duration::from_secs), |line| common.loglevel.info(&line)).await?)
}

async fn participant(
    name: &str,
    application: AnyApplication,
    mut endpoint: Option<Endpoint>,
    Membership { discovery, seed, patience, common }: &Membership,
) -> Result<()> {
    let dissemination = dissemination(common)?;
    let (sockets, port) = Sockets::open(discovery, endpoint.as_ref(), Duration::from_secs(*patience)).await?;
    if let Some(endpoint) = &mut endpoint {
        endpoint.port = port;
        say(&format!("{name} can be heard at {endpoint}"));
    }
    let session = u64::from(std::process::id()) << 32 | u64::from(port);
    let identity = Identity { name: name.to_string(), endpoint, dissemination, session };
    // TCP loses nothing while the connection lasts, so nothing is sent twice.
    let participant = Participant::new(identity, application, None);
    let (role, level) = (participant.role(), common.loglevel);
    let mut voice = Voice { name, role, level, published: 0, latencies: BTreeMap::new() };
    let random = Random::new(*seed, Purpose::Node(stream_of(name)));
    let odd = |line: String| {
        if level >= LogLevel::Debug {
            warn(format_args!("{name}: {line}"));
        }
    };
    let within = common.within.map(Duration::from_secs);
    Ok(take_part(participant, sockets, random, within, |output| voice.say(output), odd).await?)
}

/// The stream of random numbers of a name (FNV-1a): other names draw other topics under the same seed.
fn stream_of(name: &str) -> u32 {
    name.bytes().fold(0x811c_9dc5, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193))
}

/// The terminal output of a participant.
struct Voice<'a> {
    name: &'a str,
    role: Role,
    level: LogLevel,
    published: u64,
    latencies: BTreeMap<Topic, Histogram<u64>>,
}

impl Voice<'_> {
    fn say(&mut self, output: &Output) {
        let (name, debug, info) = (self.name, self.level >= LogLevel::Debug, self.level >= LogLevel::Info);
        match output {
            Output::Topics(topics) if info && self.role != Role::Broker => {
                let topics: Vec<&str> = topics.iter().map(|topic| topic.name()).collect();
                let does = if self.role == Role::Publisher { "publishes" } else { "wants" };
                say(&format!("{name} {does} {}", topics.join(", ")));
            }
            Output::Entered(state) if info => say(&format!("{name} {state}")),
            Output::Published { topic, number, value } => {
                self.published += 1;
                if debug {
                    say(&format!("{name} publishes {topic} {number}: {value}"));
                }
            }
            Output::Received { topic, publisher, number, value, latency_us } => {
                self.latencies.entry(*topic).or_insert_with(latency_histogram).saturating_record(*latency_us);
                if debug {
                    say(&format!("{name} hears {topic} {number} of {publisher}: {value} ({latency_us} µs)"));
                }
            }
            Output::Heard { received, missed } => {
                say(&format!("{name} has heard {received} samples and missed {missed}"));
                for (topic, times) in &self.latencies {
                    say(&format!("  {topic}: {}", in_words(times)));
                }
            }
            Output::Released if self.role == Role::Publisher => {
                say(&format!("{name} has published {} samples, and all are done", self.published));
            }
            Output::Released if info => say(&format!("{name} is released: all are done")),
            Output::Topics(_) | Output::Entered(_) | Output::Released | Output::Refused(_) => {}
        }
    }
}
