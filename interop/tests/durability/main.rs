//! Checks that the services that store data keep every acknowledged write when they are killed at arbitrary
//! points or started on damaged files.
//!
//! Each test runs in its own network namespace. `DURABILITY_ROUNDS=50` raises the number of kills from 10 to
//! 50.

#![cfg(target_os = "linux")]
#![allow(clippy::disallowed_methods, reason = "the test waits for external processes in real time")]
#![allow(clippy::disallowed_types, reason = "the test waits for external processes in real time")]

mod bank;
mod leases;

use simnet::test_kit::{Program, TIMEOUT, cargo_build, wait_for};
use std::fs;
use std::iter;
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant, SystemTime};

/// The environment variable that is set when the test runs inside its network namespace.
const IN_NAMESPACE: &str = "DURABILITY_INSIDE";

/// A service under test. The methods supply its command lines and its client's syntax.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Service {
    Coordination,
    Raft,
    /// Lab 10's `bank` example, which uses the lab as a library. Its members read commands from stdin.
    Bank,
    Vsr,
    Kademlia,
    /// Lab 11's `work_queue` example: node 0 sends jobs and the other two process them. The nodes persist the
    /// membership.
    Channels,
}

const RAFT: &str = "m1=127.0.0.1:7101,m2=127.0.0.1:7103,m3=127.0.0.1:7105";
const VSR: &str = "127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003";

impl Service {
    fn package(self) -> &'static str {
        match self {
            Service::Coordination => "lab-coordination",
            Service::Raft | Service::Bank => "lab-raft",
            Service::Vsr => "lab-vsr",
            Service::Kademlia => "lab-kademlia",
            Service::Channels => "lab-channels",
        }
    }

    fn program(self) -> Command {
        let name = self.package().strip_prefix("lab-").expect("the package name starts with `lab-`");
        Command::new(target().join("debug").join(name))
    }

    fn members(self) -> usize {
        if matches!(self, Service::Coordination | Service::Kademlia) { 1 } else { 3 }
    }

    /// Returns the command that runs `member` with the data directory `data`.
    fn serve(self, member: usize, data: &Path) -> Command {
        let mut command = self.program();
        match self {
            Service::Coordination => command.args(["serve", "--port", "2181"]),
            Service::Raft => {
                let timeouts = ["--election", "300", "--heartbeat", "50"];
                command.args(["serve", &format!("m{}", member + 1), "--members", RAFT]).args(timeouts)
            }
            Service::Bank => {
                command = Command::new(target().join("debug/examples/bank"));
                command
                    .arg(format!("m{}", member + 1))
                    .arg(data.parent().expect("the data directory has a parent"));
                return command;
            }
            Service::Vsr => command.args(["server", "--members", VSR, "--id", &member.to_string()]),
            Service::Kademlia => command.args(["bootstrap", "--create"]),
            Service::Channels => {
                command = Command::new(target().join("debug/examples/work_queue"));
                command.env("TMPDIR", data.parent().expect("the data directory has a parent"));
                command.arg(member.to_string());
                return command;
            }
        };
        command.arg("--data").arg(data);
        command
    }

    /// Returns the TCP port on which `member` accepts clients, or `None` if the service uses UDP.
    fn port(self, member: usize) -> Option<u16> {
        match self {
            Service::Coordination => Some(2181),
            Service::Raft => Some(7102 + 2 * member as u16),
            Service::Bank => Some(7401 + member as u16),
            Service::Vsr => Some(7001 + member as u16),
            Service::Kademlia => None,
            Service::Channels => Some(7301 + member as u16),
        }
    }

    /// Returns a client command that prints one line of output per line of input.
    fn client(self) -> Command {
        let mut command = self.program();
        match self {
            Service::Coordination => command.arg("shell"),
            Service::Raft => command.args(["shell", "--members", RAFT, "--json"]),
            Service::Vsr => command.args(["client", "--members", VSR]),
            Service::Kademlia => {
                let script = "while read -r line; do \"$0\" $line 2>&1 </dev/null | tail -n 1; done";
                let program = command.get_program().to_owned();
                command = Command::new("sh");
                command.args(["-c", script]).arg(program)
            }
            Service::Bank | Service::Channels => unreachable!("its programs have no clients"),
        };
        command
    }

    fn write(self, key: usize) -> String {
        let value = value(key);
        match self {
            Service::Coordination => format!("create /k{key} {value}"),
            Service::Raft => format!("!k{key} {value}"),
            Service::Vsr => format!("SET k{key} {value}"),
            Service::Kademlia => format!("set k{key} {value}"),
            Service::Bank | Service::Channels => unreachable!("its programs have no clients"),
        }
    }

    fn is_written(self, key: usize, answer: &str) -> bool {
        match self {
            Service::Coordination => answer == format!("created /k{key}"),
            Service::Raft => answer.starts_with("{\"response\":"),
            Service::Vsr => answer == format!("{{\"result\": \"{}\"}}", value(key)),
            Service::Kademlia => answer.starts_with(&format!("k{key} is stored by ")),
            Service::Bank | Service::Channels => false,
        }
    }

    fn read(self, key: usize) -> String {
        match self {
            Service::Coordination => format!("get /k{key}"),
            Service::Raft => format!("k{key}"),
            Service::Vsr => format!("GET k{key}"),
            Service::Kademlia => format!("get k{key}"),
            Service::Bank | Service::Channels => unreachable!("its programs have no clients"),
        }
    }
}

