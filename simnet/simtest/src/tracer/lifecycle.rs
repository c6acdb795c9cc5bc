//! Follows threads and processes from `clone` through `exec` to their exit.

use super::Result;
use super::scheduler::{Next, Thread, Tracer, Wait};
use super::tracee::{Call, read_words, write_bytes, write_words};
use crate::program::Failure;
use nix::errno::Errno;
use nix::libc;
use nix::sys::ptrace;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use rustix::process::{WaitOptions, WaitStatus};
use std::path::Path;

const MAX_THREADS: usize = 4096;
const MAX_PROCESSES: usize = 128;
/// The value of the `cs` register in a 64-bit program.
const CODE_SEGMENT_64: u64 = 0x33;
/// The signal with which `PTRACE_O_TRACESYSGOOD` reports a stop at a system call.
const SYSCALL_TRAP: i32 = libc::SIGTRAP | 0x80;

/// The reason why the running thread has stopped.
pub(super) enum Stop {
    SyscallEntry,
    SyscallExit,
    /// The thread has created a thread or process.
    Spawned {
        vfork: bool,
    },
    /// The thread has called `exec`, and now has the id of this process.
    Exec(Pid),
    /// This signal is about to be delivered.
    Signal(i32),
    Exited,
    Other,
}

/// Waits for an event of any thread that the calling thread traces.
fn wait_any(options: WaitOptions) -> Result<Option<(Pid, WaitStatus)>> {
    let options = options | WaitOptions::from_bits_retain((libc::__WALL | libc::__WNOTHREAD) as u32);
    let event = rustix::io::retry_on_intr(|| rustix::process::wait(options))?;
    Ok(event.map(|(tid, status)| (Pid::from_raw(tid.as_raw_nonzero().get()), status)))
}

impl Tracer {
    /// Waits until the running thread `tid` stops.
    pub(super) fn next_stop(&mut self, tid: Pid) -> Result<Stop> {
        let Thread { pid, exiting, .. } = *self.thread(tid)?;
        loop {
            let Some((stopped, status)) = self.next_event(WaitOptions::empty())? else { continue };
            let Some(signal) = status.stopping_signal() else {
                // Unless the thread exits alone, its whole process is dying, and the main thread is reported
                // last.
                let last_to_exit = if exiting { tid } else { pid };
                if stopped == last_to_exit {
                    return Ok(Stop::Exited);
                }
                continue;
            };

            let ptrace_event = status.as_raw() >> 16;
            // A thread that calls `exec` takes the id of its process, so `stopped` may differ from `tid`.
            if ptrace_event == libc::PTRACE_EVENT_EXEC {
                return Ok(Stop::Exec(stopped));
            }
            if stopped != tid {
                continue;
            }
            return Ok(match ptrace_event {
                libc::PTRACE_EVENT_SECCOMP => Stop::SyscallEntry,
                libc::PTRACE_EVENT_CLONE | libc::PTRACE_EVENT_FORK => Stop::Spawned { vfork: false },
                libc::PTRACE_EVENT_VFORK => Stop::Spawned { vfork: true },
                0 if signal == SYSCALL_TRAP => Stop::SyscallExit,
                0 => Stop::Signal(signal),
                _ => Stop::Other,
            });
        }
    }

    /// Receives an event, and records it if it is an exit or the first stop of a new thread.
    fn next_event(&mut self, options: WaitOptions) -> Result<Option<(Pid, WaitStatus)>> {
        let event = wait_any(options)?;
        match event {
            Some((tid, status)) if !status.stopped() => self.remove_thread(tid, status)?,
            Some((tid, _)) if !self.threads.contains_key(&tid) => {
                self.unclaimed.insert(tid);
            }
            _ => {}
        }
        Ok(event)
    }

    /// Records the exits of processes that have been killed from outside since the previous step.
    pub(super) fn reap_killed(&mut self) -> Result<()> {
        while self.next_event(WaitOptions::NOHANG)?.is_some() {}
        Ok(())
    }

    /// Waits for the exit of a thread that is known to be dying. No other thread may be running.
    pub(super) fn await_exit(&mut self) -> Result<()> {
        self.next_event(WaitOptions::empty()).map(drop)
    }

    /// Runs `modified` in the kernel in place of the thread's call, and returns its result. The caller must
    /// then restore the registers, for example with [`Call::finish`].
    ///
    /// The call cannot block: `PTRACE_INTERRUPT` acts like a pending signal, so a call that would have to
    /// wait fails with `EINTR` or one of the kernel's restart codes.
    pub(super) fn execute(&mut self, modified: &Call) -> Result<i64> {
        let tid = modified.tid;
        ptrace::setregs(tid, modified.regs)?;
        ptrace::interrupt(tid)?;
        ptrace::syscall(tid, None)?;
        match self.next_stop(tid)? {
            Stop::SyscallExit => Ok(ptrace::getregs(tid)?.rax as i64),
            Stop::Exited => Err(Errno::ECHILD.into()),
            _ => Err(Errno::EPROTO.into()),
        }
    }

    pub(super) fn add_thread(&mut self, tid: Pid, pid: Pid) {
        self.threads.insert(tid, Thread::new(pid));
        self.ready.push_back(tid);
        if tid == pid {
            self.virtual_pids.insert(pid, self.next_virtual_pid);
            self.next_virtual_pid += 1;
        }
    }

