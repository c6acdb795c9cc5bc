//! Accesses the registers and memory of a stopped thread.

use super::Result;
use nix::errno::Errno;
use nix::libc::user_regs_struct;
use nix::sys::ptrace;
use nix::sys::uio::{RemoteIoVec, process_vm_readv, process_vm_writev};
use nix::unistd::Pid;
use std::fs::File;
use std::io::{self, IoSlice, IoSliceMut};
use std::os::unix::fs::FileExt;

/// A system call at which a thread is stopped, with the registers as the thread set them.
#[derive(Clone, Copy)]
pub(super) struct Call {
    pub(super) tid: Pid,
    pub(super) regs: user_regs_struct,
}

impl Call {
    pub(super) fn of(tid: Pid) -> Result<Self> {
        Ok(Call { tid, regs: ptrace::getregs(tid)? })
    }

    pub(super) fn number(&self) -> i64 {
        self.regs.orig_rax as i64
    }

    pub(super) fn args(&self) -> [u64; 6] {
        let user_regs_struct { rdi, rsi, rdx, r10, r8, r9, .. } = self.regs;
        [rdi, rsi, rdx, r10, r8, r9]
    }

    /// Returns this call with the argument at `index` replaced.
    pub(super) fn with_arg(mut self, index: usize, value: u64) -> Self {
        let user_regs_struct { rdi, rsi, rdx, r10, r8, r9, .. } = &mut self.regs;
        *[rdi, rsi, rdx, r10, r8, r9][index] = value;
        self
    }

    /// Makes the call return `result` when the thread resumes. The kernel skips it, unless it has run
    /// already.
    pub(super) fn finish(&self, result: i64) -> Result<()> {
        let regs = user_regs_struct { orig_rax: u64::MAX, rax: result as u64, ..self.regs };
        Ok(ptrace::setregs(self.tid, regs)?)
    }
}

/// Returns the result with which a system call reports `errno`.
pub(super) fn error(errno: Errno) -> i64 {
    -(errno as i64)
}

pub(super) fn read_bytes(tid: Pid, address: u64, length: usize) -> Result<Vec<u8>> {
    let mut bytes = vec![0; length];
    let remote = [RemoteIoVec { base: address as usize, len: length }];
    let read = process_vm_readv(tid, &mut [IoSliceMut::new(&mut bytes)], &remote);
    finish_access(tid, read, length, |memory| memory.read_exact_at(&mut bytes, address))?;
    Ok(bytes)
}

pub(super) fn write_bytes(tid: Pid, address: u64, bytes: &[u8]) -> Result<()> {
    let remote = [RemoteIoVec { base: address as usize, len: bytes.len() }];
    let written = process_vm_writev(tid, &[IoSlice::new(bytes)], &remote);
    finish_access(tid, written, bytes.len(), |memory| memory.write_all_at(bytes, address))
}

/// Checks that a `process_vm_*` call has `transferred` all `length` bytes. Some containers allow ptrace but forbid these
/// calls, and then `fallback` repeats the access through the slower `/proc/PID/mem`.
fn finish_access(
    tid: Pid,
    transferred: nix::Result<usize>,
    length: usize,
    fallback: impl FnOnce(File) -> io::Result<()>,
) -> Result<()> {
    match transferred {
        Ok(transferred) if transferred == length => Ok(()),
        Ok(_) => Err(Errno::EFAULT.into()),
        Err(Errno::EPERM | Errno::ENOSYS) => {
            let memory = File::options().read(true).write(true).open(format!("/proc/{tid}/mem"));
            let Err(error) = memory.and_then(fallback) else { return Ok(()) };
            match error.raw_os_error().map(Errno::from_raw) {
                Some(Errno::EIO | Errno::EINVAL) => Err(Errno::EFAULT.into()),
                // The file of a thread that has been killed is missing or empty.
                Some(Errno::ENOENT) | None => Err(Errno::ESRCH.into()),
                Some(errno) => Err(errno.into()),
            }
        }
        Err(errno) => Err(errno.into()),
    }
}

/// Reads a structure of `N` 64-bit fields.
pub(super) fn read_words<const N: usize>(tid: Pid, address: u64) -> Result<[u64; N]> {
    let bytes = read_bytes(tid, address, N * 8)?;
    Ok(std::array::from_fn(|index| u64::from_ne_bytes(bytes.as_chunks().0[index])))
}

/// Writes a structure of 64-bit fields, unless `address` is null.
pub(super) fn write_words<const N: usize>(tid: Pid, address: u64, words: [u64; N]) -> Result<()> {
    if address == 0 {
        return Ok(());
    }
    write_bytes(tid, address, words.map(u64::to_ne_bytes).as_flattened())
}
