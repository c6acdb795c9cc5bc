//! Plots the cumulative distribution function (CDF) of latencies, with one line per latency and parameter
//! combination.

#![allow(
    clippy::float_arithmetic,
    clippy::cast_precision_loss,
    reason = "floats only position the plot; they cannot affect a run"
)]

use super::points::{Point, Points};
use super::table::Row;
use super::{omitted, style};
use anyhow::{Result, ensure};
use course_run::measures::{UNREACHED, latency_of};
use course_run::study::Flags;
use simnet::lab::Times;
use simnet::lab::measure::Scale;
use simnet_chart::{Axis, Line, MAX_LINES};
use std::path::Path;

/// The suffix of a CSV column that holds a run's distribution of one latency.
const COLUMN_SUFFIX: &str = " [distribution]";
/// The smallest vertical distance between two corners of a line, which keeps the file small.
const MIN_STEP: f64 = 0.001;
/// The number of markers on each of several lines.
const MARKERS: usize = 4;

/// Returns the CSV cells for a run's distributions. Each has the number of samples and their quantiles in
/// microseconds, as in `n=3 10 12 40`. A per-node or per-site latency is stored only if it is among the `selected` metrics.
pub fn cells(times: &Times, selected: &[String]) -> Vec<(String, String)> {
    // The name of a per-node or per-site latency extends that of the overall one.
    let is_overall =
        |name: &str| !times.latencies.keys().any(|other| name.len() > other.len() && name.starts_with(other));
    let selected: Vec<&str> = selected.iter().map(|metric| latency_of(metric)).collect();

    let mut cells = Vec::new();
    for (name, quantiles) in &times.quantiles_us {
        if !is_overall(name) && !selected.contains(&name.as_str()) {
            continue;
        }
        let Some(latency) = times.latencies.get(name) else { continue };
        let mut text = format!("n={}", latency.count);
        for us in quantiles {
            text.push_str(&format!(" {us}"));
        }
        cells.push((format!("{name}{COLUMN_SUFFIX}"), text));
    }
    cells
}

/// Returns whether `row` has a latency whose distribution was not saved, so that its run must be repeated.
pub fn lacks_distribution(row: &Row, selected: &[String]) -> bool {
    // A latency is recognized by its `longest` metric.
    if selected.is_empty() {
        let has_latency = row
            .measures
            .iter()
            .any(|measured| measured.name.ends_with(" longest") && measured.number != UNREACHED);
        let has_distribution = row.others.iter().any(|(column, _)| column.ends_with(COLUMN_SUFFIX));
        return has_latency && !has_distribution;
    }

    selected.iter().map(|metric| latency_of(metric)).any(|latency| {
        let has_latency = row.measure(&format!("{latency} longest")).is_some_and(|us| us != UNREACHED);
        has_latency && samples(row, latency).is_empty()
    })
}

/// Returns a run's quantiles of `latency`, each with the number of samples that it represents.
fn samples(row: &Row, latency: &str) -> Vec<(u64, f64)> {
    let cell = course_run::sweep::value(&row.others, &format!("{latency}{COLUMN_SUFFIX}"));
    let numbers: Vec<u64> =
        cell.trim_start_matches("n=").split(' ').map_while(|number| number.parse().ok()).collect();
    let Some((count, quantiles)) = numbers.split_first() else { return Vec::new() };
    quantiles.iter().map(|us| (*us, *count as f64 / quantiles.len() as f64)).collect()
}

/// Returns the corners of the step function for weighted samples. Latencies are divided by `scale`.
fn steps(mut samples: Vec<(u64, f64)>, scale: f64) -> Vec<(f64, f64)> {
    samples.sort_by_key(|(us, _)| *us);
    let total: f64 = samples.iter().map(|(_, weight)| weight).sum();
    let mut corners = Vec::new();
    let mut drawn_fraction = 0.0;
    let mut cumulative_weight = 0.0;
    for same_latency in samples.chunk_by(|(a_us, _), (b_us, _)| a_us == b_us) {
        cumulative_weight += same_latency.iter().map(|(_, weight)| weight).sum::<f64>();
        let (latency_us, _) = same_latency[0];
        let x = latency_us as f64 / scale;
        let fraction = cumulative_weight / total;
        // The last 1% is drawn in full, because the tail is what a CDF is for.
        if corners.is_empty() || fraction - drawn_fraction >= MIN_STEP || fraction > 0.99 {
            corners.extend([(x, drawn_fraction), (x, fraction)]);
            drawn_fraction = fraction;
        }
    }
    corners
}

/// Returns the markers on the `corners` of the line with this `index` among `lines`. Each line has them at other heights, so
/// that lines that coincide can be told apart.
fn markers(corners: &[(f64, f64)], index: usize, lines: usize) -> Vec<Vec<(f64, f64)>> {
    let mut markers = Vec::new();
    for position in (index..MARKERS * lines).step_by(lines) {
        let height = (position as f64 + 0.5) / (MARKERS * lines) as f64;
        if let Some(&(x, _)) = corners.iter().find(|(_, fraction)| *fraction >= height) {
            markers.push(vec![(x, height)]);
        }
    }
    markers
}

/// The data of one line.
struct Distribution<'a> {
    /// The entry in the legend.
    name: String,
    /// The combination whose runs it pools.
    point: &'a Point<'a>,
    /// Each latency in microseconds, with the number of samples that it represents.
    samples: Vec<(u64, f64)>,
}

