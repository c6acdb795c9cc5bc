//! The requests and the checker of `g-counter` and `pn-counter`.

use super::is_final_update;
use crate::history::{Operation, Outcome};
use crate::message::Message;
use serde_json::json;
use simnet::text::plural;
use simnet::{Random, RandomSource, Violation};
use std::collections::{BTreeMap, BTreeSet};

pub(super) const MIN_DELTA: i64 = -5;
const MAX_DELTA: i64 = 4;

/// Generates reads and adds. As in Maelstrom, an add below `min_delta` is left out, so that `g-counter` has
/// twice as many reads as adds.
pub(super) fn requests(min_delta: i64, count: usize, random: &mut Random) -> Vec<Message> {
    let mut requests = Vec::new();
    while requests.len() < count {
        let must_update = is_final_update(requests.len(), count);
        if !must_update && random.below(2) == 0 {
            requests.push(Message::new(&json!({"type": "read"})));
            continue;
        }
        let delta = MIN_DELTA + random.below(MAX_DELTA.abs_diff(MIN_DELTA) + 1) as i64;
        if delta >= min_delta && !(must_update && delta == 0) {
            requests.push(Message::new(&json!({"type": "add", "delta": delta})));
        }
    }
    requests
}

/// Checks that each final read is the sum of the acknowledged deltas and any subset of the indeterminate
/// ones.
pub(super) fn check(history: &[Operation]) -> Result<(), Violation> {
    let final_reads_begin = history.iter().find(|operation| operation.is_final).map(|read| read.invoked);
    let mut sum = 0;
    let mut optional = Vec::new();
    for add in history.iter().filter(|add| add.kind() == "add" && add.outcome != Outcome::Failed) {
        let delta: i64 = add.argument("delta");
        let precedes_final_reads = final_reads_begin.is_some_and(|begin| add.completed < begin);
        if add.outcome == Outcome::Ok && precedes_final_reads {
            sum += delta;
        } else {
            optional.push(delta);
        }
    }

    let extras = subset_sums(&optional);
    for read in history.iter().filter(|operation| operation.is_ok("read")) {
        let value: i64 = read.result("value", "an integer")?;
        if read.is_final && !extras.contains(&value.saturating_sub(sum)) {
            let mut expected = format!("{sum}, the sum of the acknowledged deltas");
            if !optional.is_empty()
                && let (Some(min), Some(max)) = (extras.first(), extras.last())
            {
                let optional = plural(optional.len(), "indeterminate delta");
                expected += &format!(", plus a subset of {optional} (from {} to {})", sum + min, sum + max);
            }
            let got = format!("{value}: {read}");
            return Err(Violation::new(
                "every node's counter converges to the sum of the deltas",
                expected,
                got,
            ));
        }
    }
    Ok(())
}

/// Returns the sums of all subsets of `deltas`.
fn subset_sums(deltas: &[i64]) -> BTreeSet<i64> {
    let mut counts = BTreeMap::new();
    for delta in deltas {
        *counts.entry(*delta).or_insert(0) += 1;
    }
    let mut sums = BTreeSet::from([0]);
    for (delta, mut left) in counts {
        // Bundles of 1, 2, 4, … equal deltas can form every count, in a logarithmic number of passes.
        let mut bundle = 1;
        while left > 0 {
            let taken = left.min(bundle);
            let sums_with_bundle: Vec<i64> = sums.iter().map(|sum| sum + taken * delta).collect();
            sums.extend(sums_with_bundle);
            left -= taken;
            bundle *= 2;
        }
    }
    sums
}
