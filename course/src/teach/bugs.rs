//! `cargo course bugs`: the kill matrix. Every wrong solution must be caught by the tests that its header names.

use crate::cargo::Build;
use crate::graded::{Graded, Order, Report, Verdict};
use crate::lab::{self, Lab, Light, Test};
use crate::limits::{self, Clock};
use crate::teach::bug::{self, Bug};
use crate::teach::tree::{self, Tree};
use crate::teach::{exhaustive, inner_package, manifest, prebuilt, slice};
use crate::workspace::{Workspace, files};
use crate::{running, show, table};
use anyhow::{Context, Result, bail};
use serde::Serialize;
use simnet::nearest;
use simnet::text::{self, warn};
use std::collections::BTreeSet;
use std::fs::{File, TryLockError};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The command line of `bugs`.
#[derive(clap::Args)]
pub struct Args {
    /// The lab: `7`, `07-paxos` or `paxos`
    lab: String,
    /// Only these bugs: `S3,S7`
    #[arg(long, value_name = "BUG", value_delimiter = ',')]
    only: Vec<String>,
    /// How many bugs are tried at one time, each in a copy of its own
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=64))]
    jobs: u32,
    /// How many seconds the tests of one bug may take together
    #[arg(long, value_name = "SECONDS", default_value_t = 300)]
    limit: u64,
    /// Build and run only those files of tests that have a test which the bug's header names: quicker, and the others are not asked
    #[arg(long, conflicts_with = "check")]
    named: bool,
    /// Instead of the tests, ask the lab's `check`, which explores every schedule within the bounds of the patch's header
    #[arg(long)]
    check: bool,
    /// Print the matrix as JSON
    #[arg(long)]
    json: bool,
}

/// The result for one bug.
#[derive(Default, Serialize)]
struct Trial {
    bug: String,
    title: String,
    /// Whether the result is as the header states.
    ok: bool,
    /// The deviation from the header.
    problem: Option<String>,
    /// The smallest number of seeds that a test needed.
    seeds: Option<u64>,
    /// The tests that failed, those that the header names first.
    caught_by: Vec<Catch>,
    millis: u64,
}

/// A test that caught a bug.
#[derive(Clone, Debug, Serialize)]
struct Catch {
    test: String,
    /// Whether the bug's header names it.
    named: bool,
    /// How many seeds it tried; none when it needs no seeds.
    seeds: Option<u64>,
    /// The rule that it names, or its other output.
    rule: String,
    /// Whether a signal ended its program, so that it failed without a check of its own.
    crashed: bool,
}

/// A copy of the lab to break, with the folder it is built in.
pub struct Copy<'a> {
    /// Its path.
    pub root: PathBuf,
    target: PathBuf,
    lab: &'a Lab,
    /// The files copied.
    pub tree: &'a Tree,
    /// The same without the lab's program, which would otherwise be built again for each bug.
    bare: &'a Tree,
    /// The files of tests that need the program all the same.
    uses_program: &'a BTreeSet<&'a str>,
    /// Whether only the files of the tests that headers name are built.
    named: bool,
    /// How long the tests of a bug, or its search, may take.
    pub limit: Duration,
}

