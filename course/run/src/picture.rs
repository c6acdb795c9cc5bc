//! Renders a trace as a terminal diagram, an HTML page or an SVG image.

use crate::spacetime;
use crate::workspace::Workspace;
use anyhow::{Context, Result, anyhow};
use simnet::diagram::{self, Options, Outline};
use simnet::lab::experiment;
use simnet::lab::result::{skim, terminal};
use simnet::page::{self, Explained};
use simnet::text;
use simnet::trace::Trace;
use std::io::{BufRead, Write, stdout};
use std::path::Path;

/// The approximate maximum height of a diagram without `--lines`.
const DEFAULT_LINES: usize = 200;

/// Reads the trace file at `path`.
pub fn read(path: &Path) -> Result<Trace> {
    Trace::read(open(path)?).map_err(|error| anyhow!("{}: {error}", path.display()))
}

fn open(path: &Path) -> Result<Box<dyn BufRead>> {
    text::open_records(path).context("expected a trace file written by `cargo course run`")
}

/// What `run` shows of its trace.
pub struct Drawing {
    /// The diagram, unless it is too large.
    pub diagram: Option<String>,
    /// The trace, or without a diagram at least its faults.
    pub trace: Trace,
}

/// Draws the trace at `path`. With `may_omit`, a diagram that is higher than the default limit is omitted.
pub fn of_run(path: &Path, size: &Size, may_omit: bool) -> Result<Drawing> {
    // Parsing a long trace takes much longer than its simulation.
    if may_omit
        && let Some(faults) = skim::faults_of_long_trace(&mut open(path)?, DEFAULT_LINES)
            .map_err(|error| anyhow!("{}: {error}", path.display()))?
    {
        return Ok(Drawing { diagram: None, trace: faults });
    }

    let trace = read(path)?;
    let diagram = if may_omit && is_too_large(&trace) { None } else { Some(draw(&trace, size)) };
    Ok(Drawing { diagram, trace })
}

/// The flags that limit the size of a terminal diagram.
#[derive(clap::Args)]
pub struct Size {
    /// The width of the diagram in characters [default: the terminal's width, or else 100]
    #[arg(long, value_name = "N", help_heading = "Diagram")]
    width: Option<usize>,
    /// The approximate maximum height of the diagram, or 0 for no limit. Lines are omitted from the middle,
    /// but a violation is always shown [default: 200]
    #[arg(long, value_name = "N", help_heading = "Diagram")]
    lines: Option<usize>,
}

impl Size {
    /// Returns whether the user changed the default size.
    pub fn is_requested(&self) -> bool {
        self.width.is_some() || self.lines.is_some()
    }

    /// Returns a size with the terminal's width and a height of about `lines`.
    pub fn lines(lines: usize) -> Self {
        Size { width: None, lines: Some(lines) }
    }
}

/// Renders a trace as a space-time diagram for the terminal.
pub fn draw(trace: &Trace, size: &Size) -> String {
    let width = size.width.unwrap_or_else(terminal::width);
    let color = terminal::use_color(&stdout());
    let max_lines = match size.lines.unwrap_or(DEFAULT_LINES) {
        0 => None,
        lines => Some(lines),
    };
    diagram::render(&trace.for_diagram(), &Options { width, color, max_lines })
}

/// Returns whether the whole diagram of a run is higher than the default limit.
pub fn is_too_large(trace: &Trace) -> bool {
    // Counting the steps is much faster than drawing them.
    Outline::of(trace, 2 * DEFAULT_LINES).entries.len() > DEFAULT_LINES
        || draw(trace, &Size::lines(0)).lines().count() > DEFAULT_LINES
}

/// Writes the interactive HTML page of a run to `path`.
pub fn write_page(run: &Explained<'_>, path: &Path) -> Result<()> {
    page::write(run, path)
        .with_context(|| format!("cannot write the page {}; next: choose another path", path.display()))
}

/// Reads the title of an experiment file, which also serves as the title of its diagram.
pub fn title(experiment: &Path) -> Result<Option<String>> {
    let file: serde_json::Map<String, serde_json::Value> = experiment::read(experiment)?;
    Ok(file.get("title").and_then(|title| title.as_str()).map(str::to_owned))
}

/// Writes a trace as an SVG diagram, and returns a line that reports the path. `title` is the experiment's
/// title, if it has one.
pub fn write_svg(trace: &Trace, title: Option<&str>, path: &Path, workspace: &Workspace) -> Result<String> {
    text::write(path, |to| to.write_all(spacetime::draw(&trace.for_diagram(), title).as_bytes()))
        .with_context(|| format!("cannot write the diagram {}; next: choose another path", path.display()))?;
    Ok(format!("diagram: {}\n", workspace.shown(path)))
}
