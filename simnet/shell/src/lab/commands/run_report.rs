//! Prints the report of the `run` command: as JSON, or in a terminal with a diagram and tables.

use crate::lab::commands::run_arguments::Arguments;
use crate::lab::commands::shell::Shell;
use crate::lab::result::{outcome, page, terminal, timeline};
use simnet_core::diagram::{self, Options, Outline};
use simnet_core::report::{RunReport, print_error};
use simnet_core::text::quoted;
use simnet_core::trace::Trace;
use std::io::{self, IsTerminal, Write, stdout};

/// The largest cluster that gets a diagram. More nodes do not fit side by side, and tracing them would take
/// longer than the run.
const MAX_DIAGRAM_NODES: usize = 60;

/// The approximate maximum height of the diagram, in lines.
const DIAGRAM_LINES: usize = 200;

/// Returns whether a run with this many nodes is printed with a diagram, and so must be traced.
pub(crate) fn is_drawn(arguments: &Arguments, nodes: usize) -> bool {
    is_interactive(arguments) && nodes <= MAX_DIAGRAM_NODES
}

/// Returns whether the report is for a person: stdout is a terminal and `--json` was not given.
pub(crate) fn is_interactive(arguments: &Arguments) -> bool {
    !arguments.json && stdout().is_terminal()
}

/// Prints the report of a run, with tables and a diagram if stdout is a terminal. Returns the exit status.
pub(crate) fn print_report(
    shell: &Shell,
    arguments: &Arguments,
    report: &RunReport<'_>,
    trace: Option<&Trace>,
) -> u8 {
    let outcome = outcome::parse(&report.to_json().to_string());
    if !is_interactive(arguments) {
        return report.print(arguments.json);
    }
    let Ok(outcome) = outcome else { return report.print(arguments.json) };

    let status = report.status();
    let mut text = String::new();
    if let Some(labeled) = trace
        && labeled.header.nodes.len() <= MAX_DIAGRAM_NODES
    {
        let trace = &labeled.for_diagram();
        let width = terminal::width();
        let color = terminal::use_color(&stdout());
        if status != 0 || Outline::of(trace, usize::MAX).entries.len() <= DIAGRAM_LINES {
            text.push_str(&diagram::render(trace, &Options { width, color, max_lines: Some(DIAGRAM_LINES) }));
        } else {
            text.push_str("This run is too large to draw.\n");
        }
        text.push_str(&timeline::timeline(&outcome, Some(trace)));
    }
    text.push_str(&page(shell.about, &outcome, status));

    // Rebuild this command line, so that the suggested commands repeat the same run.
    let flags = std::env::args_os().skip(1);
    let flags: Vec<String> = flags.map(|flag| quoted(&flag).into_owned()).collect();
    let command_line = format!("{} {}", shell.name, flags.join(" "));
    text.push_str(&match &arguments.trace {
        Some(path) => format!("\nopen in a browser: course replay {}\n", quoted(path)),
        None => format!("\nrecord a trace: {command_line} --trace run.jsonl\n"),
    });
    text.push_str(&format!("print as JSON: {command_line} --json\n"));

    match stdout().write_all(text.as_bytes()) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
            print_error(format_args!("cannot write to stdout: {error}"));
            simnet_core::report::USAGE_ERROR
        }
        _ => status,
    }
}
