//! Upgrades a running Raft cluster from the last release, one member at a time.
//!
//! The test builds that release from the git history. To use an existing build instead, set `PREVIOUS_RAFT`
//! to the path of its `raft` program.

#![cfg(target_os = "linux")]

use serde_json::Value;
use simnet::ChildGuard;
use simnet::test_kit::{cargo_build, reserve_ip, wait_for};
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

const PREVIOUS_RELEASE: &str = "510b51e5";

fn run(command: &mut Command) {
    assert!(command.status().is_ok_and(|status| status.success()), "{command:?} failed");
}

/// Returns the `raft` programs of the previous release and of this one.
fn programs() -> (PathBuf, PathBuf) {
    let repository = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let temporary = Path::new(env!("CARGO_TARGET_TMPDIR"));
    let previous = std::env::var_os("PREVIOUS_RAFT").map(PathBuf::from).unwrap_or_else(|| {
        let source = temporary.join(PREVIOUS_RELEASE);
        let archive = source.with_extension("tar");
        fs::create_dir_all(&source).expect("create a directory");
        run(Command::new("git")
            .args(["archive", PREVIOUS_RELEASE, "-o"])
            .arg(&archive)
            .current_dir(&repository));
        run(Command::new("tar").arg("-xf").arg(&archive).current_dir(&source));
        let manifest = source.join("Cargo.toml").display().to_string();
        let target = source.join("target").display().to_string();
        cargo_build(&["-p", "lab-raft", "--manifest-path", &manifest, "--target-dir", &target])
    });
    (previous, cargo_build(&["-p", "lab-raft"]))
}

fn wait_until(what: &str, mut is_done: impl FnMut() -> bool) {
    wait_for(what, || is_done().then_some(()));
}

/// Three members on a loopback address that is specific to this test process.
struct Cluster {
    list: String,
    members: [Option<ChildGuard>; 3],
    directory: tempfile::TempDir,
}

impl Cluster {
    fn new() -> Self {
        let address = reserve_ip();
        let list = format!("m1={address}:7101,m2={address}:7103,m3={address}:7105");
        Cluster {
            list,
            directory: tempfile::tempdir().expect("create a directory"),
            members: [None, None, None],
        }
    }

    /// Starts `member`, numbered from 0, with `program`. If it is running, it is killed first.
    fn restart(&mut self, member: usize, program: &Path) {
        self.kill(member);
        let name = format!("m{}", member + 1);
        let data = self.directory.path().join(&name);
        let log = File::create(data.with_extension("log")).expect("create a file");
        let mut command = Command::new(program);
        command.args(["serve", &name, "--members", &self.list, "--data"]).arg(data);
        self.members[member] = Some(
            command.stdout(Stdio::null()).stderr(log).spawn().map(ChildGuard::new).expect("start a member"),
        );
    }

    fn kill(&mut self, member: usize) {
        // Dropping the guard kills the process.
        self.members[member] = None;
    }

    /// Runs one command in the shell of `program`, and returns its output.
    fn shell(&self, program: &Path, arguments: &[&str]) -> String {
        let mut command = Command::new(program);
        let output =
            command.args(["shell", "--members", &self.list, "--timeout", "120"]).args(arguments).output();
        String::from_utf8_lossy(&output.expect("start the shell").stdout).trim().to_string()
    }

    /// Waits until all members have committed the same log.
    fn converge(&self, program: &Path) {
        wait_until("all members have committed the same log", || {
            let report: Value =
                serde_json::from_str(&self.shell(program, &["--json", "-c", "members"])).expect("JSON");
            let last = report["members"][0]["status"]["last"]["index"].as_u64();
            last > Some(0)
                && (0..3).all(|member| report["members"][member]["status"]["commit"].as_u64() == last)
        });
    }

    fn log(&self, member: usize) -> String {
        fs::read_to_string(self.directory.path().join(format!("m{}.log", member + 1))).expect("read the log")
    }
}

#[test]
#[ignore = "builds an earlier release; run: cargo test -p peers --test upgrade -- --ignored"]
fn raft_cluster_is_upgraded_one_member_at_a_time() {
    let (old, new) = programs();
    let mut cluster = Cluster::new();
    let mut keys = Vec::new();
    // Lets every member lead in turn, and writes through it with the shells of both releases.
    let mut exercise = |cluster: &Cluster| {
        for member in 1..=3 {
            cluster.converge(&new);
            assert_eq!(cluster.shell(&new, &["-c", &format!("lead m{member}")]), "ok");
            for program in [&old, &new] {
                keys.push(format!("k{:03}", keys.len()));
                assert_eq!(cluster.shell(program, &["-c", &format!("!{} yes", keys[keys.len() - 1])]), "ok");
            }
            assert_eq!(
                cluster.shell(&new, &["-c", "ls"]),
                keys.join("\n"),
                "the keys according to m{member}"
            );
        }
    };
    for member in 0..3 {
        cluster.restart(member, &old);
    }
    exercise(&cluster);

    for member in 0..3 {
        cluster.restart(member, &new);
        exercise(&cluster);
    }

    for member in 0..3 {
        assert!(!cluster.log(member).contains("refus"), "{}", cluster.log(member));
    }
}
