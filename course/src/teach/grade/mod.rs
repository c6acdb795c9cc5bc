//! `cargo course grade`: grades a directory of submissions.
//!
//! `arrival.rs` compares each upload with the student's earlier ones, `reuse.rs` finds those that have no valid result,
//! and `batch.rs` takes each through these steps.
//! A directory imports only from those below it in the table.
//!
//! | directory | contents |
//! |---|---|
//! | `class_files/` | the files of the whole class, such as `canvas.csv` |
//! | `gradebook/` | the results of all runs, joined with the roster |
//! | `results/` | each student's result and report |
//! | `execution/` | compiling a submission, and running its tests |
//! | `isolation/` | the sandbox for both |
//! | `scores/` | the records of a result |
//! | `submission/` | the files of an upload that count |
//! | `download/` | one upload per student, from a platform's download |
//! | `platform/` | accounts, the roster and points |

pub(crate) mod args;
mod arrival;
mod batch;
pub mod class;
mod class_files;
pub(crate) mod download;
pub(crate) mod execution;
mod gradebook;
pub(crate) mod hashing;
pub(crate) mod isolation;
mod package;
pub(crate) mod platform;
pub mod reference;
mod results;
mod reuse;
pub(crate) mod scores;
pub(crate) mod submission;

use crate::scoring::needs;
use crate::tree::Tree;
use crate::workspace::selection::Selection;
use anyhow::{Context, Result, bail};
use args::Args;
use arrival::Arrival;
use batch::Batch;
use class_files::page::ClassPage;
use course_run::lab::{self, Lab, Practical};
use course_run::limits::{self, Clock};
use course_run::workspace::{Workspace, files};
use course_run::{running, show};
use download::identify::KnownClass;
use download::upload::{self, Upload, UploadedFile};
use download::uploads::{self, Download};
use execution::setup::{self, Setup, Starters};
use execution::slot::Slot;
use execution::unsandboxed::{self, Unsandboxed};
use execution::worker::Worker;
use execution::{flatc, plan, seeds, time_limits};
use gradebook::{Gradebook, replaced, titles};
use hashing::digest;
use isolation::confine::{Isolation, is_root};
use isolation::kernel;
#[cfg(target_os = "linux")]
use isolation::sandbox;
use platform::account;
use platform::roster::Roster;
use scores::score::FORMAT;
use scores::standard::Standard;
use simnet::text::warn;
use std::collections::BTreeMap;
use std::fs::{File, TryLockError};
use std::path::Path;
use std::process::ExitCode;
use std::slice;
use submission::{graded_starter, submissions};

/// The exit status if a submission has no score, or is held back.
pub const NOT_GRADED_STATUS: u8 = 3;

/// If the tool was re-executed as a sandbox process or a rustc wrapper, runs that role and returns its exit
/// code.
pub fn called() -> Option<ExitCode> {
    #[cfg(target_os = "linux")]
    if let Some(status) = sandbox::called() {
        return Some(status);
    }
    plan::called()
}

/// Returns the files that grading would accept from a student's workspace, keyed by their path within the
/// lab.
pub fn accepted_files(folder: &Path, lab: &Lab, starter: &Tree) -> BTreeMap<String, Vec<u8>> {
    // The instructor chose this path, so it is safe to follow if it is a symlink.
    let path = folder.canonicalize().unwrap_or_else(|_| folder.to_owned());
    let files = vec![UploadedFile { name: upload::name_of(&path), path, attempt: 0 }];
    let upload = Upload { student: String::new(), account: None, files };
    submissions::read(&upload, &Selection::whole(lab.clone()), starter).files
}

