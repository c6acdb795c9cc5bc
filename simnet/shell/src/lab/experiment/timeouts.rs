//! The **timeout factor** of an experiment, by which a lab's timers and the default `limit` are multiplied.
//!
//! A lab's default timeouts suit a LAN. Lab 10's, for example, are meant for round trips of up to 80 ms. On a line of
//! 8 switches with links of 20 ms, a round trip takes 360 ms, so every election would time out. The factor is then 5.
//!
//! It follows from the file alone, and not from the world or the seed, so that all runs of a file have equal timers.

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;
use simnet_core::delay::{Delay, Micros};
use simnet_core::experiment::Experiment;
use simnet_core::time::micros;
use simnet_core::topology::Placed;
use std::collections::BTreeMap;
use std::time::Duration;

/// The key of the factor in an experiment file, and its column in a study's CSV file.
pub const TIMEOUT_FACTOR: &str = "timeout_factor";
/// The largest factor.
const MAX_FACTOR: u32 = 100_000;

/// How an experiment's timeouts relate to its network.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Timeouts {
    /// The factor that applies.
    #[serde(rename = "timeout_factor")]
    pub factor: u32,
    /// The factor that the network needs with the lab's default timers.
    #[serde(rename = "needed_timeout_factor")]
    pub needed_factor: u32,
    /// The keys of the timers that the experiment sets, such as `roles.election`.
    pub stated_timers: Vec<String>,
    /// The value of each key that the factor has changed, or whose default follows from a timer.
    #[serde(rename = "scaled_keys")]
    pub scaled: BTreeMap<String, Micros>,
}

impl Default for Timeouts {
    fn default() -> Self {
        Timeouts { factor: 1, needed_factor: 1, stated_timers: Vec::new(), scaled: BTreeMap::new() }
    }
}

/// Returns the time limit of an experiment that has this `factor`, and states no `limit`.
pub fn default_limit(factor: u32) -> Micros {
    Micros(Experiment::<()>::default().limit.0 * u64::from(factor))
}

/// Returns the longest round trip between two nodes. `delay` is that of `[network]`, which a topology replaces.
pub(crate) fn longest_round_trip(placed: Option<&Placed>, delay: Delay) -> Micros {
    if let Some(placed) = placed {
        return placed.longest_round_trip().map_or(Micros(0), |round_trip| round_trip.time);
    }
    let one_way_us = match delay {
        Delay::Fixed { us } => us,
        Delay::Uniform { max_us, .. } => max_us,
        // It has no useful maximum, so it counts like the uniform distribution from 0 with the same mean.
        Delay::Exponential { mean_us } => mean_us.saturating_mul(2),
    };
    Micros(one_way_us.saturating_mul(2))
}

/// Returns the factor for a `round_trip`, if the lab's timers are meant for round trips of up to `assumed`.
pub(crate) fn needed_factor(round_trip: Micros, assumed: Duration) -> u32 {
    round_trip.0.div_ceil(micros(assumed).max(1)).clamp(1, MAX_FACTOR.into()) as u32
}

pub(super) fn deserialize_factor<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<u32>, D::Error> {
    let value = Value::deserialize(deserializer)?;
    match u32::deserialize(&value) {
        Ok(factor @ 1..=MAX_FACTOR) => Ok(Some(factor)),
        _ => Err(D::Error::custom(format!(
            "{TIMEOUT_FACTOR} must be a whole number from 1 to {MAX_FACTOR}, got {value}"
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn factor_covers_the_longest_round_trip() {
        let assumed = Duration::from_millis(20);

        for (delay, factor) in
            [("0ms", 1), ("1ms..10ms", 1), ("10001us", 2), ("1ms..50ms", 5), ("exp(25ms)", 5)]
        {
            let round_trip = longest_round_trip(None, delay.parse().unwrap());
            assert_eq!(needed_factor(round_trip, assumed), factor, "{delay}");
        }
    }
}
