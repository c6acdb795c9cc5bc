//! Tests the linearizability checker on histories with known verdicts: examples from the literature, runs of
//! an atomic object, and random histories decided by brute force.
//!
//! Every verdict is verified independently. A linearization that the checker finds is replayed against the
//! definition. A history that it rejects, and the minimality of the counterexample, are checked by brute
//! force if there are at most [`MAX_BRUTE_FORCE`] operations.

use proptest::prelude::*;
use proptest::test_runner::{RngSeed, TestCaseError, TestRunner};
use rand_xoshiro::Xoshiro256StarStar;
use rand_xoshiro::rand_core::{Rng, SeedableRng};
use simnet::Judgement;
use simnet::history::{History, HistoryError, Operation, OperationId, Outcome};
use simnet::linearizability::{
    Consensus, ConsensusOp, Counterexample, Keyed, Queue, QueueOp, QueueRet, Register, RegisterOp,
    RegisterRet, Specification, Verdict, check,
};
use std::cell::Cell;
use std::collections::BTreeMap;
use std::fmt::Debug;

use QueueOp::{Dequeue, Enqueue};
use QueueRet::{Dequeued, Enqueued};
use RegisterOp::{Cas, Read, Write};
use RegisterRet::{Swapped, Value, Written};

/// The maximum number of search steps that the checker may take, in all tests except those of this budget
/// itself.
const BUDGET: u64 = 100_000;

/// The largest history that is checked by brute force, which tries up to 8! orders.
const MAX_BRUTE_FORCE: usize = 8;

// ---------------------------------------------------------------------------------------------------------
// Building histories

/// One operation of a handwritten history: its client, invocation time in µs, operation and outcome.
struct Line<Op, Ret>(u32, u64, Op, End<Ret>);

enum End<Ret> {
    /// The time of the response in µs, and its result.
    Returned(u64, Ret),
    NoResponse,
    Failed,
}
use End::{Failed, NoResponse, Returned};

fn history<Op, Ret>(lines: impl IntoIterator<Item = Line<Op, Ret>>) -> History<Op, Ret> {
    let mut history = History::new();
    for Line(client, invoked, op, end) in lines {
        let id = history.invoke(client, invoked, op);
        match end {
            Returned(at, ret) => history.respond(id, at, ret).expect("a response after its invocation"),
            NoResponse => {}
            Failed => history.fail(id).expect("the operation is still pending"),
        }
    }
    history
}

fn register(lines: impl IntoIterator<Item = Line<RegisterOp<u64>, RegisterRet<u64>>>) -> RegisterHistory {
    history(lines)
}

type RegisterHistory = History<RegisterOp<u64>, RegisterRet<u64>>;
type QueuesHistory = History<(char, QueueOp<char>), QueueRet<char>>;

/// Parses a history in the notation of Herlihy & Wing, such as `q Enq(x) A` and `q Ok() A`. Each line is one
/// event, and its line number is its time.
fn queues(events: &str) -> QueuesHistory {
    let mut history = History::new();
    let mut open: BTreeMap<char, OperationId> = BTreeMap::new();
    for (at, event) in (0..).zip(events.lines().map(str::trim).filter(|line| !line.is_empty())) {
        let [object, what, process] = event.split(' ').collect::<Vec<_>>()[..] else { panic!("{event}") };
        let [object, process] = [object, process].map(|name| name.chars().next().expect("a letter"));
        let (name, argument) = what.trim_end_matches(')').split_once('(').expect("parentheses");
        let argument = argument.chars().next();
        let op = match (name, argument) {
            ("Enq", Some(value)) => Enqueue(value),
            ("Deq", None) => Dequeue,
            ("Ok", value) => {
                let id = open.remove(&process).expect("an open operation");
                let ret = value.map_or(Enqueued, |value| Dequeued(Some(value)));
                history.respond(id, at, ret).expect("in order");
                continue;
            }
            _ => panic!("{event}"),
        };
        open.insert(process, history.invoke(process as u32 - 'A' as u32, at, (object, op)));
    }
    history
}

fn zero_register() -> Register<u64> {
    Register::new(0)
}

fn objects() -> Keyed<char, Queue<char>> {
    Keyed::new(Queue::new())
}

// ---------------------------------------------------------------------------------------------------------
// Verifying verdicts

/// Returns the operations that may have taken effect, which are all except the failed ones.
fn possibly_applied<Op: Clone, Ret: Clone>(history: &History<Op, Ret>) -> Vec<Operation<Op, Ret>> {
    let operations = history.operations().iter();
    operations.filter(|operation| !matches!(operation.outcome, Outcome::Failed)).cloned().collect()
}

/// Whether `a` had responded before `b` was invoked.
fn precedes<Op, Ret>(a: &Operation<Op, Ret>, b: &Operation<Op, Ret>) -> bool {
    a.response().is_some_and(|(at, _)| at < b.invoked)
}

/// Decides linearizability directly from the definition, by trying every order. An order must contain each
/// completed operation once and each pending one at most once, respect real-time precedence, and produce the
/// results of the specification.
fn brute_force<S: Specification>(spec: &S, remaining: &[Operation<S::Op, S::Ret>], state: &S::State) -> bool {
    if remaining.iter().all(|operation| operation.response().is_none()) {
        return true;
    }
    (0..remaining.len()).any(|index| {
        let mut rest = remaining.to_vec();
        let operation = rest.remove(index);
        if rest.iter().any(|other| precedes(other, &operation)) {
            return false;
        }
        let mut state = state.clone();
        let returns = spec.apply(&mut state, &operation.op);
        operation.response().is_none_or(|(_, ret)| *ret == returns) && brute_force(spec, &rest, &state)
    })
}

fn by_brute_force<S: Specification>(spec: &S, history: &History<S::Op, S::Ret>) -> bool {
    brute_force(spec, &possibly_applied(history), &spec.initial())
}

/// Checks that `order` is a linearization of `history` (Herlihy & Wing §2.2). The error explains why it is
/// not.
fn verify_order<S: Specification>(
    spec: &S,
    history: &History<S::Op, S::Ret>,
    order: &[OperationId],
) -> Result<(), String> {
    let mut state = spec.initial();
    for (position, id) in order.iter().enumerate() {
        let operation = history.get(*id).ok_or("the operation is not in the history")?;
        if matches!(operation.outcome, Outcome::Failed) || order[..position].contains(id) {
            return Err(format!("{id} has failed or appears twice"));
        }
        if let Some(late) =
            order[position + 1..].iter().find(|late| precedes(history.get(**late).unwrap(), operation))
        {
            return Err(format!("{late} precedes {id} in real time"));
        }
        let returns = spec.apply(&mut state, &operation.op);
        if operation.response().is_some_and(|(_, ret)| *ret != returns) {
            return Err(format!("{id} returns {returns:?}"));
        }
    }
    match history.operations().iter().find(|o| o.response().is_some() && !order.contains(&o.id)) {
        Some(missing) => Err(format!("{} is missing", missing.id)),
        None => Ok(()),
    }
}

