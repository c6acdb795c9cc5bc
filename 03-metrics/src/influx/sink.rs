//! A database as a sink: lines go into the spool at once, and a thread of its own sends them to the server. A shell.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "a shell: a thread of its own, and the system's clock"
)]

use super::address::Target;
use super::connection::{Connection, NoAnswer};
use super::delivery::{Answered, Batch, Bounds, Delivery, Step};
use super::request;
use super::spool::{MOST_BYTES, Spool};
use super::upload::Upload;
use super::verdict::{Verdict, too_old, verdict};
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
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// How long the thread that sends may take to end, once it should.
const GRACE: Duration = Duration::from_millis(500);
/// How often an idle connection is checked while the server may still lose lines: no database is killed and back in less time.
const LOOK: Duration = Duration::from_millis(20);
/// How much of a server's message is kept.
const WORDS: usize = 300;
/// Why lines that the server has acknowledged are still in the spool.
const UNSETTLED: &str = "what the server has acknowledged last it may not have written yet";

/// How points are sent to a database.
#[derive(Clone, Debug)]
pub struct InfluxOptions {
    /// The file in which lines wait.
    pub spool: PathBuf,
    /// The most bytes that may wait there. Further lines are dropped, and counted.
    pub most_spooled: u64,
    /// How long one request may take, from connecting to the end of the answer.
    pub patience: Duration,
    /// Batches, pauses, and how long acknowledged lines are kept.
    pub bounds: Bounds,
    /// Whether bodies are compressed.
    pub gzip: bool,
}

impl InfluxOptions {
    /// The default options, with this spool: 1 GiB, 10 s.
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
    /// Lines of this program, and those that were there before.
    taken: u64,
    earlier: u64,
    /// The place of the first unsettled line when this program began, and that of its own first line.
    first: u64,
    own: u64,
    /// The places of the lines that were put aside and may be sent again: each is put aside once.
    aside: BTreeSet<u64>,
    /// How many lines were put aside, also of earlier programs; and how many settled ones of them are this program's own.
    put_aside: u64,
    rejected: u64,
    /// The reason if not all is written.
    reason: Option<String>,
    /// A file operation has failed: no more is sent.
    broken: bool,
    until: Option<Instant>,
}

impl State {
    /// This wait, or the time until the end of the sink if that is shorter.
    fn at_most(&self, wait: Duration) -> Duration {
        self.until.map_or(wait, |until| wait.min(until.saturating_duration_since(Instant::now())))
    }

    /// Deletes lines that need not be kept any more.
    fn settle(&mut self, now_us: u64) {
        let settled = self.delivery.settle(now_us);
        if let Err(error) = self.spool.settle(settled) {
            self.reason = Some(error.to_string());
        }
        let kept = self.aside.split_off(&settled);
        let forgotten = std::mem::replace(&mut self.aside, kept);
        self.rejected += forgotten.range(self.own..).count() as u64;
    }

    /// Handles the answer to a batch, with the server's message.
    fn answered(&mut self, now_us: u64, batch: Batch, verdict: Verdict, words: Option<String>) {
        match self.delivery.answered(now_us, batch, verdict) {
            Answered::Acknowledged => {
                if self.put_aside == 0 && self.delivery.is_done() {
                    self.reason = None;
                }
            }
            Answered::PutAside => self.set_aside(batch, words.unwrap_or_default()),
            Answered::Again => self.reason = words,
        }
    }

    /// The server has written a batch but for so many points, which are too old for it: puts the oldest lines aside.
    fn wrote_all_but(&mut self, now_us: u64, batch: Batch, lines: &[u8], too_old: usize, why: &str) {
        let mut at = batch.from;
        let mut places: Vec<(i64, u64, u64)> = Vec::new();
        for line in lines.split_inclusive(|byte| *byte == b'\n') {
            let to = at + line.len() as u64;
            places.push((time_of(line), at, to));
            at = to;
        }
        self.answered(now_us, batch, Verdict::Taken, None);
        places.sort_unstable();
        for (_, from, to) in places.into_iter().take(too_old) {
            self.set_aside(Batch { from, to, lines: 1 }, why.to_string());
        }
    }

