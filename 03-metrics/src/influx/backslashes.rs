//! Finds the names that InfluxDB 1 and 2 would not store as they were written. Provided code.
//!
//! These servers depart from the line protocol's specification in measurements, keys and tag values. They keep
//! both backslashes of `\\`, and take the second one as an escape for a separator that follows. They also drop
//! the backslash of `\"` in a measurement or a field key, and that of `\=` in a measurement.

use crate::line::escape::escape;
use crate::line::{Element, parse};
use simnet::text::truncate;

/// Names are truncated to this many characters.
const MAX_NAME_CHARS: usize = 100;

/// Returns why `line` must not be sent, if the servers would change one of its names.
pub(super) fn refusal(line: &[u8]) -> Option<String> {
    if !line.contains(&b'\\') {
        return None;
    }
    let names = changed_names(String::from_utf8_lossy(line).trim_end());
    if names.is_empty() {
        return None;
    }
    Some(format!(
        "not sent, because InfluxDB 1 and 2 misread a backslash, and so change or reject {}; next: replace the backslashes, for example with `/`",
        names.join(", and ")
    ))
}

/// Describes each name of `line` that the servers would change, such as ``the tag value `C:\` ``.
fn changed_names(line: &str) -> Vec<String> {
    if !has_misread_pair(line) {
        return Vec::new();
    }
    let Ok(Some(point)) = parse(line) else { return Vec::new() };

    let mut names = vec![(Element::Measurement, point.measurement())];
    for (key, value) in point.tags() {
        names.push((Element::TagKey, key));
        names.push((Element::TagValue, value));
    }
    for (key, _) in point.fields() {
        names.push((Element::FieldKey, key));
    }

    names.retain(|(element, name)| is_changed(name, *element, line));
    names
        .iter()
        .map(|(element, name)| format!("the {element} `{}`", truncate(name, MAX_NAME_CHARS)))
        .collect()
}

/// Returns whether `line` has a pair of characters that the servers may misread. Other lines need not be parsed.
fn has_misread_pair(line: &str) -> bool {
    if line.contains(r"\\") || line.contains(r#"\""#) {
        return true;
    }
    // `\=` is common in tags, where the servers read it correctly.
    let line = line.replace(r"\,", "").replace(r"\ ", "");
    let measurement = line.trim_start().split([',', ' ']).next().unwrap_or_default();
    measurement.contains(r"\=")
}

/// Returns whether the servers would change `name`, which is an `element` of `line`.
fn is_changed(name: &str, element: Element, line: &str) -> bool {
    if !name.contains('\\') {
        return false;
    }
    let mut escaped = String::new();
    escape(name, element, &mut escaped);

    // A line from another encoder may double a backslash that `escape` leaves alone.
    let is_doubled = escaped.contains(r"\\") || !line.contains(&escaped);
    let is_dropped = match element {
        Element::Measurement => name.contains(r#"\""#) || name.contains(r"\="),
        Element::FieldKey => name.contains(r#"\""#),
        _ => false,
    };
    is_doubled || is_dropped
}
