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
    use std::io::{BufRead, BufReader};
    use std::os::unix::ffi::OsStrExt;
    use std::process::{Command, Stdio};
    let folder =
        std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).join(std::ffi::OsStr::from_bytes(b"data-\xFF"));
    let _ = std::fs::remove_dir_all(&folder);
    let (port, _reserved) = crate::cluster::reserve_ports();
    let mut raft = Command::new(env!("CARGO_BIN_EXE_raft"));
    raft.args(["coordination", "--count", "1", "--port", &port.to_string(), "--data"]).arg(&folder);
    let mut raft = raft.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().expect("the program starts");
    let lines = BufReader::new(raft.stderr.take().expect("stderr is piped")).lines().map_while(Result::ok);
    let messages: Vec<String> = lines.take_while(|line| !line.contains("clients connect to")).collect();
    let ended = Command::new("kill").args(["-TERM", &raft.id().to_string()]).status();
    assert!(ended.is_ok_and(|status| status.success()) && raft.wait().is_ok(), "{messages:?}");
    assert!(folder.join("m1").is_dir(), "{messages:?}");
}
