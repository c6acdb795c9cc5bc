//! Part D: snapshots. The first tests drive the single process `p2`, and the later ones run whole
//! computations.
//!
//! `reaching` and `firing` inject nothing. They name the coverage goals and the faults that must occur in
//! some run of the reference solution. Your solution passes without them.
//!
//! The fault `replay` delivers old messages again. `late` delivers the messages that a fault has blocked once
//! that fault ends. `clock` shifts a node's physical clock and changes the speed of its timers.
//!
//! `with_premise` and `assuming_reliable_fifo_links` only restrict how a failing run is shrunk, so that the
//! shorter run still meets the test's assumptions about the network.

mod assertions;

use assertions::{
    addressed, expect_no_timers, expect_states_above, expect_verified, expect_with, list, process_name,
    require,
};
use messages::clocks::VectorClock;
use messages::in_order::{Carried, carry, nothing_lost};
use messages::snapshot::node::Pace;
use messages::snapshot::rules::{ADDS_UP, CHANNELS, COMPLETED, CONSISTENT, coverage_goal};
use messages::snapshot::setup::{BankRoles, DiffusingRoles};
use messages::snapshot::{
    Bank, Channel, Computation, Diffusing, Global, Message, Money, Node, Output, Part, Plan, SnapshotId,
    Timer, Transfer, Work,
};
use simnet::campaign::coverage_is_required;
use simnet::delay::Micros;
use simnet::hub::{Fifo, Reorder};
use simnet::lab::{Setup, TestCase};
use simnet::random::Purpose;
use simnet::solo::Sent;
use simnet::swarm::{NetworkConditions, Swarm};
use simnet::{Campaign, Delay, NodeId, Random, Solo, this_test};
use std::time::Duration;

const P1: NodeId = NodeId(0);
const P2: NodeId = NodeId(1);
const P3: NodeId = NodeId(2);

// The first snapshot that each process initiates.
const SNAPSHOT_OF_P1: SnapshotId = SnapshotId { initiator: P1, number: 1 };
const SNAPSHOT_OF_P2: SnapshotId = SnapshotId { initiator: P2, number: 1 };
const SNAPSHOT_OF_P3: SnapshotId = SnapshotId { initiator: P3, number: 1 };

const INITIAL_BALANCE: u64 = 100;

/// Starts the branch `p2`, which makes no transfers and initiates `snapshots` snapshots.
fn p2_with_snapshots(snapshots: u32) -> (Solo<Node<Bank>>, Vec<Sent<Message<Bank>>>) {
    let pace = Pace { turn: Duration::from_millis(5), snapshot: Duration::from_millis(5) };
    // The last 2 arguments of `Bank::new` are the number of transfers and the maximum amount of one.
    Solo::start(P2, move || {
        Node::new(Bank::new(INITIAL_BALANCE, 0, 1), vec![P1, P3], Plan::Times(snapshots), pace)
    })
}

fn transfer(money: u64) -> Message<Bank> {
    Message::Basic { message: Transfer(money), clock: VectorClock::new(3) }
}

/// A recorded balance, and the amounts that were recorded in the channels from `p1` and `p3`.
struct LocalSnapshot<'a> {
    balance: u64,
    from_p1: &'a [u64],
    from_p3: &'a [u64],
}

fn part(LocalSnapshot { balance, from_p1, from_p3 }: LocalSnapshot<'_>) -> Part<Bank> {
    let channel =
        |from, money: &[u64]| Channel { from, messages: money.iter().copied().map(Transfer).collect() };
    Part { state: balance, channels: vec![channel(P1, from_p1), channel(P3, from_p3)] }
}

fn describe_part(part: &Part<Bank>) -> String {
    let channels = part.channels.iter().map(|channel| {
        let amounts: Vec<u64> = channel.messages.iter().map(|transfer| transfer.0).collect();
        format!("channel from {}: {amounts:?}", process_name(channel.from))
    });
    format!("state {}, {}", part.state, list(channels, "no channels"))
}

fn describe_message((to, message): &(NodeId, Message<Bank>)) -> String {
    let to = process_name(*to);
    match message {
        Message::Basic { message, .. } => format!("{message:?} to {to}"),
        Message::Marker(snapshot) => format!("Marker to {to} (snapshot {snapshot})"),
        Message::Report { snapshot, part } => {
            format!("Report to {to} (snapshot {snapshot}: {})", describe_part(part))
        }
    }
}

