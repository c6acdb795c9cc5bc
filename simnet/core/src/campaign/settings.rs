//! The environment variables that control a campaign.

use crate::node::random::parse_seed;
use std::path::PathBuf;

/// The settings that a campaign reads from environment variables.
pub(super) struct Settings {
    /// `SIMNET_SEEDS`: the number of seeds, which overrides the test's own.
    pub seeds: Option<u64>,
    /// `SIMNET_FIRST_SEED`: the first seed, 0 by default.
    pub first: u64,
    /// `SIMNET_SEED`: run only this seed.
    pub seed: Option<u64>,
    /// `SIMNET_TRACE`: the file for the trace of `SIMNET_SEED` or `SIMNET_SCENARIO`.
    pub trace: Option<PathBuf>,
    /// `SIMNET_SCENARIO`: run this scenario file instead of any seeds.
    pub scenario: Option<PathBuf>,
    /// `SIMNET_KEPT=0`: do not retry saved seeds, save failing seeds, or shrink failing runs.
    pub is_verdict_only: bool,
}

impl Settings {
    pub(super) fn from_environment() -> Self {
        Settings {
            seeds: number("SIMNET_SEEDS"),
            first: number("SIMNET_FIRST_SEED").unwrap_or_default(),
            seed: number("SIMNET_SEED"),
            trace: std::env::var_os("SIMNET_TRACE").map(PathBuf::from),
            scenario: std::env::var_os("SIMNET_SCENARIO").map(PathBuf::from),
            is_verdict_only: std::env::var("SIMNET_KEPT").is_ok_and(|saved| saved == "0"),
        }
    }
}

/// Returns the value of the environment variable `name`, if it is set.
///
/// # Panics
/// Panics if the value is not a number.
fn number(name: &str) -> Option<u64> {
    let text = std::env::var(name).ok()?;
    match parse_seed(&text) {
        Ok(number) => Some(number),
        Err(error) => panic!("{name}: {error}"),
    }
}
