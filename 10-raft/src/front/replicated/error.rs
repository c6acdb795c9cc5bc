//! [`CallError`], and Raft's refusals in the library's terms. Provided code.

use crate::message::{Refusal, names};
use crate::overload::MAX_WAIT;

/// Why a call of [`Replicated`](crate::Replicated) has failed. Each variant holds the reason.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum CallError {
    /// The command was not executed and never will be, so it is safe to repeat.
    #[error("not executed: {0}")]
    Refused(String),
    /// The command was not executed, because this member has stopped. All later calls fail too.
    #[error("not executed: {0}")]
    Stopped(String),
    /// The command may have been executed, or may still be, but at most once.
    #[error("may have been executed: {0}")]
    Unknown(String),
    /// The write was executed once, but its response is too large or does not survive encoding.
    #[error("executed, but {0}")]
    NoResponse(String),
}

impl CallError {
    /// Returns whether the command may have taken effect or may still do so. Repeating it could then execute it twice.
    pub fn may_have_executed(&self) -> bool {
        matches!(self, CallError::Unknown(_) | CallError::NoResponse(_))
    }

    /// Returns this error for a request of which an earlier copy may have taken effect.
    pub(super) fn into_unknown(self) -> Self {
        match self {
            CallError::Refused(reason) | CallError::Stopped(reason) => CallError::Unknown(reason),
            other => other,
        }
    }
}

/// Describes a refusal without the flags and commands of `raft`.
pub(super) fn describe_refusal(refusal: &Refusal) -> String {
    match refusal {
        Refusal::Overloaded => format!(
            "the cluster is overloaded, and the write has waited for {MAX_WAIT:?} behind others; next: write less at a time"
        ),
        Refusal::DiskFull(nodes) => format!(
            "the cluster accepts only reads, because the disk is full on {}; next: free some space there",
            names(nodes)
        ),
        Refusal::Silent(nodes) => format!(
            "no reply from {}, so the change could leave the cluster without a majority; next: start the missing members",
            names(nodes)
        ),
        Refusal::LastVoter => {
            "the member is the last voter; next: call `add_member` for another one first".into()
        }
        Refusal::NoLearner => "the member was removed while it was catching up".into(),
        other => other.to_string(),
    }
}
