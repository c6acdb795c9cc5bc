//! Measures the share of seeds that repeat, and the cost of a seed. interop/README.md has the results.

use simnet::campaign::TestId;
use simnet::program::Program;
use simnet::{Campaign, Sim, Trial, Violation, this_test};

const SEEDS: u64 = 200;

/// Returns the CPU time of this process and its finished children, in milliseconds.
fn cpu_ms() -> u64 {
    let stat = std::fs::read_to_string("/proc/self/stat").expect("Linux");
    let (_, fields) = stat.rsplit_once(')').expect("the program's name");
    let times = fields.split_whitespace().skip(11).take(4);
    times.map(|ticks| 10 * ticks.parse::<u64>().expect("a number")).sum()
}

fn measure(id: TestId, storm: fn(&Trial) -> Sim<Program>) {
    // A violation is the only way for a run in another process to report a value.
    let report_hash = |trial: &Trial| {
        let mut sim = storm(trial);
        assert_eq!(sim.violation(), None);
        sim.violate(Violation::new("hash", "", sim.hash().to_string()));
        sim
    };
    let campaign = || Campaign::new(id.clone()).seeds(SEEDS);

    for (mode, campaign) in
        [("fresh processes", campaign().in_fresh_processes()), ("new threads", campaign())]
    {
        let start_ms = cpu_ms();
        let first = campaign.explore(report_hash).failures;
        let cost_us = 1_000 * (cpu_ms() - start_ms) / SEEDS;
        let second = campaign.explore(report_hash).failures;

        let violations = first.iter().filter(|failure| failure.violation.rule != "hash").count();
        let repeated = first.iter().zip(&second).filter(|(first, second)| first == second).count();
        println!("{mode}: {repeated} of {SEEDS} repeat, {cost_us} µs per seed, {violations} violations");
    }
}

#[test]
#[ignore = "a measurement"]
fn zeromq() {
    measure(this_test!(), crate::zeromq::storm);
}

#[test]
#[ignore = "a measurement"]
fn tungstenite() {
    measure(this_test!(), crate::tungstenite::storm);
}

#[test]
#[ignore = "a measurement"]
fn chitchat() {
    measure(this_test!(), crate::chitchat::storm);
}
