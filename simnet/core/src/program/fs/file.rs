//! Open files.

use super::disk::{begin_sync, change, delay_after_sync, maybe_fail, poll_sync, require_space};
use super::metadata::SystemTime;
use super::paths::fail;
use super::tree::{Change, Ino, InodeChange};
use super::{FileTimes, Metadata, OpenOptions};
use crate::node::random::RandomSource;
use crate::program::current_node::{self, NodeState};
use crate::program::faults::ProgramFault;
use crate::program::pacing::{pace, poll_pace};
use crate::program::time::{Sleep, sleep};
use std::future::poll_fn;
use std::io::{Error, ErrorKind, IoSlice, Result, SeekFrom};
use std::path::Path;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncSeek, AsyncWrite, ReadBuf};

/// The maximum file size in bytes: 1 GiB.
const MAX_FILE_SIZE: u64 = 1 << 30;
/// The default limit on the bytes of one read or write: 2 MiB, as in tokio.
const DEFAULT_MAX_BUF_SIZE: usize = 2 << 20;
/// After this many consecutive reads without bytes, each further read takes time.
const MAX_INSTANT_EMPTY_READS: u32 = 16;

/// An open file or directory. A directory can be synced, but not read or written.
///
/// As in tokio, a write returns before its result is known. If it fails, the next write or `flush` returns
/// the error, and [`sync_all`](File::sync_all) does not.
#[derive(Debug)]
pub struct File {
    ino: Ino,
    /// Keeps the inode from being freed.
    handle: Arc<()>,
    options: OpenOptions,
    /// The offset of the next read or write, which clones share.
    position: Arc<AtomicU64>,
    max_buf_size: usize,
    /// The error of the last write, until it has been reported.
    write_error: Option<Error>,
    /// The number of the sync that completes the last write, if the file was opened with `O_SYNC`.
    write_sync: Option<u64>,
    /// Whether [`ProgramFault::ShortIo`] has shortened the last write.
    was_write_short: bool,
    /// The number of consecutive reads that returned no bytes.
    empty_reads: u32,
    /// The time that must pass before the next read or write. Without it, a loop that waits for the file to
    /// grow or for a write to succeed would stop the clock.
    delay: Option<Sleep>,
}

impl File {
    pub(super) fn new(ino: Ino, handle: Arc<()>, options: OpenOptions) -> Self {
        let position = Arc::default();
        let max_buf_size = DEFAULT_MAX_BUF_SIZE;
        File {
            ino,
            handle,
            options,
            position,
            max_buf_size,
            write_error: None,
            write_sync: None,
            was_write_short: false,
            empty_reads: 0,
            delay: None,
        }
    }

    /// Opens a file for reading.
    ///
    /// # Errors
    /// Fails if the file does not exist.
    pub async fn open(path: impl AsRef<Path>) -> Result<File> {
        OpenOptions::new().read(true).open(path).await
    }

    /// Opens a file for writing, creating it if it is missing and truncating it otherwise.
    ///
    /// # Errors
    /// Fails if `path` is a directory.
    pub async fn create(path: impl AsRef<Path>) -> Result<File> {
        OpenOptions::new().write(true).create(true).truncate(true).open(path).await
    }

    /// Creates a file and opens it for reading and writing.
    ///
    /// # Errors
    /// Fails if the file already exists.
    pub async fn create_new(path: impl AsRef<Path>) -> Result<File> {
        OpenOptions::new().read(true).write(true).create_new(true).open(path).await
    }

    /// Returns options for opening a file that are all `false`, as [`OpenOptions::new`] does.
    pub fn options() -> OpenOptions {
        OpenOptions::new()
    }

    /// Waits until the contents of this file, or the entries of this directory, are durable.
    ///
    /// # Errors
    /// Fails only with [`ProgramFault::IoError`](crate::program::ProgramFault::IoError).
    pub async fn sync_all(&self) -> Result<()> {
        pace().await;
        let number = current_node::with(|current| begin_sync(current, self.ino))?;
        poll_fn(|context| poll_sync(number, context)).await;
        if let Some(delay) = delay_after_sync() {
            delay.await;
        }
        Ok(())
    }

    /// Does exactly what [`sync_all`](File::sync_all) does.
    pub async fn sync_data(&self) -> Result<()> {
        self.sync_all().await
    }

