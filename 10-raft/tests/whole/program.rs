//! Tests of the `raft` program: conformance with the command line that all labs share, and its data
//! directory.

use raft::setup::Roles;
use simnet::lab::conformance;

#[test]
fn program_passes_the_conformance_test() {
    conformance::check::<Roles>("10-raft", env!("CARGO_BIN_EXE_raft"), env!("CARGO_TARGET_TMPDIR"));
}

#[test]
fn experiment_can_have_values_above_64_kib() {
    let experiment = std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).join("large-values.toml");
    std::fs::write(&experiment, "[roles]\nvalue = 70000\nrequests = 3\n").expect("the directory is writable");
    let mut raft = std::process::Command::new(env!("CARGO_BIN_EXE_raft"));
    let output = raft.args(["run", "--experiment"]).arg(experiment).output().expect("the program starts");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

/// Linux allows arbitrary bytes in file names.
#[cfg(target_os = "linux")]
#[test]
fn ensemble_accepts_a_non_utf8_data_directory() {
    use simnet::test_kit::{Program, reserve_ports};
    use std::os::unix::ffi::OsStrExt;
    use std::process::Command;
    let folder =
        std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).join(std::ffi::OsStr::from_bytes(b"data-\xFF"));
    let _ = std::fs::remove_dir_all(&folder);
    let port = reserve_ports(2);
    let mut raft = Command::new(env!("CARGO_BIN_EXE_raft"));
    raft.args(["coordination", "--count", "1", "--port", &port.to_string(), "--data"]).arg(&folder);
    let mut raft = Program::start(&mut raft);
    raft.stderr.wait_for("clients connect to");
    raft.signal("TERM");
    raft.expect_exit(0);
    assert!(folder.join("m1").is_dir(), "{}", raft.log());
}