fn describe_outputs(outputs: &[Output<Bank>]) -> String {
    let describe = |output: &Output<Bank>| match output {
        Output::Recorded { snapshot, state, .. } => format!("Recorded (snapshot {snapshot}: state {state})"),
        Output::Completed { snapshot, global } => {
            let parts = global.parts.iter();
            let parts =
                parts.map(|(node, part)| format!("{} ({})", process_name(*node), describe_part(part)));
            format!("Completed (snapshot {snapshot}: {})", list(parts, "no parts"))
        }
        Output::Terminated(snapshot) => format!("Terminated (snapshot {snapshot})"),
    };
    list(outputs.iter().map(describe), "no output")
}

#[track_caller]
fn expect(rule: &str, sent: Vec<Sent<Message<Bank>>>, expected: &[(NodeId, Message<Bank>)]) {
    expect_with(rule, expected, &addressed(&sent), |sent| {
        list(sent.iter().map(describe_message), "no message")
    });
}

/// Checks that the only message sent is a `Report` of `part` to the initiator of `snapshot`.
#[track_caller]
fn expect_report(rule: &str, got: Vec<Sent<Message<Bank>>>, snapshot: SnapshotId, part: Part<Bank>) {
    let initiator = snapshot.initiator;
    expect(rule, got, &[(initiator, Message::Report { snapshot, part })]);
}

/// A process that initiates no snapshot stays idle, which shows that the setup works.
#[test]
fn part_d_process_stays_idle_if_it_initiates_no_snapshot() {
    let (mut solo, sent) = p2_with_snapshots(0);

    let rule = "a process that initiates no snapshot stays idle";
    expect(rule, sent, &[]);
    expect_no_timers(rule, &solo);
    let outputs = solo.take_outputs();
    require(rule, outputs.is_empty(), "no output", describe_outputs(&outputs));
}

/// The marker-sending rule: p2 initiates a snapshot. It records its state once, and sends exactly one marker
/// each to p1 and p3.
#[test]
fn part_d_initiator_records_state_and_sends_a_marker_per_channel() {
    let (mut solo, _) = p2_with_snapshots(1);

    let (timer, sent) = solo.fire_next_timer().expect("the snapshot timer should be set");

    simnet::rule::expect("the first timer of an initiator starts the snapshot", Timer::Snapshot, timer);
    expect(
        "the marker-sending rule: one marker is sent on each outgoing channel",
        sent,
        &[(P1, Message::Marker(SNAPSHOT_OF_P2)), (P3, Message::Marker(SNAPSHOT_OF_P2))],
    );

    let outputs = solo.take_outputs();
    let recorded = outputs
        .iter()
        .filter(|output| matches!(output, Output::Recorded { state: INITIAL_BALANCE, .. }))
        .count();
    let rule = "(D3) an initiator records its own state once";
    require(
        rule,
        recorded == 1 && outputs.len() == 1,
        "one Recorded output, with state 100",
        describe_outputs(&outputs),
    );
}

/// The marker-receiving rule: p1 has initiated a snapshot. The first marker makes p2 record its state, and
/// the last one makes it report to p1. No transfer arrives in between, so both channels are empty.
#[test]
fn part_d_first_marker_triggers_recording_and_last_the_report() {
    let (mut solo, _) = p2_with_snapshots(0);

    let sent = solo.receive(P1, Message::Marker(SNAPSHOT_OF_P1));
    expect(
        "the marker-receiving rule: on the first marker, a process sends a marker on every channel, including back to the sender",
        sent,
        &[(P1, Message::Marker(SNAPSHOT_OF_P1)), (P3, Message::Marker(SNAPSHOT_OF_P1))],
    );

    let sent = solo.receive(P3, Message::Marker(SNAPSHOT_OF_P1));
    let rule = "the marker-receiving rule: a later marker only closes its channel, and the last one triggers the report";
    expect_report(
        rule,
        sent,
        SNAPSHOT_OF_P1,
        part(LocalSnapshot { balance: INITIAL_BALANCE, from_p1: &[], from_p3: &[] }),
    );
}

