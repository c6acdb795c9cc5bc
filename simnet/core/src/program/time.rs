//! `tokio::time` of a simulated program. A sleep ends to the microsecond, by the node's own clock, which may run fast or slow but never jumps.

use super::here;
use crate::time::Time;
use std::collections::BTreeMap;
use std::fmt;
use std::future::{Future, IntoFuture, poll_fn};
use std::io;
use std::ops::{Add, AddAssign, Sub, SubAssign};
use std::pin::Pin;
use std::task::{Context, Poll, Waker};

pub use std::time::Duration;

/// The sleeps of a program, by their end.
#[derive(Debug, Default)]
pub(super) struct Sleeps {
    waiting: BTreeMap<(u64, u64), Waker>,
    begun: u64,
}

impl Sleeps {
    /// When the first one ends.
    pub fn due(&self) -> Option<u64> {
        self.waiting.first_key_value().map(|((at, _), _)| *at)
    }

    /// Wakes those that have ended.
    pub fn alarm(&mut self, now: u64, woken: &mut Vec<Waker>) {
        while let Some(entry) = self.waiting.first_entry().filter(|entry| entry.key().0 <= now) {
            woken.push(entry.remove());
        }
    }
}

/// The [`Instant`] at which a run begins. It leaves 35 years for `Instant::now() - age`.
const START: u64 = 1 << 50;

/// A moment by the node's clock.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Instant(u64);

impl Instant {
    /// The present.
    pub fn now() -> Self {
        Instant(START + here::with(|here| here.now))
    }

    /// The time since `earlier`; zero when that is later.
    pub fn duration_since(&self, earlier: Instant) -> Duration {
        Duration::from_micros(self.0.saturating_sub(earlier.0))
    }

    /// The time since `earlier`, unless that is later.
    pub fn checked_duration_since(&self, earlier: Instant) -> Option<Duration> {
        self.0.checked_sub(earlier.0).map(Duration::from_micros)
    }

    /// The time since `earlier`; zero when that is later.
    pub fn saturating_duration_since(&self, earlier: Instant) -> Duration {
        self.duration_since(earlier)
    }

    /// The time since this moment.
    pub fn elapsed(&self) -> Duration {
        Instant::now().duration_since(*self)
    }

    /// The moment so much later, if there is one.
    pub fn checked_add(&self, duration: Duration) -> Option<Instant> {
        self.0.checked_add(micros(duration)).map(Instant)
    }

    /// The moment so much earlier, if there is one.
    pub fn checked_sub(&self, duration: Duration) -> Option<Instant> {
        self.0.checked_sub(micros(duration)).map(Instant)
    }
}

/// Whole microseconds, rounded up: nothing ends early.
fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos().div_ceil(1_000)).unwrap_or(u64::MAX)
}

impl Add<Duration> for Instant {
    type Output = Instant;
    fn add(self, duration: Duration) -> Instant {
        Instant(self.0.saturating_add(micros(duration)))
    }
}

impl Sub<Duration> for Instant {
    type Output = Instant;
    fn sub(self, duration: Duration) -> Instant {
        Instant(self.0.saturating_sub(micros(duration)))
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
        write!(f, "{}{}", if self.0 < START { "-" } else { "" }, Time(self.0.abs_diff(START)))
    }
}

/// The end of [`sleep`] and [`sleep_until`].
#[derive(Debug)]
#[must_use = "a future does nothing unless it is awaited"]
pub struct Sleep {
    deadline: Instant,
    /// Its place among the node's sleeps, once it was polled.
    place: Option<(u64, u64)>,
}

/// Waits for `duration`.
pub fn sleep(duration: Duration) -> Sleep {
    sleep_until(Instant::now() + duration)
}

/// Waits until `deadline`.
pub fn sleep_until(deadline: Instant) -> Sleep {
    Sleep { deadline, place: None }
}

impl Sleep {
    /// When it ends.
    pub fn deadline(&self) -> Instant {
        self.deadline
    }

    /// Whether its end has come.
    pub fn is_elapsed(&self) -> bool {
        Instant::now() >= self.deadline
    }

    /// Lets it end at `deadline` instead.
    pub fn reset(mut self: Pin<&mut Self>, deadline: Instant) {
        self.forget();
        self.deadline = deadline;
    }

    fn forget(&mut self) {
        if let Some(place) = self.place.take() {
            // When a crash drops the program there may be no node any more.
            here::try_with(|here| here.sleeps.waiting.remove(&place));
        }
    }
}

impl Future for Sleep {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        here::with(|here| {
            let (deadline, place) = (self.deadline.0.saturating_sub(START), self.place);
            let place = place.unwrap_or_else(|| {
                here.sleeps.begun += 1;
                // Every sleep takes some time: a program that waits in a loop for no time does not stop the clock.
                (deadline.max(here.now + 1), here.sleeps.begun)
            });
            if place.0 <= here.now {
                return Poll::Ready(());
            }
            self.place = Some(place);
            here.sleeps.waiting.insert(place, context.waker().clone());
            Poll::Pending
        })
    }
}

