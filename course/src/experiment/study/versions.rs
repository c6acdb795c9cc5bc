//! Keeps the rows of another version of the program out of a study's results.
//!
//! A row records what its run has executed: a checksum of the lab's binary, or those of a system's [`scripts`]. The commit
//! would not do, because it misses an edit, and changes when only a report is committed.

use super::table::Row;
use super::{Study, scripts};
use anyhow::{Context, Result, bail, ensure};
use course_run::sweep;
use simnet::text::warn;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

/// The CSV column that holds the checksum of a lab's binary.
const COLUMN: &str = "run program";

/// A lab's binary, as it was when a study began.
pub struct Binary {
    path: PathBuf,
    stamp: String,
    checksum: String,
}

impl Binary {
    /// Reads the binary at `path`.
    pub fn read(path: &Path) -> Result<Self> {
        Ok(Binary { path: path.to_owned(), stamp: scripts::stamp(path), checksum: checksum(path)? })
    }

    /// Returns the cell for a run that has just ended. Fails if a build has replaced the binary meanwhile.
    pub fn cell(&self) -> Result<(String, String)> {
        ensure!(
            scripts::stamp(&self.path) == self.stamp || checksum(&self.path)? == self.checksum,
            "the lab's program has changed during the study; next: repeat the command, and build no other version until it ends"
        );
        Ok((COLUMN.to_owned(), self.checksum.clone()))
    }
}

/// Returns the checksum of a program. Its letters keep a spreadsheet from taking it for a number.
pub fn checksum(path: &Path) -> Result<String> {
    let bytes = fs::read(path).with_context(|| format!("cannot read {}", path.display()))?;
    let mut crc = flate2::Crc::new();
    crc.update(&bytes);
    Ok(format!("crc{:08x}", crc.sum()))
}

/// Fails if some of `rows`, which were read from `path`, may come from another version of the program. With
/// `--reuse-outdated`, only warns.
pub fn check(study: &Study<'_>, rows: &[Row], path: &Path) -> Result<()> {
    let file = study.workspace.shown(path);
    let mut problems = Vec::new();
    for changed in changed_files(study, rows) {
        problems.push(format!("{changed} has changed since some runs in {file}"));
    }

    // Without a checksum, only a clean commit identifies the program.
    let is_clean = !study.commit.is_empty() && !study.commit.ends_with("-dirty");
    let mut unidentified: Vec<&Row> = rows.iter().filter(|row| !has_checksum(row)).collect();
    if is_clean {
        unidentified.retain(|row| row.commit != study.commit);
    }
    if let Some(commits) = describe_commits(unidentified.into_iter()) {
        problems.push(format!(
            "{file} has runs of {commits} that do not record their program, and the sources are at {}",
            describe_commit(&study.commit)
        ));
    }

    let Some(first) = problems.first() else { return Ok(()) };
    if !study.args.study.reuse_outdated {
        bail!("{first}; next: pass a new file to --csv, or add --reuse-outdated to count those runs anyway");
    }
    for problem in problems {
        warn(format_args!("warning: {problem}; delete {file} to repeat all runs"));
    }
    if let Some(commits) = describe_commits(rows.iter().filter(|row| row.commit != study.commit)) {
        let present = describe_commit(&study.commit);
        warn(format_args!("warning: keeping runs of {commits} in {file}, but the sources are at {present}"));
    }
    Ok(())
}

/// Names the files that differ from what one of `rows` has recorded.
fn changed_files<'a>(study: &Study<'_>, rows: &'a [Row]) -> BTreeSet<&'a str> {
    if let Some(system) = study.subject.system_file() {
        return scripts::changed(system, rows);
    }

    let mut changed = BTreeSet::new();
    let mut saved = rows.iter().map(|row| sweep::value(&row.others, COLUMN).trim());
    if let Some(binary) = &study.binary
        && saved.any(|checksum| !checksum.is_empty() && checksum != binary.checksum)
    {
        changed.insert("the lab's program");
    }
    changed
}

fn has_checksum(row: &Row) -> bool {
    [COLUMN, scripts::COLUMN].iter().any(|column| !sweep::value(&row.others, column).is_empty())
}

/// Lists the commits of `rows`, unless there is no row.
fn describe_commits<'a>(rows: impl Iterator<Item = &'a Row>) -> Option<String> {
    let commits: BTreeSet<String> = rows.map(|row| describe_commit(&row.commit)).collect();
    if commits.is_empty() { None } else { Some(Vec::from_iter(commits).join(" and ")) }
}

fn describe_commit(commit: &str) -> String {
    if commit.is_empty() { "an unknown commit".to_owned() } else { format!("commit {commit}") }
}
