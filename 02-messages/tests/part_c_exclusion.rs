//! Part C: mutual exclusion. The first tests drive a single process. The later ones run whole clusters, with
//! FIFO channels, without them, and with the `InOrder` layer.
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
    addressed, expect_no_timers, expect_states_above, expect_verified, list, process_name, require,
};
use messages::clocks::Stamp;
use messages::in_order::{Carried, InOrder, Incoming, carry, nothing_lost};
use messages::mutex::rules::{EXCLUSION, LIVENESS, coverage_goal};
use messages::mutex::setup::Roles;
use messages::mutex::{Exclusion, Message, Mutex, Output, Pace, Timer};
use simnet::campaign::coverage_is_required;
use simnet::checked::{Duplicates, Order, Question};
use simnet::delay::Micros;
use simnet::hub::{Fifo, Reorder};
use simnet::lab::{Setup, TestCase};
use simnet::random::Purpose;
use simnet::rule::expect;
use simnet::solo::Sent;
use simnet::swarm::{NetworkConditions, Swarm};
use simnet::{Campaign, Delay, NodeId, Observe, Random, Sim, Solo, Trial, this_test};
use std::time::Duration;

const P1: NodeId = NodeId(0);
/// The process under test, `p2`. If requests have equal Lamport times, its request follows that of `p1` and
/// precedes that of `p3`.
const P2: NodeId = NodeId(1);
const P3: NodeId = NodeId(2);

/// Starts `p2`, which will request the resource `wishes` times.
fn p2_with_requests(wishes: u32) -> (Solo<Mutex>, Vec<Sent<Message>>) {
    let pace = Pace { think: Duration::from_millis(5), hold: Duration::from_millis(5) };
    Solo::start(P2, move || Mutex::new(vec![P1, P3], wishes, pace))
}

fn describe(messages: &[(NodeId, Message)]) -> String {
    list(messages.iter().map(|(to, message)| format!("{message:?} to {}", process_name(*to))), "no message")
}

/// Fires the timer that makes the process request the resource. Returns the request and all messages sent.
#[track_caller]
fn request(solo: &mut Solo<Mutex>) -> (Stamp, Vec<Sent<Message>>) {
    let (timer, sent) = solo.fire_next_timer().expect("the timer for the next request should be set");
    expect("the next timer of an idle process starts its request", Timer::Want, timer);
    let requests: Vec<Stamp> = sent
        .iter()
        .filter_map(|sent| match sent.message {
            Message::Request(request) => Some(request),
            _ => None,
        })
        .collect();
    let rule = "rule 1: a process that wants the resource sends a request";
    require(rule, !requests.is_empty(), "a Request to p1 and p3", describe(&addressed(&sent)));
    (requests[0], sent)
}

#[derive(Clone, Copy, PartialEq)]
enum Outcome {
    Granted,
    Waiting,
}

/// Checks whether the process has been granted the resource since the previous check.
#[track_caller]
fn expect_outcome(rule: &str, solo: &mut Solo<Mutex>, expected: Outcome) {
    let expected = expected == Outcome::Granted;
    let granted = solo.take_outputs().iter().any(|output| matches!(output, Output::Granted(_)));
    let outcome = |granted| if granted { "the request is granted" } else { "the request is not granted" };
    let got = format!("{} (queue of p2: {})", outcome(granted), list(solo.process().view().queue, "empty"));
    require(rule, granted == expected, outcome(expected), got);
}

/// A process that never wants the resource sends nothing.
#[test]
fn part_c_mutex_process_without_a_request_sends_nothing() {
    let (solo, sent) = p2_with_requests(0);

    let rule = "a process that does not want the resource stays idle";
    require(rule, sent.is_empty(), "no message", describe(&addressed(&sent)));
    expect_no_timers(rule, &solo);
}

/// Rule 1: p2 requests the resource. The request goes to p1 and p3 with one timestamp, and is not granted
/// before any reply.
#[test]
fn part_c_mutex_request_is_broadcast_with_one_timestamp() {
    let (mut solo, _) = p2_with_requests(1);

    let (request, sent) = request(&mut solo);

    let rule = "rule 1: a request carries the ID of its process";
    require(rule, request.process == P2, "a timestamp of p2", format!("timestamp {request}"));

    let got = addressed(&sent);
    let expected = [P1, P3].map(|to| (to, Message::Request(request)));
    let rule = "rule 1: every other process receives the request, with the same timestamp";
    require(rule, got == expected, describe(&expected), describe(&got));
    expect_outcome("rule 5 (ii): no other process has sent a message yet", &mut solo, Outcome::Waiting);
}

