//! The medians of a study as a picture: one key at the lower edge, a line for each combination of the others.

#![allow(
    clippy::float_arithmetic,
    clippy::cast_precision_loss,
    reason = "a picture of what was measured; no run depends on it"
)]

use super::Study;
use super::points::{Middle, Point, Points};
use super::sweep::{Sweep, WORLD};
use crate::measures::UNREACHED;
use crate::run::{self, Args};
use crate::{picture, show};
use anyhow::{Context, Result, bail};
use simnet::delay::parse_us;
use simnet::lab::measure::Unit;
use simnet::nearest::hint;
use simnet::text;
use simnet_chart::{Axis, Chart, Line, MOST_LINES};
use std::io::Write;
use std::path::Path;

/// How far beside each other the points of one value stand, as a share of the axis: so their bars do not cover each other.
const BESIDE: f64 = 0.008;
/// Values closer than this share of the axis have no room for their names.
const NARROW: f64 = 0.05;
/// Ends of values that are numbers, and the units that they stand for.
const UNITS: [(&str, &str); 5] =
    [("", ""), ("%", "%"), ("kbit", "kbit/s"), ("mbit", "Mbit/s"), ("gbit", "Gbit/s")];
/// Units of time with their microseconds, the longest first.
const TIMES: [(&str, f64); 3] = [("s", 1e6), ("ms", 1e3), ("µs", 1.0)];

/// The unit in which this length of time has few digits.
fn unit_of(us: f64) -> (&'static str, f64) {
    TIMES.into_iter().find(|(_, one)| us >= 2.0 * one).unwrap_or(TIMES[2])
}

/// Values that are numbers of one unit, and its name: `10%`, `2.5ms`, `7`.
fn numbers(values: &[String]) -> Option<(Vec<f64>, &'static str)> {
    let number = |value: &str, end: &str| {
        value.strip_suffix(end)?.parse().ok().filter(|number: &f64| number.is_finite())
    };
    for (end, unit) in UNITS {
        if let Some(numbers) = values.iter().map(|value| number(value, end)).collect() {
            return Some((numbers, unit));
        }
    }
    let times: Option<Vec<f64>> = values.iter().map(|value| Some(parse_us(value).ok()? as f64)).collect();
    let times = times?;
    let (unit, one) = unit_of(times.iter().copied().fold(0.0, f64::max));
    Some((times.into_iter().map(|us| us / one).collect(), unit))
}

/// The lower axis, where each value stands on it, and whether lines connect them.
fn across(Sweep { key, values }: &Sweep) -> (Axis, Vec<f64>, bool) {
    let places = || (0..values.len()).map(|place| place as f64).collect();
    let Some((numbers, unit)) = numbers(values) else {
        return (Axis::words(values, key.clone()), places(), false);
    };
    let mut sorted = numbers.clone();
    sorted.sort_unstable_by(f64::total_cmp);
    let width = sorted[sorted.len() - 1] - sorted[0];
    if sorted.windows(2).any(|pair| pair[1] - pair[0] < NARROW * width) {
        return (Axis::words(values, format!("{key} (not to scale)")), places(), true);
    }
    let says = if unit.is_empty() { key.clone() } else { format!("{key}, {unit}") };
    (Axis::at(&sorted, says), numbers, true)
}

/// One line of the picture: its medians as dots, connected where none is missing, and the middle halves as bars. `one` is the unit of the upper axis.
fn line(name: String, points: &[(f64, Middle)], is_connected: bool, one: f64, top: f64) -> Line {
    let (mut strokes, mut dots, mut bars) = (vec![Vec::new()], Vec::new(), Vec::new());
    for &(x, Middle { low, median, high, .. }) in points {
        if median == UNREACHED {
            strokes.push(Vec::new());
            continue;
        }
        let point = (x, median as f64 / one);
        dots.push(vec![point]);
        strokes.last_mut().expect("there is one").push(point);
        if low < high {
            bars.push((x, low as f64 / one, if high == UNREACHED { top } else { high as f64 / one }));
        }
    }
    strokes.retain(|stroke| is_connected && stroke.len() > 1);
    strokes.extend(dots);
    Line { name, strokes, bars }
}

/// The key at the lower edge.
fn lower<'a>(args: &Args, sweeps: &'a [Sweep]) -> Result<&'a Sweep> {
    let keys = || sweeps.iter().map(|sweep| &*sweep.key);
    match &args.study.x {
        Some(x) => sweeps.iter().find(|sweep| sweep.key == *x).with_context(|| {
            let known = keys().collect::<Vec<_>>().join(", ");
            format!("--x must be a key that is swept ({known}), got `{x}`{}", hint(x, keys()))
        }),
        None => sweeps
            .iter()
            .find(|sweep| sweep.values.len() > 1)
            .or(sweeps.first())
            .context("--plot needs a key for its lower edge, such as --sweep roles.clients=1,2,4"),
    }
}

/// Refuses a picture that cannot be drawn before anything runs.
pub fn check(args: &Args, sweeps: &[Sweep], path: &Path) -> Result<()> {
    let name = path.display();
    if path.is_dir() || path.extension().is_none_or(|end| !end.eq_ignore_ascii_case("svg")) {
        bail!("--plot must name a file that ends with .svg, got {name}");
    }
    std::fs::create_dir_all(path.parent().unwrap_or(path))
        .with_context(|| format!("the folder of {name} cannot be made; name another file"))?;
    lower(args, sweeps).map(drop)
}

