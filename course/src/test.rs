//! `cargo course test`: the graded tests, the points, and for each failure the broken rule.

use crate::failure::{Failure, HUNG};
use crate::graded::{Graded, Order, Report, Verdict};
use crate::lab::{Lab, Part};
use crate::limits;
use crate::standing::Standing;
use crate::workspace::Workspace;
use crate::{given, lab, show, table, tasks};
use anyhow::Result;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The command line of `test`.
#[derive(clap::Args)]
pub struct Args {
    /// The lab: `7`, `07-paxos` or `paxos`
    lab: String,
    /// Only this part, `b`
    #[arg(long, value_name = "LETTER")]
    part: Option<String>,
    /// How many seeds each simulated test tries, instead of its own number
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    seeds: Option<u64>,
    /// Before that, give given files their text back, but for what may be added to them: as grading does
    #[arg(long)]
    given: bool,
    /// How many seconds the tests may take before they are stopped [default: 600, and each test 20 times what the solution takes; with --seeds no
    /// end]
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(1..))]
    limit: Option<u64>,
}

/// How many seconds the tests of a lab may take, by default.
const LIMIT: u64 = 600;

/// How many lines of the first failure with a picture are shown, the picture included.
const FIRST: usize = 100;

/// How many lines of each other are shown, beside its rule: one picture is understood at a time.
const OTHERS: usize = 8;

/// Runs the tests and prints the points.
pub fn run(args: &Args, workspace: &Workspace) -> Result<u8> {
    let lab = lab::find(workspace, &args.lab)?;
    let part = args.part.as_deref().map(|id| lab.part(id)).transpose()?;
    if args.given {
        given::restore(workspace, &lab)?;
    }
    let mut order = Order::of_commit(workspace, &lab);
    if let Some(part) = part {
        order.tests = part.tests.iter().map(|test| test.name.as_str()).collect();
    }
    if let Some(seeds) = args.seeds {
        order.variables.push(("SIMNET_SEEDS", seeds.to_string()));
    }
    // The time for many seeds is unpredictable, so it has no default limit.
    order.limit = args.limit.or((args.seeds.is_none()).then_some(LIMIT)).map(Duration::from_secs);
    order.in_time = args.limit.is_none() && args.seeds.is_none();
    if order.tests.is_empty() {
        show::out(&format!("lab {} has no graded tests there\n", lab.folder.name));
        return Ok(0);
    }
    let (tests, took) = match order.run()? {
        Report::Ran { tests, took, .. } => (tests, took),
        Report::NotBuilt(_) => {
            show::out(&format!(
                "\n{} does not build, so no test ran. What the compiler says stands above; its first error comes first.\n",
                lab.folder.name
            ));
            return Ok(1);
        }
    };
    let standing = Standing::update(workspace, &lab, &tests)?;
    show::out(&page(&lab, part, &tests, &standing, took));
    show::out(&not_taken(&given::lost(workspace, &lab)));
    Ok(u8::from(tests.iter().any(|test| test.verdict != Verdict::Passed)))
}

/// The whole page.
fn page(lab: &Lab, part: Option<&Part>, tests: &[Graded], standing: &Standing, took: Duration) -> String {
    let mut page = format!("\n{}\n\n", lab.title());
    let parts = || lab.sheet.parts.iter().filter(|one| part.is_none_or(|only| only.id == one.id));
    let verdicts: BTreeMap<&str, &Verdict> =
        tests.iter().map(|test| (test.name.as_str(), &test.verdict)).collect();

    let untouched: BTreeSet<&str> =
        parts().filter(|part| tasks::is_untouched(lab, part)).map(|part| &*part.id).collect();
    let mut table = table::headed(&["part", "test", ">points", ""]);
    let (mut reached, mut possible) = (0, 0);
    for part in parts() {
        for (index, test) in part.tests.iter().enumerate() {
            let verdict = verdicts[test.name.as_str()];
            let points = if *verdict == Verdict::Passed { test.points } else { 0 };
            reached += points;
            possible += test.points;
            table.add_row([
                if index == 0 { part.id.to_uppercase() } else { String::new() },
                test.name.clone(),
                format!("{points}/{}", test.points),
                word(verdict, untouched.contains(&*part.id)).to_owned(),
            ]);
        }
    }
    table.add_row([
        String::new(),
        format!("{} in {}", show::count(tests.len(), "test"), limits::shown(took)),
        format!("{reached}/{possible}"),
        String::new(),
    ]);
    page.push_str(&table::text(&table));
    page.push_str(&unwritten(lab, tests));
    page.push_str(&failures(lab, tests, &untouched));
    let idle = tests.iter().filter(|test| test.verdict == Verdict::NotRun).count();
    if idle > 0 {
        let (idle, was) = (show::count(idle, "test"), if idle == 1 { "was" } else { "were" });
        page.push_str(&format!("\n{idle} {was} not run: that follows once the test above ends\n"));
    }
    page.push_str(&format!("\n{}\n", next(lab, standing)));
    page
}

