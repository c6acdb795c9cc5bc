//! Builds a lab's graded tests with all its mutants, in a scratch copy of the workspace.

use super::mutant::Mutant;
use super::switch;
use crate::scoring::compiler;
use crate::teach::bugs;
use crate::teach::starter::{manifest, subset};
use crate::{prebuilt, tree};
use anyhow::{Result, ensure};
use course_run::cargo::{Build, Built};
use course_run::lab::Lab;
use course_run::show;
use course_run::workspace::Workspace;
use simnet::text::warn;
use std::collections::BTreeSet;
use std::path::Path;

/// Builds the graded tests in `root`, with `target` as the target directory. Returns the test binaries, and
/// the indices of the mutants that were left out because they do not compile.
pub fn tests(
    workspace: &Workspace,
    lab: &Lab,
    mutants: &[Mutant],
    root: &Path,
    target: &Path,
) -> Result<(Built, BTreeSet<usize>)> {
    let mut original =
        subset::read_with_repository_settings(workspace, std::slice::from_ref(&lab.folder), false)?;
    if bugs::uses_program(&original, lab).is_empty() {
        manifest::edit(&mut original, &lab.file("Cargo.toml"), manifest::remove_binaries)?;
    }
    if !target.exists() {
        tree::write(root, &original)?;
        prebuilt::fill_with_own_packages(workspace, root, target);
    }

    let mut invalid = BTreeSet::new();
    // The compiler checks borrows only in functions without type errors, so this takes a few rounds.
    loop {
        warn(format_args!("{:>12} {}", "Building", show::count(mutants.len() - invalid.len(), "mutant")));
        let mut tree = original.clone();
        let locations = switch::insert(&mut tree, lab, mutants, &invalid)?;
        tree::write(root, &tree)?;
        let built =
            Build { root, target: Some(target), verbose: false }.tests(lab, &lab.test_files(), &[])?;
        if built.ok {
            return Ok((built, invalid));
        }

        let known = invalid.len();
        for (file, line) in switch::error_locations(&built.errors) {
            if let Some(index) = switch::mutant_at(&locations, &file, line) {
                invalid.insert(index);
            }
        }
        ensure!(
            invalid.len() > known,
            "{} does not compile, even without the mutants that have errors:\n{}",
            lab.folder.name,
            compiler::first_error(&built.errors)
        );
    }
}
