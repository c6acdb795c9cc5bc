//! How a message becomes bytes, and how its receiver checks that it has decoded all of them. Provided code.
//!
//! Messages are CBOR (RFC 8949), which stores the names of fields and variants, and the kind of each value. serde still
//! ignores unknown fields and rounds an `f64` to an `f32`. The receiver therefore encodes the result again, and refuses
//! the message unless everything that was sent reappears.

use ciborium::Value;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};

/// The tag that marks data as CBOR, so that a message in another encoding is not mistaken for one.
const PREFIX: &[u8] = b"\xd9\xd9\xf7";
/// CBOR's tag for embedded JSON. [`Json`](crate::Json) checks that text itself.
pub(super) const JSON_TAG: u64 = 262;

/// Encodes `message`, or returns the error of its `Serialize`.
pub(super) fn encode<T: Serialize>(message: &T) -> Result<Vec<u8>, String> {
    let mut bytes = PREFIX.to_vec();
    ciborium::into_writer(message, &mut bytes).map_err(|error| match error {
        ciborium::ser::Error::Value(why) => why,
        ciborium::ser::Error::Io(error) => error.to_string(),
    })?;
    Ok(bytes)
}

/// Decodes a message, or returns `None` unless a `T` holds all of it.
pub(super) fn decode<T: Serialize + DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    let message: T = read(bytes)?;
    let again = encode(&message).ok()?;
    if again == bytes {
        return Some(message);
    }

    // The order of fields, or of a set's items, may differ, and `T` may have further fields with defaults.
    let sent = count_parts(&read(bytes)?);
    let kept = count_parts(&read(&again)?);
    let is_complete = sent.iter().all(|(part, count)| kept.get(part) >= Some(count));
    if is_complete { Some(message) } else { None }
}

/// Decodes `bytes`, which must end with the value.
fn read<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    let mut rest = bytes.strip_prefix(PREFIX)?;
    // A type that borrows a string while it is decoded needs room for the longest one.
    let mut scratch = vec![0; rest.len()];
    let value = ciborium::from_reader_with_buffer(&mut rest, &mut scratch).ok()?;
    if rest.is_empty() { Some(value) } else { None }
}

/// Counts the parts of `root` by their hashes. A hash covers the keys that lead to the part, and a scalar's value.
fn count_parts(root: &Value) -> BTreeMap<u64, usize> {
    let mut counts = BTreeMap::new();
    let mut unvisited = vec![(root, 0)];
    while let Some((value, path)) = unvisited.pop() {
        let part = match value {
            Value::Array(items) => {
                unvisited.extend(items.iter().map(|item| (item, extend(path, &Value::Null))));
                path
            }
            Value::Map(entries) => {
                unvisited.extend(entries.iter().map(|(key, item)| (item, extend(path, key))));
                path
            }
            Value::Tag(JSON_TAG, _) => extend(path, &Value::Tag(JSON_TAG, Box::new(Value::Null))),
            scalar => extend(path, scalar),
        };
        *counts.entry(part).or_default() += 1;
    }
    counts
}

/// Returns the hash of `path` followed by `value`.
fn extend(path: u64, value: &Value) -> u64 {
    let mut hasher = DefaultHasher::new();
    (path, encode(value).ok()).hash(&mut hasher);
    hasher.finish()
}