/// Returns the distribution of each of the `latencies` in each combination. Fails if no run has one of them.
fn distributions<'a>(points: &'a Points<'a>, latencies: &[&str]) -> Result<Vec<Distribution<'a>>> {
    let study = points.study;
    let varies = |key: &str| study.sweeps.iter().any(|sweep| sweep.key == key && sweep.values.len() > 1);
    let mut all = Vec::new();
    for latency in latencies {
        let mut has_samples = false;
        for point in &points.all {
            let swept = point.swept.iter().map(|(key, value)| (key.as_str(), value.as_str()));
            let mut name = style::legend(swept.filter(|(key, _)| varies(key)), study);
            if latencies.len() > 1 {
                name = style::legend_of_measure(latency, &name, &study.measure);
            }
            let samples: Vec<(u64, f64)> = point.rows.iter().flat_map(|row| samples(row, latency)).collect();
            has_samples |= !samples.is_empty();
            all.push(Distribution { name, point, samples });
        }
        ensure!(
            has_samples,
            "--cdf needs a latency that has a distribution, such as `Asked to Answered`, got `{latency}`; next: select one with --measure"
        );
    }
    Ok(all)
}

/// Writes the CDF to `path`. Returns a warning to print if some lines did not fit, or else an empty string.
pub fn plot(points: &Points<'_>, path: &Path) -> Result<String> {
    let study = points.study;
    let selected = points.selected()?;
    style::common_quantity("--cdf", &selected)?;
    // The percentiles of a latency share its distribution.
    let mut latencies = Vec::new();
    for measure in &selected {
        if !latencies.contains(&latency_of(&measure.name)) {
            latencies.push(latency_of(&measure.name));
        }
    }
    let latency = if let [only] = latencies[..] { only } else { "latency" };

    let distributions = distributions(points, &latencies)?;
    let all_samples = distributions.iter().flat_map(|distribution| &distribution.samples);
    let mut all_us: Vec<f64> = all_samples.map(|(us, _)| *us as f64).collect();
    // The study's report has warned of a prediction that is left out.
    let prediction = points.predicted(&selected).unwrap_or_default();
    let predicted_us = |point: &Point<'_>| {
        let median = point.quartiles(prediction.as_ref()?)?.median;
        // A logarithmic axis has no place for 0.
        if (1..UNREACHED).contains(&median) { Some(median as f64) } else { None }
    };
    all_us.extend(points.all.iter().filter_map(predicted_us));
    let (unit, scale) = style::unit_of(all_us.iter().copied().fold(0.0, f64::max));
    let axes = axes(&study.args.study, all_us.iter().map(|us| us / scale), style::label(latency, unit))?;

    let mut measured = Vec::new();
    let mut predicted = Vec::new();
    let count = distributions.len().min(MAX_LINES);
    for (index, Distribution { name, point, samples }) in distributions.into_iter().enumerate() {
        if let Some(us) = predicted_us(point) {
            let vertical = vec![(us / scale, 0.0), (us / scale, 1.0)];
            predicted.push(Line { name: name.clone(), strokes: vec![vertical], bars: Vec::new() });
        }
        let mut strokes = vec![steps(samples, scale)];
        if count > 1 {
            strokes.extend(markers(&strokes[0], index, count));
        }
        measured.push(Line { name, strokes, bars: Vec::new() });
    }
    if measured.len() + predicted.len() > MAX_LINES && !predicted.is_empty() {
        // The predictions share one entry of the legend, so that they all fit.
        let strokes = predicted.into_iter().flat_map(|line| line.strokes).collect();
        predicted = vec![Line { strokes, ..Line::default() }];
    }
    let lines = style::with_predictions(measured, predicted, latency, &study.measure);

    let pooled = if latency == "failover" { "failovers" } else { "completed operations" };
    let mut notes = vec![format!(
        "Each line pools the {pooled} of {}.",
        course_run::show::count(study.runs as usize, "run")
    )];
    let unfinished: usize = points.all.iter().map(|point| point.runs() - point.finished()).sum();
    if unfinished > 0 {
        notes.push(format!("Unfinished runs: {unfinished}."));
    }
    notes.extend(omitted::sentences(points, latencies));
    style::write(points, axes, lines, notes, path)
}

/// Returns the x-axis, which covers `latencies`, and the y-axis. The flags may override `x_label`.
fn axes(
    flags: &Flags,
    latencies: impl Iterator<Item = f64> + Clone,
    x_label: String,
) -> Result<(Axis, Axis)> {
    let y_label = "Cumulative fraction".to_owned();
    // The labels and scales in an experiment file describe the plot of medians, as do the flags if both are drawn.
    if flags.plot.is_some() {
        let across = style::axis(latencies, Scale::default(), x_label)?;
        return Ok((across, Axis::linear(0.0, 1.0, y_label)));
    }

    let x_label = flags.x_label.clone().unwrap_or(x_label);
    let y_label = flags.y_label.clone().unwrap_or(y_label);
    let across = style::axis(latencies, flags.x_scale.unwrap_or_default(), x_label)?;
    ensure!(flags.y_scale != Some(Scale::Log), "the y-axis of a CDF starts at 0, so it must be linear");
    Ok((across, Axis::linear(0.0, 1.0, y_label)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_are_weighted_by_their_number_of_samples() {
        let row = |cell: &str| Row {
            others: vec![(format!("L{COLUMN_SUFFIX}"), cell.to_owned())],
            ..Row::default()
        };
        let pooled = [samples(&row("n=6 10 20"), "L"), samples(&row("n=2 20 40"), "L")].concat();
        assert_eq!(
            steps(pooled, 10.0),
            [(1.0, 0.0), (1.0, 0.375), (2.0, 0.375), (2.0, 0.875), (4.0, 0.875), (4.0, 1.0)]
        );
    }
}
