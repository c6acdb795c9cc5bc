//! The checker of `--convergence`. No weak consistency model requires a write to become visible, so without this
//! check, nodes that never replicate would pass `txn-rw-register`.

use super::txn::register_accesses;
use super::{Workload, final_order};
use crate::commit_order::respects_real_time;
use crate::history::{Operation, Outcome};
use crate::options::Options;
use simnet::Violation;
use simnet::transactions::{Access, Model};
use std::collections::BTreeMap;

/// Checks that all final reads agree, that none returns a value that a client has overwritten, and that they
/// reveal no cycle that `models` forbid. A write overwrites the initial state, and every value that its client has read from or
/// written to the key before.
pub(super) fn check(history: &[Operation], models: &[Model]) -> Result<(), Violation> {
    let (finals, mut earlier): (Vec<_>, Vec<_>) =
        history.iter().filter(|txn| txn.outcome == Outcome::Ok).partition(|txn| txn.is_final);
    let Some(first) = finals.first() else { return Ok(()) };
    earlier.retain(|txn| txn.completed < first.invoked);
    let overwritten_by = overwritten_values(&earlier)?;

    let agreed = register_accesses(first)?;
    for txn in &finals {
        for (one, other) in agreed.iter().zip(register_accesses(txn)?) {
            if *one != other {
                let expected = "the same final value of each key at all nodes";
                let got = format!("{} {one}, but {} {other}", first.node, txn.node);
                return Err(Violation::new("replicas converge", expected, got));
            }
        }
    }

    for read in &agreed {
        let Access::Read { key, value } = *read else { continue };
        if let Some(writer) = overwritten_by.get(&Version { key, value }) {
            let expected = format!("a newer value of {key}, because {writer}");
            let got = format!("all nodes {read}");
            return Err(Violation::new("an overwritten value is not final", expected, got));
        }
    }
    final_order::check(&earlier, &agreed, models)
}

/// Returns the warning for a test without `--convergence`, if its models let nodes keep their writes to themselves.
pub(super) fn warning_if_unchecked(options: &Options) -> Option<String> {
    let models = &options.consistency_models;
    let requires_fresh_reads = models.iter().copied().any(respects_real_time);
    if options.workload != Workload::TxnRwRegister || options.node_names().len() == 1 || requires_fresh_reads
    {
        return None;
    }
    let model = models.last()?;
    Some(format!(
        "{model} does not require that a write reaches the other nodes; add --convergence to check that"
    ))
}

/// A value of a key. `None` is the initial state.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Version {
    key: i64,
    value: Option<i64>,
}

/// Returns each version that `txns` have overwritten, with the last transaction that has done so.
fn overwritten_values<'a>(txns: &[&'a Operation]) -> Result<BTreeMap<Version, &'a Operation>, Violation> {
    // For each client and key, the values that the client has seen since its last write.
    let mut seen = BTreeMap::<_, Vec<Option<i64>>>::new();
    let mut overwritten_by = BTreeMap::new();
    for &txn in txns {
        for access in register_accesses(txn)? {
            match access {
                Access::Read { key, value } => seen.entry((&txn.client, key)).or_default().push(value),
                Access::Write { key, value } => {
                    let seen_values = seen.entry((&txn.client, key)).or_default();
                    overwritten_by.insert(Version { key, value: None }, txn);
                    for old in seen_values.drain(..) {
                        overwritten_by.insert(Version { key, value: old }, txn);
                    }
                    seen_values.push(Some(value));
                }
                Access::Append { .. } | Access::ReadList { .. } => {}
            }
        }
    }
    Ok(overwritten_by)
}
