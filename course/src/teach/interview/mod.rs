//! `cargo course interview`: writes questions about each student's own code, with answers for the examiner.
//!
//! A question removes one statement or condition, and asks what goes wrong. Its answer is the invariant that a
//! graded test then finds violated, with the shrunk run. For each submission:
//!
//! 1. [`candidates`] finds the mutants of the code that the student wrote.
//! 2. [`sandboxed`] compiles a sample of them into one build, and runs single tests of it.
//! 3. [`search`] finds mutants that violate different invariants, and [`class_topics`] steers it away from the classmates'.
//! 4. [`consequence`] follows each of them to a top-level invariant.
//! 5. [`sheet`] stores the questions, and [`mod@print`] lays them out.

mod candidates;
mod class_topics;
mod consequence;
mod print;
mod sandboxed;
mod search;
mod sheet;
mod violation;

use crate::scoring::external;
use crate::scoring::graded::MEMORY_LIMIT_MB;
use crate::teach::exam;
use crate::teach::grade::assignment::choose_lab;
use crate::teach::grade::download::upload::Upload;
use crate::teach::grade::download::uploads;
use crate::teach::grade::execution::grader::Grader;
use crate::teach::grade::execution::setup::{Setup, Starters};
use crate::teach::grade::execution::slot::Slot;
use crate::teach::grade::hashing::digest;
use crate::teach::grade::isolation::fault;
use crate::teach::grade::submission::graded_starter;
use crate::teach::grade::submission::submissions::{self, Submission};
use crate::teach::grade::{NOT_GRADED_STATUS, args, known_class};
use crate::tree::Tree;
use crate::workspace::Files;
use crate::workspace::selection::Selection;
use anyhow::{Result, ensure};
use class_topics::{ClassTopics, Classmates};
use course_run::lab::Lab;
use course_run::workspace::{Workspace, files};
use course_run::{running, show};
use search::{MAX_QUESTIONS, MIN_QUESTIONS, Search};
use sheet::{FailingTest, Question, Sheet};
use simnet::lab::result::table;
use simnet::random::{Purpose, Random};
use simnet::text::warn;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The maximum number of samples of a student's mutants that are compiled. Usually, the first is enough.
const MAX_SAMPLES: usize = 3;

/// Arguments of `cargo course interview`.
#[derive(clap::Args)]
pub struct Args {
    /// A download from a learning platform, or a directory with one subdirectory, .zip or .tar.gz per student
    submissions: PathBuf,
    /// The directory for the sheets; earlier sheets are kept unless the submission has changed
    #[arg(long, value_name = "SHEETS")]
    out: PathBuf,
    /// The lab (`7`, `07-paxos` or `paxos`), or some of its parts (`07:a-c`); required if the submissions
    /// contain several labs
    #[arg(long, value_name = "LAB[:PARTS]")]
    lab: Option<String>,
    /// The seed that, together with a student's name, selects the lines to try
    #[arg(long, value_name = "SEED", default_value = "0", value_parser = course_run::seed::parse)]
    seed: u64,
    /// The CPU time for running tests, per submission
    #[arg(long, value_name = "SECONDS", default_value_t = 60, value_parser = simnet::lab::duration_flag::whole_seconds(1..=86_400))]
    budget: u64,
    /// The number of submissions to process in parallel [default: one per core]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=i64::from(args::MAX_SLOTS)))]
    jobs: Option<u32>,
    /// If namespaces are unavailable, rely on the enclosing container for isolation, and build submissions in
    /// DIR
    #[arg(long, value_name = "DIR", num_args = 0..=1, require_equals = true, default_missing_value = "/var/lib/course-grade")]
    in_container: Option<PathBuf>,
}

