//! `messages rounds`: a histogram of the rounds that Ben-Or's algorithm needs in fault-free runs. Provided code.

use super::LAB;
use anyhow::bail;
use messages::ben_or::{Bit, MAX_PROCESSES, Roles};
use simnet::Trial;
use simnet::lab::{Setup, TestCase};
use simnet::report::print_line;
use std::collections::BTreeMap;
use std::process::ExitCode;

#[derive(clap::Args)]
pub struct Arguments {
    /// The number of processes. Their initial values alternate between 0 and 1. They tolerate the maximum
    /// number of crashes, but none occurs.
    #[arg(long, default_value_t = 3)]
    processes: usize,
    /// The number of seeds to run, starting at 0.
    #[arg(long, default_value_t = 10_000)]
    seeds: u64,
}

/// The width of the longest bar, in characters.
const MAX_BAR_WIDTH: u64 = 50;

/// Runs all seeds, and prints how many of them finished in each round.
pub fn rounds(arguments: &Arguments) -> anyhow::Result<ExitCode> {
    if arguments.processes > MAX_PROCESSES {
        bail!("--processes must be 2–{MAX_PROCESSES}, got {}", arguments.processes);
    }
    let values: Vec<Bit> = [Bit::Zero, Bit::One].into_iter().cycle().take(arguments.processes).collect();
    let roles = Roles::beginning_with(&values);
    roles.check().map_err(anyhow::Error::msg)?;
    let test_case = TestCase::fault_free(roles);
    let mut seeds_by_round: BTreeMap<u32, u64> = BTreeMap::new();
    for seed in 0..arguments.seeds {
        *seeds_by_round.entry(last_decision(&test_case, seed)?).or_default() += 1;
    }
    print_line(format_args!(
        "{LAB}: {}, {} fault-free seeds: the round of the last decision",
        test_case.setup, arguments.seeds
    ))?;
    let max_count = seeds_by_round.values().copied().max().unwrap_or(1);
    for (round, seeds) in &seeds_by_round {
        let bar = "█".repeat((seeds * MAX_BAR_WIDTH).div_ceil(max_count) as usize);
        print_line(format_args!("{round:>4} {seeds:>7}  {bar}"))?;
    }
    Ok(ExitCode::SUCCESS)
}

/// Runs one seed, and returns the round in which the last process decides.
fn last_decision(test_case: &TestCase<Roles>, seed: u64) -> anyhow::Result<u32> {
    let roles = &test_case.setup;
    let mut sim = test_case.begin(&Trial::new(seed, false));
    let done = sim.run_until(roles.liveness_timeout(), test_case.when_done());
    if let Some(violation) = sim.violation() {
        bail!("seed {seed}: {violation}");
    }
    if !done {
        bail!(
            "seed {seed}: some process has not decided within {:?} of virtual time",
            roles.liveness_timeout()
        );
    }
    Ok(sim.outputs().iter().map(|timed| timed.output.round).max().unwrap_or(0))
}
