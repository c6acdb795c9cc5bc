//! Renders a trace as a terminal diagram, an HTML page or an SVG image.

use crate::spacetime;
use crate::workspace::Workspace;
use anyhow::{Context, Result};
use simnet::diagram::{self, Options};
use simnet::lab::experiment;
use simnet::lab::result::terminal;
use simnet::page::{self, Explained};
use simnet::text;
use simnet::trace::Trace;
use std::io::{Write, stdout};
use std::path::Path;

/// Reads the trace file at `path`.
pub fn read(path: &Path) -> Result<Trace> {
    let file = text::open(path).context("expected a trace file written by `cargo course run`")?;
    Trace::read(file).with_context(|| path.display().to_string())
}

/// The flags that limit the size of a terminal diagram.
#[derive(clap::Args)]
pub struct Size {
    /// The width of the diagram in characters [default: the terminal's width, or else 100]
    #[arg(long, value_name = "N")]
    width: Option<usize>,
    /// The approximate maximum height of the diagram, or 0 for no limit. Lines are omitted from the middle,
    /// but a violation is always shown
    #[arg(long, value_name = "N", default_value_t = 200)]
    lines: usize,
}

impl Size {
    /// Returns whether the user changed the default size.
    pub fn is_requested(&self) -> bool {
        self.width.is_some() || self.lines != 200
    }

    /// Returns a size with the terminal's width and a height of about `lines`.
    pub fn lines(lines: usize) -> Self {
        Size { width: None, lines }
    }
}

/// Renders a trace as a space-time diagram for the terminal.
pub fn draw(trace: &Trace, size: &Size) -> String {
    let width = size.width.unwrap_or_else(terminal::width);
    let color = terminal::use_color(&stdout());
    let max_lines = (size.lines > 0).then_some(size.lines);
    diagram::render(trace, &Options { width, color, max_lines })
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
    text::write(path, |to| to.write_all(spacetime::draw(trace, title).as_bytes()))
        .with_context(|| format!("cannot write the diagram {}; next: choose another path", path.display()))?;
    Ok(format!("diagram: {}\n", workspace.shown(path)))
}
