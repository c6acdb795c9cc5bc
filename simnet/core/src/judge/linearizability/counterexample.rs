//! Finds and prints a counterexample: the shortest prefix of a history that is not linearizable.

use super::search::*;
use super::turns::{Refuted, Turns};
use super::{Counterexample, Linearized, Specification, sorted};
use crate::judge::history::{History, Moment, Operation, Outcome, Row, time_unit, write_rows};
use crate::text::plural;
use std::fmt::{self, Debug, Display};

/// The number of steps that may be spent on an explanation, however few the verdict took.
const EXPLANATION_STEPS: u64 = 20_000;
/// Shortening an object's prefix may take this many times the steps that refuted the object, in addition.
const SHORTENING_FACTOR: u64 = 8;

/// Builds the counterexample for a refuted object, in at most `budget` steps.
///
/// Another object may have become non-linearizable earlier, and the first violation is the best clue to a
/// bug. The other searches therefore continue up to the offending response, but only for
/// [`EXPLANATION_STEPS`], because the verdict is already known.
pub(super) fn explain<'s, 'h, S: Specification>(
    spec: &S,
    refuted: Refuted<'s, 'h, S::Op, S::Ret>,
    mut turns: Turns<'s, 'h, S>,
    budget: u64,
) -> Counterexample<S::Op, S::Ret> {
    let mut earliest = shortest_prefix(spec, refuted, budget);
    let mut all_are_shortest = earliest.shortest;
    turns.steps += earliest.steps;

    let limit = turns.steps + EXPLANATION_STEPS.min(budget - earliest.steps);
    while let Some(other) = turns.find_violation(earliest.last, limit - turns.steps) {
        let prefix = shortest_prefix(spec, other, limit - turns.steps);
        turns.steps += prefix.steps;
        all_are_shortest &= prefix.shortest;
        if prefix.last < earliest.last {
            earliest = prefix;
        }
    }

    // Objects are independent, so the shortest prefix of any object is the shortest of the whole history.
    let shortest = all_are_shortest && turns.has_reached(earliest.last);
    counterexample(spec, &earliest, shortest, turns.steps)
}

/// A prefix of one object's subhistory that is not linearizable.
struct Prefix<'h, Op, Ret> {
    operations: Vec<&'h Operation<Op, Ret>>,
    /// The operation whose response ends the prefix. `last` is the time of that response.
    offending: &'h Operation<Op, Ret>,
    last: Moment,
    /// A linearization of the earlier responses, or of as many of them as the search could order.
    order: Vec<&'h Operation<Op, Ret>>,
    shortest: bool,
    steps: u64,
}

/// Finds the shortest non-linearizable prefix of a non-linearizable subhistory, by binary search over its
/// responses.
///
/// Binary search is sound because every prefix of a linearizable history is linearizable. To see this, take a
/// linearization of the whole history and cut it after the last operation that responded within the prefix.
/// What remains contains every response of the prefix. It contains no operation invoked after the prefix,
/// because that would be ordered before an operation that had already responded. An operation that responds
/// only later is pending in the prefix, and so may return anything.
///
/// The shortest prefix ends with a response, because a pending invocation can always be omitted from the
/// order. It ends no earlier than the first response that the search of the whole subhistory could not
/// linearize. That response is usually the answer, so it is probed first. The answer can be later, because
/// that search also had to match responses that are still pending in the prefix.
fn shortest_prefix<'h, S: Specification>(
    spec: &S,
    refuted: Refuted<'_, 'h, S::Op, S::Ret>,
    budget: u64,
) -> Prefix<'h, S::Op, S::Ret> {
    let budget = budget.min(EXPLANATION_STEPS + SHORTENING_FACTOR * refuted.steps);
    let whole = refuted.subhistory;
    let operations = &whole.operations;
    let Furthest { covered: mut low, mut order } = refuted.furthest;
    // The responses before `low` are linearizable; those up to and including `high` are not.
    let mut high = whole.completed.len() - 1;
    let mut probe = low;
    let mut steps = 0;
    while low < high {
        let prefix = Subhistory::through(spec, operations, whole.completed[probe].at);
        let mut search = Search::new(spec, &prefix);
        let found = search.run(budget - steps);
        steps += search.steps;
        match found {
            Found::Order(linearization) => {
                low = probe + 1;
                order = linearization;
            }
            Found::None(_) => high = probe,
            Found::OutOfSteps => break,
        }
        probe = low + (high - low) / 2;
    }
    let Completion { operation: offending, at: last, .. } = whole.completed[high];
    Prefix { operations: operations.to_vec(), offending, last, order, shortest: low == high, steps }
}

