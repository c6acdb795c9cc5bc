//! Lab 04: zero-copy serialization with FlatBuffers, over ZeroMQ. Provided code.
//!
//! A FlatBuffer is read in place, without a parsing step. Offsets lead to tables, and each table's **vtable**
//! gives the positions of its fields; an absent field has its default. A received buffer is untrusted input,
//! so every offset must be checked before it is followed.
//!
//! # Modules, by part
//!
//! Each part's page names the files to edit and to read.
//!
//! | part | module | contents |
//! |---|---|---|
//! | A, B | [`wire`] | a hand-written reader and writer for the binary format |
//! | B, D | [`sample`] | the published value: sequence number, timestamp, name and data; no tasks |
//! | B, C | [`topic`] | writes and reads samples with the generated code |
//! | B, C | [`station`] | a larger schema: a union, a struct, an enum, nested tables and optional fields |
//! | C | [`limits`] | bounds the verifier's work |
//! | C | [`gate`] | bounds the memory that an oversized message can take |
//! | C | [`stamp`] | converts timestamps between floating-point seconds and nanoseconds |
//! | D | [`pubsub`] | a publisher, and a zero-copy subscriber that counts missed samples |
//! | E | [`schema`] | a parsed binary schema; no tasks |
//! | E | [`evolution`] | checks whether two versions of a schema are compatible |
//!
//! # Modules that you need not read
//!
//! | module | contents |
//! |---|---|
//! | [`generated`] | the code that flatc generates from the schemas |
//! | [`proxy`] | runs the gate on a connection |
//! | [`anatomy`] | annotated hex dumps |
//!
//! # Example
//!
//! This is `examples/in_place.rs`.
//!
#![cfg_attr(all(doc, not(doctest)), doc = concat!("```\n", include_str!("../examples/in_place.rs"), "```"))]

// The modules with students' files forbid unsafe code. Such a file could otherwise include the generated code, and
// replace a function that its unsafe blocks call.

pub mod anatomy;
#[forbid(unsafe_code)]
pub mod evolution;
#[forbid(unsafe_code)]
pub mod gate;
pub mod generated;
#[forbid(unsafe_code)]
pub mod limits;
pub mod proxy;
#[forbid(unsafe_code)]
pub mod pubsub;
pub mod sample;
pub mod schema;
#[forbid(unsafe_code)]
pub mod stamp;
#[forbid(unsafe_code)]
pub mod station;
#[forbid(unsafe_code)]
pub mod topic;
#[forbid(unsafe_code)]
pub mod wire;

// This dependency only selects features, and Cargo would otherwise report it as unused.
use workspace_hack as _;