/// Returns the operations of `prefix` without its last event, which is the response of `last`.
fn without_response<Op, Ret>(prefix: &History<Op, Ret>, last: OperationId) -> Vec<Operation<Op, Ret>>
where
    Op: Clone,
    Ret: Clone,
{
    let mut operations = possibly_applied(prefix);
    let offending =
        operations.iter_mut().find(|operation| operation.id == last).expect("the operation is in the prefix");
    offending.outcome = Outcome::NoResponse;
    operations
}

/// Checks that a counterexample is a prefix of `history` that is not linearizable, and that it is the
/// shortest if it claims to be.
fn verify_counterexample<S: Specification>(
    spec: &S,
    history: &History<S::Op, S::Ret>,
    why: &Counterexample<S::Op, S::Ret>,
) -> Result<(), String> {
    let end = why.prefix.get(why.offending).and_then(Operation::response).ok_or("no offending response")?.0;
    for operation in why.prefix.operations() {
        let original = history.get(operation.id).ok_or("the operation is not in the history")?;
        let cut = original.response().filter(|(at, _)| *at <= end);
        if (operation.client, operation.invoked) != (original.client, original.invoked)
            || operation.response() != cut
            || operation.invoked > end
        {
            return Err(format!("{} differs between the prefix and the history", operation.id));
        }
    }
    let order: Vec<_> = why.order.iter().map(|linearized| linearized.operation).collect();
    let before = without_response(&why.prefix, why.offending);
    let json = serde_json::to_string(&before.iter().map(|o| o.id).collect::<Vec<_>>()).expect("ids");
    let completed: Vec<_> = before.iter().filter(|o| o.response().is_some()).map(|o| o.id).collect();
    if why.shortest && !completed.iter().all(|id| order.contains(id)) {
        return Err(format!("the order {order:?} does not explain all of {json}"));
    }
    let observed = why.prefix.get(why.offending).and_then(Operation::response).map(|(_, ret)| ret);
    if why.shortest && why.would_return.as_ref().is_none_or(|returns| Some(returns) == observed) {
        return Err(format!("the observed result {observed:?} should differ from {:?}", why.would_return));
    }
    if before.len() > MAX_BRUTE_FORCE {
        return Ok(());
    }
    if by_brute_force(spec, &why.prefix) {
        return Err("the prefix is linearizable".to_string());
    }
    if why.shortest && !brute_force(spec, &before, &spec.initial()) {
        return Err("a shorter prefix is not linearizable either".to_string());
    }
    Ok(())
}

/// Checks the evidence in a verdict, and compares the verdict with brute force if the history is small
/// enough.
fn verify_verdict<S: Specification>(
    spec: &S,
    history: &History<S::Op, S::Ret>,
    verdict: &Verdict<S::Op, S::Ret>,
) -> Result<(), String> {
    match verdict {
        Verdict::Linearizable { order, .. } => verify_order(spec, history, order)?,
        Verdict::NotLinearizable(why) => verify_counterexample(spec, history, why)?,
        Verdict::Unknown { steps } => return Err(format!("undecided after {steps} steps")),
    }
    if history.len() <= MAX_BRUTE_FORCE && by_brute_force(spec, history) != verdict.is_linearizable() {
        return Err("brute force gives the opposite verdict".to_string());
    }
    Ok(())
}

#[track_caller]
fn judge<S: Specification>(spec: &S, history: &History<S::Op, S::Ret>) -> Verdict<S::Op, S::Ret> {
    let verdict = check(spec, history, BUDGET);
    if let Err(why) = verify_verdict(spec, history, &verdict) {
        panic!("{verdict}is wrong: {why}\n{history}");
    }
    verdict
}

/// Asserts that the history is linearizable, and returns the linearization.
#[track_caller]
fn assert_linearizable<S: Specification>(spec: &S, history: &History<S::Op, S::Ret>) -> Vec<OperationId> {
    match judge(spec, history) {
        Verdict::Linearizable { order, .. } => order,
        verdict => panic!("expected an order of\n{history}got\n{verdict}"),
    }
}

/// Asserts that the history stops being linearizable at the response of the operation with index `offending`.
#[track_caller]
fn assert_not_linearizable<S: Specification>(
    spec: &S,
    history: &History<S::Op, S::Ret>,
    offending: usize,
) -> Counterexample<S::Op, S::Ret> {
    match judge(spec, history) {
        Verdict::NotLinearizable(why) => {
            assert_eq!(why.offending, history.operations()[offending].id, "{why}");
            assert!(why.shortest, "{why}");
            *why
        }
        verdict => panic!("expected a counterexample of\n{history}got\n{verdict}"),
    }
}

// ---------------------------------------------------------------------------------------------------------
// Herlihy & Wing 1990

#[test]
fn herlihy_wing_h1_concurrent_enqueues_are_dequeued_in_either_order() {
    let h1 =
        "q Enq(x) A\nq Enq(y) B\nq Ok() B\nq Ok() A\nq Deq() B\nq Ok(x) B\nq Deq() A\nq Ok(y) A\nq Enq(z) A";
    assert_linearizable(&objects(), &queues(h1));
}

#[test]
fn herlihy_wing_h2_y_overtakes_x_in_the_queue() {
    let h2 = "q Enq(x) A\nq Ok() A\nq Enq(y) B\nq Deq() A\nq Ok() B\nq Ok(y) A";
    let why = assert_not_linearizable(&objects(), &queues(h2), 2);
    assert_eq!(why.would_return, Some(Dequeued(Some('x'))));
}

#[test]
fn herlihy_wing_h3_x_is_dequeued_before_its_enqueue_returned() {
    let h3 = queues("q Enq(x) A\nq Deq() B\nq Ok(x) B");
    assert_eq!(assert_linearizable(&objects(), &h3).len(), 2, "the enqueue without a response took effect");
}

#[test]
fn herlihy_wing_h4_y_is_dequeued_twice() {
    let h4 = "q Enq(x) A\nq Enq(y) B\nq Ok() A\nq Ok() B\nq Deq() A\nq Deq() C\nq Ok(y) A\nq Ok(y) C";
    assert_not_linearizable(&objects(), &queues(h4), 3);
}

