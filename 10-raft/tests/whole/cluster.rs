//! A cluster of three real processes, for the tests that operate one.

use raft::front::remote::Remote;
use raft::log::Position;
use raft::message::Status;
use raft::store::{Command as StoreCommand, Op, Response};
use raft::{Ask, Reply};
use simnet::ChildGuard;
use simnet::local::peers::Host;
use simnet::test_kit::{TIMEOUT, reserve_ip, wait_for, watch_log};
use std::assert_matches;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::time::Duration;

/// Returns a command for the `raft` program.
pub fn raft() -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_raft"));
    command.stdin(Stdio::null());
    command
}

/// Replaces the directory `to` with a copy of the files in `from`.
pub fn copy_directory(from: &Path, to: &Path) {
    let _ = fs::remove_dir_all(to);
    fs::create_dir_all(to).expect("the directory can be created");
    for file in fs::read_dir(from).expect("the directory exists").map(|file| file.expect("it can be listed"))
    {
        fs::copy(file.path(), to.join(file.file_name())).expect("the file can be copied");
    }
}

/// Three members of `raft serve` or `raft coordination`, numbered from 0.
pub struct Cluster {
    pub address: String,
    /// Holds the members' logs, and their data directories in `data/`.
    pub directory: tempfile::TempDir,
    /// The timeouts. The default is half that of the program, because these tests often kill the leader.
    pub flags: [&'static str; 4],
    command: &'static str,
    members: [Option<ChildGuard>; 3],
}

impl Cluster {
    /// Prepares a cluster that runs the subcommand `command`, without starting a member.
    pub fn new(command: &'static str) -> Self {
        let directory = tempfile::tempdir().expect("a temporary directory can be created");
        let flags = ["--election", "500", "--heartbeat", "50"];
        Cluster { address: reserve_ip().to_string(), directory, flags, command, members: [None, None, None] }
    }

    /// Starts the three members of a key-value store, and waits until all of them participate. A member that
    /// starts late does not vote until the other two have admitted it.
    pub fn start() -> Self {
        let mut cluster = Cluster::new("serve");
        cluster.run_all();
        cluster.converge();
        cluster
    }

    /// Returns the value of `--members`.
    pub fn list(&self) -> String {
        let entries =
            [0, 1, 2].map(|member| format!("m{}={}:{}", member + 1, self.address, 7101 + 2 * member));
        entries.join(",")
    }

    /// Returns the address on which `member` accepts clients.
    pub fn host(&self, member: usize) -> Host {
        Host { name: self.address.clone(), port: 7102 + 2 * member as u16 }
    }

    pub fn run(&mut self, member: usize, more: &[&str]) {
        let data =
            if self.command == "serve" { self.folder(member) } else { self.directory.path().join("data") };
        let log = File::create(self.log_path(member)).expect("the log file can be created");
        watch_log(&self.log_path(member));
        let mut command = raft();
        command.args([self.command, &format!("m{}", member + 1), "--members", &self.list()]);
        command.arg("--data").arg(data).args(self.flags).args(more);
        self.members[member] = Some(
            command
                .stdout(Stdio::null())
                .stderr(log)
                .spawn()
                .map(ChildGuard::new)
                .expect("the member starts"),
        );
    }

    pub fn run_all(&mut self) {
        for member in 0..3 {
            self.run(member, &[]);
        }
    }

    pub fn folder(&self, member: usize) -> PathBuf {
        self.directory.path().join(format!("data/m{}", member + 1))
    }

    fn log_path(&self, member: usize) -> PathBuf {
        self.directory.path().join(format!("m{}.log", member + 1))
    }

    /// Returns what `member` has printed since its latest start.
    pub fn log(&self, member: usize) -> String {
        fs::read_to_string(self.log_path(member)).unwrap_or_default()
    }

    /// Waits until `member` has printed `text`.
    pub fn wait_for_log(&self, member: usize, text: &str) {
        wait_for(&format!("m{} prints `{text}`", member + 1), || {
            self.log(member).contains(text).then_some(())
        });
    }

    /// Waits until the journal of `member` contains `bytes`, so that they survive a kill. A committed entry
    /// is on the disks of a majority, which need not include the leader or a member that reports the entry.
    pub fn wait_for_journal(&self, member: usize, bytes: &[u8]) {
        wait_for(&format!("the journal of m{} contains `{}`", member + 1, bytes.escape_ascii()), || {
            let journal = fs::read(self.folder(member).join("journal")).ok()?;
            journal.windows(bytes.len()).any(|window| window == bytes).then_some(())
        });
    }

    /// Waits until `member` exits by itself.
    pub fn wait_for_exit(&mut self, member: usize) -> ExitStatus {
        let child = self.members[member].as_mut().expect("the member was started");
        wait_for("the member exits", || child.try_wait().expect("the member can be polled"))
    }

