//! The sending side of credit-based flow control: a DEALER that spends credit.
//!
//! # Properties for Part E
//!
//! 1. **The receiver sets the pace.** `send` sends its message once, as soon as there is credit for it, and never
//!    without. A slow receiver therefore slows the caller down, instead of making it fail.
//! 2. **The wait is bounded**, because a receiver may hang. A call that gets no credit fails `patience` after it
//!    began, neither sooner nor later, whatever else the receiver sends.
//! 3. **A disconnected receiver is not mistaken for a slow one**, because waiting helps only with a slow one. No call
//!    keeps waiting after a disconnection, or reports it as a lack of credit.

use super::credit::Credit;
use crate::endpoint::EndpointError;
use crate::envelope::{Envelope, Frames};
use crate::reconnect::{Arrival, Dealer};
use futures_util::FutureExt;
use std::time::Duration;
use thiserror::Error;
use tokio::time::{Instant, timeout_at};

/// Why a message was not sent. The caller still has the message, and may retry.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum NotSent {
    /// The sender has no credit, because the receiver has not consumed enough messages.
    #[error(
        "no credit: the receiver has not consumed {on_the_way} messages in flight; wait, or send less often"
    )]
    NoCredit {
        /// The number of messages that were sent but not yet consumed.
        on_the_way: u64,
    },
    /// The receiver has disconnected.
    #[error("the receiver disconnected with {on_the_way} messages in flight, which may be lost; reconnect")]
    Gone {
        /// The number of messages that were sent but not yet consumed.
        on_the_way: u64,
    },
}

/// A sender that has only as many messages in flight as its receiver allows.
pub struct Sender {
    dealer: Dealer,
    credit: Credit,
    /// How long `send` and `finish` wait for the receiver to grant credit (permission to send more messages).
    pub patience: Duration,
    gone: bool,
}

impl Sender {
    /// Connects to a receiver and requests credit. `timeout` applies to connecting and to every later wait.
    ///
    /// # Errors
    /// Fails if no receiver responds in time.
    pub async fn connect(endpoint: &str, timeout: Duration) -> Result<Self, EndpointError> {
        let timeout = timeout.min(crate::MAX_TIMEOUT);
        let mut dealer = Dealer::connect(endpoint, timeout).await?;
        // An envelope with an empty body requests the initial credit.
        let credit_request = Envelope { path: Vec::new(), body: Vec::new() };
        let gone = dealer.send(credit_request.seal()).await.is_err();
        Ok(Sender { dealer, credit: Credit::default(), patience: timeout, gone })
    }

    /// Returns the number of messages that were sent but not yet consumed.
    pub fn on_the_way(&self) -> u64 {
        self.credit.on_the_way()
    }

    /// Sends `body` without waiting. Applies any grants that have already arrived first.
    ///
    /// # Errors
    /// Fails if there is no credit, or if the receiver has disconnected.
    pub async fn try_send(&mut self, body: &Frames) -> Result<(), NotSent> {
        while let Some(arrival) = self.dealer.recv().now_or_never() {
            self.handle_arrival(arrival);
        }
        self.spend_and_send(body).await
    }

    /// Sends `body`, with properties 1 to 3. It may use [`Sender::try_send`] and `handle_arrival`.
    ///
    /// # Errors
    /// Returns the reason why the message was not sent.
    pub async fn send(&mut self, body: &Frames) -> Result<(), NotSent> {
        // solution: begin — Part E: wait for credit
        let deadline = Instant::now() + self.patience;
        loop {
            let on_the_way = match self.try_send(body).await {
                Err(NotSent::NoCredit { on_the_way }) => on_the_way,
                done => return done,
            };
            match timeout_at(deadline, self.dealer.recv()).await {
                Ok(arrival) => self.handle_arrival(arrival),
                Err(_) => return Err(NotSent::NoCredit { on_the_way }),
            }
        }
        // solution: end
    }

    /// Waits until the receiver has consumed every message.
    ///
    /// # Errors
    /// Fails if the receiver disconnects, or consumes nothing for the duration of the timeout.
    pub async fn finish(mut self) -> Result<(), NotSent> {
        while !self.gone {
            let on_the_way = self.on_the_way();
            if on_the_way == 0 {
                return Ok(());
            }
            let deadline = Instant::now() + self.patience.min(crate::MAX_TIMEOUT);
            match timeout_at(deadline, self.dealer.recv()).await {
                Ok(arrival) => self.handle_arrival(arrival),
                Err(_) => return Err(NotSent::NoCredit { on_the_way }),
            }
        }
        Err(NotSent::Gone { on_the_way: self.on_the_way() })
    }

    /// Spends one credit and passes the message to the socket.
    async fn spend_and_send(&mut self, body: &Frames) -> Result<(), NotSent> {
        let on_the_way = self.on_the_way();
        if self.gone {
            return Err(NotSent::Gone { on_the_way });
        }
        if !self.credit.spend() {
            return Err(NotSent::NoCredit { on_the_way });
        }
        let envelope = Envelope { path: Vec::new(), body: body.clone() };
        if self.dealer.send(envelope.seal()).await.is_err() {
            self.gone = true;
            return Err(NotSent::Gone { on_the_way });
        }
        Ok(())
    }

    /// Updates the sender after a credit grant from the receiver, or a disconnection. Malformed messages are
    /// ignored.
    fn handle_arrival(&mut self, arrival: Arrival) {
        match arrival {
            Arrival::Message(frames) => self.credit.grant(parse_grant(frames).unwrap_or(0)),
            Arrival::Lost | Arrival::Back => self.gone = true,
        }
    }
}

/// Returns the number of credits that a message from the receiver grants, or `None` if it is malformed.
fn parse_grant(frames: Frames) -> Option<u64> {
    let envelope = Envelope::open(frames).ok()?;
    let [count] = &envelope.body[..] else { return None };
    str::from_utf8(count).ok()?.parse().ok()
}