/// Warns of changes that count at home only.
fn not_taken(places: &[String]) -> String {
    if places.is_empty() {
        return String::new();
    }
    let listed: String = places.iter().map(|place| format!("  {place}\n")).collect();
    let words = "warning: you have changed files that are given. Grading replaces them, so these points may count at home only. It takes your own \
                 new files, and in given ones new fields, `mod` and `use` lines. Move all else into the files that the handout names:";
    format!("\n{}{listed}", show::wrap(words, 0, table::width()))
}

fn word(verdict: &Verdict, untouched: bool) -> &'static str {
    match verdict {
        Verdict::Passed => "ok",
        Verdict::NotRun => "not run",
        Verdict::Failed(Failure { unwritten: Some(_), .. }) => "to do",
        // Code of earlier parts breaks the rules of a part that is not begun: that is no mistake yet.
        Verdict::Failed(_) | Verdict::Hung if untouched => "to do",
        Verdict::Failed(_) | Verdict::Hung => "FAIL",
    }
}

/// The unwritten tasks, each once, with the place to write it: in the order of the tests that stop there, in which `watch` asks for them.
fn unwritten(lab: &Lab, tests: &[Graded]) -> String {
    let waiting = show::grouped(tests.iter().filter_map(|test| {
        let Verdict::Failed(Failure { unwritten: Some(task), place, .. }) = &test.verdict else {
            return None;
        };
        Some(((task, place_of(lab, task).or_else(|| place.clone()).unwrap_or_default()), test))
    }));
    if waiting.is_empty() {
        return String::new();
    }
    let mut out = "\nTo do first, and how many tests stop there:\n".to_owned();
    for ((task, place), tests) in waiting {
        out.push_str(&format!("  {task}\n      {place}   {}\n", show::count(tests.len(), "test")));
    }
    out
}

/// The place of the `todo!` of a task. A simulation reports where it caught the panic, which is elsewhere.
fn place_of(lab: &Lab, task: &str) -> Option<String> {
    lab.sheet.student_files.iter().find_map(|file| {
        let line = lab.read(file)?.lines().position(|line| line.contains("todo!(") && line.contains(task))?;
        Some(format!("{}/{file}:{}", lab.folder.name, line + 1))
    })
}

/// The failures of parts that are begun.
fn failures(lab: &Lab, tests: &[Graded], untouched: &BTreeSet<&str>) -> String {
    let is_begun = |test: &&Graded| {
        lab.tests().any(|(part, one)| one.name == test.name && !untouched.contains(&*part.id))
    };
    let tests = || tests.iter().filter(is_begun);
    let mut out = String::new();
    let told =
        |test: &&Graded| matches!(&test.verdict, Verdict::Failed(failure) if failure.unwritten.is_none());
    let is_drawn = |test: &&Graded| matches!(&test.verdict, Verdict::Failed(failure) if failure.drawn);
    let first = tests().filter(told).find(is_drawn).or_else(|| tests().find(told));
    for test in tests() {
        let most = if first.is_some_and(|first| first.name == test.name) { FIRST } else { OTHERS };
        let Ok(graded) = lab.test(&test.name) else { continue };
        let lines = match &test.verdict {
            Verdict::Failed(failure) if failure.unwritten.is_none() => failure.rule_first(most),
            Verdict::Hung => HUNG.lines().map(str::to_owned).collect(),
            _ => continue,
        };
        out.push_str(&format!("\nFAIL {} ({})\n", test.name, lab.file_of(graded)));
        out.push_str(&show::wrap(&format!("A pass proves: {}", graded.proves), 2, table::width()));
        for line in lines {
            out.push_str(format!("  {line}").trim_end());
            out.push('\n');
        }
    }
    out
}

/// The next step: the first part that is not done.
fn next(lab: &Lab, standing: &Standing) -> String {
    match standing.next_part(lab) {
        None if !standing.is_current(lab) => {
            format!(
                "next: all tests again, since some of them ran with earlier code: cargo course test {}",
                lab.short()
            )
        }
        None => format!("all {} points; next: cargo course run {}", lab.points(), lab.short()),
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lab::Folder;

    #[test]
    fn unwritten_tasks_stand_in_the_order_of_the_tests() {
        let sheet = "number = 1\ntopic = \"x\"\ntitle = \"\"\nsummary = \"\"\nstudent_files = []\nworlds = []\npart = []\n";
        let folder = Folder::read(std::path::Path::new("01-x")).unwrap();
        let lab = Lab { folder, sheet: lab::parse(sheet).unwrap() };
        let stopped = |task: &str| Graded {
            name: String::new(),
            verdict: Verdict::Failed(Failure::read(&format!("not yet implemented: {task}"))),
            took: Duration::ZERO,
        };
        let tests = ["Part A: read", "Part A: answer", "Part A: read"].map(stopped);
        let said = unwritten(&lab, &tests);
        let told: Vec<&str> =
            said.lines().filter(|line| line.contains("Part A") || line.contains("test")).collect();
        let expected = ["  Part A: read", "         2 tests", "  Part A: answer", "         1 test"];
        assert_eq!(told[1..], expected, "{said}");
    }
}
