//! `cargo course grade --package`: writes everything that a hosted autograder needs to grade one lab.

use super::args::Args;
use super::execution::seeds;
use super::results::links;
use crate::teach::grade::args::Autograder;
use crate::teach::starter::{self, strays, subset};
use crate::tree::{self, File, Tree};
use crate::workspace::selection::Selection;
use anyhow::{Context, Result, bail};
use course_run::lab::Lab;
use course_run::show;
use course_run::workspace::Workspace;
use std::collections::BTreeSet;

/// The script that runs the tests in a student's checkout and reports the score.
const SCORE_SCRIPT: &str = include_str!("points.py");

/// The GitHub workflow that runs [`SCORE_SCRIPT`].
const WORKFLOW: &str = include_str!("points.yml");

/// The script that Gradescope runs once to build the assignment's container image.
const SETUP_SCRIPT: &str = include_str!("setup.sh");

/// The script that Gradescope runs for each submission, in a fresh container.
const RUN_SCRIPT: &str = include_str!("run_autograder");

/// Writes the package to `--out`, and prints how to install it.
pub fn write(args: &Args, workspace: &Workspace) -> Result<u8> {
    let selection = Selection::parse(workspace, args.lab.as_deref().context("--package requires --lab")?)?;
    let lab = &selection.lab;
    let name = selection.file_stem();
    let parts: String = lab.sheet.parts.iter().map(|part| &*part.id).collect();
    let from_template = |text: &str| {
        File::from(
            text.replace("THE-LAB", &lab.folder.name).replace("THE-PARTS", &parts).replace("THE-NAME", &name),
        )
    };
    let out = args.out.display();
    if args.seeds.is_some() && !matches!(args.package, Some(Autograder::Gradescope)) {
        bail!(
            "--seeds cannot be used with this package, because students can read it; next: omit --seeds here, and pass it to `cargo course grade` for the final scores"
        );
    }

    let (files, next) = match args.package {
        Some(Autograder::Classroom50) => {
            let mut files = starter_files(workspace, lab)?;
            files.insert("autograder.py".to_owned(), from_template(SCORE_SCRIPT));
            let next = "commit it as CLASSROOM/autograders/ASSIGNMENT in your classroom50 repository, add \"rust\": \"stable\" to the assignment's runtime, and give the assignment --submission-mode tag, because every graded push builds the course from scratch";
            (files, next)
        }
        Some(Autograder::Github) => {
            let script = (format!(".github/points-{name}.py"), from_template(SCORE_SCRIPT));
            let workflow = (format!(".github/workflows/points-{name}.yml"), from_template(WORKFLOW));
            (
                Tree::from([script, workflow]),
                "commit it to the template repository from which students create theirs",
            )
        }
        Some(Autograder::Gradescope) | None => return gradescope(args, workspace, &selection),
    };

    links::refuse_among(&args.out, files.keys())?;
    for (path, file) in &files {
        tree::write_file(&args.out.join(path), file)?;
    }
    show::out(&format!(
        "wrote {} for lab {} to {out}\n\nnext: {next}\n",
        show::count(files.len(), "file"),
        selection.argument()
    ));
    Ok(0)
}

/// Returns a lab's starter: the student files, with their `todo!`s, under `unsolved/`, and the rest under `given/`.
fn starter_files(workspace: &Workspace, lab: &Lab) -> Result<Tree> {
    let (labs, starter) = starter::derive_for_autograder(workspace, &lab.folder)?;
    strays::refuse_untracked(workspace, &strays::sources(&labs, &starter)?)?;
    let student_files: BTreeSet<String> = labs.iter().flat_map(Lab::student_paths).collect();

    let mut files = Tree::new();
    for (path, file) in starter {
        if path == "Cargo.lock" {
            continue;
        }
        let folder = if student_files.contains(&path) { "unsolved" } else { "given" };
        files.insert(format!("{folder}/{path}"), file);
    }
    Ok(files)
}

/// Writes the Gradescope zip: the two scripts, the lab with its dependencies, the tool, and the seed file if
/// there is one.
fn gradescope(args: &Args, workspace: &Workspace, selection: &Selection) -> Result<u8> {
    let lab = &selection.lab;
    let course = subset::read(workspace, std::slice::from_ref(&lab.folder), true)?;
    let mut files: Tree = course.into_iter().map(|(path, file)| (format!("course/{path}"), file)).collect();
    let mut options = format!("--lab {}", selection.argument());
    if let Some(path) = &args.seeds {
        seeds::read(path)?;
        files.insert("seeds.txt".to_owned(), tree::read_file(path)?);
        options.push_str(" --seeds ../seeds.txt");
    }
    for (name, text) in [("setup.sh", SETUP_SCRIPT), ("run_autograder", RUN_SCRIPT)] {
        let bytes = text.replace("--lab LAB", &options).into_bytes();
        files.insert(name.to_owned(), File { bytes, executable: true });
    }
    tree::write_zip(&args.out, &files).with_context(|| format!("cannot write {}", args.out.display()))?;
    show::out(&format!(
        "wrote {} for lab {}\n\nnext: upload it to Gradescope, under \"Configure Autograder\" in a programming assignment, and raise the autograder's timeout to 20 minutes\n",
        args.out.display(),
        selection.argument()
    ));
    Ok(0)
}
