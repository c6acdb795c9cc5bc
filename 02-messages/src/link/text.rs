//! Bytes in a message: as they are on the wire, as text in traces and pictures where they are text. Given whole.

use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;

/// Writes bytes. Used by serde.
pub fn serialize<S: Serializer>(bytes: &[u8], serializer: S) -> Result<S::Ok, S::Error> {
    match std::str::from_utf8(bytes) {
        Ok(text) if serializer.is_human_readable() => serializer.serialize_str(text),
        Err(_) if serializer.is_human_readable() => bytes.serialize(serializer),
        _ => serializer.serialize_bytes(bytes),
    }
}

/// Reads what [`serialize`] has written. Used by serde.
pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<u8>, D::Error> {
    if !deserializer.is_human_readable() {
        return <&[u8]>::deserialize(deserializer).map(<[u8]>::to_vec);
    }
    match Value::deserialize(deserializer)? {
        Value::String(text) => Ok(text.into_bytes()),
        list => Vec::deserialize(&list).map_err(|_| {
            Error::custom(format!("bytes must be text, or a list of numbers from 0 to 255, got {list}"))
        }),
    }
}
