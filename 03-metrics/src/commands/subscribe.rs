//! `metrics subscribe`: how long messages were on the way.

use super::options::{Recorders, Sinks};
use super::terminal::{counted, progress, status_of};
use anyhow::{Result, anyhow, bail};
use clap::Args;
use metrics::clock::offset::{Offset, one_way_ns, throughout};
use metrics::clock::service::{Answer, Asker, ClockError};
use metrics::clock::wall;
use metrics::sample::Sample;
use metrics::{Point, Value};
use simnet::delay::Micros;
use simnet::lab::block_on;
use simnet::local::stop::Stop;
use simnet::text::{say, short};
use std::collections::BTreeMap;
use std::process::ExitCode;
use std::time::Duration;
use tokio::time::timeout;
use zmq::endpoint;
use zmq::joiner::subscriber::Subscriber;

/// The spool is named after this program.
const PROGRAM: &str = "subscribe";
/// The most characters of a topic that are shown.
const NAME: usize = 100;
/// How long the clock may take after a run that was cut short: the publisher may be gone.
const BRIEFLY: Duration = Duration::from_secs(1);

/// The arguments of `metrics subscribe`.
#[derive(Args)]
pub struct Arguments {
    /// The publisher: a host, or tcp://HOST:PORT.
    #[arg(short, long, default_value = "127.0.0.1")]
    publisher: String,
    /// The publisher's clock: a host, or tcp://HOST:PORT.
    #[arg(short, long, default_value = "127.0.0.1")]
    clock: String,
    /// The prefixes of the topics to subscribe to; repeat the flag for each. Without one, everything.
    #[arg(short, long = "topic")]
    topics: Vec<String>,
    /// How often to ask for the time, before and after; the quickest answer counts.
    #[arg(long, default_value_t = 16, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    exchanges: u32,
    /// Estimate the offset even where both programs have the same clock.
    #[arg(long)]
    estimate: bool,
    /// The longest time for any wait.
    #[arg(long, default_value = "30s")]
    patience: Micros,
    #[command(flatten)]
    sinks: Sinks,
}

/// Subscribes.
pub fn subscribe(arguments: &Arguments) -> Result<ExitCode> {
    block_on(subscribe_all(arguments))
}

/// The received messages.
#[derive(Default)]
struct Heard {
    /// How many messages of each topic.
    topics: BTreeMap<String, u64>,
    /// Messages that are no samples.
    passed_over: u64,
    /// Samples without their time of sending.
    unstamped: u64,
}

async fn subscribe_all(arguments: &Arguments) -> Result<ExitCode> {
    let patience: Duration = arguments.patience.into();
    arguments.sinks.check(PROGRAM)?;
    let clock = endpoint::endpoint(&arguments.clock, 5557)?;
    let mut asker = Asker::connect(&clock, patience).await.map_err(|error| {
        anyhow!("{error} (Where the publisher's clock is, its first line says: name it with --clock.)")
    })?;
    let before = asker.ask(arguments.exchanges as usize).await?;
    let used = offset(before, arguments.estimate);
    let everything = [String::new()];
    let topics = if arguments.topics.is_empty() { &everything[..] } else { &arguments.topics };
    let mut subscriber =
        Subscriber::join(&endpoint::endpoint(&arguments.publisher, 5556)?, topics, patience).await?;
    let mut stop = Stop::listen()?;
    // Only now: a subscriber that could not join leaves the file as it was.
    let recorders = arguments.sinks.start(PROGRAM)?;
    say("joined");
    let mut heard = Heard::default();
    let ended = tokio::select! {
        ended = receive(&mut subscriber, &recorders, used, &mut heard) => ended.map(Some),
        () = stop.asked() => Ok(None),
    };
    // Every ending writes the recorded points, and reports them, even if the clock does not answer now.
    let bound = if matches!(ended, Ok(Some(_))) { Duration::MAX } else { BRIEFLY };
    let after = tokio::select! {
        after = timeout(bound, ask_again(asker, arguments.exchanges as usize)) => after.ok(),
        () = stop.asked(), if bound > BRIEFLY => None,
    };
    for (topic, count) in &heard.topics {
        say(format_args!("{}: {}", short(topic, NAME), counted(*count, "message")));
    }
    if let Some(Ok(after)) = &after {
        say(clocks(before, *after, arguments.estimate));
    }
    if heard.passed_over > 0 {
        say(format_args!(
            "{} messages were none of `metrics publish`, and were passed over",
            heard.passed_over
        ));
    }
    if heard.unstamped > 0 {
        say(format_args!("{} messages do not say when they were sent, and have no latency", heard.unstamped));
    }
    let complete = recorders.finish(&mut stop).await?;
    let Some(sent) = ended? else { return Ok(stop.status(status_of(complete))) };
    after.transpose()?;
    let all: u64 = heard.topics.values().sum::<u64>() + heard.unstamped;
    if arguments.topics.is_empty() && all != sent {
        bail!("{all} of {sent} messages came; were they published before all had joined?");
    }
    Ok(stop.status(status_of(complete)))
}

/// Records messages until the publisher's last one, and returns how many the publisher has sent.
async fn receive(
    subscriber: &mut Subscriber,
    recorders: &Recorders,
    used: Offset,
    heard: &mut Heard,
) -> Result<u64> {
    let bar = progress(None, "messages received");
    loop {
        let frames = subscriber.recv().await?;
        let received_ns = wall::now_ns();
        let sample = if let [_, sample] = &frames[..] { Sample::read(sample).ok() } else { None };
        let Some(sample) = sample else {
            heard.passed_over += 1;
            continue;
        };
        if sample.end {
            bar.finish_and_clear();
            return Ok(sample.number);
        }
        bar.inc(1);
        if sample.sent_ns == 0 {
            heard.unstamped += 1;
            continue;
        }
        let topic = String::from_utf8_lossy(&frames[0]).into_owned();
        recorders.point(&delivery(&topic, &sample, received_ns, used));
        *heard.topics.entry(topic).or_default() += 1;
    }
}

/// Measures the clocks' offset after the run; then the publisher may end.
async fn ask_again(mut asker: Asker, exchanges: usize) -> Result<Answer, ClockError> {
    let answer = asker.ask(exchanges).await?;
    asker.done().await?;
    Ok(answer)
}

/// The offset to add to our clock to get the publisher's.
fn offset(answer: Answer, estimate: bool) -> Offset {
    if answer.same && !estimate { Offset { offset_ns: 0, error_ns: 0 } } else { answer.offset }
}

/// The point of a message. Its time is that of the sending, which no other message of this publisher has.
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

/// A note on the accuracy of the latencies.
fn clocks(before: Answer, after: Answer, estimate: bool) -> String {
    if before.same && !estimate {
        return "clocks: one machine, one clock; one-way latencies have no error from offsets".to_string();
    }
    let whole = throughout(before.offset, after.offset);
    let same = if before.same { " (one machine, one clock: the truth is 0)" } else { "" };
    format!(
        "clocks: before {}; after {}; throughout {whole}{same}: each one-way latency is known no better",
        before.offset, after.offset
    )
}
