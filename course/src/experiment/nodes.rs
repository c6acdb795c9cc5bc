//! Queries a lab's binary for the nodes of an experiment.

use anyhow::{Context, Result, bail};
use course_run::lab::Lab;
use course_run::program::{self, Profile};
use course_run::workspace::Workspace;
use simnet::lab::NodeList;
use simnet::lab::result::outcome;
use std::path::Path;
use std::process::{Command, Stdio};

/// Builds the lab's binary, and runs its `nodes` subcommand.
pub fn list(workspace: &Workspace, lab: &Lab, experiment: Option<&Path>) -> Result<NodeList> {
    list_for(workspace, lab, experiment, None)
}

/// Like [`list`], but for one of the lab's protocols.
pub fn list_for(
    workspace: &Workspace,
    lab: &Lab,
    experiment: Option<&Path>,
    protocol: Option<&str>,
) -> Result<NodeList> {
    let program = program::build(workspace, lab, Profile::Dev)?;
    match query_for(Command::new(program), experiment, protocol) {
        Ok(Some(line)) => serde_json::from_str(&line)
            .with_context(|| format!("the binary of lab {} did not print a valid node list", lab.short())),
        Ok(None) => bail!(
            "the binary of lab {} cannot start individual nodes; next: see `{} --help` for its commands",
            lab.short(),
            lab.folder.topic
        ),
        Err(stderr) => bail!("{}", stderr.trim().trim_start_matches("error: ")),
    }
}

/// Runs `program nodes --json`, and returns its JSON line or its error message.
///
/// Returns `Ok(None)` if the binary has no such subcommand, in which case the experiment is not validated
/// until it runs.
pub fn query(program: Command, experiment: Option<&Path>) -> Result<Option<String>, String> {
    query_for(program, experiment, None)
}

fn query_for(
    mut command: Command,
    experiment: Option<&Path>,
    protocol: Option<&str>,
) -> Result<Option<String>, String> {
    command.args(["nodes", "--json"]).stdin(Stdio::null());
    if let Some(protocol) = protocol {
        command.args(["--protocol", protocol]);
    }
    if let Some(file) = experiment {
        command.arg("--experiment").arg(file);
    }
    let output = command
        .output()
        .map_err(|error| format!("could not start {}: {error}", command.get_program().display()))?;
    let stdout = String::from_utf8_lossy(&output.stdout);
    let stderr = String::from_utf8_lossy(&output.stderr);
    if !output.status.success() {
        return if stderr.contains("unrecognized subcommand") { Ok(None) } else { Err(stderr.into_owned()) };
    }
    Ok(Some(outcome::line(&stdout).unwrap_or_default().to_owned()))
}
