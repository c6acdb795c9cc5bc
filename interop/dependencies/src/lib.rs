//! A durable counter that is served over HTTP and over the Redis protocol, with a client for each.
//!
//! This crate and its dependencies are written for the real tokio, and do not mention simnet.

pub mod http;
pub mod resp;
pub mod store;
