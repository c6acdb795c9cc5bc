//! `pubsub publish`: publishes the lines of standard input. Provided code.

use super::flags::{DEFAULT_HISTORY, Qos, Target, explain, history_depth};
use super::input::read_lines;
use super::remote::Remote;
use anyhow::bail;
use pubsub::contract::{Offer, Ownership};
use pubsub::service::client::{
    Bytes, Event, Loss, MAX_PAYLOAD_BYTES, MAX_TOPIC_BYTES, MAX_UNSETTLED_BYTES, Request, Wait, cost, show,
};
use simnet::lab::{block_on, duration_flag};
use simnet::local::child::Signals;
use simnet::report::{INTERRUPTED, print_error};
use simnet::text::{plural, warn};
use std::io::{self, IsTerminal};
use std::process::ExitCode;
use tokio::sync::mpsc;

/// The number of seconds without progress after which the command prints what it is waiting for.
const NOTICE_AFTER_SECONDS: u64 = 2;
/// The cost of the unsettled lines at which the command stops sending. Even with one more line, the gateway then keeps
/// reading the connection, so that the command's heartbeats do not wait behind its lines.
const WINDOW_BYTES: usize = MAX_UNSETTLED_BYTES - MAX_PAYLOAD_BYTES - 2 * MAX_TOPIC_BYTES;

/// Publish each line of standard input as a message
///
/// A line may have up to 1 MiB. Input is read only as fast as the slowest reliable subscriber accepts it.
///
/// The exit status is 0 once every reliable subscriber that is still connected has acknowledged every line, and
/// 1 if a line was shadowed by another exclusive publisher, lost on the way to such a subscriber, or not
/// confirmed. Lines that reach no subscriber, or miss one that is best effort or has disconnected, are a
/// failure only if they reach fewer than --subscribers.
#[derive(clap::Args, Clone, Debug)]
pub struct Publish {
    #[command(flatten)]
    target: Target,
    /// Wait until the topic has this many subscribers, and fail if a line reaches fewer
    #[arg(long, value_name = "N", default_value_t = 0)]
    subscribers: u32,
    /// Fail if no line is confirmed for this long (seconds, or with a unit); 0 waits forever
    #[arg(long, value_name = "SECONDS", default_value_t = 30, value_parser = duration_flag::whole_seconds(..))]
    timeout: u64,
    #[command(flatten)]
    qos: Qos,
    /// DURABILITY: how many of the latest messages to retain for late subscribers and retransmissions
    #[arg(long, value_name = "N", default_value_t = DEFAULT_HISTORY, value_parser = history_depth())]
    history: u32,
    /// OWNERSHIP_STRENGTH: the exclusive publisher with the highest strength owns the topic
    #[arg(long, value_name = "N", default_value_t = 0, requires = "exclusive")]
    strength: u32,
}

/// The number of lines in each state.
#[derive(Default)]
struct Counts {
    sent: u64,
    settled: u64,
    shadowed: u64,
    missed: u64,
    /// Lines that reached fewer subscribers than `--subscribers`.
    too_few: u64,
    /// Lines that reached no subscriber, although none of the above applies.
    unreceived: u64,
    /// Lines that a reliable subscriber had not acknowledged when it disconnected.
    abandoned: u64,
    max_receivers: u32,
}

impl Publish {
    /// Publishes until the input ends, and then waits until all lines have settled.
    ///
    /// # Errors
    /// Fails if the gateway cannot be reached or refuses the QoS, or if the input cannot be read.
    pub fn run(self) -> anyhow::Result<ExitCode> {
        let topic = self.target.topic()?;
        let offer = self.qos.offer(self.history, self.strength);
        block_on(async {
            let mut signals = Signals::listen()?;
            let first = Request::Offer { offer, min_subscribers: self.subscribers };
            let mut remote = tokio::select! {
                remote = Remote::open(&self.target.gateway, &first) => remote?,
                () = signals.arrive() => return Ok(ExitCode::from(INTERRUPTED)),
            };
            if io::stdin().is_terminal() {
                warn(format_args!(
                    "publishing on {}; type one message per line, and end with Ctrl-D",
                    show(&topic)
                ));
            }
            let (lines_tx, lines) = mpsc::channel(16);
            let input = tokio::task::spawn_blocking(move || read_lines(&lines_tx));
            let mut counts = Counts::default();
            let transferred = tokio::select! {
                transferred = self.transfer(&topic, lines, &mut remote, &mut counts) => Some(transferred),
                () = signals.arrive() => None,
            };
            let is_delivered = self.report(&topic, &offer, &counts);
            match transferred {
                None => return Ok(ExitCode::from(INTERRUPTED)),
                Some(Ok(())) => input.await??,
                Some(Err(error)) => {
                    print_error(format_args!("{error:#}"));
                    return Ok(ExitCode::FAILURE);
                }
            }
            remote.connection.close().await;
            Ok(if is_delivered { ExitCode::SUCCESS } else { ExitCode::FAILURE })
        })
    }

