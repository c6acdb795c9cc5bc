//! The invariants of logical clocks. Provided code.
//!
//! The monitor computes happened-before from its definition, by counting for each event how many events of each
//! process precede it.

use super::gossip::{Event, Gossip, Stamps};
use simnet::{Coverage, Monitor, MonitorEvent, NodeId, Nodes, Time, Violation};
use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

/// The guarantee of a Lamport clock `C`. The converse does not hold.
pub const CLOCK_CONDITION: &str = "(C1) the clock condition: if a happened before b, then C(a) < C(b)";
/// Timestamps with process IDs as tie-breakers order all events.
pub const TOTAL_ORDER: &str = "(C2) ⇒ is a total order, and if a happened before b, then a ⇒ b";
/// The guarantee of a vector clock `V`, which holds in both directions.
pub const VECTORS: &str = "(C3) a happened before b if and only if V(a) < V(b)";

/// A new event is compared with at least this many of the latest ones, which in the tests' storms are all.
const RECENT_EVENTS: usize = 256;

/// Coverage goals that the monitor records. A test can require that its seeds reach them.
pub mod coverage_goal {
    /// Neither of two events happened before the other.
    pub const CONCURRENT: &str = "two events are concurrent";
    /// A counterexample to the converse of the clock condition.
    pub const ORDERED_THOUGH_CONCURRENT: &str = "two concurrent events have different Lamport times";
    /// The process ID has to break a tie.
    pub const TIE: &str = "two events have the same Lamport time";
    /// The receiver's clock has to jump forward.
    pub const AHEAD: &str = "a message's timestamp is ahead of the receiver's clock";
    /// The receiver's clock must not jump back.
    pub const BEHIND: &str = "a message's timestamp is not ahead of the receiver's clock";
    /// Two events are ordered only by a chain of messages through a third process, which tests that the
    /// clocks are transitive.
    pub const HEARSAY: &str = "an event depends on another event through a third process";
}

/// The monitor's record of one event.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct EventRecord {
    process: NodeId,
    at: Stamps,
    /// The message's sequence number, if this is a send event.
    sent: Option<u32>,
    /// For each process, the index of its last event that happened before this one.
    before: BTreeMap<NodeId, usize>,
}

impl EventRecord {
    /// Formats the event's process and both of its timestamps.
    fn describe(&self, nodes: &dyn Nodes<Gossip>) -> String {
        format!("{}: C = {}, V = {}", nodes.name(self.process), self.at.lamport, self.at.vector)
    }
}

/// A monitor that checks that the Lamport and vector timestamps of events agree with the
/// happened-before relation (invariants C1 to C3).
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct ClockConditions {
    events: Vec<EventRecord>,
    /// The indices of each process's events.
    by_process: BTreeMap<NodeId, Vec<usize>>,
}

impl ClockConditions {
    /// Returns the index of the most recent event of `process`.
    fn last(&self, process: NodeId) -> Option<usize> {
        self.by_process.get(&process)?.last().copied()
    }

    /// Returns the indices of the events with which the new event `b` is compared.
    ///
    /// The timestamps of one process increase, so four of its events stand for all: the last one before `b`, the first
    /// and the last concurrent one, and the one that may have the Lamport time of `b`. That relies on transitive
    /// comparisons, which are code under test, so the [`RECENT_EVENTS`] are added.
    fn to_compare_with(&self, b: &EventRecord) -> BTreeSet<usize> {
        let mut chosen: BTreeSet<usize> = (0..self.events.len()).rev().take(RECENT_EVENTS).collect();
        for (process, indices) in &self.by_process {
            let last_before = b.before.get(process);
            let first_concurrent = indices.partition_point(|index| Some(index) <= last_before);
            let tie =
                indices.partition_point(|index| self.events[*index].at.lamport.time < b.at.lamport.time);
            chosen.extend(
                [last_before, indices.get(first_concurrent), indices.last(), indices.get(tie)]
                    .into_iter()
                    .flatten(),
            );
        }
        chosen
    }

