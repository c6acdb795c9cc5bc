//! A minimal blocking HTTP/1.1 client that sends one request at a time, each with a deadline. Provided code.

#![allow(clippy::disallowed_types, reason = "requests have real deadlines")]

use super::address::Address;
use super::basic_auth;
use super::response::{Body, Head, NotHttp, head};
use crate::MAX_TIMEOUT;
use crate::drain::lock;
use std::io::{self, BufRead, BufReader, ErrorKind, Read, Write};
use std::net::{Shutdown, TcpStream, ToSocketAddrs};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::time::{Duration, Instant};
use thiserror::Error;

/// [`Connection::ask`] reads at most this much of a response body.
pub(crate) const MAX_BODY_BYTES: u64 = 64 * 1024;
/// [`Connection::lines`] splits lines that are longer than this.
const MAX_STREAMED_LINE_BYTES: u64 = 16 << 20;

/// The reason why a request got no HTTP response.
#[derive(Debug, Error)]
pub enum NoAnswer {
    /// The host name could not be resolved.
    #[error(
        "could not resolve the host `{0}`: {1}; next: check its spelling and this machine's DNS settings"
    )]
    NoHost(String, io::Error),
    /// The host exists, but no program listens at the port.
    #[error(
        "could not connect to {0}: connection refused; next: check that the database is running on this port, or wait a few seconds if it is still starting"
    )]
    RefusedConnection(String),
    /// The response did not arrive before the deadline.
    #[error("no response from {0} within {1:?}; next: check the host name and any firewall")]
    TimedOut(String, Duration),
    /// The connection failed during the request or the response.
    #[error(
        "the connection to {0} failed: {1}; next: try again, after a few seconds if the database is still starting"
    )]
    Broken(String, io::Error),
    /// The server closed the connection without sending anything, as Docker does until the database in a
    /// container listens.
    #[error(
        "{0} closed the connection without a response; next: check that it is an HTTP server, or wait a few seconds if it is still starting"
    )]
    Silent(String),
    /// The server does not speak HTTP.
    #[error("the server at {0} is not a supported database: {1}; next: check the port")]
    NotHttp(String, NotHttp),
}

/// An HTTP response.
#[derive(Clone, Debug)]
pub struct Answer {
    /// Status and headers.
    pub head: Head,
    /// The first 64 KiB of the body.
    pub body: String,
}

/// A connection to one server, which is reused between requests (keep-alive).
#[derive(Debug)]
pub struct Connection {
    address: Address,
    stream: Option<Arc<TcpStream>>,
    /// Whether the server has asked for [basic authentication](basic_auth).
    wants_password: AtomicBool,
    /// The stream that was opened last, for an [`Interrupter`].
    latest_stream: Arc<Mutex<Weak<TcpStream>>>,
}

/// Dropping this value ends the request that another thread is making on a [`Connection`].
pub(super) struct Interrupter(Arc<Mutex<Weak<TcpStream>>>);

impl Drop for Interrupter {
    fn drop(&mut self) {
        if let Some(stream) = lock(&self.0).upgrade() {
            let _ = stream.shutdown(Shutdown::Both);
        }
    }
}

impl Connection {
    /// Creates a client for `address`. It does not connect until the first request.
    pub fn new(address: Address) -> Self {
        Connection {
            address,
            stream: None,
            wants_password: AtomicBool::new(false),
            latest_stream: Arc::default(),
        }
    }

    pub(super) fn interrupter(&self) -> Interrupter {
        Interrupter(self.latest_stream.clone())
    }

    /// Returns whether the server has asked for a user and a password.
    pub(super) fn wants_password(&self) -> bool {
        self.wants_password.load(Ordering::Relaxed)
    }

