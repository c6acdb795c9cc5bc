//! `flatbuf subscribe`: receives samples and reads each in place, until the END marker arrives. Provided code.

use super::latencies::Latencies;
use super::terminal::{PORT, now};
use anyhow::{Context, Result, bail};
use clap::Args;
use flatbuf::limits::{Limits, Refusal};
use flatbuf::pubsub::stream::{Heard, counted};
use flatbuf::pubsub::subscriber::{MOST_REFUSED, SubscribeError, Subscriber, Told};
use flatbuf::topic::Topic;
use metrics::{Drain, FileSink, Options, Percentiles, Point, Recorder, Unstarted};
use simnet::delay::Micros;
use simnet::lab::{block_on, waiting};
use simnet::local::address::remote_advice;
use simnet::local::stop::Stop;
use simnet::report::INVARIANT_VIOLATED;
use simnet::text::{print_line, truncate, warn};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;
use tokio::task::spawn_blocking;
use zmq::endpoint;

/// How long to wait at exit for the metrics file to be written.
const METRICS_FLUSH_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum number of vector elements printed for a sample.
const MAX_ELEMENTS_SHOWN: usize = 8;

/// The maximum number of characters printed for a topic name.
const MAX_NAME_CHARS: usize = 100;

/// The arguments of `flatbuf subscribe`.
#[derive(Args)]
pub struct Arguments {
    /// The publisher's address: a host, tcp://HOST:PORT or ipc://PATH.
    #[arg(default_value = "127.0.0.1", value_name = "ADDRESS")]
    ip: String,
    /// The publisher's port, if the address is only a host.
    #[arg(short, long, default_value_t = PORT)]
    port: u16,
    /// The maximum size of a message, in bytes. A larger message is rejected without being buffered in full.
    #[arg(long, default_value_t = Limits::default().longest)]
    max_bytes: usize,
    /// How long to wait for the connection to the publisher, and for each sample.
    #[arg(long, default_value = "60s")]
    timeout: Micros,
    /// Write a metrics point for each sample to this file, which lab 03's `metrics report FILE` can read.
    #[arg(long, value_name = "FILE")]
    metrics: Option<PathBuf>,
    /// The tag `subscriber` of the points. Subscribers with equal names share their series in a
    /// database [default: a random name]
    #[arg(long)]
    name: Option<String>,
    /// Do not print a line for each sample.
    #[arg(short, long)]
    quiet: bool,
}

/// Receives samples until END, an error or Ctrl-C, and then prints a summary. Without `--metrics`, it also
/// ends once its stdout has no reader.
pub fn subscribe(arguments: &Arguments) -> Result<ExitCode> {
    let at = endpoint::from_flags(&arguments.ip, arguments.port, PORT)?;
    if arguments.name.is_some() && arguments.metrics.is_none() {
        warn("warning: ignoring --name, because there is no --metrics");
    }
    let name = arguments.name.clone().unwrap_or_else(|| format!("sub-{:016x}", simnet::lab::fresh_seed()));
    let limits = Limits { longest: arguments.max_bytes, ..Limits::default() };
    let mut stop = Stop::listen()?;
    block_on(async {
        let wait = format!(
            "a publisher at {at}; next: start `flatbuf publish`, or pass its address{}",
            remote_advice(&at, "--host")
        );
        // Whatever this thread does once it has subscribed delays the first samples.
        let (recorder, unstarted) =
            arguments.metrics.as_ref().map(|_| Recorder::unstarted(Options::default())).unzip();
        let mut latencies = Latencies::default();
        let connect = Subscriber::connect(&at, limits, arguments.timeout.into());
        let mut subscriber = tokio::select! {
            connected = waiting::explain(wait, connect) => connected?,
            () = stop.requested() => return Ok(stop.status(ExitCode::SUCCESS)),
        };
        print_line(format_args!("subscribed to {at}"));

        let mut unstamped = 0;
        let on_event = |event: Told<'_>| match event {
            Told::Sample { heard: Heard::End { .. }, topic, .. } => {
                if !arguments.quiet {
                    print_line(format_args!(
                        "{} {}",
                        topic.seq_no(),
                        truncate(topic.name().unwrap_or_default(), MAX_NAME_CHARS)
                    ));
                }
            }
            Told::Sample { topic, latency, .. } => {
                match latency {
                    Some(latency) => latencies.add(latency),
                    None => unstamped += 1,
                }
                if let Some(recorder) = &recorder {
                    recorder.point(delivery(&topic, latency).tag("subscriber", &name));
                }
                if !arguments.quiet {
                    print_line(line(&topic, latency));
                }
            }
            Told::Refused(why @ Refusal::TooLong { .. }) => {
                print_line(format_args!("rejected: {why}; next: raise --max-bytes"));
            }
            Told::Refused(why) => print_line(format_args!("rejected: {why}")),
        };
        let following = async {
            Ok(tokio::select! {
                result = subscriber.follow(now, on_event) => result.map(drop),
                () = stop.requested() => Ok(()),
                () = waiting::stdout_closed(), if recorder.is_none() => Ok(()),
            })
        };
        let (drain, result) =
            tokio::try_join!(start_recorder(arguments.metrics.clone(), unstarted), following)?;

        // Print the summary and flush the metrics even if the stream ended with an error or Ctrl-C.
        print_line(subscriber.stream);
        report(&latencies, is_local(&at));
        if unstamped > 0 {
            print_line(format_args!("{} without a timestamp", counted(unstamped, "sample")));
        }

        let mut status = ExitCode::SUCCESS;
        if let Some(drain) = drain {
            let summary = spawn_blocking(|| drain.finish(METRICS_FLUSH_TIMEOUT)).await?;
            print_line(format_args!("metrics: {summary}"));
            // The user asked for a metrics file, so exit with an error if any measurement is missing from it.
            if !summary.is_complete() {
                status = ExitCode::from(INVARIANT_VIOLATED);
            }
        }
        // The error's own advice includes `--max-bytes`, which cannot help with an invalid vtable.
        if let Err(SubscribeError::Nonsense(why @ Refusal::Vtable { .. })) = result {
            bail!(
                "rejected {MOST_REFUSED} consecutive messages, the last because {why}; next: check the publisher's address"
            );
        }
        result?;
        if subscriber.stream.received == 0 && subscriber.stream.refused > 0 {
            status = ExitCode::from(INVARIANT_VIOLATED);
        }
        Ok(stop.status(status))
    })
}

