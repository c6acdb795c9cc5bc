//! Gives each entry of a run its result: the stored one if that is still valid, and otherwise that of its tests.

use super::args::Args;
use super::arrival::Arrival;
use super::batch::Batch;
use super::execution::setup::{self, Setup, Starters};
use super::execution::slot::Slot;
use super::execution::time_limits;
use super::execution::unsandboxed::Unsandboxed;
use super::execution::worker::Worker;
use super::gradebook::{Gradebook, WAITING};
use super::hashing::digest;
use super::isolation::confine::{Isolation, is_root};
use super::isolation::kernel;
use super::scores::not_graded::NotGraded;
use super::scores::score::{FORMAT, SubmissionScore};
use super::{class_files, reference};
use crate::scoring::needs;
use crate::tree::Tree;
use crate::workspace::selection::Selection;
use anyhow::Result;
use course_run::lab::Lab;
use course_run::running;
use course_run::workspace::Workspace;
use simnet::text::warn;

/// Why a submission that only the download's index has is not graded.
const MISSING: &str = "the download's index lists this submission, but its directory is missing";

/// Gives each entry of `book` its result, from the cache or from its tests. Also returns how the tests were run.
pub fn grade<'a>(
    args: &Args,
    workspace: &Workspace,
    mut book: Gradebook<'a>,
) -> Result<(Gradebook<'a>, String)> {
    let selection = book.selection;
    let lab = &selection.lab;
    let standard = book.standard.clone();
    let first_seed = if standard.first_seed == 0 { None } else { Some(standard.first_seed) };
    let starters = Starters::of(workspace, lab)?;
    let given = starters.given.clone();
    let setup_digest = digest(&(
        (env!("CARGO_PKG_VERSION"), FORMAT),
        (&starters.graded, &starters.with_solved_imports, selection.argument()),
        &setup::test_variables(lab, first_seed),
    ));
    let batch_digest = digest(&(&setup_digest, &standard));

    // A machine without a sandbox must not mark uploads, because it could never grade them.
    if !args.no_sandbox {
        Isolation::find(args.in_container.is_some())?;
    }

    let Work { cached, changed, missing } = find_work(&book, &given, &batch_digest);
    let batch = Batch {
        arrivals: &changed,
        selection,
        first_seed,
        standard: &standard,
        commit: workspace.commit_variable().map(|(_, commit)| commit),
        out: &args.out,
        setup_digest: &batch_digest,
    };
    // This precedes the build, which can take minutes, and can fail or be interrupted.
    running::without_interruption(|| {
        running::set_interruption_note(None);
        book.prepare_results()?;
        for record in changed.iter().map(|arrival| arrival.not_graded(WAITING.to_owned())).chain(missing) {
            book.mark_not_graded(record)?;
        }
        for score in cached {
            batch.keep(score, &mut book)?;
        }
        class_files::class(&args.out, &book, &book.rows())
    })?;

    if changed.is_empty() {
        return Ok((book, "all from stored results".to_owned()));
    }
    if let Some(reason) = missing_software(selection)? {
        return Ok((
            batch.grade(&[Worker::Unavailable(reason)], book)?,
            "without running any test".to_owned(),
        ));
    }
    if args.no_sandbox {
        let worker = Worker::Unsandboxed(Unsandboxed::new(workspace, lab, &given, standard.limits)?);
        return Ok((batch.grade(&[worker], book)?, "one at a time, without a sandbox".to_owned()));
    }

    let setup = Setup::new(workspace, lab, starters, args.in_container.as_deref(), &args.private_paths())?;
    let mut grader = setup.grader(lab, standard.limits.memory, first_seed);
    setup.warm_up(&grader)?;
    let solution = reference::solution(&grader, &setup.base, &setup_digest)?;
    time_limits::set(&mut grader, &solution, standard.limits);

    let mut workers = Vec::new();
    let jobs = if kernel::shares_thread_limit() { 1 } else { args.jobs() };
    for number in 0..jobs {
        workers.push(Worker::Sandboxed(&grader, Slot::new(&setup.base, number, grader.isolation)?));
    }
    let method = format!("isolated by {}", describe_isolation(grader.isolation));
    Ok((batch.grade(&workers, book)?, method))
}

/// The entries of a run, by what they need.
#[derive(Default)]
struct Work<'a> {
    /// The stored results that are still valid.
    cached: Vec<SubmissionScore>,
    /// The uploads whose tests have to run.
    changed: Vec<Arrival<'a>>,
    /// The records of the uploads that only the download's index has.
    missing: Vec<NotGraded>,
}

/// Reads the upload of each entry of `book`, and changes nothing. `given` has the starter's files.
fn find_work<'a>(book: &Gradebook<'a>, given: &'a Tree, setup_digest: &str) -> Work<'a> {
    let mut work = Work::default();
    for (number, entry) in (1..).zip(&book.entries) {
        warn(format_args!(
            "{:>12} {}, upload {number}/{}",
            "Reading",
            entry.upload.student,
            book.entries.len()
        ));
        if entry.upload.files.is_empty() {
            work.missing.push(NotGraded::new(&entry.upload, book.selection, MISSING.to_owned()));
            continue;
        }
        let arrival = Arrival::new(entry, book.selection, given);
        match arrival.current_result(setup_digest) {
            Some(score) => work.cached.push(score),
            None => work.changed.push(arrival),
        }
    }
    work
}

/// Checks the software that the tests of a practical need. If some is missing, prints how to get it, and returns why no
/// submission can be graded.
fn missing_software(selection: &Selection) -> Result<Option<String>> {
    if !selection.is_practical() {
        return Ok(None);
    }
    let Err(unmet) = needs::provide(&Lab::load(selection.lab.folder.of_lab())?) else { return Ok(None) };
    warn(unmet.advice.trim_end());
    Ok(Some(unmet.to_string()))
}

fn describe_isolation(isolation: Isolation) -> &'static str {
    match isolation {
        Isolation::Container => "this container, as an unprivileged user with network access",
        Isolation::Namespaces if is_root() => "namespaces, as an unprivileged user",
        Isolation::Namespaces => "user namespaces",
    }
}
