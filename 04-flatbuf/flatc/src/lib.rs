//! Lab 04's practical: a sensor publishes readings, and their schema changes while old subscribers still run.
//! Provided code.
//!
//! | module | contents |
//! |---|---|
//! | [`reading`] | the readings of both versions, as ordinary structs |
//! | [`old`] | the writer and the reader of `schema/old.fbs`, which are provided |
//! | [`new`] | your writer and reader of `schema/new.fbs` |
//! | [`pubsub`] | the sockets |

#[cfg(has_flatc)]
mod generated;
// A student's module could otherwise include the generated code, and replace a function that its unsafe blocks call.
#[cfg(has_flatc)]
#[forbid(unsafe_code)]
pub mod new;
#[cfg(has_flatc)]
pub mod old;
pub mod pubsub;
pub mod reading;
#[cfg(not(has_flatc))]
mod without_flatc;

#[cfg(not(has_flatc))]
pub use without_flatc::{new, old};

/// The error of a program that was built without flatc.
pub const NO_FLATC: &str = "flatc 2.0.8 or later was not on the PATH when this program was built; next: install it \
    with `sudo apt install flatbuffers-compiler` or `brew install flatbuffers`, and build again";
