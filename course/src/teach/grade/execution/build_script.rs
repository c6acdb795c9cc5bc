//! Runs a practical's own build script on the files of a submission, so that flatc generates code from its schema.
//!
//! The script is the one that Cargo has compiled from the starter, so it is never a student's. It has the compiler's
//! limits, but sees only what the tests see.

use super::compile::LIMITS;
use super::flatc::Flatc;
use super::libraries;
use super::plan::Plan;
use super::slot::{BUILT, COURSE, Slot};
use crate::scoring::partial_build::CompileError;
use crate::teach::grade::isolation::confine::{Confined, Mount, Termination};
use crate::teach::grade::isolation::fault;
use crate::tree;
use anyhow::{Context, Result};
use course_run::lab::Lab;
use course_run::show;
use std::path::Path;

/// The start of a line with which a build script fails the build.
const ERROR_PREFIX: &str = "cargo::error=";

/// The name of the script's copy in the directory of the compiled submission.
const PROGRAM: &str = "build-script";

/// Runs the build script in `slot`, if `lab` has one, and returns its errors. Its `OUT_DIR` is the directory of the
/// compiled submission.
pub fn run(lab: &Lab, plan: &Plan, slot: &Slot) -> Result<Vec<CompileError>> {
    let built = slot.built().from;
    if let Some(flatc) = &plan.flatc {
        flatc.copy_to(&built)?;
    }
    let Some(script) = &plan.build_script else { return Ok(Vec::new()) };
    tree::write_file(&built.join(PROGRAM), &tree::read_file(script)?)?;

    let confined = confined(lab, plan, slot, script)?;
    let mut outcome = confined.run(None).context("the build script did not finish")?;
    let output_of = |output: &[u8]| String::from_utf8_lossy(output).into_owned();
    // The machine may have killed flatc, so its failure is due to the submission only if it can be repeated.
    if output_of(&outcome.output).contains(ERROR_PREFIX) {
        fault::ensure_free_space(&built)?;
        outcome = confined.run(None).context("the build script did not finish")?;
    }

    let output = output_of(&outcome.output);
    let messages = output.lines().filter_map(|line| line.strip_prefix(ERROR_PREFIX));
    let mut errors: Vec<CompileError> =
        messages.map(|message| CompileError::of_build_script(lab, message)).collect();
    if errors.is_empty() && outcome.end != Termination::Exited(0) {
        let end = outcome.end.describe(&LIMITS);
        let text = format!("the build script did not finish: {end}\n{}", show::tail(&output, 20));
        errors.push(CompileError { files: Vec::new(), line: 0, text });
    }
    Ok(errors)
}

fn confined(lab: &Lab, plan: &Plan, slot: &Slot, script: &Path) -> Result<Confined> {
    let mut library_paths = libraries::of(script)?;
    let mut variables = vec![("OUT_DIR".to_owned(), BUILT.to_owned())];
    if let Some(flatc) = &plan.flatc {
        library_paths.extend(flatc.system_libraries.clone());
        variables.extend(Flatc::variables());
    }
    let mut mounts = libraries::mounts(library_paths)?;
    mounts.extend([slot.sources(), Mount { writable: true, ..slot.built() }]);

    Ok(Confined {
        program: Path::new(BUILT).join(PROGRAM),
        arguments: Vec::new(),
        variables,
        folder: Path::new(COURSE).join(&lab.folder.name),
        isolation: slot.isolation,
        mounts,
        scratch: vec!["/tmp".into()],
        processes: false,
        limits: LIMITS,
        root: slot.root(),
        user: slot.user,
    })
}