/// Figure 2 of the paper: A writes 0 while B starts a long write of 1. Then A reads 1, C writes 0, and B
/// reads `read_last`.
fn figure_2(read_last: u64) -> RegisterHistory {
    register([
        Line(0, 0, Write(0), Returned(20, Written)),
        Line(1, 10, Write(1), Returned(70, Written)),
        Line(0, 30, Read, Returned(40, Value(1))),
        Line(2, 50, Write(0), Returned(60, Written)),
        Line(1, 80, Read, Returned(90, Value(read_last))),
    ])
}

#[test]
fn herlihy_wing_h5_the_later_write_is_read() {
    assert_linearizable(&zero_register(), &figure_2(0));
}

#[test]
fn herlihy_wing_h6_a_value_seen_before_it_was_overwritten_is_read_again() {
    assert_not_linearizable(&zero_register(), &figure_2(1), 4);
}

#[test]
fn herlihy_wing_h7_sequentially_consistent_is_not_enough() {
    let h7 = "q Enq(x) A\nq Ok() A\nq Enq(y) B\nq Ok() B\nq Deq() B\nq Ok(y) B";
    assert_not_linearizable(&objects(), &queues(h7), 2);
}

#[test]
fn herlihy_wing_h8_fails_in_one_of_two_queues_so_it_fails_as_a_whole() {
    let h8 = "p Enq(x) A\np Ok() A\nq Enq(y) B\nq Ok() B\nq Enq(x) A\nq Ok() A\np Enq(y) B\np Ok() B\n\
              p Deq() A\np Ok(y) A\nq Deq() B\nq Ok(x) B";
    let why = assert_not_linearizable(&objects(), &queues(h8), 4);
    let keys: Vec<_> = why.prefix.operations().iter().map(|operation| operation.op.0).collect();
    assert_eq!(keys, ['p', 'p', 'p'], "the counterexample should omit queue q");
}

#[test]
fn empty_dequeue_after_a_completed_enqueue_is_rejected() {
    let lines =
        [Line(1, 0, Enqueue(1), Returned(10, Enqueued)), Line(2, 20, Dequeue, Returned(30, Dequeued(None)))];
    assert_not_linearizable(&Queue::new(), &history(lines), 1);
}

#[test]
fn empty_dequeue_during_an_enqueue_is_accepted() {
    let lines =
        [Line(1, 0, Enqueue(1), Returned(40, Enqueued)), Line(2, 20, Dequeue, Returned(30, Dequeued(None)))];
    assert_linearizable(&Queue::new(), &history(lines));
}

// ---------------------------------------------------------------------------------------------------------
// Registers

#[test]
fn empty_history_is_linearizable() {
    assert_eq!(
        check(&zero_register(), &History::new(), 0),
        Verdict::Linearizable { order: vec![], steps: 0 }
    );
}

#[test]
fn sequential_history_is_linearizable() {
    assert_linearizable(
        &zero_register(),
        &register([
            Line(1, 0, Read, Returned(10, Value(0))),
            Line(1, 10, Write(1), Returned(20, Written)),
            Line(1, 20, Cas { expected: 1, new: 2 }, Returned(30, Swapped(true))),
            Line(1, 30, Cas { expected: 1, new: 3 }, Returned(40, Swapped(false))),
            Line(1, 40, Read, Returned(50, Value(2))),
        ]),
    );
}

#[test]
fn stale_read_is_rejected() {
    let why = assert_not_linearizable(
        &zero_register(),
        &register([
            Line(1, 0, Write(1), Returned(10, Written)),
            Line(2, 15, Write(2), Returned(30, Written)),
            Line(3, 40, Read, Returned(50, Value(1))),
            Line(3, 60, Read, Returned(70, Value(2))),
        ]),
        2,
    );
    assert_eq!(why.prefix.len(), 3, "later operations should be omitted");
    assert_eq!(
        why.to_string(),
        "client c3's Read at 40..50 µs returned Value(1); this is not linearizable.\n\
         The shortest non-linearizable prefix of the history ends with this response:\n  \
           c1   0..10 µs  Write(1)  Written\n  \
           c2  15..30 µs  Write(2)  Written\n  \
           c3  40..50 µs  Read      Value(1)  <- not linearizable\n\
         A linearization of all earlier responses:\n  \
           c1   0..10 µs  Write(1)  Written\n  \
           c2  15..30 µs  Write(2)  Written\n\
         After these operations, Read returns Value(2), not Value(1).\n"
    );
}

#[test]
fn read_of_an_unwritten_value_is_rejected() {
    let lines = [Line(1, 0, Write(1), Returned(10, Written)), Line(2, 5, Read, Returned(20, Value(3)))];
    assert_not_linearizable(&zero_register(), &register(lines), 1);
}

#[test]
fn first_read_of_an_unwritten_value_is_rejected() {
    let why =
        assert_not_linearizable(&zero_register(), &register([Line(2, 5, Read, Returned(20, Value(3)))]), 0);
    assert!(
        why.to_string().ends_with("In the initial state, Read returns Value(0), not Value(3).\n"),
        "{why}"
    );
}

#[test]
fn read_of_a_write_that_is_invoked_later_is_rejected() {
    let lines = [Line(2, 0, Read, Returned(10, Value(1))), Line(1, 20, Write(1), Returned(30, Written))];
    assert_not_linearizable(&zero_register(), &register(lines), 0);
}

#[test]
fn reads_during_a_write_may_see_the_old_then_the_new_value() {
    assert_linearizable(
        &zero_register(),
        &register([
            Line(1, 0, Write(1), Returned(100, Written)),
            Line(2, 10, Read, Returned(20, Value(0))),
            Line(3, 30, Read, Returned(40, Value(1))),
        ]),
    );
}

#[test]
fn reading_the_new_value_and_then_the_old_one_is_rejected() {
    // Reading the new value and then the old one during a write is allowed for a regular register, but not
    // for an atomic one (Lamport, "On Interprocess Communication", Distributed Computing 1986).
    assert_not_linearizable(
        &zero_register(),
        &register([
            Line(1, 0, Write(1), Returned(100, Written)),
            Line(2, 10, Read, Returned(20, Value(1))),
            Line(3, 30, Read, Returned(40, Value(0))),
        ]),
        2,
    );
}

#[test]
fn concurrent_reads_may_differ() {
    assert_linearizable(
        &zero_register(),
        &register([
            Line(1, 0, Write(1), Returned(100, Written)),
            Line(2, 10, Read, Returned(40, Value(1))),
            Line(3, 20, Read, Returned(30, Value(0))),
        ]),
    );
}

