//! The `mapreduce` command line. Provided code.

mod count;

use std::process::ExitCode;

#[derive(clap::Subcommand)]
enum Command {
    /// Count the words of text files on a cluster of local processes
    Count(count::Arguments),
    /// Run one node for `count`
    #[command(hide = true)]
    CountNode(Box<count::node::Arguments>),
}

pub(crate) fn main() -> ExitCode {
    mapreduce::shell().main(|command| match command {
        Command::Count(arguments) => count::run(&arguments),
        Command::CountNode(arguments) => count::node::run(*arguments),
    })
}
