//! The Lazy Pirate client, which retries a request on a new socket after each timeout.

use super::attempts::{Attempts, Verdict};
use crate::attach;
use crate::endpoint;
use crate::relay::outbound;
use std::time::Duration;
use thiserror::Error;
use tokio::time::{Instant, sleep_until, timeout_at};
use zeromq::{ReqSocket, Socket, SocketRecv, SocketSend};

/// Why a request failed.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum GaveUp {
    /// The server answered none of the attempts to send the request.
    #[error(
        "gave up request {number} after {tries} tries of {patience:?} each at {endpoint}; is the server down?"
    )]
    Tries {
        /// The number of the request.
        number: u64,
        /// The number of tries that were made.
        tries: u32,
        /// The timeout of each try.
        patience: Duration,
        /// The server's endpoint.
        endpoint: String,
    },
    /// The server's address is invalid.
    #[error("{0}")]
    NoEndpoint(String),
}

/// An event that the client reports while it tries a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    /// The request was sent or resent. Holds the request number and the attempt number, both starting at 1.
    Asked(u64, u32),
    /// An attempt timed out, or its connection failed. Holds the request number and the attempt number.
    Silent(u64, u32),
    /// A stale or malformed reply was discarded.
    Ignored(Verdict),
}

/// A client that tolerates crashes and restarts of its server. Dropping it closes its connection.
pub struct Client {
    endpoint: String,
    timeout: Duration,
    tries: u32,
    /// The number of the latest request.
    last: u64,
    /// The socket on which the last request was answered, which can be reused for the next one.
    socket: Option<ReqSocket>,
}

impl Client {
    /// Creates a client that tries each request up to `tries` times, for `timeout` each. It connects on first
    /// use.
    ///
    /// # Errors
    /// Fails if `endpoint` is not a valid address.
    pub fn new(endpoint: &str, timeout: Duration, tries: u32) -> Result<Self, GaveUp> {
        let named =
            endpoint::endpoint(endpoint, None).map_err(|error| GaveUp::NoEndpoint(error.to_string()))?;
        let timeout = timeout.min(crate::MAX_TIMEOUT);
        Ok(Client { endpoint: named, timeout, tries, last: 0, socket: None })
    }

    /// Sends a request, retries it until it is answered, and returns the reply's text.
    ///
    /// - One timeout covers a whole try: connecting, sending and receiving.
    /// - A socket may be reused only after its request was answered. Each retry uses a new one.
    /// - A try whose connection fails still waits out its timeout, so that a restarting server has time to come
    ///   back.
    /// - `observe` gets [`Event::Asked`] after a try is sent, and [`Event::Silent`] if a try gets no reply. A
    ///   try that cannot connect is therefore `Silent` without being `Asked`.
    /// - A stale or malformed reply ends the try with [`Event::Ignored`] instead of `Silent`. The next try may
    ///   then start at once.
    ///
    /// # Errors
    /// Returns [`GaveUp::Tries`] after the last try has failed.
    pub async fn ask(&mut self, text: &str, mut observe: impl FnMut(Event)) -> Result<String, GaveUp> {
        self.last += 1;
        let number = self.last;
        let mut attempts = Attempts::new(number, text, self.tries);
        let mut tried = 0;
        // solution: begin — Part D: retry a request on a new socket
        while let Some(request) = attempts.again() {
            tried += 1;
            let kept = self.socket.take();
            let deadline = Instant::now() + self.timeout;
            let endpoint = &self.endpoint;
            let timeout = self.timeout;
            let attempt = async {
                let mut socket = match kept {
                    Some(socket) => socket,
                    None => connect(endpoint, timeout).await?,
                };
                socket.send(attach::message(request)).await.ok()?;
                observe(Event::Asked(number, tried));
                let reply = attach::frames(socket.recv().await.ok()?);
                Some((socket, reply))
            };
            // A try that times out is dropped together with its socket, so its late reply is never read.
            match timeout_at(deadline, attempt).await.ok().flatten() {
                None => {
                    observe(Event::Silent(number, tried));
                    // Retrying immediately after a broken connection would use up all tries before the server
                    // restarts.
                    sleep_until(deadline).await;
                }
                Some((socket, reply)) => match attempts.judge(&reply) {
                    Verdict::Answer(answer) => {
                        self.socket = Some(socket);
                        return Ok(answer);
                    }
                    other => observe(Event::Ignored(other)),
                },
            }
        }
        // solution: end
        Err(GaveUp::Tries { number, tries: tried, patience: self.timeout, endpoint: self.endpoint.clone() })
    }
}

/// Returns a new connected socket, or `None` if no server responds within `timeout`.
async fn connect(endpoint: &str, timeout: Duration) -> Option<ReqSocket> {
    let mut socket = ReqSocket::new();
    outbound::connect(&mut socket, endpoint, timeout).await.ok()?;
    Some(socket)
}
