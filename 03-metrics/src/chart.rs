//! Renders latency distributions and time series as SVG text. Provided code.

#![allow(
    clippy::float_arithmetic,
    clippy::cast_precision_loss,
    reason = "charts only display measurements; no simulated run depends on them"
)]

use crate::decimal;
use crate::percentile::nearest_rank;
use crate::query::{Figures, Groups, Sample, downsample};
use simnet_chart::{Axis, Chart, Line, MAX_MAGNITUDE, Point, abbreviate};
use thiserror::Error;

pub use simnet_chart::MAX_LINES;

/// The maximum number of points plotted for one line.
const MAX_POINTS: usize = 1000;
/// The maximum number of time windows, each plotted as one point, into which a time series is divided.
const MAX_WINDOWS: usize = 200;
/// A time series may be divided into this many time windows even if each then holds only one sample. More
/// windows are used only if they average at least 4 samples, because a percentile of one sample is not
/// informative.
const MAX_SPARSE_WINDOWS: usize = 20;
/// The average number of samples that a window needs if there are more than [`MAX_SPARSE_WINDOWS`].
const MIN_SAMPLES_PER_WINDOW: usize = 4;
/// The minimum window length, in nanoseconds.
const MIN_WINDOW_NS: i64 = 1000;

/// An error from rendering a chart.
#[derive(Debug, Error, PartialEq, Eq)]
pub enum ChartError {
    /// There are no samples.
    #[error("cannot draw a chart: no samples were found")]
    Nothing,
    /// A value is too large in magnitude for an axis.
    #[error(
        "cannot draw the value {0}: the limit is {MAX_MAGNITUDE:e}; next: exclude it with --from, --until or --where"
    )]
    TooFar(String),
    /// The `plotters` crate reported an error.
    #[error("could not draw the chart: {0}")]
    Drawing(String),
}

/// Describes the plotted quantity, for a chart's title and axis label.
#[derive(Clone, Debug, PartialEq)]
pub struct Measure {
    /// The name of the measurement, such as `delivery`.
    pub measurement: String,
    /// The name of the field, without an `_ns` suffix.
    pub name: String,
    /// The unit shown on the axis, if the field has one.
    pub unit: Option<&'static str>,
    /// The factor that converts values into this unit.
    pub scale: f64,
    /// The error bound of the values before scaling, if known. It is 0 if all timestamps came from one clock.
    pub error: Option<f64>,
}

impl Measure {
    /// Describes `field`. A field whose name ends in `_ns` is a duration, and is shown in milliseconds.
    pub fn of(measurement: &str, field: &str) -> Self {
        let (name, unit, scale) = match field.strip_suffix("_ns") {
            Some(name) => (name, Some("ms"), 1e-6),
            None => (field, None, 1.0),
        };
        Measure { measurement: measurement.to_string(), name: name.to_string(), unit, scale, error: None }
    }

    /// Returns the start of a chart title, such as `Latency of delivery`.
    fn title(&self) -> String {
        let name = abbreviate(&self.name);
        let measurement = abbreviate(&self.measurement);
        let mut chars = name.chars();
        let first: String = chars.next().into_iter().flat_map(char::to_uppercase).collect();
        format!("{first}{} of {measurement}", chars.as_str())
    }

    /// Returns the axis label, such as `latency, ms, error ≤ 0.021`.
    fn axis(&self) -> String {
        let unit = self.unit.map(|unit| format!(", {unit}")).unwrap_or_default();
        let error = match self.error {
            None => String::new(),
            Some(0.0) => ", same clock".to_string(),
            Some(error) => format!(", error ≤ {}", decimal::format(error * self.scale, 3)),
        };
        format!("{}{unit}{error}", abbreviate(&self.name))
    }
}

