//! Raw sockets: what the network guarantees, and what a program must do itself.
//!
//! A service that computes factorials, from the bytes up: numbers become bytes, bytes become frames, frames travel in a stream that cuts them
//! anywhere, a server attends to many clients at once, and to clients that stall, vanish or lie. Then the same without a connection:
//! datagrams, and calls that must be carried out once although each message may be lost or doubled.
//!
//! # The files, in reading order
//!
//! | file | idea |
//! |---|---|
//! | [`message`] | numbers as bytes: order and size |
//! | [`frame`] | where a message begins and ends |
//! | [`stream`] | whole reads and whole writes |
//! | [`naive`] | the mistakes |
//! | [`serve`] | four servers |
//! | [`deadline`] | one bound in time for many reads |
//! | [`client`] | a client whose every wait is bounded |
//! | [`datagram`], [`udp`] | a service over UDP |
//! | [`rpc`] | remote procedure calls, at least once and at most once, as a [`Process`](simnet::Process) |

pub mod client;
pub mod datagram;
pub mod deadline;
pub mod frame;
pub mod message;
pub mod naive;
pub mod rpc;
pub mod serve;
#[cfg(all(test, feature = "storms"))]
mod storms;
pub mod stream;
pub mod udp;

/// The lab's program, without the commands that only it has. It stands here, so that the simulation is compiled once, for program and tests.
pub fn shell() -> simnet::lab::Shell {
    simnet::lab::Shell::new(
        "00-sockets",
        "sockets",
        "Raw sockets: a service over TCP in four models, one over UDP, and remote procedure calls",
    )
    .protocol::<rpc::setup::Roles>()
}

/// An empty histogram of round trips: nanoseconds up to ten minutes, three digits kept. Longer times count as ten minutes.
fn round_trips() -> hdrhistogram::Histogram<u64> {
    hdrhistogram::Histogram::new_with_bounds(1, 600_000_000_000, 3).expect("bounds that are allowed")
}
