//! `cargo course watch`: runs the tests on every save, and shows the next failing test to fix.

use crate::lab::{self, Lab, Part, Test};
use crate::learn::hints::STEPS;
use crate::learn::leftovers;
use crate::learn::next_failure::View;
use crate::learn::paths::route::Route;
use crate::learn::{practical, progress};
use crate::testing::compiler;
use crate::testing::external;
use crate::testing::graded::{Graded, Report, TestRun, Verdict};
use crate::testing::results::LabResults;
use crate::workspace::{Workspace, files};
use crate::{running, show, table, terminal};
use anyhow::{Context, Result, bail};
use notify::event::{AccessKind, AccessMode, EventKind};
use notify::{RecommendedWatcher, RecursiveMode, Watcher};
use simnet::text::warn;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{BufRead, stdin, stdout};
use std::path::PathBuf;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::thread::{self, Scope};
use std::time::Duration;

/// The arguments of `watch`.
#[derive(clap::Args)]
pub struct Args {
    /// The lab: `7`, `07-paxos` or `paxos` [default: the current step of your path]
    lab: Option<String>,
    /// Run only this part, such as `b` or `practical`
    #[arg(long, value_name = "LETTER")]
    part: Option<String>,
    /// Always show this many steps of each hint
    #[arg(long, value_name = "STEPS", default_value_t = 0, num_args = 0..=1, require_equals = true, default_missing_value = "1",
          value_parser = clap::value_parser!(u8).range(0..=STEPS as i64))]
    hint: u8,
    /// The time limit for each test run
    #[arg(long, visible_alias = "timeout", value_name = "SECONDS", default_value_t = 300, value_parser = clap::value_parser!(u64).range(1..))]
    limit: u64,
    /// Poll for changes every second instead of every 3 seconds; for network drives and containers without
    /// file notifications
    #[arg(long)]
    poll: bool,
}

/// The polling interval with `--poll`.
const POLL: Duration = Duration::from_secs(1);
/// The polling interval without `--poll`. Network drives and WSL's Windows drives send no file notifications.
const SLOW_POLL: Duration = Duration::from_secs(3);

/// The maximum number of tests listed as newly passing or newly failing.
const MAX_CHANGED_LISTED: usize = 5;

const KEYS: &str = "h: hint   r: rerun   q: quit   (then press Enter)\n";

/// An input to the main loop.
enum Event {
    /// A file may have changed.
    Touched,
    /// The user typed a line.
    Input(String),
    /// The part that the student is working on has a failing test. The previously passing tests of other
    /// parts are still being rerun.
    CurrentPartFailed(Round),
    /// All tests of a round have finished.
    Ran(Result<Round>),
}

/// The results of the tests that run after one save.
struct Round {
    /// The results so far.
    report: Report,
    /// The saved results from before this round.
    before: LabResults,
}

/// Watches the lab until the user quits.
pub fn run(args: &Args, workspace: &Workspace) -> Result<u8> {
    let route = Route::of(workspace)?;
    let lab = match (&args.lab, &route) {
        (Some(name), _) => lab::find(workspace, name)?,
        (None, Some(route)) => {
            let Some(assignment) = route.current(workspace) else {
                show::out(&route.next_step(workspace));
                return Ok(0);
            };
            Lab::load(assignment.lab().folder.clone())?
        }
        (None, None) => {
            bail!("this workspace follows no path, so `watch` needs a lab, as in: cargo course watch 07")
        }
    };
    let with_practical = lab.with_practical();
    let only = args.part.as_deref().map(|id| with_practical.part(id)).transpose()?;
    let watched = match (only, &route) {
        (Some(part), _) if part.is_practical() => with_practical.clone(),
        (None, Some(route)) => route.reached_parts(workspace, &lab),
        _ => lab.clone(),
    };

    let folders = lab::with_imports(workspace, std::slice::from_ref(&lab.folder))?;
    let (events, inbox) = mpsc::channel();
    let _watcher = if args.poll { None } else { Some(watcher(&folders, &events)?) };
    forward_stdin(events.clone());
    let watch = Watch {
        args,
        workspace,
        lab: &watched,
        whole_lab: &lab,
        route: route.as_ref(),
        only,
        folders: &folders,
    };
    thread::scope(|scope| watch.run(scope, &events, &inbox))
}

