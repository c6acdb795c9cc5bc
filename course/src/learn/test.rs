//! `cargo course test`: runs the graded tests, and prints the score and each failure.

use crate::feedback::next_failure::View;
use crate::feedback::screen::{self, Room};
use crate::feedback::solution::SolutionReader;
use crate::feedback::{build_advice, discarded, hang};
use crate::learn::{guide, position, practical, primer, submit};
use crate::scoring::failure::{Failure, failure_heading};
use crate::scoring::graded::{Graded, Report, TestRun, Verdict};
use crate::scoring::results::LabResults;
use crate::scoring::{compiler, needs};
use crate::workspace::route::Route;
use crate::workspace::solved::Solved;
use crate::workspace::tasks::{self, Task};
use crate::workspace::{command_line, given, leftovers, own_parts, skipped};
use anyhow::Result;
use comfy_table::{ColumnConstraint, Width};
use course_run::lab::{self, Lab, Part, Test};
use course_run::workspace::Workspace;
use course_run::{limits, show};
use simnet::lab::result::table;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The arguments of `test`.
#[derive(clap::Args)]
pub struct Args {
    /// The lab: `7`, `07-paxos` or `paxos`; or `primer`
    lab: String,
    /// Run only this part, such as `b` or `practical`, or this chapter of the primer
    #[arg(long, value_name = "LETTER")]
    part: Option<String>,
    /// Try this many seeds in each simulated test instead of the test's default
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    seeds: Option<u64>,
    /// First restore the provided files as grading does, keeping only the allowed additions
    #[arg(long)]
    given: bool,
    /// The time limit for all tests, without the time in which they wait for a core [default: 600, and 20 times the reference solution's time per test; no
    /// limit with --seeds]
    #[arg(long, visible_alias = "timeout", value_name = "SECONDS", value_parser = simnet::lab::duration_flag::whole_seconds(1..))]
    limit: Option<u64>,
}

/// The default time limit for all tests of a lab.
const DEFAULT_LIMIT: Duration = Duration::from_mins(10);

/// The indentation of a failure below its heading.
const INDENT: &str = "  ";

/// The indentation of the lines below an unimplemented task.
const TASK_INDENT: &str = "      ";

