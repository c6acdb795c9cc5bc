//! Measures how long storms and the adversarial search take to find a safety violation in lab 10 or lab 13.
//!
//! `compare_search.py` runs it once for each wrong solution. It prints one JSON object, and needs Linux.

use serde_json::{Value, json};
use simnet::adversary::{Adversary, AnyTarget, EVENTS_PER_SEED, Finding, events_of_seed};
use simnet::lab::Setup;
use simnet::random::Purpose;
use simnet::sim::Run;
use simnet::{Random, Trial, this_test};
use std::process::ExitCode;

/// The budget of each method. It is that of lab 13's four search tests together.
const MAX_EVENTS: u64 = 6_000_000;
/// The first seed of each method. It is not among those on which the search was tuned.
const FIRST_SEED: u64 = 1_000_000;
/// Parts of the names of the limits on a run's resources, which are not safety properties.
const LIMITS: [&str; 2] = ["event limit", "is bounded"];

/// Formats the cost of one method. `rule` is the violated invariant, if the method has found one.
fn attempt(events: u64, cpu_us: u64, rule: Option<String>) -> Value {
    json!({"events": events, "cpu_us": cpu_us, "rule": rule})
}

/// Returns the CPU time that this thread has used, in microseconds.
fn cpu_us() -> u64 {
    let counters = std::fs::read_to_string("/proc/thread-self/schedstat").expect("this program needs Linux");
    let nanoseconds = counters.split_whitespace().next().and_then(|number| number.parse::<u64>().ok());
    nanoseconds.expect("the file starts with a number") / 1_000
}

/// Runs storms until one violates a safety property, or the budget is spent.
fn storms(storm: fn(&Trial) -> Box<dyn Run>) -> Value {
    let start = cpu_us();
    let mut events = 0;
    let mut rule = None;
    for seed in FIRST_SEED.. {
        let run = storm(&Trial::new(seed, false));
        let results = run.results();
        events += results.events;
        if let Some(violation) = results.violation
            && !results.liveness_failed
            && !LIMITS.iter().any(|limit| violation.rule.contains(limit))
        {
            rule = Some(violation.rule.clone());
        }
        if rule.is_some() || events >= MAX_EVENTS {
            break;
        }
    }
    attempt(events, cpu_us() - start, rule)
}

/// Searches as `cargo course search` does, on one thread. The time includes the replay of the violation.
fn search(target: fn(u64) -> AnyTarget) -> Value {
    let start = cpu_us();
    let finding =
        Adversary::new(this_test!()).events(MAX_EVENTS).first_seed(FIRST_SEED).threads(1).find(&target);
    let cpu_us = cpu_us() - start;

    match finding {
        Finding::Violation { seed, violation } => {
            let events = (seed - FIRST_SEED) * EVENTS_PER_SEED + events_of_seed(&target(seed), seed);
            attempt(events, cpu_us, Some(violation.rule))
        }
        Finding::Nothing { events } => attempt(events, cpu_us, None),
        Finding::Unknown { seed, why } => panic!("seed {seed}: {why}"),
    }
}

fn target<S: Setup>(seed: u64) -> AnyTarget {
    S::draw_for_search(&mut Random::new(seed, Purpose::Swarm)).target().into()
}

fn compare(storm: fn(&Trial) -> Box<dyn Run>, target: fn(u64) -> AnyTarget) -> ExitCode {
    println!("{}", json!({"storms": storms(storm), "search": search(target)}));
    ExitCode::SUCCESS
}

fn main() -> ExitCode {
    match std::env::args().nth(1).as_deref() {
        Some("10") => compare(|trial| Box::new(raft::setup::storm(trial)), target::<raft::setup::Roles>),
        Some("13") => {
            compare(|trial| Box::new(judge::storm(trial)), target::<judge::setup::Lab<judge::design::Node>>)
        }
        _ => {
            eprintln!("usage: first_violation 10|13");
            ExitCode::from(2)
        }
    }
}
