//! Lists the intercepted system calls, and dispatches them.

use super::clock::{MICROSECOND, SECOND, Unit};
use super::io::Timeout;
use super::outside::Dependence;
use super::scheduler::{Next, Tracer};
use super::tracee::{Call, error, write_bytes, write_words};
use super::{Error, Result};
use crate::program::Failure;
use nix::errno::Errno;
use nix::libc::*;

/// A larger request for random bytes returns this many, as the kernel's own limit permits.
const MAX_RANDOM_BYTES: u64 = 32 << 20;

/// Defines both the list for the seccomp filter and the dispatch, so that they cannot differ.
macro_rules! intercept {
    (|$tracer:ident, $call:ident, $args:ident| $($($number:ident)|+ => $handler:expr,)+) => {
        pub(super) const INTERCEPTED: &[i64] = &[$($($number,)+)+];

        impl Tracer {
            #[allow(non_upper_case_globals, reason = "libc names these constants")]
            fn handle(&mut self, $call: &Call) -> Result<Next> {
                let ($tracer, $args) = (self, $call.args());
                match $call.number() {
                    $($($number)|+ => $handler,)+
                    _ => Ok(Next::Continue),
                }
            }
        }
    };
}

intercept! { |tracer, call, args|
    SYS_clock_gettime => {
        let now = tracer.read_clock(call.tid, args[0] as i32);
        write_words(call.tid, args[1], Unit::Nanos.split(now)).map(|()| Next::Return(0))
    },
    SYS_gettimeofday => {
        let now = tracer.read_clock(call.tid, CLOCK_REALTIME);
        write_words(call.tid, args[1], [0])?;
        write_words(call.tid, args[0], Unit::Micros.split(now)).map(|()| Next::Return(0))
    },
    SYS_time => {
        let seconds = tracer.read_clock(call.tid, CLOCK_REALTIME) / SECOND;
        write_words(call.tid, args[0], [seconds]).map(|()| Next::Return(seconds as i64))
    },
    SYS_nanosleep => tracer.sleep(call, None, args[0], args[1]),
    SYS_clock_nanosleep => {
        let absolute = (args[1] as i32 & TIMER_ABSTIME != 0).then_some(args[0] as i32);
        tracer.sleep(call, absolute, args[2], args[3])
    },
    SYS_alarm => {
        let [_, remaining] = tracer.set_alarm(call.tid, Some([0, u64::from(args[0] as u32) * SECOND]))?;
        Ok(Next::Return((remaining.saturating_sub(MICROSECOND).div_ceil(SECOND)) as i64))
    },
    SYS_setitimer => tracer.interval_timer(call, Some(args[1]), args[2]),
    SYS_getitimer => tracer.interval_timer(call, None, args[1]),
    SYS_timerfd_create => tracer.create_timerfd(call),
    SYS_timerfd_settime => tracer.access_timerfd(call, Some(args[2]), args[3]),
    SYS_timerfd_gettime => tracer.access_timerfd(call, None, args[1]),

    SYS_futex => tracer.futex(call),
    SYS_sched_yield => Ok(Next::Yield),
    SYS_exit => tracer.exit_thread(call),

    SYS_open | SYS_creat => tracer.open(call, AT_FDCWD, args[0]),
    SYS_openat | SYS_openat2 => tracer.open(call, args[0] as i32, args[1]),
    SYS_read | SYS_readv => tracer.read(call),
    SYS_write | SYS_writev => tracer.write(call),
    SYS_poll => tracer.attempt(call, Timeout::Millis(2)),
    SYS_epoll_wait | SYS_epoll_pwait => tracer.attempt(call, Timeout::Millis(3)),
    SYS_ppoll | SYS_rt_sigtimedwait => tracer.attempt(call, Timeout::Pointer(2, Unit::Nanos)),
    SYS_epoll_pwait2 => tracer.attempt(call, Timeout::Pointer(3, Unit::Nanos)),
    SYS_select => tracer.attempt(call, Timeout::Pointer(4, Unit::Micros)),
    SYS_pselect6 => tracer.attempt(call, Timeout::Pointer(4, Unit::Nanos)),
    SYS_wait4 | SYS_waitid | SYS_pause | SYS_rt_sigsuspend | SYS_accept | SYS_accept4
    | SYS_recvfrom | SYS_recvmsg | SYS_recvmmsg | SYS_sendto | SYS_sendmsg | SYS_sendmmsg
    | SYS_sendfile => tracer.attempt(call, Timeout::None),
    SYS_splice | SYS_tee => tracer.splice(call),
    SYS_flock | SYS_semop => tracer.lock(call, Timeout::None),
    SYS_semtimedop => tracer.lock(call, Timeout::Pointer(3, Unit::Nanos)),
    SYS_fcntl => match args[1] as i32 {
        F_SETLK | F_SETLKW | F_OFD_SETLK | F_OFD_SETLKW => tracer.lock(call, Timeout::None),
        _ => Ok(Next::Continue),
    },
    SYS_listen => tracer.watch_file(call, Dependence::Retries).map(|()| Next::Continue),
    SYS_connect => {
        tracer.io_version += 1;
        tracer.watch_file(call, Dependence::RealTime).map(|()| Next::Continue)
    },
    // These calls do not wait for another thread, but they may unblock one.
    SYS_close | SYS_dup2 | SYS_dup3 | SYS_shutdown | SYS_epoll_ctl => {
        tracer.io_version += 1;
        Ok(Next::Continue)
    },

    SYS_getpid | SYS_getppid => tracer.virtual_pid(call),
    SYS_kill | SYS_tkill | SYS_tgkill | SYS_rt_sigqueueinfo | SYS_rt_tgsigqueueinfo
    | SYS_pidfd_send_signal => tracer.send_signal(call),
    SYS_pidfd_open | SYS_setpgid | SYS_getpgid | SYS_getsid => {
        tracer.execute_with_real_pids(call).map(Next::Return)
    },
    // A signal handler has run, so the interrupted call is not repeated with its old deadline.
    SYS_rt_sigreturn => Ok(Next::Continue),

    SYS_getrandom => tracer.fill_random(call, args[0], args[1]).map(Next::Return),
    // The program sees one core, on every machine.
    SYS_sched_getaffinity => match args[1] {
        0..8 => Err(Errno::EINVAL.into()),
        _ => write_words(call.tid, args[2], [1]).map(|()| Next::Return(8)),
    },
    // These calls would wait in real time.
    SYS_io_uring_setup => tracer.refuse("io_uring_setup"),
    SYS_futex_waitv => tracer.refuse("futex_waitv"),
    SYS_timer_create => tracer.refuse("timer_create"),
    // The program has ignored the error of `timer_create`, and would wait for its timer forever.
    SYS_timer_settime => Err(lacks("timer_settime")),
}