    /// Sends `lines`, and returns when all of them have settled.
    async fn transfer(
        &self,
        topic: &Bytes,
        mut lines: mpsc::Receiver<Bytes>,
        remote: &mut Remote,
        counts: &mut Counts,
    ) -> anyhow::Result<()> {
        let mut has_input = true;
        let mut stalled_seconds = 0;
        let mut unsettled_bytes = 0;
        while has_input || counts.settled < counts.sent {
            let has_room = unsettled_bytes < WINDOW_BYTES && !remote.connection.is_full();
            tokio::select! {
                line = lines.recv(), if has_input && has_room => match line {
                    Some(payload) => {
                        unsettled_bytes += cost(topic) + cost(&payload);
                        remote.connection.send(&Request::Publish { topic: topic.clone(), payload });
                        counts.sent += 1;
                    }
                    None => has_input = false,
                },
                event = remote.next() => match event? {
                    Some(Event::Settled { cost, receivers, loss }) => {
                        unsettled_bytes -= cost;
                        counts.settle(receivers, loss, self.subscribers);
                        stalled_seconds = 0;
                    }
                    Some(Event::Incompatible { policy, .. }) => warn(format_args!(
                        "warning: a subscriber of {} receives nothing from this publisher; {}",
                        show(topic),
                        explain(policy)
                    )),
                    // The gateway sends its status once per second.
                    Some(Event::Status(Some(wait))) => {
                        stalled_seconds += 1;
                        if self.timeout > 0 && stalled_seconds > self.timeout {
                            let timeout = self.timeout;
                            let wait = self.describe(wait);
                            bail!("gave up after {timeout}s (--timeout) of waiting for {wait}");
                        }
                        if stalled_seconds == NOTICE_AFTER_SECONDS + 1 {
                            warn(format_args!("waiting for {}", self.describe(wait)));
                        }
                    }
                    _ => {}
                },
            }
        }
        Ok(())
    }

    fn describe(&self, wait: Wait) -> String {
        match wait {
            Wait::Subscribers(count) => {
                format!("{} (the topic has {count})", plural(self.subscribers, "subscriber"))
            }
            Wait::SlowSubscriber => "a subscriber that is not reading its messages".to_string(),
            Wait::Brokers => "the brokers".to_string(),
        }
    }

    /// Prints what has happened to the lines, and returns whether all were delivered as promised.
    fn report(&self, topic: &Bytes, offer: &Offer, counts: &Counts) -> bool {
        let mut summary = format!("published {} on {}", plural(counts.settled, "line"), show(topic));
        if counts.max_receivers > 0 {
            summary += &format!(" to {}", plural(counts.max_receivers, "subscriber"));
        }
        if counts.unreceived > 0 {
            summary += &format!("; {} reached no subscriber", counts.unreceived);
            if offer.history > 0 && offer.ownership == Ownership::Shared {
                summary += ", but `pubsub subscribe --history N` receives the latest ones";
            }
        }
        warn(summary);
        if counts.abandoned > 0 {
            let lines = plural(counts.abandoned, "line");
            warn(format_args!("warning: a reliable subscriber disconnected without acknowledging {lines}"));
        }
        let failures = [
            (counts.shadowed, "not delivered, because another exclusive publisher owned the topic"),
            (counts.missed, "lost on the way to a subscriber"),
            (counts.too_few, "received by fewer subscribers than --subscribers requires"),
            (counts.sent - counts.settled, "not confirmed, so possibly not delivered"),
        ];
        for (count, what) in failures.iter().filter(|(count, _)| *count > 0) {
            warn(format_args!("{} {what}", plural(count, "line")));
        }
        failures.iter().all(|(count, _)| *count == 0)
    }
}

impl Counts {
    fn settle(&mut self, receivers: u32, loss: Option<Loss>, min_receivers: u32) {
        self.settled += 1;
        self.max_receivers = self.max_receivers.max(receivers);
        if loss == Some(Loss::Disconnected) {
            self.abandoned += 1;
        }
        match loss {
            Some(Loss::Shadowed) => self.shadowed += 1,
            Some(Loss::Missed) => self.missed += 1,
            _ if receivers < min_receivers => self.too_few += 1,
            _ if receivers == 0 => self.unreceived += 1,
            _ => {}
        }
    }
}
