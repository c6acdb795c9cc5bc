//! `cargo course replay`: draws a recorded trace or the run in a handout, reruns a test with one seed, or replays a saved schedule.
//!
//! Replaying a schedule after a code change has three possible outcomes: the invariant is still violated, it
//! now holds, or the schedule no longer applies because the nodes behave differently.

use crate::handout_dir;
use crate::testing::failure::{Failure, Sections};
use crate::testing::graded::{Report, TestRun, Verdict};
use crate::testing::screen::{self, Room};
use anyhow::{Context, Result, bail};
use course_run::cargo::layout::Layout;
use course_run::lab::{self, Lab, Test};
use course_run::picture::{self, Size};
use course_run::workspace::{Workspace, files};
use course_run::{seed, show};
use simnet::page::Explained;
use simnet::text;
use simnet::trace::{Kind, Trace};
use simnet::{LabeledTrace, Scenario, Violation};
use std::collections::BTreeSet;
use std::fs;
use std::io::BufRead;
use std::path::{Path, PathBuf};

/// The arguments of `replay`.
#[derive(clap::Args)]
pub struct Args {
    /// A trace file, a scenario file, or a lab. Without --test, a lab stands for the recorded run in its handout
    #[arg(value_name = "FILE|LAB")]
    what: String,
    /// The graded test to rerun
    #[arg(long, value_name = "NAME")]
    test: Option<String>,
    /// The seed to run the test with, in decimal or as 0x…
    #[arg(long, value_name = "SEED", value_parser = seed::parse, allow_hyphen_values = true, requires = "test")]
    seed: Option<u64>,
    /// Save the shrunk failing schedule to this scenario file
    #[arg(long, value_name = "FILE", requires = "test")]
    save: Option<PathBuf>,
    /// Write the space-time diagram as SVG; for a long run, only its start and end are drawn
    #[arg(long, value_name = "FILE")]
    svg: Option<PathBuf>,
    #[command(flatten)]
    size: Size,
}

impl Args {
    /// Returns whether the command only draws an existing trace, and so needs no checkout.
    pub fn draws_a_trace(&self) -> bool {
        let path = Path::new(&self.what);
        self.test.is_none() && path.is_file() && is_trace(path).unwrap_or(true)
    }
}

/// The exit status when the changed code no longer follows a saved schedule, so that the replay cannot show
/// whether the invariant holds.
const UNDECIDED: u8 = 3;

/// Returns the command that reruns `test`, and shows all its output.
pub fn command(lab: &Lab, test: &Test) -> String {
    if lab.is_primer() {
        return format!("cargo test -p {} {}", lab.package(), test.name);
    }
    format!("cargo course replay {} --test {}", lab.short(), test.name)
}

/// Draws a trace, or reruns a test and draws the resulting trace.
pub fn run(args: &Args, workspace: &Workspace) -> Result<u8> {
    let path = PathBuf::from(&args.what);
    if path.is_file() && !is_trace(&path)? {
        return replay_scenario(args, workspace, &path);
    }
    if let Some(test) = &args.test {
        return rerun_test(args, workspace, test);
    }
    if !path.is_file() {
        if lab::find_folder(workspace, &args.what).is_ok() {
            return replay_picture(args, workspace, &lab::find(workspace, &args.what)?);
        }
        bail!(
            "`{}` is not a file; expected a trace (target/course/runs/….jsonl), a scenario (target/failures/…/….txt) or a lab; \
             next: cargo course run LAB",
            args.what
        );
    }
    let trace = picture::read(&path)?;
    let command = format!("cargo course replay {}", workspace.quoted_path(&path));
    show::out(&diagram(&trace, &args.size));
    let files = write_pages(args, workspace, &trace, &path, None, &command)?;
    show::out(&last_screen("", violation_in(&trace.trace, &path).as_ref(), &files));
    Ok(0)
}

/// Draws the recorded run behind the picture in a lab's handout. This builds nothing, so the lab may be unsolved.
fn replay_picture(args: &Args, workspace: &Workspace, lab: &Lab) -> Result<u8> {
    let path = lab.folder.path.join(handout_dir::prefix(lab)).join(handout_dir::TRACE_FILE);
    if !path.is_file() {
        bail!(
            "the handout of lab {} has no recorded run; next: cargo course replay {1} --test NAME --seed N \
             (a failing test prints the whole command), or cargo course run {1}",
            lab.folder.name,
            lab.short()
        );
    }

    let trace = picture::read(&path)?;
    show::out(&diagram(&trace, &args.size));
    show::out(
        "This is the handout's run, recorded with the reference solution. Open the page to step through it.\n",
    );
    let command = format!("cargo course replay {}", lab.short());
    let page_name = PathBuf::from(format!("{}-handout", lab.folder.name));
    show::out(&write_pages(args, workspace, &trace, &workspace.target().join(page_name), None, &command)?);
    Ok(0)
}

