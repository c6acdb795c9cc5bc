//! The nine topics, with a random value generator for each. Provided code.

use serde::{Deserialize, Serialize};
use simnet::RandomSource;
use std::fmt;
use std::str::FromStr;

/// A topic. On the wire, its name is the first frame of a publication.
///
/// No name is a prefix of another, so a subscription (which matches by prefix) selects exactly one topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Topic {
    /// A word such as "sunny".
    Weather,
    /// Relative humidity, in percent.
    Humidity,
    /// The air quality index, 0 to 500.
    AirQuality,
    /// Illuminance, in lux.
    Light,
    /// Air pressure, in hPa with one decimal.
    Pressure,
    /// Temperature, in °C with one decimal.
    Temperature,
    /// Sound level, in dB.
    Sound,
    /// Height above sea level, in meters.
    Altitude,
    /// Latitude and longitude, in degrees with three decimals.
    Location,
}

impl Topic {
    /// All topics, in declaration order.
    pub const ALL: [Topic; 9] = [
        Topic::Weather,
        Topic::Humidity,
        Topic::AirQuality,
        Topic::Light,
        Topic::Pressure,
        Topic::Temperature,
        Topic::Sound,
        Topic::Altitude,
        Topic::Location,
    ];

    /// Returns the name that is used on the wire and in output.
    pub fn name(self) -> &'static str {
        match self {
            Topic::Weather => "weather",
            Topic::Humidity => "humidity",
            Topic::AirQuality => "airquality",
            Topic::Light => "light",
            Topic::Pressure => "pressure",
            Topic::Temperature => "temperature",
            Topic::Sound => "sound",
            Topic::Altitude => "altitude",
            Topic::Location => "location",
        }
    }

    /// Generates a plausible sensor value. The same random numbers give the same value on every machine.
    pub fn measure(self, random: &mut dyn RandomSource) -> String {
        let mut between = |min: i64, max: i64| min + random.below((max - min + 1) as u64) as i64;
        match self {
            Topic::Weather => {
                let words = ["sunny", "cloudy", "rainy", "stormy", "foggy", "snowy"];
                words[between(0, words.len() as i64 - 1) as usize].to_string()
            }
            Topic::Humidity => between(20, 100).to_string(),
            Topic::AirQuality => between(0, 500).to_string(),
            Topic::Light => between(0, 100_000).to_string(),
            Topic::Pressure => decimal(between(9_500, 10_500), 1),
            Topic::Temperature => decimal(between(-200, 450), 1),
            Topic::Sound => between(20, 120).to_string(),
            Topic::Altitude => between(-400, 8_800).to_string(),
            Topic::Location => {
                let latitude = decimal(between(-90_000, 90_000), 3);
                format!("{latitude},{}", decimal(between(-180_000, 180_000), 3))
            }
        }
    }
}

/// Formats `value / 10^digits` as a decimal number. It avoids floating point, whose rounding may differ
/// between machines.
fn decimal(value: i64, digits: u32) -> String {
    let scale = 10_u64.pow(digits);
    let sign = if value < 0 { "-" } else { "" };
    let whole = value.unsigned_abs() / scale;
    let fraction = value.unsigned_abs() % scale;
    format!("{sign}{whole}.{fraction:0width$}", width = digits as usize)
}

impl fmt::Display for Topic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Topic {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        Topic::ALL.into_iter().find(|topic| topic.name() == name).ok_or_else(|| {
            let known: Vec<&str> = Topic::ALL.iter().map(|topic| topic.name()).collect();
            format!("unknown topic `{name}`: expected one of {}", known.join(", "))
        })
    }
}
