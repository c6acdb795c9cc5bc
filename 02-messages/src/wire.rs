//! `messages link`: runs one end of the Part B link over UDP, to transfer data between two programs. Provided code.

use anyhow::{Context, bail};
use messages::link::message::{Message, Output, Settings};
use messages::link::node::{Node, View};
use messages::link::receiver::Receiver;
use messages::link::sender::Sender;
use messages::link::setup::{RECEIVER, SENDER};
use simnet::lab::duration_flag;
use simnet::local::address::{listen_ip, remote_advice, report_bound, with_port_advice};
use simnet::local::engine::{Action, Engine};
use simnet::local::fault_injector::{FaultInjector, InjectedFaults, WireFaults};
use simnet::local::frame::Envelope;
use simnet::local::transport::Identity;
use simnet::report::{INVARIANT_VIOLATED, UNDECIDED, print_error, wall_clock};
use simnet::storage::Contents;
use simnet::{Chance, NodeId, Observe, Violation};
use std::io::{self, Read, Write};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs, UdpSocket};
use std::process::ExitCode;
use std::time::Duration;

/// The link settings, which both ends must share.
const SETTINGS: Settings = Settings {
    numbers: 1 << 16,
    // Start near the largest sequence number, so that even a short transfer wraps around.
    first: (1 << 16) - 8,
    window: 32,
    fragment: 512,
    resend: Duration::from_millis(20),
    longest: Duration::from_millis(500),
};

/// The size in bytes of the messages into which the input is split. An empty message marks the end of the
/// input.
const MESSAGE_BYTES: usize = 2_000;

/// The size of the receive buffer in bytes, which is ample for one fragment and its header.
const MAX_PACKET_BYTES: usize = 1_400;

/// The maximum input size in bytes. The sender keeps the whole input in memory.
const MAX_BYTES: u64 = 256 << 20;

/// How long a sender waits for its first packet without saying so.
const NOTICE_DELAY: Duration = Duration::from_secs(2);

#[derive(clap::Subcommand)]
pub enum End {
    /// Receive data from one sender, and write it to standard output.
    Receive {
        /// The UDP port to listen on, or 0 for any free port. The address is printed to standard error.
        #[arg(long, default_value_t = 0)]
        port: u16,
        /// The address to listen on. A host name other than localhost means all interfaces.
        #[arg(long, default_value = "127.0.0.1", value_parser = listen_ip)]
        host: IpAddr,
        /// Keep running for this long (milliseconds, or with a unit) after the last packet, in case the final acknowledgment
        /// was lost.
        #[arg(long, default_value_t = 1_500, value_name = "MS", value_parser = duration_flag::whole_millis::<u64>(..))]
        linger: u64,
        #[command(flatten)]
        network: Network,
    },
    /// Send standard input to a receiver.
    Send {
        /// The receiver, as HOST:PORT.
        #[arg(value_parser = resolve)]
        address: SocketAddr,
        #[command(flatten)]
        network: Network,
    },
}

/// The faults to inject into outgoing packets, and the timeout.
#[derive(clap::Args)]
pub struct Network {
    /// The percentage of outgoing packets to drop.
    #[arg(long, default_value_t = 0, value_parser = clap::value_parser!(u32).range(0..=99))]
    drop: u32,
    /// The percentage of outgoing packets to duplicate.
    #[arg(long, default_value_t = 0, value_parser = clap::value_parser!(u32).range(0..=100))]
    duplicate: u32,
    /// The percentage of outgoing packets to reorder.
    #[arg(long, default_value_t = 0, value_parser = clap::value_parser!(u32).range(0..=100))]
    reorder: u32,
    /// The random seed for the injected faults.
    #[arg(long, default_value_t = 7)]
    seed: u64,
    /// Give up after this long (seconds, or with a unit) without progress.
    #[arg(long, default_value = "30s", value_name = "SECONDS", value_parser = duration_flag::positive_seconds(3600))]
    timeout: Duration,
}

