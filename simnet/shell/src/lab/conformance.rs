//! Tests the program of a lab against the contract that the course's tool and other scripts rely on.
//!
//! ```no_run
//! # use simnet::lab::Setup;
//! # fn example<Roles: Setup>() {
//! // In a test of a lab: env!("CARGO_BIN_EXE_paxos"), env!("CARGO_TARGET_TMPDIR").
//! simnet::lab::conformance::check::<Roles>("07-paxos", "target/debug/paxos", "target/tmp");
//! # }
//! ```
//!
//! | input | required behaviour |
//! |---|---|
//! | `run --on sim` | the whole report on the last line; one seed is one run, recorded or not; another seed is another |
//! | an experiment file in TOML and in JSON | its nodes, limit and faults count; a fault that does nothing is status 1, unfinished work status 3 |
//! | wrong use, wrong files | status 2, and an error that names the file, the key and the allowed values |
//! | a reader that closes the pipe | no panic |
//! | `simulate`, `check` | a summary of the runs or states; the shards of a campaign add up to the whole |
//! | `nodes` | the nodes, and which of them keep their memory |
//! | `run --on local` | the same report, a trace whose causes come before their effects; nodes that may crash are killed and come back |
//! | SIGINT, SIGTERM, SIGKILL | status 130; no process and no file is left |
//! | `node` | a cluster that is started by hand, in any order, finishes its task |

#![allow(clippy::disallowed_methods, reason = "a program that hangs must not make its test hang")]

use super::nodes::NodeList;
use super::setup::{Progress, Setup};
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
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;

/// The bound of a cluster that is started by hand.
const BOUND: Duration = Duration::from_secs(60);

/// The program under test, with its lab and its folder.
struct Tried<'a> {
    lab: &'a str,
    program: &'a str,
    protocol: &'static str,
    folder: PathBuf,
    nodes: Vec<Name>,
    /// The nodes that keep their memory on a disk.
    durable: Vec<NodeId>,
}

/// A command that has ended.
#[derive(Debug)]
struct Output {
    status: Option<i32>,
    text: String,
    errors: String,
}

impl Output {
    /// The last line of its text, as JSON.
    #[track_caller]
    fn last_line<T: DeserializeOwned>(&self) -> T {
        match serde_json::from_str(self.text.lines().last().unwrap_or_default()) {
            Ok(read) => read,
            Err(error) => panic!("the last line is not the expected JSON ({error}): {self:?}"),
        }
    }
}

/// Tries the `program` of the folder `lab` with the protocol of `S`. Files go below `scratch`.
///
/// # Panics
/// When the program does not keep the contract.
pub fn check<S: Setup>(lab: &str, program: &str, scratch: &str) {
    let setup = S::default();
    let (nodes, durable) = (setup.cluster().names().cloned().collect(), setup.bounds().may_crash);
    let folder = Path::new(scratch).join(format!("conformance-{}", S::PROTOCOL));
    let mut told = Vec::new();
    let mut is_done = |outputs: &[(NodeId, Value)]| {
        for (node, output) in &outputs[told.len()..] {
            let output = Deserialize::deserialize(output).expect("an output of this protocol");
            told.push(TimedOutput { at: Time::ZERO, node: *node, output });
        }
        setup.is_done(&Progress::new(&told, &|_| Some(0)))
    };
    Tried { lab, program, protocol: S::PROTOCOL, folder, nodes, durable }.check(&mut is_done);
}

/// Whether all work is done, by the outputs of the nodes so far. With it, the tests need none of the lab's types, and are compiled once.
type IsDone<'a> = &'a mut (dyn FnMut(&[(NodeId, Value)]) -> bool + Send);

