//! Parsers for flags whose value is a duration: either with a unit, such as `2s`, or a bare number in the flag's own
//! unit. No value is rounded.

use simnet_core::delay::parse_us;
use std::ops::{Bound, RangeBounds};
use std::time::Duration;

/// The unit of a bare number.
#[derive(Clone, Copy)]
struct Unit {
    symbol: &'static str,
    name: &'static str,
    times: fn(u64) -> Duration,
}

const SECONDS: Unit = Unit { symbol: "s", name: "seconds", times: Duration::from_secs };
const MILLISECONDS: Unit = Unit { symbol: "ms", name: "milliseconds", times: Duration::from_millis };

/// Parses any duration. A bare number is in seconds.
///
/// # Errors
/// Fails if the text is neither an integer nor a number with a unit.
pub fn seconds(text: &str) -> Result<Duration, String> {
    SECONDS.parse(text)
}

/// Returns a parser like [`seconds`], which refuses 0 and durations above `max_seconds`.
pub fn positive_seconds(max_seconds: u64) -> impl Fn(&str) -> Result<Duration, String> + Clone {
    move |text| {
        let duration = seconds(text)?;
        if duration.is_zero() || duration > Duration::from_secs(max_seconds) {
            return Err(format!("the duration must be above 0 and at most {max_seconds}s"));
        }
        Ok(duration)
    }
}

/// Returns a parser for a field that holds a number of seconds within `range`.
pub fn whole_seconds(range: impl RangeBounds<u64> + Clone) -> impl Fn(&str) -> Result<u64, String> + Clone {
    move |text| SECONDS.count(text, &range)
}

/// Returns a parser for a field that holds a number of milliseconds within `range`.
pub fn whole_millis<T: TryFrom<u64>>(
    range: impl RangeBounds<u64> + Clone,
) -> impl Fn(&str) -> Result<T, String> + Clone {
    move |text| {
        T::try_from(MILLISECONDS.count(text, &range)?).map_err(|_| "the duration is too long".to_string())
    }
}

impl Unit {
    fn parse(self, text: &str) -> Result<Duration, String> {
        if let Ok(number) = text.parse() {
            return Ok((self.times)(number));
        }
        match parse_us(text) {
            Ok(us) => Ok(Duration::from_micros(us)),
            Err(_) => {
                Err(format!("expected a duration such as 2s or 5m, or a whole number of {}", self.name))
            }
        }
    }

    fn count(self, text: &str, range: &impl RangeBounds<u64>) -> Result<u64, String> {
        let Unit { symbol, name, times } = self;
        let us = self.parse(text)?.as_micros();
        let unit_us = times(1).as_micros();
        let count = u64::try_from(us / unit_us).expect("the duration was parsed from a u64");
        if !us.is_multiple_of(unit_us) {
            return Err(format!(
                "the duration must be a whole number of {name}, such as {}{symbol}",
                count + 1
            ));
        }
        if range.contains(&count) {
            return Ok(count);
        }
        Err(match (range.start_bound(), range.end_bound()) {
            (Bound::Included(min), Bound::Included(max)) => {
                format!("the duration must be from {min}{symbol} to {max}{symbol}, got {count}{symbol}")
            }
            (Bound::Included(min), Bound::Unbounded) => {
                format!("the duration must be at least {min}{symbol}")
            }
            _ => "the duration is out of range".to_string(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bare_number_has_the_unit_of_its_flag() {
        assert_eq!(seconds("2"), Ok(Duration::from_secs(2)));
        assert_eq!(whole_millis(..)("2"), Ok(2_u32));
        assert_eq!(whole_seconds(..)(&u64::MAX.to_string()), Ok(u64::MAX));
    }

    #[test]
    fn units_are_converted() {
        assert_eq!(positive_seconds(1)("250ms"), Ok(Duration::from_millis(250)));
        assert_eq!(whole_millis(..)("1.5s"), Ok(1_500_u32));
        assert_eq!(whole_seconds(1..)("2m"), Ok(120));
    }

    #[test]
    fn nothing_is_rounded_or_clamped() {
        assert!(whole_seconds(..)("1500ms").unwrap_err().contains("whole number of seconds, such as 2s"));
        assert!(whole_millis::<u64>(100..=200)("3").unwrap_err().contains("from 100ms to 200ms, got 3ms"));
        assert!(whole_millis::<u32>(..)("2000h").is_err());
        for wrong in ["", "0", "0s", "-1", "1.5", "2x", "61"] {
            assert!(positive_seconds(60)(wrong).is_err(), "{wrong}");
        }
    }
}
