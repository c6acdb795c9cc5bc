//! The consistency models, and the anomalies that each forbids.

use super::AnomalyKind;
use std::fmt::{self, Display};
use std::str::FromStr;

/// A consistency model for transactions. In every model, a transaction reads its own writes, and reads only
/// values that some transaction wrote.
///
/// Models are printed and parsed under Jepsen's names, such as `read-committed`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Model {
    /// Forbids G0 (Adya's PL-1).
    ReadUncommitted,
    /// Also forbids G1a, G1b and G1c (PL-2).
    ReadCommitted,
    /// Also forbids non-repeatable reads, G-single and G-nonadjacent. Write skew (G2) is allowed.
    SnapshotIsolation,
    /// Snapshot isolation in which a snapshot includes every transaction that committed before the reader
    /// was invoked.
    StrongSnapshotIsolation,
    /// Forbids every cycle of `ww`, `wr` and `rw` edges (PL-3).
    Serializable,
    /// Serializability in an order that agrees with real time.
    StrictSerializable,
}

impl Model {
    /// All models. No model comes before one that is weaker.
    pub const ALL: &[Model] = &[
        Model::ReadUncommitted,
        Model::ReadCommitted,
        Model::SnapshotIsolation,
        Model::StrongSnapshotIsolation,
        Model::Serializable,
        Model::StrictSerializable,
    ];

    /// States the model as an invariant, such as "transactions are serializable".
    pub fn rule(self) -> String {
        let property = match self {
            Model::ReadUncommitted => "satisfy read uncommitted",
            Model::ReadCommitted => "satisfy read committed",
            Model::SnapshotIsolation => "satisfy snapshot isolation",
            Model::StrongSnapshotIsolation => "satisfy strong snapshot isolation",
            Model::Serializable => "are serializable",
            Model::StrictSerializable => "are strictly serializable",
        };
        format!("transactions {property}")
    }

    /// Returns the kinds of cycle that the model forbids, in the order in which they are searched for.
    pub(super) fn forbidden_cycles(self) -> &'static [AnomalyKind] {
        use AnomalyKind::{G0, G1c, G2, GNonadjacent, GSingle};
        match self {
            Model::ReadUncommitted => &[G0],
            Model::ReadCommitted => &[G0, G1c],
            Model::SnapshotIsolation | Model::StrongSnapshotIsolation => &[G0, G1c, GSingle, GNonadjacent],
            Model::Serializable | Model::StrictSerializable => &[G0, G1c, GSingle, GNonadjacent, G2],
        }
    }

    pub(super) fn allows_dirty_reads(self) -> bool {
        self == Model::ReadUncommitted
    }

    /// Whether all reads of a transaction must come from one snapshot.
    pub(super) fn requires_snapshots(self) -> bool {
        !matches!(self, Model::ReadUncommitted | Model::ReadCommitted)
    }

    pub(super) fn respects_real_time(self) -> bool {
        matches!(self, Model::StrongSnapshotIsolation | Model::StrictSerializable)
    }
}

impl Display for Model {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Model::ReadUncommitted => "read-uncommitted",
            Model::ReadCommitted => "read-committed",
            Model::SnapshotIsolation => "snapshot-isolation",
            Model::StrongSnapshotIsolation => "strong-snapshot-isolation",
            Model::Serializable => "serializable",
            Model::StrictSerializable => "strict-serializable",
        })
    }
}

impl FromStr for Model {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        if let Some(model) = Model::ALL.iter().find(|model| model.to_string() == name) {
            return Ok(*model);
        }
        let names: Vec<String> = Model::ALL.iter().map(Model::to_string).collect();
        Err(format!("unknown consistency model `{name}`; use one of {}", names.join(", ")))
    }
}