/// Sends an event for every change under `folders`. Directories are watched instead of files, because many
/// editors save by replacing the file.
fn watcher(folders: &[lab::Folder], events: &Sender<Event>) -> Result<RecommendedWatcher> {
    // A practical is built inside its lab's directory.
    let mut targets = Vec::new();
    for folder in folders {
        if let Some(practical) = Lab::load(folder.clone())?.sheet.practical {
            targets.push(folder.path.join(practical.package).join("target"));
        }
    }

    let events = events.clone();
    let on_event = move |event: notify::Result<notify::Event>| {
        // Ignore reads, which builds cause constantly. Do not ignore the close after a write, because an
        // earlier event may have seen a partially written file.
        let is_read = event.as_ref().is_ok_and(|event| {
            matches!(event.kind, EventKind::Access(kind) if kind != AccessKind::Close(AccessMode::Write))
        });
        let is_build_output = event.is_ok_and(|event| {
            event.paths.iter().any(|path| targets.iter().any(|target| path.starts_with(target)))
        });
        if !is_read && !is_build_output {
            // Sending fails only when the loop has ended.
            let _ = events.send(Event::Touched);
        }
    };
    let next = "could not watch for file changes; next: rerun with --poll";
    let mut watcher = notify::recommended_watcher(on_event).context(next)?;
    for folder in folders {
        watcher.watch(&folder.path, RecursiveMode::Recursive).context(next)?;
    }
    Ok(watcher)
}

/// Forwards lines from standard input. The thread is never joined, because a blocking read cannot be
/// canceled.
fn forward_stdin(events: Sender<Event>) {
    #[allow(clippy::disallowed_methods, reason = "the keyboard is read while tests run")]
    thread::spawn(move || {
        for line in stdin().lock().lines().map_while(Result::ok) {
            if events.send(Event::Input(line)).is_err() {
                break;
            }
        }
    });
}

struct Watch<'a> {
    args: &'a Args,
    workspace: &'a Workspace,
    /// The lab, without the parts that the student's path skips or has not reached.
    lab: &'a Lab,
    /// The lab with all its parts, whose saved results must be kept.
    whole_lab: &'a Lab,
    route: Option<&'a Route>,
    only: Option<&'a Part>,
    folders: &'a [lab::Folder],
}

/// What the screen currently shows.
enum Screen {
    /// The build failed with these compiler errors.
    NotBuilt(String),
    /// The tests ran.
    Tested {
        /// The saved results, including this round.
        results: Box<LabResults>,
        /// The warnings about the student's code.
        warnings: Vec<String>,
        /// The tests that pass now and failed before.
        now_passing: Vec<String>,
        /// The tests that fail now and passed before.
        now_failing: Vec<String>,
        /// The names of the parts whose passing tests have not been rerun yet, such as `Part A`.
        old: Vec<String>,
    },
}

