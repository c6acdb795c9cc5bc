//! Classic message-passing algorithms: reliable links, logical clocks, snapshots, atomic commit and
//! randomized consensus. Provided code.
//!
//! | part | module | contents |
//! |---|---|---|
//! | A | [`buffer`] | the asynchronous network model: `send(p, m)`, `recv(p)` and the null message |
//! | B | [`link`] | a reliable FIFO link over a network that loses, duplicates and reorders |
//! | C | [`clocks`] | Lamport clocks and vector clocks |
//! | C | [`in_order`] | a layer that provides FIFO channels |
//! | C | [`mutex`] | Lamport's mutual exclusion algorithm |
//! | D | [`snapshot`] | Chandy–Lamport snapshots, and termination detection |
//! | E | [`commit`] | two-phase commit, and how it blocks |
//! | E | [`ben_or`] | Ben-Or's randomized consensus, which circumvents the FLP result |
//!
//! Each of these modules lists its files, and each part's page names those to edit and to read.
//!
//! You do not have to read the following:
//!
//! - each protocol's `rules` module, which checks its invariants, and its `setup` module, which implements
//!   [`simnet::lab::Setup`];
//! - [`buffer::laws`], [`clocks::gossip`], [`commit::blocking`] and [`ben_or::standstill`], which are further
//!   checks and workloads for the tests;
//! - `link/text.rs`, which formats bytes for diagrams;
//! - `main.rs`, `rounds.rs`, `standstill.rs` and `wire.rs`, which are the program's commands.

pub mod ben_or;
pub mod buffer;
pub mod clocks;
pub mod commit;
pub mod in_order;
pub mod link;
pub mod mutex;
pub mod snapshot;

// This dependency only selects features, and Cargo would otherwise report it as unused.
use workspace_hack as _;

/// Returns the command-line interface that all labs share, with this lab's protocols.
///
/// It is defined in the library so that the simulator is compiled once for both the binary and the tests.
pub fn shell() -> simnet::lab::Shell {
    simnet::lab::Shell::new(
        "02-messages",
        "messages",
        "Message-passing algorithms: reliable links, logical clocks, snapshots, two-phase commit and randomized consensus",
    )
    .protocol::<link::setup::Roles>()
    .protocol::<clocks::setup::Roles>()
    .protocol::<mutex::setup::Roles>()
    .protocol::<snapshot::setup::BankRoles>()
    .protocol::<snapshot::setup::DiffusingRoles>()
    .protocol::<commit::Roles>()
    .protocol::<ben_or::Roles>()
}