/// Grades all submissions, writes the results, and prints the summary table.
pub fn run(args: &Args, workspace: &Workspace) -> Result<u8> {
    #[cfg(unix)]
    let _outputs = course_run::sudo::Outputs::of_build(workspace, Some(&args.out));
    if args.package.is_some() {
        return package::write(args, workspace);
    }
    results::links::refuse_below(&args.out)?;
    let lock = lock_results(&args.out)?;
    replaced::finish_move(&args.out)?;
    let Some(submissions) = &args.submissions else { return update_results(args, workspace) };
    if !cfg!(target_os = "linux") {
        bail!(
            "grading requires Linux, which it uses to sandbox submissions; next: grade on Linux or in a Linux virtual machine"
        );
    }
    let clock = Clock::start();
    if args.out.join(results::STUDENTS).is_dir() {
        running::set_interruption_note(Some(format!(
            "interrupted before any result was changed, so the old results in {} still stand; next: repeat this command before you import them",
            args.out.display()
        )));
    }

    let roster = args.roster.as_deref().map(Roster::read).transpose()?;
    if let Some(lab) = &args.lab {
        ensure_right_isolation(args, &Selection::parse_for_grading(workspace, lab)?)?;
    }
    let earlier = match requested_selection(args, workspace)? {
        Some(selection) => replaced::locate(&args.out, &selection),
        None => args.out.clone(),
    };
    // `Gradebook::open` reports a saved roster that cannot be read, if it belongs to these results.
    let known_roster = gradebook::read_roster(&earlier, roster.clone()).unwrap_or_default();
    let known = known_class(workspace)?.with_students(&earlier, known_roster.as_ref());
    let mut download = uploads::all(submissions, &known)?;
    ensure_students_are_named(&download, workspace)?;
    let selection = choose_selection(args, workspace, &download.uploads)?;
    ensure_right_isolation(args, &selection)?;
    flatc::ensure_sound(&selection.lab)?;
    let first_seed = args.seeds.as_deref().map(seeds::read).transpose()?;
    let standard = Standard::current(workspace, &selection, args, first_seed)?;
    let mut book = open_gradebook(
        args,
        workspace,
        &selection,
        &standard,
        std::mem::take(&mut download.uploads),
        roster,
    )?;
    let accepted = book.uploads_of(&args.accept)?;

    files::create_dir(&args.out)?;
    let _lock = if lock.is_some() { lock } else { lock_results(&args.out)? };
    let starters = Starters::of(workspace, &selection.lab)?;
    let setup_digest = digest(&(
        (env!("CARGO_PKG_VERSION"), FORMAT),
        (&starters.graded, &starters.with_solved_imports, selection.argument()),
        &setup::test_variables(&selection.lab, first_seed),
    ));
    let batch_digest = digest(&(&setup_digest, &standard));

    // A machine without a sandbox must not mark uploads, because it could never grade them.
    if !args.no_sandbox {
        Isolation::find(args.in_container.is_some())?;
    }

    // This precedes the build, which can take minutes, and can fail or be interrupted.
    let mut arrivals = Vec::new();
    let mut changed = Vec::new();
    for (number, upload) in (1..).zip(&book.uploads) {
        warn(format_args!("{:>12} {}, upload {number}/{}", "Reading", upload.student, book.uploads.len()));
        let arrival = Arrival::new(upload, &book, &starters.given);
        if !reuse::is_current(&arrival, &book, &starters.given, &batch_digest) {
            changed.push(upload.clone());
        }
        arrivals.push(arrival);
    }
    running::without_interruption(|| {
        begin_grading(&arrivals, &changed, &download.missing, &mut book, &args.out)
    })?;

    let given = starters.given.clone();
    let batch = Batch {
        arrivals: &arrivals,
        is_one_email: book.has_platform_uploads()
            && matches!(&book.uploads[..], [upload] if upload.account.is_none()),
        selection: &selection,
        given: &given,
        first_seed,
        standard: &standard,
        commit: workspace.commit_variable().map(|(_, commit)| commit),
        out: &args.out,
        setup_digest: &batch_digest,
    };
    let lab = &selection.lab;
    let (mut book, method) = if let Some(reason) = missing_software(&selection)? {
        (batch.grade(&[Worker::Unavailable(reason)], book)?, "without running any test".to_owned())
    } else if args.no_sandbox {
        let worker = Worker::Unsandboxed(Unsandboxed::new(workspace, lab, &given, args)?);
        (batch.grade(&[worker], book)?, "one at a time, without a sandbox".to_owned())
    } else {
        let setup =
            Setup::new(workspace, lab, starters, args.in_container.as_deref(), &args.private_paths())?;
        let mut grader = setup.grader(lab, args.memory, first_seed);
        setup.warm_up(&grader)?;
        let solution = reference::solution(&grader, &setup.base, &setup_digest)?;
        time_limits::set(&mut grader, &solution, args);

        let mut workers = Vec::new();
        let jobs = if kernel::shares_thread_limit() { 1 } else { args.jobs() };
        for number in 0..jobs {
            workers.push(Worker::Sandboxed(&grader, Slot::new(&setup.base, number, grader.isolation)?));
        }
        (
            batch.grade(&workers, book)?,
            format!("each test isolated by {}", describe_isolation(grader.isolation)),
        )
    };
    book.accept(&accepted)?;
    class_files::class(&args.out, &book, &book.rows())?;

    let summary = format!(
        "{} of lab {} graded in {}, {method}",
        show::count(book.graded_uploads(), "submission"),
        selection.argument(),
        limits::format_duration(clock.elapsed()),
    );
    finish(&args.out, &book, &summary)
}

