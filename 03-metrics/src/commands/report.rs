//! `metrics report`: a table, and pictures, of a file or a database.

use super::options::Database;
use super::terminal::{counted, progress};
use anyhow::{Context, Result, bail};
use clap::Args;
use comfy_table::{CellAlignment, Table, TableStyle};
use metrics::chart::Measure;
use metrics::influx::address::Target;
#[cfg(feature = "flux")]
use metrics::influx::ask::points as ask_in_flux;
use metrics::influx::connection::Connection;
use metrics::influx::{export, request};
use metrics::line::Precision;
use metrics::query::{Figures, Groups, Query, Sample, downsample, figures};
use metrics::reader::{Reading, read_from};
use metrics::{Percentiles, Point, chart};
use serde_json::{Value, json};
use simnet::delay::Micros;
use simnet::text::{self, say, short, warn};
use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

/// The most windows of all groups together: a longer table is unreadable, and takes memory.
const MOST_WINDOWS: usize = 100_000;
/// The most columns that a name takes in the table.
const NAME: usize = 40;

/// The arguments of `metrics report`.
#[derive(Args)]
pub struct Arguments {
    /// Files of lines; without one, the database.
    #[arg(value_name = "FILE")]
    files: Vec<PathBuf>,
    /// The unit of the files' times: s, ms, us, ns.
    #[arg(long, default_value = "ns")]
    precision: Precision,
    /// The measurement.
    #[arg(short, long, default_value = "delivery")]
    measurement: String,
    /// The field. One that ends with _ns is shown in milliseconds.
    #[arg(short, long, default_value = "latency_ns")]
    field: String,
    /// Tags by which points are grouped.
    #[arg(short, long = "by", value_delimiter = ',', default_value = "topic")]
    by: Vec<String>,
    /// Only points with this tag: KEY=VALUE.
    #[arg(short = 'w', long = "where", value_parser = pair)]
    filter: Vec<(String, String)>,
    /// Only from this moment on, in nanoseconds since 1970.
    #[arg(long, value_name = "NS", allow_hyphen_values = true)]
    from: Option<i64>,
    /// Only before this moment, in nanoseconds since 1970.
    #[arg(long, value_name = "NS", allow_hyphen_values = true)]
    until: Option<i64>,
    /// A row for each window of this length.
    #[arg(long, value_name = "LENGTH")]
    every: Option<Micros>,
    /// Draw cdf.svg and time.svg into this folder.
    #[arg(long, value_name = "FOLDER")]
    svg: Option<PathBuf>,
    /// Print one JSON object.
    #[arg(long)]
    json: bool,
    /// How long the database may take.
    #[arg(long, default_value = "60s")]
    patience: Micros,
    #[command(flatten)]
    database: Database,
}

fn pair(text: &str) -> Result<(String, String), String> {
    let (key, value) = text
        .split_once('=')
        .ok_or_else(|| format!("read the filter `{text}`, expected KEY=VALUE, such as topic=humidity"))?;
    Ok((key.to_string(), value.to_string()))
}

/// Reports.
pub fn report(arguments: &Arguments) -> Result<ExitCode> {
    let by: Vec<String> = arguments.by.iter().filter(|tag| !tag.is_empty()).cloned().collect();
    let query = Query {
        measurement: Some(arguments.measurement.clone()),
        field: arguments.field.clone(),
        from_ns: arguments.from,
        until_ns: arguments.until,
        filter: arguments.filter.clone(),
        by,
    };
    if arguments.every.is_some_and(|every| every.0 == 0) {
        bail!("read windows of no length, expected some, such as --every 1s");
    }
    let found = collect(arguments, &query)?;
    let (groups, untimed) = (&found.groups, found.untimed);
    for (name, reading) in &found.readings {
        reading.says().iter().for_each(|line| warn(format_args!("{name}, {line}")));
    }
    if groups.samples.is_empty() {
        bail!(why_none(&found, &query, &arguments.measurement));
    }
    let every_ns =
        arguments.every.map(|every| i64::try_from(every.0.saturating_mul(1000)).unwrap_or(i64::MAX));
    if let Some(every_ns) = every_ns {
        let windows = windows(groups, every_ns);
        if windows > MOST_WINDOWS {
            bail!(
                "--every gives {windows} windows, expected at most {MOST_WINDOWS}; take longer ones, or a part of the time with --from and --until"
            );
        }
    }
    let without_number = groups.without.saturating_sub(untimed);
    for (count, what) in [(untimed, "without a time"), (without_number, "without a number in the field")] {
        if count > 0 {
            warn(format_args!("{} {what} left out", counted(count, "point")));
        }
    }
    if let Some(would) = precision_of(groups, arguments.precision).filter(|_| !found.readings.is_empty()) {
        warn(format_args!(
            "all points are from the first days of 1970; do their times count another unit? Then: --precision {would}"
        ));
    }
    if arguments.json {
        let mut report = as_json(&found, &query, every_ns);
        report["without_time"] = json!(untimed);
        report["without_number"] = json!(without_number);
        say(report);
    } else {
        say(table(&found, &query, every_ns));
        say(format_args!(
            "percentiles by nearest rank over all values, exactly; rate is (count - 1) over the time from the first to the last{}",
            if query.field.ends_with("_ns") { "; times in ms" } else { "" }
        ));
        found.clocks().into_iter().chain(found.inexact).for_each(say);
    }
    if let Some(folder) = &arguments.svg {
        draw(arguments, &found, folder)?;
    }
    Ok(ExitCode::SUCCESS)
}