#[test]
fn readers_that_see_two_writes_in_opposite_orders_are_rejected() {
    assert_not_linearizable(
        &zero_register(),
        &register([
            Line(1, 0, Write(1), Returned(100, Written)),
            Line(2, 0, Write(2), Returned(100, Written)),
            Line(3, 10, Read, Returned(20, Value(1))),
            Line(4, 25, Read, Returned(30, Value(2))),
            Line(3, 40, Read, Returned(50, Value(1))),
        ]),
        4,
    );
}

#[test]
fn two_successful_cas_operations_from_the_same_value_are_rejected() {
    let swap = |client, new| {
        Line(client, 0, Cas { expected: 0, new }, Returned(u64::from(client) * 10, Swapped(true)))
    };
    assert_not_linearizable(&zero_register(), &register([swap(1, 1), swap(2, 2)]), 1);
}

#[test]
fn read_of_the_initial_value_after_completed_writes_is_rejected() {
    assert_not_linearizable(
        &zero_register(),
        &register([
            Line(1, 0, Write(1), Returned(30, Written)),
            Line(2, 10, Write(2), Returned(40, Written)),
            Line(3, 50, Read, Returned(60, Value(0))),
        ]),
        2,
    );
}

#[test]
fn spurious_cas_failure_is_rejected() {
    assert_not_linearizable(
        &zero_register(),
        &register([Line(1, 0, Cas { expected: 0, new: 1 }, Returned(10, Swapped(false)))]),
        0,
    );
}

#[test]
fn cas_becomes_non_linearizable_only_at_its_late_response() {
    // Until the CAS responds with a failure, it could have produced the value that the reads return.
    let why = assert_not_linearizable(
        &zero_register(),
        &register([
            Line(1, 0, Cas { expected: 0, new: 1 }, Returned(100, Swapped(false))),
            Line(2, 10, Read, Returned(20, Value(1))),
            Line(2, 30, Read, Returned(40, Value(1))),
        ]),
        0,
    );
    let page = why.to_string();
    assert!(page.contains("Swapped(true)  <- the client received a different result"), "{page}");
    assert!(page.ends_with(
        "In this order, Cas { expected: 0, new: 1 } returns Swapped(true), not Swapped(false).\n"
    ));
}

// ---------------------------------------------------------------------------------------------------------
// Operations without a response

#[test]
fn pending_write_may_be_observed_later() {
    let order = assert_linearizable(
        &zero_register(),
        &register([
            Line(1, 0, Write(1), NoResponse),
            Line(2, 10, Read, Returned(20, Value(0))),
            Line(2, 1_000, Read, Returned(1_010, Value(1))),
        ]),
    );
    assert_eq!(order.len(), 3);
}

#[test]
fn pending_write_may_never_be_observed() {
    let lines = [Line(1, 0, Write(1), NoResponse), Line(2, 1_000, Read, Returned(1_010, Value(0)))];
    assert_eq!(
        assert_linearizable(&zero_register(), &register(lines)).len(),
        1,
        "the write did not take effect"
    );
}

#[test]
fn pending_write_cannot_be_undone_once_observed() {
    assert_not_linearizable(
        &zero_register(),
        &register([
            Line(1, 0, Write(1), NoResponse),
            Line(2, 10, Read, Returned(20, Value(1))),
            Line(2, 30, Read, Returned(40, Value(0))),
        ]),
        2,
    );
}

#[test]
fn pending_write_takes_effect_at_most_once() {
    assert_not_linearizable(
        &zero_register(),
        &register([
            Line(1, 0, Write(1), NoResponse),
            Line(2, 10, Read, Returned(20, Value(1))),
            Line(2, 30, Write(2), Returned(40, Written)),
            Line(2, 50, Read, Returned(60, Value(1))),
        ]),
        3,
    );
}

#[test]
fn seventy_pending_writes_take_effect_once_each() {
    let mut history = register((1..=70).map(|value| Line(value as u32, 0, Write(value), NoResponse)));
    let mut read = |at, value| {
        let id = history.invoke(0, at, Read);
        history.respond(id, at + 5, Value(value)).unwrap();
        (id, check(&zero_register(), &history, 1_000_000))
    };
    for value in 1..=70 {
        let (_, verdict) = read(value * 10, value);
        assert!(verdict.is_linearizable(), "{verdict}");
    }
    let (again, verdict) = read(710, 35);
    let Verdict::NotLinearizable(why) = verdict else { panic!("{verdict}") };
    assert_eq!(why.offending, again);
}

#[test]
fn pending_write_cannot_be_observed_before_its_invocation() {
    let lines = [Line(2, 0, Read, Returned(10, Value(1))), Line(1, 20, Write(1), NoResponse)];
    assert_not_linearizable(&zero_register(), &register(lines), 0);
}

#[test]
fn pending_cas_may_cause_another_cas_to_fail() {
    assert_linearizable(
        &zero_register(),
        &register([
            Line(1, 0, Cas { expected: 0, new: 1 }, NoResponse),
            Line(2, 10, Cas { expected: 0, new: 2 }, Returned(20, Swapped(false))),
        ]),
    );
}

#[test]
fn pending_writes_may_take_effect_in_either_order() {
    assert_linearizable(
        &zero_register(),
        &register([
            Line(1, 0, Write(1), NoResponse),
            Line(2, 0, Write(2), NoResponse),
            Line(3, 10, Read, Returned(20, Value(2))),
            Line(3, 30, Read, Returned(40, Value(1))),
        ]),
    );
}

#[test]
fn failed_write_has_no_effect() {
    let lines = |value| [Line(1, 0, Write(1), Failed), Line(2, 10, Read, Returned(20, Value(value)))];
    assert_linearizable(&zero_register(), &register(lines(0)));
    assert_not_linearizable(&zero_register(), &register(lines(1)), 1);
}

#[test]
fn pending_write_may_take_effect_after_a_later_write_of_its_client() {
    assert_linearizable(
        &zero_register(),
        &register([
            Line(1, 0, Write(1), NoResponse),
            Line(1, 50, Write(2), Returned(60, Written)),
            Line(1, 70, Read, Returned(80, Value(1))),
        ]),
    );
}

#[test]
fn outstanding_operations_of_one_client_are_concurrent() {
    assert_linearizable(
        &zero_register(),
        &register([
            Line(1, 0, Write(1), Returned(50, Written)),
            Line(1, 10, Write(2), Returned(40, Written)),
            Line(1, 60, Read, Returned(70, Value(1))),
        ]),
    );
}

