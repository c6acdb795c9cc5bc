//! `metrics report`: prints statistics and draws charts for the points in files or in a database. Provided code.

use super::options::Database;
use super::terminal::{counted, progress};
use anyhow::{Context, Result, bail};
use clap::Args;
use comfy_table::{CellAlignment, Table, TableStyle};
use metrics::chart::Measure;
use metrics::influx::address::Target;
#[cfg(feature = "flux")]
use metrics::influx::ask::for_each_point as query_with_flux;
use metrics::influx::connection::Connection;
use metrics::influx::{export, request};
use metrics::line::Precision;
use metrics::multiline::read_lines;
use metrics::query::{Figures, Groups, Query, Sample, downsample, figures};
use metrics::reader::Reading;
use metrics::{Percentiles, Point, chart, decimal};
use serde_json::{Value, json};
use simnet::delay::Micros;
use simnet::text::{self, print_line, truncate, warn};
use std::collections::BTreeSet;
use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

/// The maximum number of time windows (table rows), summed over all groups. A longer table would be
/// unreadable and use too much memory.
const MAX_WINDOWS: usize = 100_000;
/// Tag values are truncated to this many columns in the table.
const MAX_TAG_WIDTH: usize = 40;
/// The tag to group by if there is no `--by`.
const DEFAULT_TAG: &str = "topic";
const DEFAULT_TIMEOUT: Micros = Micros(60_000_000);

/// The arguments of `metrics report`.
#[derive(Args)]
pub struct Arguments {
    /// Line protocol files to read. Without any, the database is queried.
    #[arg(value_name = "FILE")]
    files: Vec<PathBuf>,
    /// The unit of the timestamps in the files: s, ms, us or ns. The default is ns, but files that then fall in
    /// January 1970 are refused.
    #[arg(long)]
    precision: Option<Precision>,
    /// The measurement to report on.
    #[arg(short, long, default_value = "delivery")]
    measurement: String,
    /// The field to report on. A field whose name ends in _ns is shown in milliseconds.
    #[arg(short, long, default_value = "latency_ns")]
    field: String,
    /// Group points by these comma-separated tags.
    #[arg(short, long = "by", value_delimiter = ',', default_value = DEFAULT_TAG)]
    by: Vec<String>,
    /// Select only points with this tag, given as KEY=VALUE. May be repeated.
    #[arg(short = 'w', long = "where", value_parser = parse_filter)]
    filter: Vec<(String, String)>,
    /// Select only points at or after this time, in nanoseconds since 1970.
    #[arg(long, value_name = "NS", allow_hyphen_values = true)]
    from: Option<i64>,
    /// Select only points before this time, in nanoseconds since 1970.
    #[arg(long, value_name = "NS", allow_hyphen_values = true)]
    until: Option<i64>,
    /// Print one row per time window of this length.
    #[arg(long, value_name = "LENGTH")]
    every: Option<Micros>,
    /// Write the charts cdf.svg and time.svg to this directory.
    #[arg(long, value_name = "DIR")]
    svg: Option<PathBuf>,
    /// Print one JSON object.
    #[arg(long)]
    json: bool,
    /// The timeout of a database query.
    #[arg(long, default_value_t = DEFAULT_TIMEOUT)]
    timeout: Micros,
    #[command(flatten)]
    database: Database,
}

fn parse_filter(text: &str) -> Result<(String, String), String> {
    let (key, value) = text
        .split_once('=')
        .ok_or_else(|| format!("invalid filter `{text}`: expected KEY=VALUE, such as topic=humidity"))?;
    Ok((key.to_string(), value.to_string()))
}

