//! The flags that turn a run into a study. The package `course` carries studies out.

use crate::sweep::Sweep;
use std::path::PathBuf;

/// The most runs of one combination.
pub const MOST_RUNS: u32 = 10_000;

/// The flags of a study.
#[derive(clap::Args)]
pub struct Flags {
    /// Run the experiment so often, with one seed after the other [default: `measure.runs` of the experiment, else 1]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=i64::from(MOST_RUNS)))]
    pub runs: Option<u32>,
    /// Give a key of the experiment, `world` or `transport` each of these values: `roles.members=3,5,7`. Several keys are combined
    #[arg(long, value_name = "KEY=VALUES")]
    pub sweep: Vec<Sweep>,
    /// Keep each run as a row of this file. The same command goes on where it was stopped
    #[arg(long, value_name = "FILE")]
    pub csv: Option<PathBuf>,
    /// Draw the medians with their spread, as SVG
    #[arg(long, value_name = "FILE")]
    pub plot: Option<PathBuf>,
    /// The key at the plot's lower edge [default: the first of --sweep]; the others have a line for each value
    #[arg(long, value_name = "KEY", requires = "plot")]
    pub x: Option<String>,
    /// The measure of the table and the plot [default: the first of `measure.only`, else the first latency]
    #[arg(long, value_name = "NAME")]
    pub measure: Option<String>,
}

impl Flags {
    /// Whether one of them asks for a study.
    pub fn is_asked(&self) -> bool {
        self.runs.is_some() || !self.sweep.is_empty() || self.csv.is_some() || self.plot.is_some()
    }
}

/// Reads the two worlds of `--compare`.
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
