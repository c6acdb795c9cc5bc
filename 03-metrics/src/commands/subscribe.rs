//! `metrics subscribe`: receives messages, and records the one-way latency of each. Provided code.

use super::latency_summary::LatencySummary;
use super::options::Sinks;
use super::terminal::{counted, progress, status_of};
use anyhow::{Result, anyhow, bail};
use clap::Args;
use metrics::clock::offset::{Offset, one_way_ns, throughout};
use metrics::clock::service::{Answer, Asker, ClockError};
use metrics::clock::wall;
use metrics::sample::Sample;
use metrics::{Point, Recorder, Value, decimal};
use simnet::delay::Micros;
use simnet::lab::{block_on, waiting};
use simnet::local::address::remote_advice;
use simnet::local::stop::Stop;
use simnet::text::{print_line, truncate, warn};
use std::collections::BTreeMap;
use std::process::ExitCode;
use std::time::Duration;
use tokio::task::spawn_blocking;
use tokio::time::timeout;
use zmq::endpoint;
use zmq::joiner::subscriber::Subscriber;
use zmq::relay::dead_host_note;

/// The base name of the default spool file, which buffers lines for the database.
const PROGRAM: &str = "subscribe";
/// The default port of the publisher's time service.
const CLOCK_PORT: u16 = 5557;
/// Topics are truncated to this many characters in the output.
const MAX_TOPIC_CHARS: usize = 100;
/// The timeout of the final clock offset measurement after an aborted run. It is short because the publisher
/// may have exited.
const ABORT_TIMEOUT: Duration = Duration::from_secs(1);
/// The timeout for reaching the time service again after an outage.
const RECONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// The arguments of `metrics subscribe`.
#[derive(Args)]
pub struct Arguments {
    /// The publisher: a host, or tcp://HOST:PORT.
    #[arg(short, long, default_value = "127.0.0.1")]
    publisher: String,
    /// The publisher's time service: a host, or tcp://HOST:PORT [default: the publisher's host]
    #[arg(short, long)]
    clock: Option<String>,
    /// A topic prefix to subscribe to; may be repeated [default: all topics]
    #[arg(short, long = "topic")]
    topics: Vec<String>,
    /// The tag `subscriber` of the points. Subscribers with equal names overwrite each other's points in a
    /// database [default: a random name]
    #[arg(long)]
    name: Option<String>,
    /// The number of time exchanges before and after the run. The fastest one gives the offset.
    #[arg(long, default_value_t = 16, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    exchanges: u32,
    /// Estimate the clock offset even if both programs run on the same machine.
    #[arg(long)]
    estimate: bool,
    /// The timeout for each wait on the publisher.
    #[arg(long, default_value = "30s")]
    timeout: Micros,
    #[command(flatten)]
    sinks: Sinks,
}

/// Runs the subscriber until the publisher's end marker arrives.
pub fn subscribe(arguments: &Arguments) -> Result<ExitCode> {
    block_on(subscribe_all(arguments))
}

/// Counts of the received messages.
#[derive(Default)]
struct MessageCounts {
    /// The number of recorded messages per topic.
    topics: BTreeMap<String, u64>,
    /// Messages that could not be parsed as a [`Sample`].
    unparsable: u64,
    /// Messages whose send time is 0, so that their latency cannot be computed.
    unstamped: u64,
    latencies: LatencySummary,
    /// The number of the first message that arrived. The publisher counts from 1.
    first_number: Option<u64>,
}

impl MessageCounts {
    /// Fails unless all `sent` messages have arrived.
    fn check_complete(&self, sent: u64) -> Result<()> {
        let received = self.topics.values().sum::<u64>() + self.unstamped;
        if received == sent {
            return Ok(());
        }
        let has_gap =
            self.first_number.is_some_and(|first| first.saturating_add(received + self.unparsable) <= sent);
        let note = dead_host_note();
        let cause = match &note {
            Some(note) => note,
            None if received + self.unparsable >= sent && received < sent => "the others could not be parsed",
            None if has_gap => {
                "some were lost after the first had arrived; next: look for a closed connection in the publisher's output"
            }
            None => "next: check that the publisher's --subscribers includes this subscriber",
        };
        bail!("received {received} of {sent} messages; {cause}")
    }
}