/// Renders the cumulative distribution function (CDF) of the values, with one line per group.
///
/// # Errors
/// Fails if there are no samples, or if a value is too large for an axis.
pub fn cdf(groups: &Groups, measure: &Measure) -> Result<String, ChartError> {
    let values =
        || groups.samples.values().take(MAX_LINES).flatten().map(|sample| sample.value * measure.scale);
    check(values())?;
    let axis = Axis::of_values(values().collect(), measure.axis());

    let mut lines = Vec::new();
    for (name, samples) in labeled_groups(groups) {
        // Extend the line across the whole axis: the CDF is 0% below the minimum and 100% above the maximum.
        let strokes = vec![steps(cdf_points(samples, measure.scale), axis.from, axis.to)];
        lines.push(Line { name, strokes, ..Line::default() });
    }

    let what = if measure.unit.is_some() { "messages" } else { "points" };
    let title = format!("{}: cumulative distribution", measure.title());
    draw(&title, axis, Axis::linear(0.0, 100.0, format!("% of {what}")), lines, groups)
}

/// Returns up to [`MAX_POINTS`] points of the CDF, each a scaled value and its rank as a percentage.
fn cdf_points(samples: &[Sample], scale: f64) -> impl Iterator<Item = Point> {
    let mut values: Vec<f64> = samples.iter().map(|sample| sample.value * scale).collect();
    values.sort_unstable_by(f64::total_cmp);

    let count = values.len().min(MAX_POINTS);
    (1..=count).map(move |step| {
        let hundredths = (step * 10_000 / count) as u32;
        let rank = nearest_rank(values.len(), hundredths).unwrap_or_default();
        let percent = (rank + 1) as f64 * 100.0 / values.len() as f64;
        (values[rank], percent)
    })
}

/// Returns the corners of a step function that rises at each of `points`.
fn steps(points: impl Iterator<Item = Point>, from: f64, to: f64) -> Vec<Point> {
    let mut line = vec![(from, 0.0)];
    let mut share = 0.0;
    for (value, next) in points {
        line.extend([(value, share), (value, next)]);
        share = next;
    }
    line.push((to, share));
    line
}

/// Renders the p99 of each time window, with one line per group. Windows without samples leave a gap.
///
/// # Errors
/// Fails if there are no samples, or if a value is too large for an axis.
pub fn time_series(groups: &Groups, measure: &Measure) -> Result<String, ChartError> {
    let times = || groups.samples.values().flatten().map(|sample| sample.time_ns);
    let first = times().min().ok_or(ChartError::Nothing)?;
    let last = times().max().ok_or(ChartError::Nothing)?;
    let every_ns = window_length(groups, last.saturating_sub(first));
    let begin = first.saturating_sub(first.rem_euclid(every_ns));

    let mut lines = Vec::new();
    for (name, samples) in labeled_groups(groups) {
        let strokes = p99_strokes(samples, begin, every_ns, measure.scale);
        lines.push(Line { name, strokes, ..Line::default() });
    }

    let points = || lines.iter().flat_map(|line| line.strokes.iter().flatten().copied());
    check(points().flat_map(|(x, y)| [x, y]))?;
    let max_seconds = points().map(|(seconds, _)| seconds).fold(0.0, f64::max);
    let mut across = Axis::linear(0.0, max_seconds, "seconds since the first window".to_string());
    // Add a margin, so that an isolated point at time 0 is not drawn on top of the y-axis.
    across.from -= (across.to - across.from) * 0.02;
    let up = Axis::of_values(points().map(|(_, p99)| p99).collect(), format!("p99 of {}", measure.axis()));

    let title = format!("{} over time: p99 per {}", measure.title(), format_duration(every_ns));
    draw(&title, across, up, lines, groups)
}

/// Chooses the window length, in nanoseconds, for a time series that covers `span_ns`.
fn window_length(groups: &Groups, span_ns: i64) -> i64 {
    let samples = groups.samples.values().take(MAX_LINES).map(Vec::len).max().unwrap_or_default();
    let dense_windows = samples / MIN_SAMPLES_PER_WINDOW;
    let sparse_windows = samples.min(MAX_SPARSE_WINDOWS);
    let windows = dense_windows.max(sparse_windows).clamp(1, MAX_WINDOWS);
    round_up((span_ns / windows as i64).max(MIN_WINDOW_NS))
}

