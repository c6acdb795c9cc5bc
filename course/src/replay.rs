//! `cargo course replay`: draws a recorded run again, runs one seed of one test again, or tries a schedule that broke a rule again.
//!
//! After a change there are three answers: the rule is still broken; it is not broken any more; or the schedule does not apply, because the processes
//! behave differently now.

use crate::graded::{Order, Report, Verdict};
use crate::lab::Lab;
use crate::picture::Size;
use crate::workspace::{Workspace, files};
use crate::{lab, picture, seed, show};
use anyhow::{Context, Result, bail};
use simnet::Scenario;
use simnet::page::Explained;
use simnet::text;
use simnet::trace::Trace;
use std::collections::BTreeSet;
use std::fs;
use std::io::BufRead;
use std::path::{Path, PathBuf};

/// The command line of `replay`.
#[derive(clap::Args)]
pub struct Args {
    /// A trace, a scenario, or with --test a lab
    #[arg(value_name = "FILE|LAB")]
    what: String,
    /// The graded test to run again
    #[arg(long, value_name = "NAME")]
    test: Option<String>,
    /// The seed to run it with, decimal or 0x…
    #[arg(long, value_name = "SEED", value_parser = seed::parse, allow_hyphen_values = true, requires = "test")]
    seed: Option<u64>,
    /// Where to save the shortest schedule that breaks the rule, as a scenario
    #[arg(long, value_name = "FILE", requires = "test")]
    save: Option<PathBuf>,
    /// Write the run as a picture for a browser or a document; of a long run, its beginning and its end
    #[arg(long, value_name = "FILE")]
    svg: Option<PathBuf>,
    #[command(flatten)]
    size: Size,
}

impl Args {
    /// Whether a recorded run is drawn, and nothing is run.
    pub fn draws_a_trace(&self) -> bool {
        let path = Path::new(&self.what);
        self.test.is_none() && path.is_file() && is_trace(path).unwrap_or(true)
    }
}

/// Exit status: the schedule does not apply, so the rule may hold or not.
const UNDECIDED: u8 = 3;

/// Draws a trace, or runs a test again and draws its run.
pub fn run(args: &Args, workspace: &Workspace) -> Result<u8> {
    let path = PathBuf::from(&args.what);
    if path.is_file() && !is_trace(&path)? {
        return scheduled(args, workspace, &path);
    }
    if let Some(test) = &args.test {
        return again(args, workspace, test);
    }
    if !path.is_file() {
        if let Ok(lab) = lab::find_folder(workspace, &args.what) {
            bail!(
                "read the lab {} without a test, expected: cargo course replay {:02} --test NAME --seed N (a failing test \
                 prints the whole command)",
                lab.name,
                lab.number
            );
        }
        bail!(
            "read `{}`, expected a trace (target/course/runs/….jsonl), a scenario (target/failures/…/….txt) or a lab with \
             --test; next: cargo course run LAB",
            args.what
        );
    }
    let trace = picture::read(&path)?;
    let command = format!("cargo course replay {}", workspace.word(&path));
    show::out(&drawn(&trace, &args.size));
    show::out(&written(args, workspace, &trace, &path, None, &command)?);
    Ok(0)
}

/// Whether a file is a trace: its first line is JSON. A scenario is not.
fn is_trace(path: &Path) -> Result<bool> {
    if path.extension().is_some_and(|extension| extension == "jsonl") {
        return Ok(true);
    }
    let mut file = text::open(path)?;
    let begins = file.fill_buf().with_context(|| format!("{} cannot be read", path.display()))?;
    Ok(begins.iter().find(|byte| !byte.is_ascii_whitespace()).is_none_or(|byte| *byte == b'{'))
}

