//! A linearizability checker for client histories.
//!
//! A history is linearizable if every operation appears to take effect at one instant between its invocation
//! and its response (Herlihy & Wing, "Linearizability: A Correctness Condition for Concurrent Objects",
//! TOPLAS 1990, §2.2). [`check`] searches for a **linearization**: a total order of the operations that
//! respects real time, and in which the specification returns the results that the clients received.
//!
//! - The search follows Wing & Gong ("Testing and Verifying Concurrent Objects", JPDC 1993). The next
//!   operation in the order can be any that was invoked before the earliest response that is not yet
//!   linearized. The search continues if the specification returns the client's result, and backtracks
//!   otherwise.
//! - Lowe ("Testing for Linearizability", Concurrency and Computation 2017) adds memoization: a
//!   configuration, which is a set of linearized operations and the resulting state, is explored only once.
//! - If a [read-only](Specification::observes) operation returns the right result, the search takes it and
//!   tries no alternative. It cannot affect other operations, so no linearization is missed.
//! - Pending operations are optional. If two configurations differ only in that one has used a subset of the
//!   other's pending operations, it can continue in every way that the other can, so the other is pruned.
//!   Without this, each lost reply could double the search.
//! - A history of many objects is checked one object at a time, because it is linearizable if and only if
//!   each object's subhistory is (Herlihy & Wing, Theorem 1, locality).
//!
//! The problem is NP-complete (Gibbons & Korach, "Testing Shared Memories", SIAM J. Comput. 1997), so the
//! search has a step budget. If the budget runs out, the result is [`Verdict::Unknown`].
//!
//! ```
//! use simnet::history::History;
//! use simnet::linearizability::{check, Register, RegisterOp, RegisterRet, Verdict};
//!
//! let mut history = History::new();
//! let write = history.invoke(1, 10, RegisterOp::Write(7));
//! history.respond(write, 20, RegisterRet::Written)?;
//! let read = history.invoke(2, 30, RegisterOp::Read);
//! history.respond(read, 40, RegisterRet::Value(0))?;
//!
//! let Verdict::NotLinearizable(why) = check(&Register::new(0), &history, 1_000) else { panic!() };
//! assert_eq!(
//!     why.to_string(),
//!     "client c2's Read at 30..40 µs returned Value(0); this is not linearizable.\n\
//!      The shortest non-linearizable prefix of the history ends with this response:\n  \
//!        c1  10..20 µs  Write(7)  Written\n  \
//!        c2  30..40 µs  Read      Value(0)  <- not linearizable\n\
//!      A linearization of all earlier responses:\n  \
//!        c1  10..20 µs  Write(7)  Written\n\
//!      After these operations, Read returns Value(7), not Value(0).\n"
//! );
//! # Ok::<(), simnet::history::HistoryError>(())
//! ```

mod counterexample;
mod objects;
mod search;
mod turns;

pub use objects::{
    Consensus, ConsensusOp, Keyed, Queue, QueueOp, QueueRet, Register, RegisterOp, RegisterRet,
};

use crate::judge::history::{History, Moment, Operation, OperationId, Outcome};
use crate::judge::monitor::{Judgement, Violation};
use crate::text::plural;
use counterexample::*;
use search::*;
use serde::Serialize;
use std::cmp::Ordering;
use std::fmt::{self, Debug, Display};
use std::hash::Hash;
use turns::Turns;

/// A moment after every event.
const END: Moment = Moment { at_us: u64::MAX, place: u64::MAX };

/// A sequential specification: how an object behaves when one client at a time uses it (Herlihy & Wing §2.1).
///
/// It must be deterministic and total: every operation has exactly one result in every state. To model an
/// operation that blocks, such as a receive from an empty channel, return a result that no client ever
/// receives. The checker then never linearizes a completed operation in that state.
pub trait Specification {
    /// The object's state. Equal states must behave identically. The search is fastest if each logical state
    /// has only one representation.
    type State: Clone + Eq + Hash;
    /// An operation that a client can invoke, with its arguments.
    type Op: Clone + Debug;
    /// The result that a client receives.
    type Ret: Clone + PartialEq + Debug;
    /// The key that identifies an independent object. Use `()` if there is only one object.
    type Key: Ord;

    /// Returns the state before the first operation.
    fn initial(&self) -> Self::State;

    /// Applies `op` to `state` and returns the result.
    fn apply(&self, state: &mut Self::State, op: &Self::Op) -> Self::Ret;

    /// Returns whether `op` is read-only in every state in which it returns `ret`, as a read or a failed
    /// compare-and-swap is. The default, `false`, is always correct, but returning `true` where it holds
    /// prunes most of the search.
    fn observes(&self, _op: &Self::Op, _ret: &Self::Ret) -> bool {
        false
    }

