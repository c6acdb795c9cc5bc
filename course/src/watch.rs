//! `cargo course watch`: runs the tests on every save, and shows the one red test to turn green next.

use crate::graded::{Graded, Order, Report, Verdict};
use crate::hints::STEPS;
use crate::lab::{self, Lab, Part, Test};
use crate::next_failure::View;
use crate::standing::Standing;
use crate::workspace::{Workspace, files};
use crate::{compiler, progress, running, show, terminal};
use anyhow::{Context, Result};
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

/// The command line of `watch`.
#[derive(clap::Args)]
pub struct Args {
    /// The lab: `7`, `07-paxos` or `paxos`
    lab: String,
    /// Only this part, `b`
    #[arg(long, value_name = "LETTER")]
    part: Option<String>,
    /// Show so many steps of each hint at once, without being asked
    #[arg(long, value_name = "STEPS", default_value_t = 0, num_args = 0..=1, require_equals = true, default_missing_value = "1",
          value_parser = clap::value_parser!(u8).range(0..=STEPS as i64))]
    hint: u8,
    /// How many seconds the tests of one round may take before they are stopped
    #[arg(long, value_name = "SECONDS", default_value_t = 300, value_parser = clap::value_parser!(u64).range(1..))]
    limit: u64,
    /// Check the files every second instead of every three, where the system does not report changes: network drives, some containers
    #[arg(long)]
    poll: bool,
}

/// How often to check the files with `--poll`.
const POLL: Duration = Duration::from_secs(1);
/// How often to check them else: network drives, and those that WSL shares with Windows, report no saves.
const SLOWLY: Duration = Duration::from_secs(3);

/// How many tests that have turned green or red are named.
const TURNED: usize = 10;

const KEYS: &str = "h: a hint   r: run again   q: quit   (each with Enter)\n";

/// An event of the loop.
enum Event {
    /// A file may have changed.
    Touched,
    /// A line from the keyboard.
    Said(String),
    /// The tests of the part under way have ended, with a red one: the earlier green tests run next.
    Answered(Round),
    /// A round of tests has ended.
    Ran(Result<Round>),
}

/// The tests that run after a save.
struct Round {
    /// The results until now.
    report: Report,
    /// The results known before.
    before: Standing,
}

/// Watches until it is asked to end.
pub fn run(args: &Args, workspace: &Workspace) -> Result<u8> {
    let lab = lab::find(workspace, &args.lab)?;
    let only = args.part.as_deref().map(|id| lab.part(id)).transpose()?;
    let folders = lab::with_imports(workspace, std::slice::from_ref(&lab.folder))?;
    let (events, told) = mpsc::channel();
    let _watcher = if args.poll { None } else { Some(watcher(&folders, &events)?) };
    listen(events.clone());
    let watch = Watch { args, workspace, lab: &lab, only, folders: &folders };
    thread::scope(|scope| watch.run(scope, &events, &told))
}

/// Reports every change below these folders. A folder is watched, not a file: editors that save by renaming replace the file.
fn watcher(folders: &[lab::Folder], events: &Sender<Event>) -> Result<RecommendedWatcher> {
    let events = events.clone();
    let tell = move |event: notify::Result<notify::Event>| {
        // Builds read files all the time, so reads are ignored. The end of a write changes nothing either, but an earlier read may have got half a
        // file.
        let is_read = event.is_ok_and(|event| {
            matches!(event.kind, EventKind::Access(kind) if kind != AccessKind::Close(AccessMode::Write))
        });
        if !is_read {
            // Sending fails only when the loop has ended.
            let _ = events.send(Event::Touched);
        }
    };
    let next = "the system does not tell of changed files; next: the same command with --poll";
    let mut watcher = notify::recommended_watcher(tell).context(next)?;
    for folder in folders {
        watcher.watch(&folder.path, RecursiveMode::Recursive).context(next)?;
    }
    Ok(watcher)
}

/// Forwards the typed lines. The thread ends with the program: reading a line cannot be cancelled.
fn listen(events: Sender<Event>) {
    #[allow(clippy::disallowed_methods, reason = "the keyboard is read while tests run")]
    thread::spawn(move || {
        stdin().lock().lines().map_while(Result::ok).try_for_each(|line| events.send(Event::Said(line)).ok())
    });
}

struct Watch<'a> {
    args: &'a Args,
    workspace: &'a Workspace,
    lab: &'a Lab,
    only: Option<&'a Part>,
    folders: &'a [lab::Folder],
}