/// Runs the query, and prints the result as a table or as JSON.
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
        bail!("--every must be longer than 0, such as 1s");
    }

    refuse_repeated_files(&arguments.files)?;
    let found = collect(arguments, &query)?;
    refuse_unapplied_selection(arguments, &found)?;
    warn_unused_flags(arguments);
    let groups = &found.groups;
    let untimed = found.untimed;
    for (name, reading) in &found.readings {
        for line in reading.says() {
            warn(format_args!("{name}, {line}"));
        }
    }
    if groups.samples.is_empty() {
        bail!(explain_no_samples(&found, &query, &arguments.measurement));
    }

    let every_ns =
        arguments.every.map(|every| i64::try_from(every.0.saturating_mul(1000)).unwrap_or(i64::MAX));
    if let Some(every_ns) = every_ns {
        let windows = count_windows(groups, every_ns);
        if windows > MAX_WINDOWS {
            bail!(
                "--every gives {windows} windows, and the limit is {MAX_WINDOWS}; next: use longer windows, or narrow the range with --from and --until"
            );
        }
    }

    let without_number = groups.without.saturating_sub(untimed);
    warn_missing_tags(groups, &query);
    warn_skipped(untimed, "without a timestamp");
    warn_skipped(without_number, "without a numeric value in the field");
    if !found.readings.is_empty()
        && let Some(guess) = precision_of(groups, arguments.precision.unwrap_or_default())
    {
        let problem = format!(
            "all timestamps are in early 1970, so their unit is probably wrong; next: pass --precision {guess}"
        );
        match arguments.precision {
            Some(_) => warn(problem),
            None => bail!("{problem}, or --precision ns if that is intended"),
        }
    }

    if arguments.json {
        let mut report = as_json(&found, &query, every_ns);
        report["without_time"] = json!(untimed);
        report["without_number"] = json!(without_number);
        print_line(report);
    } else {
        print_table(&found, &query, every_ns);
    }
    if let Some(folder) = &arguments.svg {
        draw(arguments, &found, folder)?;
    }
    Ok(ExitCode::SUCCESS)
}

/// Warns about the flags that have no effect on the report's source.
fn warn_unused_flags(arguments: &Arguments) {
    let mut database_flags = arguments.database.given_flags();
    if arguments.timeout != DEFAULT_TIMEOUT {
        database_flags.push("--timeout");
    }
    if !arguments.files.is_empty() {
        for flag in database_flags {
            warn(format_args!(
                "warning: ignoring {flag}, because a report of files does not query a database"
            ));
        }
        return;
    }

    if arguments.precision.is_some() {
        warn("warning: ignoring --precision, because it applies only to files");
    }
}

/// Fails if the flags select an organization or a bucket, and `found` comes from a server that has neither.
fn refuse_unapplied_selection(arguments: &Arguments, found: &Collected) -> Result<()> {
    if found.inexact.is_none() {
        return Ok(());
    }
    for flag in ["--org", "--bucket"] {
        if arguments.database.given_flags().contains(&flag) {
            bail!(
                "VictoriaMetrics keeps all points together, so {flag} cannot select any; next: omit the flag, and select points by a tag with --where, or by their time with --from and --until"
            );
        }
    }
    Ok(())
}

/// Fails if a file is given more than once, because its points would count twice.
fn refuse_repeated_files(files: &[PathBuf]) -> Result<()> {
    let mut seen = BTreeSet::new();
    for file in files {
        if let Ok(resolved) = file.canonicalize()
            && !seen.insert(resolved)
        {
            bail!(
                "{} is given more than once, so its points would count twice; next: name it once",
                file.display()
            );
        }
    }
    Ok(())
}

/// Warns about each tag of `--by` that no sample has. Data without topics need not override the default.
fn warn_missing_tags(groups: &Groups, query: &Query) {
    for (index, tag) in query.by.iter().enumerate() {
        if tag != DEFAULT_TAG && groups.samples.keys().all(|values| values[index].is_empty()) {
            warn(format_args!("no selected point has the tag `{tag}`; next: check --by"));
        }
    }
}

/// Warns that `count` points were skipped, unless `count` is 0.
fn warn_skipped(count: u64, reason: &str) {
    if count > 0 {
        warn(format_args!("skipped {} {reason}", counted(count, "point")));
    }
}

