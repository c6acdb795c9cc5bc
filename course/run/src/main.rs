//! The entry point of `cargo course` in the course repository. It handles a single run of a lab's default
//! experiment itself, and forwards every other command to the full `course` binary. This way, the first run
//! after cloning does not have to compile the full tool and its dependencies. A starter invokes the full tool
//! directly.

use anyhow::{Context, Result, bail};
use clap::Parser;
use course_run::run::{self, Args, Request};
use course_run::workspace::Workspace;
use course_run::{cargo, ended, subject};
use std::env;
use std::path::PathBuf;
use std::process::{Command, ExitCode};

/// The only command that this binary handles itself.
#[derive(Parser)]
enum LocalCommand {
    Run(Args),
}

fn main() -> ExitCode {
    ended(single_run().unwrap_or_else(run_full_tool))
}

/// Handles the command line if it is a valid request for a single run. Otherwise returns `None`, so that the
/// full tool prints all help texts and usage errors.
fn single_run() -> Option<Result<u8>> {
    let LocalCommand::Run(args) = LocalCommand::try_parse().ok()?;
    // The experiment file may be a pipe. If it were read here, the full tool could not read it again.
    // Only the full tool draws plots, writes points and runs system files.
    let has_more_output = args.study.timeline.is_some() || args.points.is_some();
    if args.experiment.is_some() || has_more_output || subject::is_system(&args.lab) {
        return None;
    }
    let workspace = Workspace::find().ok()?;
    let request = Request::read(&args, &workspace).ok()?;
    if request.is_study() {
        return None;
    }
    Some(run::once(&request, args.operations.as_deref(), |_| Ok(())))
}

/// Builds and runs the `course` package through Cargo, forwarding this process's arguments.
fn run_full_tool() -> Result<u8> {
    let manifest = full_tool_manifest()?;
    let program = format!("course{}", env::consts::EXE_SUFFIX);
    // Show Cargo's progress only for the first build. After that, it would add two lines to every command.
    let is_built = env::current_exe()?.with_file_name(program).exists();
    let mut command = Command::new(cargo::program());
    command.arg("run");
    if is_built {
        command.arg("--quiet");
    }
    command.arg("--manifest-path").arg(manifest);
    command.arg("--").args(env::args_os().skip(1));
    exec_or_wait(&mut command).context("cannot start `cargo`; next: install Rust from https://rustup.rs")
}

/// Finds the manifest of the `course` package at run time, because the checkout may have moved since it was built.
fn full_tool_manifest() -> Result<PathBuf> {
    // `cargo run` sets this variable.
    let package = env::var_os("CARGO_MANIFEST_DIR").map(PathBuf::from);
    for start in [package, env::current_exe().ok(), env::current_dir().ok()].into_iter().flatten() {
        if let Some(root) = start.ancestors().find(|root| root.join("course/run/Cargo.toml").is_file()) {
            return Ok(root.join("course/Cargo.toml"));
        }
    }
    bail!("cannot find the course's checkout; next: cd to it, and run `cargo course`")
}

/// Replaces this process with `command`, so that signals reach it directly.
#[cfg(unix)]
fn exec_or_wait(command: &mut Command) -> std::io::Result<u8> {
    Err(std::os::unix::process::CommandExt::exec(command))
}

#[cfg(not(unix))]
fn exec_or_wait(command: &mut Command) -> std::io::Result<u8> {
    Ok(command.status()?.code().and_then(|code| code.try_into().ok()).unwrap_or(1))
}