/// Returns the value of `key`. It is long enough not to occur in a journal by chance.
fn value(key: usize) -> String {
    format!("value{key}end")
}

/// Returns the length of a journal without the zeros that pad it after the last entry.
fn used_length(journal: &[u8]) -> usize {
    journal.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1)
}

fn target() -> PathBuf {
    Path::new(env!("CARGO_TARGET_TMPDIR"))
        .parent()
        .expect("the temporary directory is inside the target directory")
        .to_owned()
}

/// Builds `packages`, then runs the test `name` again in new network and PID namespaces, where it calls
/// `test`. All processes that it starts end with it.
fn in_network_namespace(name: &str, packages: &[&str], test: impl FnOnce()) {
    if std::env::var_os(IN_NAMESPACE).is_some() {
        return test();
    }
    for package in packages {
        if *package == "lab-raft" {
            cargo_build(&["-p", package, "--example", "bank"]);
        }
        match *package {
            "lab-channels" => cargo_build(&["-p", package, "--example", "work_queue"]),
            _ => cargo_build(&["-p", package]),
        };
    }
    let script = "ip link set lo up && exec \"$@\"";
    let done = simnet::test_kit::unshare()
        .args(["--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"])
        .args(["sh", "-c", script, "sh"])
        .arg(std::env::current_exe().expect("locate the test executable"))
        .args(["--exact", name, "--include-ignored", "--nocapture"])
        .env(IN_NAMESPACE, "1")
        .stderr(Stdio::inherit())
        .output();
    let report = String::from_utf8(done.expect("run `unshare`").stdout).expect("the output is UTF-8");
    print!("{report}");
    // The exit status would also be 0 if no test had this name.
    assert!(report.contains("ok. 1 passed"), "{name} did not pass in its network namespace");
}

/// Starts a client that reads `lines` from its stdin.
fn start_client(service: Service, lines: impl Iterator<Item = String>) -> Program {
    Program::start_merged(&mut service.client(), Stdio::piped())
        .with_input(lines.map(|line| line + "\n").collect::<String>())
}

/// Waits for the next line of a program's stdout, which for a client includes its stderr. Returns `None` at the end.
fn next_line(program: &Program) -> Option<String> {
    program.stdout.next_bytes().map(|line| String::from_utf8_lossy(&line).into_owned())
}

/// A running service, and the keys whose writes it has acknowledged.
struct Cluster {
    service: Service,
    dir: PathBuf,
    members: Vec<Option<Program>>,
    written: Vec<usize>,
    next: usize,
}

impl Cluster {
    fn start(service: Service, dir: &Path) -> Self {
        let members = (0..service.members()).map(|_| None).collect();
        let mut cluster = Cluster { service, dir: dir.to_owned(), members, written: Vec::new(), next: 0 };
        for member in 0..service.members() {
            assert_eq!(cluster.run(member), Ok(()));
        }
        cluster
    }

    fn data(&self, member: usize) -> PathBuf {
        // The two examples choose these names themselves.
        match self.service {
            Service::Channels => self.dir.join(format!("work_queue-{member}")),
            _ => self.dir.join(format!("m{}", member + 1)),
        }
    }

