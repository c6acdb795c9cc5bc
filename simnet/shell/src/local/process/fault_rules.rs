//! The part of the [control protocol](super::control) with which a driver has its nodes apply faults themselves.
//!
//! The driver sends each node its rules before the node's process starts, so a fault begins on time however far
//! away the driver is. Only the rules of a fault on the leader follow later.

use serde::{Deserialize, Serialize};
use simnet_core::NodeId;
use simnet_core::fault::Late;
use simnet_core::random::Chance;
use simnet_core::trace::Name;
use tokio::sync::mpsc;

/// What one fault demands of one node. Times are in microseconds since the run began.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Rule {
    /// The driver's index of the fault.
    pub fault: usize,
    /// The kind of the fault, which the trace gives as the cause of a drop.
    pub kind: Name,
    pub from_us: u64,
    /// The end of the fault, or [`NEVER`].
    pub until_us: u64,
    /// The rule applies to the messages that the node sends to these nodes.
    pub receivers: Vec<NodeId>,
    pub effect: Effect,
    pub late: Late,
}

/// A time that no run reaches.
pub(crate) const NEVER: u64 = u64::MAX;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Effect {
    /// The node handles no message, timer or completed sync.
    Pause,
    /// No message leaves.
    Cut,
    /// A fraction of the messages is dropped. If `message` is given, only those with that name can be.
    Drop { message: Option<Name>, chance: Chance },
    /// Each message leaves later.
    Slow { by_us: u64 },
}

impl Rule {
    pub fn is_active(&self, at_us: u64) -> bool {
        (self.from_us..self.until_us).contains(&at_us)
    }

    /// Returns whether the rule applies to a message for `to` at this time.
    pub fn applies(&self, to: NodeId, at_us: u64) -> bool {
        self.is_active(at_us) && self.receivers.contains(&to)
    }
}

/// The message with which the driver adds to a node's rules.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct AddRules {
    pub rules: Vec<Rule>,
}

/// A message to the driver. A node sends each at most once, and only if it has received [`AddRules`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum FaultReport {
    /// The fault has affected a message.
    TookEffect { fault: usize },
    /// The node could not apply the fault before `at_us`, which is after its start.
    BeganLate { fault: usize, at_us: u64 },
    /// A message was dropped, because too many were waiting.
    Overflowed { to: NodeId },
}

/// A node's connection to its driver.
pub(super) struct DriverLink {
    pub rules: mpsc::UnboundedReceiver<AddRules>,
    pub report: fn(FaultReport),
}
