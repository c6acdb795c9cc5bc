//! Saves the results of a round of `watch`, and draws them.

use super::{OpenHint, Round, Shown, Watch};
use crate::feedback::hint_file::STEPS;
use crate::feedback::next_failure::View;
use crate::feedback::{build_advice, discarded, hang};
use crate::learn::position;
use crate::learn::{guide, practical, primer, progress, submit};
use crate::scoring::compiler;
use crate::scoring::graded::{Graded, Report, Verdict};
use crate::scoring::results::LabResults;
use crate::workspace::given::checksums;
use crate::workspace::{leftovers, own_parts, skipped};
use anyhow::Result;
use course_run::lab::{Lab, Part, Test};
use course_run::show;
use simnet::lab::result::{table, terminal};
use simnet::text;
use std::io::stdout;

/// How far a round has come.
#[derive(PartialEq, Eq)]
pub enum Stage {
    /// The tests up to the first failure have run.
    FirstFailure,
    /// The current part has failed, and the passing tests of the parts with these names are being rerun.
    PartTested { rerunning: Vec<String> },
    /// All tests of the round have run.
    Complete,
}

/// What the student has asked of the hint.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Request {
    Nothing,
    NextStep,
    /// The next step for the suspect with this number.
    Suspect(usize),
}

/// The outcome of a round.
pub enum Screen {
    /// The build failed with these compiler errors.
    NotBuilt(String),
    /// The tests ran.
    Tested(Box<Tested>),
}

/// The results of a round, and how they differ from those before.
pub struct Tested {
    stage: Stage,
    /// The saved results, including this round.
    results: LabResults,
    /// The warnings about the student's code, the most important first.
    warnings: Vec<String>,
    /// The warning about changes that grading would discard, or an empty string.
    discarded: String,
    /// The tests that pass now and failed before.
    now_passing: Vec<String>,
    /// The tests that fail now and passed before.
    now_failing: Vec<String>,
    /// The names of the parts whose passing tests have not been rerun, such as `Part A`.
    old: Vec<String>,
}

impl Screen {
    /// Returns whether all tests of `lab` pass with the code that grading would keep.
    pub fn is_success(&self, lab: &Lab) -> bool {
        match self {
            Screen::NotBuilt(_) => false,
            Screen::Tested(tested) => tested.discarded.is_empty() && tested.results.next_part(lab).is_none(),
        }
    }
}

