//! The clocks of the real threads that a program has started.

#![allow(clippy::disallowed_types, reason = "a real thread needs real time")]

use simnet_intercept::Clock;
use std::sync::atomic::AtomicUsize;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// What the two clocks of a node show at one moment.
#[derive(Clone, Copy)]
pub(super) struct Reading {
    pub monotonic: Duration,
    pub wall: Duration,
}

impl Reading {
    pub fn of(self, clock: Clock) -> Duration {
        match clock {
            Clock::Wall => self.wall,
            _ => self.monotonic,
        }
    }
}

/// Clocks that start at the time of a node and advance in real time, so that a deadline means about the same to a
/// task and to a thread. The methods read the real clock, so call them only where it is not intercepted.
pub(super) struct ThreadClock {
    /// The number of running threads that use these clocks.
    pub threads: AtomicUsize,
    origin: Mutex<Origin>,
}

/// The time of the node when the clocks were last set.
struct Origin {
    node: Reading,
    real: Instant,
}

impl ThreadClock {
    pub fn starting_at(node: Reading) -> Self {
        ThreadClock {
            threads: AtomicUsize::new(0),
            origin: Mutex::new(Origin { node, real: Instant::now() }),
        }
    }

    pub fn now(&self, clock: Clock) -> Duration {
        let origin = self.origin.lock().unwrap_or_else(PoisonError::into_inner);
        origin.node.of(clock) + origin.real.elapsed()
    }

    /// Moves the clocks to the time of the node, if that is ahead.
    pub fn catch_up(&self, node: Reading) {
        let mut origin = self.origin.lock().unwrap_or_else(PoisonError::into_inner);
        let real = Instant::now();
        if node.monotonic > origin.node.monotonic + (real - origin.real) {
            *origin = Origin { node, real };
        }
    }
}