/// Formats the end of the output, so that `heading`, the failure and `footer` fit on the screen together.
fn last_screen(heading: &str, failure: Option<&Failure>, footer: &str) -> String {
    let Some(failure) = failure else { return format!("{footer}{heading}") };
    let more = match failure.shortest_trace() {
        Some(_) if failure.drawn => {
            "scroll up; add --lines 0 for all events, or call `ctx.note(…)` to add your own"
        }
        Some(_) => "scroll up; add --lines 0 for all events",
        None => "the whole output is above",
    };
    let footer = format!("\nmore: {more}\n{footer}");
    let room = Room::besides(&format!("{heading}\n{footer}"));
    format!("{heading}\n{}{footer}", screen::render(failure, None, room))
}

/// Returns the first violation of the trace at `path`, as a test would report it.
fn violation_in(trace: &Trace, path: &Path) -> Option<Failure> {
    let event = trace.events.iter().find(|event| event.kind == Kind::Violation)?;
    let values = event.body.as_ref()?;
    let violation =
        Violation::new(event.why.as_ref()?, values["expected"].as_str()?, values["got"].as_str()?);
    Some(Failure::read(&format!("{violation}\n  trace: {}", path.display())))
}

/// Distinguishes a trace, which starts with a JSON object, from a scenario.
fn is_trace(path: &Path) -> Result<bool> {
    if path.extension().is_some_and(|extension| extension == "jsonl") {
        return Ok(true);
    }
    let mut file = text::open(path)?;
    let begins = file.fill_buf().with_context(|| format!("could not read {}", path.display()))?;
    Ok(begins.iter().find(|byte| !byte.is_ascii_whitespace()).is_none_or(|byte| *byte == b'{'))
}

/// The result of running a test on a scenario.
struct Played {
    outcome: String,
    status: u8,
    /// The violation, if the scenario still causes one.
    failure: Option<Failure>,
}

/// Runs a test on a scenario (a saved schedule of deliveries, timers and faults) instead of on random seeds.
fn try_schedule(
    workspace: &Workspace,
    lab: &Lab,
    test: &str,
    scenario: &Path,
    trace: &Path,
) -> Result<Played> {
    let absolute =
        scenario.canonicalize().with_context(|| format!("{} does not exist", scenario.display()))?;
    let only = SingleRun { variable: "SIMNET_SCENARIO", value: absolute.display().to_string(), trace };
    match run_test(workspace, lab, test, Some(only))? {
        Verdict::Passed if trace.is_file() => {
            let outcome =
                "this schedule no longer violates the invariant: every step was replayed".to_owned();
            Ok(Played { outcome, status: 0, failure: None })
        }
        Verdict::Passed => bail!(
            "{} was not run, because its nodes differ from those that {test} creates for this seed; next: restore the \
             scenario's original `nodes` and `seed` lines",
            scenario.display()
        ),
        Verdict::Skipped(reason) => bail!("{test} cannot run on this platform: {reason}"),
        Verdict::Hung(failure) if failure.is_out_of_memory() => bail!("{test} ran out of memory"),
        Verdict::Hung(_) | Verdict::NotRun | Verdict::Unmet(_) => bail!("{test} timed out"),
        Verdict::Failed(failure) => match (failure.deviation(), &failure.rule) {
            (Some(lines), _) => {
                let outcome =
                    "this schedule no longer applies: the nodes behave differently, starting at this step";
                Ok(Played {
                    outcome: format!("{outcome}\n{}", lines.join("\n")),
                    status: UNDECIDED,
                    failure: None,
                })
            }
            (None, Some(_)) => {
                let outcome = "this schedule still violates the invariant".to_owned();
                Ok(Played { outcome, status: 1, failure: Some(failure) })
            }
            (None, None) => {
                bail!("{test} failed without reporting a violation:\n{}", failure.rule_first(20).join("\n"))
            }
        },
    }
}

/// One of the runs of a test.
struct SingleRun<'a> {
    /// The environment variable that selects a seed or a scenario.
    variable: &'static str,
    value: String,
    /// The path to which the run's trace is written.
    trace: &'a Path,
}

/// Runs one graded test. `only` restricts it to a single run.
fn run_test(workspace: &Workspace, lab: &Lab, test: &str, only: Option<SingleRun<'_>>) -> Result<Verdict> {
    let mut test_run = TestRun::with_commit(workspace, lab);
    test_run.tests = BTreeSet::from([lab.test(test)?.name.as_str()]);
    if let Some(SingleRun { variable, value, trace }) = only {
        files::prepare_output_path(trace)?;
        test_run.variables.push((variable, value));
        test_run.variables.push(("SIMNET_TRACE", trace.display().to_string()));
    }
    let Report::Ran { mut tests, .. } = test_run.run()? else {
        bail!("{} does not build; see the compiler errors above", lab.folder.name)
    };
    Ok(tests.pop().context("the test did not run")?.verdict)
}

