//! Releases the results that are held back, once the instructor accepts them.

use super::Gradebook;
use crate::teach::grade::platform::account::normalized;
use crate::teach::grade::results;
use crate::teach::grade::scores::manual::class::Class;
use anyhow::{Context, Result};
use simnet::text::warn;
use std::collections::BTreeSet;
use std::slice;

impl Gradebook<'_> {
    /// Returns the uploads that count for the `students`, who are named as in a sheet of manual points, or after their
    /// upload. Fails unless each has one.
    pub fn uploads_of(&self, students: &[String]) -> Result<BTreeSet<String>> {
        let rows = self.rows();
        let class = Class::new(&rows, self.roster.as_ref());
        let mut uploads = BTreeSet::new();
        for student in students {
            if self.scores.contains_key(&normalized(student)) {
                uploads.insert(normalized(student));
                continue;
            }
            for row in class.find(slice::from_ref(student)).context("cannot use --accept")? {
                let upload = row.upload.as_ref();
                uploads.insert(normalized(
                    upload.with_context(|| format!("--accept names `{student}`, who has no submission"))?,
                ));
            }
        }
        Ok(uploads)
    }

    /// Records that the scores of these `uploads` are exported as they are.
    pub fn accept(&mut self, uploads: &BTreeSet<String>) -> Result<()> {
        for (_, score) in self.scores.iter_mut().filter(|(name, _)| uploads.contains(*name)) {
            if score.not_graded.is_some() || score.held_back().is_none() {
                warn(format_args!("warning: {} is not held back, so --accept has no effect", score.student));
                continue;
            }
            if let Some(doubt) = &mut score.doubt {
                doubt.is_accepted = true;
            }
            if let Some(check) = &mut score.upload_check {
                check.held_against = None;
            }
            results::student(&results::student_dir(self.out, &score.student), self.selection, score)?;
        }
        Ok(())
    }
}
