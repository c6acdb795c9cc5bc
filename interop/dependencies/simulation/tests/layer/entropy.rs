//! Random bytes and the order of hash maps follow the seed.

use crate::{outputs, run_alone};
use serde::Serialize;
use simnet::program::{Program, Programs, must_repeat, output};
use simnet::{Campaign, Sim, Trial, this_test};
use std::collections::{BTreeSet, HashSet};
use std::panic::catch_unwind;
use std::sync::Mutex;
use std::time::Duration;
use tokio::net::UdpSocket;
use tokio::time::sleep;

fn hash_order() -> Vec<u8> {
    (0..20).collect::<HashSet<u8>>().into_iter().collect()
}

fn random_bytes() -> Vec<u8> {
    let mut bytes = vec![0; 13];
    getrandom::fill(&mut bytes).expect("random bytes");
    bytes
}

fn random_bytes_from_syscall() -> Vec<u8> {
    let mut bytes = vec![0; 13];
    getrandom02::getrandom(&mut bytes).expect("random bytes");
    bytes
}

#[test]
fn each_source_repeats_with_its_seed_and_differs_between_seeds() {
    for source in [hash_order, random_bytes, random_bytes_from_syscall] {
        let run = |trial: &Trial| run_alone(trial, move || async move { output(source()) });
        must_repeat(3, run);

        let seen = Mutex::new(BTreeSet::new());
        Campaign::new(this_test!()).seeds(10).run(|trial| {
            let sim = run(trial);
            seen.lock().expect("no panic").insert(outputs::<Vec<u8>>(&sim));
            sim
        });
        assert_eq!(seen.into_inner().expect("no panic").len(), 10);
    }
}

#[test]
fn random_bytes_outside_a_run_are_real() {
    let after_a_run = || {
        run_alone(&Trial::new(1, false), async || output(random_bytes()));
        random_bytes()
    };
    assert_ne!(after_a_run(), after_a_run());
}

/// An output that a trace stores as a JSON object, which contains a hash map.
#[derive(Debug, Serialize)]
struct Round {
    order: Vec<u8>,
}

/// Sends a datagram and outputs a hash order 20 times, and then panics if the last order starts with a small number.
fn rounds(trial: &Trial) -> Sim<Program> {
    let mut programs = Programs::new();
    programs.node("receiver", async || sleep(Duration::from_secs(1)).await);
    programs.node("sender", async || {
        let socket = UdpSocket::bind("0.0.0.0:0").await.expect("a port");
        for _ in 0..20 {
            _ = socket.send_to(&hash_order(), "receiver:9").await;
            output(Round { order: hash_order() });
            sleep(Duration::from_millis(1)).await;
        }
        let first = hash_order()[0];
        assert!(first >= 4, "the first element is large: it is {first}");
    });
    let mut sim = trial.sim(programs.cluster());
    sim.run_for(Duration::from_secs(1));
    sim
}

#[test]
fn recording_a_trace_does_not_change_the_order_of_hash_maps() {
    Campaign::new(this_test!()).seeds(5).must_repeat(rounds);
}

#[test]
fn a_failure_that_depends_on_hash_order_is_shrunk() {
    let campaign = || Campaign::new(this_test!()).seeds(30).run(rounds);
    let panic = catch_unwind(campaign).expect_err("a failing seed");
    let report = panic.downcast_ref::<String>().expect("a message");
    assert!(report.starts_with("rule broken: the first element is large"), "{report}");
    assert!(report.contains("replay: SIMNET_SEED="), "{report}");
    assert!(report.contains("scenario: "), "{report}");
}
