//! The one starter and the one Cargo build that all labs share, so that the framework is compiled at most once.
//!
//! **Invariant:** a score does not depend on what was graded before, and this build never holds the solution of the
//! lab that is graded.
//!
//! Cargo compares only modification times, so a target directory must belong to a single source directory. Otherwise a
//! lab could be linked with the unsolved build of a lab that it imports.

use super::plan;
use crate::prebuilt;
use crate::teach::grade::isolation::permissions;
use crate::tree::{self, Tree};
use anyhow::Result;
use course_run::lab::{self, Lab};
use course_run::workspace::{Workspace, files};
use std::fs;
use std::path::{Path, PathBuf};

/// The file in the target directory that names the lab which is built there.
const CURRENT_LAB: &str = "lab.txt";

/// The directories of the shared build.
pub struct SharedBuild {
    /// The starter of the current lab, in which the labs that it imports are solved.
    pub starter: PathBuf,
    /// Cargo's target directory. The compiler of a submission can read it.
    pub target: PathBuf,
}

impl SharedBuild {
    /// Returns the build in the working directory `dir`, without creating it.
    pub fn in_dir(dir: &Path) -> Self {
        SharedBuild { starter: dir.join("starter"), target: dir.join("target") }
    }

    /// Deletes the build if the sandbox's user cannot read it. Its permissions may hide a solution, so they are never
    /// widened.
    pub fn remove_if_private(&self) -> Result<()> {
        if !permissions::has_public_libraries(&self.target) {
            tree::remove(&self.target)?;
        }
        Ok(())
    }

    /// Replaces the starter with `sources`, which are those of `lab`, and deletes every build that may contain its
    /// solution.
    pub fn switch_to(&self, workspace: &Workspace, lab: &Lab, sources: &Tree) -> Result<()> {
        let record = self.target.join(CURRENT_LAB);
        match fs::read_to_string(&record) {
            Ok(current) if current == lab.folder.name => {}
            Ok(_) if self.starter.is_dir() => self.clean_all_but_imports(workspace, lab)?,
            // The directory is new, or its builds are from unknown sources.
            _ => tree::remove(&self.target)?,
        }

        tree::write(&self.starter, sources)?;
        prebuilt::fill_for(lab, workspace, &self.starter, &self.target);
        files::write(&record, &lab.folder.name)
    }

    /// Deletes the builds of all labs that `lab` does not import. They include `lab` itself, which is solved if the
    /// previous lab imported it, and the later labs, whose programs were linked with that solution.
    fn clean_all_but_imports(&self, workspace: &Workspace, lab: &Lab) -> Result<()> {
        let mut imports = lab::with_imports(workspace, std::slice::from_ref(&lab.folder))?;
        imports.retain(|folder| *folder != lab.folder);

        let mut others = lab::folders(&Workspace { root: self.starter.clone() })?;
        others.retain(|other| imports.iter().all(|import| import.name != other.name));
        if !others.is_empty() && plan::clean(&self.starter, &self.target, &others).is_err() {
            // An interrupted run may have left a starter that Cargo cannot read.
            tree::remove(&self.target)?;
        }
        Ok(())
    }
}
