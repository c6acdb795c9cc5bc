//! `messages link`: the link carries real packets, in UDP datagrams, from one program to another.

use anyhow::{Context, bail};
use messages::link::message::{Message, Output, Settings};
use messages::link::node::{Node, View};
use messages::link::receiver::Receiver;
use messages::link::sender::Sender;
use messages::link::setup::{RECEIVER, SENDER};
use simnet::local::engine::{Action, Engine};
use simnet::local::fault_injector::{BadWire, FaultInjector, InjectedFaults};
use simnet::local::frame::Letter;
use simnet::local::transport::Place;
use simnet::report::{BROKEN, UNDECIDED, complain, wall_clock};
use simnet::storage::Contents;
use simnet::{Chance, NodeId, Observe, Violation};
use std::io::{self, Read, Write};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::process::ExitCode;
use std::time::Duration;

/// The settings of the link, the same for both ends.
const SETTINGS: Settings = Settings {
    numbers: 1 << 16,
    // The numbers wrap around soon after the start.
    first: (1 << 16) - 8,
    window: 32,
    fragment: 512,
    resend: Duration::from_millis(20),
    longest: Duration::from_millis(500),
};

/// The input is cut into messages of so many bytes; an empty one marks its end.
const MESSAGE: usize = 2_000;

/// No packet is longer: a fragment, and a few bytes before it.
const MOST_PACKET: usize = 1_400;

/// The most bytes that one run may send: they are held in memory.
const MOST_BYTES: u64 = 256 << 20;

#[derive(clap::Subcommand)]
pub enum End {
    /// Receive the data of one sender, and write it to standard output.
    Receive {
        /// The port to listen on; 0 for any that is free. It is printed to standard error.
        #[arg(long, default_value_t = 0)]
        port: u16,
        /// The address to listen on.
        #[arg(long, default_value = "127.0.0.1")]
        host: IpAddr,
        /// After the end, stay for so many milliseconds: the sender may not know yet that everything has come.
        #[arg(long, default_value_t = 1_500)]
        linger: u64,
        #[command(flatten)]
        network: Network,
    },
    /// Send standard input.
    Send {
        /// The receiver's address.
        address: SocketAddr,
        #[command(flatten)]
        network: Network,
    },
}

/// The faults of the packets that this end sends, besides those of the real network.
#[derive(clap::Args)]
pub struct Network {
    /// Lose so many percent.
    #[arg(long, default_value_t = 0, value_parser = clap::value_parser!(u32).range(0..=99))]
    drop: u32,
    /// Send so many percent twice.
    #[arg(long, default_value_t = 0, value_parser = clap::value_parser!(u32).range(0..=100))]
    duplicate: u32,
    /// Let so many percent be overtaken.
    #[arg(long, default_value_t = 0, value_parser = clap::value_parser!(u32).range(0..=100))]
    reorder: u32,
    /// The seed of these.
    #[arg(long, default_value_t = 7)]
    seed: u64,
    /// Give up when nothing has moved for so many seconds.
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u64).range(1..=3600))]
    patience: u64,
}

/// An address for the sender: if the receiver listens on all addresses of this machine, the one of loopback.
fn reachable(mut address: SocketAddr) -> SocketAddr {
    match address.ip() {
        IpAddr::V4(ip) if ip.is_unspecified() => address.set_ip(Ipv4Addr::LOCALHOST.into()),
        IpAddr::V6(ip) if ip.is_unspecified() => address.set_ip(Ipv6Addr::LOCALHOST.into()),
        _ => {}
    }
    address
}

