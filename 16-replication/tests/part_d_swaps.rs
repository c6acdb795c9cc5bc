//! Part D: why compare-and-swap needs consensus.

mod schedules;
mod shrinking;

use replication::consensus::propose;
use replication::examples;
use replication::history::{Kind, Value};
use replication::register::Register;
use replication::rules::Model;
use replication::schedule::Step;
use schedules::{Run, Store};
use simnet::{Violation, rule};
use std::task::{Context, Poll, Waker};

/// The number of operations on the register within which `propose` must return.
const MAX_OPERATIONS: usize = 3;

#[test]
fn part_d_schedule_makes_two_swaps_succeed() {
    let steps = examples::two_successful_swaps();
    let mut swaps = steps.clone();
    swaps.retain(|step| !matches!(step, Step::Exchange { .. }));
    let is_allowed = matches!(
        swaps[..],
        [Step::Swap { key, expected: 0, new: 1.., .. }, Step::Swap { key: other, expected: 0, new: 1.., .. }]
            if key == other
    );
    let expected = "two Swaps of one key, from 0 to other values";
    rule::expect_that("the schedule has only two swaps, and exchanges", expected, is_allowed, &swaps);

    let mut run = Run::new(Store::Abd { replicas: 3 });
    run.play(&steps);
    run.expect_model(Model::Linearizable);
    let writes = run.history().iter().filter(|operation| operation.kind == Kind::Write);
    if writes.filter(|write| write.end.is_some()).count() != 2 {
        run.fail("both swaps succeed", "two reads of 0, each followed by a completed write");
    }
}

/// The result of one interleaving.
struct Outcome {
    /// What each process has returned, or `None` if it has more to do.
    decisions: Vec<Option<Value>>,
    steps: Vec<String>,
}

/// Starts a process for each proposal. Each entry of `turns` then lets that process perform one operation.
fn interleave(proposals: &[Value], turns: &[usize]) -> Outcome {
    let register = Register::default();
    let mut processes: Vec<_> =
        proposals.iter().map(|proposal| Box::pin(propose(&register, *proposal))).collect();
    let mut decisions = vec![None; proposals.len()];

    // The first poll runs a process up to its first operation.
    for process in (0..proposals.len()).chain(turns.iter().copied()) {
        if let Poll::Ready(value) = processes[process].as_mut().poll(&mut Context::from_waker(Waker::noop()))
        {
            decisions[process] = Some(value);
        }
    }
    let steps = turns.iter().zip(register.log()).map(|(process, step)| format!("p{}: {step}", process + 1));
    Outcome { decisions, steps: steps.collect() }
}

/// Checks agreement, validity and the limit on operations, in every interleaving that starts with `turns`.
fn expect_consensus(proposals: &[Value], turns: &mut Vec<usize>) {
    let Outcome { decisions, steps } = interleave(proposals, turns);
    let require = |holds: bool, rule: &str, expected: &str| {
        if !holds {
            let got = format!(
                "the results {decisions:?} for the proposals {proposals:?}, after\n{}",
                steps.join("\n")
            );
            panic!("{}", Violation::new(rule, expected, got));
        }
    };

    let decided: Vec<Value> = decisions.iter().flatten().copied().collect();
    require(
        decided.iter().all(|value| proposals.contains(value)),
        "the decided value was proposed",
        "a proposal",
    );
    require(
        decided.iter().all(|value| *value == decided[0]),
        "all processes decide the same value",
        "equal results",
    );

    for (process, decision) in decisions.iter().enumerate() {
        if decision.is_none() {
            let operations = turns.iter().filter(|turn| **turn == process).count();
            require(
                operations < MAX_OPERATIONS,
                "consensus is wait-free",
                "a result after at most 3 operations",
            );
            turns.push(process);
            expect_consensus(proposals, turns);
            turns.pop();
        }
    }
}

/// Each list has the proposals of 1 to 3 processes, which call `propose` on one register. In every
/// interleaving of their operations, all must return the same proposal, after at most 3 operations each.
#[test]
fn part_d_consensus_from_cas_agrees_in_every_interleaving() {
    for proposals in [&[4][..], &[1, 2], &[9, 9], &[u64::MAX, 1], &[30, 10, 20], &[5, 6, 5]] {
        let mut turns_taken = Vec::new();
        expect_consensus(proposals, &mut turns_taken);
    }
}