    /// Puts the line of a batch aside, unless that was done before the connection broke.
    fn set_aside(&mut self, batch: Batch, why: String) {
        self.reason = Some(why.clone());
        if self.aside.insert(batch.from) {
            self.put_aside += 1;
            if let Err(error) = self.spool.put_aside(batch.from, batch.to, &why) {
                self.reason = Some(error.to_string());
                self.broken = true;
            }
        }
    }
}

#[derive(Clone)]
struct Shared(Arc<(Mutex<State>, Condvar)>);

impl Shared {
    fn lock(&self) -> MutexGuard<'_, State> {
        lock(&self.0.0)
    }
}

/// Writes points to a database that speaks InfluxDB's API, version 2: `/api/v2/write`.
///
/// A point is taken once its line stands in the spool file. A thread sends the lines from there, in batches. It repeats lines that the server cannot
/// take now, after a pause, and puts lines that it will never take into a file beside the spool. Lines that have not been sent at the end stay in the
/// spool, for the next program that opens it: each point arrives **at least once**, and a repeated point counts once.
pub struct InfluxSink {
    shared: Shared,
    thread: Option<JoinHandle<()>>,
    done: Receiver<()>,
}

impl InfluxSink {
    /// Opens the spool, and begins to send its lines. The server need not be up.
    ///
    /// # Errors
    /// When the spool cannot be opened.
    pub fn start(target: Target, options: InfluxOptions) -> Result<Self, SinkError> {
        let spool = Spool::open(&options.spool, options.most_spooled)?;
        InfluxSink::send(target, options, spool)
    }

    /// Sends a file of points, which stays as it is. No points can be added. Lines that the server never takes are put aside beside the file.
    ///
    /// # Errors
    /// When its lines cannot be read.
    pub fn upload(target: Target, options: InfluxOptions, upload: Upload) -> Result<Self, SinkError> {
        InfluxSink::send(target, options, upload.spool())
    }

    fn send(target: Target, options: InfluxOptions, mut spool: Spool) -> Result<Self, SinkError> {
        let (settled, end) = (spool.settled(), spool.end());
        let earlier = spool.lines_after(settled)?;
        // This need not be secret, but must differ in two programs that start together.
        let seed = wall::now_ns().unsigned_abs() ^ u64::from(std::process::id()) << 32;
        let delivery = Delivery::new(options.bounds, settled, end, seed);
        let state = State {
            spool,
            delivery,
            taken: 0,
            earlier,
            first: settled,
            own: end,
            aside: BTreeSet::new(),
            put_aside: 0,
            rejected: 0,
            reason: None,
            broken: false,
            until: None,
        };
        let shared = Shared(Arc::new((Mutex::new(state), Condvar::new())));
        let (tell, done) = channel::<()>();
        let connection = Connection::new(target.address.clone());
        let sender = Sender { shared: shared.clone(), connection, target, options, begun: Instant::now() };
        let thread = std::thread::spawn(move || {
            let _tell = tell;
            sender.run();
        });
        Ok(InfluxSink { shared, thread: Some(thread), done })
    }

    /// How many lines an earlier program had left in the spool.
    pub fn earlier(&self) -> u64 {
        self.shared.lock().earlier
    }

    /// How many lines are in the spool and have not settled, also of earlier programs.
    ///
    /// # Errors
    /// When the spool cannot be read.
    pub fn left(&self) -> Result<u64, SinkError> {
        let mut state = self.shared.lock();
        let settled = state.spool.settled();
        state.spool.lines_after(settled)
    }

    /// A handle to watch the sink, and to end it sooner, while the recorder owns it.
    pub fn watch(&self) -> Watch {
        Watch(self.shared.clone())
    }

    /// How many lines were put aside, also of earlier programs.
    pub fn put_aside(&self) -> u64 {
        self.shared.lock().put_aside
    }

