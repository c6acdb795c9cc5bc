//! `cargo course grade`: a folder of submissions, graded in one command.

mod archive;
pub mod class;
mod compile;
mod confine;
mod dropped_functions;
#[cfg(target_os = "linux")]
mod family;
mod grader;
mod harness;
mod marks;
mod package;
mod permissions;
mod plan;
#[cfg(target_os = "linux")]
mod sandbox;
mod seeds;
pub mod similar;
mod slot;
mod submissions;
pub mod tokens;
mod uploads;
mod write;

use crate::graded::PROPTEST_KEEPS_NOTHING;
use crate::lab::{self, Lab};
use crate::limits::{self, Clock};
use crate::teach::tree::{self, Tree};
use crate::teach::{bugs, manifest, prebuilt, starter};
use crate::times::MULTIPLE;
use crate::workspace::{Workspace, files};
use crate::{running, show};
use anyhow::{Context, Result, bail};
use confine::{Isolation, Limits};
use grader::Grader;
use marks::Marks;
use plan::Plan;
use simnet::text::warn;
use slot::Slot;
use std::collections::BTreeMap;
use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Mutex;
use std::time::Duration;
use submissions::Submission;
use uploads::Upload;

/// The command line of `grade`.
#[derive(clap::Args)]
pub struct Args {
    /// The folder with a folder, a .zip or a .tar.gz for each student
    #[arg(required_unless_present = "package")]
    submissions: Option<PathBuf>,
    /// The folder for the results; grading again goes on where it was stopped
    #[arg(long, value_name = "RESULTS")]
    out: PathBuf,
    /// Grade nothing, but write to the file RESULTS everything that an autograder needs to grade this lab
    #[arg(long, value_name = "AUTOGRADER", requires = "lab", conflicts_with = "submissions")]
    package: Option<package::Autograder>,
    /// The lab: `7`, `07-paxos` or `paxos`; needed when the submissions hold several
    #[arg(long, value_name = "LAB")]
    lab: Option<String>,
    /// A file with the number from which the simulated tests count their seeds, instead of 0
    #[arg(long, value_name = "FILE")]
    seeds: Option<PathBuf>,
    /// How many submissions are graded at one time; one for each core without it
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=i64::from(slot::MOST)))]
    jobs: Option<u32>,
    /// How many seconds of processor time each test may take, instead of 20 times the solution's, as `cargo course test` grants
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(1..=86_400))]
    limit: Option<u64>,
    /// How many seconds all tests of a submission may take together, instead of 20 times the solution's (at least 120)
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(1..=86_400))]
    total: Option<u64>,
    /// How much memory a test may use
    #[arg(long, value_name = "MB", default_value_t = 1024, value_parser = clap::value_parser!(u64).range(16..=1_000_000))]
    memory: u64,
    /// Without namespaces: rely on the container around the tool to isolate submissions, and put the files that students' programs may see into
    /// FOLDER
    #[arg(long, value_name = "FOLDER", num_args = 0..=1, require_equals = true, default_missing_value = "/var/lib/course-grade")]
    in_container: Option<PathBuf>,
}

/// Does the work of a process that the tool has started as a part of itself, when this is one.
pub fn called() -> Option<ExitCode> {
    #[cfg(target_os = "linux")]
    if let Some(status) = sandbox::called() {
        return Some(status);
    }
    plan::called()
}

/// The files that grading takes from a student's workspace, by their paths in the lab's folder.
pub fn taken_from(folder: &Path, lab: &Lab, starter: &Tree) -> BTreeMap<String, Vec<u8>> {
    // The instructor has named the folder, so it may be a link.
    let paths = vec![folder.canonicalize().unwrap_or_else(|_| folder.to_owned())];
    submissions::read(&Upload { student: String::new(), paths, notes: Vec::new() }, lab, starter).files
}

/// Whether the tool runs as root.
fn is_root() -> bool {
    #[cfg(unix)]
    return rustix::process::geteuid().is_root();
    #[cfg(not(unix))]
    false
}

