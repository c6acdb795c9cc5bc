//! The background of a recorder: a thread that empties its queue into a sink. A shell.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "a shell: a thread of its own, and the system's clock"
)]

use crate::histogram::Latencies;
use crate::percentile::Percentiles;
use crate::point::{Point, Value};
use crate::queue::Take;
use crate::recorder::{Inner, Kind, Meter, Options};
use crate::sink::Sink;
use std::fmt;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// How long the queue must be empty before the sink is flushed.
const IDLE: Duration = Duration::from_millis(100);
/// How long a drain that is dropped, not finished, may take.
const DROPPED: Duration = Duration::from_secs(1);
/// How much longer than its bound a sink may take.
const GRACE: Duration = Duration::from_secs(1);

/// An entry of the queue.
#[derive(Debug)]
pub(crate) enum Event {
    Point(Point),
    Latency {
        meter: usize,
        ns: u64,
    },
    /// The end has come.
    Wake,
}

/// The fate of every recorded point.
///
/// `points = written + spooled + rejected + refused + lost + waiting`: each point is in one place.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Summary {
    /// Points that had room, and those that counters, gauges and latencies were written as.
    pub points: u64,
    /// Latencies that had room; they are in [`Summary::latencies`].
    pub samples: u64,
    /// Points and latencies that had no room, or came after the end.
    pub dropped: u64,
    /// Points in the file, or acknowledged by the server.
    pub written: u64,
    /// Points in a spool file, which the next program that opens it sends.
    pub spooled: u64,
    /// Points that the server refuses.
    pub rejected: u64,
    /// Points that have no line: a NaN, a line break in a tag.
    pub refused: u64,
    /// Points that the sink could not take: a full disk, a full spool.
    pub lost: u64,
    /// Points whose fate is unknown, since there was no time. None when [`Summary::in_time`].
    pub waiting: u64,
    /// Whether all was done within the bound.
    pub in_time: bool,
    /// Why points are not written, in words; the last reason.
    pub reason: Option<String>,
    /// The percentiles of each latency over the whole run, with its measurement and tags.
    pub latencies: Vec<(Point, Percentiles)>,
}

impl Summary {
    /// Whether every point has reached its destination.
    pub fn is_complete(&self) -> bool {
        self.in_time && self.dropped == 0 && self.points == self.written
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} points written, {} dropped", self.written, self.dropped)?;
        let rest = [
            (self.spooled, "spooled"),
            (self.rejected, "rejected"),
            (self.refused, "without a line"),
            (self.lost, "lost"),
            (self.waiting, "unknown"),
        ];
        for (count, what) in rest.into_iter().filter(|(count, _)| *count > 0) {
            write!(f, ", {count} {what}")?;
        }
        match &self.reason {
            Some(reason) => write!(f, ": {reason}"),
            None => Ok(()),
        }
    }
}

/// The handle with which a recorder is ended. It belongs to the program that started the recorder.
pub struct Drain {
    inner: Arc<Inner>,
    thread: Option<JoinHandle<()>>,
    done: Receiver<Summary>,
}

impl Drain {
    pub(crate) fn start(inner: Arc<Inner>, take: Take<Event>, sink: Box<dyn Sink>, options: Options) -> Self {
        let (tell, done) = channel();
        let worker = Worker { inner: inner.clone(), take, sink, options, latencies: Vec::new() };
        let thread = std::thread::spawn(move || {
            // The program may have stopped waiting.
            let _ = tell.send(worker.run());
        });
        Drain { inner, thread: Some(thread), done }
    }

    /// Ends the recording, writes the recorded points within about `bound`, and reports the fate of each. Points offered from now on are dropped and
    /// counted.
    ///
    /// # Panics
    /// When the background has panicked.
    pub fn finish(mut self, bound: Duration) -> Summary {
        self.end(bound)
    }

    fn end(&mut self, bound: Duration) -> Summary {
        let Some(thread) = self.thread.take() else { return Summary::default() };
        self.inner.close(Instant::now() + bound);
        match self.done.recv_timeout(bound.saturating_add(GRACE)) {
            Ok(summary) => {
                let _ = thread.join();
                summary
            }
            Err(RecvTimeoutError::Disconnected) => match thread.join() {
                Err(panic) if !std::thread::panicking() => std::panic::resume_unwind(panic),
                _ => lock(&self.inner.so_far).clone(),
            },
            // The sink hangs. Its thread ends with the program.
            Err(RecvTimeoutError::Timeout) => {
                let counts = self.inner.offer.counts();
                let mut summary = lock(&self.inner.so_far).clone();
                summary.dropped = counts.dropped;
                summary.points = summary.points.max(counts.accepted.saturating_sub(summary.samples));
                summary.waiting = summary.points - summary.refused - summary.lost;
                summary.reason = Some(format!("the sink has not ended within {bound:?}"));
                summary
            }
        }
    }
}

impl Drop for Drain {
    fn drop(&mut self) {
        self.end(DROPPED);
    }
}

