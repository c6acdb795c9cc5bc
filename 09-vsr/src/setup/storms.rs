//! The storms of the graded tests. Provided code.

use super::{MAX_STORM_EVENTS, Node, Roles};
use simnet::delay::Micros;
use simnet::fault::{Late, Scheduled};
use simnet::lab::{Setup, TestCase};
use simnet::random::Purpose;
use simnet::{DiskOutcome, Fault, Random, RandomSource, Sim, Swarm, Trial};
use std::time::Duration;

/// The kinds of storm (a simulated run with random faults) that the tests of Parts C, D and E use. The same
/// seed generates a different test case for each kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Storms {
    /// Part C: network faults only, without checkpoints or reconfiguration.
    OfTheNetwork,
    /// Part D: network faults and crashes.
    WithCrashes,
    /// Part E: network faults and crashes, with a checkpoint every few operations.
    WithCheckpoints,
}

/// Generates the cluster size, timeouts, network conditions and faults for `seed`.
pub fn test_case(seed: u64, storms: Storms) -> TestCase<Roles> {
    let mut random = Random::new(seed, Purpose::Swarm);
    // Skip some random numbers, so that Parts C, D and E do not all test the same clusters.
    for _ in 0..storms as u32 {
        let _ = random.bits();
    }
    let mut roles = Roles { spares: 0, regroup: Vec::new(), careful: false, ..Roles::draw(&mut random) };
    if storms == Storms::WithCheckpoints {
        roles.checkpoint = *random.pick(&[1, 2, 5]);
    } else {
        roles.checkpoint = 1_000_000;
        roles.checkpoint_bytes = 1_000_000_000;
    }

    let mut swarm = Setup::swarm(&roles);
    if storms == Storms::OfTheNetwork {
        swarm.crashing = Vec::new();
        swarm.most_lost = 0;
    }
    let length = Duration::from_millis(*random.pick(&[100, 300, 600]));
    // More than f replicas may fail. The group may then stall forever, but it must remain safe.
    let storm = Swarm { nodes: roles.names(), length, ..swarm }.generate(&mut random);
    TestCase { setup: roles, storm, length }
}

/// Generates a test case for `seed` in which the group is always reconfigured, and in which both the old and
/// the new group tolerate a failure.
pub fn reconfiguration_test_case(seed: u64) -> TestCase<Roles> {
    let mut random = Random::new(seed, Purpose::Swarm);
    let replicas = *random.pick(&[3, 3, 4, 5]);
    let spares = 1 + random.below(3) as u32;
    let mut regroup: Vec<u32> = (1..=replicas + spares).collect();
    random.shuffle(&mut regroup);
    regroup.truncate(*random.pick(&[3, 3, 4, 5]));
    let requests = *random.pick(&[4, 10]);
    let log_on_disk = random.below(2) == 0;
    let roles = Roles { replicas, spares, regroup, requests, log_on_disk, ..Roles::draw(&mut random) };
    let length = Duration::from_millis(*random.pick(&[100, 300, 600]));
    let mut case = TestCase::in_a_storm(roles, length, &mut random);

    // Restart members of the new group at about the time when the epoch starts, as far as liveness allows.
    for _ in 0..2 {
        let node = format!("r{}", random.pick(&case.setup.regroup)).into();
        let fault = Fault::Crash { node, disk: DiskOutcome::LoseUnsynced };
        let at = Micros(random.below(400_000));
        let lasts = Some(Micros(random.between(1..20_000)));
        case.storm.plan.faults.push(Scheduled { at, lasts, late: Late::Never, fault });
    }
    case.setup.restrict_faults(&mut case.storm);
    case
}

/// Runs a [silent storm](TestCase::check_convergence), after which every running member must catch up.
pub fn silent_storm(trial: &Trial) -> Sim<Node> {
    let case = TestCase::<Roles>::from_seed(trial.seed);
    case.check_convergence(case.begin(trial).with_event_limit(MAX_STORM_EVENTS))
}
