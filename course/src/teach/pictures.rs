//! `cargo course pictures`: regenerates the diagrams in each lab's handout, and the trace behind them, by running
//! the lab's program.

use crate::finding::Finding;
use crate::pages::handout_dir;
use anyhow::{Context, Result, bail};
use course_run::lab::Lab;
use course_run::program::{self, Ended, Profile, Run};
use course_run::workspace::{Workspace, files};
use course_run::{picture, run, show, spacetime};
use simnet::WorldKind;
use simnet::lab::experiment;
use simnet::trace::Trace;
use std::path::PathBuf;

/// The name of the complete diagram.
const RUN_FILE: &str = "run.svg";
/// The name of the figure that shows the events which `[overview]` in `lab.toml` selects.
const OVERVIEW_FILE: &str = "overview.svg";

/// Arguments of `cargo course pictures`.
#[derive(clap::Args)]
pub struct Args {
    /// The labs: `7`, `07-paxos` or `paxos` [default: all whose lab.toml sets `picture`]
    #[arg(value_name = "LAB")]
    labs: Vec<String>,
    /// Write nothing, and fail if a diagram or its trace is out of date
    #[arg(long)]
    check: bool,
}

/// Renders each lab's diagrams, and writes them or, with `--check`, compares them with the existing files.
pub fn run(args: &Args, workspace: &Workspace) -> Result<u8> {
    let has_diagram = |lab: &Lab| lab.sheet.picture.is_some() || lab.sheet.overview.is_some();
    let labs = super::named_labs(workspace, &args.labs, has_diagram)?;
    let mut is_up_to_date = true;
    for lab in &labs {
        let (mut trace, title) = recorded(workspace, lab)?;
        // The file must change only when the run does.
        trace.header.commit.clear();
        let mut lines = Vec::new();
        trace.write(&mut lines)?;
        // A lab need not keep the trace.
        let trace_path = lab.folder.path.join(handout_dir::prefix(lab)).join(handout_dir::TRACE_FILE);
        if !args.check || trace_path.exists() {
            is_up_to_date &= update(lab, handout_dir::TRACE_FILE, &String::from_utf8(lines)?, args)?;
        }

        let trace = trace.for_diagram();
        let svg = spacetime::draw(&trace, title.as_deref());
        is_up_to_date &= update(lab, RUN_FILE, &svg, args)?;

        if let Some(overview) = &lab.sheet.overview {
            let svg = spacetime::overview::draw(overview, &trace, &lab.sheet.title)
                .with_context(|| format!("cannot draw the [overview] of {}", lab.file("lab.toml")))?;
            is_up_to_date &= update(lab, OVERVIEW_FILE, &svg, args)?;
        }
    }
    Ok(u8::from(!is_up_to_date))
}

/// Writes `text` to `file` beside the lab's pages or, with `--check`, reports a difference. Returns whether the
/// file is now up to date.
fn update(lab: &Lab, file: &str, text: &str, args: &Args) -> Result<bool> {
    let file = format!("{}{file}", handout_dir::prefix(lab));
    let name = lab.file(&file);
    let path = lab.folder.path.join(&file);
    if lab.read(&file).is_some_and(|existing| existing == text) {
        show::out(&format!("{name}: up to date\n"));
    } else if args.check {
        let next = format!("cargo course pictures {}", lab.short());
        let found = if path.exists() { "an outdated diagram" } else { "no such file" };
        let expected = "a diagram of the experiment that `picture` in lab.toml names";
        show::out(&Finding::new(name, 1, found, expected, next).to_string());
        return Ok(false);
    } else {
        files::write(&path, text)?;
        show::out(&format!("{name}: written\n"));
    }
    Ok(true)
}

/// Simulates the experiment that `picture` in `lab.toml` names, and returns its trace and title.
pub fn recorded(workspace: &Workspace, lab: &Lab) -> Result<(Trace, Option<String>)> {
    let Some(experiment_path) = &lab.sheet.picture else {
        if !lab.sheet.worlds.contains(&WorldKind::Sim) {
            bail!(
                "a diagram needs a simulation, and lab {0} has none; next: cargo course run {0} --timeline target/timeline.svg",
                lab.short()
            );
        }
        bail!(
            "{}/lab.toml does not set `picture`; next: add `picture = \"experiments/….toml\"` to it",
            lab.folder.name
        );
    };
    let file = lab.folder.path.join(experiment_path);
    let seed = experiment::seed(&file)?.unwrap_or(run::SEED);
    let program = program::build(workspace, lab, Profile::Dev)?;
    let trace = PathBuf::from(format!("target/course/runs/{}-picture.jsonl", lab.folder.name));
    let trace = files::reserve(&workspace.root, &trace)?;
    let run = Run {
        world: &WorldKind::Sim,
        transport: None,
        seed,
        experiment: Some(&file),
        exec: &[],
        kubernetes: &[],
        time_series: false,
        operations: None,
        is_in_study: false,
        trace: Some(&trace),
        quiet: false,
    };
    match run.of(workspace, lab, &program)? {
        Ended::Reported { .. } => Ok((picture::read(&workspace.root.join(&*trace))?, picture::title(&file)?)),
        Ended::Refused { status, .. } => {
            bail!("{}: the program exited with status {status}; see its output above", file.display())
        }
    }
}
