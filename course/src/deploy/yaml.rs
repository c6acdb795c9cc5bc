//! Values as YAML, in blocks as people write it.

use serde_json::Value;

/// A document.
pub fn text(value: &Value) -> String {
    block(value, 0).unwrap_or_else(|| flat(value))
}

/// The lines of a list or a table below `indent`; `None` for a value that fits into one line.
fn block(value: &Value, indent: usize) -> Option<String> {
    let field = |(key, value): (&String, &Value)| {
        // A list under a key has no more indentation than the key.
        let deeper = if value.is_array() { indent } else { indent + 2 };
        let value =
            block(value, deeper).map_or_else(|| format!(" {}", flat(value)), |lines| format!("\n{lines}"));
        format!("{:indent$}{}:{value}", "", word(key))
    };
    // The item's first line follows its dash.
    let item = |item| {
        format!("{:indent$}- {}", "", block(item, indent + 2).unwrap_or_else(|| flat(item)).trim_start())
    };
    match value {
        Value::Object(fields) if !fields.is_empty() => Some(fields.iter().map(field).collect()),
        Value::Array(items) if !items.is_empty() => Some(items.iter().map(item).collect()),
        _ => None,
    }
}

/// A value as the end of a line.
fn flat(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), word) + "\n"
}

/// Text without quotes where every YAML parser reads it as text, else with JSON's, which are valid in YAML too.
fn word(text: &str) -> String {
    let plain = text.starts_with(|first: char| first.is_ascii_alphabetic() || first == '/')
        && text.chars().all(|letter| letter.is_ascii_alphanumeric() || "_-./".contains(letter));
    let lower = text.to_ascii_lowercase();
    let is_other = ["true", "false", "null", "yes", "no", "on", "off", "y", "n"].contains(&&*lower);
    if plain && !is_other { text.to_owned() } else { Value::from(text).to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn blocks_lists_and_words() {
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