async fn subscribe_all(arguments: &Arguments) -> Result<ExitCode> {
    let wait: Duration = arguments.timeout.into();
    arguments.sinks.check(PROGRAM)?;
    if arguments.name.is_some() && arguments.sinks.is_empty() {
        warn("warning: ignoring --name, because there is no --file or --url");
    }
    let name = arguments.name.clone().unwrap_or_else(|| format!("sub-{:016x}", simnet::lab::fresh_seed()));
    let publisher = endpoint::endpoint(&arguments.publisher, 5556)?;
    let clock =
        endpoint::endpoint(&arguments.clock.clone().unwrap_or_else(|| clock_of(&publisher)), CLOCK_PORT)?;
    let awaited = format!(
        "the publisher's clock at {clock}; next: start `metrics publish`, or pass its addresses with -p and -c{}",
        remote_advice(&clock, "--host")
    );
    let mut asker = waiting::explain(awaited, Asker::connect(&clock, wait)).await.map_err(|error| {
        anyhow!("{error} (this is the --clock address, which the publisher prints on its first line)")
    })?;
    let before = asker.ask(arguments.exchanges as usize).await?;
    let clock_offset = offset(before, arguments.estimate);

    let everything = [String::new()];
    let topics = if arguments.topics.is_empty() { &everything[..] } else { &arguments.topics };
    let awaited = format!("the publisher at {publisher}; next: pass its address with -p");
    // The publisher starts at the join, so whatever this thread does after it delays the first messages.
    let queues = arguments.sinks.queues();
    let recorders = queues.recorders();
    let mut counts = MessageCounts::default();
    let sinks = arguments.sinks.clone();
    let mut subscriber = waiting::explain(awaited, Subscriber::join(&publisher, topics, wait)).await?;
    let mut stop = Stop::listen()?;

    // Open the sinks only now, so that the output file is untouched if joining fails.
    let opening = async {
        let recorders = spawn_blocking(move || sinks.start(PROGRAM, queues)).await??;
        print_line("joined");
        anyhow::Ok(recorders)
    };
    // This gives the publisher's message count, or `None` after Ctrl-C.
    let receiving = async {
        tokio::select! {
            ended = receive(&mut subscriber, &name, &recorders, clock_offset, &mut counts) => Ok(ended.map(Some)),
            () = stop.requested() => Ok(Ok(None)),
        }
    };
    let (recorders, ended) = tokio::try_join!(opening, receiving)?;

    // Write and report the recorded points in every case, even if the time service no longer replies.
    let saw_end_marker = matches!(ended, Ok(Some(_)));
    let final_timeout = if saw_end_marker { Duration::MAX } else { ABORT_TIMEOUT };
    let after = tokio::select! {
        after = timeout(final_timeout, estimate_after_run(asker, &clock, arguments.exchanges as usize)) => after.ok(),
        () = stop.requested(), if saw_end_marker => None,
    };

    for (topic, count) in &counts.topics {
        print_line(format_args!("{}: {}", truncate(topic, MAX_TOPIC_CHARS), counted(*count, "message")));
    }
    if let Some(line) = counts.latencies.line() {
        print_line(line);
    }
    if let Some(Ok(after)) = &after {
        print_line(clocks(before, *after, arguments.estimate));
    }
    if counts.unparsable > 0 {
        print_line(format_args!(
            "skipped {} that did not come from `metrics publish`",
            counted(counts.unparsable, "message")
        ));
    }
    if counts.unstamped > 0 {
        print_line(format_args!("skipped {} without a send time", counted(counts.unstamped, "message")));
    }

    let has_skipped_all = counts.topics.is_empty() && counts.unparsable + counts.unstamped > 0;
    if ended.is_err() && counts.topics.is_empty() && !has_skipped_all && !arguments.topics.is_empty() {
        warn(format_args!(
            "no message matched --topic {}; next: compare it with the publisher's topics",
            arguments.topics.join(", ")
        ));
    }

    let complete = recorders.finish(&mut stop).await?;
    let Some(sent) = ended? else { return Ok(stop.status(status_of(complete))) };
    if has_skipped_all {
        bail!("every message was skipped, so no latency was measured");
    }
    if arguments.topics.is_empty() {
        counts.check_complete(sent)?;
    }
    if let Some(Err(error)) = after {
        return Err(error.into());
    }
    Ok(stop.status(status_of(complete)))
}

