//! The options of a test. Those that Maelstrom also has keep its names and defaults.

use crate::service::SERVICES;
use crate::topology::Topology;
use crate::workload::Workload;
use clap::{Parser, ValueEnum, value_parser};
use simnet::campaign::parse_seed;
use simnet::transactions::Model;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

const MAX_NODES: usize = 500;
const MAX_CLIENTS: usize = 5_000;
const MAX_OPERATIONS: u128 = 1_000_000;
const MILLION: u64 = 1_000_000;

/// What to test, and under which conditions. Parse it from flags, as in `"-w echo --node-count 1".parse()`.
#[derive(Clone, Debug, Parser)]
#[command(no_binary_name = true, args_override_self = true, about = None, long_about = None)]
#[non_exhaustive]
pub struct Options {
    /// The requests that clients send, and the rules that the replies must satisfy
    #[arg(short, long, default_value = "lin-kv")]
    pub workload: Workload,
    /// The number of nodes, which are named n0, n1, … (default: 5)
    #[arg(long, value_name = "N")]
    pub node_count: Option<usize>,
    /// The names of the nodes, separated by commas. --node-count takes precedence
    #[arg(short, long, alias = "node", value_name = "NAMES", value_delimiter = ',')]
    pub nodes: Vec<String>,
    /// How long clients send requests, in simulated seconds
    #[arg(long, value_name = "SECONDS", default_value = "60", value_parser = parse_seconds)]
    pub time_limit: Duration,
    /// The average number of requests per second, over all clients
    #[arg(long, default_value = "5")]
    pub rate: Decimal,
    /// The number of clients. With the suffix n, the number per node
    #[arg(long, value_name = "N", default_value = "1n")]
    pub concurrency: Concurrency,
    /// The mean delay of a message between nodes, or between a node and a service
    #[arg(long, value_name = "MS", default_value = "0", value_parser = parse_millis)]
    pub latency: Duration,
    /// The distribution of message delays
    #[arg(long, value_name = "NAME", default_value = "constant")]
    pub latency_dist: LatencyDistribution,
    /// The faults to inject, separated by commas
    #[arg(long, value_name = "FAULTS", value_delimiter = ',')]
    pub nemesis: Vec<Nemesis>,
    /// The average time from the start or end of a fault to the next
    #[arg(long, value_name = "SECONDS", default_value = "10", value_parser = parse_seconds)]
    pub nemesis_interval: Duration,
    /// Insert a time without requests into the middle of the run. Faults continue during it
    #[arg(long, value_name = "SECONDS", default_value = "0", value_parser = parse_seconds)]
    pub quiet_period: Duration,
    /// Make the last fault of each nemesis last until this long after the last request
    #[arg(long, value_name = "SECONDS", default_value = "0", value_parser = parse_seconds)]
    pub extend_faults: Duration,
    /// Start each node at a random time within this many seconds
    #[arg(long, value_name = "SECONDS", default_value = "0.5", value_parser = parse_seconds)]
    pub start_spread: Duration,
    /// The fault-free time between the last request and the final reads
    #[arg(long, value_name = "SECONDS", default_value = "10", value_parser = parse_seconds)]
    pub recovery_time: Duration,
    /// The neighbors that the broadcast workload suggests to each node
    #[arg(long, value_name = "NAME", default_value = "grid")]
    pub topology: Topology,
    /// The fraction of requests that must succeed, from 0 to 1, or `total`
    #[arg(long, value_name = "FRACTION", value_parser = parse_availability)]
    pub availability: Option<Decimal>,
    /// The consistency models that transactions must satisfy, separated by commas
    #[arg(long, value_name = "MODELS", default_value = "strict-serializable", value_delimiter = ',')]
    pub consistency_models: Vec<Model>,
    /// End txn-rw-register with a read of all keys at every node, and require that they agree on the latest writes
    #[arg(long)]
    pub convergence: bool,
    /// Only warn about a reply with a field that its workload does not specify, which Maelstrom rejects
    #[arg(long)]
    pub allow_extra_fields: bool,
    /// The number of keys that are written at a time (for lin-kv, the default is 1)
    #[arg(long, value_name = "N", default_value = "10", value_parser = value_parser!(u64).range(1..=10_000))]
    #[arg(default_value_if("workload", "lin-kv", "1"))]
    pub key_count: u64,
    /// How requests are distributed over those keys
    #[arg(long, value_name = "NAME", default_value = "exponential")]
    pub key_dist: KeyDistribution,
    /// The maximum number of reads and writes in a transaction
    #[arg(long, value_name = "N", default_value = "4", value_parser = value_parser!(u64).range(1..=100))]
    pub max_txn_length: u64,
    /// The number of writes after which a new key replaces a key
    #[arg(long, value_name = "N", default_value = "16", value_parser = value_parser!(u64).range(1..))]
    pub max_writes_per_key: u64,
    /// Do not provide the services lin-kv, seq-kv, lww-kv and lin-tso
    #[arg(long)]
    pub no_services: bool,
    /// The first seed. A seed determines the requests, the faults and the nodes' random numbers
    #[arg(long, default_value = "0", value_parser = parse_seed)]
    pub seed: u64,
    /// The number of consecutive seeds to run. The test stops at the first that is not valid
    #[arg(long, visible_alias = "test-count", value_name = "N", default_value = "1")]
    #[arg(value_parser = value_parser!(u64).range(1..))]
    pub seeds: u64,
    /// The limit on shrinking a failing run, which may simulate 50,000 events for each of these seconds; 0 turns shrinking off
    #[arg(long, value_name = "SECONDS", default_value = "30", value_parser = parse_seconds)]
    pub shrink_time: Duration,
    /// The directory for the nodes' logs, the history and the diagrams (default: store)
    #[arg(long, value_name = "DIR")]
    pub store: Option<PathBuf>,
    /// Print every message when it is sent
    #[arg(long)]
    pub log_net_send: bool,
    /// Print every message when it is delivered
    #[arg(long)]
    pub log_net_recv: bool,
    /// The command that a failure report shows for reproducing the run. `{seed}` stands for the seed.
    #[arg(skip)]
    pub replay: Option<String>,
    /// Whether to show the progress of each run, if stderr is a terminal.
    #[arg(skip)]
    pub shows_progress: bool,
}

