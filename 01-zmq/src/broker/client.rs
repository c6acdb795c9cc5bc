//! An asynchronous client, which keeps many requests in flight.
//!
//! # Properties for Part D
//!
//! 1. **A reply completes its own request, and no other.** Servers work at different speeds, so replies arrive in
//!    any order.
//! 2. **A request is completed at most once**, although a resent request may get several replies.
//! 3. **Any other message has no effect**, because a faulty server must not make the client forget a request.
//!
//! # Format
//!
//! A reply is an [`Envelope`] whose path is exactly one frame: the request number in decimal. Its body may be any
//! frames, or none. The texts of a [`Reply`] are the concatenated body frames of the request and of the reply.

use crate::endpoint::EndpointError;
use crate::envelope::{Envelope, Frames};
use crate::reconnect::{Arrival, Dealer, Unanswered};
use std::time::Duration;
use thiserror::Error;
use tokio::time::{Instant, timeout_at};

/// Why the client gave up.
#[derive(Debug, Error)]
pub enum ClientError {
    /// The client could not connect to the broker.
    #[error(transparent)]
    Attach(#[from] EndpointError),
    /// No reply arrived within the timeout.
    #[error(
        "no reply within {patience:?} (unanswered requests: {count}, oldest: {first}); is a server connected to the broker?"
    )]
    Silent {
        /// The timeout that expired.
        patience: Duration,
        /// The number of unanswered requests.
        count: usize,
        /// The number of the oldest unanswered request.
        first: u64,
    },
}

/// A reply, matched with its request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reply {
    /// The request number, which serves as the correlation ID.
    pub number: u64,
    /// The text of the request.
    pub asked: String,
    /// The text of the reply.
    pub text: String,
}

/// Statistics of one call of [`Client::ask_all`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Summary {
    /// The number of requests that were answered.
    pub answered: u64,
    /// The maximum number of requests that were in flight at once.
    pub most_in_flight: usize,
    /// The number of replies that arrived before the reply to an earlier request.
    pub overtakings: u64,
    /// The number of duplicate, late or malformed replies.
    pub ignored: u64,
    /// The number of requests that were resent, after a reconnect or after half of the timeout without a
    /// reply.
    pub again: u64,
}

/// A client that is connected to a broker.
pub struct Client {
    dealer: Dealer,
    unanswered: Unanswered,
    /// The timeout for the next reply.
    pub patience: Duration,
}

impl Client {
    /// Connects to the broker. `timeout` applies to connecting and to every later wait.
    ///
    /// # Errors
    /// Fails if the broker does not respond in time.
    pub async fn connect(broker: &str, timeout: Duration) -> Result<Self, ClientError> {
        let dealer = Dealer::connect(broker, timeout).await?;
        Ok(Client { dealer, unanswered: Unanswered::default(), patience: timeout })
    }

    /// Sends all `requests`, with at most `window` in flight, and passes each reply to `observe`.
    ///
    /// # Errors
    /// Fails if no reply arrives for the duration of the timeout.
    pub async fn ask_all(
        &mut self,
        requests: impl IntoIterator<Item = String>,
        window: usize,
        mut observe: impl FnMut(&Reply),
    ) -> Result<Summary, ClientError> {
        let mut requests = requests.into_iter().fuse();
        let mut summary = Summary::default();
        let timeout = self.patience.min(crate::MAX_TIMEOUT);
        let mut deadline = Instant::now() + timeout;
        // A server may have crashed with requests in progress. Resending at half of the timeout leaves
        // another server time to answer them.
        let mut resend_at = deadline - timeout / 2;
        loop {
            while self.unanswered.len() < window
                && let Some(text) = requests.next()
            {
                let number = self.unanswered.ask(vec![text.into_bytes()]);
                self.send(number).await;
            }
            summary.most_in_flight = summary.most_in_flight.max(self.unanswered.len());

            // The window has just been refilled, so an empty one means that there is nothing left to send.
            let Some((oldest, _)) = self.unanswered.again().next() else { return Ok(summary) };
            match timeout_at(deadline.min(resend_at), self.dealer.recv()).await {
                Err(_) if resend_at < deadline => {
                    // Resend only once per deadline.
                    resend_at = deadline;
                    summary.again += self.resend_all().await;
                }
                Err(_) => {
                    let count = self.unanswered.len();
                    return Err(ClientError::Silent { patience: self.patience, count, first: oldest });
                }
                Ok(Arrival::Message(frames)) => match Self::take(&mut self.unanswered, frames) {
                    Some(reply) => {
                        summary.answered += 1;
                        if reply.number != oldest {
                            summary.overtakings += 1;
                        }
                        deadline = Instant::now() + timeout;
                        resend_at = deadline - timeout / 2;
                        observe(&reply);
                    }
                    None => summary.ignored += 1,
                },
                Ok(Arrival::Lost) => {}
                Ok(Arrival::Back) => summary.again += self.resend_all().await,
            }
        }
    }

    /// Resends all unanswered requests, and returns their number.
    async fn resend_all(&mut self) -> u64 {
        let numbers: Vec<u64> = self.unanswered.again().map(|(number, _)| number).collect();
        for number in &numbers {
            self.send(*number).await;
        }
        numbers.len() as u64
    }

    /// Sends an unanswered request. A failure is ignored, because the request is resent after the reconnect.
    async fn send(&mut self, number: u64) {
        let found = self.unanswered.again().find(|(other, _)| *other == number);
        if let Some((_, body)) = found {
            let path = vec![number.to_string().into_bytes()];
            let envelope = Envelope { path, body: body.clone() };
            let _ = self.dealer.send(envelope.seal()).await;
        }
    }

    /// Handles a message from the broker, with properties 1 to 3. Returns a [`Reply`] if the message completes a
    /// request, which is then no longer in `unanswered`.
    pub fn take(unanswered: &mut Unanswered, frames: Frames) -> Option<Reply> {
        // solution: begin — Part D: match a reply with its request
        let envelope = Envelope::open(frames).ok()?;
        let [number] = &envelope.path[..] else { return None };
        let number = str::from_utf8(number).ok()?.parse().ok()?;
        let request = unanswered.answered(number)?;
        Some(Reply {
            number,
            asked: String::from_utf8_lossy(&request.concat()).into_owned(),
            text: String::from_utf8_lossy(&envelope.body.concat()).into_owned(),
        })
        // solution: end
    }
}
