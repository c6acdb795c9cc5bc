//! JSON with a size limit, in which an unknown field is an error. Lab 11's typed messages use it too. Provided code.

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::io;

/// Encodes `value`. It gives up early on a huge value, which could block a member for an election timeout.
///
/// # Errors
/// Fails if JSON cannot represent the value, or needs more than `max_bytes`. The message lacks its subject, as in
/// "has 120 bytes, and the limit is 100".
pub fn encode<T: Serialize>(value: &T, max_bytes: usize) -> Result<String, String> {
    // Unlike JSON, postcard measures a string without reading it.
    if let Ok(bytes) = postcard::experimental::serialized_size(value)
        && bytes > max_bytes
    {
        return Err(format!("has {bytes} bytes, and the limit is {max_bytes}"));
    }
    let mut buffer = BoundedBuffer { bytes: Vec::new(), max_bytes };
    match serde_json::to_writer(&mut buffer, value) {
        Ok(()) => Ok(String::from_utf8(buffer.bytes).expect("JSON is UTF-8")),
        Err(error) if error.is_io() => {
            Err(format!("is too large as JSON, where the limit is {max_bytes} bytes"))
        }
        Err(error) => Err(format!("cannot be encoded as JSON: {error}")),
    }
}

struct BoundedBuffer {
    bytes: Vec<u8>,
    max_bytes: usize,
}

impl io::Write for BoundedBuffer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.bytes.len() + bytes.len() > self.max_bytes {
            return Err(io::ErrorKind::QuotaExceeded.into());
        }
        self.bytes.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Decodes `json`.
///
/// # Errors
/// Fails if it is not a `T`, or has a field that `T` would ignore.
pub fn decode<T: Serialize + DeserializeOwned>(json: &str) -> Result<T, String> {
    let mut deserializer = serde_json::Deserializer::from_str(json);
    let mut unknown = None;
    let decoded = serde_ignored::deserialize(&mut deserializer, |path| {
        if let serde_ignored::Path::Map { key, .. } = path {
            unknown.get_or_insert(key);
        }
    });
    let value = decoded.map_err(|error| error.to_string())?;
    deserializer.end().map_err(|error| error.to_string())?;

    match unknown.or_else(|| ignored_buffered_field(json, &value)) {
        Some(field) => Err(format!("unknown field `{field}`")),
        None => Ok(value),
    }
}

/// Returns a field of `json` that had no effect on `decoded`.
///
/// serde buffers the fields of a type with `tag`, `untagged` or `flatten`, which hides them from `serde_ignored`. An
/// unknown field is missing when `decoded` is encoded again. So is a known one with an `alias` or `skip_serializing_if`,
/// but replacing its value changes the result.
fn ignored_buffered_field<T: Serialize + DeserializeOwned>(json: &str, decoded: &T) -> Option<String> {
    let encoded = serde_json::to_string(decoded).ok()?;
    if encoded == json {
        return None;
    }
    let original: Value = serde_json::from_str(json).ok()?;
    let encoded: Value = serde_json::from_str(&encoded).ok()?;
    let mut missing = BTreeMap::new();
    collect_missing_fields(&original, &encoded, "", &mut missing);

    for (name, pointer) in missing {
        let mut altered = original.clone();
        *altered.pointer_mut(&pointer)? = json!([{ "another": ["value"] }]);
        if let Ok(other) = serde_json::from_value::<T>(altered)
            && serde_json::from_str::<Value>(&serde_json::to_string(&other).ok()?).ok()? == encoded
        {
            return Some(name);
        }
    }
    None
}

/// Adds each field name of `original` that `encoded` lacks to `missing`, with a JSON pointer (RFC 6901) to one such field.
fn collect_missing_fields(
    original: &Value,
    encoded: &Value,
    pointer: &str,
    missing: &mut BTreeMap<String, String>,
) {
    match (original, encoded) {
        (Value::Object(fields), Value::Object(kept)) => {
            for (name, value) in fields {
                let pointer = format!("{pointer}/{}", name.replace('~', "~0").replace('/', "~1"));
                if let Some(kept) = kept.get(name) {
                    collect_missing_fields(value, kept, &pointer, missing);
                } else {
                    missing.insert(name.clone(), pointer);
                }
            }
        }
        (Value::Array(items), Value::Array(kept)) => {
            for (index, (item, kept)) in items.iter().zip(kept).enumerate() {
                collect_missing_fields(item, kept, &format!("{pointer}/{index}"), missing);
            }
        }
        _ => {}
    }
}
