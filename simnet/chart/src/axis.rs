//! Axes: where a value stands, and which marks have a number.

use crate::names::shorter;
use crate::{LOGARITHMIC, MOST};
use plotters::coord::ranged1d::{KeyPointHint, NoDefaultFormatting, Ranged, ValueFormatter};
use std::ops::Range;

/// One of the two axes: its ends, its marks and its label.
#[derive(Clone, Debug)]
pub struct Axis {
    /// Where it begins.
    pub from: f64,
    /// Where it ends.
    pub to: f64,
    pub(crate) marks: Vec<f64>,
    /// The names of the marks, where these stand for words.
    words: Vec<String>,
    scale: Scale,
    pub(crate) says: String,
}

/// How an axis places its values.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Scale {
    Linear,
    /// Equal distances between powers of ten.
    Logarithmic,
    /// The same, on both sides of 0, except for values about as small as this.
    Around(f64),
}

impl Scale {
    fn place(self, value: f64) -> f64 {
        match self {
            Scale::Linear => value,
            Scale::Logarithmic => value.log10(),
            Scale::Around(small) => (value / small).asinh(),
        }
    }
}

impl Axis {
    /// A linear axis whose marks are numbers.
    fn new(from: f64, to: f64, marks: Vec<f64>, says: String) -> Self {
        Axis { from, to, marks, words: Vec::new(), scale: Scale::Linear, says }
    }

    /// An axis on which all of these values can be told apart. There is at least one.
    pub fn of_values(mut values: Vec<f64>, says: String) -> Self {
        values.sort_unstable_by(f64::total_cmp);
        let (least, most) = (values[0], values[values.len() - 1]);
        if least > 1.0 / MOST {
            return match most / least >= LOGARITHMIC {
                true => Axis::logarithmic(least, most, format!("{says} (log scale)")),
                false => Axis::linear(least, most, says),
            };
        }
        values.iter_mut().for_each(|value| *value = value.abs());
        values.sort_unstable_by(f64::total_cmp);
        let (median, greatest) = (values[values.len() / 2], values[values.len() - 1]);
        match median > 1.0 / MOST && greatest / median >= LOGARITHMIC {
            true => Axis::around(least, most, median / LOGARITHMIC, format!("{says} (log scale)")),
            false => Axis::linear(least, most, says),
        }
    }

    /// From 0 on, or below.
    pub fn linear(least: f64, most: f64, says: String) -> Self {
        let (from, most) = (least.min(0.0), most.max(0.0));
        let to = if most - from > 1.0 / MOST { most + (most - from) * 0.04 } else { from + 1.0 };
        let power = 10_f64.powf(((to - from) / 10.0).log10().floor());
        // Ten marks at most.
        let step = [1.0, 2.0, 5.0, 10.0]
            .map(|digit| digit * power)
            .into_iter()
            .find(|step| (to - from) / step <= 10.0);
        let step = step.unwrap_or(to - from);
        let marks = (from / step).ceil() as i64..=(to / step).floor() as i64;
        Axis::new(from, to, marks.map(|mark| mark as f64 * step).collect(), says)
    }

    /// A mark for each of these words, at 0, 1, 2, …
    pub fn words(words: &[String], says: String) -> Self {
        let marks: Vec<f64> = (0..words.len()).map(|place| place as f64).collect();
        let words = words.iter().map(|word| shorter(word)).collect();
        Axis { from: -0.5, to: marks.len().max(1) as f64 - 0.5, marks, words, scale: Scale::Linear, says }
    }

    /// Marks at these values alone, which are sorted: those of an experiment, not those in between.
    pub fn at(values: &[f64], says: String) -> Self {
        let (least, most) = (values.first().copied().unwrap_or(0.0), values.last().copied().unwrap_or(1.0));
        let room = if most > least { (most - least) * 0.04 } else { 1.0 };
        let words = values.iter().map(f64::to_string).collect();
        Axis { words, ..Axis::new(least - room, most + room, values.to_vec(), says) }
    }

    /// Both are above 0.
    fn logarithmic(least: f64, most: f64, says: String) -> Self {
        let decades = (most / least).log10();
        let room = 10_f64.powf(0.02 * decades);
        let (from, to) = (least / room, most * room);
        let digits: &[f64] = if decades < 4.0 { &[1.0, 2.0, 5.0] } else { &[1.0] };
        let every = (decades / 10.0).ceil().max(1.0) as usize;
        let powers = (from.log10().floor() as i32..=to.log10().ceil() as i32).step_by(every);
        let marks = powers.flat_map(|power| digits.iter().map(move |digit| digit * 10_f64.powi(power)));
        let marks = marks.filter(|mark| (from..=to).contains(mark)).collect();
        Axis { from, to, marks, words: Vec::new(), scale: Scale::Logarithmic, says }
    }

    /// `least` is 0 or below; values about as small as `small` are drawn beside 0.
    fn around(least: f64, most: f64, small: f64, says: String) -> Self {
        let scale = Scale::Around(small);
        let room = 0.02 * (scale.place(most) - scale.place(least));
        let end = |value: f64, room: f64| (scale.place(value) + room).sinh() * small;
        let (from, to) = (end(least, -room), end(most.max(0.0), room));
        let greatest = to.max(-from);
        let every = ((greatest / small).log10() / 10.0).ceil().max(1.0) as usize;
        let powers = (small.log10().ceil() as i32..=greatest.log10().ceil() as i32).step_by(every);
        let marks = powers.map(|power| 10_f64.powi(power)).flat_map(|mark| [-mark, mark]).chain([0.0]);
        let mut marks: Vec<f64> = marks.filter(|mark| (from..=to).contains(mark)).collect();
        marks.sort_unstable_by(f64::total_cmp);
        Axis { from, to, marks, words: Vec::new(), scale, says }
    }
}

impl Ranged for Axis {
    type FormatOption = NoDefaultFormatting;
    type ValueType = f64;

    fn map(&self, value: &f64, (begin, end): (i32, i32)) -> i32 {
        let (from, to) = (self.scale.place(self.from), self.scale.place(self.to));
        begin + (f64::from(end - begin) * (self.scale.place(*value) - from) / (to - from)).round() as i32
    }

    fn key_points<Hint: KeyPointHint>(&self, _: Hint) -> Vec<f64> {
        self.marks.clone()
    }

    fn range(&self) -> Range<f64> {
        self.from..self.to
    }
}

impl ValueFormatter<f64> for Axis {
    /// As few digits as tell a mark from the others.
    fn format_ext(&self, value: &f64) -> String {
        let is_here = |mark: &f64| (mark - value).abs() < f64::EPSILON;
        if let Some(word) = self.marks.iter().position(is_here).and_then(|place| self.words.get(place)) {
            return word.clone();
        }
        let step = match self.marks[..] {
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
