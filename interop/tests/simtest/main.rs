//! Runs `simtest` against the Python programs in `nodes/`, and the programs in `runtimes/`.
//!
//! `cargo test -p peers --test simtest -- --include-ignored`

mod glomers;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod traced;

use serde_json::Value;
use simnet::test_kit::cargo_build;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::LazyLock;
use tempfile::TempDir;

/// The `simtest` program.
static SIMTEST: LazyLock<PathBuf> = LazyLock::new(|| executable(&["--bin", "simtest"]));

/// Builds the target that `flags` select, and returns its path. It is selected from the whole workspace, so that it
/// shares the build of `cargo test`.
fn executable(flags: &[&str]) -> PathBuf {
    let workspace = concat!(env!("CARGO_MANIFEST_DIR"), "/../Cargo.toml");
    cargo_build(&[&["--manifest-path", workspace], flags].concat())
}

/// Runs `simtest test` with `flags` in the directory `nodes/`, and returns its exit status and its stdout.
fn simtest(flags: &str) -> (i32, String) {
    let store = TempDir::new().expect("create a temporary directory");
    let mut command = Command::new(&*SIMTEST);
    command.arg("test").arg("--store").arg(store.path()).args(flags.split_whitespace());
    command.current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/simtest/nodes"));
    let output = command.env("PYTHONDONTWRITEBYTECODE", "1").stderr(Stdio::inherit()).output();
    let output = output.expect("simtest can be run");
    (output.status.code().expect("simtest exits"), String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Runs [`simtest`] with `--json`, checks its exit status, and returns its report.
#[track_caller]
fn report(status: i32, flags: &str) -> Value {
    let (got, text) = simtest(&format!("--json {flags}"));
    assert_eq!(got, status, "{text}");
    serde_json::from_str(&text).expect("the report is JSON")
}