    fn first(&self) -> &Program {
        self.members[0].as_ref().expect("the first member is running")
    }

    /// Returns the modification time of the member's `journal.mark`. The member writes that file at every
    /// start, as soon as it has read and validated the journal.
    fn marker_time(&self, member: usize) -> Option<SystemTime> {
        fs::metadata(self.data(member).join("journal.mark")).and_then(|mark| mark.modified()).ok()
    }

    /// Starts `member` and waits until it is ready. If it exits instead, returns its last line of stderr.
    fn run(&mut self, member: usize) -> Result<(), String> {
        let before = self.marker_time(member);
        let mut program = Program::start(&mut self.service.serve(member, &self.data(member)));
        let listens = || {
            let port = self.service.port(member);
            port.is_none_or(|port| TcpStream::connect(("127.0.0.1", port)).is_ok())
        };
        wait_for(&format!("member {member} is ready or has exited"), || {
            if self.marker_time(member) != before && listens() {
                return Some(Ok(()));
            }
            program.child.try_wait().expect("poll the child process")?;
            Some(Err(program.stderr.rest().pop().unwrap_or_default()))
        })?;
        self.members[member] = Some(program);
        Ok(())
    }

    fn kill(&mut self, member: usize) {
        self.members[member] = None;
    }

    /// Kills all members at once, and starts them again.
    fn restart_all(&mut self) {
        for member in 0..self.members.len() {
            self.kill(member);
        }
        for member in 0..self.members.len() {
            assert_eq!(self.run(member), Ok(()));
        }
    }

    /// Writes `count` values, and calls `interrupt` after `until` of them have been acknowledged.
    fn write(&mut self, count: usize, until: usize, interrupt: impl FnOnce(&mut Self)) {
        let keys = self.next..self.next + count;
        self.next = keys.end;
        let client = start_client(self.service, keys.clone().map(|key| self.service.write(key)));
        let mut interrupt = Some(interrupt);
        let mut count = 0;
        for key in keys {
            let Some(answer) = self.answer(&client) else { break };
            if self.service.is_written(key, &answer) {
                self.written.push(key);
                count += 1;
            }
            if count == until
                && let Some(interrupt) = interrupt.take()
            {
                interrupt(self);
            }
        }
        assert!(interrupt.is_none(), "{:?} acknowledged only {count} writes", self.service);
    }

    /// Returns the client's next response, skipping its startup message. If all members are down, only
    /// returns responses that the client has already printed.
    fn answer(&self, client: &Program) -> Option<String> {
        let all_down = self.members.iter().all(Option::is_none);
        loop {
            let line = if all_down {
                client.stdout.next_within(Duration::from_millis(50)).ok()?
            } else {
                next_line(client)?
            };
            if !line.starts_with("Starting client") {
                return Some(line);
            }
        }
    }

    /// Returns the keys whose writes were acknowledged but cannot be read back.
    fn missing(&self) -> Vec<usize> {
        if self.written.is_empty() {
            return Vec::new();
        }
        if self.service == Service::Bank {
            let is_missing =
                |key: &usize| bank::ask(self.first(), &format!("balance {}", value(*key))) != "balance 1";
            return self.written.iter().copied().filter(is_missing).collect();
        }
        let client = start_client(self.service, self.written.iter().map(|key| self.service.read(*key)));
        let is_present = |key: usize| {
            let answer = self.answer(&client).unwrap_or_default();
            // An unavailable service must not be mistaken for one that has lost data.
            let timed_out = answer.contains("no answer within") || answer.contains("no reply within");
            assert!(!timed_out, "{:?} is unavailable: {answer}", self.service);
            answer.contains(&value(key))
        };
        self.written.iter().copied().filter(|key| !is_present(*key)).collect()
    }

    /// Returns whether every acknowledged value can be read. For `Service::Channels`, which is a work queue,
    /// returns whether jobs still reach every running worker.
    fn is_intact(&self) -> bool {
        if self.service != Service::Channels {
            return self.missing().is_empty();
        }
        for program in self.members.iter().flatten() {
            // Discard the lines that were printed before this check.
            program.stdout.available();
        }
        let mut done = self.members.iter().flatten().map(|program| {
            let begun = Instant::now();
            iter::from_fn(|| next_line(program))
                .take_while(|_| begun.elapsed() < TIMEOUT)
                .any(|line| line.starts_with("works on job") || line.ends_with(": delivered"))
        });
        done.all(|done| done)
    }

