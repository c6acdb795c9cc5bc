//! The titles, labels and scales that the figures of `run` share, and writing them as SVG.

#![allow(clippy::float_arithmetic, reason = "floats only position the plot; they cannot affect a run")]

use super::points::EXPECTED;
use super::{Points, Study, notes, overload};
use anyhow::{Context, Result, bail, ensure};
use course_run::measures::{Measured, THROUGHPUT};
use course_run::run::{self, Args};
use course_run::subject::Subject;
use course_run::sweep::{TOPOLOGY, WORLD};
use course_run::{measures, picture, show};
use simnet::lab::measure::{Measure, Scale, Unit};
use simnet::text;
use simnet_chart::{Axis, Chart, Line, MAX_LINES};
use std::io::Write;
use std::path::Path;

/// Time units and their length in microseconds, largest first.
const TIME_UNITS: [(&str, f64); 3] = [("s", 1e6), ("ms", 1e3), ("µs", 1.0)];

/// The maximum length of a line of a caption, in characters.
const CAPTION_WIDTH: usize = 135;

/// Returns the largest unit in which `us` microseconds is at least 2.
pub fn unit_of(us: f64) -> (&'static str, f64) {
    TIME_UNITS.into_iter().find(|(_, scale)| us >= 2.0 * scale).unwrap_or(TIME_UNITS[2])
}

/// Formats an axis label, such as `Election (ms)`.
pub fn label(name: &str, unit: &str) -> String {
    // A link counter starts with the name of a host or switch, whose case matters.
    if measures::is_counter(name) {
        return name.to_owned();
    }
    let mut characters = name.chars();
    let capitalized: String = match characters.next() {
        Some(first) => first.to_uppercase().chain(characters).collect(),
        None => String::new(),
    };
    if unit.is_empty() { capitalized } else { format!("{capitalized} ({unit})") }
}

/// Returns an experiment key in words: `topology.loss` is `link loss`, and `roles.back_off` is `back off`.
pub fn key_in_words(key: &str) -> String {
    let name = key.rsplit('.').next().unwrap_or(key).replace('_', " ");
    match key.split(['.', '[']).next() {
        Some("network" | "weather") => format!("message {name}"),
        Some("topology") if key.starts_with("topology.links.") => {
            let link = key.trim_start_matches("topology.links.").rsplit_once('.').unwrap_or_default().0;
            format!("{name} of link {link}")
        }
        Some("topology") if ["delay", "jitter", "loss", "rate"].contains(&&*name) => format!("link {name}"),
        Some("topology") if key.starts_with("topology.queues.") => format!("queue limit of {name}"),
        Some("faults") => format!("fault {name}"),
        _ => name,
    }
}

/// Returns the legend entry for a combination of swept values. `measure.legend` may rename a value.
pub fn legend<'a>(swept: impl Iterator<Item = (&'a str, &'a str)>, study: &Study<'_>) -> String {
    let mut entries = Vec::new();
    for (key, value) in swept {
        entries.push(match (study.measure.legend.get(value), study.written(key)) {
            (Some(name), _) => name.clone(),
            (None, WORLD | TOPOLOGY | "placement.first") => value.to_owned(),
            (None, key) => format!("{} {value}", key.rsplit('.').next().unwrap_or(key).replace('_', " ")),
        });
    }
    entries.join(", ")
}

/// Returns the legend entry for one of several measures, in the combination whose own entry is `combination`.
pub fn legend_of_measure(measure: &str, combination: &str, settings: &Measure) -> String {
    let name = settings.legend.get(measure).map_or(measure, String::as_str);
    if combination.is_empty() { name.to_owned() } else { format!("{name}, {combination}") }
}

/// Returns what the `measures` of a figure have in common, such as `time`. Fails if they cannot share an axis.
pub fn common_quantity(flag: &str, measures: &[Measured]) -> Result<&'static str> {
    let first = &measures[0];
    if let Some(other) = measures.iter().find(|other| quantity(other) != quantity(first)) {
        bail!(
            "{flag} needs measures with the same unit, got `{}` ({}) and `{}` ({}); next: draw a figure for each",
            first.name,
            quantity(first),
            other.name,
            quantity(other)
        );
    }
    Ok(quantity(first))
}

/// Returns whether later runs may give all `measures` the same unit, because a count becomes decimal with its first fraction.
pub fn may_become_decimal(measures: &[Measured]) -> bool {
    measures.iter().all(|measure| ["count", "decimal number"].contains(&quantity(measure)))
}

fn quantity(measure: &Measured) -> &'static str {
    match measure.unit {
        Unit::Time => "time",
        Unit::Decimal if measure.name == THROUGHPUT => THROUGHPUT,
        Unit::Decimal => "decimal number",
        _ if measure.name.split(' ').next_back() == Some("bytes") => "bytes",
        _ => "count",
    }
}

/// Adds the lines of the metric `measure.predicted`, one for each of the `measured` lines. If they all coincide,
/// it adds only one. A measured line without a name is named after `metric`.
pub fn with_predictions(
    mut measured: Vec<Line>,
    mut predicted: Vec<Line>,
    metric: &str,
    settings: &Measure,
) -> Vec<Line> {
    if predicted.is_empty() {
        return measured;
    }
    let prediction = settings.predicted.as_deref().unwrap_or(EXPECTED);
    let rename = |name: &str| settings.legend.get(name).map_or(name, String::as_str).to_owned();

    if predicted.array_windows().all(|[first, second]| first.strokes == second.strokes) {
        predicted.truncate(1);
        for line in &mut predicted {
            line.name = rename(prediction);
        }
    } else {
        for line in &mut predicted {
            line.name = format!("{}, {}", line.name, rename(prediction));
        }
    }
    for line in measured.iter_mut().filter(|line| line.name.is_empty()) {
        line.name = rename(metric);
    }
    measured.append(&mut predicted);
    measured
}