/// Runs the tests and prints the score. Returns exit status 3 if a practical is not graded for lack of
/// software, and otherwise 1 if a test fails.
pub fn run(args: &Args, workspace: &Workspace, reader: SolutionReader) -> Result<u8> {
    let lab = lab::find_or_primer(workspace, &args.lab)?;
    let with_practical = lab.with_practical();
    let part = args.part.as_deref().map(|id| with_practical.part(id)).transpose()?;
    let tested = if part.is_some_and(Part::is_practical) { &with_practical } else { &lab };
    let practical = if part.is_some_and(Part::is_practical) { lab.only_practical() } else { None };
    // The provided files of a practical are those of its own package.
    let package = practical.as_ref().and_then(Lab::practical_package).unwrap_or_else(|| lab.clone());
    let route = Route::of(workspace)?;
    if args.given {
        given::restore(workspace, &package)?;
    }
    let show_timeout = |test: &Graded| show::out(&format_failure(tested, test, None));
    let mut test_run = TestRun::with_commit(workspace, tested);
    if let Some(part) = part {
        test_run.tests = part.tests.iter().map(|test| test.name.as_str()).collect();
    }
    if let Some(seeds) = args.seeds {
        test_run.variables.push(("SIMNET_SEEDS", seeds.to_string()));
    }
    test_run.set_limit(args.limit, DEFAULT_LIMIT);
    // The time needed for `--seeds` is unknown, so it disables the default limits.
    if args.seeds.is_some() && args.limit.is_none() {
        test_run.limit = None;
        test_run.limit_each_test = false;
    }
    let seeds = args.seeds.map(|seeds| format!(" --seeds {seeds}")).unwrap_or_default();
    test_run.command = Some(command_line::on_lab("test", &lab, part) + &seeds);
    test_run.on_timeout = Some(&show_timeout);
    if test_run.tests.is_empty() {
        show::out(&format!("lab {} has no graded tests to run\n", lab.folder.name));
        return Ok(0);
    }

    let (tests, took) = match test_run.run()? {
        Report::Ran { tests, took, .. } => (tests, took),
        Report::NotBuilt(errors) => {
            LabResults::record_compile_error(workspace, &lab, part)?;
            show::out(&format!(
                "\n{} does not build, so no test ran. See the compiler errors above, starting with the first.\n",
                lab.folder.name
            ));
            show::out(&build_advice::paragraph(workspace, &lab, &errors));
            show::out(&given::checksums::warning(workspace));
            return Ok(1);
        }
    };

    let results = LabResults::update(workspace, &lab, &tests)?;
    let solved = Solved::read(workspace);
    let tasks = tasks::all(&lab, reader.tasks);
    let failed = failed_tests(tested, &tests, &untouched_parts(tested, &tasks, &solved));
    // A test before the first of those may have reached a `todo!`.
    let is_fix_next =
        results.red.as_ref().is_some_and(|red| failed.first().is_some_and(|first| first.name == red.test));
    let closing = if is_fix_next || part.is_some_and(Part::is_practical) {
        String::new()
    } else {
        guide::closing(workspace, route.as_ref(), &lab, reader)
    };
    let next = match route {
        _ if lab.is_primer() => primer::next_step(&lab, part, &results),
        _ if part.is_some_and(|part| {
            part.is_practical() && part.tests.iter().any(|test| results.is_open(test))
        }) =>
        {
            format!("next: cargo course watch {} --part {} --hint", lab.short(), lab::Practical::ID)
        }
        _ if is_fix_next => {
            let part = tested.tests().find(|(_, test)| test.name == failed[0].name).map(|(part, _)| part);
            format!("next: fix this failure; then: {}{seeds}", command_line::on_lab("test", &lab, part))
        }
        Some(route) => next_on_route(workspace, &route, &lab, &tasks, &results),
        None => next(workspace, &lab, &tasks, &results),
    };
    let mut footer = not_run_note(tested, &tests);
    if let Some(practical) = &practical {
        footer.push_str(&needs::unchecked_tasks(practical, |test| results.unmet_needs(test).is_empty()));
        if failed.is_empty() {
            footer.push_str(&submit::practical_reminder(workspace, practical));
        }
    }
    footer.push_str(&format!("\n{closing}{}\n", next.trim_end()));
    let warnings = [hang::blocking_calls(tested), leftovers::warnings(tested)].concat();
    footer.push_str(&compiler::first_warning(&warnings));
    footer.push_str(&discarded::warning(workspace, &package));
    footer.push_str(&given::checksums::warning(workspace));

    show::out(&page(workspace, tested, &tasks, part, &tests, took));
    // The first failure is printed last, so that it stays on the screen.
    if let [first, others @ ..] = &failed[..] {
        for test in others {
            show::out(&format_failure(tested, test, None));
        }
        footer.insert_str(0, &advice(workspace, tested, first, &results, reader));
        show::out(&format_failure(tested, first, Some(&footer)));
    }
    show::out(&footer);
    Ok(exit_status(practical.as_ref(), &tests))
}

/// Returns whether a test of `lab` that its verdict depends on lacks software.
fn lacks_required_test(lab: &Lab, tests: &[Graded]) -> bool {
    let mut unmet = tests.iter().filter(|graded| !graded.verdict.unmet_needs().is_empty());
    unmet.any(|graded| lab.test(&graded.name).is_ok_and(|test| needs::is_required(lab, test)))
}

fn exit_status(practical: Option<&Lab>, tests: &[Graded]) -> u8 {
    let has_failure =
        tests.iter().any(|test| !test.verdict.earns_points() && test.verdict.unmet_needs().is_empty());
    match practical {
        // One failure decides a practical without points, but it does not decide a score.
        Some(practical) if has_failure && practical.points() == 0 => 1,
        Some(practical) if lacks_required_test(practical, tests) => 3,
        _ => u8::from(has_failure),
    }
}

