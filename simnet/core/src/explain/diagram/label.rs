//! Formats times, message bodies and descriptions compactly for a diagram.

use crate::text::is_unprintable;
use serde_json::{Map, Value};

/// Returns the width of `text` in columns, counting every character as one column.
pub(super) fn len(text: &str) -> usize {
    text.chars().count()
}

/// Replaces newlines, escape characters and other characters that would corrupt a diagram by spaces.
pub(crate) fn clean(text: &str) -> String {
    text.chars().map(|c| if is_unprintable(c) { ' ' } else { c }).collect()
}

/// Truncates `text` to at most `max_width` columns, ending it with `…` if it was too long.
pub(super) fn truncate(text: &str, max_width: usize) -> String {
    if len(text) <= max_width {
        return text.to_owned();
    }
    let mut short: String = text.chars().take(max_width.saturating_sub(1)).collect();
    short.truncate(short.trim_end().len());
    if max_width > 0 {
        short.push('…');
    }
    short
}

/// Truncates a node name in the middle, because names of the same role differ only in their last digits.
pub(super) fn truncate_name(name: &str, max_width: usize) -> String {
    const SUFFIX: usize = 2;
    if len(name) <= max_width || max_width < SUFFIX + 2 {
        return truncate(name, max_width);
    }
    truncate(name, max_width - SUFFIX).chars().chain(name.chars().skip(len(name) - SUFFIX)).collect()
}

/// Truncates a list of `key=value` fields. Unless it is the first, a field is dropped if its key does not
/// fit.
fn truncate_fields(fields: &str, max_width: usize) -> String {
    let truncated = truncate(fields, max_width);
    match truncated.rsplit_once(' ') {
        Some((kept, last)) if truncated != fields && !last.contains('=') => format!("{kept} …"),
        _ => truncated,
    }
}

/// Wraps `text` at spaces into lines of at most `max_width` columns. A word that is longer than a line is
/// split.
pub(super) fn wrap(text: &str, max_width: usize) -> Vec<String> {
    let max_width = max_width.max(1);
    let mut lines = Vec::new();
    let mut line = String::new();
    for word in text.split_whitespace() {
        // Each full chunk fills a whole line, so the next chunk starts a new one.
        for piece in word.chars().collect::<Vec<_>>().chunks(max_width) {
            if !line.is_empty() && len(&line) + 1 + piece.len() > max_width {
                lines.push(std::mem::take(&mut line));
            }
            if !line.is_empty() {
                line.push(' ');
            }
            line.extend(piece);
        }
    }
    lines.push(line);
    lines
}

/// Wraps each line of `text` to at most `max_width` columns, preserving its indentation. If the text has
/// several lines, continuation lines get a hanging indent.
pub(super) fn wrap_lines(text: &str, max_width: usize) -> Vec<String> {
    let hanging = if text.trim_end().contains('\n') { 2 } else { 0 };
    let mut lines = Vec::new();
    for line in text.lines() {
        if len(line) <= max_width {
            // Keep the spacing of a line that fits, because it may be a row of a table.
            lines.push(line.to_owned());
            continue;
        }
        let indent = len(line) - len(line.trim_start());
        for (number, part) in wrap(line, max_width.saturating_sub(indent + hanging)).iter().enumerate() {
            lines.push(" ".repeat(if number == 0 { indent } else { indent + hanging }) + part);
        }
    }
    lines
}

/// The unit of all times in one diagram. A single unit makes them easy to compare.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TimeUnit {
    /// `12.304 ms`, which is exact to the microsecond.
    Milliseconds,
    /// `12.304 s`, for long runs.
    Seconds,
}

impl TimeUnit {
    /// Chooses the unit for a run whose last event is at `last` microseconds.
    pub(super) fn for_run(last: u64) -> Self {
        if last < 100_000_000 { TimeUnit::Milliseconds } else { TimeUnit::Seconds }
    }

    /// Returns the unit's symbol.
    pub(super) fn symbol(self) -> &'static str {
        match self {
            TimeUnit::Milliseconds => "ms",
            TimeUnit::Seconds => "s",
        }
    }

    /// Formats a time without the unit's symbol.
    pub(super) fn format_number(self, micros: u64) -> String {
        match self {
            TimeUnit::Milliseconds => format!("{}.{:03}", micros / 1000, micros % 1000),
            TimeUnit::Seconds => format!("{}.{:03}", micros / 1_000_000, micros / 1000 % 1000),
        }
    }

    /// Formats a time with the unit's symbol.
    pub(super) fn format(self, micros: u64) -> String {
        format!("{} {}", self.format_number(micros), self.symbol())
    }
}

