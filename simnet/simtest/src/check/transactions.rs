//! Checks a history of transactions against consistency models.

use super::values::{KeyValue, Values};
use super::verdict::Finding;
use super::{CheckOptions, HistoryKind, Positions, fields};
use crate::commit_order::{self, Decision};
use crate::history::Outcome;
use crate::jepsen::{Call, Datum, Event, LineError};
use simnet::Judgement;
use simnet::transactions::{self, Access, AnomalyKind, Model, Transaction};
use std::collections::BTreeMap;

/// Bounds the memory of the dependency graph. See [`check_size`].
const MAX_DEPENDENCIES: usize = 10_000_000;

type Accesses = Vec<Access<Datum, Datum>>;

/// Returns whether an event belongs to a transaction. Elle's histories may omit the function.
pub(super) fn is_transaction(event: &Event) -> bool {
    let first_access = event.value.items().and_then(<[Datum]>::first).and_then(Datum::items);
    let has_accesses = matches!(first_access, Some([function, _, _]) if function.name().is_some());
    has_accesses || event.function.name() == Some("txn")
}

/// Returns whether the transactions use lists. The first write decides that, or else the results of the reads.
pub(super) fn has_lists(calls: &[Call]) -> bool {
    for access in calls.iter().flat_map(|call| call.invocation.value.items().unwrap_or_default()) {
        match access.items().and_then(<[Datum]>::first).and_then(Datum::name) {
            Some("append") => return true,
            Some("w" | "write") => return false,
            _ => {}
        }
    }
    let mut reads =
        calls.iter().filter_map(Call::success).flat_map(|ok| ok.value.items().unwrap_or_default());
    reads.any(|read| matches!(read.items(), Some([_, _, Datum::List(_)])))
}

pub(super) fn check<'a>(
    calls: &'a [Call],
    kind: HistoryKind,
    options: &CheckOptions,
    positions: Positions,
) -> Result<Finding<'a>, LineError> {
    let initial = options.initial_value();
    let mut history = Vec::new();
    let mut values = Values::default();
    for call in calls {
        let mut transaction = transaction(call, kind == HistoryKind::TxnListAppend, positions)?;
        add_values(&mut values, call, &transaction.accesses);
        if initial != Datum::Nil {
            replace_initial(call, &mut transaction.accesses, &initial)?;
        }
        history.push(transaction);
    }
    check_size(calls, &history)?;

    let mut undecided_model = None;
    for &model in options.models() {
        match decide(calls, &history, model, options.max_steps)? {
            Decision::Allowed => {}
            Decision::Undecided => undecided_model = Some(model),
            Decision::Forbidden(violation) => {
                return Ok(Finding { verdict: Judgement::Broken(violation), undecided_model: None, values });
            }
        }
    }
    Ok(Finding { verdict: Judgement::Held, undecided_model, values })
}

fn decide(
    calls: &[Call],
    history: &[Transaction<Datum, Datum>],
    model: Model,
    max_steps: u64,
) -> Result<Decision, LineError> {
    match transactions::check(history, model) {
        Ok(()) => Ok(commit_order::decide(history, model, max_steps)),
        // This is a limit of the checker, and not a fault of the system.
        Err(anomaly) if anomaly.kind == AnomalyKind::DuplicateWrite => {
            let last = anomaly.transactions.last().expect("a duplicate write has a writer");
            Err(calls[*last].invocation.reject(anomaly.to_string()))
        }
        Err(anomaly) => Ok(Decision::Forbidden(anomaly.into())),
    }
}

/// Makes `initial` stand for the initial state of a register, and `nil` for a value that no transaction has written.
fn replace_initial(call: &Call, accesses: &mut Accesses, initial: &Datum) -> Result<(), LineError> {
    for access in accesses {
        match access {
            Access::Read { value, .. } if value.is_none() => *value = Some(Datum::Literal("null".into())),
            Access::Read { value, .. } if value.as_ref() == Some(initial) => *value = None,
            Access::Write { value, .. } if value == initial => {
                let message =
                    format!("the transaction writes the initial value {initial}; values must be unique");
                return Err(call.invocation.reject(message));
            }
            _ => {}
        }
    }
    Ok(())
}

fn add_values<'a>(values: &mut Values<'a>, call: &'a Call, accesses: &Accesses) {
    for access in accesses {
        let (list, value) = match access {
            Access::Write { value, .. } | Access::Append { value, .. } => (&mut values.writes, Some(value)),
            _ if call.outcome != Outcome::Ok => continue,
            Access::Read { value, .. } => (&mut values.reads, value.as_ref()),
            Access::ReadList { values: elements, .. } => (&mut values.reads, elements.last()),
        };
        list.push(KeyValue { call, key: key(access).clone(), value: value.cloned().unwrap_or_default() });
    }
}

fn key(access: &Access<Datum, Datum>) -> &Datum {
    let (Access::Append { key, .. }
    | Access::Write { key, .. }
    | Access::ReadList { key, .. }
    | Access::Read { key, .. }) = access;
    key
}