/// Rule 2: p2 receives requests from p1 and p3. Each acknowledgment has a later timestamp than the request,
/// whether the requester's clock is ahead or behind.
#[test]
fn part_c_mutex_request_is_acknowledged_with_a_later_timestamp() {
    // The clock of p1 is ahead of that of p2. After the first request, the clock of p3 is behind it.
    let (mut solo, _) = p2_with_requests(0);
    for request in [Stamp { time: 7, process: P1 }, Stamp { time: 3, process: P3 }] {
        let sent = solo.receive(request.process, Message::Request(request));

        let is_later = |sent: &Sent<Message>| {
            sent.to == request.process
                && matches!(sent.message, Message::Acknowledge(at) if at > request && at.process == P2)
        };
        require(
            "rule 2: a request is answered with one acknowledgment that has a later timestamp",
            sent.len() == 1 && is_later(&sent[0]),
            format!(
                "an Acknowledge to {}, with a timestamp of p2 after {request}",
                process_name(request.process)
            ),
            describe(&addressed(&sent)),
        );
    }
}

/// Rule 5 (ii): p2 requests the resource, and needs a later message from both p1 and p3. The same time with a
/// lower process ID is not later.
#[test]
fn part_c_mutex_grant_needs_a_later_message_from_every_process() {
    // An acknowledgment is typically 2 ticks later than its request: one to receive, and one to send. Rule 5
    // accepts any later timestamp, so other tests use other distances.
    let ack_ticks = 2;

    // Only one of the other processes answers.
    for (answers, silent) in [(P3, P1), (P1, P3)] {
        let (mut solo, _) = p2_with_requests(1);
        let (mine, _) = request(&mut solo);
        solo.receive(answers, Message::Acknowledge(Stamp { time: mine.time + ack_ticks, process: answers }));
        let rule = format!("rule 5 (ii): {} has not sent a message yet", process_name(silent));
        expect_outcome(&rule, &mut solo, Outcome::Waiting);
    }

    // p3 and then p1 hold the resource. The release of p1 has the same time as the request of p2 but a lower
    // process ID, so it precedes that request.
    let (mut solo, _) = p2_with_requests(1);
    solo.receive(P1, Message::Request(Stamp { time: 4, process: P1 }));
    solo.receive(P3, Message::Request(Stamp { time: 1, process: P3 }));
    solo.receive(P3, Message::Release(Stamp { time: 10, process: P3 }));

    let (mine, _) = request(&mut solo);
    solo.receive(P3, Message::Acknowledge(Stamp { time: mine.time + ack_ticks, process: P3 }));
    solo.receive(P1, Message::Release(Stamp { time: mine.time, process: P1 }));
    let rule = "rule 5 (ii): the latest message from p1 precedes the request in the order ⇒";
    expect_outcome(rule, &mut solo, Outcome::Waiting);

    solo.receive(P1, Message::Acknowledge(Stamp { time: mine.time + ack_ticks, process: P1 }));
    let rule = "rule 5: the request is first in the queue, and p1 and p3 have sent later messages";
    expect_outcome(rule, &mut solo, Outcome::Granted);

    // p3 sends no acknowledgment, but a request of its own that follows that of p2.
    let (mut solo, _) = p2_with_requests(1);
    let (mine, _) = request(&mut solo);
    solo.receive(P1, Message::Acknowledge(Stamp { time: mine.time + ack_ticks, process: P1 }));
    solo.receive(P3, Message::Request(Stamp { time: mine.time, process: P3 }));
    let rule =
        "rule 5 (ii): a message of any kind counts, and the same time with a higher process ID is later";
    expect_outcome(rule, &mut solo, Outcome::Granted);
}

