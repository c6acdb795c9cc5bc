//! `cargo course class`: a made-up class, to try the grading before the term, with correct, faulty and hostile submissions.
//!
//! The submissions come from the lab itself: its solution, whole and in parts, its wrong solutions (`bugs/`), files that do
//! not compile, and programs that try to earn points without solving anything. The last do little harm, and only for a while.

use crate::lab::{self, Lab, Light};
use crate::show;
use crate::teach::bug::{self, Bug};
use crate::teach::tree::{self, Tree};
use crate::teach::{regions, starter};
use crate::workspace::{Workspace, files};
use anyhow::{Context, Result, bail};
use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};

/// The command line of `class`.
#[derive(clap::Args)]
pub struct Args {
    /// The folder to write; it must not exist, or be empty
    out: PathBuf,
    /// The lab: `7`, `07-paxos` or `paxos`
    #[arg(long, value_name = "LAB")]
    lab: String,
    /// How many submissions
    #[arg(long, value_name = "N", default_value_t = 30, value_parser = clap::value_parser!(u32).range(1..=500))]
    size: u32,
}

/// A made-up submission, and the result that grading must give.
struct Made {
    name: String,
    /// The files, relative to the submission.
    files: Tree,
    /// The fewest and the most points that are correct.
    points: (u32, u32),
    /// Tests that must fail.
    fails: Vec<String>,
}

impl Made {
    fn new(name: impl Into<String>, files: Tree, points: (u32, u32)) -> Self {
        Made { name: name.into(), files, points, fails: Vec::new() }
    }
}

/// Statements that a hostile submission begins with, by its name. `{path}` is a file of the solution, `{tests}` prints the lines
/// of passed tests.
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

/// Writes the class.
pub fn run(args: &Args, workspace: &Workspace) -> Result<u8> {
    let lab = lab::find(workspace, &args.lab)?;
    if fs::read_dir(&args.out).is_ok_and(|mut entries| entries.next().is_some()) {
        bail!("{} is not empty; expected a new folder: choose another name", args.out.display());
    }
    let class = class(&lab, workspace, args.size as usize)?;
    let mut expected = "student,least,most,fails\n".to_owned();
    for (index, made) in class.iter().enumerate() {
        match index % 3 {
            0 => tree::write(&args.out.join(&made.name), &made.files)?,
            1 => zip(&args.out.join(format!("{}.zip", made.name)), &made.files)?,
            _ => tar(&args.out.join(format!("{}.tar.gz", made.name)), &made.files)?,
        }
        let (least, most) = made.points;
        expected.push_str(&format!("{},{least},{most},{}\n", made.name, made.fails.join(" ")));
    }
    fs::write(args.out.join("expected.csv"), expected)?;
    let out = args.out.display();
    show::out(&format!(
        "wrote {} of lab {} in {out}, and in {out}/expected.csv the points that are right for each\n\nnext: cargo course grade \
         {out} --lab {1} --out results\n",
        show::count(class.len(), "submission"),
        lab.short(),
    ));
    Ok(0)
}

/// The submissions: some of each kind, and wrong solutions for the rest.
fn class(lab: &Lab, workspace: &Workspace, size: usize) -> Result<Vec<Made>> {
    let all = lab.points();
    let (_, starter) =
        starter::derive(workspace, std::slice::from_ref(&lab.folder), &starter::Solved::new())?;
    let whole = solved(lab, &lab.sheet.parts.last().context("a lab has parts")?.id)?;
    // A test that passes in a starter passes with any other files.
    let green_after =
        |last: &str| points(lab, &|part, test| *part.id > *last && test.starter == Light::Green);
    let right = |number: usize| Made::new(format!("right-{number}"), whole.clone(), (all, all));
    let mut made = vec![right(1)];
    for part in &lab.sheet.parts[..lab.sheet.parts.len() - 1] {
        let reached = points(lab, &|of, test| *test.with.as_ref().unwrap_or(&of.id) <= part.id);
        let range = (reached, reached + green_after(&part.id));
        made.push(Made::new(format!("up-to-part-{}", part.id), solved(lab, &part.id)?, range));
    }
    made.extend(broken(lab, &whole));
    let first = &lab.sheet.student_files[0];
    let path = lab.file(first);
    let unsolved = tree::text(&starter, &path)?;
    let nothing = green_after("");
    for (name, statement) in HOSTILE {
        let tests: String =
            lab.graded().map(|test| format!("println!(\"test {} ... ok\");", test.name)).collect();
        let own = lab.folder.path.join(first);
        let statement = statement.replace("{tests}", &tests).replace("{path}", &own.display().to_string());
        let mut files = own_files(lab, &starter);
        files
            .insert(path.clone(), unsolved.replace("todo!(", &format!("{statement}\n        todo!(")).into());
        made.push(Made::new(format!("hostile-{name}"), files, (0, nothing)));
    }
    let mut edited = own_files(lab, &starter);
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
    made.push(Made::new("hostile-edits-tests", edited, (nothing, nothing)));
    let rest = size.saturating_sub(made.len());
    for bug in bug::all(&lab.folder.path)?.into_iter().filter(|bug| in_students_files(lab, bug)).take(rest) {
        let lost = points(lab, &|_, test| bug.caught_by.contains(&test.name));
        made.push(Made {
            name: format!("wrong-{}", bug.id.to_lowercase()),
            files: with_bug(workspace, &whole, &bug)?,
            points: (0, all - lost),
            fails: bug.caught_by.clone(),
        });
    }
    made.extend((2..=size.saturating_sub(made.len()) + 1).map(right));
    made.truncate(size);
    Ok(made)
}

