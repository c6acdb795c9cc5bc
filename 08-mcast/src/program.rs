//! `mcast publish` and `mcast subscribe`, which run one node on a real network. They interoperate with
//! libzmq. Provided code.

use super::losses::Losses;
use anyhow::Context;
use mcast::endpoint::Endpoint;
use mcast::node::Work;
use mcast::packet::{Data, Packet, Tsi};
use mcast::receive_window::Patience;
use mcast::receiver::Receiver;
use mcast::socket::{self, Role, Transmitted};
use mcast::source::{Pace, Source};
use mcast::stream::Parts;
use mcast::{Node, Output};
use simnet::lab::{duration_flag, fresh_seed, waiting};
use simnet::local::child::Signals;
use simnet::local::gateway::Gateway;
use simnet::local::node::{Notification, unix_us};
use simnet::local::standalone::{Standalone, run_standalone};
use simnet::report::{UNDECIDED, print_line, wall_clock};
use simnet::text::warn;
use simnet::{Cluster, NodeId, Tally};
use std::cell::Cell;
use std::io::{self, BufRead, IsTerminal, Read, Write};
use std::net::{SocketAddrV4, UdpSocket};
use std::path::PathBuf;
use std::pin::{Pin, pin};
use std::process::ExitCode;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::sync::{mpsc, watch};

