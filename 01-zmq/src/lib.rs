//! Lab 01: ZeroMQ's messaging patterns. Provided code.
//!
//! # Modules, by part
//!
//! Each part's page names the files to edit and to read.
//!
//! | part | module | contents |
//! |---|---|---|
//! | A | [`hello`] | request-reply (REQ, REP) |
//! | A | [`weather`] | publish-subscribe with prefix filtering (PUB, SUB) |
//! | A | [`monitor`] | a socket's connection events, as a typed stream |
//! | B | [`proxy`] | a pub/sub proxy that inspects messages (XSUB, XPUB) |
//! | B | [`sensors`] | polling several sockets, and upcalls |
//! | C | [`pipeline`] | a parallel pipeline: source, workers, sink (PUSH, PULL) |
//! | D | [`envelope`] | the request-reply envelope with its return addresses |
//! | D | [`tiers`] | a multi-tier service with round-robin load balancing |
//! | D | [`broker`] | a request-reply broker (ROUTER, DEALER) |
//! | D | [`pirate`] | timeouts and retries: the Lazy Pirate pattern |
//! | D | [`heartbeat`] | a heartbeat failure detector |
//! | D, E | [`attach`] | helpers for reconnecting, monitoring and converting frames; no tasks |
//! | D, E | [`reconnect`] | sockets that reconnect |
//! | D, E | [`bounded`] | backpressure: a bounded queue and credit-based flow control |
//! | E | [`joiner`] | the slow joiner problem, and a handshake that solves it |
//! | F | [`middleware`] | a publish-subscribe middleware with a discovery service |
//!
//! # Modules for your own programs
//!
//! No task requires these, but a program that opens its own sockets needs all three.
//!
//! | module | contents |
//! |---|---|
//! | [`endpoint`] | parsing, binding and connecting to endpoints |
//! | [`relay`] | checks the bytes of untrusted peers before a socket receives them |
//! | [`linger`] | flushing queued messages before exiting |
//!
//! # Example
//!
//! This is `examples/news.rs`. `examples/request.rs` sends requests, and retries them while the server restarts.
//!
#![cfg_attr(all(doc, not(doctest)), doc = concat!("```\n", include_str!("../examples/news.rs"), "```"))]

#[cfg(not(unix))]
compile_error!(
    "lab 01, which labs 03 to 05 import, needs the sockets of Unix; next: on Windows, work inside WSL (https://learn.microsoft.com/windows/wsl/install)"
);

pub mod attach;
pub mod bounded;
pub mod broker;
pub mod endpoint;
pub mod envelope;
pub mod heartbeat;
pub mod hello;
pub mod joiner;
pub mod linger;
pub mod middleware;
pub mod monitor;
pub mod pipeline;
pub mod pirate;
pub mod proxy;
pub mod reconnect;
pub mod relay;
pub mod sensors;
#[cfg(test)]
#[path = "../tests/stepped_clock/mod.rs"]
mod stepped_clock;
#[doc(hidden)]
pub mod test_process;
pub mod tiers;
pub mod weather;

// This dependency only selects features, and Cargo would otherwise report it as unused.
use workspace_hack as _;

/// Returns the lab's command line with the subcommands that all labs share. It is defined in the library, so
/// that the simulation is compiled once for both the program and the tests.
pub fn shell() -> simnet::lab::Shell {
    simnet::lab::Shell::new("01-zmq", "zmq", "Example programs for each of ZeroMQ's messaging patterns")
        .protocol::<middleware::setup::Roles>()
}

/// A longer timeout is shortened to these 100 years, because adding it to the current time could overflow.
const MAX_TIMEOUT: std::time::Duration = std::time::Duration::from_hours(100 * 365 * 24);
