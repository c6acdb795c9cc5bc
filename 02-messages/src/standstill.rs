//! `messages standstill`: uses the model checker to find schedules in which no process makes progress. Provided code.

use super::LAB;
use clap::ValueEnum;
use messages::ben_or::standstill::Standstill;
use messages::ben_or::{self, BenOr, Coin};
use messages::commit::blocking::Blocking;
use messages::commit::setup::COORDINATOR;
use messages::commit::{self, Decision, Vote};
use simnet::Observe;
use simnet::checked::{Answer, Question};
use simnet::diagram;
use simnet::lab::Setup;
use simnet::local::todo;
use simnet::report::{INVARIANT_VIOLATED, print_line};
use std::process::ExitCode;

#[derive(clap::Args)]
pub struct Arguments {
    /// The protocol to check.
    #[arg(long, value_enum)]
    of: Protocol,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Protocol {
    /// Two-phase commit with 2 participants that block while the coordinator is down, once after a commit and
    /// once after an abort.
    Commit,
    /// Ben-Or's algorithm with a stuck coin, in which a round can end without any progress.
    BenOr,
}

/// Runs the search, and prints a space-time diagram of each schedule that it finds.
pub fn standstill(arguments: &Arguments) -> anyhow::Result<ExitCode> {
    let found = match arguments.of {
        Protocol::Commit => [Decision::Commit, Decision::Abort].map(blocked_after).to_vec(),
        Protocol::BenOr => vec![unchanged_round()],
    };
    for (violation, _) in found.iter().filter_map(|(_, answer)| answer.broken.as_ref()) {
        todo::exit_if_todo(violation);
    }

    for (description, answer) in &found {
        print_line(format_args!("checking every schedule: {description}"))?;
        print_line(format_args!(
            "states={} unique={} depth={}",
            answer.states, answer.unique_states, answer.depth
        ))?;
        match &answer.broken {
            Some((violation, trace)) => {
                print_line(format_args!(
                    "{violation}\n\n{}",
                    diagram::render(trace, &diagram::Options::default())
                ))?;
            }
            None => print_line("no schedule within these bounds prevents progress\n")?,
        }
    }
    let has_standstill = found.iter().any(|(_, answer)| answer.broken.is_some());
    if has_standstill { Ok(ExitCode::from(INVARIANT_VIOLATED)) } else { Ok(ExitCode::SUCCESS) }
}

/// Searches for a schedule in which two-phase commit blocks after the coordinator has made `decision`. Returns a
/// description of the search, and its result.
fn blocked_after(decision: Decision) -> (String, Answer) {
    let roles = commit::Roles::voting(&[Vote::Yes; 2]);
    let description = format!("{roles}; the coordinator crashes once, after it has decided {decision}");
    let blocking = Blocking::new(COORDINATOR, &roles.participants()).after(decision);
    let question = Question::new(&roles.cluster(), blocking).with_crashes(1, &[COORDINATOR]);
    let answer = question.check(LAB, &description);
    (description, answer)
}

/// Searches for a schedule in which a round of Ben-Or's algorithm makes no progress. Returns a description of
/// the search, and its result.
fn unchanged_round() -> (String, Answer) {
    let roles = ben_or::Roles { coin: Coin::Stuck, ..ben_or::Roles::default() };
    let description = format!("{roles}; up to the second round");
    let question = Question::new(&roles.cluster(), Standstill::new(roles.initial()))
        .within(|process: &BenOr| process.view().round <= 2);
    let answer = question.check(LAB, &description);
    (description, answer)
}
