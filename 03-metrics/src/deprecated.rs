//! Deprecated names that keep programs written against earlier releases compiling. Provided code.
//!
//! Each module here is re-exported by the module of the same name.

#![allow(deprecated, missing_docs)]

use crate::clock::service::{Clock, ClockError};
use crate::file::FileSink;
use crate::influx::spool::Spool;
use crate::influx::upload::read_only_spool;
use crate::sink::SinkError;
use std::path::Path;

#[cfg(feature = "flux")]
pub mod ask {
    use std::time::Duration;

    #[doc(hidden)]
    #[deprecated(note = "`points` returns `anyhow::Error`")]
    #[derive(Debug, thiserror::Error)]
    pub enum FluxError {
        #[error("could not start the runtime: {0}")]
        Start(std::io::Error),
        #[error("{0} did not answer the query within {1:?}; next: query a shorter range, or raise --timeout")]
        Slow(String, Duration),
        #[error("the query to {address} failed: {why}; next: run `metrics serve-check`")]
        Refused { address: String, why: String },
    }
}

pub mod chart {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `MAX_LINES`")]
    pub const MOST_LINES: usize = crate::chart::MAX_LINES;
}

pub mod connection {
    #[doc(hidden)]
    #[deprecated(note = "this limit is an implementation detail")]
    pub const MOST_BODY: usize = crate::influx::connection::MAX_BODY_BYTES as usize;
}

pub mod line {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `MAX_TEXT_BYTES`")]
    pub const LONGEST_TEXT: usize = crate::line::MAX_TEXT_BYTES;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `MAX_KEY_BYTES`")]
    pub const LONGEST_KEY: usize = crate::line::MAX_KEY_BYTES;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `KEY_SEPARATOR_BYTES`")]
    pub const BETWEEN: usize = crate::line::KEY_SEPARATOR_BYTES;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `MAX_LINE_BYTES`")]
    pub const LONGEST_LINE: usize = crate::line::MAX_LINE_BYTES;
}

pub mod recorder {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `MAX_METERS`")]
    pub const MOST_METERS: usize = crate::recorder::MAX_METERS;
}

impl Clock {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `bind`")]
    pub fn tell(at: &str) -> Result<Self, ClockError> {
        Self::bind(at)
    }
}

impl Spool {
    #[doc(hidden)]
    #[deprecated(note = "use `Upload::read` and `InfluxSink::upload`")]
    pub fn of_file(path: impl AsRef<Path>) -> Result<Self, SinkError> {
        let path = path.as_ref();
        Ok(read_only_spool(FileSink::read(path)?, path.to_path_buf()))
    }
}
