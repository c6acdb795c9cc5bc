//! Weather station messages. Their schema uses most features of FlatBuffers: a union, a struct, an enum,
//! nested tables, vectors of tables, and optional and required fields. Provided code.
//!
//! | module | contents |
//! |---|---|
//! | [`message`] | owned Rust types for a message |
//! | [`write`](mod@write) | serializes a message, children first |
//! | [`read`](mod@read) | verifies an untrusted buffer and validates its values |

pub mod message;
pub mod read;
pub mod write;

pub use crate::generated::station::station as generated;