    /// Sends a request and reads the response, all within `timeout`.
    ///
    /// If the server has closed a reused connection, the request fails instead of reconnecting silently. The
    /// server may have crashed and lost data, so the caller needs to know.
    ///
    /// # Errors
    /// Fails if there is no valid response. The next request then opens a new connection.
    pub fn ask(&mut self, request: &[u8], timeout: Duration) -> Result<Answer, NoAnswer> {
        let until = Instant::now() + timeout.min(MAX_TIMEOUT);
        let stream = match self.stream.take() {
            Some(stream) => stream,
            None => self.connect(until, timeout)?,
        };
        let mut exchange = Exchange::new(stream, until);
        let (head, is_sent) = self.request(&mut exchange, request, timeout)?;

        let mut body = Vec::new();
        match exchange.body(head.body).take(MAX_BODY_BYTES).read_to_end(&mut body) {
            // Keep the part of the body that was read before a truncated or malformed chunk.
            Err(why) if matches!(why.kind(), ErrorKind::UnexpectedEof | ErrorKind::InvalidData) => {}
            Err(why) => return Err(self.failed(why, timeout)),
            Ok(_) => {}
        }
        let is_complete = head.body == Body::Length(body.len() as u64) && exchange.bytes.is_empty();

        let mut body = String::from_utf8_lossy(&body).into_owned();
        if let Some(secret) = &exchange.secret {
            body = body.replace(secret, "…");
        }
        if speaks_tls(head.status, &body) {
            return Err(NoAnswer::NotHttp(self.name(), NotHttp::Tls));
        }

        if head.keep && is_sent && is_complete {
            self.stream = Some(exchange.stream);
        }
        Ok(Answer { head, body })
    }

    /// Sends a request on a new connection, and streams the lines of the response body to `each`, all within
    /// `timeout`. The body is not read unless the status is 200.
    ///
    /// # Errors
    /// Fails if the response is missing or incomplete.
    pub fn lines(
        &self,
        request: &[u8],
        timeout: Duration,
        each: &mut dyn FnMut(&[u8]),
    ) -> Result<Head, NoAnswer> {
        let until = Instant::now() + timeout.min(MAX_TIMEOUT);
        let mut exchange = Exchange::new(self.connect(until, timeout)?, until);
        let (head, _) = self.request(&mut exchange, request, timeout)?;
        if head.status != 200 {
            return Ok(head);
        }
        let failed = |why| self.failed(why, timeout);
        let mut body = BufReader::new(exchange.body(head.body));
        let mut line = Vec::new();
        loop {
            let length =
                body.by_ref().take(MAX_STREAMED_LINE_BYTES).read_until(b'\n', &mut line).map_err(failed)?;
            if length == 0 {
                break;
            }
            each(&line);
            line.clear();
        }
        Ok(head)
    }

    /// Returns whether the server has closed the connection since the last response, and drops it if so.
    /// Never blocks.
    pub fn broke(&mut self) -> bool {
        let broke = self.stream.as_ref().is_some_and(|stream| !is_idle(stream));
        if broke {
            self.stream = None;
        }
        broke
    }

    /// Reconnects within `timeout`, and returns whether that succeeded. Success suggests that the server only
    /// closed an idle connection, and failure that it crashed.
    pub fn again(&mut self, timeout: Duration) -> bool {
        self.stream = self.connect(Instant::now() + timeout.min(MAX_TIMEOUT), timeout).ok();
        self.stream.is_some()
    }

    fn name(&self) -> String {
        self.address.authority()
    }

    fn connect(&self, until: Instant, timeout: Duration) -> Result<Arc<TcpStream>, NoAnswer> {
        let Address { host, port, .. } = &self.address;
        let no_host = |why| NoAnswer::NoHost(host.clone(), why);
        let mut last_error = no_host(ErrorKind::NotFound.into());
        for at in (host.as_str(), *port).to_socket_addrs().map_err(no_host)? {
            match TcpStream::connect_timeout(&at, time_left(until)) {
                Ok(stream) => {
                    let _ = stream.set_nodelay(true);
                    let stream = Arc::new(stream);
                    *lock(&self.latest_stream) = Arc::downgrade(&stream);
                    return Ok(stream);
                }
                Err(why) => last_error = self.failed(why, timeout),
            }
        }
        Err(last_error)
    }

