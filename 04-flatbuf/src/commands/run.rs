//! `flatbuf run`: runs a publisher and its subscribers on this machine, and reports the result as the JSON
//! object that `cargo course run` expects from every lab.

use super::latencies::Latencies;
use super::terminal::now;
use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use flatbuf::limits::Limits;
use flatbuf::pubsub::publisher::{Plan, Publisher};
use flatbuf::pubsub::stream::Stream;
use flatbuf::pubsub::subscriber::{Subscriber, Told};
use flatbuf::sample::Sample;
use flatbuf::topic::write::Writer;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use simnet::campaign::parse_seed;
use simnet::delay::Micros;
use simnet::experiment::Experiment;
use simnet::lab::experiment;
use simnet::local::host_load::LoadMeter;
use simnet::report::{INVARIANT_VIOLATED, real_us_since, wall_clock};
use simnet::text::{print_line, warn};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;
use tokio::runtime::Builder;
use tokio::task::JoinSet;
use tokio::time::timeout;

/// The name of this lab's directory, which identifies the lab in the report of a run.
const LAB: &str = "04-flatbuf";
/// The invariant that a run checks.
const INVARIANT: &str =
    "a subscriber that subscribed before the first sample receives every sample exactly once, and then END";

/// The arguments of `flatbuf run`.
#[derive(Args)]
pub struct Arguments {
    /// The world to run in. This lab supports only `local`.
    #[arg(long, value_name = "WORLD")]
    on: String,
    /// The experiment file, which sets the roles and the time limit.
    #[arg(long, value_name = "FILE")]
    experiment: Option<PathBuf>,
    /// The seed to show in the report. This lab makes no random choices.
    #[arg(long, value_parser = parse_seed, default_value = "7", allow_hyphen_values = true)]
    seed: u64,
    /// Not supported: runs of this lab have no trace.
    #[arg(long, value_name = "FILE")]
    trace: Option<PathBuf>,
    /// Print the report as one line of JSON.
    #[arg(long)]
    json: bool,
}

/// The `[roles]` table of an experiment file.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Roles {
    subscribers: usize,
    samples: u32,
    length: u32,
    interval: Micros,
}

impl Default for Roles {
    fn default() -> Self {
        Roles { subscribers: 2, samples: 200, length: 5, interval: Micros(1000) }
    }
}

/// Runs the experiment and prints the report. The exit status is 1 if a subscriber missed anything.
pub fn run(arguments: &Arguments) -> Result<ExitCode> {
    if arguments.on != "local" {
        bail!(
            "unsupported world `{}`: this lab runs only in `local`; next: cargo course run 04 --on local, or start `flatbuf publish` and `flatbuf subscribe` separately",
            arguments.on
        );
    }
    // `cargo course run` passes the flag to every lab, and reports a missing trace itself.
    if arguments.trace.is_some() && std::env::var_os("COURSE_TOOL").is_none() {
        warn("ignoring --trace, because this lab does not run simnet processes and so records no trace");
    }

    let experiment = read(arguments)?;
    let roles = experiment.roles;
    let limit = Duration::from(experiment.limit);

    let meter = LoadMeter::start()?;
    let started = wall_clock();
    // Two worker threads let subscribers, which are tasks, run in parallel with the publisher.
    let runtime = Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()
        .context("could not start the async runtime")?;
    let result = runtime.block_on(async { timeout(limit, publish_and_subscribe(&roles, limit)).await });
    let streams = match result {
        Ok(streams) => streams?,
        Err(_) => bail!(
            "the run did not finish within {limit:?}; next: raise the experiment's `limit` above samples × interval"
        ),
    };
    let real_us = real_us_since(started);

    let mut report = report(arguments, &roles, &streams, real_us);
    report["host"] = json!(meter.finish());
    print_line(&if arguments.json { report.to_string() } else { format!("{report:#}") });
    let passed = streams.iter().all(|(stream, _)| is_complete(stream, &roles));
    Ok(if passed { ExitCode::SUCCESS } else { ExitCode::from(INVARIANT_VIOLATED) })
}

/// Loads and validates the experiment named on the command line, or the default experiment.
fn read(arguments: &Arguments) -> Result<Experiment<Roles>> {
    let experiment: Experiment<Roles> = experiment::load(arguments.experiment.as_deref())?;
    let roles = &experiment.roles;
    ensure!(
        (1..=100).contains(&roles.subscribers),
        "invalid subscribers = {}: expected 1 to 100",
        roles.subscribers
    );
    ensure!(roles.samples <= 10_000_000, "invalid samples = {}: expected at most 10000000", roles.samples);
    ensure!(roles.length <= 100_000, "invalid length = {}: expected at most 100000", roles.length);
    ensure!(
        experiment.faults.faults.is_empty(),
        "this lab runs on loopback and cannot inject faults; next: remove the faults from the experiment"
    );
    Ok(experiment)
}

