//! The code that `build.rs` has generated with flatc, and the version of the runtime that this code uses.
//! Provided code.

#![allow(warnings, unsafe_code, clippy::all, reason = "flatc wrote this code")]

#[cfg(not(has_flatc_2))]
pub use flatbuffers::FlatBufferBuilder;
#[cfg(has_flatc_2)]
pub use flatbuffers_2::FlatBufferBuilder;

pub mod old {
    include!(concat!(env!("OUT_DIR"), "/old_generated.rs"));
}

pub mod new {
    include!(concat!(env!("OUT_DIR"), "/new_generated.rs"));
}