/// Creates an axis that covers `values`. A linear axis also covers 0.
pub fn axis(values: impl Iterator<Item = f64> + Clone, scale: Scale, title: String) -> Result<Axis> {
    let min = values.clone().fold(f64::INFINITY, f64::min);
    let max = values.fold(0.0, f64::max);
    if scale != Scale::Log {
        return Ok(Axis::linear(min, max, title));
    }
    ensure!(
        min > 0.0,
        "the axis `{title}` cannot be logarithmic, because it has the value {min}; next: use the linear scale"
    );
    Ok(Axis::logarithmic(min, max, title))
}

/// Checks that `path`, the value of `flag`, can be written as SVG, so that a mistake is reported before any run.
pub fn check_path(flag: &str, path: &Path) -> Result<()> {
    let name = path.display();
    if path.is_dir() || path.extension().is_none_or(|end| !end.eq_ignore_ascii_case("svg")) {
        bail!(
            "{flag} must name a file that ends with .svg, got {name}; next: for another format, convert that file, as with \
             `rsvg-convert --format pdf --output figure.pdf figure.svg`"
        );
    }
    std::fs::create_dir_all(path.parent().unwrap_or(path))
        .with_context(|| format!("could not create the directory of {name}; next: choose another path"))
}

/// Returns the title of a figure: that of `--title`, of a named experiment, or of the lab.
pub fn title(args: &Args, subject: &dyn Subject) -> Result<String> {
    // Do not use the default experiment's title, which describes a single run.
    let experiment_title = match args.experiment.as_deref() {
        Some(file) => picture::title(file)?,
        None => None,
    };
    Ok(args.study.title.clone().or(experiment_title).unwrap_or_else(|| subject.heading()))
}

/// Wraps the sentences of a caption to the width of a figure. With `--no-caption`, there are no lines.
pub fn caption_lines(args: &Args, sentences: &[String]) -> Vec<String> {
    if args.study.no_caption { Vec::new() } else { wrapped(sentences) }
}

/// Wraps `sentences` to the width of a figure.
pub fn wrapped(sentences: &[String]) -> Vec<String> {
    let text: String = sentences.iter().map(|sentence| show::wrap(sentence, 0, CAPTION_WIDTH)).collect();
    text.lines().map(str::to_owned).collect()
}

/// Writes a figure to `path`.
pub fn save(svg: &str, path: &Path) -> Result<()> {
    text::write(path, |to| to.write_all(svg.as_bytes()))
        .with_context(|| format!("could not write the plot {}; next: choose another path", path.display()))
}

/// Writes a chart to `path`, with `notes` and the parameters that all runs share as its caption. Returns a warning
/// to print if some lines did not fit, or else an empty string.
pub fn write(
    points: &Points<'_>,
    (across, up): (Axis, Axis),
    mut lines: Vec<Line>,
    mut notes: Vec<String>,
    path: &Path,
) -> Result<String> {
    let study = points.study;
    let &Study { args, subject, ref sweeps, seed, .. } = study;
    let mut shared = vec![subject.label()];
    if !sweeps.iter().any(|sweep| sweep.key == WORLD) {
        shared.push(format!("world {}", run::world(args, subject)));
    }
    if let Some(transport) = &args.transport {
        shared.push(format!("transport {transport}"));
    }
    if let Some(link) = &args.link {
        shared.push(format!("link {link}"));
    }
    let fixed = sweeps.iter().filter(|sweep| sweep.values.len() == 1);
    shared.extend(fixed.map(|sweep| format!("{} {}", sweep.written, sweep.values[0])));
    if study.measure.warmup.0 > 0 {
        shared.push(format!("warm-up {}", study.measure.warmup));
    }
    shared.push(format!("seeds from {seed}"));

    if let Some(caption) = overload::caption(points) {
        notes.push(caption);
    }
    notes.extend(notes::caption(&notes::of(points)));
    notes.push(shared.join(", "));
    let notes = caption_lines(args, &notes);
    let title = title(args, subject)?;

    let left_out = lines.len().saturating_sub(MAX_LINES);
    lines.truncate(MAX_LINES);
    let svg = Chart { title, across, up, lines, left_out, notes }.draw().map_err(anyhow::Error::msg)?;
    save(&svg, path)?;
    Ok(match left_out {
        0 => String::new(),
        more => format!(
            "{} did not fit in the plot; next: sweep fewer values, or select fewer measures (with --csv, no run is repeated)\n",
            show::count(more, "line")
        ),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(name: &str, y: f64) -> Line {
        Line { name: name.to_owned(), strokes: vec![vec![(0.0, y), (1.0, y)]], bars: Vec::new() }
    }

    #[test]
    fn coinciding_predictions_share_one_line() {
        let settings: Measure =
            toml::from_str("predicted = 'sub1 delay'\nlegend = { 'sub1 delay' = 'delay' }").unwrap();
        let names = |measured, predicted| -> Vec<String> {
            with_predictions(measured, predicted, "p99", &settings)
                .into_iter()
                .map(|line| line.name)
                .collect()
        };
        let both = || vec![line("a", 1.0), line("b", 2.0)];
        assert_eq!(names(both(), both()), ["a", "b", "a, delay", "b, delay"]);
        assert_eq!(names(both(), vec![line("a", 3.0), line("b", 3.0)]), ["a", "b", "delay"]);
        assert_eq!(names(vec![line("", 1.0)], vec![line("", 3.0)]), ["p99", "delay"]);
    }
}