/// Rules 4 and 5 (i): p2 and another process request the resource at the same Lamport time. The lower process
/// ID wins the tie, and its release lets the next request proceed.
#[test]
fn part_c_mutex_grant_waits_for_earlier_requests() {
    // With equal times, the request of p1 precedes that of p2, and the request of p3 follows it.
    for (other, outcome) in [(P1, Outcome::Waiting), (P3, Outcome::Granted)] {
        let (mut solo, _) = p2_with_requests(1);
        let (mine, _) = request(&mut solo);
        solo.receive(other, Message::Request(Stamp { time: mine.time, process: other }));

        // Both acknowledgments are later than the request, so only the queue can make p2 wait.
        let acknowledged_at = mine.time + 3;
        for process in [P1, P3] {
            solo.receive(process, Message::Acknowledge(Stamp { time: acknowledged_at, process }));
        }
        expect_outcome(
            "rule 5 (i): of two requests with the same time, that of the lower process ID is first",
            &mut solo,
            outcome,
        );

        if outcome == Outcome::Waiting {
            let released_at = mine.time + 9;
            solo.receive(other, Message::Release(Stamp { time: released_at, process: other }));
            expect_outcome(
                "rule 4: a release removes its sender's request from the queue",
                &mut solo,
                Outcome::Granted,
            );
        }
    }

    // p1 and then p3 have held the resource, but the release of p3 arrives first.
    let (mut solo, _) = p2_with_requests(1);
    let request_of_p1 = Stamp { time: 1, process: P1 };
    solo.receive(P1, Message::Request(request_of_p1));
    solo.receive(P3, Message::Request(Stamp { time: 2, process: P3 }));
    solo.receive(P3, Message::Release(Stamp { time: 9, process: P3 }));

    let rule = "rule 4: a release removes only its sender's request, even if that is not first in the queue";
    let queue = solo.process().view().queue;
    require(
        rule,
        queue == [request_of_p1],
        format!("queue: {request_of_p1}"),
        format!("queue: {}", list(queue.iter(), "empty")),
    );
}

/// Rule 3: p2 is granted the resource and releases it. The release goes to every other process with a later
/// timestamp, and p2 can then be granted a second request.
#[test]
fn part_c_mutex_release_is_broadcast_and_clears_the_request() {
    let (mut solo, _) = p2_with_requests(2);
    let (first, _) = request(&mut solo);
    for process in [P1, P3] {
        solo.receive(process, Message::Acknowledge(Stamp { time: first.time + 1, process }));
    }
    expect_outcome(
        "rule 5: the only request is granted once all others have acknowledged it",
        &mut solo,
        Outcome::Granted,
    );

    let (timer, sent) = solo.fire_next_timer().expect("the timer for the release should be set");
    expect("the next timer of the holder releases the resource", Timer::Done, timer);
    let receivers: Vec<NodeId> = sent
        .iter()
        .filter(|sent| matches!(sent.message, Message::Release(at) if at > first && at.process == P2))
        .map(|sent| sent.to)
        .collect();
    let rule = "rule 3: every other process receives the release, with a later timestamp";
    let expected = format!("a Release to p1 and p3, with a timestamp of p2 after {first}");
    require(rule, receivers == [P1, P3], expected, describe(&addressed(&sent)));
    let rule = "rule 3: a process clears `mine` when it releases the resource";
    expect(rule, None, solo.process().view().mine);

    // The second request would wait forever if the first one were still in the queue.
    let (second, _) = request(&mut solo);
    for process in [P1, P3] {
        solo.receive(process, Message::Acknowledge(Stamp { time: second.time + 1, process }));
    }
    expect_outcome(
        "rule 3: a process removes its released request from its own queue",
        &mut solo,
        Outcome::Granted,
    );
}

/// However 4 duplicated messages arrive, each is delivered once, in order, and as early as possible.
#[test]
fn part_c_in_order_layer_delivers_once_and_in_send_order() {
    // Generate every order in which 4 messages can arrive twice each.
    let mut orders = vec![Vec::new()];
    for _ in 0..8 {
        let longer = |order: Vec<u64>| (0..4).map(move |number| [&order[..], &[number]].concat());
        let twice = |order: &Vec<u64>| {
            (0..4).all(|number| order.iter().filter(|other| **other == number).count() <= 2)
        };
        orders = orders.into_iter().flat_map(longer).filter(twice).collect();
    }
    expect("the test generates every order of arrival", 2_520, orders.len());
    for order in orders {
        let mut incoming = Incoming::default();
        let mut delivered = Vec::new();
        for (index, number) in order.iter().enumerate() {
            delivered.extend(incoming.arrived(*number, *number));
            // Exactly the messages before the first gap must have been delivered.
            let gapless = (0..4).take_while(|number| order[..=index].contains(number)).collect::<Vec<u64>>();
            assert!(
                delivered == gapless,
                "rule broken: messages are delivered in send order, exactly once, as soon as no earlier one is missing\n  expected: delivered {gapless:?}\n  got: delivered {delivered:?}, after the arrivals {:?}",
                &order[..=index]
            );
        }
        assert!(
            incoming.waiting() == 0,
            "rule broken: a duplicate of a delivered message is not kept\n  expected: no waiting message\n  got: waiting messages: {}, after the arrivals {order:?}",
            incoming.waiting()
        );
    }
}

