//! Grades the submissions of one run in parallel, and reuses the stored results that are still valid.

use super::arrival::Arrival;
use super::download::upload::Upload;
use super::execution::worker::Worker;
use super::gradebook::Gradebook;
use super::isolation::fault;
use super::results;
use super::reuse::{self, doubt_digest};
use super::scores::not_graded::NotGraded;
use super::scores::score::SubmissionScore;
use super::scores::standard::Standard;
use super::scores::{regrade, timestamp, unscored};
use super::submission::submissions::{self, Submission};
use crate::teach::grade::class_files;
use crate::tree::Tree;
use crate::workspace::selection::Selection;
use anyhow::Result;
use course_run::{limits, running};
use simnet::text::warn;
use std::path::Path;
use std::sync::Mutex;
use std::time::Duration;

/// How often a run rewrites the files of the class while it grades, at most.
const MAX_EXPORTS: usize = 10;

/// The submissions of a class, and the settings for grading them.
pub struct Batch<'a> {
    /// One upload per student.
    pub arrivals: &'a [Arrival],
    /// Whether the class has uploads from Canvas or Moodle, and this run grades one upload, which has no account there.
    pub is_one_email: bool,
    /// The parts that are graded.
    pub selection: &'a Selection,
    /// The starter's files, as they were handed out.
    pub given: &'a Tree,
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
            let earlier = results::stored_score(self.out, &upload.student);
            let graded = match worker {
                Worker::Unavailable(_) => self.grade_one(arrival, worker),
                _ => fault::with_retries(&upload.student, || self.grade_one(arrival, worker)),
            };
            let Progress { book, done, unexported } =
                &mut *progress.lock().expect("a grading thread panicked");
            *done += 1;
            if !matches!(graded, Ok((_, true))) {
                *unexported += 1;
            }
            let count = format!("({done} of {})", self.arrivals.len());
            match graded {
                Ok((score, cached)) => {
                    let verb = match (score.open_doubts(), cached) {
                        (Some(_), _) => "Held back",
                        (None, true) => "Cached",
                        (None, false) => "Graded",
                    };
                    warn(format_args!(
                        "{verb:>12} {}: {} of {} in {} {count}",
                        upload.student,
                        score.points,
                        score.possible,
                        limits::format_duration(Duration::from_millis(score.millis)),
                    ));
                    if let Some(earlier) = earlier
                        && !cached
                        && earlier.lab == score.lab
                    {
                        report_regrade(&upload.student, &earlier, &score);
                    }
                    book.insert(score);
                }
                Err(error) => {
                    let record = NotGraded::new(upload, self.selection, fault::reason(&error));
                    warn(format_args!("{:>12} {}: {} {count}", "Not graded", upload.student, record.reason));
                    // On a full disk, the files of a submission that failed could prevent writing the results.
                    worker.clear()?;
                    let folder = results::student_dir(self.out, &upload.student);
                    results::remove_reports(&folder)?;
                    results::not_graded(&folder, &record)?;
                    book.insert(record.into_row(self.selection));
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

    /// Grades one submission unless a stored result is still valid. Returns the score, and whether it was
    /// reused. Every error is a fault of the machine.
    fn grade_one(&self, arrival: &Arrival, worker: &Worker) -> Result<(SubmissionScore, bool)> {
        let upload = &arrival.upload;
        let name = upload.student.as_str();
        let (submission, design) = arrival.read(self.selection, self.given)?;
        let digest = reuse::result_digest(self.setup_digest, upload, &submission);

        let folder = results::student_dir(self.out, name);
        let earlier = results::stored_score(self.out, name);
        let is_accepted = self.is_accepted(upload, &submission, earlier.as_ref());
        // An upload that arrived in another way is still returned through the student's submission in Canvas.
        let same_student = earlier.as_ref().filter(|earlier| earlier.key() == upload.key());
        let mut attachment = upload.attachment();
        if arrival.origin.attachment_id.is_none() {
            let stored = same_student.and_then(|earlier| earlier.attachment.clone());
            attachment = attachment.into_iter().chain(stored).max_by_key(|attachment| attachment.id);
        }

        let cached = earlier.filter(|earlier| reuse::is_reusable(earlier, upload, &digest));
        let is_cached = cached.is_some();
        let mut score = match cached {
            Some(score) => score,
            None => SubmissionScore {
                digest,
                standard: Some(self.standard.clone()),
                first_seed: self.first_seed,
                account: upload.account.clone(),
                unscored_tasks: unscored::tasks(&self.selection.lab, &submission.files)?,
                ..worker.grade(&submission)?
            },
        };
        // Between a platform's upload and a separate result of an emailed file, the one that was graded last counts.
        if !is_cached || self.is_one_email {
            score.datetime = timestamp::now();
        }
        if score.commit.as_ref().is_none_or(|commit| commit.ends_with("-dirty")) {
            score.commit.clone_from(&self.commit);
        }
        score.design = design;
        score.attachment = attachment;
        score.origin = Some(arrival.origin.clone());
        reuse::record_doubts(&mut score, &submission, is_accepted);
        results::student(&folder, self.selection, &score)?;
        Ok((score, is_cached))
    }

    /// Whether the instructor has accepted the `earlier` result, and it had the same doubt about the same files.
    fn is_accepted(
        &self,
        upload: &Upload,
        submission: &Submission,
        earlier: Option<&SubmissionScore>,
    ) -> bool {
        let Some(doubt) = earlier.and_then(|score| score.doubt.as_ref()) else { return false };
        if !doubt.is_accepted {
            return false;
        }
        // The acceptance may be from a release that read no inner archive.
        doubt.digest == doubt_digest(submission)
            || doubt.digest
                == doubt_digest(&submissions::read_without_inner_archives(upload, self.selection, self.given))
    }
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
