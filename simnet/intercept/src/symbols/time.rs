//! Clocks and sleeps.

use super::ask;
use crate::Clock;
use libc::{c_int, c_void, clockid_t, time_t, timespec, timeval};
use std::time::Duration;

/// Returns the handler's time on the clock `id`. Clocks that measure CPU time are always real.
pub(super) fn now(id: clockid_t) -> Option<Duration> {
    let clock = match id {
        libc::CLOCK_REALTIME | libc::CLOCK_REALTIME_COARSE | libc::CLOCK_TAI => Clock::Wall,
        libc::CLOCK_MONOTONIC
        | libc::CLOCK_MONOTONIC_COARSE
        | libc::CLOCK_MONOTONIC_RAW
        | libc::CLOCK_BOOTTIME => Clock::Monotonic,
        _ => return None,
    };
    ask(|handler| handler.now(clock))?
}

/// Converts the argument of a sleep, unless it is invalid.
///
/// # Safety
/// `time` must be null or valid for reads.
pub(super) unsafe fn duration(time: *const timespec) -> Option<Duration> {
    // SAFETY: The pointer is null or valid.
    let time = unsafe { time.as_ref() }?;
    let seconds = Duration::from_secs(time.tv_sec.try_into().ok()?);
    seconds.checked_add(Duration::from_nanos(time.tv_nsec.try_into().ok()?))
}

pub(super) fn to_timespec(time: Duration) -> timespec {
    timespec { tv_sec: time.as_secs().try_into().unwrap_or(time_t::MAX), tv_nsec: time.subsec_nanos().into() }
}

pub(super) fn skip_sleep(duration: Duration) -> bool {
    ask(|handler| handler.skip_sleep(duration)) == Some(true)
}

replace! {
    fn clock_gettime(id: clockid_t, result: *mut timespec) -> c_int {
        if let Some(now) = now(id) {
            // SAFETY: By the contract, `result` is writable.
            unsafe { result.write(to_timespec(now)) };
            return 0;
        }
    }

    fn gettimeofday(result: *mut timeval, zone: *mut c_void) -> c_int {
        if !result.is_null() && zone.is_null() && let Some(now) = now(libc::CLOCK_REALTIME) {
            let time = timeval { tv_sec: now.as_secs() as time_t, tv_usec: now.subsec_micros().into() };
            // SAFETY: By the contract, `result` is writable unless it is null.
            unsafe { result.write(time) };
            return 0;
        }
    }

    fn time(result: *mut time_t) -> time_t {
        if let Some(now) = now(libc::CLOCK_REALTIME) {
            let seconds = now.as_secs() as time_t;
            if !result.is_null() {
                // SAFETY: By the contract, `result` is writable unless it is null.
                unsafe { result.write(seconds) };
            }
            return seconds;
        }
    }

    fn nanosleep(length: *const timespec, remaining: *mut timespec) -> c_int {
        // SAFETY: By the contract, `length` is readable.
        if let Some(length) = unsafe { duration(length) } && skip_sleep(length) {
            return 0;
        }
    }

    fn clock_nanosleep(id: clockid_t, flags: c_int, time: *const timespec, remaining: *mut timespec) -> c_int {
        // SAFETY: By the contract, `time` is readable.
        if let Some(time) = unsafe { duration(time) } && let Some(now) = now(id) {
            let is_deadline = flags & libc::TIMER_ABSTIME != 0;
            let length = if is_deadline { time.saturating_sub(now) } else { time };
            if skip_sleep(length) {
                return 0;
            }
            // A deadline on the handler's clock has no meaning for the real one.
            if is_deadline {
                return sleep_in_real_time(id, length);
            }
        }
    }
}

/// Sleeps on the real clock `id`, and returns the result of `clock_nanosleep`.
fn sleep_in_real_time(id: clockid_t, length: Duration) -> c_int {
    type Real = unsafe extern "C" fn(clockid_t, c_int, *const timespec, *mut timespec) -> c_int;

    let length = to_timespec(length);
    // SAFETY: The signature is that of the C function, `length` is valid, and the last argument may be null.
    unsafe { call_real!(clock_nanosleep(id, 0, &raw const length, std::ptr::null_mut()) as Real) }
}
