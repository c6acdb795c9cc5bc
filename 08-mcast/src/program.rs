//! `mcast publish` and `mcast subscribe`, which run one node on a real network. They interoperate with
//! libzmq. Provided code.

use anyhow::Context;
use mcast::endpoint::Endpoint;
use mcast::group::{Group, GroupError, Options};
use mcast::packet::Data;
use mcast::socket::{Role, Transmitted};
use mcast::stream::Parts;
use simnet::Tally;
use simnet::lab::{duration_flag, waiting};
use simnet::local::child::Signals;
use simnet::report::{UNDECIDED, print_line, wall_clock};
use simnet::text::{plural, warn};
use std::cell::Cell;
use std::future::pending;
use std::io::{self, BufRead, IsTerminal, Read, Write};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;
use tokio::sync::{Notify, mpsc};

/// The maximum size of a line or a numbered message, in bytes.
const MAX_MESSAGE_BYTES: usize = 64 << 20;
/// The default size of a numbered message, in bytes.
const DEFAULT_LENGTH: usize = 100;
/// The exit status after a signal has interrupted a publisher.
const INTERRUPTED: u8 = 130;
/// The maximum number of generated messages that are passed to the source at once.
const MAX_BATCH_MESSAGES: usize = 256;
/// The maximum size of such a batch in bytes, unless it has only one message.
const MAX_BATCH_BYTES: usize = 256 << 10;
/// The number of batches that may wait between the thread that produces them and the source.
const MAX_WAITING_BATCHES: usize = 4;
/// The minimum time between two warnings about packets that could not be sent.
const WARNING_INTERVAL: Duration = Duration::from_secs(10);

/// The flags that `publish` and `subscribe` share.
#[derive(clap::Args)]
struct Common {
    /// The multicast endpoint in ZeroMQ's syntax, in quotes: "epgm://INTERFACE;GROUP:PORT". On one Linux machine, use
    /// "epgm://lo;239.192.1.1:5555"
    endpoint: Endpoint,
    /// The maximum rate, in kilobits per second (ZMQ_RATE)
    #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(u64).range(8..=80_000_000))]
    rate: u64,
    /// How long a packet remains available for retransmission, in milliseconds or with a unit (ZMQ_RECOVERY_IVL)
    #[arg(long, default_value_t = 1_000, value_name = "MS", value_parser = duration_flag::whole_millis::<u64>(1..=600_000))]
    recovery: u64,
    /// Record a trace in this directory
    #[arg(long, value_name = "DIR")]
    trace: Option<PathBuf>,
}

impl Common {
    fn open(&self, role: Role) -> anyhow::Result<Group> {
        let mut options = Options::default();
        options.bytes_per_second = self.rate * 1_000 / 8;
        options.recovery = Duration::from_millis(self.recovery);
        options.traces.clone_from(&self.trace);
        Group::open_with(role, &self.endpoint.to_string(), &options)
    }
}

/// Publishes lines from standard input, or generated messages, to a group.
#[derive(clap::Args)]
pub struct Publish {
    #[command(flatten)]
    common: Common,
    /// Publish this many numbered messages, instead of lines from standard input
    #[arg(long)]
    messages: Option<u32>,
    /// The size of each numbered message, in bytes
    #[arg(long, default_value_t = DEFAULT_LENGTH)]
    length: usize,
    /// Send this topic as the first part of each message
    #[arg(long)]
    topic: Option<String>,
    /// Keep answering NAKs for this long (milliseconds, or with a unit) after the last message
    #[arg(long, default_value_t = 1_000, value_name = "MS", value_parser = duration_flag::whole_millis::<u64>(..))]
    linger: u64,
}

/// Subscribes to a group, and prints each message on a line, its parts separated by tabs.
#[derive(clap::Args)]
pub struct Subscribe {
    #[command(flatten)]
    common: Common,
    /// Print only messages that start with one of these prefixes
    topics: Vec<String>,
    /// Exit after this many messages
    #[arg(long)]
    messages: Option<u64>,
    /// Exit after this long (seconds, or with a unit), with status 3 if fewer than --messages have arrived
    #[arg(long, value_name = "SECONDS", value_parser = duration_flag::seconds)]
    timeout: Option<Duration>,
    /// Print only the number of messages and their rate
    #[arg(long)]
    count: bool,
}

