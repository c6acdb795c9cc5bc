//! The requests and the checker of `lin-kv`.

use super::keys::Keys;
use crate::history::{Operation, Outcome};
use crate::message::Message;
use crate::options::Options;
use crate::service::{KEY_DOES_NOT_EXIST, PRECONDITION_FAILED};
use serde_json::{Value, json};
use simnet::history::History;
use simnet::linearizability::{self, Keyed, Register, RegisterOp, RegisterRet};
use simnet::{Judgement, Random, RandomSource, Violation};
use std::collections::{BTreeMap, BTreeSet};

/// The number of different values. It is small so that a `cas` often succeeds.
const VALUES: u64 = 5;
const MAX_SEARCH_STEPS: u64 = 20_000_000;

/// Generates requests in Maelstrom's proportions: 3 reads and 2 `cas` for each write.
pub(super) fn requests(options: &Options, count: usize, random: &mut Random) -> Vec<Message> {
    let mut keys = Keys::new(options);
    // The value of each key if all requests so far have been executed in order.
    let mut current = BTreeMap::new();
    let mut requests = Vec::new();
    for _ in 0..count {
        let to = random.below(VALUES);
        let body = match random.below(6) {
            0 => {
                let key = keys.write(random).key;
                current.insert(key, to);
                json!({"type": "write", "key": key, "value": to})
            }
            1 | 2 => {
                let key = keys.write(random).key;
                // Half of these requests expect the current value, so that some succeed even in a short run.
                let from = match current.get(&key) {
                    Some(value) if random.below(2) == 0 => *value,
                    _ => random.below(VALUES),
                };
                if current.get(&key) == Some(&from) {
                    current.insert(key, to);
                }
                json!({"type": "cas", "key": key, "from": from, "to": to})
            }
            _ => json!({"type": "read", "key": keys.read(random)}),
        };
        requests.push(Message::new(&body));
    }
    requests
}

/// Returns a read of each key that `requests` may change.
pub(super) fn final_reads<'a>(requests: impl Iterator<Item = &'a Message>) -> Vec<Value> {
    let writes = requests.filter(|request| request.kind() != "read");
    let keys: BTreeSet<u64> = writes.filter_map(|write| write.field("key")).collect();
    keys.into_iter().map(|key| json!({"type": "read", "key": key})).collect()
}

/// Returns whether the error `code` is a regular result of a request of the type `kind`.
pub(super) fn is_result(kind: &str, code: Option<i64>) -> bool {
    matches!((kind, code), ("read" | "cas", Some(KEY_DOES_NOT_EXIST)) | ("cas", Some(PRECONDITION_FAILED)))
}

/// Checks that the history is linearizable. If the search gives up, returns the reason.
pub(super) fn check(operations: &[Operation]) -> Result<Option<String>, Violation> {
    // Each entry is an invocation, or a response with its result.
    let mut events = BTreeMap::new();
    for (index, operation) in operations.iter().enumerate() {
        if let Some(result) = result(operation)? {
            events.insert(operation.completed, (index, Some(result)));
        } else if operation.outcome == Outcome::Failed || operation.kind() == "read" {
            // An operation with neither a result nor a possible effect is left out.
            continue;
        }
        events.insert(operation.invoked, (index, None));
    }

    let mut history = History::new();
    let mut ids = BTreeMap::new();
    for (moment, (index, result)) in events {
        let operation = &operations[index];
        let at_us = moment.at.as_micros();
        if let Some(result) = result {
            history.respond(ids[&index], at_us, result).expect("a reply follows its request");
            continue;
        }
        let op = match operation.kind() {
            "read" => RegisterOp::Read,
            "write" => RegisterOp::Write(operation.argument("value")),
            _ => RegisterOp::Cas { expected: operation.argument("from"), new: operation.argument("to") },
        };
        let client = operation.client[1..].parse().expect("clients are named c1, c2, …");
        let key: u64 = operation.argument("key");
        let id = history.invoke(client, at_us, (key, op));
        ids.insert(index, id);
    }

    let verdict = linearizability::check(&Keyed::new(Register::new(None)), &history, MAX_SEARCH_STEPS);
    match verdict.judge(
        "each key is linearizable",
        "every (key, operation) takes effect between its request and its reply",
    ) {
        Judgement::Held => Ok(None),
        Judgement::Unknown(reason) => {
            Ok(Some(format!("{reason}; lower --max-writes-per-key or --concurrency")))
        }
        Judgement::Broken(violation) => Err(violation),
    }
}

/// Returns what the reply states about the register, if anything. A missing key holds `None`.
fn result(operation: &Operation) -> Result<Option<RegisterRet<Option<i64>>>, Violation> {
    Ok(Some(match (operation.kind(), operation.error_code()) {
        ("read", Some(KEY_DOES_NOT_EXIST)) => RegisterRet::Value(None),
        ("cas", Some(KEY_DOES_NOT_EXIST | PRECONDITION_FAILED)) => RegisterRet::Swapped(false),
        _ if operation.outcome != Outcome::Ok => return Ok(None),
        ("read", _) => RegisterRet::Value(operation.result("value", "an integer")?),
        ("write", _) => RegisterRet::Written,
        _ => RegisterRet::Swapped(true),
    }))
}
