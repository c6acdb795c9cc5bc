//! The `search` command, which runs the adversarial search on clusters that the lab generates.

use super::shell::Shell;
use crate::lab::commands::shell::Clusters;
use crate::lab::execution::erased_setup::ErasedSetup;
use anyhow::{Context, bail};
use indicatif::{ProgressBar, ProgressStyle};
use serde_json::{Value, json};
use simnet_core::adversary::{Adversary, Counterexample, EVENTS_PER_SEED, Finding};
use simnet_core::campaign::{TestId, failures_dir, parse_seed};
use simnet_core::page::{self, Explained};
use simnet_core::report::{INVARIANT_VIOLATED, UNDECIDED, print_line};
use simnet_core::text::{self, plural};
use simnet_core::trace::Trace;
use simnet_core::{Violation, diagram, panics};
use std::io::Write;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

/// The height of the diagram of a counterexample, in lines.
const DIAGRAM_LINES: usize = 60;

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// The protocol to search [default: the lab's first]
    #[arg(long)]
    protocol: Option<String>,
    /// The budget. Each seed is a separate search of 20,000 events
    #[arg(long, default_value_t = 30_000_000, value_parser = clap::value_parser!(u64).range(1..=1_000_000_000_000))]
    events: u64,
    /// The seed to start at
    #[arg(long, value_name = "SEED", default_value_t = 0, value_parser = parse_seed)]
    first_seed: u64,
    /// Search only this seed
    #[arg(long, value_parser = parse_seed, conflicts_with_all = ["events", "first_seed"])]
    seed: Option<u64>,
    /// The number of worker threads [default: one per core]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=256))]
    threads: Option<u16>,
    /// Print the result as one JSON object
    #[arg(long)]
    json: bool,
}

/// The result of the command.
struct Report {
    status: u8,
    json: Value,
    text: String,
}

/// Searches until the budget is spent or an invariant is violated, and prints the result.
pub(crate) fn search(shell: &Shell, arguments: &Arguments) -> anyhow::Result<ExitCode> {
    let protocol = shell.find(arguments.protocol.as_deref())?;
    let Some(clusters) = protocol.searched else {
        bail!("the protocol `{}` has no adversarial search; next: {} simulate", protocol.name, shell.name);
    };
    crate::lab::execution::tool::exit_when_tool_dies();
    let search = SearchCommand { shell, protocol: protocol.name, clusters, setup: (protocol.small)() };

    let report = match search.find(arguments) {
        Finding::Nothing { events } => Report {
            status: 0,
            json: json!({"result": "none", "events": events}),
            text: format!(
                "no violation in {}\nThe search samples schedules, so this is not a proof.",
                plural(events, "event")
            ),
        },
        Finding::Unknown { seed, why } => Report {
            status: UNDECIDED,
            json: json!({"result": "unknown", "seed": seed, "unknown": why}),
            text: format!("unknown: {why}\n  seed: {seed}"),
        },
        Finding::Violation { seed, violation } => search.explain(seed, violation)?,
    };
    if arguments.json {
        print_line(report.json)?;
    } else {
        print_line(report.text.trim_end())?;
    }
    Ok(ExitCode::from(report.status))
}

struct SearchCommand<'a> {
    shell: &'a Shell,
    protocol: &'static str,
    clusters: Clusters,
    /// Any cluster of the protocol, for its labels.
    setup: Box<dyn ErasedSetup>,
}

impl SearchCommand<'_> {
    fn find(&self, arguments: &Arguments) -> Finding {
        let first_seed = arguments.seed.unwrap_or(arguments.first_seed);
        let events = if arguments.seed.is_some() { EVENTS_PER_SEED } else { arguments.events };

        let style = ProgressStyle::with_template("{bar:40} {human_pos} of {human_len} events, {eta} left");
        let bar = ProgressBar::new(events.next_multiple_of(EVENTS_PER_SEED));
        bar.set_style(style.expect("the template is valid"));
        bar.enable_steady_tick(Duration::from_millis(200));
        let progress = |_done: u64, _total: u64| bar.inc(EVENTS_PER_SEED);

        let id = TestId { lab: self.shell.lab.to_owned(), test: "search".to_owned() };
        let mut adversary = Adversary::new(id).events(events).first_seed(first_seed).progress(&progress);
        if let Some(threads) = arguments.threads {
            adversary = adversary.threads(threads.into());
        }
        let finding = adversary.find(&self.clusters.target);
        bar.finish_and_clear();
        finding
    }

    /// Shrinks the violation of `seed`, and writes its files.
    fn explain(&self, seed: u64, violation: Violation) -> anyhow::Result<Report> {
        let number = self.shell.lab.split('-').next().unwrap_or_default();
        let mut replay = format!("cargo course search {number} --seed {seed}");
        if self.shell.protocols.len() > 1 {
            replay += &format!(" --protocol {}", self.protocol);
        }

        let shrink =
            || Counterexample::of(&(self.clusters.target)(seed), seed, &violation.rule, self.shell.lab);
        let Ok(Some(counterexample)) = panics::quietly(shrink) else {
            return Ok(Report {
                status: INVARIANT_VIOLATED,
                text: format!(
                    "{violation}\n  seed: {seed}\nThe run could not be shrunk, so it has no scenario."
                ),
                json: json!({"result": "violation", "seed": seed, "violation": violation}),
            });
        };
        let trace = self.setup.labeled(counterexample.trace.clone());
        let (scenario, page) = self.write_files(seed, &counterexample, &trace, &replay)?;

        let violation = &counterexample.violation;
        let options = diagram::Options { max_lines: Some(DIAGRAM_LINES), ..diagram::Options::default() };
        let text = format!(
            "The run has been shrunk to {}.\n\n{}\n{violation}\n  seed: {seed}\n  replay: {replay}\n  scenario: {}\n  \
             explore: cargo course explore {}\n  page: {}",
            plural(counterexample.scenario.len() as u64, "step"),
            diagram::render(&trace.for_diagram(), &options),
            scenario.display(),
            text::quoted(&scenario),
            page.display(),
        );
        let json = json!({
            "result": "violation",
            "seed": seed,
            "violation": violation,
            "scenario": scenario.to_string_lossy(),
            "page": page.to_string_lossy(),
        });
        Ok(Report { status: INVARIANT_VIOLATED, json, text })
    }

    /// Writes the scenario, the trace and the page of `counterexample`. Returns the paths of the scenario and the
    /// page.
    fn write_files(
        &self,
        seed: u64,
        counterexample: &Counterexample,
        trace: &Trace,
        replay: &str,
    ) -> anyhow::Result<(PathBuf, PathBuf)> {
        let stem = failures_dir(self.shell.lab).join(format!("search-{seed}"));
        let scenario_path = stem.with_extension("txt");
        let page_path = stem.with_extension("html");
        let scenario =
            counterexample.scenario_in(self.shell.lab, self.protocol, (self.clusters.roles)(seed)?);

        text::write(&scenario_path, |file| write!(file, "{scenario}"))
            .and_then(|()| trace.save(&stem.with_extension("jsonl")))
            .and_then(|()| page::write(&Explained::of(trace).replayed_by(replay), &page_path))
            .with_context(|| format!("could not write {}.*; next: {replay}", stem.display()))?;
        Ok((scenario_path, page_path))
    }
}
