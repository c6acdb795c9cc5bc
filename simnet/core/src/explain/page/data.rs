//! Serializes a run for the page's scripts. Integers that JavaScript would round are converted to strings.

use super::{Explained, verdict};
use crate::explain::diagram::label::{clean, compact, fields, format_nested};
use crate::explain::trace::{Event, Kind, Trace};
use crate::node::Name;
use serde_json::{Map, Number, Value, json};
use std::ops::Range;

/// A nested value in a node's state is shown whole if it takes at most this many characters, and field by
/// field otherwise.
const MAX_INLINE_LEN: usize = 24;
/// The largest integer that JavaScript represents exactly. Larger ones are passed as strings.
const MAX_SAFE_INTEGER: u64 = (1 << 53) - 1;

/// The maximum number of events on a page, because more would slow the browser down. The trace file has all.
const MAX_EVENTS: usize = 50_000;
/// The number of events after the violation that a truncated run keeps.
const EVENTS_AFTER_VIOLATION: usize = 1_000;

/// Returns the JSON that is embedded in the page: the test, the replay command, and the runs.
pub fn json(run: &Explained<'_>) -> String {
    let mut runs = Vec::new();
    if let Some((trace, removed)) = run.shrunk {
        runs.push(run_json("shortened", trace, removed));
    }
    runs.push(run_json("original", run.original, &[]));
    json!({ "test": run.test, "replay": run.replay, "runs": runs }).to_string()
}

fn run_json(title: &str, trace: &Trace, removed: &[String]) -> Value {
    let header = &trace.header;
    let included = included_events(trace);
    let violation = verdict::first_violation(trace)
        .map(|violation| json!({ "rule": violation.rule, "facts": violation.facts }));
    json!({
        "label": title,
        "removed": removed,
        "lab": header.lab,
        "commit": header.commit,
        "seed": header.seed.to_string(),
        "world": header.world,
        "run": header.run,
        "nodes": trace.all_nodes(),
        "broken": violation,
        "before": included.start,
        "after": trace.events.len() - included.end,
        "events": trace.events[included].iter().map(event_json).collect::<Vec<_>>(),
    })
}

/// Returns the range of events to include. A run with too many keeps the events that lead up to its
/// violation, or its first events if it has none.
fn included_events(trace: &Trace) -> Range<usize> {
    let limit = match trace.events.iter().position(|event| event.kind == Kind::Violation) {
        Some(violation) => (violation + EVENTS_AFTER_VIOLATION).max(MAX_EVENTS),
        None => MAX_EVENTS,
    };
    let end = limit.min(trace.events.len());
    end.saturating_sub(MAX_EVENTS)..end
}

/// Converts an event to the JSON that the page's scripts read. `seq` is omitted, because it equals the index
/// in the list. `summary` is the label, or else the body in the compact notation of diagrams. Beside a label, that
/// notation is in `whole`, for the search. A state event also has `fields`
/// (the flattened state), and a violation has `facts` (labeled values such as `expected` and `got`).
fn event_json(event: &Event) -> Value {
    let mut object = Map::new();
    let mut put = |name: &str, value: Option<Value>| {
        if let Some(value) = value {
            object.insert(name.to_owned(), value);
        }
    };
    let text = |name: &Option<Name>| name.as_ref().map(|name| Value::from(&**name));

    // Clamp times beyond 285 years, which JavaScript cannot represent exactly.
    put("at", Some(event.at.min(MAX_SAFE_INTEGER).into()));
    put("kind", serde_json::to_value(event.kind).ok());
    put("node", text(&event.node));
    put("peer", text(&event.peer));
    put("id", event.id.map(safe_integer));
    put("name", text(&event.name));

    match &event.body {
        Some(state) if event.kind == Kind::State => {
            put("summary", Some(compact(state).into()));
            let mut flattened = Vec::new();
            flatten(state, String::new(), &mut flattened);
            put("fields", Some(json!(flattened)));
        }
        // The body of a start is only for the replay of a live run.
        _ if matches!(event.kind, Kind::Start | Kind::Restart) => {}
        body => {
            let name = event.name.as_deref().unwrap_or("");
            let whole = body.as_ref().map(|body| fields(name, Some(body)).into());
            if let Some(label) = &event.label {
                put("summary", Some(clean(label).into()));
                put("whole", whole);
            } else {
                put("summary", whole);
            }
            put("body", body.as_ref().map(with_safe_integers));
        }
    }

    if event.kind == Kind::Violation {
        put("facts", Some(json!(verdict::violation_of(event).facts)));
    }
    put("why", event.why.as_deref().map(Value::from));
    put(
        "clock",
        event.clock.as_ref().map(|clock| clock.iter().map(|&ticks| ticks.min(MAX_SAFE_INTEGER)).collect()),
    );
    Value::Object(object)
}

/// Flattens a state into fields with dotted paths, such as `accepted.value`.
fn flatten(value: &Value, path: String, into: &mut Vec<(String, String)>) {
    let below = |key: &str| if path.is_empty() { clean(key) } else { format!("{path}.{}", clean(key)) };
    let text = format_nested(value);
    let is_whole = !path.is_empty() && text.chars().count() <= MAX_INLINE_LEN;
    match value {
        Value::Object(map) if !is_whole && !map.is_empty() => {
            for (key, value) in map.iter() {
                flatten(value, below(key), into);
            }
        }
        Value::Array(items) if !is_whole && !items.is_empty() => {
            for (index, item) in items.iter().enumerate() {
                flatten(item, below(&index.to_string()), into);
            }
        }
        _ => into.push((path, text)),
    }
}

/// Converts an integer to JSON, as a string if JavaScript would round it.
fn safe_integer(number: u64) -> Value {
    if number <= MAX_SAFE_INTEGER { number.into() } else { number.to_string().into() }
}

/// Recursively replaces the integers that JavaScript would round by strings.
fn with_safe_integers(value: &Value) -> Value {
    match value {
        Value::Number(number) if is_rounded(number) => number.to_string().into(),
        Value::Array(items) => items.iter().map(with_safe_integers).collect(),
        Value::Object(map) => map
            .iter()
            .map(|(key, value)| (key.clone(), with_safe_integers(value)))
            .collect::<Map<_, _>>()
            .into(),
        other => other.clone(),
    }
}

fn is_rounded(number: &Number) -> bool {
    let magnitude = number.as_u64().or_else(|| number.as_i64().map(i64::unsigned_abs));
    magnitude.is_some_and(|magnitude| magnitude > MAX_SAFE_INTEGER)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_that_javascript_would_round_become_strings() {
        let body = json!({"small": MAX_SAFE_INTEGER, "large": MAX_SAFE_INTEGER + 1, "list": [u64::MAX, i64::MIN, -1, 0.5]});
        let expected = json!({
            "small": MAX_SAFE_INTEGER,
            "large": "9007199254740992",
            "list": ["18446744073709551615", "-9223372036854775808", -1, 0.5],
        });
        assert_eq!(with_safe_integers(&body), expected);
    }
}
