//! `cargo course bugs --generated`: finds gaps in a lab's graded tests by mutating its tasks.
//!
//! All mutants are compiled into one build. A baseline run without a mutant records which tests reach each
//! mutant. Each mutant then runs only those tests, the fastest first, until one fails.
//!
//! The labs of the main sequence are held to a stricter standard. They also get the mutants that replace an operator or
//! a method, and only the tests up to a mutant's own part count, because a path may leave the later parts ungraded.

mod build;
mod confusions;
mod effects;
pub mod equivalent;
pub mod mutant;
mod report;
pub mod switch;

use crate::scoring::graded::{Graded, TestRun, Verdict};
use crate::scoring::times;
use crate::teach::bugs::{self, Args};
use crate::tree;
use crate::workspace::paths;
use anyhow::{Result, bail, ensure};
use course_run::cargo::Built;
use course_run::lab::{Lab, Part, Test};
use course_run::workspace::{Workspace, files};
use course_run::{running, show};
use mutant::{Kind, Mutant};
use report::{Outcome, Report, Trial};
use simnet::text::warn;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

/// How a test behaves without a mutant.
struct Baseline<'a> {
    /// The ID of the test's part.
    part: &'a str,
    test: &'a Test,
    took: Duration,
    /// The indices of the mutants that could change the test's run.
    reached: BTreeSet<usize>,
}

/// Runs single tests of the build that contains the mutants.
struct Runner<'a> {
    settings: TestRun<'a>,
    built: Built,
}

/// Tests the selected mutants. Returns exit status 1 if one survives without a reason, or if a reason is stale.
pub fn run(args: &Args, workspace: &Workspace, lab: &Lab) -> Result<u8> {
    let reasons = equivalent::read(lab)?;
    let is_main = paths::main_sequence(workspace)?.contains(&lab.folder.number);
    let mut mutants = all_mutants(lab)?;
    if !is_main {
        mutants.retain(|mutant| mutant.kind != Kind::Replace);
    }
    ensure!(!mutants.is_empty(), "the tasks of {} contain nothing to mutate", lab.folder.name);
    let mut stale = unknown_names(reasons.clone(), &mutants);

    let all_labs = workspace.target().join("bugs/generated");
    let base = all_labs.join(&lab.folder.name);
    let _lock = bugs::lock(&base, "bugs --generated")?;
    let survivors_file = all_labs.join(format!("{}.json", lab.folder.name));
    let earlier: Option<BTreeSet<String>> = files::read_json(&survivors_file);
    if args.survivors {
        let Some(earlier) = &earlier else {
            bail!("no earlier run has left survivors; next: cargo course bugs {} --generated", lab.short())
        };
        mutants.retain(|mutant| earlier.contains(&mutant.id()) && !reasons.contains_key(&mutant.name()));
    } else if !args.only.is_empty() {
        if let Some(id) = args.only.iter().find(|id| !mutants.iter().any(|mutant| mutant.id() == **id)) {
            bail!("unknown mutant `{id}` in --only; expected one of:{}", listing(&mutants));
        }
        mutants.retain(|mutant| args.only.contains(&mutant.id()));
    }

    let mut trials = if mutants.is_empty() {
        Vec::new()
    } else {
        try_all(args, workspace, lab, &mutants, &base, is_main)?
    };
    let mut survivors = earlier.unwrap_or_default();
    for trial in &mut trials {
        if matches!(trial.outcome, Outcome::Survived | Outcome::Hung) {
            survivors.insert(trial.id.clone());
        } else {
            survivors.remove(&trial.id);
        }
        if reasons.contains_key(&trial.name) {
            if trial.outcome == Outcome::Survived {
                trial.outcome = Outcome::Equivalent;
            } else {
                stale.push(trial.name.clone());
            }
        }
    }
    files::write(&survivors_file, serde_json::to_string(&survivors)?)?;

    let report = Report { mutants: trials, stale };
    show::out(&if args.json { serde_json::to_string(&report)? + "\n" } else { report.text(lab) });
    Ok(u8::from(!report.is_ok()))
}

/// Returns the names in a lab's `equivalent.toml` that belong to no mutant.
pub fn unknown_equivalents(lab: &Lab) -> Result<Vec<String>> {
    let reasons = equivalent::read(lab)?;
    if reasons.is_empty() {
        return Ok(Vec::new());
    }
    Ok(unknown_names(reasons, &all_mutants(lab)?))
}

/// Returns the names in `reasons` that belong to none of `mutants`.
fn unknown_names(mut reasons: BTreeMap<String, String>, mutants: &[Mutant]) -> Vec<String> {
    for mutant in mutants {
        reasons.remove(&mutant.name());
    }
    reasons.into_keys().collect()
}

/// Lists the identifier and the name of each mutant. Every entry starts a new line.
fn listing(mutants: &[Mutant]) -> String {
    let mut lines = String::new();
    for mutant in mutants {
        lines.push_str(&format!("\n  {} {}", mutant.id(), mutant.name()));
    }
    lines
}