/// The packet size, in bytes, that ZeroMQ assumes when it computes the size of a window.
const TPDU: u64 = 1_500;
/// The size of the source's queue of unsent messages, in bytes. While the queue is full, the program stops
/// reading its input (backpressure).
const MAX_QUEUED_BYTES: u64 = 1 << 20;
/// The maximum number of messages in that queue, because the work per packet grows with it.
const MAX_QUEUED: u64 = 10_000;
/// The maximum size of a line or a numbered message, in bytes.
const MAX_MESSAGE_BYTES: usize = 64 << 20;
/// The exit status after a signal has interrupted a publisher.
const INTERRUPTED: u8 = 130;
/// The number of source path messages (SPMs) with which a publisher announces itself before it sends its
/// first data.
const ANNOUNCEMENTS: u32 = 16;
/// The maximum number of generated messages that are passed to the source at once.
const BATCH: usize = 256;
/// The number of batches that may wait between the thread that produces them and the source.
const MAX_WAITING_BATCHES: usize = 4;
/// The placeholder node id that stands for all other members of the multicast group on the real network.
const NETWORK: NodeId = NodeId(1);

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
    /// Returns the rate in bytes per second.
    fn bytes_per_second(&self) -> u64 {
        self.rate * 1_000 / 8
    }

    /// Returns the window size: the number of packets that the rate allows within the recovery interval.
    fn window(&self) -> u32 {
        let recoverable_bytes = self.bytes_per_second() * self.recovery / 1_000;
        let packets = recoverable_bytes / TPDU;
        u32::try_from(packets.clamp(1, 1 << 20)).expect("the value was clamped")
    }

    /// Runs the node until the future `stop` completes, and returns the counts of the packets that it has sent.
    async fn run(
        &self,
        node: Node,
        gateway: Gateway<Packet>,
        notify: &mut dyn FnMut(Notification<'_, Output>),
        stop: Pin<&mut dyn Future<Output = ()>>,
    ) -> anyhow::Result<Tally> {
        let name = if let Node::Source { .. } = node { "source" } else { "receiver" };
        let mut cluster = Cluster::new();
        cluster.node(name, move || node.clone());
        cluster.outsider("network");
        let lab = super::LAB.to_string();
        let described = format!("a {name} of {}", self.endpoint);
        let standalone = Standalone {
            lab,
            described,
            // NAK suppression works only if each receiver chooses different back-offs.
            seed: fresh_seed(),
            epoch_us: unix_us(),
            traces: self.trace.clone(),
            ..Standalone::default()
        };
        Ok(run_standalone(&cluster, standalone, gateway, notify, stop).await?.tally)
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
    #[arg(long, default_value_t = 100)]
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

        let endpoint = &self.common.endpoint;
        let interface = self.common.endpoint.address()?;
        let pace = Pace {
            rate: self.common.bytes_per_second(),
            // A burst is the data of 10 ms, but at least 2 packets.
            burst: (self.common.bytes_per_second() / 100).max(2 * TPDU),
            window: self.common.window(),
        };
        let tsi = session();
        let source = Box::new(Source::new(tsi, interface, vec![NETWORK], pace).announced(ANNOUNCEMENTS));

        let mut signals = Signals::listen()?;
        let nak_address = SocketAddrV4::new(interface, endpoint.group.port());
        let is_shared = is_in_use(nak_address);
        let (counter, transmitted) = watch::channel(Transmitted::default());
        let opened = socket::open_counting(Role::Source, interface, endpoint.group, NETWORK, counter);
        let (gateway, program, _) = opened.with_context(|| format!("{endpoint} cannot be opened"))?;
        warn(format_args!("publishing to {endpoint} from {interface}, session {tsi}"));
        if self.messages.is_none() && io::stdin().is_terminal() {
            warn(
                "type one message per line, and end with Ctrl-D; --messages 100 sends numbered ones instead",
            );
        }
        if is_shared {
            warn(format_args!(
                "another program also receives at {nak_address}; if it is a publisher, each NAK reaches only \
                 one of the two and repairs can fail, so give each publisher its own port"
            ));
        }

        let (sent, sent_rx) = watch::channel(0_u64);
        let mut notify = |notification: Notification<'_, Output>| {
            if let Notification::Output(Output::Published { messages, .. }) = notification {
                sent.send_modify(|sent| *sent += u64::from(*messages));
            }
        };

        // The result remains `None` if a signal interrupts the feed.
        let feed_result = Cell::new(None);
        let queued_bytes = Cell::new(0);
        let feed = async {
            let result = self.feed(&program, sent_rx, transmitted.clone(), &queued_bytes).await;
            feed_result.set(Some(result));
            tokio::time::sleep(Duration::from_millis(self.linger)).await;
            // Give the node time to send the source path messages (SPMs) that announce the end of the
            // session.
            let _ = program.send(Packet::End).await;
            tokio::time::sleep(Duration::from_millis(10)).await;
        };
        let stop = async {
            tokio::select! {
                () = feed => {}
                () = signals.arrive() => {}
            }
        };
        let node = Node::Source { source, work: Work::default(), sent: 0 };
        let tally = self.common.run(node, gateway, &mut notify, pin!(stop)).await?;
        report_repairs(&tally, "RDATA");

        let Some(result) = feed_result.take() else {
            if self.messages.is_none() && transmitted.borrow().stream_bytes >= queued_bytes.get() {
                warn("interrupted while waiting for input");
            } else {
                warn("interrupted before all messages were sent");
            }
            return Ok(ExitCode::from(INTERRUPTED));
        };
        result?;
        let Transmitted { failures, last_error, .. } = transmitted.borrow().clone();
        let Some(error) = last_error else { return Ok(ExitCode::SUCCESS) };
        let packets = simnet::text::plural(failures, "packet");
        warn(format_args!(
            "{packets} could not be sent ({error}); only receivers that requested a repair have them"
        ));
        Ok(ExitCode::from(UNDECIDED))
    }

    /// Passes messages to the source, with backpressure, and returns when their last byte has been sent.
    /// `begun` counts the messages whose first byte has been sent, and `queued_bytes` the bytes passed so far.
    async fn feed(
        &self,
        program: &mpsc::Sender<Packet>,
        mut begun: watch::Receiver<u64>,
        mut transmitted: watch::Receiver<Transmitted>,
        queued_bytes: &Cell<u64>,
    ) -> anyhow::Result<()> {
        let (batches_tx, mut batches) = mpsc::channel::<Vec<Parts>>(MAX_WAITING_BATCHES);
        let topic: Option<Data> = self.topic.clone().map(|topic| topic.into_bytes().into());
        let messages = self.messages;
        let length = self.length;
        // Standard input is read in a thread, since such a read cannot be interrupted.
        let reader = std::thread::Builder::new()
            .name("messages".to_string())
            .spawn(move || produce_batches(topic, messages, length, &batches_tx))?;

        let mut queued = 0;
        while let Some(batch) = batches.recv().await {
            queued += batch.len() as u64;
            queued_bytes.set(queued_bytes.get() + batch.iter().flatten().map(frame_bytes).sum::<u64>());
            program.send(Packet::Publish(batch)).await.context("the source has ended")?;
            begun.wait_for(|begun| queued - begun < MAX_QUEUED).await?;
            transmitted.wait_for(|sent| queued_bytes.get() < sent.stream_bytes + MAX_QUEUED_BYTES).await?;
        }
        transmitted.wait_for(|sent| sent.stream_bytes >= queued_bytes.get()).await?;

        let read =
            reader.join().map_err(|_| anyhow::anyhow!("the thread that reads the messages has panicked"))?;
        read.with_context(|| {
            format!("cannot read line {} of the input; the earlier lines were sent", queued + 1)
        })
    }
}

/// Prints how many packets of the type `name`, which only a loss causes, the node has sent, if any.
fn report_repairs(tally: &Tally, name: &str) {
    if let Some(count) = tally.by_name().get(name) {
        let packets = simnet::text::plural(count.count, &format!("{name} packet"));
        warn(format_args!("repairs: sent {packets}"));
    }
}

