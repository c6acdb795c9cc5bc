//! The Raft consensus algorithm, which replicates any [`StateMachine`](simnet::StateMachine). Provided code.
//!
//! "Paper" refers to Ongaro and Ousterhout, *In Search of an Understandable Consensus Algorithm (Extended
//! Version)*, 2014, and "thesis" to Ongaro's dissertation of the same year.
//!
//! Each member of a cluster has a log of commands, and applies it to its own copy of the state machine. Raft
//! keeps the logs identical:
//!
//! 1. Time is divided into **terms**. A term has at most one **leader**, because a leader needs votes from a
//!    majority, and each member votes once per term.
//! 2. The leader appends clients' commands to its log, and sends them to its followers in **AppendEntries**
//!    messages.
//! 3. Each message identifies the entry before the new ones. A follower that lacks that entry rejects the
//!    message, and the leader backs up until the logs agree. The leader's entries then replace any that
//!    conflict.
//! 4. An entry of the leader's own term is **committed** once a majority has stored it, together with all
//!    earlier entries. Members apply committed entries in order.
//! 5. A member votes only for a candidate whose log is at least as up-to-date as its own. Any two majorities
//!    overlap, so every leader has all committed entries.
//! 6. A member syncs its term, vote and log to disk before it sends a message that depends on them.
//!
//! To replicate a state machine of your own, start with [`Replicated`] and [`check_state_machine`].
//!
//! # Modules, in reading order
//!
//! | module | contents |
//! |---|---|
//! | [`log`] | log entries and their positions |
//! | [`config`] | configurations and majorities |
//! | [`message`] | the messages of members and clients |
//! | [`member`] | a member's state, and event dispatch |
//! | [`election`] | leader election with PreVote |
//! | [`progress`] | the leader's state, including each follower's progress |
//! | [`replication`] | log replication |
//! | [`commit`] | the commit rule |
//! | [`disk`] | persistent state and crash recovery |
//! | [`rejoin`] | starting with an empty disk |
//! | `deployment` | the state that only a deployed service needs |
//! | `stale_disk`, `disk_full` | a disk that was restored from a backup, or is full |
//! | `contradiction` | committed entries that a leader lacks |
//! | [`sessions`] | client sessions, which filter duplicate commands |
//! | `at_least_once` | idempotent commands, which need no client session |
//! | `overload` | admission control for writes |
//! | [`snapshot`] | log compaction and InstallSnapshot |
//! | `compaction` | writing a snapshot in the background |
//! | [`reads`] | ReadIndex and lease reads |
//! | [`service_time`] | the state machine's clock |
//! | [`membership`] | membership changes and leadership transfer |
//! | [`store`] | the key-value state machine |
//! | [`client`], [`node`] | simulated clients, and both roles as one [`Process`](simnet::Process) |
//! | [`leader_hint`] | how a client with many requests in flight finds the leader |
//! | [`front`] | external clients and subcommands |
//! | [`ensemble`] | lab 06's ZooKeeper service on the Raft log |
//! | [`rules`] | the invariants and their monitor |
//! | [`setup`] | cluster parameters, workloads and storms |
//! | [`nemesis`] | faults that target the leader |

mod at_least_once;
pub mod client;
pub mod commit;
mod compaction;
pub mod config;
mod contradiction;
mod deployment;
pub mod disk;
mod disk_full;
pub mod election;
pub mod ensemble;
pub mod front;
mod labels;
pub mod leader_hint;
pub mod log;
pub mod member;
pub mod membership;
pub mod message;
pub mod nemesis;
pub mod node;
mod overload;
pub mod progress;
pub mod reads;
pub mod rejoin;
pub mod replication;
pub mod rules;
pub mod service_time;
pub mod sessions;
pub mod setup;
pub mod snapshot;
mod stale_disk;
pub mod store;

// This dependency only selects features, and Cargo would otherwise report it as unused.
use workspace_hack as _;

pub use config::Config;
#[doc(hidden)]
pub use front::replicated::encoded::{Encoded, LIBRARY_PROGRAM};
pub use front::replicated::{CallError, Replicated, Settings, check_state_machine};
pub use member::{Member, Pace};
pub use message::{Ask, Message, Reply};
pub use node::{Node, Output, Timer};

/// Runs a storm (a simulation with random faults) for the trial's seed, followed by a fault-free phase. This
/// non-generic function lets the program and the tests share one compiled copy of the simulation.
pub fn storm(trial: &simnet::Trial) -> simnet::Sim<Node<store::Store>> {
    simnet::lab::TestCase::<setup::Roles>::from_seed(trial.seed).check_safety_and_liveness(trial)
}

/// Returns the lab's command line, without its lab-specific subcommands. It is `#[inline]` so that it is
/// compiled only with the binary, which grading does not build.
#[inline]
pub fn shell() -> simnet::lab::Shell {
    simnet::lab::Shell::new("10-raft", "raft", "Raft, replicating any state machine")
        .protocol::<setup::Roles>()
        .with_search::<setup::Roles>()
}
