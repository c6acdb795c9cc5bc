//! `simulate`: a campaign of storms, with the situations that it reached, the rules that broke, and its speed.

use super::shell::{Protocol, Shell};
use indicatif::{ProgressBar, ProgressStyle};
use simnet_core::campaign::{Campaign, Report, TestId};
use simnet_core::report::{BROKEN, UNDECIDED, real_us_since, say, wall_clock};
use simnet_core::shard::{Shard, Summary};
use std::process::ExitCode;
use std::time::Duration;

/// Rounds of a comparison. An odd number.
const ROUNDS: usize = 5;

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// The protocol
    #[arg(long)]
    protocol: Option<String>,
    /// The number of seeds, from 0 on
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u64).range(1..))]
    seeds: u64,
    /// The number of threads [default: one for each core]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=256))]
    threads: Option<u16>,
    /// Run the seeds five times by one thread and by all in turn, and print how much faster all are: medians, since a machine's speed varies
    #[arg(long)]
    speed_up: bool,
    /// Run only this part of the seeds, such as 0/4, the first of four: other machines run the others, and `cargo course merge` adds them up
    #[arg(long, value_name = "INDEX/COUNT", default_value_t = Shard::WHOLE, hide_default_value = true, conflicts_with = "speed_up")]
    shard: Shard,
    /// Print the summary as one JSON object on the last line, for `cargo course merge`
    #[arg(long)]
    json: bool,
}

/// Runs the seeds and prints a summary: situations, faults, messages, and the rules they broke with their seeds.
pub(super) fn simulate(shell: &Shell, arguments: &Arguments) -> anyhow::Result<ExitCode> {
    let protocol = shell.find(arguments.protocol.as_deref())?;
    let id = TestId { lab: shell.lab.to_string(), test: protocol.storm_test.to_string() };
    let run = |threads| campaign(protocol, &id, arguments, threads);
    let report = if arguments.speed_up {
        compare(&run, arguments.threads)?
    } else {
        let (report, took_us) = run(arguments.threads);
        say(format_args!("{} seeds in {}", report.seeds, pace(&report, took_us)))?;
        report
    };
    if arguments.json {
        say(serde_json::to_string(&Summary::new(&id, arguments.seeds, arguments.shard, &report))?)?;
    } else {
        say(format_args!("\n{report}"))?;
        for (_, seeds) in report.by_rule() {
            say(format_args!("  {}", id.replay_command(seeds[0])))?;
        }
    }
    Ok(ExitCode::from(match (report.failures.is_empty(), report.unknown.is_empty()) {
        (false, _) => BROKEN,
        (true, false) => UNDECIDED,
        (true, true) => 0,
    }))
}

/// The campaign by all threads and by one in turn: prints the medians of the times, and of the ratios within a round.
fn compare(run: &dyn Fn(Option<u16>) -> (Report, u64), threads: Option<u16>) -> anyhow::Result<Report> {
    let (mut alone_us, mut together_us, mut hundredths) = (Vec::new(), Vec::new(), Vec::new());
    let report = loop {
        let (_, by_one_us) = run(Some(1));
        let (report, by_all_us) = run(threads);
        alone_us.push(by_one_us);
        together_us.push(by_all_us);
        hundredths.push(by_one_us * 100 / by_all_us.max(1));
        if alone_us.len() == ROUNDS {
            break report;
        }
    };
    let (alone, ratio) = (pace(&report, median(alone_us)), median(hundredths));
    let ratio = format!("{}.{:02}", ratio / 100, ratio % 100);
    say(format_args!("{} seeds in {}", report.seeds, pace(&report, median(together_us))))?;
    say(format_args!("by one thread {alone}: a speed-up of {ratio}; medians of {ROUNDS} rounds"))?;
    Ok(report)
}

/// The median. There is an odd number of values.
fn median(mut values: Vec<u64>) -> u64 {
    values.sort_unstable();
    values[values.len() / 2]
}

/// The campaign, and how long it took, in microseconds.
fn campaign(protocol: &Protocol, id: &TestId, arguments: &Arguments, threads: Option<u16>) -> (Report, u64) {
    let Arguments { seeds, shard, .. } = *arguments;
    let style =
        ProgressStyle::with_template("{bar:40} {human_pos} of {human_len} seeds, {per_sec}, {eta} left");
    let bar = ProgressBar::new(shard.len(seeds)).with_style(style.expect("the template is valid"));
    bar.enable_steady_tick(Duration::from_millis(200));
    let progress = |done: u64, _total: u64| {
        if done.is_multiple_of(256) {
            bar.set_position(done);
        }
    };
    let mut campaign = Campaign::new(id.clone()).seeds(seeds).shard(shard).progress(&progress);
    if let Some(threads) = threads {
        campaign = campaign.threads(threads.into());
    }
    let begun = wall_clock();
    let report = campaign.explore_test(&protocol.storm);
    let took_us = real_us_since(begun);
    bar.finish_and_clear();
    (report, took_us)
}

fn pace(report: &Report, took_us: u64) -> String {
    let per_second = u128::from(report.seeds) * 1_000_000 / u128::from(took_us.max(1));
    format!("{}.{:02} s ({per_second} a second)", took_us / 1_000_000, took_us % 1_000_000 / 10_000)
}