/// Reserves the path at which to record a trace called `name`.
fn trace_path(workspace: &Workspace, lab: &Lab, name: &str) -> Result<files::Reserved> {
    let path = workspace.target().join(format!("course/runs/{}-{name}.jsonl", lab.folder.name));
    files::reserve(&workspace.root, &path)
}

/// Replays the scenario file at `path`, and reports whether it still violates the invariant.
fn replay_scenario(args: &Args, workspace: &Workspace, path: &Path) -> Result<u8> {
    let text = text::read(path)?;
    let scenario = Scenario::read(&text).with_context(|| path.display().to_string())?;
    let named = |what: Option<&str>, word: &str| {
        what.map(str::to_owned).with_context(|| {
            format!(
                "{} has no `{word} …` line, which a failing test writes; a scenario without that line is run by the lab's \
                 own tests/scenarios.rs; next: cargo course explore {}",
                path.display(),
                text::quoted(path)
            )
        })
    };
    let lab = lab::find(workspace, &named(scenario.lab(), "lab")?)?;
    let test = named(args.test.as_deref().or(scenario.test()), "test")?;
    let name = path.file_stem().unwrap_or(path.as_os_str()).to_string_lossy().into_owned();
    let trace = trace_path(workspace, &lab, &format!("{name}-schedule"))?;
    let Played { outcome, status, failure } = try_schedule(workspace, &lab, &test, path, &trace)?;
    if let Some(Sections { earlier, .. }) = failure.as_ref().map(Failure::sections)
        && !earlier.is_empty()
    {
        show::out(&format!("\nPrinted in this run:\n{}\n", earlier.join("\n")));
    }
    let mut files = String::new();
    if trace.is_file() {
        let recorded = picture::read(&trace)?;
        show::out(&diagram(&recorded, &args.size));
        let command = format!("cargo course replay {}", workspace.quoted_path(path));
        files = write_pages(args, workspace, &recorded, &trace, Some(&test), &command)?;
    }
    show::out(&last_screen(&format!("\n{}: {outcome}\n", workspace.shown(path)), failure.as_ref(), &files));
    Ok(status)
}

/// Formats a trace's space-time diagram, followed by its event count and commit.
fn diagram(labeled: &LabeledTrace, size: &Size) -> String {
    let trace = &labeled.trace;
    let commit = &trace.header.commit;
    let commit = if commit.is_empty() { String::new() } else { format!(", commit {commit}") };
    format!("\n{}\n{}{commit}\n", picture::draw(labeled, size), show::count(trace.events.len(), "event"))
}

/// Writes the HTML viewer for a trace, and the SVG diagram if requested. Returns lines with their paths.
///
/// The viewer goes into `target/course/runs`, or next to the trace when there is no checkout.
fn write_pages(
    args: &Args,
    workspace: &Workspace,
    trace: &LabeledTrace,
    path: &Path,
    test: Option<&str>,
    command: &str,
) -> Result<String> {
    let next_to_trace = path.with_extension("html");
    let page = match next_to_trace.file_name() {
        Some(name) if workspace.has_sources() => workspace.target().join("course/runs").join(name),
        _ => next_to_trace,
    };
    let run = Explained::of_labeled(trace).replayed_by(command);
    let run = if let Some(test) = test { run.in_test(test) } else { run };
    picture::write_page(&run, &page)?;
    let page = workspace.shown(&page);
    let svg = match &args.svg {
        Some(file) => picture::write_svg(trace, None, file, workspace)
            .with_context(|| format!("only the page {page} was written"))?,
        None => String::new(),
    };
    Ok(format!("page: {page}\n{svg}"))
}

