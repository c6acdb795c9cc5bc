//! The vector clock, which captures the happened-before relation exactly (Fidge 1988; Mattern 1989, *Virtual
//! Time and Global States of Distributed Systems*).

use serde::{Deserialize, Serialize};
use simnet::NodeId;
use std::cmp::Ordering;
use std::fmt;

/// A vector clock or timestamp. For each process, it counts the events of that process that happened before
/// the current event, including the current event itself.
///
/// `a < b` means that `a` happened before `b`. Events with incomparable timestamps are concurrent. All
/// vectors of a run have the same length.
#[derive(Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct VectorClock {
    /// The event counts, indexed by process ID.
    known: Vec<u64>,
}

impl VectorClock {
    /// Creates a clock of all zeros for a system of `processes` processes.
    pub fn new(processes: usize) -> Self {
        VectorClock { known: vec![0; processes] }
    }

    /// Creates a timestamp from event counts that are indexed by process ID.
    pub fn from_counts(known: Vec<u64>) -> Self {
        VectorClock { known }
    }

    /// Returns the entry for `process`, or 0 if there is none.
    pub fn of(&self, process: NodeId) -> u64 {
        self.known.get(process.index()).copied().unwrap_or(0)
    }

    /// Counts an internal or send event at `me`, the owner of this clock. Only the entry for `me` changes, by
    /// 1.
    pub fn tick(&mut self, me: NodeId) {
        // solution: begin — Part C: tick a vector clock
        self.known[me.index()] += 1;
        // solution: end
    }

    /// Counts the receipt of a message with timestamp `sent` at `me`, the owner of this clock.
    ///
    /// Afterward, the clock covers every event that it or `sent` covered before, plus the receive event
    /// itself, which is one more event at `me`. The entry for `me` in `sent` never exceeds this clock's own.
    pub fn receive(&mut self, me: NodeId, sent: &VectorClock) {
        // solution: begin — Part C: update a vector clock on receipt
        for (known, theirs) in self.known.iter_mut().zip(&sent.known) {
            *known = (*known).max(*theirs);
        }
        self.tick(me);
        // solution: end
    }

    /// Returns whether neither of the two events happened before the other.
    pub fn is_concurrent_with(&self, other: &Self) -> bool {
        self.partial_cmp(other).is_none()
    }
}

/// The happened-before order. A vector is less than another if no entry is greater and at least one is
/// smaller. Identical vectors are equal. If each vector has an entry that exceeds the other's, the events are
/// concurrent and the result is `None`.
impl PartialOrd for VectorClock {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        // solution: begin — Part C: compare two vectors
        let all_at_most = self.known.iter().zip(&other.known).all(|(mine, theirs)| mine <= theirs);
        let all_at_least = self.known.iter().zip(&other.known).all(|(mine, theirs)| mine >= theirs);
        match (all_at_most, all_at_least) {
            (true, true) => Some(Ordering::Equal),
            (true, false) => Some(Ordering::Less),
            (false, true) => Some(Ordering::Greater),
            (false, false) => None,
        }
        // solution: end
    }
}

impl fmt::Display for VectorClock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let known: Vec<String> = self.known.iter().map(ToString::to_string).collect();
        write!(f, "[{}]", known.join(" "))
    }
}

impl fmt::Debug for VectorClock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}
