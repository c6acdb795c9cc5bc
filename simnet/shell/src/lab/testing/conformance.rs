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

use crate::lab::experiment::node_list::NodeList;
use crate::lab::protocol::progress::Progress;
use crate::lab::protocol::setup::Setup;
#[cfg(unix)]
use crate::test_kit::{Program, TIMEOUT, reserve_ports, signal, wait_for};
use crate::test_kit::{run_locally, size};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use simnet_core::shard::Summary;
use simnet_core::sim::TimedOutput;
use simnet_core::trace::{Kind, Name, Trace};
use simnet_core::{NodeId, Time};
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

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
    fn new(output: &std::process::Output) -> Self {
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        let errors = String::from_utf8_lossy(&output.stderr).into_owned();
        Output { status: output.status.code(), text, errors }
    }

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
        crate::test_kit::ignore_terminal_settings(&mut command);
        // These variables select the seeds and traces of the calling test's own simulations, and must not
        // affect the binary under test.
        for name in ["SIMNET_SEEDS", "SIMNET_SEED", "SIMNET_TRACE", "SIMNET_KEPT"] {
            command.env_remove(name);
        }
        for word in line.split_whitespace() {
            command.arg(self.expand(word));
        }
        command.args(["--protocol", self.protocol]).stdin(Stdio::null());
        command
    }

    fn output(&self, line: &str) -> Output {
        let output = self.command(line).output().unwrap_or_else(|error| panic!("{}: {error}", self.program));
        Output::new(&output)
    }

    /// Runs `run --json` with the arguments in `line`, asserts the exit status, and returns the report.
    fn report(&self, line: &str, status: i32) -> Value {
        let output = self.output(&format!("run --json {line}"));
        assert_eq!(output.status, Some(status), "{line}: {}", output.errors);
        output.last_line()
    }

    /// Runs the TOML `experiment` on real processes, asserts that it succeeds, and returns the report.
    fn local_report(&self, line: &str, experiment: &str) -> Value {
        let output = Output::new(&run_locally(&mut self.command(&format!("run --json {line}")), experiment));
        assert_eq!(output.status, Some(0), "--on local {line} with `{experiment}`: {output:?}");
        output.last_line()
    }

    /// Returns the path for a word from [`file`](Self::file), and any other word unchanged.
    fn expand(&self, word: &str) -> String {
        word.replace("$SCRATCH", &self.dir.to_string_lossy())
    }

    /// Writes a scratch file, and returns a word that stands for it in a command line. Its path may contain spaces.
    fn file(&self, name: &str, text: &str) -> String {
        let path = self.dir.join(name);
        fs::write(&path, text).expect("the scratch directory should be writable");
        format!("$SCRATCH/{name}")
    }

    fn check_simulated_run(&self) {
        let trace = self.file("sim.jsonl", "");
        let report = self.report(&format!("--on sim --seed 0x2A --trace {trace}"), 0);
        self.assert_report_keys(&report, "sim");
        assert_eq!(report["seed"], 42);
        let recorded = Trace::read(&fs::read(self.expand(&trace)).expect("the trace file should exist")[..])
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
            assert_rejected(&format!("run --experiment {path}"), expected, &self.expand(&path));
        }
    }

    fn check_closed_stdout(&self) {
        // The model checker stops only after a batch of states, which takes up to 2 s.
        let lines = ["run", "run --json", "simulate --seeds 1", "check --max-states 100"];
        for line in size(&lines[..3], &lines) {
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
        let seeds = size(10, 50);
        let Output { status, text, .. } = self.output(&format!("simulate --seeds {seeds}"));
        assert_eq!(status, Some(0), "{text}");
        for part in
            [&format!("{seeds} seeds in"), "faults that took effect", "messages", "no invariant was violated"]
        {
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
        assert_eq!(
            output.last_line::<Value>(),
            json!({"result": "none", "events": simnet_core::adversary::EVENTS_PER_SEED})
        );
    }

    fn check_shard_merging(&self) {
        let shard = |shard: &str| -> Summary {
            self.output(&format!("simulate --seeds {} --shard {shard} --json", size(5, 15))).last_line()
        };
        let mut added = shard("1/2");
        added.merge(shard("0/2")).expect("both shards should belong to the same campaign");
        assert!(added.missing().is_empty());
        let whole = shard("0/1");
        assert_eq!(Summary { shards: whole.shards.clone(), ..added }, whole);

        let single: Summary = self.output("simulate --seed 3 --json").last_line();
        let same_seed = shard("3/100");
        assert_eq!(Summary { seeds: same_seed.seeds, shards: same_seed.shards.clone(), ..single }, same_seed);
    }

    fn check_node_list(&self) {
        let list: NodeList = self.output("nodes --json").last_line();
        assert!(list.nodes.iter().map(|node| &node.name).eq(&self.nodes), "{list:?}");
        let remember = list.nodes.iter().filter(|node| node.remembers).count();
        assert_eq!(remember, self.durable.len(), "{list:?}");
    }

    fn check_local_run(&self) {
        let trace = self.file("local.jsonl", "");
        let report = self.local_report(&format!("--trace {trace}"), "");
        self.assert_report_keys(&report, "local");
        let recorded = Trace::read(&fs::read(self.expand(&trace)).expect("the trace file should exist")[..])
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
        let report = self.local_report("", &crash);
        assert_eq!(report["faults"]["crash"], 1, "{report}");
    }

    /// Starts a run whose message delay exceeds the duration of any test, so that its nodes run until they
    /// are stopped. Returns the process and its temporary directory.
    #[cfg(unix)]
    fn start_endless_run(&self, name: &str) -> (Program, PathBuf) {
        let dir = self.dir.join(name);
        fs::create_dir_all(&dir).expect("the scratch directory should be writable");
        // A protocol may finish without any delivery, but a run does not end before its last fault.
        let late_fault = format!(
            "[[faults]]\nat = \"500s\"\nlasts = \"1s\"\nfault = \"crash\"\nnode = \"{}\"\n",
            self.nodes[0]
        );
        let experiment = self.file("endless.toml", &format!("limit = \"600s\"\n{late_fault}"));
        let mut command =
            self.command(&format!("run --on local --delay 100000000 --experiment {experiment}"));
        let run = Program::start_with(command.env("TMPDIR", &dir), Stdio::null(), Stdio::null());
        run.stderr.wait_for(" running over ");
        (run, dir)
    }

    /// The nodes inherit the run's stderr, so its end means that all of them have exited.
    #[cfg(unix)]
    fn check_cleanup_after_signals(&self) {
        for name in ["INT", "TERM"] {
            let (mut run, dir) = self.start_endless_run(&format!("signal-{name}"));
            run.signal(name);
            run.expect_exit(130);
            let files = fs::read_dir(dir).expect("TMPDIR should exist");
            assert_eq!(files.count(), 0, "the run left temporary files behind");
        }
        let (run, _) = self.start_endless_run("orphans");
        run.signal("KILL");
        run.stderr.rest();
    }

    #[cfg(unix)]
    fn check_manual_cluster(&self, is_done: IsDone<'_>) {
        let ports = reserve_ports(self.nodes.len() as u16)..;
        let list: Vec<String> =
            self.nodes.iter().zip(ports).map(|(name, port)| format!("{name}=127.0.0.1:{port}")).collect();
        let peers = self.file("peers", &format!("# any order\n{}\n", list.join("\n")));

        // Start the nodes in reverse order, to check that each one waits for its peers.
        let mut members = Vec::new();
        for (node, name) in self.nodes.iter().enumerate().rev() {
            let data = self.dir.join(format!("data-{node}"));
            let mut command = self
                .command(&format!("node {name} --peers {peers} --seed 7 --timeout {}", TIMEOUT.as_secs()));
            members.push(Program::start_with(command.arg("--data").arg(data), Stdio::null(), Stdio::piped()));
        }
        members.reverse();

        wait_for_workload(&mut members, is_done);

        // The workload may not need every node. A node has installed its signal handlers once it listens.
        for (member, name) in members.iter().zip(&self.nodes) {
            member.stderr.wait_for(&format!("{name} listens on "));
        }
        for member in &mut members {
            // A client may have exited, and its process ID may belong to another process by now.
            if matches!(member.child.try_wait(), Ok(None)) {
                signal(member.child.id(), "TERM");
            }
        }
        for member in &mut members {
            member.expect_exit(0);
        }
    }
}

/// Reads the lines that the nodes print until their outputs complete the workload. `members` is in the order
/// of the nodes' IDs.
#[cfg(unix)]
fn wait_for_workload(members: &mut [Program], is_done: IsDone<'_>) {
    let mut received = Vec::new();
    wait_for("the manually started nodes complete their workload", || {
        for (node, member) in members.iter_mut().enumerate() {
            if matches!(member.child.try_wait(), Ok(Some(status)) if !status.success()) {
                // This fails, and shows the node's output.
                member.expect_exit(0);
            }
            for line in member.stdout.available() {
                let line: Value = serde_json::from_str(&line).expect("a node should print JSON lines");
                if let Some(output) = line.get("output") {
                    // The test harness shows this if the workload does not complete.
                    println!("node {node}: {output}");
                    received.push((NodeId(node as u32), output.clone()));
                    if is_done(&received) {
                        return Some(());
                    }
                }
            }
        }
        is_done(&received).then_some(())
    });
}