/// Resolves `HOST:PORT`. It prefers IPv4, on which a receiver listens if it is given a name.
fn resolve(text: &str) -> io::Result<SocketAddr> {
    if let Ok(address) = text.parse() {
        return Ok(address);
    }
    let mut address =
        text.to_socket_addrs()?.min_by_key(SocketAddr::is_ipv6).ok_or(io::ErrorKind::NotFound)?;
    // This machine's own name may map to 127.0.1.1, but the replies then come from 127.0.0.1.
    if address.ip().is_loopback() {
        address.set_ip(Ipv4Addr::LOCALHOST.into());
    }
    Ok(address)
}

/// Returns an address that a local sender can use, replacing a wildcard address with the loopback address.
fn reachable(mut address: SocketAddr) -> SocketAddr {
    match address.ip() {
        IpAddr::V4(ip) if ip.is_unspecified() => address.set_ip(Ipv4Addr::LOCALHOST.into()),
        IpAddr::V6(ip) if ip.is_unspecified() => address.set_ip(Ipv6Addr::LOCALHOST.into()),
        _ => {}
    }
    address
}

/// Runs one end of the link until the transfer completes or fails.
pub fn run(end: &End) -> anyhow::Result<ExitCode> {
    let (ended, endpoint) = match end {
        End::Receive { port, host, linger, network } => {
            let listen = SocketAddr::new(*host, *port);
            let bound = UdpSocket::bind(listen).with_context(|| format!("cannot listen on {listen}"));
            let socket = bound.map_err(|error| with_port_advice(error, "--port"))?;
            simnet::text::warn(format_args!("listening on {}", reachable(socket.local_addr()?)));
            if host.is_unspecified() {
                report_bound(socket.local_addr()?);
            }
            let mut endpoint = Endpoint::new(socket, None, Node::Receiver(Receiver::new(SETTINGS)), network);
            (endpoint.receive(Duration::from_millis(*linger)), endpoint)
        }
        End::Send { address, network } => {
            // Replies never come from a wildcard address, so the sender would reject all of them.
            if address.ip().is_unspecified() {
                bail!(
                    "cannot send to the wildcard address {address}; next: use the receiver's IP address, or {} on the same machine",
                    reachable(*address)
                );
            }
            let messages = messages_of(io::stdin().lock())?;
            let socket = match address {
                SocketAddr::V4(_) => UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))?,
                SocketAddr::V6(_) => UdpSocket::bind((Ipv6Addr::UNSPECIFIED, 0))?,
            };
            let process = Node::Sender(Sender::new(SETTINGS, RECEIVER, messages));
            let mut endpoint = Endpoint::new(socket, Some(*address), process, network);
            (endpoint.send(), endpoint)
        }
    };
    endpoint.report();
    match ended {
        Ok(()) => Ok(ExitCode::SUCCESS),
        Err(Stopped::Stalled) => {
            print_error(endpoint.stall_message());
            Ok(ExitCode::from(UNDECIDED))
        }
        Err(Stopped::Violated(violation)) => {
            simnet::text::warn(violation);
            Ok(ExitCode::from(INVARIANT_VIOLATED))
        }
        Err(Stopped::Io(error)) => Err(error.into()),
    }
}

/// Splits `input` into messages, and appends the empty message that marks the end.
fn messages_of(input: impl Read) -> anyhow::Result<Vec<Vec<u8>>> {
    let mut bytes = Vec::new();
    input.take(MAX_BYTES + 1).read_to_end(&mut bytes).context("cannot read standard input")?;
    if bytes.len() as u64 > MAX_BYTES {
        bail!("standard input exceeds the limit of {MAX_BYTES} bytes; next: split the input");
    }
    let mut messages: Vec<Vec<u8>> = bytes.chunks(MESSAGE_BYTES).map(<[u8]>::to_vec).collect();
    messages.push(Vec::new());
    Ok(messages)
}

/// Returns whether a socket error means only that no packet arrived or that a packet was lost, which the link
/// tolerates. This includes a full send buffer and a refused connection, because the receiver may start
/// later.
fn is_harmless(error: &io::Error) -> bool {
    use io::ErrorKind::{ConnectionRefused, Interrupted, TimedOut, WouldBlock};
    matches!(error.kind(), WouldBlock | TimedOut | Interrupted | ConnectionRefused)
}

