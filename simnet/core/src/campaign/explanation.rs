//! The report of a failing seed: its violation, the replay command, the files and the diagram. They all describe
//! the run of that one seed.

use super::repeat::{Outcome, Repetition, attempt_quietly};
use super::shrink::{Budget, Limit, ShrinkResult, shrink};
use super::trial::{Attempt, Test, attempt};
use super::{Campaign, Trial, failures_dir, prints};
use crate::explain::diagram;
use crate::explain::page::{self, Explained};
use crate::explain::trace::Trace;
use crate::judge::monitor::Violation;
use crate::judge::{panics, work_limit};
use crate::sim::scenario::Scenario;
use crate::text;
use std::path::Path;

/// The height of the diagram in a report.
const MAX_DIAGRAM_LINES: usize = 60;

/// A run in a fresh process takes far longer than its events do, so the budget for shrinking is divided by this.
#[cfg(feature = "async")]
const FRESH_PROCESS_COST: u32 = 10;

/// A shrunk run, ready for the failure report.
struct ShrunkRun {
    /// Whether the run is an improvement on the original. If not, only its scenario is of use.
    is_shorter: bool,
    /// A sentence that states how much of the original run remains.
    summary: String,
    violation: Violation,
    trace: Trace,
    /// The run as a scenario (editable text that replays it), if an explicit list of steps reproduces the
    /// failure.
    scenario: Option<Scenario>,
}

