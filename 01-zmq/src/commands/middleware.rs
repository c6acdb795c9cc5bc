//! `zmq middleware`: the discovery service, publishers, subscribers and the broker, each as its own program.
//! Provided code.

use super::options::{DEFAULT_SEED, LogLevel, warn_unused};
use super::terminal::{print_line, suggest};
use anyhow::Result;
use clap::{Args, Subcommand};
use hdrhistogram::Histogram;
use simnet::Random;
use simnet::campaign::parse_seed;
use simnet::lab::{Setup, duration_flag, waiting};
use simnet::local::address::{listen_address, report_bound, warn_if_unreachable};
use simnet::random::Purpose;
use simnet::report::UNDECIDED;
use simnet::text::{self, plural, warn};
use std::cell::Cell;
use std::collections::BTreeMap;
use std::future::pending;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::sleep;
use zmq::middleware::application::{Publisher, State, Subscriber};
use zmq::middleware::config::{Config, Dissemination};
use zmq::middleware::discovery::Expected;
use zmq::middleware::frequency::Frequency;
use zmq::middleware::message::{Endpoint, Role};
use zmq::middleware::participant::{AnyApplication, Identity, Participant};
use zmq::middleware::setup::{Roles, latency_histogram, latency_summary};
use zmq::middleware::shell::{DiscoveryServer, ShellError, Sockets, run_participant};
use zmq::middleware::topic::Topic;
use zmq::middleware::turn::Output;

/// The programs of `zmq middleware`.
#[derive(Subcommand)]
pub enum Program {
    /// Run the discovery service, which registers participants and makes them start and finish together
    Discovery {
        /// The number of publishers to wait for
        #[arg(short = 'P', long = "publishers", value_name = "numPubs", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=1000))]
        publishers: u32,
        /// The number of subscribers to wait for
        #[arg(short = 'S', long = "subscribers", value_name = "numSubs", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=1000))]
        subscribers: u32,
        /// The address to listen on. A host name other than localhost means all interfaces
        #[arg(short, long, default_value = "127.0.0.1")]
        address: String,
        /// The port to listen on; 0 picks a free port
        #[arg(short, long, default_value_t = 5555)]
        port: u16,
        #[command(flatten)]
        common: Common,
    },
    /// Run a publisher, which measures its topics and publishes the samples
    Publisher {
        /// The participant's unique name
        #[arg(short, long, default_value = "pub")]
        name: String,
        /// The address to listen on; it is advertised to the other participants
        #[arg(short, long, default_value = "127.0.0.1")]
        address: String,
        /// The port to listen on; 0 picks a free port
        #[arg(short, long, default_value_t = 5577)]
        port: u16,
        /// The number of topics to publish, chosen at random from nine
        #[arg(short = 'T', long = "num_topics", default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..=9))]
        num_topics: u8,
        /// Measurements per second; may be a fraction, such as 0.25
        #[arg(short, long, default_value = "1", allow_hyphen_values = true)]
        frequency: Frequency,
        /// The number of measurements
        #[arg(short, long, default_value_t = 1000)]
        iters: u64,
        #[command(flatten)]
        args: ParticipantArgs,
    },
    /// Run a subscriber, which receives all samples of its topics
    Subscriber {
        /// The participant's unique name
        #[arg(short, long, default_value = "sub")]
        name: String,
        /// The number of topics to subscribe to, chosen at random from nine
        #[arg(short = 'T', long = "num_topics", default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..=9))]
        num_topics: u8,
        #[command(flatten)]
        args: ParticipantArgs,
    },
    /// Run the broker, which forwards all samples if config.ini has `Strategy=Broker`
    Broker {
        /// The participant's unique name
        #[arg(short, long, default_value = "broker")]
        name: String,
        /// The address to listen on; it is advertised to the other participants
        #[arg(short, long, default_value = "127.0.0.1")]
        address: String,
        /// The port to listen on; 0 picks a free port
        #[arg(short, long, default_value_t = 5578)]
        port: u16,
        #[command(flatten)]
        args: ParticipantArgs,
    },
}

