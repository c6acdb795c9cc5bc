//! Decides which files of the course a book may show.

use anyhow::Result;
use course_run::lab::Folder;
use course_run::workspace::Workspace;
use std::collections::BTreeSet;
use std::path::Path;

/// The rules by which a starter omits solutions and the instructors' files. A book for students follows them too.
///
/// They are the instructors' code, so `lib.rs` passes them in. In a starter, they omit nothing.
#[derive(Clone, Copy)]
pub struct StarterRules {
    /// Returns whether only instructors may see a file, given its path from the workspace root.
    pub is_for_instructors: fn(&str) -> bool,
    /// Fails if the workspace has a solution that would be handed out by mistake.
    pub refuse_stray_solutions: fn(&Workspace) -> Result<()>,
    /// Removes the files that git ignores from a set of paths, and warns of each. Fails if git does not track another one.
    pub omit_ignored: fn(&Workspace, &mut BTreeSet<String>) -> Result<()>,
    /// Takes a file's path and its text, and returns the text as a starter has it.
    pub without_solutions: fn(&str, String) -> Result<String>,
}

/// The readers of a book.
#[derive(Clone, Copy)]
pub enum Audience {
    /// Students, who see neither solutions nor the instructors' pages.
    Students(StarterRules),
    /// Instructors, who see everything.
    Instructors,
}

impl Audience {
    /// Returns whether the book may show `file`, which is relative to the workspace root.
    ///
    /// Students see only the directories that are listed here, so a new directory is private by default.
    pub fn may_read(self, file: &str) -> bool {
        let Audience::Students(rules) = self else { return true };
        if (rules.is_for_instructors)(file) {
            return false;
        }
        match file.split_once('/') {
            None => file == "README.md" || !file.ends_with(".md"),
            Some(("docs", page)) => page != "teaching.md" && !page.starts_with("teaching/"),
            Some(("capstone" | "docker" | "mininet" | "primer" | "simnet" | "systems", _)) => true,
            Some((folder, _)) => Folder::read(Path::new(folder)).is_some(),
        }
    }
}
