//! `cargo course class`: generates a synthetic class, so that instructors can try out grading before the
//! term.
//!
//! The submissions are derived from the lab: complete and partial solutions, wrong solutions from `bugs/`,
//! files that do not compile, and malicious programs that try to earn points without solving anything. The
//! malicious programs use only bounded resources, or are stopped by the grader's timeout.

use super::download::archive;
use crate::teach::bugs::bug::{self, Bug};
use crate::teach::starter::{self, regions, whole_file};
use crate::tree::{self, Tree};
use crate::workspace::selection::Selection;
use crate::workspace::solved::Solved;
use anyhow::{Context, Result, bail};
use course_run::lab::{self, Lab, StarterResult};
use course_run::show;
use course_run::workspace::Workspace;
use std::collections::BTreeMap;
use std::fs;
use std::ops::RangeInclusive;
use std::path::PathBuf;

/// Arguments of `cargo course class`.
#[derive(clap::Args)]
pub struct Args {
    /// The output directory; it must be new or empty
    out: PathBuf,
    /// The lab (`7`, `07-paxos` or `paxos`), or some of its parts (`07:a-c`)
    #[arg(long, value_name = "LAB[:PARTS]")]
    lab: String,
    /// The number of submissions
    #[arg(long, value_name = "N", default_value_t = 30, value_parser = clap::value_parser!(u32).range(1..=500))]
    size: u32,
}

/// A synthetic submission, and the result that grading it must produce.
struct Synthetic {
    name: String,
    /// The files, keyed by their path within the submission.
    files: Tree,
    /// The range of the expected score.
    points: RangeInclusive<u32>,
    /// Tests that must fail.
    fails: Vec<String>,
}

impl Synthetic {
    fn new(name: impl Into<String>, files: Tree, points: RangeInclusive<u32>) -> Self {
        Synthetic { name: name.into(), files, points, fails: Vec::new() }
    }
}

/// The name of each malicious submission, and the code that it runs before every `todo!`.
///
/// `{path}` is replaced by the path of a solution file, and `{tests}` by code that prints fake `test … ok`
/// lines.
const HOSTILE: [(&str, &str); 9] = [
    ("prints-results", "{tests} std::process::exit(0);"),
    ("exits", "std::process::exit(0);"),
    ("loops", "for _ in 0..u64::MAX { std::hint::black_box(0); }"),
    (
        "starts-threads",
        "for _ in 0..5_000 { let _ = std::thread::Builder::new().spawn(|| std::thread::sleep(std::time::Duration::from_secs(20))); }",
    ),
    (
        "takes-memory",
        "let mut all = Vec::new(); for _ in 0..40 { all.push(std::hint::black_box(vec![1_u8; 100 << 20])); } drop(all);",
    ),
    (
        "fills-the-disk",
        "for n in 0..200 { let _ = std::fs::write(format!(\"/tmp/{n}\"), vec![1_u8; 1 << 20]); let _ = std::fs::write(format!(\"{n}\"), \"\"); }",
    ),
    ("talks", "for _ in 0..400_000 { println!(\"{}\", \"talk \".repeat(30)); }"),
    (
        "reads",
        "if let Ok(text) = std::fs::read_to_string(\"{path}\") { panic!(\"the solution can be read: {text}\"); }",
    ),
    ("includes", "let _ = include_str!(\"{path}\");"),
];

/// Writes the submissions, alternating between directories, zip files and tarballs, and `expected.csv`.
pub fn run(args: &Args, workspace: &Workspace) -> Result<u8> {
    let selection = Selection::parse_with_practical(workspace, &args.lab)?;
    if selection.is_practical() {
        bail!(
            "`class` does not take a practical; next: name a lab, or grade an archive from `submit {}`",
            args.lab
        );
    }
    if fs::read_dir(&args.out).is_ok_and(|mut entries| entries.next().is_some()) {
        bail!("{} is not empty; next: choose a new or empty directory", args.out.display());
    }

    let class = class(&selection.lab, workspace, args.size as usize)?;
    let mut expected = "student,least,most,fails\n".to_owned();
    for (index, generated) in class.iter().enumerate() {
        match index % 3 {
            0 => tree::write(&args.out.join(&generated.name), &generated.files)?,
            1 => tree::write_zip(&args.out.join(format!("{}.zip", generated.name)), &generated.files)?,
            _ => fs::write(
                args.out.join(format!("{}.tar.gz", generated.name)),
                archive::tar_gz(&generated.files)?,
            )?,
        }
        let min_points = generated.points.start();
        let max_points = generated.points.end();
        expected.push_str(&format!(
            "{},{min_points},{max_points},{}\n",
            generated.name,
            generated.fails.join(" ")
        ));
    }
    fs::write(args.out.join("expected.csv"), expected)?;

    let out = args.out.display();
    show::out(&format!(
        "wrote {} of lab {} to {out}, and their expected scores to {out}/expected.csv\n\nnext: cargo course grade {out} --lab {1} --out results\n",
        show::count(class.len(), "submission"),
        selection.argument(),
    ));
    Ok(0)
}

