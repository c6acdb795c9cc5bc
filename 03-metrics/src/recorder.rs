//! The API that an instrumented program uses to record metrics. Recording never blocks, and uses bounded
//! memory. Provided code.

#![allow(clippy::disallowed_types, reason = "shutdown has a real deadline")]

use crate::clock::wall;
use crate::drain::{Drain, Event, Summary, lock};
use crate::point::Point;
use crate::queue::{Counts, Offer, Take, bounded};
use crate::sink::Sink;
use crate::stamp::Stamps;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, OnceLock, RwLock};
use std::time::{Duration, Instant};
use thiserror::Error;

/// The maximum number of meters (counters, gauges and latency meters) per recorder.
pub const MAX_METERS: usize = 256;

/// The maximum total length of the names and string values of the points in the queue, in bytes.
const MAX_QUEUED_BYTES: usize = 64 << 20;

/// The settings of a recorder.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// The size of the queue. When it is full, or its points hold 64 MiB of text, new points are dropped and
    /// counted. Latency samples share the queue.
    pub capacity: usize,
    /// The maximum number of points per write to the sink.
    pub batch: usize,
    /// How often counters, gauges and latencies are written as points.
    pub interval: Duration,
    /// The clock for points without a timestamp, in nanoseconds since 1970.
    pub clock: fn() -> i64,
}

impl Default for Options {
    fn default() -> Self {
        Options { capacity: 65_536, batch: 1024, interval: Duration::from_secs(1), clock: wall::now_ns }
    }
}

/// An error from registering a counter, gauge or latency meter.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum MeterError {
    /// The recorder already has [`MAX_METERS`] meters.
    #[error(
        "a recorder can have at most {MAX_METERS} meters; next: record high-cardinality data as tagged points instead"
    )]
    TooMany,
    /// The name or a tag cannot be encoded in line protocol.
    #[error(transparent)]
    NoLine(#[from] crate::line::LineError),
    /// The name belongs to a meter of another kind.
    #[error("the meter `{0}` already exists with a different kind; next: choose another name")]
    OtherKind(String),
}

/// The name and kind of a counter, gauge or latency.
#[derive(Clone, Debug)]
pub(crate) struct Meter {
    /// The meter's name and tags, stored as a point without fields.
    pub(crate) point: Point,
    pub(crate) kind: Kind,
}

/// The kind of a meter, with the value that it shares with the background thread.
#[derive(Clone, Debug)]
pub(crate) enum Kind {
    Counter(Arc<AtomicU64>),
    /// A gauge's current value, stored as the bits of an `f64`. It is NaN until the gauge is set.
    Gauge(Arc<AtomicU64>),
    Latency,
}

pub(crate) struct Inner {
    pub(crate) queue: Offer<Event>,
    /// The [text bytes](Point::text_bytes) of the points in the queue.
    pub(crate) queued_bytes: AtomicUsize,
    /// Set in the first step of shutdown. Points and latency samples that are recorded afterward are dropped.
    is_closing: AtomicBool,
    /// Each call of `enqueue` holds a read lock while it enqueues an event, and acquires it without blocking.
    /// Once shutdown gets the write lock, no such call is in progress.
    enqueue_lock: RwLock<()>,
    /// The sink's deadline, set in the last step of shutdown. After that, nothing more enters the queue.
    pub(crate) deadline: OnceLock<Instant>,
    /// The outcomes of the points that the background thread has dequeued so far.
    pub(crate) summary: Mutex<Summary>,
    pub(crate) meters: Mutex<Vec<Meter>>,
    stamps: Stamps,
    clock: fn() -> i64,
}

impl Inner {
    /// Closes the queue to new events, and waits for the calls of `enqueue` that are in progress, but not past
    /// `deadline`.
    pub(crate) fn close(&self, deadline: Instant) {
        self.is_closing.store(true, Ordering::SeqCst);
        while self.enqueue_lock.try_write().is_err() && Instant::now() < deadline {
            std::thread::yield_now();
        }
        self.deadline.get_or_init(|| deadline);
        self.queue.wake(Event::Wake);
    }