/// Prints the table, followed by the notes that explain it.
fn print_table(found: &Collected, query: &Query, every_ns: Option<i64>) {
    print_line(table(found, query, every_ns));
    print_line(format_args!(
        "exact nearest-rank percentiles; rate = (count - 1) / time span{}",
        if query.field.ends_with("_ns") { "; times in ms" } else { "" }
    ));
    if let Some(note) = found.clock_note() {
        print_line(note);
    }
    if let Some(note) = found.inexact {
        print_line(note);
    }
}

/// Explains why the query found no samples, and suggests what to try.
fn explain_no_samples(found: &Collected, query: &Query, measurement: &str) -> String {
    let field = &query.field;
    let is_none_selected = found.groups.without == 0;
    if !found.readings.is_empty() && found.readings.iter().all(|(_, reading)| reading.points == 0) {
        "the input has no valid point; next: pass a file in line protocol, or check --precision".to_string()
    } else if found.is_empty_export {
        format!(
            "the database has no point of `{measurement}` with the field `{field}` yet: VictoriaMetrics shows new points only after it has flushed them, which takes a few seconds; next: run the command again, and if nothing changes, check --measurement and --field"
        )
    } else if is_none_selected && let Some((first, last)) = found.time_range_ns {
        format!(
            "no point of `{measurement}` is between --from and --until; its timestamps range from {first} to {last}"
        )
    } else if is_none_selected && found.is_empty_range {
        format!(
            "the database has no matching point of `{measurement}` with the field `{field}` between --from and --until; next: run without these flags"
        )
    } else if is_none_selected && !query.filter.is_empty() {
        let filter: Vec<String> = query.filter.iter().map(|(key, value)| format!("{key}={value}")).collect();
        let filter = filter.join(", ");
        let keys: Vec<&str> = query.filter.iter().map(|(key, _)| key.as_str()).collect();
        format!(
            "no point of `{measurement}` has {filter}; next: replace --where with --by {} to see the tag values, or check --measurement",
            text::quoted(&keys.join(","))
        )
    } else if found.untimed > 0 && found.untimed < found.groups.without {
        format!(
            "no selected point of `{measurement}` has both a timestamp and a numeric field `{field}`; next: check --field, and add the missing timestamps"
        )
    } else if found.untimed > 0 {
        let points = counted(found.untimed, "point");
        format!(
            "found {points} of `{measurement}` without a timestamp, and none with one; next: add a timestamp to the end of each line"
        )
    } else {
        let scope = if is_none_selected { "" } else { "the selected points of " };
        format!("no numeric field `{field}` in {scope}`{measurement}`; next: check --measurement and --field")
    }
}

/// The statistics of a group, or of one of its time windows.
struct Statistics {
    figures: Figures,
    /// The largest clock error bound, or `None` unless every point has one.
    error_ns: Option<f64>,
}

impl Statistics {
    /// Combines the figures of some points with the figures of their error bounds.
    fn new(figures: Figures, errors: Option<&Figures>) -> Self {
        let error_ns = match errors {
            Some(errors) if errors.values.count == figures.values.count => Some(errors.values.max),
            _ => None,
        };
        Statistics { figures, error_ns }
    }
}

/// The samples that a query selected, and the information needed to tell the user why points were left out.
#[derive(Default)]
struct Collected {
    groups: Groups,
    /// The clock error bound of each latency: the field `error_ns` of the same points, in the same groups.
    errors: Groups,
    readings: Vec<(String, Reading)>,
    /// The number of selected points that have no timestamp.
    untimed: u64,
    /// The time range of the points that match apart from `--from` and `--until`. It is tracked only until
    /// the first sample is found, because it is only used in an error message.
    time_range_ns: Option<(i64, i64)>,
    /// A warning to print if the database does not store points exactly.
    inexact: Option<&'static str>,
    /// Whether VictoriaMetrics returned no point at all, as it does until it has flushed the first ones.
    is_empty_export: bool,
    /// Whether InfluxDB returned no point for `--from` and `--until`. Unlike a file, it does not show what is outside
    /// the range.
    is_empty_range: bool,
}

