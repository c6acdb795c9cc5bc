//! The instructors' half of the tool: it makes starters, grades them, and checks the course. A starter has `absent.rs` in place of this folder.

mod bug;
mod bugs;
mod check;
mod exam;
mod exhaustive;
mod functions;
mod grade;
mod inner_package;
mod lists;
mod manifest;
mod pictures;
mod prebuilt;
mod regions;
mod slice;
mod slides;
mod starter;
mod tree;
mod update;

use crate::lab::{self, Lab};
use crate::workspace::Workspace;
use anyhow::Result;
pub use grade::called;
pub use lists::{mistakes, tasks};

/// The commands of instructors.
#[derive(clap::Subcommand)]
pub enum Command {
    /// Write the student's workspace: the labs without their solutions
    Starter(starter::Args),
    /// Grade a folder of submissions: a table, and results for Gradescope, Classroom 50, GitHub and spreadsheets
    Grade(grade::Args),
    /// Report which submissions of a class share code that was not given to them
    Similar(grade::similar::Args),
    /// Write a made-up class of a lab, right, wrong and hostile, to try `grade` on
    Class(grade::class::Args),
    /// The kill matrix: apply each wrong solution of a lab and see which tests catch it
    Bugs(bugs::Args),
    /// Make a lecture of a lab's handout: slides for the browser, with the speaker's notes
    Slides(slides::Args),
    /// Print an exam paper from the labs' questions, and its solutions
    Exam(exam::Args),
    /// Draw the run that each lab's handout shows, or say which picture is not current
    Pictures(pictures::Args),
    /// The course's own linter
    Check(check::Args),
}

impl Command {
    /// Does what was asked for.
    pub fn run(&self, workspace: &Workspace) -> Result<u8> {
        match self {
            Command::Starter(args) => starter::run(args, workspace),
            Command::Grade(args) => grade::run(args, workspace),
            Command::Similar(args) => grade::similar::run(args, workspace),
            Command::Class(args) => grade::class::run(args, workspace),
            Command::Bugs(args) => bugs::run(args, workspace),
            Command::Slides(args) => slides::run(args, workspace),
            Command::Exam(args) => exam::run(args, workspace),
            Command::Pictures(args) => pictures::run(args, workspace),
            Command::Check(args) => check::run(args, workspace),
        }
    }
}

/// The labs that a command names; without a name, all that are `usual`.
fn named_labs(workspace: &Workspace, names: &[String], usual: fn(&Lab) -> bool) -> Result<Vec<Lab>> {
    if names.is_empty() {
        return Ok(lab::all(workspace)?.into_iter().filter(usual).collect());
    }
    names.iter().map(|name| lab::find(workspace, name)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Subcommand;

    #[test]
    fn starter_knows_the_commands_that_it_lacks() {
        let commands = Command::augment_subcommands(clap::Command::new("course"));
        let mut names: Vec<&str> = commands.get_subcommands().map(clap::Command::get_name).collect();
        names.sort_unstable();
        assert_eq!(names, crate::OF_INSTRUCTORS);
    }
}
