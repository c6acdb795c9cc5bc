//! A sink for a database. It appends lines to the spool (an on-disk queue), from which a background thread
//! sends them. Provided code.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "this module runs a real thread with real timeouts"
)]

use super::address::Target;
use super::advice;
use super::backslashes;
use super::connection::{Connection, Interrupter, NoAnswer};
use super::delivery::{Answered, Batch, Bounds, Delivery, Step};
use super::request;
use super::retention::expired_count;
use super::spool::{MOST_BYTES, Spool};
use super::upload::Upload;
use super::verdict::{Verdict, verdict};
use crate::MAX_TIMEOUT;
use crate::clock::wall;
use crate::drain::lock;
use crate::file::lines_of;
use crate::point::Point;
use crate::sink::{Delivered, Sink, SinkError, Taken};
use flate2::Compression;
use flate2::write::GzEncoder;
use std::collections::BTreeSet;
use std::io::Write;
use std::path::PathBuf;
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError, Weak};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// How far the sender thread may overrun the shutdown timeout before it is detached.
const GRACE_PERIOD: Duration = Duration::from_millis(500);
/// How often an idle connection is checked for a server crash, while acknowledged lines may not be on the
/// server's disk yet. A database is assumed to need longer than this to restart.
const CONNECTION_CHECK_INTERVAL: Duration = Duration::from_millis(20);
/// Response bodies are truncated to this many characters in error messages.
const MAX_BODY_CHARS: usize = 300;
/// The reason reported when acknowledged lines are still in the spool at shutdown.
const UNSETTLED: &str = "the server may not have persisted the last acknowledged lines yet";

/// The settings of an [`InfluxSink`].
#[derive(Clone, Debug)]
pub struct InfluxOptions {
    /// The path of the spool file.
    pub spool: PathBuf,
    /// The maximum size of the spool, in bytes. Lines that do not fit are dropped and counted.
    pub most_spooled: u64,
    /// The timeout of one request, from connecting to the end of the response.
    pub patience: Duration,
    /// The batch size, the retry backoff, and how long acknowledged lines are kept for resending.
    pub bounds: Bounds,
    /// Whether request bodies are compressed with gzip.
    pub gzip: bool,
}

impl InfluxOptions {
    /// Returns the default options: a spool of up to 1 GiB at `spool`, and a request timeout of 10 s.
    pub fn new(spool: impl Into<PathBuf>) -> Self {
        InfluxOptions {
            spool: spool.into(),
            most_spooled: 1 << 30,
            patience: Duration::from_secs(10),
            bounds: Bounds::default(),
            gzip: false,
        }
    }
}

struct State {
    spool: Spool,
    delivery: Delivery,
    /// The number of lines that this program has appended to the spool.
    lines_appended: u64,
    /// The number of lines that an earlier run left in the spool.
    lines_inherited: u64,
    /// The spool offset of the first line that still had to be sent at startup.
    start_offset: u64,
    /// The spool offset of the first line that this program appended.
    first_appended_offset: u64,
    /// The offsets of rejected lines that may still be resent after a server crash. This set ensures that
    /// each is copied to the dead-letter file (`SPOOL.rejected`) only once.
    rejected_offsets: BTreeSet<u64>,
    /// The number of lines moved to the dead-letter file, including those left by earlier runs.
    lines_dead_lettered: u64,
    /// The number of this program's own lines that were rejected and can no longer be resent.
    lines_rejected: u64,
    /// The most recent error that kept lines from being written.
    last_error: Option<String>,
    /// Set when a file operation fails, which stops the sender.
    has_file_error: bool,
    shutdown_deadline: Option<Instant>,
    /// The largest offset up to which the lines have ever been sent.
    furthest_offset: u64,
    /// If it is set, the shutdown deadline moves to this long after each batch that advances `furthest_offset`.
    stall_timeout: Option<Duration>,
}

impl State {
    /// Returns whether shutdown has begun, and has either timed out or has nothing left to wait for.
    fn should_stop(&self) -> bool {
        let Some(deadline) = self.shutdown_deadline else { return false };
        Instant::now() >= deadline || self.delivery.is_settled() || self.delivery.is_refused()
    }