/// Writes the sheets, and prints a summary. Returns exit status 3 if a sheet could not be finished.
pub fn run(args: &Args, workspace: &Workspace) -> Result<u8> {
    ensure!(
        cfg!(target_os = "linux"),
        "`interview` requires Linux, which it uses to sandbox submissions; next: run it on Linux or in a Linux virtual machine"
    );
    #[cfg(unix)]
    let _outputs = course_run::sudo::Outputs::of_build(workspace, Some(&args.out));
    let download = uploads::all(&args.submissions, &known_class(workspace)?)?;
    let selection = choose_lab(workspace, args.lab.as_deref(), &download.uploads)?;
    sheet::ensure_same_lab(&args.out, &selection)?;
    let top_level = exam::top_level_invariants(&selection.lab)?;
    files::create_dir(&args.out)?;

    let private_paths: [&Path; 2] = [&args.submissions, &args.out];
    let starters = Starters::of(workspace, &selection.lab)?;
    let setup =
        Setup::new(workspace, &selection.lab, starters, args.in_container.as_deref(), &private_paths)?;
    let grader = setup.grader(&selection.lab, MEMORY_LIMIT_MB, None);
    setup.warm_up(&grader)?;
    let imports_labs = graded_starter::has_imports(workspace, &selection.lab)?;
    let topics = ClassTopics::of(&sheet::read_all(&args.out));
    let interviewer = Interviewer {
        args,
        selection: &selection,
        grader: &grader,
        given: &setup.starters.given,
        imports_labs,
        top_level,
        topics,
    };

    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let jobs = args.jobs.unwrap_or(args::MAX_SLOTS.min(cores as u32));
    let slots = (0..jobs).map(|number| Slot::new(&setup.base, number, grader.isolation));
    let slots: Vec<Slot> = slots.collect::<Result<_>>()?;
    // One student's error must not stop the class, so it is kept as that student's result.
    let results =
        running::parallel_map(&slots, &download.uploads, |slot, upload| Ok(interviewer.sheet(upload, slot)))?;

    print::class(&args.out, &selection, &interviewer.current_sheets())?;
    show::out(&summary(&download.uploads, &results, &args.out));
    Ok(if results.iter().any(Result::is_err) { NOT_GRADED_STATUS } else { 0 })
}

/// The settings that all sheets of a class share.
struct Interviewer<'a> {
    args: &'a Args,
    selection: &'a Selection,
    grader: &'a Grader<'a>,
    /// The starter's files, as they were handed out.
    given: &'a Tree,
    /// Whether the lab depends on other labs.
    imports_labs: bool,
    /// The numbers of the lab's top-level invariants.
    top_level: Vec<u32>,
    topics: ClassTopics,
}

impl Interviewer<'_> {
    fn is_outdated(&self, sheet: &Sheet) -> bool {
        self.imports_labs && sheet.may_have_unsolved_imports()
    }

    /// Returns the stored sheets of the class, and warns about those that it leaves out.
    fn current_sheets(&self) -> Vec<Sheet> {
        let mut sheets = sheet::read_all(&self.args.out);
        for outdated in sheets.extract_if(.., |sheet| self.is_outdated(sheet)) {
            warn(format_args!(
                "warning: the sheet of {} is left out, because it is from a release that could use the unsolved code of an earlier lab; next: pass that submission again",
                outdated.student
            ));
        }
        sheets
    }

    /// Returns a student's stored sheet if it is still valid, and otherwise writes a new one.
    fn sheet(&self, upload: &Upload, slot: &Slot) -> Result<Sheet> {
        let Args { out, seed, budget, .. } = self.args;
        let submission = self.read(upload)?;
        let digest = digest(&(&submission.files, &submission.notes, seed, budget));
        if let Some(stored) = sheet::read(out, &upload.student)
            && stored.digest == digest
            && !self.is_outdated(&stored)
        {
            print::student(out, self.selection, &stored)?;
            return Ok(stored);
        }

        // Remove the outdated sheet first, so that it is not printed if the new one cannot be finished.
        sheet::remove(out, &upload.student)?;
        warn(format_args!("{:>12} {}", "Preparing", upload.student));
        let mut sheet = Sheet {
            format: sheet::FORMAT,
            student: upload.student.clone(),
            lab: self.selection.argument(),
            digest,
            questions: Vec::new(),
            failing_test: None,
            remarks: Vec::new(),
        };
        self.fill(&mut sheet, submission, slot)?;
        print::student(out, self.selection, &sheet)?;
        sheet::write(out, &sheet)?;
        Ok(sheet)
    }

    /// Reads a submission. If the machine cannot read it, the student's sheet is removed, because it may be outdated.
    fn read(&self, upload: &Upload) -> Result<Submission> {
        let contents = fault::with_retries(&upload.student, || {
            submissions::read_for_grading(upload, self.selection, self.given)
        });
        match contents {
            Ok((submission, _design)) => Ok(submission),
            Err(error) => {
                sheet::remove(&self.args.out, &upload.student)?;
                Err(error)
            }
        }
    }

    /// Adds the questions to `sheet`, and remarks that explain why any are missing.
    fn fill(&self, sheet: &mut Sheet, submission: Submission, slot: &Slot) -> Result<()> {
        if submission.files.is_empty() {
            sheet.remarks = submission.notes;
            return Ok(());
        }
        let has_external_program = submission.has_external_program();
        if has_external_program {
            sheet.remarks.push(format!(
                "{} selects a program in another language, and `interview` can change only Rust; ask about that program yourself, or use `cargo course exam {}`",
                external::COMMANDS,
                self.selection.argument()
            ));
        }
        let mut files = submission.files;
        files.retain(|file, _| !external::contains(&self.selection.lab, file));
        if files.is_empty() {
            return Ok(());
        }

        let (files, broken) = sandboxed::compiling_part(self.grader, slot, files)?;
        sheet.remarks.extend(broken.iter().map(|broken| format!("does not compile: {}", broken.file)));
        let shortage = self.add_questions(sheet, &files, has_external_program, slot)?;
        if let Some(shortage) = shortage
            && (!has_external_program || !sheet.questions.is_empty())
        {
            sheet.remarks.push(shortage);
        }
        Ok(())
    }

    /// Searches the mutants of `files` for questions. If it finds too few, it returns the reason.
    fn add_questions(
        &self,
        sheet: &mut Sheet,
        files: &Files,
        has_external_program: bool,
        slot: &Slot,
    ) -> Result<Option<String>> {
        let own = candidates::find(files, self.selection, self.given)?;
        sheet.remarks.extend(own.skipped.iter().cloned());

        let student_seed = u64::from_str_radix(&digest(&(self.args.seed, &sheet.student)), 16)?;
        let mut random = Random::new(student_seed, Purpose::Workload);
        let budget = Duration::from_secs(self.args.budget);
        let lab = &self.selection.lab;
        let classmates = Classmates { class: &self.topics, student: &sheet.student, own: &own };
        let mut search = Search::new(lab.graded().collect(), &self.top_level, classmates, budget);
        for (index, sample) in own.samples(&mut random).into_iter().take(MAX_SAMPLES).enumerate() {
            let build = sandboxed::Build::new(self.grader, slot, &own.files, &sample)?;
            // The build lacks the external program, so its failures would not be the student's.
            if index == 0 && !has_external_program {
                sheet.failing_test = failing_test(lab, &build, &mut search)?;
            }
            if sample.is_empty() {
                return Ok(Some(
                    "the student's own Rust code has no statement or condition to remove".to_owned(),
                ));
            }
            search.try_mutants(&build, &sample, &mut random)?;
            if search.is_finished() {
                break;
            }
        }

        let shortage = search.shortage();
        let room = MAX_QUESTIONS - sheet.question_count();
        for found in search.into_found().into_iter().take(room) {
            sheet.questions.push(Question::new(&found, own.text(&found.mutant)));
        }
        Ok(shortage)
    }
}

