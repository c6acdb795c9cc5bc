//! The report of a failing seed: its violation, the replay command, the files and the diagram. They all describe
//! the run of that one seed.

use super::repeat::{Outcome, Repetition, attempt_quietly};
use super::shrink::{Budget, shrink};
use super::{Attempt, Campaign, Test, Trial, attempt, failures_dir, write_trace};
use crate::monitor::Violation;
use crate::page::{self, Explained};
use crate::scenario::Scenario;
use crate::trace::Trace;
use crate::{diagram, panics, text, work_limit};
use std::path::Path;

/// The height of the diagram in a report.
const MAX_DIAGRAM_LINES: usize = 60;

/// A shrunk run, ready for the failure report.
struct ShrunkRun {
    /// Whether the run is an improvement on the original. If not, only its scenario is of use.
    is_shorter: bool,
    /// A sentence that states how much of the original run remains.
    summary: String,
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
            let recorded = attempt_quietly(test, Trial::new(seed, true));
            let comparison = first.compare(&recorded);
            if matches!(comparison, Repetition::Different(_)) {
                repetition = comparison;
            }
            // The recorded run may differ from the first. The report then describes it, because only it has a trace.
            let (violation, trace) = match self.failing_trace(&recorded, &violation.rule) {
                Some((violation, trace)) => (violation, Some(trace)),
                None => (violation, None),
            };

            let mut text = format!("{violation}\n  seed: {seed}{remark}\n");
            text.push_str(&repetition.report_lines(&self.replay_command(seed)));
            if let Some(trace) = trace {
                self.append_details(&trace, seed, &violation.rule, &repetition, test, &mut text);
            }
            text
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

    /// Shrinks the failing run if it repeats, writes its files, and appends their paths and a space-time diagram
    /// to `text`.
    fn append_details(
        &self,
        original: &Trace,
        seed: u64,
        rule: &str,
        repetition: &Repetition,
        test: Test<'_>,
        text: &mut String,
    ) {
        let directory = failures_dir(&self.id.lab);
        let name = format!("{}-{seed}", self.id.test);
        let path = directory.join(format!("{name}.jsonl"));
        text.push_str(&file_line("trace", &path, write_trace(original, &path)));
        // `SIMNET_KEPT=0` also skips shrinking and the diagram. It is meant for tools that run the tests on
        // many deliberately wrong solutions, and need only the verdict.
        if self.settings.skip_saved_seeds {
            return;
        }

        let replay = self.replay_command(seed);
        let mut page = Explained::of(original).in_test(&self.id.test);
        let mut shrunk = None;
        if *repetition == Repetition::Same {
            page = page.replayed_by(&replay);
            // Shrinking repeats a failed assertion hundreds of times. Suppress those panic messages, which would
            // bury the report.
            shrunk = panics::quietly(|| self.shrink_failure(seed, rule, test))
                .unwrap_or_else(|panic| panic!("{text}  shrinking failed: {}", panics::message(&*panic)));
        }

        let mut drawn = original;
        let mut caption = String::new();
        if let Some(shrunk) = &shrunk {
            if shrunk.is_shorter {
                let path = directory.join(format!("{name}-short.jsonl"));
                text.push_str(&file_line("shortened", &path, write_trace(&shrunk.trace, &path)));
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
        text.push_str(&format!("{caption}\n{}", diagram::render(drawn, &options)));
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

    /// Shrinks the run of `seed`, which violates the invariant named `rule`. Returns `None` if time runs out
    /// first.
    fn shrink_failure(&self, seed: u64, rule: &str, test: Test<'_>) -> Option<ShrunkRun> {
        let short = shrink(seed, rule, Budget::shared_by(1), &|shorter| attempt(test, shorter).ok())?;
        let recorded = attempt(test, Trial { seed, record: true, mode: short.mode.clone() });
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
        Some(ShrunkRun { is_shorter: short.is_shorter(), summary, trace, scenario })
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