impl Options {
    /// Returns the names of the nodes under test.
    pub fn node_names(&self) -> Vec<String> {
        match self.node_count {
            None if !self.nodes.is_empty() => self.nodes.clone(),
            count => (0..count.unwrap_or(5)).map(|number| format!("n{number}")).collect(),
        }
    }

    /// Returns the number of clients that send the workload's requests.
    pub(crate) fn client_count(&self) -> usize {
        let Concurrency { count, per_node } = self.concurrency;
        count.saturating_mul(if per_node { self.node_names().len() } else { 1 })
    }

    /// Returns the time from the start of the workload to the end of its requests.
    pub(crate) fn requests_end(&self) -> Duration {
        self.time_limit + self.quiet_period
    }

    /// Returns the time from the start of the workload by which all faults have ended.
    pub(crate) fn faults_end(&self) -> Duration {
        self.requests_end() + self.extend_faults
    }

    /// Checks the limits that parsing a single flag cannot.
    ///
    /// # Errors
    /// The message names the flag, its value and its limit.
    pub fn validate(&self) -> Result<(), String> {
        self.validate_nodes()?;

        let clients = self.client_count();
        if !(1..=MAX_CLIENTS).contains(&clients) {
            return Err(format!("--concurrency must give from 1 to {MAX_CLIENTS} clients, got {clients}"));
        }
        let operations = self.time_limit.as_millis() * u128::from(self.rate.millionths) / 1_000_000_000;
        if operations > MAX_OPERATIONS {
            return Err(format!(
                "--rate and --time-limit give {operations} requests, but the limit is {MAX_OPERATIONS}; \
                 lower either of them, and run more --seeds"
            ));
        }
        if self.convergence && self.workload != Workload::TxnRwRegister {
            return Err("--convergence applies only to the workload txn-rw-register".to_string());
        }
        if self.time_limit.is_zero() {
            return Err("--time-limit must be more than 0".to_string());
        }

        self.validate_faults()
    }

    /// Checks the number of nodes and their names.
    fn validate_nodes(&self) -> Result<(), String> {
        let count = self.node_count.unwrap_or(self.nodes.len().max(1));
        if !(1..=MAX_NODES).contains(&count) {
            return Err(format!("the number of nodes must be from 1 to {MAX_NODES}, got {count}"));
        }

        let names = self.node_names();
        for (index, name) in names.iter().enumerate() {
            let is_word = !name.is_empty() && name.chars().all(|c| c.is_alphanumeric() || "-_.".contains(c));
            if !is_word || name.starts_with('c') || SERVICES.contains(&name.as_str()) {
                return Err(format!(
                    "--nodes: `{name}` is not a valid name; use letters, digits and `-_.`, and neither begin \
                     with `c`, as clients do, nor use the name of a service"
                ));
            }
            if names[..index].contains(name) {
                return Err(format!("--nodes lists `{name}` twice"));
            }
        }
        Ok(())
    }