    /// Enqueues `event` unless the queue is full or shutdown has begun, and returns whether it did.
    fn enqueue(&self, event: Event) -> bool {
        if let Ok(_guard) = self.enqueue_lock.try_read()
            && !self.is_closing.load(Ordering::SeqCst)
        {
            return self.queue.offer(event);
        }
        self.queue.count_dropped();
        false
    }
}

/// Records points, counts, gauges and latencies. Cheap to clone; may be used from any number of threads and
/// tasks.
///
/// Recording never blocks on a lock, a disk or the network. If the queue is full, the point is dropped and
/// counted. [`Drain::finish`] accounts for every point.
///
/// ```no_run
/// use metrics::{MemorySink, Options, Point, Recorder};
/// use std::time::Duration;
/// let sink = MemorySink::default();
/// let (recorder, drain) = Recorder::start(sink.clone(), Options::default());
/// let sent = recorder.counter("sent", &[("topic", "humidity")])?;
/// sent.add(1);
/// recorder.point(Point::new("delivery").tag("topic", "humidity").field("seq", 1_u64));
/// let summary = drain.finish(Duration::from_mins(1));
/// assert_eq!((summary.written, summary.dropped), (2, 0));
/// # Ok::<(), metrics::recorder::MeterError>(())
/// ```
#[derive(Clone)]
pub struct Recorder(Arc<Inner>);

/// The queue of a recorder that has no sink yet. See [`Recorder::unstarted`].
pub struct Unstarted {
    inner: Arc<Inner>,
    receiver: Take<Event>,
    options: Options,
}

impl Unstarted {
    /// Starts the background thread that empties the recorder into `sink`.
    pub fn start(self, sink: impl Sink + 'static) -> Drain {
        Drain::start(self.inner, self.receiver, Box::new(sink), self.options)
    }
}

impl Recorder {
    /// Starts the background thread that empties the recorder into `sink`.
    pub fn start(sink: impl Sink + 'static, options: Options) -> (Recorder, Drain) {
        let (recorder, unstarted) = Recorder::unstarted(options);
        (recorder, unstarted.start(sink))
    }

    /// Creates a recorder whose points wait in its queue until it gets a sink.
    ///
    /// Allocating the queue takes milliseconds. A program that can open its sink only once the measured events have
    /// begun calls this before them, because it would otherwise record its own start as their latency.
    pub fn unstarted(options: Options) -> (Recorder, Unstarted) {
        let (queue, receiver) = bounded(options.capacity);
        let inner = Arc::new(Inner {
            queue,
            queued_bytes: AtomicUsize::new(0),
            is_closing: AtomicBool::new(false),
            enqueue_lock: RwLock::new(()),
            deadline: OnceLock::new(),
            summary: Mutex::default(),
            meters: Mutex::default(),
            stamps: Stamps::default(),
            clock: options.clock,
        });
        (Recorder(inner.clone()), Unstarted { inner, receiver, options })
    }

    /// Records a point, and returns whether the queue accepted it. A point without a timestamp gets a unique
    /// one from the recorder's clock.
    pub fn point(&self, point: Point) -> bool {
        let point = match point.time_ns() {
            Some(_) => point,
            None => point.at(self.0.stamps.next((self.0.clock)())),
        };

        let bytes = point.text_bytes();
        let queued_before = self.0.queued_bytes.fetch_add(bytes, Ordering::Relaxed);
        let is_accepted = if queued_before + bytes <= MAX_QUEUED_BYTES {
            self.0.enqueue(Event::Point(point))
        } else {
            self.0.queue.count_dropped();
            false
        };
        if !is_accepted {
            self.0.queued_bytes.fetch_sub(bytes, Ordering::Relaxed);
        }
        is_accepted
    }

