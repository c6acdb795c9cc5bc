//! Delay distributions and durations, with their text forms: `2ms`, `1ms..10ms` and `exp(5ms)`.

use crate::node::random::{Random, RandomSource};
use crate::node::time::micros;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

/// A probability distribution of delays, in whole microseconds. Sampling uses only integer arithmetic, so it
/// gives the same values on every machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Delay {
    /// A constant delay.
    Fixed {
        /// The delay, in microseconds.
        us: u64,
    },
    /// A uniform distribution from `min_us` to `max_us`, inclusive.
    Uniform {
        /// The shortest delay, in microseconds.
        min_us: u64,
        /// The longest delay, in microseconds.
        max_us: u64,
    },
    /// An exponential distribution, which models queuing: mostly short delays, with a long tail. It is
    /// truncated at 44 times the mean.
    Exponential {
        /// The mean delay, in microseconds.
        mean_us: u64,
    },
}

impl Delay {
    /// A constant delay of zero.
    pub const NONE: Delay = Delay::Fixed { us: 0 };

    /// Creates a constant delay.
    pub fn fixed(length: Duration) -> Self {
        Delay::Fixed { us: micros(length) }
    }

    /// Creates a uniform distribution from `min` to `max`, inclusive. If `max` is less than `min`, the delay
    /// is always `min`.
    pub fn uniform(min: Duration, max: Duration) -> Self {
        Delay::Uniform { min_us: micros(min), max_us: micros(max.max(min)) }
    }

    /// Creates an exponential distribution with the given mean.
    pub fn exponential(mean: Duration) -> Self {
        Delay::Exponential { mean_us: micros(mean) }
    }

    /// Samples a delay, in microseconds.
    #[inline]
    pub fn sample_us(self, random: &mut Random) -> u64 {
        match self {
            Delay::Fixed { us } => us,
            Delay::Uniform { min_us, max_us } => {
                min_us + random.below(max_us.saturating_sub(min_us).saturating_add(1))
            }
            Delay::Exponential { mean_us } => exponential_us(mean_us, random.bits()),
        }
    }

    /// Samples a delay from this distribution.
    pub fn sample(self, random: &mut Random) -> Duration {
        Duration::from_micros(self.sample_us(random))
    }
}

/// Computes `mean · -ln(u)` in fixed point, where `u` in (0, 1] is `bits` read as a binary fraction.
#[inline(never)] // Inlined, it makes `sample_us` save registers for the other distributions too.
fn exponential_us(mean_us: u64, bits: u64) -> u64 {
    // -log2(u) is the number of leading zeros, plus 1, minus log2 of the mantissa, which is in [1, 2).
    let bits = bits | 1; // Zero has no logarithm.
    let zeros = bits.leading_zeros();
    let mut mantissa = u128::from(bits << zeros); // 1.63 fixed point
    let mut fraction: u64 = 0; // log2 of the mantissa to 16 bits; each squaring yields one bit
    for _ in 0..16 {
        mantissa = (mantissa * mantissa) >> 63;
        fraction <<= 1;
        if mantissa >> 64 != 0 {
            mantissa >>= 1;
            fraction |= 1;
        }
    }
    let minus_log2 = ((u64::from(zeros) + 1) << 16) - fraction;
    const LN_2: u64 = 45_426; // ln 2 · 2^16
    ((u128::from(mean_us) * u128::from(minus_log2) * u128::from(LN_2)) >> 32) as u64
}

/// Formats microseconds with a suitable unit, such as `250us`, `2.5ms` or `10s`.
pub fn format_us(us: u64) -> String {
    let (unit, scale) = match us {
        0..1_000 => ("us", 1),
        1_000..1_000_000 => ("ms", 1_000),
        _ => ("s", 1_000_000),
    };
    in_unit(us, unit, scale)
}

/// Formats `number / scale` with the suffix `unit` and no trailing zeros. `scale` must be a power of 10.
pub(super) fn in_unit(number: u64, unit: &str, scale: u64) -> String {
    let whole = number / scale;
    let rest = number % scale;
    let digits = scale.ilog10() as usize;
    let number = format!("{whole}.{rest:0digits$}");
    format!("{}{unit}", number.trim_end_matches('0').trim_end_matches('.'))
}

/// Unit suffixes and their lengths in microseconds. The first match is used, so `ms` and `min` must precede
/// `m`.
const UNITS: [(&str, u64); 8] = [
    ("us", 1),
    ("µs", 1),
    ("μs", 1),
    ("ms", 1_000),
    ("min", 60_000_000),
    ("m", 60_000_000),
    ("s", 1_000_000),
    ("h", 3_600_000_000),
];

/// Parses a duration into microseconds. Accepts the output of [`format_us`], minutes and hours (`5m`,
/// `1.5h`), and sums (`1m30s`).
///
/// # Errors
/// Returns a message that quotes the text and describes the expected format.
#[doc(hidden)]
pub fn parse_us(text: &str) -> Result<u64, String> {
    sum_of_terms_us(text).ok_or_else(|| {
        format!(
            "invalid duration `{text}`: expected a number with a unit, such as 250us, 2.5ms, 10s, 5m or 1h"
        )
    })
}

/// Adds up one or more terms, each of which is a number with a unit.
fn sum_of_terms_us(text: &str) -> Option<u64> {
    let mut rest = text.trim();
    let mut sum = 0_u64;
    loop {
        let number_len = rest.find(|c: char| !c.is_ascii_digit() && c != '.')?;
        let (number, after) = rest.split_at(number_len);
        let after = after.trim_start();
        let (unit, scale) = UNITS.into_iter().find(|(unit, _)| after.starts_with(unit))?;
        sum = sum.checked_add(part_us(number, scale)?)?;

        rest = after[unit.len()..].trim_start();
        if rest.is_empty() {
            return Some(sum);
        }
    }
}