/// A channel's state holds only the transfers that arrive after the recording and before the channel's marker.
#[test]
fn part_d_channel_state_has_messages_from_recording_to_marker() {
    let (mut solo, _) = p2_with_snapshots(0);

    // This transfer arrives before the process records its state, so it is part of the recorded balance.
    solo.receive(P3, transfer(1));
    solo.receive(P1, Message::Marker(SNAPSHOT_OF_P1));

    // p3 sent these transfers before it recorded its state, and they arrive after this process recorded its
    // own, so they belong to the recorded state of the channel from p3.
    solo.receive(P3, transfer(20));
    solo.receive(P3, transfer(30));

    // p1 sent this transfer after it recorded its state, so the transfer is not part of the snapshot.
    solo.receive(P1, transfer(7));

    let sent = solo.receive(P3, Message::Marker(SNAPSHOT_OF_P1));
    expect_report(
        "(D2) a channel's state is the messages that arrive between the recording and the marker, in order",
        sent,
        SNAPSHOT_OF_P1,
        part(LocalSnapshot { balance: INITIAL_BALANCE + 1, from_p1: &[], from_p3: &[20, 30] }),
    );

    // The computation receives every transfer, whether or not it was recorded.
    let rule = "a snapshot does not affect the computation";
    let balance = INITIAL_BALANCE + 1 + 20 + 30 + 7;
    expect_with(rule, balance, solo.process().computation().state(), |balance| format!("balance {balance}"));
}

/// p2 takes part in overlapping snapshots of p1 and p3, which must record their channel states independently.
#[test]
fn part_d_concurrent_snapshots_are_recorded_independently() {
    let (mut solo, _) = p2_with_snapshots(0);
    solo.receive(P1, Message::Marker(SNAPSHOT_OF_P1));
    solo.receive(P3, transfer(10));

    // p3 starts a second snapshot, while the first one is still recording the channel from p3.
    let sent = solo.receive(P3, Message::Marker(SNAPSHOT_OF_P3));
    expect(
        "each snapshot has its own markers",
        sent,
        &[(P1, Message::Marker(SNAPSHOT_OF_P3)), (P3, Message::Marker(SNAPSHOT_OF_P3))],
    );

    solo.receive(P3, transfer(20));
    solo.receive(P1, transfer(5));

    // p1's snapshot had closed the channel from p1 before the 5 arrived.
    let sent = solo.receive(P3, Message::Marker(SNAPSHOT_OF_P1));
    expect_report(
        "(D2) each snapshot records a channel until that snapshot's own marker arrives on it",
        sent,
        SNAPSHOT_OF_P1,
        part(LocalSnapshot { balance: INITIAL_BALANCE, from_p1: &[], from_p3: &[10, 20] }),
    );

    // p3's snapshot has the 10 in its balance, and had closed the channel from p3 before the 20 arrived.
    let sent = solo.receive(P1, Message::Marker(SNAPSHOT_OF_P3));
    expect_report(
        "(D2) a snapshot records a message even if another snapshot has already closed that channel",
        sent,
        SNAPSHOT_OF_P3,
        part(LocalSnapshot { balance: INITIAL_BALANCE + 10, from_p1: &[5], from_p3: &[] }),
    );
}

/// p2 initiates a snapshot, which completes when the parts of all 3 processes have arrived, and no earlier.
#[test]
fn part_d_snapshot_completes_when_all_local_snapshots_arrive() {
    let (mut solo, _) = p2_with_snapshots(1);
    solo.fire_next_timer().expect("the snapshot timer should be set");
    solo.take_outputs();
    // p2 does not inspect the parts that it receives, so these reuse the channels of its own part.
    let part_of_p1 = part(LocalSnapshot { balance: 40, from_p1: &[], from_p3: &[] });
    let part_of_p3 = part(LocalSnapshot { balance: 60, from_p1: &[], from_p3: &[] });
    let report = |part| Message::Report { snapshot: SNAPSHOT_OF_P2, part };

    // Both markers arrive, which completes p2's own part, but only p1 reports.
    solo.receive(P1, Message::Marker(SNAPSHOT_OF_P2));
    solo.receive(P1, report(part_of_p1.clone()));
    solo.receive(P3, transfer(9));
    solo.receive(P3, Message::Marker(SNAPSHOT_OF_P2));
    let early = solo.take_outputs();
    let rule = "(D3) a snapshot has the parts of all processes";
    require(rule, early.is_empty(), "no output before p3 has reported", describe_outputs(&early));

    solo.receive(P3, report(part_of_p3.clone()));

    let own_part = part(LocalSnapshot { balance: INITIAL_BALANCE, from_p1: &[], from_p3: &[9] });
    let global = Global { parts: vec![(P1, part_of_p1), (P2, own_part), (P3, part_of_p3)] };
    let got = solo.take_outputs();
    let expected = vec![Output::Completed { snapshot: SNAPSHOT_OF_P2, global }];
    require(rule, got == expected, describe_outputs(&expected), describe_outputs(&got));
}

/// A process without channels completes its snapshots without waiting for markers, for 20 seeds.
#[test]
fn part_d_a_lone_process_is_its_own_snapshot() {
    let roles = BankRoles { branches: 1, initiators: 1, snapshots: 2, ..BankRoles::default() };
    Campaign::new(this_test!()).seeds(20).run(|trial| {
        let mut sim = TestCase::fault_free(roles.clone()).begin(trial);
        sim.must_reach(COMPLETED, roles.liveness_timeout(), |sim| roles.is_done_in(sim));
        sim
    });
}