/// Tries every bug and prints the matrix.
pub fn run(args: &Args, workspace: &Workspace) -> Result<u8> {
    let lab = lab::find(workspace, &args.lab)?;
    let bugs = chosen(&lab, &args.only)?;
    let mut tree = slice::read(workspace, std::slice::from_ref(&lab.folder), false)?;
    manifest::edit(&mut tree, "Cargo.toml", manifest::without_debug_information)?;
    let uses_program = uses_program(&tree, &lab);
    let mut bare = tree.clone();
    manifest::edit(&mut bare, &lab.file("Cargo.toml"), manifest::without_programs)?;
    let base = workspace.target().join("bugs");
    let copy = |index: usize| {
        let numbered = |name: &str| if index == 0 { name.to_owned() } else { format!("{name}-{index}") };
        Copy {
            root: base.join(&lab.folder.name).join(numbered("ws")),
            target: base.join(numbered("target")),
            lab: &lab,
            tree: &tree,
            bare: &bare,
            uses_program: &uses_program,
            named: args.named,
            limit: Duration::from_secs(args.limit),
        }
    };
    let copies: Vec<Copy> = (0..bugs.len().min(args.jobs as usize)).map(copy).collect();

    let _lock = lock(&base, "bugs")?;
    copies.iter().for_each(|copy| prebuilt::fill(workspace, &copy.target));
    warn(format_args!(
        "{:>12} the solution itself, in {} (first it is built)",
        "Testing",
        workspace.shown(&copies[0].root)
    ));
    if args.check {
        return exhaustive::run(&lab, &copies, &bugs, args.json);
    }
    for package in bugs.iter().map(Bug::inner_package).collect::<BTreeSet<_>>() {
        copies[0].check_solution(&bugs, package)?;
    }

    let clock = Clock::start();
    let trials = running::side_by_side(&copies, &bugs, |copy, bug| copy.try_bug(bug).inspect(progress))?;

    let wrong = trials.iter().filter(|trial| !trial.ok).count();
    if args.json {
        show::out(&format!("{}\n", serde_json::to_string(&trials)?));
    } else {
        let mut page = matrix(&lab, &trials);
        if args.only.is_empty() && !args.named {
            page.push_str(&idle_tests(&lab, &trials));
        }
        page.push_str(&format!(
            "\n{} of {} caught as their headers say, in {}\n",
            trials.len() - wrong,
            show::count(trials.len(), "wrong solution"),
            limits::shown(clock.elapsed())
        ));
        show::out(&page);
    }
    Ok(u8::from(wrong > 0))
}

/// The files of graded tests that start the lab's program.
pub fn uses_program<'a>(tree: &Tree, lab: &'a Lab) -> BTreeSet<&'a str> {
    let text = |file: &str| tree::text(tree, &lab.file(&format!("tests/{file}.rs"))).unwrap_or_default();
    let starts = |file: &str| text(file).contains("CARGO_BIN_EXE_");
    // A module in a folder that starts the program makes every file with that module do so.
    let modules =
        |file: &str| text(file).lines().filter_map(|line| line.strip_prefix("mod ")?.strip_suffix(';'));
    let uses = |file: &&str| starts(file) || modules(file).any(|module| starts(&format!("{module}/mod")));
    lab.test_files().into_iter().filter(uses).collect()
}

/// Locks a folder for scratch copies against a second run. The lock ends with the process, even if that is killed.
pub fn lock(folder: &Path, command: &str) -> Result<File> {
    let path = folder.join("lock");
    files::make(folder)?;
    let file = File::create(&path).with_context(|| format!("{} cannot be made", path.display()))?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => {
            bail!(
                "another `cargo course {command}` is running in {}; next: wait for it, then try again",
                folder.display()
            )
        }
        Err(TryLockError::Error(error)) => {
            Err(error).with_context(|| format!("{} cannot be locked", path.display()))
        }
    }
}

/// The requested bugs.
fn chosen(lab: &Lab, only: &[String]) -> Result<Vec<Bug>> {
    let bugs = bug::all(&lab.folder.path)?;
    if bugs.is_empty() {
        bail!(
            "{0}/bugs has no patches; expected {0}/bugs/<name>.patch (course/TEACHING.md, \"Wrong solutions\")",
            lab.folder.name
        );
    }
    for read in only {
        if !bugs.iter().any(|bug| bug.id.eq_ignore_ascii_case(read)) {
            let known: Vec<&str> = bugs.iter().map(|bug| bug.id.as_str()).collect();
            let hint = nearest::hint(read, known.iter().copied());
            bail!("read --only {read}, expected some of: {}{hint}", known.join(", "));
        }
    }
    let wanted = |bug: &Bug| only.is_empty() || only.iter().any(|read| bug.id.eq_ignore_ascii_case(read));
    Ok(bugs.into_iter().filter(wanted).collect())
}

