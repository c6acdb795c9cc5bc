//! Filters, groups and downsamples points, and computes their statistics.

#![allow(
    clippy::float_arithmetic,
    clippy::cast_precision_loss,
    reason = "statistics are only reported; no simulated run depends on them"
)]

use crate::percentile::Percentiles;
use crate::point::Point;
use std::collections::BTreeMap;

/// Selects points and groups them. The default selects every point, in a single group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Query {
    /// The measurement to select, or `None` for all.
    pub measurement: Option<String>,
    /// The field whose values are used.
    pub field: String,
    /// The start of the time range, inclusive.
    pub from_ns: Option<i64>,
    /// The end of the time range, exclusive.
    pub until_ns: Option<i64>,
    /// The `(key, value)` tags that a point must all have.
    pub filter: Vec<(String, String)>,
    /// The tag keys to group by. A missing tag counts as an empty value.
    pub by: Vec<String>,
}

/// One numeric value of a time series.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Sample {
    /// The timestamp, in nanoseconds since 1970.
    pub time_ns: i64,
    /// The value of the queried field.
    pub value: f64,
}

/// The result of a query.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Groups {
    /// The samples of each group. A group's key holds the values of the tags in [`Query::by`], in that order.
    pub samples: BTreeMap<Vec<String>, Vec<Sample>>,
    /// The number of selected points that lack a timestamp or a numeric value in the queried field.
    pub without: u64,
}

impl Query {
    /// Returns whether `point` matches the measurement, every tag of the filter, and the half-open time
    /// range.
    ///
    /// A condition that is `None` matches every point, and so does an empty filter. Names and values must be
    /// equal, including their case, and a missing tag counts as an empty value. A point without a timestamp
    /// matches only if both ends of the range are `None`.
    pub fn takes(&self, point: &Point) -> bool {
        // solution: begin — Part C: filter points
        let measurement = self.measurement.as_deref().is_none_or(|name| name == point.measurement());
        let tags = self.filter.iter().all(|(key, value)| point.tag_value(key).unwrap_or_default() == value);
        let in_range = match point.time_ns() {
            Some(time) => {
                self.from_ns.is_none_or(|from| time >= from) && self.until_ns.is_none_or(|until| time < until)
            }
            None => self.from_ns.is_none() && self.until_ns.is_none(),
        };
        measurement && tags && in_range
        // solution: end
    }

    /// If the query selects `point`, appends its sample to its group in `groups`.
    ///
    /// The group's key has one value per tag in `by`, in that order, and an empty string for a missing tag. A
    /// selected point without a timestamp, or without a numeric value in `field`, only increments
    /// [`Groups::without`].
    pub fn add(&self, point: &Point, groups: &mut Groups) {
        if !self.takes(point) {
            return;
        }
        // solution: begin — Part C: add a point to its group
        let value = point.field_value(&self.field).and_then(|value| value.number());
        let (Some(value), Some(time_ns)) = (value, point.time_ns()) else {
            groups.without += 1;
            return;
        };
        let group: Vec<String> =
            self.by.iter().map(|key| point.tag_value(key).unwrap_or_default().to_string()).collect();
        groups.samples.entry(group).or_default().push(Sample { time_ns, value });
        // solution: end
    }
}

/// The statistics of a group of samples.
#[derive(Clone, Copy, Debug, PartialEq, serde::Serialize)]
pub struct Figures {
    /// The exact nearest-rank percentiles of the values.
    #[serde(flatten)]
    pub values: Percentiles,
    /// Samples per second: `count − 1` divided by the time from the first to the last sample. `None` if that
    /// time is 0.
    pub rate: Option<f64>,
    /// The earliest timestamp.
    pub first_ns: i64,
    /// The latest timestamp.
    pub last_ns: i64,
}

/// Computes the statistics of `samples`, or returns `None` if there are none. See [`Figures::rate`] for the
/// rate.
///
/// The samples may be in any order, and their timestamps may span the whole range of `i64`.
pub fn figures(samples: &[Sample]) -> Option<Figures> {
    // solution: begin — Part C: compute the statistics of a group
    let mut values: Vec<f64> = samples.iter().map(|sample| sample.value).collect();
    let values = Percentiles::of(&mut values)?;
    let first_ns = samples.iter().map(|sample| sample.time_ns).min()?;
    let last_ns = samples.iter().map(|sample| sample.time_ns).max()?;
    let span_ns = i128::from(last_ns) - i128::from(first_ns);
    let rate = if span_ns > 0 { Some((samples.len() - 1) as f64 * 1e9 / span_ns as f64) } else { None };
    Some(Figures { values, rate, first_ns, last_ns })
    // solution: end
}

/// Splits `samples` into windows of `every_ns`, and returns the statistics of each non-empty window, keyed by
/// its start.
///
/// A window includes its start and excludes its end. It starts at a multiple of `every_ns`, even for negative
/// timestamps: with a length of 10, the timestamp −1 is in the window that starts at −10. A start below
/// `i64::MIN` saturates.
///
/// # Panics
/// Panics unless `every_ns` is positive.
pub fn downsample(samples: &[Sample], every_ns: i64) -> BTreeMap<i64, Figures> {
    assert!(every_ns > 0, "the window length must be positive, got {every_ns} ns");
    // solution: begin — Part C: downsample
    let mut windows: BTreeMap<i64, Vec<Sample>> = BTreeMap::new();
    for sample in samples {
        let begin = sample.time_ns.saturating_sub(sample.time_ns.rem_euclid(every_ns));
        windows.entry(begin).or_default().push(*sample);
    }

    let mut statistics = BTreeMap::new();
    for (begin, samples) in windows {
        if let Some(figures) = figures(&samples) {
            statistics.insert(begin, figures);
        }
    }
    statistics
    // solution: end
}