#[test]
fn equal_timestamps_are_ordered_by_recording_order() {
    let mut sequential = RegisterHistory::new();
    let write = sequential.invoke(1, 5, Write(1));
    sequential.respond(write, 5, Written).unwrap();
    let read = sequential.invoke(2, 5, Read);
    sequential.respond(read, 5, Value(0)).unwrap();
    assert_not_linearizable(&zero_register(), &sequential, 1);

    let mut concurrent = RegisterHistory::new();
    let write = concurrent.invoke(1, 5, Write(1));
    let read = concurrent.invoke(2, 5, Read);
    concurrent.respond(write, 5, Written).unwrap();
    concurrent.respond(read, 5, Value(0)).unwrap();
    assert_linearizable(&zero_register(), &concurrent);
}

// ---------------------------------------------------------------------------------------------------------
// Consensus

fn propose(
    client: u32,
    at: u64,
    value: &'static str,
    end: End<Option<&'static str>>,
) -> Line<ConsensusOp<&'static str>, Option<&'static str>> {
    Line(client, at, ConsensusOp::Propose(value), end)
}

#[test]
fn consensus_accepts_agreement_on_one_value() {
    let lines = [
        propose(1, 0, "a", Returned(50, Some("b"))),
        propose(2, 10, "b", Returned(40, Some("b"))),
        Line(3, 20, ConsensusOp::Learn, Returned(30, None)),
        Line(3, 60, ConsensusOp::Learn, Returned(70, Some("b"))),
    ];
    assert_linearizable(&Consensus::new(), &history(lines));
}

#[test]
fn consensus_rejects_two_decided_values() {
    let lines = [propose(1, 0, "a", Returned(30, Some("a"))), propose(2, 10, "b", Returned(40, Some("b")))];
    let why = assert_not_linearizable(&Consensus::new(), &history(lines), 1);
    assert_eq!(why.would_return, Some(Some("a")));
}

#[test]
fn consensus_rejects_a_value_that_was_never_proposed() {
    let lines = [propose(1, 0, "a", Returned(30, Some("c"))), propose(2, 10, "b", Returned(40, Some("c")))];
    assert_not_linearizable(&Consensus::new(), &history(lines), 0);
}

#[test]
fn consensus_accepts_the_value_of_a_crashed_proposer() {
    let lines = [propose(1, 0, "a", NoResponse), propose(2, 50, "b", Returned(60, Some("a")))];
    assert_linearizable(&Consensus::new(), &history(lines));
}

#[test]
fn consensus_rejects_a_forgotten_decision() {
    let lines =
        [propose(1, 0, "a", Returned(10, Some("a"))), Line(2, 20, ConsensusOp::Learn, Returned(30, None))];
    assert_not_linearizable(&Consensus::new(), &history(lines), 1);
}

// ---------------------------------------------------------------------------------------------------------
// Keys

/// Wraps a keyed specification so that the checker treats it as one object instead of splitting it by key.
struct Unsplit<'s, S>(&'s S);

impl<S: Specification> Specification for Unsplit<'_, S> {
    type State = S::State;
    type Op = S::Op;
    type Ret = S::Ret;
    type Key = ();

    fn initial(&self) -> S::State {
        self.0.initial()
    }

    fn apply(&self, state: &mut S::State, op: &S::Op) -> S::Ret {
        self.0.apply(state, op)
    }
}

type StoreLine<K> = Line<(K, RegisterOp<u64>), RegisterRet<u64>>;

fn store() -> Keyed<&'static str, Register<u64>> {
    Keyed::new(zero_register())
}

#[test]
fn keys_are_independent() {
    let lines = [
        Line(1, 0, ("x", Write(1)), Returned(10, Written)),
        Line(2, 20, ("y", Read), Returned(30, Value(0))),
        Line(2, 40, ("x", Read), Returned(50, Value(1))),
    ];
    assert_linearizable(&store(), &history(lines));
}

#[test]
fn counterexample_contains_only_the_first_failing_key() {
    let lines = || {
        [
            Line(1, 0, ("x", Write(1)), Returned(10, Written)),
            Line(2, 0, ("y", Write(1)), Returned(10, Written)),
            Line(1, 20, ("x", Read), Returned(60, Value(0))),
            Line(2, 30, ("y", Read), Returned(40, Value(0))),
            Line(3, 30, ("z", Read), Returned(40, Value(0))),
        ]
    };
    let why = assert_not_linearizable(&store(), &history(lines()), 3);
    assert_eq!(why.prefix.len(), 2, "{why}");
    let whole = assert_not_linearizable(&Unsplit(&store()), &history(lines()), 3);
    assert_eq!(whole.prefix.len(), 5, "{whole}");
}

#[test]
fn per_key_orders_merge_into_one_linearization() {
    // Clients that read both keys see x change before y, so the merged order must reflect that.
    let lines = [
        Line(1, 0, ("x", Write(1)), Returned(100, Written)),
        Line(2, 5, ("y", Write(1)), Returned(100, Written)),
        Line(3, 10, ("x", Read), Returned(20, Value(1))),
        Line(3, 30, ("y", Read), Returned(40, Value(0))),
        Line(4, 50, ("y", Read), Returned(60, Value(1))),
        Line(4, 70, ("x", Read), Returned(80, Value(1))),
    ];
    assert_eq!(assert_linearizable(&store(), &history(lines)).len(), 6);
}

/// Returns concurrent writes of the values `1..=writes`, followed by a stale read of 0. Without memoization
/// or splitting by key, rejecting this history means trying every order of the writes.
fn stale_read_after_writes<K: Copy>(key: K, writes: u64) -> Vec<StoreLine<K>> {
    let mut lines: Vec<StoreLine<K>> =
        (1..=writes).map(|value| Line(value as u32, 0, (key, Write(value)), Returned(10, Written))).collect();
    lines.push(Line(0, 20, (key, Read), Returned(30, Value(0))));
    lines
}

#[test]
fn splitting_by_key_saves_steps() {
    let keys = ["a", "b", "c", "d", "e", "f"];
    let history = history(keys.into_iter().flat_map(|key| stale_read_after_writes(key, 3)));
    let split = check(&store(), &history, BUDGET);
    assert!(split.is_not_linearizable() && split.steps() < 200, "{split}");
    let whole = check(&Unsplit(&store()), &history, BUDGET);
    assert!(whole.is_unknown(), "checking all keys together should take more than {BUDGET} steps: {whole}");
}

// ---------------------------------------------------------------------------------------------------------
// Budgets