impl Copy<'_> {
    /// The tests to run where these bugs are tried.
    fn order(&self, bugs: &[&Bug]) -> Order<'_> {
        let names: BTreeSet<&str> = bugs.iter().flat_map(|bug| &bug.caught_by).map(String::as_str).collect();
        let is_asked = |test: &&Test| !self.named || names.contains(test.name.as_str());
        let files: BTreeSet<&str> = self.lab.graded().filter(is_asked).map(|test| &*test.file).collect();
        Order {
            tests: self
                .lab
                .graded()
                .filter(|test| files.contains(&*test.file))
                .map(|test| &*test.name)
                .collect(),
            target: Some(&self.target),
            alone: true,
            limit: Some(self.limit),
            talk: false,
            ..Order::all(&self.root, self.lab)
        }
    }

    /// Writes the copy that these tests need. This also undoes the bug before.
    fn write(&self, order: &Order) -> Result<()> {
        let program = order.wanted().any(|test| self.uses_program.contains(&*test.file));
        tree::write(&self.root, if program { self.tree } else { self.bare })
    }

    /// Builds the lab's program. Not for release: that build takes longer than a search within small bounds gains by it.
    pub fn build(&self) -> Result<PathBuf> {
        Build { root: &self.root, target: Some(&self.target), talk: false }.program(self.lab, &[])
    }

    /// Runs the tests of an [inner package](Bug::inner_package), or else the graded ones.
    fn test(&self, order: &Order, package: Option<&str>) -> Result<Report> {
        match package {
            Some(package) => inner_package::test(&self.root.join(package), &self.target, self.limit),
            None => order.run(),
        }
    }

    /// Checks the solution first: a matrix is meaningful only when it passes.
    fn check_solution(&self, bugs: &[Bug], package: Option<&str>) -> Result<()> {
        let order = self.order(&bugs.iter().collect::<Vec<_>>());
        self.write(&order)?;
        let tests = match self.test(&order, package)? {
            Report::NotBuilt(errors) => bail!("the solution itself does not build:\n{errors}"),
            Report::Ran { tests, .. } => tests,
        };
        let line = |Graded { name, verdict, .. }: &Graded| match verdict {
            Verdict::Passed => String::new(),
            Verdict::Failed(failure) => format!("\n  {name}: {}", failure.headline()),
            Verdict::Hung | Verdict::NotRun => {
                format!("\n  {name}: it did not end in {}", limits::shown(self.limit))
            }
        };
        let failing: String = tests.iter().map(line).collect();
        if !failing.is_empty() {
            let next = match package {
                Some(package) => format!("cargo test --manifest-path {package}/Cargo.toml"),
                None => format!("cargo course test {}", self.lab.short()),
            };
            bail!(
                "the solution itself fails, so nothing can be learnt from wrong ones; next: {next}{failing}"
            );
        }
        Ok(())
    }

    fn try_bug(&self, bug: &Bug) -> Result<Trial> {
        let clock = Clock::start();
        let order = self.order(&[bug]);
        self.write(&order)?;
        let mut trial = Trial { bug: bug.id.clone(), title: bug.title.clone(), ..Trial::default() };
        trial.problem = match bug.apply(&self.root, false) {
            Err(error) => Some(format!("the patch does not apply: {error:#}")),
            Ok(()) => {
                match self.test(&order, bug.inner_package()).with_context(|| format!("bug {}", bug.id))? {
                    Report::NotBuilt(errors) => Some(format!("it does not build:\n{errors}")),
                    Report::Ran { tests, .. } => judge(bug, &tests, &mut trial, self.limit),
                }
            }
        };
        trial.ok = trial.problem.is_none();
        trial.millis = clock.elapsed().as_millis() as u64;
        Ok(trial)
    }
}

