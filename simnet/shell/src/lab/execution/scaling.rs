//! Applies an experiment's [timeout factor](crate::lab::experiment::timeouts) to a lab's roles and to the time limit.

use super::erased_setup::ErasedSetup;
use crate::lab::experiment::ignored_keys::Keys;
use crate::lab::experiment::timeouts::{self, TIMEOUT_FACTOR, Timeouts};
use anyhow::anyhow;
use serde::Deserialize;
use simnet_core::delay::Micros;
use std::collections::BTreeMap;

/// The settings that the timeout factor decides.
pub(crate) struct Scaled {
    pub setup: Box<dyn ErasedSetup>,
    pub timeouts: Timeouts,
    /// The note for an experiment whose own timers prevent the factor that its network needs.
    pub note: Option<String>,
}

/// Chooses the factor of the experiment with these `keys`, whose longest round trip is `round_trip`, and applies it to
/// `setup`.
///
/// # Errors
/// Fails if the lab does not accept the scaled timers.
pub(crate) fn scale(setup: Box<dyn ErasedSetup>, keys: &Keys, round_trip: Micros) -> anyhow::Result<Scaled> {
    let needed_factor = timeouts::needed_factor(round_trip, setup.round_trip());
    let mut stated_timers: Vec<String> = setup.timers().iter().map(|(key, _)| role(key)).collect();
    stated_timers.retain(|key| keys.has(key));

    let mut note = None;
    let factor = match keys.get(TIMEOUT_FACTOR) {
        Some(stated) => u32::deserialize(stated)?,
        None if stated_timers.is_empty() || needed_factor == 1 => needed_factor,
        // Scaling only the other timers would break their relations, such as that of a heartbeat to its timeout.
        None => {
            note = Some(unscaled_note(&stated_timers, round_trip));
            1
        }
    };

    let mut setup = if factor > 1 { setup.with_timers_scaled(factor) } else { setup };
    let mut derived = BTreeMap::from_iter(setup.derived_defaults(&|key| keys.has(key)));
    derived.retain(|key, _| stated_timers.is_empty() && !keys.has(&role(key)));
    if !derived.is_empty() {
        setup = setup.with_changes(Some(&serde_json::to_string(&derived)?))?;
    }
    setup.check().map_err(|error| {
        anyhow!("with the timeout factor {factor}, {error}; next: set a smaller `{TIMEOUT_FACTOR}`")
    })?;

    let mut scaled: BTreeMap<_, _> = derived.into_iter().map(|(key, value)| (role(key), value)).collect();
    if factor > 1 {
        scaled.extend(setup.timers().into_iter().map(|(key, value)| (role(key), value)));
        if !keys.has("limit") {
            scaled.insert("limit".to_string(), timeouts::default_limit(factor));
        }
    }
    Ok(Scaled { setup, timeouts: Timeouts { factor, needed_factor, stated_timers, scaled }, note })
}

fn role(key: &str) -> String {
    format!("roles.{key}")
}

fn unscaled_note(stated_timers: &[String], round_trip: Micros) -> String {
    format!(
        "a round trip takes up to {round_trip}, but the timeout factor is 1, because the experiment sets {}; \
         next: set no timer, so that all of them follow the network, or confirm yours with `{TIMEOUT_FACTOR} = 1`",
        stated_timers.join(", ")
    )
}
