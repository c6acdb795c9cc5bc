//! Runs crates for distributed systems in storms, exactly as they are published. They use hash maps, `rand`,
//! `std::time` and `futures::select!`, which the interception layer and fresh processes make deterministic.

mod chitchat;
mod measure;
mod tungstenite;
mod zeromq;

use simnet::campaign::TestId;
use simnet::program::{Program, Programs};
use simnet::{Campaign, NodeId, Sim, Trial};
use std::time::Duration;

const SEEDS: u64 = 32;
const STORM_LENGTH: Duration = Duration::from_secs(2);
/// The time within which a service must work again after a storm.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(120);

/// Asserts that no seed of `storm` violates an invariant, and that each has the same trace in separate processes.
fn assert_survives_and_repeats(id: TestId, storm: fn(&Trial) -> Sim<Program>) {
    let campaign = Campaign::new(id).seeds(SEEDS).in_fresh_processes().firing(&["crash", "partition"]);
    campaign.run(storm);
    campaign.must_repeat(storm);
}

/// Runs `programs` through a storm. Afterwards, each of `nodes` must output a value.
fn run_storm(programs: &Programs, nodes: &[NodeId], rule: &str, trial: &Trial) -> Sim<Program> {
    let mut sim = programs.in_a_storm(STORM_LENGTH, trial);
    sim.run_for(STORM_LENGTH);
    programs.stop_faults(&mut sim);

    let before = sim.outputs().len();
    sim.must_reach(rule, RECOVERY_TIMEOUT, |sim| {
        let recent = &sim.outputs()[before..];
        nodes.iter().all(|node| recent.iter().any(|record| record.node == *node))
    });
    sim
}
