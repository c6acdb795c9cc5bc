//! Reliable request-reply with timeouts and retries: the ZeroMQ guide's Lazy Pirate pattern. Provided code.
//!
//! A REQ socket cannot send again until it has received a reply, so one lost reply blocks a plain client forever.
//! This client retries after a timeout, and gives up after a fixed number of tries.
//!
//! A client that retries can get duplicate replies. Each reply carries its request's number, so that it is
//! never mistaken for the reply to another request. The server may execute a request twice; lab 00, Part D,
//! deals with that.
//!
//! [`attempts`] does no I/O; [`client`] and [`server`] own the sockets.

pub mod attempts;
pub mod client;
pub mod server;
