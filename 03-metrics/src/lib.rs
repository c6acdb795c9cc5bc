//! Measures latencies across machines, and stores them as time series. Provided code.
//!
//! An instrumented program sends points to a [`Recorder`], which never blocks and uses bounded memory. A
//! background thread, controlled by a [`Drain`], writes them to a [`Sink`]: a file ([`FileSink`]) or a
//! database.
//!
//! # Modules, by part
//!
//! Each part's page names the files to edit and to read.
//!
//! | part | module | contents |
//! |---|---|---|
//! | A | [`point`] | the data model: measurement, tags, fields and timestamp; no tasks |
//! | A | [`mod@line`] | encodes and parses InfluxDB's line protocol |
//! | B | [`recorder`] | the API for points, counters, gauges and latencies; no tasks |
//! | B | [`queue`] | a bounded queue that drops and counts instead of blocking |
//! | B | [`stamp`] | generates unique timestamps |
//! | B | [`histogram`] | latency distributions in bounded memory |
//! | C | [`sink`] | the trait for destinations of points; no tasks |
//! | C | [`mod@file`] | a file sink that recovers from torn writes |
//! | C | [`reader`] | reads a line protocol file |
//! | C | [`percentile`] | exact nearest-rank percentiles |
//! | C | [`query`] | filtering, grouping, rates and downsampling |
//! | D | [`clock`] | clock offset estimation |
//! | D | [`sample`] | the timestamped message that the publisher sends |
//! | E | [`influx`] | a database sink with a spool, batching and retries |
//!
//! # Modules that you need not read
//!
//! | module | contents |
//! |---|---|
//! | [`drain`] | the background thread between the queue and the sink |
//! | [`chart`] | SVG charts |
//!
//! # Example
//!
//! This is `examples/latencies.rs`.
//!
#![cfg_attr(all(doc, not(doctest)), doc = concat!("```\n", include_str!("../examples/latencies.rs"), "```"))]

pub mod chart;
pub mod clock;
#[doc(hidden)]
pub mod decimal;
pub mod drain;
pub mod file;
pub mod histogram;
pub mod influx;
pub mod line;
pub mod multiline;
pub mod percentile;
pub mod point;
pub mod query;
pub mod queue;
pub mod reader;
pub mod recorder;
pub mod sample;
pub mod sink;
pub mod stamp;

// This dependency only selects features, and Cargo would otherwise report it as unused.
use workspace_hack as _;

pub use drain::{Drain, Summary};
pub use file::FileSink;
pub use percentile::Percentiles;
pub use point::{Point, Value};
pub use recorder::{Counter, Gauge, Latency, Options, Recorder, Unstarted};
pub use sink::{Delivered, MemorySink, Sink, SinkError, Taken};

/// A longer timeout is shortened to these 100 years, because adding it to the current time could overflow.
const MAX_TIMEOUT: std::time::Duration = std::time::Duration::from_hours(100 * 365 * 24);