/// Builds the counterexample for `prefix`. `shortest` states whether no object has a shorter one.
fn counterexample<S: Specification>(
    spec: &S,
    prefix: &Prefix<'_, S::Op, S::Ret>,
    shortest: bool,
    steps: u64,
) -> Counterexample<S::Op, S::Ret> {
    let mut state = spec.initial();
    let mut order = Vec::new();
    for operation in &prefix.order {
        let returns = spec.apply(&mut state, &operation.op);
        order.push(Linearized { operation: operation.id, returns });
    }

    // Only for the shortest prefix does `order` cover all earlier responses.
    let mut would_return = None;
    if prefix.shortest {
        would_return = match order.iter().find(|linearized| linearized.operation == prefix.offending.id) {
            Some(linearized) => Some(linearized.returns.clone()),
            None => Some(spec.apply(&mut state, &prefix.offending.op)),
        };
    }
    Counterexample {
        offending: prefix.offending.id,
        prefix: cut(&prefix.operations, prefix.last),
        order,
        would_return,
        shortest,
        steps,
    }
}

/// Returns the history up to and including `last`. Operations that respond later become pending.
pub(super) fn cut<Op: Clone, Ret: Clone>(
    operations: &[&Operation<Op, Ret>],
    last: Moment,
) -> History<Op, Ret> {
    let mut prefix = Vec::new();
    for &operation in operations {
        if operation.invoked > last {
            continue;
        }
        let mut operation = operation.clone();
        if operation.response().is_some_and(|(at, _)| at > last) {
            operation.outcome = Outcome::NoResponse;
        }
        prefix.push(operation);
    }
    History::of(prefix)
}

/// The number of operations printed for the prefix and for the linearization. Earlier ones are omitted.
pub(super) const MAX_PRINTED_OPERATIONS: usize = 20;

impl<Op: Debug, Ret: Debug> Display for Counterexample<Op, Ret> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let offending = self.prefix.get(self.offending).expect("the prefix ends with the offending response");
        let (responded, ret) = offending.response().expect("the offending operation responded");
        let Operation { client, op, invoked, .. } = offending;
        let unit = time_unit(f);
        writeln!(
            f,
            "client c{client}'s {op:?} at {}..{}{unit} returned {ret:?}; this is not linearizable.",
            invoked.at_us, responded.at_us
        )?;
        writeln!(f, "{}", self.prefix_title())?;
        self.write_prefix(f)?;
        if !self.order.is_empty() {
            let covered = if self.would_return.is_some() {
                "all earlier responses"
            } else {
                "as many responses as possible"
            };
            writeln!(f, "A linearization of {covered}:")?;
            self.write_order(f)?;
        }
        if let Some(would_return) = &self.would_return {
            writeln!(f, "{}, {op:?} returns {would_return:?}, not {ret:?}.", self.position())?;
        }
        Ok(())
    }
}

impl<Op: Debug, Ret: Debug> Counterexample<Op, Ret> {
    fn prefix_title(&self) -> &'static str {
        if self.shortest {
            "The shortest non-linearizable prefix of the history ends with this response:"
        } else {
            "The history up to this response is not linearizable (the search reached its step limit, \
             so there may be a shorter such prefix):"
        }
    }

    /// Returns the opening words of the sentence that states what the offending operation should have
    /// returned. They name its position relative to the printed linearization.
    fn position(&self) -> &'static str {
        if self.order.is_empty() {
            "In the initial state"
        } else if self.order.iter().any(|linearized| linearized.operation == self.offending) {
            "In this order"
        } else {
            "After these operations"
        }
    }

    fn write_prefix(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let operations =
            sorted(self.prefix.operations().iter().collect(), |operation| operation.invoked.into());
        let hidden = operations.len().saturating_sub(MAX_PRINTED_OPERATIONS);
        let mut rows = Vec::new();
        for (index, operation) in operations.into_iter().enumerate() {
            if index < hidden && operation.id != self.offending {
                continue;
            }
            let mut row = Row::of(operation);
            if operation.id == self.offending {
                row.result.push_str("  <- not linearizable");
            } else if operation.response().is_none() {
                row.result = "no response yet (pending)".to_string();
            }
            rows.push(row);
        }
        write_tail(f, self.prefix.len(), &rows)
    }

    fn write_order(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shown = &self.order[self.order.len().saturating_sub(MAX_PRINTED_OPERATIONS)..];
        let rows: Vec<Row> = shown.iter().map(|linearized| self.linearized_row(linearized)).collect();
        write_tail(f, self.order.len(), &rows)
    }

    fn linearized_row(&self, linearized: &Linearized<Ret>) -> Row {
        let operation =
            self.prefix.get(linearized.operation).expect("the order only has operations of the prefix");
        let mut row = Row::of(operation);
        row.result = format!("{:?}", linearized.returns);
        if operation.id == self.offending {
            row.result.push_str("  <- the client received a different result");
        } else if operation.response().is_none() {
            row.result.push_str("  (took effect without a response)");
        }
        row
    }
}

/// Writes `rows`, after a line that counts those of the `total` operations that have no row.
pub(super) fn write_tail(f: &mut fmt::Formatter<'_>, total: usize, rows: &[Row]) -> fmt::Result {
    if total > rows.len() {
        writeln!(f, "  … {} …", plural(total - rows.len(), "earlier operation"))?;
    }
    write_rows(f, "  ", rows)
}
