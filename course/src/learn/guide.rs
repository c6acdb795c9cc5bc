//! What a student reads before a lab's first task, and runs and reads after its last test.

use crate::feedback::discarded;
use crate::feedback::solution::SolutionReader;
use crate::pages::section;
use crate::scoring::results::LabResults;
use crate::workspace::paths::Paths;
use crate::workspace::route::Route;
use crate::workspace::selection::Selection;
use crate::workspace::{own_parts, skipped, tasks};
use course_run::lab::{Lab, Part};
use course_run::show;
use course_run::workspace::Workspace;
use simnet::WorldKind;
use simnet::lab::result::table;

/// The names of the pages that follow the parts, each with its label.
const CLOSING_PAGES: [(&str, &str); 3] =
    [("running.md", "more ways to run it"), ("study.md", "a study"), ("questions.md", "questions")];

/// Returns the paragraph that names the first pages of `lab`. It is empty once the student has written a task.
pub fn opening(workspace: &Workspace, lab: &Lab, reader: SolutionReader) -> String {
    let own = own_parts::of(workspace, &lab.with_practical());
    let tasks = tasks::all(lab, reader.tasks);
    if lab.is_primer() || own.sheet.parts.iter().any(|part| tasks::has_written(lab, &tasks, part)) {
        return String::new();
    }
    show::wrap(&format!("read {}, then write:", section::introduction(lab)), 0, table::width()) + "\n"
}

/// Returns a command that runs the student's code, and the last pages of `lab`, which must have all of its parts.
///
/// The text is empty until each graded part that is assigned to the student passes or is skipped.
pub fn closing(workspace: &Workspace, route: Option<&Route>, lab: &Lab, reader: SolutionReader) -> String {
    let assigned = own_parts::assigned(workspace, route, lab);
    let rest = skipped::remove_from(workspace, &assigned);
    let results = LabResults::read(workspace, lab).unwrap_or_default();
    let last_tests = rest.sheet.parts.last().into_iter().flat_map(|part| &part.tests);
    let Some(main_test) = last_tests.max_by_key(|test| test.points) else { return String::new() };
    let has_passed = results.next_part(&rest).is_none() && !results.is_unbuilt(main_test);
    if lab.is_primer() || !has_passed || !discarded::warning(workspace, lab).is_empty() {
        return String::new();
    }

    let number = lab.short();
    let except = if rest.points() < assigned.points() { ", except the skipped ones" } else { "" };
    let mut text = format!("Your parts of lab {number} pass{except}. To finish the lab:\n");
    text.push_str(&run_command(workspace, lab, reader));
    for page in lab.pages() {
        if let Some((_, label)) = CLOSING_PAGES.iter().find(|(name, _)| page.ends_with(name)) {
            text.push_str(&format!("  {label}: {}\n", lab.file(&page)));
        }
    }
    text + "\n"
}

/// Names the demos of the last assignment among the parts of `lab`. The text is empty until that assignment passes.
pub fn demos(workspace: &Workspace, route: &Route, lab: &Lab) -> String {
    let watched = route
        .assignments_in(lab)
        .filter(|assignment| lab.sheet.parts.iter().any(|part| assignment.selection.contains(&part.id)));
    let Some(assignment) = watched.last() else { return String::new() };
    let results = LabResults::read(workspace, assignment.lab()).unwrap_or_default();
    let demos = route.demos(assignment);
    if demos.is_empty() || results.next_part(assignment.lab()).is_some() {
        return String::new();
    }

    let mut text = "See your code run in a demo:\n".to_owned();
    for demo in demos {
        text.push_str(&format!("  {}: {}\n", demo.title, demo.page));
    }
    text + "\n"
}

/// Formats the command that runs `lab`, with the unwritten code that it needs.
fn run_command(workspace: &Workspace, lab: &Lab, reader: SolutionReader) -> String {
    let command = format!("cargo course run {}", lab.short());
    // A simulation runs the nodes of the graded tests, which pass, so it lacks no code of another lab.
    let may_need_other_labs = lab.sheet.worlds.first() != Some(&WorldKind::Sim);

    // Only a workspace on a path has the prerequisites.
    let listed = listed_prerequisites(workspace, lab);
    let mut needed = listed.clone().unwrap_or_else(|| vec![lab.clone()]);
    needed.retain(|other| may_need_other_labs || other.folder == lab.folder);
    for other in &needed {
        if let Some(part) = last_unwritten_part(other, reader) {
            return format!("  once {} of {} is written: {command}\n", part.name(), other.mention());
        }
    }

    let mut text = format!("  run it: {command}\n");
    if listed.is_none() && may_need_other_labs {
        let folders = course_run::lab::with_imports(workspace, std::slice::from_ref(&lab.folder));
        let mut imported = folders.unwrap_or_default().into_iter().flat_map(Lab::load);
        if let Some(other) = imported.find(|other| last_unwritten_part(other, reader).is_some()) {
            text.push_str(&format!(
                "    if it needs an unwritten task of {}, it names that task\n",
                other.mention()
            ));
        }
    }
    text
}

/// Returns the labs that `paths.toml` lists for the programs of `lab`, each with only the listed parts.
fn listed_prerequisites(workspace: &Workspace, lab: &Lab) -> Option<Vec<Lab>> {
    let prerequisites = Paths::read(workspace).ok()?.prerequisites.remove(&lab.short())?;
    let selections = prerequisites.programs.iter().flat_map(|parts| Selection::parse(workspace, parts));
    Some(selections.map(|selection| selection.lab).collect())
}

fn last_unwritten_part(lab: &Lab, reader: SolutionReader) -> Option<&Part> {
    let tasks = tasks::all(lab, reader.tasks);
    lab.sheet.parts.iter().rfind(|part| tasks::has_todo(lab, &tasks, part))
}
