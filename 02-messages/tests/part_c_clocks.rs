//! Part C: logical clocks. Unit tests come first, followed by whole runs that compare the clocks with the
//! definition of happened-before.
//!
//! `reaching` and `firing` inject nothing. They name the coverage goals and the faults that must occur in
//! some run of the reference solution. Your solution passes without them.
//!
//! The fault `replay` delivers old messages again. `late` delivers the messages that a fault has blocked once
//! that fault ends. `clock` shifts a node's physical clock and changes the speed of its timers.

mod assertions;

use assertions::{expect_states_above, expect_verified};
use messages::clocks::rules::coverage_goal;
use messages::clocks::setup::Roles;
use messages::clocks::{LamportClock, Stamp, VectorClock};
use simnet::lab::{Setup, TestCase};
use simnet::rule::expect;
use simnet::{Campaign, NodeId, this_test};
use std::cmp::Ordering;

const P: NodeId = NodeId(0);
const Q: NodeId = NodeId(1);
const R: NodeId = NodeId(2);

/// Returns all vectors of length 3 whose entries are less than `bound`.
fn vectors(bound: u64) -> Vec<[u64; 3]> {
    let numbers = || 0..bound;
    numbers().flat_map(|p| numbers().flat_map(move |q| numbers().map(move |r| [p, q, r]))).collect()
}

fn vector(counts: [u64; 3]) -> VectorClock {
    VectorClock::from_counts(counts.to_vec())
}

/// Both clocks start at 0, which shows that the setup works.
#[test]
fn part_c_lamport_and_vector_clocks_start_at_zero() {
    expect("a Lamport clock starts at 0", 0, LamportClock::default().time());
    let clock = VectorClock::new(3);
    let known = [P, Q, R].map(|process| clock.of(process));
    expect("a vector clock starts with all entries at 0", [0, 0, 0], known);
}

/// A Lamport clock advances with every event, and the event gets the new time.
#[test]
fn part_c_lamport_clock_advances_with_every_event() {
    let mut clock = LamportClock::default();
    let mut last = clock.time();
    for _ in 0..100 {
        let time = clock.tick();
        assert!(
            last < time && clock.time() == time,
            "rule broken: IR1: `tick` advances the clock and returns its new value\n  expected: a time after {last}, equal to the clock's value\n  got: time {time}, clock value {}",
            clock.time()
        );
        assert!(
            time == last + 1,
            "rule broken: IR1: `tick` advances the clock by 1\n  expected: time {}\n  got: time {time}",
            last + 1
        );
        last = time;
    }
}

/// For all clock values and timestamps from 0 to 19, a receipt gets the smallest time that is later than both.
#[test]
fn part_c_lamport_receive_time_exceeds_clock_and_timestamp() {
    for local in 0..20 {
        for sent in 0..20 {
            let mut clock = LamportClock::default();
            for _ in 0..local {
                let _ = clock.tick();
            }
            let before = clock.time();
            let time = clock.receive(sent);
            assert!(
                time > sent && time > before && clock.time() == time,
                "rule broken: IR2: a receive event is later than its send event and all earlier local events\n  expected: a time after {sent} (the message) and {before} (the clock), equal to the clock's new value\n  got: time {time}, clock value {}",
                clock.time()
            );
            assert!(
                time <= sent.max(before) + 1,
                "rule broken: IR2: a receive event gets the smallest valid time\n  expected: time {}, for clock value {before} and message timestamp {sent}\n  got: time {time}",
                sent.max(before) + 1
            );
        }
    }
}

/// Timestamps are ordered by time, and then by process ID.
#[test]
fn part_c_timestamps_are_ordered_by_time_then_process_id() {
    let stamps: Vec<Stamp> =
        (1..5).flat_map(|time| [P, Q, R].map(|process| Stamp { time, process })).collect();
    for (index, a) in stamps.iter().enumerate() {
        for (other, b) in stamps.iter().enumerate() {
            // `stamps` is already sorted by time and then by process.
            let got = a.cmp(b);
            let expected = index.cmp(&other);
            assert!(
                got == expected,
                "rule broken: (C2) the order ⇒ compares times first, and breaks ties by process ID\n  expected: comparing {a} with {b} gives {expected:?}\n  got: {got:?}"
            );
        }
    }
}