/// The reason why a transfer ended early.
enum Stopped {
    /// The transfer made no progress within the timeout.
    Stalled,
    /// A handler has panicked.
    Violated(Violation),
    /// A socket operation or a write to standard output failed.
    Io(io::Error),
}

impl From<io::Error> for Stopped {
    fn from(error: io::Error) -> Self {
        Stopped::Io(error)
    }
}

/// Drives one end of the link with a UDP socket and the wall clock.
struct Endpoint {
    engine: Engine<Node>,
    socket: UdpSocket,
    /// The address of the other end. A receiver adopts the first address that sends it a segment.
    peer: Option<SocketAddr>,
    peer_id: NodeId,
    injector: FaultInjector,
    timeout: Duration,
    started_at: Duration,
    /// The time at which the last valid packet arrived from the peer.
    last_packet_at: Duration,
    /// The time at which the process's state last changed. Packets alone do not count as progress, because a
    /// buggy sender and receiver can exchange them forever.
    last_progress_at: Duration,
    view: View,
    packets_sent: u64,
    packets_received: u64,
    /// The number of packets that were malformed or came from an unknown address.
    packets_rejected: u64,
}

impl Endpoint {
    fn new(socket: UdpSocket, peer: Option<SocketAddr>, process: Node, network: &Network) -> Self {
        let (me, peer_id) =
            if let Node::Sender(_) = process { (SENDER, RECEIVER) } else { (RECEIVER, SENDER) };
        let [drop, duplicate, reorder] =
            [network.drop, network.duplicate, network.reorder].map(Chance::percent);
        let identity = Identity { run: 0, me, nodes: 2, life: 1 };
        let names = vec!["s".into(), "r".into()];
        Endpoint {
            view: process.view(),
            engine: Engine::new(process, identity, names, network.seed, Contents::default()),
            socket,
            peer,
            peer_id,
            injector: FaultInjector::new(network.seed, WireFaults { drop, duplicate, reorder }),
            timeout: network.timeout,
            started_at: wall_clock(),
            last_packet_at: wall_clock(),
            last_progress_at: wall_clock(),
            packets_sent: 0,
            packets_received: 0,
            packets_rejected: 0,
        }
    }

    /// Sends until everything has been acknowledged.
    fn send(&mut self) -> Result<(), Stopped> {
        self.engine.start(0, self.now_us()).map_err(Stopped::Violated)?;
        self.apply_effects()?;
        let mut has_explained = false;
        while !matches!(self.engine.process(), Node::Sender(sender) if sender.is_idle()) {
            if self.is_stalled() {
                return Err(Stopped::Stalled);
            }
            self.step(self.timeout)?;
            let is_unanswered = self.packets_received == 0 && wall_clock() - self.started_at > NOTICE_DELAY;
            if is_unanswered
                && !has_explained
                && let Some(peer) = self.peer
            {
                has_explained = true;
                simnet::text::warn(format_args!(
                    "still waiting for a receiver at {peer}; next: start `messages link receive`{}",
                    remote_advice(peer, "--host")
                ));
            }
        }
        Ok(())
    }

    /// Writes received data to standard output. Returns once the end marker has arrived and the sender has
    /// been silent for `linger`.
    fn receive(&mut self, linger: Duration) -> Result<(), Stopped> {
        self.engine.start(0, self.now_us()).map_err(Stopped::Violated)?;
        let mut out = io::stdout().lock();
        let mut has_end_marker = false;
        loop {
            if has_end_marker && (self.is_stalled() || wall_clock() - self.last_packet_at > linger) {
                return Ok(());
            }
            if self.is_stalled() {
                return Err(Stopped::Stalled);
            }

            let max_wait = if has_end_marker { linger } else { self.timeout };
            for Output(message) in self.step(max_wait)? {
                if message.is_empty() {
                    has_end_marker = true;
                }
                out.write_all(&message)?;
            }
            if has_end_marker {
                out.flush()?;
            }
        }
    }

