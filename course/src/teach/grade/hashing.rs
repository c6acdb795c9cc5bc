//! The digest with which grading recognizes unchanged inputs.

use std::hash::{DefaultHasher, Hash, Hasher};

/// Returns a hash for use as a cache key. The hash is not cryptographic.
pub fn digest(parts: &impl Hash) -> String {
    let mut hasher = DefaultHasher::new();
    parts.hash(&mut hasher);
    format!("{:016x}", hasher.finish())
}
