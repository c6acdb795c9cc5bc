//! Runs the tests of a package that is nested in a lab, such as `05-kademlia/libp2p`. These tests are not
//! graded, so `lab.toml` does not list them.

use crate::cargo::Build;
use crate::limits::{self, Clock};
use crate::testing::failure::Failure;
use crate::testing::graded::{Graded, Report, Verdict};
use crate::testing::libtest::{self, Ended};
use anyhow::{Context, Result};
use std::path::Path;
use std::time::Duration;

/// Builds and runs the integration tests of the package at `root`. `limit` is the timeout for each test file.
pub fn test(root: &Path, target: &Path, limit: Duration) -> Result<Report> {
    let built =
        Build { root, target: Some(target), verbose: false }.run(&["test", "--no-run", "--test", "*"])?;
    if !built.ok {
        return Ok(Report::NotBuilt(built.errors));
    }

    let clock = Clock::start();
    let mut tests = Vec::new();
    for ((_, file), program) in built.programs.iter().filter(|((kind, _), _)| kind == "test") {
        let mut command = limits::with_memory_limit(program, limits::DEFAULT_MEMORY_MB);
        command.current_dir(root).env("RUST_BACKTRACE", "0").args(["--color", "never"]);
        let done = limits::run(&mut command, Some(limit))
            .with_context(|| format!("cannot start the test binary {}", program.display()))?;

        for (name, ended) in libtest::read(&done.stdout) {
            let verdict = match ended {
                Ended::Passed => Verdict::Passed,
                Ended::Failed(text) => Verdict::Failed(Failure::read(&text)),
                Ended::Ignored(_) => continue,
            };
            tests.push(Graded { name, verdict, took: done.took });
        }

        if !libtest::is_complete(&done.stdout) {
            let verdict = match done.status {
                Some(status) => {
                    let message = format!("the test binary exited early ({status})");
                    Verdict::Failed(Failure::of_early_exit(status, &message))
                }
                None => Verdict::Hung,
            };
            tests.push(Graded { name: format!("tests/{file}.rs"), verdict, took: done.took });
        }
    }
    Ok(Report::Ran { tests, took: clock.elapsed(), warnings: Vec::new() })
}
