//! Simulations of nodes that have the default timeouts of an application's node.

use channels::Options;
use channels::message::{Guarantee, Outcome};
use channels::node::Node;
use channels::rules::coverage_goal;
use channels::setup::{Roles, run};
use channels::user::Output;
use simnet::delay::Micros;
use simnet::fault::{Late, Scheduled};
use simnet::hub::Fifo;
use simnet::lab::{Setup, TestCase};
use simnet::random::Purpose;
use simnet::test_kit::size;
use simnet::{Campaign, Delay, DiskOutcome, Fault, Random, Sim, Trial, Violation, this_test};
use std::time::Duration;

const GUARANTEES: [Guarantee; 3] = [Guarantee::AtMostOnce, Guarantee::AtLeastOnce, Guarantee::ExactlyOnce];
const JOBS: u32 = 6;

/// Starts three nodes on links that deliver in order at `mbit` Mbit/s. One node sends [`JOBS`] jobs of `bytes`
/// bytes at once, and the last `receivers` nodes receive them.
fn start(trial: &Trial, mbit: u64, bytes: u32, receivers: u32, guarantee: Guarantee) -> Sim<Node> {
    let roles = Roles {
        receivers,
        jobs: JOBS,
        every: Micros(0),
        buffer: 64,
        value_bytes: bytes,
        guarantee,
        ..Roles::default()
    };
    start_with(trial, mbit, roles)
}

fn start_with(trial: &Trial, mbit: u64, roles: Roles) -> Sim<Node> {
    let hub = Fifo::new(Delay::Uniform { min_us: 500, max_us: 500 });
    let mut sim = TestCase::fault_free(roles).begin(trial).with_hub(hub).counting_bytes();
    sim.begin(Fault::Bandwidth { from: Vec::new(), to: Vec::new(), bytes_per_second: mbit * 125_000 });
    sim
}

fn bytes_of_attempts(sim: &Sim<Node>) -> u64 {
    sim.tally().by_name().get("Deliver").map_or(0, |count| count.bytes)
}

fn wait_for_first_attempt(sim: &mut Sim<Node>) {
    sim.must_reach("the sender finds a receiver", Duration::from_secs(10), |sim| bytes_of_attempts(sim) > 0);
}

/// Checks that all jobs are delivered `within` the given time, and that at most `copies` copies of a job of `bytes`
/// bytes are sent in total.
fn check_delivery(sim: &mut Sim<Node>, within: Duration, copies: u32, bytes: u32) {
    check_delivery_of(JOBS, sim, within, copies, bytes);
}

fn check_delivery_of(jobs: u32, sim: &mut Sim<Node>, within: Duration, copies: u32, bytes: u32) {
    sim.must_reach("every job is delivered", within, |sim| {
        let outputs = sim.outputs().iter();
        let delivered =
            outputs.filter(|timed| matches!(timed.output, Output::Settled(_, Outcome::Delivered)));
        delivered.count() == jobs as usize
    });

    // Each copy has a header of less than 100 bytes.
    let limit = u64::from(copies * (bytes + 100));
    let sent = bytes_of_attempts(sim);
    if sent > limit {
        let rule = "only lost messages are retransmitted";
        sim.violate(Violation::new(
            rule,
            format!("at most {limit} bytes of attempts"),
            format!("{sent} bytes"),
        ));
    }
}

#[test]
fn large_messages_cross_a_slow_link_once() {
    run(&Campaign::new(this_test!()).seeds(size(6, 18)).firing(&["bandwidth"]), &|trial| {
        let index = trial.seed as usize;
        let guarantee = GUARANTEES[index % 3];
        let bytes = [20_000, 200_000, 1 << 20][index / 3 % 3];
        let mbit = [1, 10][index / 9 % 2];
        let mut sim = start(trial, mbit, bytes, 1 + index as u32 % 2, guarantee);
        check_delivery(&mut sim, Duration::from_secs(90), JOBS, bytes);
        sim
    });
}