fn transaction(
    call: &Call,
    has_lists: bool,
    positions: Positions,
) -> Result<Transaction<Datum, Datum>, LineError> {
    let mut accesses = parse_accesses(&call.invocation, has_lists)?;
    let mut outcome = match call.outcome {
        Outcome::Failed => transactions::Outcome::Aborted,
        Outcome::Ok | Outcome::Indeterminate => transactions::Outcome::Unknown,
    };
    if let Some(completion) = call.success() {
        let executed = parse_accesses(completion, has_lists)?;
        if !writes(&executed).eq(writes(&accesses)) {
            let line = call.invocation.line;
            return Err(completion
                .reject(format!("the transaction has other writes than its invocation on line {line}")));
        }
        // A completion may add reads, because a client need not know them all in advance.
        let mut executed_keys = executed.iter().map(key);
        if !accesses.iter().all(|access| executed_keys.any(|executed| executed == key(access))) {
            let line = call.invocation.line;
            return Err(completion.reject(format!(
                "the transaction lacks a read of its invocation on line {line}; list all reads and writes in their order"
            )));
        }
        accesses = executed;
        outcome = transactions::Outcome::Committed { at: completion.index };
    }

    // As in Elle, a transaction is named after its completion, which has the results of the reads.
    let name = format!("T{}", positions.of(call.completion.as_ref().unwrap_or(&call.invocation)));
    Ok(Transaction { name, accesses, invoked: call.invocation.index, outcome })
}

fn writes(accesses: &Accesses) -> impl Iterator<Item = &Access<Datum, Datum>> {
    accesses.iter().filter(|access| matches!(access, Access::Write { .. } | Access::Append { .. }))
}

fn parse_accesses(event: &Event, has_lists: bool) -> Result<Accesses, LineError> {
    if !event.has_value {
        return Err(fields::missing_value(event));
    }
    if event.key != Datum::Nil {
        return Err(event
            .reject("the field key of a transaction would be ignored; name the key in each read and write"));
    }
    let Some(items) = event.value.items() else {
        let found = event.value.excerpt();
        return Err(event.reject(format!("expected a list of reads and writes as the value, found {found}")));
    };
    let mut accesses = Vec::new();
    for item in items {
        let Some(access) = parse_access(item, has_lists) else {
            let expected = if has_lists {
                "[:r key list] or [:append key element] in txn-list-append"
            } else {
                "[:r key value] or [:w key value] in txn-rw-register, where nil cannot be written"
            };
            return Err(event.reject(format!("expected {expected}, found {}", item.excerpt())));
        };
        accesses.push(access);
    }
    Ok(accesses)
}

fn parse_access(item: &Datum, has_lists: bool) -> Option<Access<Datum, Datum>> {
    let [function, key, value] = item.items()? else { return None };
    let key = key.clone();
    match (function.name()?, has_lists, value) {
        ("r" | "read", true, Datum::Nil) => Some(Access::ReadList { key, values: Vec::new() }),
        ("r" | "read", true, _) => Some(Access::ReadList { key, values: value.items()?.to_vec() }),
        ("r" | "read", false, Datum::Nil) => Some(Access::Read { key, value: None }),
        ("r" | "read", false, _) => Some(Access::Read { key, value: Some(value.clone()) }),
        ("append", true, _) => Some(Access::Append { key, value: value.clone() }),
        ("w" | "write", false, _) if *value != Datum::Nil => {
            Some(Access::Write { key, value: value.clone() })
        }
        _ => None,
    }
}

/// The accesses to one key that can cause many dependencies.
#[derive(Default)]
struct Load {
    writes: usize,
    /// The reads that returned a register's initial state, or the longest list.
    early_reads: usize,
    longest_list: usize,
    /// The number of dependencies, as estimated after the latest access.
    dependencies: usize,
}

/// Rejects a history whose dependency graph would exhaust the memory. A read of a register's initial state
/// precedes every write, and a read of the longest list precedes every append that it lacks.
fn check_size(calls: &[Call], history: &[Transaction<Datum, Datum>]) -> Result<(), LineError> {
    let mut loads = BTreeMap::<&Datum, Load>::new();
    let mut total = 0;
    for (call, transaction) in calls.iter().zip(history) {
        for access in &transaction.accesses {
            let key = key(access);
            let load = loads.entry(key).or_default();
            total -= load.dependencies;
            load.add(access, call.outcome);
            total += load.dependencies;
            if total > MAX_DEPENDENCIES {
                return Err(call.invocation.reject(format!(
                    "the transactions up to here have more than {MAX_DEPENDENCIES} dependencies, and the key \
                     {} has {} writes; use a new key after a few hundred writes",
                    key.excerpt(),
                    load.writes
                )));
            }
        }
    }
    Ok(())
}

impl Load {
    fn add(&mut self, access: &Access<Datum, Datum>, outcome: Outcome) {
        if outcome != Outcome::Ok {
            return;
        }
        match access {
            Access::Append { .. } | Access::Write { .. } => self.writes += 1,
            Access::Read { value: None, .. } => self.early_reads += 1,
            Access::Read { .. } => {}
            Access::ReadList { values, .. } => {
                if values.len() > self.longest_list {
                    self.longest_list = values.len();
                    self.early_reads = 0;
                }
                if values.len() == self.longest_list {
                    self.early_reads += 1;
                }
            }
        }
        self.dependencies = self.early_reads * self.writes.saturating_sub(self.longest_list);
    }
}
