//! `cargo course next`: shows the next step, based on saved test results. It does not build or run anything.

use crate::feedback::discarded;
use crate::feedback::hint_file::STEPS;
use crate::feedback::next_failure::View;
use crate::feedback::solution::SolutionReader;
use crate::learn::primer::{self, Offer};
use crate::learn::{guide, position, practical, progress};
use crate::scoring::results::{self, LabResults};
use crate::workspace::route::Route;
use crate::workspace::{command_line, own_parts, skipped, tasks};
use anyhow::{Result, bail};
use course_run::lab::{self, Lab, Part};
use course_run::show;
use course_run::workspace::Workspace;
use simnet::lab::result::table;

/// The arguments of `next`.
#[derive(clap::Args)]
pub struct Args {
    /// The lab: `7`, `07-paxos` or `paxos`; or `primer` [default: the current step of your path, or else the most recently tested lab that is not finished]
    lab: Option<String>,
    /// Also show this many steps of the hint: the idea, where to look, almost the answer
    #[arg(long, value_name = "STEPS", default_value_t = 0, num_args = 0..=1, require_equals = true, default_missing_value = "1",
          value_parser = clap::value_parser!(u8).range(0..=STEPS as i64))]
    hint: u8,
}

const SKIP_PRACTICAL: &str = "skip: type s and Enter there\n";

/// Prints the student's progress and the next step.
pub fn run(args: &Args, workspace: &Workspace, reader: SolutionReader) -> Result<u8> {
    let route = Route::of(workspace)?;
    let reminder = skipped::reminder(workspace);
    let mut labs = lab::all(workspace).unwrap_or_default();
    labs.extend(lab::primer::find(workspace).unwrap_or_default());
    show::out(&progress::changed_sources(workspace, &labs));
    show::out(&closing(workspace, route.as_ref(), args.lab.as_deref(), reader)?);
    let Some(lab) = lab_to_work_on(workspace, args.lab.as_deref())? else {
        show::out(&match route {
            Some(route) => position::next_step(workspace, &route),
            None if !reminder.is_empty() => {
                "every lab is done, apart from what you have skipped\n".to_owned()
            }
            None => {
                "every lab is done; next: cargo course run 07 --on local, and each lab's \"Going further\"\n"
                    .to_owned()
            }
        });
        show::out(&reminder);
        return Ok(0);
    };
    if lab.is_primer() {
        show::out(&page_of_primer(workspace, &lab, usize::from(args.hint), reader)?);
        return Ok(0);
    }
    let results = LabResults::read(workspace, &lab);
    let saved = results.clone().unwrap_or_default();

    let mut page = progress::head(workspace, &lab, &saved);
    match &route {
        Some(route) => {
            if let Some(assignment) = position::current(workspace, route) {
                let position = format!("{}: {}", route.heading(), route.describe(assignment));
                page.push_str(&show::wrap(&position, 0, table::width()));
            }
        }
        None => page.push_str(&progress::all_labs(workspace)?),
    }
    page.push_str(&reminder);
    page.push_str(&practical::unmet_needs(&lab, &saved));
    page.push('\n');
    if let Some(offer) = Offer::before_next_part(workspace, &lab, reader) {
        page.push_str(&offer.describe());
        page.push_str(&format!("  start it: {}\n", watch_command(&lab, saved.next_part(&lab))));
        page.push_str("  skip it: type s and Enter there\n\nAfter the chapter:\n");
    }
    match &route {
        Some(route) if saved.next_part(&lab).is_none() => {
            page.push_str(&position::next_step(workspace, route))
        }
        _ => page.push_str(&next_step(workspace, &lab, results, usize::from(args.hint), reader)?),
    }
    page.push_str(&discarded::warning_with_practical(
        workspace,
        &lab::find(workspace, &lab.folder.name)?,
        &lab,
    ));
    show::out(&page);
    Ok(0)
}