/// Runs one end.
pub fn run(end: &End) -> anyhow::Result<ExitCode> {
    let (ended, wire) = match end {
        End::Receive { port, host, linger, network } => {
            let listen = SocketAddr::new(*host, *port);
            let socket =
                UdpSocket::bind(listen).with_context(|| format!("{listen} cannot be listened on"))?;
            simnet::text::warn(format_args!("listening on {}", reachable(socket.local_addr()?)));
            let mut wire = Wire::new(socket, None, Node::Receiver(Receiver::new(SETTINGS)), network);
            (wire.receive(Duration::from_millis(*linger)), wire)
        }
        End::Send { address, network } => {
            // Answers come from the address that a packet was sent to, and no packet is ever sent from this one.
            if address.ip().is_unspecified() {
                bail!(
                    "read the address {address}, expected that of one machine; on the receiver's it is {}",
                    reachable(*address)
                );
            }
            let messages = messages_of(io::stdin().lock())?;
            let any = if address.is_ipv4() { [0; 4].into() } else { IpAddr::from([0; 16]) };
            let socket = UdpSocket::bind((any, 0))?;
            let process = Node::Sender(Sender::new(SETTINGS, RECEIVER, messages));
            let mut wire = Wire::new(socket, Some(*address), process, network);
            (wire.send(), wire)
        }
    };
    wire.report();
    match ended {
        Ok(()) => Ok(ExitCode::SUCCESS),
        Err(Stopped::Silent) => {
            complain(wire.silence());
            Ok(ExitCode::from(UNDECIDED))
        }
        Err(Stopped::Broken(violation)) => {
            simnet::text::warn(violation);
            Ok(ExitCode::from(BROKEN))
        }
        Err(Stopped::Io(error)) => Err(error.into()),
    }
}

/// The data from `input`, as messages, and the empty one that ends them.
fn messages_of(input: impl Read) -> anyhow::Result<Vec<Vec<u8>>> {
    let mut bytes = Vec::new();
    input.take(MOST_BYTES + 1).read_to_end(&mut bytes).context("standard input cannot be read")?;
    if bytes.len() as u64 > MOST_BYTES {
        bail!("read more than {MOST_BYTES} bytes on standard input, expected at most as many");
    }
    let mut messages: Vec<Vec<u8>> = bytes.chunks(MESSAGE).map(<[u8]>::to_vec).collect();
    messages.push(Vec::new());
    Ok(messages)
}

/// Whether an error only means that a packet has not come, or is lost, which the link tolerates: the system has no room for it, or reports that no
/// program listens. The receiver may still come.
fn is_harmless(error: &io::Error) -> bool {
    use io::ErrorKind::{ConnectionRefused, Interrupted, TimedOut, WouldBlock};
    matches!(error.kind(), WouldBlock | TimedOut | Interrupted | ConnectionRefused)
}

/// Why an end has stopped before everything was done.
enum Stopped {
    /// Nothing has moved for too long.
    Silent,
    /// A handler has panicked.
    Broken(Violation),
    /// The system refuses.
    Io(io::Error),
}

impl From<io::Error> for Stopped {
    fn from(error: io::Error) -> Self {
        Stopped::Io(error)
    }
}

/// One end at work: the process, the socket and the clock.
struct Wire {
    engine: Engine<Node>,
    socket: UdpSocket,
    /// The other end. A receiver takes the first that sends it a segment.
    peer: Option<SocketAddr>,
    peer_id: NodeId,
    injector: FaultInjector,
    patience: Duration,
    began: Duration,
    /// When the last packet of the other end has come.
    heard: Duration,
    /// When the process last changed. Packets that change nothing are no progress: two ends may send them for ever.
    moved: Duration,
    view: View,
    packets_sent: u64,
    packets_come: u64,
    /// How many packets were malformed, or came from another sender.
    refused: u64,
}

impl Wire {
    fn new(socket: UdpSocket, peer: Option<SocketAddr>, process: Node, network: &Network) -> Self {
        let (me, peer_id) =
            if let Node::Sender(_) = process { (SENDER, RECEIVER) } else { (RECEIVER, SENDER) };
        let [drop, duplicate, reorder] =
            [network.drop, network.duplicate, network.reorder].map(Chance::percent);
        let place = Place { run: 0, me, nodes: 2, life: 1 };
        let names = vec!["s".into(), "r".into()];
        Wire {
            view: process.view(),
            engine: Engine::new(process, place, names, network.seed, Contents::default()),
            socket,
            peer,
            peer_id,
            injector: FaultInjector::new(network.seed, BadWire { drop, duplicate, reorder }),
            patience: Duration::from_secs(network.patience),
            began: wall_clock(),
            heard: wall_clock(),
            moved: wall_clock(),
            packets_sent: 0,
            packets_come: 0,
            refused: 0,
        }
    }

    /// Sends until everything has been acknowledged.
    fn send(&mut self) -> Result<(), Stopped> {
        self.engine.start(0, self.now_us()).map_err(Stopped::Broken)?;
        self.act()?;
        while !matches!(self.engine.process(), Node::Sender(sender) if sender.is_idle()) {
            if self.stands() {
                return Err(Stopped::Silent);
            }
            self.step(self.patience)?;
        }
        Ok(())
    }

