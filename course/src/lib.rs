//! The `cargo course` tool. This file defines the command line. The modules form layers, which `ARCHITECTURE.md` lists.
//!
//! **Invariant:** only this file names `teach`, which a starter replaces with a stub. It passes the functions that other
//! commands need from there down to them.

mod book;
mod debugging;
mod experiment;
mod feedback;
mod finding;
mod learn;
mod pages;
#[allow(dead_code, reason = "only the instructor commands use some items")]
mod prebuilt;
mod scoring;
mod spreadsheet;
#[allow(dead_code, reason = "only the instructor commands use some items")]
mod syntax;
mod teach;
#[allow(dead_code, reason = "only the instructor commands use some items")]
mod tree;
mod update;
mod workspace;

use book::audience::StarterRules;
use clap::{Parser, Subcommand};
use course_run::workspace::Workspace;
use course_run::{ended, run};
use debugging::{explore, merge, replay, search};
use experiment::{deploy, installed, study, topo};
use feedback::solution::SolutionReader;
use learn::{autograde, hint, labs, next, progress, reset, score, submit, test, watch};
use simnet::text::warn;
use std::process::ExitCode;

/// Test, run and debug the labs of the course. LAB is a number, directory or topic: `7`, `07-paxos`, `paxos`.
#[derive(Parser)]
#[command(name = "course", bin_name = "cargo course", version, max_term_width = 100)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
#[allow(clippy::large_enum_variant, reason = "only one value is ever created")]
enum Command {
    /// List all labs with their parts, hours, points and your score
    Labs(labs::Args),
    /// Run a lab's graded tests and print the score
    Test(test::Args),
    /// Print the score for the output of `cargo test --no-fail-fast`, which is read from stdin
    Score(score::Args),
    /// Run a lab's tests on every save and show the next failure to fix
    Watch(watch::Args),
    /// Show the next task or failing test, optionally with a hint
    Next(next::Args),
    /// Show the hints of the current task, or of a task that you name
    Hint(hint::Args),
    /// Restore a file as it was handed out, and keep your version
    Reset(reset::Args),
    /// Pack a lab's files for handing in, and print the score that they earn
    Submit(submit::Args),
    /// Show your progress in every lab, part by part
    Progress(progress::Args),
    /// Run a lab in simulation or on a real network and draw a space-time diagram
    Run(run::Args),
    /// Generate a network topology: an experiment file, Mininet scripts and a diagram
    Topo(topo::Args),
    /// Generate deployment files for Docker Compose, Docker Swarm or Kubernetes
    Manifest(deploy::Args),
    /// Merge the results of a campaign that was sharded across several machines
    Merge(merge::Args),
    /// Draw a recorded trace, or rerun a test with a given seed or scenario
    Replay(replay::Args),
    /// Step through a run, choosing every delivery, timer and crash yourself
    Explore(explore::Args),
    /// Search adversarial schedules for a safety violation, for longer than the tests do
    Search(search::Args),
    /// Render the handouts and reference pages as an HTML book
    Book(book::Args),
    /// Score a disposable checkout by the rules of `grade`; the hosted autograders run this
    #[command(hide = true)]
    Autograde(autograde::Args),
    /// Act as the binary of a system file; `run` starts this
    #[cfg(unix)]
    #[command(hide = true)]
    System(simnet::lab::system::Command),
    #[command(flatten)]
    Teach(teach::Command),
}

/// The subcommands for instructors, which are not available in a starter.
const INSTRUCTOR_COMMANDS: [&str; 10] =
    ["bugs", "check", "class", "exam", "grade", "interview", "pictures", "similar", "slides", "starter"];

const SOLUTION_READER: SolutionReader = SolutionReader { tasks: teach::tasks, mistakes: teach::mistakes };

const STARTER_RULES: StarterRules = StarterRules {
    is_for_instructors: teach::is_for_instructors,
    refuse_stray_solutions: teach::refuse_stray_solutions,
    omit_ignored: teach::omit_ignored,
    without_solutions: teach::without_solutions,
};

