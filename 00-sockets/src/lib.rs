//! Raw sockets: what TCP and UDP guarantee, and what a program must add. Provided code.
//!
//! Parts A to C build a factorial service on TCP: marshaling, framing, four concurrency models, and defenses
//! against slow, crashed and malicious peers. Part C also introduces UDP. Part D builds remote procedure
//! calls that execute at most once, although the network may lose and duplicate messages.
//!
//! # Modules, by part
//!
//! Each part's page names the files to edit and to read.
//!
//! | part | module | contents |
//! |---|---|---|
//! | A | [`message`] | marshaling and byte order |
//! | A | [`frame`] | length-prefixed framing |
//! | A | [`stream`] | short reads and short writes |
//! | A | [`naive`] | common mistakes, which the tests demonstrate; no tasks |
//! | B, C | [`serve`] | a TCP server in four concurrency models |
//! | C | [`deadline`] | one deadline for several reads and writes |
//! | C | [`client`] | a TCP client with timeouts |
//! | C | [`datagram`], [`udp`] | a service over UDP |
//! | D | [`rpc`] | at-least-once and at-most-once RPC, as a [`Process`](simnet::Process) |
//!
//! You need not read [`rpc::setup`] and [`rpc::rules`], which configure and check the simulation, or the
//! program's command line in `src/commands/`.
//!
//! # Example
//!
//! This is `examples/framed.rs`.
//!
#![cfg_attr(all(doc, not(doctest)), doc = concat!("```\n", include_str!("../examples/framed.rs"), "```"))]

#[cfg(not(unix))]
compile_error!(
    "lab 00 needs the system calls of Unix; next: on Windows, work inside WSL (https://learn.microsoft.com/windows/wsl/install)"
);

pub mod client;
pub mod datagram;
pub mod deadline;
pub mod frame;
pub mod message;
pub mod naive;
pub mod rpc;
pub mod serve;
mod socket_options;
#[cfg(all(test, feature = "storms"))]
mod storms;
pub mod stream;
pub mod udp;

// This dependency only selects features, and Cargo would otherwise report it as unused.
use workspace_hack as _;

/// Returns the subcommands that all labs share, such as `run` and `simulate`. They are built in the library
/// so that the simulator is compiled once for both the binary and the tests.
pub fn shell() -> simnet::lab::Shell {
    simnet::lab::Shell::new(
        "00-sockets",
        "sockets",
        "Raw sockets: a TCP server in four concurrency models, a UDP service, and remote procedure calls",
    )
    .protocol::<rpc::setup::Roles>()
}

/// Creates a histogram for round-trip times in nanoseconds, with 3 significant digits and a maximum of 10
/// minutes.
fn round_trips() -> hdrhistogram::Histogram<u64> {
    hdrhistogram::Histogram::new_with_bounds(1, 600_000_000_000, 3).expect("the bounds should be valid")
}