    /// Commits new data, and waits until every member has stored it. A member that is still recovering stores
    /// no new data, so all members count toward a quorum afterward.
    fn make_progress(&mut self) {
        let newest = if self.service == Service::Channels {
            assert!(self.is_intact(), "no jobs were processed");
            // The members store the name of the channel, but not the jobs.
            "jobs".to_string()
        } else if self.service == Service::Bank {
            for key in self.next..self.next + 4 {
                assert_eq!(bank::ask(self.first(), &format!("deposit {} 1", value(key))), "balance 1");
                self.written.push(key);
                self.next += 1;
            }
            value(self.next - 1)
        } else {
            self.write(4, 4, |_| {});
            value(self.next - 1)
        };
        wait_for(&format!("all members of {:?} have stored `{newest}`", self.service), || {
            (0..self.members.len()).all(|member| self.has_synced(member, &newest)).then_some(())
        });
    }

    /// Returns whether the member's journal contains `text`, and its sync marker covers the whole journal.
    fn has_synced(&self, member: usize, text: &str) -> bool {
        /// The length of the journal entry that records a sync. The marker starts with that entry's offset.
        const SYNC_ENTRY_BYTES: u64 = 9;
        let read = |file| fs::read(self.data(member).join(file)).expect("read the file");
        let journal = read("journal");
        let marker = read("journal.mark");
        let journal = &journal[..used_length(&journal)];
        let synced = marker.first_chunk().map_or(0, |offset| u64::from_le_bytes(*offset) + SYNC_ENTRY_BYTES);
        synced >= journal.len() as u64 && journal.windows(text.len()).any(|bytes| bytes == text.as_bytes())
    }
}

/// Returns the number of kills.
fn rounds() -> usize {
    std::env::var("DURABILITY_ROUNDS").map_or(10, |rounds| rounds.parse().expect("a number"))
}

fn kill_repeatedly(service: Service) {
    let dir = tempfile::tempdir().expect("create a directory");
    let mut cluster = Cluster::start(service, dir.path());
    let rounds = rounds();
    for round in 0..rounds {
        let member = round % service.members();
        // Vary the delay so that the kill hits a different stage of an in-flight write in each round.
        let wait = Duration::from_micros(137 * (round as u64 % 16));
        let kill = |cluster: &mut Cluster| {
            thread::sleep(wait);
            cluster.kill(member);
        };
        if service == Service::Channels {
            assert!(cluster.is_intact(), "round {round}: no jobs were processed");
            kill(&mut cluster);
        } else {
            cluster.write(12, 1 + round % 5, kill);
        }
        assert_eq!(cluster.run(member), Ok(()), "round {round}");
        if service.members() == 1 {
            let missing = cluster.missing();
            assert!(
                missing.is_empty(),
                "{service:?}, round {round}: acknowledged writes were lost: {missing:?}"
            );
        }
    }
    cluster.restart_all();
    assert!(cluster.is_intact(), "{service:?}: acknowledged writes were lost: {:?}", cluster.missing());
    let kept = match service {
        Service::Channels => "jobs reach every worker".to_string(),
        _ => format!("{} writes acknowledged, none missing", cluster.written.len()),
    };
    println!("{service:?}: {kept} after {rounds} kills");
}

#[test]
#[ignore = "needs a network namespace; run: cargo test -p peers --test durability -- --include-ignored --nocapture"]
fn coordination_keeps_acknowledged_writes_when_killed() {
    in_network_namespace("coordination_keeps_acknowledged_writes_when_killed", &["lab-coordination"], || {
        kill_repeatedly(Service::Coordination);
    });
}

#[test]
#[ignore = "needs a network namespace; run: cargo test -p peers --test durability -- --include-ignored --nocapture"]
fn raft_keeps_acknowledged_writes_when_killed() {
    in_network_namespace("raft_keeps_acknowledged_writes_when_killed", &["lab-raft"], || {
        kill_repeatedly(Service::Raft)
    });
}

