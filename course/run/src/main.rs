//! `cargo course` in the course's own repository. It runs a lab's default experiment itself, and passes every other command to the whole tool: so
//! the first run of a clone waits neither for the whole tool nor for its crates. A starter calls the whole tool at once.

use anyhow::{Context, Result};
use clap::Parser;
use course_run::run::{self, Args, Request};
use course_run::workspace::Workspace;
use course_run::{cargo, ended};
use std::env;
use std::path::Path;
use std::process::{Command, ExitCode};

/// The one command that this program knows.
#[derive(Parser)]
enum Known {
    Run(Args),
}

fn main() -> ExitCode {
    ended(single_run().unwrap_or_else(whole_tool))
}

/// Runs a lab once, if the command line asks for that. The whole tool prints all help, and explains all wrong use.
fn single_run() -> Option<Result<u8>> {
    let Known::Run(args) = Known::try_parse().ok()?;
    // An experiment file may be a pipe, which the whole tool could not read again.
    if args.experiment.is_some() {
        return None;
    }
    let workspace = Workspace::find().ok()?;
    let request = Request::read(&args, &workspace).ok()?;
    (!request.is_study()).then(|| run::once(request))
}

/// Lets cargo build and run the package `course`, with this program's arguments.
fn whole_tool() -> Result<u8> {
    let manifest = Path::new(env!("CARGO_MANIFEST_DIR")).with_file_name("Cargo.toml");
    let program = format!("course{}", env::consts::EXE_SUFFIX);
    // Cargo shows its progress in the first build only: later it would add two lines to every command.
    let is_built = env::current_exe()?.with_file_name(program).exists();
    let mut command = Command::new(cargo::program());
    command.arg("run").args(is_built.then_some("--quiet")).arg("--manifest-path").arg(manifest);
    become_program(command.arg("--").args(env::args_os().skip(1)))
        .context("`cargo` could not be started; next: install Rust from https://rustup.rs")
}

/// Replaces this process, so that signals reach the other program.
#[cfg(unix)]
fn become_program(command: &mut Command) -> std::io::Result<u8> {
    Err(std::os::unix::process::CommandExt::exec(command))
}

#[cfg(not(unix))]
fn become_program(command: &mut Command) -> std::io::Result<u8> {
    Ok(command.status()?.code().and_then(|code| code.try_into().ok()).unwrap_or(1))
}