/// Returns one point per window: the seconds since `begin_ns`, and the scaled p99. Consecutive windows form a
/// stroke, so a window without samples interrupts the line.
fn p99_strokes(samples: &[Sample], begin_ns: i64, every_ns: i64, scale: f64) -> Vec<Vec<Point>> {
    let windows: Vec<(i64, Figures)> = downsample(samples, every_ns).into_iter().collect();
    let mut strokes = Vec::new();
    for consecutive in windows.chunk_by(|(start, _), (next, _)| start.saturating_add(every_ns) >= *next) {
        let mut stroke = Vec::new();
        for (start, figures) in consecutive {
            let seconds = start.saturating_sub(begin_ns) as f64 / 1e9;
            stroke.push((seconds, figures.values.p99 * scale));
        }
        strokes.push(stroke);
    }
    strokes
}

/// Rounds a duration up to 1, 2 or 5 times a power of ten.
fn round_up(ns: i64) -> i64 {
    let powers = (0..=18).map(|power| 10_i64.pow(power));
    let mut lengths = powers.flat_map(|power| [1, 2, 5].map(|digit| power.saturating_mul(digit)));
    lengths.find(|length| *length >= ns).unwrap_or(i64::MAX)
}

/// Formats a duration in the largest unit that divides it, such as `10 ms`.
fn format_duration(ns: i64) -> String {
    let units = [(1_000_000_000, "s"), (1_000_000, "ms"), (1000, "µs")];
    match units.into_iter().find(|(unit_ns, _)| ns % unit_ns == 0) {
        Some((unit_ns, unit)) => format!("{} {unit}", ns / unit_ns),
        None => format!("{ns} ns"),
    }
}

/// Checks that there is a value, and that an axis can hold all of them.
fn check(values: impl Iterator<Item = f64>) -> Result<(), ChartError> {
    let mut values = values.peekable();
    if values.peek().is_none() {
        return Err(ChartError::Nothing);
    }
    match values.find(|value| !(-MAX_MAGNITUDE..=MAX_MAGNITUDE).contains(value)) {
        Some(far) => Err(ChartError::TooFar(format!("{far:.1e}"))),
        None => Ok(()),
    }
}

/// Returns the groups to plot, with their legend labels. Labels that collide after abbreviation are numbered.
fn labeled_groups(groups: &Groups) -> Vec<(String, &[Sample])> {
    let mut names: Vec<String> = Vec::new();
    let mut labeled = Vec::new();
    for (tags, samples) in groups.samples.iter().take(MAX_LINES) {
        let name = group_name(&distinguishing_values(tags, groups));
        let collisions = names.iter().filter(|other| **other == name).count();
        names.push(name.clone());
        let label = if collisions == 0 { name } else { format!("{name} ({})", collisions + 1) };
        labeled.push((label, samples.as_slice()));
    }
    labeled
}

/// Returns the values of `tags` without those that all groups share. A group that is alone keeps all its values.
fn distinguishing_values<'a>(tags: &'a [String], groups: &Groups) -> Vec<&'a str> {
    let mut values = Vec::new();
    for (at, value) in tags.iter().enumerate() {
        let is_shared = groups.samples.keys().all(|other| other.get(at) == Some(value));
        if !is_shared || groups.samples.len() == 1 {
            values.push(value.as_str());
        }
    }
    values
}

/// Names a group after its tag values. A group without tags holds all points, and an empty value means that
/// the points do not have the tag.
fn group_name(tags: &[&str]) -> String {
    if tags.is_empty() {
        return "all".to_string();
    }
    let values: Vec<&str> =
        tags.iter().map(|value| if value.is_empty() { "(none)" } else { *value }).collect();
    abbreviate(&values.join(", "))
}

fn draw(
    title: &str,
    across: Axis,
    up: Axis,
    lines: Vec<Line>,
    groups: &Groups,
) -> Result<String, ChartError> {
    let left_out = groups.samples.len() - lines.len();
    let chart = Chart { title: title.to_string(), across, up, lines, left_out, notes: Vec::new() };
    chart.draw().map_err(ChartError::Drawing)
}
