//! The papers as they are written: the network as a buffer of messages, links, clocks, snapshots, agreement before Paxos.
//!
//! | part | file | idea |
//! |---|---|---|
//! | A | [`buffer`] | `send(p, m)`, `recv(p)`, and the null message |
//! | B | [`link`] | a reliable, ordered link over a network that loses, doubles and reorders |
//! | C | [`clocks`] | time, clocks, and the ordering of events |
//! | C | [`in_order`] | channels that keep the order of sending |
//! | C | [`mutex`] | mutual exclusion by the order of events |
//! | D | [`snapshot`] | distributed snapshots |
//! | E | [`commit`] | two-phase commit, and how it blocks |
//! | E | [`ben_or`] | randomised consensus, where no deterministic one is possible |
//!
//! Each protocol has a `setup`: its roles, rules and storms, as [`simnet::lab::Setup`] asks for them.

pub mod ben_or;
pub mod buffer;
pub mod clocks;
pub mod commit;
pub mod in_order;
pub mod link;
pub mod mutex;
pub mod snapshot;

/// The lab's program, without the commands that only it has. It stands here, so that the simulation is compiled once, for program and tests.
pub fn shell() -> simnet::lab::Shell {
    simnet::lab::Shell::new(
        "02-messages",
        "messages",
        "The papers as they are written: links, clocks, snapshots, agreement before Paxos",
    )
    .protocol::<link::setup::Roles>()
    .protocol::<clocks::setup::Roles>()
    .protocol::<mutex::setup::Roles>()
    .protocol::<snapshot::setup::BankRoles>()
    .protocol::<snapshot::setup::DiffusingRoles>()
    .protocol::<commit::Roles>()
    .protocol::<ben_or::Roles>()
}
