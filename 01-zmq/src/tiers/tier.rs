//! Decides what a tier does with each request. No I/O.
//!
//! # Properties for Part D
//!
//! 1. **No client waits in vain**, because a REQ cannot send again until it has a reply. Every request with an
//!    envelope leads to a [`Step`], whose frames can still find their way back to the client.
//! 2. **Success is never faked.** A client gets a reply other than an error only if its request was well-formed and
//!    has passed through every tier, including the last.
//! 3. **The load is even.** The available servers of the next tier get the forwarded requests in round-robin order,
//!    whatever other requests arrive between them.
//!
//! # Format
//!
//! - The body of a well-formed request is exactly one frame, `TEXT`, which may be any bytes, or empty. Each tier
//!   changes it to `NAME->TEXT`.
//! - An error reply has the frames that [`refusal`] builds.

use super::round::RoundRobin;
use crate::envelope::{Envelope, Frames, NoEnvelope};
use thiserror::Error;

/// Why a request is rejected. The client gets an error reply if the request has return addresses.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum Refused {
    /// The request has no delimiter frame.
    #[error(transparent)]
    NoEnvelope(#[from] NoEnvelope),
    /// The request's body is not exactly one frame.
    #[error("the request has {frames} frames after the empty delimiter, but it must have exactly 1")]
    NotOneText {
        /// The number of frames in the body.
        frames: usize,
    },
    /// No server of the next tier is available.
    #[error("none of the next tier's {count} servers is available; retry later")]
    NobodyNext {
        /// The number of servers in the next tier.
        count: usize,
    },
    /// The queue for the selected server is full.
    #[error("the queue for server {next} of the next tier is full; retry later")]
    TakesNoMore {
        /// The index of that server.
        next: usize,
    },
}

/// A message to send, and where to send it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// Send this reply to the client, because this tier is the last.
    Reply(Frames),
    /// Forward the request to the server of the next tier with this index.
    Forward(usize, Frames),
    /// Send this error reply to the client.
    Refuse(Refused, Frames),
}

/// The prefix of an error reply.
pub const REFUSAL: &str = "error: ";

/// Builds the error reply to `request`, with the request's return addresses.
pub fn refusal(request: Envelope, why: &Refused) -> Frames {
    Envelope { path: request.path, body: vec![format!("{REFUSAL}{why}").into_bytes()] }.seal()
}

/// The routing state of one server in a tier.
#[derive(Debug, Clone)]
pub struct Tier {
    name: String,
    /// Selects among the servers of the next tier.
    pub next: RoundRobin,
}

impl Tier {
    /// Creates the state for the server `name`, whose next tier has `count` servers. The last tier passes 0.
    pub fn new(name: &str, count: usize) -> Self {
        Tier { name: name.to_string(), next: RoundRobin::new(count) }
    }

    /// Decides what to do with a request, given as the ROUTER received it, with properties 1 to 3.
    ///
    /// # Errors
    /// Fails if the request has no envelope, since no reply could reach the client.
    pub fn request(&mut self, frames: Frames) -> Result<Step, NoEnvelope> {
        // solution: begin — Part D: answer or forward a request in a tier
        let mut envelope = Envelope::open(frames)?;
        let [text] = &envelope.body[..] else {
            let why = Refused::NotOneText { frames: envelope.body.len() };
            return Ok(Step::Refuse(why.clone(), refusal(envelope, &why)));
        };
        let tagged = [self.name.as_bytes(), b"->", text].concat();
        envelope.body = vec![tagged];
        if self.next.count() == 0 {
            return Ok(Step::Reply(envelope.seal()));
        }
        match self.next.turn() {
            Some(to) => Ok(Step::Forward(to, envelope.seal())),
            None => {
                let why = Refused::NobodyNext { count: self.next.count() };
                Ok(Step::Refuse(why.clone(), refusal(envelope, &why)))
            }
        }
        // solution: end
    }

    /// Reroutes a request that could not be sent, because its server has disconnected. Its text already has
    /// this tier's name.
    ///
    /// # Errors
    /// Fails if the request has no envelope.
    pub fn again(&mut self, frames: Frames) -> Result<Step, NoEnvelope> {
        match self.next.turn() {
            Some(to) => Ok(Step::Forward(to, frames)),
            None => {
                let why = Refused::NobodyNext { count: self.next.count() };
                Ok(Step::Refuse(why.clone(), refusal(Envelope::open(frames)?, &why)))
            }
        }
    }
}
