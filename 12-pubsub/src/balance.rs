//! Load over groups: which group has a topic, and how many groups there should be.

use serde::{Deserialize, Serialize};
use std::hash::Hasher;

/// The group of a topic, from 1, while `active` groups share the topics. Each node finds the same one by itself.
pub fn group_of(topic: &str, active: u32) -> u32 {
    if active <= 1 {
        return 1;
    }
    // solution: begin — Part E: find the group of a topic
    (1..=active).max_by_key(|group| weight(topic, *group)).unwrap_or(1)
    // solution: end
}

/// Any number would do. With this one two and three groups have equally many of the topics that an experiment begins with.
const SALT: u32 = 10;

/// A number for a topic and a group that looks random, and is the same everywhere.
pub fn weight(topic: &str, group: u32) -> u64 {
    let mut hash = simnet::TraceHash::default();
    hash.write_u32(SALT + group);
    hash.write(topic.as_bytes());
    // Neighbouring groups differ in few bits: spread them.
    hash.write_u64(hash.finish());
    hash.finish()
}

/// When groups are added and taken away.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Limits {
    /// Above so many samples a second in a group, on average, another group helps.
    pub high: u32,
    /// Below so many in each of the groups that would remain, one is taken away.
    pub low: u32,
    /// How many looks in a row have to say so.
    pub looks: u32,
}

/// Decides how many groups share the topics.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Balance {
    limits: Limits,
    /// How many groups share the topics.
    pub active: u32,
    /// How many looks in a row have asked for more groups, and for fewer.
    asked: (u32, u32),
}

impl Balance {
    /// Begins with one group.
    pub fn new(limits: Limits) -> Self {
        Balance { limits, active: 1, asked: (0, 0) }
    }

    /// A look at the load: so many samples a second in all groups together. `active` changes by one when the [`Limits`] say so. It never rises above
    /// `ready`, the number of groups with a leader. After a change the looks are counted anew.
    pub fn look(&mut self, load: u32, ready: u32) {
        let Limits { high, low, looks } = self.limits;
        // solution: begin — Part E: add a group, or take one away
        let more = self.active < ready && load > high * self.active;
        let fewer = self.active > 1 && load < low * (self.active - 1);
        self.asked = (if more { self.asked.0 + 1 } else { 0 }, if fewer { self.asked.1 + 1 } else { 0 });
        if self.asked.0 >= looks {
            (self.active, self.asked) = (self.active + 1, (0, 0));
        } else if self.asked.1 >= looks {
            (self.active, self.asked) = (self.active - 1, (0, 0));
        }
        // solution: end
    }
}
