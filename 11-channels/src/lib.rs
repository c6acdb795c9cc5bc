//! Named, typed channels between processes. Provided code.
//!
//! A channel has any number of senders and receivers. Each message goes to one receiver, or is broadcast to
//! all nodes.
//!
//! 1. The **registry** lists the receivers of each channel. It is a state machine on lab 10's Raft, so all
//!    nodes see the same changes in the same order.
//! 2. Messages bypass the registry. A sender picks a receiver from its local copy, and sends to it directly.
//! 3. Each **receipt** reports the free space in the receiver's buffer, and a sender sends no more than fits.
//! 4. A sender retransmits an unacknowledged **attempt** to the same receiver, which deduplicates it and
//!    repeats its answer.
//! 5. A node that owes a receipt and stays silent is suspected, and evicted from the registry. The outcome of
//!    its messages is unknown.
//! 6. For **at-least-once** delivery, those messages go to another receiver. For **exactly-once** delivery, a
//!    receiver must also claim each message in the registry.
//! 7. A broadcast spreads by **gossip**: each node that has it tells a few random peers, for O(log n) rounds.
//!
//! In this crate, the **user** is the application on a node, and a `life` is an incarnation number, which
//! increases with every restart.
//!
//! # Modules, in reading order
//!
//! | module | contents |
//! |---|---|
//! | [`message`], [`body`] | the messages between nodes, and between a node and its user |
//! | [`registry`] | the replicated list of receivers |
//! | [`receiver`] | receive buffers and flow control |
//! | [`sender`] | send buffers, load balancing, retransmission and failure detection |
//! | [`link`](mod@link) | attempt numbers and deduplication |
//! | [`gossip`] | broadcasts |
//! | [`registrar`] | the Raft client that submits a node's registry commands |
//! | [`peer`], [`node`] | a node's state, as a [`Process`](simnet::Process) |
//! | `pacing`, `backpressure` | large messages on slow links |
//! | [`front`] | the application API, over gRPC |
//! | [`user`], [`rules`], [`setup`] | simulated users, invariants and storms |

mod backpressure;
pub mod body;
pub mod front;
pub mod gossip;
mod labels;
pub mod link;
pub mod message;
pub mod node;
mod operations;
mod pacing;
pub mod peer;
pub mod receiver;
pub mod registrar;
pub mod registry;
pub mod rules;
pub mod sender;
pub mod setup;
pub mod user;

// This dependency only selects features, and Cargo would otherwise report it as unused.
use workspace_hack as _;

pub use body::Body;
pub use front::json::Json;
pub use front::program::{Channels, Options, Receiver, SPARE, Sender};
pub use message::{Guarantee, Outcome, Sending, Spread};

/// Runs a storm (a simulation with random faults) for the trial's seed, followed by a fault-free phase. This
/// non-generic function lets the program and the tests share one compiled copy of the simulation.
pub fn storm(trial: &simnet::Trial) -> simnet::Sim<node::Node> {
    simnet::lab::TestCase::<setup::Roles>::from_seed(trial.seed).check_safety_and_liveness(trial)
}

/// Returns the lab's command line, without `serve`. It is `#[inline]` so that it is compiled only with the binary,
/// which grading does not build.
#[inline]
pub fn shell() -> simnet::lab::Shell {
    simnet::lab::Shell::new("11-channels", "channels", "Channels between processes, on Raft and gRPC")
        .protocol::<setup::Roles>()
}
