//! The ways in which one thread of `grade` turns submissions into scores.

use super::grader::Grader;
use super::slot::Slot;
use super::unsandboxed::Unsandboxed;
use crate::teach::grade::scores::score::SubmissionScore;
use crate::teach::grade::submission::submissions::Submission;
use anyhow::{Result, bail};

/// Grades one submission at a time.
#[allow(clippy::large_enum_variant, reason = "there is one value per core")]
pub enum Worker<'a> {
    /// It compiles and tests in the sandbox of this slot.
    Sandboxed(&'a Grader<'a>, Slot),
    /// It has no sandbox, so there must be no other worker.
    Unsandboxed(Unsandboxed<'a>),
    /// The machine lacks software that the tests need, so only stored results are available. The text says what is missing.
    Unavailable(String),
}

impl Worker<'_> {
    /// Compiles and tests a submission. Every error is a fault of the machine.
    pub fn grade(&self, submission: &Submission) -> Result<SubmissionScore> {
        match self {
            Worker::Sandboxed(grader, slot) => grader.grade(submission, slot),
            Worker::Unsandboxed(grader) => grader.grade(submission),
            Worker::Unavailable(reason) => bail!("{reason}"),
        }
    }

    /// Deletes the compiled files of the last submission, to free their disk space.
    pub fn clear(&self) -> Result<()> {
        match self {
            Worker::Sandboxed(_, slot) => slot.clear(),
            Worker::Unsandboxed(_) | Worker::Unavailable(_) => Ok(()),
        }
    }
}