/// Formats the score table and the unimplemented tasks.
fn page(
    workspace: &Workspace,
    lab: &Lab,
    tasks: &[Task],
    part: Option<&Part>,
    tests: &[Graded],
    took: Duration,
) -> String {
    let solved = &Solved::read(workspace);
    let parts: Vec<&Part> =
        lab.sheet.parts.iter().filter(|listed| part.is_none_or(|only| only.id == listed.id)).collect();
    let untouched = untouched_parts(lab, tasks, solved);

    let practical = part.filter(|part| part.is_practical());
    let suffix = practical.map(|part| format!(", {}", part.name())).unwrap_or_default();
    let mut page = format!("\n{}{suffix}\n\n", lab.title());
    let passed = tests.iter().filter(|test| test.verdict == Verdict::Passed).count();
    let is_graded = !lab.is_primer() && practical.is_none_or(|part| part.points() > 0);
    if !is_graded {
        page.push_str(&ungraded_tables(&parts, tests, &untouched));
        page.push_str(&format!(
            "{passed} of {} passed in {}; {} carries no points\n",
            show::count(tests.len(), "test"),
            limits::format_duration(took),
            if lab.is_primer() { "the primer" } else { "this practical" }
        ));
    } else {
        let mut tested = lab.clone();
        tested.sheet.parts = parts.iter().copied().cloned().collect();
        let own = own_parts::to_score(workspace, &tested);
        page.push_str(&score_table(&parts, &own, tests, &untouched, took));
        page.push_str(&own_parts::note_on_solved(workspace, &tested));

        let has_passed =
            |test: &Test| tests.iter().any(|ran| ran.name == test.name && ran.verdict.earns_points());
        for line in position::points_by_step(workspace, &own, has_passed) {
            page.push_str(&format!("{line}\n"));
        }
    }
    for test in tests {
        let skipped = match (&test.verdict, &test.skipped_check) {
            (Verdict::Skipped(reason), _) => {
                &format!("skipped on this platform, which costs no points here: {reason}")
            }
            (_, Some(line)) => line,
            _ => continue,
        };
        let note = format!("{} was {skipped}. Grading may still check this.", test.name);
        page.push_str(&format!("\n{}", show::wrap(&note, 0, table::width())));
    }
    page.push_str(&solved_parts_note(lab, solved, tests));
    page.push_str(&unwritten(lab, tests));
    if is_graded {
        let verb = if passed == 1 { "passes" } else { "pass" };
        page.push_str(&format!("\n{passed} of {} {verb}.\n", show::count(tests.len(), "test")));
    }
    page
}

/// Explains why some tests have not run, if that is so.
fn not_run_note(lab: &Lab, tests: &[Graded]) -> String {
    let mut page = String::new();
    let not_run = tests.iter().filter(|test| test.verdict == Verdict::NotRun).count();
    if not_run > 0 {
        let was = if not_run == 1 { "was" } else { "were" };
        let not_run = show::count(not_run, "test");
        page.push_str(&format!("\n{not_run} {was} not run, because an earlier test exceeded a limit\n"));
    }
    let advice = needs::advice(lab, "test", tests.iter().flat_map(|test| test.verdict.unmet_needs()));
    if !advice.is_empty() {
        page.push_str(&format!("\n{advice}"));
    }
    page
}

/// Returns the IDs of the parts that the student has not started. A solved part counts if it follows such a part,
/// because its tests cannot pass yet.
fn untouched_parts<'a>(lab: &'a Lab, tasks: &[Task], solved: &Solved) -> BTreeSet<&'a str> {
    let mut untouched = BTreeSet::new();
    for part in &lab.sheet.parts {
        let is_blocked = !untouched.is_empty() && solved.contains(&lab.folder.name, &part.id);
        if is_blocked || tasks::is_untouched(lab, tasks, part) {
            untouched.insert(part.id.as_str());
        }
    }
    untouched
}