fn all_mutants(lab: &Lab) -> Result<Vec<Mutant>> {
    let tree = tree::read_dir(&lab.folder.path, "src")?;
    let sources = tree::sources(&tree).map(|(path, text)| (&path["src/".len()..], text));
    mutant::in_tasks(&sources.collect::<Vec<_>>())
}

/// Builds and tests `mutants` in the scratch directory `base`. `is_main` is whether `lab` is in the main sequence.
fn try_all(
    args: &Args,
    workspace: &Workspace,
    lab: &Lab,
    mutants: &[Mutant],
    base: &Path,
    is_main: bool,
) -> Result<Vec<Trial>> {
    let root = base.join("ws");
    let (built, invalid) = build::tests(workspace, lab, mutants, &root, &base.join("target"))?;
    let mut variables = Vec::new();
    if let Some(seeds) = args.seeds {
        variables.push(("SIMNET_SEEDS", seeds.to_string()));
    }
    let runner =
        Runner { settings: TestRun { variables, isolated: true, ..TestRun::all(&root, lab) }, built };
    let workers = vec![(); args.jobs as usize];

    warn(format_args!("{:>12} the reference solution", "Testing"));
    let mut tests: Vec<(&Part, &Test)> = lab.tests().collect();
    tests.retain(|(part, _)| mutants.iter().any(|mutant| part_counts(&part.id, mutant, is_main)));
    let limit = Duration::from_secs(args.limit);
    let mut baselines =
        running::parallel_map(&workers, &tests, |(), (part, test)| runner.baseline(part, test, limit))?;
    baselines.sort_by_key(|baseline| baseline.took);

    let indices: Vec<usize> = (0..mutants.len()).collect();
    running::parallel_map(&workers, &indices, |(), &index| {
        let mutant = &mutants[index];
        let reaching: Vec<_> = baselines
            .iter()
            .filter(|test| test.reached.contains(&index) && part_counts(test.part, mutant, is_main))
            .collect();
        let (outcome, test) = if invalid.contains(&index) {
            (Outcome::Invalid, None)
        } else {
            runner.try_mutant(index, &reaching)?
        };
        if matches!(outcome, Outcome::Survived | Outcome::Hung) {
            let result = if outcome == Outcome::Hung { "hung" } else { "passed" };
            warn(format_args!(
                "{:>12} {} {result}: {}",
                format!("{}/{}", index + 1, mutants.len()),
                mutant.id(),
                mutant.name()
            ));
        }
        Ok(Trial {
            id: mutant.id(),
            name: mutant.name(),
            file: lab.file(&format!("src/{}", mutant.file)),
            line: mutant.line,
            function: mutant.function.clone(),
            change: mutant.change.clone(),
            outcome,
            test,
            reached_by: reaching.len(),
            is_open_design: mutant.is_open_design,
        })
    })
}

/// Returns whether the tests of the part with the ID `part` may catch `mutant`.
fn part_counts(part: &str, mutant: &Mutant, is_main: bool) -> bool {
    match &mutant.part {
        Some(own_part) if is_main => part <= own_part.as_str(),
        _ => true,
    }
}

impl<'a> Runner<'a> {
    fn run(&self, test: &Test, variable: (&'a str, String), limit: Duration) -> Result<Graded> {
        let mut settings = TestRun { limit: Some(limit), ..self.settings.clone() };
        settings.variables.push(variable);
        settings.run_one(&self.built.program("test", &test.file)?, test)
    }

    fn baseline<'t>(&self, part: &'t Part, test: &'t Test, limit: Duration) -> Result<Baseline<'t>> {
        let log = tempfile::NamedTempFile::new()?;
        let graded = self.run(test, (switch::REACHED, log.path().display().to_string()), limit)?;
        if let Some(failure) = graded.verdict.failure() {
            bail!(
                "the reference solution fails {}, so mutants cannot be tested; next: cargo course test {}\n{}",
                test.name,
                self.settings.lab.short(),
                failure.text
            );
        }
        let reached = files::read(log.path())?.lines().map(str::parse).collect::<Result<_, _>>()?;
        Ok(Baseline { part: &part.id, test, took: graded.took, reached })
    }

    /// Runs `tests` until one does not pass. Returns the outcome, and the name of that test.
    fn try_mutant(&self, index: usize, tests: &[&Baseline]) -> Result<(Outcome, Option<String>)> {
        for Baseline { test, took, .. } in tests {
            let limit = times::limit_with_wait(self.settings.lab, *took);
            let outcome = match self.run(test, (switch::ACTIVE, index.to_string()), limit)?.verdict {
                Verdict::Failed(failure) if failure.is_out_of_memory() => Outcome::Hung,
                Verdict::Failed(_) => Outcome::Caught,
                Verdict::Hung(_) => Outcome::Hung,
                Verdict::Passed | Verdict::Skipped(_) | Verdict::NotRun | Verdict::Unmet(_) => continue,
            };
            return Ok((outcome, Some(test.name.clone())));
        }
        Ok((Outcome::Survived, None))
    }
}
