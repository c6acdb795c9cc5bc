//! A connection to the server, for one request after the other. A shell: it has the socket. Every wait is bounded.

#![allow(clippy::disallowed_types, reason = "a shell: it bounds real waits")]

use super::address::Address;
use super::response::{Body, Head, NotHttp, head};
use std::io::{self, BufRead, BufReader, ErrorKind, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::time::{Duration, Instant};
use thiserror::Error;

/// The most bytes of a body that are kept; the rest is not read.
const MOST_BODY: u64 = 64 * 1024;
/// The most bytes of a line of a long answer.
const MOST_LINE: u64 = 16 << 20;

/// Why there is no answer.
#[derive(Debug, Error)]
pub enum NoAnswer {
    /// There is no such host.
    #[error("there is no host `{0}`: {1}; is it spelt right, and is this machine's name service working?")]
    NoHost(String, io::Error),
    /// The host exists, but no program listens at the port.
    #[error("nobody listens at {0}: connection refused; is the database running, and at this port?")]
    RefusedConnection(String),
    /// The answer did not come in time.
    #[error("no answer from {0} within {1:?}; is a firewall in between, or is it another host?")]
    TimedOut(String, Duration),
    /// The connection ended in the middle.
    #[error("the connection to {0} broke: {1}")]
    Broken(String, io::Error),
    /// The connection ended before an answer.
    #[error("{0} closed the connection without an answer; does it speak HTTP?")]
    Silent(String),
    /// The server does not speak HTTP.
    #[error("what answers at {0} is no such database: {1}; is it the right port?")]
    NotHttp(String, NotHttp),
}

/// An answer.
#[derive(Clone, Debug)]
pub struct Answer {
    /// Status and headers.
    pub head: Head,
    /// The beginning of the body.
    pub body: String,
}

/// A server, and the connection to it if there is one.
#[derive(Debug)]
pub struct Connection {
    address: Address,
    stream: Option<TcpStream>,
}

impl Connection {
    /// A connection to this server, opened by the first request.
    pub fn new(address: Address) -> Self {
        Connection { address, stream: None }
    }

    /// Sends a request, and reads the answer, all within `bound`.
    ///
    /// A connection that was used before may have been closed meanwhile. That is an error, and not repaired here by a new connection: the server may
    /// have been killed in between, and the caller must know.
    ///
    /// # Errors
    /// When there is no answer. The next request goes over a new connection.
    pub fn ask(&mut self, request: &[u8], bound: Duration) -> Result<Answer, NoAnswer> {
        let until = Instant::now() + bound;
        let stream = match self.stream.take() {
            Some(stream) => stream,
            None => self.connect(until, bound)?,
        };
        let mut exchange = Exchange { stream, bytes: Vec::new(), until };
        let (head, is_sent) = self.request(&mut exchange, request, bound)?;
        let mut body = Vec::new();
        match exchange.body(head.body).take(MOST_BODY).read_to_end(&mut body) {
            // Chunks that are cut short, or malformed, end the body.
            Err(why) if matches!(why.kind(), ErrorKind::UnexpectedEof | ErrorKind::InvalidData) => {}
            Err(why) => return Err(self.failed(why, bound)),
            Ok(_) => {}
        }
        let is_whole = head.body == Body::Length(body.len() as u64) && exchange.bytes.is_empty();
        let body = String::from_utf8_lossy(&body).into_owned();
        if speaks_tls(head.status, &body) {
            return Err(NoAnswer::NotHttp(self.name(), NotHttp::Tls));
        }
        if head.keep && is_sent && is_whole {
            self.stream = Some(exchange.stream);
        }
        Ok(Answer { head, body })
    }

    /// Sends a request with a long answer, and hands over its lines, of any number, within `bound`. An answer with another status than 200 has none.
    ///
    /// # Errors
    /// When there is no answer, or only a part of it.
    pub fn lines(
        &self,
        request: &[u8],
        bound: Duration,
        each: &mut dyn FnMut(&[u8]),
    ) -> Result<Head, NoAnswer> {
        let until = Instant::now() + bound;
        let mut exchange = Exchange { stream: self.connect(until, bound)?, bytes: Vec::new(), until };
        let (head, _) = self.request(&mut exchange, request, bound)?;
        if head.status != 200 {
            return Ok(head);
        }
        let failed = |why| self.failed(why, bound);
        let (mut body, mut line) = (BufReader::new(exchange.body(head.body)), Vec::new());
        while body.by_ref().take(MOST_LINE).read_until(b'\n', &mut line).map_err(failed)? > 0 {
            each(&line);
            line.clear();
        }
        Ok(head)
    }

    /// Checks, without waiting, whether the connection has been closed since the last answer. If so, it is dropped.
    pub fn broke(&mut self) -> bool {
        let broke = self.stream.as_ref().is_some_and(|stream| !is_quiet(stream));
        if broke {
            self.stream = None;
        }
        broke
    }

    /// Connects anew within `bound`, for the next request. If that succeeds, the server has only closed idle connections; otherwise it was killed.
    pub fn again(&mut self, bound: Duration) -> bool {
        self.stream = self.connect(Instant::now() + bound, bound).ok();
        self.stream.is_some()
    }

    fn name(&self) -> String {
        self.address.authority()
    }

    fn connect(&self, until: Instant, bound: Duration) -> Result<TcpStream, NoAnswer> {
        let Address { host, port, .. } = &self.address;
        let no_host = |why| NoAnswer::NoHost(host.clone(), why);
        let mut failed = no_host(ErrorKind::NotFound.into());
        for at in (host.as_str(), *port).to_socket_addrs().map_err(no_host)? {
            match TcpStream::connect_timeout(&at, left(until)) {
                Ok(stream) => {
                    let _ = stream.set_nodelay(true);
                    return Ok(stream);
                }
                Err(why) => failed = self.failed(why, bound),
            }
        }
        Err(failed)
    }

    fn failed(&self, why: io::Error, bound: Duration) -> NoAnswer {
        match why.kind() {
            ErrorKind::ConnectionRefused => NoAnswer::RefusedConnection(self.name()),
            ErrorKind::TimedOut | ErrorKind::WouldBlock => NoAnswer::TimedOut(self.name(), bound),
            _ => NoAnswer::Broken(self.name(), why),
        }
    }

    /// Sends a request, and reads the head of its answer. Returns too whether all of the request was sent.
    fn request(
        &self,
        exchange: &mut Exchange,
        request: &[u8],
        bound: Duration,
    ) -> Result<(Head, bool), NoAnswer> {
        let failed = |why| self.failed(why, bound);
        // A server that refuses a body may answer and close before it has read all of it.
        let broken = exchange.send(request).err();
        loop {
            match head(&exchange.bytes).map_err(|not| NoAnswer::NotHttp(self.name(), not))? {
                Some(head) => {
                    exchange.bytes.drain(..head.length);
                    if head.status >= 200 {
                        return Ok((head, broken.is_none()));
                    }
                }
                None => match exchange.more() {
                    Ok(0) if exchange.bytes.is_empty() => {
                        return Err(broken.map_or_else(|| NoAnswer::Silent(self.name()), failed));
                    }
                    // The bytes so far were HTTP.
                    Ok(0) => return Err(failed(ErrorKind::UnexpectedEof.into())),
                    Ok(_) => {}
                    Err(why) => return Err(failed(broken.unwrap_or(why))),
                },
            }
        }
    }
}

/// Whether nothing has come on this connection, not even its end. Between two requests anything else is an error.
fn is_quiet(stream: &TcpStream) -> bool {
    let looked = stream.set_nonblocking(true).and_then(|()| stream.peek(&mut [0]));
    let quiet = looked.is_err_and(|why| why.kind() == ErrorKind::WouldBlock);
    quiet && stream.set_nonblocking(false).is_ok()
}

/// Servers that expect TLS report that in plain text to clients without it.
fn speaks_tls(status: u16, body: &str) -> bool {
    status == 400 && body.contains("HTTP request") && body.contains("HTTPS")
}

/// The time left until then; never zero, which a socket takes for no bound at all.
fn left(until: Instant) -> Duration {
    until.saturating_duration_since(Instant::now()).max(Duration::from_millis(1))
}

/// One request and its answer, which must have come by `until`.
struct Exchange {
    stream: TcpStream,
    /// The bytes of the answer that have come, and are not used yet.
    bytes: Vec<u8>,
    until: Instant,
}

impl Exchange {
    fn send(&mut self, mut request: &[u8]) -> io::Result<()> {
        while !request.is_empty() {
            self.stream.set_write_timeout(Some(left(self.until)))?;
            match self.stream.write(request) {
                Ok(0) => return Err(ErrorKind::WriteZero.into()),
                Ok(sent) => request = &request[sent..],
                Err(why) if why.kind() == ErrorKind::Interrupted => {}
                Err(why) => return Err(why),
            }
        }
        Ok(())
    }

    /// Reads some more; 0 at the end.
    fn more(&mut self) -> io::Result<usize> {
        let mut some = [0; 4096];
        loop {
            if Instant::now() >= self.until {
                return Err(ErrorKind::TimedOut.into());
            }
            self.stream.set_read_timeout(Some(left(self.until)))?;
            match self.stream.read(&mut some) {
                Ok(length) => {
                    self.bytes.extend_from_slice(&some[..length]);
                    return Ok(length);
                }
                Err(why) if why.kind() == ErrorKind::Interrupted => {}
                Err(why) => return Err(why),
            }
        }
    }

    /// The body that follows the head.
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
            self.more()?;
        }
        let length = self.bytes.as_slice().read(to)?;
        self.bytes.drain(..length);
        Ok(length)
    }
}

/// A body that comes in chunks, each after its length; the last one is empty.
struct Chunks<'a> {
    from: BufReader<&'a mut Exchange>,
    /// The bytes left of this chunk. `None` after the last.
    left: Option<usize>,
}

impl Read for Chunks<'_> {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        if self.left == Some(0) {
            let (mut from, mut line) = (self.from.by_ref().take(1024), String::new());
            // A line break ends the chunk before.
            while line.trim().is_empty() {
                if from.read_line(&mut line)? == 0 {
                    return Err(ErrorKind::UnexpectedEof.into());
                }
            }
            let digits = line.split(';').next().unwrap_or_default().trim();
            let length = usize::from_str_radix(digits, 16).map_err(|_| ErrorKind::InvalidData)?;
            self.left = Some(length).filter(|length| *length > 0);
        }
        let Some(left) = self.left else { return Ok(0) };
        let length = left.min(to.len());
        self.from.read_exact(&mut to[..length])?;
        self.left = Some(left - length);
        Ok(length)
    }
}
