//! Options that several programs share: the address to listen on, time limits, and the log level.

use super::terminal::say;
use clap::Args;
use simnet::delay::Micros;

/// The address to listen on.
#[derive(Args)]
pub struct Listen {
    /// The endpoint to listen on, `tcp://host:port` or `ipc://path`; instead of `--host` and `--port`.
    #[arg(long, conflicts_with_all = ["host", "port"])]
    listen: Option<String>,
    /// The address to listen on. For programs on other machines, give one that they can reach, or 0.0.0.0.
    #[arg(long, default_value = "127.0.0.1")]
    host: String,
    /// The port; with 0 the system chooses a free one, and the first line says which.
    #[arg(short, long)]
    port: Option<u16>,
}

impl Listen {
    /// The endpoint; `port` where none is given.
    pub fn endpoint(&self, port: u16) -> String {
        match &self.listen {
            Some(endpoint) => endpoint.clone(),
            None => format!("tcp://{}:{}", self.host, self.port.unwrap_or(port)),
        }
    }
}

/// The longest time for any wait.
#[derive(Args)]
pub struct Patience {
    /// The longest time for any wait.
    #[arg(long, default_value = "5s")]
    pub patience: Micros,
}

/// The log level: a word, or its number in Python's `logging`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
pub enum LogLevel {
    /// Only errors.
    #[value(aliases = ["30", "error", "40", "critical", "50"])]
    Warning,
    /// Also each request.
    #[value(alias = "20")]
    Info,
    /// Also each step of a request.
    #[value(alias = "10")]
    Debug,
}

impl LogLevel {
    /// Prints a line, unless only errors are wanted.
    pub fn info(self, line: &str) {
        if self >= LogLevel::Info {
            say(line);
        }
    }
}
