//! Checks the history of a register or a key-value store for linearizability.

use super::dialect::Dialect;
use super::store::{Action, Reply, Request, Store};
use super::values::{KeyValue, Values};
use super::verdict::Finding;
use super::{HistoryKind, Positions, fields};
use crate::history::Outcome;
use crate::jepsen::{Call, Datum, Event, LineError};
use simnet::history::History;
use simnet::linearizability::{self, Verdict};
use simnet::text::plural;
use simnet::{Judgement, Violation};
use std::collections::{BTreeMap, BTreeSet};

/// The memory that the search may need even if it never backtracks. See [`check_size`].
const MAX_SEARCH_BYTES: usize = 1 << 30;

/// An operation that may have had an effect, or that has a result.
struct Step<'a> {
    call: &'a Call,
    request: Request,
    reply: Option<Reply>,
}

pub(super) fn rule(kind: HistoryKind) -> &'static str {
    if kind == HistoryKind::LinKv { "each key is linearizable" } else { "the register is linearizable" }
}

/// Returns whether the operations name keys: in a `:key` field, or with a `:value` of the form `[key value]`.
pub(super) fn has_keys(calls: &[Call]) -> bool {
    let Some(first) = calls.first() else { return false };
    if first.invocation.key != Datum::Nil {
        return true;
    }
    // The invocation of a read has no value of its own, so a pair in it can only be a key and `nil`.
    let read = calls.iter().find(|call| matches!(call.invocation.function.name(), Some("read" | "get")));
    let invocation = &read.unwrap_or(first).invocation;
    match (invocation.function.name(), invocation.value.pair()) {
        // A `cas` has the value `[key [from to]]` with a key, and `[from to]` without one.
        (Some("cas"), Some((_, argument))) => argument.pair().is_some(),
        (_, pair) => pair.is_some(),
    }
}

pub(super) fn check<'a>(
    calls: &'a [Call],
    kind: HistoryKind,
    initial: Datum,
    max_steps: u64,
    positions: Positions,
) -> Result<Finding<'a>, LineError> {
    let has_strings =
        calls.iter().any(|call| matches!(call.invocation.function.name(), Some("get" | "append")));
    let dialect = Dialect { has_keys: kind == HistoryKind::LinKv, has_strings };
    let mut steps = Vec::new();
    let mut values = Values::default();
    for call in calls {
        let request = dialect.request(&call.invocation)?;
        let reply = dialect.reply(call, &request)?;
        add_values(&mut values, call, &request, reply.as_ref());
        let may_have_effect = call.outcome != Outcome::Failed && !matches!(request.action, Action::Read);
        if reply.is_some() || may_have_effect {
            steps.push(Step { call, request, reply });
        }
    }
    check_results_are_recorded(&steps)?;
    check_appends_are_to_strings(&steps)?;
    check_size(&steps)?;

    let history = history(steps, positions);
    let store = Store::new(dialect.normalize(&initial), &history);
    let verdict = match linearizability::check(&store, &history, max_steps) {
        Verdict::Linearizable { .. } => Judgement::Held,
        Verdict::NotLinearizable(counterexample) => Judgement::Broken(Violation::new(
            rule(kind),
            "every operation takes effect between its invocation and its completion",
            format!("{counterexample:#}"),
        )),
        Verdict::Unknown { steps } => Judgement::Unknown(format!(
            "the search for a linearization gave up after {}; raise --max-steps, or record fewer \
             concurrent and indeterminate operations per key",
            plural(steps, "step")
        )),
    };
    Ok(Finding { verdict, undecided_model: None, values })
}

fn add_values<'a>(values: &mut Values<'a>, call: &'a Call, request: &Request, reply: Option<&Reply>) {
    let key = request.key.clone().unwrap_or_default();
    if let (_, Some(Reply::Value(value))) | (Action::Cas { from: value, .. }, Some(Reply::Ok)) =
        (&request.action, reply)
    {
        values.reads.push(KeyValue { call, key: key.clone(), value: value.clone() });
    }
    let value = match &request.action {
        Action::Read => return,
        Action::Write(value) | Action::Cas { to: value, .. } => value.clone(),
        Action::Append(suffix) => Datum::String(suffix.clone()),
    };
    values.writes.push(KeyValue { call, key, value });
}

