//! The measures of an experiment and their bounds: the tables `[measure]` and `[hold]` of its file. The course's tool measures, from reports and
//! traces.
//!
//! ```toml
//! [measure]
//! runs = 5                        # in each world, with one seed after the other; the median counts
//! sweep = ["roles.members=3,5,7"] # … and for each of these values
//! only = ["last Learned", "messages"]
//!
//! [hold]
//! messages = "..20"               # at most 20
//! "last Learned" = "40ms..100ms"
//! "Asked to Answered" = "..3x"    # of a comparison: measured at most three times as much as predicted
//! ```

use serde::{Deserialize, Serialize};
use simnet_core::delay::{format_us, parse_us};
use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

/// The table `[hold]`: measures with their bounds.
pub type Hold = BTreeMap<String, Bound>;

/// The table `[measure]`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Measure {
    /// How many runs each world of a comparison has, or each combination of a sweep, with one seed after the other.
    pub runs: u32,
    /// The measures that are shown, in this order; all when empty.
    pub only: Vec<String>,
    /// Keys of the experiment, each with the values that it takes in turn: `topology.loss=0%,10%`.
    pub sweep: Vec<String>,
}

impl Default for Measure {
    fn default() -> Self {
        Measure { runs: 1, only: Vec::new(), sweep: Vec::new() }
    }
}

/// The unit of a number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Unit {
    /// A count.
    Count,
    /// Microseconds.
    Time,
    /// Hundredths of a ratio: measured to predicted.
    Ratio,
}

impl Unit {
    /// The number as people write it: `17`, `2.5ms`, `1.50x`.
    pub fn show(self, number: u64) -> String {
        match self {
            Unit::Count => number.to_string(),
            Unit::Time => format_us(number),
            Unit::Ratio => format!("{}.{:02}x", number / 100, number % 100),
        }
    }

    fn read(text: &str) -> Option<(Self, u64)> {
        if let Some(ratio) = text.strip_suffix('x') {
            let (whole, part) = ratio.split_once('.').unwrap_or((ratio, ""));
            let digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
            let fits = digits(whole) && digits(part) && part.len() <= 2;
            let hundredths: u64 = fits.then(|| format!("{part:0<2}").parse().ok())??;
            return Some((
                Unit::Ratio,
                whole.parse::<u64>().ok()?.checked_mul(100)?.checked_add(hundredths)?,
            ));
        }
        match text.parse() {
            Ok(count) => Some((Unit::Count, count)),
            Err(_) => Some((Unit::Time, parse_us(text).ok()?)),
        }
    }
}

/// The least and the most that a measure may be, both included: `..20`, `1ms..10ms`, `0.5x..2x`, `1..`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bound {
    /// The unit of the measure.
    pub unit: Unit,
    /// The least.
    pub least: u64,
    /// The most.
    pub most: u64,
}

impl Bound {
    /// Whether a number of the same unit is within the bound.
    pub fn holds(&self, number: u64) -> bool {
        (self.least..=self.most).contains(&number)
    }
}

impl FromStr for Bound {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let wrong = || {
            format!(
                "a bound must be a range of counts, times or ratios, such as \"..20\", \"1ms..10ms\" or \"0.5x..2x\", got `{text}`"
            )
        };
        let (least, most) = text.split_once("..").ok_or_else(wrong)?;
        let read = |text: &str| match text.trim() {
            "" => Ok(None),
            text => Unit::read(text).map(Some).ok_or_else(wrong),
        };
        let (unit, least, most) = match (read(least)?, read(most)?) {
            (Some((unit, least)), Some((other, most))) if unit == other && least <= most => {
                (unit, least, most)
            }
            (Some((unit, least)), None) => (unit, least, u64::MAX),
            (None, Some((unit, most))) => (unit, 0, most),
            _ => return Err(wrong()),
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
    fn bounds_are_read_as_they_are_written() {
        for text in ["..20", "3..", "1ms..10ms", "0.50x..2.00x", "..100ms"] {
            assert_eq!(text.parse::<Bound>().unwrap().to_string(), text);
        }
        let bound: Bound = "1.5x..2x".parse().unwrap();
        assert!(bound.holds(150) && bound.holds(200) && !bound.holds(149) && !bound.holds(201));
    }

    #[test]
    fn anything_else_is_refused_with_an_example() {
        for text in ["20", "..", "10..1", "1..2ms", "a..b", "-1..2", "..1.234x", "..x"] {
            let error = text.parse::<Bound>().unwrap_err();
            assert!(error.contains("a bound must be a range") && error.contains(text), "{error}");
        }
    }
}
