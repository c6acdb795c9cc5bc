//! The `coordination` program. Provided code.

use clap::Subcommand;
use coordination::front::commands::{Barrier, Prompt, Session};
use coordination::front::election::Elect;
use coordination::front::serve::Serve;
use std::process::ExitCode;

/// The commands that this lab adds to those shared by all labs.
#[derive(Subcommand)]
enum LabCommand {
    Serve(Serve),
    Shell(Prompt),
    Session(Session),
    Barrier(Barrier),
    Elect(Elect),
}

pub(crate) fn main() -> ExitCode {
    coordination::shell().main(|command: LabCommand| {
        let succeeded = match command {
            LabCommand::Serve(serve) => serve.run().map(|()| true),
            LabCommand::Shell(prompt) => prompt.run(),
            LabCommand::Session(session) => session.run(),
            LabCommand::Barrier(barrier) => barrier.run(),
            LabCommand::Elect(elect) => elect.run().map(|()| false),
        }?;
        Ok(if succeeded { ExitCode::SUCCESS } else { ExitCode::FAILURE })
    })
}
