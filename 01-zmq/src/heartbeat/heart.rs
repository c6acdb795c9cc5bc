//! A heartbeat failure detector. It does no I/O: the caller passes `now`, the time since any fixed instant.
//!
//! # Properties for Part D
//!
//! 1. **Silence is detected.** If `wake` is called on time, the peer is presumed dead exactly `liveness` intervals
//!    after its latest message, whatever this side has sent. The caller is notified once per silence, because it
//!    may start a failover each time.
//! 2. **A suspicion can be revoked**, because a slow peer looks like a dead one. A peer that sends again is treated
//!    like one that was never suspected.
//! 3. **This side is never silent** for more than an interval. Otherwise two sides that suspect each other would
//!    never recover. It sends no heartbeat sooner than that requires.
//! 4. **A pause of this process is not the peer's fault**, because the peer's messages may be waiting unread.
//!    However long the pause is, it costs the peer at most one of its intervals.
//!
//! # Choices that the tests fix
//!
//! - An interval is over once `now` has reached its end. If `wake` notices that late, the interval still counts, and
//!   the next one starts at that call. This applies to the peer's silence and to this side's.

use std::time::Duration;

/// The timing parameters of the failure detector.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Pace {
    /// The maximum time between two heartbeats. Must not be 0.
    pub interval: Duration,
    /// The number of intervals without a message after which the peer is presumed dead. Must not be 0. With
    /// 1, any delay causes a false positive.
    pub liveness: u32,
}

/// An action that [`Heart::wake`] asks its caller to take.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Act {
    /// Send a heartbeat. The caller does not report it with [`Heart::sent`].
    Beat,
    /// Report that the peer is presumed dead.
    Lost,
}

/// The failure detector for one peer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Heart {
    pace: Pace,
    /// When the next heartbeat is due.
    beat_at: Duration,
    /// When the current interval of the peer's silence ends.
    count_at: Duration,
    /// The number of silent intervals left until the peer is presumed dead.
    left: u32,
}

impl Heart {
    /// Creates a detector that behaves as if a message had just arrived. The first heartbeat is due at `now`.
    pub fn new(pace: Pace, now: Duration) -> Self {
        Heart { pace, beat_at: now, count_at: now + pace.interval, left: pace.liveness }
    }

    /// Returns whether the peer is presumed alive.
    pub fn is_there(&self) -> bool {
        self.left > 0
    }

    /// Handles a message of any kind that arrived at `now`, with properties 1 to 3. Returns `true` if the peer had
    /// been presumed dead.
    pub fn heard(&mut self, now: Duration) -> bool {
        // solution: begin — Part D: record that the peer is alive
        let was_dead = !self.is_there();
        self.left = self.pace.liveness;
        self.count_at = now + self.pace.interval;
        was_dead
        // solution: end
    }

    /// Records that a message was sent to the peer. Any message serves as a heartbeat, so this postpones the
    /// next one.
    pub fn sent(&mut self, now: Duration) {
        self.beat_at = now + self.pace.interval;
    }

    /// Returns the time at which [`Heart::wake`] must be called next.
    pub fn next_wake(&self) -> Duration {
        if self.is_there() { self.beat_at.min(self.count_at) } else { self.beat_at }
    }

    /// Returns the actions that are due at `now`, in any order, with properties 1, 3 and 4.
    ///
    /// The caller calls this at [`Heart::next_wake`], but may also call it earlier or later.
    pub fn wake(&mut self, now: Duration) -> Vec<Act> {
        // solution: begin — Part D: send heartbeats and detect a dead peer
        let mut acts = Vec::new();
        if self.is_there() && self.count_at <= now {
            self.left -= 1;
            self.count_at = now + self.pace.interval;
            if !self.is_there() {
                acts.push(Act::Lost);
            }
        }
        if self.beat_at <= now {
            self.beat_at = now + self.pace.interval;
            acts.push(Act::Beat);
        }
        acts
        // solution: end
    }
}
