//! Checks that enough requests have succeeded: for `--availability`, and for a verdict to mean anything.

use super::{Workload, ends_with_audit, kafka};
use crate::history::{Operation, Outcome};
use crate::options::{Nemesis, Options};
use simnet::Violation;
use std::collections::BTreeMap;

pub(crate) const AVAILABLE: &str = "the nodes stay available";

/// Returns the operations as Maelstrom would count them, so that figures per operation are comparable.
pub(crate) fn counted_operations(options: &Options, history: &[Operation]) -> Vec<Operation> {
    if options.workload == Workload::Kafka {
        return kafka::merge_polls(history);
    }
    let has_audit = ends_with_audit(options);
    history.iter().filter(|operation| !(has_audit && operation.is_final)).cloned().collect()
}

fn is_served(workload: Workload, operation: &Operation) -> bool {
    operation.reply.as_ref().is_some_and(|reply| workload.is_result(operation.kind(), reply))
}

/// Returns the number of operations, out of `total`, that must succeed.
fn required(options: &Options, total: u64) -> u64 {
    // Maelstrom requires a reply to every `echo`, but it has no faults that stop a node.
    let stops_nodes = |nemesis| matches!(nemesis, Nemesis::Pause | Nemesis::Crash | Nemesis::Storm);
    if options.workload == Workload::Echo && !options.nemesis.iter().copied().any(stops_nodes) {
        return total;
    }
    match options.availability {
        Some(fraction) => (total * fraction.millionths).div_ceil(1_000_000),
        None => 0,
    }
}

pub(super) fn check(options: &Options, history: &[Operation]) -> Result<(), Violation> {
    let operations = counted_operations(options, history);
    let total = operations.len() as u64;
    let unserved: Vec<Operation> =
        operations.into_iter().filter(|operation| !is_served(options.workload, operation)).collect();

    let served = total - unserved.len() as u64;
    let required = required(options, total);
    if served >= required {
        return Ok(());
    }
    Err(Violation::new(
        AVAILABLE,
        format!("at least {required} of {total} requests succeed"),
        format!("{served} succeeded; the first that did not:\n{}", unserved[0]),
    ))
}

/// Returns why a history without a violation still does not show that the nodes work, if that is the case.
pub(super) fn missing_evidence(options: &Options, history: &[Operation]) -> Option<String> {
    let has_audit = ends_with_audit(options);
    let mut by_kind: BTreeMap<&str, Vec<&Operation>> = BTreeMap::new();
    // A client continues its final reads until it has finished or gives up, so the last one shows which.
    let mut last_final_reads = BTreeMap::new();
    for operation in history {
        if operation.is_final {
            last_final_reads.insert(&operation.client, operation);
        }
        if !(has_audit && operation.is_final) {
            by_kind.entry(operation.kind()).or_default().push(operation);
        }
    }

    for (kind, operations) in by_kind {
        if !operations.iter().any(|operation| operation.outcome == Outcome::Ok) {
            return Some(format!("no `{kind}` request succeeded; for example, {}", operations[0]));
        }
    }

    let (served, unserved): (Vec<_>, Vec<_>) =
        last_final_reads.into_values().partition(|read| is_served(options.workload, read));
    let failed = unserved.first()?;
    if !has_audit {
        Some(format!("the final state of {} could not be read; {failed}", failed.node))
    } else if served.is_empty() {
        Some(format!("the final state could not be read at any node; for example, {failed}"))
    } else {
        None
    }
}
