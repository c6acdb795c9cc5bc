//! Plots the median of a metric over a parameter sweep, with one swept key on the x-axis and one line per
//! metric and combination of the other keys.

#![allow(
    clippy::float_arithmetic,
    clippy::cast_precision_loss,
    reason = "floats only position the plot; they cannot affect a run"
)]

use super::omitted;
use super::points::{Point, Points, Quartiles};
use super::quantities::BaseUnit;
use super::style::{self, unit_of};
use anyhow::{Context, Result, bail, ensure};
use course_run::measures::{Measured, THROUGHPUT, UNREACHED};
use course_run::run::Args;
use course_run::show;
use course_run::sweep::{Sweep, canonical_key};
use simnet::lab::measure::{Measure, Scale, Unit};
use simnet::nearest::hint;
use simnet_chart::{Axis, Line, MAX_LINES};
use std::path::Path;

/// The horizontal offset between the dots of different lines on a categorical axis, in categories.
const DOT_OFFSET: f64 = 0.1;
/// Units of bandwidth and their bits per second, largest first.
const RATE_UNITS: [(&str, f64); 3] = [("Gbit/s", 1e9), ("Mbit/s", 1e6), ("kbit/s", 1e3)];

/// Parses values such as `10%`, `2.5ms` or `7` into numbers in the unit that suits the largest. Returns `None` if they
/// have no common unit.
fn parse_quantities(values: &[String]) -> Option<(Vec<f64>, &'static str)> {
    let (base_unit, numbers) = BaseUnit::parse_all(values)?;
    let largest = numbers.iter().copied().fold(0.0, f64::max);
    let (unit, scale) = match base_unit {
        BaseUnit::None => ("", 1.0),
        BaseUnit::Percent => ("%", 1.0),
        BaseUnit::Microseconds => unit_of(largest),
        BaseUnit::BitsPerSecond => RATE_UNITS.into_iter().find(|(_, scale)| largest >= *scale)?,
    };
    Some((numbers.into_iter().map(|number| number / scale).collect(), unit))
}

/// Returns the x-axis, the position of each value on it, and whether the points should be connected.
fn x_axis(Sweep { written: key, values, .. }: &Sweep, settings: &Measure) -> Result<(Axis, Vec<f64>, bool)> {
    let label =
        |unit| settings.x_label.clone().unwrap_or_else(|| style::label(&style::key_in_words(key), unit));
    let Some((numbers, unit)) = parse_quantities(values) else {
        ensure!(
            settings.x_scale == Scale::Linear,
            "the x-axis cannot be logarithmic, because the values of {key} are not numbers"
        );
        let positions = (0..values.len()).map(|index| index as f64).collect();
        return Ok((Axis::categorical(values, label("")), positions, false));
    };

    let mut sorted = numbers.clone();
    sorted.sort_unstable_by(f64::total_cmp);
    let mut axis = style::axis(sorted.iter().copied(), settings.x_scale, label(unit))?;
    if settings.x_scale == Scale::Linear && axis.from == sorted[0] {
        // Keep the first error bars off the y-axis.
        axis.from -= 0.03 * (axis.to - axis.from);
    }
    Ok((axis.with_ticks_at(&sorted), numbers, true))
}

/// Builds one line of the plot: medians as dots, their spreads as error bars, and a gap at each
/// missing median.
///
/// Values are divided by `scale`. An error bar with no upper end extends to `top`.
fn line(name: String, points: &[(f64, Quartiles)], is_connected: bool, scale: f64, top: f64) -> Line {
    let mut strokes = vec![Vec::new()];
    let mut dots = Vec::new();
    let mut bars = Vec::new();
    for &(x, quartiles) in points {
        let median = quartiles.median;
        if median == UNREACHED {
            strokes.push(Vec::new());
            continue;
        }
        let point = (x, median as f64 / scale);
        dots.push(vec![point]);
        strokes.last_mut().expect("`strokes` starts with one element").push(point);
        if let Some([low, high]) = quartiles.range()
            && low < high
        {
            let bar_top = if high == UNREACHED { top } else { high as f64 / scale };
            bars.push((x, low as f64 / scale, bar_top));
        }
    }

    // A stroke of one point is a dot, and `dots` already has one for each median.
    strokes.retain(|stroke| is_connected && stroke.len() > 1);
    strokes.extend(dots);
    Line { name, strokes, bars }
}

