//! The command `raft`: the contract that all labs keep, and its experiments.

use raft::setup::Roles;
use simnet::lab::conformance;

#[test]
fn program_keeps_the_contract_of_all_labs() {
    conformance::check::<Roles>("10-raft", env!("CARGO_BIN_EXE_raft"), env!("CARGO_TARGET_TMPDIR"));
}

/// A file system gives its files any bytes as names.
#[cfg(target_os = "linux")]
#[test]
fn ensemble_keeps_its_data_in_a_folder_whose_name_is_no_text() {
    use std::io::{BufRead, BufReader};
    use std::os::unix::ffi::OsStrExt;
    use std::process::{Command, Stdio};
    let folder =
        std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).join(std::ffi::OsStr::from_bytes(b"data-\xFF"));
    let _ = std::fs::remove_dir_all(&folder);
    let free = std::net::TcpListener::bind("127.0.0.1:0").and_then(|free| free.local_addr());
    let port = free.expect("a port is free").port().to_string();
    let mut raft = Command::new(env!("CARGO_BIN_EXE_raft"));
    raft.args(["coordination", "--count", "1", "--port", &port, "--data"]).arg(&folder);
    let mut raft = raft.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().expect("it was built");
    let lines = BufReader::new(raft.stderr.take().expect("it is piped")).lines().map_while(Result::ok);
    let said: Vec<String> = lines.take_while(|line| !line.contains("clients connect to")).collect();
    let ended = Command::new("kill").args(["-TERM", &raft.id().to_string()]).status();
    assert!(ended.is_ok_and(|status| status.success()) && raft.wait().is_ok(), "{said:?}");
    assert!(folder.join("m1").is_dir(), "{said:?}");
}
