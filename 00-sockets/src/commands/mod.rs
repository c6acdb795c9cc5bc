//! The subcommands that are specific to this lab. Provided code.

pub mod client;
pub mod compare;
mod round_trips;
pub mod serve;
pub mod stream;

use clap::ValueEnum;
use simnet::delay::Micros;

/// Parses a positive duration. A timeout of zero would close every connection immediately.
fn positive_duration(text: &str) -> Result<Micros, String> {
    match text.parse()? {
        Micros(0) => Err(format!("the duration must be positive, such as 1ms, got `{text}`")),
        time => Ok(time),
    }
}

/// The service that `serve` provides and `client` uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Service {
    /// Compute factorials, over TCP.
    Factorial,
    /// Count bytes, over UDP.
    Count,
}
