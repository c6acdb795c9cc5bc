//! Tells an instructor which labs and parts an update changes so much that their stored grading results become outdated.
//!
//! It compares the starter that was handed out with the new one, by the hashes that `grade` stores with each result.

use super::{SIMTEST_DIR, manifest};
use crate::teach::grade::scores::standard;
use crate::tree::{self, Tree};
use crate::update::NewStarter;
use crate::workspace::plan::Plan;
use crate::workspace::solved::Solved;
use anyhow::Result;
use course_run::lab::{self, Folder, Lab};
use course_run::show;
use course_run::workspace::Workspace;
use simnet::lab::result::table;
use std::path::Path;

const REMEDIES: &str = "To add late work or manual points to such results, use the commit that graded them, or grade the whole class again.";

/// Returns a paragraph about updating the workspace of `plan` to `new`. It is empty if all results stay valid.
pub fn summary(workspace: &Workspace, plan: &Plan, new: &NewStarter) -> Result<String> {
    let mut old = plan.given()?;
    if old.is_empty() {
        let text = format!(
            "The starter had no .given/ to compare with, so earlier grading results may be outdated. {REMEDIES}"
        );
        return Ok(format!("\n{}", show::wrap(&text, 0, table::width())));
    }

    let mut current = comparable_files(workspace, &Solved::read(plan.workspace), new)?;
    let mut causes = Vec::new();
    for lab in new.labs.iter().filter(|lab| !lab.is_primer()) {
        let Ok(manifest) = tree::text(&old, &lab.manifest_file()) else { continue };
        let earlier =
            Lab { sheet: lab::parse(manifest).unwrap_or_else(|_| lab.sheet.clone()), ..lab.clone() };
        // Grading does not use these settings, which an older starter lacks. A damaged manifest counts as changed.
        let _ = super::rust_tools::enable_unit_tests(&mut old, lab, &lab.folder.name);
        for files in [&mut old, &mut current] {
            let _ = manifest::remove_keys(files, &lab.file("Cargo.toml"), &["test"]);
        }
        if let Some(cause) = cause(workspace, &earlier, lab, &old, &current)? {
            causes.push((cause, lab.short()));
        }
    }
    if causes.is_empty() {
        return Ok(String::new());
    }

    let mut text = "\ngrading results from before these changes are outdated:\n".to_owned();
    for (cause, labs) in show::grouped(causes.into_iter()) {
        let noun = if labs.len() == 1 { "lab" } else { "labs" };
        text.push_str(&show::wrap(&format!("{noun} {}: {cause}", labs.join(", ")), 2, table::width()));
    }
    Ok(text + &show::wrap(REMEDIES, 0, table::width()))
}

/// Returns the files of `new` with only the parts that were `already_solved`, because handing out a solution changes no
/// score.
fn comparable_files(workspace: &Workspace, already_solved: &Solved, new: &NewStarter) -> Result<Tree> {
    if *already_solved == new.solved {
        return Ok(new.files.clone());
    }
    let folders: Vec<_> =
        new.labs.iter().filter(|lab| !lab.is_primer()).map(|lab| lab.folder.clone()).collect();
    let (_, files) = super::derive_for_students(workspace, &folders, already_solved, None)?;
    Ok(files)
}

/// Says which results of `lab` are outdated, and why.
fn cause(workspace: &Workspace, earlier: &Lab, lab: &Lab, old: &Tree, new: &Tree) -> Result<Option<String>> {
    let imports = lab::with_imports(workspace, std::slice::from_ref(&lab.folder))?;
    let mut packages = vec!["simnet"];
    if uses_simtest(&imports, new)? {
        packages.push(SIMTEST_DIR);
    }
    packages
        .extend(imports.iter().filter(|folder| **folder != lab.folder).map(|folder| folder.name.as_str()));
    for package in packages {
        if package_hash(package, lab, old) != package_hash(package, lab, new) {
            return Ok(Some(format!("all parts, because the code of {package} has changed")));
        }
    }
    if part_hash(earlier, None, old) != part_hash(lab, None, new) {
        return Ok(Some("all parts, because code that they share has changed".to_owned()));
    }

    let mut changed = Vec::new();
    for part in &earlier.sheet.parts {
        if part_hash(earlier, Some(&part.id), old) != part_hash(lab, Some(&part.id), new) {
            changed.push(part.name());
        }
    }
    Ok(if changed.is_empty() { None } else { Some(format!("assignments with {}", changed.join(" or "))) })
}

/// Returns whether one of `labs` depends on simtest. `grade` hashes simtest only in that case.
fn uses_simtest(labs: &[Folder], starter: &Tree) -> Result<bool> {
    for folder in labs {
        let file = format!("{}/Cargo.toml", folder.name);
        let package = manifest::parse(tree::text(starter, &file)?, &file)?;
        if lab::dependencies(&package).contains("simtest") {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Hashes the code in the directory `package`. simtest is a package of its own, although it is inside `simnet/`.
fn package_hash(package: &str, lab: &Lab, starter: &Tree) -> String {
    let files = starter.iter().filter(|(path, _)| package_of(path) == package);
    standard::dependencies_hash(lab, files)
}

fn package_of(path: &str) -> &str {
    if Path::new(path).starts_with(SIMTEST_DIR) {
        return SIMTEST_DIR;
    }
    path.split('/').next().unwrap_or(path)
}

/// Hashes what determines the score of the part `id`, or with `None`, that of every part.
fn part_hash(lab: &Lab, id: Option<&str>, starter: &Tree) -> String {
    let mut lab = lab.clone();
    lab.sheet.parts.retain(|part| id == Some(&part.id));
    standard::lab_hash(&lab, starter)
}
