//! State machine replication with *Viewstamped Replication Revisited* (Liskov and Cowling, 2012). Provided code.
//!
//! All replicas execute the same requests in the same order, so the service survives the failure of a
//! minority of them.
//!
//! 1. The replicas move through numbered **views**. Each view has one **primary**, chosen round-robin.
//! 2. The primary assigns each request the next **op-number**, and sends it to the backups (`Prepare`). They
//!    append it to their logs, without gaps, and acknowledge it (`PrepareOk`).
//! 3. A request that a quorum has logged is **committed**. The primary executes it and replies to the client.
//!    The backups execute it when the next `Prepare` or `Commit` arrives.
//! 4. A backup whose primary times out starts a **view change** (`StartViewChange`), and ignores the old
//!    primary from then on. Once a quorum has joined, each replica sends its log to the new primary
//!    (`DoViewChange`).
//! 5. The new primary selects the longest log among those from the latest view. Any two quorums share a
//!    replica, so that log has every committed request. The view starts with it (`StartView`).
//! 6. A replica that is behind catches up by **state transfer** (`GetState`, `NewState`).
//! 7. A replica that has lost its log in a crash does not participate until it has fetched the log
//!    (`Recovery`).
//! 8. Periodically, a **checkpoint** replaces a prefix of the log.
//! 9. A **reconfiguration** request changes the group. It is the last request of its **epoch**.
//!
//! # Modules, in reading order
//!
//! | Module | Contents | Paper |
//! |---|---|---|
//! | [`view`] | views, epochs and quorums | §2 |
//! | [`message`] | the messages | §4 |
//! | [`log`] | the log of requests | §4 |
//! | [`client_table`] | duplicate detection | §4 |
//! | [`replica`] | the state of a replica | Figure 2 |
//! | `waiting` | batching | §6.2 |
//! | `normal` | normal operation | §4.1 |
//! | `view_change` | replacing the primary | §4.2 |
//! | `state_transfer` | catching up | §5.2 |
//! | `recovery` | restoring a lost log | §4.3 |
//! | `durable` | stable storage | |
//! | [`first_start`] | detecting a lost disk | |
//! | `contradiction` | committed operations that a new view lacks | |
//! | [`checkpoint`] | log compaction | §5.1 |
//! | `reconfiguration` | changing the group | §7 |
//! | `pacing`, `overload` | large messages, and too many requests, on slow links | |
//! | [`client`] | the client | §4 |
//! | [`store`] | the replicated service, a key-value store | |
//! | [`front`] | the interface for external clients | |
//! | [`node`] | replicas and clients as one [`Process`](simnet::Process) | |
//! | [`rules`] | the invariants, and the monitor that checks them | |
//! | [`setup`] | the configuration of simulated runs | |
//! | `nemesis` | faults that target view changes and reconfigurations | |

pub mod checkpoint;
pub mod client;
pub mod client_table;
mod contradiction;
mod durable;
pub mod first_start;
pub mod front;
mod labels;
pub mod log;
pub mod message;
mod nemesis;
pub mod node;
mod normal;
mod overload;
mod pacing;
mod reconfiguration;
mod recovery;
pub mod replica;
pub mod rules;
pub mod setup;
mod state_transfer;
pub mod store;
pub mod view;
mod view_change;
mod waiting;

// This dependency only selects features, and Cargo would otherwise report it as unused.
use workspace_hack as _;

pub use message::{Answer, ClientId, Message, Operation, Request};
pub use node::{Node, Output, Timer};
pub use replica::{Replica, Settings};
pub use view::{Configuration, View};

/// Simulates one run with random faults (a storm) for the trial's seed, followed by a fault-free phase.
///
/// This function is not generic, so the simulation is compiled once, for both the binary and the tests.
pub fn storm(trial: &simnet::Trial) -> simnet::Sim<setup::Node> {
    simnet::lab::TestCase::<setup::Roles>::from_seed(trial.seed).check_safety_and_liveness(trial)
}

/// Returns the command line that all labs share, without this lab's own subcommands.
///
/// It is `#[inline]` so that it is compiled with the binary, which grading does not need to build.
#[inline]
pub fn shell() -> simnet::lab::Shell {
    simnet::lab::Shell::new("09-vsr", "vsr", "Viewstamped Replication")
        .protocol::<setup::Roles>()
        .with_search::<setup::Roles>()
}
