//! The destinations of points.

use crate::drain::lock;
use crate::point::Point;
use std::time::Duration;
use thiserror::Error;

/// Why a sink cannot go on.
#[derive(Debug, Error)]
pub enum SinkError {
    /// A file cannot be written.
    #[error("could not {doing} {path}: {why}; is the folder there, and is there room?")]
    File {
        /// The operation, such as `write`.
        doing: &'static str,
        /// The file.
        path: String,
        /// The system's error.
        why: std::io::Error,
    },
    /// Another program writes there.
    #[error("{0} is in use by another program; end it, or name another file")]
    InUse(String),
    /// A file beside it is malformed.
    #[error("read {got} in {path}, expected {expected}; {advice}")]
    Malformed {
        /// The file.
        path: String,
        /// The text that was read.
        got: String,
        /// The expected text.
        expected: &'static str,
        /// Advice to the user.
        advice: &'static str,
    },
    /// Something else.
    #[error("{0}")]
    Other(String),
}

/// The result of writing a batch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Taken {
    /// Points that the sink has taken, and accounts for from now on.
    pub taken: u64,
    /// Points that have no line (a NaN, a line break in a tag): they are not stored.
    pub refused: u64,
    /// Points for which there is no room any more.
    pub dropped: u64,
}

/// The fate of all points that a sink has taken: `written + spooled + rejected` is their number.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Delivered {
    /// Points that have reached their destination: the file, or a server that has acknowledged them.
    pub written: u64,
    /// Points that wait in a spool file, and are sent by the next program that opens it.
    pub spooled: u64,
    /// Points that the server refuses, and that were put aside.
    pub rejected: u64,
    /// Why points are not written, in words; the last reason.
    pub reason: Option<String>,
}

/// A destination of points. A sink may block: only the recorder's background thread uses it.
pub trait Sink: Send {
    /// Takes points, and loses none that it has taken.
    ///
    /// # Errors
    /// When it cannot take any of them; the caller counts them.
    fn write(&mut self, points: &[Point]) -> Result<Taken, SinkError>;

    /// Hands the points that it has taken to the system.
    ///
    /// # Errors
    /// When that cannot be done.
    fn flush(&mut self) -> Result<(), SinkError>;

    /// Ends, within about `bound`, and reports the fate of all points.
    ///
    /// # Errors
    /// When their fate cannot be known.
    fn close(&mut self, bound: Duration) -> Result<Delivered, SinkError>;
}

/// Keeps points in memory, for tests and for programs that read them at once.
#[derive(Clone, Debug, Default)]
pub struct MemorySink {
    points: std::sync::Arc<std::sync::Mutex<Vec<Point>>>,
}

impl MemorySink {
    /// The points that have been written so far.
    pub fn points(&self) -> Vec<Point> {
        lock(&self.points).clone()
    }
}

impl Sink for MemorySink {
    fn write(&mut self, points: &[Point]) -> Result<Taken, SinkError> {
        lock(&self.points).extend_from_slice(points);
        Ok(Taken { taken: points.len() as u64, ..Taken::default() })
    }

    fn flush(&mut self) -> Result<(), SinkError> {
        Ok(())
    }

    fn close(&mut self, _bound: Duration) -> Result<Delivered, SinkError> {
        Ok(Delivered { written: lock(&self.points).len() as u64, ..Delivered::default() })
    }
}