/// Why no sample was found, and what to try.
fn why_none(found: &Collected, query: &Query, measurement: &str) -> String {
    let (field, is_none_selected) = (&query.field, found.groups.without == 0);
    if is_none_selected && let Some((first, last)) = found.seen {
        format!(
            "found no point of `{measurement}` between --from and --until; there are some from {first} to {last}"
        )
    } else if is_none_selected && !query.filter.is_empty() {
        let filter: Vec<String> = query.filter.iter().map(|(key, value)| format!("{key}={value}")).collect();
        let filter = filter.join(", ");
        format!("found no point of `{measurement}` with {filter}; look without --where which there are")
    } else if found.untimed > 0 {
        let points = counted(found.untimed, "point");
        format!(
            "found {points} of `{measurement}` without a time, and none with one; a report needs times: add them at the ends of the lines"
        )
    } else {
        let place = if is_none_selected { "" } else { " where it was asked for" };
        format!(
            "found no number in the field `{field}` of `{measurement}`{place}; other names go with --measurement and --field"
        )
    }
}

/// The points that were found.
#[derive(Default)]
struct Collected {
    groups: Groups,
    /// The bounds on the error of one-way latencies between two clocks: the field `error_ns` of the same points, in the same groups.
    errors: Groups,
    readings: Vec<(String, Reading)>,
    /// Points that were asked for and have no time.
    untimed: u64,
    /// While there is no sample: the first and the last moment of the points that the query has without --from and --until.
    seen: Option<(i64, i64)>,
    /// A warning about data that the database does not keep.
    inexact: Option<&'static str>,
}

impl Collected {
    /// Adds a point. `always` is the query without --from and --until.
    fn add(&mut self, point: &Point, query: &Query, always: &Query) {
        query.add(point, &mut self.groups);
        match point.time_ns() {
            None => self.untimed += u64::from(query.takes(point)),
            Some(time_ns) if self.groups.samples.is_empty() && always.takes(point) => {
                let (first, last) = self.seen.unwrap_or((time_ns, time_ns));
                self.seen = Some((first.min(time_ns), last.max(time_ns)));
            }
            Some(_) => {}
        }
    }

    /// The figures of a group, and the bound on their error.
    fn whole(&self, tags: &[String]) -> (Figures, Option<f64>) {
        let of = figures(&self.groups.samples[tags]).expect("a group has samples");
        (of, figures(self.errors_of(tags)).and_then(|errors| all_of(&errors, &of)))
    }

    /// The same for each window of a group, after its beginning.
    fn windows(&self, tags: &[String], every_ns: i64) -> impl Iterator<Item = (i64, Figures, Option<f64>)> {
        let errors = downsample(self.errors_of(tags), every_ns);
        let windows = downsample(&self.groups.samples[tags], every_ns).into_iter();
        windows.map(move |(begin, of)| (begin, of, errors.get(&begin).and_then(|errors| all_of(errors, &of))))
    }

    fn errors_of(&self, tags: &[String]) -> &[Sample] {
        self.errors.samples.get(tags).map_or(&[], Vec::as_slice)
    }

    fn largest_error(&self) -> Option<f64> {
        self.errors.samples.values().flatten().map(|sample| sample.value).reduce(f64::max)
    }

