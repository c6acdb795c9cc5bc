//! The event-loop model: a single thread serves all connections, and `poll(2)` reports which are ready. Unix
//! only.
//!
//! A nonblocking socket returns `WouldBlock` instead of waiting. Each connection must therefore store its
//! progress explicitly: the partial request received so far, and the reply bytes not yet written. A blocking
//! thread keeps that state on its stack.

use super::{Ending, Event, House, not_accepted};
use crate::frame::{self, Decoder};
use crate::message::Reply;
use crate::socket_options::unless_closed;
use rustix::event::{PollFd, PollFlags, Timespec};
use std::io::{self, ErrorKind, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::time::{Duration, Instant};

/// The backpressure threshold: the server stops reading from a client that has this many unsent reply bytes.
const MAX_UNSENT_BYTES: usize = 64 * 1024;

/// The maximum number of bytes per `read`.
const READ_BUFFER_BYTES: usize = 16 * 1024;

/// The maximum number of bytes to discard from a rejected client before closing the connection anyway.
const MAX_DISCARDED_BYTES: usize = 1 << 20;

/// The state of a connection's state machine.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Phase {
    /// The client may send more requests.
    Open,
    /// The client has half-closed. The connection closes once the remaining replies are written.
    Draining,
    /// The client was rejected with the error `why`, and a lingering close is in progress. Further input is
    /// counted in `discarded` and dropped. `shut_down` records whether the server has half-closed, and
    /// `until` is the deadline for closing.
    Lingering { why: String, discarded: usize, shut_down: bool, until: Instant },
}

/// The state that the event loop keeps for one client.
struct Connection {
    stream: TcpStream,
    peer: SocketAddr,
    decoder: Decoder,
    /// Framed replies that have not been written to the socket yet.
    unsent: Vec<u8>,
    phase: Phase,
    /// When a read or write last succeeded. The idle timeout counts from here.
    last_active: Instant,
}

/// The result of serving a connection once: `Ok` keeps it open, and `Err` closes it with the given reason.
type Turn = Result<(), Ending>;

impl Connection {
    fn new(stream: TcpStream, peer: SocketAddr, house: &House) -> io::Result<Self> {
        stream.set_nonblocking(true)?;
        unless_closed(stream.set_nodelay(true))?;
        Ok(Connection {
            stream,
            peer,
            decoder: Decoder::new(house.settings.longest_frame),
            unsent: Vec::new(),
            phase: Phase::Open,
            last_active: Instant::now(),
        })
    }

    /// Returns the events that `poll` should watch for on this connection.
    ///
    /// | flag | is set if |
    /// |---|---|
    /// | `IN` | the phase is `Open` and `unsent` is shorter than `MAX_UNSENT_BYTES`, or it is `Lingering` |
    /// | `OUT` | `unsent` is not empty, in any phase |
    fn interest(&self) -> PollFlags {
        // solution: begin — Part B: choose the events to poll for
        let mut interest = PollFlags::empty();
        let wants_more = match self.phase {
            Phase::Open => self.unsent.len() < MAX_UNSENT_BYTES,
            Phase::Draining => false,
            Phase::Lingering { .. } => true,
        };
        if wants_more {
            interest |= PollFlags::IN;
        }
        if !self.unsent.is_empty() {
            interest |= PollFlags::OUT;
        }
        interest
        // solution: end
    }

    /// Reads once and processes the bytes. A single read per turn keeps a fast client from starving the
    /// others.
    fn read(&mut self, buffer: &mut [u8], house: &House) -> Turn {
        let count = match self.stream.read(buffer) {
            Ok(count) => count,
            Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => {
                return Ok(());
            }
            Err(error) => return Err(Ending::Gone(error.to_string())),
        };
        self.last_active = Instant::now();
        match &mut self.phase {
            Phase::Lingering { discarded, .. } => {
                *discarded += count;
                if count == 0 || *discarded > MAX_DISCARDED_BYTES { self.end() } else { Ok(()) }
            }
            _ if count == 0 => self.closed_by_client(),
            _ => {
                self.decoder.push(&buffer[..count]);
                self.answer(house);
                Ok(())
            }
        }
    }

    /// Handles EOF from the client. After a complete frame, the connection stays open until the remaining
    /// replies are written.
    fn closed_by_client(&mut self) -> Turn {
        if !self.decoder.is_between_frames() {
            return Err(Ending::Gone("the stream ended within a frame".to_string()));
        }
        self.phase = Phase::Draining;
        if self.unsent.is_empty() { Err(Ending::Done) } else { Ok(()) }
    }