/// Under random faults on FIFO channels, every snapshot completes, is consistent and has all the money.
#[test]
fn part_d_snapshots_add_up_in_any_weather_that_keeps_order() {
    Campaign::new(this_test!())
        .seeds(3_000)
        .reaching(&[
            // A snapshot records a message in a channel.
            coverage_goal::IN_CHANNEL,
            // A process records two snapshots at once.
            coverage_goal::CONCURRENT,
            // A snapshot shows a state that never occurred.
            coverage_goal::NEVER_WAS,
        ])
        .firing(&["pause", "clock"])
        .run(|trial| {
            let sim = TestCase::<BankRoles>::from_seed(trial.seed).check_safety_and_liveness(trial);

            let reordered = sim.tally().faults().get("reorder").copied().unwrap_or(0);
            simnet::rule::expect("the simulated network should not reorder messages", 0, reordered);
            sim
        });
}

/// Returns a workload in which transfers are often in flight during a snapshot.
fn busy() -> BankRoles {
    // `turn` is the maximum interval between two transfers, and `pause` that between two snapshots.
    let turn = Micros(3_000);
    let pause = Micros(20_000);
    BankRoles { transfers: 30, snapshots: 3, turn, pause, ..BankRoles::default() }
}

const DELAYS: Delay = Delay::Uniform { min_us: 100, max_us: 20_000 };

/// Shows that snapshots need FIFO channels: if a marker and a transfer are reordered, the snapshot counts the
/// transfer twice or not at all.
#[test]
fn part_d_without_order_money_is_counted_twice_or_not_at_all() {
    // The branches make many transfers, so that some are in flight during a snapshot.
    let roles = busy();

    // On FIFO channels, every invariant holds.
    Campaign::new(this_test!()).seeds(200).run(|trial| {
        let mut sim = trial
            .sim(&roles.cluster())
            .with_hub(Fifo::new(DELAYS))
            .assuming_reliable_fifo_links()
            .with_monitor(roles.rules())
            .with_premise();
        sim.must_reach(COMPLETED, roles.liveness_timeout(), |sim| roles.is_done_in(sim));
        sim
    });

    // The network reorders, but `carry` puts each process on top of `InOrder`, which restores the order.
    Campaign::new(this_test!()).seeds(200).firing(&["reorder"]).run(|trial| {
        let cluster = carry(&roles.cluster());
        let mut sim = trial
            .sim(&cluster)
            .with_hub(Reorder::new(DELAYS))
            .with_monitor(Carried::new(roles.rules()))
            .with_premise();
        sim.must_reach(COMPLETED, roles.liveness_timeout(), |sim| roles.is_done_in(sim));
        sim
    });

    // The network reorders, and nothing repairs that. `explore` collects the violations instead of failing.
    let reorder = Campaign::new(this_test!()).seeds(200).explore(|trial| {
        let mut sim = trial.sim(&roles.cluster()).with_hub(Reorder::new(DELAYS)).with_monitor(roles.rules());
        sim.run_for(roles.liveness_timeout());
        sim
    });

    let broken = reorder.by_rule();
    let wrong = [CONSISTENT, CHANNELS, ADDS_UP]
        .iter()
        .filter_map(|rule| broken.get(rule))
        .map(Vec::len)
        .sum::<usize>();
    // The reference solution must fail often enough to make the point. For yours, one seed is enough.
    let min = if coverage_is_required() { 100 } else { 1 };
    // Require violating seeds only if all 200 seeds were run, because the user may have selected fewer.
    assert!(
        reorder.seeds < 200 || wrong >= min,
        "rule broken: without FIFO channels, snapshots can be wrong\n  expected: at least {min} of 200 seeds violate (D1), (D2) or (D4)\n  got: failing seeds by invariant: {broken:?}"
    );
}

