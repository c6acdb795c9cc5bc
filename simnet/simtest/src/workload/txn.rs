//! The requests of `txn-rw-register` and `txn-list-append`, and their translation for
//! [`simnet::transactions`].

use super::keys::{Keys, Write};
use crate::commit_order::{self, Decision};
use crate::history::{Operation, Outcome};
use crate::message::Message;
use crate::options::Options;
use crate::stats::Stats;
use serde::Deserialize;
use serde_json::{Value, json};
use simnet::transactions::{self, Access, Model, Transaction};
use simnet::{Random, RandomSource, Violation};
use std::collections::BTreeSet;

/// The budget of the search for a commit order. Shrinking repeats that search for every run.
const MAX_SEARCH_STEPS: u64 = 2_000_000;

/// A read or a write within a transaction: function, key and value.
type MicroOp = (String, i64, Value);

/// Generates transactions whose writes use the function `write`.
pub(super) fn requests(write: &str, options: &Options, count: usize, random: &mut Random) -> Vec<Message> {
    let mut keys = Keys::new(options);
    let mut requests = Vec::new();
    for _ in 0..count {
        let mut micro_ops = Vec::new();
        for _ in 0..random.between(1..options.max_txn_length + 1) {
            if random.below(2) == 0 {
                micro_ops.push(json!(["r", keys.read(random), null]));
            } else {
                let Write { key, value } = keys.write(random);
                micro_ops.push(json!([write, key, value]));
            }
        }
        requests.push(Message::new(&json!({"type": "txn", "txn": micro_ops})));
    }
    requests
}

/// Returns transactions of at most `max_length` reads, which together read every key that `requests` write.
pub(super) fn final_reads<'a>(requests: impl Iterator<Item = &'a Message>, max_length: usize) -> Vec<Value> {
    let micro_ops = requests.flat_map(|request| request.field::<Vec<MicroOp>>("txn").unwrap_or_default());
    let keys: BTreeSet<i64> =
        micro_ops.filter(|(function, ..)| function != "r").map(|(_, key, _)| key).collect();
    let reads: Vec<Value> = keys.into_iter().map(|key| json!(["r", key, null])).collect();
    reads.chunks(max_length).map(|reads| json!({"type": "txn", "txn": reads})).collect()
}

/// Checks that all `models` allow the history. If it is too poor to show anything, returns the reason.
pub(super) fn check(
    history: &[Operation],
    has_lists: bool,
    models: &[Model],
    stats: &mut Stats,
) -> Result<Option<String>, Violation> {
    let mut transactions = Vec::new();
    for (index, operation) in history.iter().enumerate() {
        let outcome = match operation.outcome {
            Outcome::Ok => transactions::Outcome::Committed { at: operation.completed.index },
            Outcome::Failed => transactions::Outcome::Aborted,
            Outcome::Indeterminate => transactions::Outcome::Unknown,
        };
        let name = format!("T{index}@{}", operation.node);
        let invoked = operation.invoked.index;
        transactions.push(Transaction { name, accesses: accesses(operation, has_lists)?, invoked, outcome });
    }
    for model in models {
        transactions::check(&transactions, *model)?;
        match commit_order::decide(&transactions, *model, MAX_SEARCH_STEPS) {
            Decision::Allowed => {}
            Decision::Forbidden(violation) => return Err(violation),
            Decision::Undecided => stats.warnings.push(format!(
                "no anomaly found under {model}, but the search for a commit order gave up; `simtest check` \
                 searches the stored history for longer"
            )),
        }
    }

    // The weaker models allow a store that keeps nothing.
    if transactions.iter().any(reads_another_transaction) {
        return Ok(None);
    }
    Ok(Some("no transaction read a value that another transaction had written".to_string()))
}

fn reads_another_transaction(transaction: &Transaction<i64, i64>) -> bool {
    let accesses = &transaction.accesses;
    accesses.iter().any(|access| match *access {
        Access::Read { key, value: Some(value) } => !accesses.contains(&Access::Write { key, value }),
        Access::ReadList { key, ref values } => {
            values.iter().any(|&value| !accesses.contains(&Access::Append { key, value }))
        }
        _ => false,
    })
}

/// Returns what a transaction has read and written. Without a reply, the reads are empty.
fn accesses(operation: &Operation, has_lists: bool) -> Result<Vec<Access<i64, i64>>, Violation> {
    let read = if has_lists { "a list of integers" } else { "an integer" };
    let expected = format!("the request's list, with the value of each read replaced by {read} or null");
    let malformed = || operation.malformed(&format!("the field \"txn\" is {expected}"));
    let requested: Vec<MicroOp> = operation.argument("txn");
    let executed: Vec<MicroOp> = if operation.outcome == Outcome::Ok {
        operation.result("txn", &expected)?
    } else {
        requested.clone()
    };
    if requested.len() != executed.len() {
        return Err(malformed());
    }

    let mut accesses = Vec::new();
    for (asked, done) in requested.iter().zip(executed) {
        if !answers(&done, asked) {
            return Err(malformed());
        }
        accesses.push(to_access(done, has_lists).ok_or_else(malformed)?);
    }
    Ok(accesses)
}

/// Returns whether `done` equals `asked`, except for the value of a read.
fn answers(done: &MicroOp, asked: &MicroOp) -> bool {
    let (function, key, value) = done;
    let (asked_function, asked_key, asked_value) = asked;
    function == asked_function && key == asked_key && (function == "r" || value == asked_value)
}

/// Converts a read or a write. Returns `None` if its value has the wrong type.
fn to_access(micro_op: MicroOp, has_lists: bool) -> Option<Access<i64, i64>> {
    let (function, key, value) = micro_op;
    let access = match function.as_str() {
        "r" if has_lists => {
            let values: Vec<i64> = Option::deserialize(value).ok()?.unwrap_or_default();
            Access::ReadList { key, values }
        }
        "r" => Access::Read { key, value: Option::deserialize(value).ok()? },
        _ if has_lists => Access::Append { key, value: value.as_i64()? },
        _ => Access::Write { key, value: value.as_i64()? },
    };
    Some(access)
}

/// Returns what a transaction on registers has read and written.
pub(super) fn register_accesses(operation: &Operation) -> Result<Vec<Access<i64, i64>>, Violation> {
    let has_lists = false;
    accesses(operation, has_lists)
}
