//! Checks the history of a register or a key-value store for linearizability.

use super::store::{Action, Reply, Request, Store};
use super::{HistoryKind, Positions};
use crate::history::Outcome;
use crate::jepsen::{Call, Datum, Event, KEY_DOES_NOT_EXIST, LineError, PRECONDITION_FAILED};
use simnet::history::History;
use simnet::linearizability::{self, Verdict};
use simnet::text::plural;
use simnet::{Judgement, Violation};
use std::collections::BTreeMap;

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

pub(super) fn check(
    calls: &[Call],
    kind: HistoryKind,
    initial: Datum,
    max_steps: u64,
    positions: Positions,
) -> Result<Judgement, LineError> {
    let has_strings =
        calls.iter().any(|call| matches!(call.invocation.function.name(), Some("get" | "append")));
    let dialect = Dialect { has_keys: kind == HistoryKind::LinKv, has_strings };
    let mut steps = Vec::new();
    for call in calls {
        let request = dialect.request(&call.invocation)?;
        let reply = dialect.reply(call, &request)?;
        let may_have_effect = call.outcome != Outcome::Failed && !matches!(request.action, Action::Read);
        if reply.is_some() || may_have_effect {
            steps.push(Step { call, request, reply });
        }
    }
    check_size(&steps)?;

    let history = history(steps, positions);
    let store = Store::new(dialect.normalize(&initial), &history);
    Ok(match linearizability::check(&store, &history, max_steps) {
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
    })
}

/// How a file writes its operations.
struct Dialect {
    has_keys: bool,
    /// Whether this is a store of strings, like Porcupine's, in which a missing key holds `""`.
    has_strings: bool,
}

impl Dialect {
    fn request(&self, invocation: &Event) -> Result<Request, LineError> {
        let function = invocation.function.name().unwrap_or_default();
        if !["read", "get", "write", "put", "delete", "cas", "append"].contains(&function) {
            return Err(invocation.reject(format!(
                "the function is {}; expected read, write or cas for a register, also get, put, append or \
                 delete for a key-value store, or txn for transactions",
                invocation.function.excerpt()
            )));
        }
        let (key, value) = self.split(invocation)?;
        let action = match (function, value, value.pair()) {
            ("read" | "get", ..) => Action::Read,
            ("write" | "put", ..) => Action::Write(self.normalize(value)),
            ("delete", ..) => Action::Write(Datum::Nil),
            ("cas", _, Some((from, to))) => {
                Action::Cas { from: self.normalize(from), to: self.normalize(to) }
            }
            ("append", Datum::String(suffix), _) => Action::Append(suffix.clone()),
            _ => {
                let expected = if function == "cas" { "[from to]" } else { "a string" };
                return Err(invocation
                    .reject(format!("expected {expected} for {function}, found {}", value.excerpt())));
            }
        };
        Ok(Request { key: key.cloned(), action })
    }

    /// Returns what the completion of `call` states about the key, if anything.
    fn reply(&self, call: &Call, request: &Request) -> Result<Option<Reply>, LineError> {
        let Some(completion) = &call.completion else { return Ok(None) };
        // Maelstrom records an error as `[name text]`.
        let error = completion.error.pair().and_then(|(name, _)| name.name());
        Ok(match (call.outcome, &request.action, error) {
            (Outcome::Ok, Action::Read, _) => Some(Reply::Value(self.read_value(call, completion, request)?)),
            (Outcome::Ok, ..) => Some(Reply::Ok),
            (Outcome::Failed, Action::Read, Some(KEY_DOES_NOT_EXIST)) => Some(Reply::Value(Datum::Nil)),
            (Outcome::Failed, Action::Cas { .. }, Some(KEY_DOES_NOT_EXIST | PRECONDITION_FAILED)) => {
                Some(Reply::Mismatch)
            }
            _ => None,
        })
    }

    fn read_value(&self, call: &Call, completion: &Event, request: &Request) -> Result<Datum, LineError> {
        // A completion need not repeat the `:key` field.
        if call.invocation.key != Datum::Nil && completion.key == Datum::Nil {
            return Ok(self.normalize(&completion.value));
        }
        let (key, value) = self.split(completion)?;
        if key != request.key.as_ref() {
            let line = call.invocation.line;
            return Err(
                completion.reject(format!("the read has another key than its invocation on line {line}"))
            );
        }
        Ok(self.normalize(value))
    }

    /// Returns the key and the value of an event.
    fn split<'a>(&self, event: &'a Event) -> Result<(Option<&'a Datum>, &'a Datum), LineError> {
        if event.key != Datum::Nil {
            if !self.has_keys {
                return Err(
                    event.reject("the event has a key, but the workload is a single register; use -w lin-kv")
                );
            }
            return Ok((Some(&event.key), &event.value));
        }
        if !self.has_keys {
            return Ok((None, &event.value));
        }
        match event.value.pair() {
            Some((key, value)) => Ok((Some(key), value)),
            None => Err(event.reject(format!(
                "expected a key field or the value [key value], found {}; for a single register, use -w register",
                event.value.excerpt()
            ))),
        }
    }

    fn normalize(&self, value: &Datum) -> Datum {
        match value {
            Datum::String(text) if self.has_strings && text.is_empty() => Datum::Nil,
            _ => value.clone(),
        }
    }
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
