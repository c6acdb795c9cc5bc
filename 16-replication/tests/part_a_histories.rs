//! Part A: the checker, and the histories that separate the models.
//!
//! `write(C1, 'x', 1, 0..9)` is the handout's `w(x,1)` by the client c1. It is invoked at time 0, and ends at
//! time 9. Likewise, `read(C2, 'x', 1, 5..7)` is c2's `r(x)=1`.
//!
//! `expect_well_formed` checks the limits that the opening comment of `src/examples.rs` states: at most 7
//! operations, none pending, writes of distinct values other than 0, and no overlap within a session.

mod orders;

use orders::{
    Flaw, Precedes, brute_force, describe, expect_no_order, expect_order, fail, real_time, session_order,
};
use replication::checker::{find_order, precedes_in_real_time, precedes_in_session};
use replication::examples;
use replication::history::{Kind, Operation};
use replication::memory::{Memory, State};
use simnet::random::Purpose;
use simnet::{Chance, Random, rule};

const C1: u32 = 1;
const C2: u32 = 2;
const C3: u32 = 3;
const C4: u32 = 4;

/// The number of operations that one search may apply to its `Memory`.
const BUDGET: u64 = 2_000_000;

const VALID: &str = "a returned order is complete and legal, and preserves `precedes`";
const FOUND: &str = "an order is found if one exists";

/// Calls `find_order`, verifies the order if there is one, and returns whether there is.
#[track_caller]
fn has_order(history: &[Operation], precedes: Precedes) -> bool {
    let Some(order) = find_order(history, precedes, &mut Memory::with_budget(BUDGET)) else { return false };
    if order.iter().any(|index| *index >= history.len()) {
        fail(VALID, &format!("indices below {}", history.len()), &format!("{order:?}"), history);
    }

    let got = describe(history, &order);
    for (index, operation) in history.iter().enumerate() {
        match order.iter().filter(|other| **other == index).count() {
            0 if operation.end.is_some() => fail(VALID, &format!("an order with {operation}"), &got, history),
            0 | 1 => {}
            _ => fail(VALID, &format!("{operation} only once"), &got, history),
        }
    }
    let expected = match orders::flaw(history, precedes, &order) {
        None => return true,
        Some(Flaw::Reversed { first, second }) => format!("{} before {}", history[first], history[second]),
        Some(Flaw::WrongValue { read, current }) => {
            format!("{} at a position where its key has that value, not {current}", history[read])
        }
    };
    fail(VALID, &expected, &got, history)
}

/// Compares `find_order` with the search over all permutations.
#[track_caller]
fn check(history: &[Operation], precedes: Precedes, name: &str) {
    if !has_order(history, precedes)
        && let Some(order) = brute_force(history, precedes)
    {
        let expected = format!("{}, or another that preserves {name}", describe(history, &order));
        fail(FOUND, &expected, "None", history);
    }
}

/// The strongest model to which a history belongs.
#[derive(Clone, Copy, PartialEq)]
enum Class {
    /// Linearizable, and therefore also sequentially consistent.
    Linearizable,
    OnlySequential,
    Neither,
}

/// Checks that the student's search and two relations put `history` into `class`.
#[track_caller]
fn expect_class(history: &[Operation], class: Class) {
    let is_linearizable = class == Class::Linearizable;
    let is_sequential = class != Class::Neither;
    let models: [(&str, Precedes, bool); 2] = [
        ("linearizable", precedes_in_real_time, is_linearizable),
        ("sequentially consistent", precedes_in_session, is_sequential),
    ];
    for (model, precedes, expected) in models {
        let got = has_order(history, precedes);
        if got != expected {
            let rule = "the checker classifies a history as its definition does";
            fail(rule, &format!("{model}: {expected}"), &format!("{model}: {got}"), history);
        }
    }
}

/// Generates a history of up to 3 sessions. Values repeat, and times of different sessions often coincide.
fn random_history(random: &mut Random) -> Vec<Operation> {
    let keys = *random.pick(&[&['x'][..], &['x', 'y'], &['x', 'y']]);
    let mut history = Vec::new();
    let mut next_start = [Some(0); 3];
    for _ in 0..random.between(3..orders::MAX_OPERATIONS as u64 + 1) {
        let session = random.between(0..3) as usize;
        let Some(earliest) = next_start[session] else { continue };
        let start = earliest + random.between(0..3);
        let end = start + random.between(0..6);
        let number = session as u32 + 1;
        let key = *random.pick(keys);
        let value = *random.pick(&[0, 1, 1, 2, 2, 3]);

        let operation = match random.between(0..10) {
            0 => Operation::pending_write(number, key, value, start),
            1..5 => Operation::write(number, key, value, start..end),
            _ => Operation::read(number, key, 0, start..end),
        };
        next_start[session] = operation.end.map(|end| end + 1);
        history.push(operation);
    }

    // A read of a value that was never written is too easy to reject, so most reads return a written one.
    for index in 0..history.len() {
        let other = *random.pick(&history);
        if history[index].kind == Kind::Read
            && (other.key == history[index].key || random.happens(Chance::percent(5)))
        {
            history[index].value = other.value;
        }
    }
    random.shuffle(&mut history);
    history
}

