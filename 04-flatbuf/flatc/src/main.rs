//! The `sensor` command-line program. Provided code.

use anyhow::{Context, Result, ensure};
use clap::{Parser, ValueEnum};
use sensor::pubsub::{Publisher, Subscriber};
use sensor::reading::{NewReading, OldReading};
use sensor::{NO_FLATC, new, old};
use std::io::{Write, stdout};
use std::process::ExitCode;
use std::time::Duration;

/// The publisher's default port. `flatbuf publish` uses 5556.
const PORT: u16 = 5557;
/// The number of messages after which a subscriber exits.
const MESSAGES: usize = 3;

/// The exit status of a subscriber that has rejected a message.
const REJECTED: u8 = 1;
/// The exit status after a usage error, a timeout or an I/O error.
const ERROR: u8 = 2;

/// Publish and receive a sensor's readings on this machine, with the old or the new schema.
#[derive(Parser)]
#[command(name = "sensor")]
enum Command {
    /// Publish five readings per second, until Ctrl-C.
    Publish {
        /// The schema to write with.
        schema: Schema,
        /// The port to listen on. With 0, the system picks a free port.
        #[arg(long, default_value_t = PORT)]
        port: u16,
    },
    /// Print the next three readings.
    Subscribe {
        /// The schema to read with.
        schema: Schema,
        /// The publisher's port.
        #[arg(long, default_value_t = PORT)]
        port: u16,
        /// How long to wait for the publisher, and for each reading.
        #[arg(long, value_name = "SECONDS", default_value = "10s", value_parser = parse_duration)]
        timeout: Duration,
    },
}

#[derive(Clone, Copy, ValueEnum)]
enum Schema {
    /// schema/old.fbs
    Old,
    /// schema/new.fbs
    New,
}

impl Schema {
    fn write_example(self, seq_no: u32) -> Vec<u8> {
        match self {
            Schema::Old => old::write(&OldReading::example(seq_no)),
            Schema::New => new::write(&NewReading::example(seq_no)),
        }
    }

    fn describe(self, buffer: &[u8]) -> Result<String> {
        match self {
            Schema::Old => Ok(old::read(buffer)?.to_string()),
            Schema::New => Ok(new::read(buffer)?.to_string()),
        }
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    match run(Command::parse()).await {
        Ok(status) => status,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::from(ERROR)
        }
    }
}

async fn run(command: Command) -> Result<ExitCode> {
    ensure!(cfg!(has_flatc), NO_FLATC);
    match command {
        Command::Publish { schema, port } => publish(schema, port).await,
        Command::Subscribe { schema, port, timeout } => subscribe(schema, port, timeout).await,
    }
}

async fn publish(schema: Schema, port: u16) -> Result<ExitCode> {
    let publisher = Publisher::bind(port).await?;
    print_line(&format!("publishing on port {}; stop with Ctrl-C", publisher.port))?;
    publisher.publish(|seq_no| schema.write_example(seq_no)).await?;
    Ok(ExitCode::SUCCESS)
}

async fn subscribe(schema: Schema, port: u16, max_wait: Duration) -> Result<ExitCode> {
    let mut subscriber = Subscriber::connect(port, max_wait).await?;
    let mut status = ExitCode::SUCCESS;
    for _ in 0..MESSAGES {
        let buffer = subscriber.receive().await?;
        match schema.describe(&buffer) {
            Ok(line) => print_line(&line)?,
            Err(why) => {
                // The verifier's errors have several lines.
                let why = why.to_string();
                let words: Vec<&str> = why.split_whitespace().collect();
                print_line(&format!("rejected: {}", words.join(" ")))?;
                status = ExitCode::from(REJECTED);
            }
        }
    }
    Ok(status)
}

/// Prints a line. Unlike `println!`, it does not panic if the output is closed.
fn print_line(line: &str) -> Result<()> {
    writeln!(stdout(), "{line}").context("could not write to standard output")
}

/// Parses a bare number of seconds, or an integer with a unit, such as `2s`.
fn parse_duration(text: &str) -> Result<Duration, &'static str> {
    const EXPECTED: &str = "expected a number of seconds, or an integer with the unit ms, s, m or h";
    let (number, unit) = text.split_at(text.find(char::is_alphabetic).unwrap_or(text.len()));
    let unit_ms = match unit {
        "ms" => 1,
        "" | "s" => 1_000,
        "m" | "min" => 60_000,
        "h" => 3_600_000,
        _ => return Err(EXPECTED),
    };
    let number: u32 = number.parse().map_err(|_| EXPECTED)?;
    Ok(Duration::from_millis(unit_ms) * number)
}