/// Runs the bank over the `InOrder` layer, which restores FIFO order, with random faults that delay,
/// duplicate and reorder messages but lose none. The messages that a partition blocks arrive after it heals.
#[test]
fn part_d_snapshots_add_up_on_channels_put_in_order_in_any_weather_that_loses_nothing() {
    Campaign::new(this_test!())
        .seeds(1_000)
        .reaching(&[coverage_goal::IN_CHANNEL, coverage_goal::CONCURRENT])
        .firing(&["duplicate", "reorder", "partition", "late", "replay", "pause"])
        .run(|trial| {
            let mut random = Random::new(trial.seed, Purpose::Swarm);
            let roles = BankRoles::draw(&mut random);
            let cluster = carry(&roles.cluster());
            let length = Duration::from_millis(300);
            let nodes = cluster.names().cloned().collect();
            let mut storm = Swarm { nodes, length, ..Swarm::default() }.generate(&mut random);
            nothing_lost(&mut storm);
            let money = u64::from(roles.branches) * u64::from(roles.money);
            let mut sim = trial
                .sim(&cluster)
                .with_hub(storm.weather.hub())
                .with_plan(&storm.plan)
                .with_monitor(Carried::new(Money::new(money)))
                .with_premise()
                .described(format!("{roles}; {storm}"));
            sim.run_for(length);
            let all: Vec<NodeId> = (0..roles.branches).map(NodeId).collect();
            sim.stop_faults(&all, NetworkConditions::default().hub());
            let timeout = roles.liveness_timeout() + Duration::from_secs(600);
            sim.must_reach(COMPLETED, timeout, |sim| roles.is_done_in(sim));
            sim
        });
}

/// Checks the result of `has_terminated` for `global`, whose remaining work is described by `work`.
#[track_caller]
fn expect_terminated(work: &str, global: &Global<Diffusing>, expected: bool) {
    let rule =
        "a computation has terminated if and only if all processes are passive and all channels are empty";
    expect_with(rule, expected, Diffusing::has_terminated(global), |result| {
        format!("has_terminated returns {result} for a state with {work}")
    });
}

/// One unit of work, at any of 3 processes or in any of their channels, means that there is no termination.
#[test]
fn part_d_termination_needs_no_work_in_processes_or_channels() {
    // The state of a process is the number of units of work that it has left.
    let processes = [P1, P2, P3];
    let mut idle = Global::<Diffusing> { parts: Vec::new() };
    for process in processes {
        let senders = processes.into_iter().filter(|from| *from != process);
        let channels = senders.map(|from| Channel { from, messages: Vec::new() }).collect();
        idle.parts.push((process, Part { state: 0, channels }));
    }
    let has_terminated = true;
    expect_terminated("no work", &idle, has_terminated);

    let has_terminated = false;
    for (index, (process, part)) in idle.parts.iter().enumerate() {
        let name = process_name(*process);
        let mut global = idle.clone();
        let (_, changed) = &mut global.parts[index];
        changed.state = 1;
        expect_terminated(&format!("1 unit of work at {name}"), &global, has_terminated);

        for (position, channel) in part.channels.iter().enumerate() {
            let mut global = idle.clone();
            let (_, changed) = &mut global.parts[index];
            changed.channels[position].messages.push(Work(1));
            let work = format!("1 unit of work in flight from {} to {name}", process_name(channel.from));
            expect_terminated(&work, &global, has_terminated);
        }
    }
}

/// In 2,000 storms, termination is always announced eventually, and never while work remains or is in flight.
/// In the `Diffusing` computation, each process performs work and passes some of it on.
#[test]
fn part_d_claims_termination_in_the_end_and_never_falsely() {
    Campaign::new(this_test!())
        .seeds(2_000)
        .reaching(&[
            // A snapshot finds work only in channels.
            coverage_goal::ONLY_CHANNELS,
            // A snapshot completes after termination, but does not show it.
            coverage_goal::TOO_EARLY,
            // A snapshot shows a state that never occurred.
            coverage_goal::NEVER_WAS,
        ])
        .firing(&["pause", "clock"])
        .run(|trial| TestCase::<DiffusingRoles>::from_seed(trial.seed).check_safety_and_liveness(trial));
}

/// Model checks every schedule of a cluster with these parameters.
fn explore(roles: &impl Setup) {
    let bounds = roles.bounds();
    let answer = roles.question(&bounds).check("02-messages", &format!("{roles}; {bounds}"));
    expect_verified(&answer);
    expect_states_above(100, &answer);
}

/// Snapshots are correct in every schedule of 2 branches on FIFO channels.
#[test]
fn part_d_bank_snapshots_are_consistent_in_every_schedule() {
    // Check two concurrent snapshots, and then a single snapshot with more transfers.
    explore(&BankRoles::small());
    explore(&BankRoles { transfers: 2, initiators: 1, ..BankRoles::small() });
}

/// Termination is never announced falsely in any schedule of 2 processes on FIFO channels, with 4 units of
/// work and at most 2 snapshots.
#[test]
fn part_d_termination_is_never_announced_falsely_in_any_schedule() {
    explore(&DiffusingRoles::small());
}
