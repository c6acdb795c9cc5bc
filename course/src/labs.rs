//! `cargo course labs`: the ladder.

use crate::standing::Standing;
use crate::workspace::Workspace;
use crate::{lab, progress, show, table};
use anyhow::Result;

/// The command line of `labs`.
#[derive(clap::Args)]
pub struct Args {}

/// Prints the ladder.
pub fn run(_args: &Args, workspace: &Workspace) -> Result<u8> {
    let labs = lab::all(workspace)?;
    if labs.is_empty() {
        show::out(&format!(
            "no labs in {} (folders like 07-paxos with a lab.toml)\n",
            workspace.root.display()
        ));
        return Ok(0);
    }
    let mut table = table::headed(&["lab", "title", ">parts", ">hours", ">points", "done"]);
    for lab in &labs {
        let done = match Standing::read(workspace, lab).map(|standing| standing.points(lab)) {
            None => "not begun".to_owned(),
            Some(points) if points == lab.points() => "all".to_owned(),
            Some(points) => format!("{points} of {}", lab.points()),
        };
        table.add_row([
            lab.folder.name.clone(),
            lab.sheet.title.clone(),
            lab.sheet.parts.len().to_string(),
            lab.hours().to_string(),
            lab.points().to_string(),
            done,
        ]);
    }
    show::out(&(table::text(&table) + &progress::next(workspace, &labs)));
    Ok(0)
}
