//! The messages, timers, timeouts and outputs of all roles. Provided code.

use crate::ballot::{Ballot, Proposal, Value};
use serde::{Deserialize, Serialize};
use simnet::checked::Rename;
use std::time::Duration;

/// The messages of single-decree Paxos, in the order in which they are normally sent.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Rename, Serialize, Deserialize)]
pub enum Message {
    /// From a client to a proposer: get `value` chosen, unless another value already is.
    Request {
        /// The value that the client wants.
        value: Value,
    },
    /// Phase 1a, from a proposer to the acceptors: requests a promise.
    Prepare {
        /// The ballot that the proposer is starting.
        ballot: Ballot,
    },
    /// Phase 1b, from an acceptor to a proposer: the acceptor will reject every ballot below `ballot`.
    Promise {
        /// The ballot of the `Prepare` that this message answers.
        ballot: Ballot,
        /// The highest-numbered proposal that the acceptor has accepted, if any.
        accepted: Option<Proposal>,
    },
    /// Phase 2a, from a proposer to the acceptors: requests that they accept the proposal.
    Accept(Proposal),
    /// Phase 2b, from an acceptor to the proposer and all learners: the acceptor has accepted the proposal.
    Accepted(Proposal),
    /// From an acceptor to a proposer: a negative acknowledgment, which refuses a `Prepare` or an `Accept`.
    Nack {
        /// The ballot that was refused.
        ballot: Ballot,
        /// The higher ballot that the acceptor has promised.
        promised: Ballot,
    },
    /// From a learner to a proposer: asks which value was chosen.
    Ask,
    /// From a proposer to a client or a learner: the reply to a `Request` or an `Ask`.
    Chosen {
        /// The chosen value, which may differ from the requested one.
        value: Value,
    },
}

impl simnet::Message for Message {
    fn name(&self) -> &'static str {
        match self {
            Message::Request { .. } => "Request",
            Message::Prepare { .. } => "Prepare",
            Message::Promise { .. } => "Promise",
            Message::Accept(_) => "Accept",
            Message::Accepted(_) => "Accepted",
            Message::Nack { .. } => "Nack",
            Message::Ask => "Ask",
            Message::Chosen { .. } => "Chosen",
        }
    }
}

/// The timers of all roles. A timer fires once each time it is set.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Rename)]
pub enum Timer {
    /// A proposer retransmits to the acceptors that have not replied.
    Resend,
    /// A proposer's backoff has elapsed, so it starts a new ballot.
    BackOff,
    /// A learner has not learned the value yet, so it asks a proposer.
    Ask,
    /// A client has no reply yet, so it tries the next proposer.
    Retry,
}

/// The durations of the [`Timer`]s.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Rename)]
pub struct Timeouts {
    /// A proposer's retransmission timeout.
    pub resend: Duration,
    /// A proposer's minimum backoff after its ballot was rejected.
    pub back_off: Duration,
    /// The interval at which a learner polls the proposers.
    pub ask: Duration,
    /// How long a client waits for a reply before it tries the next proposer.
    pub retry: Duration,
}

impl Default for Timeouts {
    /// Returns timeouts that suit message delays of 1 to 10 ms.
    fn default() -> Self {
        Timeouts {
            resend: Duration::from_millis(40),
            back_off: Duration::from_millis(20),
            ask: Duration::from_millis(200),
            retry: Duration::from_millis(250),
        }
    }
}

/// The results that nodes report to the outside.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Output {
    /// A client has started to request this value.
    Asked(Value),
    /// A client has received this value as the decision.
    Answered(Value),
    /// A learner has learned that this value was chosen.
    Learned(Value),
}