/// Grades the class and prints the table.
pub fn run(args: &Args, workspace: &Workspace) -> Result<u8> {
    let Some(submissions) = &args.submissions else { return package::write(args, workspace) };
    if !cfg!(target_os = "linux") {
        bail!(
            "students' programs are kept apart by means of Linux; next: grade on Linux, a virtual machine will do"
        );
    }
    let clock = Clock::start();
    let entries = uploads::all(submissions)?;
    let lab = choose_lab(workspace, args.lab.as_deref(), &entries)?;
    let first_seed = args.seeds.as_deref().map(seeds::read).transpose()?;
    files::make(&args.out)?;
    let isolation = Isolation::find(args.in_container.is_some())?;
    if isolation == Isolation::Container {
        let kept = [&workspace.root, submissions, &args.out].into_iter().chain(&args.seeds);
        permissions::keep_from_others(kept.map(PathBuf::as_path))?;
    }
    let folder = match &args.in_container {
        Some(folder) => permissions::open_folder(folder)?,
        None => workspace.target().join("grade"),
    };
    let _lock = bugs::lock(&folder, "grade")?;

    let base = folder.join(&lab.folder.name);
    let (tree, uses_program) = starter_of(workspace, &lab)?;
    tree::write(&base.join("starter"), &tree)?;
    if isolation == Isolation::Container {
        let next = "install Rust where everybody may read it, with RUSTUP_HOME=/usr/local/rustup";
        permissions::expect_open(&plan::sysroot(&base.join("starter"))?, next)?;
    }
    warn(format_args!(
        "{:>12} the starter of {} (the first time takes minutes)",
        "Building", lab.folder.name
    ));
    prebuilt::fill(workspace, &folder.join("target"));
    let plan = Plan::make(&base.join("starter"), &folder.join("target"), &lab, uses_program)?;
    let graded = grader::with_programs(&tree, &lab)?;
    let mut variables = vec![
        (
            "PROPTEST_RNG_SEED".to_owned(),
            std::env::var("PROPTEST_RNG_SEED").unwrap_or_else(|_| "7".to_owned()),
        ),
        (PROPTEST_KEEPS_NOTHING.0.to_owned(), PROPTEST_KEEPS_NOTHING.1.to_owned()),
    ];
    variables.extend(first_seed.map(|seed| (seeds::VARIABLE.to_owned(), seed.to_string())));
    let mut grader = Grader {
        lab: &lab,
        plan: &plan,
        starter: &graded,
        isolation,
        limits: Limits {
            cpu_ms: 60_000,
            wall_ms: 180_000,
            memory_mb: args.memory,
            address_space_mb: args.memory + 4_096,
            tasks: 512,
            file_mb: 8,
            scratch_mb: 64,
        },
        times: BTreeMap::new(),
        hurried: BTreeMap::new(),
        total: Duration::from_secs(1_800),
        variables,
    };
    let common = digest(&(
        env!("CARGO_PKG_VERSION"),
        &graded,
        &grader.variables,
        (args.limit, args.total, args.memory),
    ));
    // The compiler's notes are good for one starter and one way of calling it.
    let (noted, now) = (base.join("notes.txt"), digest(&(&graded, &plan.library.arguments)));
    if fs::read_to_string(&noted).ok().as_ref() != Some(&now) {
        grader.warm_up(&Slot::new(&base, 0, isolation)?)?;
        fs::write(&noted, &now)?;
    }
    let solution = solution(&grader, &base, &common)?;
    let taken: u64 = solution.tests.iter().map(|test| test.millis).sum();
    grader.total = Duration::from_secs(args.total.unwrap_or((taken * u64::from(MULTIPLE) / 1_000).max(120)));
    grader.times = times(&solution, grader.limits, args.limit, (u64::from(MULTIPLE), 1_000));
    grader.hurried = times(&solution, grader.limits, args.limit, (u64::from(MULTIPLE) / 2, 1));

    let jobs = args.jobs.unwrap_or_else(|| {
        std::thread::available_parallelism().map_or(1, |cores| u32::try_from(cores.get()).unwrap_or(1))
    });
    let class = Class {
        grader: &grader,
        entries: &entries,
        given: &tree,
        first_seed,
        out: &args.out,
        common: &common,
    };
    let all = class.grade(&base, jobs)?;
    let mut page = write::table::text(&lab, &all.iter().collect::<Vec<_>>());
    page.push_str(&format!(
        "\n{} of lab {} in {}, each test confined in {}\nresults: {}\n",
        show::count(all.len(), "submission"),
        lab.short(),
        limits::shown(clock.elapsed()),
        match isolation {
            Isolation::Container => "this container, as a user without rights, with its network",
            Isolation::Namespaces if is_root() => "namespaces, as a user without rights",
            Isolation::Namespaces => "namespaces of its own user",
        },
        args.out.display()
    ));
    show::out(&page);
    Ok(0)
}

