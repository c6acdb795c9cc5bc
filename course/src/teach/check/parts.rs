//! `cargo course check --parts`: checks that the tests of each part pass without the tasks of later parts.
//!
//! One build serves all labs and parts: each task's solution is [switched](regions::switched) on or off at
//! run time, and all tests of a lab are linked into one binary. With `--times`, the same runs record each test's
//! time and [coverage].

use super::{Checked, Linter};
use crate::feedback::coverage::{self, Coverage};
use crate::prebuilt;
use crate::scoring::graded::{Graded, TestRun, Verdict};
use crate::scoring::times::{self, Times};
use crate::teach::bugs;
use crate::teach::starter::{manifest, regions, subset};
use crate::tree::{self, Tree};
use anyhow::{Result, anyhow};
use course_run::cargo::{Build, Built};
use course_run::lab::{Folder, Lab, Part};
use course_run::workspace::files;
use course_run::{limits, show};
use simnet::text::warn;
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::Duration;

/// The timeout for all tests that run for one part.
const TIMEOUT: Duration = Duration::from_mins(15);

/// Returns the name of the test binary that contains all graded tests of `lab`.
fn test_binary_name(lab: &Lab) -> String {
    format!("all_parts_{}", lab.short())
}

/// Checks every part of `labs`. If `records` is set, also writes each lab's `times.json` and `coverage.json`.
pub fn check(linter: &mut Linter, labs: &[Lab], records: bool) -> Result<()> {
    let workspace = linter.workspace;
    let folders: Vec<Folder> = labs.iter().map(|lab| lab.folder.clone()).collect();
    let mut tree = subset::read(workspace, &folders, false)?;
    manifest::edit(&mut tree, "Cargo.toml", manifest::disable_debug_info)?;
    for lab in labs {
        switch(lab, &mut tree)?;
    }

    let base = workspace.target().join("parts");
    let root = base.join("ws");
    let target = base.join("target");
    let _lock = bugs::lock(&base, "check --parts")?;
    tree::write(&root, &tree)?;
    prebuilt::fill_with_framework(workspace, &root, &target);
    warn(format_args!(
        "{:>12} {} with a run-time switch for each task",
        "Building",
        show::count(labs.len(), "lab")
    ));

    let programs: Vec<_> = labs.iter().map(|lab| (lab.package(), test_binary_name(lab))).collect();
    let mut arguments = vec!["build", "--keep-going"];
    for (package, program) in &programs {
        arguments.extend(["--package", package.as_str(), "--test", program.as_str()]);
    }
    let built = Build { root: &root, target: Some(&target), verbose: false }.run(&arguments)?;

    for lab in labs {
        check_lab(linter.file(lab.file("lab.toml")), lab, &root, &built, records)?;
    }
    Ok(())
}

/// Rewrites `lab` so that environment variables can turn each part's solutions into `todo!`s at run time, and
/// combines its graded tests into one binary.
fn switch(lab: &Lab, tree: &mut Tree) -> Result<()> {
    let name = &lab.folder.name;
    for path in lab.student_paths() {
        let text = regions::switched(tree::text(tree, &path)?, name, &lab.sheet.until)
            .map_err(|syntax_errors| anyhow!("{path}: {}; next: cargo course check", syntax_errors[0]))?;
        tree.insert(path, text.into());
    }
    if bugs::uses_program(tree, lab).is_empty() {
        manifest::edit(tree, &format!("{name}/Cargo.toml"), manifest::remove_binaries)?;
    }

    let mut program = String::new();
    for file in lab.test_files() {
        let path = format!("{name}/tests/{file}.rs");
        let text = tree::text(tree, &path)?;
        // The test file becomes a module, so its `crate::` paths must point into that module. A control
        // character temporarily protects `$crate::` from this replacement.
        let text = text.replace("$crate::", "$\u{1}::").replace("crate::", &format!("crate::{file}::"));
        tree.insert(path, text.replace('\u{1}', "crate").into());
        program.push_str(&format!("#[path = \"{file}.rs\"]\nmod {file};\n"));
    }
    tree.insert(format!("{name}/tests/{}.rs", test_binary_name(lab)), program.into());
    Ok(())
}

