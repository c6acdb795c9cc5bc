//! Keeps `grade` from following a symbolic link below `--out`.
//!
//! Results may have been copied from a machine on which submissions ran without a sandbox. A link among them could make
//! `grade` overwrite any file of the instructor's, or copy one into a report.

use anyhow::{Result, ensure};
use course_run::workspace::files;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// Fails, naming each one, if there is anything but files and directories below `out`, which may itself be a link.
pub fn refuse_below(out: &Path) -> Result<()> {
    let mut found = BTreeSet::new();
    let mut pending = files::entries(out);
    while let Some(path) = pending.pop() {
        if is_link_or_special(&path) {
            found.insert(path);
        } else if path.is_dir() {
            pending.extend(files::entries(&path));
        }
    }
    refuse(&found)
}

/// Like [`refuse_below`], but looks only at the relative `paths` and at their directories.
pub fn refuse_among<'a>(out: &Path, paths: impl Iterator<Item = &'a String>) -> Result<()> {
    let mut found = BTreeSet::new();
    for path in paths {
        let below_out = Path::new(path).ancestors().filter(|ancestor| *ancestor != Path::new(""));
        found.extend(below_out.map(|ancestor| out.join(ancestor)).filter(|path| is_link_or_special(path)));
    }
    refuse(&found)
}

fn is_link_or_special(path: &Path) -> bool {
    path.symlink_metadata().is_ok_and(|metadata| !metadata.is_file() && !metadata.is_dir())
}

fn refuse(found: &BTreeSet<PathBuf>) -> Result<()> {
    let mut lines = String::new();
    for path in found {
        let kind = if path.is_symlink() { "a symbolic link" } else { "a pipe, socket or device" };
        lines.push_str(&format!(
            "  {} is {kind}\n",
            path.display().to_string().replace(char::is_control, " ")
        ));
    }
    ensure!(
        found.is_empty(),
        "`grade` uses only files and directories below --out, so nothing was changed:\n{lines}next: delete these, or move them out of the results"
    );
    Ok(())
}