impl Publish {
    /// Publishes until all messages have been sent, or until a signal arrives.
    pub async fn run(&self) -> anyhow::Result<ExitCode> {
        let length = self.length;
        anyhow::ensure!(
            length <= MAX_MESSAGE_BYTES,
            "--length must be at most {MAX_MESSAGE_BYTES}, got {length}"
        );
        if self.messages.is_none() && length != DEFAULT_LENGTH {
            warn("warning: ignoring --length, because there is no --messages");
        }

        let endpoint = &self.common.endpoint;
        let interface = self.common.endpoint.address()?;
        let mut signals = Signals::listen()?;
        let mut group = self.common.open(Role::Source)?;
        let tsi = group.session().expect("a source has a session");
        warn(format_args!("publishing to {endpoint} from {interface}, session {tsi}"));
        if self.messages.is_none() && io::stdin().is_terminal() {
            warn(
                "type one message per line, and end with Ctrl-D; --messages 100 sends numbered ones instead",
            );
        }

        // The result remains `None` if a signal interrupts the feed.
        let mut feed_result = None;
        let publish = async {
            feed_result = Some(self.feed(&mut group).await);
            // `stop` returns the same failures.
            let _ = group.finish(Duration::from_millis(self.linger)).await;
        };
        tokio::select! {
            () = publish => {}
            () = signals.arrive() => {}
        }
        let summary = group.stop().await?;
        report_repairs(&summary.tally, "RDATA");

        let Some(result) = feed_result else {
            if self.messages.is_none() && summary.unsent_bytes == 0 {
                warn("interrupted while waiting for input");
            } else {
                warn("interrupted before all messages were sent");
            }
            return Ok(ExitCode::from(INTERRUPTED));
        };
        result?;
        let Transmitted { failures, last_error, .. } = summary.transmitted;
        let Some(error) = last_error else { return Ok(ExitCode::SUCCESS) };
        let packets = plural(failures, "packet");
        warn(format_args!(
            "{packets} could not be sent ({error}); only receivers that requested a repair have them"
        ));
        Ok(ExitCode::from(UNDECIDED))
    }

    /// Passes messages to the source, with backpressure, and returns when their last byte has been sent.
    async fn feed(&self, group: &mut Group) -> anyhow::Result<()> {
        let (batches_tx, mut batches) = mpsc::channel::<Vec<Parts>>(MAX_WAITING_BATCHES);
        let topic: Option<Data> = self.topic.clone().map(|topic| topic.into_bytes().into());
        let messages = self.messages;
        let length = self.length;
        // Standard input is read in a thread, since such a read cannot be interrupted.
        let reader = std::thread::Builder::new()
            .name("messages".to_string())
            .spawn(move || produce_batches(topic, messages, length, &batches_tx))?;

        let mut queued_messages = 0;
        let mut warnings = LossWarnings::default();
        let mut is_flushed = true;
        loop {
            tokio::select! {
                batch = batches.recv() => {
                    let Some(batch) = batch else { break };
                    queued_messages += batch.len();
                    is_flushed = false;
                    warnings.check(group.send_batch(batch).await)?;
                }
                // This reports a failure without waiting for the next line of input.
                result = group.flush(), if !is_flushed => {
                    is_flushed = true;
                    warnings.check(result)?;
                }
            }
        }
        warnings.check(group.flush().await)?;

        let read =
            reader.join().map_err(|_| anyhow::anyhow!("the thread that reads the messages has panicked"))?;
        read.with_context(|| {
            format!("cannot read line {} of the input; the earlier lines were sent", queued_messages + 1)
        })
    }
}

/// Prints how many packets of the type `name`, which only a loss causes, the node has sent, if any.
fn report_repairs(tally: &Tally, name: &str) {
    if let Some(count) = tally.by_name().get(name) {
        let packets = plural(count.count, &format!("{name} packet"));
        warn(format_args!("repairs: sent {packets}"));
    }
}

/// Turns a source's losses into warnings, because repairs can still deliver the packets after a short outage.
#[derive(Default)]
struct LossWarnings {
    next_warning_at: Duration,
}

