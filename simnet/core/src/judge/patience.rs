//! A bound, by the wall clock, on work that only explains a failure: it runs the test again many times, and nobody knows what an event of it costs.

use super::report::wall_clock;
use std::cell::Cell;
use std::panic::resume_unwind;
use std::thread::LocalKey;
use std::time::Duration;

thread_local! {
    /// How many events a run of this thread may have.
    static MOST: Cell<u64> = const { Cell::new(u64::MAX) };
    /// When the bounded work of this thread begins and ends.
    static BOUND: Cell<Option<(Duration, Duration)>> = const { Cell::new(None) };
}

/// So many events of a run pass before the clock is looked at again.
const BETWEEN: u64 = 64;

/// A thread's setting, in force until this is dropped, also by a panic: otherwise it would affect later runs of the thread.
pub(crate) struct Setting<T: Copy + 'static>(&'static LocalKey<Cell<T>>, T);

impl<T: Copy> Setting<T> {
    pub fn new(place: &'static LocalKey<Cell<T>>, value: T) -> Self {
        Setting(place, place.replace(value))
    }
}

impl<T: Copy> Drop for Setting<T> {
    fn drop(&mut self) {
        self.0.set(self.1);
    }
}

/// Does this work, whose runs end when it has taken `most`.
pub(crate) fn at_most<T>(most: Duration, work: impl FnOnce() -> T) -> T {
    let begins = wall_clock();
    let _bound = Setting::new(&BOUND, Some((begins, begins + most)));
    work()
}

/// Whether this share of the time has passed, in percent: what comes last needs the rest.
pub(crate) fn has_passed(percent: u32) -> bool {
    BOUND.get().is_some_and(|(begins, ends)| wall_clock() >= begins + (ends - begins) * percent / 100)
}

/// Does this work, whose runs end after so many events each: without a fault or a node, a run may go on for hours of virtual time.
pub(crate) fn with_short_runs<T>(events: u64, work: impl FnOnce() -> T) -> T {
    let _bound = Setting::new(&MOST, events);
    work()
}

/// Ends a run that has had its events, or whose time is up, by a panic that nothing reports.
#[inline]
pub(crate) fn check(events: u64) {
    if events.is_multiple_of(BETWEEN) && (events > MOST.get() || has_passed(100)) {
        resume_unwind(Box::new("this run explains nothing"));
    }
}
