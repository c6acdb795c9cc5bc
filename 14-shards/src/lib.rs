//! A sharded key-value store with strictly serializable transactions. Provided code.
//!
//! Keys are hashed to a fixed number of **shards**, and each shard is served by one replica **group**. Group
//! 0, the **directory**, records where each shard is and issues timestamps. Groups only respond to commands.
//! Clients drive everything else, and any client can finish the work of one that has crashed:
//!
//! - A **transaction** reads a snapshot and commits with two-phase commit, as in Percolator (Peng and Dabek,
//!   2010). It also validates its reads, which turns snapshot isolation into strict serializability.
//! - A **mover** carries a shard to another group, together with its locks and decisions.
//! - A **garbage collector** discards the versions and decisions that no transaction can need any more.
//!
//! # Modules, in reading order
//!
//! | Module | Contents | Part |
//! |---|---|---|
//! | [`bytes`], [`placement`], [`message`] | keys, shards, groups, commands and responses | |
//! | [`directory`], [`balance`] | the placement, and which shards to move | A |
//! | [`tables`], [`shard`] | versions, locks and decisions | B, D, F |
//! | `outbox`, [`transaction`], `resolver` | the coordinator of a transaction, and lock resolution | C, D |
//! | [`migration`], `mover` | moving a shard | E |
//! | `collector` | garbage collection | F |
//! | [`machine`], `service_command` | the state machine of a group | |
//! | [`client`], [`limits`] | the client library, which runs the procedures | |
//! | [`node`], [`workload`], [`rules`], [`setup`] | simulated runs and their invariants | |
//! | `admission`, `load` | admission control, and a workload that needs it | |
//! | [`replicated`] | groups on lab 10's Raft | |
//! | [`front`] | the gateway for Redis clients, and the subcommands | |

mod admission;
pub mod balance;
pub mod bytes;
pub mod client;
mod collector;
pub mod directory;
pub mod front;
mod group;
pub mod limits;
mod load;
pub mod machine;
pub mod message;
pub mod migration;
mod mover;
pub mod node;
mod outbox;
mod page;
pub mod placement;
pub mod replicated;
mod resolver;
mod router;
pub mod rules;
mod service_command;
pub mod setup;
pub mod shard;
pub mod tables;
mod trace_format;
pub mod transaction;
mod worker;
pub mod workload;

// This dependency only selects features, and Cargo would otherwise report it as unused.
use workspace_hack as _;

pub use bytes::{Key, Value};
pub use machine::Machine;
pub use placement::{GroupId, Layout, Placement, ShardId};

/// Runs a storm (a simulation with random faults) for the trial's seed, followed by a fault-free phase.
pub fn storm(trial: &simnet::Trial) -> simnet::Sim<node::Node> {
    storm_with(trial, &|_| {})
}

/// Like [`storm`], but `adjust` first changes the generated cluster, so that the test of an early part can
/// leave out movers and collectors. The function is not generic, so all tests share one compiled copy of the
/// simulation.
pub fn storm_with(trial: &simnet::Trial, adjust: &dyn Fn(&mut setup::Roles)) -> simnet::Sim<node::Node> {
    use simnet::lab::{Setup, TestCase};
    let mut random = simnet::Random::new(trial.seed, simnet::random::Purpose::Swarm);
    let mut roles = setup::Roles::draw(&mut random);
    adjust(&mut roles);
    let length = std::time::Duration::from_millis(*random.pick(&[100, 300, 600]));
    TestCase::in_a_storm(roles, length, &mut random).check_safety_and_liveness(trial)
}

/// Returns the lab's command line, without its lab-specific subcommands. It is `#[inline]` so that it is
/// compiled only with the binary, which grading does not build.
#[inline]
pub fn shell() -> simnet::lab::Shell {
    simnet::lab::Shell::new("14-shards", "shards", "A sharded store with transactions")
        .protocol::<setup::Roles>()
        .with_search::<setup::Roles>()
}
