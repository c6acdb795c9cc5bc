//! The `messages` program, which runs this lab's protocols from the command line. Provided code.

mod rounds;
mod standstill;
mod wire;

use std::process::ExitCode;

/// The name of the lab's directory.
const LAB: &str = "02-messages";

/// This lab's commands, in addition to those that all labs share.
#[derive(clap::Subcommand)]
enum LabCommand {
    /// Transfer data over UDP with the reliable link of Part B
    #[command(subcommand)]
    Link(wire::End),
    /// Find a schedule without progress, for two-phase commit or for Ben-Or's algorithm with a stuck coin
    Standstill(standstill::Arguments),
    /// Print a histogram of the rounds that Ben-Or's algorithm needs, over many seeds
    Rounds(rounds::Arguments),
}

pub(crate) fn main() -> ExitCode {
    messages::shell().main(|command| match command {
        LabCommand::Link(end) => wire::run(&end),
        LabCommand::Standstill(arguments) => standstill::standstill(&arguments),
        LabCommand::Rounds(arguments) => rounds::rounds(&arguments),
    })
}