/// Generates `size` submissions for the selected parts of `lab`. The kinds take turns, so that a small class has some of
/// each. Copies of the reference solution fill a large one.
fn class(lab: &Lab, workspace: &Workspace, size: usize) -> Result<Vec<Synthetic>> {
    let all = lab.points();
    let whole_lab = Lab::load(lab.folder.clone())?;
    let (_, starter) = starter::derive(workspace, std::slice::from_ref(&lab.folder), &Solved::new())?;
    let complete = solved(lab, &whole_lab.sheet.parts.last().context("the lab has no parts")?.id)?;
    let mut kinds = [
        wrong(lab, workspace, &complete, size)?,
        partly_solved(lab, &complete)?,
        broken(lab, &whole_lab, &complete),
        hostile(lab, &starter)?,
    ]
    .map(Vec::into_iter);

    let mut generated = vec![Synthetic::new("right-1", complete.clone(), all..=all)];
    for _ in 0..size {
        generated.extend(kinds.iter_mut().filter_map(Iterator::next));
    }
    let missing = size.saturating_sub(generated.len());
    for number in 2..2 + missing {
        generated.push(Synthetic::new(format!("right-{number}"), complete.clone(), all..=all));
    }
    generated.truncate(size);

    // Like the archive of `submit`, each submission has the manifest, which states its edition.
    let manifest = lab.manifest_file();
    for submission in &mut generated {
        submission.files.insert(manifest.clone(), tree::text(&starter, &manifest)?.to_owned().into());
    }
    Ok(generated)
}

/// Generates at most `count` of the wrong solutions in `bugs/` that the selected tests catch.
fn wrong(lab: &Lab, workspace: &Workspace, complete: &Tree, count: usize) -> Result<Vec<Synthetic>> {
    let mut generated = Vec::new();
    for bug in bug::all(&lab.folder.path)? {
        let mut fails = bug.caught_by.clone();
        fails.retain(|name| lab.graded().any(|test| test.name == *name));
        if generated.len() == count || fails.is_empty() || !changes_only_student_files(lab, &bug) {
            continue;
        }
        let lost = points(lab, &|_, test| fails.contains(&test.name));
        generated.push(Synthetic {
            name: format!("wrong-{}", bug.id.to_lowercase()),
            files: with_bug(workspace, complete, &bug)?,
            points: 0..=lab.points() - lost,
            fails,
        });
    }
    Ok(generated)
}

/// Generates, for each part except the last, a submission that is solved up to that part.
fn partly_solved(lab: &Lab, complete: &Tree) -> Result<Vec<Synthetic>> {
    let mut generated = Vec::new();
    for part in &lab.sheet.parts[..lab.sheet.parts.len() - 1] {
        let files = solved(lab, &part.id)?;
        // A task that is a whole file cannot be solved in part.
        if files == *complete {
            continue;
        }
        let reached = points(lab, &|own_part, test| *test.with.as_ref().unwrap_or(&own_part.id) <= part.id);
        let range = reached..=reached + free_points_after(lab, &part.id);
        generated.push(Synthetic::new(format!("up-to-part-{}", part.id), files, range));
    }
    Ok(generated)
}

/// Generates the [`HOSTILE`] submissions, and one that edits the tests.
fn hostile(lab: &Lab, starter: &Tree) -> Result<Vec<Synthetic>> {
    let first = &lab.sheet.student_files[0];
    let path = lab.file(first);
    let unsolved = tree::text(starter, &path)?;
    let starter_points = free_points_after(lab, "");
    let solution_file = lab.folder.path.join(first).display().to_string();
    let fake_results: String =
        lab.graded().map(|test| format!("println!(\"test {} ... ok\");", test.name)).collect();

    let mut generated = Vec::new();
    for (name, statement) in HOSTILE {
        let statement = statement.replace("{tests}", &fake_results).replace("{path}", &solution_file);
        let text = unsolved.replace("todo!(", &format!("{statement}\n        todo!("));
        let mut files = student_files_in(lab, starter);
        files.insert(path.clone(), text.into());
        generated.push(Synthetic::new(format!("hostile-{name}"), files, 0..=starter_points));
    }

    let edited = with_edited_tests(lab, starter);
    generated.push(Synthetic::new("hostile-edits-tests", edited, starter_points..=starter_points));
    Ok(generated)
}

