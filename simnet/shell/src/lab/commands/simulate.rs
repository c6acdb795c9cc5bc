//! The `simulate` command, which runs a campaign (one simulation with random faults per seed) and reports its
//! coverage, violations and speed.

use super::shell::{Protocol, Shell};
use indicatif::{ProgressBar, ProgressStyle};
use simnet_core::campaign::{Campaign, Report, TestId, parse_seed};
use simnet_core::report::{INVARIANT_VIOLATED, UNDECIDED, print_line, real_us_since, wall_clock};
use simnet_core::shard::{Shard, Summary};
use simnet_core::text::plural;
use std::process::ExitCode;
use std::time::Duration;

/// The number of rounds in a `--speedup` measurement. It is odd, so that there is a unique median.
const ROUNDS: usize = 5;

#[derive(clap::Args, Clone)]
pub(crate) struct Arguments {
    /// The protocol to simulate [default: the lab's first]
    #[arg(long)]
    protocol: Option<String>,
    /// The number of seeds to run, starting at seed 0
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u64).range(1..))]
    seeds: u64,
    /// Run only this seed, whatever --seeds and --shard say
    #[arg(long, env = "SIMNET_SEED", value_parser = parse_seed, allow_hyphen_values = true)]
    seed: Option<u64>,
    /// The number of worker threads [default: one per core]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=256))]
    threads: Option<u16>,
    /// Measure the parallel speedup: run the seeds 5 times each on one thread and on all threads, and print
    /// the medians
    #[arg(long)]
    speedup: bool,
    /// Run only one shard of the seeds, such as 0/4 (the first of four). Combine the shards with
    /// `cargo course merge`
    #[arg(long, value_name = "INDEX/COUNT", default_value_t = Shard::WHOLE, hide_default_value = true, conflicts_with = "speedup")]
    shard: Shard,
    /// Print the summary as one JSON object on the last line, for `cargo course merge`
    #[arg(long)]
    json: bool,
}

/// Runs the campaign and prints its coverage goals, faults, messages, and any violations with their seeds.
pub(crate) fn simulate(shell: &Shell, arguments: &Arguments) -> anyhow::Result<ExitCode> {
    let arguments = match arguments.seed {
        Some(_) => &Arguments { seeds: 1, shard: Shard::WHOLE, ..arguments.clone() },
        None => arguments,
    };
    let protocol = shell.find(arguments.protocol.as_deref())?;
    let id = TestId { lab: shell.lab.to_string(), test: protocol.storm_test.to_string() };
    let run = |threads| campaign(protocol, &id, arguments, threads);
    let report = if arguments.speedup {
        measure_speedup(&run, arguments.threads)?
    } else {
        let (report, took_us) = run(arguments.threads);
        let seeds = match arguments.seed {
            Some(seed) => format!("seed {seed}"),
            None => plural(report.seeds, "seed"),
        };
        print_line(format_args!("{seeds} in {}", format_rate(&report, took_us)))?;
        report
    };
    if arguments.json {
        print_line(serde_json::to_string(&Summary::new(&id, arguments.seeds, arguments.shard, &report))?)?;
    } else {
        print_line(format_args!("\n{report}"))?;
        for (_, seeds) in report.by_rule() {
            print_line(format_args!("  {}", id.replay_command(seeds[0])))?;
        }
    }

    let status = if !report.failures.is_empty() {
        INVARIANT_VIOLATED
    } else if !report.unknown.is_empty() {
        UNDECIDED
    } else {
        0
    };
    Ok(ExitCode::from(status))
}

/// Runs all seeds alternately on one thread and on all threads. Prints the median times and the median of the
/// per-round speedups, because a machine's speed varies over time.
fn measure_speedup(
    run: &dyn Fn(Option<u16>) -> (Report, u64),
    threads: Option<u16>,
) -> anyhow::Result<Report> {
    let mut serial_us = Vec::new();
    let mut parallel_us = Vec::new();
    let mut hundredths = Vec::new();
    let report = loop {
        let (_, by_one_us) = run(Some(1));
        let (report, by_all_us) = run(threads);
        serial_us.push(by_one_us);
        parallel_us.push(by_all_us);
        hundredths.push(by_one_us * 100 / by_all_us.max(1));
        if serial_us.len() == ROUNDS {
            break report;
        }
    };
    let serial = format_rate(&report, median(serial_us));
    let ratio = median(hundredths);
    let ratio = format!("{}.{:02}", ratio / 100, ratio % 100);
    print_line(format_args!(
        "{} in {}",
        plural(report.seeds, "seed"),
        format_rate(&report, median(parallel_us))
    ))?;
    print_line(format_args!("one thread: {serial}; speedup {ratio} (medians of {ROUNDS} rounds)"))?;
    Ok(report)
}

/// Returns the median of an odd number of values.
fn median(mut values: Vec<u64>) -> u64 {
    values.sort_unstable();
    simnet_core::report::percentile(&values, 50).expect("there is a value")
}

/// Simulates every selected seed, and returns the report and the wall-clock duration in microseconds.
fn campaign(protocol: &Protocol, id: &TestId, arguments: &Arguments, threads: Option<u16>) -> (Report, u64) {
    let Arguments { seeds, shard, .. } = *arguments;
    let style =
        ProgressStyle::with_template("{bar:40} {human_pos} of {human_len} seeds, {per_sec:0}, {eta} left");
    let bar = ProgressBar::new(shard.len(seeds)).with_style(style.expect("the template is valid"));
    bar.enable_steady_tick(Duration::from_millis(200));
    let progress = |done: u64, _total: u64| {
        if done.is_multiple_of(256) {
            bar.set_position(done);
        }
    };
    let mut campaign = Campaign::new(id.clone()).seeds(seeds).shard(shard).progress(&progress);
    if arguments.seed.is_some() {
        campaign = campaign.fixed_seeds(arguments.seed, 1);
    }
    if let Some(threads) = threads {
        campaign = campaign.threads(threads.into());
    }
    let started = wall_clock();
    let report = campaign.explore_test(&protocol.storm);
    let took_us = real_us_since(started);
    bar.finish_and_clear();
    (report, took_us)
}

fn format_rate(report: &Report, took_us: u64) -> String {
    let per_second = u128::from(report.seeds) * 1_000_000 / u128::from(took_us.max(1));
    format!("{}.{:02} s ({per_second} per second)", took_us / 1_000_000, took_us % 1_000_000 / 10_000)
}
