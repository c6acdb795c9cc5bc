//! Reliable multicast with PGM (RFC 3208) over UDP, compatible with ZeroMQ's `epgm` transport. Provided code.
//!
//! A source sends each packet once, to a multicast group, and the network copies it. A packet can be lost for
//! some receivers or for all. Receivers detect losses and request retransmissions, and the source keeps no
//! state about them:
//!
//! 1. The source numbers its data packets (**ODATA**), and keeps the most recent ones in its **transmit
//!    window**.
//! 2. A receiver that detects a gap in the sequence numbers waits for a random back-off, and then sends a
//!    negative acknowledgment (**NAK**) to the source.
//! 3. The source multicasts a NAK confirmation (**NCF**), and then retransmits the packet to the whole group
//!    (**RDATA**).
//! 4. A receiver that gets the NCF during its back-off cancels its own NAK. With this **NAK suppression**, a
//!    loss that 1,000 receivers share costs about one NAK and one retransmission.
//! 5. The source periodically announces the edges of its window in a source path message (**SPM**). This
//!    reveals the loss of the last packet, and gives receivers the address for their NAKs.
//! 6. A packet that has left the transmit window cannot be recovered. The receiver reports the loss, and
//!    resumes at the next message.
//!
//! Receivers send NAKs instead of acknowledgments, because 1,000 acknowledgments per packet would overload
//! the source. As a result, the source never learns that a packet has arrived, and cannot guarantee delivery.
//!
//! # The files, in reading order
//!
//! | module | contents |
//! |---|---|
//! | [`serial`] | sequence numbers that wrap around |
//! | [`packet`] | the packets of sources and receivers |
//! | [`transmit_window`] | the packets that a source can still retransmit |
//! | [`rate`] | the token bucket that limits the source's rate |
//! | [`source`] | data, heartbeats and retransmissions |
//! | [`receive_window`] | gap detection, back-off, NAK suppression and in-order delivery |
//! | [`receiver`] | one session per source, and the sending of NAKs |
//! | [`stream`] | the framing of messages in packets |
//! | [`wire`] | the wire format of ZeroMQ's `epgm` |
//! | [`endpoint`] | the address of a group: `epgm://INTERFACE;GROUP:PORT` |
//! | [`socket`] | the UDP sockets of a node |
//! | [`node`] | the roles as one [`Process`](simnet::Process) |
//! | [`group`] | a source or a receiver for your own program |
//! | [`rules`] | the invariants |
//! | [`setup`] | the cluster, its faults and the liveness goal |
//!
//! # Example
//!
//! This is `examples/group.rs`.
//!
#![cfg_attr(all(doc, not(doctest)), doc = concat!("```\n", include_str!("../examples/group.rs"), "```"))]

pub mod endpoint;
pub mod group;
mod labels;
mod losses;
pub mod node;
mod operations;
pub mod packet;
pub mod rate;
pub mod receive_window;
pub mod receiver;
pub mod rules;
pub mod serial;
pub mod setup;
pub mod socket;
pub mod source;
pub mod stream;
pub mod transmit_window;
pub mod wire;

// This dependency only selects features, and Cargo would otherwise report it as unused.
use workspace_hack as _;

pub use node::{Node, Output, Timer};
pub use packet::{Data, Packet, Tsi};
pub use serial::Sqn;

/// Runs one storm (a simulation with random faults), followed by a fault-free phase. The function is in the
/// library so that the generic simulator is compiled once for the program and all tests.
pub fn storm(trial: &simnet::Trial) -> simnet::Sim<node::Node> {
    simnet::lab::TestCase::<setup::Roles>::from_seed(trial.seed).check_safety_and_liveness(trial)
}

/// Returns the subcommands that every lab's program has, such as `run`. It is `#[inline]` so that its code is
/// generated only for the program, and not for the tests.
#[inline]
pub fn shell() -> simnet::lab::Shell {
    simnet::lab::Shell::new("08-mcast", "mcast", "ZeroMQ over reliable multicast").protocol::<setup::Roles>()
}
