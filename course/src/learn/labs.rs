//! `cargo course labs`: lists all labs with their size and the student's score.

use crate::learn::paths::route::Route;
use crate::learn::solved::Solved;
use crate::learn::{practical, progress};
use crate::testing::results::LabResults;
use anyhow::Result;
use course_run::lab::{self, Lab};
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
    let solved = Solved::read(workspace);
    let mut table = table::with_header(&["lab", "title", ">parts", ">hours", ">points", "done"]);
    for lab in &labs {
        table.add_row([
            lab.folder.name.clone(),
            lab.sheet.title.clone(),
            lab.sheet.parts.len().to_string(),
            lab.hours().to_string(),
            lab.points().to_string(),
            status(workspace, lab, &solved),
        ]);
    }

    let mut page = table::text(&table);
    page.push_str(&practical::table(workspace, &labs));
    if let Some(route) = Route::of(workspace)? {
        page.push_str(&format!("\n{}", route.table(workspace)));
    }
    page.push_str(&progress::next(workspace, &labs)?);
    show::out(&page);
    Ok(0)
}

/// Describes how much of a lab is done.
fn status(workspace: &Workspace, lab: &Lab, solved: &Solved) -> String {
    let points = LabResults::read(workspace, lab).map(|results| results.points(lab));
    match (points, solved.describe(lab)) {
        (Some(points), _) if points == lab.points() => "all".to_owned(),
        (Some(points), None) => format!("{points} of {}", lab.points()),
        (Some(points), Some(solved)) => format!("{points} of {}; {solved}", lab.points()),
        (None, Some(solved)) => solved,
        (None, None) => "not started".to_owned(),
    }
}
