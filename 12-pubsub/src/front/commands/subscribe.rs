//! `pubsub subscribe`: prints the messages of a topic. Provided code.

use super::flags::{Qos, Target, explain, history_depth};
use super::remote::Remote;
use anyhow::Context;
use pubsub::service::client::{Event, Filter, Request, show};
use simnet::lab::block_on;
use simnet::local::child::Signals;
use simnet::report::{INTERRUPTED, print_error};
use simnet::text::{plural, warn};
use std::io::{self, BufWriter, ErrorKind, Write};
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::mpsc;

/// The maximum number of events that are printed before they are acknowledged.
const BATCH: usize = 256;

/// Print the messages of a topic, one per line
///
/// Missed messages are reported on standard error, and make the exit status 1.
#[derive(clap::Args, Clone, Debug)]
pub struct Subscribe {
    #[command(flatten)]
    target: Target,
    /// Exit after this many messages [default: run until Ctrl-C]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    count: Option<u64>,
    #[command(flatten)]
    qos: Qos,
    /// DURABILITY: start with up to this many earlier messages of each stream (one topic with one offered QoS)
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = history_depth())]
    history: u32,
}

impl Subscribe {
    /// Prints messages until there have been `--count`, standard output is closed, or a signal arrives.
    ///
    /// # Errors
    /// Fails if the gateway cannot be reached, or if standard output cannot be written.
    pub fn run(self) -> anyhow::Result<ExitCode> {
        let topic = self.target.topic()?;
        block_on(async {
            let mut signals = Signals::listen()?;
            let filter = Some(Filter::Exact(topic.clone()));
            let first = Request::Listen { request: self.qos.request(self.history), filter };
            let mut remote = tokio::select! {
                remote = Remote::open(&self.target.gateway, &first) => remote?,
                () = signals.arrive() => return Ok(ExitCode::from(INTERRUPTED)),
            };
            warn(format_args!("subscribed to {}", show(&topic)));

            // A thread prints, so that heartbeats continue while standard output blocks. The gateway bounds
            // the events that have not been acknowledged, and with them both channels.
            let (events_tx, events) = mpsc::unbounded_channel();
            let (printed_tx, mut printed) = mpsc::unbounded_channel();
            let limit = self.count.unwrap_or(u64::MAX);
            let missed = Arc::new(AtomicU64::new(0));
            let printer = Printer { remaining: limit, missed: missed.clone() };
            let printer = tokio::task::spawn_blocking(move || printer.run(events, &printed_tx));

            let mut events_tx = Some(events_tx);
            let mut status = ExitCode::SUCCESS;
            loop {
                tokio::select! {
                    () = signals.arrive() => {
                        if self.count.is_some() {
                            status = ExitCode::from(INTERRUPTED);
                        }
                        break;
                    }
                    count = printed.recv() => match count {
                        Some(count) => remote.connection.send(&Request::Ack(count)),
                        None => match printer.await? {
                            Err(error) if error.kind() == ErrorKind::BrokenPipe => break,
                            result => {
                                result.context("cannot write to standard output")?;
                                break;
                            }
                        },
                    },
                    event = remote.next(), if events_tx.is_some() => match (event, &events_tx) {
                        (Ok(Some(Event::Incompatible { topic, policy })), _) => warn(format_args!(
                            "warning: a publisher of {} is not received; {}",
                            show(&topic),
                            explain(policy)
                        )),
                        (Ok(Some(event @ (Event::Message { .. } | Event::Gap { .. }))), Some(events_tx)) => {
                            // This fails only if the printer has stopped, which the branch above handles.
                            let _ = events_tx.send(event);
                        }
                        (Ok(_), _) => {}
                        // The printer stops once it has printed what has already arrived.
                        (Err(error), _) => {
                            print_error(format_args!("{error:#}"));
                            events_tx = None;
                            status = ExitCode::FAILURE;
                        }
                    },
                }
            }

            remote.connection.close().await;
            let missed = missed.load(Ordering::Relaxed);
            if missed > 0 {
                warn(format_args!("missed {} in total", plural(missed, "message")));
                return Ok(ExitCode::FAILURE);
            }
            Ok(status)
        })
    }
}

/// Writes messages to standard output, and gaps to standard error.
struct Printer {
    /// The number of messages after which the command exits.
    remaining: u64,
    missed: Arc<AtomicU64>,
}

impl Printer {
    /// Prints `events`, and sends the size of each batch to `printed` once it has been flushed.
    fn run(
        mut self,
        mut events: mpsc::UnboundedReceiver<Event>,
        printed: &mpsc::UnboundedSender<usize>,
    ) -> io::Result<()> {
        let mut out = BufWriter::new(io::stdout().lock());
        let mut batch = Vec::new();
        loop {
            let limit = self.remaining.min(BATCH as u64) as usize;
            let count = events.blocking_recv_many(&mut batch, limit);
            if count == 0 {
                // The channel is closed, or `remaining` has reached 0.
                break;
            }
            for event in batch.drain(..) {
                match event {
                    Event::Message { payload, .. } => {
                        out.write_all(&payload)?;
                        out.write_all(b"\n")?;
                        self.remaining -= 1;
                    }
                    Event::Gap { topic, count } => {
                        out.flush()?;
                        self.missed.fetch_add(count, Ordering::Relaxed);
                        warn(format_args!("gap: missed {} on {}", plural(count, "message"), show(&topic)));
                    }
                    _ => {}
                }
            }
            out.flush()?;
            let _ = printed.send(count);
        }
        Ok(())
    }
}