    /// Records the thread or process that `parent` has just created, and returns its id.
    pub(super) fn adopt_child(&mut self, parent: Pid) -> Result<Pid> {
        let child = Pid::from_raw(ptrace::getevent(parent)? as i32);
        // Wait for the child's first stop. If it dies before that, there is nothing to record.
        while !self.unclaimed.contains(&child) {
            let event = self.next_event(WaitOptions::empty())?;
            let has_died = event.is_some_and(|(tid, status)| tid == child && !status.stopped());
            if has_died {
                return Ok(child);
            }
        }
        self.unclaimed.remove(&child);

        let pid = self.thread(parent)?.pid;
        let is_thread = Path::new(&format!("/proc/{pid}/task/{child}")).exists();
        self.add_thread(child, if is_thread { pid } else { child });

        if self.threads.len() > MAX_THREADS {
            return Err(Failure::Untraceable(format!("has more than {MAX_THREADS} threads")).into());
        }
        if self.virtual_pids.len() > MAX_PROCESSES {
            return Err(Failure::Untraceable(format!("has more than {MAX_PROCESSES} processes")).into());
        }
        Ok(child)
    }

    /// Removes the sources of nondeterminism that the kernel has passed to a new executable.
    pub(super) fn prepare_executable(&mut self, pid: Pid) -> Result<()> {
        self.launched = true;
        // `exec` has ended all other threads of the process, and closed some of its files.
        self.forget_threads(|_, thread| thread.pid == pid);
        self.threads.insert(pid, Thread::new(pid));
        self.io_version += 1;
        self.wake_if(|waiter| waiter.wait == Wait::Vfork(pid));

        let regs = ptrace::getregs(pid)?;
        if regs.cs != CODE_SEGMENT_64 {
            return Err(
                Failure::Untraceable("is a 32-bit program, which cannot be traced".to_string()).into()
            );
        }
        // The stack holds argc, two null-terminated arrays (argv and envp), and then the auxiliary vector.
        let [argc] = read_words(pid, regs.rsp)?;
        let mut address = regs.rsp + 8 * (argc + 2);
        while read_words(pid, address)? != [0] {
            address += 8;
        }
        for entry in (address + 8..).step_by(16) {
            match read_words(pid, entry)? {
                [libc::AT_NULL, _] => break,
                // Without the vDSO, the program must make a system call to read the clock.
                [libc::AT_SYSINFO_EHDR, _] => write_words(pid, entry, [libc::AT_IGNORE, 0])?,
                [libc::AT_RANDOM, seed] => write_bytes(pid, seed, &self.random_bytes(16))?,
                _ => {}
            }
        }
        Ok(())
    }

    /// Handles `exit`, which ends one thread.
    pub(super) fn exit_thread(&mut self, call: &Call) -> Result<Next> {
        let thread = self.thread(call.tid)?;
        thread.exiting = true;
        let is_main_thread = thread.pid == call.tid;
        let must_wait = is_main_thread && self.thread_count(call.tid) > 1;
        Ok(if must_wait { Next::Park(Wait::Siblings, None) } else { Next::Continue })
    }

    fn thread_count(&self, pid: Pid) -> usize {
        self.threads.values().filter(|thread| thread.pid == pid).count()
    }

    fn remove_thread(&mut self, tid: Pid, status: WaitStatus) -> Result<()> {
        self.unclaimed.remove(&tid);
        let Some(&Thread { pid, exiting, .. }) = self.threads.get(&tid) else { return Ok(()) };
        self.forget_threads(|other, _| other == tid);
        if tid == self.root {
            // The supervisor adds the launcher's error message.
            let failure = if self.launched {
                Failure::exited(status.exit_status(), status.terminating_signal())
            } else {
                Failure::CannotStart(String::new())
            };
            return Err(failure.into());
        }
        if tid == pid {
            // The files of the process are closed, and its parent receives `SIGCHLD`.
            self.virtual_pids.remove(&pid);
            self.timers.retain(|timer| !timer.is_alarm_of(pid));
            self.io_version += 1;
            self.signal_sent = true;
            self.wake_if(|waiter| waiter.wait == Wait::Vfork(pid));
        } else if exiting {
            self.wake_joiners(pid)?;
            if self.thread_count(pid) == 1 {
                self.wake_if(|waiter| waiter.wait == Wait::Siblings && waiter.call.tid == pid);
            }
        }
        Ok(())
    }

    fn forget_threads(&mut self, select: impl Fn(Pid, &Thread) -> bool) {
        self.threads.retain(|&tid, thread| !select(tid, thread));
        self.ready.retain(|tid| self.threads.contains_key(tid));
        self.parked.retain(|waiter| self.threads.contains_key(&waiter.call.tid));
    }
}

impl Drop for Tracer {
    fn drop(&mut self) {
        // Ignore errors: a process may be dying already. Its id is not reused before we have reaped it.
        for &tid in self.threads.keys().chain(&self.unclaimed) {
            let _ = kill(tid, Signal::SIGKILL);
        }
        // The loop ends with `ECHILD`. A thread that stops here was created after the last event.
        while let Ok(Some((tid, status))) = wait_any(WaitOptions::empty()) {
            if status.stopped() {
                let _ = kill(tid, Signal::SIGKILL);
            }
        }
    }
}