    /// Checks the timestamps of the new event `b` against those of the earlier events.
    fn compare(
        &self,
        b: &EventRecord,
        nodes: &dyn Nodes<Gossip>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        for index in self.to_compare_with(b) {
            let a = &self.events[index];
            let is_before = b.before.get(&a.process).is_some_and(|last| index <= *last);
            if !is_before {
                coverage.reach(coverage_goal::CONCURRENT);
            }
            if a.at.lamport.time == b.at.lamport.time {
                coverage.reach(coverage_goal::TIE);
            } else if !is_before {
                coverage.reach(coverage_goal::ORDERED_THOUGH_CONCURRENT);
            }
            if let Some((rule, expected)) = violated_invariant(&a.at, &b.at, is_before) {
                let got = format!("a at {}; b at {}", a.describe(nodes), b.describe(nodes));
                return Err(Violation::new(rule, expected, got));
            }
        }
        Ok(())
    }

    /// Records the coverage goals that `process` reaches by receiving the message of the send event `cause`.
    fn record_receive_coverage(&self, cause: usize, process: NodeId, coverage: &mut Coverage) {
        let sent = &self.events[cause];
        let receiver_time = match self.last(process) {
            Some(last) => self.events[last].at.lamport.time,
            None => 0,
        };
        if sent.at.lamport.time > receiver_time {
            coverage.reach(coverage_goal::AHEAD);
        } else {
            coverage.reach(coverage_goal::BEHIND);
        }

        if sent.before.keys().any(|third| *third != process && *third != sent.process) {
            coverage.reach(coverage_goal::HEARSAY);
        }
    }
}

/// Returns the invariant that the timestamps of two events violate, and the expected relation. `is_before` is
/// true if `a` happened before `b`, and false if they are concurrent.
fn violated_invariant(a: &Stamps, b: &Stamps, is_before: bool) -> Option<(&'static str, &'static str)> {
    if is_before && a.lamport.time >= b.lamport.time {
        Some((CLOCK_CONDITION, "C(a) < C(b), since a happened before b"))
    } else if is_before && a.lamport >= b.lamport {
        Some((TOTAL_ORDER, "a ⇒ b, since a happened before b"))
    } else if is_before && a.vector.partial_cmp(&b.vector) != Some(Ordering::Less) {
        Some((VECTORS, "V(a) < V(b), since a happened before b"))
    } else if !is_before && !a.vector.is_concurrent_with(&b.vector) {
        Some((VECTORS, "neither V(a) < V(b) nor V(b) < V(a), since a and b are concurrent"))
    } else if !is_strictly_ordered(a, b) {
        Some((TOTAL_ORDER, "either a ⇒ b or b ⇒ a"))
    } else {
        None
    }
}

/// Returns whether the Lamport timestamps differ, and exactly one of them is less than the other.
fn is_strictly_ordered(a: &Stamps, b: &Stamps) -> bool {
    a.lamport != b.lamport && (a.lamport < b.lamport) != (b.lamport < a.lamport)
}

impl Monitor<Gossip> for ClockConditions {
    fn check(
        &mut self,
        _at: Time,
        event: &MonitorEvent<'_, Gossip>,
        nodes: &dyn Nodes<Gossip>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        let MonitorEvent::Output { node, output } = *event else { return Ok(()) };
        // A send event has its message's number in `sent`, and a receive event the index of its send in `cause`.
        let (at, sent, cause) = match output {
            Event::Internal(at) => (at, None, None),
            Event::Sent { number, at } => (at, Some(*number), None),
            Event::Received { from, number, at } => {
                let send = self
                    .events
                    .iter()
                    .rposition(|event| event.process == *from && event.sent == Some(*number));
                let Some(cause) = send else {
                    let expected = format!("a message that {} has sent", nodes.name(*from));
                    let got = format!("message {number}, which was never sent");
                    return Err(Violation::new("every received message was sent", expected, got));
                };
                self.record_receive_coverage(cause, node, coverage);
                (at, None, Some(cause))
            }
        };

        // The direct predecessors are the process's previous event and, for a receive event, the matching
        // send.
        let mut before = BTreeMap::new();
        for earlier in [self.last(node), cause].into_iter().flatten() {
            let record = &self.events[earlier];
            for (process, index) in record.before.iter().chain([(&record.process, &earlier)]) {
                let last = before.entry(*process).or_insert(*index);
                *last = (*last).max(*index);
            }
        }
        let event = EventRecord { process: node, at: at.clone(), sent, before };
        self.compare(&event, nodes, coverage)?;
        self.by_process.entry(node).or_default().push(self.events.len());
        self.events.push(event);
        Ok(())
    }
}
