//! The capacity of a link: `10mbit`, in the units of Linux' `tc`.

use std::fmt;
use std::str::FromStr;

/// Bits a second, written `512kbit`, `10mbit` or `1.5gbit`: from 1kbit to 100gbit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rate(u64);

const UNITS: [(&str, u64); 3] = [("gbit", 1_000_000_000), ("mbit", 1_000_000), ("kbit", 1_000)];
const LEAST: u64 = 1_000;
const MOST: u64 = 100_000_000_000;

impl Rate {
    /// The rate in bits a second; a value out of bounds becomes the nearest bound.
    pub fn bits_per_second(bits: u64) -> Self {
        Rate(bits.clamp(LEAST, MOST))
    }

    /// Bits a second.
    pub fn as_bits_per_second(self) -> u64 {
        self.0
    }

    /// How long `bytes` take to leave, in microseconds, rounded up.
    pub fn takes_us(self, bytes: u64) -> u64 {
        let us = (u128::from(bytes) * 8_000_000).div_ceil(u128::from(self.0));
        u64::try_from(us).unwrap_or(u64::MAX)
    }
}

impl fmt::Display for Rate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (unit, per) = UNITS.into_iter().find(|(_, per)| self.0 >= *per).unwrap_or(("kbit", 1_000));
        f.write_str(&super::delay::in_unit(self.0, unit, per))
    }
}

impl FromStr for Rate {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let wrong = || {
            format!(
                "rate must be from 1kbit to 100gbit, written like 512kbit, 10mbit or 1.5gbit; got `{text}`"
            )
        };
        let (number, per) = UNITS
            .into_iter()
            .find_map(|(unit, per)| text.trim().strip_suffix(unit).map(|number| (number.trim(), per)))
            .ok_or_else(wrong)?;
        let (whole, part) = number.split_once('.').unwrap_or((number, "0"));
        let digits = per.ilog10() as usize;
        let is_number = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
        if !is_number(whole) || !is_number(part) || part.len() > digits {
            return Err(wrong());
        }
        let part: u64 = format!("{part:0<digits$}").parse().map_err(|_| wrong())?;
        let whole: u64 = whole.parse().map_err(|_| wrong())?;
        let bits = whole.checked_mul(per).and_then(|bits| bits.checked_add(part)).ok_or_else(wrong)?;
        if (LEAST..=MOST).contains(&bits) { Ok(Rate(bits)) } else { Err(wrong()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_are_read_as_they_are_written() {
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
        // A part of a microsecond counts as a whole one: no packet is free.
        assert_eq!(Rate::bits_per_second(100_000_000_000).takes_us(1), 1);
    }
}
