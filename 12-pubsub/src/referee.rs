//! The lease service, which elects the leader of each broker group.
//!
//! A paused leader cannot know that its lease has expired. Each new leader therefore gets a higher **epoch**,
//! which it attaches to its messages as a fencing token, and readers reject messages from lower epochs.

use crate::directory::Answer;
use serde::{Deserialize, Serialize};
use simnet::{NodeId, Time};
use std::collections::BTreeMap;
use std::time::Duration;

/// The part of a group's lease that must survive a crash of the lease service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Reign {
    /// The latest epoch that was granted.
    pub epoch: u64,
    /// The broker that it was granted to.
    pub leader: NodeId,
}

/// The lease service's state for all groups.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Referee {
    /// The duration of a lease, counted from its grant or last renewal.
    election: Duration,
    /// For each group, the current epoch and leader, and the time at which the lease expires.
    groups: BTreeMap<u32, (Reign, Time)>,
}

impl Referee {
    /// Creates a lease service whose leases last for `election`.
    pub fn new(election: Duration) -> Self {
        Referee { election, groups: BTreeMap::new() }
    }

    /// Restores the epochs from stable storage after a restart. The old expiry times are unknown, so every
    /// lease restarts at `now`.
    pub fn start(&mut self, reigns: BTreeMap<u32, Reign>, now: Time) {
        let until = now + self.election;
        self.groups = reigns.into_iter().map(|(group, reign)| (group, (reign, until))).collect();
    }

    /// Returns the state that must be synced to stable storage before a reply is sent.
    pub fn reigns(&self) -> BTreeMap<u32, Reign> {
        self.groups.iter().map(|(group, (reign, _))| (*group, *reign)).collect()
    }

    /// Grants or renews the leadership lease of `group` for the broker `node`, and returns the current leader
    /// and epoch. `holding` is the epoch in which `node` believes it leads.
    ///
    /// - The current leader renews its lease by passing the current epoch, which then stays the same. It
    ///   may do so after the lease has expired, unless another broker has been granted it.
    /// - A leader that has restarted, and so passes no epoch or another one, is granted a new lease at once.
    /// - Any other broker is granted the lease only once it has expired, that is, from the instant `until`
    ///   on. An earlier request changes nothing.
    ///
    /// Every grant increments the epoch, so the first leader of a group has epoch 1. After a grant or a
    /// renewal, the lease expires at `now + self.election`.
    pub fn ask(&mut self, group: u32, node: NodeId, holding: Option<u64>, now: Time) -> Answer {
        let first = (Reign { epoch: 0, leader: node }, Time::ZERO);
        let (reign, until) = self.groups.entry(group).or_insert(first);
        // solution: begin — Part D: grant or renew the leadership lease
        let is_renewal = reign.leader == node && holding == Some(reign.epoch);
        if !is_renewal && (now >= *until || reign.leader == node) {
            *reign = Reign { epoch: reign.epoch + 1, leader: node };
        }
        if reign.leader == node {
            *until = now + self.election;
        }
        // solution: end
        let left_ms = (*until - now).as_millis() as u32;
        Answer::Led { group, epoch: reign.epoch, leader: reign.leader, left_ms }
    }
}
