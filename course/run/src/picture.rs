//! Renders a trace as a terminal diagram, an HTML page or an SVG image.

use crate::spacetime;
use crate::workspace::Workspace;
use anyhow::{Context, Result};
use simnet::LabeledTrace;
use simnet::diagram::{self, Options, Outline};
use simnet::lab::experiment;
use simnet::lab::result::terminal;
use simnet::page::{self, Explained};
use simnet::text;
use std::io::{Write, stdout};
use std::path::Path;

/// The approximate maximum height of a diagram without `--lines`.
const DEFAULT_LINES: usize = 200;

/// Reads the trace file at `path`.
pub fn read(path: &Path) -> Result<LabeledTrace> {
    let mut file = text::open(path).context("expected a trace file written by `cargo course run`")?;
    LabeledTrace::read(&mut file).with_context(|| path.display().to_string())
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
pub fn draw(trace: &LabeledTrace, size: &Size) -> String {
    let width = size.width.unwrap_or_else(terminal::width);
    let color = terminal::use_color(&stdout());
    let max_lines = match size.lines.unwrap_or(DEFAULT_LINES) {
        0 => None,
        lines => Some(lines),
    };
    diagram::render(&trace.for_diagram(), &Options { width, color, max_lines })
}

/// Returns whether the whole diagram of a run is higher than the default limit.
pub fn is_too_large(labeled: &LabeledTrace) -> bool {
    // Counting the steps is much faster than drawing them.
    Outline::of(&labeled.trace, 2 * DEFAULT_LINES).entries.len() > DEFAULT_LINES
        || draw(labeled, &Size::lines(0)).lines().count() > DEFAULT_LINES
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
pub fn write_svg(
    trace: &LabeledTrace,
    title: Option<&str>,
    path: &Path,
    workspace: &Workspace,
) -> Result<String> {
    text::write(path, |to| to.write_all(spacetime::draw(&trace.for_diagram(), title).as_bytes()))
        .with_context(|| format!("cannot write the diagram {}; next: choose another path", path.display()))?;
    Ok(format!("diagram: {}\n", workspace.shown(path)))
}