/// Multiplies the decimal `number` by `scale`. Returns `None` on overflow, or if the result is not a whole
/// number.
fn part_us(number: &str, scale: u64) -> Option<u64> {
    let (whole, decimals) = number.split_once('.').unwrap_or((number, ""));
    let whole_us = whole.parse::<u64>().ok()?.checked_mul(scale)?;
    if decimals.is_empty() {
        return Some(whole_us);
    }

    let numerator = decimals.parse::<u64>().ok()?.checked_mul(scale)?;
    let denominator = 10_u64.checked_pow(u32::try_from(decimals.len()).ok()?)?;
    if !numerator.is_multiple_of(denominator) {
        return None;
    }
    whole_us.checked_add(numerator / denominator)
}

impl fmt::Display for Delay {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Delay::Fixed { us } => f.write_str(&format_us(us)),
            Delay::Uniform { min_us, max_us } => write!(f, "{}..{}", format_us(min_us), format_us(max_us)),
            Delay::Exponential { mean_us } => write!(f, "exp({})", format_us(mean_us)),
        }
    }
}

impl FromStr for Delay {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if let Some(mean) = text.trim().strip_circumfix("exp(", ')') {
            return Ok(Delay::Exponential { mean_us: parse_us(mean)? });
        }
        match text.split_once("..") {
            None => Ok(Delay::Fixed { us: parse_us(text)? }),
            Some((min, max)) => {
                let min_us = parse_us(min)?;
                let max_us = parse_us(max)?;
                if max_us < min_us {
                    return Err(format!("invalid delay range `{text}`: the minimum must come first"));
                }
                Ok(Delay::Uniform { min_us, max_us })
            }
        }
    }
}

/// Serializes a value through `Display` and `FromStr`. Use it as `#[serde(with = "crate::delay::text")]`.
#[doc(hidden)]
pub mod text {
    use serde::{Deserialize, Deserializer, Serializer, de};
    use std::fmt::Display;
    use std::str::FromStr;

    pub fn serialize<T: Display, S: Serializer>(value: &T, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(value)
    }

    pub fn deserialize<'de, T: FromStr<Err = String>, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<T, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(de::Error::custom)
    }
}

/// A duration in microseconds, which is parsed and serialized as text such as `2.5ms`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Micros(pub u64);

impl From<Duration> for Micros {
    fn from(length: Duration) -> Self {
        Micros(micros(length))
    }
}

impl From<Micros> for Duration {
    fn from(length: Micros) -> Self {
        Duration::from_micros(length.0)
    }
}

impl fmt::Display for Micros {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&format_us(self.0))
    }
}

impl FromStr for Micros {
    type Err = String;
    fn from_str(text: &str) -> Result<Self, String> {
        parse_us(text).map(Micros)
    }
}

macro_rules! serde_as_text {
    ($($type:ty),*) => {$(
        impl Serialize for $type {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                text::serialize(self, serializer)
            }
        }
        impl<'de> Deserialize<'de> for $type {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                text::deserialize(deserializer)
            }
        }
    )*};
}
serde_as_text!(Delay, Micros, crate::node::random::Chance, crate::network::rate::Rate);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::node::random::Purpose;

    #[test]
    fn durations_round_trip_through_text() {
        for us in [0, 1, 999, 1_000, 2_500, 12_304, 999_999, 1_000_000, 1_000_001, 3_600_000_000] {
            assert_eq!(parse_us(&format_us(us)), Ok(us), "{}", format_us(us));
        }
        for bad in
            ["", "5", "ms", "-1ms", "1.2345ms", "1,5ms", "0.5us", "1 hour", "99999999999999999999s", "1m5"]
        {
            assert!(parse_us(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn minutes_hours_and_compound_durations_parse() {
        for (text, seconds) in
            [("5m", 300), ("5min", 300), ("1.5h", 5_400), ("1h30m", 5_400), ("1m 30s", 90), ("10 s", 10)]
        {
            assert_eq!(parse_us(text), Ok(seconds * 1_000_000), "{text}");
        }
    }

    #[test]
    fn delays_round_trip_through_text() {
        for text in ["2ms", "1ms..10ms", "exp(5ms)", "0us"] {
            assert_eq!(text.parse::<Delay>().unwrap().to_string(), text);
        }
        assert!("10ms..1ms".parse::<Delay>().is_err());
    }

    #[test]
    fn exponential_delay_has_the_expected_mean_and_tail() {
        let mut random = Random::new(1, Purpose::Network);
        let delay = Delay::exponential(Duration::from_millis(5));
        let samples: Vec<u64> = (0..100_000).map(|_| delay.sample_us(&mut random)).collect();
        // The mean of 10^5 samples has a standard deviation of 5000/316 = 16 us. Allow 4 standard deviations.
        let mean = samples.iter().sum::<u64>() / 100_000;
        assert!((4_936..=5_064).contains(&mean), "{mean}");
        // P(delay > 3 × mean) = e^-3 = 4.98%, with a standard deviation of 69 in 100,000 samples.
        let long = samples.iter().filter(|&&us| us > 15_000).count();
        assert!((4_700..=5_260).contains(&long), "{long}");
        assert_eq!(exponential_us(5_000, u64::MAX), 0);
    }
}