impl Tried<'_> {
    #[cfg_attr(not(unix), allow(unused_variables, reason = "nodes are started by hand on Unix only"))]
    fn check(&self, is_done: IsDone<'_>) {
        let _ = fs::remove_dir_all(&self.folder);
        fs::create_dir_all(&self.folder).expect("cargo made the folder above");
        // Simulated runs need the processor, and real nodes mostly wait.
        std::thread::scope(|scope| {
            let real = scope.spawn(|| {
                self.plays_real_nodes();
                #[cfg(unix)]
                self.leaves_nothing_behind();
                #[cfg(unix)]
                self.plays_nodes_started_by_hand(is_done);
            });
            self.reports_a_simulated_run();
            self.runs_experiments_as_they_say();
            self.refuses_wrong_use();
            self.outlives_its_reader();
            self.explores();
            self.adds_up_its_shards();
            self.lists_its_nodes();
            real.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        });
    }

    /// A command with the arguments of `line`, and those of `--protocol`.
    fn command(&self, line: &str) -> Command {
        let mut command = Command::new(self.program);
        // The settings of the tests' own campaigns are not for the program.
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

    /// The report of a run that ends with this status.
    fn report(&self, line: &str, status: i32) -> Value {
        let output = self.output(&format!("run --json {line}"));
        assert_eq!(output.status, Some(status), "{line}: {}", output.errors);
        output.last_line()
    }

    /// A file of this name and text; its path has no blanks, so that it can stand in a line.
    fn file(&self, name: &str, text: &str) -> String {
        let path = self.folder.join(name);
        fs::write(&path, text).expect("the folder is there");
        path.display().to_string()
    }

    fn reports_a_simulated_run(&self) {
        let trace = self.file("sim.jsonl", "");
        let report = self.report(&format!("--on sim --seed 0x2A --trace {trace}"), 0);
        self.has_the_keys_of_the_contract(&report, "sim");
        assert_eq!(report["seed"], 42);
        let recorded = Trace::read(&fs::read(&trace).expect("it was written")[..]).expect("it is a trace");
        assert_eq!((recorded.header.seed, &recorded.header.nodes), (42, &self.nodes));
        let plain = self.report("--seed 42", 0);
        assert_eq!(plain["trace_hash"], report["trace_hash"], "one seed is one run, recorded or not");
        let other = self.report("--seed 43", 0);
        assert_ne!(other["trace_hash"], report["trace_hash"], "another seed is another run");
    }

    fn has_the_keys_of_the_contract(&self, report: &Value, world: &str) {
        assert_eq!((&report["lab"], &report["world"]), (&json!(self.lab), &json!(world)));
        assert_eq!(report["violations"], json!([]), "{report}");
        for key in ["seed", "nodes", "outcome", "messages", "faults", "trace_hash", "virtual_us", "real_us"] {
            assert!(!report[key].is_null(), "{key} in {report}");
        }
        // The messages over each link add up to all messages sent.
        let sum = |counts: &mut dyn Iterator<Item = &Value>| -> u64 {
            counts.filter_map(|count| count["bytes"].as_u64()).sum()
        };
        let by_name = sum(&mut report["messages"].as_object().expect("an object").values());
        let by_link = sum(&mut report["links"].as_array().expect("a list").iter());
        assert_eq!(by_name, by_link, "{report}");
    }

    fn runs_experiments_as_they_say(&self) {
        let last = self.nodes.last().expect("there is a node");
        let toml = format!(
            "title = \"idle\"\nseed = 5\n[[faults]]\nat = \"1us\"\nlasts = \"1us\"\nfault = \"isolate\"\nnode = \"{last}\"\n"
        );
        let idle = self.report(&format!("--experiment {}", self.file("idle.toml", &toml)), 1);
        assert_eq!(idle["seed"], 5);
        assert_eq!(idle["violations"][0]["rule"], "every fault of a scenario does something");
        let unfinished =
            self.report(&format!("--experiment {}", self.file("short.json", r#"{"limit":"1us"}"#)), 3);
        let waits = unfinished["waits"].as_array().map(Vec::len);
        assert_eq!(waits, Some(self.nodes.len()), "a line a node: {unfinished}");
        #[cfg(unix)]
        {
            use std::io::Write;
            let (reader, mut writer) = std::io::pipe().expect("there is room for a pipe");
            writer.write_all(b"limit = \"1us\"\n").expect("a pipe takes a line");
            drop(writer);
            let piped = self.command("run --experiment /dev/stdin").stdin(reader).output();
            let status = piped.expect("it starts").status.code();
            assert_eq!(status, Some(3), "an experiment from a pipe counts, too");
        }
    }

    fn refuses_wrong_use(&self) {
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
            (
                "key.toml",
                "[roles]\nnobody_has_this_role = 1\n",
                "unknown field `nobody_has_this_role`, expected",
            ),
            ("typo.toml", "[[faults]]\nat = \"1ms\"\nlats = \"2ms\"\nfault = \"heal\"\n", "typo.toml"),
            ("delay.json", r#"{"weather":{"delay":"10ms..1ms"}}"#, "10ms..1ms"),
            (
                "stranger.toml",
                "[[faults]]\nat = \"1ms\"\nfault = \"isolate\"\nnode = \"nobody\"\n",
                "names the node `nobody`",
            ),
        ];
        let refuses = |line: &str, says: &str, path: &str| {
            let Output { status, errors, .. } = self.output(line);
            assert_eq!(status, Some(2), "{line}: {errors}");
            let names_both = errors.contains(says) && errors.contains(path);
            assert!(names_both, "{line}: expected `{says}` and `{path}` in: {errors}");
        };
        cases.into_iter().for_each(|(line, says)| refuses(line, says, ""));
        for (name, text, says) in files {
            let path = self.file(name, text);
            refuses(&format!("run --experiment {path}"), says, &path);
        }
    }

    fn outlives_its_reader(&self) {
        for line in ["run", "run --json", "simulate --seeds 1", "check --most-states 100"] {
            let mut child =
                self.command(line).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("it starts");
            drop(child.stdout.take());
            let output = child.wait_with_output().expect("it is a child");
            let (status, said) = (output.status.code(), String::from_utf8_lossy(&output.stderr));
            let is_calm = matches!(status, Some(0 | 3)) && !said.contains("panicked");
            assert!(is_calm, "{line} | true: {status:?} {said}");
        }
    }

    fn explores(&self) {
        let Output { status, text, .. } = self.output("simulate --seeds 50");
        assert_eq!(status, Some(0), "{text}");
        for part in ["50 seeds in", "what faults did", "messages", "no rule was broken"] {
            assert!(text.contains(part), "{part} in {text}");
        }
        let output = self.output("check --most-states 2000");
        assert!(matches!(output.status, Some(0 | 3)) && output.text.contains("states="), "{output:?}");
    }

    fn adds_up_its_shards(&self) {
        let shard = |shard: &str| -> Summary {
            self.output(&format!("simulate --seeds 15 --shard {shard} --json")).last_line()
        };
        let mut added = shard("1/2");
        added.merge(shard("0/2")).expect("they are of one campaign");
        assert!(added.missing().is_empty());
        let whole = shard("0/1");
        assert_eq!(Summary { shards: whole.shards.clone(), ..added }, whole);
    }

    fn lists_its_nodes(&self) {
        let list: NodeList = self.output("nodes --json").last_line();
        assert!(list.nodes.iter().map(|node| &node.name).eq(&self.nodes), "{list:?}");
        let remember = list.nodes.iter().filter(|node| node.remembers).count();
        assert_eq!(remember, self.durable.len(), "{list:?}");
    }

    fn plays_real_nodes(&self) {
        let trace = self.file("local.jsonl", "");
        let report = self.report(&format!("--on local --trace {trace}"), 0);
        self.has_the_keys_of_the_contract(&report, "local");
        let recorded = Trace::read(&fs::read(&trace).expect("it was written")[..]).expect("it is a trace");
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

    /// A run whose messages take longer than any test: its nodes wait until they are ended.
    #[cfg(unix)]
    fn endless(&self, name: &str) -> (Child, BufReader<std::process::ChildStderr>, PathBuf) {
        let folder = self.folder.join(name);
        fs::create_dir_all(&folder).expect("the folder above is there");
        let experiment = self.file("endless.toml", "limit = \"600s\"\n");
        let mut command =
            self.command(&format!("run --on local --delay 100000000 --experiment {experiment}"));
        command.env("TMPDIR", &folder).stdout(Stdio::null()).stderr(Stdio::piped());
        let mut child = command.spawn().expect("it starts");
        let mut said = BufReader::new(child.stderr.take().expect("it is piped"));
        let mut line = String::new();
        while !line.contains("nodes run") {
            line.clear();
            assert_ne!(said.read_line(&mut line).expect("it is text"), 0, "it ended before its nodes ran");
        }
        (child, said, folder)
    }

    #[cfg(unix)]
    fn leaves_nothing_behind(&self) {
        for name in ["-INT", "-TERM"] {
            let (mut child, mut said, folder) = self.endless(&format!("signal{name}"));
            signal(&child, name);
            // All nodes write to this pipe as well: it ends when the last of them has.
            said.read_to_end(&mut Vec::new()).expect("it ends");
            assert_eq!(child.wait().expect("it is a child").code(), Some(130));
            assert_eq!(fs::read_dir(folder).expect("it is there").count(), 0, "no folder is left");
        }
        let (mut child, mut said, _folder) = self.endless("orphans");
        child.kill().expect("it runs");
        said.read_to_end(&mut Vec::new()).expect("its nodes end with it");
        child.wait().expect("it is a child");
    }

    #[cfg(unix)]
    fn plays_nodes_started_by_hand(&self, is_done: IsDone<'_>) {
        // Several protocols of one lab are tried at the same time.
        static CALLS: AtomicU16 = AtomicU16::new(0);
        let ports = 5555 + 100 * CALLS.fetch_add(1, Ordering::Relaxed)..;
        let host = own_host();
        let list: Vec<String> =
            self.nodes.iter().zip(ports).map(|(name, port)| format!("{name}={host}:{port}")).collect();
        let peers = self.file("peers", &format!("# any order\n{}\n", list.join("\n")));
        let (speak, hear) = channel();
        // The last first: a node waits for the others.
        let mut members = Vec::new();
        for (node, name) in self.nodes.iter().enumerate().rev() {
            let data = self.folder.join(format!("data-{node}"));
            let mut command =
                self.command(&format!("node {name} --peers {peers} --timeout 60 --data {}", data.display()));
            let mut child = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().expect("it starts");
            let lines = BufReader::new(child.stdout.take().expect("it is piped")).lines();
            let (speak, node) = (speak.clone(), NodeId(node as u32));
            std::thread::spawn(move || {
                lines.map_while(Result::ok).for_each(|line| drop(speak.send((node, line))))
            });
            members.push(Member(child));
        }
        drop(speak);
        let mut told = Vec::new();
        while !is_done(&told) {
            match hear.recv_timeout(BOUND) {
                Ok((node, line)) => {
                    let line: Value = serde_json::from_str(&line).expect("a node tells JSON");
                    told.extend(line.get("output").map(|output| (node, output.clone())));
                }
                Err(RecvTimeoutError::Timeout) => panic!("not done within {BOUND:?}, told {told:?}"),
                Err(RecvTimeoutError::Disconnected) => panic!("all nodes have ended, told {told:?}"),
            }
        }
        members.iter().for_each(|member| signal(&member.0, "-TERM"));
        for mut member in members {
            assert_eq!(member.0.wait().expect("it is a child").code(), Some(0));
        }
    }
}

/// A node that was started by hand. Dropped, it is killed.
#[cfg(unix)]
struct Member(Child);

#[cfg(unix)]
impl Drop for Member {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Sends a signal to a process of this test, unless it has ended.
#[cfg(unix)]
fn signal(child: &Child, name: &str) {
    let sent = Command::new("kill").args([name, &child.id().to_string()]).stderr(Stdio::null()).status();
    sent.expect("there is a program `kill`");
}

/// Linux's loopback has many addresses: one of this test's own has all its ports free.
#[cfg(unix)]
fn own_host() -> String {
    let id = std::process::id();
    if cfg!(target_os = "linux") {
        format!("127.78.{}.{}", id >> 8 & 0xFF, 1 + id % 250)
    } else {
        "127.0.0.1".to_string()
    }
}
