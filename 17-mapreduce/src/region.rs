//! The encoding of map output. Provided code.

use crate::functions::KeyValue;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::fmt::Write;
use std::sync::Arc;

/// The size up to which a region fits into a message of 8 MB.
const MAX_BYTES: usize = 7_900_000;

/// The pairs that one map task has produced for one partition. A region may be empty, and is cheap to clone.
///
/// Each pair is one line of text, which takes far less memory than a `String` for each key. The line has the key, a
/// space and the value. If the value has white space, it has the key, a tab and the value as a JSON string.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Region(Arc<str>);

impl Region {
    /// Encodes `pairs`.
    pub(crate) fn new(pairs: &[KeyValue]) -> Self {
        let mut text = String::new();
        for KeyValue { key, value } in pairs {
            assert!(!key.contains('\n'), "a key has no line break, got {key:?}");
            let written = if value.contains(char::is_whitespace) {
                writeln!(text, "{key}\t{}", serde_json::Value::from(value.as_str()))
            } else {
                writeln!(text, "{key} {value}")
            };
            written.expect("writing to a string cannot fail");
        }
        assert!(
            text.len() <= MAX_BYTES,
            "a region has {} bytes, but the limit is {MAX_BYTES}; next: emit less for one split, or use more keys",
            text.len()
        );
        Region(text.into())
    }

    /// Decodes the keys and their values.
    pub(crate) fn pairs(&self) -> impl Iterator<Item = (&str, Cow<'_, str>)> {
        self.0.lines().map(|line| {
            if let Some((key, json)) = line.split_once('\t')
                && let Ok(value) = serde_json::from_str(json)
            {
                return (key, Cow::Owned(value));
            }
            let (key, value) = line.rsplit_once(' ').expect("a line has a key and a value");
            (key, Cow::Borrowed(value))
        })
    }
}
