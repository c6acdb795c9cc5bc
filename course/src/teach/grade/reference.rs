//! Grades the reference solution, whose times determine the time limits.

use super::execution::grader::Grader;
use super::execution::seeds;
use super::execution::slot::Slot;
use super::hashing::digest;
use super::isolation::fault;
use super::results;
use super::scores::score::SubmissionScore;
use super::submission::submissions::Submission;
use crate::teach::starter::whole_file;
use crate::workspace::selection::Selection;
use anyhow::{Context, Result, bail};
use course_run::workspace::files;
use serde::{Deserialize, Serialize};
use simnet::text::warn;
use std::path::Path;

/// The stored score of the reference solution.
#[derive(Serialize, Deserialize)]
struct Cached {
    score: SubmissionScore,
    /// A memory limit that is known to suffice. With a lower limit, the solution is graded again.
    memory_mb: u64,
}

/// Grades the reference solution, or loads its cached score. Fails unless it earns full points with these
/// seeds and this sandbox.
pub fn solution(grader: &Grader, base: &Path, setup_digest: &str) -> Result<SubmissionScore> {
    let path = base.join("solution.json");
    let files = whole_file::solved_files(grader.lab)?;
    let digest = digest(&(setup_digest, &files, &grader.plan.flatc));
    if let Some(cached) = files::read_json::<Cached>(&path)
        && cached.score.digest == digest
        && cached.memory_mb <= grader.limits.memory_mb
    {
        return Ok(cached.score);
    }

    warn(format_args!("{:>12} the reference solution, to measure how long each test takes", "Grading"));
    let submission =
        Submission { name: "solution".to_owned(), files, notes: Vec::new(), doubts: Default::default() };
    let slot = Slot::new(base, 0, grader.isolation)?;
    let mut score = fault::with_retries("the reference solution", || grader.grade(&submission, &slot))
        .context("cannot grade the reference solution on this machine")?;
    ensure_full_points(&score, grader)?;

    score.digest = digest;
    // Store the times without the machine's delay, so that a busy machine does not raise the limits.
    for test in &mut score.tests {
        test.millis = test.own_millis();
        test.delay_millis = 0;
    }
    // The memory is only sampled, so leave a margin.
    let peak_mb = score.tests.iter().map(|test| test.peak_mb).max().unwrap_or(0);
    let cached = Cached { score, memory_mb: grader.limits.memory_mb.min(2 * peak_mb + 64) };
    results::json(&path, &cached)?;
    Ok(cached.score)
}

/// Fails unless the reference solution, which earned `score`, compiles and passes every test.
fn ensure_full_points(score: &SubmissionScore, grader: &Grader) -> Result<()> {
    if let Some(broken) = score.broken.first() {
        bail!(
            "{} of the reference solution does not compile against the starter:\n{}",
            broken.file,
            broken.error
        );
    }

    let failed: Vec<String> = score
        .tests
        .iter()
        .filter(|test| !test.passed())
        .map(|test| format!("  {}: {}", test.test, test.summary))
        .collect();
    if failed.is_empty() {
        return Ok(());
    }

    let has_secret_seeds = grader.variables.iter().any(|(name, _)| name == seeds::VARIABLE);
    let advice = if score.has_exceeded_limit() {
        "they exceed a limit of the sandbox, such as --memory"
    } else if has_secret_seeds && score.tests.iter().any(|test| test.seed.is_some()) {
        "try a different --seeds file"
    } else {
        "check whether they need something that the sandbox lacks, such as /proc or another program (docs/teaching/graders.md)"
    };
    bail!(
        "the reference solution fails, so nothing was graded:\n{}\nnext: {}; if the tests pass there, {advice}",
        failed.join("\n"),
        Selection::whole(grader.lab.clone()).test_command()
    )
}