#[test]
fn exhausted_budget_gives_unknown_for_a_linearizable_history() {
    let lines = (0..10).map(|value| Line(1, value * 10, Write(value), Returned(value * 10 + 5, Written)));
    let history = register(lines);
    let verdict = check(&zero_register(), &history, 9);
    assert_eq!(verdict, Verdict::Unknown { steps: 9 });
    let unknown = "the rule (the linearizability check gave up after 9 steps)";
    assert_eq!(verdict.judge("the rule", "an order"), Judgement::Unknown(unknown.to_string()));
    let verdict = check(&zero_register(), &history, 10);
    assert!(verdict.is_linearizable());
    assert_eq!(verdict.judge("the rule", "an order"), Judgement::Held);
}

#[test]
fn exhausted_budget_gives_unknown_for_a_non_linearizable_history() {
    let bad = history(stale_read_after_writes("x", 16));
    let verdict = check(&store(), &bad, 1_000);
    assert_eq!(verdict, Verdict::Unknown { steps: 1_000 });
    assert_eq!(verdict.to_string(), "unknown: the budget ran out after 1000 steps; next: raise the budget\n");
    assert!(check(&store(), &history(stale_read_after_writes("x", 6)), 1_000).is_not_linearizable());
}

#[test]
fn a_larger_budget_only_refines_the_verdict() {
    let late = register([
        Line(1, 0, Cas { expected: 0, new: 1 }, Returned(100, Swapped(false))),
        Line(2, 10, Read, Returned(20, Value(1))),
        Line(2, 30, Read, Returned(40, Value(1))),
    ]);
    let mut stages = Vec::new();
    for budget in 0..20 {
        let stage = match check(&zero_register(), &late, budget) {
            Verdict::Linearizable { .. } => panic!("no budget can make this history linearizable"),
            Verdict::Unknown { steps } => {
                assert_eq!(steps, budget);
                "unknown"
            }
            Verdict::NotLinearizable(why) => {
                verify_counterexample(&zero_register(), &late, &why).unwrap();
                assert_eq!(why.would_return.is_some(), why.shortest, "{why}");
                if why.shortest { "shortest" } else { "some prefix" }
            }
        };
        stages.push(stage);
    }
    stages.dedup();
    assert_eq!(stages, ["unknown", "some prefix", "shortest"]);
}

#[test]
fn an_expensive_key_does_not_hide_a_violation_on_another_key() {
    // The non-linearizable key has more operations than the expensive key, and comes after it.
    let mut lines = stale_read_after_writes("hard", 16);
    lines.extend(
        (0..30).map(|value| Line(1, value * 10, ("easy", Write(value)), Returned(value * 10 + 5, Written))),
    );
    lines.push(Line(1, 300, ("easy", Read), Returned(310, Value(0))));
    let Verdict::NotLinearizable(why) = check(&store(), &history(lines), 1_000) else {
        panic!("the easy key is not linearizable");
    };
    assert_eq!(why.prefix.len(), 31);
    assert!(!why.shortest, "the undecided key could have an earlier violation");
}

#[test]
fn the_first_wrong_key_ends_the_check_however_large_the_budget_is() {
    // Refuting a hard key takes millions of steps. The easy key is the largest, and fails last.
    let hard_keys = ["a", "b", "y", "z"];
    let mut lines: Vec<_> = hard_keys.into_iter().flat_map(|key| stale_read_after_writes(key, 20)).collect();
    for value in 1..=30 {
        lines.push(Line(1, value * 10, ("easy", Write(value)), Returned(value * 10 + 5, Written)));
    }
    lines.push(Line(1, 400, ("easy", Read), Returned(410, Value(0))));
    let Verdict::NotLinearizable(why) = check(&store(), &history(lines), u64::MAX) else {
        panic!("the easy key is not linearizable");
    };
    assert_eq!(why.would_return, Some(Value(30)));
    assert!(why.steps < 30_000, "{} steps", why.steps);
}

/// Checks a run of an atomic register within `good_budget`. Then appends a read of a value that was never
/// written, and checks that the history is rejected within `bad_budget`.
fn check_long_run(lost: u64, good_budget: u64, bad_budget: u64) {
    let mut history = long_run(2_000, lost);
    let good = check(&zero_register(), &history, good_budget);
    assert!(good.is_linearizable(), "{good}");
    verify_verdict(&zero_register(), &history, &good).unwrap();

    let read = history.invoke(9, 1_000_000, Read);
    history.respond(read, 1_000_010, Value(u64::MAX)).unwrap();
    let bad = check(&zero_register(), &history, bad_budget);
    let Verdict::NotLinearizable(why) = &bad else { panic!("{bad}") };
    assert_eq!((why.offending, why.shortest), (read, true));
    verify_verdict(&zero_register(), &history, &bad).unwrap();
    assert!(bad.to_string().lines().count() < 50, "the report should be under 50 lines:\n{bad}");
}

#[test]
fn checker_accepts_2000_operations_in_10000_steps_and_rejects_a_bad_last_read_in_50000() {
    check_long_run(0, 10_000, 50_000);
}

#[test]
fn checker_decides_2000_operations_with_40_lost_replies_within_a_tenfold_step_budget() {
    let lost =
        long_run(2_000, 50).operations().iter().filter(|operation| operation.response().is_none()).count();
    assert!((35..=45).contains(&lost), "{lost}");
    check_long_run(50, 100_000, 500_000);
}

#[test]
fn checker_accepts_1000_operations_on_a_short_queue_within_5000_steps() {
    let mut random = Xoshiro256StarStar::seed_from_u64(1_000);
    let mut below = |n: u64| random.next_u64() % n;
    let plans = (0..1_000).map(|index| {
        let op = if below(3) == 0 { Enqueue(index) } else { Dequeue };
        let length = 10 + below(30);
        Plan {
            client: 0,
            start: index * 10,
            length,
            point: below(length + 1),
            op,
            delivery: Delivery::Returned,
        }
    });
    let history = run_atomically(&Queue::new(), &plans.collect::<Vec<_>>());
    let verdict = check(&Queue::new(), &history, 5_000);
    assert!(verdict.is_linearizable(), "{verdict}");
    verify_verdict(&Queue::new(), &history, &verdict).unwrap();
}

/// Generates a run of an atomic register with 8 sequential clients. Half of the operations are reads, and the
/// rest are writes of unique values and CAS operations. One in `lost` operations gets no response, and half
/// of those have no effect.
fn long_run(operations: usize, lost: u64) -> RegisterHistory {
    let mut random = Xoshiro256StarStar::seed_from_u64(2_000);
    let mut below = |n: u64| random.next_u64() % n;
    let mut free_at = [0_u64; 8];
    let mut plans = Vec::new();
    for value in 1..=operations as u64 {
        let client = (0..8).min_by_key(|client| free_at[*client]).expect("there are 8 clients");
        let start = free_at[client] + below(20);
        let length = 1 + below(100);
        let op = match below(4) {
            0 => Write(value),
            1 => Cas { expected: value - 1 - below(value.min(8)), new: value },
            _ => Read,
        };
        let delivery = match lost > 0 && below(lost) == 0 {
            true if below(2) == 0 => Delivery::RequestLost,
            true => Delivery::ReplyLost,
            false => Delivery::Returned,
        };
        plans.push(Plan { client: client as u32, start, length, point: below(length + 1), op, delivery });
        free_at[client] = start + length;
    }
    run_atomically(&zero_register(), &plans)
}

