//! The history of a run: each client request, with its outcome.

use crate::message::{Message, Roster};
use crate::node::Event;
use serde::de::DeserializeOwned;
use simnet::sim::TimedOutput;
use simnet::trace::Name;
use simnet::{NodeId, Time, Violation};
use std::collections::BTreeMap;
use std::fmt;

pub(crate) const WELL_FORMED: &str = "replies have the form that the workload specifies";

/// The error codes which promise that a request has had no effect, and never will.
const DEFINITE_ERRORS: [i64; 9] = [1, 10, 11, 12, 14, 20, 21, 22, 30];

/// A point in the history. The index orders events that have the same time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Moment {
    pub(crate) index: u64,
    pub(crate) at: Time,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    Ok,
    /// The request has definitely had no effect.
    Failed,
    /// The request may take effect at any time, or never.
    Indeterminate,
}

/// A request and what became of it.
#[derive(Clone, Debug)]
pub(crate) struct Operation {
    pub(crate) client: Name,
    pub(crate) node: Name,
    pub(crate) request: Message,
    pub(crate) is_final: bool,
    pub(crate) invoked: Moment,
    /// When the reply arrived, or the client stopped waiting for it.
    pub(crate) completed: Moment,
    pub(crate) reply: Option<Message>,
    /// See [`Event::TimedOut`].
    pub(crate) ignored: Option<Message>,
    pub(crate) outcome: Outcome,
}

/// Returns the operations in `outputs`, in the order of their invocations.
pub(crate) fn operations(roster: &Roster, outputs: &[TimedOutput<Event>]) -> Vec<Operation> {
    let mut operations = Vec::<Operation>::new();
    // For each client that is waiting for a reply, the position of its request in `operations`.
    let mut open = BTreeMap::<NodeId, usize>::new();
    // The clocks of real machines may be skewed. Keep time monotonic, so that no reply precedes its request.
    let mut latest = Time::ZERO;
    for (TimedOutput { at, node, output }, index) in outputs.iter().zip(0..) {
        latest = latest.max(*at);
        let moment = Moment { index, at: latest };

        // A client's next output ends its open request.
        if let Some(position) = open.remove(node) {
            operations[position].complete(output, moment);
        }

        if let Event::Invoked { request, is_final } = output {
            open.insert(*node, operations.len());
            operations.push(Operation {
                client: roster.name(*node).clone(),
                node: roster.name(roster.server_of(*node)).clone(),
                request: request.clone(),
                is_final: *is_final,
                invoked: moment,
                completed: moment,
                reply: None,
                ignored: None,
                outcome: Outcome::Indeterminate,
            });
        }
    }
    operations
}

impl Operation {
    /// Records `event` as the end of this operation, if it is a reply or a timeout.
    fn complete(&mut self, event: &Event, moment: Moment) {
        match event {
            Event::Replied(reply) => {
                self.completed = moment;
                self.reply = Some(reply.clone());
                if reply.kind() != "error" {
                    self.outcome = Outcome::Ok;
                } else if self.error_code().is_some_and(|code| DEFINITE_ERRORS.contains(&code)) {
                    self.outcome = Outcome::Failed;
                }
            }
            Event::TimedOut { ignored } => {
                self.completed = moment;
                self.ignored = ignored.clone();
            }
            _ => {}
        }
    }

    pub(crate) fn kind(&self) -> &'static str {
        self.request.kind()
    }

    /// Returns whether this is a successful request of the type `kind`.
    pub(crate) fn is_ok(&self, kind: &str) -> bool {
        self.outcome == Outcome::Ok && self.kind() == kind
    }

    pub(crate) fn error_code(&self) -> Option<i64> {
        let reply = self.reply.as_ref()?;
        if reply.kind() == "error" { reply.field("code") } else { None }
    }

    /// Returns a field of the request.
    pub(crate) fn argument<T: DeserializeOwned>(&self, key: &str) -> T {
        self.request.field(key).expect("the workload has generated this field")
    }

    /// Returns a field of the reply, or a violation which states that it should be `expected`.
    pub(crate) fn result<T: DeserializeOwned>(&self, key: &str, expected: &str) -> Result<T, Violation> {
        let value = self.reply.as_ref().and_then(|reply| reply.field(key));
        value.ok_or_else(|| self.malformed(&format!("the field \"{key}\" is {expected}")))
    }

    /// Returns the violation for a reply that does not have the form `expected`.
    pub(crate) fn malformed(&self, expected: &str) -> Violation {
        Violation::new(WELL_FORMED, expected, self.to_string())
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "at {}, {} sent {:?} to {}, which ",
            self.invoked.at, self.client, self.request, self.node
        )?;
        match (&self.reply, &self.ignored) {
            (Some(reply), _) => write!(f, "replied {reply:?}"),
            (None, Some(ignored)) => {
                write!(f, "sent {ignored:?}, but no reply with the right \"in_reply_to\"")
            }
            (None, None) => f.write_str("did not reply in time"),
        }
    }
}
