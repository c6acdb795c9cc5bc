//! Writes and reads samples with the code that flatc generates from `schema/topic.fbs`. Provided code.
//!
//! [`write`](mod@write) reuses one builder for all samples. [`read`](mod@read) returns a view whose name and
//! data point into the buffer.

pub mod read;
pub mod write;

pub use crate::generated::topic::my_pub_sub::Topic;