    /// Answers every complete request in the decoder, in order. It appends each reply from [`House::answer`]
    /// to `unsent`, and reports [`Event::Answered`]. It performs no I/O.
    ///
    /// Every frame within the limit is a request, even an empty one. It is passed to [`House::answer`] once,
    /// however long `unsent` is, and is reported as answered even if it needs no reply.
    ///
    /// If a frame is too long, it appends a framed [`Reply::Malformed`] with the error's text, and stops
    /// decoding. The phase becomes `Lingering`, with that text as `why`, nothing discarded, `shut_down` false,
    /// and a deadline of `house.settings.patience` from now.
    fn answer(&mut self, house: &House) {
        // solution: begin — Part B: answer every complete request
        loop {
            match self.decoder.next_frame() {
                Ok(None) => return,
                Ok(Some(payload)) => {
                    self.unsent.extend(house.answer(&payload));
                    house.tell(Event::Answered(self.peer));
                }
                Err(why) => {
                    frame::encode(&Reply::Malformed(why.to_string()).to_bytes(), &mut self.unsent);
                    let until = Instant::now() + house.settings.patience;
                    self.phase =
                        Phase::Lingering { why: why.to_string(), discarded: 0, shut_down: false, until };
                    return;
                }
            }
        }
        // solution: end
    }

    /// Writes as much of `unsent` as the socket accepts, and keeps the rest for a later turn.
    ///
    /// A successful write updates `last_active`. `WouldBlock` and `Interrupted` change nothing. Any other
    /// error ends the connection with [`Ending::Gone`].
    fn write(&mut self) -> Turn {
        // solution: begin — Part B: write without blocking
        match self.stream.write(&self.unsent) {
            Ok(count) => {
                self.unsent.drain(..count);
                self.last_active = Instant::now();
            }
            Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => {}
            Err(error) => return Err(Ending::Gone(error.to_string())),
        }
        // solution: end
        if self.unsent.is_empty() { self.on_flushed() } else { Ok(()) }
    }

    /// Advances the state machine once `unsent` is empty.
    fn on_flushed(&mut self) -> Turn {
        match &mut self.phase {
            Phase::Open => Ok(()),
            Phase::Draining => Err(Ending::Done),
            Phase::Lingering { shut_down, .. } => {
                // Only half-close, because closing with unread bytes sends a reset that could destroy the
                // reply.
                if !*shut_down {
                    *shut_down = true;
                    let _ = self.stream.shutdown(Shutdown::Write);
                }
                Ok(())
            }
        }
    }

    /// Returns the result that closes the connection: `Refused` if the client was rejected, and otherwise
    /// `Done`.
    fn end(&self) -> Turn {
        match &self.phase {
            Phase::Lingering { why, .. } => Err(Ending::Refused(why.clone())),
            Phase::Open | Phase::Draining => Err(Ending::Done),
        }
    }

    /// Returns the time at which the connection is closed unless there is further activity.
    fn deadline(&self, idle_timeout: Duration) -> Instant {
        match self.phase {
            // Input does not extend this deadline, or an occasional byte could hold the connection forever.
            Phase::Lingering { until, .. } => until,
            Phase::Open | Phase::Draining => self.last_active + idle_timeout,
        }
    }

    /// Performs the reads and writes that `ready` allows, and enforces the deadline.
    fn turn(&mut self, ready: PollFlags, buffer: &mut [u8], house: &House) -> Turn {
        let broken = PollFlags::ERR | PollFlags::HUP | PollFlags::NVAL;
        if ready.intersects(PollFlags::OUT) {
            self.write()?;
        }
        // If the connection is broken, the read returns the specific error.
        if ready.intersects(PollFlags::IN | broken) {
            self.read(buffer, house)?;
        }
        // Most replies fit in the send buffer, so write now instead of waiting for another `poll`.
        if !self.unsent.is_empty() {
            self.write()?;
        }
        if Instant::now() < self.deadline(house.settings.patience) {
            return Ok(());
        }
        match self.phase {
            Phase::Lingering { .. } => self.end(),
            Phase::Open | Phase::Draining => Err(Ending::Silent),
        }
    }
}

