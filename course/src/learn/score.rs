//! `cargo course score`: computes the points from the output of a plain `cargo test`.
//!
//! The output is trusted. Any code in the tested checkout can print a line that looks like a pass.

mod cause;
mod results;
mod slow_tests;
#[cfg(test)]
mod tests;
mod transcript;

use crate::feedback::discarded;
use crate::learn::position;
use crate::learn::test::{NOT_GRADED, part_cell, table_cell};
use crate::scoring::graded::TestRun;
use crate::scoring::needs;
use crate::workspace::own_parts;
use crate::workspace::selection::Selection;
use anyhow::{Context, Result, bail, ensure};
use cause::{Cause, Evidence};
use course_run::cargo::stale;
use course_run::lab::{self, Lab, Test};
use course_run::show;
use course_run::workspace::Workspace;
use results::Results;
use simnet::lab::result::table;
use simnet::text;
use slow_tests::SlowTests;
use std::collections::BTreeSet;
use std::io::{self, IsTerminal, Read};
use transcript::{Binary, Transcript, Verdict};

/// How to use the command, for error messages.
const USAGE: &str = "cargo test --no-fail-fast -p lab-paxos --test 'part_*' | cargo course score 07";

/// The variable that makes Cargo act as if it had the flag `--quiet`.
const QUIET_VAR: &str = "CARGO_TERM_QUIET";

/// The maximum size of the input. It leaves room for tests that print a lot with `--nocapture`.
const MAX_INPUT_MIB: u64 = 128;

/// The arguments of `score`.
#[derive(clap::Args)]
pub struct Args {
    /// The lab (`07`), some of its parts (`07:a-c`), or its practical (`07:practical`) [default: every lab whose tests are in the output]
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
    /// The test was not built, was filtered out, or its process ended before it finished.
    NotRun,
    Ignored,
    /// This machine lacks software that the test needs.
    Unmet,
    /// The output has a result under the test's name, but does not show that this test has passed.
    Unclear,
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
            Status::NotRun | Status::Ignored | Status::Unmet => "not run",
            Status::Unclear => "unclear",
        }
    }
}

/// The exit status if the points are in doubt, or a practical is not graded.
const UNDECIDED: u8 = 3;

/// Prints the score of each lab, and last what is wrong with those scores. Returns exit status 0 if all tests earn their
/// points, and otherwise 1 or [`UNDECIDED`].
pub fn run(args: &Args, workspace: &Workspace) -> Result<u8> {
    let selection =
        args.lab.as_deref().map(|lab| Selection::parse_with_practical(workspace, lab)).transpose()?;
    if io::stdin().is_terminal() {
        let usage = selection.as_ref().map_or(USAGE.to_owned(), Selection::pipe);
        bail!("`score` reads the output of `cargo test` from a pipe; next: {usage}");
    }
    let labs = match &selection {
        Some(selection) => labs_beside(&selection.lab, workspace)?,
        None => lab::all(workspace)?,
    };
    let with_practicals: Vec<Lab> = labs.iter().map(Lab::with_practical).collect();

    let command_with_limits = match &selection {
        Some(selection) => cause::isolating_command(workspace, selection),
        None if workspace.is_starter() => "cargo course submit LAB".to_owned(),
        None => "cargo course test LAB".to_owned(),
    };
    let binaries = read_binaries(SlowTests::new(io::stdin().lock(), command_with_limits), &with_practicals)?;
    let named = selection.as_ref().map(|selection| selection.lab.folder.number);
    let results = Results::of(&binaries, &with_practicals, named);
    let selections = match selection {
        Some(selection) => vec![selection],
        None => selections_in(&results, labs)?,
    };

    let stale_packages = stale::invalidate(&workspace.root, None);
    let mut conclusions = Vec::new();
    for selection in &selections {
        let score = Score::of(workspace, selection, &results);
        show::out(&score.page());
        conclusions.push(score.conclusion(&binaries, cause::is_stale(workspace, selection, &stale_packages)));
    }

    conclusions.sort_by_key(|conclusion| conclusion.exit_status);
    for conclusion in &conclusions {
        show::out(&conclusion.text);
    }
    Ok(conclusions.last().map_or(0, |worst| worst.exit_status))
}

/// The results of one selection's tests.
struct Score<'a> {
    workspace: &'a Workspace,
    selection: &'a Selection,
    results: &'a Results,
    /// The selected parts that earn the student points.
    lab: Lab,
    /// The names of the tests' needs that this machine does not meet.
    unmet: BTreeSet<String>,
    /// The warning about the changes that grading discards, or an empty text.
    discarded: String,
}

/// What `score` says last about a selection.
struct Conclusion {
    text: String,
    exit_status: u8,
}

impl<'a> Score<'a> {
    fn of(workspace: &'a Workspace, selection: &'a Selection, results: &'a Results) -> Self {
        let lab = own_parts::to_score(workspace, &selection.lab);
        // This includes the needs of tests that have passed, because a pass with an outdated image is that of other code.
        let unmet = needs::unmet(&lab, lab.graded()).into_iter().cloned().collect();
        let package = selection.package();
        Score {
            workspace,
            selection,
            results,
            lab,
            unmet,
            discarded: discarded::warning(workspace, &package),
        }
    }

