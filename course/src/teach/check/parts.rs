//! Each part of a lab stands alone: with its tasks and those of earlier parts written, and nothing of later ones, all tests up to it pass.
//!
//! One build serves all labs and parts: regions are [switched](regions::switched) when a test runs, and the tests of a lab are one program.

use crate::cargo::{Build, Built};
use crate::finding::Finding;
use crate::graded::{Graded, Order, Verdict};
use crate::lab::{self, Folder, Lab, Part};
use crate::teach::manifest::{self, line_of};
use crate::teach::tree::{self, Tree};
use crate::teach::{bugs, prebuilt, regions, slice};
use crate::times::{self, Times};
use crate::workspace::Workspace;
use crate::{limits, show};
use anyhow::{Context, Result, anyhow};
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
pub fn check(
    workspace: &Workspace,
    labs: &[Lab],
    writes_times: bool,
    findings: &mut Vec<Finding>,
) -> Result<()> {
    let folders: Vec<Folder> = labs.iter().map(|lab| lab.folder.clone()).collect();
    let imported = lab::with_imports(workspace, &folders)?.into_iter().map(|folder| folder.name);
    let mut tree =
        slice::read(workspace, &["simnet".to_owned()].into_iter().chain(imported).collect::<Vec<_>>())?;
    manifest::edit(&mut tree, "Cargo.toml", manifest::without_debug_information)?;
    for lab in labs {
        switch(lab, &mut tree)?;
    }
    let base = workspace.target().join("parts");
    let (root, target) = (base.join("ws"), base.join("target"));
    let _lock = bugs::lock(&base, "check --parts")?;
    prebuilt::fill(workspace, &target);
    tree::write(&root, &tree)?;
    warn(format_args!(
        "{:>12} {} with a switch at each task",
        "Building",
        show::count(labs.len(), "lab", "labs")
    ));
    let mut arguments = ["build", "--keep-going"].map(str::to_owned).to_vec();
    for lab in labs {
        arguments.extend(["--package".to_owned(), lab.package(), "--test".to_owned(), program_of(lab)]);
    }
    let built = Build { root: &root, arguments, target: Some(&target), talk: false }.run()?;
    labs.iter().try_for_each(|lab| check_lab(lab, &root, &built, writes_times, findings))
}

/// Puts the switches into a lab, and its graded tests into one program.
fn switch(lab: &Lab, tree: &mut Tree) -> Result<()> {
    let name = &lab.folder.name;
    for file in &lab.sheet.student_files {
        let path = format!("{name}/{file}");
        let text =
            tree.get(&path).and_then(tree::File::text).with_context(|| format!("{path} is no text"))?;
        let text = regions::switched(text, name, &lab.sheet.until)
            .map_err(|faults| anyhow!("{path}: {}; next: cargo course check", faults[0]))?;
        tree.insert(path, text.into());
    }
    if bugs::uses_program(tree, lab).is_empty() {
        manifest::edit(tree, &format!("{name}/Cargo.toml"), manifest::without_programs)?;
    }
    let files = lab.test_files();
    let mut program = String::new();
    for file in files {
        let path = format!("{name}/tests/{file}.rs");
        let text =
            tree.get(&path).and_then(tree::File::text).with_context(|| format!("{path} is no text"))?;
        // The file was a crate of its own.
        let text = text.replace("$crate::", "$\u{1}::").replace("crate::", &format!("crate::{file}::"));
        tree.insert(path, text.replace('\u{1}', "crate").into());
        program.push_str(&format!("#[path = \"{file}.rs\"]\nmod {file};\n"));
    }
    tree.insert(format!("{name}/tests/{}.rs", program_of(lab)), program.into());
    Ok(())
}

fn check_lab(
    lab: &Lab,
    root: &Path,
    built: &Built,
    writes_times: bool,
    findings: &mut Vec<Finding>,
) -> Result<()> {
    let name = &lab.folder.name;
    let sheet = format!("{name}/lab.toml");
    let Some(program) = built.programs.get(&("test".to_owned(), program_of(lab))) else {
        findings.push(Finding::new(
            &sheet,
            1,
            format!("the lab does not build with a switch at each region:\n{}", built.errors),
            "regions that an `if` can stand before",
            "look at the regions of the files it names",
        ));
        return Ok(());
    };
    let text = super::text(&lab.folder.path.join("lab.toml")).unwrap_or_default();
    let mut times = Times::new();
    let before_the_lab = findings.len();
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
        let tests = order.run_modules(program)?;
        let red = tests.iter().filter(|test| test.verdict != Verdict::Passed);
        let before = findings.len();
        findings.extend(red.map(|test| finding(&sheet, &text, part, test)));
        warn(format_args!(
            "{:>12} {name}, {}: {} of {} in {}",
            "Tested",
            part.name(),
            tests.len() - (findings.len() - before),
            show::count(tests.len(), "test", "tests"),
            limits::shown(clock.elapsed())
        ));
        times.extend(tests.into_iter().map(|test| (test.name, test.took.as_secs() + 1)));
    }
    // A test that fails ends early: its time is not the solution's.
    if writes_times && findings.len() == before_the_lab {
        fs::write(lab.folder.path.join(times::FILE), serde_json::to_string_pretty(&times)? + "\n")?;
    }
    Ok(())
}

fn finding(sheet: &str, text: &str, part: &Part, test: &Graded) -> Finding {
    let said = match &test.verdict {
        Verdict::Failed(failure) => failure.headline().to_owned(),
        _ => format!("it had not ended after {}", limits::shown(LIMIT)),
    };
    Finding::new(
        sheet,
        line_of(text, &test.name),
        format!("`{}` fails with the tasks up to {} written: {said}", test.name, part.name()),
        "a test that needs nothing of a later part",
        "change the test, or the part of the task that it needs; [until] has what a handout gives in the place of later tasks",
    )
}
