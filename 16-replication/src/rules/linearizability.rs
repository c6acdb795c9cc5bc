//! Checks linearizability with simnet's checker, and explains a violation. Provided code.
//!
//! The explanation follows Gibbons and Korach (*Testing Shared Memories*, 1997). In a legal order, a write
//! and the reads of its value form one uninterrupted block of their key. If the values are distinct, a
//! history that is not linearizable either is not regular, or has two blocks that must each precede the
//! other.

use super::{Anomaly, LINEARIZABLE, Writes, ends_before, regularity};
use crate::history::{INITIAL, Key, Kind, Operation, Value};
use simnet::history::History;
use simnet::linearizability::{self, Keyed, Register, RegisterOp, RegisterRet, Verdict};
use simnet::text::plural;
use simnet::{Judgement, Violation};
use std::collections::BTreeMap;

/// The maximum number of steps of the search.
const BUDGET: u64 = 5_000_000;

/// The number of latest operations that are drawn of a history whose values repeat.
const MAX_DRAWN: usize = 8;

const EXPECTED: &str = "a legal order of the operations that respects real time";

pub(super) fn check(history: &[Operation]) -> Judgement {
    let converted = convert(history);
    let verdict = linearizability::check(&Keyed::new(Register::new(INITIAL)), &converted, BUDGET);
    let Verdict::NotLinearizable(counterexample) = &verdict else {
        return verdict.judge(LINEARIZABLE, EXPECTED);
    };
    let anomaly = find_anomaly(history).unwrap_or_else(|| {
        let offending =
            converted.operations().iter().position(|operation| operation.id == counterexample.offending);
        prefix_until(history, history[offending.expect("the operation is in the history")])
    });
    Judgement::Broken(Violation::new(LINEARIZABLE, EXPECTED, anomaly.describe()))
}

/// Returns the latest operations on the key of `offending`, the first read whose result has no legal order.
fn prefix_until(history: &[Operation], offending: Operation) -> Anomaly {
    let mut operations = history.to_vec();
    operations.retain(|other| other.key == offending.key && !ends_before(&offending, other));
    operations.sort_by_key(|operation| operation.start);

    // These writes explain the result, however old they are.
    let writes = operations.iter().copied().filter(|other| other.kind == Kind::Write);
    let source = writes.clone().rfind(|write| write.value == offending.value);
    let latest = writes.clone().rfind(|write| ends_before(write, &offending));
    let needed = [source, latest, Some(offending)];
    let older = ..operations.len().saturating_sub(MAX_DRAWN);
    let omitted = operations.extract_if(older, |other| !needed.contains(&Some(*other))).count();

    let mut reason =
        vec![format!("No order that respects real time explains {offending} and the earlier reads.")];
    if omitted > 0 {
        reason.push(format!(
            "The drawing omits {} on {}.",
            plural(omitted, "earlier operation"),
            offending.key
        ));
    }
    Anomaly { operations, reason }
}

/// Looks for a few operations that show why `history` is not linearizable. That is possible only if each
/// value identifies its write.
fn find_anomaly(history: &[Operation]) -> Option<Anomaly> {
    let writes = Writes::of(history)?;
    match regularity::check(&writes) {
        Err(anomaly) => Some(anomaly),
        Ok(()) => find_conflict(history),
    }
}

fn convert(history: &[Operation]) -> History<(Key, RegisterOp<Value>), RegisterRet<Value>> {
    let mut converted = History::new();
    let mut ids = Vec::new();
    for operation in history {
        let op = match operation.kind {
            Kind::Read => RegisterOp::Read,
            Kind::Write => RegisterOp::Write(operation.value),
        };
        ids.push(converted.invoke(operation.session, operation.start, (operation.key, op)));
    }

    // Responses are recorded last, so that an operation that starts when another ends is concurrent with it.
    for (operation, id) in history.iter().zip(ids) {
        let result = match operation.kind {
            Kind::Read => RegisterRet::Value(operation.value),
            Kind::Write => RegisterRet::Written,
        };
        if let Some(end) = operation.end {
            converted.respond(id, end, result).expect("an operation should not end before it starts");
        }
    }
    converted
}

/// A write and the reads of its value.
struct Block {
    /// The block of the initial value has no write.
    write: Option<Operation>,
    first_to_end: Operation,
    last_to_start: Operation,
}

impl Block {
    fn must_precede(&self, other: &Block) -> bool {
        self.write.is_none() || ends_before(&self.first_to_end, &other.last_to_start)
    }

    /// Adds the reason why this block must precede `other` to `anomaly`.
    fn explain(&self, other: &Block, anomaly: &mut Anomaly) {
        let Operation { key, value, .. } = self.first_to_end;
        let conclusion = format!("{key} holds {value} before it holds {}", other.last_to_start.value);
        let Some(write) = self.write else {
            anomaly.reason.push(format!("{value} is the initial value, so {conclusion}."));
            return;
        };
        let first = self.first_to_end;
        let second = other.last_to_start;
        anomaly.operations.extend([write, first, second]);
        anomaly.reason.push(format!("{first} ends before {second} starts, so {conclusion}."));
    }
}

/// Finds two blocks of one key that must each precede the other.
fn find_conflict(history: &[Operation]) -> Option<Anomaly> {
    let blocks = blocks(history);
    for (index, first) in blocks.iter().enumerate() {
        for second in &blocks[index + 1..] {
            let is_same_key = first.first_to_end.key == second.first_to_end.key;
            if is_same_key && first.must_precede(second) && second.must_precede(first) {
                let mut anomaly = Anomaly { operations: Vec::new(), reason: Vec::new() };
                first.explain(second, &mut anomaly);
                second.explain(first, &mut anomaly);
                anomaly
                    .reason
                    .push("No order satisfies both, because an overwritten value never returns.".into());
                return Some(anomaly);
            }
        }
    }
    None
}

fn blocks(history: &[Operation]) -> Vec<Block> {
    let mut blocks = BTreeMap::new();
    for &operation in history {
        let new = Block { write: None, first_to_end: operation, last_to_start: operation };
        let block = blocks.entry((operation.key, operation.value)).or_insert(new);
        if operation.kind == Kind::Write {
            block.write = Some(operation);
        }
        if operation.end.unwrap_or(u64::MAX) < block.first_to_end.end.unwrap_or(u64::MAX) {
            block.first_to_end = operation;
        }
        if operation.start > block.last_to_start.start {
            block.last_to_start = operation;
        }
    }
    blocks.into_values().collect()
}