/// Runs the event loop until the shutdown flag `house.stop` is set.
///
/// # Errors
/// Fails if the listener becomes unusable.
pub fn serve(listener: &TcpListener, house: &House) -> io::Result<()> {
    listener.set_nonblocking(true)?;
    let mut connections: Vec<Connection> = Vec::new();
    let mut buffer = vec![0; READ_BUFFER_BYTES];
    // After running out of file descriptors, the server serves only existing connections until this time.
    let mut accept_from = Instant::now();
    while !house.is_closing() {
        let ready = wait(listener, accept_from, &connections, house.settings.patience)?;
        let listener_flags = ready[0];
        let mut connection_flags = ready[1..].iter();

        // Serve each connection once, and remove those that have ended.
        connections.retain_mut(|connection| {
            let flags = *connection_flags.next().expect("poll should return flags for every connection");
            match connection.turn(flags, &mut buffer, house) {
                Ok(()) => true,
                Err(ending) => {
                    house.tell(Event::Closed(connection.peer, ending));
                    false
                }
            }
        });

        if listener_flags.intersects(PollFlags::IN) {
            let now = Instant::now();
            let backoff = accept_all(listener, &mut connections, house)?;
            accept_from = now + backoff;
        }
    }
    Ok(())
}

/// Blocks until a socket is ready or the earliest deadline passes. Returns the ready events of the listener,
/// followed by those of each connection.
fn wait(
    listener: &TcpListener,
    accept_from: Instant,
    connections: &[Connection],
    idle_timeout: Duration,
) -> io::Result<Vec<PollFlags>> {
    let now = Instant::now();
    let is_backing_off = accept_from > now;
    let listener_interest = if is_backing_off { PollFlags::empty() } else { PollFlags::IN };
    let mut poll_fds = vec![PollFd::new(listener, listener_interest)];
    for connection in connections {
        poll_fds.push(PollFd::new(&connection.stream, connection.interest()));
    }

    // Wake up at the earliest deadline. A fixed timeout would restart whenever any client sends, so an idle
    // client would be closed late.
    let mut deadlines: Vec<Instant> =
        connections.iter().map(|connection| connection.deadline(idle_timeout)).collect();
    if is_backing_off {
        deadlines.push(accept_from);
    }
    let timeout = match deadlines.iter().min() {
        Some(earliest) => Timespec::try_from(earliest.saturating_duration_since(now)).ok(),
        None => None,
    };

    match rustix::event::poll(&mut poll_fds, timeout.as_ref()) {
        // After a signal, all flags are empty. The OS never restarts `poll`, even with `SA_RESTART`.
        Ok(_) | Err(rustix::io::Errno::INTR) => Ok(poll_fds.iter().map(PollFd::revents).collect()),
        Err(errno) => Err(errno.into()),
    }
}

/// Accepts all pending connections, and returns how long to wait before accepting again.
fn accept_all(
    listener: &TcpListener,
    connections: &mut Vec<Connection>,
    house: &House,
) -> io::Result<Duration> {
    loop {
        match listener.accept() {
            Ok((stream, peer)) => {
                if house.is_closing() {
                    return Ok(Duration::ZERO);
                }
                house.tell(Event::Accepted(peer));
                match Connection::new(stream, peer, house) {
                    Ok(connection) => connections.push(connection),
                    Err(error) => house.tell(Event::Closed(peer, Ending::Gone(error.to_string()))),
                }
            }
            Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(Duration::ZERO),
            Err(error) => return not_accepted(error, house),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::serve::Settings;
    use std::sync::Arc;

    /// One client has been idle for the whole timeout, and the other has just connected. `wait` must return
    /// for the first instead of waiting for the second's deadline.
    #[test]
    #[ignore = "needs the finished lab"]
    fn wait_returns_at_the_earliest_deadline() {
        let idle_timeout = Duration::from_secs(20);
        let house = House::new(Settings { patience: idle_timeout, ..Default::default() }, Arc::new(|_| {}));
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let clients = [(); 2].map(|()| TcpStream::connect(listener.local_addr().unwrap()).unwrap());
        let mut connections = clients.each_ref().map(|_| {
            let (stream, peer) = listener.accept().unwrap();
            Connection::new(stream, peer, &house).unwrap()
        });
        let started = Instant::now();
        connections[0].last_active = started.checked_sub(idle_timeout).unwrap();
        let ready = wait(&listener, started, &connections, idle_timeout).unwrap();
        assert_eq!(ready, [PollFlags::empty(); 3]);
        assert!(started.elapsed() < idle_timeout, "waited for {:?}", started.elapsed());
    }
}