/// Starts to empty a recorder into the file at `path`, if there is one. The file is opened on another thread, because
/// truncating it can take longer than a sample's latency.
async fn start_recorder(path: Option<PathBuf>, unstarted: Option<Unstarted>) -> Result<Option<Drain>> {
    let (Some(path), Some(unstarted)) = (path, unstarted) else { return Ok(None) };
    let start = move || {
        let sink = FileSink::create(&path).with_context(|| format!("could not write {}", path.display()))?;
        Ok(Some(unstarted.start(sink)))
    };
    spawn_blocking(start).await?
}

/// Converts a received sample and its latency to a data point for the metrics file. The point has the
/// measurement and field names that lab 03's `metrics report` command queries by default.
fn delivery(topic: &Topic<'_>, latency: Option<i64>) -> Point {
    let name = match topic.name() {
        None | Some("") => "none",
        Some(name) => name,
    };
    let point = Point::new("delivery").tag("topic", name).field("seq_no", u64::from(topic.seq_no()));
    match latency {
        Some(latency) => point.field("latency_ns", latency),
        None => point,
    }
}

/// Formats a sample as one line of output.
fn line(topic: &Topic<'_>, latency: Option<i64>) -> String {
    let data = topic.data().unwrap_or_default();
    let mut shown: Vec<String> =
        data.iter().take(MAX_ELEMENTS_SHOWN).map(|number| number.to_string()).collect();
    if data.len() > MAX_ELEMENTS_SHOWN {
        shown.push(format!("… {} elements", data.len()));
    }
    let latency = latency.map_or("no timestamp".to_string(), milliseconds);
    let name = truncate(topic.name().unwrap_or_default(), MAX_NAME_CHARS);
    format!("{} {name} [{}] {latency}", topic.seq_no(), shown.join(", "))
}

/// Returns whether `endpoint` is a loopback or IPC address, so that both programs share one clock.
fn is_local(endpoint: &str) -> bool {
    endpoint.starts_with("ipc:")
        || endpoint.starts_with("tcp://127.")
        || endpoint.starts_with("tcp://localhost:")
}

/// Prints the latency percentiles. Unless `same_clock` is set, it adds that they include the offset between
/// the publisher's and the subscriber's clocks.
fn report(latencies: &Latencies, same_clock: bool) {
    let Some(Percentiles { p50, p90, p99, max, .. }) = Latencies::percentiles([latencies]) else { return };
    let [p50, p90, p99, max] = [p50, p90, p99, max].map(|ns| milliseconds(ns as i64));
    let clocks = if same_clock {
        "measured on one clock"
    } else {
        "includes the offset between two clocks, which lab 03 measures"
    };
    print_line(format_args!("latency: p50 {p50}, p90 {p90}, p99 {p99}, max {max}; {clocks}"));
    let negative_count = latencies.negative_count();
    if negative_count > 0 {
        let negative_count = counted(negative_count, "sample");
        print_line(format_args!(
            "{negative_count} had a negative latency: the publisher's clock is ahead, or a timestamp is wrong"
        ));
    }
}

/// Formats nanoseconds as milliseconds, such as `0.213 ms`, using only integer arithmetic.
fn milliseconds(ns: i64) -> String {
    let sign = if ns < 0 { "-" } else { "" };
    let ns = ns.unsigned_abs();
    if (1..1000).contains(&ns) {
        return format!("{sign}0.{ns:06} ms");
    }
    format!("{sign}{}.{:03} ms", ns / 1_000_000, ns / 1000 % 1000)
}
