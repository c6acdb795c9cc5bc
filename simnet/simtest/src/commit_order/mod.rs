//! Decides the histories of transactions in which [`simnet::transactions`] can miss an anomaly.
//!
//! That checker uses only the order of writes that the reads reveal. This module tries the remaining orders. The
//! problem is NP-complete, so the search has a budget of steps.

mod constraints;
mod search;

use constraints::Constraints;
use search::{Budget, OutOfSteps};
use simnet::Violation;
use simnet::transactions::{Access, Model, Transaction};
use std::fmt::Display;

/// The number of transactions that an explanation lists.
const MAX_LISTED: usize = 20;

/// Whether a model allows a history.
pub(crate) enum Decision {
    Allowed,
    Forbidden(Violation),
    /// The steps have run out.
    Undecided,
}

/// Returns whether `model` depends on which transactions had completed when another was invoked.
pub(crate) fn respects_real_time(model: Model) -> bool {
    matches!(model, Model::StrictSerializable | Model::StrongSnapshotIsolation)
}

/// Decides whether `model` allows a `history` in which [`simnet::transactions::check`] has found no anomaly. Each of
/// at most 2 searches, and the explanation of a violation, takes up to `max_steps` steps.
pub(crate) fn decide<K: Ord + Display, V: Ord + Display>(
    history: &[Transaction<K, V>],
    model: Model,
    max_steps: u64,
) -> Decision {
    let mut accesses = history.iter().flat_map(|transaction| &transaction.accesses);
    let has_registers = accesses.any(|access| matches!(access, Access::Write { .. }));
    let with_real_time = match model {
        Model::SnapshotIsolation | Model::StrongSnapshotIsolation => Model::StrongSnapshotIsolation,
        Model::Serializable | Model::StrictSerializable if has_registers => Model::StrictSerializable,
        // In the other cases, the dependency graph shows every anomaly.
        _ => return Decision::Allowed,
    };

    let all: Vec<_> = history.iter().collect();
    // Real time leaves far fewer orders to try, and most systems respect it even if they need not.
    if with_real_time != model && has_order(&all, with_real_time, &mut Budget(max_steps)) == Ok(true) {
        return Decision::Allowed;
    }
    match has_order(&all, model, &mut Budget(max_steps)) {
        Ok(true) => Decision::Allowed,
        Ok(false) => Decision::Forbidden(explain(&shrink(all, model, &mut Budget(max_steps)), model)),
        Err(OutOfSteps) => Decision::Undecided,
    }
}

fn has_order<K: Ord, V: Ord>(
    history: &[&Transaction<K, V>],
    model: Model,
    budget: &mut Budget,
) -> Result<bool, OutOfSteps> {
    budget.spend(history.iter().map(|transaction| 1 + transaction.accesses.len()).sum())?;
    search::has_order(&Constraints::of(history), model, budget)
}

/// Removes ever smaller chunks of a `history` that has no order, as long as the rest has none either.
fn shrink<'a, K: Ord, V: Ord>(
    mut history: Vec<&'a Transaction<K, V>>,
    model: Model,
    budget: &mut Budget,
) -> Vec<&'a Transaction<K, V>> {
    let mut chunk = history.len();
    while chunk > 1 {
        chunk = chunk.div_ceil(2);
        let mut start = 0;
        while start < history.len() {
            let end = history.len().min(start + chunk);
            let rest = [&history[..start], &history[end..]].concat();
            match has_order(&rest, model, budget) {
                Ok(false) => history = rest,
                Ok(true) => start = end,
                Err(OutOfSteps) => return history,
            }
        }
    }
    history
}

fn explain<K: Display, V: Display>(history: &[&Transaction<K, V>], model: Model) -> Violation {
    let mut got = format!("no order of these {} transactions explains their reads", history.len());
    let listed = &history[..history.len().min(MAX_LISTED)];
    for transaction in listed {
        got += &format!("\n  {transaction}");
        let earlier = listed.iter().filter(|other| constraints::deadline(other) < transaction.invoked);
        let names: Vec<&str> = earlier.map(|other| other.name.as_str()).collect();
        if respects_real_time(model) && !names.is_empty() {
            got += &format!("  (invoked after {} had committed)", names.join(", "));
        }
    }
    if history.len() > MAX_LISTED {
        got += &format!("\n  and {} more", history.len() - MAX_LISTED);
    }
    Violation::new(model.rule(), format!("a history that the {model} model allows"), got)
}