/// The flags that all four programs accept.
#[derive(Args)]
pub struct Common {
    /// The configuration file; all programs must use the same strategies [default: config.ini, or else
    /// 01-zmq/config.ini]
    #[arg(short, long)]
    config: Option<PathBuf>,
    /// The log level: debug (10) prints each sample, info (20) each state, and warning (30), error (40) or
    /// critical (50) only errors
    #[arg(short, long, value_enum, ignore_case = true, hide_possible_values = true, default_value = "info")]
    loglevel: LogLevel,
    /// Exit with status 3 if the run has not finished after this long (seconds, or with a unit)
    #[arg(long, value_name = "SECONDS", value_parser = duration_flag::seconds)]
    within: Option<Duration>,
}

/// The flags of publishers, subscribers and the broker.
#[derive(Args)]
pub struct ParticipantArgs {
    /// The address of the discovery service
    #[arg(short, long, default_value = "localhost:5555", value_name = "HOST:PORT", value_parser = parse_endpoint)]
    discovery: Endpoint,
    /// The seed for topics and measurements; it is combined with the participant's name
    #[arg(long, value_parser = parse_seed, default_value_t = DEFAULT_SEED)]
    seed: u64,
    /// The timeout for connecting to a program that is not running yet
    #[arg(long, default_value = "5s", value_name = "SECONDS", value_parser = duration_flag::seconds)]
    timeout: Duration,
    #[command(flatten)]
    common: Common,
}

