//! The program's standard streams, and the calls that wait for files, children or signals.
//!
//! The tracer does not model files. It lets the kernel attempt a call without blocking, and if the call would
//! block, it repeats the attempt after each event that may have changed the outcome.

use super::Result;
use super::clock::{MILLISECOND, Unit};
use super::launch::Attached;
use super::outside::Dependence;
use super::scheduler::{Next, Tracer, Wait};
use super::signals::has_pending_signal;
use super::tracee::{Call, error, read_bytes, read_words, write_bytes, write_words};
use crate::program::{Failure, InputPipe, LineBuffer, MAX_STEP_BYTES};
use nix::errno::Errno;
use nix::libc;
use nix::sys::ptrace;
use nix::unistd::Pid;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::{FileType, Mode, OFlags, Stat, fcntl_getfl, fstat, makedev, open};
use rustix::io::ioctl_fionbio;
use std::io::{ErrorKind, PipeReader, Read};

// The kernel's internal results of an interrupted call. On the way back to the program, it restarts the call
// or returns `EINTR`, depending on the result and on whether a signal handler runs.
const ERESTARTSYS: i64 = -512;
const ERESTARTNOHAND: i64 = -514;
const ERESTART_RESTARTBLOCK: i64 = -516;

/// Identifies a file by its device and inode.
pub(super) type FileId = (u64, u64);

pub(super) fn file_id(stat: &Stat) -> FileId {
    (stat.st_dev, stat.st_ino)
}

/// Returns the status of the file that is open as `fd` in a thread.
pub(super) fn stat_fd(tid: Pid, fd: u64) -> Option<Stat> {
    rustix::fs::stat(format!("/proc/{tid}/fd/{}", fd as i32)).ok()
}

/// Whether `fd` is an empty pipe that has no writer left.
fn is_exhausted_pipe(tid: Pid, fd: u64) -> bool {
    if stat_fd(tid, fd).is_none_or(|stat| FileType::from_raw_mode(stat.st_mode) != FileType::Fifo) {
        return false;
    }
    let flags = OFlags::RDONLY | OFlags::NONBLOCK | OFlags::CLOEXEC;
    let Ok(pipe) = open(format!("/proc/{tid}/fd/{}", fd as i32), flags, Mode::empty()) else { return false };
    let mut polled = [PollFd::new(&pipe, PollFlags::IN)];
    poll(&mut polled, Some(&Timespec::default())).is_ok() && polled[0].revents() == PollFlags::HUP
}

/// The tracer's ends of the program's standard streams.
pub(super) struct Streams {
    pub(super) stdin: InputPipe,
    stdout: PipeReader,
    /// The ids of the pipes for stdin, stdout and stderr.
    ids: [FileId; 3],
    pub(super) output: LineBuffer,
}

impl Streams {
    pub(super) fn new(child: Attached) -> Result<Self> {
        let Attached { pid, stdin, stdout } = child;
        ioctl_fionbio(&stdout, true)?;
        let stderr = stat_fd(pid, 2).ok_or(Failure::CannotStart("/proc is not accessible".to_string()))?;
        let ids = [fstat(&stdin.reader)?, fstat(&stdout)?, stderr].map(|stat| file_id(&stat));
        Ok(Streams { stdin, stdout, ids, output: LineBuffer::default() })
    }

    /// Collects the output that has reached the pipe, which happens only through calls such as `splice`.
    fn drain_stdout(&mut self) -> Result<()> {
        let mut bytes = Vec::new();
        match self.stdout.read_to_end(&mut bytes) {
            Err(error) if error.kind() != ErrorKind::WouldBlock => Err(error.into()),
            _ => Ok(self.output.push(&bytes)?),
        }
    }

    /// Returns the complete lines that the program has printed in this step.
    pub(super) fn take_lines(&mut self) -> Result<Vec<String>> {
        self.drain_stdout()?;
        Ok(self.output.take())
    }
}

/// The kinds of file that the tracer treats differently.
enum FileKind {
    Stdin,
    Stdout,
    /// `/dev/random` or `/dev/urandom`.
    Random,
    /// A file that never waits for the program's other threads.
    Independent,
    /// A pipe with a name in the file system, which any process may have opened.
    NamedPipe,
    /// Another pipe, a socket, or a special file such as an eventfd.
    Channel,
}

