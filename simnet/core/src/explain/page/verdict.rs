//! The verdict at the top of the page. It is rendered here so that it is visible without JavaScript.

use super::{Explained, escape_html};
use crate::explain::trace::{Event, Kind, Trace};
use serde_json::Value;

/// A violation, prepared for display. `data.rs` also passes it to the scripts.
#[derive(Debug)]
pub(super) struct ViolationDetails {
    /// The statement of the invariant.
    pub(super) rule: String,
    /// Labeled values: `expected`, `got`, and any others.
    pub(super) facts: Vec<(String, String)>,
}

/// Returns the first violation in the trace.
pub(super) fn first_violation(trace: &Trace) -> Option<ViolationDetails> {
    trace.events.iter().find(|event| event.kind == Kind::Violation).map(violation_of)
}

/// Extracts the violation from an event of kind [`Kind::Violation`].
pub(super) fn violation_of(event: &Event) -> ViolationDetails {
    let rule = match &event.why {
        Some(why) if !why.trim().is_empty() => why.clone(),
        _ => event.name.as_deref().unwrap_or("unnamed invariant").to_owned(),
    };

    let format_value = |value: &Value| match value {
        Value::String(text) => text.clone(),
        Value::Null => "nothing".to_owned(),
        other => other.to_string(),
    };
    let facts = match &event.body {
        None | Some(Value::Null) => Vec::new(),
        Some(Value::Object(map)) => {
            map.iter().map(|(name, value)| (name.clone(), format_value(value))).collect()
        }
        Some(other) => vec![("got".to_owned(), format_value(other))],
    };
    ViolationDetails { rule, facts }
}

/// Renders a value as HTML. The first line is a summary, and any further lines are styled as details.
fn value_html(value: &str) -> String {
    match value.split_once('\n') {
        Some((first, more)) => {
            format!("{}<span class=\"more\">{}</span>", escape_html(first), escape_html(more))
        }
        None => escape_html(value),
    }
}

/// Returns the escaped title for the browser tab.
pub(super) fn title(run: &Explained<'_>) -> String {
    let header = &run.original.header;
    let verdict = match first_violation(run.shown()) {
        Some(violation) => violation.rule,
        None => "no violation".to_owned(),
    };
    escape_html(&format!("{verdict} · {} · seed {}", header.lab, header.seed))
}

/// Renders the verdict as HTML.
pub(super) fn html(run: &Explained<'_>) -> String {
    let Some(violation) = first_violation(run.shown()) else {
        return "<p class=\"tag held\">No invariant was violated</p>".to_owned();
    };
    let facts: String = violation
        .facts
        .iter()
        .map(|(name, value)| {
            format!(
                "<div class=\"fact fact-{}\"><dt>{}</dt><dd>{}</dd></div>",
                if matches!(name.as_str(), "expected" | "got") { name } else { "other" },
                escape_html(name),
                value_html(value)
            )
        })
        .collect();
    format!(
        "<p class=\"tag broken\">Invariant violated</p>\n<h1 id=\"rule\">{}</h1>\n<dl class=\"facts\">{facts}</dl>",
        escape_html(&violation.rule)
    )
}