/// The counters and latencies of one subscriber.
type SubscriberResult = (Stream, Latencies);

async fn publish_and_subscribe(roles: &Roles, max_wait: Duration) -> Result<Vec<SubscriberResult>> {
    let mut publisher = Publisher::bind("tcp://127.0.0.1:0", max_wait).await?;
    let mut tasks = JoinSet::new();
    for _ in 0..roles.subscribers {
        let endpoint = publisher.endpoint.clone();
        tasks.spawn(async move {
            let mut subscriber = Subscriber::connect(&endpoint, Limits::default(), max_wait).await?;
            let mut latencies = Latencies::default();
            let on_event = |event: Told<'_>| {
                if let Told::Sample { latency: Some(latency), .. } = event {
                    latencies.add(latency);
                }
            };
            let stream = subscriber.follow(now, on_event).await?;
            anyhow::Ok((stream, latencies))
        });
    }

    publisher.wait_for(roles.subscribers).await?;
    let plan = Plan {
        samples: roles.samples,
        length: roles.length,
        name: "DATA".to_string(),
        interval: roles.interval.into(),
    };
    publisher.publish(&plan, now, |_| {}).await?;

    let mut results = Vec::new();
    while let Some(done) = tasks.join_next().await {
        results.push(done.context("a subscriber panicked")??);
    }
    Ok(results)
}

fn is_complete(stream: &Stream, roles: &Roles) -> bool {
    stream.ended
        && stream.received == u64::from(roles.samples)
        && (stream.missed, stream.again, stream.odd, stream.refused) == (0, 0, 0, 0)
}

fn report(arguments: &Arguments, roles: &Roles, results: &[SubscriberResult], real_us: u64) -> Value {
    let latency_ns = Latencies::percentiles(results.iter().map(|(_, latencies)| latencies));
    let samples = u64::from(roles.samples);
    let subscribers = roles.subscribers as u64;
    let received: u64 = results.iter().map(|(stream, _)| stream.received).sum();
    let missed: u64 = results.iter().map(|(stream, _)| stream.missed).sum();
    let bytes = total_sample_bytes(roles);
    let end = Sample { ts: 1.0, ..Sample::end(roles.samples) };

    let violations: Vec<Value> = results
        .iter()
        .filter(|(stream, _)| !is_complete(stream, roles))
        .map(|(stream, _)| {
            json!({
                "rule": INVARIANT,
                "expected": format!("{samples} samples and END"),
                "got": format!("{stream}, END received: {}", stream.ended),
            })
        })
        .collect();

    let mut nodes = vec!["publisher".to_string()];
    nodes.extend((1..=subscribers).map(|number| format!("s{number}")));
    json!({
        "lab": LAB,
        "world": "local",
        "seed": arguments.seed,
        "nodes": nodes,
        "outcome": {
            "samples": samples,
            "received": received,
            "missed": missed,
            "latency_p50_us": latency_ns.map(|ns| ns.p50 as i64 / 1000),
            "latency_p90_us": latency_ns.map(|ns| ns.p90 as i64 / 1000),
            "latency_p99_us": latency_ns.map(|ns| ns.p99 as i64 / 1000),
            "latency_max_us": latency_ns.map(|ns| ns.max as i64 / 1000),
        },
        "violations": violations,
        "messages": {
            "Topic": { "count": samples * subscribers, "bytes": bytes * subscribers },
            "END": { "count": subscribers, "bytes": encoded_len(&end) * subscribers },
        },
        "faults": {},
        "trace_hash": "none: real sockets",
        "virtual_us": real_us,
        "real_us": real_us,
        "trace": Value::Null,
    })
}

/// Returns the number of bytes in all the samples that one subscriber is sent, excluding END.
fn total_sample_bytes(roles: &Roles) -> u64 {
    if roles.samples == 0 {
        return 0;
    }
    // The buffers of all samples have the same size, except that of sample 0: FlatBuffers omits its `seq_no`,
    // because 0 is the field's default.
    let first = Sample { ts: 1.0, ..Sample::numbered(0, "DATA", roles.length) };
    let later = Sample { ts: 1.0, ..Sample::numbered(1, "DATA", roles.length) };
    encoded_len(&first) + u64::from(roles.samples - 1) * encoded_len(&later)
}

fn encoded_len(sample: &Sample) -> u64 {
    Writer::default().write(sample).len() as u64
}
