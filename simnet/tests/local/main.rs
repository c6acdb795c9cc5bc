//! Tests of the local world. Tests that measure their process's memory or file descriptors need separate
//! binaries, and are in `../local_*.rs`.

#![cfg(feature = "local")]

mod clients;
mod damaged_copy;
mod engine;
mod gateway;
#[cfg(feature = "lab")]
mod handle;
#[cfg(feature = "lab")]
mod handle_stop;
mod prints;
mod reliable;
mod storage;