/// The requested lab, or the one that the submissions are of.
fn choose_lab(workspace: &Workspace, read: Option<&str>, entries: &[Upload]) -> Result<Lab> {
    if let Some(read) = read {
        return lab::find(workspace, read);
    }
    let labs = lab::all(workspace)?;
    let mut found: BTreeMap<String, &Lab> = BTreeMap::new();
    for upload in entries {
        found.extend(submissions::labs_in(upload, &labs).into_iter().map(|lab| (lab.short(), lab)));
    }
    let names: Vec<&str> = found.keys().map(String::as_str).collect();
    match found.values().next() {
        Some(lab) if found.len() == 1 => Ok((*lab).clone()),
        Some(_) => bail!("the submissions hold the labs {}; next: choose one with --lab", names.join(", ")),
        None => bail!("no submission has the folder of a lab; next: say which lab it is with --lab"),
    }
}

/// The starter of a lab, with the labs that it imports solved; and whether graded tests start its program.
fn starter_of(workspace: &Workspace, lab: &Lab) -> Result<(Tree, bool)> {
    let imports = lab::with_imports(workspace, std::slice::from_ref(&lab.folder))?.into_iter();
    let imports: Vec<String> =
        imports.filter(|folder| *folder != lab.folder).map(|folder| folder.name).collect();
    let solved = starter::solved(workspace, &imports)?;
    let (_, mut tree) = starter::derive(workspace, std::slice::from_ref(&lab.folder), &solved)?;
    manifest::edit(&mut tree, "Cargo.toml", manifest::without_debug_information)?;
    let uses_program = !bugs::uses_program(&tree, lab).is_empty();
    Ok((tree, uses_program))
}

/// The digest of what a result depends on, so that the same work is not done twice. It resists no attack.
fn digest(parts: &impl Hash) -> String {
    let mut hasher = DefaultHasher::new();
    parts.hash(&mut hasher);
    format!("{:016x}", hasher.finish())
}

/// The files that students write, as the solution has them.
fn solved_files(lab: &Lab) -> Result<BTreeMap<String, Vec<u8>>> {
    let read = |file: &String| Ok((file.clone(), tree::read_file(&lab.folder.path.join(file))?.bytes));
    lab.sheet.student_files.iter().map(read).collect()
}