    /// Truncates the file or extends it with zeros, to `length` bytes.
    ///
    /// # Errors
    /// Fails if the file is not open for writing, or `length` exceeds 1 GiB.
    pub async fn set_len(&self, length: u64) -> Result<()> {
        if !self.options.writes() || i64::try_from(length).is_err() {
            return fail(libc::EINVAL);
        }
        self.change(InodeChange::Resize(checked_size(length)?))
    }

    /// Returns the file's current attributes.
    pub async fn metadata(&self) -> Result<Metadata> {
        poll_fn(poll_turn).await;
        Ok(current_node::with(|current| Metadata::of(&current.disk.tree, self.ino)))
    }

    /// Returns another handle to this file. Both share the offset of the next read or write.
    pub async fn try_clone(&self) -> Result<File> {
        let position = self.position.clone();
        let max_buf_size = self.max_buf_size;
        Ok(File { position, max_buf_size, ..File::new(self.ino, self.handle.clone(), self.options.clone()) })
    }

    /// Changes the file's permissions.
    #[cfg(unix)]
    pub async fn set_permissions(&self, permissions: std::fs::Permissions) -> Result<()> {
        self.change(super::metadata::mode_change(&permissions))
    }

    /// Changes the file's timestamps.
    pub async fn set_times(&self, times: FileTimes) -> Result<()> {
        self.change(times.to_change())
    }

    /// Changes the file's modification time.
    pub async fn set_modified(&self, time: SystemTime) -> Result<()> {
        self.set_times(FileTimes::new().set_modified(time)).await
    }

    /// Sets the maximum number of bytes that one read or write transfers.
    ///
    /// # Panics
    /// Panics if `max_buf_size` is 0.
    #[track_caller]
    pub fn set_max_buf_size(&mut self, max_buf_size: usize) {
        assert!(max_buf_size > 0, "`max_buf_size` must be greater than 0");
        self.max_buf_size = max_buf_size;
    }

    /// Returns the maximum number of bytes that one read or write transfers, which is 2 MiB by default.
    pub fn max_buf_size(&self) -> usize {
        self.max_buf_size
    }

    fn change(&self, inode_change: InodeChange) -> Result<()> {
        current_node::with(|current| change(current, Change::Inode(self.ino, inode_change)));
        Ok(())
    }

    fn poll_delay(&mut self, context: &mut Context<'_>) -> Poll<()> {
        if let Some(delay) = &mut self.delay {
            ready!(Pin::new(delay).poll(context));
            self.delay = None;
        }
        Poll::Ready(())
    }

    /// Reads into `buffer`, and returns the number of bytes read.
    fn read(&self, current: &mut NodeState, buffer: &mut ReadBuf<'_>) -> Result<usize> {
        if buffer.remaining() == 0 {
            return Ok(0);
        } else if !self.options.read {
            return Err(not_opened("reading"));
        } else if current.disk.tree.is_directory(self.ino) {
            return fail(libc::EISDIR);
        }
        maybe_fail(current, "read")?;
        let rest = current.disk.tree.contents(self.ino).get(self.position.load(Relaxed) as usize..);
        let rest = rest.unwrap_or_default();
        let length = current.faults.shorten(rest.len().min(buffer.remaining()).min(self.max_buf_size));
        buffer.put_slice(&rest[..length]);
        self.position.fetch_add(length as u64, Relaxed);
        Ok(length)
    }

    /// Waits for the last write, and reports its error.
    fn poll_last_write(&mut self, context: &mut Context<'_>) -> Poll<Result<()>> {
        if let Some(number) = self.write_sync {
            ready!(poll_sync(number, context));
            self.write_sync = None;
            self.delay = delay_after_sync();
        }
        ready!(self.poll_delay(context));
        match self.write_error.take() {
            Some(error) => Poll::Ready(Err(error)),
            None => Poll::Ready(Ok(())),
        }
    }

