//! Looks for fields whose meaning the checkers would miss.

use crate::jepsen::{Call, Datum, Event, LineError};
use simnet::text::truncate;
use std::collections::BTreeSet;

/// What recorders call a value, a key, an error and a successful outcome, other than Jepsen's names.
const VALUE_NAMES: [&str; 11] =
    ["value", "val", "v", "result", "res", "ret", "return", "output", "response", "reply", "data"];
const KEY_NAMES: [&str; 8] = ["key", "k", "register", "reg", "object", "obj", "var", "path"];
const ERROR_NAMES: [&str; 3] = ["error", "err", "exception"];
const SUCCESS_NAMES: [&str; 6] = ["ok", "success", "succeeded", "swapped", "applied", "committed"];

/// Returns an unknown field of `event` that has one of these `names`, in any case, and that is not `nil`.
fn find<'a>(event: &'a Event, names: &[&str]) -> Option<&'a (Datum, Datum)> {
    event.unknown_fields.iter().find(|(name, value)| {
        let name = name.name().unwrap_or_default().to_lowercase();
        *value != Datum::Nil && names.contains(&name.trim_end_matches('?'))
    })
}

/// Returns the name of a field that probably has the value of `event`.
pub(super) fn misnamed_value(event: &Event) -> Option<&Datum> {
    find(event, &VALUE_NAMES).map(|(name, _)| name)
}

/// Returns the error for an event that lacks its value, or has it in another field.
pub(super) fn missing_value(event: &Event) -> LineError {
    match misnamed_value(event) {
        Some(name) => event
            .reject(format!("the field {name} would be ignored; if it has the value, rename it to value")),
        None => event.reject("the event has no field called value; record it even if it is nil or 0"),
    }
}

/// Rejects a history that was detected as that of a single register, but seems to have keys.
pub(super) fn reject_hidden_keys(calls: &[Call]) -> Result<(), LineError> {
    let mut first_key = None;
    for Call { invocation, .. } in calls {
        let is_write = matches!(invocation.function.name(), Some("write" | "put"));
        let suspect = if let Some((name, key)) = find(invocation, &KEY_NAMES)
            && *first_key.get_or_insert(key) != key
        {
            format!("the field {name}")
        } else if is_write && (invocation.value.pair().is_some() || invocation.value.get("key").is_some()) {
            format!("the value {}", invocation.value.excerpt())
        } else {
            continue;
        };
        return Err(invocation.reject(format!(
            "{suspect} seems to name a key; give every invocation a field called key or the value [key value], \
             or pass -w register if there is only one register"
        )));
    }
    Ok(())
}

/// Rejects an event of the type `ok` whose other fields report a failure.
pub(super) fn reject_failed_successes(calls: &[Call]) -> Result<(), LineError> {
    for call in calls {
        let Some(completion) = call.success() else { continue };
        let function = call.invocation.function.name();
        let may_find_nothing = matches!(function, Some("read" | "get" | "delete"));
        let error = match find(completion, &ERROR_NAMES) {
            Some((_, error)) => error,
            None => &completion.error,
        };
        let is_result =
            may_find_nothing && mentions(error, &["found", "exist", "such", "nokey", "no-key", "missing"]);
        let evidence = if is_error(error) && !is_result {
            format!("the error {}", error.excerpt())
        } else if let Some((name, value)) =
            find(completion, &SUCCESS_NAMES).or(find(completion, &VALUE_NAMES))
            && !may_find_nothing
            && is_false(value)
        {
            format!("{name} false")
        } else {
            continue;
        };
        return Err(completion.reject(format!(
            "the event has the type ok, but also {evidence}; use the type fail if the operation has had no \
             effect, or info if that is unknown"
        )));
    }
    Ok(())
}

fn is_error(error: &Datum) -> bool {
    let means_success = matches!(error.name(), Some("" | "ok" | "OK"));
    !matches!(error, Datum::Nil | Datum::Integer(0)) && !means_success && !is_false(error)
}

fn is_false(value: &Datum) -> bool {
    matches!(value, Datum::Literal(text) if &**text == "false")
}

pub(super) fn is_timeout(error: &Datum) -> bool {
    mentions(error, &["timeout", "timed-out", "timed out", "deadline"])
}

fn mentions(error: &Datum, words: &[&str]) -> bool {
    let text = error.to_string().to_lowercase();
    words.iter().any(|word| text.contains(word))
}

/// Lists the fields that have no effect on the verdict, other than Jepsen's own.
pub(super) fn describe_ignored(calls: &[Call]) -> Option<String> {
    let mut names = BTreeSet::new();
    for (name, _) in calls.iter().flat_map(Call::events).flat_map(|event| &event.unknown_fields) {
        names.insert(name);
    }
    if names.is_empty() {
        return None;
    }
    let names: Vec<String> = names.into_iter().map(Datum::excerpt).collect();
    Some(format!("ignored fields: {}", truncate(&names.join(", "), 200)))
}
