//! Ventilator, worker, sink: `source`, `worker`, `sink`.

use super::terminal::{LINGER, say};
use anyhow::{Context, Result, bail};
use clap::{Args, Subcommand};
use futures_util::{Stream, StreamExt};
use simnet::campaign::parse_seed;
use simnet::delay::Micros;
use simnet::report::BROKEN;
use std::future::ready;
use std::io::Write;
use std::process::ExitCode;
use std::time::Duration;
use tokio::time::Instant;
use zeromq::{PullSocket, PushSocket, Socket, SocketEvent};
use zmq::attach;
use zmq::endpoint;
use zmq::linger;
use zmq::monitor::ledger::Event;
use zmq::monitor::watch::watch;
use zmq::pipeline::batch::Step;
use zmq::pipeline::message::LONGEST_NAME;
use zmq::pipeline::sink::collect;
use zmq::pipeline::source::{send_batch, wait_for_workers};
use zmq::pipeline::task::{Cost, tasks};
use zmq::pipeline::worker::work;
use zmq::relay::{Inbound, Rules, outbound};

/// The usual port of the source.
const TASKS: u16 = 5557;
/// The usual port of the sink.
const RESULTS: u16 = 5558;

/// The programs of `zmq pipeline`.
#[derive(Subcommand)]
pub enum Role {
    /// Push a batch of tasks to the workers, once they are there.
    Source(Source),
    /// Do tasks, and push their results to the sink.
    Worker(Worker),
    /// Pull the results of a batch, and say how long it took.
    Sink(Sink),
}

#[derive(Args)]
pub struct Source {
    /// The sink: a host, tcp://HOST:PORT or ipc://PATH.
    #[arg(default_value = "127.0.0.1")]
    sink: String,
    /// The port that workers connect to; with 0 the system chooses a free one, and the first line says which.
    #[arg(long, default_value_t = TASKS)]
    port: u16,
    /// The address to listen on, with port or path, instead of this machine's at --port.
    #[arg(long)]
    bind: Option<String>,
    /// How many workers to wait for.
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u32).range(1..=1000))]
    workers: u32,
    /// Wait also until Enter is pressed.
    #[arg(long)]
    enter: bool,
    /// How many tasks.
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    tasks: u32,
    /// The greatest length of a task, in milliseconds.
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=60_000))]
    longest: u32,
    /// The seed of the tasks, and the number of the batch: any 64-bit number, decimal or 0x….
    #[arg(long, value_parser = parse_seed, default_value = "7")]
    seed: u64,
    /// How long to wait for the sink, and for the workers.
    #[arg(long, default_value = "60s")]
    patience: Micros,
}

#[derive(Args)]
pub struct Worker {
    /// The source: a host, tcp://HOST:PORT or ipc://PATH.
    #[arg(default_value = "127.0.0.1", requires = "sink")]
    source: String,
    /// The sink: a host, tcp://HOST:PORT or ipc://PATH. Name both, or neither.
    #[arg(default_value = "127.0.0.1")]
    sink: String,
    /// The worker's name, a word.
    #[arg(long, default_value = "worker")]
    name: String,
    /// End after so many batches; without it, work on until ended.
    #[arg(long)]
    batches: Option<u64>,
    /// How long to wait for the first connection. When the source ends, the next one is waited for.
    #[arg(long, default_value = "60s")]
    patience: Micros,
}

#[derive(Args)]
pub struct Sink {
    /// The port; with 0 the system chooses a free one, and the first line says which.
    #[arg(long, default_value_t = RESULTS)]
    port: u16,
    /// The address to listen on, with port or path, instead of this machine's at --port.
    #[arg(long)]
    bind: Option<String>,
    /// How long to wait for each message.
    #[arg(long, default_value = "60s")]
    patience: Micros,
}

/// Runs a source, a worker or a sink.
pub async fn pipeline(role: Role) -> Result<ExitCode> {
    match role {
        Role::Source(source) => deal_out(&source).await,
        Role::Worker(worker) => labour(&worker).await,
        Role::Sink(sink) => gather(&sink).await,
    }
}

async fn deal_out(source: &Source) -> Result<ExitCode> {
    let patience: Duration = source.patience.into();
    let mut to_sink = PushSocket::new();
    let at = endpoint::endpoint(source.bind.as_deref().unwrap_or("127.0.0.1"), source.port)?;
    let (mut socket, mut events, mut inbound) = listen_for_workers(&at).await?;
    say(&format!("listening on {} (PUSH)", inbound.address));
    let outbound =
        outbound::connect(&mut to_sink, &endpoint::endpoint(&source.sink, RESULTS)?, patience).await?;
    let until = Instant::now() + patience;
    loop {
        let patience = until.saturating_duration_since(Instant::now());
        wait_for_workers(&mut events, source.workers as usize, patience).await?;
        if inbound.gone() == 0 {
            break;
        }
        // A PUSH never reads, so this one would also deal to workers that have gone. A new one takes its address.
        say("a worker has gone: the others connect again");
        let at = inbound.address.clone();
        drop(socket);
        inbound.close().await;
        (socket, events, inbound) = listen_for_workers(&at).await?;
    }
    let batch = tasks(source.seed, source.tasks, source.longest);
    let cost = Cost::of(&batch);
    say(&format!(
        "{} workers; {} tasks, expected cost {} ms, the longest {} ms",
        source.workers, source.tasks, cost.total_ms, cost.longest_ms
    ));
    if source.enter {
        say("press Enter to begin");
        tokio::task::spawn_blocking(|| std::io::stdin().read_line(&mut String::new())).await??;
    }
    send_batch(&mut socket, &mut to_sink, source.seed, batch, source.workers).await?;
    if linger::close(to_sink, LINGER).await.is_err()
        || outbound.finish(LINGER).await.is_err()
        || linger::close(socket, LINGER).await.is_err()
        || inbound.finish(LINGER).await.is_err()
    {
        bail!("some tasks could not be sent within {LINGER:?}; has a worker stopped reading?");
    }
    say("all sent");
    Ok(ExitCode::SUCCESS)
}

