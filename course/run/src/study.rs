//! The flags that turn a run into a study: repeated runs and parameter sweeps. The `course` package executes
//! studies.

use crate::sweep::Sweep;
use simnet::delay::parse_us;
use simnet::lab::measure::Scale;
use std::path::PathBuf;

/// The maximum number of runs (seeds) for one combination of parameter values.
pub const MAX_RUNS: u32 = 10_000;

/// The command-line flags that configure a study.
#[derive(clap::Args)]
#[command(group(clap::ArgGroup::new("figure").multiple(true)))]
pub struct Flags {
    /// The number of runs, with consecutive seeds [default: in a study, the experiment's `measure.runs`, or else 1]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=i64::from(MAX_RUNS)), help_heading = "Studies")]
    pub runs: Option<u32>,
    /// Run with each of these values for an experiment key, `world` or `transport`, as in
    /// `roles.members=3,5,7`. Repeat the flag to run all combinations
    #[arg(long, value_name = "KEY=VALUES", help_heading = "Studies")]
    pub sweep: Vec<Sweep>,
    /// Save each run as a row of this CSV file. Repeating the command resumes an interrupted study
    #[arg(long, value_name = "FILE", help_heading = "Studies")]
    pub csv: Option<PathBuf>,
    /// Resume a study although the program has changed, and count the rows of its earlier versions
    #[arg(long, requires = "csv", help_heading = "Studies")]
    pub reuse_outdated: bool,
    /// Show the 95% confidence interval of each median instead of the interquartile range. It needs at least 6 runs
    #[arg(long, help_heading = "Studies")]
    pub confidence: bool,
    /// Plot the medians and their spread as SVG
    #[arg(long, value_name = "FILE", group = "figure", help_heading = "Figures")]
    pub plot: Option<PathBuf>,
    /// Plot the distribution of a latency as a CDF in SVG, with one line per combination of parameters
    #[arg(long, value_name = "FILE", group = "figure", help_heading = "Figures")]
    pub cdf: Option<PathBuf>,
    /// Plot each request's latency and the throughput over time as SVG, with the faults and the leaders. In a
    /// study, it shows the first seed of each world or combination
    #[arg(long, value_name = "FILE", group = "figure", help_heading = "Figures")]
    pub timeline: Option<PathBuf>,
    /// Ignore the latencies of requests that start before this time, such as 2s [default: `measure.warmup`]
    #[arg(long, value_name = "TIME", value_parser = parse_us, help_heading = "Studies")]
    pub warmup: Option<u64>,
    /// The plot's title [default: the experiment's]
    #[arg(long, value_name = "TEXT", requires = "figure", help_heading = "Figures")]
    pub title: Option<String>,
    /// The label of the x-axis
    #[arg(long, value_name = "TEXT", requires = "figure", help_heading = "Figures")]
    pub x_label: Option<String>,
    /// The label of the y-axis
    #[arg(long, value_name = "TEXT", requires = "figure", help_heading = "Figures")]
    pub y_label: Option<String>,
    /// The scale of the x-axis
    #[arg(long, value_name = "SCALE", requires = "figure", help_heading = "Figures")]
    pub x_scale: Option<Scale>,
    /// The scale of the y-axis
    #[arg(long, value_name = "SCALE", requires = "figure", help_heading = "Figures")]
    pub y_scale: Option<Scale>,
    /// Omit the notes below the plot
    #[arg(long, requires = "figure", help_heading = "Figures")]
    pub no_caption: bool,
    /// The parameter on the x-axis [default: the first --sweep]. Each value of the other parameters gets its
    /// own line
    #[arg(long, value_name = "KEY", requires = "plot", help_heading = "Figures")]
    pub x: Option<String>,
    /// The metric to tabulate and plot. Repeat the flag for one column and one line per metric [default: the first in `measure.only`, or else the first latency]
    #[arg(long, value_name = "NAME", help_heading = "Studies")]
    pub measure: Vec<String>,
}

impl Flags {
    /// Returns whether a flag requests a study instead of a single run.
    pub fn is_requested(&self) -> bool {
        self.runs.is_some()
            || !self.sweep.is_empty()
            || self.confidence
            || self.warmup.is_some()
            || [&self.csv, &self.plot, &self.cdf].iter().any(|file| file.is_some())
    }
}

/// Parses the value of `--compare`, which must name two different worlds.
pub fn worlds(text: &str) -> Result<[String; 2], String> {
    match text.split_once(',') {
        Some((predicts, measures))
            if predicts != measures && ![predicts, measures].contains(&"") && !measures.contains(',') =>
        {
            Ok([predicts, measures].map(str::to_owned))
        }
        _ => Err(format!("expected two different worlds, such as sim,local; got `{text}`")),
    }
}