impl LossWarnings {
    fn check(&mut self, result: Result<(), GroupError>) -> Result<(), GroupError> {
        let Err(GroupError::Lost(warning)) = result else { return result };
        if wall_clock() >= self.next_warning_at {
            self.next_warning_at = wall_clock() + WARNING_INTERVAL;
            warn(format_args!("warning: {warning}"));
        }
        Ok(())
    }
}

/// Sends batches of messages to `batches`, until the input ends or the channel closes. The input is `count`
/// numbered messages of `length` bytes or, without a count, the lines of standard input.
fn produce_batches(
    topic: Option<Data>,
    count: Option<u32>,
    length: usize,
    batches: &mpsc::Sender<Vec<Parts>>,
) -> io::Result<()> {
    let bodies: Box<dyn Iterator<Item = io::Result<Vec<u8>>>> = match count {
        Some(count) => Box::new((0..count).map(move |number| numbered_body(number, length))),
        None => Box::new(std::iter::from_fn(|| read_line().transpose())),
    };
    let batch_size = match count {
        Some(_) => (MAX_BATCH_BYTES / length.max(1)).clamp(1, MAX_BATCH_MESSAGES),
        None => 1,
    };

    let mut batch = Vec::with_capacity(batch_size);
    for body in bodies {
        let body = Data::from(body?);
        let message = match &topic {
            Some(topic) => vec![topic.clone(), body],
            None => vec![body],
        };
        batch.push(message);
        if batch.len() == batch_size {
            let sent = batches.blocking_send(std::mem::take(&mut batch));
            if sent.is_err() {
                return Ok(());
            }
        }
    }
    let _ = batches.blocking_send(batch);
    Ok(())
}

/// Returns `number` in decimal, padded with dots to `length` bytes.
fn numbered_body(number: u32, length: usize) -> io::Result<Vec<u8>> {
    let mut body = Vec::with_capacity(length.max(10));
    write!(body, "{number}")?;
    body.resize(body.len().max(length), b'.');
    Ok(body)
}

/// Reads one line of standard input, without its line feed. Returns `None` at the end of the input.
fn read_line() -> io::Result<Option<Vec<u8>>> {
    let mut line = Vec::new();
    // Reading one byte more than the limit reveals a line that is too long.
    let bytes_read = io::stdin().lock().take(MAX_MESSAGE_BYTES as u64 + 1).read_until(b'\n', &mut line)?;
    if bytes_read == 0 {
        return Ok(None);
    }
    line.pop_if(|last| *last == b'\n');
    if line.len() > MAX_MESSAGE_BYTES {
        return Err(io::Error::other(format!("it is longer than {MAX_MESSAGE_BYTES} bytes")));
    }
    Ok(Some(line))
}

impl Subscribe {
    /// Receives until `--messages` have arrived, `--timeout` has passed, or a signal arrives.
    pub async fn run(&self) -> anyhow::Result<ExitCode> {
        let endpoint = &self.common.endpoint;
        let interface = self.common.endpoint.address()?;
        let mut signals = Signals::listen()?;
        let mut group = self.common.open(Role::Receiver)?;
        warn(format_args!("subscribed to {endpoint} on {interface}"));
        for topic in &self.topics {
            if topic.parse::<Endpoint>().is_ok() {
                warn(format_args!(
                    "`{topic}` is used as a topic, because a subscriber has only one endpoint"
                ));
            }
        }

        let obstacle = if interface.is_loopback() {
            "the loopback interface receives nothing from other machines"
        } else {
            "NAT, a router or a firewall may block its multicast"
        };
        let wait = format!(
            "a message; next: start `mcast publish \"{endpoint}\"`, with the interface of its host. If it is \
             running, {obstacle}"
        );
        let mut progress = Progress::default();
        let arrivals = Arrivals::default();
        let receive = self.receive(&mut group, &mut progress, &arrivals);
        let result = tokio::select! {
            result = waiting::explain_unless(&arrivals.has_message, wait, receive) => result,
            never = self.explain_other_topics(&arrivals) => match never {},
            () = signals.arrive() => Ok(()),
            () = tokio::time::sleep(self.timeout.unwrap_or(Duration::MAX)) => Ok(()),
        };
        let summary = group.stop().await?;
        report_repairs(&summary.tally, "NAK");

        let count = progress.count;
        if self.count {
            let elapsed_us = match progress.first_delivery_at {
                Some(start) => (wall_clock() - start).as_micros() as u64,
                None => 0,
            };
            let rate = match count.saturating_mul(1_000_000) / elapsed_us.max(1) {
                0 if count > 0 => "less than 1".to_string(),
                rate => rate.to_string(),
            };
            print_line(format_args!("{count} messages, {rate} per second"))?;
        }
        if count == 0 && progress.unmatched > 0 {
            warn(format_args!("ignored: {} of other topics", plural(progress.unmatched, "message")));
        }
        if summary.ignored_datagrams > 0 {
            let datagrams = plural(summary.ignored_datagrams, "datagram");
            warn(format_args!("ignored: {datagrams} that could not be decoded for this group"));
        }
        result?;
        let is_short = self.messages.is_some_and(|wanted| count < wanted);
        let has_rejected_all = summary.ignored_datagrams > 0 && !arrivals.has_message.get();
        Ok(if is_short || has_rejected_all || progress.has_losses {
            ExitCode::from(UNDECIDED)
        } else {
            ExitCode::SUCCESS
        })
    }

