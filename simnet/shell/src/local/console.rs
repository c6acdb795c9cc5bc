//! The output of a node. After [`start`], a thread writes it, so that a slow or stopped terminal does not block the
//! node's event loop. Both streams share one queue, which keeps their lines in order.
//!
//! **Invariant:** a running node prints only through this module.

use simnet_core::text::{self, plural};
use std::collections::VecDeque;
use std::fmt::Display;
use std::io::{self, Write};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// With this many bytes in the queue, lines that a reader can do without are omitted.
const MAX_OPTIONAL_BYTES: usize = 64 << 10;
/// With this many bytes in the queue, the node must wait after all, instead of dropping outputs.
const MAX_QUEUED_BYTES: usize = 64 << 20;

static QUEUE: Mutex<Queue> =
    Mutex::new(Queue { is_started: false, lines: VecDeque::new(), bytes: 0, omitted: 0 });
static CHANGED: Condvar = Condvar::new();

struct Queue {
    is_started: bool,
    lines: VecDeque<(Stream, String)>,
    /// The size of `lines`, and of the line that is being written.
    bytes: usize,
    /// The number of omitted lines that have not been reported yet.
    omitted: u64,
}

#[derive(Clone, Copy)]
enum Stream {
    Stdout,
    Stderr,
}

impl Queue {
    fn push(&mut self, stream: Stream, line: String) {
        self.bytes += line.len();
        self.lines.push_back((stream, line));
        CHANGED.notify_all();
    }

    fn push_optional(&mut self, line: String) {
        if self.bytes >= MAX_OPTIONAL_BYTES {
            self.omitted += 1;
        } else {
            self.report_omissions();
            self.push(Stream::Stderr, line);
        }
    }

    fn report_omissions(&mut self) {
        if self.omitted > 0 {
            let lines = plural(std::mem::take(&mut self.omitted), "line");
            self.push(Stream::Stderr, format!("… {lines} omitted, because the terminal was too slow"));
        }
    }
}

fn lock() -> MutexGuard<'static, Queue> {
    QUEUE.lock().unwrap_or_else(PoisonError::into_inner)
}

fn lock_when(condition: fn(&Queue) -> bool) -> MutexGuard<'static, Queue> {
    CHANGED.wait_while(lock(), |queue| !condition(queue)).unwrap_or_else(PoisonError::into_inner)
}

/// Starts the thread, unless it is running. The program must then call [`flush`] before it exits.
pub(crate) fn start() -> io::Result<()> {
    let mut queue = lock();
    if !queue.is_started {
        std::thread::Builder::new().name("console".to_string()).spawn(write_queued_lines)?;
        queue.is_started = true;
    }
    Ok(())
}

/// Returns whether the thread is running.
pub(crate) fn is_started() -> bool {
    lock().is_started
}

fn write_queued_lines() {
    loop {
        let next = lock_when(|queue| !queue.lines.is_empty()).lines.pop_front();
        let (stream, line) = next.expect("the queue has a line");
        // A node keeps running if its terminal is gone.
        let _ = write_now(stream, &line);

        let mut queue = lock();
        queue.bytes -= line.len();
        if queue.lines.is_empty() {
            queue.report_omissions();
        }
        CHANGED.notify_all();
    }
}

fn write_now(stream: Stream, line: &str) -> io::Result<()> {
    match stream {
        Stream::Stdout => {
            let mut out = io::stdout().lock();
            out.write_all(line.as_bytes())?;
            out.flush()
        }
        Stream::Stderr => {
            text::warn(line);
            Ok(())
        }
    }
}

fn write(stream: Stream, line: String) -> io::Result<()> {
    if !is_started() {
        return write_now(stream, &line);
    }
    lock_when(|queue| queue.bytes < MAX_QUEUED_BYTES).push(stream, line);
    Ok(())
}

/// Prints `line`, which includes its line feed, to stdout.
pub(crate) fn print(line: String) -> io::Result<()> {
    write(Stream::Stdout, line)
}

/// Prints a line to stderr.
pub(crate) fn warn(line: impl Display) {
    let _ = write(Stream::Stderr, line.to_string());
}

/// Prints a line to stderr, but only after [`start`], and only if the terminal keeps up.
pub(crate) fn narrate(line: impl Display) {
    let mut queue = lock();
    if queue.is_started {
        queue.push_optional(line.to_string());
    }
}

/// Blocks until all queued lines have been written, or the terminal has accepted none for `stall_timeout`.
pub(crate) fn flush(stall_timeout: Duration) {
    let mut queue = lock();
    while queue.bytes > 0 {
        let (changed, wait) =
            CHANGED.wait_timeout(queue, stall_timeout).unwrap_or_else(PoisonError::into_inner);
        if wait.timed_out() {
            return;
        }
        queue = changed;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_queue_omits_only_optional_lines() {
        let mut queue = Queue { is_started: true, lines: VecDeque::new(), bytes: 0, omitted: 0 };
        for _ in 0..100 {
            queue.push_optional("x".repeat(1 << 10));
        }
        queue.push(Stream::Stdout, "{}".to_string());
        queue.report_omissions();

        let last: Vec<&str> = queue.lines.range(64..).map(|(_, line)| line.as_str()).collect();
        assert_eq!(last, ["{}", "… 36 lines omitted, because the terminal was too slow"]);
    }
}