/// Fails unless `--no-sandbox` is given exactly if submissions are graded whose tests cannot run in the sandbox.
fn ensure_right_isolation(args: &Args, selection: &Selection) -> Result<()> {
    let name = selection.argument();
    match unsandboxed::need_outside_sandbox(&selection.lab) {
        Some(need) if !args.no_sandbox && args.submissions.is_some() => bail!(
            "the tests of {name} need {need}, which the sandbox cannot contain. Without the sandbox, a submission gets full control of the machine; \
             next: on a disposable machine, repeat this command with --no-sandbox"
        ),
        None if args.no_sandbox => {
            bail!(
                "--no-sandbox is refused for {name}, because its tests run in the sandbox; next: omit --no-sandbox"
            )
        }
        _ => Ok(()),
    }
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

/// Makes the first change of a run: marks the `changed` uploads and the `missing` ones as not graded, takes their old
/// scores out of the class's files, and adds the `arrivals` to their students' histories.
fn begin_grading(
    arrivals: &[Arrival],
    changed: &[Upload],
    missing: &[Upload],
    book: &mut Gradebook,
    out: &Path,
) -> Result<()> {
    running::set_interruption_note(None);
    book.prepare_results()?;
    for upload in changed {
        book.mark_waiting(upload)?;
    }
    for upload in missing {
        book.mark_missing(upload)?;
    }
    for arrival in arrivals {
        arrival.history.write(&results::student_dir(out, &arrival.upload.student))?;
    }
    class_files::class(out, book, &book.rows())
}

/// Fails if the name of an upload does not show whose it is.
fn ensure_students_are_named(download: &Download, workspace: &Workspace) -> Result<()> {
    if let Some(file) = download.ambiguous.first() {
        let readings: Vec<String> = account::readings(file)
            .iter()
            .map(|reading| format!("`{}` with the ID {}", reading.account.name, reading.account.id))
            .collect();
        bail!(
            "{file} may be the upload of {}; next: pass a --roster that lists the student, or Canvas's group export if a group submitted it, or remove the `_` between the number and the rest of the group's or the file's name",
            readings.join(", or of ")
        );
    }

    // `submit` names its archive after the lab.
    let mut archive_names = Vec::new();
    for lab in lab::all(workspace)? {
        archive_names.extend(lab.practical_package().map(|package| package.folder.file_stem()));
        archive_names.push(lab.folder.file_stem());
    }
    for upload in download.uploads.iter().filter(|upload| upload.account.is_none()) {
        let (name, _) = upload::numbered(&upload.student);
        if archive_names.iter().any(|archive| archive == name) {
            bail!(
                "{} is named after a lab, so its student is unknown; next: name it after the student, as in anna.zip, or move it away if it is no submission",
                upload.files[0].name
            );
        }
    }
    Ok(())
}

/// Keeps other runs out of the existing results in `out`, until the returned file is closed.
fn lock_results(out: &Path) -> Result<Option<File>> {
    let Ok(dir) = File::open(out) else { return Ok(None) };
    // A file system without locks must not prevent grading, so other errors are ignored.
    if let Err(TryLockError::WouldBlock) = dir.try_lock() {
        bail!(
            "another `cargo course grade` is running in {}; next: wait for it to finish, then try again",
            out.display()
        );
    }
    Ok(Some(dir))
}

/// Returns the parts that `--lab` names, or else those that were graded for `--assignment`, or else those of the last run.
fn requested_selection(args: &Args, workspace: &Workspace) -> Result<Option<String>> {
    if let Some(lab) = &args.lab {
        return Ok(Some(Selection::parse_for_grading(workspace, lab)?.argument()));
    }
    if let Some(title) = &args.assignment
        && let Some(selection) = titles::selection_of(&args.out, title)?
    {
        return Ok(Some(selection));
    }
    Ok(gradebook::stored_selection(&args.out))
}

/// Returns the parts to grade. Without `--lab`, these are the parts that earlier results of the submissions'
/// lab already hold, or else the whole lab.
fn choose_selection(args: &Args, workspace: &Workspace, class_uploads: &[Upload]) -> Result<Selection> {
    if let Some(name) = &args.lab {
        return Selection::parse_for_grading(workspace, name);
    }
    let stored = requested_selection(args, workspace)?;
    if let Some(stored) = &stored
        && stored.ends_with(Practical::ID)
    {
        let practical = Selection::parse_for_grading(workspace, stored)?;
        let has_any_of =
            |labs: &[Lab]| class_uploads.iter().any(|upload| !submissions::labs_in(upload, labs).is_empty());
        let is_named = match &args.assignment {
            Some(title) => titles::selection_of(&args.out, title)?.is_some(),
            None => false,
        };
        if is_named || (has_any_of(slice::from_ref(&practical.lab)) && !has_any_of(&lab::all(workspace)?)) {
            return Ok(practical);
        }
    }

    let chosen = choose_lab(workspace, None, class_uploads);
    // Single files and whole workspaces do not show their lab.
    if let (Err(_), Some(title)) = (&chosen, &args.assignment)
        && let Some(stored) = titles::selection_of(&args.out, title)?
    {
        return Selection::parse_for_grading(workspace, &stored);
    }

    let selection = chosen?;
    if let Some(stored) = &stored
        && stored.split(':').next() == Some(&selection.lab.short())
        && !stored.ends_with(Practical::ID)
    {
        return Selection::parse(workspace, stored);
    }
    Ok(selection)
}

fn describe_isolation(isolation: Isolation) -> &'static str {
    match isolation {
        Isolation::Container => "this container, as an unprivileged user with network access",
        Isolation::Namespaces if is_root() => "namespaces, as an unprivileged user",
        Isolation::Namespaces => "user namespaces",
    }
}

