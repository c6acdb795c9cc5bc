//! The `[measure]` and `[hold]` tables of an experiment file, which select metrics and set bounds on them.
//! The `course` tool computes the metrics from reports and traces.
//!
//! ```toml
//! [measure]
//! runs = 5                        # per world, with consecutive seeds; the median is reported
//! sweep = ["roles.members=3,5,7"] # repeat the runs for each of these values
//! warmup = "2s"                   # ignore the latencies of requests that start earlier
//! only = ["last Learned", "messages"]
//!
//! [hold]
//! messages = "..20"               # at most 20
//! "last Learned" = "40ms..100ms"
//! "Asked to Answered" = "..3x"    # with --compare: measured is at most 3 times predicted
//! ```

use crate::lab::operations::Reporting;
use serde::{Deserialize, Serialize};
use simnet_core::delay::{Micros, format_us, parse_us};
use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

/// The `[hold]` table, which maps the name of a metric to its bound.
pub type Hold = BTreeMap<String, Bound>;

/// The `[measure]` table, which configures repeated runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Measure {
    /// The number of runs, with consecutive seeds, for each world (simulator, processes, …) that is compared,
    /// or for each parameter value of a sweep.
    pub runs: u32,
    /// The metrics to show, in order. If empty, all metrics are shown.
    pub only: Vec<String>,
    /// The parameters to sweep, each with its values, as in `topology.loss=0%,10%`.
    pub sweep: Vec<String>,
    /// The warm-up period. Latencies exclude the requests that start before this time.
    pub warmup: Micros,
    /// Whether the report includes the quantiles of each latency, from which a CDF is drawn.
    pub quantiles: bool,
    /// A metric that holds the known answer. A plot or a CDF draws it as a further line.
    pub predicted: Option<String>,
    /// The known answer for each swept value, as in `{ 64 = "2.1" }` or `{ 12ms = "35ms" }`. It is shown like the
    /// metric `predicted`.
    pub expected: BTreeMap<String, String>,
    /// The names by which a legend refers to swept values, as in `{ h2 = "3 hops" }`.
    pub legend: BTreeMap<String, String>,
    /// The label of a plot's x-axis, instead of the parameter's name and unit.
    pub x_label: Option<String>,
    /// The label of a plot's y-axis, instead of the metric's name and unit.
    pub y_label: Option<String>,
    /// The scale of a plot's x-axis.
    pub x_scale: Scale,
    /// The scale of a plot's y-axis.
    pub y_scale: Scale,
}

/// The scale of a plot's axis.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Scale {
    /// Equal distances are equal differences
    #[default]
    Linear,
    /// Equal distances are equal ratios
    Log,
}

impl Measure {
    /// Returns what to report of a run on one clock. `with_series` adds the data of a timeline.
    pub(crate) fn reporting(&self, with_series: bool) -> Reporting {
        Reporting {
            warmup_us: self.warmup.0,
            with_quantiles: self.quantiles,
            with_series,
            has_several_clocks: false,
        }
    }
}

impl Default for Measure {
    fn default() -> Self {
        Measure {
            runs: 1,
            only: Vec::new(),
            sweep: Vec::new(),
            warmup: Micros(0),
            quantiles: false,
            predicted: None,
            expected: BTreeMap::new(),
            legend: BTreeMap::new(),
            x_label: None,
            y_label: None,
            x_scale: Scale::default(),
            y_scale: Scale::default(),
        }
    }
}

/// The unit of a metric or a bound.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Unit {
    /// A dimensionless count, such as a number of messages.
    Count,
    /// Microseconds.
    Time,
    /// The ratio of a measured to a predicted value, in hundredths.
    Ratio,
    /// A number that need not be whole, such as a mean, in thousandths.
    Decimal,
}

impl Unit {
    /// Formats `number` in this unit, as in `17`, `2.5ms` or `1.50x`.
    pub fn show(self, number: u64) -> String {
        match self {
            Unit::Count => number.to_string(),
            Unit::Time => format_us(number),
            Unit::Ratio => format!("{}.{:02}x", number / 100, number % 100),
            Unit::Decimal => {
                let digits = format!("{}.{:03}", number / 1_000, number % 1_000);
                digits.trim_end_matches('0').trim_end_matches('.').to_string()
            }
        }
    }