    /// Prints the matching messages, until there are enough or standard output is closed.
    async fn receive(
        &self,
        group: &mut Group,
        progress: &mut Progress,
        arrivals: &Arrivals,
    ) -> anyhow::Result<()> {
        let mut out = io::BufWriter::new(io::stdout());
        while progress.count < self.messages.unwrap_or(u64::MAX) {
            let message = match group.recv().await {
                Ok(message) if self.matches_topic(&message) => message,
                Ok(_) => {
                    arrivals.has_message.set(true);
                    arrivals.other_topic.notify_one();
                    progress.unmatched += 1;
                    continue;
                }
                Err(GroupError::Lost(warning)) => {
                    progress.has_losses = true;
                    warn(warning);
                    continue;
                }
                Err(error) => return Err(error.into()),
            };

            arrivals.has_message.set(true);
            arrivals.has_match.set(true);
            progress.first_delivery_at.get_or_insert_with(wall_clock);
            progress.count += 1;
            if !self.count {
                match print(&mut out, &message) {
                    Err(error) if error.kind() == io::ErrorKind::BrokenPipe => break,
                    written => written.context("the output cannot be written")?,
                }
            }
        }
        Ok(())
    }

    /// Prints a notice if messages arrive, but none has matched after a while. It never returns.
    async fn explain_other_topics(&self, arrivals: &Arrivals) -> ! {
        arrivals.other_topic.notified().await;
        let wait = format!(
            "a message that starts with `{}`; others arrive, but do not match; next: subscribe without a topic to see them",
            self.topics.join("` or `")
        );
        waiting::explain_unless(&arrivals.has_match, wait, pending()).await
    }

    /// Returns whether a subscription matches. As in ZeroMQ, a topic must be a prefix of the first part.
    fn matches_topic(&self, message: &Parts) -> bool {
        let first: &[u8] = message.first().map_or(&[], |part| &part.0);
        self.topics.is_empty() || self.topics.iter().any(|topic| first.starts_with(topic.as_bytes()))
    }
}

/// What decides which notice a waiting subscriber prints.
#[derive(Default)]
struct Arrivals {
    has_message: Cell<bool>,
    has_match: Cell<bool>,
    /// Notified by each message that matches no subscription.
    other_topic: Notify,
}

/// What a subscriber has delivered so far.
#[derive(Clone, Default)]
struct Progress {
    /// The number of messages that matched a subscription.
    count: u64,
    /// The number of messages of other topics.
    unmatched: u64,
    first_delivery_at: Option<Duration>,
    has_losses: bool,
}

fn print(out: &mut impl Write, message: &Parts) -> std::io::Result<()> {
    for (index, part) in message.iter().enumerate() {
        if index > 0 {
            out.write_all(b"\t")?;
        }
        out.write_all(&part.0)?;
    }
    out.write_all(b"\n")?;
    out.flush()
}