/// A socket for workers, its events, and its proxy.
async fn listen_for_workers(
    at: &str,
) -> Result<(PushSocket, impl Stream<Item = (Event, usize)> + use<>, Inbound)> {
    let mut socket = PushSocket::new();
    let events = watch(&mut socket);
    // A worker reads nothing while it works.
    let inbound = Inbound::with(at, &mut socket, Rules { stalled: None, ..Rules::default() }).await?;
    Ok((socket, events, inbound))
}

async fn labour(worker: &Worker) -> Result<ExitCode> {
    if !(1..=LONGEST_NAME).contains(&worker.name.len()) || worker.name.contains(char::is_whitespace) {
        bail!("read the name `{}`, expected a word of at most {LONGEST_NAME} bytes", worker.name);
    }
    let patience = worker.patience.into();
    let (source, sink) =
        (endpoint::endpoint(&worker.source, TASKS)?, endpoint::endpoint(&worker.sink, RESULTS)?);
    let (mut tasks, mut results) = (PullSocket::new(), PushSocket::new());
    let mut events = attach::watch(&mut tasks);
    // Connect to the sink first: the source takes every connected worker for a ready one.
    let mut outbound = outbound::connect(&mut results, &sink, patience).await?;
    outbound::connect(&mut tasks, &source, patience).await?;
    say(&format!("{} is ready", worker.name));
    let mut batches = 0;
    while worker.batches.is_none_or(|all| batches < all) {
        let odd = |why| say(&format!("passed over: {why}"));
        let is_lost = |event| ready(matches!(event, SocketEvent::Disconnected(_)));
        tokio::select! {
            // Finish all earlier tasks before handling the source's end.
            biased;
            worked = work(&mut tasks, &mut results, &worker.name, odd) => {
                let worked = worked.with_context(|| format!("could not send a result to {sink}; is the sink still running?"))?;
                say(&format!("{} tasks, {} ms", worked.tasks, worked.ms));
                batches += 1;
            }
            _ = events.by_ref().any(is_lost) => {
                // A PULL does not connect again. The next source has connected to its sink before it waits for workers.
                let done = std::mem::replace(&mut results, PushSocket::new());
                let _ = linger::close(done, LINGER).await;
                let _ = outbound.finish(LINGER).await;
                attach::connect_again(&mut tasks, &source).await;
                outbound = outbound::connect(&mut results, &sink, patience).await?;
                say(&format!("{} is ready", worker.name));
            }
        }
    }
    if linger::close(results, LINGER).await.is_err() || outbound.finish(LINGER).await.is_err() {
        bail!("some results could not be sent within {LINGER:?}; has the sink stopped reading?");
    }
    Ok(ExitCode::SUCCESS)
}

async fn gather(sink: &Sink) -> Result<ExitCode> {
    let mut socket = PullSocket::new();
    let at = endpoint::endpoint(sink.bind.as_deref().unwrap_or("127.0.0.1"), sink.port)?;
    let inbound = Inbound::open(&at, &mut socket).await?;
    say(&format!("listening on {} (PULL)", inbound.address));
    let mut results = 0;
    let told = |step: &Step| {
        if matches!(step, Step::Result | Step::Complete) {
            results += 1;
            let mut out = std::io::stdout().lock();
            let _ = write!(out, "{}", if results % 10 == 1 { ':' } else { '.' }).and_then(|()| out.flush());
        }
    };
    let odd = |why| say(&format!("passed over: {why}"));
    let report = collect(&mut socket, sink.patience.into(), told, odd).await;
    say("");
    let report = report?;
    for (worker, tasks) in &report.by_worker {
        say(&format!("{worker}: {tasks} results"));
    }
    say(&format!(
        "elapsed {} ms for {} ms of work: speed-up {}, at best {}",
        report.elapsed_us / 1000,
        report.cost.total_ms,
        report.speed_up,
        report.best
    ));
    if report.speed_up.is_near(report.best) {
        return Ok(ExitCode::SUCCESS);
    }
    say("that is not within 15 percent of the best");
    Ok(ExitCode::from(BROKEN))
}
