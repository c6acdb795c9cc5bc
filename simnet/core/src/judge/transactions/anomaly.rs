//! The anomalies that the checker reports, and their explanations.

use super::graph::{Dependency, Edge};
use super::{Model, Transaction};
use crate::judge::monitor::Violation;
use std::fmt::{self, Display};

/// The kinds of anomaly. The names that start with G are Adya's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum AnomalyKind {
    /// A value was written to a key twice, so the history cannot be checked. The workload is at fault.
    DuplicateWrite,
    /// A key was used both as a list and as a register. The workload is at fault.
    MixedKey,
    /// A read returned a value that no transaction wrote to the key.
    GarbageRead,
    /// A read returned a list that contains an element twice.
    DuplicateElement,
    /// A read contradicts the writes or the earlier reads of its own transaction.
    Internal,
    /// No single order of the appends to a list explains all reads of it.
    IncompatibleOrder,
    /// Write cycle: a cycle of `ww` edges.
    G0,
    /// Aborted read: a committed transaction read a write of an aborted transaction.
    G1a,
    /// Intermediate read: a transaction read a version that was not its writer's last for the key.
    G1b,
    /// Circular information flow: a cycle of `ww` and `wr` edges.
    G1c,
    /// A cycle with exactly one `rw` edge, such as read skew or a lost update.
    GSingle,
    /// A cycle with several `rw` edges, no two of which are adjacent, such as a long fork.
    GNonadjacent,
    /// A cycle with adjacent `rw` edges, such as write skew.
    G2,
}

impl AnomalyKind {
    /// Returns the name of the anomaly, and its informal name if the first is Adya's.
    fn names(self) -> (&'static str, Option<&'static str>) {
        match self {
            Self::DuplicateWrite => ("duplicate write", None),
            Self::MixedKey => ("mixed key", None),
            Self::GarbageRead => ("garbage read", None),
            Self::DuplicateElement => ("duplicate element", None),
            Self::Internal => ("internal inconsistency", None),
            Self::IncompatibleOrder => ("incompatible order", None),
            Self::G0 => ("G0", Some("write cycle")),
            Self::G1a => ("G1a", Some("aborted read")),
            Self::G1b => ("G1b", Some("intermediate read")),
            Self::G1c => ("G1c", Some("circular information flow")),
            Self::GSingle => ("G-single", Some("read skew or lost update")),
            Self::GNonadjacent => ("G-nonadjacent", Some("long fork")),
            Self::G2 => ("G2", Some("write skew")),
        }
    }

    fn of_cycle(cycle: &[Edge]) -> Self {
        let is_rw = |index: usize| cycle[index % cycle.len()].dependency == Dependency::ReadWrite;
        let rw_edges = (0..cycle.len()).filter(|&index| is_rw(index)).count();
        let has_adjacent_rw = (0..cycle.len()).any(|index| is_rw(index) && is_rw(index + 1));
        let has_wr = cycle.iter().any(|edge| edge.dependency == Dependency::WriteRead);

        match rw_edges {
            0 if has_wr => Self::G1c,
            0 => Self::G0,
            1 => Self::GSingle,
            _ if has_adjacent_rw => Self::G2,
            _ => Self::GNonadjacent,
        }
    }
}

/// Evidence that a history violates a consistency model. `Display` prints the name of the anomaly and the
/// transactions involved, and draws the dependency cycle if there is one.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Anomaly {
    /// The kind of anomaly.
    pub kind: AnomalyKind,
    /// Whether the cycle depends on the real-time order of transactions.
    pub real_time: bool,
    /// The model that the history was checked against.
    pub model: Model,
    /// The indices in the history of the transactions involved. For a cycle, each must precede the next.
    pub transactions: Vec<usize>,
    explanation: String,
}

impl Anomaly {
    /// Returns the name of the anomaly, such as `G2` or `G-single-realtime`.
    pub fn name(&self) -> String {
        let (name, _informal) = self.kind.names();
        if self.real_time { format!("{name}-realtime") } else { name.to_string() }
    }

    /// Reports the anomaly as a violation of the invariant `rule`. `Violation::from` uses [`Model::rule`].
    pub fn violation(&self, rule: impl Into<String>) -> Violation {
        Violation::new(rule, format!("a history that the {} model allows", self.model), self.to_string())
    }

    /// Creates an anomaly that needs no cycle. It is explained by `summary` and the listed transactions.
    pub(super) fn direct<K: Display, V: Display>(
        history: &[Transaction<K, V>],
        model: Model,
        kind: AnomalyKind,
        involved: &[usize],
        summary: String,
    ) -> Self {
        let mut transactions = involved.to_vec();
        transactions.dedup();
        let mut explanation = summary;
        for &index in &transactions {
            explanation += &format!("\n  {}", history[index]);
        }
        Anomaly { kind, real_time: false, model, transactions, explanation }
    }

    pub(super) fn from_cycle<K: Display, V: Display>(
        history: &[Transaction<K, V>],
        model: Model,
        cycle: &[Edge],
    ) -> Self {
        let mut explanation = "each transaction must precede the next".to_string();
        for edge in cycle {
            explanation += &format!("\n  {}\n    │ {}", history[edge.from], explain(history, edge));
        }
        explanation += &format!("\n  {}", history[cycle[0].from].name);
        Anomaly {
            kind: AnomalyKind::of_cycle(cycle),
            real_time: cycle.iter().any(|edge| edge.real_time),
            model,
            transactions: cycle.iter().map(|edge| edge.from).collect(),
            explanation,
        }
    }
}

/// Returns the label of `edge` in the drawing of a cycle.
fn explain<K: Display, V: Display>(history: &[Transaction<K, V>], edge: &Edge) -> String {
    let from = &history[edge.from].name;
    let to = &history[edge.to].name;
    let Some(write) = edge.write else {
        return format!("rt: {from} committed before {to} was invoked");
    };
    let access = &history[write.transaction].accesses[write.access];
    let value = access.written().expect("the evidence for an edge is a write");
    let key = access.key();
    let wrote = if access.is_list() { "appended" } else { "wrote" };
    match edge.dependency {
        Dependency::WriteRead => format!("wr: {to} read the {value} that {from} {wrote} to {key}"),
        Dependency::ReadWrite => format!("rw: {from} did not see the {value} that {to} {wrote} to {key}"),
        Dependency::UnorderedWrites => {
            format!("ww: both {wrote} to {key} after the same read (if {to} was first, swap their roles)")
        }
        Dependency::Overwritten { reader } => {
            let reader = &history[reader].name;
            format!(
                "ww: {reader} was invoked after {from} had committed, and read the {value} that {to} wrote to {key}"
            )
        }
        _ => format!("ww: {to} {wrote} {value} to {key} after {from} {wrote} to it"),
    }
}

impl Display for Anomaly {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let informal = match (self.kind, self.real_time) {
            (_, false) => self.kind.names().1,
            (AnomalyKind::GSingle, true) => Some("stale read or lost write"),
            (_, true) => None,
        };
        match informal {
            Some(informal) => write!(f, "{} ({informal}): {}", self.name(), self.explanation),
            None => write!(f, "{}: {}", self.name(), self.explanation),
        }
    }
}

impl std::error::Error for Anomaly {}

impl From<Anomaly> for Violation {
    fn from(anomaly: Anomaly) -> Self {
        anomaly.violation(anomaly.model.rule())
    }
}