#[test]
fn large_messages_are_retransmitted_once_after_their_loss() {
    const BYTES: u32 = 500_000;
    run(&Campaign::new(this_test!()).seeds(3).firing(&["one_way"]), &|trial| {
        let mut sim = start(trial, 10, BYTES, 1, GUARANTEES[trial.seed as usize % 3]);
        wait_for_first_attempt(&mut sim);
        // The jobs arrive 400 ms apart, so the outage loses two of them.
        let at = Micros(sim.now().as_micros() + 600_000);
        let fault = Fault::OneWay { from: vec!["n1".into()], to: vec!["n3".into()] };
        sim.schedule(Scheduled { at, lasts: Some(Micros(800_000)), late: Late::Never, fault });
        check_delivery(&mut sim, Duration::from_secs(5), JOBS + 2, BYTES);
        sim
    });
}

#[test]
fn large_messages_go_to_another_receiver_after_a_crash() {
    const BYTES: u32 = 1 << 20;
    run(&Campaign::new(this_test!()).seeds(2).reaching(&[coverage_goal::EVICTED]), &|trial| {
        let mut sim = start(trial, 100, BYTES, 2, Guarantee::AtLeastOnce);
        wait_for_first_attempt(&mut sim);
        let mut pairs = sim.tally().by_pair().into_keys();
        let (_, target, _) = pairs.find(|(_, _, name)| *name == "Deliver").expect("an attempt has been sent");
        sim.crash(target, DiskOutcome::Keep);
        check_delivery(&mut sim, Duration::from_secs(12), 2 * JOBS, BYTES);
        sim
    });
}

#[test]
fn pause_of_the_receiver_repeats_only_what_was_on_its_way() {
    const BYTES: u32 = 20_000;
    const QUEUED: u32 = 150;
    run(&Campaign::new(this_test!()).seeds(3).firing(&["pause"]), &|trial| {
        let roles = Roles {
            nodes: 5,
            receivers: 1,
            jobs: QUEUED,
            every: Micros(0),
            buffer: 256,
            value_bytes: BYTES,
            guarantee: Guarantee::AtLeastOnce,
            ..Roles::default()
        };
        let mut sim = start_with(trial, 1, roles);
        wait_for_first_attempt(&mut sim);
        let at = Micros(sim.now().as_micros() + 2_000_000);
        let fault = Fault::Pause { node: "n5".into() };
        sim.schedule(Scheduled { at, lasts: Some(Micros(4_000_000)), late: Late::Never, fault });

        // 512 KiB are 27 messages.
        check_delivery_of(QUEUED, &mut sim, Duration::from_mins(1), QUEUED + 30, BYTES);
        sim
    });
}

#[test]
fn receivers_open_and_get_their_messages_while_a_voter_has_a_full_disk() {
    run(&Campaign::new(this_test!()).seeds(5).firing(&["disk_full"]), &|trial| {
        let mut sim = start(trial, 100, 100, 1, Guarantee::ExactlyOnce);
        // The voter stops at its next write, which is before the receiver is registered.
        sim.run_for(Duration::from_millis(100));
        sim.begin(Fault::DiskFull { node: "n2".into() });
        check_delivery(&mut sim, Duration::from_secs(5), JOBS, 100);
        sim
    });
}

#[test]
fn every_message_has_an_outcome_after_a_storm() {
    assert_eq!(Roles::default().pace(), Options::default().pace, "the storms need an application's timeouts");
    let faults = ["crash", "pause", "partition", "disk_full"];
    let campaign =
        Campaign::new(this_test!()).seeds(size(40, 200)).firing(&faults).reaching(&[coverage_goal::EVICTED]);
    run(&campaign, &|trial| {
        let mut random = Random::new(trial.seed, Purpose::Swarm);
        let drawn = Roles::draw(&mut random);
        let roles = Roles {
            nodes: drawn.nodes,
            senders: drawn.senders,
            receivers: drawn.receivers,
            guarantee: drawn.guarantee,
            spread: drawn.spread,
            buffer: drawn.buffer,
            jobs: 20,
            every: Micros(150_000),
            value_bytes: *random.pick(&[0, 10_000]),
            ..Roles::default()
        };
        TestCase::in_a_storm(roles, Duration::from_secs(4), &mut random).check_safety_and_liveness(trial)
    });
}