/// Runs a scenario in the place of the seeds of its test. Returns the answer as text, and as an exit status.
fn try_schedule(
    workspace: &Workspace,
    lab: &Lab,
    test: &str,
    scenario: &Path,
    trace: &Path,
) -> Result<(String, u8)> {
    let absolute = scenario.canonicalize().with_context(|| format!("{} is not there", scenario.display()))?;
    match run_test(workspace, lab, test, Some((("SIMNET_SCENARIO", absolute.display().to_string()), trace)))?
    {
        Verdict::Passed if trace.is_file() => {
            Ok(("this schedule no longer breaks the rule: every step was taken".to_owned(), 0))
        }
        Verdict::Passed => bail!(
            "{} was not run: its nodes are not those that {test} has under its seed; next: leave `nodes` and `seed` as they \
             were written",
            scenario.display()
        ),
        Verdict::Hung | Verdict::NotRun => bail!("{test} did not end"),
        Verdict::Failed(failure) => match (failure.deviation(), &failure.rule) {
            (Some(lines), _) => {
                let said = "this schedule no longer applies: the processes do something else now, first here";
                Ok((format!("{said}\n{}", lines.join("\n")), UNDECIDED))
            }
            (None, Some(_)) => {
                Ok((format!("this schedule still breaks the rule\n\n{}", failure.rule_lines().join("\n")), 1))
            }
            (None, None) => {
                bail!("{test} fails without a broken rule:\n{}", failure.rule_first(20).join("\n"))
            }
        },
    }
}

/// Runs one test: all of its runs, or only the one that a variable chooses, with the path for its trace.
fn run_test(
    workspace: &Workspace,
    lab: &Lab,
    test: &str,
    only: Option<((&str, String), &Path)>,
) -> Result<Verdict> {
    let mut order = Order::of_commit(workspace, lab);
    order.tests = BTreeSet::from([lab.test(test)?.name.as_str()]);
    if let Some((variable, trace)) = only {
        files::make_room(trace)?;
        order.variables.extend([variable, ("SIMNET_TRACE", trace.display().to_string())]);
    }
    let Report::Ran { mut tests, .. } = order.run()? else {
        bail!("{} does not build; what the compiler says stands above", lab.folder.name)
    };
    Ok(tests.pop().context("the test did not run")?.verdict)
}

/// The path for the trace of a run of this lab.
fn trace_path(workspace: &Workspace, lab: &Lab, name: &str) -> PathBuf {
    workspace.target().join(format!("course/runs/{}-{name}.jsonl", lab.folder.name))
}

/// Reports whether a schedule still breaks its rule.
fn scheduled(args: &Args, workspace: &Workspace, path: &Path) -> Result<u8> {
    let text = text::read(path)?;
    let scenario = Scenario::read(&text).with_context(|| path.display().to_string())?;
    let named = |what: Option<&str>, word: &str| {
        what.map(str::to_owned).with_context(|| {
            format!(
                "{} has no line `{word} …`, expected the one that a failing test wrote; a scenario without it is run by a test \
                 of the lab's own (tests/scenarios.rs)",
                path.display()
            )
        })
    };
    let lab = lab::find(workspace, &named(scenario.lab(), "lab")?)?;
    let test = named(args.test.as_deref().or(scenario.test()), "test")?;
    let name = path.file_stem().unwrap_or(path.as_os_str()).to_string_lossy().into_owned();
    let trace = trace_path(workspace, &lab, &format!("{name}-schedule"));
    let (said, status) = try_schedule(workspace, &lab, &test, path, &trace)?;
    show::out(&format!("\n{}: {said}\n", workspace.shown(path)));
    if trace.is_file() {
        let recorded = picture::read(&trace)?;
        show::out(&drawn(&recorded, &args.size));
        let command = format!("cargo course replay {}", workspace.word(path));
        show::out(&written(args, workspace, &recorded, &trace, Some(&test), &command)?);
    }
    Ok(status)
}

/// A trace's picture, with the header as its title, and the facts that the title omits.
fn drawn(trace: &Trace, size: &Size) -> String {
    let commit = &trace.header.commit;
    let commit = if commit.is_empty() { String::new() } else { format!(", commit {commit}") };
    format!(
        "\n{}\n{}, {}{commit}\n",
        picture::draw(trace, size),
        show::count(trace.header.nodes.len(), "node"),
        show::count(trace.events.len(), "event"),
    )
}

