//! Runs the tests of a package in a folder of a lab, such as `05-kademlia/libp2p`. No sheet lists them, since they have no points.

use crate::cargo::Build;
use crate::failure::Failure;
use crate::graded::{Graded, Report, Verdict};
use crate::libtest::{self, Ended};
use crate::limits::{self, Clock};
use anyhow::{Context, Result};
use std::path::Path;
use std::time::Duration;

/// Builds and runs the files in `tests/` of the package at `root`. Each may take `limit`.
pub fn test(root: &Path, target: &Path, limit: Duration) -> Result<Report> {
    let built =
        Build { root, target: Some(target), talk: false }.run(&["test", "--no-run", "--test", "*"])?;
    if !built.ok {
        return Ok(Report::NotBuilt(built.errors));
    }
    let clock = Clock::start();
    let mut tests = Vec::new();
    for ((_, file), program) in built.programs.iter().filter(|((kind, _), _)| kind == "test") {
        let mut command = limits::with_little_memory(program);
        command.current_dir(root).env("RUST_BACKTRACE", "0").args(["--color", "never"]);
        let done = limits::run(&mut command, Some(limit))
            .with_context(|| format!("the test program {} could not be started", program.display()))?;
        let mut add = |name, verdict| tests.push(Graded { name, verdict, took: done.took });
        for (name, ended) in libtest::read(&done.stdout) {
            match ended {
                Ended::Passed => add(name, Verdict::Passed),
                Ended::Failed(text) => add(name, Verdict::Failed(Failure::read(&text))),
                Ended::Ignored => {}
            }
        }
        if !libtest::is_whole(&done.stdout) {
            let crashed = |status| {
                Verdict::Failed(Failure::cut_off(status, &format!("the program ended early ({status})")))
            };
            add(format!("tests/{file}.rs"), done.status.map_or(Verdict::Hung, crashed));
        }
    }
    Ok(Report::Ran { tests, took: clock.elapsed() })
}
