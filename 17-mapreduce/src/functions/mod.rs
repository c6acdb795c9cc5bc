//! The functions of a job on real files, with keys and values of its own. Provided code.
//!
//! Implement [`Functions`], and pass your type to [`run`] in a program's `main`. `grep.rs` is an example, and
//! `adapter.rs` runs the applications of Part A in the same way.

mod adapter;
mod grep;

pub(crate) use adapter::{Adapter, FileIndex, map_and_combine, reduce_numbers};
pub(crate) use grep::Grep;

pub use crate::runner::run;

/// Consecutive lines of one input file. A split has one such part for each of the files that it covers.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Input<'a> {
    /// The file's path, as it is on the command line.
    pub file: &'a str,
    /// The file's position on the command line, counted from 0.
    pub file_number: usize,
    /// The number of the first line of `text` in its file, counted from 1.
    pub first_line: usize,
    /// One or more whole lines, each of which ends with `\n`.
    pub text: &'a str,
}

/// An intermediate key with one value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyValue {
    /// The key, which has no tab and no line break.
    pub key: String,
    /// The value, which may be any text.
    pub value: String,
}

/// The map and reduce functions of a job. A task may be executed several times, so they must have no side effects.
pub trait Functions: Send + Sync + 'static {
    /// Returns the intermediate pairs of `input`. The same input must always give the same pairs.
    fn map(&self, input: &Input<'_>) -> Vec<KeyValue>;

    /// Returns the result for `key`, which has no line break. `values` has all values of that key in any order, and
    /// is not empty.
    fn reduce(&self, key: &str, values: &[&str]) -> String;
}
