//! Reads the values of a swept key as numbers, for the x-axis of a plot and for the file of `--operations`.

#![allow(clippy::cast_precision_loss, reason = "the numbers only label results; they cannot affect a run")]

use simnet::delay::parse_us;
use simnet::topology::Rate;

/// The unit in which a kind of value is given, whatever its own suffix is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BaseUnit {
    None,
    Percent,
    Microseconds,
    BitsPerSecond,
}

impl BaseUnit {
    /// Returns the unit of all `values`, such as `500us` and `2.5ms`, and their numbers. Returns `None` if they have no common unit.
    pub fn parse_all(values: &[String]) -> Option<(BaseUnit, Vec<f64>)> {
        for unit in [BaseUnit::None, BaseUnit::Percent, BaseUnit::Microseconds, BaseUnit::BitsPerSecond] {
            if let Some(numbers) = values.iter().map(|value| unit.parse(value)).collect() {
                return Some((unit, numbers));
            }
        }
        None
    }

    /// Returns the number in `value`, if it has this kind of unit.
    pub fn parse(self, value: &str) -> Option<f64> {
        let number: f64 = match self {
            BaseUnit::None => value.parse().ok()?,
            BaseUnit::Percent => value.strip_suffix('%')?.parse().ok()?,
            BaseUnit::Microseconds => parse_us(value).ok()? as f64,
            BaseUnit::BitsPerSecond => value.parse::<Rate>().ok()?.as_bits_per_second() as f64,
        };
        if number.is_finite() { Some(number) } else { None }
    }
}
