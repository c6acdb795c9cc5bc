//! Reads and writes histories in [Jepsen's](https://github.com/jepsen-io/history) format.
//!
//! Such a history is a sequence of **events**, each a map with a `:type`, a `:process`, a function `:f` and a
//! `:value`. An operation has two events: one of the type `:invoke`, and later one of the same process whose
//! type is `:ok`, `:fail` or `:info`.

mod datum;
mod parser;
mod read;
mod write;

pub(crate) use datum::Datum;
#[cfg(test)]
pub(crate) use read::parse;
pub(crate) use read::{Call, Event, STORE_FUNCTIONS, read};
pub(crate) use write::write;

/// The names that Maelstrom's histories have for the errors which state something about a key.
pub(crate) const KEY_DOES_NOT_EXIST: &str = "key-does-not-exist";
pub(crate) const PRECONDITION_FAILED: &str = "precondition-failed";

/// Why a file cannot be checked.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct LineError {
    /// The line of the file, starting at 1.
    pub(crate) line: usize,
    pub(crate) message: String,
}