/// The position and format of a call's timeout argument.
#[derive(Clone, Copy)]
pub(super) enum Timeout {
    None,
    /// Milliseconds, where a negative number means no timeout.
    Millis(usize),
    /// The address of a time structure, where null means no timeout.
    Pointer(usize, Unit),
}

impl Tracer {
    fn file_kind(&self, call: &Call) -> FileKind {
        // The kernel reports an invalid file descriptor.
        let Some(stat) = stat_fd(call.tid, call.args()[0]) else { return FileKind::Independent };
        let [stdin, stdout, stderr] = self.streams.ids;
        match (FileType::from_raw_mode(stat.st_mode), file_id(&stat)) {
            (_, id) if id == stdin => FileKind::Stdin,
            (_, id) if id == stdout => FileKind::Stdout,
            (_, id) if id == stderr => FileKind::Independent,
            (FileType::CharacterDevice, _) if [makedev(1, 8), makedev(1, 9)].contains(&stat.st_rdev) => {
                FileKind::Random
            }
            // Some kernels report an eventfd as a regular file, but it is empty.
            (FileType::RegularFile, _) if stat.st_size > 0 => FileKind::Independent,
            (FileType::CharacterDevice | FileType::Directory, _) => FileKind::Independent,
            // All other pipes are on the same device as stdin.
            (FileType::Fifo, (device, _)) if device != stdin.0 => FileKind::NamedPipe,
            _ => FileKind::Channel,
        }
    }

    pub(super) fn read(&mut self, call: &Call) -> Result<Next> {
        match self.file_kind(call) {
            FileKind::Independent => Ok(Next::Continue),
            FileKind::Random => {
                let mut total = 0;
                for [address, length] in buffers(call)? {
                    total += self.fill_random(call, address, length)?;
                }
                Ok(Next::Return(total))
            }
            FileKind::Stdin if self.streams.stdin.unread() > 0 => {
                self.progress += 1;
                Ok(Next::Continue)
            }
            // The most common wait needs no attempt. Another descriptor of the pipe may have different flags.
            FileKind::Stdin
                if call.args()[0] == 0
                    && self.streams.stdin.writer.is_some()
                    && !fcntl_getfl(&self.streams.stdin.reader)?.contains(OFlags::NONBLOCK) =>
            {
                Ok(Next::Park(Wait::Stdin, None))
            }
            FileKind::NamedPipe => {
                self.watch_file(call, Dependence::RealTime)?;
                self.attempt(call, Timeout::None)
            }
            _ => self.attempt(call, Timeout::None),
        }
    }

    pub(super) fn write(&mut self, call: &Call) -> Result<Next> {
        match self.file_kind(call) {
            FileKind::Independent | FileKind::Random => Ok(Next::Continue),
            FileKind::Stdout => {
                let mut total = 0;
                for [address, length] in buffers(call)? {
                    let bytes = read_bytes(call.tid, address, (length as usize).min(MAX_STEP_BYTES + 1))?;
                    self.streams.output.push(&bytes)?;
                    total += bytes.len() as i64;
                }
                self.progress += 1;
                self.last_active = self.clock.now();
                Ok(Next::Return(total))
            }
            FileKind::NamedPipe => {
                self.watch_file(call, Dependence::RealTime)?;
                self.attempt(call, Timeout::None)
            }
            FileKind::Stdin | FileKind::Channel => self.attempt(call, Timeout::None),
        }
    }

    /// Handles `splice` and `tee`. An attempt would never report the end of their input pipe, because the kernel checks
    /// for an interrupt first.
    pub(super) fn splice(&mut self, call: &Call) -> Result<Next> {
        if is_exhausted_pipe(call.tid, call.args()[0]) {
            return Ok(Next::Return(0));
        }
        self.attempt(call, Timeout::None)
    }

