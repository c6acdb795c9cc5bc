//! Emulates futexes, on which all locks, condition variables and channels are built.

use super::Result;
use super::clock::Unit;
use super::scheduler::{Next, Tracer, Wait, Waiter};
use super::tracee::{Call, error, read_bytes};
use nix::errno::Errno;
use nix::libc;
use nix::unistd::Pid;

/// The futex on which a thread is parked.
#[derive(Clone, Copy, PartialEq)]
pub(super) struct FutexWait {
    pid: Pid,
    address: u64,
    /// The value of the futex when the thread was parked.
    value: u32,
    bitset: u32,
    /// Whether other processes may have the futex in their memory too.
    shared: bool,
    /// Whether the futex is in shared memory, where a process of another node may change it.
    in_shared_memory: bool,
}

/// Returns whether `address` is in a mapping that the thread shares with other processes.
fn is_in_shared_memory(tid: Pid, address: u64) -> bool {
    // Each line begins like `7f00-7f80 rw-s`, where the `s` means shared.
    let contains_address = |line: &str| {
        let (range, permissions) = line.split_once(' ')?;
        let (start, end) = range.split_once('-')?;
        let range = u64::from_str_radix(start, 16).ok()?..u64::from_str_radix(end, 16).ok()?;
        Some(range.contains(&address) && permissions.get(3..4) == Some("s"))
    };
    let maps = std::fs::read_to_string(format!("/proc/{tid}/maps")).unwrap_or_default();
    maps.lines().any(|line| contains_address(line) == Some(true))
}

fn holds(tid: Pid, address: u64, value: u32) -> Result<bool> {
    Ok(read_bytes(tid, address, 4)? == value.to_ne_bytes())
}

/// Returns whether a futex has changed since the thread was parked. One that cannot be read counts as unchanged.
fn has_changed(tid: Pid, futex: FutexWait) -> bool {
    matches!(holds(tid, futex.address, futex.value), Ok(false))
}

impl Tracer {
    pub(super) fn futex(&mut self, call: &Call) -> Result<Next> {
        let [address, operation, value, timeout, _, last] = call.args();
        let flags = operation as i32;
        let value = value as u32;
        let operation = flags & !(libc::FUTEX_PRIVATE_FLAG | libc::FUTEX_CLOCK_REALTIME);
        let has_bitset = matches!(operation, libc::FUTEX_WAIT_BITSET | libc::FUTEX_WAKE_BITSET);
        let bitset = if has_bitset { last as u32 } else { u32::MAX };
        let shared = flags & libc::FUTEX_PRIVATE_FLAG == 0;
        let pid = self.thread(call.tid)?.pid;
        let mut futex = FutexWait { pid, address, value, bitset, shared, in_shared_memory: false };

        match operation {
            libc::FUTEX_WAIT | libc::FUTEX_WAIT_BITSET => {
                if !holds(call.tid, address, value)? {
                    return Ok(Next::Return(error(Errno::EAGAIN)));
                }
                let realtime = flags & libc::FUTEX_CLOCK_REALTIME != 0;
                let clock = if realtime { libc::CLOCK_REALTIME } else { libc::CLOCK_MONOTONIC };
                let deadline = match timeout {
                    0 => None,
                    _ => {
                        // Only `FUTEX_WAIT_BITSET` takes an absolute time.
                        let absolute = if has_bitset { Some(clock) } else { None };
                        self.clock.deadline(absolute, Unit::Nanos.read(call.tid, timeout)?)
                    }
                };
                futex.in_shared_memory = shared && is_in_shared_memory(call.tid, address);
                self.park_until(call, Wait::Futex(futex), deadline, error(Errno::ETIMEDOUT))
            }
            libc::FUTEX_WAKE | libc::FUTEX_WAKE_BITSET => self.wake_futex(futex, value.max(1)),
            // Waking the waiters instead of moving them is correct, because a futex permits spurious wakeups.
            libc::FUTEX_REQUEUE | libc::FUTEX_CMP_REQUEUE => self.wake_futex(futex, u32::MAX),
            _ => Ok(Next::Return(error(Errno::ENOSYS))),
        }
    }

    /// Wakes up to `limit` threads of the same process that wait on `target`, and makes the call return their
    /// number. If `target` is shared, it also wakes every thread of another process that waits on a shared futex.
    fn wake_futex(&mut self, target: FutexWait, limit: u32) -> Result<Next> {
        let mut count: u32 = 0;
        self.wake_futex_waiters(|_, futex| {
            if futex.pid != target.pid {
                // Another process may have mapped the futex at any address.
                return futex.shared && target.shared;
            }
            let selected =
                futex.address == target.address && futex.bitset & target.bitset != 0 && count < limit;
            if selected {
                count += 1;
            }
            selected
        })?;
        Ok(Next::Return(count.into()))
    }

    /// Wakes the threads that are joining a thread of `pid` that has exited. The kernel has cleared their
    /// futex, but it cannot wake them, because they do not wait in the kernel.
    pub(super) fn wake_joiners(&mut self, pid: Pid) -> Result<()> {
        self.wake_futex_waiters(|tid, futex| futex.pid == pid && futex.shared && has_changed(tid, futex))
    }

    /// Returns whether a thread is parked on a futex that another node may change.
    pub(super) fn waits_on_shared_memory(&self) -> bool {
        self.parked.iter().any(|waiter| matches!(waiter.wait, Wait::Futex(futex) if futex.in_shared_memory))
    }

    /// Wakes the threads whose futex another node has changed.
    pub(super) fn wake_changed_shared_futexes(&mut self) -> Result<()> {
        self.wake_futex_waiters(|tid, futex| futex.in_shared_memory && has_changed(tid, futex))
    }

    fn wake_futex_waiters(&mut self, mut select: impl FnMut(Pid, FutexWait) -> bool) -> Result<()> {
        let selected =
            |waiter: &Waiter| matches!(waiter.wait, Wait::Futex(futex) if select(waiter.call.tid, futex));
        for waiter in self.wake_if(selected) {
            waiter.call.finish(0)?;
        }
        Ok(())
    }
}
