//! `cargo course next`: shows the next step, based on saved test results. It does not build or run anything.

use crate::lab::{self, Lab};
use crate::learn::hints::{self, STEPS};
use crate::learn::next_failure::View;
use crate::learn::paths::route::Route;
use crate::learn::tasks;
use crate::learn::{practical, progress};
use crate::testing::results::{self, LabResults};
use crate::workspace::Workspace;
use crate::{show, table};
use anyhow::{Result, bail};

/// The arguments of `next`.
#[derive(clap::Args)]
pub struct Args {
    /// The lab: `7`, `07-paxos` or `paxos` [default: the current step of your path, or else the most recently tested lab that is not finished]
    lab: Option<String>,
    /// Also show this many steps of the hint: the idea, where to look, almost the answer
    #[arg(long, value_name = "STEPS", default_value_t = 0, num_args = 0..=1, require_equals = true, default_missing_value = "1",
          value_parser = clap::value_parser!(u8).range(0..=STEPS as i64))]
    hint: u8,
}

/// Prints the student's progress and the next step.
pub fn run(args: &Args, workspace: &Workspace) -> Result<u8> {
    if let Some(route) = Route::of(workspace)? {
        show::out(&page_on_route(args, workspace, &route)?);
        return Ok(0);
    }

    let all = lab::all(workspace)?;
    let lab = match &args.lab {
        Some(name) => lab::find(workspace, name)?,
        None if all.is_empty() => {
            bail!(
                "{} has no labs (a lab is a directory such as 07-paxos with a lab.toml)",
                workspace.root.display()
            )
        }
        None => match results::current_lab(workspace, &all) {
            Some(lab) => lab.clone(),
            None => {
                show::out(
                    "every lab is done; next: cargo course run 07 --on local, and each lab's \"Going further\"\n",
                );
                return Ok(0);
            }
        },
    };
    let results = LabResults::read(workspace, &lab);
    let saved = results.clone().unwrap_or_default();
    let lab = if saved.next_part(&lab).is_none() { lab.with_practical() } else { lab };
    let mut page = progress::head(&lab, &saved);
    page.push_str(&progress::all_labs(workspace)?);
    page.push_str(&practical::unmet_needs(&lab, &saved));
    page.push('\n');
    page.push_str(&next_step(&lab, results, usize::from(args.hint))?);
    show::out(&page);
    Ok(0)
}

/// Returns the page for a workspace that follows a path. It shows only the parts that the student has reached.
fn page_on_route(args: &Args, workspace: &Workspace, route: &Route) -> Result<String> {
    let current = route.current(workspace);
    let whole_lab = match (&args.lab, current) {
        (Some(name), _) => lab::find(workspace, name)?,
        (None, Some(assignment)) => Lab::load(assignment.lab().folder.clone())?,
        (None, None) => return Ok(route.next_step(workspace)),
    };
    let lab = route.reached_parts(workspace, &whole_lab);
    let results = LabResults::read(workspace, &lab);
    let saved = results.clone().unwrap_or_default();

    let mut page = progress::head(&lab, &saved);
    if let Some(assignment) = current {
        let position = format!("{}: {}", route.heading(), route.describe(assignment));
        page.push_str(&show::wrap(&position, 0, table::width()));
    }
    page.push_str(&practical::unmet_needs(&lab, &saved));
    page.push('\n');
    if saved.next_part(&lab).is_some() {
        page.push_str(&next_step(&lab, results, usize::from(args.hint))?);
    } else {
        page.push_str(&route.next_step(workspace));
    }
    Ok(page)
}

/// Describes the lab's first test that has not passed, with `steps` steps of its hint.
fn next_step(lab: &Lab, results: Option<LabResults>, steps: usize) -> Result<String> {
    let started = results.is_some();
    let results = results.unwrap_or_default();
    let first = lab
        .tests()
        .find(|(_, test)| results.is_open(test) && (started || test.starter == lab::StarterResult::Red));
    let Some((part, first)) = first else {
        return Ok(format!("all {} points; next: cargo course run {}\n", lab.points(), lab.short()));
    };

    let mut watch = format!("cargo course watch {}", lab.short());
    if part.is_practical() {
        watch.push_str(&format!(" --part {}", part.id));
    }

    // Ignore a saved failure at a task's `todo!` if the student has implemented that task since.
    let tasks = tasks::all(lab);
    let mut failure = results.last_failure(&first.name);
    if let Some(saved) = failure
        && let Some(title) = &saved.unwritten
        && tasks.iter().any(|task| task.has_title(title) && task.location(lab).written)
    {
        failure = None;
    }

    let view = View::of(lab, &first.name, failure, &results)?;
    if view.task.is_none() && view.failure.is_none() {
        return Ok(format!(
            "{} has no `todo!` left; run its tests to check it\nnext: {watch}\n",
            part.name()
        ));
    }
    let mut page = String::new();
    if !started {
        page.push_str(&format!("read {}, then write:\n\n", hints::introduction(lab)));
    }
    let mut footer = format!("\nnext: {watch}\n");
    if steps < STEPS {
        footer.push_str(&format!("hint: cargo course next {} --hint={}\n", lab.short(), steps + 1));
    }
    Ok(page + &view.page(steps, &footer) + &footer)
}