#[test]
#[ignore = "needs a network namespace; run: cargo test -p peers --test durability -- --include-ignored --nocapture"]
fn vsr_keeps_acknowledged_writes_when_killed() {
    in_network_namespace("vsr_keeps_acknowledged_writes_when_killed", &["lab-vsr"], || {
        kill_repeatedly(Service::Vsr)
    });
}

#[test]
#[ignore = "needs a network namespace; run: cargo test -p peers --test durability -- --include-ignored --nocapture"]
fn kademlia_keeps_acknowledged_writes_when_killed() {
    in_network_namespace("kademlia_keeps_acknowledged_writes_when_killed", &["lab-kademlia"], || {
        kill_repeatedly(Service::Kademlia);
    });
}

#[test]
#[ignore = "needs a network namespace; run: cargo test -p peers --test durability -- --include-ignored --nocapture"]
fn channels_keep_delivering_jobs_when_killed() {
    in_network_namespace("channels_keep_delivering_jobs_when_killed", &["lab-channels"], || {
        kill_repeatedly(Service::Channels);
    });
}

#[test]
#[ignore = "needs a network namespace; run: cargo test -p peers --test durability -- --include-ignored --nocapture"]
fn kill_during_first_start_does_not_prevent_restart() {
    in_network_namespace("kill_during_first_start_does_not_prevent_restart", &["lab-coordination"], || {
        let service = Service::Coordination;
        for round in 0..50_u32 {
            let dir = tempfile::tempdir().expect("create a directory");
            let mut cluster = Cluster {
                service,
                dir: dir.path().to_owned(),
                members: vec![None],
                written: vec![],
                next: 0,
            };
            let first = Program::start(&mut service.serve(0, &cluster.data(0)));
            thread::sleep(Duration::from_micros(400) * round);
            drop(first);
            assert_eq!(cluster.run(0), Ok(()), "killed {} µs after it started", 400 * round);
        }
    });
}

/// The ways in which a stopped member's journal is damaged. These are the row labels of the table in
/// `interop/README.md`.
const DAMAGES: [&str; 7] = [
    "is missing",
    "has lost its second half",
    "has lost 100 bytes in the middle",
    "has one flipped bit",
    "is an older copy",
    "belongs to another server",
    "is gone with the whole directory",
];

/// For each of [`DAMAGES`], the expected parts of the error message of a member that refuses to start.
const EXPECTED_REASONS: [&[&str]; 7] = [
    &["is missing, but its directory once held a journal"],
    &["is damaged at offset ", ", though all entries up to offset "],
    &["is damaged at offset ", ", though all entries up to offset "],
    &["is damaged at offset ", ", though the entry had been synced"],
    &["is damaged at offset ", "the file is an older copy (generation ", "has reached generation "],
    &["belongs to m1, not to m3"],
    &[],
];

fn damage(what: &str, data: &Path, older: &[u8], foreign: &[u8]) {
    let journal = data.join("journal");
    let mut bytes = fs::read(&journal).expect("there is a journal");
    let half = used_length(&bytes) / 2;
    let damaged = match what {
        "is missing" => return fs::remove_file(journal).expect("remove the journal or its directory"),
        "is gone with the whole directory" => {
            return fs::remove_dir_all(data).expect("remove the journal or its directory");
        }
        "has lost its second half" => bytes[..half].to_vec(),
        "has lost 100 bytes in the middle" => [&bytes[..half], &bytes[half + 100..]].concat(),
        "has one flipped bit" => {
            bytes[half] ^= 1;
            bytes
        }
        "is an older copy" => older.to_vec(),
        "belongs to another server" => foreign.to_vec(),
        _ => unreachable!("unknown damage: {what}"),
    };
    fs::write(journal, damaged).expect("write to the data directory");
}

