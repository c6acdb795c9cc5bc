//! `--timeline`: plots the requests of runs over time, with their faults and leaders.

#![allow(
    clippy::float_arithmetic,
    clippy::cast_precision_loss,
    reason = "floats only position the plot; they cannot affect a run"
)]

use super::{notes, style};
use anyhow::{Context, Result, ensure};
use course_run::run::Request;
use course_run::show;
use course_run::study::Flags;
use simnet::delay::format_us;
use simnet::lab::measure::Scale;
use simnet::lab::operations::Rate;
use simnet::lab::operations::time_series::{FaultSpan, TimeSeries};
use simnet::lab::result::outcome::Outcome;
use simnet::lab::result::timeline::rounded;
use simnet_chart::timeline::{Kind, Mark, Run, Timeline};
use simnet_chart::{Axis, abbreviate};
use std::path::Path;

/// The maximum number of runs in one figure.
const MAX_RUNS: usize = 6;
/// The maximum number of faults and of leaders to mark in one run.
const MAX_MARKS: usize = 200;

/// A rate is a burst if it exceeds the sustained one by this factor. The axis then ends at half of that.
const BURST_FACTOR: f64 = 4.0;
/// A rate is sustained if a run reaches it for this share of the time in which operations complete.
const SUSTAINED_SHARE: f64 = 0.2;

/// A run to draw.
pub struct Named {
    /// The run's swept values, which may be none.
    pub values: String,
    pub outcome: Outcome,
}

/// Checks the flag's value and the number of runs to draw, so that a mistake is reported before any run.
pub fn check(path: &Path, runs: usize) -> Result<()> {
    ensure!(
        runs <= MAX_RUNS,
        "--timeline draws one run per combination and at most {MAX_RUNS}, got {runs}; next: sweep fewer values"
    );
    style::check_path("--timeline", path)
}

/// Returns the sentences of a caption that are about one run.
pub fn caption(outcome: &Outcome) -> Vec<String> {
    let mut caption: Vec<String> = outcome.notes.iter().map(|note| notes::sentence(note)).collect();
    if outcome.host.is_some_and(|host| host.overloaded) {
        caption.push("The host was overloaded, so times may be too high.".to_owned());
    }
    caption
}

/// Draws `runs` into the file at `path`, and prints that path. `notes` become part of the caption.
pub fn plot(request: &Request, runs: &[Named], notes: Vec<String>, path: &Path) -> Result<()> {
    let Request { args, subject, workspace, .. } = request;
    let subject = subject.as_ref();
    let series: Option<Vec<&TimeSeries>> = runs.iter().map(|run| run.outcome.times.series.as_ref()).collect();
    let series = series.context("this lab's binary does not support --timeline")?;
    ensure!(
        series.iter().any(|series| series.completed() + series.incomplete > 0),
        "--timeline needs requests, and this run has none{}",
        if subject.system_file().is_none() {
            format!(
                "; next: use --svg for its messages over time, as in cargo course run {} --svg target/run.svg",
                subject.argument()
            )
        } else {
            String::new()
        }
    );

    let end_us = runs.iter().map(|run| run.outcome.virtual_us).max().unwrap_or_default().max(1);
    let longest_us = series.iter().flat_map(|series| &series.requests_us).map(|(_, us)| *us).max();
    let (time_unit, time) = style::unit_of(end_us as f64);
    // Most requests are far faster than the slowest, so their latencies are never shown in seconds.
    let (latency_unit, latency) = style::unit_of(longest_us.unwrap_or_default().min(1_000_000) as f64);
    let scales = Scales { time, latency };
    let mut drawn: Vec<Run> =
        runs.iter().zip(&series).map(|(run, series)| scales.convert(run, series)).collect();

    let mut caption = explanation(&series, runs);
    caption.extend(clip_bursts(&mut drawn));
    caption.extend(notes);
    caption.push(format!("{}, seed {}", subject.label(), runs[0].outcome.seed));
    let highest = drawn.iter().flat_map(|run| &run.throughput).map(|(_, rate)| *rate).fold(0.0, f64::max);
    let timeline = Timeline {
        title: style::title(args, subject)?,
        time: Axis::linear(0.0, end_us as f64 / time, style::label("time", time_unit)),
        latency: latency_axis(&drawn, latency_unit, &args.study)?,
        throughput: Axis::linear(0.0, highest, "Completed per s".to_owned()),
        runs: drawn,
        notes: style::caption_lines(args, &caption),
    };
    style::save(&timeline.draw().map_err(anyhow::Error::msg)?, path)?;
    args.print(&format!("timeline: {}\n", workspace.shown(path)));
    Ok(())
}

