//! Checks that a lab's binary follows the contract that the `course` tool and other scripts rely on.
//!
//! ```no_run
//! # use simnet::lab::Setup;
//! # fn example<Roles: Setup>() {
//! // In a lab's test, pass env!("CARGO_BIN_EXE_paxos"), env!("CARGO_TARGET_TMPDIR").
//! simnet::lab::conformance::check::<Roles>("07-paxos", "target/debug/paxos", "target/tmp");
//! # }
//! ```
//!
//! | input | required behavior |
//! |---|---|
//! | `run --on sim` | prints the report on the last line; only the seed determines the run, traced or not |
//! | TOML and JSON experiments | are applied; exit status 1 for a fault without effect, 3 if unfinished |
//! | usage errors, invalid files | exit status 2; the error names the file, the key and the allowed values |
//! | a closed stdout | does not cause a panic |
//! | `simulate`, `check` | print a summary; the merged shards of a campaign equal the whole campaign |
//! | `search`, if the lab has it | finds no violation in its first seed |
//! | `nodes` | lists the nodes, and which of them have durable state |
//! | `position` | executes every step that it offers to the explorer; a saved random walk has the same hash |
//! | `run --on local` | prints the same report, writes a causally ordered trace, restarts crashed nodes |
//! | SIGINT, SIGTERM, SIGKILL | no process is left; the first two exit with 130 and also leave no files |
//! | `node` | a manually started cluster finishes its workload, whatever the start order |

#![allow(clippy::disallowed_methods, reason = "real timeouts keep a hung program from hanging the test")]

use super::nodes::NodeList;
use super::setup::{Progress, Setup};
use crate::ChildGuard;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use simnet_core::shard::Summary;
use simnet_core::sim::TimedOutput;
use simnet_core::trace::{Kind, Name, Trace};
use simnet_core::{NodeId, Time};
use std::collections::BTreeSet;
use std::fs;
use std::io::{BufRead, BufReader, Read};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU16, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::time::Duration;

/// How long to wait for the next output of a manually started cluster.
const OUTPUT_TIMEOUT: Duration = Duration::from_secs(60);

/// The binary under test, and what the checks need to know about its lab.
struct Subject<'a> {
    lab: &'a str,
    program: &'a str,
    protocol: &'static str,
    dir: PathBuf,
    nodes: Vec<Name>,
    /// The nodes that keep their state on disk.
    durable: Vec<NodeId>,
}

/// The exit status and output of a finished command.
#[derive(Debug)]
struct Output {
    status: Option<i32>,
    text: String,
    errors: String,
}

impl Output {
    /// Parses the last line of stdout as JSON.
    #[track_caller]
    fn last_line<T: DeserializeOwned>(&self) -> T {
        match serde_json::from_str(self.text.lines().last().unwrap_or_default()) {
            Ok(read) => read,
            Err(error) => panic!("the last line is not the expected JSON ({error}): {self:?}"),
        }
    }
}

/// Runs all conformance checks on `program`, the binary of the lab in the directory `lab`, using the protocol
/// of `S`. Temporary files are written under `scratch`.
///
/// # Panics
/// Panics if the binary violates the contract.
pub fn check<S: Setup>(lab: &str, program: &str, scratch: &str) {
    let setup = S::default();
    let nodes = setup.cluster().names().cloned().collect();
    let durable = setup.bounds().may_crash;
    let dir = Path::new(scratch).join(format!("conformance-{}", S::PROTOCOL));
    let mut received = Vec::new();
    let mut is_done = |outputs: &[(NodeId, Value)]| {
        for (node, output) in &outputs[received.len()..] {
            let output =
                Deserialize::deserialize(output).expect("the node should print outputs of this protocol");
            received.push(TimedOutput { at: Time::ZERO, node: *node, output });
        }
        setup.is_done(&Progress::new(&received, &|_| Some(0)))
    };
    Subject { lab, program, protocol: S::PROTOCOL, dir, nodes, durable }.check(&mut is_done);
}

/// Decides from the outputs so far whether the workload is complete. This callback hides the lab's types, so
/// that the checks are compiled once instead of once per lab.
type IsDone<'a> = &'a mut (dyn FnMut(&[(NodeId, Value)]) -> bool + Send);