    /// Registers a counter. Its running total is written every interval, as a point with the field `count`.
    /// Increments bypass the queue, so they are never dropped.
    ///
    /// Registration takes a lock, but counting does not.
    ///
    /// # Errors
    /// Fails if there are too many meters, or if the name cannot be encoded or belongs to another kind of
    /// meter.
    pub fn counter(&self, name: &str, tags: &[(&str, &str)]) -> Result<Counter, MeterError> {
        match self.meter(name, tags, Kind::Counter(Arc::default()))? {
            (_, Kind::Counter(count)) => Ok(Counter(count)),
            _ => Err(MeterError::OtherKind(name.to_string())),
        }
    }

    /// Registers a gauge. Its latest value is written every interval, as a point with the field `value`.
    ///
    /// # Errors
    /// Fails if there are too many meters, or if the name cannot be encoded or belongs to another kind of
    /// meter.
    pub fn gauge(&self, name: &str, tags: &[(&str, &str)]) -> Result<Gauge, MeterError> {
        match self.meter(name, tags, Kind::Gauge(Arc::new(AtomicU64::new(f64::NAN.to_bits()))))? {
            (_, Kind::Gauge(value)) => Ok(Gauge(value)),
            _ => Err(MeterError::OtherKind(name.to_string())),
        }
    }

    /// Registers a latency meter. Each interval with samples produces a point with the fields `count`,
    /// `min_ns`, `mean_ns`, `p50_ns`, `p90_ns`, `p95_ns`, `p99_ns` and `max_ns`.
    ///
    /// # Errors
    /// Fails if there are too many meters, or if the name cannot be encoded or belongs to another kind of
    /// meter.
    pub fn latency(&self, name: &str, tags: &[(&str, &str)]) -> Result<Latency, MeterError> {
        match self.meter(name, tags, Kind::Latency)? {
            (meter, Kind::Latency) => Ok(Latency { meter, inner: self.0.clone() }),
            _ => Err(MeterError::OtherKind(name.to_string())),
        }
    }

    /// How many points and latencies were accepted and dropped so far.
    pub fn counts(&self) -> Counts {
        self.0.queue.counts()
    }

    /// Returns the index and kind of the meter with this name and these tags, registering it as `kind` if it
    /// is new.
    fn meter(&self, name: &str, tags: &[(&str, &str)], kind: Kind) -> Result<(usize, Kind), MeterError> {
        let point = tags.iter().fold(Point::new(name), |point, (key, value)| point.tag(*key, *value));
        // Check that the name and the tags can be encoded. A line needs a field, so add a placeholder.
        crate::line::write(&point.clone().field("count", 0_u64))?;

        let mut meters = lock(&self.0.meters);
        if let Some(at) = meters.iter().position(|meter| meter.point == point) {
            return Ok((at, meters[at].kind.clone()));
        }
        if meters.len() == MAX_METERS {
            return Err(MeterError::TooMany);
        }
        meters.push(Meter { point, kind: kind.clone() });
        Ok((meters.len() - 1, kind))
    }
}

/// A count that only increases, such as the number of messages sent.
#[derive(Clone, Debug)]
pub struct Counter(Arc<AtomicU64>);

impl Counter {
    /// Adds to the count.
    pub fn add(&self, more: u64) {
        self.0.fetch_add(more, Ordering::Relaxed);
    }
}

/// A current value, which may go up and down.
#[derive(Clone, Debug)]
pub struct Gauge(Arc<AtomicU64>);

impl Gauge {
    /// Sets the value. NaN and the infinities cannot be encoded, and are ignored.
    pub fn set(&self, value: f64) {
        if value.is_finite() {
            self.0.store(value.to_bits(), Ordering::Relaxed);
        }
    }
}

/// A meter that collects the durations of a repeated operation in a histogram.
#[derive(Clone)]
pub struct Latency {
    meter: usize,
    inner: Arc<Inner>,
}

impl Latency {
    /// Records a duration in nanoseconds, and returns whether the queue accepted it.
    pub fn record_ns(&self, ns: u64) -> bool {
        self.inner.enqueue(Event::Latency { meter: self.meter, ns })
    }

    /// Records a duration, and returns whether the queue accepted it.
    pub fn record(&self, took: Duration) -> bool {
        self.record_ns(u64::try_from(took.as_nanos()).unwrap_or(u64::MAX))
    }
}