    /// Limits `wait` to the time remaining before the shutdown deadline.
    fn limit_to_deadline(&self, wait: Duration) -> Duration {
        match self.shutdown_deadline {
            Some(deadline) => wait.min(deadline.saturating_duration_since(Instant::now())),
            None => wait,
        }
    }

    /// Releases from the spool the lines that have settled by `now_us`: they were acknowledged so long ago
    /// that the server must have written them to disk.
    fn settle(&mut self, now_us: u64) {
        let settled_offset = self.delivery.settle(now_us);
        if let Err(error) = self.spool.settle(settled_offset) {
            self.last_error = Some(error.to_string());
        }

        // A settled line is never resent, so its rejection is final.
        while let Some(&offset) = self.rejected_offsets.first()
            && offset < settled_offset
        {
            self.rejected_offsets.remove(&offset);
            let is_own_line = offset >= self.first_appended_offset;
            if is_own_line {
                self.lines_rejected += 1;
            }
        }
    }

    /// Updates the delivery state with `verdict`, the classified response to `batch`. `message` describes the
    /// response if it was an error.
    fn answered(&mut self, now_us: u64, batch: Batch, verdict: Verdict, message: Option<String>) {
        match self.delivery.answered(now_us, batch, verdict) {
            Answered::Acknowledged => {
                if self.lines_dead_lettered == 0 && self.delivery.is_done() {
                    self.last_error = None;
                }
            }
            Answered::PutAside => self.dead_letter(batch, message.unwrap_or_default()),
            Answered::Again => self.last_error = message,
        }

        // Lines that are only sent again are no progress, or a server that keeps restarting would prevent the timeout.
        if self.delivery.sent() > self.furthest_offset {
            self.furthest_offset = self.delivery.sent();
            if let Some(timeout) = self.stall_timeout {
                self.shutdown_deadline = Some(Instant::now() + timeout);
            }
        }
    }

    /// Returns the batch of `lines`, which begin at the offset `from`, up to the first one with a name that a server
    /// would change. If that is the first of all, moves it to the dead-letter file instead, and returns `None`.
    fn take_sendable_lines(
        &mut self,
        now_us: u64,
        from: u64,
        mut lines: Vec<u8>,
    ) -> Option<(Batch, Vec<u8>)> {
        let mut batch = Batch { from, to: from, lines: 0 };
        for line in lines.split_inclusive(|byte| *byte == b'\n') {
            let longer = Batch { from, to: batch.to + line.len() as u64, lines: batch.lines + 1 };
            match backslashes::refusal(line) {
                None => batch = longer,
                Some(_) if batch.lines > 0 => break,
                Some(why) => {
                    self.answered(now_us, longer, Verdict::Malformed, Some(why));
                    return None;
                }
            }
        }
        lines.truncate((batch.to - from) as usize);
        Some((batch, lines))
    }

    /// Handles a partial write, in which the server stored the batch except for `too_old` points outside its
    /// retention period. The server does not identify them, so the oldest lines are dead-lettered.
    fn partially_written(&mut self, now_us: u64, batch: Batch, lines: &[u8], too_old: usize, why: &str) {
        let mut at = batch.from;
        let mut timed_lines: Vec<(i64, Batch)> = Vec::new();
        for line in lines.split_inclusive(|byte| *byte == b'\n') {
            let to = at + line.len() as u64;
            timed_lines.push((time_of(line), Batch { from: at, to, lines: 1 }));
            at = to;
        }
        timed_lines.sort_unstable_by_key(|(time_ns, line)| (*time_ns, line.from));

        self.answered(now_us, batch, Verdict::Taken, None);
        for (_, line) in timed_lines.into_iter().take(too_old) {
            self.dead_letter(line, why.to_string());
        }
    }

    /// Moves the single line of `batch` to the dead-letter file, unless an earlier attempt already did.
    fn dead_letter(&mut self, batch: Batch, why: String) {
        self.last_error = Some(why.clone());
        if self.rejected_offsets.insert(batch.from) {
            self.lines_dead_lettered += 1;
            if let Err(error) = self.spool.put_aside(batch.from, batch.to, &why) {
                self.last_error = Some(error.to_string());
                self.has_file_error = true;
            }
        }
    }
}