    /// Lets the kernel attempt a call, and parks the thread if the call would block.
    pub(super) fn attempt(&mut self, call: &Call, timeout: Timeout) -> Result<Next> {
        let args = call.args();
        let (duration, without_timeout) = match timeout {
            Timeout::Millis(index) if args[index] as i32 >= 0 => {
                (Some(u64::from(args[index] as u32) * MILLISECOND), call.with_arg(index, u64::MAX))
            }
            Timeout::Pointer(index, unit) if args[index] != 0 => {
                (Some(unit.read(call.tid, args[index])?), call.with_arg(index, 0))
            }
            _ => (None, *call),
        };
        if duration == Some(0) {
            return Ok(Next::Yield);
        }
        let retry_deadline = self.thread(call.tid)?.retry_deadline;
        let deadline = match (duration, retry_deadline) {
            (None, _) => None,
            (Some(_), Some(deadline)) => Some(deadline),
            (Some(duration), None) => self.clock.deadline(None, duration),
        };

        let result = self.execute(&without_timeout)?;
        let would_block =
            (ERESTART_RESTARTBLOCK..=ERESTARTSYS).contains(&result) || result == error(Errno::EINTR);
        if would_block {
            // Restore the original call, with a result that makes the kernel repeat it when the thread resumes.
            let mut regs = call.regs;
            regs.rax = if result == ERESTARTSYS { ERESTARTSYS } else { ERESTARTNOHAND } as u64;
            ptrace::setregs(call.tid, regs)?;
            // The call may have unblocked a pending signal, as `sigsuspend` does.
            let sets_signal_mask =
                matches!(call.number(), libc::SYS_rt_sigsuspend | libc::SYS_ppoll | libc::SYS_pselect6);
            if sets_signal_mask && has_pending_signal(call.tid) {
                self.signal_sent = true;
            }
            return Ok(Next::Park(Wait::Io(self.io_version), deadline));
        }

        call.finish(result)?;
        self.after_attempt(call, result, timeout, deadline)
    }

    /// Records the effects of an attempted call that has returned `result` without blocking.
    fn after_attempt(
        &mut self,
        call: &Call,
        result: i64,
        timeout: Timeout,
        deadline: Option<u64>,
    ) -> Result<Next> {
        let args = call.args();
        let found_no_child = match call.number() {
            libc::SYS_wait4 => result == 0,
            libc::SYS_waitid => args[3] as i32 & libc::WNOHANG != 0,
            _ => false,
        };
        if result == error(Errno::EAGAIN) || found_no_child {
            return Ok(Next::Yield);
        }

        match (timeout, call.number()) {
            (Timeout::None, libc::SYS_splice | libc::SYS_sendfile | libc::SYS_tee) => {
                self.streams.drain_stdout()?;
                self.io_version += 1;
            }
            (Timeout::None, _) => self.io_version += 1,
            (Timeout::Pointer(index, unit), libc::SYS_select) => {
                let remaining = deadline.unwrap_or(u64::MAX).saturating_sub(self.clock.now());
                // Ignore errors, as the kernel does.
                let _ = write_words(call.tid, args[index], unit.split(remaining));
            }
            _ => {}
        }
        if !matches!(timeout, Timeout::None) {
            // A loop may poll a file that is always ready, such as stdout.
            self.charge(call.tid, 1);
        }
        Ok(Next::Continue)
    }
}

/// Returns the address and length of each buffer of a read or write.
fn buffers(call: &Call) -> Result<Vec<[u64; 2]>> {
    let [_, address, count, ..] = call.args();
    match call.number() {
        libc::SYS_read | libc::SYS_write => Ok(vec![[address, count]]),
        _ if count > libc::UIO_MAXIOV as u64 => Err(Errno::EINVAL.into()),
        _ => (0..count).map(|index| read_words(call.tid, address.wrapping_add(16 * index))).collect(),
    }
}

/// Stores the outputs of an attempted call whose timeout has expired, and returns its result.
pub(super) fn time_out(call: &Call) -> i64 {
    let [count, read, write, except, timeout, _] = call.args();
    match call.number() {
        libc::SYS_rt_sigtimedwait | libc::SYS_semtimedop => return error(Errno::EAGAIN),
        libc::SYS_select | libc::SYS_pselect6 => {
            // A set has one bit per file descriptor, in 64-bit words.
            let empty = vec![0; (count as u32).min(1 << 20).div_ceil(64) as usize * 8];
            // Ignore errors: a set may be null, and the kernel has read the others already.
            for set in [read, write, except] {
                let _ = write_bytes(call.tid, set, &empty);
            }
            let _ = write_words(call.tid, timeout, [0, 0]);
        }
        _ => {}
    }
    0
}
