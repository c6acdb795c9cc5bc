//! Compares the states per second of simnet's model checker with a Paxos written for stateright's actor
//! layer.
//!
//! - `cargo bench -p peers --bench checked`: the full table
//! - `cargo bench -p peers --bench checked -- --test`: a smoke test with one round
//!
//! Both use stateright's single-threaded breadth-first search. Rounds are interleaved and ratios are computed
//! within a round, so a busy machine slows both sides equally.
//!
//! Each side is used idiomatically, so the models differ:
//! - **simnet** checks lab 07's `Process` as students write it: 3 acceptors, 2 proposers with 2 ballots each,
//!   any number of duplicates, timers that can fire at any time, and 9 invariants. It memoizes each node's
//!   transitions and discards obsolete messages. It runs with and without symmetry reduction, which costs
//!   more per state but visits fewer states.
//! - **stateright**'s example (`examples/paxos.rs` in its repository) is a register with 3 servers and 2
//!   clients, at-most-once delivery, one ballot per request, and a linearizability tester in each state. The
//!   example is not a library, so `register.rs` reimplements it.
//!
//! The result therefore compares two searches of two different models.

#![allow(clippy::float_arithmetic, reason = "rates and ratios are only printed")]
#![allow(clippy::disallowed_types, reason = "a benchmark reads the real clock")]
#![allow(clippy::disallowed_methods, reason = "a benchmark reads the real clock")]

mod register;
#[path = "../stats.rs"]
mod stats;

use paxos::rules::Invariants;
use paxos::{Message, Node, Roles, Timeouts, Value, View};
use simnet::Observe;
use simnet::checked::{Duplicates, Question};
use stateright::{Checker, Model};
use std::time::Instant;

const ROUNDS: usize = 9;

/// The size and duration of one search.
#[derive(Clone, Copy)]
struct Search {
    states: usize,
    unique: usize,
    seconds: f64,
}

fn timed(search: impl FnOnce() -> (usize, usize)) -> Search {
    let started = Instant::now();
    let (states, unique) = search();
    Search { states, unique, seconds: started.elapsed().as_secs_f64() }
}

fn ours(symmetric: bool) -> Search {
    let values: Vec<Value> = ["red", "blue"].map(Value::from).to_vec();
    let roles = Roles::new(2, 3, 0, &[], Timeouts::default());
    let mut cluster = roles.cluster();
    let client = cluster.outsider("c");
    let mut question = Question::new(&cluster, Invariants::new(&roles.acceptors(), &values))
        .with_duplicates(Duplicates::Any)
        .within(|node: &Node| !matches!(node.view(), View::Proposer { round: 3.., ballot: Some(_), .. }));
    if symmetric {
        question = question.with_symmetry(&[&roles.acceptors()]);
    }
    for (proposer, value) in roles.proposers().into_iter().zip(values) {
        question = question.with_request(client, proposer, Message::Request { value });
    }
    timed(|| {
        let answer = question.check("07-paxos", "speed");
        assert!(answer.complete && answer.broken.is_none() && answer.asymmetry.is_none());
        (answer.states, answer.unique_states)
    })
}

fn theirs(clients: usize) -> Search {
    timed(|| {
        let checker = register::model(3, clients).checker().spawn_bfs().join();
        checker.assert_properties();
        (checker.state_count(), checker.unique_state_count())
    })
}

fn main() {
    let rounds = if stats::is_full_run() { ROUNDS } else { 1 };
    let mut runs: Vec<[Search; 3]> = Vec::new();
    for _ in 0..rounds {
        runs.push([ours(false), ours(true), theirs(2)]);
    }
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    println!(
        "Thousands of states per second, one thread; ratio = simnet : stateright's actors. {cores} cores, {rounds} rounds."
    );
    println!(" search                                states    unique  k/s median  unique k/s  ratio median");
    let names =
        ["simnet, no symmetry reduction", "simnet, symmetry reduction", "stateright's actors, register"];
    for (index, name) in names.iter().enumerate() {
        let of = |value: &dyn Fn(&[Search; 3]) -> f64| stats::median(runs.iter().map(value));
        let rate = |search: &Search| search.states as f64 / search.seconds / 1e3;
        let unique = of(&|run| run[index].unique as f64 / run[index].seconds / 1e3);
        let ratio = of(&|run| rate(&run[index]) / rate(&run[2]));
        let first = &runs[0][index];
        println!(
            " {name:<33} {:>10} {:>9} {:>11.0} {unique:>11.0} {ratio:>13.1}",
            first.states,
            first.unique,
            of(&|run| rate(&run[index]))
        );
    }
}
