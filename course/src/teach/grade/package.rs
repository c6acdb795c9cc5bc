//! `cargo course grade --package`: writes everything that an autograder needs for one lab, in one file to upload.

use super::{Args, class, seeds};
use crate::lab::Lab;
use crate::teach::tree::{self, File, Tree};
use crate::teach::{slice, starter};
use crate::workspace::Workspace;
use crate::{lab, show};
use anyhow::{Context, Result, bail};
use std::collections::BTreeSet;

/// The autograders for which a package can be written.
#[derive(Clone, Copy, Debug, clap::ValueEnum)]
pub enum Autograder {
    /// A .zip for Gradescope: its `setup.sh` builds once for the assignment, its `run_autograder` grades a submission
    Gradescope,
    /// The folder CLASSROOM/autograders/ASSIGNMENT of a Classroom 50 repository. It has no solutions: everybody can read it
    Classroom50,
    /// A workflow in the folder of a starter, which shows students their points at each push
    Github,
}

/// Runs the tests in a student's checkout, and writes the points.
const POINTS: &str = include_str!("package/points.py");

/// The workflow that calls it on GitHub.
const WORKFLOW: &str = include_str!("package/points.yml");

/// Gradescope runs this once, and keeps the container as the assignment's image.
const SETUP: &str = include_str!("package/setup.sh");

/// Gradescope runs this for each submission, in a fresh container of that image.
const RUN: &str = include_str!("package/run_autograder");

/// Writes what the autograder needs, and says what to do with it.
pub fn write(args: &Args, workspace: &Workspace) -> Result<u8> {
    let lab = lab::find(workspace, args.lab.as_deref().context("clap asks for the lab")?)?;
    let named = |text: &str| File::from(text.replace("THE-LAB", &lab.folder.name));
    let out = args.out.display();
    if args.seeds.is_some() && !matches!(args.package, Some(Autograder::Gradescope)) {
        bail!(
            "students can read this package, so it takes no --seeds; next: leave them out, and give them to `cargo course grade`"
        );
    }
    let (files, next) = match args.package {
        Some(Autograder::Classroom50) => {
            let mut files = given(workspace, &lab)?;
            files.insert("autograder.py".to_owned(), named(POINTS));
            let next = "commit it as CLASSROOM/autograders/ASSIGNMENT of your classroom50 repository, and let the assignment's runtime have \
                        \"rust\": \"stable\"";
            (files, next)
        }
        Some(Autograder::Github) => {
            let name = &lab.folder.name;
            let script = (format!(".github/points-{name}.py"), named(POINTS));
            let workflow = (format!(".github/workflows/points-{name}.yml"), named(WORKFLOW));
            (Tree::from([script, workflow]), "commit it to the repository from which the students' are made")
        }
        Some(Autograder::Gradescope) | None => return gradescope(args, workspace, &lab),
    };
    files.iter().try_for_each(|(path, file)| tree::write_file(&args.out.join(path), file))?;
    show::out(&format!(
        "wrote {} for lab {} to {out}\n\nnext: {next}\n",
        show::count(files.len(), "file"),
        lab.short()
    ));
    Ok(0)
}

/// The files of a lab's starter that students do not write.
fn given(workspace: &Workspace, lab: &Lab) -> Result<Tree> {
    let (labs, starter) =
        starter::derive(workspace, std::slice::from_ref(&lab.folder), &starter::Solved::new())?;
    let students: BTreeSet<String> = labs.iter().flat_map(Lab::student_paths).collect();
    let kept = starter.into_iter().filter(|(path, _)| path != "Cargo.lock" && !students.contains(path));
    Ok(kept.map(|(path, file)| (format!("given/{path}"), file)).collect())
}

/// Writes the package: the scripts, the lab with its imports and the tool, and the file of seeds when there is one.
fn gradescope(args: &Args, workspace: &Workspace, lab: &Lab) -> Result<u8> {
    let course = slice::read(workspace, std::slice::from_ref(&lab.folder), true)?;
    let mut files: Tree = course.into_iter().map(|(path, file)| (format!("course/{path}"), file)).collect();
    let mut options = format!("--lab {}", lab.short());
    if let Some(path) = &args.seeds {
        seeds::read(path)?;
        files.insert("seeds.txt".to_owned(), tree::read_file(path)?);
        options.push_str(" --seeds ../seeds.txt");
    }
    for (name, text) in [("setup.sh", SETUP), ("run_autograder", RUN)] {
        let bytes = text.replace("--lab LAB", &options).into_bytes();
        files.insert(name.to_owned(), File { bytes, executable: true });
    }
    class::zip(&args.out, &files).with_context(|| format!("{} cannot be written", args.out.display()))?;
    show::out(&format!(
        "wrote {} for lab {}\n\nnext: upload it to Gradescope, at \"Configure Autograder\" of a programming assignment\n",
        args.out.display(),
        lab.short()
    ));
    Ok(0)
}
