//! Derives the grader's time limits from the reference solution's times and from `--limit` and `--total`.

use super::grader::Grader;
use crate::scoring::times::{self, Allowance, LIMIT_FACTOR};
use crate::teach::grade::isolation::confine::Limits;
use crate::teach::grade::scores::score::SubmissionScore;
use crate::teach::grade::scores::standard::LimitFlags;
use std::collections::BTreeMap;
use std::time::Duration;

/// The shortest default time for all tests of a submission, in seconds.
const MIN_TOTAL_SECONDS: u64 = 120;

/// The time for all tests of a submission with an external program, as a multiple of the limit for one test.
const EXTERNAL_TOTAL_FACTOR: u64 = 10;

/// The ratio of a test's elapsed time to its CPU time that a fixed limit allows.
const ELAPSED_FACTOR: u64 = 4;

/// Sets all time limits of `grader`, given the score of the reference `solution`.
pub fn set(grader: &mut Grader, solution: &SubmissionScore, flags: LimitFlags) {
    let solution_millis: u64 = solution.tests.iter().map(|test| test.millis).sum();
    let default_total = (solution_millis * u64::from(LIMIT_FACTOR) / 1_000).max(MIN_TOTAL_SECONDS);
    grader.total = Duration::from_secs(flags.total.unwrap_or(default_total));
    grader.times = per_test(grader, solution, flags.limit, Allowance::Full);
    grader.reduced_times = per_test(grader, solution, flags.limit, Allowance::Reduced);

    if let Some(default_seconds) = grader.lab.sheet.external_limit {
        let seconds = flags.limit.unwrap_or(default_seconds);
        let total = flags.total.unwrap_or(seconds * EXTERNAL_TOTAL_FACTOR);
        grader.external_limits = Some((fixed(seconds, grader.limits), Duration::from_secs(total)));
    }
}

/// Returns the limits of each test by its name.
fn per_test(
    grader: &Grader,
    solution: &SubmissionScore,
    fixed_seconds: Option<u64>,
    allowance: Allowance,
) -> BTreeMap<String, Limits> {
    let mut all = BTreeMap::new();
    for test in &solution.tests {
        let limits = match fixed_seconds {
            Some(seconds) => fixed(seconds, grader.limits),
            None => {
                let cpu = times::cpu_limit(Duration::from_millis(test.cpu_millis), allowance);
                let wall = times::limit(Duration::from_millis(test.millis), allowance);
                Limits { cpu_ms: cpu.as_millis() as u64, wall_ms: wall.as_millis() as u64, ..grader.limits }
            }
        };
        all.insert(test.test.clone(), limits);
    }
    all
}

/// Returns `defaults` with a limit of `seconds` of CPU time.
fn fixed(seconds: u64, defaults: Limits) -> Limits {
    let cpu_ms = seconds * 1_000;
    Limits { cpu_ms, wall_ms: cpu_ms * ELAPSED_FACTOR, ..defaults }
}
