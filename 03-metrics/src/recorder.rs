//! The measured program's side of a recorder: it never waits, and its memory is bounded. A shell: it has a clock.

#![allow(clippy::disallowed_types, reason = "a shell: it bounds real waits")]

use crate::clock::wall;
use crate::drain::{Drain, Event, Summary, lock};
use crate::point::Point;
use crate::queue::{Counts, Offer, bounded};
use crate::sink::Sink;
use crate::stamp::Stamps;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, RwLock};
use std::time::{Duration, Instant};
use thiserror::Error;

/// The most counters, gauges and latencies that a recorder has.
pub const MOST_METERS: usize = 256;

/// The settings of a recorder.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// How many points and latencies may wait for the background. Further ones are dropped, and counted.
    pub capacity: usize,
    /// How many points are handed to the sink at once.
    pub batch: usize,
    /// How often counters, gauges and latencies are written as points.
    pub interval: Duration,
    /// The clock, in nanoseconds since 1970, for points without a time.
    pub clock: fn() -> i64,
}

impl Default for Options {
    fn default() -> Self {
        Options { capacity: 65_536, batch: 1024, interval: Duration::from_secs(1), clock: wall::now_ns }
    }
}

/// Why a counter, gauge or latency cannot be made.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum MeterError {
    /// There are too many.
    #[error(
        "there are {MOST_METERS} counters, gauges and latencies already; put what differs into the tags of points"
    )]
    TooMany,
    /// Its name or tags have no line.
    #[error(transparent)]
    NoLine(#[from] crate::line::LineError),
    /// The name belongs to a meter of another kind.
    #[error("`{0}` is there already, and is something else; take another name")]
    OtherKind(String),
}

/// The name and kind of a counter, gauge or latency.
#[derive(Clone, Debug)]
pub(crate) struct Meter {
    /// Measurement and tags.
    pub(crate) point: Point,
    pub(crate) kind: Kind,
}

/// The kind of a meter, and where the background finds its value.
#[derive(Clone, Debug)]
pub(crate) enum Kind {
    Counter(Arc<AtomicU64>),
    /// The bits of a float; NaN until it is set.
    Gauge(Arc<AtomicU64>),
    Latency,
}

pub(crate) struct Inner {
    pub(crate) offer: Offer<Event>,
    /// Set first at the end: later offers are dropped.
    ending: AtomicBool,
    /// Each offer holds it for reading, without waiting; the end takes it for writing, and then no offer is under way.
    offering: RwLock<()>,
    /// Set after that: the queue gets no more entries, and the sink has time until then.
    pub(crate) until: OnceLock<Instant>,
    /// The fate of the points that the background has taken.
    pub(crate) so_far: Mutex<Summary>,
    pub(crate) meters: Mutex<Vec<Meter>>,
    stamps: Stamps,
    clock: fn() -> i64,
}

impl Inner {
    /// Stops all later offers. Offers under way end by themselves, at once; one that does not is waited for until `until`.
    pub(crate) fn close(&self, until: Instant) {
        self.ending.store(true, Ordering::SeqCst);
        while self.offering.try_write().is_err() && Instant::now() < until {
            std::thread::yield_now();
        }
        self.until.get_or_init(|| until);
        self.offer.wake(Event::Wake);
    }

    fn offer(&self, event: Event) -> bool {
        if let Ok(_offering) = self.offering.try_read()
            && !self.ending.load(Ordering::SeqCst)
        {
            return self.offer.offer(event);
        }
        self.offer.count_dropped();
        false
    }
}

/// Records points, counts, gauges and latencies. Cheap to clone; may be used from any number of threads and tasks.
///
/// No call here waits: neither for a lock that another thread holds, nor for a disk, nor for a network. Points without room are dropped and counted.
/// [`Drain::finish`] reports the fate of each.
///
/// ```
/// use metrics::{MemorySink, Options, Point, Recorder};
/// use std::time::Duration;
/// let sink = MemorySink::default();
/// let (recorder, drain) = Recorder::start(sink.clone(), Options::default());
/// let sent = recorder.counter("sent", &[("topic", "humidity")])?;
/// sent.add(1);
/// recorder.point(Point::new("delivery").tag("topic", "humidity").field("seq", 1_u64));
/// let summary = drain.finish(Duration::from_secs(5));
/// assert_eq!((summary.written, summary.dropped), (2, 0));
/// # Ok::<(), metrics::recorder::MeterError>(())
/// ```
#[derive(Clone)]
pub struct Recorder(Arc<Inner>);