/// Explains why a solved part that follows one of the student's parts does not pass, if there is such a part.
fn solved_parts_note(lab: &Lab, solved: &Solved, tests: &[Graded]) -> String {
    let is_solved = |part: &&Part| solved.contains(&lab.folder.name, &part.id);
    let mut failing = Vec::new();
    for part in lab.sheet.parts.iter().skip_while(is_solved).filter(is_solved) {
        let mut own = tests.iter().filter(|graded| part.tests.iter().any(|test| test.name == graded.name));
        if own.any(|graded| !graded.verdict.earns_points()) {
            failing.push(part.name());
        }
    }
    if failing.is_empty() {
        return String::new();
    }

    let note = format!(
        "Handed out solved: {}. The tests of a solved part also run your code of the earlier parts.",
        failing.join(", ")
    );
    format!("\n{}", show::wrap(&note, 0, table::width()))
}

/// Formats one table for each of `parts`, which carry no points. `tests` has the order of the parts' tests.
fn ungraded_tables(parts: &[&Part], tests: &[Graded], untouched: &BTreeSet<&str>) -> String {
    let mut results = tests.iter();
    let mut tables = String::new();
    for part in parts {
        let mut table = table::with_header(&[&format!("{}: {}", part.name(), part.title), ""]);
        for (test, graded) in part.tests.iter().zip(&mut results) {
            let status = status_label(&graded.verdict, untouched.contains(&*part.id));
            table.add_row([table_cell(test), status.to_owned()]);
        }
        tables.push_str(&format!("{}\n", table::text(&table)));
    }
    tables
}

/// The width that a table of scores needs for the part, the points and the status.
const OTHER_COLUMNS_WIDTH: usize = 22;

/// Formats the result of each test, with the points in the student's `own` parts and their sum. `untouched` holds the IDs
/// of the parts that are not started.
fn score_table(
    parts: &[&Part],
    own: &Lab,
    tests: &[Graded],
    untouched: &BTreeSet<&str>,
    took: Duration,
) -> String {
    let verdicts: BTreeMap<&str, &Verdict> =
        tests.iter().map(|test| (test.name.as_str(), &test.verdict)).collect();

    let mut table = table::with_header(&["part", "test", ">points", ""]);
    let mut earned = 0;
    for part in parts {
        for (index, test) in part.tests.iter().enumerate() {
            let verdict = verdicts[test.name.as_str()];
            let mut points_cell = "-".to_owned();
            if own.part(&part.id).is_ok() && verdict.unmet_needs().is_empty() {
                let points = if verdict.earns_points() { test.points } else { 0 };
                earned += points;
                points_cell = format!("{points}/{}", test.points);
            }
            table.add_row([
                if index == 0 { part_cell(part) } else { String::new() },
                table_cell(test),
                points_cell,
                status_label(verdict, untouched.contains(&*part.id)).to_owned(),
            ]);
        }
    }
    table.add_row([
        String::new(),
        format!("{} in {}", show::count(tests.len(), "test"), limits::format_duration(took)),
        if lacks_required_test(own, tests) {
            NOT_GRADED.to_owned()
        } else {
            format!("{earned}/{}", own.points())
        },
        String::new(),
    ]);

    // Keep each name in one piece if it fits, so that it can be copied. The 4 are its indent and the cell's padding.
    let longest_name = tests.iter().map(|test| test.name.len() + 4).max().unwrap_or(0);
    let width = longest_name.min(table::width().saturating_sub(OTHER_COLUMNS_WIDTH));
    if let Some(column) = table.column_mut(1) {
        column.set_constraint(ColumnConstraint::LowerBoundary(Width::Fixed(width as u16)));
    }
    table::text(&table)
}

/// Takes the place of the total in a table of scores, if a test with points could not run.
pub const NOT_GRADED: &str = "not graded";

/// Formats a part for a table of scores. A practical is the only part of its table, whose heading names it.
pub fn part_cell(part: &Part) -> String {
    if part.is_practical() { String::new() } else { part.id.to_uppercase() }
}

/// Formats a test for a table of scores: what it checks, and its name on a line of its own.
pub fn table_cell(test: &Test) -> String {
    format!("{}\n  {}", test.proves, test.name)
}

fn status_label(verdict: &Verdict, untouched: bool) -> &'static str {
    match verdict {
        Verdict::Passed => "ok",
        Verdict::Skipped(_) => "skipped",
        Verdict::NotRun | Verdict::Unmet(_) => "not run",
        Verdict::Failed(Failure { unwritten: Some(_), .. }) => "to do",
        // If the student has not started a part, its tests may fail without reaching a `todo!`. Show them as
        // "to do", not as failures.
        Verdict::Failed(_) | Verdict::Hung(_) if untouched => "to do",
        Verdict::Failed(_) | Verdict::Hung(_) => "FAIL",
    }
}

