//! Emulates the kernel's timers in virtual time: `alarm`, `setitimer` and timerfds.
//!
//! A timerfd is replaced by a pipe, into which the tracer writes the number of expirations.

use super::Result;
use super::clock::Unit;
use super::io::{FileId, file_id, stat_fd};
use super::scheduler::{Next, Tracer};
use super::tracee::{Call, read_bytes, write_bytes, write_words};
use nix::errno::Errno;
use nix::libc;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use std::fs::File;
use std::io::{PipeWriter, Read, Write};
use std::os::fd::AsRawFd;
use std::os::unix::fs::OpenOptionsExt;

/// A function may keep data in this many bytes below its stack pointer.
const RED_ZONE: u64 = 128;

pub(super) struct Timer {
    target: Target,
    deadline: Option<u64>,
    /// The period, or 0 if the timer expires once.
    interval: u64,
}

enum Target {
    /// The timer sends `SIGALRM` to this process.
    Alarm(Pid),
    File {
        pipe: PipeWriter,
        id: FileId,
        clock: i32,
    },
}

impl Timer {
    pub(super) fn deadline(&self) -> Option<u64> {
        self.deadline
    }

    pub(super) fn is_alarm_of(&self, pid: Pid) -> bool {
        matches!(self.target, Target::Alarm(owner) if owner == pid)
    }

    /// Returns the interval and the remaining time.
    fn setting(&self, now: u64) -> [u64; 2] {
        let remaining = match self.deadline {
            // A remaining time of 0 would mean that the timer is disarmed.
            Some(deadline) => deadline.saturating_sub(now).max(1),
            None => 0,
        };
        [self.interval, remaining]
    }

    /// Returns whether this is a timerfd that the program has closed.
    fn is_closed(&self) -> bool {
        let Target::File { pipe, .. } = &self.target else { return false };
        // Without requested events, `poll` reports only an error, which a pipe has once it has no reader.
        poll(&mut [PollFd::new(pipe, PollFlags::empty())], Some(&Timespec::default())) == Ok(1)
    }
}

/// Returns a path at which the program and the tracer can open the pipe for reading.
fn path_of(pipe: &PipeWriter) -> String {
    format!("/proc/{}/fd/{}", std::process::id(), pipe.as_raw_fd())
}

/// Removes and returns the number of expirations that the program has not read.
fn take_expirations(pipe: &PipeWriter) -> Result<u64> {
    let mut reader = File::options().read(true).custom_flags(libc::O_NONBLOCK).open(path_of(pipe))?;
    let mut count = [0; 8];
    match reader.read_exact(&mut count) {
        Ok(()) => Ok(u64::from_ne_bytes(count)),
        // The read does not block, so it fails if the pipe is empty.
        Err(_) => Ok(0),
    }
}

/// Reads the interval and the first expiration from an `itimerspec` or `itimerval`.
fn read_setting(tid: Pid, address: u64, unit: Unit) -> Result<[u64; 2]> {
    Ok([unit.read(tid, address)?, unit.read(tid, address.wrapping_add(16))?])
}

/// Writes an `itimerspec` or `itimerval`, and makes the call return 0.
fn write_setting(tid: Pid, address: u64, unit: Unit, setting: [u64; 2]) -> Result<Next> {
    let [interval, remaining] = setting.map(|time| unit.split(time));
    write_words(tid, address, [interval[0], interval[1], remaining[0], remaining[1]])?;
    Ok(Next::Return(0))
}

impl Tracer {
    pub(super) fn fire_timers(&mut self) -> Result<()> {
        let now = self.clock.now();
        for timer in &mut self.timers {
            let deadline = match timer.deadline {
                Some(deadline) if deadline <= now => deadline,
                _ => continue,
            };
            timer.deadline = None;

            let missed_periods = (now - deadline).checked_div(timer.interval).unwrap_or(0);
            let count = missed_periods + 1;
            match &timer.target {
                Target::Alarm(pid) => {
                    kill(*pid, Signal::SIGALRM)?;
                    self.signal_sent = true;
                }
                Target::File { pipe, .. } => {
                    let expirations = take_expirations(pipe)? + count;
                    // The write fails if the program has closed the timer, which then stays disarmed.
                    if (&*pipe).write_all(&expirations.to_ne_bytes()).is_err() {
                        continue;
                    }
                }
            }

            if timer.interval > 0 {
                timer.deadline = deadline.checked_add(count.saturating_mul(timer.interval));
            }
            self.io_version += 1;
        }
        Ok(())
    }