#[derive(Clone)]
struct Shared(Arc<SharedInner>);

struct SharedInner {
    state: Mutex<State>,
    /// Wakes the sender thread when there are new lines or a shutdown deadline.
    changed: Condvar,
    _interrupter: Interrupter,
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, State> {
        lock(&self.0.state)
    }

    fn wake_sender(&self) {
        self.0.changed.notify_one();
    }

    /// Releases the lock until [`Shared::wake_sender`] is called, for at most `timeout`.
    fn wait<'a>(&self, state: MutexGuard<'a, State>, timeout: Duration) -> MutexGuard<'a, State> {
        let (state, _) = self.0.changed.wait_timeout(state, timeout).unwrap_or_else(PoisonError::into_inner);
        state
    }
}

/// Writes points to a database through InfluxDB's `/api/v2/write`, with **at-least-once** delivery.
///
/// A point is accepted once its line is in the spool file. A background thread sends the lines in batches,
/// retries temporary failures with backoff, and moves permanently rejected lines to the dead-letter file
/// `SPOOL.rejected`. Lines that are unsent at shutdown stay in the spool for the next program that opens it.
///
/// An acknowledged line also stays there for [20 s](Bounds::settle_us), because the server may still lose it in a crash.
/// Give [`Drain::finish`](crate::Drain::finish) more than that, or the next run sends those lines again.
///
/// A line with a backslash that InfluxDB 1 and 2 misread is not sent, and goes to the dead-letter file.
pub struct InfluxSink {
    shared: Shared,
    thread: Option<JoinHandle<()>>,
    done: Receiver<()>,
}

impl InfluxSink {
    /// Opens the spool and starts sending its lines. The server does not have to be running.
    ///
    /// # Errors
    /// Fails if the spool cannot be opened.
    pub fn start(target: Target, options: InfluxOptions) -> Result<Self, SinkError> {
        let spool = Spool::open(&options.spool, options.most_spooled)?;
        InfluxSink::send(target, options, spool)
    }

    /// Starts sending a line protocol file, which is left unchanged. No points can be added to this sink.
    /// Rejected lines go to `FILE.rejected`.
    ///
    /// # Errors
    /// Fails if the file cannot be read.
    pub fn upload(target: Target, options: InfluxOptions, upload: Upload) -> Result<Self, SinkError> {
        InfluxSink::send(target, options, upload.spool())
    }

    fn send(target: Target, options: InfluxOptions, mut spool: Spool) -> Result<Self, SinkError> {
        let settled = spool.settled();
        let end = spool.end();
        let lines_inherited = spool.lines_after(settled)?;
        // The jitter seed only has to differ between programs that start at the same time.
        let seed = wall::now_ns().unsigned_abs() ^ u64::from(std::process::id()) << 32;
        let delivery = Delivery::new(options.bounds, settled, end, seed);
        let state = State {
            spool,
            delivery,
            lines_appended: 0,
            lines_inherited,
            start_offset: settled,
            first_appended_offset: end,
            rejected_offsets: BTreeSet::new(),
            lines_dead_lettered: 0,
            lines_rejected: 0,
            last_error: None,
            has_file_error: false,
            shutdown_deadline: None,
            furthest_offset: settled,
            stall_timeout: None,
        };

        let connection = Connection::new(target.address.clone());
        let shared = Shared(Arc::new(SharedInner {
            state: Mutex::new(state),
            changed: Condvar::new(),
            _interrupter: connection.interrupter(),
        }));
        let (running, done) = channel::<()>();
        let sender = Sender {
            shared: Arc::downgrade(&shared.0),
            connection,
            target,
            options,
            started: Instant::now(),
            has_responded: false,
        };
        let thread = std::thread::spawn(move || {
            // Dropping this sender signals that the thread has ended, even after a panic.
            let _running = running;
            sender.run();
        });
        Ok(InfluxSink { shared, thread: Some(thread), done })
    }