impl Collected {
    /// Adds a point. `unbounded` is the query without `--from` and `--until`.
    fn add(&mut self, point: &Point, query: &Query, unbounded: &Query) {
        query.add(point, &mut self.groups);
        match point.time_ns() {
            None if query.takes(point) => self.untimed += 1,
            Some(time_ns) if self.groups.samples.is_empty() && unbounded.takes(point) => {
                let (first, last) = self.time_range_ns.unwrap_or((time_ns, time_ns));
                self.time_range_ns = Some((first.min(time_ns), last.max(time_ns)));
            }
            _ => {}
        }
    }

    /// Returns the statistics of a whole group.
    fn group_statistics(&self, tags: &[String]) -> Statistics {
        let values = figures(&self.groups.samples[tags]).expect("a group has samples");
        let errors = figures(self.errors_of(tags));
        Statistics::new(values, errors.as_ref())
    }

    /// Returns the start time and the statistics of each window of a group.
    fn windows(&self, tags: &[String], every_ns: i64) -> impl Iterator<Item = (i64, Statistics)> {
        let errors = downsample(self.errors_of(tags), every_ns);
        let windows = downsample(&self.groups.samples[tags], every_ns);
        windows.into_iter().map(move |(begin, values)| (begin, Statistics::new(values, errors.get(&begin))))
    }

    fn errors_of(&self, tags: &[String]) -> &[Sample] {
        self.errors.samples.get(tags).map_or(&[], Vec::as_slice)
    }

    fn largest_error(&self) -> Option<f64> {
        self.errors.samples.values().flatten().map(|sample| sample.value).reduce(f64::max)
    }

    /// Returns the note on clock error that is printed below the table.
    fn clock_note(&self) -> Option<&'static str> {
        Some(if self.largest_error()? > 0.0 {
            "estimated offset: `error ≤` is the bound from before the run; `metrics subscribe` prints one that includes drift"
        } else {
            "same clock: latencies have no clock offset error"
        })
    }
}

/// The warning for results from VictoriaMetrics.
const VICTORIA_METRICS_NOTE: &str = "the database stores timestamps in milliseconds, which limits rates and ranges; resent points count twice; it has no buckets, and stores strings as 0";

/// Runs `query` on the files that the command line names, or on the database if it names none.
fn collect(arguments: &Arguments, query: &Query) -> Result<Collected> {
    let mut collected = Collected::default();
    let unbounded = Query { from_ns: None, until_ns: None, ..query.clone() };
    // Only one-way latencies have bounds on their error.
    let error_query = if query.field == "latency_ns" {
        Some(Query { field: "error_ns".to_string(), ..query.clone() })
    } else {
        None
    };

    for path in &arguments.files {
        let name = path.display().to_string();
        let failed = || format!("could not read {name}");
        let file = File::open(path).with_context(failed)?;
        let bar = progress(file.metadata().ok().map(|file| file.len()), "bytes read");
        let each = |_: &[u8], point: Point| {
            collected.add(&point, query, &unbounded);
            if let Some(error_query) = &error_query {
                error_query.add(&point, &mut collected.errors);
            }
        };
        let reading = read_lines(bar.wrap_read(file), arguments.precision.unwrap_or_default(), each)
            .with_context(failed)?;
        bar.finish_and_clear();
        collected.readings.push((name, reading));
    }

    if arguments.files.is_empty() {
        if arguments.database.url().is_none() {
            bail!("no input given; next: pass a file, or a database with --url");
        }
        let target = arguments.database.required()?;
        let timeout = arguments.timeout.into();
        let bar = progress(None, "points read");
        let mut has_points = false;
        let exact = query_database(&target, query, timeout, &mut |point| {
            has_points = true;
            bar.inc(1);
            collected.add(point, query, &unbounded);
        })?;
        if exact {
            collected.is_empty_range = !has_points && *query != unbounded;
        } else {
            collected.inexact = Some(VICTORIA_METRICS_NOTE);
            collected.is_empty_export = !has_points;
        }
        if let Some(error_query) = error_query {
            query_database(&target, &error_query, timeout, &mut |point| {
                error_query.add(point, &mut collected.errors)
            })?;
        }
        bar.finish_and_clear();
    }
    Ok(collected)
}