/// Rejects a history in which no successful read has the field `value`. If some have it, the others have found `nil`.
fn check_results_are_recorded(steps: &[Step<'_>]) -> Result<(), LineError> {
    let reads = steps.iter().filter(|step| matches!(step.request.action, Action::Read));
    let results: Vec<&Event> = reads.filter_map(|step| step.call.success()).collect();
    match results.first() {
        Some(first) if !results.iter().any(|result| result.has_value) => Err(fields::missing_value(first)),
        _ => Ok(()),
    }
}

/// Rejects a history in which a key with appends also holds something other than a string, such as a list.
fn check_appends_are_to_strings(steps: &[Step<'_>]) -> Result<(), LineError> {
    let appends = steps.iter().filter(|step| matches!(step.request.action, Action::Append(_)));
    let keys: BTreeSet<_> = appends.map(|step| &step.request.key).collect();
    for Step { call, request, reply } in steps {
        if let (Action::Write(value) | Action::Cas { to: value, .. }, _) | (_, Some(Reply::Value(value))) =
            (&request.action, reply)
            && !matches!(value, Datum::String(_) | Datum::Nil)
            && keys.contains(&request.key)
        {
            return Err(call.invocation.reject(format!(
                "append extends a string, but this operation has the value {}; record appends to a list as transactions",
                value.excerpt()
            )));
        }
    }
    Ok(())
}

/// What the search stores for each further operation on one key.
#[derive(Default)]
struct Load {
    /// The indices of the completions of the operations that are open.
    open: Vec<u64>,
    indeterminate: usize,
    /// The bytes that were appended since the last write.
    appended: usize,
}

/// Rejects a history that would exhaust the memory. For each operation, the search stores the concurrent
/// ones, a bit for each indeterminate one, and a copy of an appended string.
fn check_size(steps: &[Step<'_>]) -> Result<(), LineError> {
    let mut loads = BTreeMap::<_, Load>::new();
    let mut bytes = 0;
    for Step { call, request, reply } in steps {
        let load = loads.entry(&request.key).or_default();
        load.open.retain(|completed| *completed > call.invocation.index);
        match (&call.completion, reply) {
            (Some(completion), Some(_)) => load.open.push(completion.index),
            _ => load.indeterminate += 1,
        }
        match &request.action {
            Action::Append(suffix) => {
                load.appended += suffix.len();
                bytes += load.appended;
            }
            Action::Write(_) => load.appended = 0,
            Action::Read | Action::Cas { .. } => {}
        }

        bytes += 2 * size_of::<usize>() * load.open.len() + load.indeterminate / 8;
        if bytes > MAX_SEARCH_BYTES {
            return Err(call.invocation.reject(format!(
                "checking up to here would take more than {} MiB, because this key has {} concurrent and {} \
                 indeterminate operations, and {} appended bytes; spread the operations over more keys",
                MAX_SEARCH_BYTES >> 20,
                load.open.len(),
                load.indeterminate,
                load.appended
            )));
        }
    }
    Ok(())
}

/// Builds a history whose times are the positions of the events in the file.
fn history(steps: Vec<Step<'_>>, positions: Positions) -> History<Request, Reply> {
    let mut history = History::new();
    let mut replies = Vec::new();
    // A process that has a name gets the number of the first event in which it occurs.
    let mut named = BTreeMap::new();
    for Step { call, request, reply } in steps {
        let client = match call.process {
            Datum::Integer(number) if u32::try_from(number).is_ok() => number as u32,
            _ => *named.entry(&call.process).or_insert(call.invocation.index as u32),
        };
        let id = history.invoke(client, positions.of(&call.invocation), request);
        if let (Some(completion), Some(reply)) = (&call.completion, reply) {
            replies.push((id, positions.of(completion), reply));
        }
    }
    for (id, position, reply) in replies {
        history.respond(id, position, reply).expect("a completion follows its invocation");
    }
    history
}
