//! Chart axes: scales, ticks and tick labels.

use crate::names::{abbreviate, width};
use crate::{CHAR_WIDTH, LOG_SCALE_RATIO, MAX_MAGNITUDE};
use plotters::coord::ranged1d::{KeyPointHint, NoDefaultFormatting, Ranged, ValueFormatter};
use std::ops::Range;

/// The minimum distance between two ticks, as a fraction of the axis, at which their labels still fit.
const MIN_TICK_SPACING: f64 = 0.05;

/// An axis of a chart, with its range, scale, ticks and title.
#[derive(Clone, Debug)]
pub struct Axis {
    /// The lower bound of the displayed range.
    pub from: f64,
    /// The upper bound of the displayed range.
    pub to: f64,
    pub(crate) ticks: Vec<f64>,
    /// A label for each tick, or empty if the ticks are formatted as numbers.
    pub(crate) labels: Vec<String>,
    scale: Scale,
    pub(crate) title: String,
}

/// How an axis maps values to positions.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Scale {
    Linear,
    /// Each whole number is a category with a name.
    Categorical,
    /// Powers of 10 are evenly spaced.
    Logarithmic,
    /// A symmetric log scale: logarithmic on both sides of 0, and linear for magnitudes below about this
    /// threshold.
    SymmetricLog(f64),
}

impl Scale {
    fn position(self, value: f64) -> f64 {
        match self {
            Scale::Linear | Scale::Categorical => value,
            Scale::Logarithmic => value.log10(),
            Scale::SymmetricLog(small) => (value / small).asinh(),
        }
    }
}

impl Axis {
    /// Creates a linear axis with numeric tick labels.
    fn new(from: f64, to: f64, ticks: Vec<f64>, title: String) -> Self {
        Axis { from, to, ticks, labels: Vec::new(), scale: Scale::Linear, title }
    }

    /// Creates an axis that fits `values`, with a log scale if they span a wide range. `values` must not be
    /// empty.
    pub fn of_values(mut values: Vec<f64>, title: String) -> Self {
        values.sort_unstable_by(f64::total_cmp);
        let min = values[0];
        let max = values[values.len() - 1];
        if min > 1.0 / MAX_MAGNITUDE {
            if max / min >= LOG_SCALE_RATIO {
                return Axis::logarithmic(min, max, format!("{title} (log scale)"));
            }
            return Axis::linear(min, max, title);
        }

        for value in &mut values {
            *value = value.abs();
        }
        values.sort_unstable_by(f64::total_cmp);
        let median = values[values.len() / 2];
        let greatest = values[values.len() - 1];
        if median > 1.0 / MAX_MAGNITUDE && greatest / median >= LOG_SCALE_RATIO {
            Axis::symmetric_log(min, max, median / LOG_SCALE_RATIO, format!("{title} (log scale)"))
        } else {
            Axis::linear(min, max, title)
        }
    }

    /// Creates a linear axis that covers `min`, `max` and 0.
    pub fn linear(min: f64, max: f64, title: String) -> Self {
        let from = min.min(0.0);
        let max = max.max(0.0);
        let to = if max - from > 1.0 / MAX_MAGNITUDE { max + (max - from) * 0.04 } else { from + 1.0 };
        let power = 10_f64.powf(((to - from) / 10.0).log10().floor());
        // Choose the smallest round step that gives at most 10 intervals.
        let step = [1.0, 2.0, 5.0, 10.0]
            .map(|digit| digit * power)
            .into_iter()
            .find(|step| (to - from) / step <= 10.0);
        let step = step.unwrap_or(to - from);
        let ticks = (from / step).ceil() as i64..=(to / step).floor() as i64;
        Axis::new(from, to, ticks.map(|tick| tick as f64 * step).collect(), title)
    }

    /// Creates a categorical axis, with one tick per label at the positions 0, 1, 2, ….
    pub fn categorical(labels: &[String], title: String) -> Self {
        let ticks: Vec<f64> = (0..labels.len()).map(|index| index as f64).collect();
        let labels = labels.iter().map(|label| abbreviate(label)).collect();
        Axis {
            from: -0.5,
            to: ticks.len().max(1) as f64 - 0.5,
            ticks,
            labels,
            scale: Scale::Categorical,
            title,
        }
    }

    /// Returns the number of rows over which the labels of categories must alternate, so that they do not overlap on
    /// an axis of `length` pixels.
    pub(crate) fn label_rows(&self, length: i32) -> i32 {
        if self.scale != Scale::Categorical {
            return 1;
        }
        let widest = self.labels.iter().map(|label| width(label) * CHAR_WIDTH).max().unwrap_or(0);
        let rows = (widest * self.labels.len()).div_ceil(length.max(1) as usize);
        rows.min(self.labels.len()).max(1) as i32
    }

