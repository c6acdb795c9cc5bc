//! Link bandwidth, in the units of Linux's `tc`, such as `10mbit`.

use std::fmt;
use std::str::FromStr;

/// A bandwidth from 1 kbit/s to 100 Gbit/s, written as `512kbit`, `10mbit` or `1.5gbit`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rate(u64);

const UNITS: [(&str, u64); 3] = [("gbit", 1_000_000_000), ("mbit", 1_000_000), ("kbit", 1_000)];
const MIN_BITS_PER_SECOND: u64 = 1_000;
const MAX_BITS_PER_SECOND: u64 = 100_000_000_000;

impl Rate {
    /// Creates a rate from bits per second, clamped to the supported range.
    pub fn bits_per_second(bits: u64) -> Self {
        Rate(bits.clamp(MIN_BITS_PER_SECOND, MAX_BITS_PER_SECOND))
    }

    /// Returns the rate in bits per second.
    pub fn as_bits_per_second(self) -> u64 {
        self.0
    }

    /// Returns the time to transmit `bytes` bytes, in microseconds, rounded up.
    pub fn takes_us(self, bytes: u64) -> u64 {
        let bits = u128::from(bytes) * 8;
        let us = (bits * 1_000_000).div_ceil(u128::from(self.0));
        u64::try_from(us).unwrap_or(u64::MAX)
    }
}

impl fmt::Display for Rate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (unit, scale) = UNITS.into_iter().find(|(_, scale)| self.0 >= *scale).unwrap_or(("kbit", 1_000));
        f.write_str(&super::delay::in_unit(self.0, unit, scale))
    }
}

impl FromStr for Rate {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match parse_bits(text) {
            Some(bits @ MIN_BITS_PER_SECOND..=MAX_BITS_PER_SECOND) => Ok(Rate(bits)),
            _ => Err(format!(
                "rate must be from 1kbit to 100gbit, written like 512kbit, 10mbit or 1.5gbit; got `{text}`"
            )),
        }
    }
}

/// Parses a decimal number with a unit into a whole number of bits.
fn parse_bits(text: &str) -> Option<u64> {
    let text = text.trim();
    let (unit, scale) = UNITS.into_iter().find(|(unit, _)| text.ends_with(unit))?;
    let number = text.strip_suffix(unit)?.trim();
    let (whole, decimals) = number.split_once('.').unwrap_or((number, "0"));
    let max_decimals = scale.ilog10() as usize;
    if !is_number(whole) || !is_number(decimals) || decimals.len() > max_decimals {
        return None;
    }

    let whole: u64 = whole.parse().ok()?;
    // Padding with zeros converts the decimals to bits: the `5` of `1.5kbit` becomes 500.
    let decimals: u64 = format!("{decimals:0<max_decimals$}").parse().ok()?;
    whole.checked_mul(scale)?.checked_add(decimals)
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_round_trip_through_text() {
        for text in ["1kbit", "512kbit", "10mbit", "1.5gbit", "100gbit", "1.234567mbit"] {
            assert_eq!(text.parse::<Rate>().unwrap().to_string(), text);
        }
        for bad in ["", "10", "10mb", "0mbit", "-1mbit", "1,5mbit", "101gbit", "0.5kbit", ".5mbit", "1.mbit"]
        {
            let error = bad.parse::<Rate>().unwrap_err();
            assert!(error.contains(&format!("got `{bad}`")), "{error}");
        }
    }

    #[test]
    fn a_packet_of_1250_bytes_takes_1_ms_at_10_mbit() {
        assert_eq!(Rate::bits_per_second(10_000_000).takes_us(1_250), 1_000);
        // The time is rounded up, so even the smallest packet takes 1 us.
        assert_eq!(Rate::bits_per_second(100_000_000_000).takes_us(1), 1);
    }
}