    /// The fate of all lines so far; acknowledged ones count as written.
    ///
    /// # Errors
    /// When the spool cannot be read.
    pub fn so_far(&self) -> Result<Delivered, SinkError> {
        let mut state = self.shared.lock();
        let sent = state.delivery.sent();
        delivered(&mut state, sent)
    }
}

/// The fate of this program's lines, if the server has all lines before this place.
fn delivered(state: &mut State, place: u64) -> Result<Delivered, SinkError> {
    let left = state.spool.lines_after(place)?;
    let passed = (state.earlier + state.taken - left).saturating_sub(state.earlier);
    let aside = state.aside.range(state.own..).filter(|aside| **aside < place).count() as u64;
    let rejected = state.rejected + aside;
    let spooled = state.taken - passed;
    let reason = state.reason.clone();
    Ok(Delivered { written: passed - rejected, spooled, rejected, reason })
}

/// A handle to a sink that the recorder owns.
#[derive(Clone)]
pub struct Watch(Shared);

impl Watch {
    /// How many bytes of lines were acknowledged, and how many there are, since the sink was started.
    pub fn acknowledged(&self) -> (u64, u64) {
        let state = self.0.lock();
        (state.delivery.sent() - state.first, state.spool.end() - state.first)
    }

    /// Ends the wait at the end of the sink: unsettled lines stay in the spool.
    pub fn hurry(&self) {
        self.0.lock().until = Some(Instant::now());
        self.0.0.1.notify_one();
    }
}

impl Sink for InfluxSink {
    fn write(&mut self, points: &[Point]) -> Result<Taken, SinkError> {
        let (lines, mut taken) = lines_of(points);
        let mut state = self.shared.lock();
        if state.spool.append(&lines)? {
            state.taken += taken.taken;
            let end = state.spool.end();
            state.delivery.grown(end);
        } else {
            state.reason = Some("the spool is full".to_string());
            (taken.taken, taken.dropped) = (0, taken.taken);
        }
        drop(state);
        self.shared.0.1.notify_one();
        Ok(taken)
    }

    fn flush(&mut self) -> Result<(), SinkError> {
        Ok(())
    }

    fn close(&mut self, bound: Duration) -> Result<Delivered, SinkError> {
        self.end(bound);
        let mut state = self.shared.lock();
        // Lines that are acknowledged but not settled are left to the next program, since the server may lose them.
        let settled = state.spool.settled();
        if settled < state.delivery.sent() {
            state.reason.get_or_insert_with(|| UNSETTLED.to_string());
        }
        delivered(&mut state, settled)
    }
}