    /// Waits until `member` exits with a usage error, and returns what it has printed.
    pub fn refusal(&mut self, member: usize) -> String {
        let status = self.wait_for_exit(member);
        assert_eq!(status.code(), Some(2), "the exit status of a refused member");
        self.log(member)
    }

    /// Kills a member with SIGKILL, so that it cannot shut down cleanly.
    pub fn kill(&mut self, member: usize) {
        // Dropping the guard kills the process.
        self.members[member] = None;
    }

    pub fn kill_all(&mut self) {
        for member in 0..3 {
            self.kill(member);
        }
    }

    /// Deletes the data directory of a member that is not running.
    pub fn wipe(&self, member: usize) {
        fs::remove_dir_all(self.folder(member)).expect("the data directory exists");
    }

    pub fn client(&self) -> Remote {
        self.client_for(TIMEOUT)
    }

    /// Returns a client whose requests fail after `timeout`.
    pub fn client_for(&self, timeout: Duration) -> Remote {
        Remote::new((0..3).map(|member| self.host(member)).collect(), timeout)
    }

    /// Runs `raft shell` with `arguments`, and returns whether it succeeded and what it printed.
    pub fn shell(&self, arguments: &[&str]) -> (bool, String) {
        let output = raft().args(["shell", "--members", &self.list()]).args(arguments).output();
        let output = output.expect("the shell starts");
        (output.status.success(), String::from_utf8_lossy(&output.stdout).into_owned())
    }

    /// Returns the status of a member of a key-value store, if it replies.
    pub fn status(&self, member: usize) -> Option<Status> {
        match Remote::new(vec![self.host(member)], TIMEOUT).attempt(&Ask::Status) {
            Ok(Reply::Status(status)) => Some(status),
            _ => None,
        }
    }

    /// Waits until all three members of a key-value store have committed the same log.
    pub fn converge(&self) {
        wait_for("all members have committed the same log", || {
            let first = self.status(0)?;
            let second = self.status(1)?;
            let third = self.status(2)?;
            let is_current = |status: &Status| status.last == first.last && status.commit == first.last.index;
            (first.commit > 0 && [&first, &second, &third].into_iter().all(is_current)).then_some(())
        });
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.kill_all();
        if std::thread::panicking() {
            for member in 0..3 {
                eprintln!("the log of m{}:\n{}", member + 1, self.log(member));
            }
        }
    }
}

/// Writes the value `vKEY` to the key `kKEY`.
pub fn put(client: &mut Remote, key: u32) {
    let op = Op::Put { key: format!("k{key}"), value: format!("v{key}"), lease: None };
    let response = client.command(StoreCommand::new(op)).expect("a majority is running");
    assert_matches!(response, Response::Written { .. });
}

/// Returns bytes that [`put`] adds to a journal: the encoded key and value.
pub fn encoded_put(key: u32) -> Vec<u8> {
    postcard::to_vec(&(format!("k{key}"), format!("v{key}"))).expect("strings can be encoded")
}

/// Returns the values that [`put`] has written.
pub fn values(client: &mut Remote) -> Vec<String> {
    let op = Op::Prefix { prefix: "k".to_string(), most: 1_000 };
    match client.command(StoreCommand::new(op)).expect("a majority is running") {
        Response::Items(items) => items.into_iter().map(|(_, value)| value).collect(),
        other => panic!("unexpected response to a prefix query: {other:?}"),
    }
}

/// Returns the index of the leader. Opening a session finds it, and this retries if it steps down before it
/// reports its status.
pub fn leader(client: &mut Remote) -> usize {
    for _ in 0..100 {
        match client.ask(&Ask::Open) {
            Ok(Reply::Opened { .. }) => {}
            other => panic!("unexpected reply when opening a session: {other:?}"),
        }
        match client.attempt(&Ask::Status) {
            Ok(Reply::Status(status)) => {
                if let Some(leader) = status.leader {
                    return leader.index();
                }
            }
            other => panic!("unexpected reply to a status request: {other:?}"),
        }
    }
    panic!("100 leaders in a row stepped down before they reported their status")
}

/// Returns the first last entry that `text` shows, as an operator would read it.
pub fn printed_last_entry(text: &str) -> Position {
    let numbers = text.split_once("last entry (term ").and_then(|(_, rest)| rest.split_once(')'));
    let Some((term, index)) = numbers.and_then(|(numbers, _)| numbers.split_once(", index ")) else {
        panic!("no last entry is shown in:\n{text}")
    };
    Position { term: term.parse().expect("a term"), index: index.parse().expect("an index") }
}
