//! Limits on the work that an untrusted buffer can cause, and the reasons for rejecting a buffer.
//!
//! The verifier follows every offset, and several offsets may point to the same table. If each of 30 tables
//! has two offsets to the next, about a kilobyte describes a tree of a billion tables. The `flatbuffers`
//! crate's default limits (64 levels, a million tables, 2 GiB) ignore the size of the buffer;
//! [`Limits::options`] scales with it.

use flatbuffers::{InvalidFlatbuffer, Table, VerifierOptions};
use thiserror::Error;

/// The minimum size of a table, in bytes: it holds at least the offset to its vtable.
pub const SMALLEST_TABLE: usize = 4;

/// The minimum size of a vtable, in bytes: it holds at least its own size and the table's size.
pub const SHORTEST_VTABLE: usize = 4;

/// Checks that a table's vtable has at least [`SHORTEST_VTABLE`] bytes.
///
/// The verifier of the `flatbuffers` crate accepts a shorter vtable, and treats all fields as absent. Without
/// this check, a file of zeros or a size-prefixed buffer could be read as an empty table.
///
/// # Errors
/// [`Refusal::Vtable`] if the vtable is too short.
pub fn has_vtable(table: &Table<'_>) -> Result<(), Refusal> {
    let length = table.vtable().num_bytes();
    if length < SHORTEST_VTABLE {
        return Err(Refusal::Vtable { length });
    }
    Ok(())
}

/// Limits on the size of a buffer and on the work of verifying it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The maximum size of a buffer, in bytes.
    pub longest: usize,
    /// The maximum nesting depth of tables. The root table has depth 1.
    pub depth: usize,
    /// How many bytes the verifier may visit per byte of the buffer. Any value is allowed, but 0 or 1
    /// rejects some valid buffers, because they share vtables and strings.
    pub looks: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Limits { longest: 1 << 20, depth: 8, looks: 16 }
    }
}

impl Limits {
    /// Returns the verifier's options for a buffer of `length` bytes.
    ///
    /// They allow a depth of `depth`, as many tables as fit in the buffer at [`SMALLEST_TABLE`] bytes each
    /// (rounded down), and an apparent size of `looks` times `length`, which saturates at `usize::MAX`.
    /// Strings must have their null terminator.
    pub fn options(&self, length: usize) -> VerifierOptions {
        // solution: begin — Part C: choose the verifier's limits
        VerifierOptions {
            max_depth: self.depth,
            max_tables: length / SMALLEST_TABLE,
            max_apparent_size: length.saturating_mul(self.looks),
            ignore_missing_null_terminator: false,
        }
        // solution: end
    }

    /// Checks a buffer's `length` against the size limit. Call it before reading the buffer.
    ///
    /// # Errors
    /// [`Refusal::TooLong`] if `length` exceeds `longest`.
    pub fn allow(&self, length: usize) -> Result<(), Refusal> {
        if length > self.longest {
            return Err(Refusal::TooLong { length: length as u64, longest: self.longest });
        }
        Ok(())
    }
}

/// The reason why a buffer or message was rejected.
#[derive(Clone, Debug, PartialEq, Error)]
pub enum Refusal {
    /// The buffer exceeds the size limit.
    #[error("the buffer is larger than the limit of {longest} bytes")]
    TooLong {
        /// The buffer's length in bytes. For a message that was truncated on arrival (see the `gate` module),
        /// this is the limit plus 1.
        length: u64,
        /// The size limit, in bytes.
        longest: usize,
    },
    /// The message has this number of frames instead of exactly one.
    #[error("the message has {0} frames, expected 1")]
    Frames(usize),
    /// The buffer failed verification.
    #[error("the buffer of {length} bytes failed verification: {}", reason(.why))]
    Invalid {
        /// The buffer's length, in bytes.
        length: usize,
        /// The verifier's error.
        why: InvalidFlatbuffer,
    },
    /// A vtable is shorter than its own header, which no valid writer produces.
    #[error(
        "a vtable has {length} bytes, expected at least {SHORTEST_VTABLE}; the buffer may be all zeros or size-prefixed"
    )]
    Vtable {
        /// The size that the vtable declares, in bytes.
        length: usize,
    },
    /// The buffer does not have the schema's file identifier.
    #[error("the file identifier is {found}, expected {expected:?}, so the buffer belongs to another schema")]
    Identifier {
        /// Bytes 4 to 7 of the buffer, escaped and in double quotes. The quotes are empty if the buffer is
        /// too short.
        found: String,
        /// The schema's file identifier.
        expected: &'static str,
    },
    /// The buffer is well-formed, but a field has an invalid value.
    #[error("invalid {field} `{found}`: expected {expected}")]
    Value {
        /// The name of the field.
        field: &'static str,
        /// The value that was read.
        found: String,
        /// A description of the valid values.
        expected: &'static str,
    },
}

impl Refusal {
    /// Creates a [`Refusal::Value`], the error for a `field` that holds the invalid value `found`. `expected`
    /// describes the valid values.
    pub fn value(field: &'static str, found: impl ToString, expected: &'static str) -> Self {
        Refusal::Value { field, found: found.to_string(), expected }
    }
}

/// Formats the verifier's error and its location on one line.
fn reason(why: &InvalidFlatbuffer) -> String {
    let text = why.to_string();
    let lines: Vec<&str> =
        text.lines().map(|line| line.trim().trim_end_matches('.')).filter(|line| !line.is_empty()).collect();
    lines.join(", ")
}