/// Formats the fields of a message, record or output named `name`.
///
/// An enum is serialized as `{"Prepare": {…}}`, or as `"Prepare"` if it has no fields. That tag is omitted,
/// because the diagram already shows the name.
pub(crate) fn fields(name: &str, body: Option<&Value>) -> String {
    match body {
        None | Some(Value::Null) => String::new(),
        Some(Value::String(text)) if text == name => String::new(),
        Some(Value::Object(map)) if map.len() == 1 && map.contains_key(name) => compact(&map[name]),
        Some(value) => compact(value),
    }
}

/// Formats a JSON value in compact notation: `ballot=1.0 value=red`.
///
/// Strings have no quotes, `null` is `-`, a list is `[a b]`, a nested object is `{x=1 y=2}`, an enum variant
/// is `Put(key=x)`, and a number with a tie-breaker is `1.0`.
pub(crate) fn compact(value: &Value) -> String {
    match value {
        Value::Object(map) => variant(map).unwrap_or_else(|| pairs(map)),
        other => format_nested(other),
    }
}

/// Formats a record that a node wrote to storage. Unlike [`compact`], this also abbreviates a top-level
/// ballot-like value, such as `{"round": 1, "proposer": 0}`, to `1.0`.
pub(super) fn format_record(value: &Value) -> String {
    match value {
        Value::Object(map) => dotted(map).unwrap_or_else(|| compact(value)),
        other => format_nested(other),
    }
}

/// Formats a value that is nested in another one, so that objects need braces.
pub(crate) fn format_nested(value: &Value) -> String {
    match value {
        Value::Null => "-".to_owned(),
        Value::Bool(_) | Value::Number(_) => value.to_string(),
        Value::String(text) if text.is_empty() => "''".to_owned(),
        Value::String(text) => clean(text),
        Value::Array(items) => format!("[{}]", items.iter().map(format_nested).collect::<Vec<_>>().join(" ")),
        Value::Object(map) => {
            dotted(map).or_else(|| variant(map)).unwrap_or_else(|| format!("{{{}}}", pairs(map)))
        }
    }
}

/// Formats an object as `a=1 b=2`.
fn pairs(map: &Map<String, Value>) -> String {
    map.iter()
        .map(|(key, value)| format!("{}={}", clean(key), format_nested(value)))
        .collect::<Vec<_>>()
        .join(" ")
}

/// Formats `{"Put": {"key": "x"}}` as `Put(key=x)`. A capitalized key identifies an enum variant.
fn variant(map: &Map<String, Value>) -> Option<String> {
    let (key, value) = map.iter().next()?;
    if map.len() != 1 || !key.starts_with(char::is_uppercase) {
        return None;
    }
    Some(format!("{}({})", clean(key), compact(value)))
}

/// The field names that identify the first component of a ballot-like pair, such as `round` in
/// `{"round": 1, "proposer": 0}`, which is shown as `1.0`.
const MAJOR_FIELDS: [&str; 8] = ["epoch", "term", "view", "round", "ballot", "number", "counter", "n"];

/// Formats `{"round": 1, "proposer": 0}` as `1.0`, and `{"round": 1, "proposer": "p1"}` as `1.p1`.
///
/// JSON objects are sorted by key, so the major part must be identified by its name. Other objects with two
/// fields return `None`, because `{a1=3 a2=5}` must not look like a version number.
fn dotted(map: &Map<String, Value>) -> Option<String> {
    if map.len() != 2 {
        return None;
    }
    let major = MAJOR_FIELDS.iter().find(|&&field| map.contains_key(field))?;
    let (_, minor) = map.iter().find(|(key, _)| key != major)?;
    let minor = match minor {
        Value::Number(number) if !number.is_f64() => number.to_string(),
        Value::String(text) if len(text) <= 8 && text.chars().all(char::is_alphanumeric) => text.clone(),
        _ => return None,
    };
    let major = map[*major].as_number().filter(|number| !number.is_f64())?;
    Some(format!("{major}.{minor}"))
}

/// The description of an event. If space is short, `extra` is dropped first, and then `body` is truncated.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Phrase {
    /// The essential part: `sends Prepare`.
    pub(super) head: String,
    /// The details: `ballot=1.0`.
    pub(super) body: String,
    /// An essential part that follows the details: `→ a1 a2 a3`.
    pub(super) tail: String,
    /// An optional remark, shown only if everything fits.
    pub(super) extra: String,
}

impl Phrase {
    /// Creates a phrase that has only a `head`.
    pub(super) fn of(head: impl Into<String>) -> Self {
        Phrase { head: head.into(), ..Phrase::default() }
    }

    /// Returns the width of the phrase without `extra`.
    pub(super) fn len(&self) -> usize {
        len(&join(&[&self.head, &self.body, &self.tail]))
    }

    /// Returns the width of the essential parts, `head` and `tail`, which are truncated only as a last
    /// resort.
    pub(super) fn essential_len(&self) -> usize {
        len(&join(&[&self.head, &self.tail]))
    }