    fn failed(&self, why: io::Error, timeout: Duration) -> NoAnswer {
        match why.kind() {
            ErrorKind::ConnectionRefused => NoAnswer::RefusedConnection(self.name()),
            ErrorKind::TimedOut | ErrorKind::WouldBlock => NoAnswer::TimedOut(self.name(), timeout),
            _ => NoAnswer::Broken(self.name(), why),
        }
    }

    /// Sends a request, with basic authentication if the server asks for it, and reads the response head. Also
    /// returns whether the whole request was sent.
    fn request(
        &self,
        exchange: &mut Exchange,
        request: &[u8],
        timeout: Duration,
    ) -> Result<(Head, bool), NoAnswer> {
        let converted = match self.with_password(request) {
            Some(converted) => converted,
            None => {
                let response = self.request_once(exchange, request, timeout)?;
                // If this response asks for a password, repeat the request on a new connection.
                let Some(converted) = self.with_password(request) else { return Ok(response) };
                *exchange = Exchange::new(self.connect(exchange.until, timeout)?, exchange.until);
                converted
            }
        };
        exchange.secret = Some(converted.secret);
        self.request_once(exchange, &converted.request, timeout)
    }

    /// Converts `request` to basic authentication, if the server has asked for that and the token allows it.
    fn with_password(&self, request: &[u8]) -> Option<basic_auth::Converted> {
        if !self.wants_password() {
            return None;
        }
        basic_auth::convert(request)
    }

    /// Sends `request`, and reads the head of the final response. Also returns whether the whole request was
    /// sent, and records whether the server asks for a password.
    fn request_once(
        &self,
        exchange: &mut Exchange,
        request: &[u8],
        timeout: Duration,
    ) -> Result<(Head, bool), NoAnswer> {
        let failed = |why| self.failed(why, timeout);
        // Read even if sending fails: a server that rejects a body may respond and close before reading it
        // all.
        let send_error = exchange.send(request).err();
        loop {
            match head(&exchange.bytes).map_err(|not| NoAnswer::NotHttp(self.name(), not))? {
                Some(head) => {
                    if head.status == 401 && basic_auth::is_requested(&exchange.bytes[..head.length]) {
                        self.wants_password.store(true, Ordering::Relaxed);
                    }
                    exchange.bytes.drain(..head.length);
                    // A 1xx response is only informational, and the final response follows it.
                    if head.status >= 200 {
                        return Ok((head, send_error.is_none()));
                    }
                }
                None => match exchange.fill_buffer() {
                    Ok(0) if exchange.bytes.is_empty() => {
                        return match send_error {
                            Some(why) => Err(failed(why)),
                            None => Err(NoAnswer::Silent(self.name())),
                        };
                    }
                    // The connection closed in the middle of the head.
                    Ok(0) => return Err(failed(ErrorKind::UnexpectedEof.into())),
                    Ok(_) => {}
                    Err(why) => return Err(failed(send_error.unwrap_or(why))),
                },
            }
        }
    }
}

/// Returns whether the connection is open and has no unread data, as it should be between requests.
fn is_idle(stream: &TcpStream) -> bool {
    if stream.set_nonblocking(true).is_err() {
        return false;
    }
    match stream.peek(&mut [0]) {
        // There is nothing to read. The next request needs the stream in blocking mode again.
        Err(why) if why.kind() == ErrorKind::WouldBlock => stream.set_nonblocking(false).is_ok(),
        _ => false,
    }
}

/// Recognizes the plain-text error that HTTPS servers send to HTTP clients.
fn speaks_tls(status: u16, body: &str) -> bool {
    status == 400 && body.contains("HTTP request") && body.contains("HTTPS")
}

/// Returns the time remaining before `until`, but at least 1 ms, because sockets reject a zero timeout.
fn time_left(until: Instant) -> Duration {
    until.saturating_duration_since(Instant::now()).max(Duration::from_millis(1))
}