/// Returns the first test that the student's code fails or, if there is none, the first that reaches a `todo!`. The
/// results are also recorded in `search`.
fn failing_test<'a>(
    lab: &'a Lab,
    build: &sandboxed::Build,
    search: &mut Search<'a>,
) -> Result<Option<FailingTest>> {
    let mut first_unwritten = None;
    for test in lab.graded() {
        let failure = build.own_failure(test)?;
        search.record_result(test, failure.is_none());
        match failure {
            Some(failure) if failure.unwritten.is_none() => return Ok(Some(failure)),
            Some(failure) if first_unwritten.is_none() => first_unwritten = Some(failure),
            _ => {}
        }
    }
    Ok(first_unwritten)
}

/// Returns a table with each student's number of questions, followed by the errors and the files to print.
fn summary(uploads: &[Upload], results: &[Result<Sheet>], out: &Path) -> String {
    let mut table = table::with_header(&["student", ">questions", "remark"]);
    let mut errors = String::new();
    let mut complete = 0;
    for (upload, result) in uploads.iter().zip(results) {
        let student = upload.student.clone();
        match result {
            Ok(sheet) => {
                if sheet.question_count() >= MIN_QUESTIONS {
                    complete += 1;
                }
                table.add_row([student, sheet.question_count().to_string(), sheet.remarks.join("; ")]);
            }
            Err(error) => {
                errors += &format!("{student} has no sheet: {}\n", fault::reason(error));
                table.add_row([student, "-".to_owned(), "no sheet, see below".to_owned()]);
            }
        }
    }
    if !errors.is_empty() {
        errors += "next: repeat the command, which keeps the finished sheets\n\n";
    }
    format!(
        "{}\n{errors}sheets with at least {MIN_QUESTIONS} questions: {complete} of {}\nfor the students: {}\nfor the examiner: {}\n",
        table::text(&table),
        uploads.len(),
        out.join("questions.html").display(),
        out.join("answers.html").display()
    )
}
