//! The `mapreduce` command line. Provided code.

use mapreduce::runner;
use std::process::ExitCode;

#[derive(clap::Subcommand)]
enum Command {
    /// Count the words of text files on a cluster of local processes
    Count(runner::Arguments),
    /// Run word count, the inverted index or grep on text files, on a cluster of local processes
    Job(runner::JobArguments),
}

pub(crate) fn main() -> ExitCode {
    mapreduce::shell().main(|command| match command {
        Command::Count(arguments) => runner::count(&arguments),
        Command::Job(arguments) => runner::job(&arguments),
    })
}
