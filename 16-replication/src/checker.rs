// solution: file — Part A: check a history
//! A checker for linearizability and sequential consistency.
//!
//! Both models ask for a legal order of a history's operations. They differ only in which pairs of operations
//! that order must preserve, so one search serves both.

use crate::history::Operation;
use crate::memory::{Memory, State};
use std::collections::BTreeSet;

/// The order of linearizability: returns whether `first` ended strictly before `second` started.
///
/// A pending write never ends, so it precedes nothing.
pub fn precedes_in_real_time(first: &Operation, second: &Operation) -> bool {
    first.end.is_some_and(|end| end < second.start)
}

/// The order of sequential consistency: returns whether `first` is an earlier operation of the same session
/// as `second`.
///
/// Each operation of a session starts strictly after the previous one has ended. A pending write is the last
/// operation of its session.
pub fn precedes_in_session(first: &Operation, second: &Operation) -> bool {
    first.session == second.session && first.start < second.start
}

/// Returns an order of `history`, as indices into it, or `None` if no order has these properties:
///
/// - It has every completed operation exactly once, and every pending write at most once.
/// - If `precedes(a, b)` and the order has `b`, then it has `a` earlier.
/// - It is **legal**: starting from `State::default()`, `memory` can apply its operations one after another.
///
/// `history` has at most 64 operations, in any order, and may write a value more than once. `precedes` is any
/// strict partial order in which a pending write precedes nothing.
///
/// The budget of `memory` is 2,000,000 steps. That must suffice for 12 concurrent writes to one key and 2
/// later reads, and for a total of 64 operations on 2 keys in 3 sessions.
pub fn find_order(
    history: &[Operation],
    precedes: fn(&Operation, &Operation) -> bool,
    memory: &mut Memory,
) -> Option<Vec<usize>> {
    let mut search = Search {
        history,
        predecessors: history.iter().map(|later| subset(history, |other| precedes(other, later))).collect(),
        required: subset(history, |operation| operation.end.is_some()),
        memory,
        visited: BTreeSet::new(),
        order: Vec::new(),
    };
    if search.extend(0, &State::default()) { Some(search.order) } else { None }
}

/// A set of operations, with one bit per index of the history.
type Set = u64;

fn subset(history: &[Operation], is_member: impl Fn(&Operation) -> bool) -> Set {
    let mut set = 0;
    for (index, operation) in history.iter().enumerate() {
        if is_member(operation) {
            set |= 1 << index;
        }
    }
    set
}

/// A depth-first search over the prefixes of orders (Wing and Gong, 1993), with memoization (Lowe, 2017).
struct Search<'a> {
    history: &'a [Operation],
    /// For each operation, those that must be ordered before it.
    predecessors: Vec<Set>,
    /// The completed operations.
    required: Set,
    memory: &'a mut Memory,
    /// Two prefixes with the same operations and the same final state have the same continuations.
    visited: BTreeSet<(Set, State)>,
    order: Vec<usize>,
}

impl Search<'_> {
    /// Completes `order`, which has the operations `placed` and ends in `state`. If that is impossible,
    /// returns `false` and leaves `order` unchanged.
    fn extend(&mut self, placed: Set, state: &State) -> bool {
        let is_complete = self.required & !placed == 0;
        if is_complete {
            return true;
        }
        if !self.visited.insert((placed, state.clone())) {
            return false;
        }

        for (index, operation) in self.history.iter().enumerate() {
            let is_placed = placed & (1 << index) != 0;
            let lacks_predecessor = self.predecessors[index] & !placed != 0;
            if is_placed || lacks_predecessor {
                continue;
            }
            let Some(next) = self.memory.apply(state, operation) else { continue };
            self.order.push(index);
            if self.extend(placed | (1 << index), &next) {
                return true;
            }
            self.order.pop();
        }
        false
    }
}
