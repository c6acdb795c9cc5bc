//! Decides by brute force whether a small history has a legal order.

#![allow(dead_code, reason = "each test file uses only some of these functions")]

use replication::history::{INITIAL, Kind, Operation, draw};
use simnet::Violation;

pub type Precedes = fn(&Operation, &Operation) -> bool;

/// The largest history whose permutations are tried.
pub const MAX_OPERATIONS: usize = 7;

pub fn real_time(first: &Operation, second: &Operation) -> bool {
    matches!(first.end, Some(end) if end < second.start)
}

pub fn session_order(first: &Operation, second: &Operation) -> bool {
    first.session == second.session && real_time(first, second)
}

/// Why a sequence of operations is not a legal order. The numbers are indices of the history.
pub enum Flaw {
    Reversed { first: usize, second: usize },
    WrongValue { read: usize, current: u64 },
}

/// Returns the first flaw of `order`, which has indices of `history`.
pub fn flaw(history: &[Operation], precedes: Precedes, order: &[usize]) -> Option<Flaw> {
    for (position, &index) in order.iter().enumerate() {
        let operation = &history[index];
        let earlier = &order[..position];
        if let Some(&second) = earlier.iter().find(|other| precedes(operation, &history[**other])) {
            return Some(Flaw::Reversed { first: index, second });
        }

        let mut backward = earlier.iter().rev().map(|other| &history[*other]);
        let current = match backward.find(|other| other.kind == Kind::Write && other.key == operation.key) {
            Some(write) => write.value,
            None => INITIAL,
        };
        if operation.kind == Kind::Read && operation.value != current {
            return Some(Flaw::WrongValue { read: index, current });
        }
    }
    None
}

/// Tries every permutation of `history`. It never omits a pending write, because placing it last is
/// equivalent.
pub fn brute_force(history: &[Operation], precedes: Precedes) -> Option<Vec<usize>> {
    let mut order: Vec<usize> = (0..history.len()).collect();
    while flaw(history, precedes, &order).is_some() {
        if !next_permutation(&mut order) {
            return None;
        }
    }
    Some(order)
}

/// Advances to the next permutation in lexicographic order. Returns `false` after the last one.
pub fn next_permutation(items: &mut [usize]) -> bool {
    let Some(pivot) = items.windows(2).rposition(|pair| pair[0] < pair[1]) else { return false };
    let successor = items.iter().rposition(|item| *item > items[pivot]).expect("the next item is larger");
    items.swap(pivot, successor);
    items[pivot + 1..].reverse();
    true
}

pub fn describe(history: &[Operation], order: &[usize]) -> String {
    let operations: Vec<String> = order.iter().map(|index| history[*index].to_string()).collect();
    format!("the order [{}]", operations.join(", "))
}

/// Panics with a violation of `rule`, and draws `history` below `got`.
#[track_caller]
pub fn fail(rule: &str, expected: &str, got: &str, history: &[Operation]) -> ! {
    panic!("{}", Violation::new(rule, expected, format!("{got}\n{}", draw(history))))
}

/// Panics unless `history` has a legal order that preserves `precedes`.
#[track_caller]
pub fn expect_order(rule: &str, history: &[Operation], precedes: Precedes) {
    if brute_force(history, precedes).is_none() {
        fail(rule, "a legal order", "no order exists", history);
    }
}

/// Panics if `history` has a legal order that preserves `precedes`.
#[track_caller]
pub fn expect_no_order(rule: &str, history: &[Operation], precedes: Precedes) {
    if let Some(order) = brute_force(history, precedes) {
        fail(rule, "no legal order", &describe(history, &order), history);
    }
}

/// Panics unless `history` has the form that `examples.rs` requires.
#[track_caller]
pub fn expect_well_formed(history: &[Operation]) {
    let require = |holds: bool, expected: &str| {
        let rule = "an example is a well-formed history";
        assert!(holds, "{}", Violation::new(rule, expected, format!("{history:#?}")));
    };
    require(history.len() <= MAX_OPERATIONS, "at most 7 operations");
    for (index, operation) in history.iter().enumerate() {
        require(operation.end >= Some(operation.start), "no operation is pending, or ends before it starts");
        require(operation.kind == Kind::Read || operation.value != INITIAL, "no write of 0");

        for other in &history[..index] {
            let are_writes = operation.kind == Kind::Write && other.kind == Kind::Write;
            require(!are_writes || operation.value != other.value, "writes of distinct values");
            let overlap = !real_time(operation, other) && !real_time(other, operation);
            require(operation.session != other.session || !overlap, "no overlap within a session");
        }
    }
}
