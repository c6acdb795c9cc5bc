//! Writes JSON values as block-style YAML.

use serde_json::Value;

/// Formats `value` as one YAML document.
pub fn text(value: &Value) -> String {
    block(value, 0).unwrap_or_else(|| inline(value))
}

/// Formats a sequence or mapping at `indent`. Returns `None` for a scalar or an empty collection.
fn block(value: &Value, indent: usize) -> Option<String> {
    match value {
        Value::Object(fields) if !fields.is_empty() => {
            Some(fields.iter().map(|(key, value)| mapping_entry(key, value, indent)).collect())
        }
        Value::Array(items) if !items.is_empty() => {
            Some(items.iter().map(|item| sequence_item(item, indent)).collect())
        }
        _ => None,
    }
}

fn mapping_entry(key: &str, value: &Value, indent: usize) -> String {
    let key = quoted_if_needed(key);
    // A sequence is indented to the same level as its key.
    let value_indent = if value.is_array() { indent } else { indent + 2 };
    match block(value, value_indent) {
        Some(lines) => format!("{:indent$}{key}:\n{lines}", ""),
        None => format!("{:indent$}{key}: {}", "", inline(value)),
    }
}

fn sequence_item(item: &Value, indent: usize) -> String {
    let lines = block(item, indent + 2).unwrap_or_else(|| inline(item));
    // An item starts on the same line as its dash.
    format!("{:indent$}- {}", "", lines.trim_start())
}

/// Formats a value inline, followed by a newline.
fn inline(value: &Value) -> String {
    match value {
        Value::String(text) => format!("{}\n", quoted_if_needed(text)),
        _ => format!("{value}\n"),
    }
}

/// Leaves `text` unquoted if every YAML parser reads it as a string. Otherwise uses JSON quoting, which is
/// valid YAML.
fn quoted_if_needed(text: &str) -> String {
    let plain = text.starts_with(|first: char| first.is_ascii_alphabetic() || first == '/')
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "_-./".contains(c));
    let lower = text.to_ascii_lowercase();
    let is_keyword = ["true", "false", "null", "yes", "no", "on", "off", "y", "n"].contains(&&*lower);
    if plain && !is_keyword { text.to_owned() } else { Value::from(text).to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn formats_mappings_sequences_and_quoted_strings() {
        let value = json!({
            "apiVersion": "v1",
            "empty": {},
            "n": "no",
            "port": 5555,
            "list": [{"name": "a", "args": ["node", "a$(X)", "--peers"]}, "10", []],
        });
        assert_eq!(
            text(&value),
            "apiVersion: v1\nempty: {}\n\"n\": \"no\"\nport: 5555\nlist:\n- name: a\n  args:\n  - node\n  - \"a$(X)\"\n  - \"--peers\"\n- \"10\"\n- []\n"
        );
    }
}