    /// A note on the clocks, for below the figures.
    fn clocks(&self) -> Option<&'static str> {
        Some(if self.largest_error()? > 0.0 {
            "two clocks: no latency is further from the truth than its error, as they were before the run; what they drifted since, `metrics subscribe` has said at its end"
        } else {
            "one clock: latencies have no error from offsets"
        })
    }
}

/// The warning about VictoriaMetrics.
const MILLISECONDS: &str = "the database keeps times in milliseconds: rates and ranges are no finer; what was sent twice counts twice";

fn collect(arguments: &Arguments, query: &Query) -> Result<Collected> {
    let mut collected = Collected::default();
    let always = Query { from_ns: None, until_ns: None, ..query.clone() };
    // Only one-way latencies have bounds on their error.
    let errors =
        (query.field == "latency_ns").then(|| Query { field: "error_ns".to_string(), ..query.clone() });
    for path in &arguments.files {
        let name = path.display().to_string();
        let failed = || format!("could not read {name}");
        let file = File::open(path).with_context(failed)?;
        let bar = progress(file.metadata().ok().map(|file| file.len()), "bytes read");
        let each = |point: Point| {
            collected.add(&point, query, &always);
            errors.iter().for_each(|errors| errors.add(&point, &mut collected.errors));
        };
        let reading = read_from(bar.wrap_read(file), arguments.precision, each).with_context(failed)?;
        bar.finish_and_clear();
        collected.readings.push((name, reading));
    }
    if arguments.files.is_empty() {
        if arguments.database.url().is_none() {
            bail!("no file and no database are named; name a file, or a database with --url");
        }
        let target = arguments.database.needed()?;
        let patience = arguments.patience.into();
        let bar = progress(None, "points read");
        let exact = ask(&target, query, patience, &mut |point| {
            bar.inc(1);
            collected.add(point, query, &always);
        })?;
        collected.inexact = (!exact).then_some(MILLISECONDS);
        if let Some(errors) = errors {
            ask(&target, &errors, patience, &mut |point| errors.add(point, &mut collected.errors))?;
        }
        bar.finish_and_clear();
    }
    Ok(collected)
}

/// The largest of these bounds; `None` unless every point has one.
fn all_of(bounds: &Figures, points: &Figures) -> Option<f64> {
    (bounds.values.count == points.values.count).then_some(bounds.values.max)
}

/// The beginning of the window that contains this moment.
fn window_of(time_ns: i64, every_ns: i64) -> i64 {
    time_ns.saturating_sub(time_ns.rem_euclid(every_ns))
}

/// Asks a database for the points of a query: VictoriaMetrics for its export, another in Flux. Returns whether the points are as they were written.
fn ask(target: &Target, query: &Query, patience: Duration, each: &mut dyn FnMut(&Point)) -> Result<bool> {
    let request = request::get(target, &export::path(query));
    let mut is_export = true;
    let head = Connection::new(target.address.clone()).lines(&request, patience, &mut |line| {
        let points = export::points(line, query);
        is_export &= points.is_some();
        points.iter().flatten().for_each(&mut *each);
    })?;
    if head.status == 200 && is_export {
        return Ok(false);
    }
    ask_in_flux(target, query, patience)?.iter().for_each(each);
    Ok(true)
}

/// Explains how to build a program that asks in Flux.
#[cfg(not(feature = "flux"))]
fn ask_in_flux(target: &Target, _: &Query, _: Duration) -> Result<Vec<Point>> {
    bail!(
        "{} is no VictoriaMetrics, and this program cannot ask another: it was built without the feature `flux`, which is on by default; next: cargo run -p lab-metrics -- report --url …",
        target.address
    )
}

/// The unit that the times of points probably have, if all of them lie in the first days of 1970.
fn precision_of(groups: &Groups, read_as: Precision) -> Option<Precision> {
    let times = || groups.samples.values().flatten().map(|sample| sample.time_ns);
    read_as.meant(times().min()?, times().max()?)
}

/// How many windows there are in all groups.
fn windows(groups: &Groups, every_ns: i64) -> usize {
    let count = |samples: &Vec<Sample>| {
        let mut begins: Vec<i64> = samples.iter().map(|sample| window_of(sample.time_ns, every_ns)).collect();
        begins.sort_unstable();
        begins.dedup();
        begins.len()
    };
    groups.samples.values().map(count).sum()
}