/// Returns the [closing](guide::closing) of the lab `name`, or else of the lab that was tested last.
fn closing(
    workspace: &Workspace,
    route: Option<&Route>,
    name: Option<&str>,
    reader: SolutionReader,
) -> Result<String> {
    let lab = match name {
        Some(name) => Some(lab::find_or_primer(workspace, name)?),
        None => lab::all(workspace)?.into_iter().max_by_key(|lab| results::last_tested(workspace, lab)),
    };
    Ok(lab.map(|lab| guide::closing(workspace, route, &lab, reader)).unwrap_or_default())
}

/// Formats the next exercise of `primer`, which may have only one chapter, and the way back to the labs.
fn page_of_primer(
    workspace: &Workspace,
    primer: &Lab,
    steps: usize,
    reader: SolutionReader,
) -> Result<String> {
    let results = LabResults::read(workspace, primer).unwrap_or_default();
    let mut page = format!("{}\n", progress::head(workspace, primer, &results));
    if results.next_part(primer).is_none() {
        return Ok(page + &primer::next_step(primer, None, &results));
    }

    page.push_str(&next_step(workspace, primer, Some(results), steps, reader)?);
    if let Some(lab) = reached_lab(workspace, None)? {
        page.push_str(&format!(
            "to skip a chapter, type s when it is offered: cargo course watch {}\n",
            lab.short()
        ));
    }
    Ok(page)
}

/// Like [`reached_lab`], but `name` may be the primer. Without a name, a chapter in progress comes before the lab.
pub fn lab_to_work_on(workspace: &Workspace, name: Option<&str>) -> Result<Option<Lab>> {
    if let Some(name) = name {
        let named = lab::find_or_primer(workspace, name)?;
        if named.is_primer() {
            return Ok(Some(primer::failing_chapter(workspace, &named).unwrap_or(named)));
        }
        return reached_lab(workspace, Some(name));
    }

    let Some(lab) = reached_lab(workspace, None)? else { return Ok(None) };
    Ok(Some(primer::chapter_in_progress(workspace, &lab).unwrap_or(lab)))
}

/// Returns the lab `name`, or else the student's current lab, with the parts that they have reached. Returns `None`
/// if nothing is left to do.
fn reached_lab(workspace: &Workspace, name: Option<&str>) -> Result<Option<Lab>> {
    if let Some(route) = Route::of(workspace)? {
        let lab = match (name, position::current(workspace, &route)) {
            (Some(name), _) => lab::find(workspace, name)?,
            (None, Some(assignment)) => Lab::load(assignment.lab().folder.clone())?,
            (None, None) => return Ok(None),
        };
        let reached = position::reached_parts(workspace, &route, &lab);
        let results = LabResults::read(workspace, &lab).unwrap_or_default();
        let rest = results.without_untested_solved(workspace, &reached);
        return Ok(Some(without_skipped(
            workspace,
            if rest.sheet.parts.is_empty() { reached } else { rest },
        )));
    }

    let all = lab::all(workspace)?;
    let lab = match name {
        Some(name) => lab::find(workspace, name)?,
        None if all.is_empty() => {
            bail!(
                "{} has no labs (a lab is a directory such as 07-paxos with a lab.toml)",
                workspace.root.display()
            )
        }
        None => match results::current_lab(workspace, &all) {
            Some(lab) => lab.clone(),
            None => return Ok(None),
        },
    };
    let results = LabResults::read(workspace, &lab).unwrap_or_default();
    let lab = results.without_untested_solved(workspace, &lab);
    let is_finished = results.next_part(&skipped::remove_from(workspace, &lab)).is_none();
    Ok(Some(without_skipped(workspace, if is_finished { lab.with_practical() } else { lab })))
}

/// Removes the skipped parts from `lab`, unless it has no others.
pub fn without_skipped(workspace: &Workspace, lab: Lab) -> Lab {
    let rest = skipped::remove_from(workspace, &lab);
    if rest.sheet.parts.is_empty() { lab } else { rest }
}