    /// Returns the setting of the process's alarm, and replaces it if `new` is given.
    pub(super) fn set_alarm(&mut self, tid: Pid, new: Option<[u64; 2]>) -> Result<[u64; 2]> {
        let pid = self.thread(tid)?.pid;
        let old = match self.timers.iter().find(|timer| timer.is_alarm_of(pid)) {
            Some(alarm) => alarm.setting(self.clock.now()),
            None => [0, 0],
        };
        if let Some([interval, delay]) = new {
            self.timers.retain(|timer| !timer.is_alarm_of(pid));
            let deadline = if delay > 0 { self.clock.deadline(None, delay) } else { None };
            self.timers.push(Timer { target: Target::Alarm(pid), deadline, interval });
        }
        Ok(old)
    }

    /// Handles `setitimer` and `getitimer`. `new` and `old` are the addresses of the settings.
    pub(super) fn interval_timer(&mut self, call: &Call, new: Option<u64>, old: u64) -> Result<Next> {
        // Timers of CPU time never expire, because computing takes no virtual time.
        let mut setting = [0, 0];
        if call.args()[0] as i32 == libc::ITIMER_REAL {
            let new = new.map(|address| read_setting(call.tid, address, Unit::Micros)).transpose()?;
            setting = self.set_alarm(call.tid, new)?;
        }
        write_setting(call.tid, old, Unit::Micros, setting)
    }

    /// Handles `timerfd_create`, by making the thread open the read end of a new pipe.
    pub(super) fn create_timerfd(&mut self, call: &Call) -> Result<Next> {
        self.timers.retain(|timer| !timer.is_closed());
        let [clock, flags, ..] = call.args();
        let (_, pipe) = std::io::pipe()?;

        // `open` needs the path in the thread's memory, so borrow some bytes below its stack, and restore them later.
        let path = path_of(&pipe) + "\0";
        let address = call.regs.rsp - RED_ZONE - path.len() as u64;
        let saved = read_bytes(call.tid, address, path.len())?;
        write_bytes(call.tid, address, path.as_bytes())?;
        let flags = flags & (libc::O_NONBLOCK | libc::O_CLOEXEC) as u64;
        let mut open = call.with_arg(0, address).with_arg(1, flags);
        open.regs.orig_rax = libc::SYS_open as u64;
        let result = self.execute(&open)?;
        write_bytes(call.tid, address, &saved)?;

        let target = Target::File { id: file_id(&rustix::fs::fstat(&pipe)?), pipe, clock: clock as i32 };
        self.timers.push(Timer { target, deadline: None, interval: 0 });
        Ok(Next::Return(result))
    }

    /// Handles `timerfd_settime` and `timerfd_gettime`. `new` and `old` are the addresses of the settings.
    pub(super) fn access_timerfd(&mut self, call: &Call, new: Option<u64>, old: u64) -> Result<Next> {
        let [fd, flags, ..] = call.args();
        let file = stat_fd(call.tid, fd).map(|stat| file_id(&stat));
        for timer in &mut self.timers {
            let Target::File { pipe, id, clock } = &timer.target else { continue };
            if Some(*id) != file {
                continue;
            }
            let setting = timer.setting(self.clock.now());
            if let Some(address) = new {
                let [interval, time] = read_setting(call.tid, address, Unit::Nanos)?;
                let is_absolute = flags as i32 & libc::TFD_TIMER_ABSTIME != 0;
                let absolute = if is_absolute { Some(*clock) } else { None };
                // Setting a timer discards its unread expirations.
                take_expirations(pipe)?;
                timer.deadline = if time > 0 { self.clock.deadline(absolute, time) } else { None };
                timer.interval = interval;
            }
            return write_setting(call.tid, old, Unit::Nanos, setting);
        }
        Err(Errno::EINVAL.into())
    }
}