    /// Writes a prefix of `slices`, and returns its length. An error of the disk is kept for the next write or flush.
    fn poll_write_slices(
        &mut self,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<Result<usize>> {
        ready!(self.poll_last_write(context))?;
        if !self.options.writes() {
            return Poll::Ready(Err(not_opened("writing")));
        }
        // Linux appends a whole buffer atomically, so no other task may write before the rest of it.
        if !self.was_write_short {
            ready!(poll_turn(context));
        }
        let length = current_node::with(|current| {
            let offered: usize = slices.iter().map(|slice| slice.len()).sum();
            let full_length = offered.min(self.max_buf_size);
            let length = current.faults.shorten(full_length);
            self.was_write_short = length < full_length;

            let mut bytes = Vec::with_capacity(length);
            for slice in slices {
                bytes.extend_from_slice(&slice[..slice.len().min(length - bytes.len())]);
            }
            if length > 0 {
                self.write_error = self.write(current, bytes).err();
            }
            length
        });
        if self.write_error.is_some() {
            self.delay = Some(sleep(Duration::ZERO));
        }
        Poll::Ready(Ok(length))
    }

    fn write(&mut self, current: &mut NodeState, bytes: Vec<u8>) -> Result<()> {
        if self.options.append {
            self.position.store(current.disk.tree.contents(self.ino).len() as u64, Relaxed);
        }
        let mut position = self.position.load(Relaxed);
        let result = write_at(current, self.ino, &mut position, bytes);
        self.position.store(position, Relaxed);
        if result.is_ok() && self.options.syncs_writes {
            self.write_sync = Some(begin_sync(current, self.ino)?);
        }
        result
    }
}

/// Polls until the task may access a file. tokio does that on another thread, so other tasks may run first.
fn poll_turn(context: &mut Context<'_>) -> Poll<()> {
    if current_node::with(|current| current.faults.occurs(ProgramFault::TaskOrder, 2)) {
        context.waker().wake_by_ref();
        return Poll::Pending;
    }
    poll_pace(context.waker())
}

/// Writes `bytes` at `position`, and advances it. After an error, a prefix of the bytes may have been written.
pub(super) fn write_at(
    current: &mut NodeState,
    ino: Ino,
    position: &mut u64,
    mut bytes: Vec<u8>,
) -> Result<()> {
    let end = checked_size(position.saturating_add(bytes.len() as u64))?;
    let needs_space = end > current.disk.tree.contents(ino).len();
    let mut result = if needs_space { require_space(current) } else { Ok(()) };
    if result.is_ok() {
        result = maybe_fail(current, "write");
    }

    if result.is_err() {
        let prefix_len = current.faults.random.below(bytes.len() as u64) as usize;
        bytes.truncate(prefix_len);
    }
    if !bytes.is_empty() {
        let at = *position as usize;
        *position += bytes.len() as u64;
        change(current, Change::Inode(ino, InodeChange::Write { at, bytes }));
    }
    result
}

fn not_opened(access: &str) -> Error {
    Error::new(ErrorKind::PermissionDenied, format!("the file is not open for {access}"))
}

fn checked_size(length: u64) -> Result<usize> {
    if length <= MAX_FILE_SIZE { Ok(length as usize) } else { fail(libc::EFBIG) }
}

impl AsyncRead for File {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<Result<()>> {
        ready!(self.poll_delay(context));
        ready!(poll_turn(context));
        let result = current_node::with(|current| self.read(current, buffer));
        self.empty_reads = if matches!(result, Ok(1..)) { 0 } else { self.empty_reads.saturating_add(1) };
        if self.empty_reads > MAX_INSTANT_EMPTY_READS {
            self.delay = Some(sleep(Duration::ZERO));
        }
        Poll::Ready(result.map(drop))
    }
}

impl AsyncWrite for File {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<Result<usize>> {
        self.poll_write_slices(context, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<Result<usize>> {
        self.poll_write_slices(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Result<()>> {
        self.poll_last_write(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Result<()>> {
        self.poll_last_write(context)
    }
}

impl AsyncSeek for File {
    fn start_seek(self: Pin<&mut Self>, to: SeekFrom) -> Result<()> {
        let length = || current_node::with(|current| current.disk.tree.contents(self.ino).len() as u64);
        let position = match to {
            SeekFrom::Start(position) => Some(position),
            SeekFrom::End(offset) => length().checked_add_signed(offset),
            SeekFrom::Current(offset) => self.position.load(Relaxed).checked_add_signed(offset),
        };
        let position = match position {
            Some(position) if i64::try_from(position).is_ok() => position,
            _ => return fail(libc::EINVAL),
        };
        self.position.store(position, Relaxed);
        Ok(())
    }

    fn poll_complete(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Result<u64>> {
        Poll::Ready(Ok(self.position.load(Relaxed)))
    }
}
