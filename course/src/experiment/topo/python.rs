//! Converts a Mininet script or `Topo` class into a `[topology]` table, by running `mininet/convert.py`.

use anyhow::{Context, Result, ensure};
use course_run::workspace::Workspace;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::path::Path;
use std::process::{Command, Stdio};
use toml::Table;

/// Debian and Ubuntu install Mininet for the system Python, which may not be the first one on the PATH.
const PYTHON: &str = "/usr/bin/python3";

/// Returns whether `path` names a Python file.
pub fn is_python(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("py"))
}

/// What `convert.py` prints.
#[derive(Deserialize)]
pub struct Converted {
    /// The `[topology]` table.
    pub topology: Table,
    /// The new name of each host whose name an experiment does not allow.
    pub renamed_hosts: BTreeMap<String, String>,
}

/// Executes the file at `path` with `arguments`, and converts the topology that `spec` names, as in `mn --topo`.
pub fn topology(workspace: &Workspace, path: &Path, spec: &str, arguments: &[String]) -> Result<Converted> {
    let mut command = Command::new(PYTHON);
    command.arg(workspace.root.join("mininet/convert.py")).arg(path).arg(spec).args(arguments);
    let output = command
        .stdin(Stdio::null())
        .stderr(Stdio::inherit())
        .output()
        .with_context(|| format!("importing a Python topology needs {PYTHON}, with Mininet installed"))?;
    ensure!(output.status.success(), "{} was not imported", path.display());
    serde_json::from_slice(&output.stdout).with_context(|| format!("{} ended its own import", path.display()))
}
