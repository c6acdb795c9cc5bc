//! The UDP server and client of the byte-counting service. [`datagram`](crate::datagram) defines the
//! messages.

#![allow(clippy::disallowed_types, reason = "the client uses real sockets and measures real time")]

use crate::datagram::{Counted, Counter, LONGEST, NoDatagram, SHORTEST, request};
use crate::socket_options::allow_large_datagrams;
use hdrhistogram::Histogram;
use std::io::{self, ErrorKind};
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs, UdpSocket};
use std::time::{Duration, Instant};
use std::vec::IntoIter;
use thiserror::Error;

/// Answers datagrams, and reports each result to `observer`. Calls `stop` before each receive, and returns
/// once it is true.
///
/// # Errors
/// Fails if the socket becomes unusable.
pub fn serve(
    socket: &UdpSocket,
    mut observer: impl FnMut(SocketAddr, Result<Counted, NoDatagram>),
    mut stop: impl FnMut() -> bool,
) -> io::Result<()> {
    let mut counter = Counter::default();
    // The OS silently truncates a datagram that does not fit, so the buffer must hold the largest possible
    // one.
    let mut buffer = vec![0; LONGEST];
    while !stop() {
        let (length, peer) = match socket.recv_from(&mut buffer) {
            Ok(received) => received,
            // `ConnectionRefused` refers to an earlier reply whose client has exited, so it can be ignored.
            Err(error) if matches!(error.kind(), ErrorKind::ConnectionRefused | ErrorKind::Interrupted) => {
                continue;
            }
            Err(error) => return Err(error),
        };
        let counted = counter.count(&buffer[..length]);
        if let Ok(counted) = &counted {
            // Treat a failed send like any other lost datagram: the client will retransmit.
            let _ = socket.send_to(&counted.to_bytes(), peer);
        }
        observer(peer, counted);
    }
    Ok(())
}

/// The reasons why a UDP request can fail.
#[derive(Debug, Error)]
pub enum CountError {
    /// The host name cannot be resolved to an address.
    #[error("cannot resolve the server's name `{0}`: {1}")]
    Unknown(String, io::Error),
    /// The requested datagram length is out of range.
    #[error("invalid datagram length {0}: expected {SHORTEST} to {LONGEST} bytes")]
    Length(usize),
    /// The OS reported that the address is unreachable, or that no program listens on the port.
    #[error("no server at {0}: {1}; is `sockets serve --service count` running, and on this port?")]
    Unreachable(SocketAddr, io::Error),
    /// No reply arrived from this address, after this many attempts with this timeout each.
    #[error(
        "no reply from {0} (attempts: {1}, timeout: {2:?} each); is `sockets serve --service count` running?"
    )]
    Silent(SocketAddr, u32, Duration),
    /// The operating system reported another error.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// Returns a socket connected to the first usable address. A connected UDP socket receives datagrams only
/// from that address, and reports an error if no program listens there.
fn connect(addresses: &mut IntoIter<SocketAddr>) -> Result<(UdpSocket, SocketAddr), CountError> {
    let mut last_error = io::Error::new(ErrorKind::NotFound, "no address").into();
    for server in addresses {
        match connected_socket(server) {
            Ok(socket) => {
                allow_large_datagrams(&socket)?;
                return Ok((socket, server));
            }
            Err(error) => last_error = CountError::Unreachable(server, error),
        }
    }
    Err(last_error)
}

/// Binds a socket to any port of the address family of `server`, and connects it to `server`.
fn connected_socket(server: SocketAddr) -> io::Result<UdpSocket> {
    let socket = match server {
        SocketAddr::V4(_) => UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))?,
        SocketAddr::V6(_) => UdpSocket::bind((Ipv6Addr::UNSPECIFIED, 0))?,
    };
    socket.connect(server)?;
    Ok(socket)
}

/// Longer timeouts are reduced to this one, so that a deadline cannot overflow.
const MAX_TIMEOUT: Duration = Duration::from_hours(24 * 24);

/// A client of the byte-counting service, which retransmits unanswered requests.
#[derive(Debug)]
pub struct CountClient {
    socket: UdpSocket,
    server: SocketAddr,
    /// The addresses to fall back to. It is emptied once the server has replied.
    fallbacks: IntoIter<SocketAddr>,
    timeout: Duration,
    tries: u32,
    sequence: u32,
    /// The number of retransmissions so far.
    pub resent: u64,
}

impl CountClient {
    /// Creates a client that sends each request up to `tries` times, and waits `timeout` for each attempt.
    ///
    /// # Errors
    /// Fails if the name cannot be resolved, or no socket can be opened.
    pub fn new(host: &str, port: u16, timeout: Duration, tries: u32) -> Result<Self, CountError> {
        let unknown = |error| CountError::Unknown(host.to_string(), error);
        let addresses = (host, port).to_socket_addrs().map_err(unknown)?;
        Self::at(addresses.collect(), timeout, tries)
    }

