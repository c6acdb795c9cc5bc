//! Builds are reused, or replaced, wherever Cargo keeps them and wherever the workspace has moved.

use crate::fixture::{self, CommandOutput, Fixture, output_of};
use course_run::workspace::files;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use tempfile::TempDir;

/// A user's directory with the miniature course in `course`, and that user's settings for Cargo.
struct Home {
    directory: TempDir,
    /// The values of `build.target-dir` and `build.build-dir`, relative to each workspace.
    target: &'static str,
    build: &'static str,
}

impl Home {
    fn new(target: &'static str, build: &'static str) -> Self {
        let course = Fixture::new();
        course.write("simnet/README.md", "[A page that starters lack](../INSTRUCTORS.md)\n");
        course.write("simnet/src/lib.rs", "#![doc = include_str!(\"../README.md\")]\n");
        course.replace("01-counter/src/lib.rs", "pub mod", "use simnet as _;\npub mod");

        let home = Home { directory: tempfile::tempdir().unwrap(), target, build };
        fs::rename(course.root(), home.path("course")).unwrap();
        home
    }

    /// Returns one home with Cargo's defaults, and one with configured directories.
    fn both() -> [Self; 2] {
        [Home::new("target", "target"), Home::new("programs", "units")]
    }

    fn path(&self, path: &str) -> PathBuf {
        self.directory.path().join(path)
    }

    fn run(&self, command: &mut Command) -> CommandOutput {
        command.env("CARGO_TARGET_DIR", self.target).env("CARGO_BUILD_BUILD_DIR", self.build);
        output_of(command.env_remove("CARGO_INCREMENTAL"))
    }

    fn course(&self, workspace: &str, arguments: &[&str]) -> CommandOutput {
        self.run(&mut fixture::command(&self.path(workspace), arguments))
    }

    /// Builds the lab's tests with plain Cargo, and returns whether the framework was up to date.
    fn build(&self, workspace: &str) -> bool {
        let mut cargo = Command::new(env!("CARGO"));
        cargo.args(["test", "--offline", "--no-run", "--message-format=json", "--package=lab-counter"]);
        let output = self.run(cargo.arg("--test=part_*").current_dir(self.path(workspace)));

        let mut messages = output.expect(0, &[]).stdout.lines();
        let framework = messages.find(|message| message.contains(r#""name":"simnet""#)).unwrap();
        framework.contains(r#""fresh":true"#)
    }
}

/// Counts the compiled libraries of the crate `name` below `directory`.
fn libraries(directory: &Path, name: &str) -> usize {
    if directory.is_dir() {
        return files::entries(directory).iter().map(|entry| libraries(entry, name)).sum();
    }
    let file = directory.file_name().unwrap().to_str().unwrap();
    usize::from(file.starts_with(&format!("lib{name}-")) && file.ends_with(".rlib"))
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn starter_reuses_the_framework_but_no_lab() {
    for home in Home::both() {
        assert!(!home.build("course"));

        home.course("course", &["starter", "../labs"]).expect(0, &[]);

        assert_eq!(libraries(&home.path("labs"), "counter"), 0, "the starter has a build of the solution");
        assert!(home.build("labs"), "the framework was compiled again in `{}`", home.build);
    }
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn starter_rebuilds_a_framework_that_has_changed_since_its_build() {
    let home = Home::new("target", "target");
    home.build("course");
    fs::write(home.path("course/simnet/README.md"), "Changed.\n").unwrap();

    home.course("course", &["starter", "../labs"]).expect(0, &[]);

    assert!(!home.build("labs"));
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn moved_workspace_rebuilds_only_stale_paths() {
    check_relocation(&["mv"]);
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn copied_workspace_rebuilds_only_stale_paths() {
    check_relocation(&["cp", "-pR"]);
}

/// Checks that tests use the paths of the new workspace after `command` has moved or copied a built one.
fn check_relocation(command: &[&str]) {
    let variables =
        [["CARGO_MANIFEST_DIR", "CARGO_BIN_EXE_counter"], ["CARGO_BIN_EXE_counter", "CARGO_TARGET_TMPDIR"]];
    for (home, variables) in Home::both().into_iter().zip(variables) {
        for (file, variable) in ["part_a_counting", "part_b_undo"].into_iter().zip(variables) {
            let path = home.path(&format!("course/01-counter/tests/{file}.rs"));
            let check = format!("() {{\n    assert!(env!({variable:?}).contains(\"/moved/\"));");
            let test = fs::read_to_string(&path).unwrap();
            assert!(test.contains("() {"), "{test}");
            fs::write(&path, test.replace("() {", &check)).unwrap();
        }
        home.build("course");

        let paths = [home.path("course"), home.path("moved")];
        output_of(Command::new(command[0]).args(&command[1..]).args(paths)).expect(0, &[]);
        let moved = home.course("moved", &["test", "01"]);
        let again = home.course("moved", &["test", "01"]);

        assert!(!moved.expect(0, &["6/6"]).stderr.contains("simnet v"), "{}", moved.stderr);
        assert!(!again.expect(0, &["6/6"]).stderr.contains("lab-counter v"), "{}", again.stderr);
    }
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn shared_build_directory_gives_a_starter_no_points() {
    let home = Home::new("../shared", "../shared");
    home.course("course", &["starter", "../solved", "--solved", "01"]).expect(0, &[]);
    let generated = home.course("course", &["starter", "../labs"]);
    home.course("solved", &["test", "01"]).expect(0, &[]);

    let tested = home.course("labs", &["test", "01"]);

    tested.expect(1, &["to do"]);
    for output in [generated, tested] {
        assert!(output.stderr.contains("are both built in"), "{}", output.stderr);
    }
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn grading_reuses_the_framework_also_after_a_move() {
    crate::grade::require_sandbox();
    for home in Home::both() {
        let solution = fs::read(home.path("course/01-counter/src/counter.rs")).unwrap();
        files::write(&home.path("class/ada/01-counter/src/counter.rs"), solution).unwrap();
        home.build("course");

        let first = home.course("course", &["grade", "../class", "--lab", "01", "--out", "../first"]);
        fs::rename(home.path("course"), home.path("moved")).unwrap();
        let second = home.course("moved", &["grade", "../class", "--lab", "01", "--out", "../second"]);

        for output in [first, second] {
            let stderr = &output.expect(0, &[]).stderr;
            assert!(stderr.contains("ada: 6 of 6") && !stderr.contains("simnet v"), "{stderr}");
        }
        assert_eq!(libraries(&home.path("moved/target/grade"), "simnet"), 1);
    }
}
