//! `cargo course progress`, and the progress summaries that other commands print.

use crate::learn::{position, practical};
use crate::scoring::results::{self, LabResults};
use crate::workspace::route::Route;
use crate::workspace::solved::Solved;
use crate::workspace::{own_parts, skipped};
use anyhow::Result;
use course_run::lab::{self, Lab};
use course_run::show;
use course_run::workspace::Workspace;
use simnet::lab::result::table;

/// The arguments of `progress`.
#[derive(clap::Args)]
pub struct Args {}

/// The width of a progress bar, in characters.
const BAR_WIDTH: u32 = 20;

/// Prints a progress bar and the passing tests per part for each lab.
pub fn run(_args: &Args, workspace: &Workspace) -> Result<u8> {
    let labs = lab::all(workspace)?;
    let line = |name: &str, earned, all, rest: &str| {
        format!("{name:<16} {} {earned:>4}/{all:<4} {rest}\n", bar(earned, all))
    };
    let mut page = String::new();
    let mut earned = 0;
    let mut all = 0;
    let route = Route::of(workspace)?;
    let solved = Solved::read(workspace);
    for lab in &labs {
        let results = LabResults::read(workspace, lab).unwrap_or_default();
        let own = own_parts::assigned(workspace, route.as_ref(), lab);
        let own_with_practical = own_parts::assigned(workspace, route.as_ref(), &lab.with_practical());
        let tests = parts(&own_with_practical, &results);
        page.push_str(&line(&lab.folder.name, results.points(&own), own.points(), &tests));
        earned += results.points(&own);
        all += own.points();

        if let Some(solved) = solved.describe(lab) {
            page.push_str(&format!("{:<16} {solved}\n", ""));
        }
        if let Some(route) = &route {
            let unassigned = own_parts::unassigned(workspace, route, lab);
            if !unassigned.sheet.parts.is_empty() {
                page.push_str(&format!("{:<16} not assigned: {}\n", "", parts(&unassigned, &results)));
            }
        }
    }
    page.push_str(&line("all", earned, all, "(A, B, …: passing tests per part)"));
    page.push_str(&changed_sources(workspace, &labs));
    page.push_str(&next(workspace, &labs)?);
    show::out(&page);
    Ok(0)
}

/// Returns a line that names those of `labs` whose sources have changed since their last test, or else nothing.
pub fn changed_sources(workspace: &Workspace, labs: &[Lab]) -> String {
    let mut changed = Vec::new();
    for lab in labs {
        if LabResults::read(workspace, lab).is_some_and(|results| results.is_of_other_code(lab)) {
            changed.push(lab.short());
        }
    }
    let Some(first) = changed.first() else { return String::new() };
    format!(
        "the sources of {} have changed since their last test; repeat it: cargo course test {first}\n",
        changed.join(", ")
    )
}

/// Suggests the next step of the workspace's path or, without a path, the next lab and part.
pub fn next(workspace: &Workspace, labs: &[Lab]) -> Result<String> {
    let next = match Route::of(workspace)? {
        Some(route) => format!("\n{}", position::next_step(workspace, &route)),
        None => next_lab(workspace, labs),
    };
    Ok(next + &skipped::reminder(workspace))
}

/// Returns a line that suggests the next lab and part, or an empty string if no lab is left.
fn next_lab(workspace: &Workspace, labs: &[Lab]) -> String {
    let Some(lab) = results::current_lab(workspace, labs) else { return String::new() };
    let results = LabResults::read(workspace, lab);
    if let Some(step) = results.as_ref().and_then(|results| practical::next_step(workspace, lab, results)) {
        return format!("\n{step}");
    }
    let rest = results.clone().unwrap_or_default().parts_to_work_on(workspace, lab);
    match results.and_then(|results| results.next_part(&rest)) {
        Some(part) => format!(
            "\nnext: continue with lab {}, {} ({}): cargo course next {0}\n",
            lab.short(),
            part.name(),
            part.title
        ),
        None => {
            format!("\nnext: read {}/README.md, then: cargo course test {}\n", lab.folder.name, lab.short())
        }
    }
}

/// Formats the number of passing tests per part: `A 10/10  B 3/12  C 0/9`.
pub fn parts(lab: &Lab, results: &LabResults) -> String {
    let part = |part: &lab::Part| {
        let passing = part.tests.iter().filter(|test| results.has_passed(test)).count();
        format!("{} {passing}/{}", part.label(), part.tests.len())
    };
    lab.sheet.parts.iter().map(part).collect::<Vec<_>>().join("  ")
}

/// Formats the header of a screen: the lab's title, a progress bar, and the passing tests per part.
pub fn head(workspace: &Workspace, lab: &Lab, results: &LabResults) -> String {
    // The primer has no points, and so no progress bar.
    if lab.is_primer() {
        return format!("{}\n{}", lab.title(), show::wrap(&parts(lab, results), 0, table::width()));
    }

    let own = own_parts::of(workspace, lab);
    if own.sheet.parts.is_empty() {
        return format!("{}\nhanded out solved   tests: {}\n", lab.title(), parts(lab, results));
    }
    let earned = results.points(&own);
    let all = own.points();
    let points = show::count(all as usize, "point");
    format!("{}\n{} {earned}/{points}   tests: {}\n", lab.title(), bar(earned, all), parts(&own, results))
}

/// Draws a progress bar that is full only at full points, and empty only at 0 points.
fn bar(earned: u32, all: u32) -> String {
    let full = match earned {
        0 => 0,
        _ if earned >= all => BAR_WIDTH,
        _ => (earned * BAR_WIDTH / all).clamp(1, BAR_WIDTH - 1),
    };
    format!("[{}{}]", "#".repeat(full as usize), ".".repeat((BAR_WIDTH - full) as usize))
}

/// Summarizes the finished, started and remaining labs, with one line for each group that is not empty.
pub fn all_labs(workspace: &Workspace) -> Result<String> {
    let mut done = Vec::new();
    let mut started = Vec::new();
    let mut handed_out = Vec::new();
    let mut rest = 0;
    for lab in lab::all(workspace)? {
        let lab = own_parts::of(workspace, &lab);
        let results = LabResults::read(workspace, &lab).unwrap_or_default();
        let points = results.points(&lab);
        match points {
            _ if lab.sheet.parts.is_empty() => handed_out.push(format!("lab {}", lab.short())),
            _ if results.is_finished(&lab) => done.push(format!("lab {}", lab.short())),
            0 => rest += 1,
            _ => started.push(format!("lab {}, {points} of {} points", lab.short(), lab.points())),
        }
    }
    let left = if rest == 0 { String::new() } else { show::count(rest, "lab") };
    let lines = [
        ("done", done.join(", ")),
        ("in progress", started.join("; ")),
        ("handed out solved", handed_out.join(", ")),
        ("not started", left),
    ];
    let lines = lines.iter().filter(|(_, labs)| !labs.is_empty());
    Ok(lines.map(|(what, labs)| show::wrap(&format!("{what}: {labs}"), 0, table::width())).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_bar_is_full_only_at_full_points_and_empty_only_at_zero() {
        assert_eq!(bar(0, 107), format!("[{}]", ".".repeat(20)));
        assert_eq!(bar(1, 107).matches('#').count(), 1);
        assert_eq!(bar(106, 107).matches('#').count(), 19);
        assert_eq!(bar(107, 107).matches('#').count(), 20);
        assert_eq!(bar(0, 0).matches('#').count(), 0);
    }
}