    /// Creates a client for a server at one of `addresses`. It tries them in order, and keeps the first that
    /// replies. `timeout` and `tries` are as in [`new`](Self::new).
    ///
    /// # Errors
    /// Fails if no socket can be opened for any of the addresses.
    pub fn at(addresses: Vec<SocketAddr>, timeout: Duration, tries: u32) -> Result<Self, CountError> {
        let timeout = timeout.min(MAX_TIMEOUT);
        let mut fallbacks = addresses.into_iter();
        let (socket, server) = connect(&mut fallbacks)?;
        Ok(CountClient { socket, server, fallbacks, timeout, tries, sequence: 0, resent: 0 })
    }

    /// Sends a request of `length` bytes with a new sequence number, and returns the server's reply.
    ///
    /// # Errors
    /// Fails if `length` is out of range, or the server replies at none of its addresses.
    pub fn count(&mut self, length: usize) -> Result<Counted, CountError> {
        if !(SHORTEST..=LONGEST).contains(&length) {
            return Err(CountError::Length(length));
        }
        self.sequence = self.sequence.wrapping_add(1);
        let request = request(self.sequence, length);
        loop {
            let counted = self.ask(&request);
            let has_address_failed =
                matches!(counted, Err(CountError::Unreachable(..) | CountError::Silent(..)));
            if !has_address_failed {
                // Later requests stay with this address.
                self.fallbacks = IntoIter::default();
                return counted;
            }
            // UDP has no handshake, so only now is it clear that this address does not work. Try the next
            // one.
            let Ok((socket, server)) = connect(&mut self.fallbacks) else { return counted };
            self.socket = socket;
            self.server = server;
        }
    }

    /// Sends `request` until it is answered, at most `self.tries` times.
    fn ask(&mut self, request: &[u8]) -> Result<Counted, CountError> {
        for attempt in 0..self.tries {
            if attempt > 0 {
                self.resent += 1;
            }
            match self.socket.send(request) {
                // The datagram was not sent, which is handled like a loss.
                Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => {}
                Err(error) => return Err(self.classify_error(error)),
                Ok(_) => {}
            }
            if let Some(counted) = self.await_reply()? {
                return Ok(counted);
            }
        }
        Err(CountError::Silent(self.server, self.tries, self.timeout))
    }

    /// Waits for the reply whose sequence number is `self.sequence`, and returns `None` after `self.timeout`.
    /// A datagram that is shorter or longer than a reply is malformed.
    ///
    /// Replies to other requests and malformed datagrams are ignored, and do not extend the wait. An expired
    /// socket timeout appears as `WouldBlock` or `TimedOut`. `Interrupted` is retried. Any other error, such
    /// as `ConnectionRefused`, is returned through `classify_error`.
    fn await_reply(&self) -> Result<Option<Counted>, CountError> {
        // solution: begin — Part C: wait for the matching reply
        let deadline = Instant::now() + self.timeout;
        let mut buffer = [0; 64];
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            if left.is_zero() {
                return Ok(None);
            }
            self.socket.set_read_timeout(Some(left))?;
            match self.socket.recv(&mut buffer) {
                Ok(length) => match Counted::from_bytes(&buffer[..length]) {
                    Ok(counted) if counted.sequence == self.sequence => return Ok(Some(counted)),
                    _ => {}
                },
                Err(error) => match error.kind() {
                    ErrorKind::WouldBlock | ErrorKind::TimedOut => return Ok(None),
                    ErrorKind::Interrupted => {}
                    _ => return Err(self.classify_error(error)),
                },
            }
        }
        // solution: end
    }

    fn classify_error(&self, error: io::Error) -> CountError {
        match error.kind() {
            // No program listens on the port, or a router or firewall rejected the datagram.
            ErrorKind::ConnectionRefused
            | ErrorKind::HostUnreachable
            | ErrorKind::NetworkUnreachable
            | ErrorKind::PermissionDenied => CountError::Unreachable(self.server, error),
            _ => CountError::Io(error),
        }
    }

    /// Sends `iterations` requests. Returns the last reply and the round-trip times in nanoseconds, which
    /// include retransmissions.
    ///
    /// # Errors
    /// Returns the first error from [`count`](Self::count).
    pub fn count_often(
        &mut self,
        length: usize,
        iterations: u64,
    ) -> Result<(Option<Counted>, Histogram<u64>), CountError> {
        let mut round_trips = crate::round_trips();
        let mut last = None;
        for _ in 0..iterations {
            let started = Instant::now();
            last = Some(self.count(length)?);
            round_trips.saturating_record(u64::try_from(started.elapsed().as_nanos()).unwrap_or(u64::MAX));
        }
        Ok((last, round_trips))
    }
}