/// Runs simulations with every random fault that Lamport's algorithm tolerates. Once the faults stop, every
/// request must be granted.
#[test]
fn part_c_excludes_and_serves_everybody_in_any_weather_that_keeps_order() {
    Campaign::new(this_test!())
        .seeds(3_000)
        .reaching(&[
            // Three processes want the resource at once.
            coverage_goal::CONTENDED,
            // Two pending requests have the same Lamport time.
            coverage_goal::TIE,
            // A later request with a smaller timestamp is granted first.
            coverage_goal::OVERTAKEN,
            // A process makes a request after it has received another pending one.
            coverage_goal::KNOWING,
        ])
        .firing(&["pause", "clock"])
        .run(|trial| {
            let mut sim = TestCase::<Roles>::from_seed(trial.seed).check_safety_and_liveness(trial);
            expect_no_reordering(&mut sim);
            sim
        });
}

/// Checks the test's own assumption that the simulated channels are FIFO.
fn expect_no_reordering(sim: &mut Sim<Mutex>) {
    let reordered = sim.tally().faults().get("reorder").copied().unwrap_or(0);
    expect("the simulated network should not reorder messages", 0, reordered);
}

/// Each use of the resource costs a request, an acknowledgment and a release per other process.
#[test]
fn part_c_costs_three_messages_for_each_other_process() {
    let uses_per_process = 3;
    for processes in 1..=5 {
        let roles = Roles { processes, wishes: uses_per_process, ..Roles::default() };
        Campaign::new(this_test!()).seeds(20).run(|trial| {
            let test_case = TestCase::fault_free(roles.clone());
            let mut sim = test_case.begin(trial);
            sim.must_reach(LIVENESS, roles.liveness_timeout(), |sim| roles.is_done_in(sim));
            sim.run_for(Duration::from_secs(1));

            let messages_per_use = 3 * (processes - 1);
            let got = sim.tally().messages().count;
            let expected = u64::from(messages_per_use * processes * uses_per_process);
            assert!(
                got == expected || sim.violation().is_some(),
                "rule broken: each use of the resource costs 3(N − 1) messages\n  expected: {expected} messages, for N = {processes} and 3 uses per process\n  got: {got} messages"
            );
            sim
        });
    }
}

/// Returns a workload in which requests often overlap.
fn contended() -> Roles {
    Roles { processes: 3, wishes: 3, think: Micros(5_000), hold: Micros(5_000) }
}

const DELAYS: Delay = Delay::Uniform { min_us: 100, max_us: 20_000 };