/// Applies each of [`DAMAGES`] to one member. Returns the outcome of each, with the error message if the
/// member refused to start.
fn column(service: Service) -> Vec<(&'static str, String)> {
    let dir = tempfile::tempdir().expect("create a directory");
    let journal =
        |cluster: &Cluster, member| fs::read(cluster.data(member).join("journal")).expect("a journal");
    let mut other = Cluster::start(service, &dir.path().join("other"));
    other.make_progress();
    for member in 0..service.members() {
        other.kill(member);
    }
    let mut cluster = Cluster::start(service, &dir.path().join("own"));
    cluster.make_progress();
    // The last member is the one whose journal is damaged.
    let member = service.members() - 1;
    cluster.kill(member);
    let older = journal(&cluster, member);
    assert_eq!(cluster.run(member), Ok(()));
    let foreign = if service.members() > 1 { journal(&cluster, 0) } else { journal(&other, 0) };
    let mut cells = Vec::new();
    for what in DAMAGES {
        cluster.make_progress();
        cluster.kill(member);
        let backup = read_files(&cluster.data(member));
        damage(what, &cluster.data(member), &older, &foreign);
        let refusal = cluster.run(member).err();
        let mut is_intact = service.members() == 1 && refusal.is_some() || cluster.is_intact();
        if refusal.is_none() && service.members() > 1 {
            // Kill a healthy member, so that every quorum includes the damaged one. That one must have
            // recovered first, or there would be no quorum at all.
            cluster.make_progress();
            cluster.kill(1);
            is_intact &= cluster.is_intact();
            assert_eq!(cluster.run(1), Ok(()));
        }
        cells.push(match (&refusal, is_intact) {
            (Some(_), true) => ("refuses to start", refusal.expect("the member printed an error")),
            (None, true) => ("starts, loses nothing", String::new()),
            (None, false) => ("starts without its data", String::new()),
            (Some(_), false) => panic!("{service:?}: the healthy members lost data when one journal {what}"),
        });
        if cells.last().is_some_and(|(cell, _)| *cell != "starts, loses nothing") {
            cluster.kill(member);
            let _ = fs::remove_dir_all(cluster.data(member));
            fs::create_dir(cluster.data(member)).expect("write to the data directory");
            for (name, bytes) in backup.iter() {
                fs::write(cluster.data(member).join(name), bytes).expect("restore the file")
            }
            assert_eq!(cluster.run(member), Ok(()), "{service:?}: no start after the files were restored");
            assert!(cluster.is_intact(), "{service:?}: data is missing after the files were restored");
        }
    }
    cells
}

fn read_files(dir: &Path) -> Vec<(std::ffi::OsString, Vec<u8>)> {
    let files =
        fs::read_dir(dir).expect("the path is readable").map(|file| file.expect("read the directory entry"));
    files.map(|file| (file.file_name(), fs::read(file.path()).expect("read the file"))).collect()
}

#[test]
#[ignore = "needs a network namespace; run: cargo test -p peers --test durability -- --include-ignored --nocapture"]
fn damaged_journal_outcomes_match_the_readme_table() {
    let services = [
        Service::Raft,
        Service::Bank,
        Service::Vsr,
        Service::Channels,
        Service::Coordination,
        Service::Kademlia,
    ];
    let packages = services.map(Service::package);
    in_network_namespace("damaged_journal_outcomes_match_the_readme_table", &packages, || {
        let columns = services.map(|service| thread::spawn(move || column(service)));
        let columns = columns
            .map(|column| column.join().expect("the service's thread panicked; see its message above"));
        let mut table = String::from(
            "| The journal | `raft`, `Replicated`, `channels` | `vsr` | `coordination`, `kademlia` |\n",
        );
        table.push_str("|---|---|---|---|\n");
        for (row, what) in DAMAGES.into_iter().enumerate() {
            let [raft, bank, vsr, channels, coordination, kademlia] =
                columns.each_ref().map(|column| column[row].0);
            assert_eq!(bank, raft, "the library and raft differ when the journal {what}");
            assert_eq!(channels, raft, "channels and raft differ when the journal {what}");
            assert_eq!(kademlia, coordination, "kademlia and coordination differ when the journal {what}");
            table.push_str(&format!("| {what} | {raft} | {vsr} | {coordination} |\n"));
            if let Some(error) = columns.iter().map(|column| &column[row].1).find(|error| !error.is_empty()) {
                let (_, reason) = error.split_once("/journal ").expect("the error names the journal");
                for expected in EXPECTED_REASONS[row] {
                    assert!(
                        reason.contains(expected),
                        "the journal {what}: expected `{expected}` in `{error}`"
                    );
                }
            }
        }
        println!("{table}");
        let readme = fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/README.md"))
            .expect("the path is readable");
        assert!(readme.contains(&table), "the table in interop/README.md differs from the one above");
    });
}