impl Watch<'_> {
    /// Returns the last line of a screen that lists this many `suspects`.
    pub(super) fn keys(&self, suspects: usize) -> String {
        let choice = if suspects > 1 { "h 2: hint for no. 2   " } else { "" };
        let skip = match self.part_to_skip() {
            Some(part) if part.is_chapter => "s: skip this chapter   ",
            Some(part) if part.is_practical() => "s: skip the practical   ",
            Some(_) => "s: skip this part   ",
            None => "",
        };
        let keys = format!("h: hint   {choice}{skip}r: rerun   q: quit");
        let line = format!("{keys}   (then press Enter)\n");
        if line.len() <= table::width() {
            line
        } else {
            format!("{}  (+ Enter)\n", keys.replace("   ", "  "))
        }
    }

    /// Saves the results of a round, and shows them.
    pub(super) fn record_and_show(&self, round: Round, stage: Stage, shown: &mut Shown) -> Result<()> {
        shown.screen = Some(match round.report {
            Report::NotBuilt(errors) => {
                LabResults::record_compile_error(
                    self.workspace,
                    self.whole_lab,
                    self.only.or(round.before.next_part(self.lab)),
                )?;
                Screen::NotBuilt(errors)
            }
            Report::Ran { tests, warnings, .. } => {
                Screen::Tested(Box::new(self.record(&tests, warnings, &round.before, stage)?))
            }
        });
        self.show(shown, Request::Nothing)
    }

    fn record(
        &self,
        tests: &[Graded],
        mut warnings: Vec<String>,
        before: &LabResults,
        stage: Stage,
    ) -> Result<Tested> {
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

        warnings.extend(hang::blocking_calls(self.lab));
        warnings.extend(leftovers::warnings(self.lab));
        compiler::sort_warnings(&mut warnings, &self.lab.folder.name);

        let results = LabResults::update(self.workspace, self.whole_lab, tests)?;
        let is_old = |test: &Test| results.has_passed(test) && !tests.iter().any(|ran| ran.name == test.name);
        let parts = self.lab.sheet.parts.iter();
        let old = parts.filter(|part| part.tests.iter().any(is_old)).map(Part::name).collect();
        let discarded = discarded::warning_with_practical(self.workspace, self.whole_lab, self.lab);
        Ok(Tested { stage, results, warnings, discarded, now_passing, now_failing, old })
    }

    /// Draws the screen, with the step of the hint that `request` asks for. Steps that are already open stay open
    /// while their text is unchanged.
    pub(super) fn show(&self, shown: &mut Shown, request: Request) -> Result<()> {
        shown.hint.suspects = 0;
        let mut body = match &shown.screen {
            None => return Ok(()),
            Some(Screen::NotBuilt(errors)) => format!(
                "{} does not build, so no test ran:\n\n{}\n{}",
                self.lab.folder.name,
                compiler::first_error(errors),
                build_advice::paragraph(self.workspace, self.whole_lab, errors)
            ),
            Some(Screen::Tested(tested)) => {
                self.head(tested) + &self.outcome(tested, &mut shown.hint, request)?
            }
        };
        body.push_str(&checksums::warning(self.workspace));

        // Clear the screen on a terminal. Otherwise, separate screens with a blank line.
        let start = if terminal::supports_ansi(&stdout()) { "\x1b[2J\x1b[H" } else { "\n" };
        let offer = match self.offer {
            Some(offer) => offer.describe() + "\n",
            None => String::new(),
        };
        show::out(&format!("{start}{}{offer}{body}\n{}", shown.banner, self.keys(shown.hint.suspects)));
        Ok(())
    }

    /// Formats the progress, and what this round has changed.
    fn head(&self, tested: &Tested) -> String {
        let practical =
            if self.only.is_some_and(Part::is_practical) { self.lab.only_practical() } else { None };
        let mut head =
            progress::head(self.workspace, practical.as_ref().unwrap_or(self.lab), &tested.results);
        if tested.stage == Stage::FirstFailure {
            head.push_str("  other tests are still running\n");
        } else if !tested.old.is_empty() {
            let next = match &tested.stage {
                Stage::PartTested { rerunning } if *rerunning == tested.old => "; rerunning now".to_owned(),
                Stage::PartTested { rerunning } => format!("; rerunning {}", rerunning.join(", ")),
                _ => String::new(),
            };
            head.push_str(&format!("  from an earlier run: {}{next}\n", tested.old.join(", ")));
        }
        head.push_str(&summarize(self.lab, "now passing", &tested.now_passing));
        head.push_str(&summarize(self.lab, "now failing", &tested.now_failing));
        if self.lab.sheet.parts.iter().any(Part::is_practical) {
            head.push_str(&practical::unmet_needs(self.lab, &tested.results));
        }
        head + "\n"
    }

    /// Formats the first failure or what to do next, followed by the warnings.
    fn outcome(&self, tested: &Tested, hint: &mut OpenHint, request: Request) -> Result<String> {
        let Tested { results, discarded, .. } = tested;
        let mut warning = compiler::first_warning(&tested.warnings);
        let Some(red) = &results.red else {
            if !discarded.is_empty() {
                return Ok(format!("The tests pass here, but you are not done.\n{discarded}"));
            }
            if let Some(part) = self.part_to_skip().filter(|part| part.is_practical()) {
                let keys = "Type r once you have what they need, or s to skip it.\n";
                return Ok(practical::waiting_note(self.lab, part) + keys + &warning);
            }
            let reminders = skipped::reminder(self.workspace) + &self.hand_in();
            return Ok(self.closing() + &self.done(results) + &reminders + &warning);
        };

        let mut view =
            View::of(self.workspace, self.lab, &red.test, Some(&red.failure), results, self.reader)?;
        if let Request::Suspect(number) = request {
            view.choose(number);
        } else if hint.test == red.test {
            view.chosen = hint.chosen.take().filter(|task| view.diagnosis.tasks.contains(task));
        }
        let steps = view.steps();
        let same = steps.iter().zip(&hint.steps).take_while(|(new, old)| new == old).count();
        let more = usize::from(request != Request::Nothing);
        let open = (same + more).max(usize::from(self.args.hint)).min(STEPS);
        let suspects = view.diagnosis.tasks.len();
        *hint = OpenHint {
            test: red.test.clone(),
            steps: steps[..open].to_vec(),
            chosen: view.chosen.clone(),
            suspects,
        };

        if red.failure.unwritten.is_none() {
            warning = compiler::without_source(&warning);
        }
        warning.push_str(discarded);
        let opening = guide::opening(self.workspace, self.whole_lab, self.reader);
        // The progress may scroll away, because a long failure needs those lines more.
        let page = view.page(open, &format!("{opening}{warning}\n{}", self.keys(suspects)));
        Ok(opening + &page + &warning)
    }

    /// Returns the line that leads to `submit`, once all parts that are being watched pass.
    fn hand_in(&self) -> String {
        if self.only.is_some_and(Part::is_practical) {
            return submit::practical_reminder(self.workspace, self.lab);
        }
        if self.offer.is_some() || self.only.is_some() {
            return String::new();
        }
        submit::reminder(self.workspace, self.lab)
    }

    fn done(&self, results: &LabResults) -> String {
        let score = own_parts::full_score(self.workspace, self.lab);
        match (self.only, self.route) {
            _ if self.offer.is_some() => "the chapter is done; moving on\n".to_owned(),
            _ if self.lab.is_primer() => primer::next_step(self.lab, self.only, results),
            (Some(part), _) if part.is_practical() => {
                format!("practical: {}; next: cargo course next\n", practical::status(self.lab, results))
            }
            (Some(part), _) => {
                format!("{} passes; next: cargo course watch {}\n", part.name(), self.lab.short())
            }
            (None, Some(route)) if self.moves_on && position::current(self.workspace, route).is_some() => {
                let next = if self.waits_for_key() { "press Enter for" } else { "moving on to" };
                format!("{score}; {next} the next step\n")
            }
            (None, Some(route)) => {
                format!("{score}\n{}", position::next_step(self.workspace, route))
            }
            (None, None) => {
                let next = practical::next_step(self.workspace, self.lab, results).unwrap_or_else(|| {
                    format!("next: cargo course run {}, then: cargo course next\n", self.lab.short())
                });
                format!("{score}; {next}")
            }
        }
    }
}

/// Returns one line about the `tests` whose result has changed, so that they cannot push a failure off the screen.
fn summarize(lab: &Lab, change: &str, tests: &[String]) -> String {
    let Some(first) = lab.graded().find(|test| tests.contains(&test.name)) else { return String::new() };
    let line = match tests.len() {
        1 => format!("  {change}: {} ({})", first.proves, first.name),
        count => format!("  {change}: {count} tests, the first of which checks: {}", first.proves),
    };
    text::truncate(&line, table::width()) + "\n"
}