    fn status(&self, test: &Test) -> Status {
        match self.results.get(&self.lab, test).map(|finding| finding.verdict) {
            _ if test.needs.iter().any(|need| self.unmet.contains(need)) => Status::Unmet,
            Some(Verdict::Passed) => Status::Passed,
            Some(Verdict::Failed) => Status::Failed,
            Some(Verdict::Unclear) => Status::Unclear,
            Some(Verdict::Ignored) if TestRun::all(&self.workspace.root, &self.lab).may_be_skipped(test) => {
                Status::Skipped
            }
            Some(Verdict::Ignored) => Status::Ignored,
            None => Status::NotRun,
        }
    }

    fn tests_with(&self, status: Status) -> Vec<&Test> {
        self.lab.graded().filter(|test| self.status(test) == status).collect()
    }

    /// Returns whether `test` belongs to a practical, and has lacked its software or was ignored. It has not failed then.
    fn is_excused(&self, test: &Test) -> bool {
        self.selection.is_practical() && matches!(self.status(test), Status::Unmet | Status::Ignored)
    }

    fn is_graded(&self) -> bool {
        !self.lab.graded().any(|test| self.is_excused(test) && needs::is_required(&self.lab, test))
    }

    /// Formats the table of points and the remarks on it.
    fn page(&self) -> String {
        let mut page = format!("\n{}\n\n{}", self.selection.title(), self.table());
        page.push_str(&own_parts::note_on_solved(self.workspace, &self.selection.lab));
        for line in
            position::points_by_step(self.workspace, &self.lab, |test| self.status(test).earns_points())
        {
            page.push_str(&format!("{line}\n"));
        }

        let needed = self.tests_with(Status::Unmet).into_iter().flat_map(|test| &test.needs);
        let mut remarks = needs::advice(&self.lab, "test", needed.filter(|need| self.unmet.contains(*need)));
        remarks.push_str(&needs::unchecked_tasks(&self.lab, |test| !self.is_excused(test)));
        if !remarks.is_empty() {
            page.push_str(&format!("\n{remarks}"));
        }
        page + &self.discarded
    }

    /// Formats the points of each test, of each part if there are several, and their sum.
    fn table(&self) -> String {
        let mut table = table::with_header(&["part", "test", ">points", ""]);
        let mut earned = 0;
        for part in &self.lab.sheet.parts {
            let mut subtotal = 0;
            for (index, test) in part.tests.iter().enumerate() {
                let status = self.status(test);
                let points = if status.earns_points() { test.points } else { 0 };
                subtotal += points;
                table.add_row([
                    if index == 0 { part_cell(part) } else { String::new() },
                    table_cell(test),
                    if self.is_excused(test) { "-".to_owned() } else { format!("{points}/{}", test.points) },
                    status.label().to_owned(),
                ]);
            }

            earned += subtotal;
            if self.lab.sheet.parts.len() > 1 {
                let points = format!("{subtotal}/{}", part.points());
                table.add_row([String::new(), format!("Subtotal of {}", part.name()), points, String::new()]);
            }
        }

        let total =
            if self.is_graded() { format!("{earned}/{}", self.lab.points()) } else { NOT_GRADED.to_owned() };
        table.add_row([String::new(), show::count(self.lab.graded().count(), "test"), total, String::new()]);
        table::text(&table)
    }

    /// Says why the points are missing, wrong or in doubt. The text is empty if there is no such reason.
    fn conclusion(&self, binaries: &[Binary], is_stale: bool) -> Conclusion {
        if !self.is_graded() {
            return Conclusion { text: self.not_graded_note(), exit_status: UNDECIDED };
        }

        let missing = self.tests_with(Status::NotRun);
        let ignored = if self.selection.is_practical() { 0 } else { self.tests_with(Status::Ignored).len() };
        let not_run = missing.len() + ignored;
        let evidence = Evidence {
            workspace: self.workspace,
            selection: self.selection,
            binaries,
            missing,
            has_ignored: ignored > 0,
            has_changes: !self.discarded.is_empty(),
        };

        let unclear = self.unclear_note();
        let is_complete =
            self.lab.graded().all(|test| self.status(test).earns_points() || self.is_excused(test));
        let (mut text, is_doubt) = match evidence.cause() {
            Some(cause) if cause.is_doubt() || unclear.is_empty() => {
                (cause.describe(self.workspace, self.selection, not_run), cause.is_doubt())
            }
            _ => (unclear.clone(), !unclear.is_empty()),
        };
        if is_stale {
            text.push_str(&Cause::StaleBuild.describe(self.workspace, self.selection, not_run));
        }
        Conclusion {
            text,
            exit_status: if is_doubt || is_stale { UNDECIDED } else { u8::from(!is_complete) },
        }
    }

