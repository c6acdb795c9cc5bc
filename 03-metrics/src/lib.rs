//! Measures latencies across machines, and stores them as time series. Provided code.
//!
//! An instrumented program sends points to a [`Recorder`], which never blocks and uses bounded memory. A
//! background thread, controlled by a [`Drain`], writes them to a [`Sink`]: a file ([`FileSink`]) or a
//! database.
//!
//! # Modules, in reading order
//!
//! | module | purpose |
//! |---|---|
//! | [`point`] | the data model: measurement, tags, fields and timestamp |
//! | [`mod@line`] | encodes and parses InfluxDB's line protocol |
//! | [`stamp`] | generates unique timestamps |
//! | [`queue`] | a bounded queue that drops and counts instead of blocking |
//! | [`histogram`] | latency distributions in bounded memory |
//! | [`recorder`] | the API for points, counters, gauges and latencies |
//! | [`drain`] | the background thread between the queue and the sink |
//! | [`sink`] | the trait for destinations of points |
//! | [`mod@file`] | a file sink that recovers from torn writes |
//! | [`reader`] | reads a line protocol file |
//! | [`percentile`] | exact nearest-rank percentiles |
//! | [`query`] | filtering, grouping, rates and downsampling |
//! | [`chart`] | SVG charts |
//! | [`clock`] | clock offset estimation |
//! | [`sample`] | the timestamped message that the publisher sends |
//! | [`influx`] | a database sink with a spool, batching and retries |

pub mod chart;
pub mod clock;
mod deprecated;
pub mod drain;
pub mod file;
pub mod histogram;
pub mod influx;
pub mod line;
pub mod percentile;
pub mod point;
pub mod query;
pub mod queue;
pub mod reader;
pub mod recorder;
pub mod sample;
pub mod sink;
#[allow(deprecated, reason = "Rust 1.99 deprecates `fetch_update`, but its successor needs Rust 1.95")]
pub mod stamp;

// This dependency only selects features, and Cargo would otherwise report it as unused.
use workspace_hack as _;

pub use drain::{Drain, Summary};
pub use file::FileSink;
pub use percentile::Percentiles;
pub use point::{Point, Value};
pub use recorder::{Counter, Gauge, Latency, Options, Recorder};
pub use sink::{Delivered, MemorySink, Sink, SinkError, Taken};
