//! The simulated `tokio::time::Instant`.

use super::current_node;
use crate::node::time::Time;
use crate::sim::IN_CAMPAIGN;
use std::fmt;
use std::ops::{Add, AddAssign, Sub, SubAssign};
use std::sync::OnceLock;
use std::time::Duration;

const NANOS_PER_SECOND: i128 = 1_000_000_000;
/// The maximum distance of an instant from the start of the run, in nanoseconds. As on Linux, the number of
/// seconds fits in an `i64`.
const MAX_NANOS: i128 = i64::MAX as i128 * NANOS_PER_SECOND;
/// The time that replaces a duration that would overflow: 30 years, as in tokio.
const FAR_FUTURE: Duration = Duration::from_hours(30 * 365 * 24);

#[allow(clippy::disallowed_types, reason = "only differences to a fixed origin are used")]
type StdInstant = std::time::Instant;

/// Returns the standard instant that represents the start of every run.
fn origin() -> StdInstant {
    static ORIGIN: OnceLock<StdInstant> = OnceLock::new();
    let read_clock = StdInstant::now;
    #[cfg(feature = "intercept")]
    let read_clock = || super::system_calls::at_start_of_run(read_clock);
    *ORIGIN.get_or_init(read_clock)
}

/// A point in time on the node's monotonic clock.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Instant {
    /// The time since the start of the run.
    nanos: i128,
}

impl Instant {
    const START: Instant = Instant { nanos: 0 };

    /// Returns the current time. As in tokio, this needs no runtime: outside a simulated program, it reads the
    /// standard clock. The test's own code in a campaign must repeat, and so gets the start of the run instead.
    pub fn now() -> Self {
        match current_node::try_with(|current| current.now) {
            Some(micros) => Instant { nanos: 1_000 * i128::from(micros) },
            None if IN_CAMPAIGN.get() => Instant::START,
            None => Instant::from_std(StdInstant::now()),
        }
    }

    /// Converts a standard instant. Without the [interception layer](super#the-interception-layer), the result
    /// is meaningful only for a value that was derived from [`into_std`](Instant::into_std).
    pub fn from_std(instant: StdInstant) -> Instant {
        // `instant` may be on either side of the origin. The difference for the other side is zero.
        Instant::START + instant.saturating_duration_since(origin())
            - origin().saturating_duration_since(instant)
    }

    /// Converts to a standard instant. Differences between such instants are in simulated time, but without
    /// the interception layer, their `elapsed` method reads the real clock.
    pub fn into_std(self) -> StdInstant {
        // `self` may be on either side of the start. The difference for the other side saturates to zero.
        origin() + (self - Instant::START) - (Instant::START - self)
    }

    /// Returns the time elapsed since `earlier`, or zero if `earlier` is later than `self`.
    pub fn duration_since(&self, earlier: Instant) -> Duration {
        self.checked_duration_since(earlier).unwrap_or_default()
    }

    /// Returns the time elapsed since `earlier`, or `None` if `earlier` is later than `self`.
    pub fn checked_duration_since(&self, earlier: Instant) -> Option<Duration> {
        let nanos = self.nanos - earlier.nanos;
        if nanos < 0 {
            return None;
        }
        Some(Duration::new((nanos / NANOS_PER_SECOND) as u64, (nanos % NANOS_PER_SECOND) as u32))
    }

    /// Returns the time elapsed since `earlier`, or zero if `earlier` is later than `self`.
    pub fn saturating_duration_since(&self, earlier: Instant) -> Duration {
        self.duration_since(earlier)
    }

    /// Returns the time elapsed since this instant, or zero if it is in the future.
    pub fn elapsed(&self) -> Duration {
        Instant::now().duration_since(*self)
    }

    /// Returns `self + duration`, or `None` on overflow.
    pub fn checked_add(&self, duration: Duration) -> Option<Instant> {
        let nanos = self.nanos + duration.as_nanos() as i128;
        if nanos <= MAX_NANOS { Some(Instant { nanos }) } else { None }
    }

    /// Returns `self - duration`, or `None` on overflow.
    pub fn checked_sub(&self, duration: Duration) -> Option<Instant> {
        let nanos = self.nanos - duration.as_nanos() as i128;
        if nanos >= -MAX_NANOS { Some(Instant { nanos }) } else { None }
    }

    /// Returns `self + duration`, or an instant that no run reaches if that overflows.
    pub(super) fn saturating_add(self, duration: Duration) -> Instant {
        self.checked_add(duration).unwrap_or_else(|| Instant::now() + FAR_FUTURE)
    }

    /// Returns the microseconds since the start of the run, rounded up so that no timer fires early.
    pub(super) fn as_micros(self) -> u64 {
        match u64::try_from(self.nanos.max(0)) {
            Ok(nanos) => nanos.div_ceil(1_000),
            Err(_) => u64::MAX,
        }
    }
}

impl From<StdInstant> for Instant {
    fn from(instant: StdInstant) -> Instant {
        Instant::from_std(instant)
    }
}

impl From<Instant> for StdInstant {
    fn from(instant: Instant) -> StdInstant {
        instant.into_std()
    }
}

impl Add<Duration> for Instant {
    type Output = Instant;
    fn add(self, duration: Duration) -> Instant {
        self.checked_add(duration).expect("overflow when adding duration to instant")
    }
}

impl Sub<Duration> for Instant {
    type Output = Instant;
    fn sub(self, duration: Duration) -> Instant {
        self.checked_sub(duration).expect("overflow when subtracting duration from instant")
    }
}

impl Sub for Instant {
    type Output = Duration;
    fn sub(self, earlier: Instant) -> Duration {
        self.duration_since(earlier)
    }
}

impl AddAssign<Duration> for Instant {
    fn add_assign(&mut self, duration: Duration) {
        *self = *self + duration;
    }
}

impl SubAssign<Duration> for Instant {
    fn sub_assign(&mut self, duration: Duration) {
        *self = *self - duration;
    }
}

impl fmt::Debug for Instant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let distance = Time(Instant { nanos: self.nanos.abs() }.as_micros());
        write!(f, "{}{distance}", if self.nanos < 0 { "-" } else { "" })
    }
}
