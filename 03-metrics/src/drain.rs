//! The background thread of a recorder, which moves points from the queue to a sink. Provided code.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "this module runs a real thread with real timeouts"
)]

use crate::MAX_TIMEOUT;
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
const IDLE_FLUSH_DELAY: Duration = Duration::from_millis(100);
/// The shutdown timeout of a [`Drain`] that is dropped without a call to [`Drain::finish`].
const DROP_TIMEOUT: Duration = Duration::from_secs(1);
/// How far a sink may overrun the shutdown timeout before it is considered hung.
const GRACE_PERIOD: Duration = Duration::from_secs(1);

/// An entry of the queue.
#[derive(Debug)]
pub(crate) enum Event {
    Point(Point),
    Latency {
        meter: usize,
        ns: u64,
    },
    /// Wakes the background thread at shutdown.
    Wake,
}

/// A recorder's final statistics, which count every recorded point by its outcome.
///
/// `points = written + spooled + rejected + refused + lost + waiting`.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Summary {
    /// Points that the queue accepted, plus those generated from counters, gauges and latency meters.
    pub points: u64,
    /// Latency samples that the queue accepted. They are summarized in [`Summary::latencies`].
    pub samples: u64,
    /// Points and latency samples that were dropped because the queue was full or closed.
    pub dropped: u64,
    /// Points in the file, or acknowledged by the server.
    pub written: u64,
    /// Points left in a spool file. The next program that opens the spool sends them.
    pub spooled: u64,
    /// Points that the server rejected.
    pub rejected: u64,
    /// Points that cannot be encoded in line protocol, such as one with a NaN field.
    pub refused: u64,
    /// Points that the sink could not store, for example because the disk or the spool was full.
    pub lost: u64,
    /// Points whose outcome is unknown because shutdown timed out. It is 0 if [`Summary::in_time`] is true.
    pub waiting: u64,
    /// Whether shutdown finished within its timeout.
    pub in_time: bool,
    /// The most recent error that kept points from being written.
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
        let plural = if self.written == 1 { "" } else { "s" };
        write!(f, "{} point{plural} written, {} dropped", self.written, self.dropped)?;
        let rest = [
            (self.spooled, "spooled"),
            (self.rejected, "rejected"),
            (self.refused, "not encodable"),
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

/// The handle that shuts a recorder down. [`Recorder::start`](crate::Recorder::start) returns it.
pub struct Drain {
    inner: Arc<Inner>,
    thread: Option<JoinHandle<()>>,
    done: Receiver<Summary>,
}

impl Drain {
    pub(crate) fn start(
        inner: Arc<Inner>,
        queue: Take<Event>,
        sink: Box<dyn Sink>,
        options: Options,
    ) -> Self {
        let (summary_tx, done) = channel();
        let worker = Worker { inner: inner.clone(), queue, sink, options, latencies: Vec::new() };
        let thread = std::thread::spawn(move || {
            // Ignore errors: `finish` may have timed out and dropped the receiver.
            let _ = summary_tx.send(worker.run());
        });
        Drain { inner, thread: Some(thread), done }
    }

    /// Stops recording, writes the queued points, and returns a summary. It waits for the sink for at most
    /// `timeout` plus a grace period of 1 s. Points offered later are dropped and counted.
    ///
    /// It returns as soon as the sink is done, so choose a generous timeout, such as 60 s. An
    /// [`InfluxSink`](crate::influx::sink::InfluxSink) needs 20 s after its last write, or the next run sends its points again.
    ///
    /// # Panics
    /// Propagates a panic of the background thread.
    pub fn finish(mut self, timeout: Duration) -> Summary {
        self.end(timeout)
    }

    fn end(&mut self, timeout: Duration) -> Summary {
        let Some(thread) = self.thread.take() else { return Summary::default() };
        self.inner.close(Instant::now() + timeout.min(MAX_TIMEOUT));
        match self.done.recv_timeout(timeout.saturating_add(GRACE_PERIOD)) {
            Ok(summary) => {
                let _ = thread.join();
                summary
            }
            // The thread has ended without sending a summary, so it has panicked.
            Err(RecvTimeoutError::Disconnected) => match thread.join() {
                Err(panic) if !std::thread::panicking() => std::panic::resume_unwind(panic),
                _ => lock(&self.inner.summary).clone(),
            },
            // The sink is hung. Its thread is detached, and ends when the program exits.
            Err(RecvTimeoutError::Timeout) => {
                let counts = self.inner.queue.counts();
                let mut summary = lock(&self.inner.summary).clone();
                summary.dropped = counts.dropped;
                summary.points = summary.points.max(counts.accepted.saturating_sub(summary.samples));
                summary.waiting = summary.points - summary.refused - summary.lost;
                summary.reason = Some(format!("the sink did not shut down within {timeout:?}"));
                summary
            }
        }
    }
}

impl Drop for Drain {
    fn drop(&mut self) {
        self.end(DROP_TIMEOUT);
    }
}

/// The state of the background thread.
struct Worker {
    inner: Arc<Inner>,
    queue: Take<Event>,
    sink: Box<dyn Sink>,
    options: Options,
    /// The histograms of each latency meter, by index. They are created at the meter's first sample.
    latencies: Vec<Option<Histograms>>,
}

/// The samples of one latency meter.
#[derive(Default)]
struct Histograms {
    /// The samples of the current interval.
    interval: Latencies,
    /// The samples of all earlier intervals.
    total: Latencies,
}

impl Worker {
    fn run(mut self) -> Summary {
        let mut meters_due = Instant::now() + self.options.interval.min(MAX_TIMEOUT);
        let deadline = loop {
            // Read the shutdown deadline before polling the queue. Nothing enters the queue once the deadline
            // is set, so an empty queue then means that all points have been handled.
            let deadline = self.inner.deadline.get().copied();
            let wait =
                if deadline.is_some() { Duration::ZERO } else { IDLE_FLUSH_DELAY.min(self.options.interval) };
            let events = self.queue.take(self.options.batch.max(1), wait);
            if let Some(deadline) = deadline
                && events.is_empty()
            {
                break deadline;
            }

            let idle = events.is_empty();
            self.handle(events);
            if Instant::now() >= meters_due {
                self.write_meters();
                meters_due = Instant::now() + self.options.interval.min(MAX_TIMEOUT);
            } else if idle {
                self.flush();
            }
        };
        self.write_meters();
        self.close(deadline)
    }

    fn handle(&mut self, events: Vec<Event>) {
        let mut points = Vec::with_capacity(events.len());
        let mut samples = 0;
        for event in events {
            match event {
                Event::Point(point) => {
                    self.inner.queued_bytes.fetch_sub(point.text_bytes(), Ordering::Relaxed);
                    points.push(point);
                }
                Event::Latency { meter, ns } => {
                    samples += 1;
                    if self.latencies.len() <= meter {
                        self.latencies.resize_with(meter + 1, || None);
                    }
                    self.latencies[meter].get_or_insert_default().interval.record(ns);
                }
                Event::Wake => {}
            }
        }
        lock(&self.inner.summary).samples += samples;
        self.write(&points);
    }

    fn write(&mut self, points: &[Point]) {
        if points.is_empty() {
            return;
        }
        let taken = self.sink.write(points);
        let mut summary = lock(&self.inner.summary);
        summary.points += points.len() as u64;
        match taken {
            Ok(taken) => {
                summary.refused += taken.refused;
                summary.lost += taken.dropped;
            }
            Err(error) => {
                summary.lost += points.len() as u64;
                summary.reason = Some(error.to_string());
            }
        }
    }

    fn flush(&mut self) {
        if let Err(error) = self.sink.flush() {
            lock(&self.inner.summary).reason = Some(error.to_string());
        }
    }

    /// Writes the current value of every counter, gauge and latency meter as a point.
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
                Kind::Latency => {
                    if let Some(point) = self.end_interval(at, point) {
                        points.push(point);
                    }
                }
            }
        }
        self.write(&points);
        self.flush();
    }

    /// Ends the current interval of the latency meter `at`, and returns its statistics as a point.
    fn end_interval(&mut self, at: usize, point: Point) -> Option<Point> {
        let Histograms { interval, total } = self.latencies.get_mut(at)?.as_mut()?;
        let stats = interval.percentiles()?;
        total.add(interval);
        interval.clear();

        let fields = [
            ("min_ns", stats.min),
            ("mean_ns", stats.mean),
            ("p50_ns", stats.p50),
            ("p90_ns", stats.p90),
            ("p95_ns", stats.p95),
            ("p99_ns", stats.p99),
            ("max_ns", stats.max),
        ];
        let mut point = point.field("count", Value::count(stats.count));
        #[allow(clippy::cast_possible_truncation, reason = "latencies are capped at one hour")]
        for (key, value) in fields {
            point = point.field(key, value as i64);
        }
        Some(point)
    }

    fn close(mut self, deadline: Instant) -> Summary {
        let closed = self.sink.close(deadline.saturating_duration_since(Instant::now()));
        let mut summary = lock(&self.inner.summary).clone();
        summary.dropped = self.inner.queue.counts().dropped;
        summary.in_time = Instant::now() <= deadline + GRACE_PERIOD;
        match closed {
            Ok(delivered) => {
                summary.written = delivered.written;
                summary.spooled = delivered.spooled;
                summary.rejected = delivered.rejected;
                summary.reason = delivered.reason.or(summary.reason);
            }
            Err(error) => {
                summary.lost = summary.points - summary.refused;
                summary.reason = Some(error.to_string());
            }
        }

        for (meter, latencies) in lock(&self.inner.meters).iter().zip(&self.latencies) {
            if let Some(histograms) = latencies
                && let Some(percentiles) = histograms.total.percentiles()
            {
                summary.latencies.push((meter.point.clone(), percentiles));
            }
        }
        summary
    }
}

/// Locks a mutex, ignoring poisoning.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
