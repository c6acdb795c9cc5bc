//! Reliable request-reply with timeouts and retries: the ZeroMQ guide's Lazy Pirate pattern. Provided code.
//!
//! A REQ socket cannot send again until it has received a reply. After a timeout, the client therefore drops
//! the socket and retries with a new one. It gives up after a fixed number of tries.
//!
//! A client that retries can get duplicate replies. Each reply carries its request's number, so that it is
//! never mistaken for the reply to another request. The server may execute a request twice; lab 00, Part D,
//! deals with that.
//!
//! [`attempts`] does no I/O; [`client`] and [`server`] own the sockets.

pub mod attempts;
pub mod client;
pub mod server;
