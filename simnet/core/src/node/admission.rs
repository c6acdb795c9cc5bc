//! Admission control, which keeps a service's throughput near its capacity when more work is offered.
//!
//! A service that starts every request at once builds up a backlog in which all of them time out, after they have used
//! the link. A fixed limit on the work in progress cannot suit both fast and slow links, so a [`Window`] derives the
//! limit from the measured throughput. A [`Queue`] holds the requests that do not fit yet.
//!
//! ```
//! use simnet::Time;
//! use simnet::admission::{Decision, Queue, Window};
//! use std::time::Duration;
//!
//! let second = Duration::from_secs(1);
//! let mut queue = Queue::new(Window::new(1_000, second));
//! let deadline = Time::ZERO + 5 * second;
//! for request in ["a", "b", "c"] {
//!     queue.push(request, 1_000, deadline);
//! }
//! assert_eq!(queue.poll(Time::ZERO), Some(Decision::Start("a", 1_000)));
//! assert_eq!(queue.poll(Time::ZERO), None);
//!
//! queue.complete(1_000, Time::ZERO + second);
//! assert_eq!(queue.poll(Time::ZERO + second), Some(Decision::Start("b", 1_000)));
//! assert_eq!(queue.poll(deadline), Some(Decision::Refuse("c")));
//! ```

use super::time::Time;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// The number of intervals in which a window counts the completed work, which bounds its memory.
const INTERVALS: u32 = 16;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Interval {
    start: Time,
    completed_bytes: usize,
}

/// A limit on the work in progress: as many bytes as were completed within the target delay.
///
/// By Little's law, a request then takes about that delay on a busy link. While requests are faster, the limit
/// doubles with each round trip.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Window {
    min_bytes: usize,
    target_delay: Duration,
    /// The latest intervals, oldest first.
    intervals: VecDeque<Interval>,
}

impl Window {
    /// Creates a window whose limit is never below `min_bytes`, or below 1.
    pub fn new(min_bytes: usize, target_delay: Duration) -> Self {
        Window { min_bytes: min_bytes.max(1), target_delay, intervals: VecDeque::new() }
    }

    /// Records that `bytes` bytes of work have been completed. `now` must come from a monotonic clock.
    pub fn record(&mut self, bytes: usize, now: Time) {
        match self.intervals.back_mut() {
            Some(last) if now < last.start + self.target_delay / INTERVALS => last.completed_bytes += bytes,
            _ => self.intervals.push_back(Interval { start: now, completed_bytes: bytes }),
        }
        if self.intervals.len() > INTERVALS as usize {
            self.intervals.pop_front();
        }
    }

    /// Returns the bytes in progress at which no further request should start.
    pub fn limit(&self, now: Time) -> usize {
        let recent = self.intervals.iter().filter(|interval| now < interval.start + self.target_delay);
        self.min_bytes.max(recent.map(|interval| interval.completed_bytes).sum())
    }
}

/// What to do with a request that leaves a [`Queue`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Decision<T> {
    /// Start the request, and later pass this size to [`Queue::complete`] or [`Queue::release`].
    Start(T, usize),
    /// Refuse the request, because its deadline has passed.
    Refuse(T),
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Waiting<T> {
    request: T,
    bytes: usize,
}

/// The requests that wait for room in a [`Window`]. The earliest deadline goes first.
///
/// The queue limits how long requests wait. The caller must limit their number, as a gateway's accept loop does.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Queue<T> {
    window: Window,
    bytes_in_progress: usize,
    /// The requests, by their deadline and then by the order of their arrival.
    waiting: BTreeMap<(Time, u64), Waiting<T>>,
    arrivals: u64,
}

impl<T> Queue<T> {
    /// Creates an empty queue.
    pub fn new(window: Window) -> Self {
        Queue { window, bytes_in_progress: 0, waiting: BTreeMap::new(), arrivals: 0 }
    }

    /// Adds a request of `bytes` bytes, which is refused unless it can start before `deadline`.
    pub fn push(&mut self, request: T, bytes: usize, deadline: Time) {
        self.arrivals += 1;
        self.waiting.insert((deadline, self.arrivals), Waiting { request, bytes });
    }

    /// Removes the next request that can start or must be refused. The last one that starts may exceed the window, so
    /// no request is too large. Call this until it returns `None`, after every change and periodically.
    pub fn poll(&mut self, now: Time) -> Option<Decision<T>> {
        let first = self.waiting.first_entry()?;
        let (deadline, _) = *first.key();
        if now >= deadline {
            return Some(Decision::Refuse(first.remove().request));
        }
        if self.bytes_in_progress >= self.window.limit(now) {
            return None;
        }
        let Waiting { request, bytes } = first.remove();
        self.bytes_in_progress += bytes;
        Some(Decision::Start(request, bytes))
    }

    /// Frees the room of a request that has succeeded, and counts it toward the throughput.
    pub fn complete(&mut self, bytes: usize, now: Time) {
        self.window.record(bytes, now);
        self.release(bytes);
    }

    /// Frees the room of a request that has not succeeded.
    pub fn release(&mut self, bytes: usize) {
        self.bytes_in_progress = self.bytes_in_progress.saturating_sub(bytes);
    }
}