/// Lists each unimplemented task that a test reached, with its location. Tasks appear in test order, as in
/// `watch`.
fn unwritten(lab: &Lab, tests: &[Graded]) -> String {
    let waiting = show::grouped(tests.iter().filter_map(|test| {
        let Verdict::Failed(Failure { unwritten: Some(task), place, .. }) = &test.verdict else {
            return None;
        };
        let place = todo_location(lab, task).or_else(|| place.clone()).unwrap_or_default();
        Some(((task, place), test))
    }));
    if waiting.is_empty() {
        return String::new();
    }
    let mut out = "\nTasks to implement next, with the number of tests that each one blocks:\n".to_owned();
    for ((task, place), tests) in waiting {
        out.push_str(&format!("  {task}\n{TASK_INDENT}{place}   {}\n", show::count(tests.len(), "test")));
        out.push_str(&first_prints(&tests));
    }
    out
}

/// Formats the prints of the first of `tests` that has printed anything before it reached a `todo!`.
fn first_prints(tests: &[&Graded]) -> String {
    let room = Room { width: table::width().saturating_sub(TASK_INDENT.len()), height: screen::MIN_HEIGHT };
    let failures = tests.iter().filter_map(|test| test.verdict.failure());
    let prints = failures.map(|failure| screen::render_prints(&failure, room)).find(|text| !text.is_empty());
    prints.unwrap_or_default().lines().map(|line| format!("{TASK_INDENT}{line}\n")).collect()
}

/// Finds the `todo!` of a task in the source. The panic location is not used, because the simulation reports
/// where it caught the panic.
fn todo_location(lab: &Lab, task: &str) -> Option<String> {
    lab.sheet.student_files.iter().find_map(|file| {
        let line = lab.read(file)?.lines().position(|line| line.contains("todo!(") && line.contains(task))?;
        Some(format!("{}/{file}:{}", lab.folder.name, line + 1))
    })
}

/// Returns the tests that have failed in the parts that the student has started, except at a `todo!`.
fn failed_tests<'a>(lab: &Lab, tests: &'a [Graded], untouched: &BTreeSet<&str>) -> Vec<&'a Graded> {
    let mut failed = Vec::new();
    for test in tests {
        let is_started =
            lab.tests().any(|(part, listed)| listed.name == test.name && !untouched.contains(&*part.id));
        if is_started && matches!(test.verdict.failure(), Some(Failure { unwritten: None, .. })) {
            failed.push(test);
        }
    }
    failed
}

/// Formats the failure of `test`. It fills the screen above `footer`, and is short without one.
fn format_failure(lab: &Lab, test: &Graded, footer: Option<&str>) -> String {
    let (Ok(listed), Some(failure)) = (lab.test(&test.name), test.verdict.failure()) else {
        return String::new();
    };
    let heading = failure_heading(lab, listed);
    let mut room = Room::besides(&format!("{heading}{}", footer.unwrap_or_default()));
    room.width = room.width.saturating_sub(INDENT.len());
    if footer.is_none() {
        room.height = screen::MIN_HEIGHT;
    }

    let mut out = format!("\n{heading}");
    for line in screen::render(&failure, Some(&command_line::replay(lab, listed)), room).lines() {
        out.push_str(format!("{INDENT}{line}").trim_end());
        out.push('\n');
    }
    out
}

/// Formats the suspects of a failed `test` as `watch` does, and the command for a hint.
fn advice(
    workspace: &Workspace,
    lab: &Lab,
    test: &Graded,
    results: &LabResults,
    reader: SolutionReader,
) -> String {
    let Some(failure) = test.verdict.failure() else { return String::new() };
    let view = match View::of(workspace, lab, &test.name, Some(&failure), results, reader) {
        Ok(view) => view,
        // Damaged hints must not hide the results.
        Err(error) => return format!("\ncannot list the suspects: {error:#}\n"),
    };
    let hint = match view.diagnosis.tasks.first() {
        Some(task) => command_line::hint(lab, &view.tasks, task),
        None => command_line::on_lab("hint", lab, None),
    };
    let choice = if view.has_choice() { " for no. 1" } else { "" };
    let causes = hang::usual_causes(lab, &view.tasks, view.test, &view.diagnosis.tasks, &failure);
    format!("{causes}\n{}hint{choice}: {hint}\n", view.locations())
}