/// Parses `HOST:PORT`.
fn parse_endpoint(text: &str) -> Result<Endpoint, String> {
    let wrong = || format!("invalid address `{text}`: expected HOST:PORT, such as localhost:5555");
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
        Program::Publisher { name, address, port, num_topics, frequency, iters, args } => {
            let application = AnyApplication::Publisher(Publisher::new(num_topics.into(), frequency, iters));
            participant(&name, application, Some(Endpoint { address, port }), &args).await
        }
        Program::Subscriber { name, num_topics, args } => {
            let application = AnyApplication::Subscriber(Subscriber::new(num_topics.into()));
            participant(&name, application, None, &args).await
        }
        Program::Broker { name, address, port, args } => {
            warn_unused(&[("--seed", args.seed != DEFAULT_SEED)], "the broker takes all topics");
            let application = AnyApplication::Subscriber(Subscriber::broker());
            participant(&name, application, Some(Endpoint { address, port }), &args).await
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

/// Reads the dissemination strategy from the configuration file.
fn dissemination(common: &Common) -> Result<Dissemination> {
    let defaults = ["config.ini", "01-zmq/config.ini"].map(Path::new);
    let file = match &common.config {
        Some(given) => given.as_path(),
        None => defaults.into_iter().find(|file| file.exists()).unwrap_or(defaults[0]),
    };
    let path = file.display();
    let text =
        text::read(file).map_err(|why| anyhow::anyhow!("{why}; pass the path of config.ini with -c"))?;
    Config::read(&text).map(|config| config.dissemination).map_err(|why| anyhow::anyhow!("{path}, {why}"))
}

async fn discovery(endpoint: &Endpoint, expected: Expected, common: &Common) -> Result<()> {
    let broker =
        if expected.dissemination == Dissemination::Broker { ", a `zmq middleware broker`" } else { "" };
    let wait = format!(
        "{} (-P){broker} and {} (-S); next: start `zmq middleware publisher` and `zmq middleware subscriber -T 9`",
        plural(expected.publishers, "publisher"),
        plural(expected.subscribers, "subscriber")
    );
    let (server, port) = DiscoveryServer::open(endpoint, expected).await?;
    print_line(&format!(
        "discovery listens on {}:{port}, dissemination {}",
        endpoint.address, expected.dissemination
    ));
    report_if_name(&Endpoint { port, ..endpoint.clone() });
    let has_participant = Cell::new(false);
    let serve = server.serve(common.within, |line| {
        has_participant.set(true);
        common.loglevel.info(&line);
    });
    waiting::explain_unless(&has_participant, wait, serve).await?;
    Ok(())
}

/// Prints the address that is bound for `endpoint`, if that has a host name.
fn report_if_name(endpoint: &Endpoint) {
    let given = endpoint.to_string();
    if let Ok(bound) = listen_address(&given)
        && bound.to_string() != given
    {
        report_bound(bound);
    }
}

/// Runs a publisher, a subscriber or the broker. It listens on `endpoint`, if there is one.
async fn participant(
    name: &str,
    application: AnyApplication,
    mut endpoint: Option<Endpoint>,
    ParticipantArgs { discovery, seed, timeout, common }: &ParticipantArgs,
) -> Result<()> {
    let dissemination = dissemination(common)?;
    let timeout = *timeout;
    let (sockets, port) = Sockets::open(discovery, endpoint.as_ref(), timeout).await?;
    if let Some(endpoint) = &mut endpoint {
        endpoint.port = port;
        print_line(&format!("{name} listens on {endpoint}"));
        report_if_name(endpoint);
        warn_if_unreachable(endpoint, [discovery], "-a");
    }

    // The process ID and the port distinguish this program from another one with the same name.
    let session = u64::from(std::process::id()) << 32 | u64::from(port);
    let identity = Identity { name: name.to_string(), endpoint, dissemination, session };
    // TCP loses nothing while a connection lasts, so the participant needs no retransmission timers.
    let participant = Participant::new(identity, application, None);

    let role = participant.role();
    if role == Role::Broker && dissemination == Dissemination::Direct {
        suggest("a broker needs Strategy=Broker under [Dissemination], in the config.ini of all programs");
    }
    let level = common.loglevel;
    let mut printer = Printer {
        name,
        role,
        level,
        published: 0,
        has_remarked: false,
        has_missed_all: false,
        latencies: BTreeMap::new(),
    };
    let random = Random::new(*seed, Purpose::Node(stream_of(name)));
    let on_ignored = |line: String| {
        if level >= LogLevel::Debug {
            warn(format_args!("{name}: {line}"));
        }
    };
    let is_registered = Cell::new(false);
    let (entered, states) = watch::channel(State::Initialize);
    let observe = |output: &Output| {
        if let Output::Entered(state) = output {
            entered.send_replace(*state);
        }
        if *output == Output::Entered(State::IsReady) {
            is_registered.set(true);
        }
        printer.print(output);
    };
    tokio::select! {
        result = run_participant(participant, sockets, random, common.within, observe, on_ignored) => result?,
        never = warn_unless_registered(&is_registered, discovery, timeout) => match never {},
        never = explain_states(states, role, level), if level >= LogLevel::Info => match never {},
        // Only this participant prints a stream that no other program needs.
        () = waiting::stdout_closed(), if role == Role::Subscriber && level >= LogLevel::Debug => {}
    }
    anyhow::ensure!(
        !printer.has_missed_all,
        "{name} has missed every sample; next: pass -l debug to see the messages that it ignores"
    );
    Ok(())
}

/// Says what the participant is waiting for whenever it stays in a silent state, and never returns.
async fn explain_states(mut states: watch::Receiver<State>, role: Role, level: LogLevel) -> ! {
    loop {
        let state = *states.borrow_and_update();
        let changed = match wait_in(state, role, level) {
            Some(wait) => waiting::explain(wait, states.changed()).await,
            None => states.changed().await,
        };
        if changed.is_err() {
            // The state cannot change any more, so wait until the caller drops this future.
            pending::<()>().await;
        }
    }
}

fn wait_in(state: State, role: Role, level: LogLevel) -> Option<&'static str> {
    match state {
        State::IsReady => Some(
            "the other participants; the discovery service's -P and -S say how many, and Strategy=Broker also needs `zmq middleware broker`",
        ),
        State::Disseminate if level >= LogLevel::Debug => None,
        State::Disseminate if role == Role::Publisher => {
            Some("the last measurement; -l debug prints each sample, and -i and -f set their number and rate")
        }
        State::Disseminate => Some(
            "the last sample; -l debug prints each, and a publisher's -i and -f set their number and rate",
        ),
        State::Completed => {
            Some("the other participants to finish; a publisher takes 1,000 s unless it has -f or -i")
        }
        _ => None,
    }
}

/// Prints a warning if the registration is unanswered after `timeout`, and never returns.
///
/// Any REP or ROUTER socket accepts the connection, so the peer may be another of this lab's programs. It may
/// also be a discovery service that is merely slow, so the participant keeps waiting.
async fn warn_unless_registered(is_registered: &Cell<bool>, discovery: &Endpoint, timeout: Duration) -> ! {
    sleep(timeout).await;
    if !is_registered.get() {
        warn(format_args!(
            "warning: {discovery} has not answered the registration within {timeout:?}; is it a `zmq middleware discovery`?"
        ));
    }
    pending().await
}

/// Hashes a name (FNV-1a) to the ID of a random stream, so that participants with the same seed choose
/// different topics.
fn stream_of(name: &str) -> u32 {
    const OFFSET_BASIS: u32 = 0x811c_9dc5;
    const PRIME: u32 = 0x0100_0193;
    name.bytes().fold(OFFSET_BASIS, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(PRIME))
}

/// Prints a participant's outputs, and collects the statistics for its summary.
struct Printer<'a> {
    name: &'a str,
    role: Role,
    level: LogLevel,
    published: u64,
    has_remarked: bool,
    has_missed_all: bool,
    latencies: BTreeMap<Topic, Histogram<u64>>,
}

