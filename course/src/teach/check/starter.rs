//! The starter as a student gets it: it builds without warnings, and the tests that must be red are red for the right
//! reason.

use super::{Checked, Linter};
use crate::cargo::Build;
use crate::graded::{Order, Report, Verdict};
use crate::lab::{Folder, Lab, Light};
use crate::show;
use crate::teach::{starter, tree};
use anyhow::Result;
use simnet::text::warn;
use std::path::Path;
use std::time::Duration;

/// How long the tests of one lab may take together.
const LIMIT: Duration = Duration::from_secs(600);

/// Derives the starter of these labs, builds it and runs its tests.
pub fn check(linter: &mut Linter, labs: &[Lab]) -> Result<()> {
    let workspace = linter.workspace;
    let folders: Vec<Folder> = labs.iter().map(|lab| lab.folder.clone()).collect();
    let (labs, files) = match starter::derive(workspace, &folders, &starter::Solved::new()) {
        Ok(derived) => derived,
        Err(error) => {
            let next = "correct it; then: cargo course check --starter";
            linter.file("Cargo.toml").at_line(
                1,
                &format!("{error:#}"),
                "a starter that can be derived",
                next,
            );
            return Ok(());
        }
    };
    let base = workspace.target().join("starter-check");
    let (root, target) = (base.join("ws"), base.join("target"));
    tree::write(&root, &files)?;
    builds(&mut linter.file("course/Cargo.toml"), "course", &root, &target)?;
    for lab in &labs {
        warn(format_args!("{:>12} {} in {}", "Starter", lab.folder.name, workspace.shown(&root)));
        check_lab(linter.file(lab.file("lab.toml")), lab, &root, &target)?;
    }
    Ok(())
}

/// Whether a package of the starter builds. What keeps it from building, and each warning, is a finding about `file`.
fn builds(file: &mut Checked, package: &str, root: &Path, target: &Path) -> Result<bool> {
    let built = Build { root, target: Some(target), talk: false }.run(&[
        "build",
        "--all-targets",
        "--package",
        package,
    ])?;
    if !built.ok {
        let read = format!("the starter does not build:\n{}", built.errors);
        let next = "look at the regions of the files it names, or at course/src/teach/absent.rs";
        file.at_line(1, &read, "a starter that builds", next);
    } else if !built.warnings.is_empty() {
        let warnings = show::count(built.warnings.len(), "warning");
        let read = format!("the starter builds with {warnings}:\n{}", built.warnings.join("\n"));
        let next = "look at the regions of the files they name, or at the `allow` of course/src/teach/regions.rs; what only instructors use belongs \
                    into course/src/teach";
        file.at_line(1, &read, "no warnings", next);
    }
    Ok(built.ok)
}

fn check_lab(mut sheet: Checked, lab: &Lab, root: &Path, target: &Path) -> Result<()> {
    if !builds(&mut sheet, &lab.package(), root, target)? {
        return Ok(());
    }
    let order =
        Order { target: Some(target), alone: true, limit: Some(LIMIT), talk: false, ..Order::all(root, lab) };
    let tests = match order.run()? {
        Report::Ran { tests, .. } => tests,
        Report::NotBuilt(errors) => {
            let read = format!("the starter's tests do not build:\n{errors}");
            let next = "look at the regions of the files it names";
            sheet.at_line(1, &read, "tests that build before anything is written", next);
            return Ok(());
        }
    };
    for graded in tests {
        let light = lab.test(&graded.name)?.starter;
        let (read, expected, next) = match (light, &graded.verdict) {
            (Light::Green, Verdict::Passed) => continue,
            (Light::Red, Verdict::Failed(failure)) if failure.unwritten.is_some() => continue,
            (Light::Green, Verdict::Failed(failure)) => (
                format!("red: {}", failure.headline()),
                "green in a fresh starter",
                "say starter = \"red\", or do not let it need a region",
            ),
            (Light::Red, Verdict::Passed) => (
                "green".to_owned(),
                "red in a fresh starter",
                "say starter = \"green\", or let the test ask for what is not written",
            ),
            (Light::Red, Verdict::Failed(failure)) => (
                format!("red with other words: {}", failure.headline()),
                "red with `not yet implemented: Part …`",
                "let the panic of the region reach the test",
            ),
            (_, Verdict::Hung | Verdict::NotRun) => (
                "it does not end".to_owned(),
                "a test that ends in a fresh starter",
                "let a panic in a task or a thread fail the test at once",
            ),
        };
        sheet.at(&graded.name, &format!("`{}` is {read}", graded.name), expected, next);
    }
    Ok(())
}
