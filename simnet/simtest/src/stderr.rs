//! Captures a node's stderr in bounded memory and disk space.

use rustix::event::{PollFd, PollFlags, poll};
use simnet::text;
use std::fs::File;
use std::io::{self, PipeReader, PipeWriter, Read, Write};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

const TAIL_BYTES: usize = 4096;
const TAIL_LINES: usize = 15;
/// A node's log file stops growing at this size.
const MAX_LOG_BYTES: u64 = 64 << 20;

/// Where a node's stderr goes, in addition to the tail that failure reports show.
#[derive(Clone, Debug, Default)]
pub(crate) struct StderrOptions {
    /// The file to append to.
    pub(crate) file: Option<PathBuf>,
    /// If set, each line is also printed to our own stderr, after this prefix.
    pub(crate) echo_prefix: Option<String>,
}

/// Drains a node's stderr on a thread, so that the node never blocks on it. The thread may lag, so
/// [`tail`](Self::tail) and dropping the log also drain the pipe themselves.
pub(crate) struct StderrLog(Arc<Mutex<Sink>>);

struct Sink {
    pipe: PipeReader,
    file: Option<File>,
    echo_prefix: Option<String>,
    /// The incomplete line that has not been echoed yet.
    line: Vec<u8>,
    tail: Vec<u8>,
    total_bytes: u64,
}

impl StderrLog {
    /// Returns the log, and the pipe to give to the program. The thread ends when that pipe is closed.
    #[allow(clippy::disallowed_methods, reason = "the log does not affect the run")]
    pub(crate) fn capture(options: &StderrOptions) -> io::Result<(Self, PipeWriter)> {
        let (pipe, writer) = io::pipe()?;
        let watched = pipe.try_clone()?;
        let StderrOptions { file, echo_prefix } = options.clone();
        // Ignore errors of the log file, because the run does not depend on it.
        let file = file.and_then(|path| File::options().create(true).append(true).open(path).ok());
        let sink = Sink { pipe, file, echo_prefix, line: Vec::new(), tail: Vec::new(), total_bytes: 0 };
        let log = StderrLog(Arc::new(Mutex::new(sink)));
        let shared = StderrLog(log.0.clone());
        std::thread::Builder::new().spawn(move || {
            let mut fds = [PollFd::new(&watched, PollFlags::IN)];
            loop {
                let polled = poll(&mut fds, None);
                let is_closed = polled.is_ok() && fds[0].revents().contains(PollFlags::HUP);
                if is_closed {
                    break;
                }
                drop(shared.drained());
            }
        })?;
        Ok((log, writer))
    }

    /// Returns the last lines that the program has written.
    pub(crate) fn tail(&self) -> String {
        let text = String::from_utf8_lossy(&self.drained().tail).into_owned();
        let lines: Vec<&str> = text.trim_end().lines().collect();
        lines[lines.len().saturating_sub(TAIL_LINES)..].join("\n")
    }

    /// Processes the bytes that are in the pipe now, and returns the sink.
    fn drained(&self) -> MutexGuard<'_, Sink> {
        let mut guard = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let Sink { pipe, file, echo_prefix, line, tail, total_bytes } = &mut *guard;
        let mut bytes = vec![0; rustix::io::ioctl_fionread(&*pipe).unwrap_or(0) as usize];
        // This can neither block nor fail, because the bytes are in the pipe and we hold the lock.
        let _ = pipe.read_exact(&mut bytes);
        *total_bytes += bytes.len() as u64;

        if *total_bytes > MAX_LOG_BYTES
            && let Some(mut full) = file.take()
        {
            let _ = writeln!(full, "\nsimtest: the log is cut off at {} MiB", MAX_LOG_BYTES >> 20);
        }
        if let Some(file) = file {
            let _ = file.write_all(&bytes);
        }
        if let Some(prefix) = echo_prefix {
            echo(prefix, line, &bytes);
        }
        tail.extend_from_slice(&bytes);
        tail.drain(..tail.len().saturating_sub(TAIL_BYTES));
        guard
    }
}

impl Drop for StderrLog {
    fn drop(&mut self) {
        drop(self.drained());
    }
}

/// Prints the lines that `bytes` completes. `line` holds the incomplete line between calls.
fn echo(prefix: &str, line: &mut Vec<u8>, bytes: &[u8]) {
    for piece in bytes.split_inclusive(|byte| *byte == b'\n') {
        line.extend_from_slice(piece);
        if piece.ends_with(b"\n") || line.len() > TAIL_BYTES {
            text::warn(format_args!("{prefix}{}", String::from_utf8_lossy(line.trim_ascii_end())));
            line.clear();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tail_and_the_file_have_everything_that_was_written_before() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let options = StderrOptions { file: Some(file.path().into()), echo_prefix: None };
        let (log, mut pipe) = StderrLog::capture(&options).unwrap();
        writeln!(pipe, "first").unwrap();
        assert_eq!(log.tail(), "first");
        writeln!(pipe, "last").unwrap();
        drop(log);
        assert_eq!(std::fs::read_to_string(file.path()).unwrap(), "first\nlast\n");
    }
}