impl Watch<'_> {
    fn run<'scope>(
        &'scope self,
        scope: &'scope Scope<'scope, '_>,
        events: &Sender<Event>,
        inbox: &Receiver<Event>,
    ) -> Result<u8> {
        let begin = || {
            let events = events.clone();
            running::resume();
            scope.spawn(move || {
                let _ = events.send(Event::Ran(self.round(&events)));
            });
        };
        let mut files = self.files().unwrap_or_default();
        // The hint steps that are currently shown.
        let mut hint: Vec<String> = Vec::new();
        // Whether tests are running, and whether a file was saved after they started.
        let mut is_running = true;
        let mut stale = false;
        let mut screen: Option<Screen> = None;
        warn(format_args!("{:>12} lab {}; the first build may take minutes", "Watching", self.lab.short()));
        begin();
        loop {
            let event = inbox.recv_timeout(if self.args.poll { POLL } else { SLOW_POLL });
            match event {
                Ok(Event::Touched) | Err(RecvTimeoutError::Timeout) => {
                    // Compare contents, because editors also touch unchanged files. A file may be missing
                    // while an editor replaces it; another event follows when the new file exists.
                    let Ok(now) = self.files() else { continue };
                    if now == files {
                        continue;
                    }
                    files = now;
                    screen = None;
                    if is_running {
                        stale = true;
                        running::stop();
                    } else {
                        is_running = true;
                        begin();
                    }
                }
                Ok(Event::CurrentPartFailed(_)) if stale => {}
                Ok(Event::CurrentPartFailed(round)) => screen = Some(self.record_and_show(round, &mut hint)?),
                Ok(Event::Ran(_)) if stale => {
                    stale = false;
                    begin();
                }
                Ok(Event::Ran(round)) => {
                    is_running = false;
                    screen = Some(self.record_and_show(round?, &mut hint)?);
                }
                Ok(Event::Input(line)) => match (line.trim(), &screen) {
                    ("q" | "quit", _) => {
                        running::stop();
                        return Ok(0);
                    }
                    ("r" | "run", _) if !is_running => {
                        is_running = true;
                        screen = None;
                        begin();
                    }
                    ("h" | "hint", Some(screen)) => self.show(screen, &mut hint, 1)?,
                    _ if is_running => warn("the tests are still running (q: quit)"),
                    _ => show::out(KEYS),
                },
                Err(RecvTimeoutError::Disconnected) => unreachable!("this loop holds a sender too"),
            }
        }
    }

    /// Reads the current contents of all `.rs` and `.toml` files, student files and external programs. Other
    /// files are ignored, because tests create some.
    fn files(&self) -> Result<BTreeMap<PathBuf, Vec<u8>>> {
        let mut sources = BTreeMap::new();
        for lab::Folder { path, .. } in self.folders {
            for file in &files::list_recursive(path)? {
                let is_source = file.ends_with(".rs") || file.ends_with(".toml");
                if is_source
                    || self.lab.sheet.student_files.contains(file)
                    || external::contains(self.lab, file)
                {
                    sources.insert(path.join(file), fs::read(path.join(file))?);
                }
            }
        }
        Ok(sources)
    }

    /// Runs the tests of the current part, and then those of the other parts to detect regressions.
    ///
    /// If the current part passes, all other tests run. Otherwise its failure is reported immediately, and
    /// only the previously passing tests run.
    fn round(&self, events: &Sender<Event>) -> Result<Round> {
        let before = LabResults::read(self.workspace, self.lab).unwrap_or_default();
        let part = self.only.or_else(|| before.next_part(self.lab)).unwrap_or(&self.lab.sheet.parts[0]);
        let report = self.test(true, |listed, _| listed.id == part.id)?;
        let Report::Ran { tests, took, warnings } = &report else { return Ok(Round { report, before }) };
        // An infinite loop would probably hang the other tests too.
        if tests.iter().any(|test| test.verdict == Verdict::Hung) {
            return Ok(Round { report, before });
        }
        let part_passes =
            tests.iter().all(|test| test.verdict.earns_points() || matches!(test.verdict, Verdict::Unmet(_)));
        let is_next =
            |listed: &Part, test: &Test| listed.id != part.id && (part_passes || before.has_passed(test));
        if self.only.is_some() || !self.lab.tests().any(|(part, test)| is_next(part, test)) {
            return Ok(Round { report, before });
        }
        if !part_passes {
            let report = Report::Ran { tests: tests.clone(), took: *took, warnings: warnings.clone() };
            // Sending fails only when the loop has ended.
            let _ = events.send(Event::CurrentPartFailed(Round { report, before: before.clone() }));
        }
        // If a failure is already on the screen, do not print progress below it.
        let mut others = self.test(part_passes, is_next)?;
        if let Report::Ran { tests: all, took: whole, .. } = &mut others {
            all.extend(tests.iter().cloned());
            all.sort_by_key(|test| self.lab.graded().position(|listed| listed.name == test.name));
            *whole += *took;
        }
        Ok(Round { report: others, before })
    }

    fn test(&self, verbose: bool, wanted: impl Fn(&Part, &Test) -> bool) -> Result<Report> {
        let tests: BTreeSet<&str> =
            self.lab.tests().filter(|(part, test)| wanted(part, test)).map(|(_, test)| &*test.name).collect();
        let limit = Some(Duration::from_secs(self.args.limit));
        TestRun { tests, limit, verbose, ..TestRun::with_commit(self.workspace, self.lab) }.run()
    }

    /// Saves the results of a round, and shows them.
    fn record_and_show(&self, Round { report, before }: Round, hint: &mut Vec<String>) -> Result<Screen> {
        let screen = match report {
            Report::NotBuilt(errors) => Screen::NotBuilt(errors),
            Report::Ran { tests, mut warnings, .. } => {
                warnings.extend(leftovers::warnings(self.lab));
                self.record(&tests, warnings, &before)?
            }
        };
        self.show(&screen, hint, 0)?;
        Ok(screen)
    }

    fn record(&self, tests: &[Graded], warnings: Vec<String>, before: &LabResults) -> Result<Screen> {
        let mut now_passing = Vec::new();
        let mut now_failing = Vec::new();
        for test in tests.iter().filter(|test| !matches!(test.verdict, Verdict::NotRun | Verdict::Unmet(_))) {
            let Some(&passed_before) = before.tests.get(&test.name) else { continue };
            match (passed_before, test.verdict.earns_points()) {
                (false, true) => now_passing.push(test.name.clone()),
                (true, false) => now_failing.push(test.name.clone()),
                _ => {}
            }
        }

        let results = Box::new(LabResults::update(self.workspace, self.whole_lab, tests)?);
        let is_old = |test: &Test| results.has_passed(test) && !tests.iter().any(|ran| ran.name == test.name);
        let parts = self.lab.sheet.parts.iter();
        let old = parts.filter(|part| part.tests.iter().any(is_old)).map(Part::name).collect();
        Ok(Screen::Tested { results, warnings, now_passing, now_failing, old })
    }

    /// Draws the screen, revealing `more` additional hint steps. Steps that are already open stay open while
    /// their text is unchanged.
    fn show(&self, screen: &Screen, hint: &mut Vec<String>, more: usize) -> Result<()> {
        // Clear the screen on a terminal. Otherwise, separate screens with a blank line.
        let mut page = if terminal::supports_ansi(&stdout()) { "\x1b[2J\x1b[H" } else { "\n" }.to_owned();
        match screen {
            Screen::NotBuilt(errors) => page.push_str(&format!(
                "{} does not build, so no test ran:\n\n{}\n",
                self.lab.folder.name,
                compiler::first_error(errors)
            )),
            Screen::Tested { results, warnings, now_passing, now_failing, old } => {
                page.push_str(&progress::head(self.lab, results));
                if !old.is_empty() {
                    let next = if self.only.is_some() { "" } else { "; rerunning now" };
                    page.push_str(&format!("  from an earlier run: {}{next}\n", old.join(", ")));
                }
                page.push_str(&list_tests(self.lab, "now passing", now_passing));
                page.push_str(&list_tests(self.lab, "now failing", now_failing));
                if self.lab.sheet.parts.iter().any(Part::is_practical) {
                    page.push_str(&practical::unmet_needs(self.lab, results));
                }
                page.push('\n');
                let mut warning = compiler::first_warning(warnings);
                match &results.red {
                    Some(red) => {
                        let view = View::of(self.lab, &red.test, Some(&red.failure), results)?;
                        let steps = view.steps();
                        let same = steps.iter().zip(hint.iter()).take_while(|(new, old)| new == old).count();
                        let shown = (same + more).max(usize::from(self.args.hint)).min(STEPS);
                        *hint = steps[..shown].to_vec();
                        if red.failure.unwritten.is_none() {
                            warning = compiler::without_source(&warning);
                        }
                        // The progress may scroll away, because a long failure needs those lines more.
                        page.push_str(&view.page(shown, &format!("{warning}\n{KEYS}")));
                    }
                    None => page.push_str(&self.done(results)),
                }
                page.push_str(&warning);
            }
        }
        page.push_str(&format!("\n{KEYS}"));
        show::out(&page);
        Ok(())
    }

    fn done(&self, results: &LabResults) -> String {
        match (self.only, self.route) {
            (Some(part), _) if part.is_practical() => {
                format!("practical: {}; next: cargo course next\n", practical::status(self.lab, results))
            }
            (Some(part), _) => {
                format!("{} passes; next: cargo course watch {}\n", part.name(), self.lab.short())
            }
            (None, Some(route)) => format!(
                "all {} points; quit `watch` to continue\n{}",
                self.lab.points(),
                route.next_step(self.workspace)
            ),
            (None, None) => {
                let next = practical::next_step(self.lab, results).unwrap_or_else(|| {
                    format!("next: cargo course run {}, then: cargo course next\n", self.lab.short())
                });
                format!("all {} points; {next}", self.lab.points())
            }
        }
    }
}

/// Lists up to `MAX_CHANGED_LISTED` tests whose result changed, each with what it checks and its name.
fn list_tests(lab: &Lab, how: &str, tests: &[String]) -> String {
    let mut lines = String::new();
    for test in lab.graded().filter(|test| tests.contains(&test.name)).take(MAX_CHANGED_LISTED) {
        lines.push_str(&show::wrap(&format!("{how}: {} ({})", test.proves, test.name), 2, table::width()));
    }
    if tests.len() > MAX_CHANGED_LISTED {
        let more = tests.len() - MAX_CHANGED_LISTED;
        lines.push_str(&format!("  {how}: {}\n", show::count(more, "more test")));
    }
    lines
}