    fn not_graded_note(&self) -> String {
        let lacks_software =
            self.tests_with(Status::Unmet).iter().any(|test| needs::is_required(&self.lab, test));
        let (reason, remedy) = if lacks_software {
            ("lack software that they need", "provide it as described above, and run")
        } else {
            ("were ignored", "include them with")
        };
        format!("\n{NOT_GRADED}: tests with points {reason}\nnext: {remedy}\n  {}\n", self.selection.pipe())
    }

    /// Names the tests whose result the output does not show clearly. The text is empty if there is none.
    fn unclear_note(&self) -> String {
        let mut text = String::new();
        for test in self.lab.graded() {
            let Some(finding) = self.results.get(&self.lab, test) else { continue };
            let doubt = match (finding.is_doubtful, finding.verdict) {
                (true, Verdict::Unclear) => "is this lab's test or another lab's, so it earned no points",
                (true, _) => "is this lab's test or another lab's; it was counted as this lab's",
                (false, Verdict::Unclear) => {
                    "passed, because the tests have printed text like a result, so it earned no points"
                }
                (false, _) => continue,
            };
            let note = format!("The output cannot tell whether {} {doubt}.", test.name);
            text += &show::wrap(&note, 0, table::width());
        }
        if text.is_empty() {
            return text;
        }
        format!("\n{text}next: without a filter or --nocapture, run\n  {}\n", self.selection.pipe())
    }
}

/// Returns the whole lab of the `selected` parts, and all others that can be loaded.
fn labs_beside(selected: &Lab, workspace: &Workspace) -> Result<Vec<Lab>> {
    let mut labs = vec![Lab::load(selected.folder.clone())?];
    let others = lab::folders(workspace)?.into_iter().filter(|folder| *folder != selected.folder);
    labs.extend(others.filter_map(|folder| Lab::load(folder).ok()));
    Ok(labs)
}

/// Reads the output of `cargo test`. A log that a Windows shell has saved may be in UTF-16.
fn read_binaries(input: impl Read, labs: &[Lab]) -> Result<Vec<Binary>> {
    let max_bytes = MAX_INPUT_MIB << 20;
    let mut bytes = Vec::new();
    let input = text::decode(input).context("cannot read stdin")?;
    input.take(max_bytes + 1).read_to_end(&mut bytes).context("cannot read stdin")?;
    ensure!(
        bytes.len() as u64 <= max_bytes,
        "the input is larger than the limit of {MAX_INPUT_MIB} MiB; next: run `cargo test` without --nocapture, or print less"
    );

    let graded: BTreeSet<&str> = labs.iter().flat_map(Lab::graded).map(|test| test.name.as_str()).collect();
    let mut transcript = Transcript::new(&graded);
    let mut has_started = false;
    for line in String::from_utf8_lossy(&bytes).lines() {
        let line = if line.contains('\x1b') { console::strip_ansi_codes(line) } else { line.into() };
        // Once a test binary runs, a test can print anything.
        has_started |= line.starts_with("running ");
        ensure!(
            has_started || !is_from_nextest(&line),
            "the input is not the output of `cargo test`, but that of nextest, so it has no points; next: use `cargo test`, as in {USAGE}"
        );
        transcript.read_line(&line);
    }

    let is_quiet = transcript.is_quiet;
    let binaries = transcript.finish();
    let names_graded_test =
        binaries.iter().flat_map(|binary| binary.tests.keys()).any(|name| graded.contains(&**name));
    if is_quiet && !names_graded_test {
        let next = if std::env::var(QUIET_VAR).is_ok_and(|value| value == "true") {
            format!("unset {QUIET_VAR}, and run `cargo test` again")
        } else {
            format!(
                "run `cargo test` without --quiet; if Cargo's configuration has `term.quiet`, set {QUIET_VAR}=false"
            )
        };
        bail!("the output does not name the tests that passed; next: {next}");
    }
    Ok(binaries)
}

/// Returns whether `line` is one with which nextest starts or ends a run, or reports a test.
fn is_from_nextest(line: &str) -> bool {
    let line = line.trim_start();
    line.starts_with("Nextest run ID ")
        || (line.starts_with("Starting ") && line.contains(" across ") && line.contains(" binar"))
        || ["PASS [", "FAIL [", "Summary ["].iter().any(|start| line.starts_with(start))
}

/// Selects those of `labs`, and of their practicals, that have a test among `results`. Fails if there are none.
fn selections_in(results: &Results, labs: Vec<Lab>) -> Result<Vec<Selection>> {
    let mut selections = Vec::new();
    for lab in labs {
        let practical = Selection::practical(&lab).ok();
        selections.push(Selection::whole(lab));
        selections.extend(practical);
    }

    selections.retain(|Selection { lab, .. }| lab.graded().any(|test| results.get(lab, test).is_some()));
    if selections.is_empty() {
        bail!(
            "the input has no result of a graded test, so the build has probably failed; next: look for a compiler error above, \
             and check that the input comes from \
             `cargo test` and not from another runner such as nextest, as in {USAGE}"
        );
    }
    Ok(selections)
}