    /// Returns the key of the object that `op` accesses, or `None` (the default) if it may access any. An
    /// operation with a key must neither read nor modify the objects of other keys.
    ///
    /// The history is split by key only if every operation has one.
    fn key(&self, _op: &Self::Op) -> Option<Self::Key> {
        None
    }
}

/// The verdict of [`check`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Verdict<Op, Ret> {
    /// The history has a linearization.
    Linearizable {
        /// The linearization: all completed operations, and the pending ones that took effect.
        order: Vec<OperationId>,
        /// The number of search steps. Each step applies one operation.
        steps: u64,
    },
    /// The history has no linearization.
    NotLinearizable(Box<Counterexample<Op, Ret>>),
    /// The step budget ran out, so the history may or may not be linearizable.
    Unknown {
        /// The number of search steps. Each step applies one operation.
        steps: u64,
    },
}

impl<Op, Ret> Verdict<Op, Ret> {
    /// Returns whether the search found a linearization.
    pub fn is_linearizable(&self) -> bool {
        matches!(self, Verdict::Linearizable { .. })
    }

    /// Returns whether the search proved that no linearization exists.
    pub fn is_not_linearizable(&self) -> bool {
        matches!(self, Verdict::NotLinearizable(_))
    }

    /// Returns whether the step budget ran out before the search reached a verdict.
    pub fn is_unknown(&self) -> bool {
        matches!(self, Verdict::Unknown { .. })
    }

    /// Returns the number of search steps. Each step applies one operation.
    pub fn steps(&self) -> u64 {
        match self {
            Verdict::Linearizable { steps, .. } | Verdict::Unknown { steps } => *steps,
            Verdict::NotLinearizable(counterexample) => counterexample.steps,
        }
    }
}

impl<Op: Debug, Ret: Debug> Verdict<Op, Ret> {
    /// Converts the verdict into a [`Judgement`] on the invariant named `rule`. If the history is not
    /// linearizable, the violation reports `expected` as the required behavior, and the counterexample as the
    /// observed one.
    pub fn judge(&self, rule: &str, expected: &str) -> Judgement {
        match self {
            Verdict::Linearizable { .. } => Judgement::Held,
            Verdict::NotLinearizable(why) => {
                Judgement::Broken(Violation::new(rule, expected, why.to_string()))
            }
            Verdict::Unknown { steps } => Judgement::Unknown(format!(
                "{rule} (the linearizability check gave up after {})",
                plural(steps, "step")
            )),
        }
    }
}

impl<Op: Debug, Ret: Debug> Display for Verdict<Op, Ret> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Verdict::Linearizable { order, steps } => {
                let operations = plural(order.len(), "operation");
                let steps = plural(steps, "step");
                writeln!(f, "linearizable: found an order of {operations} in {steps}")
            }
            Verdict::NotLinearizable(counterexample) => Display::fmt(counterexample, f),
            Verdict::Unknown { steps } => {
                writeln!(
                    f,
                    "unknown: the budget ran out after {}; next: raise the budget",
                    plural(steps, "step")
                )
            }
        }
    }
}

/// Evidence that a history is not linearizable.
///
/// The alternate format, `{:#}`, omits the unit `µs`, for histories whose times are only positions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Counterexample<Op, Ret> {
    /// The operation whose response makes the history non-linearizable.
    pub offending: OperationId,
    /// The subhistory of the same object up to that response. Operations that respond later are pending here.
    /// Each object can be checked on its own, so the whole history is not linearizable if this prefix is not.
    pub prefix: History<Op, Ret>,
    /// A linearization of as many responses as possible. If `shortest` is set, it covers all responses before
    /// the offending one.
    pub order: Vec<Linearized<Ret>>,
    /// The result that the specification gives the offending operation: at its position in `order`, or at the
    /// end if `order` does not contain it. `None` if the search ran out of steps before all earlier responses
    /// were linearized.
    pub would_return: Option<Ret>,
    /// Whether `prefix` is proven to be the shortest. This is false if the search reached a step limit first.
    pub shortest: bool,
    /// The number of search steps, including those spent on finding the shortest prefix.
    pub steps: u64,
}

/// One entry of a linearization.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Linearized<Ret> {
    /// The operation's id in the history.
    pub operation: OperationId,
    /// The result that the specification returns at this position.
    pub returns: Ret,
}