impl Campaign<'_> {
    /// Formats the report of the failing run `first`, with as many details as the time limit allows. `remark`
    /// follows the seed on its line.
    pub(super) fn explain(&self, first: &Outcome, remark: &str, test: Test<'_>) -> String {
        let seed = first.seed;
        let violation = first.violation.as_ref().expect("only a failing run is explained");
        let mut repetition = first.repeat(test);

        work_limit::with_timeout(self.explanation_timeout, || {
            // `SIMNET_KEPT=0` is meant for tools that run the tests on many solutions, and need only the verdict.
            let has_details = !self.settings.is_verdict_only;
            let recorded = prints::mark(has_details, || attempt_quietly(test, Trial::new(seed, true)));
            let comparison = first.compare(&recorded);
            if matches!(comparison, Repetition::Different(_)) {
                repetition = comparison;
            }
            // The recorded run may differ from the first. The report then describes it, because only it has a trace.
            let (violation, trace) = match self.failing_trace(&recorded, &violation.rule) {
                Some((violation, trace)) => (violation, Some(trace)),
                None => (violation, None),
            };

            let mut lines = format!("  seed: {seed}{remark}\n");
            lines.push_str(&repetition.report_lines(&self.replay_command(seed)));
            let Some(trace) = trace else { return format!("{violation}\n{lines}") };
            let path = failures_dir(&self.id.lab).join(format!("{}-{seed}.jsonl", self.id.test));
            lines.push_str(&file_line("trace", &path, trace.save(&path)));
            if !has_details {
                return format!("{violation}\n{lines}");
            }

            let mut shrunk = None;
            if repetition == Repetition::Same {
                // Shrinking repeats a failed assertion hundreds of times. Suppress those panic messages, which would
                // bury the report.
                shrunk = panics::quietly(|| self.shrink_failure(seed, &violation.rule, test, &mut lines))
                    .unwrap_or_else(|panic| {
                        panic!("{violation}\n{lines}  shrinking failed: {}", panics::message(&*panic))
                    });
            }
            self.append_details(&trace, seed, shrunk.as_ref(), &repetition, &mut lines);

            // The values must be those of the run that is drawn.
            match &shrunk {
                Some(shrunk) if shrunk.is_shorter => format!("{}\n{lines}", shrunk.violation),
                _ => format!("{violation}\n{lines}"),
            }
        })
    }

    /// Returns the violation and the trace of a recorded run, if it violates the invariant named `rule`.
    fn failing_trace<'a>(&self, recorded: &'a Attempt, rule: &str) -> Option<(&'a Violation, Trace)> {
        let sim = recorded.as_ref().ok()?;
        let violation = sim.results().violation?;
        if violation.rule != rule {
            return None;
        }
        Some((violation, sim.trace(&self.id.lab)?))
    }

    /// Writes the files of the shrunk run and the page, and appends their paths and a space-time diagram to `text`.
    fn append_details(
        &self,
        original: &Trace,
        seed: u64,
        shrunk: Option<&ShrunkRun>,
        repetition: &Repetition,
        text: &mut String,
    ) {
        let directory = failures_dir(&self.id.lab);
        let name = format!("{}-{seed}", self.id.test);
        let replay = self.replay_command(seed);
        let mut page = Explained::of(original).in_test(&self.id.test);
        if *repetition == Repetition::Same {
            page = page.replayed_by(&replay);
        }

        let mut drawn = original;
        let mut caption = String::new();
        if let Some(shrunk) = shrunk {
            if shrunk.is_shorter {
                let path = directory.join(format!("{name}-short.jsonl"));
                text.push_str(&file_line("shortened", &path, shrunk.trace.save(&path)));
                page = page.shrunk_to(&shrunk.trace, std::slice::from_ref(&shrunk.summary));
                drawn = &shrunk.trace;
                caption = format!("\n{}.\n", shrunk.summary);
            }
            if let Some(scenario) = &shrunk.scenario {
                let path = directory.join(format!("{name}.txt"));
                text.push_str(&file_line("scenario", &path, std::fs::write(&path, scenario.to_string())));
                text.push_str(&self.id.explore_line(&path));
                if shrunk.is_shorter {
                    caption.push_str(&self.scenario_advice(&path));
                }
            }
        }
        let path = directory.join(format!("{name}.html"));
        text.push_str(&file_line("page", &path, page::write(&page, &path)));

        let options = diagram::Options { max_lines: Some(MAX_DIAGRAM_LINES), ..diagram::Options::default() };
        text.push_str(&format!("{caption}\n{}", diagram::render(&drawn.for_diagram(), &options)));
    }

    /// Returns the sentence that says how to run the scenario at `path` again.
    fn scenario_advice(&self, path: &Path) -> String {
        if self.id.lab_number().is_some() {
            return "After you change your code, run the replay command to see if this schedule still fails.\n"
                .to_owned();
        }
        let command = self.command.unwrap_or("cargo test");
        format!(
            "To run only this schedule: SIMNET_SCENARIO={} {command} {}\n",
            text::quoted(path),
            self.id.test
        )
    }

    fn shrinking_budget(&self) -> Budget {
        #[cfg(feature = "async")]
        if self.has_fresh_processes {
            return Budget::shared_by(FRESH_PROCESS_COST);
        }
        Budget::shared_by(1)
    }

    /// Shrinks the run of `seed`, which violates the invariant named `rule`. If a limit ends that, appends a line to
    /// `text` that names it. Returns `None` if time runs out before the result is recorded.
    fn shrink_failure(&self, seed: u64, rule: &str, test: Test<'_>, text: &mut String) -> Option<ShrunkRun> {
        let short = shrink(seed, rule, self.shrinking_budget(), &|shorter| attempt(test, shorter).ok());
        let shrunk = short.as_ref().and_then(|short| self.record_shrunk(seed, rule, short, test));

        let mut limit = short.and_then(|short| short.stopped_by);
        if shrunk.is_none() && work_limit::has_elapsed(100) {
            limit = Some(Limit::WallClock);
        }
        if let Some(limit) = limit {
            text.push_str(&format!("  shrinking: {limit}\n"));
        }
        shrunk
    }

    fn record_shrunk(
        &self,
        seed: u64,
        rule: &str,
        short: &ShrinkResult,
        test: Test<'_>,
    ) -> Option<ShrunkRun> {
        let trial = Trial { seed, record: true, mode: short.mode.clone() };
        let recorded = prints::mark(short.is_shorter(), || attempt(test, trial));
        let (violation, trace) = self.failing_trace(&recorded, rule)?;
        let scenario = short.script().map(|script| Scenario {
            comments: violation.to_string().lines().map(|line| line.trim_end().to_owned()).collect(),
            lab: Some(self.id.lab.clone()),
            test: Some(self.id.test.clone()),
            seed,
            nodes: trace.header.nodes.clone(),
            script: (**script).clone(),
            campaign: if self.number() > 1 { Some(self.number()) } else { None },
            ..Scenario::default()
        });
        let summary = format!("A shorter run violates the same invariant: {short}");
        Some(ShrunkRun {
            is_shorter: short.is_shorter(),
            summary,
            violation: violation.clone(),
            trace,
            scenario,
        })
    }
}

/// Formats the `label: path` line for a file of the failure report. A write error is shown in the line, so
/// that it does not hide the test failure.
fn file_line(label: &str, path: &Path, written: std::io::Result<()>) -> String {
    match written {
        Ok(()) => format!("  {label}: {}\n", path.display()),
        Err(error) => format!("  {label}: could not write {}: {error}\n", path.display()),
    }
}