impl InfluxSink {
    fn end(&mut self, bound: Duration) {
        let Some(thread) = self.thread.take() else { return };
        let until = Instant::now() + bound;
        // An earlier call of `hurry` may have set it already.
        self.shared.lock().until.get_or_insert(until);
        self.shared.0.1.notify_one();
        // A thread that takes longer waits for the answer to an earlier request, and ends with the program.
        if self.done.recv_timeout(bound.saturating_add(GRACE)) != Err(RecvTimeoutError::Timeout)
            && let Err(panic) = thread.join()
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

/// The thread that sends.
struct Sender {
    shared: Shared,
    connection: Connection,
    target: Target,
    options: InfluxOptions,
    begun: Instant,
}

impl Sender {
    fn now_us(&self) -> u64 {
        u64::try_from(self.begun.elapsed().as_micros()).unwrap_or(u64::MAX)
    }

    fn run(mut self) {
        while let Some((batch, lines)) = self.next_batch() {
            let (verdict, words, too_old) = self.send(&lines);
            let now_us = self.now_us();
            let mut state = self.shared.lock();
            match too_old {
                Some(count) if count <= batch.lines => {
                    state.wrote_all_but(now_us, batch, &lines, count, &words.unwrap_or_default());
                }
                _ => state.answered(now_us, batch, verdict, words),
            }
        }
    }

    /// Waits until there is something to send. `None` when no more is to be sent.
    fn next_batch(&mut self) -> Option<(Batch, Vec<u8>)> {
        let shared = self.shared.clone();
        let mut state = shared.lock();
        loop {
            if state.broken {
                return None;
            }
            // Check the connection first: lines do not settle while the server is gone.
            if self.connection.broke() {
                drop(state);
                let is_there = self.connection.again(self.bound());
                state = shared.lock();
                let now_us = self.now_us();
                if is_there {
                    state.delivery.broke(now_us);
                } else {
                    state.delivery.away(now_us);
                }
            }
            let now_us = self.now_us();
            state.settle(now_us);
            let closing = state.until.is_some();
            let late = state.until.is_some_and(|until| Instant::now() >= until);
            let over = state.delivery.is_settled() || state.delivery.is_refused();
            if late || (closing && over) {
                return None;
            }
            let mut wait = match state.delivery.next(now_us) {
                Step::Send { from, most_lines } => match state.spool.read(from, most_lines) {
                    Ok((none, to)) if none.is_empty() => {
                        let why = format!("the line is longer than a batch of {MOST_BYTES} bytes");
                        let batch = Batch { from, to, lines: 1 };
                        state.answered(now_us, batch, Verdict::TooLarge, Some(why));
                        continue;
                    }
                    Ok((lines, to)) => {
                        let count = lines.iter().filter(|byte| **byte == b'\n').count();
                        return Some((Batch { from, to, lines: count }, lines));
                    }
                    Err(error) => {
                        state.reason = Some(error.to_string());
                        state.broken = true;
                        continue;
                    }
                },
                Step::Wait { until_us } => Duration::from_micros(until_us.saturating_sub(now_us)),
                Step::Idle => Duration::from_secs(3600),
            };
            if let Some(at_us) = state.delivery.settles_at_us() {
                wait = wait.min(Duration::from_micros(at_us.saturating_sub(now_us))).min(LOOK);
            }
            let wait = state.at_most(wait).max(Duration::from_micros(100));
            state = shared.0.1.wait_timeout(state, wait).unwrap_or_else(PoisonError::into_inner).0;
        }
    }

    /// How long the server may take now.
    fn bound(&self) -> Duration {
        self.shared.lock().at_most(self.options.patience).max(Duration::from_millis(10))
    }

    /// Sends lines, and returns the meaning of the answer, with the server's own message, and how many points were [too old](too_old) if nothing else was
    /// wrong.
    fn send(&mut self, lines: &[u8]) -> (Verdict, Option<String>, Option<usize>) {
        let bound = self.bound();
        let body = if self.options.gzip { gzipped(lines) } else { lines.to_vec() };
        let request = request::write(&self.target, &body, self.options.gzip);
        match self.connection.ask(&request, bound) {
            Ok(answer) => {
                let verdict = verdict(answer.head.status, answer.head.retry_after_s, &answer.body);
                let words = self.target.token.hide_in(answer.body.trim());
                let words: String = words.chars().take(WORDS).collect();
                let said = format!("{} answered {}: {words}", self.target.address, answer.head.status);
                let too_old = too_old(answer.head.status, &answer.body);
                (verdict, (verdict != Verdict::Taken).then_some(said), too_old)
            }
            Err(error @ NoAnswer::NotHttp(..)) => (Verdict::Refused, Some(error.to_string()), None),
            Err(error) => (Verdict::Away, Some(error.to_string()), None),
        }
    }
}

/// The time at the end of a line of the spool, in nanoseconds since 1970.
fn time_of(line: &[u8]) -> i64 {
    let time = line.trim_ascii_end().rsplit(|byte| *byte == b' ').next();
    time.and_then(|time| str::from_utf8(time).ok()?.parse().ok()).unwrap_or(i64::MAX)
}

fn gzipped(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(bytes).expect("a vector takes everything");
    encoder.finish().expect("a vector takes everything")
}
