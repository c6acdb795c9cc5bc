//! Keeps apart the results of several assignments that were graded with the same `--out`.
//!
//! The results of the last run are at the top of that directory. Those of each other selection of parts are **set
//! aside** in `replaced/SELECTION/`, with the same layout, and move back when that selection is graded again.

use super::super::results::{self, reports_archive};
use super::{history, saved, stored};
use anyhow::{Context, Result};
use course_run::workspace::files;
use serde::{Deserialize, Serialize};
use std::fs;
use std::path::{Path, PathBuf};

const DIR: &str = "replaced";

/// The file that records a [`Move`] until it is complete.
const PENDING_MOVE: &str = "moving.json";

/// A move of all results between the top of `--out` and the directory in `replaced/` with this name.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Move {
    SetAside(String),
    Restore(String),
}

fn name_of(selection: &str) -> String {
    selection.replace(|character: char| !character.is_ascii_alphanumeric(), "-")
}

/// Returns the directory in which the results of `selection` are set aside.
pub fn dir(out: &Path, selection: &str) -> PathBuf {
    out.join(DIR).join(name_of(selection))
}

/// Returns the directory that has the results of `selection` now. It may not exist.
pub fn locate(out: &Path, selection: &str) -> PathBuf {
    let set_aside = dir(out, selection);
    match stored::stored_selection(out) {
        Some(current) if current == selection => out.to_owned(),
        None if !set_aside.is_dir() => out.to_owned(),
        _ => set_aside,
    }
}

/// Returns the directories of all results that are set aside.
pub fn dirs(out: &Path) -> Vec<PathBuf> {
    files::entries(&out.join(DIR))
}

/// Sets aside the results at the top of `out`, and moves those of `selection` there.
pub fn switch_to(out: &Path, selection: &str) -> Result<()> {
    if entries().any(|entry| out.join(entry).exists()) {
        let current = stored::stored_selection(out).unwrap_or_else(|| "unknown".to_owned());
        vacate(&dir(out, &current))?;
        // Results without this directory would be taken for those of an earlier release.
        files::create_dir(&out.join(results::STUDENTS))?;
        results::json(&out.join(PENDING_MOVE), &Move::SetAside(name_of(&current)))?;
        finish_move(out)?;
    }
    results::json(&out.join(PENDING_MOVE), &Move::Restore(name_of(selection)))?;
    finish_move(out)
}

/// Completes the recorded move, if there is one. Every run does this first, because the last may have been interrupted.
pub fn finish_move(out: &Path) -> Result<()> {
    let record = out.join(PENDING_MOVE);
    match files::read_json(&record) {
        None => return Ok(()),
        Some(Move::SetAside(name)) => move_entries(out, &dir(out, &name))?,
        Some(Move::Restore(name)) => {
            move_entries(&dir(out, &name), out)?;
            // The directory stays if the instructor has put other files into it.
            let _ = fs::remove_dir(dir(out, &name));
        }
    }
    results::remove(&record)
}

/// Returns the names of everything that `grade` writes for one selection.
fn entries() -> impl Iterator<Item = &'static str> {
    let others = [results::STUDENTS, history::FILE];
    results::CLASS_FILES.into_iter().chain(saved::FILES).chain(reports_archive::files()).chain(others)
}

fn move_entries(from: &Path, to: &Path) -> Result<()> {
    files::create_dir(to)?;
    for entry in entries().filter(|entry| from.join(entry).exists()) {
        rename(&from.join(entry), &to.join(entry))?;
    }
    Ok(())
}

/// Renames `dir` to the first free one of `dir.1`, `dir.2` and so on, if it has results.
fn vacate(dir: &Path) -> Result<()> {
    if !entries().any(|entry| dir.join(entry).exists()) {
        return Ok(());
    }
    let mut number = 1;
    while dir.with_extension(number.to_string()).exists() {
        number += 1;
    }
    rename(dir, &dir.with_extension(number.to_string()))
}

/// Renames a file or a directory.
pub fn rename(from: &Path, to: &Path) -> Result<()> {
    fs::rename(from, to).with_context(|| format!("cannot move {} to {}", from.display(), to.display()))
}