/// Prints why the arguments of `run` could not be parsed.
fn refuse_run(error: &clap::Error) -> ExitCode {
    let arguments: Vec<String> =
        std::env::args_os().map(|word| word.to_string_lossy().into_owned()).collect();
    match course_run::link_defaults::check_flags(&arguments) {
        Ok(()) => error.exit(),
        Err(confusion) => ended(Err(confusion)),
    }
}

/// Parses the command line and runs the subcommand.
pub fn main() -> ExitCode {
    if let Some(status) = teach::called().or_else(scoring::lints::called) {
        return status;
    }
    let found = Workspace::find();
    let subcommand = std::env::args_os().skip(1).find(|word| word != "help").unwrap_or_default();
    let subcommand = subcommand.to_string_lossy();
    if INSTRUCTOR_COMMANDS.contains(&&*subcommand)
        && found.as_ref().is_ok_and(Workspace::is_starter)
        && !update::from_clone::is_requested()
    {
        let exception = if subcommand == "starter" { update::from_clone::USAGE } else { "" };
        warn(format_args!(
            "error: `cargo course {subcommand}` is an instructor command: it needs the course repository with the reference solutions, \
             and this is a starter{exception}; next: cargo course next"
        ));
        return ExitCode::from(2);
    }
    let cli = match Cli::try_parse() {
        Ok(cli) => cli,
        Err(error) if subcommand == "run" && error.use_stderr() => return refuse_run(&error),
        Err(error) => error.exit(),
    };
    #[cfg(unix)]
    if let Command::System(command) = &cli.command {
        return command.execute().unwrap_or_else(|error| ended(Err(error)));
    }
    let found = found.or_else(|error| match &cli.command {
        // These commands need no lab, so they work without a checkout.
        Command::Replay(args) if args.draws_a_trace() => Workspace::elsewhere(),
        Command::Merge(_) => Workspace::elsewhere(),
        Command::Run(args) if course_run::subject::is_system(&args.lab) => Workspace::elsewhere(),
        _ => Err(error),
    });
    if let (Err(_), Command::Run(args)) = (&found, &cli.command)
        && std::env::var_os("COURSE_ROOT").is_none()
    {
        return ended(installed::run(args));
    }
    ended(found.and_then(|workspace| match cli.command {
        Command::Labs(args) => labs::run(&args, &workspace),
        Command::Test(args) => test::run(&args, &workspace, SOLUTION_READER),
        Command::Score(args) => score::run(&args, &workspace),
        Command::Watch(args) => watch::run(&args, &workspace, SOLUTION_READER),
        Command::Next(args) => next::run(&args, &workspace, SOLUTION_READER),
        Command::Hint(args) => hint::run(&args, &workspace, SOLUTION_READER),
        Command::Reset(args) => reset::run(&args, &workspace),
        Command::Submit(args) => submit::run(&args, &workspace),
        Command::Progress(args) => progress::run(&args, &workspace),
        Command::Run(args) => match run::Request::read(&args, &workspace)? {
            request if request.is_study() => study::run(&request),
            request => study::single::run(&request),
        },
        Command::Topo(args) => topo::run(&args, &workspace),
        Command::Manifest(args) => deploy::run(&args, &workspace),
        Command::Merge(args) => merge::run(&args),
        Command::Replay(args) => replay::run(&args, &workspace),
        Command::Explore(args) => explore::run(&args, &workspace),
        Command::Search(args) => search::run(&args, &workspace),
        Command::Book(args) => book::run(&args, &workspace, STARTER_RULES),
        Command::Autograde(args) => autograde::run(&args, &workspace),
        #[cfg(unix)]
        Command::System(_) => unreachable!("it needs no workspace, and has run above"),
        Command::Teach(command) => command.run(&workspace),
    }))
}