impl Subject<'_> {
    #[cfg_attr(not(unix), allow(unused_variables, reason = "the manual cluster check runs only on Unix"))]
    fn check(&self, is_done: IsDone<'_>) {
        let _ = fs::remove_dir_all(&self.dir);
        fs::create_dir_all(&self.dir).expect("the scratch directory should be writable");
        // The simulated checks are CPU-bound and the real nodes mostly wait, so the two run in parallel.
        std::thread::scope(|scope| {
            let real = scope.spawn(|| {
                self.check_local_run();
                #[cfg(unix)]
                self.check_cleanup_after_signals();
                #[cfg(unix)]
                self.check_manual_cluster(is_done);
            });
            self.check_simulated_run();
            self.check_experiment_files();
            self.check_usage_errors();
            self.check_closed_stdout();
            self.check_simulate_and_check_commands();
            self.check_search();
            self.check_shard_merging();
            self.check_node_list();
            super::scenarios::check_random_walk(self.program, self.protocol, &self.nodes);
            real.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        });
    }

    /// Builds a command from the whitespace-separated arguments in `line`, and adds `--protocol`.
    fn command(&self, line: &str) -> Command {
        let mut command = Command::new(self.program);
        // These variables select the seeds and traces of the calling test's own simulations, and must not
        // affect the binary under test.
        for name in ["SIMNET_SEEDS", "SIMNET_SEED", "SIMNET_TRACE", "SIMNET_KEPT"] {
            command.env_remove(name);
        }
        command.args(line.split_whitespace()).args(["--protocol", self.protocol]).stdin(Stdio::null());
        command
    }

    fn output(&self, line: &str) -> Output {
        let output = self.command(line).output().unwrap_or_else(|error| panic!("{}: {error}", self.program));
        let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
        Output { status: output.status.code(), text: text(&output.stdout), errors: text(&output.stderr) }
    }

    /// Runs `run --json` with the arguments in `line`, asserts the exit status, and returns the report.
    fn report(&self, line: &str, status: i32) -> Value {
        let output = self.output(&format!("run --json {line}"));
        assert_eq!(output.status, Some(status), "{line}: {}", output.errors);
        output.last_line()
    }

    /// Writes a scratch file and returns its path. The path must not contain spaces, because command lines
    /// are split on whitespace.
    fn file(&self, name: &str, text: &str) -> String {
        let path = self.dir.join(name);
        fs::write(&path, text).expect("the scratch directory should be writable");
        path.display().to_string()
    }

    fn check_simulated_run(&self) {
        let trace = self.file("sim.jsonl", "");
        let report = self.report(&format!("--on sim --seed 0x2A --trace {trace}"), 0);
        self.assert_report_keys(&report, "sim");
        assert_eq!(report["seed"], 42);
        let recorded = Trace::read(&fs::read(&trace).expect("the trace file should exist")[..])
            .expect("the trace should parse");
        assert_eq!((recorded.header.seed, &recorded.header.nodes), (42, &self.nodes));
        let plain = self.report("--seed 42", 0);
        assert_eq!(plain["trace_hash"], report["trace_hash"], "tracing must not change the run");
        let other = self.report("--seed 43", 0);
        assert_ne!(other["trace_hash"], report["trace_hash"], "a different seed must give a different run");
    }

    fn assert_report_keys(&self, report: &Value, world: &str) {
        assert_eq!((&report["lab"], &report["world"]), (&json!(self.lab), &json!(world)));
        assert_eq!(report["violations"], json!([]), "{report}");
        for key in ["seed", "nodes", "outcome", "messages", "faults", "trace_hash", "virtual_us", "real_us"] {
            assert!(!report[key].is_null(), "the report lacks `{key}`: {report}");
        }
        assert_eq!(report["host"]["overloaded"].is_boolean(), world != "sim", "{report}");
        // The byte counts per link and per message type must have the same total.
        let sum = |counts: &mut dyn Iterator<Item = &Value>| -> u64 {
            counts.filter_map(|count| count["bytes"].as_u64()).sum()
        };
        let by_name =
            sum(&mut report["messages"].as_object().expect("`messages` should be an object").values());
        let by_link = sum(&mut report["links"].as_array().expect("`links` should be an array").iter());
        assert_eq!(by_name, by_link, "{report}");
    }

    fn check_experiment_files(&self) {
        let last = self.nodes.last().expect("the cluster should not be empty");
        let toml = format!(
            "title = \"idle\"\nseed = 5\n[[faults]]\nat = \"1us\"\nlasts = \"1us\"\nfault = \"isolate\"\nnode = \"{last}\"\n"
        );
        let idle = self.report(&format!("--experiment {}", self.file("idle.toml", &toml)), 1);
        assert_eq!(idle["seed"], 5);
        assert_eq!(idle["violations"][0]["rule"], "every fault of a scenario does something");
        let unfinished =
            self.report(&format!("--experiment {}", self.file("short.json", r#"{"limit":"1us"}"#)), 3);
        let waits = unfinished["waits"].as_array().map(Vec::len);
        assert_eq!(waits, Some(self.nodes.len()), "`waits` should have one line per node: {unfinished}");
        #[cfg(unix)]
        {
            use std::io::Write;
            let (reader, mut writer) = std::io::pipe().expect("creating a pipe should succeed");
            writer.write_all(b"limit = \"1us\"\n").expect("one line should fit in the pipe buffer");
            drop(writer);
            let piped = self.command("run --experiment /dev/stdin").stdin(reader).output();
            let status = piped.expect("the binary should start").status.code();
            assert_eq!(status, Some(3), "an experiment read from a pipe should be applied");
        }
    }

    fn check_usage_errors(&self) {
        let cases = [
            ("run --on moon", "sim local"),
            ("run --seed -1", "-1"),
            ("run --seed 18446744073709551616", "18446744073709551616"),
            ("run --experiment /nowhere.toml", "/nowhere.toml"),
            ("simulate --seeds 0", "0"),
            ("check --threads 0", "0"),
            ("fly", "fly"),
        ];
        let files = [
            ("malformed.toml", "[roles", "malformed.toml"),
            ("unknown.toml", "title = \"x\"\n[rolls]\n", "unknown field `rolls`, expected one of"),
            ("key.toml", "[roles]\nno_such_role = 1\n", "unknown field `no_such_role`, expected"),
            ("typo.toml", "[[faults]]\nat = \"1ms\"\nlats = \"2ms\"\nfault = \"heal\"\n", "typo.toml"),
            ("delay.json", r#"{"weather":{"delay":"10ms..1ms"}}"#, "10ms..1ms"),
            ("delay.toml", "[network]\ndelay = \"10ms..1ms\"\n", "10ms..1ms"),
            (
                "unknown-node.toml",
                "[[faults]]\nat = \"1ms\"\nfault = \"isolate\"\nnode = \"n99\"\n",
                "names the node `n99`",
            ),
        ];
        let assert_rejected = |line: &str, expected: &str, path: &str| {
            let Output { status, errors, .. } = self.output(line);
            assert_eq!(status, Some(2), "{line}: {errors}");
            let names_both = errors.contains(expected) && errors.contains(path);
            assert!(names_both, "{line}: expected `{expected}` and `{path}` in: {errors}");
        };
        for (line, expected) in cases {
            assert_rejected(line, expected, "");
        }
        for (name, text, expected) in files {
            let path = self.file(name, text);
            assert_rejected(&format!("run --experiment {path}"), expected, &path);
        }
    }

    fn check_closed_stdout(&self) {
        for line in ["run", "run --json", "simulate --seeds 1", "check --max-states 100"] {
            let mut child = self
                .command(line)
                .stdout(Stdio::piped())
                .stderr(Stdio::piped())
                .spawn()
                .expect("the binary should start");
            drop(child.stdout.take());
            let output = child.wait_with_output().expect("waiting for the child should succeed");
            let status = output.status.code();
            let error_output = String::from_utf8_lossy(&output.stderr);
            let exited_cleanly = matches!(status, Some(0 | 3)) && !error_output.contains("panicked");
            assert!(exited_cleanly, "{line} | true: {status:?} {error_output}");
        }
    }

    fn check_simulate_and_check_commands(&self) {
        let Output { status, text, .. } = self.output("simulate --seeds 50");
        assert_eq!(status, Some(0), "{text}");
        for part in ["50 seeds in", "faults that took effect", "messages", "no invariant was violated"] {
            assert!(text.contains(part), "expected `{part}` in: {text}");
        }
        let output = self.output("check --max-states 2000");
        assert!(matches!(output.status, Some(0 | 3)) && output.text.contains("states="), "{output:?}");
    }

    fn check_search(&self) {
        let output = self.output("search --events 1 --json");
        // The lab, or this protocol, may have no search.
        let absent = ["unrecognized subcommand 'search'", "has no adversarial search"];
        if absent.iter().any(|error| output.errors.contains(error)) {
            return;
        }
        assert_eq!(output.status, Some(0), "{output:?}");
        assert_eq!(output.last_line::<Value>(), json!({"result": "none", "events": 100_000}));
    }

    fn check_shard_merging(&self) {
        let shard = |shard: &str| -> Summary {
            self.output(&format!("simulate --seeds 15 --shard {shard} --json")).last_line()
        };
        let mut added = shard("1/2");
        added.merge(shard("0/2")).expect("both shards should belong to the same campaign");
        assert!(added.missing().is_empty());
        let whole = shard("0/1");
        assert_eq!(Summary { shards: whole.shards.clone(), ..added }, whole);
    }

    fn check_node_list(&self) {
        let list: NodeList = self.output("nodes --json").last_line();
        assert!(list.nodes.iter().map(|node| &node.name).eq(&self.nodes), "{list:?}");
        let remember = list.nodes.iter().filter(|node| node.remembers).count();
        assert_eq!(remember, self.durable.len(), "{list:?}");
    }

    fn check_local_run(&self) {
        let trace = self.file("local.jsonl", "");
        let report = self.report(&format!("--on local --trace {trace}"), 0);
        self.assert_report_keys(&report, "local");
        let recorded = Trace::read(&fs::read(&trace).expect("the trace file should exist")[..])
            .expect("the trace should parse");
        let mut sent = BTreeSet::new();
        for event in &recorded.events {
            match event.kind {
                Kind::Send => assert!(sent.insert(event.id), "{event:?}"),
                Kind::Deliver => assert!(sent.contains(&event.id), "{event:?}"),
                _ => {}
            }
        }
        let Some(node) = self.durable.iter().find_map(|node| self.nodes.get(node.index())) else {
            assert_eq!(self.output("run --on local --kill-after Anything").status, Some(2));
            return;
        };
        let crash =
            format!("[[faults]]\nat = \"1ms\"\nlasts = \"50ms\"\nfault = \"crash\"\nnode = \"{node}\"\n");
        let report = self.report(&format!("--on local --experiment {}", self.file("crash.toml", &crash)), 0);
        assert_eq!(report["faults"]["crash"], 1, "{report}");
    }

    /// Starts a run whose message delay exceeds the duration of any test, so that its nodes run until they
    /// are stopped. Returns the process, its stderr and its temporary directory.
    #[cfg(unix)]
    fn start_endless_run(&self, name: &str) -> (Child, BufReader<std::process::ChildStderr>, PathBuf) {
        let dir = self.dir.join(name);
        fs::create_dir_all(&dir).expect("the scratch directory should be writable");
        let experiment = self.file("endless.toml", "limit = \"600s\"\n");
        let mut command =
            self.command(&format!("run --on local --delay 100000000 --experiment {experiment}"));
        command.env("TMPDIR", &dir).stdout(Stdio::null()).stderr(Stdio::piped());
        let mut child = command.spawn().expect("the binary should start");
        let mut error_output = BufReader::new(child.stderr.take().expect("stderr is piped"));
        let mut line = String::new();
        while !line.contains(" running over ") {
            line.clear();
            assert_ne!(
                error_output.read_line(&mut line).expect("stderr should be UTF-8"),
                0,
                "the run exited before it started its nodes"
            );
        }
        (child, error_output, dir)
    }

    #[cfg(unix)]
    fn check_cleanup_after_signals(&self) {
        for name in ["-INT", "-TERM"] {
            let (mut child, mut error_output, dir) = self.start_endless_run(&format!("signal{name}"));
            signal(&child, name);
            // The nodes inherit this pipe, so end-of-file means that all of them have exited.
            error_output.read_to_end(&mut Vec::new()).expect("stderr should reach end-of-file");
            assert_eq!(child.wait().expect("waiting for the child should succeed").code(), Some(130));
            assert_eq!(
                fs::read_dir(dir).expect("TMPDIR should exist").count(),
                0,
                "the run left temporary files behind"
            );
        }
        let (mut child, mut error_output, _folder) = self.start_endless_run("orphans");
        child.kill().expect("the run should still be alive");
        error_output.read_to_end(&mut Vec::new()).expect("the nodes should exit with their parent");
        child.wait().expect("waiting for the child should succeed");
    }

    #[cfg(unix)]
    fn check_manual_cluster(&self, is_done: IsDone<'_>) {
        // Several protocols of one lab may be checked concurrently, so each call gets its own port range.
        static CALLS: AtomicU16 = AtomicU16::new(0);
        let ports = 5555 + 100 * CALLS.fetch_add(1, Ordering::Relaxed)..;
        let host = loopback_host();
        let list: Vec<String> =
            self.nodes.iter().zip(ports).map(|(name, port)| format!("{name}={host}:{port}")).collect();
        let peers = self.file("peers", &format!("# any order\n{}\n", list.join("\n")));

        let (sender, receiver) = channel();
        let (listening_sender, listening) = channel();
        // Start the nodes in reverse order, to check that each one waits for its peers.
        let mut members = Vec::new();
        for (node, name) in self.nodes.iter().enumerate().rev() {
            let data = self.dir.join(format!("data-{node}"));
            let mut command =
                self.command(&format!("node {name} --peers {peers} --timeout 60 --data {}", data.display()));
            let mut child = command
                .stdout(Stdio::piped())
                .stderr(Stdio::piped())
                .spawn()
                .expect("the binary should start");

            let log = BufReader::new(child.stderr.take().expect("stderr is piped")).split(b'\n');
            let listening_sender = listening_sender.clone();
            let announcement = format!("{name} listens on ");
            std::thread::spawn(move || {
                for line in log.map_while(Result::ok) {
                    if line.starts_with(announcement.as_bytes()) {
                        let _ = listening_sender.send(());
                    }
                }
            });

            let lines = BufReader::new(child.stdout.take().expect("stdout is piped")).lines();
            let sender = sender.clone();
            let node = NodeId(node as u32);
            std::thread::spawn(move || {
                for line in lines.map_while(Result::ok) {
                    drop(sender.send((node, line)));
                }
            });
            members.push(ChildGuard::new(child));
        }
        drop((sender, listening_sender));

        wait_for_workload(&receiver, is_done);

        // The workload may not need every node. A node has installed its signal handlers once it listens.
        for _ in &members {
            listening.recv_timeout(OUTPUT_TIMEOUT).expect("every node should report that it listens");
        }
        for member in &members {
            signal(member, "-TERM");
        }
        for mut member in members {
            assert_eq!(member.wait().expect("waiting for the child should succeed").code(), Some(0));
        }
    }
}

/// Sends the signal `name` to a child process. Does nothing if the child has already exited.
#[cfg(unix)]
fn signal(child: &Child, name: &str) {
    let sent = Command::new("kill").args([name, &child.id().to_string()]).stderr(Stdio::null()).status();
    sent.expect("`kill` should be installed");
}

/// Reads the lines that the nodes print until their outputs complete the workload.
#[cfg(unix)]
fn wait_for_workload(receiver: &Receiver<(NodeId, String)>, is_done: IsDone<'_>) {
    let mut received = Vec::new();
    while !is_done(&received) {
        match receiver.recv_timeout(OUTPUT_TIMEOUT) {
            Ok((node, line)) => {
                let line: Value = serde_json::from_str(&line).expect("a node should print JSON lines");
                if let Some(output) = line.get("output") {
                    received.push((node, output.clone()));
                }
            }
            Err(RecvTimeoutError::Timeout) => {
                panic!("the cluster made no progress for {OUTPUT_TIMEOUT:?}; outputs: {received:?}")
            }
            Err(RecvTimeoutError::Disconnected) => {
                panic!("all nodes exited before the workload completed; outputs: {received:?}")
            }
        }
    }
}

/// Returns a loopback address for this test process. Linux routes all of 127.0.0.0/8 to loopback, so an
/// address derived from the process ID avoids port conflicts with other tests.
#[cfg(unix)]
fn loopback_host() -> String {
    let id = std::process::id();
    if cfg!(target_os = "linux") {
        format!("127.78.{}.{}", id >> 8 & 0xFF, 1 + id % 250)
    } else {
        "127.0.0.1".to_string()
    }
}