/// Applies new manual points, a new roster or `--accept` to earlier results, without grading anything.
fn update_results(args: &Args, workspace: &Workspace) -> Result<u8> {
    let out = args.out.display();
    let no_results = format!("{out} holds no results; next: name the submissions to grade");
    let stored = requested_selection(args, workspace)?.with_context(|| no_results.clone())?;
    if gradebook::stored_selection(&replaced::locate(&args.out, &stored)).is_none() {
        let last = gradebook::stored_selection(&args.out).context(no_results)?;
        bail!("{out} holds the results of lab {last}, not {stored}; next: omit --lab");
    }
    let selection = Selection::parse_for_grading(workspace, &stored)?;
    ensure_right_isolation(args, &selection)?;

    let roster = args.roster.as_deref().map(Roster::read).transpose()?;
    let standard = Standard::current(workspace, &selection, args, None)?;
    let mut book = open_gradebook(args, workspace, &selection, &standard, Vec::new(), roster)?;
    book.keep_last_standard();
    let accepted = book.uploads_of(&args.accept)?;
    book.prepare_results()?;
    book.accept(&accepted)?;
    class_files::class(&args.out, &book, &book.rows())?;
    finish(&args.out, &book, &format!("the results of lab {stored} were updated without grading"))
}

/// Opens the results with the settings in `args`. A wrong input changes no results.
fn open_gradebook<'a>(
    args: &'a Args,
    workspace: &Workspace,
    selection: &'a Selection,
    standard: &Standard,
    uploads: Vec<Upload>,
    roster: Option<Roster>,
) -> Result<Gradebook<'a>> {
    let mut book = Gradebook::open(&args.out, selection, uploads, roster, args.assignment.clone())?;
    book.overwrite = args.overwrite;
    book.imports_labs = graded_starter::has_imports(workspace, &selection.lab)?;
    book.standard = standard.clone();
    book.load_manual_points(args.manual.as_deref())?;
    Ok(book)
}

