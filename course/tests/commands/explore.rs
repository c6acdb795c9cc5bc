//! Tests `cargo course explore` on a small protocol in this test binary. `interop/tests/page` explores real labs.

#![cfg(unix)]

use crate::fixture::{CommandOutput, Fixture, command, output_of, write_script};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use simnet::campaign::TestId;
use simnet::{
    Campaign, ChildGuard, Cluster, Context, Judgement, LogCell, LogRow, Names, NodeId, Observe, Process,
    Violation,
};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::{Command, Stdio};
use std::time::Duration;

/// The name of the test whose simulation is explored.
const TEST: &str = "register_keeps_the_latest_write";
/// The environment variable that plants a bug in [`Register`].
const BUG: &str = "REGISTER_BUG";

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Set {
    value: u32,
}

impl simnet::Message for Set {
    fn name(&self) -> &'static str {
        "Set"
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Retry;

/// Node `a` sends the values 1 and 2, and sends 2 again at a timeout. Node `b` outputs the highest so far.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
struct Register {
    /// The highest value since the node started.
    value: u32,
    /// All values that the node has received. Only the value 1 is synced, and counts as committed.
    log: Vec<u32>,
}

impl Process for Register {
    type Message = Set;
    type Timer = Retry;
    type Output = u32;

    fn start(&mut self, ctx: &mut Context<'_, Self>) {
        self.log = ctx.storage().log();
        let is_fragile = std::env::var(BUG).is_ok_and(|bug| bug == "recovery-panics");
        assert!(!is_fragile || self.log.is_empty(), "recovery works: the log is not empty");

        if ctx.me() == NodeId(0) {
            let first = if std::env::var(BUG).is_ok_and(|bug| bug == "other-value") { 0 } else { 1 };
            for value in [first, 2] {
                ctx.send(NodeId(1), Set { value });
            }
            ctx.set_timer(Retry, Duration::from_millis(50));
        }
    }

    fn receive(&mut self, _: NodeId, Set { value }: Set, ctx: &mut Context<'_, Self>) {
        self.value = match std::env::var(BUG).as_deref() {
            Ok("last-wins") => value,
            Ok("todo") => todo!("Part A: store a value"),
            Ok("abort") => std::process::abort(),
            Ok("loop") => loop {
                std::thread::park();
            },
            _ => value.max(self.value),
        };
        ctx.output(self.value);

        self.log.push(value);
        ctx.storage().append(&value);
        if value == 1 {
            ctx.storage().sync();
        }
    }

    fn alarm(&mut self, Retry: Retry, ctx: &mut Context<'_, Self>) {
        ctx.send(NodeId(1), Set { value: 2 });
    }
}

impl Observe for Register {
    type View = Value;

    fn view(&self) -> Value {
        json!({ "value": self.value })
    }

