//! A student's **own parts** of a lab: those that were not handed out solved. Only they earn points.

use crate::workspace::paths;
use crate::workspace::route::Route;
use crate::workspace::solved::Solved;
use course_run::lab::{Lab, Part};
use course_run::show;
use course_run::workspace::Workspace;
use simnet::lab::result::table;

/// Returns `lab` with only the student's own parts. No part may be left.
///
/// A part that the path has assigned remains the student's own when a later stage hands out its solution.
pub fn of(workspace: &Workspace, lab: &Lab) -> Lab {
    let solved = Solved::read(workspace);
    let mut own = lab.clone();
    if solved.describe(lab).is_none() {
        return own;
    }

    // The commands that follow the path report a damaged one.
    let assigned = paths::assigned_parts(workspace, lab).unwrap_or_default();
    own.sheet
        .parts
        .retain(|part| assigned.contains(&part.id) || !solved.contains(&lab.folder.name, &part.id));
    own
}

/// Returns `lab` with only those of the student's own parts that `route` does not [leave out](Route::leaves_out).
pub fn assigned(workspace: &Workspace, route: Option<&Route>, lab: &Lab) -> Lab {
    let mut own = of(workspace, lab);
    if let Some(route) = route {
        own.sheet.parts.retain(|part| !route.leaves_out(lab, part));
    }
    own
}

/// Returns `lab` with only those of the student's own parts that `route` leaves out, which may include the practical.
pub fn unassigned(workspace: &Workspace, route: &Route, lab: &Lab) -> Lab {
    let mut own = of(workspace, &lab.with_practical());
    own.sheet.parts.retain(|part| route.leaves_out(lab, part));
    own
}

/// Returns the parts of `selected` whose points a command shows: the student's own or, if there are none, the solved ones.
pub fn to_score(workspace: &Workspace, selected: &Lab) -> Lab {
    let own = of(workspace, selected);
    if own.sheet.parts.is_empty() { selected.clone() } else { own }
}

/// Describes the score of a student who passes every test of `lab`, as in `all 25 points`.
pub fn full_score(workspace: &Workspace, lab: &Lab) -> String {
    match of(workspace, lab).points() {
        0 => "all tests pass".to_owned(),
        points => format!("all {points} points"),
    }
}

/// Names the parts of `lab` that are not the student's own. The text is empty if there is none.
pub fn note_on_solved(workspace: &Workspace, lab: &Lab) -> String {
    let own = of(workspace, lab);
    let solved: Vec<String> =
        lab.sheet.parts.iter().filter(|part| own.part(&part.id).is_err()).map(Part::name).collect();
    if solved.is_empty() {
        return String::new();
    }
    show::wrap(
        &format!("Handed out solved, and so not part of your grade: {}.", solved.join(", ")),
        0,
        table::width(),
    )
}