/// Cuts off the bursts that would flatten the rest of the throughput, and returns the sentence that says so.
fn clip_bursts(runs: &mut [Run]) -> Option<String> {
    let sustained = runs.iter().map(|run| sustained_rate(&run.throughput)).fold(0.0, f64::max);
    let peak = runs.iter().flat_map(|run| &run.throughput).map(|(_, rate)| *rate).fold(0.0, f64::max);
    if peak <= BURST_FACTOR * sustained {
        return None;
    }
    let top = BURST_FACTOR / 2.0 * sustained;
    for (_, rate) in runs.iter_mut().flat_map(|run| &mut run.throughput) {
        *rate = rate.min(top);
    }
    Some(format!("Bursts of up to {peak:.0} per second are cut off at {top:.0}."))
}

/// Returns the highest sustained rate of a step function, which has two `corners` for each step.
fn sustained_rate(corners: &[(f64, f64)]) -> f64 {
    let mut steps = Vec::new();
    for step in corners.chunks(2) {
        if let [(from, rate), (until, _)] = *step
            && rate > 0.0
        {
            steps.push((rate, until - from));
        }
    }
    steps.sort_by(|(one, _), (other, _)| other.total_cmp(one));

    let mut left = SUSTAINED_SHARE * steps.iter().map(|(_, length)| length).sum::<f64>();
    for (rate, length) in steps {
        left -= length;
        if left <= 0.0 {
            return rate;
        }
    }
    0.0
}

/// Returns the sentences of the caption that say what is drawn.
fn explanation(series: &[&TimeSeries], runs: &[Named]) -> Vec<String> {
    let mut sentences = Vec::new();
    if let Some(latency) = series.iter().find_map(|series| series.latency.as_ref()) {
        sentences
            .push(format!("Latency: {latency}. Throughput: the mean of each period with a steady rate."));
    }
    if series.iter().copied().any(is_sampled) {
        sentences.push(
            "Of more than 2,000 requests, the dots show the fastest, the slowest and the quartiles in each of 400 intervals."
                .to_owned(),
        );
    }
    let has_many_faults = series.iter().any(|series| series.faults.len() > MAX_MARKS);
    if has_many_faults || runs.iter().any(|run| run.outcome.times.leaders.len() > MAX_MARKS) {
        sentences.push(format!("Only the first {MAX_MARKS} faults and leaders of a run are marked."));
    }
    sentences
}

/// Returns whether some completed requests have no dot.
fn is_sampled(series: &TimeSeries) -> bool {
    if series.by_kind.is_empty() {
        return series.completed() > series.requests_us.len() as u64;
    }
    series.by_kind.values().any(is_sampled)
}

/// Returns the axis of the latencies. Unless a flag decides, it is logarithmic if they span a wide range.
fn latency_axis(runs: &[Run], unit: &str, flags: &Flags) -> Result<Axis> {
    let title = style::label("latency", unit);
    let mut latencies: Vec<f64> = runs
        .iter()
        .flat_map(|run| &run.kinds)
        .flat_map(|kind| &kind.requests)
        .map(|(_, latency)| *latency)
        .collect();
    if latencies.is_empty() {
        latencies.push(1.0);
    }
    // If another figure is drawn too, the flags describe that one.
    let scale = if flags.plot.is_some() || flags.cdf.is_some() { None } else { flags.y_scale };
    let least = latencies.iter().copied().fold(f64::INFINITY, f64::min);
    let is_wide = least > 0.0 && latencies.iter().any(|latency| *latency > 10.0 * least);
    let scale = scale.unwrap_or(if is_wide { Scale::Log } else { Scale::Linear });
    style::axis(latencies.into_iter(), scale, title)
}