impl Tracer {
    /// Handles an intercepted call. An error of `EFAULT` or `EINVAL` becomes the result of the call.
    pub(super) fn dispatch(&mut self, call: &Call) -> Result<Next> {
        let next = self.handle(call);
        if let Some(thread) = self.threads.get_mut(&call.tid) {
            thread.retry_deadline = None;
        }
        next
    }

    /// Refuses the call `name`. A runtime that is starting falls back to other calls, as it does on old kernels. A later
    /// error could make a correct node fail, and a trial without the tracer can repeat only the start.
    fn refuse(&self, name: &str) -> Result<Next> {
        if self.streams.stdin.has_been_read() {
            return Err(lacks(name));
        }
        Ok(Next::Return(error(Errno::ENOSYS)))
    }

    /// Writes seeded random bytes to the thread's memory, and returns their number.
    pub(super) fn fill_random(&mut self, call: &Call, address: u64, length: u64) -> Result<i64> {
        let bytes = self.random_bytes(length.min(MAX_RANDOM_BYTES) as usize);
        write_bytes(call.tid, address, &bytes).map(|()| bytes.len() as i64)
    }

    pub(super) fn random_bytes(&mut self, length: usize) -> Vec<u8> {
        std::iter::repeat_with(|| self.random.bits().to_le_bytes()).flatten().take(length).collect()
    }
}

/// Returns the error for a program that depends on the call `name`.
fn lacks(name: &str) -> Error {
    Failure::Untraceable(format!("has called `{name}`, which the tracer lacks")).into()
}
