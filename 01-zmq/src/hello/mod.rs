//! The request-reply pattern (REQ, REP). Provided code.
//!
//! A REQ socket must alternate between sending and receiving, and a REP socket does the reverse. Only one
//! request is in flight at a time, so **every request must get exactly one reply**, even a malformed one. If
//! the server skips a request, its client waits forever.
//!
//! | module | contents |
//! |---|---|
//! | [`answer`] | computes and checks replies; no I/O |
//! | [`server`] | the REP loop |
//! | [`client`] | one request with a timeout |

pub mod answer;
pub mod client;
pub mod server;
