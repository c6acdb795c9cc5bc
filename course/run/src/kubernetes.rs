//! Prepares runs in the `kubernetes` world.

use crate::lab::Lab;
use crate::program::Profile;
use crate::run::Args;
use crate::workspace::Workspace;
use anyhow::{Context, Result, ensure};
use simnet::local::kubernetes::Target;
use simnet::text::warn;
use std::process::Command;

/// The name of the world.
pub const WORLD: &str = "kubernetes";
/// The script that prints the checksum of a lab's sources.
const SOURCES_SCRIPT: &str = "docker/sources";

/// Checks `args` for runs in `worlds`. If one of those is this world, prints the context of `kubectl`, and returns the
/// flags that keep the lab's binary in that context, and make it refuse an outdated image.
pub fn prepare(args: &Args, workspace: &Workspace, lab: &Lab, worlds: &[&str]) -> Result<Vec<String>> {
    if !worlds.contains(&WORLD) {
        ensure!(args.image.is_none(), "--image applies only to the {WORLD} world; next: add --on {WORLD}");
        ensure!(
            args.resources.is_none(),
            "--resources applies only to the {WORLD} world; next: add --on {WORLD}"
        );
        return Ok(Vec::new());
    }
    ensure!(
        lab.sheet.worlds.iter().any(|world| world == WORLD),
        "lab {0} has no {WORLD} world; next: deploy it with `cargo course manifest {0} --to {WORLD}`",
        lab.short()
    );

    if args.profile == Profile::Release {
        warn(
            "warning: --profile does not apply to pods; next: build their image with `PROFILE=release docker/build`",
        );
    }

    let target = Target::current()?;
    warn(&target);
    let mut flags = vec![format!("--target={}", serde_json::to_string(&target)?)];
    if let Some(image) = &args.image {
        flags.push(format!("--image={image}"));
    }
    if let Some(resources) = &args.resources {
        flags.push(format!("--resources={resources}"));
    }

    let script = workspace.root.join(SOURCES_SCRIPT);
    if script.is_file() {
        // An archive may have dropped the script's permission to execute.
        let output = Command::new("bash").arg(script).arg(&lab.folder.name).output();
        let output = output.with_context(|| format!("cannot start bash for {SOURCES_SCRIPT}"))?;
        ensure!(
            output.status.success(),
            "{SOURCES_SCRIPT}: {}",
            String::from_utf8_lossy(&output.stderr).trim()
        );
        flags.push(format!("--sources={}", String::from_utf8_lossy(&output.stdout).trim()));
    }
    Ok(flags)
}
