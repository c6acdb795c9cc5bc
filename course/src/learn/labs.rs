//! `cargo course labs`: lists all labs with their size and the student's score.

use crate::learn::{position, practical, progress};
use crate::scoring::results::LabResults;
use crate::workspace::own_parts;
use crate::workspace::route::Route;
use crate::workspace::solved::Solved;
use anyhow::Result;
use course_run::lab::{self, Lab, Part};
use course_run::show;
use course_run::workspace::Workspace;
use simnet::lab::result::table;

/// The arguments of `labs`.
#[derive(clap::Args)]
pub struct Args {}

/// Prints the table of labs and the steps of the workspace's path, followed by the suggested next step.
pub fn run(_args: &Args, workspace: &Workspace) -> Result<u8> {
    let labs = lab::all(workspace)?;
    if labs.is_empty() {
        show::out(&format!(
            "no labs in {} (a lab is a directory such as 07-paxos with a lab.toml)\n",
            workspace.root.display()
        ));
        return Ok(0);
    }
    let route = Route::of(workspace)?;
    let solved = Solved::read(workspace);
    let mut table = table::with_header(&["lab", "title", ">parts", ">hours", ">points", "done"]);
    for lab in &labs {
        let own = own_parts::assigned(workspace, route.as_ref(), lab);
        table.add_row([
            lab.folder.name.clone(),
            lab.sheet.title.clone(),
            own.sheet.parts.len().to_string(),
            own.hours().to_string(),
            own.points().to_string(),
            status(workspace, &own, solved.describe(lab)),
        ]);
    }

    let mut page = table::text(&table);
    page.push_str(&practical::table(workspace, route.as_ref(), &labs));
    if let Some(route) = &route {
        page.push_str(&unassigned_parts(workspace, route, &labs));
        page.push_str(&format!("\n{}", position::table(workspace, route)));
    }
    page.push_str(&progress::next(workspace, &labs)?);
    show::out(&page);
    Ok(0)
}

/// Returns a paragraph that names the parts which `route` leaves out, as in `13 (D, E, F)`. It is empty if there is none.
fn unassigned_parts(workspace: &Workspace, route: &Route, labs: &[Lab]) -> String {
    let mut entries = Vec::new();
    for lab in labs {
        let unassigned = own_parts::unassigned(workspace, route, lab);
        let labels: Vec<String> = unassigned.sheet.parts.iter().map(Part::label).collect();
        if !labels.is_empty() {
            entries.push(format!("{} ({})", lab.short(), labels.join(", ")));
        }
    }
    if entries.is_empty() {
        return String::new();
    }

    let text = format!("not assigned, and so not counted: {}", entries.join(", "));
    format!("\n{}", show::wrap(&text, 0, table::width()))
}

/// Describes how much of the student's `own` parts of a lab is done. `solved` describes the other parts.
fn status(workspace: &Workspace, own: &Lab, solved: Option<String>) -> String {
    let mut phrases = Vec::new();
    match LabResults::read(workspace, own) {
        _ if own.sheet.parts.is_empty() => {}
        Some(results) => phrases.push(results.describe_points(own)),
        None => phrases.push("not started".to_owned()),
    }
    phrases.extend(solved);
    phrases.join("; ")
}