/// Reruns the test `name`, with only the seed from `--seed` if one is given.
fn rerun_test(args: &Args, workspace: &Workspace, name: &str) -> Result<u8> {
    if args.svg.is_some() && args.seed.is_none() {
        bail!("--svg draws one run of a test; add --seed N, with the seed that the failing test printed");
    }
    let lab = lab::find(workspace, &args.what)?;
    let trace = args.seed.map(|seed| trace_path(workspace, &lab, &format!("{name}-{seed}"))).transpose()?;
    let only = match (args.seed, trace.as_deref()) {
        (Some(seed), Some(trace)) => {
            Some(SingleRun { variable: "SIMNET_SEED", value: seed.to_string(), trace })
        }
        _ => None,
    };
    let verdict = run_test(workspace, &lab, name, only)?;

    let written_trace = trace.filter(|path| path.is_file());
    let outcome = describe_verdict(name, &verdict)?;
    let mut heading = match args.seed {
        Some(seed) => format!("\n{name} with seed {seed}: {outcome}\n"),
        None => format!("\n{name}: {outcome}\n"),
    };
    let mut failure = verdict.failure();
    let mut page = String::new();
    if let (Some(path), Some(seed)) = (written_trace, args.seed) {
        page.push_str(&format!("\nThe whole run of seed {seed}:\n"));
        let trace = picture::read(&path)?;
        page.push_str(&diagram(&trace, &args.size));
        page.push_str(&format!("trace: {}\n", workspace.shown(&path)));
        let command = format!("cargo course replay {} --test {name} --seed {seed}", lab.short());
        page.push_str(&write_pages(args, workspace, &trace, &path, Some(name), &command)?);
    } else if args.seed.is_some() {
        page.push_str("\nno trace was written: this test does not use the simulator, or failed before the simulation started\n");
    }

    let mut status = u8::from(verdict != Verdict::Passed);
    // The seed passes, so also replay the schedule that was saved when it failed.
    if let (Verdict::Passed, Some(seed)) = (&verdict, args.seed)
        && let failures = Layout::of(&workspace.root, None).build.join("failures")
        && let saved = failures.join(lab.file(&format!("{name}-{seed}.txt")))
        && saved.is_file()
    {
        let trace = trace_path(workspace, &lab, &format!("{name}-{seed}-schedule"))?;
        let played = try_schedule(workspace, &lab, name, &saved, &trace)?;
        heading.push_str(&format!(
            "{}, saved when this seed failed: {}\n",
            workspace.shown(&saved),
            played.outcome
        ));
        // The seed itself passed, so fail only if the saved schedule still violates the invariant, and not if
        // the changed code no longer follows it.
        status = u8::from(played.status == 1);
        failure = played.failure;
    }
    if let Some(failure) = &failure {
        page.push_str(&whole_output(failure, &args.size));
    }
    show::out(&page);
    show::out(&last_screen(&heading, failure.as_ref(), ""));
    if let Some(file) = &args.save {
        show::out(&save(&verdict, file)?);
    }
    Ok(status)
}

/// Describes the result of rerunning the test `name`. Fails if the test was skipped.
fn describe_verdict(name: &str, verdict: &Verdict) -> Result<&'static str> {
    Ok(match verdict {
        Verdict::Passed => "ok, no invariant is violated",
        Verdict::Skipped(reason) => bail!("{name} cannot run on this platform: {reason}"),
        Verdict::Hung(failure) if failure.is_out_of_memory() => "out of memory",
        Verdict::Hung(_) | Verdict::NotRun | Verdict::Unmet(_) => "timed out",
        Verdict::Failed(Failure { unwritten: Some(_), .. }) => "a task is not implemented yet",
        Verdict::Failed(Failure { rule: Some(_), .. }) => "the invariant is still violated",
        Verdict::Failed(_) => "the test still fails",
    })
}

/// Formats all that the last screen may lack of a failure: its prints, its report, and the diagram of its shrunk run.
fn whole_output(failure: &Failure, size: &Size) -> String {
    let mut page = String::new();
    for (printed, run) in failure.prints.iter().zip(["whole", "shrunk"]) {
        if !printed.is_empty() {
            page.push_str(&format!("\nPrinted in the {run} run:\n{printed}\n"));
        }
    }

    let report = failure.rule_lines();
    if let Some(path) = report.iter().find_map(|line| line.strip_prefix("  shortened: "))
        && let Ok(trace) = picture::read(Path::new(path))
    {
        let summary = failure.text.lines().find(|line| line.starts_with("A shorter run")).unwrap_or_default();
        page.push_str(&format!("\n{}\n\n{summary}\n{}", report.join("\n"), diagram(&trace, size)));
    } else {
        page.push_str(&format!("\n{}\n", failure.rule_first(usize::MAX).join("\n")));
    }
    page
}

/// Copies the scenario that a failing test wrote to `file`.
fn save(verdict: &Verdict, file: &Path) -> Result<String> {
    let Verdict::Failed(failure) = verdict else {
        bail!(
            "nothing was saved, because the test passes; next: pass a failing seed, or copy the scenario that an earlier failure wrote"
        );
    };
    let scenario = failure.scenario().context(
        "nothing was saved, because the test wrote no scenario (a liveness violation has none); next: use the seed to reproduce it",
    )?;
    files::create_dir(file.parent().unwrap_or(file))?;
    fs::copy(scenario, file).with_context(|| format!("could not copy {scenario} to {}", file.display()))?;
    Ok(format!("saved: {}\n", file.display()))
}
