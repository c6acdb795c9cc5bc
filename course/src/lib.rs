//! `cargo course`: the tool of the course. This file is the command line; each subcommand has a file of its own.

mod book;
mod compare;
mod compiler;
mod deploy;
mod failure;
mod finding;
mod given;
mod graded;
mod hints;
mod installed;
mod labs;
mod libtest;
mod merge;
mod mistakes;
mod next;
mod next_failure;
mod nodes;
mod progress;
mod replay;
mod standing;
mod study;
mod tasks;
mod teach;
mod test;
mod times;
mod topo;
mod watch;

use clap::{Parser, Subcommand};
use course_run::{
    cargo, ended, lab, limits, markup, measures, picture, program, run, running, seed, show, workspace,
};
use simnet::lab::result::{outcome, table, terminal};
use simnet::text::warn;
use std::process::ExitCode;
use workspace::Workspace;

/// The tool of the course. LAB is a number, a folder, or a topic: `7`, `07-paxos`, `paxos`.
#[derive(Parser)]
#[command(name = "course", bin_name = "cargo course", version, max_term_width = 100)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// All labs: parts, points, hours, and what is done
    Labs(labs::Args),
    /// Run a lab's graded tests and count the points
    Test(test::Args),
    /// Run a lab's tests on every save, and show the one failure to mend next
    Watch(watch::Args),
    /// Say what to do next, with a hint if wanted
    Next(next::Args),
    /// How far you have come: each lab with its parts
    Progress(progress::Args),
    /// Run a lab's program in a world and draw what happened
    Run(run::Args),
    /// Write a network of any size: an experiment file, files for Mininet's prompt, a picture
    Topo(topo::Args),
    /// Write the files that run an experiment's nodes in a cluster: Compose, Swarm, Kubernetes
    Manifest(deploy::Args),
    /// Add up the shards of a campaign that ran on several machines
    Merge(merge::Args),
    /// Draw a recorded run, or run one seed of one test again and draw it
    Replay(replay::Args),
    /// Write the whole course as one book for the browser
    Book(book::Args),
    #[command(flatten)]
    Teach(teach::Command),
}

/// The commands that only the course's own repository has.
const OF_INSTRUCTORS: [&str; 9] =
    ["bugs", "check", "class", "exam", "grade", "pictures", "similar", "slides", "starter"];

/// Reads the command line, and carries its command out.
pub fn main() -> ExitCode {
    if let Some(status) = teach::called() {
        return status;
    }
    let found = Workspace::find();
    let asked = std::env::args_os().skip(1).find(|word| word != "help").unwrap_or_default();
    let asked = asked.to_string_lossy();
    if OF_INSTRUCTORS.contains(&&*asked) && found.as_ref().is_ok_and(Workspace::is_starter) {
        warn(format_args!(
            "error: `cargo course {asked}` is for instructors: it lives in the course's own repository, which has the solutions, and this is a \
             starter made from it; next: cargo course next"
        ));
        return ExitCode::from(2);
    }
    let cli = Cli::parse();
    let found = found.or_else(|error| match &cli.command {
        // These read files that any run has written: no sources are needed.
        Command::Replay(args) if args.draws_a_trace() => Workspace::elsewhere(),
        Command::Merge(_) => Workspace::elsewhere(),
        _ => Err(error),
    });
    if let (Err(_), Command::Run(args)) = (&found, &cli.command)
        && std::env::var_os("COURSE_ROOT").is_none()
    {
        return ended(installed::run(args));
    }
    ended(found.and_then(|workspace| match cli.command {
        Command::Labs(args) => labs::run(&args, &workspace),
        Command::Test(args) => test::run(&args, &workspace),
        Command::Watch(args) => watch::run(&args, &workspace),
        Command::Next(args) => next::run(&args, &workspace),
        Command::Progress(args) => progress::run(&args, &workspace),
        Command::Run(args) => match run::Request::read(&args, &workspace)? {
            request if request.is_study() => study::run(&request),
            request => run::once(request),
        },
        Command::Topo(args) => topo::run(&args, &workspace),
        Command::Manifest(args) => deploy::run(&args, &workspace),
        Command::Merge(args) => merge::run(&args),
        Command::Replay(args) => replay::run(&args, &workspace),
        Command::Book(args) => book::run(&args, &workspace),
        Command::Teach(command) => command.run(&workspace),
    }))
}