/// Returns the sweep on the x-axis: the one that `--x` names, or else the first with several values.
fn x_sweep<'a>(args: &Args, sweeps: &'a [Sweep]) -> Result<&'a Sweep> {
    let keys = || sweeps.iter().map(|sweep| &*sweep.written);
    match &args.study.x {
        Some(x) => sweeps.iter().find(|sweep| sweep.key == canonical_key(x)).with_context(|| {
            let known = keys().collect::<Vec<_>>().join(", ");
            format!("--x must be a key that is swept ({known}), got `{x}`{}", hint(x, keys()))
        }),
        None => sweeps
            .iter()
            .find(|sweep| sweep.values.len() > 1)
            .or(sweeps.first())
            .context("--plot needs a key for its x-axis; next: add --sweep roles.NAME=VALUE,VALUE with one of the [roles], \
                 which docs/roles.md lists for each lab, or draw a single run with --timeline"),
    }
}

/// Validates the plot options, so that a mistake is reported before any run starts.
pub fn check(args: &Args, sweeps: &[Sweep], settings: &Measure, path: &Path) -> Result<()> {
    style::check_path("--plot", path)?;
    x_axis(x_sweep(args, sweeps)?, settings).map(drop)
}

/// Writes the plot to `path`. Returns a warning to print if some lines did not fit, or else an empty string.
pub fn plot(points: &Points<'_>, path: &Path) -> Result<String> {
    let study = points.study;
    let selected = points.selected()?;
    let quantity = style::common_quantity("--plot", &selected)?;
    let measure = &selected[0];
    let x = x_sweep(study.args, &study.sweeps)?;
    let (across, positions, is_connected) = x_axis(x, &study.measure)?;

    let mut measured = Vec::new();
    for measure in &selected {
        for mut series in series(points, x, &positions, &measure.name) {
            if selected.len() > 1 {
                series.name = style::legend_of_measure(&measure.name, &series.name, &study.measure);
            }
            measured.push(series);
        }
    }
    let predicted = match points.predicted(&selected) {
        Ok(Some(name)) => series(points, x, &positions, &name),
        // The study's report has warned of a prediction that is left out.
        Ok(None) | Err(_) => Vec::new(),
    };

    let mut reached: Vec<u64> = Vec::new();
    for (_, quartiles) in measured.iter().take(MAX_LINES).chain(&predicted).flat_map(|series| &series.values)
    {
        reached.push(quartiles.median);
        reached.extend(quartiles.range().into_iter().flatten());
    }
    reached.retain(|number| *number != UNREACHED);
    let Some(max) = reached.iter().max() else {
        bail!("there is nothing to plot, because no combination has a median of `{}`", measure.name)
    };
    let (unit, scale) = match measure.unit {
        Unit::Time => unit_of(*max as f64),
        Unit::Decimal if measure.name == THROUGHPUT => ("requests/s", 1_000.0),
        Unit::Decimal => ("", 1_000.0),
        _ => ("", 1.0),
    };
    // The file's label describes the file's own measure.
    let name = if selected.len() > 1 { quantity } else { &measure.name };
    let is_other_measure = study.measure.only.first().is_some_and(|first| first != name);
    let given_label = if is_other_measure { &study.args.study.y_label } else { &study.measure.y_label };
    let label =
        given_label.clone().unwrap_or_else(|| style::label(name, unit) + &statistic(points, &selected));
    let up = style::axis(reached.iter().map(|number| *number as f64 / scale), study.measure.y_scale, label)?;

    let measured = lines(measured, is_connected, scale, up.to);
    let mut predicted = lines(predicted, is_connected, scale, up.to);
    for line in &mut predicted {
        // Only measurements get dots, unless the prediction would then be invisible.
        if line.strokes.iter().any(|stroke| stroke.len() > 1) {
            line.strokes.retain(|stroke| stroke.len() > 1);
        }
    }
    let all = style::with_predictions(measured, predicted, &measure.name, &study.measure);
    let mut caption = notes(points, measure.unit);
    caption.extend(omitted::sentences(points, selected.iter().map(|measure| &*measure.name)));
    style::write(points, (across, up), all, caption, path)
}

/// Returns the end of the y-axis's label, which says that the plot shows medians if it does.
fn statistic(points: &Points<'_>, selected: &[Measured]) -> String {
    let latencies = omitted::latencies(points);
    match points.study.runs {
        1 if selected.iter().all(|measure| latencies.contains(&measure.name)) => ", median".to_owned(),
        1 => String::new(),
        runs => format!(", median of {runs} runs"),
    }
}

