//! The **standard** of a result: everything apart from the submission that determines its score.
//!
//! Two scores are comparable only if they have the same standard, so the gradebook exports no others together.

use super::{Args, setup};
use crate::lab::{Folder, Lab};
use crate::learn::selection::Selection;
use crate::teach::tree::File;
use crate::workspace::Workspace;
use anyhow::Result;
use serde::{Deserialize, Serialize};
use simnet::TraceHash;
use std::hash::Hasher;
use std::path::Path;

/// The versions and settings with which a submission was graded. It is stored in `marks.json`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Standard {
    /// The lab or the parts, in the form that `--lab` accepts.
    pub selection: String,
    /// A hash of the selected tests, their points, and the lab's provided code.
    pub lab: String,
    /// A hash of the code of simnet and of the labs that this lab depends on.
    pub dependencies: String,
    /// The first seed of the simulated tests.
    pub first_seed: u64,
    /// The flags that set limits.
    pub limits: LimitFlags,
}

/// The values of `--limit`, `--total` and `--memory`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct LimitFlags {
    limit: Option<u64>,
    total: Option<u64>,
    memory: u64,
}

impl Standard {
    /// Returns the standard by which the course in `workspace` grades now.
    pub fn current(
        workspace: &Workspace,
        selection: &Selection,
        args: &Args,
        first_seed: Option<u64>,
    ) -> Result<Self> {
        let lab = &selection.lab;
        let mut own = TraceHash::default();
        for (part, test) in lab.tests() {
            own.write(format!("{} {} {}\n", part.id, test.name, test.points).as_bytes());
        }
        own.write(lab.sheet.student_files.join("\n").as_bytes());
        own.write_u64(lab.sheet.external_limit.unwrap_or(0));

        let mut dependencies = TraceHash::default();
        for (path, file) in &setup::starter_with_solved_imports(workspace, lab)? {
            match path.strip_prefix(&lab.file("")) {
                Some(in_lab) if affects_scores(lab, in_lab) => hash_file(&mut own, path, file),
                None if is_dependency(path) => hash_file(&mut dependencies, path, file),
                _ => {}
            }
        }

        Ok(Standard {
            selection: selection.argument(),
            lab: format!("{:016x}", own.finish()),
            dependencies: format!("{:016x}", dependencies.finish()),
            first_seed: first_seed.unwrap_or(0),
            limits: LimitFlags { limit: args.limit, total: args.total, memory: args.memory },
        })
    }

    /// Completes the phrase "graded with …" for a result of this standard, unless it is valid by the `current` one.
    /// Other limits invalidate only a result that `has_exceeded_limit`.
    pub fn difference(&self, current: &Standard, has_exceeded_limit: bool) -> Option<&'static str> {
        if self.lab != current.lab {
            Some("another version of the lab")
        } else if self.dependencies != current.dependencies {
            Some("another version of the lab's dependencies")
        } else if self.first_seed != current.first_seed {
            Some("other --seeds")
        } else if self.limits != current.limits && has_exceeded_limit {
            Some("another --limit, --total or --memory")
        } else {
            None
        }
    }
}

/// Whether the selected tests of `lab` may compile or read `file`, which is relative to the lab's directory.
fn affects_scores(lab: &Lab, file: &str) -> bool {
    if lab.is_in_practical(file) || file.ends_with(".md") || file.ends_with(".svg") {
        return false;
    }
    match file.split_once('/') {
        None => file == "Cargo.toml" || file.ends_with(".rs"),
        Some(("tests", name)) if name.starts_with("part_") && !name.contains('/') => {
            match name.strip_suffix(".rs") {
                Some(test_file) => lab.test_files().contains(test_file),
                None => true,
            }
        }
        Some(_) => true,
    }
}

/// Whether `path` is a source file of simnet or of a lab.
fn is_dependency(path: &str) -> bool {
    let package = path.split('/').next().unwrap_or_default();
    let is_library = package == "simnet" || Folder::read(Path::new(package)).is_some();
    is_library && path.contains("/src/") && path.ends_with(".rs")
}

/// Adds a file to `hash`. In Rust, blank lines and lines with only a comment are left out.
fn hash_file(hash: &mut TraceHash, path: &str, file: &File) {
    hash.write(path.as_bytes());
    match file.text() {
        Some(text) if path.ends_with(".rs") => {
            for line in text.lines().map(str::trim) {
                if !line.is_empty() && !line.starts_with("//") {
                    hash.write(line.as_bytes());
                }
            }
        }
        _ => hash.write(&file.bytes),
    }
}
