//! The TCP client of the factorial service. Every blocking operation has a timeout.

#![allow(clippy::disallowed_types, reason = "the client uses real sockets and measures real time")]

use crate::deadline::Until;
use crate::message::{NoMessage, Reply, Request};
use crate::socket_options::unless_closed;
use crate::stream::{self, StreamError};
use hdrhistogram::Histogram;
use std::io::{self, ErrorKind};
use std::net::{Shutdown, SocketAddr, TcpStream, ToSocketAddrs};
use std::time::{Duration, Instant};
use thiserror::Error;

/// The maximum payload of a reply, which holds either a 17-byte result or a short error message.
const MAX_REPLY_BYTES: usize = 1024;

/// The reasons why a request can fail.
#[derive(Debug, Error)]
pub enum ClientError {
    /// The host name cannot be resolved to an address.
    #[error("cannot resolve the server's name `{0}`: {1}")]
    Unknown(String, io::Error),
    /// Connecting to this address failed.
    #[error("no server at {0}: {1}; is `sockets serve` running, and on this port?")]
    Unreachable(SocketAddr, io::Error),
    /// The server closed the connection instead of replying. The value is the number of replies received
    /// before.
    #[error("the server closed the connection or exited (replies received: {0}); check the server's output")]
    Closed(u64),
    /// No complete reply arrived within this timeout.
    #[error("no reply within {0:?}; is the server busy with another client?")]
    Silent(Duration),
    /// The server replied, but did not close the connection within this timeout after the client's
    /// half-close.
    #[error("the server did not close the connection within {0:?} after its last reply")]
    Open(Duration),
    /// The server sent a complete frame whose payload is not a valid reply.
    #[error("the server does not speak this protocol: {0}")]
    NoReply(#[from] NoMessage),
    /// Any other I/O or framing error, with the number of replies received before it.
    #[error("the connection failed (replies received: {0}): {1}")]
    Broken(u64, StreamError),
}

/// A connection to a factorial server, with at most one request in flight.
#[derive(Debug)]
pub struct Client {
    stream: TcpStream,
    timeout: Duration,
    /// The number of complete reply frames received on this connection.
    answers: u64,
}

impl Client {
    /// Tries each address of `host` in order with `connect_to`, and returns the first client that connects.
    ///
    /// `timeout` applies separately to each connection attempt, to each request and to
    /// [`finish`](Self::finish).
    ///
    /// # Errors
    /// Returns `Unknown` if the name has no address. If every attempt fails, returns `Unreachable` with the
    /// last address and its error.
    pub fn connect(host: &str, port: u16, timeout: Duration) -> Result<Self, ClientError> {
        let unknown = |error| ClientError::Unknown(host.to_string(), error);
        let addresses: Vec<SocketAddr> = (host, port).to_socket_addrs().map_err(unknown)?.collect();
        // solution: begin — Part C: try every address
        let mut last_error = unknown(io::Error::new(ErrorKind::NotFound, "no address"));
        for address in addresses {
            match Self::connect_to(address, timeout) {
                Ok(client) => return Ok(client),
                Err(error) => last_error = ClientError::Unreachable(address, error),
            }
        }
        Err(last_error)
        // solution: end
    }

    fn connect_to(address: SocketAddr, timeout: Duration) -> io::Result<Self> {
        let stream = TcpStream::connect_timeout(&address, timeout)?;
        // These socket timeouts limit a single read or write. They are a fallback for I/O that bypasses
        // `Until`, the wrapper that enforces one deadline per request.
        unless_closed(stream.set_read_timeout(Some(timeout)))?;
        unless_closed(stream.set_write_timeout(Some(timeout)))?;
        unless_closed(stream.set_nodelay(true))?;
        Ok(Client { stream, timeout, answers: 0 })
    }

    /// Requests the factorial of `number`, and waits for the reply.
    ///
    /// A valid reply of any kind is `Ok`, including `TooLarge` and `Malformed`.
    ///
    /// Each complete reply frame increments `self.answers`. Replies may be up to `MAX_REPLY_BYTES` long.
    ///
    /// # Errors
    /// Returns `Closed` if the stream ends before the reply begins, and `NoReply` if the payload is not a
    /// valid reply. Errors from writing or reading a frame are converted by `classify_error`.
    pub fn ask(&mut self, number: u64) -> Result<Reply, ClientError> {
        // All reads and writes through `stream` share one deadline.
        let mut stream = Until::new(&self.stream, self.timeout);
        // solution: begin — Part C: send a request and wait for the reply
        let request = Request { number }.to_bytes();
        if let Err(error) = stream::write_frame(&mut stream, &request) {
            return Err(self.classify_error(error.into()));
        }

        match stream::read_frame(&mut stream, MAX_REPLY_BYTES) {
            Err(error) => Err(self.classify_error(error)),
            Ok(None) => Err(ClientError::Closed(self.answers)),
            Ok(Some(payload)) => {
                self.answers += 1;
                Ok(Reply::from_bytes(&payload)?)
            }
        }
        // solution: end
    }

    /// Sends the same request `iterations` times. Returns the last reply and the round-trip times in
    /// nanoseconds.
    ///
    /// # Errors
    /// Returns the first error from [`ask`](Self::ask).
    pub fn ask_often(
        &mut self,
        number: u64,
        iterations: u64,
    ) -> Result<(Reply, Histogram<u64>), ClientError> {
        let mut round_trips = crate::round_trips();
        let mut reply = None;
        for _ in 0..iterations {
            let started = Instant::now();
            reply = Some(self.ask(number)?);
            round_trips.saturating_record(u64::try_from(started.elapsed().as_nanos()).unwrap_or(u64::MAX));
        }
        Ok((reply.unwrap_or(Reply::TooLarge(number)), round_trips))
    }

    /// Half-closes the connection, and waits for the server to close its side.
    ///
    /// # Errors
    /// Fails if the connection breaks, or if the server does not close it within the timeout.
    pub fn finish(self) -> Result<(), ClientError> {
        if let Err(error) = self.stream.shutdown(Shutdown::Write) {
            return Err(self.classify_error(error.into()));
        }

        let mut stream = Until::new(&self.stream, self.timeout);
        match stream::read_frame(&mut stream, MAX_REPLY_BYTES) {
            Ok(_) => Ok(()),
            Err(error) => match self.classify_error(error) {
                ClientError::Silent(timeout) => Err(ClientError::Open(timeout)),
                error => Err(error),
            },
        }
    }

    /// Converts a stream error into the error that the user sees.
    ///
    /// | `error` | result |
    /// |---|---|
    /// | `BrokenPipe`, `ConnectionReset`, `ConnectionAborted` | `Closed`, with `self.answers` |
    /// | `TimedOut`, `WouldBlock` | `Silent`, with `self.timeout` |
    /// | any other I/O error, `CutOff`, `TooLong` | `Broken`, with `self.answers` and `error` |
    fn classify_error(&self, error: StreamError) -> ClientError {
        use ErrorKind::{BrokenPipe, ConnectionAborted, ConnectionReset, TimedOut, WouldBlock};
        // solution: begin — Part C: classify a stream error
        match &error {
            StreamError::Io(cause) => match cause.kind() {
                // Which of these occurs depends on the OS and on whether a reset has already arrived.
                BrokenPipe | ConnectionReset | ConnectionAborted => ClientError::Closed(self.answers),
                TimedOut | WouldBlock => ClientError::Silent(self.timeout),
                _ => ClientError::Broken(self.answers, error),
            },
            _ => ClientError::Broken(self.answers, error),
        }
        // solution: end
    }
}
