//! Shows a recorded run: in a terminal, as a page for a browser, and as a picture.

use crate::workspace::Workspace;
use crate::{spacetime, terminal};
use anyhow::{Context, Result};
use simnet::diagram::{self, Options};
use simnet::lab::experiment;
use simnet::page::{self, Explained};
use simnet::text;
use simnet::trace::Trace;
use std::io::{Write, stdout};
use std::path::Path;

/// Reads a trace.
pub fn read(path: &Path) -> Result<Trace> {
    let file = text::open(path).context("expected a trace, as `cargo course run` writes one")?;
    Trace::read(file).with_context(|| path.display().to_string())
}

/// How large a picture may be.
#[derive(clap::Args)]
pub struct Size {
    /// The diagram's width in letters [default: the terminal's, else 100]
    #[arg(long, value_name = "N")]
    width: Option<usize>,
    /// About how many lines the diagram may have; 0 for all. The middle is left out, never a violation
    #[arg(long, value_name = "N", default_value_t = 200)]
    lines: usize,
}

impl Size {
    /// Whether the user has asked for a size.
    pub fn is_asked(&self) -> bool {
        self.width.is_some() || self.lines != 200
    }

    /// As wide as the terminal, and about this many lines long.
    pub fn lines(lines: usize) -> Self {
        Size { width: None, lines }
    }
}

/// Draws a trace.
pub fn draw(trace: &Trace, size: &Size) -> String {
    let width = size.width.unwrap_or_else(terminal::width);
    let color = terminal::has_colour(&stdout());
    let max_lines = (size.lines > 0).then_some(size.lines);
    diagram::render(trace, &Options { width, color, max_lines })
}

/// Writes a run's page.
pub fn write_page(run: &Explained<'_>, path: &Path) -> Result<()> {
    page::write(run, path)
        .with_context(|| format!("the page {} cannot be written; name another file", path.display()))
}

/// The title of an experiment, which is that of its picture.
pub fn title(experiment: &Path) -> Result<Option<String>> {
    let file: serde_json::Map<String, serde_json::Value> = experiment::read(experiment)?;
    Ok(file.get("title").and_then(|title| title.as_str()).map(str::to_owned))
}

/// Writes a run as a picture, and reports its path. The title is that of its experiment, where it has one.
pub fn write_svg(trace: &Trace, title: Option<&str>, path: &Path, workspace: &Workspace) -> Result<String> {
    text::write(path, |to| to.write_all(spacetime::draw(trace, title).as_bytes()))
        .with_context(|| format!("the picture {} cannot be written; name another file", path.display()))?;
    Ok(format!("picture: {}\n", workspace.shown(path)))
}
