//! The errors of the hand-written reader. Provided code.

use thiserror::Error;

/// The reason why a buffer is malformed, with the position at which the problem was found.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum Malformed {
    /// A value lies partly or entirely outside the buffer.
    #[error(
        "byte {at}: {what} ({length} bytes) is outside the buffer of {buffer} bytes; the buffer is truncated or has a different format"
    )]
    Outside {
        /// A description of the value being read.
        what: &'static str,
        /// The position of the value's first byte.
        at: usize,
        /// The value's size, in bytes.
        length: usize,
        /// The buffer's size, in bytes.
        buffer: usize,
    },
    /// A value's position is not a multiple of its alignment.
    #[error("byte {at}: {what} is not aligned to {to} bytes")]
    Unaligned {
        /// A description of the value being read.
        what: &'static str,
        /// The position of the value's first byte.
        at: usize,
        /// The required alignment, in bytes.
        to: usize,
    },
    /// A vtable's size is odd or less than 4. A vtable consists of at least two `u16` values.
    #[error(
        "byte {at}: a vtable has {length} bytes, expected an even number of at least 4; the buffer may be all zeros or size-prefixed"
    )]
    OddVtable {
        /// The position of the vtable.
        at: usize,
        /// The size that the vtable declares, in bytes.
        length: usize,
    },
    /// A string is not valid UTF-8.
    #[error("byte {at}: {what} is not valid UTF-8")]
    NotText {
        /// A description of the string being read.
        what: &'static str,
        /// The position of the first invalid byte.
        at: usize,
    },
    /// A string is not followed by a null terminator.
    #[error("byte {at}: {what} has no null terminator")]
    NoTerminator {
        /// A description of the string being read.
        what: &'static str,
        /// The position at which the terminator should be.
        at: usize,
    },
}
