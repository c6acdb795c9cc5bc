//! The nodes of an experiment, as the lab's program lists them.

use crate::lab::Lab;
use crate::outcome;
use crate::program::{self, Profile};
use crate::workspace::Workspace;
use anyhow::{Context, Result, bail};
use simnet::lab::NodeList;
use std::path::Path;
use std::process::{Command, Stdio};

/// Builds the lab's program, and runs its command `nodes`.
pub fn list(workspace: &Workspace, lab: &Lab, experiment: Option<&Path>) -> Result<NodeList> {
    let program = program::build(workspace, lab, Profile::Dev)?;
    match ask(&program, experiment) {
        Ok(Some(line)) => serde_json::from_str(&line)
            .with_context(|| format!("the program of lab {} printed no list of nodes", lab.short())),
        Ok(None) => bail!(
            "the program of lab {} has no nodes that are started one by one; `{} --help` names what it has",
            lab.short(),
            lab.folder.topic
        ),
        Err(said) => bail!("{}", said.trim().trim_start_matches("error: ")),
    }
}

/// The line with the nodes of an experiment, or the program's refusal; `None` where it does not list any, and so reads no experiment before it runs.
pub fn ask(program: &Path, experiment: Option<&Path>) -> Result<Option<String>, String> {
    let mut command = Command::new(program);
    command.args(["nodes", "--json"]).stdin(Stdio::null());
    if let Some(file) = experiment {
        command.arg("--experiment").arg(file);
    }
    let said =
        command.output().map_err(|error| format!("{} could not be started: {error}", program.display()))?;
    let (stdout, stderr) = (String::from_utf8_lossy(&said.stdout), String::from_utf8_lossy(&said.stderr));
    if !said.status.success() {
        return if stderr.contains("unrecognized subcommand") { Ok(None) } else { Err(stderr.into_owned()) };
    }
    Ok(Some(outcome::line(&stdout).unwrap_or_default().to_owned()))
}