    /// Like [`Sink::close`], but `timeout` starts again whenever further lines have been sent.
    ///
    /// # Errors
    /// Fails if the spool cannot be read.
    pub fn close_when_stalled(&mut self, timeout: Duration) -> Result<Delivered, SinkError> {
        let mut state = self.shared.lock();
        // A deadline from `Watch::hurry` stays.
        if state.shutdown_deadline.is_none() {
            state.stall_timeout = Some(timeout.min(MAX_TIMEOUT));
        }
        drop(state);
        self.close(timeout)
    }

    /// How many lines an earlier program had left in the spool.
    pub fn earlier(&self) -> u64 {
        self.shared.lock().lines_inherited
    }

    /// Returns the number of lines in the spool that are unsent or may have to be sent again, including those
    /// of earlier runs.
    ///
    /// # Errors
    /// Fails if the spool cannot be read.
    pub fn left(&self) -> Result<u64, SinkError> {
        let mut state = self.shared.lock();
        let settled = state.spool.settled();
        state.spool.lines_after(settled)
    }

    /// Resumes the panic of the sender thread, if one has ended it, so that a test does not wait for that thread.
    #[doc(hidden)]
    pub fn resume_panic(&mut self) {
        if self.thread.as_ref().is_some_and(JoinHandle::is_finished) {
            self.end(Duration::ZERO);
        }
    }

    /// Returns a handle that can observe the sink, or cut its shutdown short, while a recorder owns it.
    pub fn watch(&self) -> Watch {
        Watch(self.shared.clone())
    }

    /// Returns the number of lines that the server rejected and that were moved to `SPOOL.rejected`,
    /// including lines that earlier runs left in the spool.
    pub fn put_aside(&self) -> u64 {
        self.shared.lock().lines_dead_lettered
    }

    /// Returns how many of this program's lines have been written, spooled and rejected so far. An
    /// acknowledged line counts as written, even if the server may not have it on disk yet.
    ///
    /// # Errors
    /// Fails if the spool cannot be read.
    pub fn so_far(&self) -> Result<Delivered, SinkError> {
        let mut state = self.shared.lock();
        let sent = state.delivery.sent();
        delivered(&mut state, sent)
    }
}

/// Returns the outcome of this program's lines, counting those before `offset` as delivered.
fn delivered(state: &mut State, offset: u64) -> Result<Delivered, SinkError> {
    let lines_left = state.spool.lines_after(offset)?;
    let lines_sent = state.lines_inherited + state.lines_appended - lines_left;
    // The lines of earlier runs come first in the spool.
    let own_lines_sent = lines_sent.saturating_sub(state.lines_inherited);
    let unsettled_rejections =
        state.rejected_offsets.range(state.first_appended_offset..).filter(|start| **start < offset).count()
            as u64;
    let rejected = state.lines_rejected + unsettled_rejections;
    let spooled = state.lines_appended - own_lines_sent;
    let reason = state.last_error.clone();
    Ok(Delivered { written: own_lines_sent - rejected, spooled, rejected, reason })
}

/// A handle for reading the progress of an `InfluxSink`, or stopping it, while a recorder owns the sink.
#[derive(Clone)]
pub struct Watch(Shared);

impl Watch {
    /// Returns the number of bytes acknowledged since the sink started, and the total number of bytes to
    /// send.
    pub fn acknowledged(&self) -> (u64, u64) {
        let state = self.0.lock();
        (state.delivery.sent() - state.start_offset, state.spool.end() - state.start_offset)
    }

    /// Makes the sink stop immediately. Lines that are unsent, or that the server may not have on disk yet,
    /// stay in the spool file.
    pub fn hurry(&self) {
        let mut state = self.0.lock();
        state.shutdown_deadline = Some(Instant::now());
        state.stall_timeout = None;
        drop(state);
        self.0.wake_sender();
    }
}

impl Sink for InfluxSink {
    fn write(&mut self, points: &[Point]) -> Result<Taken, SinkError> {
        let (lines, mut counts) = lines_of(points);
        let line_count = counts.taken;
        let mut state = self.shared.lock();
        if state.spool.append(&lines)? {
            state.lines_appended += line_count;
            let end = state.spool.end();
            state.delivery.grown(end);
        } else {
            state.last_error = Some("the spool is full".to_string());
            // The spool accepts all of the lines or none.
            counts.dropped = line_count;
            counts.taken = 0;
        }
        drop(state);
        self.shared.wake_sender();
        Ok(counts)
    }