/// The marks of the solution itself: with these seeds and in this confinement it must have all points.
fn solution(grader: &Grader, base: &Path, common: &str) -> Result<Marks> {
    let path = base.join("solution.json");
    let files = solved_files(grader.lab)?;
    let digest = digest(&(common, &files));
    if let Some(known) = files::read_json::<Marks>(&path).filter(|known| known.digest == digest) {
        return Ok(known);
    }
    warn(format_args!("{:>12} the solution itself, which shows how long each test takes", "Grading"));
    let submission = Submission { name: "solution".to_owned(), files, notes: Vec::new() };
    let mut marks = grader.grade(&submission, &Slot::new(base, 0, grader.isolation)?)?;
    if let Some(broken) = marks.broken.first() {
        bail!("{} of the solution does not compile against the starter:\n{}", broken.file, broken.error);
    }
    let red: Vec<String> = marks
        .tests
        .iter()
        .filter(|test| !test.passed())
        .map(|test| format!("  {}: {}", test.test, test.said))
        .collect();
    if !red.is_empty() {
        bail!(
            "the solution itself fails, so nothing was graded:\n{}\nnext: cargo course test {}; when all pass there, another file \
             of seeds",
            red.join("\n"),
            grader.lab.short()
        );
    }
    marks.digest = digest;
    write::write_marks(&path, &marks)?;
    Ok(marks)
}

/// How long each test may take: a multiple of the solution's time, rounded up to a multiple of `unit` milliseconds, or the requested limit.
fn times(
    solution: &Marks,
    usual: Limits,
    limit: Option<u64>,
    (multiple, unit): (u64, u64),
) -> BTreeMap<String, Limits> {
    let longest = |ms: u64| ms.div_ceil(unit) * unit * multiple;
    let time = |test: &marks::Mark| match limit {
        Some(seconds) => Limits { cpu_ms: seconds * 1_000, wall_ms: seconds * 4_000, ..usual },
        None => Limits {
            cpu_ms: longest(test.cpu_millis).max(2_000),
            wall_ms: longest(test.millis).max(10_000),
            ..usual
        },
    };
    solution.tests.iter().map(|test| (test.test.clone(), time(test))).collect()
}

/// A class that is being graded.
struct Class<'a> {
    grader: &'a Grader<'a>,
    entries: &'a [Upload],
    /// The files as they were handed out.
    given: &'a Tree,
    first_seed: Option<u64>,
    out: &'a Path,
    common: &'a str,
}

impl Class<'_> {
    /// Grades all submissions without a result, several at a time, and writes the results so far after each.
    fn grade(&self, base: &Path, jobs: u32) -> Result<Vec<Marks>> {
        let slots = (0..jobs)
            .map(|number| Slot::new(base, number, self.grader.isolation))
            .collect::<Result<Vec<_>>>()?;
        let uploads: Vec<(usize, &Upload)> = self.entries.iter().enumerate().collect();
        let done: Mutex<BTreeMap<usize, Marks>> = Mutex::new(BTreeMap::new());
        running::side_by_side(&slots, &uploads, |slot, &(index, upload)| {
            let (marks, known) = self.one(upload, slot)?;
            let mut done = done.lock().expect("no worker panics while it writes");
            warn(format_args!(
                "{:>12} {}: {} of {} in {} ({} of {})",
                if known { "Known" } else { "Graded" },
                upload.student,
                marks.points,
                marks.possible,
                limits::shown(Duration::from_millis(marks.millis)),
                done.len() + 1,
                self.entries.len()
            ));
            done.insert(index, marks);
            write::class(self.out, self.grader.lab, &done.values().collect::<Vec<_>>())
        })?;
        Ok(done.into_inner().expect("all workers have ended").into_values().collect())
    }

    /// The marks of one submission, and whether they were known.
    fn one(&self, upload: &Upload, slot: &Slot) -> Result<(Marks, bool)> {
        let name = upload.student.as_str();
        let submission = submissions::read(upload, self.grader.lab, self.given);
        let digest = digest(&(self.common, &submission.notes, &submission.files));
        let folder = write::student_folder(self.out, name);
        if let Some(known) = files::read_json::<Marks>(&folder.join("marks.json"))
            && known.digest == digest
            && known.student == name
        {
            return Ok((known, true));
        }
        let mut marks = self.grader.grade(&submission, slot).with_context(|| format!("submission {name}"))?;
        marks.digest = digest;
        marks.first_seed = self.first_seed;
        write::student(&folder, self.grader.lab, &marks)?;
        Ok((marks, false))
    }
}