fn check_lab(mut sheet: Checked, lab: &Lab, root: &Path, built: &Built, records: bool) -> Result<()> {
    let name = &lab.folder.name;
    let Ok(program) = built.program("test", &test_binary_name(lab)) else {
        let found =
            format!("the lab does not compile with a run-time switch for each region:\n{}", built.errors);
        sheet.at_line(
            1,
            &found,
            "regions that can be preceded by an `if` statement",
            "check the regions in the files that the errors name",
        );
        return Ok(());
    };

    let mut times = Times::new();
    let mut coverage = Coverage::new();
    let mut all_pass = true;
    for part in &lab.sheet.parts {
        // The tests of earlier parts have already passed without this part's code. Rerun them only if this
        // part replaces placeholder code (`[until]` in `lab.toml`) that they may have used.
        let replaces_placeholder = lab.sheet.until.keys().any(|task| task.starts_with(&part.name()));
        let should_run = |other: &Part| other.id == part.id || (replaces_placeholder && other.id < part.id);
        let later = lab.sheet.parts.iter().filter(|other| other.id > part.id);
        let switches: Vec<String> = later.map(|other| regions::switch(name, &other.id)).collect();
        let test_run = TestRun {
            tests: lab.tests().filter(|(part, _)| should_run(part)).map(|(_, test)| &*test.name).collect(),
            variables: switches.iter().map(|switch| (&**switch, "1".to_owned())).collect(),
            isolated: true,
            limit: Some(TIMEOUT),
            verbose: false,
            ..TestRun::all(root, lab)
        };

        let clock = limits::Clock::start();
        let tests = if records {
            run_with_coverage(&test_run, &program, &mut coverage)?
        } else {
            test_run.run_modules(&program)?
        };
        let failed: Vec<&Graded> = tests.iter().filter(|test| !test.verdict.earns_points()).collect();
        for test in failed.iter() {
            report(&mut sheet, part, test);
        }
        all_pass &= failed.is_empty();
        warn(format_args!(
            "{:>12} {name}, {}: {} of {} in {}",
            "Tested",
            part.name(),
            tests.len() - failed.len(),
            show::count(tests.len(), "test"),
            limits::format_duration(clock.elapsed())
        ));
        times.extend(tests.into_iter().map(|test| (test.name, test.took.as_secs() + 1)));
    }

    // A failing test ends early, so its duration and its coverage are not representative.
    if records && all_pass {
        files::write(&lab.folder.path.join(times::FILE), serde_json::to_string_pretty(&times)? + "\n")?;
        files::write(&lab.folder.path.join(coverage::FILE), serde_json::to_string_pretty(&coverage)? + "\n")?;
    }
    Ok(())
}

/// Runs the tests one at a time, because they share one log, and adds the tasks that each executes to `coverage`.
fn run_with_coverage(test_run: &TestRun, program: &Path, coverage: &mut Coverage) -> Result<Vec<Graded>> {
    let log = test_run.root.join(test_run.lab.file(regions::EXECUTED_LOG));
    let mut tests = Vec::new();
    for test in test_run.selected() {
        files::write(&log, "")?;
        let alone = TestRun { tests: BTreeSet::from([&*test.name]), ..test_run.clone() };
        tests.extend(alone.run_modules(program)?);

        let executed = coverage.entry(test.name.clone()).or_default();
        executed.extend(files::read(&log)?.lines().map(str::to_owned));
        fs::remove_file(&log)?;
    }
    Ok(tests)
}

fn report(sheet: &mut Checked, part: &Part, test: &Graded) {
    let failure_summary = match &test.verdict {
        Verdict::Failed(failure) => failure.headline().to_owned(),
        _ => format!("timed out after {}", limits::format_duration(TIMEOUT)),
    };
    let found = format!(
        "`{}` fails when only the tasks up to {} are implemented: {failure_summary}",
        test.name,
        part.name()
    );
    let next = "change the test, or move the task that it needs to an earlier part; [until] in lab.toml can give a placeholder for a later task";
    sheet.at(&test.name, &found, "a test that does not depend on a later part", next);
}
