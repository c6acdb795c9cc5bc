//! Reads what a program prints, in bounded memory and disk space. Lines that start with `@` go to the driver, and all
//! others to the node's log file. A `@value` goes to both, because the report has only a median.

use super::protocol::Report;
use super::values::is_value;
use crate::local::process::node::unix_us;
use rustix::fs::{Mode, OFlags};
use rustix::io::{FdFlags, fcntl_setfd};
use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};
use rustix::termios::{OptionalActions, tcgetattr, tcsetattr};
use simnet_core::text::sanitize;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, Mutex, PoisonError};
use tokio::task::JoinSet;

/// A longer line is read in pieces.
const MAX_LINE_BYTES: u64 = 4_096;
/// A log file of this size replaces the previous one, and a new one begins.
const MAX_LOG_BYTES: u64 = 1 << 20;
/// How much of a log a message shows.
const TAIL_LINES: usize = 5;
const TAIL_LINE_CHARS: usize = 200;

/// Redirects the output of `command`, and returns the tasks that read it until all its processes have closed it.
pub(super) fn capture(command: &mut Command, log: &Path) -> io::Result<JoinSet<()>> {
    // Most programs buffer their output unless it is a terminal, and a crash would lose that buffer.
    let (stdout, terminal) = pseudo_terminal()?;
    let (stderr, pipe) = io::pipe()?;
    command.stdout(terminal).stderr(pipe);

    let log = Arc::new(Mutex::new(LogFile::open(log)?));
    let same_log = Arc::clone(&log);
    let mut readers = JoinSet::new();
    readers.spawn_blocking(move || forward(stdout, Some(b'@'), &log));
    readers.spawn_blocking(move || forward(stderr, None, &same_log));
    Ok(readers)
}

/// Returns a descriptor that the next child process inherits, and adds a reader that ends when all its copies are
/// closed. That shows the exit of processes that have redirected their output.
pub(super) fn exit_pipe(readers: &mut JoinSet<()>) -> io::Result<io::PipeWriter> {
    let (mut reader, writer) = io::pipe()?;
    fcntl_setfd(&writer, FdFlags::empty())?;
    readers.spawn_blocking(move || {
        let _ = io::copy(&mut reader, &mut io::sink());
    });
    Ok(writer)
}

/// Returns the end to read from, and a terminal that passes all bytes unchanged.
fn pseudo_terminal() -> io::Result<(File, OwnedFd)> {
    let reader = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY)?;
    fcntl_setfd(&reader, FdFlags::CLOEXEC)?;
    grantpt(&reader)?;
    unlockpt(&reader)?;

    let flags = OFlags::RDWR | OFlags::NOCTTY | OFlags::CLOEXEC;
    let terminal = rustix::fs::open(ptsname(&reader, Vec::new())?, flags, Mode::empty())?;
    let mut settings = tcgetattr(&terminal)?;
    settings.make_raw();
    tcsetattr(&terminal, OptionalActions::Now, &settings)?;
    Ok((reader.into(), terminal))
}

/// Reports the lines of `source` that start with `marker`, and logs the others and the values.
fn forward(source: impl Read, marker: Option<u8>, log: &Mutex<LogFile>) {
    let mut source = BufReader::new(source);
    let mut marked = Vec::new();
    let mut logged = Vec::new();
    let mut piece = Vec::new();
    loop {
        let starts_line = piece.is_empty() || piece.ends_with(b"\n");
        piece.clear();
        // Linux reports the end of a terminal as an error.
        let _ = source.by_ref().take(MAX_LINE_BYTES).read_until(b'\n', &mut piece);
        if piece.is_empty() {
            return;
        }
        if starts_line && piece.first() == marker.as_ref() {
            marked.extend(piece.trim_ascii_end());
            marked.push(b'\n');
            if is_value(&String::from_utf8_lossy(&piece)) {
                logged.extend(&piece);
            }
        } else {
            logged.extend(&piece);
        }

        // Pass on all that has been read before the next read can block.
        if source.buffer().contains(&b'\n') {
            continue;
        }
        if !marked.is_empty() {
            Report::Lines { read_us: unix_us(), text: String::from_utf8_lossy(&marked).into_owned() }.send();
            marked.clear();
        }
        if !logged.is_empty() {
            // A full disk must not stop the measurement.
            let _ = log.lock().unwrap_or_else(PoisonError::into_inner).append(&logged);
            logged.clear();
        }
    }
}

struct LogFile {
    path: PathBuf,
    file: File,
}

impl LogFile {
    fn open(path: &Path) -> io::Result<Self> {
        Ok(LogFile { path: path.to_owned(), file: File::options().create(true).append(true).open(path)? })
    }

    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        if self.file.metadata()?.len() >= MAX_LOG_BYTES {
            fs::rename(&self.path, self.path.with_extension("log.1"))?;
            *self = LogFile::open(&self.path)?;
        }
        self.file.write_all(bytes)
    }
}

/// Returns the last lines of `output`, fit for a terminal. It omits what would push an error out of them: values, and
/// Rust's backtraces.
pub(super) fn tail(output: &[u8]) -> Vec<String> {
    let text = String::from_utf8_lossy(output);
    let mut lines = Vec::new();
    let mut is_in_backtrace = false;
    for line in text.split(['\n', '\r']).map(str::trim).filter(|line| !line.is_empty()) {
        is_in_backtrace =
            line.eq_ignore_ascii_case("stack backtrace:") || (is_in_backtrace && is_frame(line));
        let is_about_backtrace = line.starts_with("note: ") && line.contains("RUST_BACKTRACE");
        if !is_in_backtrace && !is_about_backtrace && !is_value(line) {
            lines.push(line);
        }
    }
    lines[lines.len().saturating_sub(TAIL_LINES)..].iter().map(|line| printable(line)).collect()
}

/// Returns the beginning of a line, fit for a terminal.
pub(super) fn printable(line: &str) -> String {
    sanitize(line.trim()).chars().take(TAIL_LINE_CHARS).collect()
}

/// Returns whether a line of a backtrace is a numbered function or its location.
fn is_frame(line: &str) -> bool {
    line.starts_with("at ") || line.split_once(": ").is_some_and(|(number, _)| number.parse::<u32>().is_ok())
}
