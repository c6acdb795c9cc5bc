//! Each part of a lab stands alone: with its tasks and those of earlier parts written, and nothing of later ones, all tests up to it pass.
//!
//! One build serves all labs and parts: regions are [switched](regions::switched) when a test runs, and the tests of a lab are one program.

use super::{Checked, Linter};
use crate::cargo::{Build, Built};
use crate::graded::{Graded, Order, Verdict};
use crate::lab::{Folder, Lab, Part};
use crate::teach::manifest;
use crate::teach::tree::{self, Tree};
use crate::teach::{bugs, prebuilt, regions, slice};
use crate::times::{self, Times};
use crate::{limits, show};
use anyhow::{Result, anyhow};
use simnet::text::warn;
use std::fs;
use std::path::Path;
use std::time::Duration;

/// How long the tests up to a part may take.
const LIMIT: Duration = Duration::from_secs(900);

/// The program with all graded tests of a lab.
fn program_of(lab: &Lab) -> String {
    format!("all_parts_{}", lab.short())
}

/// Checks every part of these labs. With `writes_times`, it also writes each lab's `times.json`.
pub fn check(linter: &mut Linter, labs: &[Lab], writes_times: bool) -> Result<()> {
    let workspace = linter.workspace;
    let folders: Vec<Folder> = labs.iter().map(|lab| lab.folder.clone()).collect();
    let mut tree = slice::read(workspace, &folders, false)?;
    manifest::edit(&mut tree, "Cargo.toml", manifest::without_debug_information)?;
    for lab in labs {
        switch(lab, &mut tree)?;
    }
    let base = workspace.target().join("parts");
    let (root, target) = (base.join("ws"), base.join("target"));
    let _lock = bugs::lock(&base, "check --parts")?;
    prebuilt::fill(workspace, &target);
    tree::write(&root, &tree)?;
    warn(format_args!("{:>12} {} with a switch at each task", "Building", show::count(labs.len(), "lab")));
    let programs: Vec<_> = labs.iter().map(|lab| (lab.package(), program_of(lab))).collect();
    let mut arguments = vec!["build", "--keep-going"];
    arguments
        .extend(programs.iter().flat_map(|(package, program)| ["--package", package, "--test", program]));
    let built = Build { root: &root, target: Some(&target), talk: false }.run(&arguments)?;
    labs.iter()
        .try_for_each(|lab| check_lab(linter.file(lab.file("lab.toml")), lab, &root, &built, writes_times))
}

/// Puts the switches into a lab, and its graded tests into one program.
fn switch(lab: &Lab, tree: &mut Tree) -> Result<()> {
    let name = &lab.folder.name;
    for path in lab.student_paths() {
        let text = regions::switched(tree::text(tree, &path)?, name, &lab.sheet.until)
            .map_err(|faults| anyhow!("{path}: {}; next: cargo course check", faults[0]))?;
        tree.insert(path, text.into());
    }
    if bugs::uses_program(tree, lab).is_empty() {
        manifest::edit(tree, &format!("{name}/Cargo.toml"), manifest::without_programs)?;
    }
    let mut program = String::new();
    for file in lab.test_files() {
        let path = format!("{name}/tests/{file}.rs");
        let text = tree::text(tree, &path)?;
        // The file was a crate of its own.
        let text = text.replace("$crate::", "$\u{1}::").replace("crate::", &format!("crate::{file}::"));
        tree.insert(path, text.replace('\u{1}', "crate").into());
        program.push_str(&format!("#[path = \"{file}.rs\"]\nmod {file};\n"));
    }
    tree.insert(format!("{name}/tests/{}.rs", program_of(lab)), program.into());
    Ok(())
}

fn check_lab(mut sheet: Checked, lab: &Lab, root: &Path, built: &Built, writes_times: bool) -> Result<()> {
    let name = &lab.folder.name;
    let Ok(program) = built.program("test", &program_of(lab)) else {
        let read = format!("the lab does not build with a switch at each region:\n{}", built.errors);
        sheet.at_line(
            1,
            &read,
            "regions that an `if` can stand before",
            "look at the regions of the files it names",
        );
        return Ok(());
    };
    let (mut times, mut all_pass) = (Times::new(), true);
    for part in &lab.sheet.parts {
        // A test that has passed reached no later task, so it would do the same again. That changes where a task replaces its entry of `[until]`.
        let replaces = lab.sheet.until.keys().any(|task| task.starts_with(&part.name()));
        let is_due = |one: &Part| one.id == part.id || (replaces && one.id < part.id);
        let later = lab.sheet.parts.iter().filter(|one| one.id > part.id);
        let switches: Vec<String> = later.map(|one| regions::switch(name, &one.id)).collect();
        let order = Order {
            tests: lab.tests().filter(|(part, _)| is_due(part)).map(|(_, test)| &*test.name).collect(),
            variables: switches.iter().map(|switch| (&**switch, "1".to_owned())).collect(),
            alone: true,
            limit: Some(LIMIT),
            talk: false,
            ..Order::all(root, lab)
        };
        let clock = limits::Clock::start();
        let tests = order.run_modules(&program)?;
        let red: Vec<&Graded> = tests.iter().filter(|test| test.verdict != Verdict::Passed).collect();
        red.iter().for_each(|test| report(&mut sheet, part, test));
        all_pass &= red.is_empty();
        warn(format_args!(
            "{:>12} {name}, {}: {} of {} in {}",
            "Tested",
            part.name(),
            tests.len() - red.len(),
            show::count(tests.len(), "test"),
            limits::shown(clock.elapsed())
        ));
        times.extend(tests.into_iter().map(|test| (test.name, test.took.as_secs() + 1)));
    }
    // A test that fails ends early: its time is not the solution's.
    if writes_times && all_pass {
        fs::write(lab.folder.path.join(times::FILE), serde_json::to_string_pretty(&times)? + "\n")?;
    }
    Ok(())
}

fn report(sheet: &mut Checked, part: &Part, test: &Graded) {
    let said = match &test.verdict {
        Verdict::Failed(failure) => failure.headline().to_owned(),
        _ => format!("it had not ended after {}", limits::shown(LIMIT)),
    };
    let read = format!("`{}` fails with the tasks up to {} written: {said}", test.name, part.name());
    let next = "change the test, or the part of the task that it needs; [until] has what a handout gives in the place of later tasks";
    sheet.at(&test.name, &read, "a test that needs nothing of a later part", next);
}