/// Writes the page of a trace to the tool's folder, or beside the trace where there is none, and the requested picture. Reports their paths.
fn written(
    args: &Args,
    workspace: &Workspace,
    trace: &Trace,
    path: &Path,
    test: Option<&str>,
    command: &str,
) -> Result<String> {
    let beside = path.with_extension("html");
    let page = match beside.file_name() {
        Some(name) if workspace.has_sources() => workspace.target().join("course/runs").join(name),
        _ => beside,
    };
    let run = Explained::of(trace).replayed_by(command);
    let run = if let Some(test) = test { run.in_test(test) } else { run };
    picture::write_page(&run, &page)?;
    let page = workspace.shown(&page);
    let svg = args.svg.as_ref().map(|file| picture::write_svg(trace, None, file, workspace)).transpose();
    let svg = svg.with_context(|| format!("only the page {page} was written"))?;
    Ok(format!("page: {page}\n{}", svg.unwrap_or_default()))
}

fn again(args: &Args, workspace: &Workspace, name: &str) -> Result<u8> {
    if args.svg.is_some() && args.seed.is_none() {
        bail!("--svg draws one run of a test; add --seed N, which the failing test has printed");
    }
    let lab = lab::find(workspace, &args.what)?;
    let trace = args.seed.map(|seed| trace_path(workspace, &lab, &format!("{name}-{seed}")));
    let variable = args.seed.map(|seed| ("SIMNET_SEED", seed.to_string()));
    let verdict = run_test(workspace, &lab, name, variable.zip(trace.as_deref()))?;
    let with = args.seed.map(|seed| format!(" with seed {seed}")).unwrap_or_default();
    let trace = trace.filter(|path| path.is_file());
    let mut page = match &verdict {
        Verdict::Passed => format!("\n{name}{with}: ok, no rule is broken\n"),
        Verdict::Hung | Verdict::NotRun => format!("\n{name}{with}: it did not end\n"),
        Verdict::Failed(failure) => {
            let what = match (&failure.unwritten, &failure.rule) {
                (Some(_), _) => "it is not written yet",
                (None, Some(_)) => "the rule is still broken",
                (None, None) => "it still fails",
            };
            let rule = failure.rule_lines();
            // The picture of the whole trace follows; the test's own would be a second one.
            let lines = if trace.is_some() && !rule.is_empty() {
                rule.join("\n")
            } else {
                failure.rule_first(usize::MAX).join("\n")
            };
            format!("\n{name}{with}: {what}\n\n{lines}\n")
        }
    };
    if let (Some(path), Some(seed)) = (trace, args.seed) {
        let trace = picture::read(&path)?;
        page.push_str(&drawn(&trace, &args.size));
        page.push_str(&format!("trace: {}\n", workspace.shown(&path)));
        let command = format!("cargo course replay {} --test {name} --seed {seed}", lab.short());
        page.push_str(&written(args, workspace, &trace, &path, Some(name), &command)?);
    } else if args.seed.is_some() {
        page.push_str("\nno trace was written: this test does not simulate, or stopped before it began to\n");
    }
    let mut status = u8::from(verdict != Verdict::Passed);
    // The schedule that was kept when this seed failed.
    if let (Verdict::Passed, Some(seed)) = (&verdict, args.seed)
        && let kept = workspace.target().join("failures").join(lab.file(&format!("{name}-{seed}.txt")))
        && kept.is_file()
    {
        let trace = trace_path(workspace, &lab, &format!("{name}-{seed}-schedule"));
        let (said, schedules) = try_schedule(workspace, &lab, name, &kept, &trace)?;
        page.push_str(&format!("{}, kept when this seed failed: {said}\n", workspace.shown(&kept)));
        // A schedule that no longer applies is no failure: the seed itself has passed.
        status = u8::from(schedules == 1);
    }
    show::out(&page);
    if let Some(file) = &args.save {
        show::out(&save(&verdict, file)?);
    }
    Ok(status)
}

/// Saves the schedule that a failing test has written.
fn save(verdict: &Verdict, file: &Path) -> Result<String> {
    let Verdict::Failed(failure) = verdict else {
        bail!(
            "nothing is saved: the test passes; next: name a seed that fails, or keep the scenario that an earlier failure wrote"
        );
    };
    let scenario = failure.scenario().context(
        "nothing is saved: no schedule alone breaks this rule, it asks for something to happen in the end; next: keep the seed",
    )?;
    files::make(file.parent().unwrap_or(file))?;
    fs::copy(scenario, file).with_context(|| format!("{scenario} cannot be copied to {}", file.display()))?;
    Ok(format!("saved: {}\n", file.display()))
}
