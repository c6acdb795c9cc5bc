//! A crate that has resolved to the real tokio is reported before the first run, with commands that repair it.
//!
//! The check reads the package that Cargo's environment variables name, so these projects need not be built.

use crate::run_test;
use std::fs;
use std::path::Path;
use std::process::Command;
use tempfile::TempDir;

const SIMNET: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../simnet");

/// Creates a service with the tokio dependency `tokio`, and the guide's package `simulation/` inside it.
fn project(tokio: &str) -> TempDir {
    let service = format!("[package]\nname = 'service'\nedition = '2024'\n[dependencies]\ntokio = {tokio}\n");
    let simulation = format!(
        "[package]\nname = 'simulation'\nedition = '2024'\n[workspace]\n\
         [dev-dependencies]\nservice.path = '..'\nsimnet.path = '{SIMNET}'\ntokio.path = '{SIMNET}/tokio'\n\
         [patch.crates-io]\ntokio.path = '{SIMNET}/tokio'\n"
    );
    let root = tempfile::tempdir().expect("a directory");
    for (directory, manifest) in
        [(root.path().to_owned(), service), (root.path().join("simulation"), simulation)]
    {
        fs::create_dir_all(directory.join("src")).expect("a directory");
        fs::write(directory.join("src/lib.rs"), "").expect("a file");
        fs::write(directory.join("Cargo.toml"), manifest).expect("a file");
    }
    root
}

fn shell(directory: &Path, command: &str) {
    let output = Command::new("sh").args(["-c", command]).current_dir(directory).output().expect("a shell");
    assert!(output.status.success(), "{command}: {}", String::from_utf8_lossy(&output.stderr));
}

/// Returns the error for the package in `directory`, after Cargo has resolved it as it would for a build.
fn setup_error(directory: &Path) -> Option<String> {
    shell(directory, "cargo tree");
    let environment = [("CARGO_MANIFEST_DIR", directory.to_str().expect("a UTF-8 path"))];
    let run = run_test("clocks::the_test_keeps_the_real_clock", &environment);
    assert!(!run.printed.contains("warning"), "{}", run.printed);
    if run.has_passed { None } else { Some(run.printed) }
}

/// Asserts that the error names `cause`, and that its commands repair the project.
fn assert_reported_and_repaired(project: &TempDir, cause: &str) {
    let directory = project.path().join("simulation");
    let error = setup_error(&directory).expect("an error");
    assert!(error.contains(&format!("service 0.0.0: {cause}")), "{error}");

    for line in error.lines().map(str::trim) {
        if let Some(command) = line.strip_prefix("run: ").or(line.strip_prefix("next: ")) {
            shell(&directory, command);
        }
    }
    assert_eq!(setup_error(&directory), None);
}

#[test]
fn a_requirement_that_excludes_the_stand_in_is_repaired() {
    let project = project("{ version = '>=1.40, <1.900', features = ['net'] }");
    assert_reported_and_repaired(&project, "its requirement `>=1.40, <1.900` excludes the stand-in");
}

#[test]
fn a_requirement_for_the_oldest_long_term_release_is_repaired() {
    let project = project("'~1.51'");
    assert_reported_and_repaired(&project, "its requirement `~1.51` excludes the stand-in");
}

#[test]
fn the_error_for_an_older_release_states_the_minimum() {
    let project = project("'~1.47'");
    let mut cargo = Command::new(env!("CARGO"));
    cargo.arg("generate-lockfile").current_dir(project.path().join("simulation"));
    let output = cargo.output().expect("Cargo starts");
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success() && error.contains(">=1.51, <1.999"), "{error}");
}

#[test]
fn a_package_with_a_name_like_those_of_simnet_is_checked_too() {
    let project = project("'<1.900'");
    let path = project.path().join("simulation/Cargo.toml");
    let manifest = fs::read_to_string(&path).expect("a manifest");
    fs::write(&path, manifest.replace("name = 'simulation'", "name = 'simnet-tests'")).expect("a file");
    assert_reported_and_repaired(&project, "its requirement `<1.900` excludes the stand-in");
}

#[test]
fn a_lock_file_that_is_older_than_the_patch_is_repaired() {
    let project = project("'1'");
    let directory = project.path().join("simulation");
    let manifest = fs::read_to_string(directory.join("Cargo.toml")).expect("a manifest");
    let (without_patch, _) = manifest.split_once("[patch").expect("a patch");
    fs::write(directory.join("Cargo.toml"), without_patch).expect("a file");
    shell(&directory, "cargo generate-lockfile");
    fs::write(directory.join("Cargo.toml"), manifest).expect("a file");

    assert_reported_and_repaired(&project, "Cargo.lock selects the real tokio");
}

#[test]
fn a_renamed_requirement_is_repaired() {
    let project = project("{ version = '<1.900', features = ['net'] }");
    let path = project.path().join("Cargo.toml");
    let manifest = fs::read_to_string(&path).expect("a manifest");
    fs::write(&path, manifest.replace("tokio = {", "runtime = { package = 'tokio',")).expect("a file");
    assert_reported_and_repaired(&project, "its requirement `<1.900` excludes the stand-in");
}

#[test]
fn the_stand_in_has_every_feature_of_the_real_tokio() {
    let platform = format!("{}-unknown-linux-gnu", std::env::consts::ARCH);
    let arguments = ["metadata", "--format-version=1", "--frozen", "--filter-platform", &platform];
    let output = Command::new(env!("CARGO")).args(arguments).output().expect("Cargo starts");
    let metadata: serde_json::Value = serde_json::from_slice(&output.stdout).expect("metadata");

    let packages = metadata["packages"].as_array().expect("packages");
    let tokios = packages.iter().filter(|package| package["name"] == "tokio");
    let (stand_in, real): (Vec<_>, Vec<_>) = tokios.partition(|package| package["version"] == "1.999.0");
    for feature in real[0]["features"].as_object().expect("features").keys() {
        assert!(stand_in[0]["features"].get(feature).is_some(), "add `{feature}` to simnet/tokio/Cargo.toml");
    }
}