    /// Writes received data to standard output, until the end has come and the sender has had time to hear of it.
    fn receive(&mut self, linger: Duration) -> Result<(), Stopped> {
        self.engine.start(0, self.now_us()).map_err(Stopped::Broken)?;
        let mut out = io::stdout().lock();
        let mut ended = false;
        loop {
            if ended && (self.stands() || wall_clock() - self.heard > linger) {
                return Ok(());
            }
            if self.stands() {
                return Err(Stopped::Silent);
            }
            for Output(message) in self.step(if ended { linger } else { self.patience })? {
                ended |= message.is_empty();
                out.write_all(&message)?;
            }
            if ended {
                out.flush()?;
            }
        }
    }

    /// Waits for a packet or an alarm, lets the process react, and carries out its effects. Returns the messages that it hands on.
    fn step(&mut self, longest: Duration) -> Result<Vec<Output>, Stopped> {
        let alarm = self.engine.wakes_at().map(|at| Duration::from_micros(at.saturating_sub(self.now_us())));
        let wait = alarm.unwrap_or(longest).min(longest);
        // The system takes no wait of zero.
        self.socket.set_read_timeout(Some(wait.max(Duration::from_micros(1))))?;
        let mut packet = [0; MOST_PACKET];
        match self.socket.recv_from(&mut packet) {
            Ok((length, from)) => self.packet(&packet[..length], from).map_err(Stopped::Broken)?,
            Err(error) if is_harmless(&error) => {}
            Err(error) => return Err(error.into()),
        }
        while self.engine.wakes_at().is_some_and(|at| at <= self.now_us()) {
            self.engine.wake(self.now_us()).map_err(Stopped::Broken)?;
        }
        let view = self.engine.process().view();
        if view != self.view {
            self.view = view;
            self.moved = wall_clock();
        }
        Ok(self.act()?)
    }

    /// Handles a packet, which may have any bytes, and come from any sender.
    fn packet(&mut self, bytes: &[u8], from: SocketAddr) -> Result<(), Violation> {
        let is_of_peer = match self.peer {
            Some(peer) => peer == from,
            None => matches!(postcard::take_from_bytes(bytes), Ok((Message::Segment { .. }, []))),
        };
        if !is_of_peer {
            self.refused += 1;
            return Ok(());
        }
        self.peer = Some(from);
        let letter =
            Letter { from: self.peer_id, id: self.packets_come, clock: vec![0; 2], message: bytes.to_vec() };
        match self.engine.receive(&letter, self.now_us())? {
            Ok(()) => {
                self.packets_come += 1;
                self.heard = wall_clock();
            }
            Err(_) => self.refused += 1,
        }
        Ok(())
    }

    /// Carries out the effects that the process asked for.
    fn act(&mut self) -> io::Result<Vec<Output>> {
        let mut told = Vec::new();
        // This run is not recorded.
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
                Action::Output(output) => told.push(output),
            }
        }
        Ok(told)
    }

    fn now_us(&self) -> u64 {
        (wall_clock() - self.began).as_micros() as u64
    }

    /// Whether nothing has moved for too long.
    fn stands(&self) -> bool {
        wall_clock() - self.moved > self.patience
    }

    /// Why nothing has moved, and what to do.
    fn silence(&self) -> String {
        let seconds = self.patience.as_secs();
        let whom = self.peer.map_or("any sender".to_string(), |peer| peer.to_string());
        if self.heard + self.patience > wall_clock() {
            return format!(
                "packets come from {whom}, but for {seconds} s none has changed anything: cargo course test 02 --part b"
            );
        }
        let next = if self.peer_id == RECEIVER {
            "is `messages link receive` running there?"
        } else {
            "start `messages link send` with the address above"
        };
        format!("nothing has come from {whom} for {seconds} s: {next}")
    }

    fn report(&self) {
        let InjectedFaults { dropped, duplicated, reordered } = self.injector.done();
        simnet::text::warn(format_args!(
            "{} packets sent, {} come, {} refused; injected: {dropped} dropped, {duplicated} doubled, {reordered} overtaken",
            self.packets_sent, self.packets_come, self.refused
        ));
    }
}
