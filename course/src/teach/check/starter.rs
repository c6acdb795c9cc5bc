//! `cargo course check --starter`: checks that the starter builds without warnings, and that each test passes
//! or fails in it as `lab.toml` declares.

use super::{Checked, Linter};
use crate::scoring::graded::{Report, TestRun, Verdict};
use crate::teach::starter;
use crate::workspace::solved::Solved;
use crate::{prebuilt, tree};
use anyhow::Result;
use course_run::cargo::{self, Build};
use course_run::lab::{Folder, Lab, StarterResult};
use course_run::{limits, show};
use simnet::text::warn;
use std::path::Path;
use std::time::Duration;

/// The timeout for all tests of one lab.
const TIMEOUT: Duration = Duration::from_mins(10);

/// Generates the starter (the student's workspace, without solutions) for `labs`, builds it and runs its
/// tests, including those of the primer. The labs that they import are built only as dependencies.
pub fn check(linter: &mut Linter, labs: &[Lab], primer: Option<&Lab>, includes_tool: bool) -> Result<()> {
    let workspace = linter.workspace;
    let folders: Vec<Folder> = labs.iter().map(|lab| lab.folder.clone()).collect();
    let (included, files) = match starter::derive_for_students(workspace, &folders, &Solved::new(), None) {
        Ok(derived) => derived,
        Err(error) => {
            let next = "correct it; then: cargo course check --starter";
            linter.file("Cargo.toml").at_line(
                1,
                &format!("{error:#}"),
                "a course from which a starter can be generated",
                next,
            );
            return Ok(());
        }
    };

    let base = workspace.target().join("starter-check");
    let root = base.join("ws");
    let target = base.join("target");
    let _lock = crate::teach::bugs::lock(&base, "check --starter")?;
    tree::write(&root, &files)?;
    prebuilt::fill_with_framework(workspace, &root, &target);

    let included: Vec<Folder> = included.iter().chain(primer).map(|lab| lab.folder.clone()).collect();
    let flags = cargo::without_debug_info(&included);
    if includes_tool {
        builds(
            &mut linter.file("course/Cargo.toml"),
            &["--package=course", "--all-targets"],
            &root,
            &target,
            &flags,
        )?;
    }
    for lab in labs.iter().chain(primer) {
        warn(format_args!("{:>12} {} in {}", "Starter", lab.folder.name, workspace.shown(&root)));
        check_lab(linter.file(lab.manifest_file()), lab, &root, &target, &flags)?;
    }
    Ok(())
}

/// Builds the `selected` targets of the starter, and returns whether they compiled. Errors and warnings are reported as
/// findings in `file`.
fn builds(
    file: &mut Checked,
    selected: &[&str],
    root: &Path,
    target: &Path,
    flags: &[String],
) -> Result<bool> {
    let mut arguments = [&["build"], selected].concat();
    arguments.extend(flags.iter().map(String::as_str));
    let built = Build { root, target: Some(target), verbose: false }.run(&arguments)?;
    if !built.ok {
        let found = format!("the starter does not build:\n{}", built.errors);
        let next = "check the regions in the files that the errors name, or course/src/teach/stub.rs";
        file.at_line(1, &found, "a starter that builds", next);
    } else if !built.warnings.is_empty() {
        let warnings = show::count(built.warnings.len(), "warning");
        let found = format!("the starter builds with {warnings}:\n{}", built.warnings.join("\n"));
        let next = "check the regions in the files that the warnings name, or course/src/teach/starter/unfinished.rs; move instructor-only code into course/src/teach";
        file.at_line(1, &found, "no warnings", next);
    }
    Ok(built.ok)
}

/// Checks that the unit tests and doctests of `lab` need no task, because a student's `cargo test` runs them.
fn check_provided_tests(sheet: &mut Checked, lab: &Lab, build: &Build, flags: &[String]) -> Result<()> {
    for kind in ["--lib", "--doc"] {
        let mut cargo = build.command();
        let ran =
            limits::run(cargo.args(["test", "--package", &lab.package(), kind]).args(flags), Some(TIMEOUT))?;
        if !ran.status.is_some_and(|status| status.success()) {
            let found = format!("`cargo test {kind}` fails in the starter:\n{}", ran.stdout);
            let next =
                "move each test that needs a task into an ungraded file in tests/, or mark it #[ignore]";
            sheet.at_line(1, &found, "provided tests that pass before any task is implemented", next);
        }
    }
    Ok(())
}

fn check_lab(mut sheet: Checked, lab: &Lab, root: &Path, target: &Path, flags: &[String]) -> Result<()> {
    // `--all-targets` omits the test files with `test = false`, even beside `--test`.
    for targets in ["--all-targets", "--test=*"] {
        if !builds(&mut sheet, &["--package", &lab.package(), targets], root, target, flags)? {
            return Ok(());
        }
    }
    if !lab.is_primer() {
        check_provided_tests(&mut sheet, lab, &Build { root, target: Some(target), verbose: false }, flags)?;
    }

    let test_run = TestRun {
        target: Some(target),
        cargo_flags: flags,
        isolated: true,
        limit: Some(TIMEOUT),
        verbose: false,
        ..TestRun::all(root, lab)
    };
    let tests = match test_run.run()? {
        Report::Ran { tests, .. } => tests,
        Report::NotBuilt(errors) => {
            let found = format!("the starter's tests do not build:\n{errors}");
            let next = "check the regions in the files that the errors name";
            sheet.at_line(1, &found, "tests that compile before any task is implemented", next);
            return Ok(());
        }
    };

    for graded in tests {
        let declared = lab.test(&graded.name)?.starter;
        let (found, expected, next) = match (declared, &graded.verdict) {
            (StarterResult::Green, Verdict::Passed) | (_, Verdict::Skipped(_)) => continue,
            (StarterResult::Red, Verdict::Failed(failure)) if failure.unwritten.is_some() => continue,
            (StarterResult::Green, Verdict::Failed(failure)) => (
                format!("fails: {}", failure.headline()),
                "a test that passes in a fresh starter",
                "set starter = \"red\", or make the test independent of the tasks",
            ),
            (StarterResult::Red, Verdict::Passed) => (
                "passes".to_owned(),
                "a test that fails in a fresh starter",
                "set starter = \"green\", or make the test depend on a task",
            ),
            (StarterResult::Red, Verdict::Failed(failure)) => (
                format!("fails with a different message: {}", failure.headline()),
                "a failure with `not yet implemented: Part …`",
                "propagate the panic of the `todo!()` to the test",
            ),
            (_, Verdict::Hung(_) | Verdict::NotRun | Verdict::Unmet(_)) => (
                "times out".to_owned(),
                "a test that terminates in a fresh starter",
                "make a panic in an async task or a thread fail the test immediately",
            ),
        };
        sheet.at(&graded.name, &format!("`{}` {found}", graded.name), expected, next);
    }
    Ok(())
}