/// In a small example, 5 events at 3 processes get the expected vector timestamps.
#[test]
fn part_c_vector_clock_gives_the_expected_timestamps() {
    // p sends to q, and q sends to r. Meanwhile, r has an internal event.
    let mut clocks = [P, Q, R].map(|_| VectorClock::new(3));
    let mut steps = Vec::new();
    clocks[0].tick(P);
    steps.push(("p sends to q", clocks[0].clone(), [1, 0, 0]));
    clocks[2].tick(R);
    steps.push(("r has an internal event", clocks[2].clone(), [0, 0, 1]));
    let sent = clocks[0].clone();
    clocks[1].receive(Q, &sent);
    steps.push(("q receives from p", clocks[1].clone(), [1, 1, 0]));
    clocks[1].tick(Q);
    steps.push(("q sends to r", clocks[1].clone(), [1, 2, 0]));
    let sent = clocks[1].clone();
    clocks[2].receive(R, &sent);
    steps.push(("r receives from q", clocks[2].clone(), [1, 2, 2]));
    for (event, got, expected) in steps {
        assert!(
            got == vector(expected),
            "rule broken: a vector counts, for each process, its events up to and including the current one\n  expected: {:?} when {event}\n  got: {got}",
            vector(expected)
        );
    }
}

/// Process Q receives a message, for every pair of vectors with entries from 0 to 2. The receipt takes the
/// maximum of each entry, and counts as one more event of Q.
#[test]
fn part_c_vector_clock_takes_the_entrywise_maximum_on_receive() {
    let entries_below = 3;
    for local in vectors(entries_below) {
        for sent in vectors(entries_below) {
            // No message can depend on more events of its receiver than the receiver has had.
            if sent[Q.index()] > local[Q.index()] {
                continue;
            }

            let mut clock = vector(local);
            clock.receive(Q, &vector(sent));

            let mut expected = [0, 1, 2].map(|process| local[process].max(sent[process]));
            expected[Q.index()] += 1;
            assert!(
                clock == vector(expected),
                "rule broken: a receipt merges both vectors, and counts as an event of the receiver\n  expected: the process at index 1 with clock {:?} receives {:?} and then has clock {:?}\n  got: {clock}",
                vector(local),
                vector(sent),
                vector(expected)
            );
        }
    }
}

/// All 729 pairs of vectors with 3 entries below 3 compare correctly as less, greater, equal or concurrent.
#[test]
fn part_c_vector_timestamps_compare_as_a_partial_order() {
    let all = vectors(3);
    for a in &all {
        for b in &all {
            let pairs = || a.iter().zip(b);
            let expected = match (pairs().all(|(a, b)| a <= b), pairs().all(|(a, b)| a >= b)) {
                (true, true) => Some(Ordering::Equal),
                (true, false) => Some(Ordering::Less),
                (false, true) => Some(Ordering::Greater),
                (false, false) => None,
            };
            let got = vector(*a).partial_cmp(&vector(*b));
            assert!(
                got == expected,
                "rule broken: a vector is less than another if no entry is greater and at least one is smaller\n  expected: comparing {a:?} with {b:?} gives {expected:?}\n  got: {got:?}"
            );
        }
    }
}

/// In 1,500 storms, a monitor compares the timestamps of every pair of events with the actual happened-before
/// relation (C1 to C3). `reaching` lists the coverage goals, which some of the storms should reach.
#[test]
fn part_c_clocks_agree_with_what_happened_before_in_any_weather() {
    Campaign::new(this_test!())
        .seeds(1_500)
        .reaching(&[
            coverage_goal::CONCURRENT,
            // Two concurrent events have different Lamport times.
            coverage_goal::ORDERED_THOUGH_CONCURRENT,
            // Two events have the same Lamport time.
            coverage_goal::TIE,
            // A message's timestamp is ahead of the receiver's clock, and another is not.
            coverage_goal::AHEAD,
            coverage_goal::BEHIND,
            // An event depends on another through a third process.
            coverage_goal::HEARSAY,
        ])
        .firing(&["drop", "duplicate", "reorder", "partition", "late", "replay", "pause", "clock"])
        .run(|trial| TestCase::<Roles>::from_seed(trial.seed).check_safety_and_liveness(trial));
}

/// C1 to C3 hold in every schedule of 3 processes with one action each, with arbitrary delay and loss. An
/// action is an internal event or a send.
#[test]
fn part_c_clock_conditions_hold_in_every_schedule() {
    let roles = Roles::small();
    let bounds = roles.bounds();
    let answer = roles.question(&bounds).check("02-messages", &format!("{roles}; {bounds}"));

    expect_verified(&answer);
    // Processes that did almost nothing would pass too, so the search must have visited enough states.
    let min_states = 100;
    expect_states_above(min_states, &answer);
}
