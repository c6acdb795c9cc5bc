//! The page of a run: simnet's page with the space-time diagram, extended by statistics and plots.

mod plots;

use crate::case::Case;
use crate::run::{Opening, Run};
use crate::{draw, store};
use serde_json::json;
use simnet::Judgement;
use simnet::delay::Micros;
use simnet::fault::Scheduled;
use simnet::page::{self, Additions, Explained, escape_html};
use simnet::trace::{Event, Kind, Trace};
use std::ops::Range;
use std::path::{Path, PathBuf};

const STYLE: &str = include_str!("page.css");

/// Returns the trace to draw for the first run of a seed: all of it if it is short, or else its opening.
pub(crate) fn first_trace(run: &Run) -> Option<Trace> {
    let Some(Opening { trace, until }) = &run.opening else { return run.trace.clone().map(draw::tidy) };
    let mut trace = trace.clone();
    trace.header.run += &format!(" (the events after {until} are omitted)");
    if let Some(violation) = run.violation() {
        trace.events.push(Event {
            at: run.ended.as_micros(),
            seq: trace.events.len() as u64,
            kind: Kind::Violation,
            node: None,
            peer: None,
            id: None,
            name: None,
            body: Some(json!({"expected": violation.expected, "got": violation.got, "diagram": format!("ends at {until}")})),
            why: Some(violation.rule.clone()),
            clock: None,
            label: None,
        });
    }
    Some(draw::tidy(trace))
}

/// Writes the plots and the page of `run` to `directory`. Returns the path of the page, if it was written.
pub(crate) fn write(directory: &Path, case: &Case, run: &Run, diagram: &Explained<'_>) -> Option<PathBuf> {
    let faults = faults(case, run);
    let spans: Vec<Range<u64>> = faults.iter().map(|fault| span(fault, run)).collect();
    let mut panels = String::new();
    for plot in plots::draw(run, &spans) {
        store::write(&directory.join(plot.file), |to| to.write_all(plot.svg.as_bytes()));
        panels += &format!("<img alt=\"{}\" src=\"{}\">\n", plot.title, data_url(&plot.svg));
    }
    panels += &statistics(run, &faults);

    // The diagram explains a violation, so it comes first then.
    let state = if run.violation().is_some() { "" } else { " open" };
    let section = format!(
        "<details id=\"measurements\"{state}><summary>Plots and statistics</summary>\n\
         <div class=\"panels\">{panels}</div></details>"
    );
    let verdict = verdict(case, run);
    let mut additions = Additions::default();
    additions.style = STYLE;
    additions.verdict = verdict.as_deref();
    additions.section = &section;
    let html = page::render_with(diagram, &additions);

    let mut path = directory.join(store::PAGE);
    let mut is_written = store::write(&path, |to| to.write_all(html.as_bytes()));
    if run.violation().is_some() {
        path = directory.join(store::FAILURE_PAGE);
        is_written = store::write(&path, |to| to.write_all(html.as_bytes()));
    }
    is_written.then_some(path)
}

/// Returns the faults that began during the run, with times that count from its start, like the diagram's.
fn faults(case: &Case, run: &Run) -> Vec<Scheduled> {
    let Some(started) = run.started else { return Vec::new() };
    let mut faults = case.faults.clone();
    for fault in &mut faults {
        fault.at = Micros(fault.at.0 + started.as_micros());
    }
    faults.retain(|fault| fault.at.0 <= run.ended.as_micros());
    faults
}

/// Returns the part of the run during which `fault` was in effect, in microseconds.
fn span(fault: &Scheduled, run: &Run) -> Range<u64> {
    let ended = run.ended.as_micros();
    match fault.lasts {
        Some(lasts) => fault.at.0..ended.min(fault.at.0 + lasts.0),
        None => fault.at.0..ended,
    }
}

/// Embeds a plot, so that the page remains a single file.
fn data_url(svg: &str) -> String {
    let encoded = svg.replace('%', "%25").replace('#', "%23").replace('\n', "%0A");
    format!("data:image/svg+xml;charset=utf-8,{}", escape_html(&encoded))
}

fn statistics(run: &Run, faults: &[Scheduled]) -> String {
    let stats = run.stats.to_string();
    let lines: Vec<&str> = stats.lines().map(str::trim).collect();
    let mut html =
        format!("<div><h2>Statistics</h2><pre tabindex=\"0\">{}</pre>", escape_html(&lines.join("\n")));
    if !faults.is_empty() {
        let lines: Vec<String> = faults.iter().map(Scheduled::to_string).collect();
        html += &format!("<h2>Faults</h2><pre tabindex=\"0\">{}</pre>", escape_html(&lines.join("\n")));
    }
    html + "</div>"
}

/// Returns the heading of a run without a violation. simnet's page shows a violation by itself.
fn verdict(case: &Case, run: &Run) -> Option<String> {
    let (class, name, reason) = match &run.verdict {
        Judgement::Held => ("held", "Valid", "No rule was broken."),
        Judgement::Unknown(reason) => ("undecided", "Unknown", reason.as_str()),
        Judgement::Broken(_) => return None,
    };
    let mut reason = escape_html(reason);
    if let Some(Opening { until, .. }) = &run.opening {
        reason += &format!(
            "\nThe run is too long to draw, so the diagram ends at {until}. The plots cover all of it."
        );
    }
    let title = escape_html(&case.to_string());
    Some(format!(
        "<p class=\"tag {class}\">{name}</p>\n<h1 id=\"rule\">{title}</h1>\n<p id=\"reason\">{reason}</p>"
    ))
}
