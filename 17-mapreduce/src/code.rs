//! The code that a machine executes: an application of Part A, or a job's own functions. Provided code.

use crate::functions::{self, Functions, Input, KeyValue};
use crate::roles::Program;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::hash::{Hash, Hasher};
use std::ops::Range;
use std::panic::RefUnwindSafe;
use std::sync::Arc;

/// The lines of a split that come from one file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Piece {
    pub file_number: usize,
    pub first_line: usize,
    /// The position of those lines in the text of the split.
    pub bytes: Range<usize>,
}

/// A job's own functions, with the origin of its input.
pub(crate) struct FileJob {
    pub functions: Box<dyn Functions>,
    pub files: Vec<String>,
    /// The pieces of each split.
    pub pieces: Vec<Vec<Piece>>,
}

impl FileJob {
    /// Maps each piece of the split with the number `split`.
    pub fn map(&self, split: usize, text: &str) -> Vec<KeyValue> {
        let mut pairs = Vec::new();
        for &Piece { file_number, first_line, ref bytes } in &self.pieces[split] {
            let input =
                Input { file: &self.files[file_number], file_number, first_line, text: &text[bytes.clone()] };
            pairs.extend(self.functions.map(&input));
        }
        for KeyValue { key, .. } in &pairs {
            assert!(
                !key.contains(['\t', '\n', '\r']),
                "`map` must emit keys without tabs and line breaks, got {key:?}"
            );
        }
        pairs
    }

    /// Returns the output line for `key`, without its line break.
    pub fn reduce(&self, key: &str, values: &[&str]) -> String {
        let result = self.functions.reduce(key, values);
        assert!(
            !result.contains(['\n', '\r']),
            "`reduce` must return no line break, got {result:?} for {key:?}"
        );
        format!("{key}\t{result}")
    }
}

// The functions must have no side effects, so a panic in them leaves no broken state. Without this, the
// public types that contain a job would not be unwind safe.
impl RefUnwindSafe for FileJob {}

// A node's state must be comparable and printable. A process runs only one job, so all values count as equal.

impl PartialEq for FileJob {
    fn eq(&self, _other: &Self) -> bool {
        true
    }
}

impl Eq for FileJob {}

impl Hash for FileJob {
    fn hash<H: Hasher>(&self, _state: &mut H) {}
}

impl fmt::Debug for FileJob {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FileJob").field("files", &self.files).finish_non_exhaustive()
    }
}

/// What a machine executes.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Code {
    /// Each split is one document, and a space separates a key from its result.
    Application(Program),
    Functions(Arc<FileJob>),
}

impl Code {
    /// Returns the intermediate pairs of the split with the number `split`.
    pub fn map(&self, split: usize, text: &str) -> Vec<KeyValue> {
        match self {
            Code::Application(program) => functions::map_and_combine(program.application(), split, text),
            Code::Functions(job) => job.map(split, text),
        }
    }

    /// Returns the output line for `key`, without its line break.
    pub fn reduce(&self, key: &str, values: &[&str]) -> String {
        match self {
            Code::Application(program) => {
                format!("{key} {}", functions::reduce_numbers(program.application(), values))
            }
            Code::Functions(job) => job.reduce(key, values),
        }
    }
}