    /// Checks the options that schedule faults.
    fn validate_faults(&self) -> Result<(), String> {
        if !self.extend_faults.is_zero() && self.nemesis.iter().all(|nemesis| *nemesis == Nemesis::Duplicate)
        {
            return Err("--extend-faults needs a fault to extend, such as --nemesis partition".to_string());
        }
        let shortest = (self.requests_end() / 10_000).max(Duration::from_millis(1));
        if !self.nemesis.is_empty() && self.nemesis_interval < shortest {
            return Err(format!("--nemesis-interval must be at least {shortest:?} for this --time-limit"));
        }
        Ok(())
    }
}

impl FromStr for Options {
    type Err = String;

    /// Parses and validates flags that are separated by whitespace.
    fn from_str(flags: &str) -> Result<Self, String> {
        let options = Options::try_parse_from(flags.split_whitespace()).map_err(|error| error.to_string())?;
        options.validate()?;
        Ok(options)
    }
}

/// A kind of fault. Faults affect only the nodes under test, and the links between them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
#[non_exhaustive]
pub enum Nemesis {
    /// Split the nodes into two sides that cannot communicate
    Partition,
    /// Drop from 10% to 50% of the messages
    Loss,
    /// Deliver 10% of the messages twice, throughout the run
    Duplicate,
    /// Suspend a node
    Pause,
    /// Kill a node, and start it again without its memory
    #[value(alias = "kill")]
    Crash,
    /// A random mix of partitions, one-way partitions, loss, slow links and pauses
    Storm,
}

/// The distribution of message delays.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
#[non_exhaustive]
pub enum LatencyDistribution {
    /// Always the mean
    Constant,
    /// From 0 to twice the mean
    Uniform,
    /// Mostly short, with a long tail
    Exponential,
}

/// The distribution of requests over the keys that are in use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
#[non_exhaustive]
pub enum KeyDistribution {
    /// Each key gets half as many requests as the previous one
    Exponential,
    /// All keys get the same share
    Uniform,
}

/// A number of clients: `8` in total, or `2n` per node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Concurrency {
    count: usize,
    per_node: bool,
}

impl FromStr for Concurrency {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let digits = text.trim_suffix('n');
        let count = digits.parse().map_err(|_| "expected a number such as 8, or 2n for 2 per node")?;
        Ok(Concurrency { count, per_node: digits != text })
    }
}

/// A number from 0 to 1,000,000 with 6 decimal places. Floating point would round differently on some
/// machines.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Decimal {
    pub(crate) millionths: u64,
}

impl FromStr for Decimal {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
        let is_valid = text.contains(|c: char| c.is_ascii_digit()) && fraction.len() <= 6;
        // With the fraction padded to 6 places, the digits without the point are the number of millionths.
        match format!("0{whole}{fraction:0<6}").parse::<u64>() {
            Ok(millionths) if is_valid && millionths <= MILLION * MILLION => Ok(Decimal { millionths }),
            _ => Err("expected a number from 0 to 1000000, such as 20 or 0.5"),
        }
    }
}

pub(crate) fn parse_seconds(text: &str) -> Result<Duration, &'static str> {
    parse_duration(text, 1)
}

fn parse_millis(text: &str) -> Result<Duration, &'static str> {
    parse_duration(text, 1_000)
}

/// Parses a duration with a unit, or a bare number of units of which `per_second` make a second.
fn parse_duration(text: &str, per_second: u64) -> Result<Duration, &'static str> {
    match simnet::delay::parse_us(text) {
        Ok(us) if us <= MILLION * MILLION / per_second => Ok(Duration::from_micros(us)),
        _ => text.parse().map(|number: Decimal| Duration::from_micros(number.millionths / per_second)),
    }
}

fn parse_availability(text: &str) -> Result<Decimal, &'static str> {
    let number = if text == "total" { "1" } else { text };
    match number.parse::<Decimal>() {
        Ok(fraction) if fraction.millionths <= MILLION => Ok(fraction),
        _ => Err("expected `total`, or a fraction from 0 to 1"),
    }
}

/// Returns the name by which the command line selects `value`.
pub(crate) fn flag_name(value: &impl ValueEnum) -> String {
    value.to_possible_value().map(|value| value.get_name().to_string()).unwrap_or_default()
}
