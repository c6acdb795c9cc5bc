//! Finds the **consequence** of a mutant: a run in which it violates one of the lab's top-level invariants.
//!
//! A test stops at the first violation, which is usually of an internal invariant, such as a forgotten promise. With
//! those checks turned off, another run shows why they matter, for example because two values are chosen.

use super::search::{Ending, Mode, Runner};
use super::violation::Violation;
use anyhow::Result;
use course_run::lab::Test;
use std::time::Duration;

/// The number of times that a test is restarted after a seed that ends in another way, such as a failed assertion.
const MAX_RESTARTS: usize = 40;

/// Searches `tests` in order for a run in which the mutant with this index violates one of the `top_level`
/// invariants. It starts no further test once `budget` is used up.
pub fn find(
    runner: &dyn Runner,
    tests: &[&Test],
    mutant: usize,
    top_level: &[u32],
    budget: Duration,
) -> Result<Option<Violation>> {
    let mut spent = Duration::ZERO;
    for test in tests {
        let mut first_seed = 0;
        for _ in 0..=MAX_RESTARTS {
            if spent >= budget {
                return Ok(None);
            }
            let (ending, took) = runner.run(test, Some(mutant), Mode::ScreenTopLevel { first_seed })?;
            spent += took;

            let seed = match ending {
                Ending::Violated(violation) if violation.is_one_of(top_level) => {
                    let seed = violation.seed.unwrap_or(first_seed);
                    if let Some(confirmed) = confirm(runner, test, mutant, top_level, seed)? {
                        return Ok(Some(confirmed));
                    }
                    // Confirming is slow, so continue with another test instead of another seed.
                    break;
                }
                Ending::Violated(Violation { seed: Some(seed), .. }) | Ending::Failed(Some(seed)) => seed,
                _ => break,
            };
            first_seed = seed.saturating_add(1);
        }
    }
    Ok(None)
}

/// Returns the shrunk run of `seed`, unless the student's code fails with that seed even without the mutant.
fn confirm(
    runner: &dyn Runner,
    test: &Test,
    mutant: usize,
    top_level: &[u32],
    seed: u64,
) -> Result<Option<Violation>> {
    let mode = Mode::ConfirmTopLevel { seed };
    let (Ending::Passed(_), _) = runner.run(test, None, mode)? else { return Ok(None) };
    match runner.run(test, Some(mutant), mode)? {
        (Ending::Violated(violation), _) if violation.is_one_of(top_level) => Ok(Some(violation)),
        _ => Ok(None),
    }
}
