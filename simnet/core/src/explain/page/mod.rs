//! Renders a run as a self-contained, interactive HTML page that needs no server or network.
//!
//! The top of the page shows the violated invariant, if any, with the expected and the observed state. Below
//! it is the space-time diagram, in which the user selects events with the mouse or the arrow keys. A side
//! panel shows the state of each node before and after the selected step.
//!
//! ```
//! use simnet::page::{Explained, render};
//! use simnet::trace::Trace;
//!
//! let recorded = r#"{"simnet_trace":1,"lab":"demo","seed":1,"world":"sim","nodes":["a","b"],"run":"one ping"}
//! {"at":0,"seq":0,"kind":"send","node":"a","peer":"b","id":0,"name":"Ping","body":{"round":1}}
//! {"at":1500,"seq":1,"kind":"deliver","node":"b","peer":"a","id":0,"name":"Ping"}
//! "#;
//! let trace = Trace::read(recorded.as_bytes()).unwrap();
//! let page = render(&Explained::of(&trace).replayed_by("cargo test demo"));
//! assert!(page.starts_with("<!doctype html>") && page.contains("No invariant was violated"));
//! ```
//!
//! # Implementation
//!
//! `page.html` is a template with placeholders of the form `<!-- fill: name -->`. This module fills in the
//! style sheet, the scripts and the run as JSON (`data.rs`). For browsers without JavaScript, it also fills
//! in the violation and a text [`diagram`]. There is no build step: the files in `js/` are concatenated. A
//! Content Security Policy prevents the page from loading anything.
//!
//! The same trace always produces the same bytes. If a run has more than 50,000 events, the page includes
//! only those around the violation.

mod data;
mod escape;
mod template;
mod verdict;

#[doc(hidden)]
pub use data::json as run_json;
#[doc(hidden)]
pub use escape::escape_html;

use crate::explain::diagram;
use crate::explain::trace::Trace;
use std::io::{self, Write};
use std::path::Path;

/// The page's HTML, with placeholders for [`template::fill`].
const TEMPLATE: &str = include_str!("page.html");
const STYLE: &str = include_str!("page.css");

/// The scripts in dependency order. They are concatenated into one JavaScript module.
const SCRIPTS: [&str; 22] = [
    include_str!("js/format.js"),
    include_str!("js/dom.js"),
    include_str!("js/focus.js"),
    include_str!("js/ids.js"),
    include_str!("js/run.js"),
    include_str!("js/difference.js"),
    include_str!("js/causes.js"),
    include_str!("js/filter.js"),
    include_str!("js/layout.js"),
    include_str!("js/descriptions.js"),
    include_str!("js/drawing.js"),
    include_str!("js/overview.js"),
    include_str!("js/inspector.js"),
    include_str!("js/heading.js"),
    include_str!("js/shiviz.js"),
    include_str!("js/printing.js"),
    include_str!("js/page.js"),
    include_str!("js/url.js"),
    include_str!("js/theme.js"),
    include_str!("js/controls.js"),
    include_str!("js/keys.js"),
    include_str!("js/legend.js"),
];
/// The entry point, which runs after the [`SCRIPTS`].
const MAIN_SCRIPT: &str = include_str!("js/main.js");

/// The options for the text diagram in the page. A longer one would be unreadable and slow to load.
const TEXT_DIAGRAM_OPTIONS: diagram::Options =
    diagram::Options { width: 120, color: false, max_lines: Some(1_000) };

/// The input of a page: a trace, and optionally its shrunk version, the test name and the replay command.
#[derive(Clone, Copy, Debug)]
pub struct Explained<'a> {
    original: &'a Trace,
    /// The shrunk run, and descriptions of what shrinking removed.
    shrunk: Option<(&'a Trace, &'a [String])>,
    test: Option<&'a str>,
    replay: Option<&'a str>,
}

impl<'a> Explained<'a> {
    /// Starts from the trace of the original run.
    pub fn of(original: &'a Trace) -> Self {
        Explained { original, shrunk: None, test: None, replay: None }
    }

    /// Adds a shrunk run with the same violation, which the page shows first. `removed` describes what
    /// shrinking removed, one item per entry.
    pub fn shrunk_to(mut self, trace: &'a Trace, removed: &'a [String]) -> Self {
        self.shrunk = Some((trace, removed));
        self
    }

    /// Sets the name of the test that failed.
    pub fn in_test(mut self, test: &'a str) -> Self {
        self.test = Some(test);
        self
    }

    /// Sets the command that reproduces the run.
    pub fn replayed_by(mut self, command: &'a str) -> Self {
        self.replay = Some(command);
        self
    }

    /// Returns the run that the page shows first.
    fn shown(&self) -> &'a Trace {
        self.shrunk.map_or(self.original, |(trace, _)| trace)
    }

    /// Draws that run as text, for browsers without JavaScript.
    fn text_diagram(&self) -> String {
        diagram::render(&self.shown().for_diagram(), &TEXT_DIAGRAM_OPTIONS)
    }
}

/// Renders the page as a single HTML document.
#[must_use]
pub fn render(run: &Explained<'_>) -> String {
    fill(run, "", &Additions::default(), MAIN_SCRIPT)
}

/// What another program adds to a run's page. The HTML is inserted as it is.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct Additions<'a> {
    /// Further CSS rules.
    pub style: &'a str,
    /// HTML that replaces the verdict.
    pub verdict: Option<&'a str>,
    /// HTML that is shown between the verdict and the diagram.
    pub section: &'a str,
}

/// Renders the page with `additions`.
#[doc(hidden)]
#[must_use]
pub fn render_with(run: &Explained<'_>, additions: &Additions<'_>) -> String {
    fill(run, "", additions, MAIN_SCRIPT)
}

/// Renders the explorer's page: a run's page with an additional `style`, and with `main_script` as its entry
/// point. Unlike other pages, it may connect to the server that it came from.
#[doc(hidden)]
#[must_use]
pub fn render_served(run: &Explained<'_>, style: &str, main_script: &str) -> String {
    fill(run, "connect-src 'self'; ", &Additions { style, ..Additions::default() }, main_script)
}

fn fill(run: &Explained<'_>, policy: &str, additions: &Additions<'_>, main_script: &str) -> String {
    let values = [
        ("title", verdict::title(run)),
        ("policy", policy.to_owned()),
        ("style", [STYLE, additions.style].concat()),
        ("verdict", additions.verdict.map_or_else(|| verdict::html(run), str::to_owned)),
        ("section", additions.section.to_owned()),
        ("text-diagram", escape_html(&run.text_diagram())),
        ("data", escape::escape_json(&data::json(run))),
        ("script", SCRIPTS.concat() + main_script),
    ];
    template::fill(TEMPLATE, &values)
}

/// Writes the page to `path`, creating any missing parent directories.
///
/// # Errors
/// Fails if a directory cannot be created or the file cannot be written.
pub fn write(run: &Explained<'_>, path: &Path) -> io::Result<()> {
    crate::text::write(path, |to| to.write_all(render(run).as_bytes()))
}
