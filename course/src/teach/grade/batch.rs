//! Grades the submissions of one run in parallel.

use super::arrival::Arrival;
use super::execution::worker::Worker;
use super::gradebook::Gradebook;
use super::isolation::fault;
use super::results;
use super::scores::score::SubmissionScore;
use super::scores::standard::Standard;
use super::scores::{regrade, timestamp, unscored};
use crate::teach::grade::class_files;
use crate::workspace::selection::Selection;
use anyhow::Result;
use course_run::{limits, running};
use simnet::text::warn;
use std::path::Path;
use std::sync::Mutex;
use std::time::Duration;

/// How often a run rewrites the files of the class while it grades, at most.
const MAX_EXPORTS: usize = 10;

/// The submissions of a run, and the settings for grading them.
pub struct Batch<'a> {
    /// The uploads that have no valid result.
    pub arrivals: &'a [Arrival<'a>],
    /// The parts that are graded.
    pub selection: &'a Selection,
    /// The first seed of the simulated tests, if `--seeds` set one.
    pub first_seed: Option<u64>,
    /// The standard that each new result records.
    pub standard: &'a Standard,
    /// The commit of the course, if it is in a git repository.
    pub commit: Option<String>,
    /// The directory for the results.
    pub out: &'a Path,
    /// A hash of the grading setup. It is part of every submission's cache key, so that changing the setup
    /// causes regrading.
    pub setup_digest: &'a str,
}

/// The state that the grading threads share.
struct Progress<'a> {
    book: Gradebook<'a>,
    /// The number of submissions whose grading has ended, successfully or not.
    done: usize,
    /// The number of new results that the files of the class lack.
    unexported: usize,
}

impl Batch<'_> {
    /// Grades the submissions on one thread per worker. A submission that the machine fails to grade does not stop the others.
    ///
    /// Each result is stored at once in its student's directory, so an interrupted run loses nothing. The files of the
    /// class may lack the latest results, until the caller or the next run rewrites them.
    pub fn grade<'b>(&self, workers: &[Worker], book: Gradebook<'b>) -> Result<Gradebook<'b>> {
        let progress = Mutex::new(Progress { book, done: 0, unexported: 0 });
        running::parallel_map(workers, self.arrivals, |worker, arrival| {
            let upload = &arrival.upload;
            let graded = match worker {
                Worker::Unavailable(_) => self.grade_one(arrival, worker),
                _ => fault::with_retries(&upload.student, || self.grade_one(arrival, worker)),
            };
            let Progress { book, done, unexported } =
                &mut *progress.lock().expect("a grading thread panicked");
            *done += 1;
            *unexported += 1;
            let count = format!("({done} of {})", self.arrivals.len());
            match graded {
                Ok(score) => {
                    let time = limits::format_duration(Duration::from_millis(score.millis));
                    warn(format_args!("{} in {time} {count}", progress_line("Graded", &score)));
                    if let Some(earlier) = &arrival.earlier {
                        report_regrade(&upload.student, earlier, &score);
                    }
                    book.insert(score);
                }
                Err(error) => {
                    let record = arrival.not_graded(fault::reason(&error));
                    warn(format_args!("{:>12} {}: {} {count}", "Not graded", upload.student, record.reason));
                    // On a full disk, the files of a submission that failed could prevent writing the results.
                    worker.clear()?;
                    results::remove_reports(&results::student_dir(self.out, &upload.student))?;
                    book.mark_not_graded(record)?;
                }
            }

            if *unexported >= self.arrivals.len().div_ceil(MAX_EXPORTS) {
                *unexported = 0;
                class_files::class(self.out, book, &book.rows())?;
            }
            Ok(())
        })?;
        Ok(progress.into_inner().expect("a grading thread panicked").book)
    }

    /// Grades one submission, and stores its result. Every error is a fault of the machine.
    fn grade_one(&self, arrival: &Arrival<'_>, worker: &Worker) -> Result<SubmissionScore> {
        let contents = arrival.read(self.setup_digest)?;
        let mut score = SubmissionScore {
            digest: contents.digest.clone(),
            standard: Some(self.standard.clone()),
            first_seed: self.first_seed,
            account: arrival.upload.account.clone(),
            commit: self.commit.clone(),
            unscored_tasks: unscored::tasks(&self.selection.lab, &contents.submission.files)?,
            ..worker.grade(&contents.submission)?
        };
        score.datetime = timestamp::now();
        arrival.complete(&mut score, contents);
        results::student(&results::student_dir(self.out, &score.student), self.selection, &score)?;
        Ok(score)
    }

    /// Stores a `score` that is still valid, but whose upload may have come in another way.
    pub fn keep(&self, mut score: SubmissionScore, book: &mut Gradebook) -> Result<()> {
        if score.commit.as_ref().is_none_or(|commit| commit.ends_with("-dirty")) {
            score.commit.clone_from(&self.commit);
        }
        results::student(&results::student_dir(self.out, &score.student), self.selection, &score)?;
        warn(progress_line("Cached", &score));
        book.insert(score);
        Ok(())
    }
}

/// Returns the start of the line about `score`, which has this `verb` unless the score is held back.
fn progress_line(verb: &str, score: &SubmissionScore) -> String {
    let verb = if score.held_back().is_some() { "Held back" } else { verb };
    format!("{verb:>12} {}: {} of {}", score.student, score.points, score.possible)
}

/// Prints what has changed between the `old` and the `new` result of `student`.
fn report_regrade(student: &str, old: &SubmissionScore, new: &SubmissionScore) {
    let changes = regrade::changes(old, new).join(&format!("\n{:15}", ""));
    warn(format_args!("{:>12} {student}: {changes}", "Regraded"));
    // An interrupted run would not reach the warnings at its end.
    if old.points > new.points {
        warn(format_args!("warning: {student} had {} points before", old.points));
    }
}