    /// Formats the phrase in at most `max_lines` lines of `max_width` columns. Further lines are indented.
    pub(super) fn fit_lines(&self, max_width: usize, max_lines: usize) -> Vec<String> {
        if self.len() <= max_width || max_lines == 1 {
            return vec![self.fit(max_width)];
        }
        let max_width = max_width.saturating_sub(2);
        let essential = Phrase { extra: String::new(), ..self.clone() };
        let mut length = max_width * max_lines;
        let mut lines = wrap(&essential.fit(length), max_width);
        // Lines end at spaces, so they hold less than their full width.
        while lines.len() > max_lines {
            length = length * 9 / 10;
            lines = wrap(&essential.fit(length), max_width);
        }
        for line in &mut lines[1..] {
            line.insert_str(0, "  ");
        }
        lines
    }

    /// Formats the phrase in at most `max_width` columns.
    pub(super) fn fit(&self, max_width: usize) -> String {
        let all = join(&[&self.head, &self.body, &self.tail, &self.extra]);
        if len(&all) <= max_width {
            return all;
        }
        let without = self.essential_len();
        // A body truncated to fewer than 4 columns is unreadable, so omit it.
        let body = match max_width.saturating_sub(without + 1) {
            0..4 if len(&self.body) > 4 => String::new(),
            left => truncate_fields(&self.body, left),
        };
        truncate(&join(&[&self.head, &body, &self.tail]), max_width)
    }
}

/// Joins the non-empty parts with spaces.
fn join(parts: &[&str]) -> String {
    parts.iter().filter(|part| !part.is_empty()).copied().collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn json_message_bodies_are_formatted_in_compact_notation() {
        for (body, expected) in [
            (json!({"ballot": {"round": 1, "proposer": 0}, "value": "red"}), "ballot=1.0 value=red"),
            (json!({"ballot": {"round": 1, "proposer": "p1"}}), "ballot=1.p1"),
            (json!({"round": 1, "proposer": 0}), "proposer=0 round=1"),
            (json!({"matched": {"a1": 3, "a2": 5}}), "matched={a1=3 a2=5}"),
            (json!({"accepted": null, "ok": true}), "accepted=- ok=true"),
            (json!({"op": {"Put": {"key": "x", "to": 1}}}), "op=Put(key=x to=1)"),
            (json!({"entries": [{"term": 1, "index": 2}, []], "name": ""}), "entries=[1.2 []] name=''"),
            (json!({"term": {"term": 1.5, "x": 1}}), "term={term=1.5 x=1}"),
            (json!("as is"), "as is"),
            (json!({"Prepare": {"n": 1}}), "n=1"),
            (json!("Prepare"), ""),
            (json!({}), ""),
        ] {
            let mut shown = fields("Prepare", Some(&body));
            // The order of an object's fields depends on serde_json's `preserve_order` feature.
            if shown == "round=1 proposer=0" {
                shown = "proposer=0 round=1".to_owned();
            }
            assert_eq!(shown, expected, "of {body}");
        }
    }

    #[test]
    fn a_long_event_description_loses_its_details_before_its_essential_parts() {
        let phrase = Phrase {
            head: "Accept".into(),
            body: "value=red".into(),
            tail: "→ a1".into(),
            extra: "(late)".into(),
        };
        assert_eq!(phrase.fit(80), "Accept value=red → a1 (late)");
        assert_eq!(phrase.fit(21), "Accept value=red → a1");
        assert_eq!(phrase.fit(18), "Accept value… → a1");
        assert_eq!(phrase.fit(12), "Accept → a1");
        assert_eq!(phrase.fit(5), "Acce…");
        assert_eq!(phrase.fit(0), "");
    }

    #[test]
    fn truncate_fields_drops_a_field_whose_key_does_not_fit() {
        assert_eq!(truncate_fields("heat=1 term=1000", 10), "heat=1 …");
        assert_eq!(truncate_fields("heat=1 term=1000", 14), "heat=1 term=1…");
        assert_eq!(truncate_fields("two words", 9), "two words");
    }

    #[test]
    fn a_truncated_node_name_keeps_its_number() {
        assert_eq!(truncate_name("subscriber10", 7), "subs…10");
        assert_eq!(truncate_name("node10", 7), "node10");
    }

    #[test]
    fn wrap_splits_words_longer_than_a_line() {
        assert_eq!(wrap("one two  threefour", 5), ["one", "two", "three", "four"]);
        assert_eq!(wrap("abcdef", 0), ["a", "b", "c", "d", "e", "f"]);
        assert_eq!(wrap("", 5), [""]);
    }

    #[test]
    fn wrap_lines_preserves_line_breaks() {
        assert_eq!(
            wrap_lines("one\n  two  three\nfour five six", 12),
            ["one", "  two  three", "four five", "  six"]
        );
        assert!(wrap_lines("", 5).is_empty());
    }
}
