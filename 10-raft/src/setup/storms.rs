//! The storms that the tests run. Provided code.

use super::{MAX_STORM_EVENTS, Roles, leader, member};
use crate::message::{Ask, Message};
use crate::nemesis;
use crate::node::Node;
use crate::reads::Reading;
use crate::rules::{GOAL, LED};
use crate::sessions::Serial;
use crate::store::{Command, Op, Store};
use simnet::campaign::{Campaign, Report};
use simnet::delay::{Delay, Micros};
use simnet::fault::Scheduled;
use simnet::lab::{Setup, TestCase};
use simnet::random::Purpose;
use simnet::swarm::NetworkConditions;
use simnet::{Fault, NodeId, Random, Sim, Swarm, Trial};
use std::time::Duration;

/// Runs a storm (a simulation with random faults) for the trial's seed, followed by a fault-free phase in
/// which every request must be answered.
pub fn storm(trial: &Trial) -> Sim<Node<Store>> {
    TestCase::<Roles>::from_seed(trial.seed).check_safety_and_liveness(trial)
}

/// Runs a simulation of the cluster `roles` with random faults of the kinds that `swarm` allows, followed by
/// a fault-free phase.
pub fn storm_of(swarm: &Swarm, roles: Roles, trial: &Trial) -> Sim<Node<Store>> {
    let random = &mut Random::new(trial.seed, Purpose::Swarm);
    let length = Duration::from_millis(*random.pick(&[200, 500, 1_000]));
    TestCase::in_a_storm_of(swarm, roles, length, random).check_safety_and_liveness(trial)
}

/// Runs a [silent storm](TestCase::check_convergence) on the cluster `roles` with 2 to 5 members, after which
/// their logs must become identical.
pub fn silent_storm(roles: Roles, trial: &Trial) -> Sim<Node<Store>> {
    let random = &mut Random::new(trial.seed, Purpose::Swarm);
    let roles = Roles { members: *random.pick(&[2, 3, 3, 3, 4, 5]), ..roles };
    let length = Duration::from_millis(*random.pick(&[500, 1_000]));
    let case = TestCase::in_a_storm(roles, length, random);
    case.check_convergence(case.begin(trial).with_event_limit(MAX_STORM_EVENTS))
}

/// Runs a storm with 4 to 15 membership changes or leadership transfers, and frequent snapshots.
pub fn storm_on_membership(trial: &Trial) -> Sim<Node<Store>> {
    let random = &mut Random::new(trial.seed, Purpose::Workload);
    let changes = random.between(4..16) as u32;
    let keep = *random.pick(&[1, 1, 3, 10]);
    let roles = Roles { changes, keep, spares: 2, ..Roles::draw(random) };
    storm_of(&roles.swarm(), roles, trial)
}

/// Runs a storm in which a minority of the members repeatedly loses its disk and rejoins.
///
/// Faults start only once every member has data, because until then a wiped disk is indistinguishable from a
/// new one.
pub fn storm_on_emptied_disks(trial: &Trial) -> Sim<Node<Store>> {
    let random = &mut Random::new(trial.seed, Purpose::Swarm);
    let roles = Roles {
        requests: 40,
        every: Micros(20_000),
        changes: 0,
        spares: 0,
        tour: false,
        election: Micros(150_000),
        heartbeat: Micros(40_000),
        asks: true,
        ..Roles::draw(random)
    };
    let all = roles.swarm();
    let emptied = (roles.members as usize - 1) / 2;
    let swarm =
        Swarm { forgetful: all.crashing.iter().take(emptied).cloned().collect(), most_lost: 0, ..all };
    let length = Duration::from_millis(*random.pick(&[300, 1_000, 3_000]));
    let mut test_case = TestCase::in_a_storm_of(&swarm, roles, length, random);
    let postponed = std::mem::take(&mut test_case.storm.plan);
    let mut sim = test_case.begin(trial);

    // Inject the faults only once every member has a log entry. Under some network conditions no leader lasts
    // long enough for that, and the faults are skipped.
    if sim.run_until(Duration::from_secs(20), |sim| test_case.setup.all_have_data(sim)) {
        for scheduled in postponed.faults {
            let at = Micros(sim.now().as_micros() + scheduled.at.0);
            sim.schedule(Scheduled { at, ..scheduled });
        }
        sim.run_for(length);
        let nodes: Vec<NodeId> = sim.nodes().collect();
        sim.stop_faults(&nodes, NetworkConditions::default().hub());
        sim.must_reach(GOAL, test_case.setup.liveness_timeout(), test_case.when_done());
    }
    test_case.judge(&mut sim);
    sim
}

/// Runs a test case that partitions five successive leaders, each together with a client that reads every
/// millisecond. Clocks drift by ±5%, the most that leases tolerate.
pub fn storm_on_leases(trial: &Trial) -> Sim<Node<Store>> {
    let random = &mut Random::new(trial.seed, Purpose::Swarm);
    let members = *random.pick(&[3, 5]);
    let roles = Roles { members, requests: 0, reading: Reading::Lease, ..Roles::default() };
    let timeout = Duration::from(roles.election);
    let reader = NodeId(members);
    let mut test_case = TestCase::fault_free(roles);
    test_case.storm.weather.delay = Delay::Uniform { min_us: 100, max_us: 1_000 };
    for member in 1..=members {
        let drift_ppm = *random.pick(&[-50_000, 50_000]);
        let fault = Fault::Clock { node: format!("m{member}").into(), ahead_us: 0, drift_ppm };
        test_case.storm.plan = test_case.storm.plan.at(Duration::ZERO, fault);
    }

    let mut sim = test_case.begin(trial);
    let mut tag = 0;
    for _ in 0..5 {
        sim.must_reach(LED, 10 * timeout, |sim| leader(sim).is_some());
        sim.run_for(timeout);
        let Some(leader) = leader(&sim) else { continue };
        let partition = sim.begin(nemesis::cut_off(&sim, &mut |node| [leader, reader].contains(&node)));
        let until = sim.now() + 3 * timeout / 2;
        while sim.now() < until && sim.violation().is_none() {
            tag += 1;
            let command = Command::new(Op::Get { key: "k1".to_string() });
            let ask = Ask::Do { serial: Serial { session: 0, number: 0 }, command };
            sim.inject(reader, leader, Message::Request { tag, ask });
            sim.run_for(Duration::from_millis(1));
        }
        sim.end(partition);
    }
    sim
}

/// Runs a campaign (one test over many seeds). This non-generic wrapper lets all tests share one compiled
/// copy of the simulation.
pub fn run(campaign: &Campaign<'_>, trial: &(dyn Fn(&Trial) -> Sim<Node<Store>> + Sync)) -> Report {
    campaign.run(trial)
}

impl Roles {
    /// Returns whether every member is running and has a log entry.
    fn all_have_data(&self, sim: &Sim<Node<Store>>) -> bool {
        self.members().all(|node| member(sim, node).is_some_and(|member| member.log.last().index > 0))
    }
}