    fn flush(&mut self) -> Result<(), SinkError> {
        Ok(())
    }

    fn close(&mut self, timeout: Duration) -> Result<Delivered, SinkError> {
        self.end(timeout);
        let mut state = self.shared.lock();
        // Recently acknowledged lines stay in the spool for the next run, because the server may still lose
        // them in a crash.
        let settled = state.spool.settled();
        if settled < state.delivery.sent() {
            state.last_error.get_or_insert_with(|| UNSETTLED.to_string());
        }
        delivered(&mut state, settled)
    }
}

impl InfluxSink {
    /// Returns the time until the shutdown deadline.
    fn time_left(&self) -> Duration {
        self.shared.lock().limit_to_deadline(MAX_TIMEOUT)
    }

    fn end(&mut self, timeout: Duration) {
        let Some(thread) = self.thread.take() else { return };
        let deadline = Instant::now() + timeout.min(MAX_TIMEOUT);
        // Keep the shutdown deadline if `Watch::hurry` has already set one.
        self.shared.lock().shutdown_deadline.get_or_insert(deadline);
        self.shared.wake_sender();

        // Progress may move the deadline during a wait.
        while self.done.recv_timeout(self.time_left() + GRACE_PERIOD) == Err(RecvTimeoutError::Timeout) {
            if self.time_left().is_zero() {
                // The thread is blocked in a request. It is detached, and dropping the sink interrupts it.
                return;
            }
        }
        if let Err(panic) = thread.join()
            && !std::thread::panicking()
        {
            std::panic::resume_unwind(panic);
        }
    }
}

impl Drop for InfluxSink {
    fn drop(&mut self) {
        self.end(Duration::ZERO);
    }
}

/// The result of one write request.
struct SendOutcome {
    verdict: Verdict,
    /// The error message, unless the batch was accepted.
    message: Option<String>,
    /// The number of points that were outside the retention period, if that was the only problem.
    too_old: Option<usize>,
}

/// The state of the background thread that sends batches.
struct Sender {
    /// The reference is weak, so that a blocked request does not keep the spool locked after the sink is dropped.
    shared: Weak<SharedInner>,
    connection: Connection,
    target: Target,
    options: InfluxOptions,
    started: Instant,
    /// Whether the server has ever responded, which shows that its address is right.
    has_responded: bool,
}

impl Sender {
    fn shared(&self) -> Option<Shared> {
        self.shared.upgrade().map(Shared)
    }

    fn now_us(&self) -> u64 {
        u64::try_from(self.started.elapsed().as_micros()).unwrap_or(u64::MAX)
    }

    fn run(mut self) {
        while let Some((batch, lines)) = self.next_batch() {
            let SendOutcome { verdict, message, too_old } = self.send(&lines);
            let now_us = self.now_us();
            let Some(shared) = self.shared() else { return };
            let mut state = shared.lock();
            match too_old {
                Some(count) if count <= batch.lines => {
                    state.partially_written(now_us, batch, &lines, count, &message.unwrap_or_default());
                }
                _ => state.answered(now_us, batch, verdict, message),
            }
        }
    }