struct RandomHistories {
    seed: u64,
    count: u32,
}

/// Checks that `find_order` returns a valid order for exactly those of `histories` that have one.
fn expect_same_as_brute_force(histories: RandomHistories, precedes: Precedes, name: &str) {
    let random = &mut Random::new(histories.seed, Purpose::Workload);
    for _ in 0..histories.count {
        check(&random_history(random), precedes, name);
    }
}

/// Compares the student's relation with the definition, on all pairs of operations of random histories.
#[track_caller]
fn expect_same_relation(rule: &str, student: Precedes, definition: Precedes) {
    let random = &mut Random::new(1, Purpose::Workload);
    for _ in 0..300 {
        let history = random_history(random);
        for first in &history {
            for second in &history {
                let expected = definition(first, second);
                let got = student(first, second);
                rule::expect_that(
                    rule,
                    &format!("{expected} for {first:?} and {second:?}"),
                    got == expected,
                    got,
                );
            }
        }
    }
}

/// c1 writes 7 to x, and no client writes y. The provided `Memory` then allows only `r(x)=7` and `r(y)=0`.
#[test]
fn part_a_memory_allows_only_reads_of_the_current_value() {
    let max_steps = 10;
    let mut memory = Memory::with_budget(max_steps);
    let write = Operation::write(C1, 'x', 7, 0..1);
    let written = memory.apply(&State::default(), &write).expect("a write is legal");

    let rule = "a read is legal only if its key has the returned value";
    for (key, value, is_legal) in [('x', 7, true), ('x', 0, false), ('y', 0, true), ('y', 7, false)] {
        let read = Operation::read(C2, key, value, 2..3);
        rule::expect(rule, is_legal, memory.apply(&written, &read).is_some());
    }
}

/// For every pair of operations in 300 random histories, your relation must agree with the definition,
/// `real_time`. Some operations are pending, and some start at the instant at which another ends.
#[test]
fn part_a_real_time_orders_operations_that_do_not_overlap() {
    let rule = "an operation precedes another in real time if it ends strictly before the other starts";
    expect_same_relation(rule, precedes_in_real_time, real_time);
}

/// For every pair of operations in 300 random histories, your relation must agree with the definition,
/// `session_order`: both belong to one client, and the first ends before the second starts.
#[test]
fn part_a_session_order_relates_the_operations_of_one_client() {
    let rule = "an operation precedes exactly the later operations of its own session";
    expect_same_relation(rule, precedes_in_session, session_order);
}

/// Your checker classifies small histories whose answers are known. `write(C1, 'x', 1, 0..9)` is c1's
/// `w(x,1)`, which lasts from time 0 to time 9.
#[test]
fn part_a_classifies_textbook_histories() {
    let read = Operation::read;
    let write = Operation::write;

    // The empty history is legal, but a read of a value that no client has written is not.
    expect_class(&[], Class::Linearizable);
    expect_class(&[read(C1, 'x', 9, 0..1)], Class::Neither);

    // A read that overlaps a write may return either value, but the old one not after the new one.
    // Sequential consistency forbids that only if one client performs both reads.
    expect_class(
        &[write(C1, 'x', 1, 0..9), read(C2, 'x', 0, 1..3), read(C3, 'x', 1, 5..7)],
        Class::Linearizable,
    );
    expect_class(
        &[write(C1, 'x', 1, 0..9), read(C2, 'x', 1, 1..3), read(C3, 'x', 0, 5..7)],
        Class::OnlySequential,
    );
    expect_class(&[write(C1, 'x', 1, 0..9), read(C2, 'x', 1, 1..3), read(C2, 'x', 0, 5..7)], Class::Neither);

    // Concurrent writes take effect in either order, but in the same one for all readers.
    let writes = [write(C1, 'x', 1, 0..20), write(C2, 'x', 2, 1..20)];
    let forward = [read(C3, 'x', 1, 2..3), read(C3, 'x', 2, 4..5)];
    let backward = [read(C4, 'x', 2, 2..3), read(C4, 'x', 1, 4..5)];
    expect_class(&[writes, forward].concat(), Class::Linearizable);
    expect_class(&[writes, backward].concat(), Class::Linearizable);
    expect_class(&[writes, forward, backward].concat(), Class::Neither);

    // Two readers disagree about the order of writes to different keys.
    let writes = [write(C1, 'x', 1, 0..20), write(C2, 'y', 2, 0..20)];
    let x_first = [read(C3, 'x', 1, 2..3), read(C3, 'y', 0, 4..5)];
    let y_first = [read(C4, 'y', 2, 2..3), read(C4, 'x', 0, 4..5)];
    expect_class(&[writes, x_first, y_first].concat(), Class::Neither);
}

