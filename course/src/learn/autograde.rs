//! `cargo course autograde`: scores a student's checkout by the rules of `cargo course grade`, for the
//! autograders on GitHub and Classroom 50.
//!
//! Unlike `cargo course test`, it reverts changes to provided files, compiles as much of the code as
//! possible, and runs every test even after one has timed out. It edits the sources while it runs, so it is
//! meant for a disposable checkout. [`submit`](super::submit) applies the same rules to a copy.

use crate::scoring::checkout::{Checkout, Settings, build_and_test};
use crate::scoring::external;
use crate::scoring::graded::MEMORY_LIMIT_MB;
use crate::scoring::own_files::OwnFiles;
use crate::scoring::results::LabResults;
use crate::tree;
use crate::workspace::given;
use crate::workspace::selection::Selection;
use anyhow::{Context, Result};
use course_run::lab::Lab;
use course_run::show;
use course_run::workspace::{Workspace, files};
use std::fs;
use std::time::Duration;

/// The arguments of `autograde`.
#[derive(clap::Args)]
pub struct Args {
    /// The lab (`07`), or some of its parts (`07:a-c`)
    #[arg(value_name = "LAB[:PARTS]")]
    lab: String,
    /// The time limit for each test, without the time in which it waits for a core [default: 20 times the reference solution's]
    #[arg(long, value_name = "SECONDS", value_parser = simnet::lab::duration_flag::whole_seconds(1..=86_400))]
    limit: Option<u64>,
    /// The time for building the lab and running all tests; the tests that it cuts off earn no points
    #[arg(long, value_name = "SECONDS", default_value_t = 720, value_parser = simnet::lab::duration_flag::whole_seconds(1..=86_400))]
    total: u64,
}

/// Runs the graded tests, prints each failure, and saves the results as `cargo course test` does. Failing
/// tests do not affect the exit status.
pub fn run(args: &Args, workspace: &Workspace) -> Result<u8> {
    let lab = Selection::parse(workspace, &args.lab)?.lab;
    let originals = workspace.root.join(given::FOLDER).join(&lab.folder.name);
    if originals.is_dir() {
        adopt_own_files(workspace, &lab, &OwnFiles::read(&lab, &originals, None)?)?;
    }
    given::restore(workspace, &lab)?;

    // Load the lab again, because the student may have edited `lab.toml`.
    let lab = Selection::parse(workspace, &args.lab)?.lab;
    let checkout = Checkout::read(workspace, &lab, originals)?;
    let settings = Settings {
        limit: args.limit.map(Duration::from_secs),
        total: Duration::from_secs(args.total),
        // A student cannot change the flags of a hosted autograder.
        command: None,
        prints_failures: true,
        memory_mb: MEMORY_LIMIT_MB,
        variables: Vec::new(),
    };
    let tests = build_and_test(&checkout, &settings);
    checkout.write(&checkout.submitted)?;
    LabResults::update(workspace, &lab, &tests?)?;
    Ok(0)
}

/// Puts the student's files where `grade` would, and reports the doubts about them. The autograder's script reads those
/// from a file, which has one per line.
fn adopt_own_files(workspace: &Workspace, lab: &Lab, own: &OwnFiles) -> Result<()> {
    for file in &own.moved {
        fs::remove_file(lab.folder.path.join(file)).with_context(|| format!("cannot remove {file}"))?;
    }
    for (file, bytes) in &own.taken {
        let path = lab.folder.path.join(file);
        tree::write_file(&path, &tree::File { bytes: bytes.clone(), executable: false })?;
        // A program that was committed on Windows is not executable.
        if external::contains(lab, file) {
            tree::set_mode(&path, 0o755)?;
        }
    }

    for doubt in &own.doubts {
        show::out(&format!("warning: {doubt}\n"));
    }
    let path = workspace.target().join("course").join(format!("{}-doubts.txt", lab.folder.name));
    files::write(&path, own.doubts.join("\n"))
}
