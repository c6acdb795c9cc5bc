//! [Admission control](simnet::admission) for transactions. Provided code.
//!
//! A transaction's timeout starts when it is admitted, and only as many are admitted as can finish well within it.
//! Transactions wait in separate **lanes**, so that a group that is slow or down does not delay the transactions of
//! other groups, and large values do not delay small ones.
//!
//! A burst may wait for a whole timeout. Once a transaction has waited in vain, its lane is **overloaded**, and new ones
//! wait only briefly. Otherwise each would begin just before its client gives up.

use crate::placement::GroupId;
use simnet::Time;
use simnet::admission::{Decision, Queue, Window};
use std::collections::BTreeMap;
use std::time::Duration;

/// The bytes that each lane may always have in progress. All lanes may share one slow link, so this is small.
const MIN_WINDOW_BYTES: usize = 4 << 10;
/// The size above which a transaction uses the lane for large ones.
const LARGE_BYTES: usize = 4 << 10;
/// The approximate size of a transaction's commands and responses, apart from its keys and values.
const OVERHEAD_BYTES: usize = 64;
/// On a busy link, a transaction should take its timeout divided by this number.
const DELAYS_PER_TIMEOUT: u32 = 5;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Lane {
    group: GroupId,
    has_other_groups: bool,
    is_large: bool,
}

/// The room that an admitted transaction occupies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Permit {
    lane: Lane,
    bytes: usize,
    /// The size that counts toward the throughput, which differs from `bytes` if the prediction was wrong.
    actual_bytes: usize,
    since: Time,
}

/// The waiting and the admitted transactions of one client, which identifies each by a number.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Admission {
    timeout: Duration,
    lanes: BTreeMap<Lane, Queue<u64>>,
    permits: BTreeMap<u64, Permit>,
    /// Until when each lane counts as overloaded.
    overloaded_until: BTreeMap<Lane, Time>,
}

impl Admission {
    /// `timeout` is how long a transaction may wait, and how long it may then take.
    pub fn new(timeout: Duration) -> Self {
        Admission {
            timeout,
            lanes: BTreeMap::new(),
            permits: BTreeMap::new(),
            overloaded_until: BTreeMap::new(),
        }
    }

    fn target_delay(&self) -> Duration {
        self.timeout / DELAYS_PER_TIMEOUT
    }

    fn queue(&mut self, lane: Lane) -> &mut Queue<u64> {
        let target_delay = self.target_delay();
        self.lanes.entry(lane).or_insert_with(|| Queue::new(Window::new(MIN_WINDOW_BYTES, target_delay)))
    }

    /// Queues a transaction that will read and write about `bytes` bytes, and whose keys are in `groups`.
    /// There must be at least one.
    pub fn push(&mut self, id: u64, groups: &[GroupId], bytes: usize, arrived: Time, now: Time) {
        let group = groups[0];
        let has_other_groups = groups.iter().any(|other| *other != group);
        let lane = Lane { group, has_other_groups, is_large: bytes > LARGE_BYTES };

        let mut deadline = arrived + self.timeout;
        if self.overloaded_until.get(&lane).is_some_and(|until| now < *until) {
            deadline = deadline.min(now + self.target_delay() / 2);
        }
        self.queue(lane).push(id, bytes + OVERHEAD_BYTES, deadline);
    }

    /// Returns the next transaction that can begin or must be refused.
    pub fn poll(&mut self, now: Time) -> Option<Decision<u64>> {
        let target_delay = self.target_delay();
        for (&lane, queue) in &mut self.lanes {
            let Some(decision) = queue.poll(now) else { continue };
            if let Decision::Start(id, bytes) = decision {
                self.permits.insert(id, Permit { lane, bytes, actual_bytes: bytes, since: now });
            } else {
                self.overloaded_until.insert(lane, now + target_delay);
            }
            return Some(decision);
        }
        None
    }

    /// Records the size of an admitted transaction, once it has read its values.
    pub fn correct(&mut self, id: u64, bytes: usize) {
        if let Some(permit) = self.permits.get_mut(&id) {
            permit.actual_bytes = bytes + OVERHEAD_BYTES;
        }
    }

    /// Records that the client of an admitted transaction has given up while it was waiting.
    pub fn note_abandoned(&mut self, id: u64, now: Time) {
        if let Some(permit) = self.permits.get(&id) {
            self.overloaded_until.insert(permit.lane, now + self.target_delay());
        }
    }

    /// Frees the room of a transaction that has committed, if it occupies any.
    pub fn complete(&mut self, id: u64, now: Time) {
        if let Some(permit) = self.permits.remove(&id) {
            let used = permit.actual_bytes.min(permit.bytes);
            let queue = self.queue(permit.lane);
            queue.complete(used, now);
            queue.release(permit.bytes - used);
        }
    }

    /// Frees the room of a transaction that has not committed, if it occupies any.
    pub fn release(&mut self, id: u64) {
        if let Some(permit) = self.permits.remove(&id) {
            self.queue(permit.lane).release(permit.bytes);
        }
    }

    /// Frees the room of the transactions that are late although the link to their lane's group is idle. They are
    /// waiting for something else, such as a lock, a moving shard or another group.
    pub fn release_blocked(&mut self, is_idle: impl Fn(GroupId) -> bool, now: Time) {
        let mut blocked = Vec::new();
        for (id, permit) in &self.permits {
            if now >= permit.since + self.target_delay() && is_idle(permit.lane.group) {
                blocked.push(*id);
            }
        }
        for id in blocked {
            self.release(id);
        }
    }
}
