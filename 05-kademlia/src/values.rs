//! A node's local key-value store, in which every value has an expiration time (§2.5).
//!
//! Every publication starts with the same TTL, and nodes forward a value with the TTL that remains.
//!
//! # Properties for Part E
//!
//! 1. **The latest publication of a key wins**, in whatever order the copies arrive. Old copies keep circulating
//!    for hours after an update.
//! 2. **Other nodes cannot exhaust the store.** It never holds more than [`MOST`] values. That limit never costs it
//!    a value that it already has, or an update of one.
//! 3. **A value is returned for its whole TTL, and no longer**, although the timer that deletes it may fire late.
//!
//! # Choice that the tests fix
//!
//! - A copy that is exactly as old as the stored value is refused.

use crate::id::Id;
use crate::value::Value;
use serde::{Deserialize, Serialize};
use simnet::Time;
use std::collections::BTreeMap;

/// The maximum number of values per node. At [`Value::MAX_BYTES`] each, they take 128 MiB.
pub const MOST: usize = 16_384;

/// A stored value and its expiration time.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Kept {
    /// The payload.
    pub value: Value,
    /// The first instant at which the value is no longer valid.
    pub expires: Time,
}

/// The replicas and cached copies that a node stores, by key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Values(BTreeMap<Id, Kept>);

impl Values {
    /// Handles a copy of `value` that is valid until `expires`, with properties 1 and 2. Returns whether it was
    /// stored under `key`.
    pub fn store(&mut self, key: Id, value: Value, expires: Time) -> bool {
        // solution: begin — Part E: keep the value that was published last
        let is_new = match self.0.get(&key) {
            None => self.0.len() < MOST,
            Some(kept) => kept.expires < expires,
        };
        if is_new {
            self.0.insert(key, Kept { value, expires });
        }
        is_new
        // solution: end
    }

    /// Returns whether a value of `size` bytes under `key` is within the limits on size and count.
    pub fn has_room(&self, key: Id, size: usize) -> bool {
        size <= Value::MAX_BYTES && (self.0.len() < MOST || self.0.contains_key(&key))
    }

    /// Returns the value that `key` has at time `now`, if any, with property 3.
    pub fn get(&self, key: Id, now: Time) -> Option<&Kept> {
        // solution: begin — Part E: get an unexpired value
        self.0.get(&key).filter(|kept| now < kept.expires)
        // solution: end
    }

    /// Deletes the value under `key` if it has expired.
    pub fn expire(&mut self, key: Id, now: Time) {
        if self.get(key, now).is_none() {
            self.0.remove(&key);
        }
    }

    /// Returns all values in key order, including expired ones that have not been deleted yet.
    pub fn iter(&self) -> impl Iterator<Item = (&Id, &Kept)> {
        self.0.iter()
    }
}
