//! Decides which results the title of `--assignment` names.
//!
//! A title must match in full, with or without Canvas's ID, so `Lab 7` does not name `Lab 7 (part 2)`. Only a grade
//! export as the roster shows whether the number in `Lab 7 (2)` is an ID. Without one, that title names the results of
//! `Lab 7` unless other results have it exactly, but no uploads are added to them under it.

use super::{Gradebook, replaced, saved, stored};
use crate::teach::grade::platform::roster::has_title;
use anyhow::{Result, bail, ensure};
use course_run::workspace::files;
use serde_json::Value;
use simnet::text::warn;
use std::collections::BTreeSet;
use std::path::Path;

/// Whether a title is that of some results.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Match {
    Yes,
    /// No roster decides it, as for `Lab 7` and `Lab 7 (2)`, where the number may be Canvas's ID.
    Probably,
    No,
}

/// Compares `title` with that of the results in `dir`.
fn compare(dir: &Path, title: &str) -> Match {
    let results: Value = files::read_json(&dir.join("results.json")).unwrap_or_default();
    let Some(saved_title) = results["assignment"].as_str() else { return Match::No };
    if saved_title.eq_ignore_ascii_case(title) {
        return Match::Yes;
    }
    if let Ok(Some(roster)) = saved::read_roster(dir, None)
        && let Ok(Some((header, _))) = roster.assignment(saved_title)
    {
        return if has_title(header, title) { Match::Yes } else { Match::No };
    }
    if has_title(saved_title, title) || has_title(title, saved_title) { Match::Probably } else { Match::No }
}

/// Returns the selections in `out`, including those that are set aside, for which `title` gives this `result`.
fn selections(out: &Path, title: &str, result: Match) -> BTreeSet<String> {
    let mut dirs = replaced::dirs(out);
    dirs.push(out.to_owned());
    dirs.retain(|dir| compare(dir, title) == result);
    dirs.iter().filter_map(|dir| stored::stored_selection(dir)).collect()
}

/// Returns the selection that was graded with this `--assignment`, if there is one. Fails if there are several, unless
/// one is that of the last run.
pub fn selection_of(out: &Path, title: &str) -> Result<Option<String>> {
    if compare(out, title) == Match::Yes {
        return Ok(stored::stored_selection(out));
    }

    let mut found = selections(out, title, Match::Yes);
    if found.is_empty() {
        found = selections(out, title, Match::Probably);
    }
    ensure!(
        found.len() <= 1,
        "`{title}` was graded as {}; next: choose one with --lab",
        Vec::from_iter(found).join(" and as ")
    );
    Ok(found.pop_first())
}

impl Gradebook<'_> {
    /// Fails if the uploads may be for another assignment than the results, which have the title `saved`, or if the
    /// results would get the title of other results. Warns if they get another title, or already share theirs.
    pub(super) fn check_title(&self, saved: Option<&str>) -> Result<()> {
        let Some(title) = &self.assignment else { return Ok(()) };
        let own = self.selection.argument();
        let (column, _) = self.canvas_column()?;
        let is_new_title = saved.is_none_or(|saved| self.compare_with_saved(saved, &column) != Match::Yes);
        if let Some(saved) = saved
            && is_new_title
            && !self.uploads.is_empty()
        {
            bail!(
                "{} holds the results of lab {own} for `{saved}`, which those for `{column}` would replace; next: use another --out or, if the earlier title was wrong or has changed, first run this command without the submissions",
                self.out.display()
            );
        }

        for other in selections(self.out, title, Match::Yes).into_iter().filter(|other| *other != own) {
            ensure!(
                !is_new_title,
                "`{title}` was also graded as lab {other}, whose grades those of lab {own} would replace; next: correct --lab or --assignment or, if the earlier --lab was wrong, use another --out"
            );
            warn(format_args!(
                "warning: `{title}` was also graded as lab {other}, and now gets the scores of lab {own}; if that is wrong, correct --lab or --assignment before you import"
            ));
        }

        if let Some(saved) = saved
            && is_new_title
        {
            warn(format_args!(
                "warning: the results of lab {own} were for `{saved}`, and are now exported for `{title}`"
            ));
        }
        Ok(())
    }

    /// Compares the `saved` title of the results with the `column` to which this run exports.
    fn compare_with_saved(&self, saved: &str, column: &str) -> Match {
        match self.roster.as_ref().map(|roster| roster.assignment(saved)) {
            Some(Ok(Some((header, _)))) if header == column => Match::Yes,
            Some(Ok(Some(_))) => Match::No,
            // Canvas no longer has the earlier title, so the assignment was probably renamed.
            Some(Err(_)) => Match::Probably,
            Some(Ok(None)) | None => compare(&self.saved_dir, column),
        }
    }
}