impl Printer<'_> {
    fn print(&mut self, output: &Output) {
        if !self.has_remarked
            && let Some(remark) = Roles::remark(output)
        {
            self.has_remarked = true;
            warn(remark);
        }

        let name = self.name;
        let debug = self.level >= LogLevel::Debug;
        let info = self.level >= LogLevel::Info;
        match output {
            Output::Topics(topics) if info && self.role != Role::Broker => {
                let topics: Vec<&str> = topics.iter().map(|topic| topic.name()).collect();
                let verb = if self.role == Role::Publisher { "publishes" } else { "subscribes to" };
                print_line(&format!("{name} {verb} {}", topics.join(", ")));
            }
            Output::Entered(state) if info => print_line(&format!("{name} {state}")),
            Output::Published { topic, number, value } => {
                self.published += 1;
                if debug {
                    print_line(&format!("{name} publishes {topic} {number}: {value}"));
                }
            }
            Output::Received { topic, publisher, number, value, latency_us } => {
                self.latencies.entry(*topic).or_insert_with(latency_histogram).saturating_record(*latency_us);
                if debug {
                    print_line(&format!(
                        "{name} receives {topic} {number} from {publisher}: {value} ({latency_us} µs)"
                    ));
                }
            }
            Output::Heard { received, missed } => {
                print_line(&format!("{name} received {received} samples and missed {missed}"));
                self.has_missed_all = *received == 0 && *missed > 0 && self.role == Role::Subscriber;
                if *received == 0 && *missed == 0 && self.role == Role::Subscriber {
                    warn(format_args!(
                        "warning: nothing is published on the topics of {name}; next: start all programs again, and \
                         give {name} all topics with -T 9"
                    ));
                }
                for (topic, times) in &self.latencies {
                    print_line(&format!("  {topic}: {}", latency_summary(times)));
                }
            }
            Output::Released if self.role == Role::Publisher => {
                print_line(&format!(
                    "{name} published {} samples; all participants are done",
                    self.published
                ));
            }
            Output::Released if info => print_line(&format!("{name} exits: all participants are done")),
            Output::Topics(_) | Output::Entered(_) | Output::Released | Output::Refused(_) => {}
        }
    }
}
