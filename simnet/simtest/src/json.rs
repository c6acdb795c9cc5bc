//! Reads JSON text without converting its numbers. [`Value`] would round integers of more than 64 bits, and
//! can change the last digit of a float.

use serde::de::IgnoredAny;
use serde_json::{Deserializer, Value};
use std::collections::BTreeMap;

/// [`canonical`] leaves values that are nested more deeply as they are, which bounds its stack.
const MAX_DEPTH: usize = 64;

/// Returns the texts inside an array or object: the items, or the names and values in turn.
fn parts(text: &str) -> impl Iterator<Item = &str> {
    let mut rest = text;
    std::iter::from_fn(move || {
        // Each part follows an opening bracket or a separator.
        let next = rest.trim_start().strip_prefix(['[', '{', ',', ':'])?;
        // Parse one value, only to find out where it ends.
        let mut values = Deserializer::from_str(next).into_iter::<IgnoredAny>();
        values.next()?.ok()?;
        let (part, after_part) = next.split_at(values.byte_offset());
        rest = after_part;
        Some(part.trim_start())
    })
}

/// Returns the name and the unparsed value of each field, or nothing if `object` is not an object.
pub(crate) fn fields(object: &str) -> impl Iterator<Item = (String, &str)> {
    let is_object = object.trim_start().starts_with('{');
    let mut names_and_values = parts(if is_object { object } else { "" });
    std::iter::from_fn(move || {
        let name = serde_json::from_str(names_and_values.next()?).ok()?;
        let value = names_and_values.next()?;
        Some((name, value))
    })
}

/// Returns the unparsed value of the field `key` of a JSON object.
pub(crate) fn raw_field<'a>(object: &'a str, key: &str) -> Option<&'a str> {
    fields(object).find(|(name, _)| name == key).map(|(_, value)| value)
}

/// Returns whether the JSON text `value` is an integer, of any size.
pub(crate) fn is_integer(value: &str) -> bool {
    value.bytes().all(|byte| byte.is_ascii_digit() || byte == b'-')
}

/// Returns a text that is the same for equal values, whatever their whitespace, escapes and order of fields.
/// As in Maelstrom, an integer never equals a float. `value` must be valid JSON without leading whitespace.
pub(crate) fn canonical(value: &str) -> String {
    canonical_at(value, 0)
}

fn canonical_at(value: &str, depth: usize) -> String {
    match value.bytes().next() {
        Some(b'[') if depth < MAX_DEPTH => {
            let items: Vec<String> = parts(value).map(|item| canonical_at(item, depth + 1)).collect();
            format!("[{}]", items.join(","))
        }
        Some(b'{') if depth < MAX_DEPTH => {
            let sorted: BTreeMap<_, _> = fields(value).collect();
            let mut entries = Vec::with_capacity(sorted.len());
            for (name, value) in sorted {
                entries.push(format!("{}:{}", Value::from(name), canonical_at(value, depth + 1)));
            }
            format!("{{{}}}", entries.join(","))
        }
        Some(b'"') => match serde_json::from_str::<Value>(value) {
            Ok(text) => text.to_string(),
            Err(_) => value.to_string(),
        },
        _ => match value.parse::<f64>() {
            Ok(float) if float.is_finite() && value.contains(['.', 'e', 'E']) => format!("{float:?}"),
            _ => value.to_string(),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn raw_field_returns_the_exact_text_of_a_top_level_field() {
        let object =
            r#" { "a" : {"id": 1, "s": "}\""} , "id":340282366920938463463374607431768211455,"z":true}"#;
        assert_eq!(raw_field(object, "id"), Some("340282366920938463463374607431768211455"));
        assert_eq!(raw_field(object, "a"), Some(r#"{"id": 1, "s": "}\""}"#));
        assert_eq!(raw_field(object, "z"), Some("true"));
        assert_eq!(raw_field(object, "s"), None);
        assert_eq!(raw_field(r#"["a",1]"#, "a"), None);
    }

    #[test]
    fn canonical_text_ignores_notation_but_not_digits() {
        let value = r#"{"b": [1.50, 1e2, 100, true, [ ], {}], "a" : "\u0041", "c": 18446744073709551617}"#;
        assert_eq!(canonical(value), r#"{"a":"A","b":[1.5,100.0,100,true,[],{}],"c":18446744073709551617}"#);
        let deep = "[".repeat(10_000) + &"]".repeat(10_000);
        assert_eq!(canonical(&deep), deep);
    }
}
