//! Loads the Rust primer from `primer/primer.toml`.
//!
//! **Invariant:** no lab depends on the primer, and the starters that grading builds do not contain it.
//!
//! The **primer** teaches the Rust that the labs need, in **chapters**. It is not a lab, so [`all`](super::all) and
//! [`find`](super::find) never return it, and grading never sees it. The commands that do lead there get it as a
//! [`Lab`] whose parts are the chapters, and whose tests have no points.

use super::{Folder, Lab, Manifest, Part, StarterResult, Test, parse};
use crate::workspace::{Workspace, files};
use anyhow::{Context, Result, ensure};
use serde::Deserialize;
use std::collections::BTreeMap;

/// The name of the primer's directory and package, which also stands for it in commands.
pub const NAME: &str = "primer";

/// The name of the primer's manifest, in its directory.
pub const MANIFEST: &str = "primer.toml";

/// Takes the place of `Part`, as in the task title `Chapter bytes: write a GIF header`.
pub const CHAPTER: &str = "Chapter";

/// The file with all tests, without `tests/` and `.rs`.
const TEST_FILE: &str = "exercises";

/// The contents of `primer.toml`. Its format is documented in `docs/file-formats.md`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Contents {
    #[serde(rename = "chapter")]
    chapters: Vec<Chapter>,
}

/// A `[[chapter]]` entry. [`Part`] documents the fields.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Chapter {
    id: String,
    title: String,
    hours: f64,
    file: String,
    #[serde(rename = "test")]
    tests: Vec<ChapterTest>,
}

/// A `[[chapter.test]]` entry. [`Test`] documents the fields.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ChapterTest {
    name: String,
    proves: String,
    task: String,
}

impl Chapter {
    fn into_part(self) -> Part {
        let mut tests = Vec::new();
        for ChapterTest { name, proves, task } in self.tests {
            tests.push(Test {
                name,
                file: TEST_FILE.to_owned(),
                points: 0,
                proves,
                starter: StarterResult::Red,
                task: Some(task),
                with: None,
                package: None,
                needs: Vec::new(),
            });
        }
        Part {
            id: self.id,
            title: self.title,
            hours: self.hours,
            files: vec![self.file],
            primer: Vec::new(),
            tests,
            is_chapter: true,
        }
    }
}

/// Returns the primer's directory, or `None` if the workspace has no primer.
pub fn folder(workspace: &Workspace) -> Option<Folder> {
    let path = workspace.root.join(NAME);
    if !path.is_dir() {
        return None;
    }
    // The number only sorts the primer after the labs.
    Some(Folder { number: u32::MAX, topic: NAME.to_owned(), name: NAME.to_owned(), path })
}

/// Loads the primer. Returns `None` if the workspace has none.
pub fn find(workspace: &Workspace) -> Result<Option<Lab>> {
    folder(workspace).map(load).transpose()
}

pub(super) fn load(folder: Folder) -> Result<Lab> {
    let text = files::read(&folder.path.join(MANIFEST))?;
    let contents: Contents = parse(&text).with_context(|| format!("{NAME}/{MANIFEST}"))?;
    ensure!(!contents.chapters.is_empty(), "{NAME}/{MANIFEST} has no [[chapter]]");

    let parts: Vec<Part> = contents.chapters.into_iter().map(Chapter::into_part).collect();
    let sheet = Manifest {
        number: folder.number,
        topic: folder.topic.clone(),
        title: "Rust primer".to_owned(),
        summary: "The Rust that the labs need.".to_owned(),
        edition: super::FIRST_EDITION,
        student_files: parts.iter().flat_map(|part| part.files.clone()).collect(),
        worlds: Vec::new(),
        picture: None,
        overview: None,
        longest_wait: 0,
        external_limit: None,
        until: BTreeMap::new(),
        parts,
        practical: None,
        former_titles: BTreeMap::new(),
    };
    Ok(Lab { folder, sheet })
}
