//! `cargo course bugs --check`: model checks wrong solutions with the lab's `check` command.
//!
//! Within the bounds in a patch's header, the model checker must find a violation in the wrong solution and
//! none in the reference solution.

use crate::teach::bugs::ScratchCopy;
use crate::teach::bugs::bug::{Bug, Check};
use crate::tree;
use anyhow::{Result, bail};
use course_run::lab::Lab;
use course_run::limits::{self, Clock};
use course_run::running::parallel_map;
use course_run::show;
use serde::Serialize;
use simnet::text::warn;
use std::path::Path;

/// The result of one model checking run, or the reason why it was skipped.
#[derive(Default, Serialize)]
struct Search {
    /// The identifier of the wrong solution, or `None` for the reference solution.
    bug: Option<String>,
    title: String,
    /// Whether the result is as expected.
    ok: bool,
    /// How the result differs from the expected one, if it does.
    problem: Option<String>,
    /// The arguments of the lab's `check` command (its model checker), which set the bounds of the search.
    arguments: Vec<String>,
    /// Why the model checker cannot find the bug, according to the patch's header. If set, the search was
    /// skipped.
    not_found: Option<String>,
    millis: u64,
}

/// Model checks the reference solution and then each bug, in parallel in the scratch workspaces `copies`.
/// Returns exit status 1 if any result is unexpected.
pub fn run(lab: &Lab, copies: &[ScratchCopy<'_>], bugs: &[Bug], json: bool) -> Result<u8> {
    let bounds = bounds(bugs)?;
    let clock = Clock::start();
    // All workers check the reference solution with the binary from the first scratch workspace, so no patch
    // may be applied until they have finished.
    for copy in copies {
        tree::write(&copy.root, copy.tree)?;
    }
    let program = copies[0].build()?;
    let mut searches = parallel_map(copies, &bounds, |copy, arguments| {
        let search = search(copy, &program, arguments, 0)?;
        Ok(Search { title: "the solution".to_owned(), ..search }.with_progress_printed())
    })?;
    searches.extend(parallel_map(copies, bugs, |copy, bug| {
        let search = wrong_solution(copy, bug)
            .unwrap_or_else(|error| Search { problem: Some(format!("{error:#}")), ..Search::default() });
        Ok(Search { bug: Some(bug.id.clone()), title: bug.title.clone(), ..search }.with_progress_printed())
    })?);

    let unexpected = searches.iter().filter(|search| !search.ok).count();
    if json {
        show::out(&format!("{}\n", serde_json::to_string(&searches)?));
    } else {
        let mut output = format!("\n{}\n\n", lab.title());
        for search in searches.iter() {
            output.push_str(&search.lines());
        }
        output.push_str(&format!(
            "\n{} of {} as expected, in {}\n",
            searches.len() - unexpected,
            show::count(searches.len(), "result"),
            limits::format_duration(clock.elapsed())
        ));
        show::out(&output);
    }
    Ok(u8::from(unexpected > 0))
}

/// Returns the distinct argument lists in the `Check:` lines of `bugs`. Fails if a bug has no such line.
fn bounds(bugs: &[Bug]) -> Result<Vec<&[String]>> {
    let mut bounds: Vec<&[String]> = Vec::new();
    for bug in bugs {
        match &bug.check {
            None => bail!(
                "{} has no `Check:` line; expected the arguments with which `check` finds the bug, or `no, ` and the reason why it cannot",
                bug.path.display()
            ),
            Some(Check::Finds(arguments)) if !bounds.contains(&&arguments[..]) => bounds.push(arguments),
            Some(_) => {}
        }
    }
    Ok(bounds)
}

/// Runs the lab's `check` command with `arguments`, and compares its exit status with `expected`.
fn search(copy: &ScratchCopy<'_>, program: &Path, arguments: &[String], expected: i32) -> Result<Search> {
    let mut command = limits::with_memory_limit(program, limits::DEFAULT_MEMORY_MB);
    let finished =
        limits::run(command.current_dir(&copy.root).arg("check").args(arguments), Some(copy.limit))?;

    let problem = match finished.status {
        None => Some(format!("timed out after {}", limits::format_duration(copy.limit))),
        Some(status) if status.code() == Some(expected) => None,
        Some(status) => {
            let code = match status.code() {
                Some(code) => code.to_string(),
                None => "none (killed by a signal)".to_owned(),
            };
            let last_line = finished.stdout.lines().chain(finished.stderr.lines()).last().unwrap_or_default();
            Some(format!("exit status {code}, expected {expected}; last line of output: {last_line}"))
        }
    };
    let millis = finished.time.elapsed.as_millis() as u64;
    Ok(Search { ok: problem.is_none(), problem, arguments: arguments.to_vec(), millis, ..Search::default() })
}

fn wrong_solution(copy: &ScratchCopy<'_>, bug: &Bug) -> Result<Search> {
    match bug.check.as_ref().expect("`bounds` has rejected bugs without a `Check:` line") {
        Check::Misses(why) => Ok(Search { ok: true, not_found: Some(why.clone()), ..Search::default() }),
        Check::Finds(arguments) => {
            // Restoring the files also reverts the previous patch.
            tree::write(&copy.root, copy.tree)?;
            bug.apply(&copy.root, false)?;
            search(copy, &copy.build()?, arguments, 1)
        }
    }
}

impl Search {
    /// Describes the result in one line.
    fn summary(&self) -> String {
        let took = limits::format_duration(std::time::Duration::from_millis(self.millis));
        match (&self.problem, &self.not_found, &self.bug) {
            (Some(problem), _, _) => format!("UNEXPECTED: {problem} ({took})"),
            (None, Some(why), _) => format!("not found: {why}"),
            (None, None, Some(_)) => format!("found ({took})"),
            (None, None, None) => format!("no schedule violates an invariant ({took})"),
        }
    }

    /// Prints the result as a progress line, and returns it.
    fn with_progress_printed(self) -> Self {
        warn(format_args!("{:>12} {}", self.bug.as_deref().unwrap_or("solution"), self.summary()));
        self
    }

    fn lines(&self) -> String {
        let bug = self.bug.as_deref().unwrap_or("-");
        let mut lines = format!("{bug:<4} {}\n     {}\n", self.title, self.summary());
        if !self.arguments.is_empty() {
            lines.push_str(&format!("       {}\n", self.arguments.join(" ")));
        }
        lines
    }
}
