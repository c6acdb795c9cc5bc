//! Explains the usual violations of linearizability with two or three commands. Provided code.
//!
//! Every written value is unique, so a response shows which writes it has observed.

use crate::store::{Command, Response};
use simnet::history::{History, Operation};
use simnet::text::truncate;

/// The maximum length of a value in an explanation, in characters.
const MAX_VALUE: usize = 90;

type Call = Operation<Command, Response>;

/// Describes the first stale read or repeated write in `history`, if there is one.
pub(crate) fn explain(history: &History<Command, Response>) -> Option<String> {
    let mut answered: Vec<&Call> =
        history.operations().iter().filter(|call| call.response().is_some()).collect();
    answered.sort_by_key(|call| call.response().map(|(at, _)| at));

    for read in answered {
        let Some(observed) = observed_value(read) else { continue };
        let same_key = history.operations().iter().filter(|call| call.op.key() == read.op.key());
        let writes: Vec<&Call> = same_key.filter(|call| written_value(call).is_some()).collect();
        if let Some(explanation) = repeated_write(read, observed, &writes) {
            return Some(explanation);
        }
        if let Some(explanation) = stale_read(read, observed, &writes) {
            return Some(explanation);
        }
    }
    None
}

fn repeated_write(read: &Call, observed: &str, writes: &[&Call]) -> Option<String> {
    let write = writes.iter().find(|write| occurrences(write, observed) > 1)?;
    Some(format!(
        "a write took effect more than once, because a response contains its value repeatedly:\n{}",
        list(&[write, read])
    ))
}

/// Finds a write that `read` must have observed, but has not.
///
/// An observed value starts with the latest `Put`, if there is one. A write that started after that `Put` had
/// finished, and that finished before `read` started, is ordered between them.
fn stale_read(read: &Call, observed: &str, writes: &[&Call]) -> Option<String> {
    let base = writes.iter().find(|write| match &write.op {
        Command::Put { value, .. } => observed.starts_with(value),
        _ => false,
    });
    let missed = writes.iter().find(|write| {
        occurrences(write, observed) == 0
            && precedes(write, read)
            && base.is_none_or(|base| precedes(base, write))
    })?;

    let calls = match base {
        Some(base) => vec![*base, *missed, read],
        None => vec![*missed, read],
    };
    Some(format!(
        "the last response lacks the write before it, which had finished when that command started:\n{}",
        list(&calls)
    ))
}

/// Returns whether `first` was answered before `second` was submitted.
fn precedes(first: &Call, second: &Call) -> bool {
    first.response().is_some_and(|(at, _)| at < second.invoked)
}

/// Returns how often `observed` contains the value of `write`.
fn occurrences(write: &Call, observed: &str) -> usize {
    written_value(write).map_or(0, |value| observed.matches(value).count())
}

fn written_value(call: &Call) -> Option<&str> {
    match &call.op {
        Command::Put { value, .. } | Command::Append { suffix: value, .. } => Some(value),
        Command::Get { .. } => None,
    }
}

/// Returns the value in the response to `call`. A missing key counts as empty.
fn observed_value(call: &Call) -> Option<&str> {
    match call.response()? {
        (_, Response::Value(value)) => Some(value),
        (_, Response::NotFound) => Some(""),
        (_, Response::Written) => None,
    }
}

/// Formats one line per command, with its client, its times in milliseconds and its response.
fn list(calls: &[&Call]) -> String {
    let mut lines = Vec::new();
    for call in calls {
        let command = truncate(&crate::labels::describe(&call.op), MAX_VALUE);
        let submitted = milliseconds(call.invoked.at_us);
        lines.push(match call.response() {
            None => format!("c{} {command}, submitted at {submitted}: no response", call.client),
            Some((at, response)) => format!(
                "c{} {command}, from {submitted} to {}: {}",
                call.client,
                milliseconds(at.at_us),
                truncate(&format!("{response:?}"), MAX_VALUE)
            ),
        });
    }
    lines.join("\n")
}

fn milliseconds(us: u64) -> String {
    format!("{}.{:03} ms", us / 1_000, us % 1_000)
}
