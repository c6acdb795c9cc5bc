//! Bits, and the messages about them.

use serde::{Deserialize, Serialize};
use std::fmt;

/// The value to agree on: 0 or 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(into = "u8", try_from = "u8")]
pub enum Bit {
    /// 0.
    Zero,
    /// 1.
    One,
}

impl From<Bit> for u8 {
    fn from(bit: Bit) -> u8 {
        bit as u8
    }
}

impl TryFrom<u8> for Bit {
    type Error = String;

    fn try_from(number: u8) -> Result<Bit, String> {
        match number {
            0 => Ok(Bit::Zero),
            1 => Ok(Bit::One),
            other => Err(format!("a bit must be 0 or 1, got {other}")),
        }
    }
}

impl fmt::Display for Bit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", u8::from(*self))
    }
}

/// The two messages of a round. A process sends one of each to all, itself included.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Message {
    /// `(R, k, x)`: in round `round`, `value` is my preference.
    Report {
        /// The round.
        round: u32,
        /// The sender's preference.
        value: Bit,
    },
    /// `(P, k, v)` or `(P, k, ?)`: more than half have reported `value`, or I have seen no such value.
    Proposal {
        /// The round.
        round: u32,
        /// The value that more than half have reported.
        value: Option<Bit>,
    },
}

impl simnet::Message for Message {
    fn name(&self) -> &'static str {
        match self {
            Message::Report { .. } => "Report",
            Message::Proposal { .. } => "Proposal",
        }
    }
}

/// The event that a process reports: it has decided, in this round.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Output {
    /// The decision.
    pub value: Bit,
    /// The round in which it was made.
    pub round: u32,
}

/// The coin of a process.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Coin {
    /// 0 or 1, each with probability 1/2.
    #[default]
    Fair,
    /// No coin: always the value that the process began with. The algorithm is deterministic then.
    Stuck,
}