/// c1 invokes `w(x,1)` at time 10, and never gets a response. The write may take effect at any later time, or
/// never, so c2 may read 0 or 1.
#[test]
fn part_a_pending_write_is_optional() {
    let read = Operation::read;
    let invoked_at = 10;
    let pending = Operation::pending_write(C1, 'x', 1, invoked_at);

    expect_class(&[pending], Class::Linearizable);
    expect_class(&[pending, read(C2, 'x', 0, 20..21)], Class::Linearizable);
    expect_class(&[pending, read(C2, 'x', 1, 20..21)], Class::Linearizable);
    expect_class(&[pending, read(C2, 'x', 0, 20..21), read(C2, 'x', 1, 30..31)], Class::Linearizable);

    // It takes effect after its invocation, and at most once.
    expect_class(&[pending, read(C2, 'x', 1, 0..5)], Class::OnlySequential);
    let overwrite = Operation::write(C2, 'x', 2, 30..31);
    expect_class(&[pending, read(C2, 'x', 1, 20..21), overwrite, read(C2, 'x', 1, 40..41)], Class::Neither);
}

/// On random histories of up to 7 operations, `find_order` must find an order exactly if trying all
/// permutations does. The last two relations belong to no model, and show that the search works for any
/// relation.
#[test]
fn part_a_search_matches_brute_force() {
    expect_same_as_brute_force(RandomHistories { seed: 2, count: 1_500 }, real_time, "real time");
    expect_same_as_brute_force(RandomHistories { seed: 3, count: 1_500 }, session_order, "session order");
    expect_same_as_brute_force(RandomHistories { seed: 4, count: 300 }, |_, _| false, "no pair at all");
    expect_same_as_brute_force(
        RandomHistories { seed: 5, count: 300 },
        // `find_order` requires a relation in which a pending write precedes nothing.
        |first, second| first.end.is_some() && first.session > second.session,
        "the order in which higher sessions come first",
    );
}

/// Two histories are too large for a search without memoization: one has 12 concurrent writes, and the other
/// has 64 operations. `Memory` fails the test if a search exceeds its budget of steps.
#[test]
fn part_a_search_stays_within_its_budget() {
    // Each of 12 clients writes its own number, at the same time. Without memoization, the
    // search tries all 479 million orders of these writes.
    let mut history: Vec<Operation> =
        (1..=12).map(|client| Operation::write(client, 'x', client.into(), 0..9)).collect();
    history.push(Operation::read(C1, 'x', 1, 10..11));
    expect_class(&history, Class::Linearizable);

    // All writes have ended, so in real time the value cannot change between c1's two reads.
    history.push(Operation::read(C1, 'x', 2, 12..13));
    expect_class(&history, Class::OnlySequential);

    // In this history, each operation overlaps its neighbors, and each read returns the preceding write.
    let mut history = Vec::new();
    for index in 0..64 {
        let session = (index % 3) as u32 + 1;
        let key = if index % 4 < 2 { 'x' } else { 'y' };
        let operation = if index % 2 == 0 { Operation::write } else { Operation::read };
        let value = index / 2 + 1;
        let start = 10 * index;
        let end = start + 15;
        history.push(operation(session, key, value, start..end));
    }
    expect_class(&history, Class::Linearizable);

    // If the last read is impossible, the search has to rule out every order.
    let never_written = 99;
    history[63].value = never_written;
    expect_class(&history, Class::Neither);
}

/// Your example must have a legal order that preserves session order, but none that preserves real time. The
/// test tries all permutations, so it does not depend on your checker.
#[test]
fn part_a_example_is_sequential_but_not_linearizable() {
    let history = examples::sequential_but_not_linearizable();
    orders::expect_well_formed(&history);

    expect_order("the example is sequentially consistent", &history, session_order);
    expect_no_order("the example is not linearizable", &history, real_time);
}

/// Your example must show that sequential consistency is not local: the operations on each key have a legal
/// order that preserves session order, but the whole history has none.
#[test]
fn part_a_example_is_sequential_only_for_each_key() {
    let history = examples::sequential_only_for_each_key();
    orders::expect_well_formed(&history);

    for key in history.iter().map(|operation| operation.key) {
        let mut of_key = history.clone();
        of_key.retain(|operation| operation.key == key);
        expect_order("the operations on each key are sequentially consistent", &of_key, session_order);
    }
    expect_no_order("the whole example is not sequentially consistent", &history, session_order);
}
