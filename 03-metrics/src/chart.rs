//! Pictures of latencies. Pure: returns text.

#![allow(
    clippy::float_arithmetic,
    clippy::cast_precision_loss,
    reason = "a picture of what was measured; no run depends on it"
)]

use crate::percentile::nearest_rank;
use crate::query::{Figures, Groups, Sample, downsample};
use simnet_chart::{Axis, Chart, Line, MOST, Point, shorter};
use thiserror::Error;

pub use simnet_chart::MOST_LINES;

/// The most points of a line.
const POINTS: usize = 1000;
/// The most windows of a time series.
const WINDOWS: usize = 200;
/// Up to this many windows may have one sample each. With more samples, each window has four, since a percentile of one sample says little.
const FEW_WINDOWS: usize = 20;
/// The shortest window, in nanoseconds.
const SHORTEST_NS: i64 = 1000;

/// Why there is no picture.
#[derive(Debug, Error, PartialEq, Eq)]
pub enum ChartError {
    /// There is nothing to draw.
    #[error("there is nothing to draw: no sample was found")]
    Nothing,
    /// An axis would have no end.
    #[error(
        "read a value of {0}, expected at most {MOST:e} to draw; take others with --from, --until or --where"
    )]
    TooFar(String),
    /// plotters reports an error.
    #[error("could not draw: {0}")]
    Drawing(String),
}

/// A measured quantity, in words for a picture.
#[derive(Clone, Debug, PartialEq)]
pub struct Measure {
    /// The measurement.
    pub measurement: String,
    /// The field.
    pub name: String,
    /// Its unit, where it has one.
    pub unit: Option<&'static str>,
    /// The factor that converts values into this unit.
    pub scale: f64,
    /// How far a value may be from the truth, if that is known: 0 when there was one clock.
    pub error: Option<f64>,
}

impl Measure {
    /// The quantity of a field: one that ends with `_ns` is a time, and is shown in milliseconds.
    pub fn of(measurement: &str, field: &str) -> Self {
        let (name, unit, scale) = match field.strip_suffix("_ns") {
            Some(name) => (name, Some("ms"), 1e-6),
            None => (field, None, 1.0),
        };
        Measure { measurement: measurement.to_string(), name: name.to_string(), unit, scale, error: None }
    }

    /// For a title: `Latency of delivery`.
    fn title(&self) -> String {
        let (name, of) = (shorter(&self.name), shorter(&self.measurement));
        let mut letters = name.chars();
        let first: String = letters.next().into_iter().flat_map(char::to_uppercase).collect();
        format!("{first}{} of {of}", letters.as_str())
    }

    /// For an axis: `latency, ms, error ≤ 0.021`.
    fn axis(&self) -> String {
        let unit = self.unit.map(|unit| format!(", {unit}")).unwrap_or_default();
        let error = match self.error {
            None => String::new(),
            Some(0.0) => ", one clock".to_string(),
            Some(error) => format!(", error ≤ {:.3}", error * self.scale),
        };
        format!("{}{unit}{error}", shorter(&self.name))
    }
}

/// The share of samples that are no greater than a value, with a line for each group.
///
/// # Errors
/// When there is no sample, or one is too far away.
pub fn cdf(groups: &Groups, measure: &Measure) -> Result<String, ChartError> {
    let values =
        || groups.samples.values().take(MOST_LINES).flatten().map(|sample| sample.value * measure.scale);
    check(values())?;
    let axis = Axis::of_values(values().collect(), measure.axis());
    let lines = drawn(groups).map(|(name, samples)| {
        let mut values: Vec<f64> = samples.iter().map(|sample| sample.value * measure.scale).collect();
        values.sort_unstable_by(f64::total_cmp);
        let count = values.len().min(POINTS);
        let at = |step: usize| {
            let hundredths = (step * 10_000 / count.max(1)) as u32;
            let rank = nearest_rank(values.len(), hundredths).unwrap_or_default();
            (values[rank], (rank + 1) as f64 * 100.0 / values.len() as f64)
        };
        // From one end of the axis to the other: the share is 0 below the least value, and 1 above the greatest.
        let strokes = vec![steps((1..=count).map(at), axis.from, axis.to)];
        Line { name, strokes, ..Line::default() }
    });
    let lines = lines.collect();
    let (what, verb) =
        if measure.unit.is_some() { ("messages", "took no longer") } else { ("points", "have no more") };
    let title = format!("{}: share of {what} that {verb}", measure.title());
    draw(&title, axis, Axis::linear(0.0, 100.0, format!("% of {what}")), lines, groups)
}