    /// Blocks until a batch is ready. Returns `None` when the sender should stop.
    fn next_batch(&mut self) -> Option<(Batch, Vec<u8>)> {
        let mut shared = self.shared()?;
        let mut state = shared.lock();
        loop {
            if state.has_file_error {
                return None;
            }

            // Check the connection first, so that acknowledged lines are not released from the spool after
            // the server has crashed and lost them.
            if self.connection.broke() {
                drop(state);
                drop(shared);
                let reconnected = self.connection.again(self.timeout());
                shared = self.shared()?;
                state = shared.lock();
                let now_us = self.now_us();
                if reconnected {
                    // The server may only have closed an idle connection, so resend each unsettled line at most once.
                    state.delivery.broke(now_us);
                } else {
                    // The server has probably crashed, so resend all unsettled lines.
                    state.delivery.away(now_us);
                }
            }

            let now_us = self.now_us();
            state.settle(now_us);
            if state.should_stop() {
                return None;
            }

            let mut wait = match state.delivery.next(now_us) {
                Step::Send { from, most_lines } => match state.spool.read(from, most_lines) {
                    Ok((lines, to)) if lines.is_empty() => {
                        let why = format!("the line exceeds the batch limit of {MOST_BYTES} bytes");
                        let batch = Batch { from, to, lines: 1 };
                        state.answered(now_us, batch, Verdict::TooLarge, Some(why));
                        continue;
                    }
                    Ok((lines, _)) => match state.take_sendable_lines(now_us, from, lines) {
                        Some(sendable) => return Some(sendable),
                        None => continue,
                    },
                    Err(error) => {
                        state.last_error = Some(error.to_string());
                        state.has_file_error = true;
                        continue;
                    }
                },
                Step::Wait { until_us } => Duration::from_micros(until_us.saturating_sub(now_us)),
                Step::Idle => Duration::from_hours(1),
            };

            if let Some(at_us) = state.delivery.settles_at_us() {
                wait = wait
                    .min(Duration::from_micros(at_us.saturating_sub(now_us)))
                    .min(CONNECTION_CHECK_INTERVAL);
            }
            let wait = state.limit_to_deadline(wait).max(Duration::from_micros(100));
            state = shared.wait(state, wait);
        }
    }

    /// Returns the timeout for the next request, which is shortened during shutdown.
    fn timeout(&self) -> Duration {
        let timeout = match self.shared() {
            Some(shared) => shared.lock().limit_to_deadline(self.options.patience),
            None => Duration::ZERO,
        };
        timeout.max(Duration::from_millis(10))
    }

    /// Sends one batch, and classifies the response.
    fn send(&mut self, lines: &[u8]) -> SendOutcome {
        let timeout = self.timeout();
        let body = if self.options.gzip { gzipped(lines) } else { lines.to_vec() };
        let request = request::write(&self.target, &body, self.options.gzip);
        match self.connection.ask(&request, timeout) {
            Ok(answer) => {
                self.has_responded = true;
                let status = answer.head.status;
                let verdict = if advice::is_false_success(status) {
                    Verdict::Refused
                } else {
                    verdict(status, answer.head.retry_after_s, &answer.body)
                };
                let message = self.target.token.hide_in(answer.body.trim());
                let message: String = message.chars().take(MAX_BODY_CHARS).collect();
                let mut description = format!("{} responded with {status}: {message}", self.target.address);
                let advice = advice::for_address(status, &message)
                    .or(advice::for_organization(&message))
                    .or(advice::for_unsigned(&answer.body));
                if let Some(advice) = advice {
                    description.push_str(&format!("; next: {advice}"));
                }
                let too_old = expired_count(status, &answer.body);
                let error = if verdict == Verdict::Taken { None } else { Some(description) };
                SendOutcome { verdict, message: error, too_old }
            }
            Err(error @ NoAnswer::NotHttp(..)) => {
                SendOutcome { verdict: Verdict::Refused, message: Some(error.to_string()), too_old: None }
            }
            Err(NoAnswer::TimedOut(address, _)) if self.has_responded => {
                let message = format!(
                    "the time ran out while {address}, which had responded before, was handling a batch"
                );
                SendOutcome { verdict: Verdict::Away, message: Some(message), too_old: None }
            }
            Err(error) => {
                SendOutcome { verdict: Verdict::Away, message: Some(error.to_string()), too_old: None }
            }
        }
    }
}

/// Returns the timestamp at the end of a spooled line, or `i64::MAX` if it has none.
fn time_of(line: &[u8]) -> i64 {
    let last_word = line.trim_ascii_end().rsplit(|byte| *byte == b' ').next().unwrap_or_default();
    let digits = str::from_utf8(last_word).unwrap_or_default();
    digits.parse().unwrap_or(i64::MAX)
}

fn gzipped(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(bytes).expect("writing to a Vec cannot fail");
    encoder.finish().expect("writing to a Vec cannot fail")
}