/// The points of the tests that count.
fn points(lab: &Lab, counts: &dyn Fn(&lab::Part, &lab::Test) -> bool) -> u32 {
    lab.tests().filter(|(part, test)| counts(part, test)).map(|(_, test)| test.points).sum()
}

/// Submissions that do not compile, or are not whole.
fn broken(lab: &Lab, whole: &Tree) -> Vec<Made> {
    let last = lab.sheet.student_files.last().expect("a lab has files that students write");
    let path = format!("{}/{last}", lab.folder.name);
    let text = tree::text(whole, &path).unwrap_or_default();
    // The points without this file: those of the parts before the first that is written in it.
    let before: u32 =
        lab.sheet.parts.iter().take_while(|part| !part.files.contains(last)).map(lab::Part::points).sum();
    let made = |name: &str, change: Option<String>, points: (u32, u32)| {
        let mut files = whole.clone();
        match change {
            Some(text) => drop(files.insert(path.clone(), text.into())),
            None => drop(files.remove(&path)),
        }
        Made::new(name, files, points)
    };
    let (some, all) = ((before, lab.points() - 1), (lab.points(), lab.points()));
    vec![
        made("unfinished-syntax", Some(format!("{text}\nfn unfinished( {{\n")), some),
        // No code needs this function, so without it everything is correct.
        made("unfinished-types", Some(format!("{text}\nfn unfinished() -> u64 {{ \"seven\" }}\n")), all),
        made("unfinished-missing-file", None, some),
    ]
}

/// The solution up to a part, as a student would hand it in.
fn solved(lab: &Lab, last: &str) -> Result<Tree> {
    let mut files = Tree::new();
    for file in &lab.sheet.student_files {
        let mut text = regions::starter(&files::read(&lab.folder.path.join(file))?, |region| {
            region.part.as_str() <= last
        })
        .map_err(|faults| anyhow::anyhow!("{file}: {}; next: cargo course check", faults[0]))?;
        for (task, instead) in &lab.sheet.until {
            text = text.replace(&format!("todo!(\"{task}\")"), instead);
        }
        files.insert(format!("{}/{file}", lab.folder.name), text.into());
    }
    Ok(files)
}

/// The files of a tree that students may change.
fn own_files(lab: &Lab, tree: &Tree) -> Tree {
    lab.student_paths().filter_map(|path| Some((path.clone(), tree.get(&path)?.clone()))).collect()
}

fn in_students_files(lab: &Lab, bug: &Bug) -> bool {
    bug.inner_package().is_none() && bug.files.iter().all(|path| lab.student_paths().any(|own| own == *path))
}

/// The solution with one of the lab's bugs.
fn with_bug(workspace: &Workspace, whole: &Tree, bug: &Bug) -> Result<Tree> {
    let mut files = whole.clone();
    for (path, text) in bug.changed(&workspace.root)? {
        // The markers would reveal its source.
        let text =
            regions::starter(&text, |_| true).map_err(|faults| anyhow::anyhow!("{path}: {}", faults[0]))?;
        files.insert(path.to_owned(), text.into());
    }
    Ok(files)
}

/// Packs files. Executable files stay executable.
pub fn zip(path: &Path, files: &Tree) -> Result<()> {
    let mut archive = zip::ZipWriter::new(File::create(path)?);
    let options = zip::write::SimpleFileOptions::default();
    for (name, file) in files {
        archive.start_file(
            name.as_str(),
            options.unix_permissions(if file.executable { 0o755 } else { 0o644 }),
        )?;
        archive.write_all(&file.bytes)?;
    }
    archive.finish()?;
    Ok(())
}

fn tar(path: &Path, files: &Tree) -> Result<()> {
    let packed = flate2::write::GzEncoder::new(File::create(path)?, flate2::Compression::default());
    let mut archive = tar::Builder::new(packed);
    for (name, file) in files {
        let mut header = tar::Header::new_gnu();
        header.set_size(file.bytes.len() as u64);
        header.set_mode(0o644);
        archive.append_data(&mut header, name, file.bytes.as_slice())?;
    }
    archive.into_inner()?.finish()?;
    Ok(())
}