    /// Creates a linear axis with ticks only at `values`, such as the parameter values of an experiment.
    /// `values` must be sorted.
    pub fn at(values: &[f64], title: String) -> Self {
        let min = values.first().copied().unwrap_or(0.0);
        let max = values.last().copied().unwrap_or(1.0);
        let padding = if max > min { (max - min) * 0.04 } else { 1.0 };
        let labels = values.iter().map(f64::to_string).collect();
        Axis { labels, ..Axis::new(min - padding, max + padding, values.to_vec(), title) }
    }

    /// Moves the ticks to `values`, which must be sorted and within the axis, unless their labels would overlap.
    #[must_use]
    pub fn with_ticks_at(self, values: &[f64]) -> Self {
        if values
            .array_windows()
            .any(|&[low, high]| self.fraction(high) - self.fraction(low) < MIN_TICK_SPACING)
        {
            return self;
        }
        Axis { ticks: values.to_vec(), labels: values.iter().map(f64::to_string).collect(), ..self }
    }

    /// Keeps every second tick, until there are at most `max`.
    #[must_use]
    pub(crate) fn with_at_most_ticks(mut self, max: usize) -> Self {
        while self.ticks.len() > max {
            self.ticks = self.ticks.into_iter().step_by(2).collect();
        }
        self
    }

    /// Returns the position of `value` as a fraction of the axis's length.
    fn fraction(&self, value: f64) -> f64 {
        let from = self.scale.position(self.from);
        let to = self.scale.position(self.to);
        (self.scale.position(value) - from) / (to - from)
    }

    /// Creates a logarithmic axis. Both bounds must be positive.
    pub fn logarithmic(min: f64, max: f64, title: String) -> Self {
        // A narrow range would contain too few ticks.
        let (min, max) = if max < 5.0 * min { (min / 2.0, max * 2.0) } else { (min, max) };
        let decades = (max / min).log10();
        let padding = 10_f64.powf(0.02 * decades);
        let from = min / padding;
        let to = max * padding;

        let digits: &[f64] = if decades < 4.0 { &[1.0, 2.0, 5.0] } else { &[1.0] };
        let every = (decades / 10.0).ceil().max(1.0) as usize;
        let powers = (from.log10().floor() as i32..=to.log10().ceil() as i32).step_by(every);
        let ticks = powers.flat_map(|power| digits.iter().map(move |digit| digit * 10_f64.powi(power)));
        let ticks = ticks.filter(|tick| (from..=to).contains(tick)).collect();
        Axis { from, to, ticks, labels: Vec::new(), scale: Scale::Logarithmic, title }
    }

    /// Creates a symmetric log axis for data whose minimum is 0 or less. It is linear for magnitudes below
    /// about `small`.
    fn symmetric_log(min: f64, max: f64, small: f64, title: String) -> Self {
        let scale = Scale::SymmetricLog(small);
        let padding = 0.02 * (scale.position(max) - scale.position(min));
        let end = |value: f64, padding: f64| (scale.position(value) + padding).sinh() * small;
        let from = end(min, -padding);
        let to = end(max.max(0.0), padding);

        let greatest = to.max(-from);
        let every = ((greatest / small).log10() / 10.0).ceil().max(1.0) as usize;
        let powers = (small.log10().ceil() as i32..=greatest.log10().ceil() as i32).step_by(every);
        let ticks = powers.map(|power| 10_f64.powi(power)).flat_map(|tick| [-tick, tick]).chain([0.0]);
        let mut ticks: Vec<f64> = ticks.filter(|tick| (from..=to).contains(tick)).collect();
        ticks.sort_unstable_by(f64::total_cmp);
        Axis { from, to, ticks, labels: Vec::new(), scale, title }
    }
}

impl Ranged for Axis {
    type FormatOption = NoDefaultFormatting;
    type ValueType = f64;

    fn map(&self, value: &f64, (begin, end): (i32, i32)) -> i32 {
        let from = self.scale.position(self.from);
        let to = self.scale.position(self.to);
        begin + (f64::from(end - begin) * (self.scale.position(*value) - from) / (to - from)).round() as i32
    }

    fn key_points<Hint: KeyPointHint>(&self, _: Hint) -> Vec<f64> {
        self.ticks.clone()
    }

    fn range(&self) -> Range<f64> {
        self.from..self.to
    }
}

impl ValueFormatter<f64> for Axis {
    /// Formats a tick with its label, or with the fewest digits that distinguish it from the other ticks.
    fn format_ext(&self, value: &f64) -> String {
        let is_this_tick = |tick: &f64| (tick - value).abs() < f64::EPSILON;
        if let Some(label) = self.ticks.iter().position(is_this_tick).and_then(|index| self.labels.get(index))
        {
            return label.clone();
        }
        let step = match self.ticks[..] {
            [first, second, ..] if self.scale == Scale::Linear => second - first,
            _ if *value == 0.0 => 1.0,
            _ => value.abs(),
        };
        let power = (step.log10() + 1e-9).floor();
        if !(-9.0..9.0).contains(&power) {
            return format!("{value:.1e}");
        }
        let digits = (-power).max(0.0) as usize;
        format!("{value:.digits$}")
    }
}
