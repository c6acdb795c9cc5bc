//! Replication without consensus: three key-value stores, and the consistency models that they provide.
//! Provided code.
//!
//! | Store | Round trips | Needs | Consistency model |
//! |---|---|---|---|
//! | [`quorum`] | 1 | R or W replicas | regularity, if R + W > N and the clocks are correct |
//! | [`abd`] | 1 or 2 | a majority | linearizability |
//! | [`causal`] | 1 | one replica | causal consistency |
//!
//! # Modules, in reading order
//!
//! | Module | Contents |
//! |---|---|
//! | [`history`] | operations and histories |
//! | [`memory`] | the sequential specification of a key-value store |
//! | [`checker`] | the search for a legal order of a history |
//! | [`examples`] | histories and schedules that separate the models |
//! | [`message`] | tags, messages and outputs |
//! | [`replica`] | the replica of the quorum store and of ABD |
//! | [`client`] | the interface of their clients |
//! | [`quorum`] | the client of the quorum store |
//! | [`abd`] | the client of ABD |
//! | [`schedule`] | the steps of a handwritten run |
//! | [`register`] | an ideal register with compare-and-swap |
//! | [`consensus`] | consensus from that register |
//! | [`version_vector`] | version vectors |
//! | [`causal`] | the replica of the causal store |
//! | [`node`] | all roles as one [`Process`](simnet::Process) |
//! | [`rules`] | the invariants, and a checker for each model |
//! | [`setup`] | the configuration of runs |

pub mod abd;
pub mod causal;
mod causal_server;
pub mod checker;
pub mod client;
pub mod consensus;
pub mod examples;
pub mod history;
pub mod memory;
pub mod message;
pub mod node;
pub mod quorum;
pub mod register;
pub mod replica;
mod roles;
pub mod rules;
pub mod schedule;
mod session;
pub mod setup;
pub mod version_vector;
mod workload;

// This dependency only selects features, and Cargo would otherwise report it as unused.
use workspace_hack as _;

use setup::{AbdSetup, CausalSetup, Protocol, QuorumSetup};
use simnet::adversary::Adversary;
use simnet::campaign::TestId;
use simnet::lab::{Setup, Shell, TestCase};
use simnet::random::Purpose;
use simnet::{Random, Sim, Trial};

/// Simulates one run of `protocol` with random faults (a storm), followed by a fault-free phase.
///
/// This function is not generic, so the simulation is compiled once, for both the binary and the tests.
pub fn storm(protocol: Protocol, trial: &Trial) -> Sim<node::Node> {
    match protocol {
        Protocol::Quorum => TestCase::<QuorumSetup>::from_seed(trial.seed).check_safety_and_liveness(trial),
        Protocol::Abd => TestCase::<AbdSetup>::from_seed(trial.seed).check_safety_and_liveness(trial),
        Protocol::Causal => TestCase::<CausalSetup>::from_seed(trial.seed).check_safety_and_liveness(trial),
    }
}

/// Runs the adversarial search on `protocol`, with a budget of `events` events.
///
/// # Panics
/// Panics with a shrunk counterexample if it finds one.
pub fn search(protocol: Protocol, test: TestId, events: u64) {
    Adversary::new(test).events(events).run(|seed| {
        let random = &mut Random::new(seed, Purpose::Swarm);
        match protocol {
            Protocol::Quorum => QuorumSetup::draw_for_search(random).target(),
            Protocol::Abd => AbdSetup::draw_for_search(random).target(),
            Protocol::Causal => CausalSetup::draw_for_search(random).target(),
        }
    });
}

/// Returns the command line that all labs share.
///
/// It is `#[inline]` so that it is compiled with the binary, which grading does not need to build.
#[inline]
pub fn shell() -> Shell {
    Shell::new("16-replication", "replication", "Quorums and consistency models")
        .protocol::<QuorumSetup>()
        .protocol::<AbdSetup>()
        .protocol::<CausalSetup>()
        .with_search::<QuorumSetup>()
        .with_search::<AbdSetup>()
        .with_search::<CausalSetup>()
}