/// Returns whether a UDP socket already receives at `address`. The node's own sockets do not reveal that,
/// because they allow their port to be shared.
fn is_in_use(address: SocketAddrV4) -> bool {
    matches!(UdpSocket::bind(address), Err(error) if error.kind() == io::ErrorKind::AddrInUse)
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
        Some(_) => (MAX_QUEUED_BYTES as usize / MAX_WAITING_BATCHES / length.max(1)).clamp(1, BATCH),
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

/// Returns the size of a part's frame in the message stream: its length field, its flags and its bytes.
fn frame_bytes(part: &Data) -> u64 {
    let flags_and_body = 1 + part.0.len() as u64;
    // The length is 1 byte, or the marker 0xff followed by 8 bytes.
    let length_field = if flags_and_body < 0xff { 1 } else { 9 };
    length_field + flags_and_body
}

impl Subscribe {
    /// Receives until `--messages` have arrived, `--timeout` has passed, or a signal arrives.
    pub async fn run(&self) -> anyhow::Result<ExitCode> {
        let endpoint = &self.common.endpoint;
        let interface = self.common.endpoint.address()?;
        let patience = Patience { size: self.common.window(), ..Patience::default() };
        let mut signals = Signals::listen()?;
        let opened = socket::open(Role::Receiver, interface, endpoint.group, NETWORK);
        let (gateway, _program, refused) = opened.with_context(|| format!("{endpoint} cannot be opened"))?;
        warn(format_args!("subscribed to {endpoint} on {interface}"));
        for topic in &self.topics {
            if topic.parse::<Endpoint>().is_ok() {
                warn(format_args!(
                    "`{topic}` is used as a topic, because a subscriber has only one endpoint"
                ));
            }
        }

        let (progress_tx, progress) = watch::channel(Progress::default());
        let first_delivery = Cell::new(None::<Duration>);
        let has_message = Cell::new(false);
        let mut out = std::io::BufWriter::new(std::io::stdout());
        let timeout = self.timeout;
        let wanted = self.messages.unwrap_or(u64::MAX);
        let mut losses = Losses::default();
        let mut notify = |notification: Notification<'_, Output>| match notification {
            // The node can deliver more messages before it stops.
            _ if progress_tx.borrow().is_done(wanted) => {}
            Notification::Output(Output::Delivered { message, .. }) if self.matches_topic(message) => {
                if !has_message.replace(true) {
                    first_delivery.set(Some(wall_clock()));
                }
                let written = if self.count { Ok(()) } else { print(&mut out, message) };
                progress_tx.send_modify(|progress| {
                    progress.count += 1;
                    progress.error = written.err().map(|error| error.to_string());
                });
            }
            Notification::Output(output) => {
                if let Some(warning) = losses.check(output) {
                    warn(warning);
                }
            }
            _ => {}
        };

        let mut watched = progress.clone();
        let stop = async {
            tokio::select! {
                _ = watched.wait_for(|progress| progress.is_done(wanted)) => {}
                () = signals.arrive() => {}
                () = tokio::time::sleep(timeout.unwrap_or_default()), if timeout.is_some() => {}
            }
        };
        let node = Node::Receiver(Receiver::new(vec![NETWORK], patience));
        let obstacle = if interface.is_loopback() {
            "the loopback interface receives nothing from other machines"
        } else {
            "NAT, a router or a firewall may block its multicast"
        };
        let wait = format!(
            "a message; next: start `mcast publish \"{endpoint}\"`, with the interface of its host. If it is \
             running, {obstacle}"
        );
        let stop = waiting::explain_unless(&has_message, wait, stop);
        let tally = self.common.run(node, gateway, &mut notify, pin!(stop)).await?;
        report_repairs(&tally, "NAK");

        let Progress { count, error } = progress.borrow().clone();
        if self.count {
            let elapsed_us = match first_delivery.get() {
                Some(start) => (wall_clock() - start).as_micros() as u64,
                None => 0,
            };
            let rate = count.saturating_mul(1_000_000) / elapsed_us.max(1);
            print_line(format_args!("{count} messages, {rate} per second"))?;
        }
        let refused = refused.load(Ordering::Relaxed);
        if refused > 0 {
            warn(format_args!(
                "ignored: {} that could not be decoded for this group",
                simnet::text::plural(refused, "datagram")
            ));
        }
        if let Some(error) = error
            && !error.contains("Broken pipe")
        {
            anyhow::bail!("the output cannot be written: {error}");
        }
        let is_short = self.messages.is_some_and(|wanted| count < wanted);
        Ok(if is_short || losses.any { ExitCode::from(UNDECIDED) } else { ExitCode::SUCCESS })
    }

    /// Returns whether a subscription matches. As in ZeroMQ, a topic must be a prefix of the first part.
    fn matches_topic(&self, message: &Parts) -> bool {
        let first: &[u8] = message.first().map_or(&[], |part| &part.0);
        self.topics.is_empty() || self.topics.iter().any(|topic| first.starts_with(topic.as_bytes()))
    }
}

/// What a subscriber has delivered so far.
#[derive(Clone, Default)]
struct Progress {
    /// The number of messages that matched a subscription.
    count: u64,
    /// The reason why the last message could not be printed.
    error: Option<String>,
}

impl Progress {
    /// Returns whether the subscriber has printed `wanted` messages, or has failed to print one.
    fn is_done(&self, wanted: u64) -> bool {
        self.count >= wanted || self.error.is_some()
    }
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

/// Generates a random session identifier, because no two sources on a network may share one.
fn session() -> Tsi {
    let [gsi @ .., high, low] = fresh_seed().to_be_bytes();
    Tsi { gsi, port: u16::from_be_bytes([high, low]).max(1) }
}
