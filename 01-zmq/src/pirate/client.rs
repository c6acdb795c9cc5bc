//! The Lazy Pirate client: request-reply over REQ sockets, with a server that may be slow, crash and restart.
//!
//! A **try** is one attempt to reach the server, send it the request and get a reply.
//!
//! # Properties for Part D
//!
//! 1. **The answer is the right one.** `ask` returns only the answer to its own request, because a server may
//!    still be replying to earlier ones.
//! 2. **The wait is bounded**, so that the caller can turn elsewhere. A request gets `tries` tries, and none of them
//!    takes longer than `timeout`, wherever it gets stuck.
//! 3. **The server has time to recover.** A server that is restarting fails connections at once. That must not make
//!    the client use up its tries any faster than a silent server would.
//! 4. **A failed try cannot affect a later one**, of the same or of another request. The connection of a try that
//!    was not answered may be dead without any sign, or may still deliver a reply.
//!
//! # Choices that the tests fix
//!
//! - A try ends at its first reply, even if that is not the answer. The next one may then begin at once.
//! - A try reports [`Event::Asked`] once it has been sent, if it gets that far. A try that is not answered also
//!   reports exactly one of the other two events.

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
    /// A socket that a later try may use. Keeping one is optional, and saves the time to connect.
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

    /// Makes a request and returns the text of its answer, with properties 1 to 4. Passes each event to `observe`.
    ///
    /// It may use `connect`, and [`Attempts`] has the format of requests and replies.
    ///
    /// # Errors
    /// Returns [`GaveUp::Tries`] after the last try has failed. Its number of tries is the variable `tried`.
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
