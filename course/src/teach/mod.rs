//! The instructor commands, which generate starters, grade submissions and lint the course.
//!
//! In a starter, `stub.rs` replaces this whole module.

mod bugs;
mod check;
mod exam;
mod grade;
mod interview;
mod mutants;
mod pictures;
mod similar;
mod slides;
mod starter;

use crate::workspace::selection::Selection;
use anyhow::Result;
use course_run::lab::{self, Lab};
use course_run::workspace::Workspace;
pub use grade::called;
pub use starter::hint_data::{mistakes, tasks};
pub use starter::strays::{omit_ignored, refuse_stray_solutions};
pub use starter::{is_for_instructors, without_solutions};

/// The subcommands that are available only in the course repository, not in a starter.
#[derive(clap::Subcommand)]
pub enum Command {
    /// Generate a starter: the labs without their solutions, for students to work in
    Starter(starter::Args),
    /// Grade a directory of submissions, with output for Gradescope, Classroom 50, GitHub and spreadsheets
    Grade(grade::args::Args),
    /// Write a sheet of questions about each student's own code, and a copy with the answers for the examiner
    Interview(interview::Args),
    /// Report pairs of submissions with similar code, ignoring provided code
    Similar(similar::Args),
    /// Generate a synthetic class of correct, wrong and malicious submissions, for trying out `grade`
    Class(grade::class::Args),
    /// Check that a lab's tests catch its wrong solutions or generated mutants, and accept its correct variants
    Bugs(bugs::Args),
    /// Generate HTML lecture slides with speaker notes from a lab's handout
    Slides(slides::Args),
    /// Generate an exam, or its solutions, from the labs' questions
    Exam(exam::Args),
    /// Regenerate the space-time diagram in each handout, or check that it is up to date
    Pictures(pictures::Args),
    /// Lint the course: lab.toml files, paths, handouts, hints, wrong solutions and dependencies
    Check(check::Args),
}

impl Command {
    /// Runs the subcommand, and returns its exit status.
    pub fn run(&self, workspace: &Workspace) -> Result<u8> {
        match self {
            Command::Starter(args) => starter::run(args, workspace),
            Command::Grade(args) => grade::run(args, workspace),
            Command::Interview(args) => interview::run(args, workspace),
            Command::Similar(args) => similar::run(args, workspace),
            Command::Class(args) => grade::class::run(args, workspace),
            Command::Bugs(args) => bugs::run(args, workspace),
            Command::Slides(args) => slides::run(args, workspace),
            Command::Exam(args) => exam::run(args, workspace),
            Command::Pictures(args) => pictures::run(args, workspace),
            Command::Check(args) => check::run(args, workspace),
        }
    }
}

/// Returns the labs in `names` or, if `names` is empty, all labs that match `default_filter`.
fn named_labs(workspace: &Workspace, names: &[String], default_filter: fn(&Lab) -> bool) -> Result<Vec<Lab>> {
    if names.is_empty() {
        return Ok(lab::all(workspace)?.into_iter().filter(default_filter).collect());
    }
    names.iter().map(|name| lab::find(workspace, name)).collect()
}

/// Like [`named_labs`], but each name may also select parts, as in `07:a-c`.
fn selections(
    workspace: &Workspace,
    names: &[String],
    default_filter: fn(&Lab) -> bool,
) -> Result<Vec<Selection>> {
    if names.is_empty() {
        return Ok(named_labs(workspace, names, default_filter)?.into_iter().map(Selection::whole).collect());
    }
    names.iter().map(|name| Selection::parse(workspace, name)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Subcommand;

    #[test]
    fn instructor_command_list_matches_the_subcommands() {
        let commands = Command::augment_subcommands(clap::Command::new("course"));
        let mut names: Vec<&str> = commands.get_subcommands().map(clap::Command::get_name).collect();
        names.sort_unstable();
        assert_eq!(names, crate::INSTRUCTOR_COMMANDS);
    }
}