    /// Parses a value such as `17`, `2.5`, `2.5ms` or `1.5x` into its unit and its number in that unit.
    pub fn read(text: &str) -> Option<(Self, u64)> {
        if let Some(ratio) = text.strip_suffix('x') {
            return Some((Unit::Ratio, parse_fixed_point(ratio, 2)?));
        }
        if let Ok(count) = text.parse() {
            return Some((Unit::Count, count));
        }
        match parse_fixed_point(text, 3) {
            Some(thousandths) => Some((Unit::Decimal, thousandths)),
            None => Some((Unit::Time, parse_us(text).ok()?)),
        }
    }
}

/// Parses a number with at most `places` decimal places, and multiplies it by 10 to the power of `places`.
fn parse_fixed_point(text: &str, places: usize) -> Option<u64> {
    let (whole, part) = text.split_once('.').unwrap_or((text, ""));
    let is_numeric = whole.bytes().chain(part.bytes()).all(|byte| byte.is_ascii_digit());
    if !is_numeric || whole.is_empty() || part.len() > places {
        return None;
    }
    format!("{whole}{part:0<places$}").parse().ok()
}

/// An inclusive range for a metric, written as `..20`, `1.5..2`, `1ms..10ms`, `0.5x..2x` or `1..`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bound {
    /// The unit of both ends of the range.
    pub unit: Unit,
    /// The inclusive minimum, or 0 if the range has no start.
    pub least: u64,
    /// The inclusive maximum, or `u64::MAX` if the range has no end.
    pub most: u64,
}

impl Bound {
    /// Returns whether `number`, which must be in the same unit, is within the range.
    pub fn holds(&self, number: u64) -> bool {
        (self.least..=self.most).contains(&number)
    }
}

impl FromStr for Bound {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let invalid = || {
            format!(
                "a bound must be a range of numbers, times or ratios, such as \"..20\", \"1ms..10ms\" or \"0.5x..2x\", got `{text}`"
            )
        };
        let (least, most) = text.split_once("..").ok_or_else(invalid)?;
        let read = |text: &str| match text.trim() {
            "" => Ok(None),
            text => Unit::read(text).map(Some).ok_or_else(invalid),
        };
        let (unit, least, most) = match (read(least)?, read(most)?) {
            (Some((unit, least)), Some((other, most))) if unit == other && least <= most => {
                (unit, least, most)
            }
            // One end is a whole number, and the other is not.
            (Some((Unit::Count, whole)), Some((Unit::Decimal, most))) if whole <= most / 1_000 => {
                (Unit::Decimal, whole * 1_000, most)
            }
            (Some((Unit::Decimal, least)), Some((Unit::Count, whole)))
                if least <= whole.saturating_mul(1_000) =>
            {
                (Unit::Decimal, least, whole.saturating_mul(1_000))
            }
            (Some((unit, least)), None) => (unit, least, u64::MAX),
            (None, Some((unit, most))) => (unit, 0, most),
            _ => return Err(invalid()),
        };
        Ok(Bound { unit, least, most })
    }
}

impl fmt::Display for Bound {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let least = if self.least == 0 { String::new() } else { self.unit.show(self.least) };
        let most = if self.most == u64::MAX { String::new() } else { self.unit.show(self.most) };
        write!(f, "{least}..{most}")
    }
}

impl Serialize for Bound {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        simnet_core::delay::text::serialize(self, serializer)
    }
}

impl<'de> Deserialize<'de> for Bound {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        simnet_core::delay::text::deserialize(deserializer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bounds_round_trip_through_text() {
        for text in ["..20", "3..", "1ms..10ms", "0.50x..2.00x", "..100ms", "1..2.5", "0.125..3"] {
            assert_eq!(text.parse::<Bound>().unwrap().to_string(), text);
        }
        let bound: Bound = "1.5x..2x".parse().unwrap();
        assert!(bound.holds(150) && bound.holds(200) && !bound.holds(149) && !bound.holds(201));
    }

    #[test]
    fn invalid_bounds_are_rejected_with_an_example() {
        for text in ["20", "..", "10..1", "1..2ms", "a..b", "-1..2", "..1.234x", "..x"] {
            let error = text.parse::<Bound>().unwrap_err();
            assert!(error.contains("a bound must be a range") && error.contains(text), "{error}");
        }
    }
}