impl Recorder {
    /// Starts the background thread that empties the recorder into `sink`.
    pub fn start(sink: impl Sink + 'static, options: Options) -> (Recorder, Drain) {
        let (offer, take) = bounded(options.capacity);
        let inner = Arc::new(Inner {
            offer,
            ending: AtomicBool::new(false),
            offering: RwLock::new(()),
            until: OnceLock::new(),
            so_far: Mutex::default(),
            meters: Mutex::default(),
            stamps: Stamps::default(),
            clock: options.clock,
        });
        (Recorder(inner.clone()), Drain::start(inner, take, Box::new(sink), options))
    }

    /// Records a point. Without a time it gets the clock's, and no two such points have the same. Returns whether there was room.
    pub fn point(&self, point: Point) -> bool {
        let point = match point.time_ns() {
            Some(_) => point,
            None => point.at(self.0.stamps.next((self.0.clock)())),
        };
        self.0.offer(Event::Point(point))
    }

    /// A counter. Every interval a point with the field `count`, the sum so far, is written. It never drops anything.
    ///
    /// Registering one may wait for other registrations; counting never waits.
    ///
    /// # Errors
    /// When there are too many, or the name has no line, or belongs to a meter of another kind.
    pub fn counter(&self, name: &str, tags: &[(&str, &str)]) -> Result<Counter, MeterError> {
        match self.meter(name, tags, Kind::Counter(Arc::default()))? {
            (_, Kind::Counter(count)) => Ok(Counter(count)),
            _ => Err(MeterError::OtherKind(name.to_string())),
        }
    }

    /// A gauge. Every interval a point with the field `value`, the one that was set last, is written.
    ///
    /// # Errors
    /// When there are too many, or the name has no line, or belongs to a meter of another kind.
    pub fn gauge(&self, name: &str, tags: &[(&str, &str)]) -> Result<Gauge, MeterError> {
        match self.meter(name, tags, Kind::Gauge(Arc::new(AtomicU64::new(f64::NAN.to_bits()))))? {
            (_, Kind::Gauge(value)) => Ok(Gauge(value)),
            _ => Err(MeterError::OtherKind(name.to_string())),
        }
    }

    /// A latency. Every interval in which there were some a point with the fields `count`, `min_ns`, `mean_ns`, `p50_ns`, `p90_ns`, `p95_ns`,
    /// `p99_ns` and `max_ns` is written.
    ///
    /// # Errors
    /// When there are too many, or the name has no line, or belongs to a meter of another kind.
    pub fn latency(&self, name: &str, tags: &[(&str, &str)]) -> Result<Latency, MeterError> {
        match self.meter(name, tags, Kind::Latency)? {
            (meter, Kind::Latency) => Ok(Latency { meter, inner: self.0.clone() }),
            _ => Err(MeterError::OtherKind(name.to_string())),
        }
    }

    /// How many points and latencies were accepted and dropped so far.
    pub fn counts(&self) -> Counts {
        self.0.offer.counts()
    }

    /// The existing meter with this name and these tags, of whatever kind, or else a new one.
    fn meter(&self, name: &str, tags: &[(&str, &str)], kind: Kind) -> Result<(usize, Kind), MeterError> {
        let point = tags.iter().fold(Point::new(name), |point, (key, value)| point.tag(*key, *value));
        crate::line::write(&point.clone().field("count", 0_u64))?;
        let mut meters = lock(&self.0.meters);
        if let Some(at) = meters.iter().position(|meter| meter.point == point) {
            return Ok((at, meters[at].kind.clone()));
        }
        if meters.len() == MOST_METERS {
            return Err(MeterError::TooMany);
        }
        meters.push(Meter { point, kind: kind.clone() });
        Ok((meters.len() - 1, kind))
    }
}

/// Counts.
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
    /// Sets the value. NaN and the infinities have no line, and are ignored.
    pub fn set(&self, value: f64) {
        if value.is_finite() {
            self.0.store(value.to_bits(), Ordering::Relaxed);
        }
    }
}

/// The durations of a repeated operation.
#[derive(Clone)]
pub struct Latency {
    meter: usize,
    inner: Arc<Inner>,
}

impl Latency {
    /// Records a duration in nanoseconds. Returns whether there was room.
    pub fn record_ns(&self, ns: u64) -> bool {
        self.inner.offer(Event::Latency { meter: self.meter, ns })
    }

    /// Records a duration. Returns whether there was room.
    pub fn record(&self, took: Duration) -> bool {
        self.record_ns(u64::try_from(took.as_nanos()).unwrap_or(u64::MAX))
    }
}
