//! JSON with a size limit, in which an unknown field is an error. Lab 11's typed messages use it too. Provided code.

mod missing;
mod tree;
mod unskipped;

use missing::Field;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use tree::Node;
use unskipped::Unskipped;

/// The values with which a field is probed. A type that reads the field rejects one of them, or gives another result.
const PROBES: [&str; 2] = [r#"[{"another":["value"]}]"#, r#""another value""#];
/// How many fields of one name are probed, because each probe decodes the whole text.
const MAX_PROBED_FIELDS: usize = 8;

/// Encodes `value`. It gives up early on a huge value, which could block a member for an election timeout.
///
/// # Errors
/// Fails if JSON cannot represent the value, or needs more than `max_bytes`. The message lacks its subject, as in
/// "has 120 bytes, and the limit is 100".
pub fn encode<T: Serialize>(value: &T, max_bytes: usize) -> Result<String, String> {
    // Unlike JSON, postcard measures a string without reading it.
    if let Ok(bytes) = postcard::serialized_size(value)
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
/// Fails if it is not a `T`, or has a field that `T` neither reads nor writes.
pub fn decode<T: Serialize + DeserializeOwned>(json: &str) -> Result<T, String> {
    let mut deserializer = serde_json::Deserializer::from_str(json);
    let mut ignored = BTreeSet::new();
    let decoded = serde_ignored::deserialize(&mut deserializer, |path| {
        if let serde_ignored::Path::Map { key, .. } = path {
            ignored.insert(key);
        }
    });
    let value = decoded.map_err(|error| error.to_string())?;
    deserializer.end().map_err(|error| error.to_string())?;

    match unknown_field(json, &value, &ignored) {
        Some(field) => Err(format!("unknown field `{field}`")),
        None => Ok(value),
    }
}

/// Returns a field of `json` that is missing when `decoded` is encoded again, and that had no effect on `decoded`.
///
/// The names that serde has `ignored` do not decide this. They lack the fields of a type with `tag`, `untagged` or
/// `flatten`, which serde buffers, and include those that `T` only writes, as with `skip_deserializing`.
fn unknown_field<T: Serialize + DeserializeOwned>(
    json: &str,
    decoded: &T,
    ignored: &BTreeSet<String>,
) -> Option<String> {
    if serde_json::to_string(decoded).is_ok_and(|encoded| encoded == json) {
        return None;
    }
    let (Some(original), Some(encoded)) = (Node::parse(json), tree_of(decoded)) else {
        return ignored.first().cloned();
    };
    // This needs no probe, so it also works if each decoding gives another value, as with a random default.
    if let Some(name) = ignored.iter().find(|name| !encoded.contains_field(name)) {
        return Some(name.clone());
    }

    // With a random default, every probe would seem to have an effect.
    let again = serde_json::from_str::<T>(json).ok().and_then(|again| tree_of(&again));
    let is_repeatable = again.is_some_and(|again| again.hash == encoded.hash);

    // By name: the missing fields that `T` reads, as with an `alias`, and the fields with contents that it only writes.
    let mut read_counts: BTreeMap<&str, usize> = BTreeMap::new();
    let mut write_only_counts: BTreeMap<Option<&str>, usize> = BTreeMap::new();
    let mut write_only_end = 0;
    for Field { name, node, parent } in missing::fields(&original, &encoded) {
        let write_only_count = write_only_counts.entry(parent.name.as_deref()).or_default();
        if node.span.start < write_only_end || *write_only_count == MAX_PROBED_FIELDS {
            continue;
        }

        let read_count = read_counts.entry(name).or_default();
        let is_read = if is_repeatable && *read_count < MAX_PROBED_FIELDS {
            has_effect::<T>(json, node, &encoded)
        } else {
            !ignored.contains(name)
        };
        if is_read {
            *read_count += 1;
        } else if has_effect::<T>(json, parent, &encoded) {
            return Some(name.to_string());
        } else {
            *write_only_count += 1;
            write_only_end = parent.span.end;
        }
    }
    None
}

/// Returns whether replacing `node` in `json` changes the decoded value, whose tree is `encoded`.
fn has_effect<T: Serialize + DeserializeOwned>(json: &str, node: &Node, encoded: &Node) -> bool {
    PROBES.iter().any(|probe| {
        let altered = [&json[..node.span.start], probe, &json[node.span.end..]].concat();
        let Ok(other) = serde_json::from_str::<T>(&altered) else { return true };
        tree_of(&other).is_none_or(|other| other.hash != encoded.hash)
    })
}

/// Returns a tree with every field that `value` can write.
fn tree_of<T: Serialize>(value: &T) -> Option<Node> {
    Node::parse(&serde_json::to_string(&Unskipped(value)).ok()?)
}