    fn log_row(&self, _: &Names) -> Option<LogRow> {
        let mut row = LogRow::new("each entry is a value", "replica", "term 1".to_owned());
        for value in &self.log {
            row.cells.push(Some(LogCell::new(format!("v{value}"), String::new(), *value == 1)));
        }
        Some(row)
    }
}

/// Like linearizability, the invariant is checked only at the end of a run.
#[test]
fn register_keeps_the_latest_write() {
    Campaign::new(TestId { lab: "01-counter".to_owned(), test: TEST.to_owned() }).seeds(20).run(|trial| {
        let mut cluster = Cluster::new();
        for name in ["a", "b"] {
            cluster.node(name, Register::default);
        }
        let mut sim = trial.sim(&cluster);
        sim.run_for(Duration::from_millis(20));
        if !sim.outputs().is_sorted_by_key(|timed| timed.output) {
            sim.conclude(Judgement::Broken(Violation::new("values never decrease", "2", "1")));
        }
        sim
    });
}

/// Creates a course in which Cargo "builds" this test binary, and `start.txt` is a scenario without steps.
fn course() -> Fixture {
    let course = Fixture::new();
    let built = json!({ "target": { "name": "commands", "kind": ["test"] }, "executable": std::env::current_exe().unwrap() });
    write_script(&course.path("cargo"), &format!("#!/bin/sh\ncat <<'END'\n{built}\nEND\n"));
    course.write("start.txt", &format!("lab 01-counter\ntest {TEST}\nnodes a b\n"));
    course
}

fn explorer(course: &Fixture, bug: &str, arguments: &[&str]) -> Command {
    let mut explorer = command(course.root(), &["explore"]);
    explorer.args(arguments).env("CARGO", course.path("cargo")).env(BUG, bug);
    if !arguments.contains(&"--limit") {
        explorer.args(["--limit", "600"]);
    }
    explorer
}

fn explore(course: &Fixture, bug: &str, arguments: &[&str], input: &str) -> CommandOutput {
    course.write("input", input);
    output_of(explorer(course, bug, arguments).stdin(std::fs::File::open(course.path("input")).unwrap()))
}

/// Returns the position after `input`, with correct code.
fn position(course: &Fixture, file: &str, input: &str) -> Value {
    serde_json::from_str(&explore(course, "", &[file, "--json"], input).expect(0, &[]).stdout).unwrap()
}

/// Runs the explored test in the lab's directory, and returns whether it passed and its output.
fn run_test(course: &Fixture, bug: &str, seeds: &str) -> (bool, String) {
    let mut test = Command::new(std::env::current_exe().unwrap());
    test.args(["--exact", &format!("explore::{TEST}")]).current_dir(course.path("01-counter"));
    let output = output_of(test.env(BUG, bug).env("SIMNET_SEEDS", seeds).env_remove("SIMNET_KEPT"));
    (output.status == 0, output.stdout)
}

#[test]
fn each_kind_of_step_changes_the_position() {
    let course = course();
    let texts =
        ["1  a→b Set value=1", "3  a Retry, due in 50 ms", "b  *value=2", "step 1, at 1 ms: no invariant"];
    explore(&course, "", &["start.txt"], "\u{feff}2\r\n").expect(0, &texts).expect_narrow();
    assert_eq!(position(&course, "start.txt", "duplicate 1\ndrop 2\n")["messages"][0]["ids"], json!([0, 0]));
    assert_eq!(position(&course, "start.txt", "lose 1 2\n")["messages"], json!([]));
    assert_eq!(position(&course, "start.txt", "3\n")["virtual_us"], 50_000);
    assert_eq!(position(&course, "start.txt", "early 3\n")["virtual_us"], 1_000);
    assert_eq!(position(&course, "start.txt", "wait 20 ms\n3\n")["virtual_us"], 50_000);
    assert_eq!(position(&course, "start.txt", "flush\n")["steps"], 2);
    assert_eq!(position(&course, "start.txt", "run 100\n")["steps"], 4);
    assert_eq!(position(&course, "start.txt", "run 100 a\n")["steps"], 1);
    let restarted = position(&course, "start.txt", "deliver a->b Set value=2\ncrash b\nrestart b\n");
    assert_eq!(restarted["nodes"][1]["fields"], json!([["value", "0"]]));
}

#[test]
fn logs_of_all_nodes_are_in_one_table() {
    let table = "\
Logs (each entry is a value; [ ] marks a committed entry)
                       1    2
  a  replica, term 1
  b  replica, term 1  [v1]  v2
";
    explore(&course(), "", &["start.txt"], "flush\n")
        .expect(0, &["All logs are empty.", table])
        .expect_narrow();
}

#[test]
fn crashed_node_shows_only_what_is_on_its_disk() {
    let course = course();
    let texts =
        ["b  down; disk: 1 log write\n     after a restart:  *value=0\n", "b  down, term 1     [v1]\n"];
    explore(&course, "", &["start.txt"], "flush\ncrash b\n").expect(0, &texts);

    let node_b = |input| position(&course, "start.txt", input)["nodes"][1].clone();
    let crashed = node_b("flush\ncrash b\n");
    let restarted = node_b("flush\ncrash b\nrestart b\n");
    assert_eq!(crashed["log"], restarted["log"]);
    assert_eq!(restarted["disk"], Value::Null);
    assert_eq!(node_b("flush\ncrash b keeping all writes\n")["disk"], "2 log writes");
    assert_eq!(node_b("flush\ncrash b wiping the disk\n")["disk"], "empty");
    let damaged = node_b("flush\ncrash b flipping a synced bit\n");
    assert_eq!(damaged["disk"], "damaged");
    assert_eq!(damaged["log"], Value::Null);
}

#[test]
fn showing_a_crashed_node_does_not_restart_it() {
    let course = course();
    let crashed = position(&course, "start.txt", "drop all\ncrash a\n");
    assert_eq!(crashed["messages"], json!([]));
    assert_eq!(crashed["timers"], json!([]));

    let texts = ["b  down; disk: 1 log write", "step 2, at 2 ms: no invariant is violated"];
    explore(&course, "recovery-panics", &["start.txt"], "1\ncrash b\n").expect(0, &texts);
    explore(&course, "recovery-panics", &["start.txt"], "1\ncrash b\nrestart b\n")
        .expect(1, &["rule broken: recovery works"]);
}

#[test]
fn partition_lasts_until_it_heals_and_is_saved() {
    let course = course();
    explore(&course, "", &["start.txt"], "partition b\n").expect(0, &["Partition b | a (`heal` ends it)"]);
    // `run 1` fires the timer, which sends a message.
    let cut = position(&course, "start.txt", "partition b\nrun 1\nsave cut\n");
    assert_eq!(cut["partition"], json!([["b"], ["a"]]));
    assert_eq!(cut["messages"], json!([]));

    let saved = "01-counter/tests/scenarios/cut.txt";
    assert!(std::fs::read_to_string(course.path(saved)).unwrap().starts_with("version 4\n"));
    assert_eq!(position(&course, saved, ""), cut);
    let healed = position(&course, saved, "back\nheal\nrun 1\n");
    assert_eq!(healed["partition"], json!([]));
    assert_eq!(healed["messages"][0]["text"], "Set value=2");
    assert_eq!(position(&course, saved, "back 2\n")["partition"], json!([]));
}

#[test]
fn scenario_of_an_earlier_version_opens_and_is_saved_in_the_latest() {
    let course = course();
    for version in [1, 2, 3] {
        course.write(
            "old.txt",
            &format!("version {version}\nlab 01-counter\ntest {TEST}\nnodes a b\ncrash b\n"),
        );
        let steps = format!("version 4\nlab 01-counter\ntest {TEST}\nnodes a b\n\ncrash b\npartition a\n");
        explore(&course, "", &["old.txt"], "partition a\nsteps\n").expect(0, &[&steps]);
    }
}

#[test]
fn drop_stale_keeps_only_the_latest_messages_between_running_nodes() {
    let course = course();
    let ids_after = |input| {
        let messages = position(&course, "start.txt", input)["messages"].take();
        Value::from_iter(messages.as_array().unwrap().iter().map(|message| message["ids"].clone()))
    };
    // One step sends the messages 0 and 1. The timer, which is choice 3, sends 2 as a copy of 1.
    assert_eq!(ids_after("drop stale\n"), json!([[0], [1]]));
    assert_eq!(ids_after("3\ndrop stale\n"), json!([[2]]));
    assert_eq!(ids_after("3\ndrop stale\nback\n"), json!([[0], [1, 2]]));
    assert_eq!(ids_after("crash a\ndrop stale\n"), json!([]));
    assert_eq!(ids_after("crash b\nrestart b\ndrop stale\n"), json!([]));
    assert_eq!(ids_after("crash b\n3\ndrop stale\n"), json!([]));
    assert_eq!(ids_after("3\ndrop all\n"), json!([]));

    let texts = ["a→b (stale) Set value=1", "a→b (2 copies) (1 stale) Set value=2", "dropped 2 messages"];
    explore(&course, "", &["start.txt"], "3\ndrop stale\n").expect(0, &texts);
}

#[test]
fn going_back_keeps_the_other_branch() {
    let course = course();
    let texts = ["goto 2    2 steps: step 1 is `deliver a→b Set value=1`", "goto 3    1 step: you are here"];
    explore(&course, "", &["start.txt"], "flush\nback 2\n2\nbranches\n").expect(0, &texts);
    let hash = |input| position(&course, "start.txt", input)["trace_hash"].clone();
    assert_eq!(hash("flush\nback 2\n2\ngoto 2\n"), hash("1\n1\n"));
    assert_eq!(hash("run 4\nback 9\nforward 9\n"), hash("run 4\n"));
}

#[test]
fn invalid_commands_name_their_line_and_the_valid_values() {
    let course = course();
    for (input, error) in [
        ("9", "line 1 of the input: the choice must be 1 to 3, got 9"),
        ("drop 3", "`drop` needs a message, but 3 is a timer"),
        ("crash z", "expected one of a b"),
        ("crash b\n1", "line 2 of the input: cannot `deliver a→b Set value=1`: b is down"),
        ("partition a b", "found all nodes on one side, expected at least two sides"),
        ("partition z", "expected one of a b"),
        ("heal", "cannot `heal`: the network is not partitioned"),
        ("run 0", "must be 1 to 2000"),
        ("back", "this is the start of the run"),
        ("goto 1", "must be 0 to 0"),
        ("save ../x", "only letters, digits"),
        ("bakc", "unknown command `bakc`"),
    ] {
        explore(&course, "", &["start.txt"], input).expect_usage_error(&[error]);
    }
    explore(&course, "", &["01", "--puzzle", "x"], "").expect_usage_error(&["has no puzzles"]);
}

#[test]
fn several_steps_stop_at_the_first_violation_of_the_history() {
    let texts = ["took 1 step", "step 2, at 2 ms: rule broken: values never decrease"];
    explore(&course(), "last-wins", &["start.txt"], "2\nrun 10\n").expect(1, &texts);
}

#[test]
fn handler_that_panics_aborts_or_hangs_is_the_result_of_its_step() {
    let course = course();
    let texts = ["rule broken: not yet implemented: Part A: store a value", "`todo!` on b", "step 0"];
    explore(&course, "todo", &["start.txt"], "1\nback\n").expect(0, &texts);
    explore(&course, "abort", &["start.txt"], "1\n")
        .expect_usage_error(&["the program ended during the step"]);
    explore(&course, "loop", &["start.txt", "--limit", "3"], "1\n")
        .expect_usage_error(&["did not finish within 3"]);
}

#[test]
fn failure_opens_in_the_explorer_and_is_saved_as_a_test() {
    let course = course();
    let (passed, output) = run_test(&course, "last-wins", "20");
    let path = output.lines().find_map(|line| line.strip_prefix("  explore: cargo course explore "));
    assert!(!passed, "{output}");
    let path = path.unwrap_or_else(|| panic!("{output}")).trim_matches('\'');
    explore(&course, "last-wins", &[path], "save reordered\n")
        .expect(1, &["rule broken: values never decrease"]);
    explore(&course, "", &[path], "").expect(0, &["step 2, at 2 ms: no invariant is violated"]);
    let texts = ["step 2 of 2 no longer applies: `deliver a→b Set value=1`", "step 1, at 1 ms"];
    explore(&course, "other-value", &[path], "").expect(3, &texts);

    let (passed, output) = run_test(&course, "last-wins", "0");
    assert!(!passed && output.contains("tests/scenarios/reordered.txt"), "{output}");
    assert!(run_test(&course, "", "0").0);
}

#[test]
fn saved_scenario_replays_to_the_same_hash_and_is_not_overwritten() {
    let course = course();
    let walked = position(&course, "start.txt", "duplicate 2\n3\nrun 2\ncrash b\nwait 5 ms\nsave walk\n");
    assert_eq!(position(&course, "01-counter/tests/scenarios/walk.txt", ""), walked);
    explore(&course, "", &["start.txt"], "save walk\n").expect_usage_error(&["walk.txt exists"]);
}

#[test]
fn page_requires_the_token_and_its_own_host() {
    let course = course();
    let mut command = explorer(&course, "", &["start.txt", "--page"]);
    let mut child = command.stdout(Stdio::piped()).spawn().map(ChildGuard::new).unwrap();
    let mut line = String::new();
    BufReader::new(child.stdout.take().unwrap()).read_line(&mut line).unwrap();
    let (host, token) =
        line.split(' ').nth(1).unwrap().strip_prefix("http://").unwrap().split_once('/').unwrap();
    let _idle = TcpStream::connect(host).unwrap();
    let responses = [
        format!("GET /{token} HTTP/1.1\r\nHost: {host}\r\n\r\n"),
        format!("POST /{token} HTTP/1.1\r\nHost: {host}\r\nContent-Length: 5\r\n\r\nrun 1"),
        format!("GET / HTTP/1.1\r\nHost: {host}\r\n\r\n"),
        format!("GET /{token} HTTP/1.1\r\nHost: example.org\r\n\r\n"),
        format!("GET /{token} HTTP/1.1\r\n\r\n"),
        format!("POST /{token} HTTP/1.1\r\nHost: {host}\r\nOrigin: http://example.org\r\n\r\n"),
        format!("POST /{token} HTTP/1.1\r\nHost: {host}\r\nContent-Length: 99999999999\r\n\r\n"),
        "\0\r\n\r\n".to_owned(),
    ]
    .map(|request| {
        let mut stream = TcpStream::connect(host)?;
        let mut response = String::new();
        stream.write_all(request.as_bytes())?;
        stream.read_to_string(&mut response).map(|_| response)
    });
    child.stop();
    let responses = responses.map(Result::unwrap);
    assert!(host.starts_with("127.0.0.1:") && token.len() == 32, "{line}");
    let statuses = responses.each_ref().map(|response| &response[9..12]);
    assert_eq!(statuses, ["200", "200", "403", "403", "403", "403", "413", "400"]);
    assert!(responses[1].contains(r#""current":1"#), "{}", responses[1]);
}