/// Suggests the next part that the student's path assigns in `lab`, or else the path's next step.
fn next_on_route(
    workspace: &Workspace,
    route: &Route,
    lab: &Lab,
    tasks: &[Task],
    results: &LabResults,
) -> String {
    let reached = results.without_untested_solved(workspace, &position::reached_parts(workspace, route, lab));
    let is_finished = results.next_part(&reached).is_none() && results.is_current(&reached);
    let is_route_finished = position::current(workspace, route).is_none();
    match (is_finished, is_route_finished) {
        (true, _) => position::next_step(workspace, route),
        (false, true) => {
            format!(
                "{}in this lab, {}",
                position::next_step(workspace, route),
                next(workspace, &reached, tasks, results)
            )
        }
        (false, false) => next(workspace, &reached, tasks, results),
    }
}

/// Suggests the next step, which is usually the first unfinished part.
fn next(workspace: &Workspace, lab: &Lab, tasks: &[Task], results: &LabResults) -> String {
    let lab = &results.without_untested_solved(workspace, lab);
    let rest = skipped::remove_from(workspace, lab);
    let score = own_parts::full_score(workspace, lab);
    match results.next_part(&rest) {
        None if rest.sheet.parts.len() < lab.sheet.parts.len() => "next: cargo course next".to_owned(),
        None if !results.is_current(lab) => {
            format!(
                "next: rerun all tests, because some results are from older code: cargo course test {}",
                lab.short()
            )
        }
        None => match practical::next_step(workspace, lab, results) {
            Some(step) => format!("{score}; {step}"),
            None => format!("{score}; next: cargo course run {}", lab.short()),
        },
        Some(part) if is_untested(lab, tasks, part, results) => {
            format!(
                "next: run the tests of {}, which has no `todo!` left: cargo course test {}",
                part.name(),
                lab.short()
            )
        }
        Some(part) => format!(
            "next: {} ({}), open {}; then: cargo course test {} --part {}",
            part.name(),
            part.title,
            part.files.iter().map(|file| lab.file(file)).collect::<Vec<_>>().join(", "),
            lab.short(),
            part.id
        ),
    }
}

/// Returns whether all tasks of `part` are written, but none of its tests has run.
fn is_untested(lab: &Lab, tasks: &[Task], part: &Part, results: &LabResults) -> bool {
    let has_run = part.tests.iter().any(|test| results.tests.contains_key(&test.name));
    let mut own = tasks.iter().filter(|task| task.part == part.id);
    !has_run && own.all(|task| task.location(lab).written)
}

#[cfg(test)]
mod tests {
    use super::*;
    use course_run::lab::Folder;

    #[test]
    fn unimplemented_tasks_are_listed_in_test_order() {
        let sheet = "number = 1\ntopic = \"x\"\ntitle = \"\"\nsummary = \"\"\nstudent_files = []\nworlds = []\npart = []\n";
        let folder = Folder::read(std::path::Path::new("01-x")).unwrap();
        let lab = Lab { folder, sheet: lab::parse(sheet).unwrap() };
        let stopped = |task: &str| Graded {
            skipped_check: None,
            name: String::new(),
            verdict: Verdict::Failed(Failure::read(&format!("not yet implemented: {task}"))),
            took: Duration::ZERO,
        };
        let tests = ["Part A: read", "Part A: answer", "Part A: read"].map(stopped);
        let output = unwritten(&lab, &tests);
        let lines: Vec<&str> =
            output.lines().filter(|line| line.contains("Part A") || line.contains("test")).collect();
        let expected = ["  Part A: read", "         2 tests", "  Part A: answer", "         1 test"];
        assert_eq!(lines[1..], expected, "{output}");
    }
}
