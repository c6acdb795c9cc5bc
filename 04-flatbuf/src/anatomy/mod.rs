//! Annotated hex dumps of buffers, for `flatbuf show`. Provided code.
//!
//! [`dissect`] traverses a buffer as a reader would, and annotates each value; [`print`](mod@print) formats
//! the bytes with these annotations. The traversal uses [`wire`](crate::wire), so it works once Part A is
//! solved, and it is safe on malicious buffers.

pub mod dissect;
pub mod print;

/// An annotated range of bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Span {
    /// The position of the first byte.
    pub at: usize,
    /// The length of the range, in bytes.
    pub length: usize,
    /// The annotation, such as `seq_no = 7`.
    pub text: String,
}

/// The result of dissecting a buffer.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Anatomy {
    /// The annotated values, sorted by position.
    pub spans: Vec<Span>,
    /// One message for each part of the buffer that could not be read.
    pub trouble: Vec<String>,
}
