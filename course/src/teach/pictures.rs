//! `cargo course pictures`: the run that each lab's handout shows, drawn anew from the lab's own program.

use crate::finding::Finding;
use crate::lab::Lab;
use crate::program::{self, Ended, Profile, Run};
use crate::workspace::{Workspace, files};
use crate::{picture, run, show};
use anyhow::{Result, bail};
use course_run::spacetime;
use simnet::lab::experiment;
use simnet::trace::Trace;
use std::path::PathBuf;

/// The picture of a lab, in its folder.
const FILE: &str = "run.svg";

/// The command line of `pictures`.
#[derive(clap::Args)]
pub struct Args {
    /// Only these labs [default: all whose lab.toml names a picture]
    #[arg(value_name = "LAB")]
    labs: Vec<String>,
    /// Write nothing, and fail when a picture is not what its experiment gives now
    #[arg(long)]
    check: bool,
}

/// Draws each picture, and writes it or compares it.
pub fn run(args: &Args, workspace: &Workspace) -> Result<u8> {
    let labs = super::named_labs(workspace, &args.labs, |lab| lab.sheet.picture.is_some())?;
    let mut stale = 0;
    for lab in &labs {
        let name = lab.file(FILE);
        let path = lab.folder.path.join(FILE);
        let (trace, title) = recorded(workspace, lab)?;
        let drawn = spacetime::draw(&trace, title.as_deref());
        if lab.read(FILE).is_some_and(|kept| kept == drawn) {
            show::out(&format!("{name}: current\n"));
        } else if args.check {
            stale += 1;
            let next = format!("cargo course pictures {}", lab.short());
            let read = if path.exists() { "a picture of another run" } else { "no such file" };
            let finding = Finding::new(name, 1, read, "the run of the experiment that lab.toml names", next);
            show::out(&finding.to_string());
        } else {
            files::write(&path, drawn)?;
            show::out(&format!("{name}: written\n"));
        }
    }
    Ok(u8::from(stale > 0))
}

/// The run of a lab's picture, recorded anew, and its title.
pub fn recorded(workspace: &Workspace, lab: &Lab) -> Result<(Trace, Option<String>)> {
    let Some(named) = &lab.sheet.picture else {
        bail!(
            "{}/lab.toml names no picture; next: add `picture = \"experiments/….toml\"` to it",
            lab.folder.name
        );
    };
    let file = lab.folder.path.join(named);
    let seed = experiment::seed(&file)?.unwrap_or(run::SEED);
    let program = program::build(workspace, lab, Profile::Dev)?;
    let trace = PathBuf::from(format!("target/course/runs/{}-picture.jsonl", lab.folder.name));
    let run = Run {
        world: "sim",
        transport: None,
        seed,
        experiment: Some(&file),
        trace: Some(&trace),
        quiet: false,
    };
    match run.of(workspace, lab, &program)? {
        Ended::Reported { .. } => Ok((picture::read(&workspace.root.join(trace))?, picture::title(&file)?)),
        Ended::Refused { status, .. } => {
            bail!("{}: the program ended with status {status}; what it said stands above", file.display())
        }
    }
}