impl Drop for Sleep {
    fn drop(&mut self) {
        self.forget();
    }
}

/// Errors of this module.
pub mod error {
    /// A [`timeout`](super::timeout) has ended.
    #[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
    #[error("deadline has elapsed")]
    pub struct Elapsed(pub(super) ());
}

impl From<error::Elapsed> for io::Error {
    fn from(_: error::Elapsed) -> Self {
        io::ErrorKind::TimedOut.into()
    }
}

/// Waits for `future`, and gives up after `duration`.
pub fn timeout<F: IntoFuture>(duration: Duration, future: F) -> Timeout<F::IntoFuture> {
    timeout_at(Instant::now() + duration, future)
}

/// Waits for `future`, and gives up at `deadline`.
pub fn timeout_at<F: IntoFuture>(deadline: Instant, future: F) -> Timeout<F::IntoFuture> {
    Timeout { future: Box::pin(future.into_future()), end: sleep_until(deadline) }
}

/// The future of [`timeout`] and [`timeout_at`].
#[derive(Debug)]
#[must_use = "a future does nothing unless it is awaited"]
pub struct Timeout<F> {
    future: Pin<Box<F>>,
    end: Sleep,
}

impl<F: Future> Future for Timeout<F> {
    type Output = Result<F::Output, error::Elapsed>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        match self.future.as_mut().poll(context) {
            Poll::Ready(output) => Poll::Ready(Ok(output)),
            Poll::Pending => Pin::new(&mut self.end).poll(context).map(|()| Err(error::Elapsed(()))),
        }
    }
}

/// What an [`Interval`] does after a tick that was missed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum MissedTickBehavior {
    /// It makes up for all of them at once.
    #[default]
    Burst,
    /// It counts anew from the late one.
    Delay,
    /// It leaves them out.
    Skip,
}

/// A tick is missed when it is later than this, as tokio has it.
const LATE: Duration = Duration::from_millis(5);

/// Ticks at equal distances.
#[derive(Debug)]
pub struct Interval {
    next: Sleep,
    period: Duration,
    missed: MissedTickBehavior,
}

/// Ticks at once, and then after each `period`.
///
/// # Panics
/// When `period` is zero.
#[track_caller]
pub fn interval(period: Duration) -> Interval {
    interval_at(Instant::now(), period)
}

/// Ticks at `start`, and then after each `period`.
///
/// # Panics
/// When `period` is zero.
#[track_caller]
pub fn interval_at(start: Instant, period: Duration) -> Interval {
    assert!(period > Duration::ZERO, "`period` must be non-zero.");
    Interval { next: sleep_until(start), period, missed: MissedTickBehavior::Burst }
}

impl Interval {
    /// Waits for the next tick, and returns when it was due.
    pub async fn tick(&mut self) -> Instant {
        poll_fn(|context| self.poll_tick(context)).await
    }

    /// Polls for the next tick.
    pub fn poll_tick(&mut self, context: &mut Context<'_>) -> Poll<Instant> {
        Pin::new(&mut self.next).poll(context).map(|()| {
            let (due, now) = (self.next.deadline, Instant::now());
            let next = match self.missed {
                _ if now <= due + LATE => due + self.period,
                MissedTickBehavior::Burst => due + self.period,
                MissedTickBehavior::Delay => now + self.period,
                MissedTickBehavior::Skip => {
                    let (period, late) = (micros(self.period), now.0 - due.0);
                    Instant(now.0 + period - late % period)
                }
            };
            Pin::new(&mut self.next).reset(next);
            due
        })
    }

    /// Lets the next tick come after a whole period.
    pub fn reset(&mut self) {
        self.reset_after(self.period);
    }

    /// Lets the next tick come at once.
    pub fn reset_immediately(&mut self) {
        self.reset_after(Duration::ZERO);
    }

    /// Lets the next tick come after `after`.
    pub fn reset_after(&mut self, after: Duration) {
        self.reset_at(Instant::now() + after);
    }

    /// Lets the next tick come at `deadline`.
    pub fn reset_at(&mut self, deadline: Instant) {
        Pin::new(&mut self.next).reset(deadline);
    }

    /// What it does after a tick that was missed.
    pub fn missed_tick_behavior(&self) -> MissedTickBehavior {
        self.missed
    }

    /// Sets what it does after a tick that was missed.
    pub fn set_missed_tick_behavior(&mut self, behavior: MissedTickBehavior) {
        self.missed = behavior;
    }

    /// The distance between two ticks.
    pub fn period(&self) -> Duration {
        self.period
    }
}