/// Returns the lab's first test that has not passed. Unless the student `has_started`, the tests that pass in a new
/// starter do not count.
pub fn first_open<'a>(
    workspace: &Workspace,
    lab: &'a Lab,
    results: &'a LabResults,
    has_started: bool,
    reader: SolutionReader,
) -> Result<Option<View<'a>>> {
    let mut open = lab.graded().filter(|test| results.can_be_worked_on(test));
    let Some(first) = open.find(|test| has_started || test.starter == lab::StarterResult::Red) else {
        return Ok(None);
    };

    // Ignore a saved failure at a task's `todo!` if the student has implemented that task since.
    let mut failure = results.last_failure(&first.name);
    if let Some(saved) = failure
        && let Some(title) = &saved.unwritten
        && tasks::all(lab, reader.tasks)
            .iter()
            .any(|task| task.has_title(title) && task.location(lab).written)
    {
        failure = None;
    }
    View::of(workspace, lab, &first.name, failure, results, reader).map(Some)
}

/// Returns the command that works on `lab`, whose next part is `part`.
fn watch_command(lab: &Lab, part: Option<&Part>) -> String {
    command_line::on_lab("watch", lab, part.filter(|part| part.is_practical() || part.is_chapter))
}

/// Says that the lab does not compile, in place of the earlier failure in `view`.
pub fn compile_error_note(view: &View) -> String {
    let lab = view.lab;
    let watch = watch_command(lab, Some(view.part));
    let mut note = format!(
        "{} did not build the last time, so no test has run on that code\nnext: fix the first error that this shows: {watch}\n",
        lab.mention()
    );
    let tasks = &view.tasks;
    let subject = tasks.iter().find(|task| view.test.task.as_ref() == Some(&task.task));
    if let Some(task) = subject.or(tasks.iter().find(|task| task.part == view.part.id)) {
        note.push_str(&format!(
            "for the hints of a task, name it, as in: {}\n",
            command_line::hint(lab, tasks, task)
        ));
    }
    note
}

/// Returns a line that marks the failure in `view` as outdated if the code has changed since, and otherwise nothing.
pub fn stale_note(workspace: &Workspace, results: &LabResults, view: &View) -> &'static str {
    let is_failure_shown = view.failure.is_some_and(|failure| failure.unwritten.is_none());
    if is_failure_shown && results.is_stale(workspace, view.lab, view.test) {
        "This failure is from before your last change, which may have fixed it.\n"
    } else {
        ""
    }
}

/// Describes the lab's first test that has not passed, with `steps` steps of its hint.
fn next_step(
    workspace: &Workspace,
    lab: &Lab,
    results: Option<LabResults>,
    steps: usize,
    reader: SolutionReader,
) -> Result<String> {
    let has_started = results.is_some();
    let results = results.unwrap_or_default();
    let Some(view) = first_open(workspace, lab, &results, has_started, reader)? else {
        if let Some(part) = results.next_part(lab).filter(|part| part.is_practical()) {
            let note = practical::waiting_note(lab, part);
            return Ok(format!("{note}next: {}\n{SKIP_PRACTICAL}", watch_command(lab, Some(part))));
        }
        let score = own_parts::full_score(workspace, lab);
        return Ok(format!("{score}; next: cargo course run {}\n", lab.short()));
    };

    if results.is_unbuilt(view.test) {
        return Ok(compile_error_note(&view));
    }

    let watch = watch_command(lab, Some(view.part));
    if view.diagnosis.tasks.is_empty() && view.failure.is_none() {
        return Ok(format!(
            "{} has no `todo!` left; run its tests to check it\nnext: {watch}\n",
            view.part.name()
        ));
    }

    let page = guide::opening(workspace, &lab::find_or_primer(workspace, &lab.folder.name)?, reader);
    let mut footer = "\n".to_owned();
    footer.push_str(stale_note(workspace, &results, &view));
    footer.push_str(&format!("next: {watch}\n"));
    if view.part.is_practical() {
        footer.push_str(SKIP_PRACTICAL);
    }
    if view.has_choice() {
        footer.push_str(&format!(
            "hint: cargo course hint {}, which lets you choose a function\n",
            lab.short()
        ));
    } else if steps < STEPS {
        footer.push_str(&format!("hint: cargo course next {} --hint={}\n", lab.short(), steps + 1));
    }
    Ok(page + &view.page(steps, &footer) + &footer)
}
