//! `metrics run`: runs a publisher and a subscriber in one process, and prints the JSON report that
//! `cargo course run` expects.

use super::terminal::status_of;
use anyhow::{Result, bail};
use clap::Args;
use metrics::clock::wall;
use metrics::query::{Groups, Query, figures};
use metrics::sample::Sample;
use metrics::stamp::Stamps;
use metrics::{MemorySink, Options, Point, Recorder};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Value, json};
use simnet::campaign::parse_seed;
use simnet::lab::{block_on, experiment};
use simnet::local::host_load::LoadMeter;
use simnet::report::{real_us_since, wall_clock};
use simnet::text::{print_line, warn};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;
use zmq::joiner::publisher::Publisher;
use zmq::joiner::subscriber::Subscriber;
use zmq::relay::lengths::MAX_MESSAGE_BYTES;

/// The lab's directory, which identifies it in the report.
const LAB: &str = "03-metrics";
/// The timeout for joining, for each message, and for the recorder's shutdown.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The arguments of `metrics run`.
#[derive(Args)]
pub struct Arguments {
    /// The world to run in. This lab supports only `local`.
    #[arg(long, value_name = "WORLD")]
    on: String,
    /// An experiment file that sets `messages`, `topics` and `size`.
    #[arg(long, value_name = "FILE")]
    experiment: Option<PathBuf>,
    /// The seed. It is only copied to the report, because this lab uses no simulation.
    #[arg(long, value_parser = parse_seed, default_value = "7", allow_hyphen_values = true)]
    seed: u64,
    /// The transport. This lab supports only `zmq`.
    #[arg(long, default_value = "zmq")]
    transport: String,
    /// Not supported: runs of this lab have no trace.
    #[arg(long, value_name = "FILE")]
    trace: Option<PathBuf>,
    /// Print one JSON object on the last line.
    #[arg(long)]
    json: bool,
}

/// The contents of an experiment file.
#[derive(Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Experiment {
    /// A description for readers of the file.
    title: String,
    /// Accepted for compatibility with other labs, and ignored.
    seed: IgnoredAny,
    messages: u64,
    topics: Vec<String>,
    size: usize,
}

impl Default for Experiment {
    fn default() -> Self {
        let topics = vec!["humidity".to_string(), "temperature".to_string()];
        Experiment { title: String::new(), seed: IgnoredAny, messages: 10_000, topics, size: 64 }
    }
}

/// Runs the experiment and prints its report.
pub fn run(arguments: &Arguments) -> Result<ExitCode> {
    if arguments.on != "local" {
        bail!(
            "unsupported world `{}`: this lab measures real clocks, so it runs only on `local`; next: cargo course run 03 --on local",
            arguments.on
        );
    }
    if arguments.transport != "zmq" {
        bail!("unsupported transport `{}`: expected zmq", arguments.transport);
    }
    // `cargo course run` passes the flag to every lab, and reports a missing trace itself.
    if arguments.trace.is_some() && std::env::var_os("COURSE_TOOL").is_none() {
        warn("ignoring --trace, because this lab does not run simnet processes and so records no trace");
    }

    let config = match &arguments.experiment {
        None => Experiment::default(),
        Some(path) => experiment::read(path)?,
    };
    let in_range = (1..=1_000_000).contains(&config.messages) && (1..=100).contains(&config.topics.len());
    let topic_bytes = config.topics.iter().map(String::len).max().unwrap_or_default();
    let is_too_long = topic_bytes.saturating_add(config.size) > MAX_MESSAGE_BYTES;
    if !in_range || config.topics.contains(&String::new()) || is_too_long {
        bail!(
            "invalid experiment with {} messages of {} bytes on {} topics: expected 1 to 1000000 messages, at most {MAX_MESSAGE_BYTES} bytes including the topic, and 1 to 100 non-empty topics",
            config.messages,
            config.size,
            config.topics.len()
        );
    }

    let meter = LoadMeter::start()?;
    let started = wall_clock();
    let points = block_on(measure(&config))?;
    let real_us = real_us_since(started);

    let mut report = as_json(arguments, &config, &points, real_us);
    report["host"] = json!(meter.finish());
    print_line(if arguments.json { report.to_string() } else { format!("{report:#}") });
    Ok(status_of(report["violations"] == json!([])))
}

