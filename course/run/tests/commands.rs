//! Which commands the program carries out itself, and that the others reach the whole tool as they were typed.

#![cfg(unix)]

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Output};

/// Runs the program in this repository. A script stands in for cargo and for the lab's program: it prints its arguments, and ends with status 2.
fn typed(arguments: &[&str]) -> (String, Option<i32>) {
    let script = Path::new(env!("CARGO_TARGET_TMPDIR")).join("prints-its-arguments");
    // Written once, before any process starts: a file that a process has open for writing cannot be run.
    static WRITTEN: std::sync::Once = std::sync::Once::new();
    WRITTEN.call_once(|| {
        fs::write(&script, "#!/bin/sh\nprintf '[%s]' \"$@\"\nexit 2\n").unwrap();
        fs::set_permissions(&script, fs::Permissions::from_mode(0o755)).unwrap();
    });
    let mut command = Command::new(env!("CARGO_BIN_EXE_course-run"));
    command.args(arguments).env("CARGO", &script).env("COURSE_PROGRAM", &script).env_remove("COURSE_ROOT");
    let Output { status, stdout, .. } = command.output().unwrap();
    (String::from_utf8(stdout).unwrap(), status.code())
}

#[test]
fn single_run_starts_the_labs_program_without_the_whole_tool() {
    let (said, _) = typed(&["run", "07", "--seed", "8"]);
    assert!(said.starts_with("[run][--on][sim][--json][--seed][8]"), "{said}");
}

#[test]
fn other_commands_reach_the_whole_tool_as_typed() {
    let commands: [&[&str]; 9] = [
        &[],
        &["--help"],
        &["starter", "../my labs", "--lab", "07"],
        &["run", "--help"],
        &["run", "07", "--sed", "8"],
        &["run", "no-such-lab"],
        &["run", "07", "--experiment", "/dev/stdin"],
        &["run", "07", "--runs", "3"],
        &["run", "07", "--compare", "sim,local"],
    ];
    for arguments in commands {
        let (said, status) = typed(arguments);
        let passed: String = arguments.iter().map(|word| format!("[{word}]")).collect();
        assert!(said.ends_with(&format!("/course/Cargo.toml][--]{passed}")), "{arguments:?}: {said}");
        assert_eq!(status, Some(2), "the status is the whole tool's");
    }
}