    /// Waits up to `max_wait` for a packet or a timer, runs the handler and applies its effects. Returns the
    /// delivered messages.
    fn step(&mut self, max_wait: Duration) -> Result<Vec<Output>, Stopped> {
        let wait = match self.engine.wakes_at() {
            Some(at) => Duration::from_micros(at.saturating_sub(self.now_us())).min(max_wait),
            None => max_wait,
        };
        // `set_read_timeout` rejects a zero duration.
        self.socket.set_read_timeout(Some(wait.max(Duration::from_micros(1))))?;
        let mut packet = [0; MAX_PACKET_BYTES];
        match self.socket.recv_from(&mut packet) {
            Ok((length, from)) => self.packet(&packet[..length], from).map_err(Stopped::Violated)?,
            Err(error) if is_harmless(&error) => {}
            Err(error) => return Err(error.into()),
        }

        while self.engine.wakes_at().is_some_and(|at| at <= self.now_us()) {
            self.engine.wake(self.now_us()).map_err(Stopped::Violated)?;
        }

        let view = self.engine.process().view();
        if view != self.view {
            self.view = view;
            self.last_progress_at = wall_clock();
        }
        Ok(self.apply_effects()?)
    }

    /// Handles a packet, whose contents and source address are untrusted.
    fn packet(&mut self, bytes: &[u8], from: SocketAddr) -> Result<(), Violation> {
        let is_from_peer = match self.peer {
            Some(peer) => peer == from,
            // The first address that sends a well-formed segment, with no trailing bytes, becomes the peer.
            None => matches!(postcard::take_from_bytes(bytes), Ok((Message::Segment { .. }, []))),
        };
        if !is_from_peer {
            self.packets_rejected += 1;
            return Ok(());
        }
        self.peer = Some(from);
        let envelope = Envelope {
            from: self.peer_id,
            id: self.packets_received,
            clock: vec![0; 2],
            message: bytes.to_vec(),
        };
        match self.engine.receive(&envelope, self.now_us())? {
            Ok(()) => {
                self.packets_received += 1;
                self.last_packet_at = wall_clock();
            }
            Err(_) => self.packets_rejected += 1,
        }
        Ok(())
    }

    /// Applies the effects that the process requested, and returns its outputs.
    fn apply_effects(&mut self) -> io::Result<Vec<Output>> {
        let mut outputs = Vec::new();
        // This command records no trace, so the events are discarded.
        drop(self.engine.take_events());
        for action in self.engine.take_actions() {
            match action {
                Action::Send { letter, .. } => {
                    let Some(peer) = self.peer else { continue };
                    for packet in self.injector.pass(letter.message) {
                        self.packets_sent += 1;
                        match self.socket.send_to(&packet, peer) {
                            Err(error) if !is_harmless(&error) => return Err(error),
                            _ => {}
                        }
                    }
                }
                Action::Commit(_) => self.engine.synced(self.now_us()),
                Action::Output(output) => outputs.push(output),
            }
        }
        Ok(outputs)
    }

    fn now_us(&self) -> u64 {
        (wall_clock() - self.started_at).as_micros() as u64
    }

    /// Returns whether the transfer has made no progress within the timeout.
    fn is_stalled(&self) -> bool {
        wall_clock() - self.last_progress_at > self.timeout
    }

    /// Describes why the transfer stalled, and suggests what to do next.
    fn stall_message(&self) -> String {
        let timeout = self.timeout;
        let peer_name = match self.peer {
            Some(peer) => peer.to_string(),
            None => "any sender".to_string(),
        };
        if self.last_packet_at + self.timeout > wall_clock() {
            return format!(
                "packets arrive from {peer_name}, but the transfer has made no progress for {timeout:?}; next: cargo course test 02 --part b"
            );
        }
        let next = if self.peer_id == RECEIVER {
            "check that `messages link receive` is running at that address"
        } else {
            "start `messages link send` with the address above"
        };
        format!("no packet has arrived from {peer_name} for {timeout:?}; next: {next}")
    }

    fn report(&self) {
        let InjectedFaults { dropped, duplicated, reordered } = self.injector.injected();
        simnet::text::warn(format_args!(
            "{} packets sent, {} received, {} rejected; injected faults: {dropped} dropped, {duplicated} duplicated, {reordered} reordered",
            self.packets_sent, self.packets_received, self.packets_rejected
        ));
    }
}