// ---------------------------------------------------------------------------------------------------------
// Runs of an atomic object

#[derive(Clone, Copy, Debug)]
enum Delivery {
    Returned,
    /// The operation had no effect, but the client cannot know that.
    RequestLost,
    /// The operation took effect, but the client cannot know that.
    ReplyLost,
    /// The operation had no effect, and the client knows that.
    Refused,
}

/// One operation of a generated run. Its linearization point is `point` µs after its start.
#[derive(Clone, Debug)]
struct Plan<Op> {
    client: u32,
    start: u64,
    length: u64,
    point: u64,
    op: Op,
    delivery: Delivery,
}

/// Applies the operations to one object in the order of their linearization points, and returns the history
/// that the clients observe.
fn run_atomically<S: Specification>(spec: &S, plans: &[Plan<S::Op>]) -> History<S::Op, S::Ret> {
    let mut by_point: Vec<usize> = (0..plans.len()).collect();
    by_point.sort_by_key(|index| (plans[*index].start + plans[*index].point, *index));
    let mut state = spec.initial();
    let mut rets: Vec<Option<S::Ret>> = vec![None; plans.len()];
    for index in by_point {
        if matches!(plans[index].delivery, Delivery::Returned | Delivery::ReplyLost) {
            rets[index] = Some(spec.apply(&mut state, &plans[index].op));
        }
    }
    history(plans.iter().zip(rets).map(|(plan, ret)| {
        let end = match (plan.delivery, ret) {
            (Delivery::Returned, Some(ret)) => Returned(plan.start + plan.length, ret),
            (Delivery::Refused, _) => Failed,
            _ => NoResponse,
        };
        Line(plan.client, plan.start, plan.op.clone(), end)
    }))
}

/// Returns a copy of the history in which the results of some completed operations are replaced.
fn corrupt<Op: Clone, Ret: Clone>(
    original: &History<Op, Ret>,
    corruptions: &[(usize, Ret)],
) -> History<Op, Ret> {
    history(original.operations().iter().enumerate().map(|(index, operation)| {
        let replacement =
            corruptions.iter().find(|(position, _)| position % original.len() == index).map(|(_, ret)| ret);
        let end = match &operation.outcome {
            Outcome::Responded { at, ret } => Returned(at.at_us, replacement.unwrap_or(ret).clone()),
            Outcome::NoResponse => NoResponse,
            Outcome::Failed => Failed,
        };
        Line(operation.client, operation.invoked.at_us, operation.op.clone(), end)
    }))
}

fn register_op() -> impl Strategy<Value = RegisterOp<u64>> {
    prop_oneof![
        3 => Just(Read),
        2 => (0..3_u64).prop_map(Write),
        1 => (0..3_u64, 0..3_u64).prop_map(|(expected, new)| Cas { expected, new }),
    ]
}

fn register_ret() -> impl Strategy<Value = RegisterRet<u64>> {
    prop_oneof![3 => (0..3_u64).prop_map(Value), 1 => Just(Written), 1 => any::<bool>().prop_map(Swapped)]
}

fn queue_op() -> impl Strategy<Value = QueueOp<u64>> {
    prop_oneof![(0..3_u64).prop_map(Enqueue), Just(Dequeue)]
}

fn queue_ret() -> impl Strategy<Value = QueueRet<u64>> {
    prop_oneof![4 => proptest::option::of(0..3_u64).prop_map(Dequeued), 1 => Just(Enqueued)]
}

fn plans<Op: Debug + Clone>(
    op: impl Strategy<Value = Op>,
    operations: usize,
    span_us: u64,
) -> impl Strategy<Value = Vec<Plan<Op>>> {
    let delivery = prop_oneof![
        7 => Just(Delivery::Returned),
        1 => Just(Delivery::RequestLost),
        1 => Just(Delivery::ReplyLost),
        1 => Just(Delivery::Refused),
    ];
    let plan = (0..6_u32, 0..span_us, 0..20_u64, 0..1_000_u64, op, delivery).prop_map(
        |(client, start, length, point, op, delivery)| {
            // An operation whose reply is lost has no response time, so it may take effect much later.
            let point =
                if matches!(delivery, Delivery::ReplyLost) { point % 60 } else { point % (length + 1) };
            Plan { client, start, length, point, op, delivery }
        },
    );
    proptest::collection::vec(plan, 1..=operations)
}

fn cases(cases: u32) -> ProptestConfig {
    ProptestConfig {
        cases,
        rng_seed: RngSeed::Fixed(1990),
        failure_persistence: None,
        ..ProptestConfig::default()
    }
}

fn accepts<S: Specification>(spec: &S, plans: &[Plan<S::Op>]) -> Result<(), TestCaseError> {
    let history = run_atomically(spec, plans);
    let verdict = check(spec, &history, BUDGET);
    prop_assert!(verdict.is_linearizable(), "{verdict}{history}");
    verify_verdict(spec, &history, &verdict).map_err(TestCaseError::fail)
}

/// Compares the checker with brute force on histories of up to 7 operations, some with corrupted results.
/// Linearizable and non-linearizable histories must both occur often.
fn agrees_with_brute_force<S: Specification>(
    spec: &S,
    op: impl Strategy<Value = S::Op>,
    ret: impl Strategy<Value = S::Ret>,
) {
    let histories = (plans(op, 7, 50), proptest::collection::vec((0..7_usize, ret), 0..3));
    let histories =
        histories.prop_map(|(plans, corruptions)| corrupt(&run_atomically(spec, &plans), &corruptions));
    let good = Cell::new(0);
    let bad = Cell::new(0);
    let outcome = TestRunner::new(cases(3_000)).run(&histories, |history| {
        let verdict = check(spec, &history, BUDGET);
        let refuted = |why| TestCaseError::fail(format!("{why}\n{verdict}{history}"));
        verify_verdict(spec, &history, &verdict).map_err(refuted)?;
        let whole = check(&Unsplit(spec), &history, BUDGET);
        prop_assert_eq!(
            verdict.is_linearizable(),
            whole.is_linearizable(),
            "splitting by key changed the verdict"
        );
        prop_assert_eq!(
            format!("{verdict:?}"),
            format!("{:?}", check(spec, &history, BUDGET)),
            "the verdict is not deterministic"
        );
        let count = if verdict.is_linearizable() { &good } else { &bad };
        count.set(count.get() + 1);
        Ok(())
    });
    outcome.unwrap_or_else(|failure| panic!("{failure}"));
    assert!(good.get() >= 500 && bad.get() >= 500, "{} good, {} bad", good.get(), bad.get());
}

