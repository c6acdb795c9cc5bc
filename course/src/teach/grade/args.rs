//! The command line of `cargo course grade`.

use std::path::{Path, PathBuf};

/// Arguments of `cargo course grade`.
#[derive(clap::Args)]
pub struct Args {
    /// The uploads of the whole class: a download from Canvas, Moodle, Gradescope or Classroom 50 (zipped or extracted), or a
    /// directory with one subdirectory, .zip or .tar.gz per student; omit it to write the class's files again without grading
    pub(super) submissions: Option<PathBuf>,
    /// The directory for one assignment's results, which remembers --lab, --assignment, --roster, --manual, --seeds and the
    /// limits; a file in RESULTS/override/ replaces the upload of the student after whom it is named
    #[arg(long, value_name = "RESULTS")]
    pub(super) out: PathBuf,
    /// Instead of grading, write an autograder package for this lab to RESULTS
    #[arg(long, value_name = "AUTOGRADER", requires = "lab", conflicts_with = "submissions")]
    pub(super) package: Option<Autograder>,
    /// The lab (`7`, `07-paxos` or `paxos`), some of its parts (`07:a-c`), or its practical (`05:practical`); required
    /// for a practical, and if the submissions contain several labs [default: what RESULTS holds, or else their lab]
    #[arg(long, value_name = "LAB[:PARTS]")]
    pub(super) lab: Option<String>,
    /// A CSV file of all students, such as Canvas's grade export or Moodle's grading worksheet; those who
    /// submitted nothing get 0 points
    #[arg(long, value_name = "FILE", conflicts_with = "package")]
    pub(super) roster: Option<PathBuf>,
    /// The title of the assignment in Canvas [default: the title of the lab and the parts]
    #[arg(long, value_name = "TITLE", conflicts_with = "package")]
    pub(super) assignment: Option<String>,
    /// A CSV file of manual points and comments, with columns such as `student,design/20,late,comment` (repeatable; the
    /// files together replace the saved points)
    #[arg(long, value_name = "FILE", conflicts_with = "package")]
    pub(super) manual: Vec<PathBuf>,
    /// Export a score even if the roster shows a grade that was entered in Canvas or Moodle, or if it lowers the grade
    /// of a student without test results
    #[arg(long, conflicts_with = "package")]
    pub(super) overwrite: bool,
    /// Export the score of this student, who is held back (repeatable)
    #[arg(long, value_name = "STUDENT", conflicts_with = "package")]
    pub(super) accept: Vec<String>,
    /// A file that contains the first seed for the simulated tests, to use instead of 0
    #[arg(long, value_name = "FILE")]
    pub(super) seeds: Option<PathBuf>,
    /// The number of submissions to grade in parallel [default: one per core]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=i64::from(MAX_SLOTS)))]
    pub(super) jobs: Option<u32>,
    /// The CPU time limit for each test [default: 20 times the reference solution's, as in
    /// `cargo course test`; with --no-sandbox, 180 of own time]
    #[arg(long, visible_alias = "timeout", value_name = "SECONDS", value_parser = simnet::lab::duration_flag::whole_seconds(1..=86_400))]
    pub(super) limit: Option<u64>,
    /// The time limit for all tests of one submission [default: 20 times the reference solution's, at least
    /// 120; with --no-sandbox, 900]
    #[arg(long, value_name = "SECONDS", value_parser = simnet::lab::duration_flag::whole_seconds(1..=86_400))]
    pub(super) total: Option<u64>,
    /// The memory limit for each test [default: 1024]
    #[arg(long, value_name = "MB", value_parser = clap::value_parser!(u64).range(16..=1_000_000))]
    pub(super) memory: Option<u64>,
    /// If namespaces are unavailable, rely on the enclosing container for isolation, and build submissions in
    /// DIR
    #[arg(long, value_name = "DIR", num_args = 0..=1, require_equals = true, default_missing_value = "/var/lib/course-grade")]
    pub(super) in_container: Option<PathBuf>,
    /// Grade a practical that needs Docker, one student at a time; each submission gets full control of this machine, so
    /// use a disposable one
    #[arg(long, conflicts_with_all = ["package", "in_container"])]
    pub(super) no_sandbox: bool,
}

impl Args {
    /// Returns the instructor's files and directories, which a submission must not be able to read.
    pub(super) fn private_paths(&self) -> Vec<&Path> {
        let paths = [
            self.submissions.as_deref(),
            Some(self.out.as_path()),
            self.seeds.as_deref(),
            self.roster.as_deref(),
        ];
        paths.into_iter().flatten().chain(self.manual.iter().map(PathBuf::as_path)).collect()
    }

    /// Returns the number of submissions to grade in parallel.
    pub(super) fn jobs(&self) -> u32 {
        match (self.jobs, std::thread::available_parallelism()) {
            (Some(jobs), _) => jobs,
            (None, Ok(cores)) => u32::try_from(cores.get()).unwrap_or(1),
            (None, Err(_)) => 1,
        }
    }
}

/// The supported autograder services.
#[derive(Clone, Copy, Debug, clap::ValueEnum)]
pub enum Autograder {
    /// A .zip for Gradescope; `setup.sh` runs once per assignment, and `run_autograder` once per submission
    Gradescope,
    /// The directory CLASSROOM/autograders/ASSIGNMENT of a Classroom 50 repository; it is public, so it has
    /// no solutions
    Classroom50,
    /// A GitHub workflow, added to a starter, that shows students their score on every push
    Github,
}

/// The maximum number of slots (worker directories), and so of submissions that are graded in parallel.
pub const MAX_SLOTS: u32 = 256;
