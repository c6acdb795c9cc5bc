//! `cargo course score`: computes the points from the output of a plain `cargo test`.
//!
//! The output is trusted. Any code in the tested checkout can print a line that looks like a pass.

mod transcript;

use crate::learn::own_parts;
use crate::learn::selection::Selection;
use crate::testing::discarded;
use crate::testing::graded::TestRun;
use crate::testing::libtest::Ended;
use crate::testing::test::table_cell;
use anyhow::{Context, Result, bail};
use course_run::cargo::stale;
use course_run::lab::{self, Lab, Test};
use course_run::show;
use course_run::workspace::Workspace;
use simnet::lab::result::table;
use simnet::text;
use std::collections::BTreeMap;
use std::io::{self, IsTerminal, Read};

/// How to use the command, for error messages.
const USAGE: &str = "cargo test --no-fail-fast -p lab-paxos | cargo course score 07";

/// The arguments of `score`.
#[derive(clap::Args)]
pub struct Args {
    /// The lab (`07`), or some of its parts (`07:a-c`) [default: every lab whose tests are in the output]
    #[arg(value_name = "LAB[:PARTS]")]
    lab: Option<String>,
}

/// The result of a graded test, as far as the output shows it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Status {
    Passed,
    /// The test cannot run on this platform. It earns its points, as in `cargo course test`.
    Skipped,
    Failed,
    /// The test was not built, was filtered out or ignored, or its process ended before it finished.
    NotRun,
}

impl Status {
    fn earns_points(self) -> bool {
        matches!(self, Status::Passed | Status::Skipped)
    }

    fn label(self) -> &'static str {
        match self {
            Status::Passed => "ok",
            Status::Skipped => "skipped",
            Status::Failed => "FAIL",
            Status::NotRun => "not run",
        }
    }
}

/// Prints the score of each lab. Returns exit status 1 unless all tests earn their points.
pub fn run(args: &Args, workspace: &Workspace) -> Result<u8> {
    let selection = args.lab.as_deref().map(|lab| Selection::parse(workspace, lab)).transpose()?;
    let results = transcript::read(&read_stdin()?)?;
    let selections = match selection {
        Some(selection) => vec![selection],
        None => labs_in(&results, workspace)?,
    };

    let stale_packages = stale::invalidate(&workspace.root, None);
    if selections.iter().any(|selection| stale_packages.contains(&selection.lab.package())) {
        simnet::text::warn(
            "warning: these tests may have been compiled in another directory; next: repeat the command, which rebuilds them",
        );
    }

    let mut has_all_points = true;
    for selection in &selections {
        let lab = &own_parts::to_score(workspace, &selection.lab);
        let statuses: Vec<Status> = lab.graded().map(|test| status(test, &results, lab, workspace)).collect();
        has_all_points &= statuses.iter().all(|status| status.earns_points());

        show::out(&format!("\n{}\n\n{}", selection.title(), score_table(lab, &statuses)));
        show::out(&own_parts::note_on_solved(workspace, &selection.lab));
        let has_passed = |test: &Test| status(test, &results, lab, workspace).earns_points();
        for line in own_parts::points_by_step(workspace, lab, has_passed) {
            show::out(&format!("{line}\n"));
        }
        let not_run = statuses.iter().filter(|status| **status == Status::NotRun).count();
        if not_run > 0 {
            show::out(&not_run_note(lab, not_run));
        }
        show::out(&discarded::warning(workspace, &selection.lab));
    }
    Ok(u8::from(!has_all_points))
}

/// Reads all of stdin. A log that a Windows shell has saved may be in UTF-16.
fn read_stdin() -> Result<String> {
    if io::stdin().is_terminal() {
        bail!("`score` reads the output of `cargo test` from a pipe; next: {USAGE}");
    }
    let mut bytes = Vec::new();
    let mut input = text::decode(io::stdin().lock()).context("cannot read stdin")?;
    input.read_to_end(&mut bytes).context("cannot read stdin")?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// Returns the labs that have a graded test among `results`. Fails if there are none.
fn labs_in(results: &BTreeMap<String, Ended>, workspace: &Workspace) -> Result<Vec<Selection>> {
    let mut labs = lab::all(workspace)?;
    labs.retain(|lab| lab.graded().any(|test| results.contains_key(&test.name)));
    if labs.is_empty() {
        bail!(
            "the input has no result of a graded test; next: check that the tests compile, and name the lab, as in {USAGE}"
        );
    }
    Ok(labs.into_iter().map(Selection::whole).collect())
}

fn status(test: &Test, results: &BTreeMap<String, Ended>, lab: &Lab, workspace: &Workspace) -> Status {
    match results.get(&test.name) {
        Some(Ended::Passed) => Status::Passed,
        Some(Ended::Failed(_)) => Status::Failed,
        Some(Ended::Ignored(_)) if TestRun::all(&workspace.root, lab).may_be_skipped(test) => Status::Skipped,
        Some(Ended::Ignored(_)) | None => Status::NotRun,
    }
}

/// Formats the points of each test and their sum. `statuses` is in the order of `lab.toml`.
fn score_table(lab: &Lab, statuses: &[Status]) -> String {
    let mut table = table::with_header(&["part", "test", ">points", ""]);
    let mut earned = 0;
    for ((part, test), status) in lab.tests().zip(statuses) {
        let points = if status.earns_points() { test.points } else { 0 };
        earned += points;
        let starts_part = part.tests[0].name == test.name;
        table.add_row([
            if starts_part { part.id.to_uppercase() } else { String::new() },
            table_cell(test),
            format!("{points}/{}", test.points),
            status.label().to_owned(),
        ]);
    }
    let total = format!("{earned}/{}", lab.points());
    table.add_row([String::new(), show::count(statuses.len(), "test"), total, String::new()]);
    table::text(&table)
}

fn not_run_note(lab: &Lab, not_run: usize) -> String {
    let note = format!(
        "{} did not run, and counted as failed. That happens without --no-fail-fast, after a compile error, with a filter \
         or #[ignore], and after another test of the same file has crashed the process. To run each test in its own \
         process, use: cargo course test {}",
        show::count(not_run, "test"),
        lab.short()
    );
    format!("\n{}", show::wrap(&note, 0, table::width()))
}