/// Checks whether `history` is linearizable with respect to `spec`, in at most `budget` search steps.
///
/// [Failed](Outcome::Failed) operations are ignored. The searches of the objects take turns, so that a hard
/// object cannot delay the verdict on an easy one, and the check stops at the first object that is not
/// linearizable. Finding the shortest non-linearizable prefix then takes at most `budget` further steps, and
/// usually about as many as that object has needed. A million steps take less than a second if states are
/// small.
///
/// The check is deterministic: the verdict, the order and the number of steps depend only on the arguments.
pub fn check<S: Specification>(
    spec: &S,
    history: &History<S::Op, S::Ret>,
    budget: u64,
) -> Verdict<S::Op, S::Ret> {
    let mut subhistories = Vec::new();
    for operations in split(spec, history) {
        subhistories.push(Subhistory::through(spec, &operations, END));
    }

    let mut turns = Turns::new(spec, &subhistories);
    match turns.find_violation(END, budget) {
        Some(refuted) => Verdict::NotLinearizable(Box::new(explain(spec, refuted, turns, budget))),
        None if turns.has_reached(END) => {
            Verdict::Linearizable { order: merge(turns.orders), steps: turns.steps }
        }
        None => Verdict::Unknown { steps: turns.steps },
    }
}

/// Groups the operations that did not fail by object. The objects with the fewest operations come first,
/// because they are the quickest to decide.
fn split<'h, S: Specification>(
    spec: &S,
    history: &'h History<S::Op, S::Ret>,
) -> Vec<Vec<&'h Operation<S::Op, S::Ret>>> {
    let mut operations = Vec::new();
    for operation in history.operations() {
        if !matches!(operation.outcome, Outcome::Failed) {
            operations.push(operation);
        }
    }

    let mut keys = Vec::new();
    for operation in &operations {
        let Some(key) = spec.key(&operation.op) else {
            // This operation may access any object, so the history cannot be split.
            return vec![operations];
        };
        keys.push(key);
    }

    let mut objects = Vec::new();
    for indices in groups(keys.len(), &|one, other| keys[one].cmp(&keys[other])) {
        let mut object = Vec::new();
        for index in indices {
            object.push(operations[index]);
        }
        objects.push(object);
    }
    objects
}

/// Groups the indices `0..count` by equal key. The groups are sorted by size, then by key.
fn groups(count: usize, compare: &dyn Fn(usize, usize) -> Ordering) -> Vec<Vec<usize>> {
    let mut indices: Vec<usize> = (0..count).collect();
    indices.sort_by(|one, other| compare(*one, *other));
    let groups = indices.chunk_by(|one, other| compare(*one, *other).is_eq());
    sorted(groups.map(<[_]>::to_vec).collect(), |group| (group.len() as u64, 0))
}

/// Sorts `items` by `key`. The sort is stable.
///
/// The sorting itself is in a non-generic function, because the standard library's sort is large and would be
/// instantiated for every item type.
fn sorted<T: Clone>(items: Vec<T>, key: impl Fn(&T) -> (u64, u64)) -> Vec<T> {
    let mut keys = Vec::with_capacity(items.len());
    let mut sorted = Vec::with_capacity(items.len());
    for item in &items {
        keys.push(key(item));
    }
    for index in sorted_indices(&keys) {
        sorted.push(items[index].clone());
    }
    sorted
}

/// Returns the indices of `keys` in stable sorted order.
fn sorted_indices(keys: &[(u64, u64)]) -> Vec<usize> {
    let mut indices: Vec<usize> = (0..keys.len()).collect();
    indices.sort_unstable_by_key(|index| (keys[*index], *index));
    indices
}

/// Merges the linearizations of the objects into one, which exists by locality (Herlihy & Wing, Theorem 1).
///
/// Each operation is assigned the earliest linearization point that its object's order allows: the latest
/// invocation among itself and its predecessors. That point lies within the operation's interval, because in
/// an order that respects real time, every predecessor was invoked before this operation responded. Sorting
/// by these points therefore respects real time and preserves each object's order.
fn merge<Op, Ret>(orders: Vec<Vec<&Operation<Op, Ret>>>) -> Vec<OperationId> {
    let mut instants = Vec::new();
    for order in orders {
        let mut earliest = Moment { at_us: 0, place: 0 };
        for operation in order {
            earliest = earliest.max(operation.invoked);
            instants.push((earliest, operation.id));
        }
    }
    let instants = sorted(instants, |(instant, _)| (*instant).into());
    instants.into_iter().map(|(_, id)| id).collect()
}

#[cfg(test)]
mod tests {
    use super::sorted;

    #[test]
    fn sorted_is_a_stable_sort() {
        // Try every list of 6 keys from the range 0..4.
        for number in 0..4_u64.pow(6) {
            let items: Vec<(u64, u32)> = (0..6).map(|index| (number / 4_u64.pow(index) % 4, index)).collect();
            let mut expected = items.clone();
            expected.sort_by_key(|(key, _)| *key);
            assert_eq!(sorted(items, |(key, _)| (*key, 0)), expected);
        }
    }
}
