//! The function `syscall`. Version 0.2 of the `getrandom` crate, which `rand` 0.8 uses, requests random bytes through
//! it, and the standard library waits for locks and channels through it.

use super::{Failure, entropy, time};
use libc::{c_int, c_long, c_void, timespec};
use std::time::Duration;

/// The arguments of a system call.
type Arguments = [*mut c_void; 6];

#[unsafe(no_mangle)]
unsafe extern "C" fn syscall(number: c_long, mut rest: ...) -> c_long {
    // SAFETY: Like the C library's function, this one reads all six arguments, because it cannot know their number. On
    // the supported platforms, each is a word in a register or on the stack. One that the caller has omitted has an
    // arbitrary value, which is only passed on.
    let arguments: Arguments = std::array::from_fn(|_| unsafe { rest.next_arg() });

    if number == libc::SYS_getrandom {
        let [buffer, length, ..] = arguments;
        // SAFETY: The first two arguments of this system call are a buffer and its length.
        if unsafe { entropy::fill(buffer, length.addr()) } {
            return length.addr() as c_long;
        }
    }
    // SAFETY: The arguments are the caller's.
    unsafe { if number == libc::SYS_futex { futex(arguments) } else { real_syscall(number, arguments) } }
}

/// Makes a system call.
///
/// # Safety
/// `arguments` must be valid for the system call `number`.
unsafe fn real_syscall(number: c_long, arguments: Arguments) -> c_long {
    let [a, b, c, d, e, f] = arguments;
    // SAFETY: The signature is that of the C function, and the arguments are valid.
    unsafe { call_real!(syscall(number, a, b, c, d, e, f) as unsafe extern "C" fn(c_long, ...) -> c_long) }
}

/// Makes the system call `futex`. A wait with a timeout, as in `Receiver::recv_timeout`, takes real time, because only
/// another thread can end it. If it times out, the handler's clock advances to the deadline.
///
/// # Safety
/// `arguments` must be valid for that system call.
unsafe fn futex(mut arguments: Arguments) -> c_long {
    let operation = arguments[1].addr() as c_int;
    let command = operation & libc::FUTEX_CMD_MASK;
    let is_wall_clock = operation & libc::FUTEX_CLOCK_REALTIME != 0;
    let clock = if is_wall_clock { libc::CLOCK_REALTIME } else { libc::CLOCK_MONOTONIC };

    let mut length = None;
    let mut real_deadline;
    if [libc::FUTEX_WAIT, libc::FUTEX_WAIT_BITSET].contains(&command)
        // SAFETY: The fourth argument of these commands is a `timespec` or null.
        && let Some(timeout) = unsafe { time::duration(arguments[3].cast()) }
        && let Some(now) = time::now(clock)
    {
        length = Some(timeout);
        // The timeout of this command is a deadline, which the caller has computed from the handler's clock.
        if command == libc::FUTEX_WAIT_BITSET {
            let remaining = timeout.saturating_sub(now);
            length = Some(remaining);
            real_deadline = time::to_timespec(real_time(clock).saturating_add(remaining));
            arguments[3] = (&raw mut real_deadline).cast();
        }
    }

    // SAFETY: The arguments are the caller's, except for a deadline that outlives the call.
    let result = unsafe { real_syscall(libc::SYS_futex, arguments) };
    if let Some(length) = length
        && result == -1
        && std::io::Error::last_os_error().raw_os_error() == Some(libc::ETIMEDOUT)
    {
        time::skip_sleep(length);
        return Failure::with_errno(libc::ETIMEDOUT);
    }
    result
}

/// Reads a clock of the real machine.
fn real_time(clock: libc::clockid_t) -> Duration {
    type Real = unsafe extern "C" fn(libc::clockid_t, *mut timespec) -> c_int;

    let mut now = time::to_timespec(Duration::ZERO);
    // SAFETY: The signature is that of the C function, and `now` is a valid `timespec`.
    unsafe {
        call_real!(clock_gettime(clock, &raw mut now) as Real);
        time::duration(&raw const now).unwrap_or_default()
    }
}