/// Publishes and subscribes in one process, and returns the recorded points.
async fn measure(config: &Experiment) -> Result<Vec<Point>> {
    let mut publisher = Publisher::bind("tcp://127.0.0.1:0", TIMEOUT).await?;
    let at = publisher.endpoint.clone();
    let everything = [String::new()];
    let (joined, waited) = tokio::join!(Subscriber::join(&at, &everything, TIMEOUT), publisher.wait_for(1));
    waited?;
    let mut subscriber = joined?;

    let sink = MemorySink::default();
    let capacity = usize::try_from(config.messages)?;
    let (recorder, drain) = Recorder::start(sink.clone(), Options { capacity, ..Options::default() });

    let publish = async {
        let stamps = Stamps::default();
        for number in 1..=config.messages {
            let topic = config.topics[((number - 1) % config.topics.len() as u64) as usize].clone();
            let sent_ns = stamps.next(wall::now_ns());
            let sample =
                Sample { end: false, number, sent_ns, publisher: "pub1".to_string(), size: config.size };
            publisher.publish(vec![topic.into_bytes(), sample.to_bytes()]).await?;
        }
        anyhow::Ok(())
    };

    let receive = async {
        for _ in 0..config.messages {
            let frames = subscriber.recv().await?;
            let received_ns = wall::now_ns();
            let [topic, sample] = &frames[..] else {
                bail!("received a message of {} frames, but expected 2", frames.len())
            };
            let sample = Sample::read(sample)?;
            let point = Point::new("delivery").tag("topic", String::from_utf8_lossy(topic));
            let latency_ns = received_ns.saturating_sub(sample.sent_ns);
            recorder.point(
                point
                    .field("seq", metrics::Value::count(sample.number))
                    .field("latency_ns", latency_ns)
                    .at(sample.sent_ns),
            );
        }
        anyhow::Ok(())
    };

    let (published, received) = tokio::join!(publish, receive);
    published?;
    received?;

    let summary = drain.finish(TIMEOUT);
    if !summary.is_complete() {
        bail!("some points were not recorded: {summary}");
    }
    Ok(sink.points())
}

fn as_json(arguments: &Arguments, config: &Experiment, points: &[Point], real_us: u64) -> Value {
    let query = Query { field: "latency_ns".to_string(), by: vec!["topic".to_string()], ..Query::default() };
    let mut groups = Groups::default();
    for point in points {
        query.add(point, &mut groups);
    }

    let mut outcome = serde_json::Map::new();
    for (topic, samples) in &groups.samples {
        let stats = figures(samples).expect("a group has samples").values;
        let figures = json!({"count": stats.count, "p50_ns": stats.p50, "p90_ns": stats.p90, "p99_ns": stats.p99, "max_ns": stats.max});
        outcome.insert(topic.concat(), figures);
    }
    outcome.insert("clocks".to_string(), json!("one process, one clock"));

    let mut violations = Vec::new();
    if points.len() as u64 != config.messages {
        let rule = "each message that was sent is recorded once";
        violations.push(
            json!({"rule": rule, "expected": config.messages.to_string(), "got": points.len().to_string()}),
        );
    }

    let bytes = config.messages * config.size as u64;
    json!({
        "lab": LAB, "world": "local", "seed": arguments.seed, "nodes": ["pub1", "sub1"], "outcome": outcome,
        "violations": violations, "messages": {"Sample": {"count": config.messages, "bytes": bytes}}, "faults": {},
        "trace_hash": "0x0000000000000000", "virtual_us": real_us, "real_us": real_us, "trace": Value::Null,
        "transport": arguments.transport,
    })
}