/// Returns the start of the window that contains `time_ns`.
fn window_of(time_ns: i64, every_ns: i64) -> i64 {
    time_ns.saturating_sub(time_ns.rem_euclid(every_ns))
}

/// Fetches the points of a query. It tries VictoriaMetrics' export API first, and falls back to Flux. Returns
/// whether the points are exactly as they were written, which is not the case for VictoriaMetrics.
fn query_database(
    target: &Target,
    query: &Query,
    timeout: Duration,
    each: &mut dyn FnMut(&Point),
) -> Result<bool> {
    let request = request::get(target, &export::path(query));
    let mut is_export = true;
    let connection = Connection::new(target.address.clone());
    let head = connection.lines(&request, timeout, &mut |line| {
        let Some(points) = export::points(line, query) else {
            is_export = false;
            return;
        };
        for point in &points {
            each(point);
        }
    })?;
    if head.status == 200 && is_export {
        return Ok(false);
    }

    query_with_flux(target, query, timeout, &mut |point| each(&point))?;
    Ok(true)
}

/// Fails, because this build has no Flux support.
#[cfg(not(feature = "flux"))]
fn query_with_flux(target: &Target, _: &Query, _: Duration, _: &mut dyn FnMut(Point)) -> Result<()> {
    bail!(
        "{} is not VictoriaMetrics, and querying InfluxDB needs the default feature `flux`, which this build lacks; next: cargo run -p lab-metrics -- report --url …",
        target.address
    )
}

/// Guesses the intended precision if all timestamps are in early 1970.
fn precision_of(groups: &Groups, read_as: Precision) -> Option<Precision> {
    let times = || groups.samples.values().flatten().map(|sample| sample.time_ns);
    read_as.meant(times().min()?, times().max()?)
}

/// Counts the non-empty windows of all groups.
fn count_windows(groups: &Groups, every_ns: i64) -> usize {
    let mut count = 0;
    for samples in groups.samples.values() {
        let mut begins: Vec<i64> = samples.iter().map(|sample| window_of(sample.time_ns, every_ns)).collect();
        begins.sort_unstable();
        begins.dedup();
        count += begins.len();
    }
    count
}

/// Describes the group with the tag values `tags`, including its windows if `every_ns` is given.
fn group_as_json(found: &Collected, query: &Query, tags: &[String], every_ns: Option<i64>) -> Value {
    let mut named_tags = serde_json::Map::new();
    for (key, value) in query.by.iter().zip(tags) {
        named_tags.insert(key.clone(), json!(value));
    }
    let Statistics { figures, error_ns } = found.group_statistics(tags);
    let mut group = json!({"tags": named_tags, "figures": figures, "error_ns": error_ns});

    if let Some(every_ns) = every_ns {
        let mut windows = Vec::new();
        for (begin, Statistics { figures, error_ns }) in found.windows(tags, every_ns) {
            windows.push(json!({"from_ns": begin, "figures": figures, "error_ns": error_ns}));
        }
        group["windows"] = Value::Array(windows);
    }
    group
}

fn as_json(found: &Collected, query: &Query, every_ns: Option<i64>) -> Value {
    let groups: Vec<Value> =
        found.groups.samples.keys().map(|tags| group_as_json(found, query, tags, every_ns)).collect();
    let readings = &found.readings;
    let bad: u64 = readings.iter().map(|(_, reading)| reading.bad).sum();
    let torn = readings.iter().filter(|(_, reading)| reading.torn.is_some()).count();
    let left_out: Vec<Value> = readings.iter().flat_map(|(name, reading)| left_out(name, reading)).collect();
    json!({
        "measurement": query.measurement, "field": query.field, "groups": groups, "bad": bad, "torn": torn, "left_out": left_out,
    })
}

/// Describes the skipped lines of a file as JSON: the first few malformed lines, and an incomplete (torn)
/// last line.
pub(super) fn left_out(name: &str, reading: &Reading) -> impl Iterator<Item = Value> {
    reading
        .first_bad
        .iter()
        .chain(&reading.torn)
        .map(move |bad| json!({"file": name, "line": bad.line, "text": bad.text, "why": bad.why}))
}

