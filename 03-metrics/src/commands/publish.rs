//! `metrics publish`: messages that contain their time of sending.

use super::options::{Recorders, Sinks};
use super::terminal::{counted, progress, status_of};
use anyhow::{Result, bail};
use clap::Args;
use metrics::clock::service::Clock;
use metrics::clock::wall;
use metrics::sample::Sample;
use metrics::stamp::Stamps;
use metrics::{Point, Value};
use simnet::delay::Micros;
use simnet::lab::block_on;
use simnet::local::stop::Stop;
use simnet::text::say;
use std::collections::BTreeSet;
use std::process::ExitCode;
use std::time::Duration;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep_until};
use zmq::endpoint;
use zmq::joiner::gate::is_welcome;
use zmq::joiner::publisher::Publisher;
use zmq::relay::lengths::LONGEST_MESSAGE;

/// The spool is named after this program.
const PROGRAM: &str = "publish";
/// How long subscribers are waited for after a run that has not come to its end.
const BRIEFLY: Duration = Duration::from_secs(2);

/// The arguments of `metrics publish`.
#[derive(Args)]
pub struct Arguments {
    /// The port to publish on; with 0 the system chooses a free one, and the first line says which.
    #[arg(short, long, default_value_t = 5556)]
    port: u16,
    /// The port at which subscribers ask for the time; with 0 the system chooses.
    #[arg(long, default_value_t = 5557)]
    clock_port: u16,
    /// The address to listen on. For subscribers on other machines, give one that they can reach, or 0.0.0.0.
    #[arg(long, default_value = "127.0.0.1")]
    host: String,
    /// The topics to publish, in turn; repeat the flag for each: -t a -t b.
    #[arg(short, long = "topic", default_values_t = [String::from("humidity"), String::from("temperature")])]
    topics: Vec<String>,
    /// The publisher's name.
    #[arg(short, long, default_value = "pub1")]
    name: String,
    /// How many messages.
    #[arg(short, long, default_value_t = 1000)]
    messages: u64,
    /// The pause between two messages; without one, as fast as possible.
    #[arg(long, default_value = "0us")]
    every: Micros,
    /// How long each message is, in bytes.
    #[arg(long, default_value_t = 64)]
    size: usize,
    /// How many subscribers to wait for, before the first message and after the last.
    #[arg(long, default_value_t = 1)]
    subscribers: usize,
    /// The longest time for any wait.
    #[arg(long, default_value = "60s")]
    patience: Micros,
    #[command(flatten)]
    sinks: Sinks,
}

/// Publishes.
pub fn publish(arguments: &Arguments) -> Result<ExitCode> {
    if arguments.topics.iter().any(|topic| topic.is_empty() || is_welcome(topic.as_bytes())) {
        bail!("read the topics {:?}, expected none that is empty or begins with `join/`", arguments.topics);
    }
    let topic = arguments.topics.iter().map(String::len).max().unwrap_or_default();
    if topic.saturating_add(arguments.size) > LONGEST_MESSAGE {
        bail!(
            "read the size {} and a topic of {topic} bytes, expected at most {LONGEST_MESSAGE} bytes together",
            arguments.size
        );
    }
    if arguments.name.is_empty() || arguments.name.len() > 255 {
        bail!("read a name of {} bytes, expected 1 to 255", arguments.name.len());
    }
    block_on(publish_all(arguments))
}

async fn publish_all(arguments: &Arguments) -> Result<ExitCode> {
    let patience: Duration = arguments.patience.into();
    arguments.sinks.check(PROGRAM)?;
    let mut publisher =
        Publisher::bind(&endpoint::endpoint(&arguments.host, arguments.port)?, patience).await?;
    let clock = Clock::tell(&endpoint::endpoint(&arguments.host, arguments.clock_port)?)?;
    say(format_args!("publishing on {}, clock on {}", publisher.endpoint, clock.endpoint));
    publisher.wait_for(arguments.subscribers).await?;
    let mut stop = Stop::listen()?;
    // Only now: if no subscriber comes, the file stays as it was.
    let recorders = arguments.sinks.start(PROGRAM)?;
    say(format_args!("{} joined", publisher.joined()));
    let mut sent = 0;
    let published = publish_messages(arguments, &mut publisher, &recorders, &mut stop, &mut sent).await;
    // Every ending writes the recorded points, and reports them.
    let topics: BTreeSet<&String> = arguments.topics.iter().collect();
    say(format_args!("published {} on {}", counted(sent, "message"), counted(topics.len() as u64, "topic")));
    recorders.point(
        &Point::new("published").tag("publisher", arguments.name.as_str()).field("count", Value::count(sent)),
    );
    let (subscribers, whole) = (arguments.subscribers, published.is_ok() && !stop.is_asked());
    let bound = if whole { patience } else { patience.min(BRIEFLY) };
    // Not on this thread: it runs the publisher's inbound proxy.
    let waited = spawn_blocking(move || clock.wait_for(subscribers, bound));
    let done = tokio::select! {
        done = waited => done?,
        () = stop.asked(), if whole => subscribers,
    };
    let complete = recorders.finish(&mut stop).await?;
    published?;
    if done < subscribers && whole {
        bail!(
            "{done} of {subscribers} subscribers have said that they are done within {patience:?}; are the others running?"
        );
    }
    Ok(stop.status(status_of(complete)))
}

/// Publishes all messages, or stops early if asked to, and then sends how many there were. `sent` counts them.
async fn publish_messages(
    arguments: &Arguments,
    publisher: &mut Publisher,
    recorders: &Recorders,
    stop: &mut Stop,
    sent: &mut u64,
) -> Result<()> {
    let took = recorders.latency("publish", &[("publisher", &arguments.name)])?;
    let bar = progress(Some(arguments.messages), "published");
    let stamps = Stamps::default();
    let sample = |number, end| Sample {
        end,
        number,
        sent_ns: stamps.next(wall::now_ns()),
        publisher: arguments.name.clone(),
        size: arguments.size,
    };
    let mut next = Instant::now();
    for number in 1..=arguments.messages {
        let topic = &arguments.topics[((number - 1) % arguments.topics.len() as u64) as usize];
        if arguments.every.0 > 0 {
            next += Duration::from(arguments.every);
            tokio::select! {
                () = sleep_until(next) => {}
                () = stop.asked() => {}
            }
        }
        if stop.is_asked() {
            break;
        }
        let sample = sample(number, false);
        let sent_ns = sample.sent_ns;
        publisher.publish(vec![topic.clone().into_bytes(), sample.to_bytes()]).await?;
        let took_ns = wall::now_ns().saturating_sub(sent_ns).max(0).unsigned_abs();
        took.iter().for_each(|took| {
            took.record_ns(took_ns);
        });
        *sent = number;
        bar.inc(1);
    }
    bar.finish_and_clear();
    for topic in &arguments.topics {
        let end = sample(*sent, true);
        publisher.publish(vec![topic.clone().into_bytes(), end.to_bytes()]).await?;
    }
    Ok(())
}