/// Shows that the FIFO assumption is necessary. The same processes are correct on FIFO channels, violate
/// mutual exclusion on a reordering network, and are correct on that network with the `InOrder` layer.
#[test]
fn part_c_without_order_two_processes_hold_the_resource_at_once() {
    // Three processes request the resource 3 times each, so that their requests often overlap.
    let roles = contended();

    // On FIFO channels, every invariant holds.
    Campaign::new(this_test!()).seeds(300).run(|trial| {
        let mut sim = trial
            .sim(&roles.cluster())
            .with_hub(Fifo::new(DELAYS))
            .assuming_reliable_fifo_links()
            .with_monitor(Exclusion::default())
            .with_premise();
        sim.must_reach(LIVENESS, roles.liveness_timeout(), |sim| roles.is_done_in(sim));
        sim
    });

    // The network reorders, but `carry` puts each process on top of `InOrder`, which restores the order.
    Campaign::new(this_test!()).seeds(300).firing(&["reorder"]).run(|trial| {
        let cluster = carry(&roles.cluster());
        let mut sim = trial
            .sim(&cluster)
            .with_hub(Reorder::new(DELAYS))
            .with_monitor(Carried::new(Exclusion::default()))
            .with_premise();
        sim.must_reach(LIVENESS, roles.liveness_timeout(), |sim| roles.is_done_in(sim));
        sim
    });

    // The network reorders, and nothing repairs that. `explore` collects the violations instead of failing.
    let reorder = Campaign::new(this_test!()).seeds(300).explore(|trial| {
        let mut sim =
            trial.sim(&roles.cluster()).with_hub(Reorder::new(DELAYS)).with_monitor(Exclusion::default());
        sim.run_for(Duration::from_secs(5));
        sim
    });

    let broken = reorder.by_rule();
    // The reference solution must fail often enough to make the point. For yours, one seed is enough.
    let min = if coverage_is_required() { 30 } else { 1 };
    // Require violating seeds only if all 300 seeds were run, because the user may have selected fewer.
    assert!(
        reorder.seeds < 300 || broken.get(EXCLUSION).is_some_and(|seeds| seeds.len() >= min),
        "rule broken: without FIFO channels, two processes can hold the resource at once\n  expected: at least {min} of 300 seeds violate (C4)\n  got: failing seeds by invariant: {broken:?}"
    );
}

/// Runs mutual exclusion over the `InOrder` layer, which restores FIFO order, with random faults that delay,
/// duplicate and reorder messages but lose none. The messages that a partition blocks arrive after it heals.
#[test]
fn part_c_channels_put_in_order_bear_any_weather_that_loses_nothing() {
    Campaign::new(this_test!())
        .seeds(1_000)
        .reaching(&[coverage_goal::CONTENDED, coverage_goal::OVERTAKEN])
        .firing(&["duplicate", "reorder", "partition", "late", "replay", "pause"])
        .run(run_storm_with_fifo_layer);
}

fn run_storm_with_fifo_layer(trial: &Trial) -> Sim<InOrder<Mutex>> {
    let mut random = Random::new(trial.seed, Purpose::Swarm);
    let roles = Roles::draw(&mut random);
    let cluster = carry(&roles.cluster());
    let length = Duration::from_millis(300);
    let mut storm =
        Swarm { nodes: cluster.names().cloned().collect(), length, ..Swarm::default() }.generate(&mut random);
    nothing_lost(&mut storm);
    let mut sim = trial
        .sim(&cluster)
        .with_hub(storm.weather.hub())
        .with_plan(&storm.plan)
        .with_monitor(Carried::new(Exclusion::default()))
        .with_premise()
        .described(format!("{roles}; {storm}"));
    sim.run_for(length);
    let all: Vec<NodeId> = (0..roles.processes).map(NodeId).collect();
    sim.stop_faults(&all, NetworkConditions::default().hub());
    sim.must_reach(LIVENESS, roles.liveness_timeout() + Duration::from_secs(600), |sim| {
        roles.is_done_in(sim)
    });
    sim
}

/// Model checks mutual exclusion over the `InOrder` layer, for every arrival order and with up to one
/// duplicated message.
#[test]
fn part_c_mutual_exclusion_holds_over_the_in_order_layer() {
    let roles = Roles::small();
    let answer = Question::new(&carry(&roles.cluster()), Carried::new(Exclusion::default()))
        .with_duplicates(Duplicates::AtMost(1))
        .with_order(Order::Any)
        .check("02-messages", &format!("{roles}, with the InOrder layer"));

    expect_verified(&answer);
    // Processes that did almost nothing would pass too, so the search must have visited enough states.
    let min_states = 1_000;
    expect_states_above(min_states, &answer);
}

/// On FIFO channels, mutual exclusion holds in every schedule of 2 processes with 2 requests each.
#[test]
fn part_c_mutual_exclusion_holds_in_every_fifo_schedule() {
    let roles = Roles::small();
    let bounds = roles.bounds();
    let answer = roles.question(&bounds).check("02-messages", &format!("{roles}; {bounds}"));

    expect_verified(&answer);
    // Processes that did almost nothing would pass too, so the search must have visited enough states.
    let min_states = 100;
    expect_states_above(min_states, &answer);
}