/// The format of the table's rows.
struct Columns {
    /// Whether the values are nanoseconds, which are shown as milliseconds.
    is_duration: bool,
    /// Whether there is a column for the clock error bound.
    has_error: bool,
}

#[allow(clippy::float_arithmetic, clippy::cast_precision_loss, reason = "only for display")]
impl Columns {
    /// Returns the cells of a row. For a time window, `since_ns` is its start relative to the first window.
    fn row(&self, tags: &[String], since_ns: Option<i64>, statistics: &Statistics) -> Vec<String> {
        let mut cells: Vec<String> = tags.iter().map(|tag| truncate(tag, MAX_TAG_WIDTH)).collect();
        if let Some(since_ns) = since_ns {
            let places = if since_ns % 1_000_000 == 0 {
                3
            } else if since_ns % 1_000 == 0 {
                6
            } else {
                9
            };
            cells.push(format!("{:.places$}", since_ns as f64 / 1e9));
        }

        let Percentiles { count, mean, p50, p90, p95, p99, max, .. } = statistics.figures.values;
        cells.push(count.to_string());
        match statistics.figures.rate {
            Some(rate) => cells.push(decimal::format(rate, 1)),
            None => cells.push("-".to_string()),
        }
        for value in [mean, p50, p90, p95, p99, max] {
            cells.push(self.format_value(value));
        }

        if self.has_error {
            match statistics.error_ns {
                Some(error_ns) => cells.push(self.format_value(error_ns)),
                None => cells.push("-".to_string()),
            }
        }
        cells
    }

    fn format_value(&self, value: f64) -> String {
        decimal::format(if self.is_duration { value / 1e6 } else { value }, 3)
    }
}

fn table(found: &Collected, query: &Query, every_ns: Option<i64>) -> String {
    let columns = Columns {
        is_duration: query.field.ends_with("_ns"),
        has_error: found.largest_error().is_some_and(|largest| largest > 0.0),
    };

    let mut header = query.by.clone();
    if every_ns.is_some() {
        header.push("from s".to_string());
    }
    header.extend(["count", "per s", "mean", "p50", "p90", "p95", "p99", "max"].map(String::from));
    if columns.has_error {
        header.push("error ≤".to_string());
    }
    let mut table = Table::new();
    table.load_style(TableStyle::new());
    table.set_header(header);

    let first_ns =
        found.groups.samples.values().flatten().map(|sample| sample.time_ns).min().unwrap_or_default();
    for tags in found.groups.samples.keys() {
        if let Some(every_ns) = every_ns {
            for (begin, statistics) in found.windows(tags, every_ns) {
                let since_ns = begin.saturating_sub(window_of(first_ns, every_ns));
                table.add_row(columns.row(tags, Some(since_ns), &statistics));
            }
        } else {
            table.add_row(columns.row(tags, None, &found.group_statistics(tags)));
        }
    }

    let tag_columns = query.by.len();
    for (at, column) in table.column_iter_mut().enumerate() {
        column.set_cell_alignment(if at < tag_columns { CellAlignment::Left } else { CellAlignment::Right });
    }
    table.trim_fmt()
}

fn draw(arguments: &Arguments, found: &Collected, folder: &Path) -> Result<()> {
    let groups = &found.groups;
    let error = found.largest_error();
    let measure = Measure { error, ..Measure::of(&arguments.measurement, &arguments.field) };
    let cdf = chart::cdf(groups, &measure)?;
    let time_series = chart::time_series(groups, &measure)?;

    for (name, svg) in [("cdf.svg", cdf), ("time.svg", time_series)] {
        let path = folder.join(name);
        text::write(&path, |to| to.write_all(svg.as_bytes()))
            .with_context(|| format!("could not write {}", path.display()))?;
        print_line(format_args!("wrote {}", path.display()));
    }
    if groups.samples.len() > chart::MAX_LINES {
        print_line(format_args!(
            "there are {} groups; only the first {} are drawn",
            groups.samples.len(),
            chart::MAX_LINES
        ));
    }
    Ok(())
}
