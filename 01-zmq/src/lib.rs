//! Lab 01: ZeroMQ's messaging patterns. Provided code.
//!
//! # Modules, in reading order
//!
//! | module | contents |
//! |---|---|
//! | [`endpoint`] | parsing, binding and connecting to endpoints |
//! | [`relay`] | in-process proxies that protect a socket from untrusted peers |
//! | [`hello`] | request-reply (REQ, REP) |
//! | [`weather`] | publish-subscribe with prefix filtering (PUB, SUB) |
//! | [`proxy`] | a pub/sub proxy that inspects messages (XSUB, XPUB) |
//! | [`sensors`] | polling several sockets, and upcalls |
//! | [`pipeline`] | a parallel pipeline: source, workers, sink (PUSH, PULL) |
//! | [`monitor`] | a socket's connection events, as a typed stream |
//! | [`attach`] | helpers for reconnecting, monitoring and converting frames |
//! | [`envelope`] | the request-reply envelope with its return addresses |
//! | [`tiers`] | a multi-tier service with round-robin load balancing |
//! | [`broker`] | a request-reply broker (ROUTER, DEALER) |
//! | [`pirate`] | timeouts and retries: the Lazy Pirate pattern |
//! | [`heartbeat`] | a heartbeat failure detector |
//! | [`joiner`] | the slow joiner problem, and a handshake that solves it |
//! | [`reconnect`] | sockets that reconnect |
//! | [`linger`] | flushing queued messages before exiting |
//! | [`bounded`] | backpressure: a bounded queue and credit-based flow control |
//! | [`middleware`] | a publish-subscribe middleware with a discovery service |

#[cfg(not(unix))]
compile_error!(
    "lab 01, which labs 03 to 05 import, needs the sockets of Unix; next: on Windows, work inside WSL (https://learn.microsoft.com/windows/wsl/install)"
);

pub mod attach;
pub mod bounded;
pub mod broker;
mod deprecated;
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

pub use deprecated::root::*;

/// Returns the lab's command line with the subcommands that all labs share. It is defined in the library, so
/// that the simulation is compiled once for both the program and the tests.
pub fn shell() -> simnet::lab::Shell {
    simnet::lab::Shell::new("01-zmq", "zmq", "Example programs for each of ZeroMQ's messaging patterns")
        .protocol::<middleware::setup::Roles>()
}
