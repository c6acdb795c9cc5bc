//! Agreement among replicas of which some are Byzantine: Bracha's reliable broadcast, and single-shot Simplex.
//! Provided code.
//!
//! # Modules, in reading order
//!
//! | Module | Contents |
//! |---|---|
//! | [`statement`] | what replicas sign |
//! | [`signature`] | a model of keys and signatures |
//! | [`config`] | the committee, and the parameters of one replica |
//! | [`quorum`] | quorums and certificates |
//! | [`examples`] | two attacks that need more than f faulty replicas, or fewer than 3f + 1 in total |
//! | [`message`] | messages, timers and outputs |
//! | [`bracha`] | reliable broadcast |
//! | [`simplex`] | consensus |
//! | [`accountability`] | the proofs that name the culprits of a fork |
//! | [`node`] | correct and faulty nodes as one [`Process`](simnet::Process) |
//! | [`rules`] | the invariants |
//! | [`setup`] | the configuration of runs |

pub mod accountability;
pub mod bracha;
pub mod config;
pub mod examples;
mod forger;
pub mod message;
pub mod node;
mod notation;
pub mod quorum;
mod replica;
mod roles;
pub mod rules;
pub mod setup;
pub mod signature;
pub mod simplex;
pub mod statement;

// This dependency only selects features, and Cargo would otherwise report it as unused.
use workspace_hack as _;

use setup::{BrachaSetup, Protocol, SimplexSetup};
use simnet::adversary::Adversary;
use simnet::campaign::TestId;
use simnet::lab::{Setup, Shell, TestCase};
use simnet::random::Purpose;
use simnet::{Random, Sim, Trial};

/// Simulates one run of `protocol` with faulty replicas and random faults (a storm), followed by a phase in
/// which the network is reliable.
///
/// This function is not generic, so the simulation is compiled once, for both the binary and the tests.
pub fn storm(protocol: Protocol, trial: &Trial) -> Sim<node::Node> {
    match protocol {
        Protocol::Simplex => TestCase::<SimplexSetup>::from_seed(trial.seed).check_safety_and_liveness(trial),
        Protocol::Bracha => TestCase::<BrachaSetup>::from_seed(trial.seed).check_safety_and_liveness(trial),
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
            Protocol::Simplex => SimplexSetup::draw_for_search(random).target(),
            Protocol::Bracha => BrachaSetup::draw_for_search(random).target(),
        }
    });
}

/// Returns the command line that all labs share.
///
/// It is `#[inline]` so that it is compiled with the binary, which grading does not need to build.
#[inline]
pub fn shell() -> Shell {
    Shell::new("18-byzantine", "byzantine", "Byzantine fault tolerance")
        .protocol::<SimplexSetup>()
        .protocol::<BrachaSetup>()
        .with_search::<SimplexSetup>()
        .with_search::<BrachaSetup>()
}