fn as_json(found: &Collected, query: &Query, every_ns: Option<i64>) -> Value {
    let group = |tags: &Vec<String>| {
        let named: serde_json::Map<String, Value> =
            query.by.iter().cloned().zip(tags.iter().map(|value| json!(value))).collect();
        let (of, error_ns) = found.whole(tags);
        let mut group = json!({"tags": named, "figures": of, "error_ns": error_ns});
        if let Some(every_ns) = every_ns {
            let window =
                |(begin, of, error_ns)| json!({"from_ns": begin, "figures": of, "error_ns": error_ns});
            group["windows"] = found.windows(tags, every_ns).map(window).collect();
        }
        group
    };
    let groups: Vec<Value> = found.groups.samples.keys().map(group).collect();
    let readings = &found.readings;
    let bad: u64 = readings.iter().map(|(_, reading)| reading.bad).sum();
    let torn = readings.iter().filter(|(_, reading)| reading.torn.is_some()).count();
    let left_out: Vec<Value> = readings.iter().flat_map(|(name, reading)| left_out(name, reading)).collect();
    json!({
        "measurement": query.measurement, "field": query.field, "groups": groups, "bad": bad, "torn": torn, "left_out": left_out,
    })
}

/// The lines of a file that were passed over, the first few bad ones and the torn one.
pub(super) fn left_out(name: &str, reading: &Reading) -> impl Iterator<Item = Value> {
    reading
        .first_bad
        .iter()
        .chain(&reading.torn)
        .map(move |bad| json!({"file": name, "line": bad.line, "text": bad.text, "why": bad.why}))
}

#[allow(clippy::float_arithmetic, clippy::cast_precision_loss, reason = "for people to read")]
fn table(found: &Collected, query: &Query, every_ns: Option<i64>) -> String {
    let times = query.field.ends_with("_ns");
    let number = |value: f64| if times { format!("{:.3}", value / 1e6) } else { format!("{value:.3}") };
    let with_error = found.largest_error().is_some_and(|largest| largest > 0.0);
    let mut table = Table::new();
    table.load_style(TableStyle::new());
    let mut head = query.by.clone();
    head.extend(every_ns.map(|_| "from s".to_string()));
    head.extend(["count", "per s", "mean", "p50", "p90", "p95", "p99", "max"].map(String::from));
    head.extend(with_error.then(|| "error ≤".to_string()));
    let left = query.by.len();
    table.set_header(head);
    let mut add = |tags: &[String], window: Option<String>, of: &Figures, error: Option<f64>| {
        let rate = of.rate.map_or("-".to_string(), |rate| format!("{rate:.1}"));
        let Percentiles { count, mean, p50, p90, p95, p99, max, .. } = of.values;
        let figures = [mean, p50, p90, p95, p99, max].map(number);
        let error = with_error.then(|| error.map_or("-".to_string(), number));
        let cells = [count.to_string(), rate].into_iter().chain(figures).chain(error);
        let names = tags.iter().map(|name| short(name, NAME));
        table.add_row(names.chain(window).chain(cells));
    };
    let first =
        found.groups.samples.values().flatten().map(|sample| sample.time_ns).min().unwrap_or_default();
    for tags in found.groups.samples.keys() {
        let Some(every_ns) = every_ns else {
            let (of, error) = found.whole(tags);
            add(tags, None, &of, error);
            continue;
        };
        for (begin, of, error) in found.windows(tags, every_ns) {
            let since = begin.saturating_sub(window_of(first, every_ns));
            add(tags, Some(format!("{:.3}", since as f64 / 1e9)), &of, error);
        }
    }
    for (at, column) in table.column_iter_mut().enumerate() {
        column.set_cell_alignment(if at < left { CellAlignment::Left } else { CellAlignment::Right });
    }
    table.trim_fmt()
}

fn draw(arguments: &Arguments, found: &Collected, folder: &Path) -> Result<()> {
    let (groups, error) = (&found.groups, found.largest_error());
    let measure = Measure { error, ..Measure::of(&arguments.measurement, &arguments.field) };
    for (name, drawn) in
        [("cdf.svg", chart::cdf(groups, &measure)?), ("time.svg", chart::time_series(groups, &measure)?)]
    {
        let path = folder.join(name);
        text::write(&path, |to| to.write_all(drawn.as_bytes()))
            .with_context(|| format!("could not write {}", path.display()))?;
        say(format_args!("drawn: {}", path.display()));
    }
    if groups.samples.len() > chart::MOST_LINES {
        say(format_args!("of {} groups the first {} are drawn", groups.samples.len(), chart::MOST_LINES));
    }
    Ok(())
}