/// Builds a [`line()`] for each of `series`.
fn lines(series: Vec<Series>, is_connected: bool, scale: f64, top: f64) -> Vec<Line> {
    // A numeric axis is to scale, so only the dots of a category are moved apart.
    let offset = if is_connected { 0.0 } else { DOT_OFFSET };
    let center = (series.len().min(MAX_LINES) as f64 - 1.0) / 2.0;
    let mut lines = Vec::new();
    for (index, Series { name, mut values }) in series.into_iter().enumerate() {
        for (x, _) in &mut values {
            *x += (index as f64 - center) * offset;
        }
        values.sort_unstable_by(|(a, _), (b, _)| a.total_cmp(b));
        lines.push(line(name, &values, is_connected, scale, top));
    }
    lines
}

/// The data of one line of the plot.
struct Series {
    /// The entry in the legend.
    name: String,
    /// The quartiles at each position on the x-axis.
    values: Vec<(f64, Quartiles)>,
}

/// Returns one series of `measure` for each combination of the keys, other than `x`, that have several values.
/// `positions` holds the position of each value of `x` on the axis.
fn series(points: &Points<'_>, x: &Sweep, positions: &[f64], measure: &str) -> Vec<Series> {
    let others: Vec<&Sweep> =
        points.study.sweeps.iter().filter(|other| other.key != x.key && other.values.len() > 1).collect();

    let mut named_values = Vec::new();
    for point in &points.all {
        let Some(index) = x.values.iter().position(|value| value == point.value(&x.key)) else { continue };
        let Some(quartiles) = point.quartiles(measure) else { continue };
        let swept = others.iter().map(|other| (&*other.key, point.value(&other.key)));
        let name = style::legend(swept, points.study);
        named_values.push((name, (positions[index], quartiles)));
    }

    let groups = show::grouped(named_values.into_iter());
    groups.into_iter().map(|(name, values)| Series { name, values }).collect()
}

/// Returns the part of the caption that explains the points and bars.
fn notes(points: &Points<'_>, unit: Unit) -> Vec<String> {
    let (bars, open_bar) = if points.study.args.study.confidence {
        ("95% confidence intervals, for points with at least 6 values", "no upper end")
    } else {
        ("25th to 75th percentile", "over 25%")
    };
    let runs = match points.study.runs {
        1 => "Each point is one run.".to_owned(),
        runs => format!("Points: medians of {runs} runs. Bars: {bars}."),
    };
    let all: usize = points.all.iter().map(Point::runs).sum();
    let unfinished = all - points.all.iter().map(Point::finished).sum::<usize>();
    let counted = match unit {
        Unit::Time => &format!("as slowest. No point: over 50% unfinished. Bar to the top: {open_bar}."),
        _ => "with their partial results.",
    };

    let mut notes = vec![runs];
    if unfinished > 0 {
        notes.push(format!("{unfinished} of {all} runs did not finish, and count {counted}"));
    }
    notes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::experiment::study::points::Spread;

    fn sweep(text: &str) -> Sweep {
        text.parse().unwrap()
    }

    #[test]
    fn x_axis_uses_the_unit_of_its_values() {
        let drawn = |text| {
            let (_, positions, is_connected) = x_axis(&sweep(text), &Measure::default()).unwrap();
            (positions, is_connected)
        };
        assert_eq!(drawn("topology.loss=0%,10%"), (vec![0.0, 10.0], true));
        assert_eq!(drawn("sync=500us,2ms"), (vec![0.5, 2.0], true));
        assert_eq!(drawn("topology.rate=500kbit,2mbit"), (vec![0.5, 2.0], true));
        assert_eq!(drawn("roles.keys=1,2,1000"), (vec![1.0, 2.0, 1000.0], true));
        assert_eq!(drawn("roles.directory=central,chord"), (vec![0.0, 1.0], false));
    }

    #[test]
    fn missing_median_leaves_a_gap_in_the_line() {
        let at = |x, median| {
            (x, Quartiles { unit: Unit::Time, low: 1, median, high: UNREACHED, spread: Spread::Quartiles })
        };
        let line =
            line("a".to_owned(), &[at(0.0, 5), at(1.0, UNREACHED), at(2.0, 6), at(3.0, 7)], true, 1.0, 9.0);
        assert_eq!(
            line.strokes,
            [vec![(2.0, 6.0), (3.0, 7.0)], vec![(0.0, 5.0)], vec![(2.0, 6.0)], vec![(3.0, 7.0)]]
        );
        assert_eq!(line.bars[0], (0.0, 1.0, 9.0));
    }
}
