//! Subscribe to samples, and look at each where it lies, until the end.

use super::latencies::Latencies;
use super::terminal::{PORT, now};
use anyhow::{Context, Result};
use clap::Args;
use flatbuf::limits::{Limits, Refusal};
use flatbuf::pubsub::stream::{Heard, counted};
use flatbuf::pubsub::subscriber::{Subscriber, Told};
use flatbuf::topic::Topic;
use metrics::{Drain, FileSink, Options, Percentiles, Point, Recorder};
use simnet::delay::Micros;
use simnet::lab::block_on;
use simnet::local::stop::Stop;
use simnet::report::BROKEN;
use simnet::text::{say, short};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;
use tokio::task::spawn_blocking;
use zmq::endpoint::endpoint;

/// How long the file of metrics is waited for in the end.
const BOUND: Duration = Duration::from_secs(10);
/// How many numbers of a sample are shown.
const MOST_NUMBERS: usize = 8;

/// The most characters of a name that are shown.
const NAME: usize = 100;

/// The arguments of `flatbuf subscribe`.
#[derive(Args)]
pub struct Arguments {
    /// Where it is published: a host, tcp://HOST:PORT or ipc://PATH.
    #[arg(default_value = "127.0.0.1")]
    ip: String,
    /// The publisher's port, where only a host is given.
    #[arg(short, long, default_value_t = PORT)]
    port: u16,
    /// The longest buffer, in bytes. A longer one is refused, and takes no more memory than this.
    #[arg(long, default_value_t = Limits::default().longest)]
    longest: usize,
    /// How long to wait for the publisher, and for each sample.
    #[arg(long, default_value = "60s")]
    patience: Micros,
    /// Write a point for each sample to this file, as lab 03 does; `metrics report FILE` reads it.
    #[arg(long, value_name = "FILE")]
    metrics: Option<PathBuf>,
    /// Say nothing of each sample.
    #[arg(short, long)]
    quiet: bool,
}

/// Subscribes.
pub fn subscribe(arguments: &Arguments) -> Result<ExitCode> {
    let at = endpoint(&arguments.ip, arguments.port)?;
    let limits = Limits { longest: arguments.longest, ..Limits::default() };
    let mut stop = Stop::listen()?;
    block_on(async {
        let mut subscriber = tokio::select! {
            connected = Subscriber::connect(&at, limits, arguments.patience.into()) => connected?,
            () = stop.asked() => return Ok(stop.status(ExitCode::SUCCESS)),
        };
        let points = arguments.metrics.as_deref().map(points).transpose()?;
        say(format_args!("subscribed to {at}"));
        let (mut latencies, mut unstamped) = (Latencies::default(), 0);
        let told = |told: Told<'_>| match told {
            Told::Sample { heard: Heard::End { .. }, topic, .. } => {
                if !arguments.quiet {
                    say(format_args!("{} {}", topic.seq_no(), short(topic.name().unwrap_or_default(), NAME)));
                }
            }
            Told::Sample { topic, latency, .. } => {
                match latency {
                    Some(latency) => latencies.add(latency),
                    None => unstamped += 1,
                }
                if let Some((recorder, _)) = &points {
                    recorder.point(delivery(&topic, latency));
                }
                if !arguments.quiet {
                    say(line(&topic, latency));
                }
            }
            Told::Refused(why @ Refusal::TooLong { .. }) => {
                say(format_args!("refused: {why}; allow more with --longest"));
            }
            Told::Refused(why) => say(format_args!("refused: {why}")),
        };
        let followed = tokio::select! {
            followed = subscriber.follow(now, told) => followed.map(drop),
            () = stop.asked() => Ok(()),
        };
        // Every ending reports the samples that were received, and writes the recorded points.
        say(subscriber.stream);
        report(&latencies, is_here(&at));
        if unstamped > 0 {
            say(format_args!("{} without a stamp", counted(unstamped, "sample")));
        }
        let mut status = ExitCode::SUCCESS;
        if let Some((_, drain)) = points {
            let summary = spawn_blocking(|| drain.finish(BOUND)).await?;
            say(format_args!("metrics: {summary}"));
            // With --metrics, a lost point is an error.
            if !summary.is_complete() {
                status = ExitCode::from(BROKEN);
            }
        }
        followed?;
        Ok(stop.status(status))
    })
}

/// A recorder into this file.
fn points(path: &Path) -> Result<(Recorder, Drain)> {
    let sink = FileSink::create(path).with_context(|| format!("could not write {}", path.display()))?;
    Ok(Recorder::start(sink, Options::default()))
}

/// The point of a sample: the measurement and the field that `metrics report` looks for.
fn delivery(topic: &Topic<'_>, latency: Option<i64>) -> Point {
    let name = topic.name().filter(|name| !name.is_empty()).unwrap_or("none");
    let point = Point::new("delivery").tag("topic", name).field("seq_no", u64::from(topic.seq_no()));
    match latency {
        Some(latency) => point.field("latency_ns", latency),
        None => point,
    }
}

/// A sample in one line.
fn line(topic: &Topic<'_>, latency: Option<i64>) -> String {
    let data = topic.data().unwrap_or_default();
    let mut shown: Vec<String> = data.iter().take(MOST_NUMBERS).map(|number| number.to_string()).collect();
    if data.len() > MOST_NUMBERS {
        shown.push(format!("… {} numbers", data.len()));
    }
    let latency = latency.map_or("no stamp".to_string(), milliseconds);
    let name = short(topic.name().unwrap_or_default(), NAME);
    format!("{} {name} [{}] {latency}", topic.seq_no(), shown.join(", "))
}

/// Whether the publisher is on this machine, by its address.
fn is_here(endpoint: &str) -> bool {
    endpoint.starts_with("ipc:")
        || endpoint.starts_with("tcp://127.")
        || endpoint.starts_with("tcp://localhost:")
}

/// Reports the latencies' percentiles, and how far they can be trusted.
fn report(latencies: &Latencies, here: bool) {
    let Some(Percentiles { p50, p90, p99, max, .. }) = Latencies::percentiles([latencies]) else { return };
    let [p50, p90, p99, max] = [p50, p90, p99, max].map(|ns| milliseconds(ns as i64));
    let clocks = if here {
        "one machine, one clock"
    } else {
        "by two clocks, and wrong by as much as they differ: lab 03 measures that"
    };
    say(format_args!("latency: p50 {p50}, p90 {p90}, p99 {p99}, max {max}; {clocks}"));
    let early = latencies.early();
    if early > 0 {
        let early = counted(early, "sample");
        say(format_args!(
            "{early} came before being sent: the publisher's clock is ahead, or a stamp is wrong"
        ));
    }
}

/// `0.213 ms`, from whole numbers.
fn milliseconds(ns: i64) -> String {
    let (sign, ns) = (if ns < 0 { "-" } else { "" }, ns.unsigned_abs());
    format!("{sign}{}.{:03} ms", ns / 1_000_000, ns / 1000 % 1000)
}