/// The content of the screen.
enum Screen {
    /// It does not build; the compiler's errors.
    NotBuilt(String),
    /// The tests ran.
    Tested {
        /// The results known now.
        standing: Box<Standing>,
        /// The tests that are green now, and were red before.
        green: Vec<String>,
        /// The tests that are red now, and were green before.
        red: Vec<String>,
        /// The parts with green tests that have not run again yet, `Part A`.
        old: Vec<String>,
    },
}

impl Watch<'_> {
    fn run<'scope>(
        &'scope self,
        scope: &'scope Scope<'scope, '_>,
        events: &Sender<Event>,
        told: &Receiver<Event>,
    ) -> Result<u8> {
        let begin = || {
            let events = events.clone();
            running::resume();
            scope.spawn(move || {
                let _ = events.send(Event::Ran(self.round(&events)));
            });
        };
        let mut files = self.files().unwrap_or_default();
        // The steps of the hint that are shown.
        let mut hint: Vec<String> = Vec::new();
        // Whether tests run, and whether their results are obsolete: a file was saved since they began.
        let (mut runs, mut stale) = (true, false);
        let mut screen: Option<Screen> = None;
        warn(format_args!("{:>12} lab {}; the first build may take minutes", "Watching", self.lab.short()));
        begin();
        loop {
            let event = told.recv_timeout(if self.args.poll { POLL } else { SLOWLY });
            match event {
                Ok(Event::Touched) | Err(RecvTimeoutError::Timeout) => {
                    // An editor also touches unchanged files. And while it replaces a file, there may be none to read: another event follows when the
                    // new one is there.
                    let Ok(now) = self.files() else { continue };
                    if now == files {
                        continue;
                    }
                    files = now;
                    screen = None;
                    if runs {
                        stale = true;
                        running::stop();
                    } else {
                        runs = true;
                        begin();
                    }
                }
                Ok(Event::Answered(_)) if stale => {}
                Ok(Event::Answered(round)) => screen = Some(self.take(round, &mut hint)?),
                Ok(Event::Ran(_)) if stale => {
                    stale = false;
                    begin();
                }
                Ok(Event::Ran(round)) => {
                    runs = false;
                    screen = Some(self.take(round?, &mut hint)?);
                }
                Ok(Event::Said(line)) => match (line.trim(), &screen) {
                    ("q" | "quit", _) => {
                        running::stop();
                        return Ok(0);
                    }
                    ("r" | "run", _) if !runs => {
                        (runs, screen) = (true, None);
                        begin();
                    }
                    ("h" | "hint", Some(screen)) => self.show(screen, &mut hint, 1)?,
                    _ if runs => warn("the tests run; their results come first (q: quit)"),
                    _ => show::out(KEYS),
                },
                Err(RecvTimeoutError::Disconnected) => unreachable!("this loop holds a sender too"),
            }
        }
    }

    /// The sources and manifests that a build depends on, as they are now. Tests leave other files beside them.
    fn files(&self) -> Result<BTreeMap<PathBuf, Vec<u8>>> {
        let mut sources = BTreeMap::new();
        for lab::Folder { path, .. } in self.folders {
            for file in
                files::below(path)?.iter().filter(|file| file.ends_with(".rs") || file.ends_with(".toml"))
            {
                sources.insert(path.join(file), fs::read(path.join(file))?);
            }
        }
        Ok(sources)
    }

    /// Runs the tests of the part under way, then those of the others, since new code may break old: all of them once the part is green, and until
    /// then those that were green. The answer about the part under way does not wait for these.
    fn round(&self, events: &Sender<Event>) -> Result<Round> {
        let before = Standing::read(self.workspace, self.lab).unwrap_or_default();
        let part = self.only.or_else(|| before.next_part(self.lab)).unwrap_or(&self.lab.sheet.parts[0]);
        let report = self.test(true, |one, _| one.id == part.id)?;
        let Report::Ran { tests, took } = &report else { return Ok(Round { report, before }) };
        // Code that never ends would hold the others, too.
        if tests.iter().any(|test| test.verdict == Verdict::Hung) {
            return Ok(Round { report, before });
        }
        let is_green = tests.iter().all(|test| test.verdict == Verdict::Passed);
        let is_next = |one: &Part, test: &Test| one.id != part.id && (is_green || before.has_passed(test));
        if self.only.is_some() || !self.lab.tests().any(|(part, test)| is_next(part, test)) {
            return Ok(Round { report, before });
        }
        if !is_green {
            let report = Report::Ran { tests: tests.clone(), took: *took };
            // Sending fails only when the loop has ended.
            let _ = events.send(Event::Answered(Round { report, before: before.clone() }));
        }
        // The answer is on the screen, so nothing is written below it.
        let mut others = self.test(is_green, is_next)?;
        if let Report::Ran { tests: all, took: whole } = &mut others {
            all.extend(tests.iter().cloned());
            all.sort_by_key(|test| self.lab.graded().position(|one| one.name == test.name));
            *whole += *took;
        }
        Ok(Round { report: others, before })
    }

    fn test(&self, talk: bool, wanted: impl Fn(&Part, &Test) -> bool) -> Result<Report> {
        let tests: BTreeSet<&str> =
            self.lab.tests().filter(|(part, test)| wanted(part, test)).map(|(_, test)| &*test.name).collect();
        let limit = Some(Duration::from_secs(self.args.limit));
        Order { tests, limit, talk, ..Order::of_commit(self.workspace, self.lab) }.run()
    }

    /// Records the results of a round, and shows them.
    fn take(&self, Round { report, before }: Round, hint: &mut Vec<String>) -> Result<Screen> {
        let screen = match report {
            Report::NotBuilt(errors) => Screen::NotBuilt(errors),
            Report::Ran { tests, .. } => self.record(&tests, &before)?,
        };
        self.show(&screen, hint, 0)?;
        Ok(screen)
    }

    fn record(&self, tests: &[Graded], before: &Standing) -> Result<Screen> {
        let turned = |green: bool| -> Vec<String> {
            let has_turned = |test: &&Graded| {
                test.verdict != Verdict::NotRun
                    && (test.verdict == Verdict::Passed) == green
                    && before.tests.get(&test.name) == Some(&!green)
            };
            tests.iter().filter(has_turned).map(|test| test.name.clone()).collect()
        };
        let standing = Box::new(Standing::update(self.workspace, self.lab, tests)?);
        let is_old =
            |test: &Test| standing.has_passed(test) && !tests.iter().any(|ran| ran.name == test.name);
        let parts = self.lab.sheet.parts.iter();
        let old = parts.filter(|part| part.tests.iter().any(is_old)).map(Part::name).collect();
        Ok(Screen::Tested { standing, green: turned(true), red: turned(false), old })
    }

    /// Shows the screen, with `more` steps of the hint than before. Those that were asked for stay as long as they say the same.
    fn show(&self, screen: &Screen, hint: &mut Vec<String>, more: usize) -> Result<()> {
        // A terminal shows one screen at a time; elsewhere the pages follow each other.
        let mut page = if terminal::obeys(&stdout()) { "\x1b[2J\x1b[H" } else { "\n" }.to_owned();
        match screen {
            Screen::NotBuilt(errors) => page.push_str(&format!(
                "{} does not build, so no test ran:\n\n{}\n",
                self.lab.folder.name,
                compiler::first_error(errors)
            )),
            Screen::Tested { standing, green, red, old } => {
                page.push_str(&progress::head(self.lab, standing));
                if !old.is_empty() {
                    let next = if self.only.is_some() { "" } else { "; running again now" };
                    page.push_str(&format!("  from an earlier run: {}{next}\n", old.join(", ")));
                }
                page.push_str(&turned("green now", green));
                page.push_str(&turned("red again", red));
                page.push('\n');
                match &standing.red {
                    Some(red) => {
                        let view = View::of(self.lab, &red.test, Some(&red.failure), standing)?;
                        let steps = view.steps();
                        let same = steps.iter().zip(hint.iter()).take_while(|(new, old)| new == old).count();
                        let shown = (same + more).max(usize::from(self.args.hint)).min(STEPS);
                        *hint = steps[..shown].to_vec();
                        page.push_str(&view.page(shown));
                    }
                    None => page.push_str(&self.done()),
                }
            }
        }
        page.push_str(&format!("\n{KEYS}"));
        show::out(&page);
        Ok(())
    }

    fn done(&self) -> String {
        match self.only {
            Some(part) => {
                format!("{} is green; next: cargo course watch {}\n", part.name(), self.lab.short())
            }
            None => format!(
                "all {} points; next: cargo course run {}, then: cargo course next\n",
                self.lab.points(),
                self.lab.short()
            ),
        }
    }
}

/// The tests that have turned green or red, a line each, as many as fit on a screen.
fn turned(how: &str, tests: &[String]) -> String {
    let mut lines: String = tests.iter().take(TURNED).map(|test| format!("  {how}: {test}\n")).collect();
    if let Some(more @ 1..) = tests.len().checked_sub(TURNED) {
        lines.push_str(&format!("  {how}: {}\n", show::count(more, "more test")));
    }
    lines
}