/// Draws the medians, and returns what a reader of the terminal must know besides.
pub fn plot(points: &Points<'_>, path: &Path) -> Result<String> {
    let Study { args, lab, sweeps, .. } = points.study;
    let x = lower(args, sweeps)?;
    let measure = points.measure()?;
    let (across, places, is_connected) = across(x);
    // Each line is a combination of the other keys that have several values.
    let others: Vec<&Sweep> =
        sweeps.iter().filter(|other| other.key != x.key && other.values.len() > 1).collect();
    let name = |point: &Point<'_>| {
        let value = |other: &&Sweep| match (&*other.key, point.value(&other.key)) {
            (WORLD, world) => world.to_owned(),
            (key, value) => format!("{} {value}", key.rsplit('.').next().unwrap_or(key)),
        };
        others.iter().map(value).collect::<Vec<_>>().join(", ")
    };
    let mut lines = show::grouped(points.all.iter().filter_map(|point| {
        let place = x.values.iter().position(|value| value == point.value(&x.key))?;
        Some((name(point), (places[place], point.middle(&measure.name)?)))
    }));
    let left_out = lines.len().saturating_sub(MOST_LINES);
    lines.truncate(MOST_LINES);
    let ends = |middle: &Middle| [middle.low, middle.median, middle.high];
    let reached = lines.iter().flat_map(|(_, line)| line).flat_map(|(_, middle)| ends(middle));
    let reached: Vec<u64> = reached.filter(|number| *number != UNREACHED).collect();
    let Some(most) = reached.iter().max() else {
        bail!("there is nothing to draw: most runs have not reached `{}`", measure.name)
    };
    let (unit, one) = if measure.unit == Unit::Time { unit_of(*most as f64) } else { ("", 1.0) };
    let says = if unit.is_empty() { measure.name.clone() } else { format!("{}, {unit}", measure.name) };
    let up = Axis::of_values(reached.iter().map(|number| *number as f64 / one).collect(), says);
    let (width, middle) = (across.to - across.from, (lines.len() as f64 - 1.0) / 2.0);
    let draw = |(place, (name, mut own)): (usize, (String, Vec<(f64, Middle)>))| {
        own.iter_mut().for_each(|(x, _)| *x += (place as f64 - middle) * BESIDE * width);
        own.sort_unstable_by(|(a, _), (b, _)| a.total_cmp(b));
        line(name, &own, is_connected, one, up.to)
    };
    let lines = lines.into_iter().enumerate().map(draw).collect();
    // The title of the default scene is about its one run.
    let title = args.experiment.as_deref().map(picture::title).transpose()?.flatten();
    let (title, notes) = (title.unwrap_or_else(|| lab.title()), notes(points, measure.unit));
    let svg = Chart { title, across, up, lines, left_out, notes }.draw().map_err(anyhow::Error::msg)?;
    text::write(path, |to| to.write_all(svg.as_bytes()))
        .with_context(|| format!("the plot {} cannot be written; name another file", path.display()))?;
    Ok(match left_out {
        0 => String::new(),
        more => format!(
            "{more} lines have no room in the plot: sweep fewer values; with --csv nothing runs again\n"
        ),
    })
}

/// The lines below the picture: what its points and bars are, and what all of them share.
fn notes(points: &Points<'_>, unit: Unit) -> Vec<String> {
    let Study { args, lab, sweeps, runs, seed, .. } = points.study;
    let runs = match runs {
        1 => "Each point is one run.".to_owned(),
        runs => format!("Points: medians of {runs} runs. Bars: the middle half, 25th to 75th percentile."),
    };
    let all: usize = points.all.iter().map(Point::runs).sum();
    let unfinished = all - points.all.iter().map(Point::finished).sum::<usize>();
    let counted = match unit {
        Unit::Time => "as the longest. No point: most did not finish. A bar to the top: over a quarter.",
        _ => "as far as they came.",
    };
    let unfinished =
        (unfinished > 0).then(|| format!("{unfinished} of {all} runs did not finish, and count {counted}"));
    let mut shared = vec![format!("Lab {}", lab.short())];
    if !sweeps.iter().any(|sweep| sweep.key == WORLD) {
        shared.push(format!("world {}", run::world(args, lab)));
    }
    shared.extend(args.transport.iter().map(|transport| format!("transport {transport}")));
    let fixed = sweeps.iter().filter(|sweep| sweep.values.len() == 1);
    shared.extend(fixed.map(|sweep| format!("{} {}", sweep.key, sweep.values[0])));
    shared.push(format!("seeds from {seed}"));
    [runs].into_iter().chain(unfinished).chain([shared.join(", ")]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sweep(text: &str) -> Sweep {
        text.parse().unwrap()
    }

    #[test]
    fn the_lower_axis_has_the_unit_of_its_values() {
        let drawn = |text| {
            let (_, places, is_connected) = across(&sweep(text));
            (places, is_connected)
        };
        assert_eq!(drawn("topology.loss=0%,10%"), (vec![0.0, 10.0], true));
        assert_eq!(drawn("sync=500us,2ms"), (vec![0.5, 2.0], true));
        assert_eq!(drawn("roles.keys=1,2,1000"), (vec![0.0, 1.0, 2.0], true));
        assert_eq!(drawn("roles.directory=central,chord"), (vec![0.0, 1.0], false));
    }

    #[test]
    fn a_median_that_was_not_reached_is_a_gap() {
        let at = |x, median| (x, Middle { unit: Unit::Time, low: 1, median, high: UNREACHED });
        let line =
            line("a".to_owned(), &[at(0.0, 5), at(1.0, UNREACHED), at(2.0, 6), at(3.0, 7)], true, 1.0, 9.0);
        assert_eq!(
            line.strokes,
            [vec![(2.0, 6.0), (3.0, 7.0)], vec![(0.0, 5.0)], vec![(2.0, 6.0)], vec![(3.0, 7.0)]]
        );
        assert_eq!(line.bars[0], (0.0, 1.0, 9.0));
    }
}
