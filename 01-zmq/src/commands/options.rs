//! Options that several programs share: the listening address, the timeout and the log level. Provided code.

use super::terminal::print_line;
use anyhow::{Result, bail};
use clap::Args;
use simnet::delay::Micros;
use simnet::text::warn;
use std::collections::BTreeSet;
use std::net::Ipv6Addr;
use zeromq::Socket;
use zmq::endpoint::{self, EndpointError};
use zmq::relay::{Inbound, Rules};

const DEFAULT_HOST: &str = "127.0.0.1";

/// The default of `--timeout`.
pub const DEFAULT_TIMEOUT: Micros = Micros(5_000_000);

/// The default of `--seed`.
pub const DEFAULT_SEED: u64 = 7;

/// Warns about each of the `flags` that is given, because it has no effect for this `reason`.
pub fn warn_unused(flags: &[(&str, bool)], reason: &str) {
    for (flag, is_given) in flags {
        if *is_given {
            warn(format_args!("warning: ignoring {flag}, because {reason}"));
        }
    }
}

/// The flags that select the endpoint to listen on.
#[derive(Args)]
pub struct Listen {
    /// The endpoint to listen on, `tcp://host:port` or `ipc://path`; replaces `--host` and `--port`.
    #[arg(long)]
    listen: Option<String>,
    /// The address to listen on. A host name other than localhost means all interfaces.
    #[arg(long, default_value = DEFAULT_HOST)]
    host: String,
    /// The port to listen on; 0 picks a free port and prints it.
    #[arg(short, long)]
    port: Option<u16>,
}

impl Listen {
    /// Returns the endpoint that the flags select. `port` is the default port.
    pub fn endpoint(&self, port: u16) -> String {
        match &self.listen {
            Some(endpoint) => {
                warn_unused(&self.host_and_port_flags(), "--listen is a complete address");
                endpoint.clone()
            }
            None if self.host.parse::<Ipv6Addr>().is_ok() => {
                format!("tcp://[{}]:{}", self.host, self.port.unwrap_or(port))
            }
            None => format!("tcp://{}:{}", self.host, self.port.unwrap_or(port)),
        }
    }

    /// Warns about each of these flags that is given, because the program does not listen for this `reason`.
    pub fn warn_unused(&self, reason: &str) {
        warn_unused(&[("--listen", self.listen.is_some())], reason);
        warn_unused(&self.host_and_port_flags(), reason);
    }

    fn host_and_port_flags(&self) -> [(&str, bool); 2] {
        [("--host", self.host != DEFAULT_HOST), ("--port", self.port.is_some())]
    }

    /// Converts an error from listening, and names the flag that changes a taken port.
    pub fn explain(&self, error: EndpointError) -> anyhow::Error {
        error.with_port_flag(if self.listen.is_some() { "--listen" } else { "--port" })
    }
}

/// The endpoint that `--bind` and `--port` select.
pub struct Bind {
    pub endpoint: String,
    /// The one of these flags that sets the port.
    port_flag: &'static str,
}

impl Bind {
    /// Combines the values of the two flags.
    pub fn new(bind: Option<&str>, port: u16, default_port: u16) -> Result<Self> {
        let address = bind.unwrap_or("127.0.0.1");
        Ok(Bind {
            endpoint: endpoint::from_flags(address, port, default_port)?,
            port_flag: endpoint::port_flag(address, "--bind"),
        })
    }

    /// Binds `socket` behind a relay with these `rules`.
    pub async fn open(&self, socket: &mut impl Socket, rules: Rules) -> Result<Inbound> {
        Inbound::with(&self.endpoint, socket, rules)
            .await
            .map_err(|error| error.with_port_flag(self.port_flag))
    }
}

/// Fails if one of the normalized `endpoints` occurs twice. Port 0 may repeat, because each use of it picks
/// another port. `flags` names the flags that gave the endpoints.
pub fn require_distinct(endpoints: &[impl AsRef<str>], flags: &str) -> Result<()> {
    let mut seen = BTreeSet::new();
    for endpoint in endpoints {
        let endpoint = endpoint.as_ref();
        let picks_a_port = endpoint.starts_with("tcp://") && endpoint.ends_with(":0");
        if !picks_a_port && !seen.insert(endpoint) {
            bail!("{endpoint} is given twice; use different addresses for {flags}");
        }
    }
    Ok(())
}

/// The `--timeout` flag.
#[derive(Args)]
pub struct Timeout {
    /// The timeout for connecting and for each later wait.
    #[arg(long, default_value_t = DEFAULT_TIMEOUT)]
    pub timeout: Micros,
}

/// The log level, given by name or by its number in Python's `logging` module.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
pub enum LogLevel {
    /// Print errors only.
    #[value(aliases = ["30", "error", "40", "critical", "50"])]
    Warning,
    /// Also print each request.
    #[value(alias = "20")]
    Info,
    /// Also print each step of a request.
    #[value(alias = "10")]
    Debug,
}

impl LogLevel {
    /// Prints `line` if the level is `Info` or `Debug`.
    pub fn info(self, line: &str) {
        if self >= LogLevel::Info {
            print_line(line);
        }
    }
}