#[test]
fn register_agrees_with_brute_force() {
    agrees_with_brute_force(&zero_register(), register_op(), register_ret());
}

#[test]
fn queue_agrees_with_brute_force() {
    agrees_with_brute_force(&Queue::new(), queue_op(), queue_ret());
}

#[test]
fn consensus_agrees_with_brute_force() {
    let op = prop_oneof![(0..3_u64).prop_map(ConsensusOp::Propose), Just(ConsensusOp::Learn)];
    agrees_with_brute_force(&Consensus::new(), op, proptest::option::of(0..3_u64));
}

#[test]
fn store_agrees_with_brute_force() {
    agrees_with_brute_force(&Keyed::new(zero_register()), (0..2_u8, register_op()), register_ret());
}

proptest! {
    #![proptest_config(cases(1_000))]

    #[test]
    fn atomic_register_is_accepted(plans in plans(register_op(), 40, 200)) {
        accepts(&zero_register(), &plans)?;
    }

    #[test]
    fn atomic_queue_is_accepted(plans in plans(queue_op(), 12, 100)) {
        accepts(&Queue::new(), &plans)?;
    }

    #[test]
    fn atomic_store_is_accepted(plans in plans((0..3_u8, register_op()), 40, 100)) {
        accepts(&Keyed::new(zero_register()), &plans)?;
    }
}

// ---------------------------------------------------------------------------------------------------------
// Recording

#[test]
fn recording_rejects_invalid_responses() {
    let mut other = History::<&str, u8>::new();
    let foreign = [other.invoke(1, 0, "a"), other.invoke(1, 0, "b")][1];

    let mut history = History::new();
    let id = history.invoke(1, 50, "read");
    let message = |result: Result<(), HistoryError>| result.expect_err("the event is invalid").to_string();
    assert_eq!(
        message(history.respond(foreign, 60, 7)),
        "cannot record a response at 60 µs for operation #1: the history has 1 operation, and none has this id"
    );
    assert_eq!(
        message(history.respond(id, 40, 7)),
        "cannot record a response at 40 µs for operation #0 of client c1: the operation was invoked later, at 50 µs"
    );
    assert_eq!(history.get(id).unwrap().outcome, Outcome::NoResponse, "a rejected response has no effect");
    history.respond(id, 60, 7).unwrap();
    assert_eq!(
        message(history.respond(id, 70, 7)),
        "cannot record a response at 70 µs for operation #0 of client c1: the operation already responded at 60 µs"
    );
    assert_eq!(
        message(history.fail(id)),
        "cannot record a failure for operation #0 of client c1: the operation already responded at 60 µs"
    );
    let id = history.invoke(2, 80, "read");
    history.fail(id).unwrap();
    assert_eq!(
        message(history.respond(id, 90, 7)),
        "cannot record a response at 90 µs for operation #1 of client c2: the operation already failed"
    );
}

#[test]
fn printed_history_is_aligned() {
    let history = register([
        Line(1, 0, Write(1), Returned(9, Written)),
        Line(12, 5, Cas { expected: 1, new: 2 }, NoResponse),
        Line(3, 1_000, Read, Failed),
        Line(2, 900, Read, Returned(1_100, Value(2))),
    ]);
    assert_eq!(
        history.to_string(),
        "c1      0..9    µs  Write(1)                     Written\n\
         c12     5..     µs  Cas { expected: 1, new: 2 }  no response (pending)\n\
         c2    900..1100 µs  Read                         Value(2)\n\
         c3   1000..     µs  Read                         failed (no effect)\n"
    );
    assert_eq!(RegisterHistory::new().to_string(), "no operations\n");
}

#[test]
fn history_round_trips_through_serde() {
    let mut history = register([
        Line(1, 0, Write(1), Returned(9, Written)),
        Line(2, 5, Write(2), NoResponse),
        Line(3, 7, Read, Failed),
    ]);
    let json = serde_json::to_string(&history).unwrap();
    assert!(
        json.starts_with(r#"[{"id":0,"client":1,"op":{"Write":1},"invoked":{"at_us":0,"place":0},"#),
        "{json}"
    );
    let mut again: RegisterHistory = serde_json::from_str(&json).unwrap();
    let bytes = postcard::to_vec(&history).unwrap();
    assert_eq!(postcard::from_bytes::<RegisterHistory>(&bytes).unwrap().to_string(), history.to_string());

    assert_eq!(again.operations(), history.operations());
    assert_eq!(
        again.invoke(1, 10, Read),
        history.invoke(1, 10, Read),
        "operation IDs continue after loading"
    );
    assert_eq!(again.operations().last(), history.operations().last());
}

#[test]
fn deserializing_rejects_invalid_histories() {
    let read = |json: &str| {
        serde_json::from_str::<History<u8, u8>>(json).expect_err("the history is invalid").to_string()
    };
    let operation = |id: u64, invoked: (u64, u64), responded: (u64, u64)| {
        format!(
            r#"{{"id":{id},"client":1,"op":0,"invoked":{{"at_us":{},"place":{}}},
                 "outcome":{{"responded":{{"at":{{"at_us":{},"place":{}}},"ret":0}}}}}}"#,
            invoked.0, invoked.1, responded.0, responded.1
        )
    };
    let one = operation(1, (0, 0), (9, 1));
    assert_eq!(
        read(&format!("[{one},{}]", operation(1, (0, 2), (9, 3)))),
        "invalid history: found operation #1 after operation #1; expected strictly increasing operation ids"
    );
    assert_eq!(
        read(&format!("[{one},{}]", operation(2, (0, 1), (9, 3)))),
        "invalid history: found two events with `place` 1; expected a unique `place` for every invocation and response"
    );
    assert_eq!(
        read(&format!("[{}]", operation(1, (5, 0), (4, 1)))),
        "cannot record a response at 4 µs for operation #1 of client c1: the operation was invoked later, at 5 µs"
    );
    assert_eq!(
        read(&format!("[{}]", operation(1, (5, 1), (5, 0)))),
        "invalid history: found the response of operation #1 recorded before its invocation; \
         expected a response to have a higher `place` than its invocation"
    );
}