/// One request and its response, which must complete before `until`.
struct Exchange {
    stream: Arc<TcpStream>,
    /// Response bytes that have been received but not yet consumed.
    bytes: Vec<u8>,
    until: Instant,
    /// The encoded password in the request, which must be removed if the server echoes it.
    secret: Option<String>,
}

/// Takes the result of setting a timeout, and ignores the error that macOS returns once the connection has been
/// reset or closed. Such a stream cannot block, and it may still hold the response.
fn unless_closed(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if error.kind() == ErrorKind::InvalidInput => Ok(()),
        other => other,
    }
}

impl Exchange {
    fn new(stream: Arc<TcpStream>, until: Instant) -> Self {
        Exchange { stream, bytes: Vec::new(), until, secret: None }
    }

    fn send(&mut self, mut request: &[u8]) -> io::Result<()> {
        while !request.is_empty() {
            unless_closed(self.stream.set_write_timeout(Some(time_left(self.until))))?;
            match self.stream.as_ref().write(request) {
                Ok(0) => return Err(ErrorKind::WriteZero.into()),
                Ok(sent) => request = &request[sent..],
                Err(why) if why.kind() == ErrorKind::Interrupted => {}
                Err(why) => return Err(why),
            }
        }
        Ok(())
    }

    /// Reads more bytes into the buffer, and returns their number: 0 at the end of the stream.
    fn fill_buffer(&mut self) -> io::Result<usize> {
        let mut buffer = [0; 4096];
        loop {
            if Instant::now() >= self.until {
                return Err(ErrorKind::TimedOut.into());
            }
            unless_closed(self.stream.set_read_timeout(Some(time_left(self.until))))?;
            match self.stream.as_ref().read(&mut buffer) {
                Ok(length) => {
                    self.bytes.extend_from_slice(&buffer[..length]);
                    return Ok(length);
                }
                Err(why) if why.kind() == ErrorKind::Interrupted => {}
                Err(why) => return Err(why),
            }
        }
    }

    /// Returns a reader for the response body.
    fn body(&mut self, body: Body) -> Box<dyn Read + '_> {
        match body {
            Body::Length(length) => Box::new(self.take(length)),
            Body::ToTheEnd => Box::new(self),
            Body::Chunked => Box::new(Chunks { from: BufReader::new(self), left: Some(0) }),
        }
    }
}

impl Read for Exchange {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        if self.bytes.is_empty() {
            self.fill_buffer()?;
        }
        let length = self.bytes.as_slice().read(to)?;
        self.bytes.drain(..length);
        Ok(length)
    }
}

/// Decodes a body in chunked transfer encoding: each chunk follows its length, and an empty chunk ends the
/// body.
struct Chunks<'a> {
    from: BufReader<&'a mut Exchange>,
    /// The bytes remaining in the current chunk, or `None` after the last chunk.
    left: Option<usize>,
}

impl Chunks<'_> {
    /// Reads the line that starts a chunk: a hexadecimal length, and optional extensions after a `;`.
    fn read_chunk_length(&mut self) -> io::Result<usize> {
        const MAX_HEADER_BYTES: u64 = 1024;
        let mut from = self.from.by_ref().take(MAX_HEADER_BYTES);
        let mut line = String::new();
        // Skip the line break that ends the previous chunk.
        while line.trim().is_empty() {
            if from.read_line(&mut line)? == 0 {
                return Err(ErrorKind::UnexpectedEof.into());
            }
        }
        let digits = line.split(';').next().unwrap_or_default().trim();
        usize::from_str_radix(digits, 16).map_err(|_| io::Error::from(ErrorKind::InvalidData))
    }
}

impl Read for Chunks<'_> {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        if self.left == Some(0) {
            let length = self.read_chunk_length()?;
            self.left = if length == 0 { None } else { Some(length) };
        }

        let Some(left) = self.left else { return Ok(0) };
        let length = left.min(to.len());
        self.from.read_exact(&mut to[..length])?;
        self.left = Some(left - length);
        Ok(length)
    }
}