/// Converts microseconds to the units of the axes.
struct Scales {
    /// The microseconds in one unit of the time axis.
    time: f64,
    /// The microseconds in one unit of the latency axis.
    latency: f64,
}

impl Scales {
    fn at(&self, us: u64) -> f64 {
        us as f64 / self.time
    }

    fn convert(&self, Named { values, outcome }: &Named, series: &TimeSeries) -> Run {
        let mut name = outcome.world.clone();
        if !values.is_empty() {
            name.push_str(&format!(", {values}"));
        }
        name.push_str(&format!(": {} completed", show::count(series.completed() as usize, "operation")));
        if series.incomplete > 0 {
            name.push_str(&format!(", and {} did not", series.incomplete));
        }
        if let Some(counts) = outcome.times.operations
            && counts.skipped > 0
        {
            name.push_str(&format!(" ({} skipped)", counts.skipped));
        }

        let end_us = outcome.virtual_us;
        let mut leaders = Vec::new();
        for leader in outcome.times.leaders.iter().take(MAX_MARKS) {
            let span = self.at(leader.from_us)..self.at(leader.until_us.unwrap_or(end_us));
            leaders.push(Mark { label: format!("{} leads", leader.node), span });
        }
        let mut kinds: Vec<Kind> = series.by_kind.iter().map(|(name, own)| self.kind(name, own)).collect();
        if kinds.is_empty() && series.completed() + series.incomplete > 0 {
            kinds.push(self.kind(outcome.times.main_latency.as_deref().unwrap_or_default(), series));
        }
        Run {
            name,
            kinds,
            throughput: self.throughput(series, end_us),
            faults: self.faults(&series.faults, end_us),
            leaders,
        }
    }

    fn kind(&self, name: &str, series: &TimeSeries) -> Kind {
        let point =
            |&(started_us, latency_us): &(u64, u64)| (self.at(started_us), latency_us as f64 / self.latency);
        Kind {
            name: name.to_owned(),
            requests: series.requests_us.iter().map(point).collect(),
            incomplete: series.incomplete_us.iter().map(|us| self.at(*us)).collect(),
        }
    }

    /// Returns one mark for each group of faults that begin and end together.
    fn faults(&self, faults: &[FaultSpan], end_us: u64) -> Vec<Mark> {
        let by_period = faults.iter().map(|fault| ((fault.from_us, fault.until_us), &fault.what));
        let mut marks = Vec::new();
        for ((from_us, until_us), group) in show::grouped(by_period).into_iter().take(MAX_MARKS) {
            let mut label = match group[..] {
                [first, second] => format!("{}, {}", abbreviate(first), abbreviate(second)),
                [only] => only.clone(),
                _ => format!("{} and {} more", group[0], group.len() - 1),
            };
            if let Some(until_us) = until_us {
                label.push_str(&format!(" for {}", format_us(rounded(until_us.saturating_sub(from_us)))));
            }
            marks.push(Mark { label, span: self.at(from_us)..self.at(until_us.unwrap_or(end_us)) });
        }
        marks
    }

    /// Returns the corners of a step function of the completed requests per second.
    fn throughput(&self, series: &TimeSeries, end_us: u64) -> Vec<(f64, f64)> {
        let mut corners = Vec::new();
        for Rate { period_us, count, .. } in series.rates() {
            let rate = count as f64 * 1e6 / (period_us.end - period_us.start).max(1) as f64;
            corners.extend([period_us.start, period_us.end].map(|us| (self.at(us.min(end_us)), rate)));
        }
        corners
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn burst_after_an_outage_is_not_sustained() {
        let steps = [(0.0, 2.0, 150.0), (2.0, 50.0, 0.0), (50.0, 50.1, 9_000.0), (50.1, 52.0, 140.0)];
        let corners = steps.map(|(from, until, rate)| [(from, rate), (until, rate)]).concat();
        assert_eq!(sustained_rate(&corners), 150.0);
    }
}
