//! Tests of the local world, as one program. Those that count the memory or the descriptors of their process are programs of their own: `../local_*.rs`.

#![cfg(feature = "local")]

mod clients;
mod engine;
mod gateway;
mod reliable;
mod storage;