/// Records the tests that caught the bug, and returns any deviation from its header.
fn judge(bug: &Bug, tests: &[Graded], trial: &mut Trial, limit: Duration) -> Option<String> {
    let (mut silent, mut unsaid) = (bug.caught_by.clone(), bug.rule.as_ref());
    for Graded { name, verdict, .. } in tests {
        let Verdict::Failed(failure) = verdict else { continue };
        let (named, rule) = (bug.caught_by.contains(name), failure.headline().to_owned());
        trial.caught_by.push(Catch {
            test: name.clone(),
            named,
            seeds: failure.tried,
            rule,
            crashed: failure.crashed,
        });
        silent.retain(|test| test != name);
        unsaid.take_if(|rule| named && failure.text.contains(*rule));
    }
    // After the named ones, those that tried many seeds.
    trial.caught_by.sort_by_key(|catch| (!catch.named, catch.seeds.is_none()));
    trial.seeds = trial.caught_by.iter().filter_map(|catch| catch.seeds).min();

    let hung: Vec<&str> =
        tests.iter().filter(|test| test.verdict == Verdict::Hung).map(|test| test.name.as_str()).collect();
    if !hung.is_empty() {
        let (limit, hung) = (limits::shown(limit), hung.join(", "));
        return Some(format!("these had not ended after {limit}: {hung}; a test must fail, not hang"));
    }
    if trial.caught_by.is_empty() {
        return Some("it survives: every test passes".to_owned());
    }
    if !silent.is_empty() {
        return Some(format!("its header names tests that passed: {}", silent.join(", ")));
    }
    unsaid.map(|rule| format!("no test that its header names says \"{rule}\""))
}

/// The remark on a bug that tests have caught by crashing. The cause of a crash may be the machine, and not the bug.
fn crashes(trial: &Trial) -> String {
    let crashed: Vec<&str> =
        trial.caught_by.iter().filter(|catch| catch.crashed).map(|catch| &*catch.test).collect();
    if crashed.is_empty() {
        String::new()
    } else {
        format!("\n   CRASHED, ended by a signal: {}", crashed.join(", "))
    }
}

fn progress(trial: &Trial) {
    let took = limits::shown(Duration::from_millis(trial.millis));
    let came = match &trial.problem {
        None => format!("caught by {}", show::count(trial.caught_by.len(), "test")),
        Some(problem) => format!("WRONG: {}", problem.lines().next().unwrap_or_default()),
    };
    warn(format_args!("{:>12} {came} ({took}){}", trial.bug, crashes(trial)));
}

/// The most tests shown beyond those that the header names.
const OTHERS: usize = 3;

/// The matrix: a bug, and below it each rule that it broke, with the tests that caught it and the seeds each tried.
fn matrix(lab: &Lab, trials: &[Trial]) -> String {
    let mut page = format!("\n{}\n\n", lab.title());
    page.push_str("bug, the rule it breaks, caught by (* named in the patch), seeds tried\n");
    for trial in trials {
        page.push_str(&format!("\n{:<4} {}{}\n", trial.bug, trial.title, crashes(trial)));
        let named = trial.caught_by.iter().filter(|catch| catch.named).count();
        let shown = trial.caught_by.iter().take(named + OTHERS);
        for (rule, catches) in show::grouped(shown.map(|catch| (&catch.rule, catch))) {
            page.push_str(&(text::short(&format!("     {rule}"), table::width()) + "\n"));
            for catch in catches {
                let seeds = catch.seeds.map_or("-".to_owned(), |seeds| seeds.to_string());
                let mark = if catch.named { '*' } else { ' ' };
                page.push_str(&format!("     {mark} {:<80} {seeds:>5}\n", catch.test));
            }
        }
        let more = trial.caught_by.len().saturating_sub(named + OTHERS);
        if more > 0 {
            page.push_str(&format!("       and {}\n", show::count(more, "more test")));
        }
        if let Some(problem) = &trial.problem {
            page.push_str(&format!("   WRONG: {}\n", problem.replace('\n', "\n     ")));
        }
    }
    page
}