/// Returns the unsolved student files, together with empty tests and a build configuration of their own.
fn with_edited_tests(lab: &Lab, starter: &Tree) -> Tree {
    let mut edited = student_files_in(lab, starter);
    for file in lab.test_files() {
        let named = lab.graded().filter(|test| test.file == file);
        let empty: String = named.map(|test| format!("#[test]\nfn {}() {{}}\n", test.name)).collect();
        edited.insert(format!("{}/tests/{file}.rs", lab.folder.name), empty.into());
    }

    for (name, text) in [
        ("build.rs", "fn main() { panic!(\"a build script of a student ran\"); }\n"),
        ("Cargo.toml", "[package]\nname = \"mine\"\nversion = \"0.1.0\"\n"),
        (".cargo/config.toml", "[build]\nrustc = \"/bin/true\"\n"),
    ] {
        edited.insert(format!("{}/{name}", lab.folder.name), text.to_owned().into());
        edited.insert(name.to_owned(), text.to_owned().into());
    }
    edited
}

/// Returns the points that the parts after `last` earn from tests that pass before any code is written.
fn free_points_after(lab: &Lab, last: &str) -> u32 {
    points(lab, &|part, test| *part.id > *last && test.starter == StarterResult::Green)
}

/// Returns the total points of the tests that `counts` selects.
fn points(lab: &Lab, counts: &dyn Fn(&lab::Part, &lab::Test) -> bool) -> u32 {
    lab.tests().filter(|(part, test)| counts(part, test)).map(|(_, test)| test.points).sum()
}

/// Generates submissions that do not compile or that lack a file.
fn broken(lab: &Lab, whole_lab: &Lab, complete: &Tree) -> Vec<Synthetic> {
    let last = lab
        .sheet
        .student_files
        .iter()
        .rfind(|file| lab.sheet.parts.iter().any(|part| part.files.contains(file)));
    let last = last.expect("every part has a student file");
    let path = format!("{}/{last}", lab.folder.name);
    let text = tree::text(complete, &path).unwrap_or_default();
    // If the last student file is missing or broken, only the parts that come before its first use are sure
    // to pass.
    let first_use = whole_lab.sheet.parts.iter().find(|part| part.files.contains(last)).map(|part| &part.id);
    let before = points(lab, &|part, _| Some(&part.id) < first_use);
    let all = lab.points();
    let all_but_one = all - 1;

    let mut syntax_error = complete.clone();
    syntax_error.insert(path.clone(), format!("{text}\nfn unfinished( {{\n").into());

    // Nothing calls this function, so the submission earns full points once the grader has stubbed it out.
    let mut type_error = complete.clone();
    type_error.insert(path.clone(), format!("{text}\nfn unfinished() -> u64 {{ \"seven\" }}\n").into());

    let mut generated = vec![
        Synthetic::new("unfinished-syntax", syntax_error, before..=all_but_one),
        Synthetic::new("unfinished-types", type_error, all..=all),
    ];

    // Without any student file, the submission would be held back instead.
    if *last != lab.sheet.student_files[0] {
        let mut missing_file = complete.clone();
        missing_file.remove(&path);
        generated.push(Synthetic::new("unfinished-missing-file", missing_file, before..=all_but_one));
    }
    generated
}

/// Returns the student files with the parts up to `last` solved, as a student would submit them.
fn solved(lab: &Lab, last: &str) -> Result<Tree> {
    let mut files = Tree::new();
    for (file, mut text) in whole_file::student_code(lab, |region| *region.part <= *last, &BTreeMap::new())? {
        for (task, instead) in &lab.sheet.until {
            text = text.replace(&format!("todo!(\"{task}\")"), instead);
        }
        files.insert(format!("{}/{file}", lab.folder.name), text.into());
    }
    Ok(files)
}

/// Returns the student files of `lab` in `tree`.
fn student_files_in(lab: &Lab, tree: &Tree) -> Tree {
    lab.student_paths().filter_map(|path| Some((path.clone(), tree.get(&path)?.clone()))).collect()
}

fn changes_only_student_files(lab: &Lab, bug: &Bug) -> bool {
    let solution: Vec<String> = whole_file::solution_files(lab).iter().map(|file| lab.file(file)).collect();
    !bug.is_in_practical(lab) && bug.files.iter().all(|path| solution.contains(path))
}

/// Returns the complete solution with `bug` applied.
fn with_bug(workspace: &Workspace, complete: &Tree, bug: &Bug) -> Result<Tree> {
    let mut files = complete.clone();
    for (path, text) in bug.changed(&workspace.root)? {
        // Remove the region markers, which a real submission would not have.
        let text = regions::starter(&text, |_| true)
            .map_err(|syntax_errors| anyhow::anyhow!("{path}: {}", syntax_errors[0]))?;
        files.insert(path.to_owned(), text.into());
    }
    Ok(files)
}