/// Completes the students' reports and the page about the class. Prints the warnings, the tables and `summary`, and
/// returns the exit status.
fn finish(out: &Path, book: &Gradebook, summary: &str) -> Result<u8> {
    let rows = book.rows();
    class_files::reports(out, book, &rows)?;
    let feedback = book.feedback(&rows);
    let archives = results::reports_archive::write(out, book.selection, &feedback.reports)?;
    let page = ClassPage::new(book, &rows)?;
    let page_path = out.join(results::CLASS_PAGE);
    files::write(&page_path, page.html())?;

    for warning in book.warnings(&rows)?.into_iter().chain(gradebook::warnings::about_feedback(&feedback)) {
        warn(format_args!("warning: {warning}"));
    }
    let table = class_files::table::text(&book.selection.lab, &rows.iter().collect::<Vec<_>>());
    show::out(&format!("{table}\n{}", page.first_rows()));
    show::out(&format!("{summary}\nresults: {}\nclass: {}\n{archives}", out.display(), page_path.display()));

    let errors = gradebook::warnings::missing_scores(&rows);
    for error in &errors {
        warn(format_args!("error: {error}"));
    }
    Ok(if errors.is_empty() { 0 } else { NOT_GRADED_STATUS })
}

/// Returns what the course alone reveals about a class's uploads.
pub fn known_class(workspace: &Workspace) -> Result<KnownClass> {
    Ok(KnownClass::new(lab::all(workspace)?.into_iter().map(|lab| lab.folder.name).collect()))
}

/// Returns the lab named by `--lab` or, without that flag, the only lab that the submissions contain.
pub fn choose_lab(workspace: &Workspace, name: Option<&str>, class_uploads: &[Upload]) -> Result<Selection> {
    if let Some(name) = name {
        return Selection::parse(workspace, name);
    }
    let labs = lab::all(workspace)?;
    let mut found: BTreeMap<String, &Lab> = BTreeMap::new();
    for upload in class_uploads {
        found.extend(submissions::labs_in(upload, &labs).into_iter().map(|lab| (lab.short(), lab)));
    }
    let names: Vec<&str> = found.keys().map(String::as_str).collect();
    match found.values().next() {
        Some(lab) if found.len() == 1 => Ok(Selection::whole((*lab).clone())),
        Some(_) => {
            bail!("the submissions contain the labs {}; next: choose one with --lab", names.join(", "))
        }
        None => bail!(
            "no submission contains a lab's directory; next: specify the lab or the practical with --lab"
        ),
    }
}