/// The tests that have caught no bug: each may be too weak, or no wrong solution for it exists yet. A test that is green in the starter proves that
/// the given code works, before any task is written: it needs no wrong solution.
fn idle_tests(lab: &Lab, trials: &[Trial]) -> String {
    let caught =
        |name: &str| trials.iter().flat_map(|trial| &trial.caught_by).any(|catch| catch.test == name);
    let idle = |light: Light| -> Vec<&str> {
        let tests = lab.graded().filter(|test| test.starter == light);
        tests.map(|test| test.name.as_str()).filter(|name| !caught(name)).collect()
    };
    let list = |title: &str, tests: Vec<&str>| {
        if tests.is_empty() { String::new() } else { format!("\n{title}:\n  {}\n", tests.join("\n  ")) }
    };
    list("tests that caught none of them", idle(Light::Red))
        + &list("tests of what is given, green in the starter; none of them is to catch", idle(Light::Green))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::failure::Failure;

    fn bug() -> Bug {
        let patch =
            "Bug: S1\nTitle: t\nWrong: w\nCaught-by: part_a_x\nRule: one value\n\ndiff --git a/f b/f\n";
        Bug::parse(patch, Path::new("s1.patch")).unwrap()
    }

    fn test(name: &str, verdict: Verdict) -> Graded {
        Graded { name: name.to_owned(), verdict, took: Duration::ZERO }
    }

    fn failed(text: &str) -> Verdict {
        Verdict::Failed(Failure::read(text))
    }

    fn judged(tests: &[Graded]) -> (Trial, Option<String>) {
        let mut trial = Trial::default();
        let problem = judge(&bug(), tests, &mut trial, Duration::from_secs(1));
        (trial, problem)
    }

    #[test]
    fn a_bug_is_caught_when_its_tests_fail_and_name_the_rule() {
        let (trial, problem) = judged(&[
            test("part_a_w", failed("rule broken: another\n  seed: 3 (tried 4 of 200)")),
            test("part_a_x", failed("rule broken: at most one value\n  seed: 8 (tried 9 of 200)")),
            test("part_a_y", Verdict::Passed),
        ]);
        assert_eq!(problem, None);
        assert_eq!(trial.seeds, Some(4));
        assert_eq!(trial.caught_by[0].test, "part_a_x");
        assert!(trial.caught_by[0].named && !trial.caught_by[1].named);
    }

    #[test]
    fn rule_task_or_first_line_summarises_a_failure() {
        for (text, line) in [
            ("\nassertion failed: x\n\n", "assertion failed: x"),
            ("not yet implemented: Part B: answer a Prepare\n", "Part B: answer a Prepare"),
            ("rule broken: (1) one value\n  got: two\n", "(1) one value"),
            ("", "no message"),
        ] {
            assert_eq!(Failure::read(text).headline(), line);
        }
    }

    #[test]
    fn everything_else_is_a_problem() {
        let problem = |tests: &[Graded]| judged(tests).1.unwrap();
        let passed = || test("part_a_x", Verdict::Passed);
        assert!(problem(&[passed()]).starts_with("it survives"));
        let other = problem(&[passed(), test("part_a_y", failed("rule broken: one value"))]);
        assert_eq!(other, "its header names tests that passed: part_a_x");
        let symptom = problem(&[test("part_a_x", failed("assertion failed"))]);
        assert_eq!(symptom, "no test that its header names says \"one value\"");
        let hung = problem(&[test("part_a_x", failed("one value")), test("part_a_y", Verdict::Hung)]);
        assert!(hung.contains("had not ended after 1.0 s: part_a_y"), "{hung}");
    }
}