/// A line that rises only at the values.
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

/// Values over time: of each group the 99th percentile of each window, in the windows that have a sample.
///
/// # Errors
/// When there is no sample, or one is too far away.
pub fn time_series(groups: &Groups, measure: &Measure) -> Result<String, ChartError> {
    let all = || groups.samples.values().flatten().map(|sample| sample.time_ns);
    let (first, last) = (all().min().ok_or(ChartError::Nothing)?, all().max().ok_or(ChartError::Nothing)?);
    let samples = groups.samples.values().take(MOST_LINES).map(Vec::len).max().unwrap_or_default();
    let windows = (samples / 4).max(samples.min(FEW_WINDOWS)).clamp(1, WINDOWS);
    let every_ns = round_up((last.saturating_sub(first) / windows as i64).max(SHORTEST_NS));
    let begin = first.saturating_sub(first.rem_euclid(every_ns));
    let lines = drawn(groups).map(|(name, samples)| {
        let windows: Vec<(i64, Figures)> = downsample(samples, every_ns).into_iter().collect();
        let point = |(window, of): &(i64, Figures)| {
            (window.saturating_sub(begin) as f64 / 1e9, of.values.p99 * measure.scale)
        };
        // A window without a sample interrupts the line.
        let strokes = windows.chunk_by(|(one, _), (next, _)| one.saturating_add(every_ns) >= *next);
        let strokes = strokes.map(|stroke| stroke.iter().map(point).collect()).collect();
        Line { name, strokes, ..Line::default() }
    });
    let lines: Vec<Line> = lines.collect();
    let points = || lines.iter().flat_map(|line| line.strokes.iter().flatten().copied());
    check(points().flat_map(|(x, y)| [x, y]))?;
    let most = |of: fn(Point) -> f64| points().map(of).fold(0.0, f64::max);
    let mut across = Axis::linear(0.0, most(|point| point.0), "s since the first".to_string());
    // A point that stands alone at the beginning stands beside the other axis, not on it.
    across.from -= (across.to - across.from) * 0.02;
    let up = Axis::of_values(points().map(|point| point.1).collect(), format!("p99 of {}", measure.axis()));
    let title = format!("{} over time: p99 of each {}", measure.title(), length(every_ns));
    draw(&title, across, up, lines, groups)
}

/// The next length that is 1, 2 or 5 of a power of ten.
fn round_up(ns: i64) -> i64 {
    let powers = (0..=18).map(|power| 10_i64.pow(power));
    let lengths = powers.flat_map(|power| [1, 2, 5].map(|digit| power.saturating_mul(digit)));
    lengths.into_iter().find(|length| *length >= ns).unwrap_or(i64::MAX)
}

/// `10 ms`.
fn length(ns: i64) -> String {
    let units = [(1_000_000_000, "s"), (1_000_000, "ms"), (1000, "µs")];
    match units.into_iter().find(|(of, _)| ns % of == 0) {
        Some((of, unit)) => format!("{} {unit}", ns / of),
        None => format!("{ns} ns"),
    }
}

/// Checks that there is a value, and that an axis can hold all of them.
fn check(values: impl Iterator<Item = f64>) -> Result<(), ChartError> {
    let mut values = values.peekable();
    values.peek().ok_or(ChartError::Nothing)?;
    match values.find(|value| !(-MOST..=MOST).contains(value)) {
        Some(far) => Err(ChartError::TooFar(format!("{far:.1e}"))),
        None => Ok(()),
    }
}

/// The groups that are drawn, by name. Names that are alike once they are shortened are numbered.
fn drawn(groups: &Groups) -> impl Iterator<Item = (String, &Vec<Sample>)> {
    let mut names: Vec<String> = Vec::new();
    groups.samples.iter().take(MOST_LINES).map(move |(group, samples)| {
        // A group without tags holds all points; an empty tag value means that the points do not have the tag.
        let tags = group.iter().map(|value| if value.is_empty() { "(none)" } else { value });
        let name = match group.is_empty() {
            true => "all".to_string(),
            false => shorter(&tags.collect::<Vec<_>>().join(", ")),
        };
        let alike = names.iter().filter(|other| **other == name).count();
        names.push(name.clone());
        (if alike == 0 { name } else { format!("{name} ({})", alike + 1) }, samples)
    })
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