/// The state of the background thread.
struct Worker {
    inner: Arc<Inner>,
    take: Take<Event>,
    sink: Box<dyn Sink>,
    options: Options,
    /// For each meter that is a latency: since the last interval, and since the beginning.
    latencies: Vec<Option<(Latencies, Latencies)>>,
}

impl Worker {
    fn run(mut self) -> Summary {
        let mut next = Instant::now() + self.options.interval;
        let until = loop {
            // Read before the queue: if the queue is then empty, it stays so.
            let until = self.inner.until.get().copied();
            let wait = if until.is_some() { Duration::ZERO } else { IDLE.min(self.options.interval) };
            let events = self.take.take(self.options.batch.max(1), wait);
            if let Some(until) = until.filter(|_| events.is_empty()) {
                break until;
            }
            let idle = events.is_empty();
            self.handle(events);
            if Instant::now() >= next {
                self.write_meters();
                next = Instant::now() + self.options.interval;
            } else if idle {
                self.flush();
            }
        };
        self.write_meters();
        self.close(until)
    }

    fn handle(&mut self, events: Vec<Event>) {
        let (mut points, mut samples) = (Vec::with_capacity(events.len()), 0);
        for event in events {
            match event {
                Event::Point(point) => points.push(point),
                Event::Latency { meter, ns } => {
                    samples += 1;
                    if self.latencies.len() <= meter {
                        self.latencies.resize_with(meter + 1, || None);
                    }
                    self.latencies[meter].get_or_insert_default().0.record(ns);
                }
                Event::Wake => {}
            }
        }
        lock(&self.inner.so_far).samples += samples;
        self.write(&points);
    }

    fn write(&mut self, points: &[Point]) {
        if points.is_empty() {
            return;
        }
        let taken = self.sink.write(points);
        let mut so_far = lock(&self.inner.so_far);
        so_far.points += points.len() as u64;
        match taken {
            Ok(taken) => {
                so_far.refused += taken.refused;
                so_far.lost += taken.dropped;
            }
            Err(error) => {
                so_far.lost += points.len() as u64;
                so_far.reason = Some(error.to_string());
            }
        }
    }

    fn flush(&mut self) {
        if let Err(error) = self.sink.flush() {
            lock(&self.inner.so_far).reason = Some(error.to_string());
        }
    }

    /// Counters, gauges and latencies as points.
    fn write_meters(&mut self) {
        let meters: Vec<Meter> = lock(&self.inner.meters).clone();
        let now_ns = (self.options.clock)();
        let mut points = Vec::new();
        for (at, meter) in meters.into_iter().enumerate() {
            let point = meter.point.at(now_ns);
            match meter.kind {
                Kind::Counter(count) => {
                    points.push(point.field("count", Value::count(count.load(Ordering::Relaxed))))
                }
                Kind::Gauge(bits) => {
                    let value = f64::from_bits(bits.load(Ordering::Relaxed));
                    if value.is_finite() {
                        points.push(point.field("value", value));
                    }
                }
                Kind::Latency => points.extend(self.latency_point(at, point)),
            }
        }
        self.write(&points);
        self.flush();
    }

    /// The point of a latency for the interval that ends now, which is added to the whole.
    fn latency_point(&mut self, at: usize, point: Point) -> Option<Point> {
        let (interval, whole) = self.latencies.get_mut(at)?.as_mut()?;
        let of = interval.percentiles()?;
        whole.add(interval);
        interval.clear();
        let fields = [
            ("min_ns", of.min),
            ("mean_ns", of.mean),
            ("p50_ns", of.p50),
            ("p90_ns", of.p90),
            ("p95_ns", of.p95),
            ("p99_ns", of.p99),
            ("max_ns", of.max),
        ];
        let point = point.field("count", Value::count(of.count));
        #[allow(clippy::cast_possible_truncation, reason = "no longer than an hour")]
        Some(fields.into_iter().fold(point, |point, (key, value)| point.field(key, value as i64)))
    }

    fn close(mut self, until: Instant) -> Summary {
        let closed = self.sink.close(until.saturating_duration_since(Instant::now()));
        let mut summary = lock(&self.inner.so_far).clone();
        summary.dropped = self.inner.offer.counts().dropped;
        summary.in_time = Instant::now() <= until + GRACE;
        match closed {
            Ok(delivered) => {
                (summary.written, summary.spooled, summary.rejected) =
                    (delivered.written, delivered.spooled, delivered.rejected);
                summary.reason = delivered.reason.or(summary.reason);
            }
            Err(error) => {
                summary.lost = summary.points - summary.refused;
                summary.reason = Some(error.to_string());
            }
        }
        for (meter, latencies) in lock(&self.inner.meters).iter().zip(&self.latencies) {
            let whole = latencies.as_ref().and_then(|(_, whole)| whole.percentiles());
            summary.latencies.extend(whole.map(|whole| (meter.point.clone(), whole)));
        }
        summary
    }
}

/// Locks a mutex, also one whose last holder has panicked.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
