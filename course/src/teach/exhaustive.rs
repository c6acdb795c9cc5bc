//! `cargo course bugs --check`: the lab's own `check`, which explores every schedule within the bounds of a patch's header, must find each wrong
//! solution, and within the same bounds no error in the solution.

use crate::lab::Lab;
use crate::limits::{self, Clock};
use crate::running::side_by_side;
use crate::show;
use crate::teach::bug::{Bug, Check};
use crate::teach::bugs::Copy;
use crate::teach::tree;
use anyhow::{Result, bail};
use serde::Serialize;
use simnet::text::warn;
use std::path::Path;

/// The result of one search, or why there was none.
#[derive(Default, Serialize)]
struct Search {
    /// The wrong solution; none for the solution itself.
    bug: Option<String>,
    title: String,
    /// Whether the result is as expected.
    ok: bool,
    /// The deviation.
    problem: Option<String>,
    /// The arguments of `check`, which are the bounds.
    arguments: Vec<String>,
    /// The known reason why `check` does not find it; then there was no search.
    not_found: Option<String>,
    millis: u64,
}

/// Checks the solution, and each bug; with several copies, several at one time.
pub fn run(lab: &Lab, copies: &[Copy<'_>], bugs: &[Bug], json: bool) -> Result<u8> {
    let bounds = bounds(bugs)?;
    let clock = Clock::start();
    // All copies check the program that the first has built; only then do they apply the bugs.
    copies.iter().try_for_each(|copy| tree::write(&copy.root, copy.tree))?;
    let program = copies[0].build()?;
    let mut searches = side_by_side(copies, &bounds, |copy, arguments| {
        let search = search(copy, &program, arguments, 0)?;
        Ok(Search { title: "the solution".to_owned(), ..search }.told())
    })?;
    searches.extend(side_by_side(copies, bugs, |copy, bug| {
        let search = wrong_solution(copy, bug)
            .unwrap_or_else(|error| Search { problem: Some(format!("{error:#}")), ..Search::default() });
        Ok(Search { bug: Some(bug.id.clone()), title: bug.title.clone(), ..search }.told())
    })?);

    let wrong = searches.iter().filter(|search| !search.ok).count();
    if json {
        show::out(&format!("{}\n", serde_json::to_string(&searches)?));
    } else {
        let mut page = format!("\n{}\n\n", lab.title());
        searches.iter().for_each(|search| page.push_str(&search.lines()));
        page.push_str(&format!(
            "\n{} of {} as their headers say, in {}\n",
            searches.len() - wrong,
            show::count(searches.len(), "answer"),
            limits::shown(clock.elapsed())
        ));
        show::out(&page);
    }
    Ok(u8::from(wrong > 0))
}

/// The bounds that the headers name, each once.
fn bounds(bugs: &[Bug]) -> Result<Vec<&[String]>> {
    let mut bounds: Vec<&[String]> = Vec::new();
    for bug in bugs {
        match &bug.check {
            None => bail!(
                "{} has no `Check:`; expected one: the arguments with which `check` finds it, or `no, ` and why",
                bug.path.display()
            ),
            Some(Check::Finds(arguments)) if !bounds.contains(&&arguments[..]) => bounds.push(arguments),
            Some(_) => {}
        }
    }
    Ok(bounds)
}

/// Runs `check` with these arguments, which is to end with the status `expected`.
fn search(copy: &Copy<'_>, program: &Path, arguments: &[String], expected: i32) -> Result<Search> {
    let mut command = limits::with_little_memory(program);
    let done = limits::run(command.current_dir(&copy.root).arg("check").args(arguments), Some(copy.limit))?;
    let problem = match done.status.map(|status| status.code()) {
        Some(Some(status)) if status == expected => None,
        None => Some(format!("it had not ended after {}", limits::shown(copy.limit))),
        Some(status) => Some(format!(
            "read status {status:?}, expected {expected}; its last words: {}",
            done.stdout.lines().chain(done.stderr.lines()).last().unwrap_or_default()
        )),
    };
    let millis = done.took.as_millis() as u64;
    Ok(Search { ok: problem.is_none(), problem, arguments: arguments.to_vec(), millis, ..Search::default() })
}

fn wrong_solution(copy: &Copy<'_>, bug: &Bug) -> Result<Search> {
    match bug.check.as_ref().expect("each has one, or there are no bounds") {
        Check::Misses(why) => Ok(Search { ok: true, not_found: Some(why.clone()), ..Search::default() }),
        Check::Finds(arguments) => {
            // This also undoes the bug before.
            tree::write(&copy.root, copy.tree)?;
            bug.apply(&copy.root, false)?;
            search(copy, &copy.build()?, arguments, 1)
        }
    }
}

impl Search {
    /// The result, in words.
    fn came(&self) -> String {
        let took = limits::shown(std::time::Duration::from_millis(self.millis));
        match (&self.problem, &self.not_found, &self.bug) {
            (Some(problem), _, _) => format!("WRONG: {problem} ({took})"),
            (None, Some(why), _) => format!("not found: {why}"),
            (None, None, Some(_)) => format!("found ({took})"),
            (None, None, None) => format!("no schedule breaks a rule ({took})"),
        }
    }

    /// Reports the result at once.
    fn told(self) -> Self {
        warn(format_args!("{:>12} {}", self.bug.as_deref().unwrap_or("solution"), self.came()));
        self
    }

    fn lines(&self) -> String {
        let bug = self.bug.as_deref().unwrap_or("-");
        let mut lines = format!("{bug:<4} {}\n     {}\n", self.title, self.came());
        if !self.arguments.is_empty() {
            lines.push_str(&format!("       {}\n", self.arguments.join(" ")));
        }
        lines
    }
}
