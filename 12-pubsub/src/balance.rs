//! Load balancing: which broker group serves a topic, and how many groups are in use.

use serde::{Deserialize, Serialize};
use std::hash::Hasher;

/// Returns the group, from 1 to `active`, that serves `topic` while `active` groups are in use.
///
/// The result depends only on the arguments, so all nodes agree on it without communicating. Of 1,000 topics,
/// each group must get its even share to within 25%. When `active` grows by one, a topic either stays in its
/// group or moves to the new one, which takes topics from each of the others. Rendezvous hashing with
/// [`weight`] has these properties.
pub fn group_of(topic: &str, active: u32) -> u32 {
    if active <= 1 {
        return 1;
    }
    // solution: begin — Part E: find the group of a topic
    (1..=active).max_by_key(|group| weight(topic, *group)).unwrap_or(1)
    // solution: end
}

/// An arbitrary constant, chosen so that the default topics are split evenly among two or three groups.
const SALT: u32 = 10;

/// Hashes a topic and a group to a pseudo-random weight, which is the same on every node.
pub fn weight(topic: &str, group: u32) -> u64 {
    let mut hash = simnet::TraceHash::default();
    hash.write_u32(SALT + group);
    hash.write(topic.as_bytes());
    // Hash again, because the inputs of consecutive groups differ in only a few bits.
    hash.write_u64(hash.finish());
    hash.finish()
}

/// The thresholds for adding and removing a group. The gap between them provides hysteresis.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Limits {
    /// A group is added if the mean load per active group exceeds this many samples per second.
    pub high: u32,
    /// A group is removed if the mean load of the remaining groups would be below this many samples per
    /// second.
    pub low: u32,
    /// How many consecutive load measurements must cross `high` or `low` before a group is added or removed.
    pub looks: u32,
}

/// Decides how many broker groups are in use.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Balance {
    limits: Limits,
    /// The number of groups that currently serve topics, at least 1.
    pub active: u32,
    /// The number of consecutive measurements above the high threshold, and below the low threshold.
    streaks: (u32, u32),
}

impl Balance {
    /// Creates a balancer with one active group.
    pub fn new(limits: Limits) -> Self {
        Balance { limits, active: 1, streaks: (0, 0) }
    }

    /// Records a measurement of `load`, the samples per second of all groups together.
    ///
    /// `active` changes by one once `looks` consecutive measurements have crossed the same threshold of
    /// [`Limits`]. A load exactly at a threshold does not cross it. After a change, counting starts again
    /// from 0. `active` is never raised above `ready`, the number of groups that have a leader, and never
    /// lowered below 1. If another group becomes ready while the load stays above `high`, it is added after at
    /// most `looks` further measurements.
    pub fn look(&mut self, load: u32, ready: u32) {
        let Limits { high, low, looks } = self.limits;
        // solution: begin — Part E: scale the number of groups with the load
        let more = self.active < ready && load > high * self.active;
        let fewer = self.active > 1 && load < low * (self.active - 1);
        let (above, below) = &mut self.streaks;
        *above = if more { *above + 1 } else { 0 };
        *below = if fewer { *below + 1 } else { 0 };

        if *above >= looks {
            self.active += 1;
            self.streaks = (0, 0);
        } else if *below >= looks {
            self.active -= 1;
            self.streaks = (0, 0);
        }
        // solution: end
    }
}