/// Returns the default endpoint of the time service that belongs to the endpoint `publisher`.
fn clock_of(publisher: &str) -> String {
    match publisher.rsplit_once(':') {
        Some((host, _port)) if host.starts_with("tcp://") => format!("{host}:{CLOCK_PORT}"),
        _ => format!("tcp://127.0.0.1:{CLOCK_PORT}"),
    }
}

/// Records messages until the publisher's last one, and returns how many the publisher has sent.
async fn receive(
    subscriber: &mut Subscriber,
    name: &str,
    recorders: &[Recorder],
    clock_offset: Offset,
    counts: &mut MessageCounts,
) -> Result<u64> {
    let bar = progress(None, "messages received");
    loop {
        let frames = subscriber.recv().await?;
        let received_ns = wall::now_ns();
        let sample = if let [_, sample] = &frames[..] { Sample::read(sample).ok() } else { None };
        let Some(sample) = sample else {
            counts.unparsable += 1;
            continue;
        };
        if sample.end {
            bar.finish_and_clear();
            return Ok(sample.number);
        }
        bar.inc(1);
        counts.first_number.get_or_insert(sample.number);
        if sample.sent_ns == 0 {
            counts.unstamped += 1;
            continue;
        }
        let topic = String::from_utf8_lossy(&frames[0]).into_owned();
        for recorder in recorders {
            recorder.point(delivery(&topic, &sample, received_ns, clock_offset).tag("subscriber", name));
        }
        counts.latencies.record(one_way_ns(sample.sent_ns, received_ns, clock_offset));
        *counts.topics.entry(topic).or_default() += 1;
    }
}

/// Estimates the clock offset again after the run, and then notifies the publisher's time server that this
/// subscriber has finished, so that the publisher can exit.
async fn estimate_after_run(mut asker: Asker, clock: &str, exchanges: usize) -> Result<Answer, ClockError> {
    // Unlike the subscriber's socket, this one does not reconnect by itself after an outage.
    if dead_host_note().is_some() {
        asker = Asker::connect(clock, RECONNECT_TIMEOUT).await?;
    }
    let answer = asker.ask(exchanges).await?;
    asker.done().await?;
    Ok(answer)
}

/// Returns the offset to add to the local clock to get the publisher's. It is 0 if both programs run on the
/// same machine, unless `estimate` forces the use of the measured offset.
pub fn offset(answer: Answer, estimate: bool) -> Offset {
    if answer.same && !estimate { Offset { offset_ns: 0, error_ns: 0 } } else { answer.offset }
}

/// Builds the point for a received message. Its timestamp is the send time, which is unique per publisher.
fn delivery(topic: &str, sample: &Sample, received_ns: i64, offset: Offset) -> Point {
    Point::new("delivery")
        .tag("topic", topic)
        .tag("publisher", sample.publisher.as_str())
        .field("seq", Value::count(sample.number))
        .field("latency_ns", one_way_ns(sample.sent_ns, received_ns, offset))
        .field("error_ns", offset.error_ns)
        .field("size", Value::count(sample.size as u64))
        .at(sample.sent_ns)
}

/// Describes the clock error of the measured latencies.
fn clocks(before: Answer, after: Answer, estimate: bool) -> String {
    if before.same && !estimate {
        return "clocks: same machine, so one-way latencies have no offset error".to_string();
    }
    let combined = describe(throughout(before.offset, after.offset));
    let same = if before.same { " (same machine, so the true offset is 0)" } else { "" };
    format!(
        "clocks: before {}; after {}; throughout {combined}{same}; this error applies to every one-way latency",
        describe(before.offset),
        describe(after.offset)
    )
}

/// Formats an offset. Unlike its `Display`, this does not round a few nanoseconds to 0.
#[allow(clippy::float_arithmetic, clippy::cast_precision_loss, reason = "only for display")]
fn describe(offset: Offset) -> String {
    let offset_us = decimal::format(offset.offset_ns as f64 / 1e3, 1);
    let error_us = decimal::format(offset.error_ns as f64 / 1e3, 1);
    format!("offset {offset_us} µs, error at most {error_us} µs")
}
