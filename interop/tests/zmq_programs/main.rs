//! Runs each of lab 01's programs, as a student would from the command line, against a libzmq peer written in
//! Python.

#![allow(clippy::disallowed_methods, reason = "the test waits for external processes in real time")]
#![allow(missing_docs, reason = "test crates have no public API")]

#[allow(dead_code, reason = "only the Python installation is used here")]
#[path = "../zmq_interop/libzmq.rs"]
mod libzmq;
mod middleware;

use libzmq::python;
use simnet::test_kit::{self, cargo_build};
use std::assert_matches;
use std::path::Path;
use std::process::{Command, Stdio};

/// One of our programs or a libzmq peer. Its stdout and stderr are read as one sequence of lines.
struct Program(test_kit::Program);

impl Program {
    /// Starts `zmq` with the space-separated arguments `command_line`.
    fn ours(command_line: &str) -> Self {
        Program::ours_in(Path::new("."), command_line)
    }

    /// Starts `zmq` with the space-separated arguments `command_line`, in the working directory `dir`.
    fn ours_in(dir: &Path, command_line: &str) -> Self {
        let mut command = Command::new(cargo_build(&["-p", "lab-zmq", "--bin", "zmq"]));
        command.args(command_line.split(' ')).current_dir(dir);
        Program(test_kit::Program::start_merged(&mut command, Stdio::piped()))
    }

    /// Starts the libzmq peer, `roles.py`. The first argument names the role that it plays.
    fn theirs(arguments: &[&str]) -> Self {
        let mut command = Command::new(python());
        command.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/zmq_programs/roles.py")).args(arguments);
        Program(test_kit::Program::start_merged(&mut command, Stdio::piped()))
    }

    /// Writes a line to the program's stdin.
    fn write_line(&mut self, line: &str) {
        self.0.write_line(line);
    }

    /// Sends the signal `name`. `STOP` simulates a hang, and `CONT` resumes the process.
    fn signal(&self, name: &str) {
        self.0.signal(name);
    }

    fn next(&self) -> Option<String> {
        self.0.stdout.next_bytes().map(|line| String::from_utf8_lossy(&line).into_owned())
    }

    /// Asserts that the next line is `expected`.
    #[track_caller]
    fn expect_line(&self, expected: &str) {
        let line = self.next();
        assert_eq!(
            line.as_deref(),
            Some(expected),
            "{}; remaining output: {:?}",
            self.0.command_line(),
            self.rest()
        );
    }

    /// Skips lines that start with `before`, and asserts that `expected` follows.
    #[track_caller]
    fn expect_line_after(&self, before: &str, expected: &str) {
        loop {
            let line = self.next();
            if line.as_deref() == Some(expected) {
                return;
            }
            let holds = line.as_ref().is_some_and(|line| line.starts_with(before));
            assert!(
                holds,
                "{} printed {line:?}, expected `{expected}`: {:?}",
                self.0.command_line(),
                self.rest()
            );
        }
    }

    /// Returns the words of the next line that start with `line_prefix`. Panics if there are none.
    #[track_caller]
    fn words_with_prefix(&self, line_prefix: &str) -> Vec<String> {
        let line = self.0.stdout.next_line();
        let words = line.split([' ', ',']).filter(|word| word.starts_with(line_prefix));
        let found: Vec<String> = words.map(ToString::to_string).collect();
        assert!(
            !found.is_empty(),
            "{} printed `{line}`, expected a word that starts with `{line_prefix}`: {:?}",
            self.0.command_line(),
            self.rest()
        );
        found
    }

    /// Returns the first TCP endpoint in the next line of output.
    #[track_caller]
    fn endpoint(&self) -> String {
        self.words_with_prefix("tcp://").remove(0)
    }

    fn rest(&self) -> Vec<String> {
        self.0.stdout.available()
    }

    /// Returns the remaining output, and asserts that the program exits successfully.
    #[track_caller]
    fn expect_success(mut self) -> Vec<String> {
        self.0.expect_exit(0);
        self.0.stdout.rest()
    }

    /// Waits for the program to exit, and returns the remaining output and the exit code.
    fn rest_and_status(mut self) -> (Vec<String>, Option<i32>) {
        (self.0.stdout.rest(), self.0.wait_for_exit())
    }
}

fn strings(lines: &[&str]) -> Vec<String> {
    lines.iter().map(ToString::to_string).collect()
}

#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test zmq_programs -- --include-ignored"]
fn hello_interoperates_with_req_and_rep() {
    let server = Program::ours("hello server --port 0");
    let client = Program::theirs(&["ask", &server.endpoint(), "Hello", "Hullo", "Hello"]);
    let output = client.expect_success();
    assert_eq!(output[..2], ["World", "error: invalid request `Hullo`; expected `Hello`"]);
    assert_eq!(output[2], "World");

    let server = Program::theirs(&["answer", "3", "World"]);
    let client = Program::ours(&format!("hello client {} --requests 3", server.endpoint()));
    for number in 1..=3 {
        client.expect_line(&format!("request {number}: World"));
    }
    client.expect_success();
    server.expect_line("answered 3");
}

#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test zmq_programs -- --include-ignored"]
fn weather_interoperates_with_sub_and_xpub() {
    // Subscribe to the prefix `1`, which matches about 10% of the weather reports. A full zip code would
    // match too rarely.
    let publisher = Program::ours("weather publisher --port 0 --subscribers 1");
    let subscriber = Program::theirs(&["subscribe", &publisher.endpoint(), "1", "500"]);
    let received = subscriber.expect_success();
    assert_eq!(received.len(), 500);
    for report in received {
        let numbers: Vec<i64> = report.split(' ').map(|word| word.parse().expect("a number")).collect();
        let [zip, temperature, humidity] = numbers[..] else { panic!("malformed report: {report}") };
        let ranges = (1..=99_999).contains(&zip)
            && (-80..=135).contains(&temperature)
            && (0..=100).contains(&humidity);
        assert!(report.starts_with('1') && ranges, "{report}");
    }
    publisher.expect_line("+ \"1\"");

    let publisher =
        Program::theirs(&["publish", "bind", "20001 99 1", "10001 -3 50", "10002 77 1", "10001 8 50"]);
    let subscriber = Program::ours(&format!("weather subscriber {} 10001 --samples 2", publisher.endpoint()));
    subscriber.expect_line("the average temperature of 2 reports for zip code prefix 10001 is 2.5 F");
    subscriber.expect_success();
    assert_eq!(publisher.expect_success(), strings(&["begun 10001", "ended 10001"]));
}

#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test zmq_programs -- --include-ignored"]
fn proxies_forward_between_libzmq_peers() {
    for how in ["--poller", "--plain", "--drop 10002"] {
        let proxy = Program::ours(&format!("proxy proxy --port 0 {how}"));
        let [frontend, backend] = &proxy.words_with_prefix("tcp://")[..] else {
            panic!("the proxy has two endpoints")
        };
        let publisher =
            Program::theirs(&["publish", frontend, "20002 9 9", "10002 5 5", "10001 1 1", "10003 3 3"]);
        let subscriber =
            Program::theirs(&["subscribe", backend, "1000", if how == "--drop 10002" { "2" } else { "3" }]);
        let mut expected = strings(&["10002 5 5", "10001 1 1", "10003 3 3"]);
        expected.retain(|report| how != "--drop 10002" || !report.starts_with("10002"));
        assert_eq!(subscriber.expect_success(), expected, "{how}");
        publisher.expect_line("begun 1000");
        // Unlike libzmq's proxy, the `zeromq` crate's does not forward an unsubscription when a subscriber
        // just disconnects.
        if how != "--plain" {
            publisher.expect_line("ended 1000");
        }
    }
}

#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test zmq_programs -- --include-ignored"]
fn sensors_interoperate_as_publisher_and_subscriber() {
    let publisher = Program::ours("sensors publisher -p 0 --station north --seed 1");
    let subscriber = Program::theirs(&["subscribe", &publisher.endpoint(), "temp:7", "20"]);
    for reading in subscriber.expect_success() {
        let (name, station) = reading.split_once(' ').expect("`name:value station`");
        assert!(name.starts_with("temp:7") && station == "north", "{reading}");
    }

    let publisher = Program::theirs(&[
        "publish_to_all",
        "3",
        "pressure:31 s",
        "temp:7 s",
        "temp:70 s",
        "humidity:55 s",
        "pressure:30 s",
    ]);
    let at = publisher.endpoint();
    let subscriber = Program::ours(&format!(
        "sensors subscriber -a {at} -t temp 70 -p pressure 30 -m humidity 55 --readings 30"
    ));
    let received = subscriber.expect_success();
    assert_eq!(received.len(), 30);
    for wanted in ["temperature 70 from s", "pressure 30 from s", "humidity 55 from s"] {
        assert!(received.iter().any(|line| line == wanted), "{wanted}: {received:?}");
    }
    assert!(received.iter().all(|line| !line.contains("31") && !line.contains(" 7 ")), "{received:?}");
    assert_eq!(publisher.expect_success(), strings(&["ended"]));
}

#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test zmq_programs -- --include-ignored"]
fn libzmq_worker_gets_half_of_the_tasks() {
    let sink = Program::ours("pipeline sink --port 0");
    let results = sink.endpoint();
    let source =
        Program::ours(&format!("pipeline source {results} --port 0 --workers 2 --tasks 40 --max-task-ms 5"));
    let tasks = source.endpoint();
    let theirs = Program::theirs(&["work", &tasks, &results, "python"]);
    let ours = Program::ours(&format!("pipeline worker {tasks} {results} --name rust --batches 1"));
    assert_eq!(theirs.expect_success(), strings(&["20 tasks"]));
    assert!(ours.expect_success().iter().any(|line| line.starts_with("20 tasks, ")));
    source.expect_success();
    // Accept exit status 1 too: on a busy machine, the sink program exits with it because the workers'
    // speedup is poor.
    let (output, status) = sink.rest_and_status();
    assert_matches!(status, Some(0 | 1), "{status:?}, {output:?}");
    for share in ["python: 20 results", "rust: 20 results"] {
        assert!(output.iter().any(|line| line == share), "{share}: {output:?}");
    }
}

#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test zmq_programs -- --include-ignored"]
fn broker_serves_libzmq_clients_and_servers() {
    let broker = Program::ours("broker broker --port 0 --servers 127.0.0.1:0");
    let [clients, servers] = &broker.words_with_prefix("tcp://")[..] else {
        panic!("the broker has two endpoints")
    };
    let server = Program::theirs(&["serve", servers, "203"]);
    server.expect_line(&format!("at {servers}"));
    let many = Program::theirs(&["pipelined", clients, "100"]);
    assert_eq!(many.expect_success(), strings(&["0 unanswered"]));
    let asking = Program::theirs(&["ask", clients, "one", "two", "three"]);
    assert_eq!(asking.expect_success(), strings(&["P:one", "P:two", "P:three"]));
    let ours = Program::ours(&format!("broker client -u {clients} --iters 100 --window 20"));
    ours.expect_line("100 answered, up to 20 in flight");
    ours.expect_success();
    assert_eq!(server.expect_success(), strings(&["served 203"]));
}

#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test zmq_programs -- --include-ignored"]
fn tier_forwards_between_a_libzmq_client_and_server() {
    let last = Program::theirs(&["answer", "3", "same"]);
    let first = Program::ours(&format!("tiers server -n tier1.1 --port 0 -u {}", last.endpoint()));
    let client = Program::theirs(&["ask", &first.endpoint(), "a", "b", "c"]);
    assert_eq!(client.expect_success(), strings(&["tier1.1->a", "tier1.1->b", "tier1.1->c"]));
    assert_eq!(last.expect_success(), strings(&["answered 3"]));
}

#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test zmq_programs -- --include-ignored"]
fn lazy_pirate_client_retries_and_ignores_mismatched_replies() {
    let server = Program::theirs(&["stale"]);
    let client =
        Program::ours(&format!("pirate client -u {} --iters 1 --timeout 2s --tries 3", server.endpoint()));
    let output = client.expect_success();
    assert_eq!(output.last().map(String::as_str), Some("done: request 1"), "{output:?}");
    assert_eq!(server.expect_success(), strings(&["answered 1"]));
}

#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test zmq_programs -- --include-ignored"]
fn lazy_pirate_client_survives_a_libzmq_server_restart() {
    let first = Program::theirs(&["hang", "tcp://127.0.0.1:*", "2"]);
    let at = first.endpoint();
    let client = Program::ours(&format!("pirate client -u {at} --iters 5 --timeout 3s --tries 10"));
    for line in ["done: request 1", "done: request 2"].iter() {
        client.expect_line(line);
    }
    for line in ["answered 1", "answered 2", "hangs with 3"].iter() {
        first.expect_line(line);
    }
    drop(first);
    let second = Program::theirs(&["hang", &at, "3"]);
    client.expect_line("request 3: try 1 was not answered");
    client.expect_line_after("request 3: try ", "done: request 3");
    assert_eq!(client.expect_success(), strings(&["done: request 4", "done: request 5"]));
    second.expect_line(&format!("at {at}"));
    for line in ["answered 3", "answered 4", "answered 5"].iter() {
        second.expect_line(line);
    }
}

#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test zmq_programs -- --include-ignored"]
fn libzmq_client_survives_a_crash_of_our_server() {
    for how in ["new", "relaxed"] {
        let server = Program::ours("pirate server --port 0 --dies-after 2 --returns-after 100ms");
        let at = server.endpoint();
        let client = Program::theirs(&["retry", how, &at, "5"]);
        let answers: Vec<String> = (1..=5).map(|number| format!("done: question {number}")).collect();
        assert_eq!(client.expect_success(), answers, "{how}");
        let mut remaining =
            std::iter::from_fn(|| server.next()).skip_while(|line| line.starts_with("answered request "));
        let died = remaining.next();
        assert!(
            died.as_ref().is_some_and(|line| line.starts_with("crashed before answering request ")),
            "{how}: {died:?}"
        );
        server.expect_line(&format!("listening on {at}"));
    }
}

/// The lines that `pirate watch` prints when its peer's state changes.
const ALIVE: &str = "the peer is alive";
const PRESUMED_DEAD: &str = "no message from the peer for 2s: presumed dead";
const WATCH: &str = "pirate watch --interval 100ms --liveness 20";

#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test zmq_programs -- --include-ignored"]
fn heartbeats_detect_failure_and_recovery_of_a_libzmq_peer() {
    let ours = Program::ours(&format!("{WATCH} --port 0"));
    let at = ours.endpoint();
    let theirs = Program::theirs(&["beat", "connect", &at, "any", "word"]);
    // Python may start so slowly that our program first presumes it dead.
    ours.expect_line_after(PRESUMED_DEAD, ALIVE);
    theirs.expect_line("alive");
    theirs.signal("STOP");
    ours.expect_line(PRESUMED_DEAD);
    theirs.signal("CONT");
    ours.expect_line(ALIVE);
    ours.signal("STOP");
    theirs.expect_line("silent");
    ours.signal("CONT");
    theirs.expect_line("alive");
    assert_eq!(ours.rest(), strings(&[]), "a resumed process must not presume its peer dead");
    drop(theirs);
    ours.expect_line(PRESUMED_DEAD);
    let again = Program::theirs(&["beat", "connect", &at, ""]);
    ours.expect_line(ALIVE);
    again.expect_line("alive");
}

#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test zmq_programs -- --include-ignored"]
fn heartbeats_resume_after_a_libzmq_peer_restarts() {
    let first = Program::theirs(&["beat", "bind", "tcp://127.0.0.1:*", ""]);
    let at = first.endpoint();
    let ours = Program::ours(&format!("{WATCH} -u {at}"));
    ours.expect_line(&format!("connected to {at}"));
    ours.expect_line(ALIVE);
    first.expect_line("alive");
    drop(first);
    ours.expect_line(PRESUMED_DEAD);
    let second = Program::theirs(&["beat", "bind", &at, ""]);
    second.expect_line(&format!("at {at}"));
    second.expect_line("alive");
    ours.expect_line(ALIVE);
}

#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test zmq_programs -- --include-ignored"]
fn monitor_reports_libzmq_connects_and_disconnects() {
    for (kind, theirs) in [("rep", "REQ"), ("pull", "PUSH"), ("router", "DEALER"), ("pub", "SUB")] {
        // The monitor exits after 7 events, of which its own `listening` event is the first.
        let monitor = Program::ours(&format!("monitor --port 0 --kind {kind} --events 7"));
        let mut peers = Program::theirs(&["connect_and_close", theirs, &monitor.endpoint()]);
        let connect = |peers: &mut Program| {
            peers.write_line("connect");
            peers.endpoint()
        };
        let first = connect(&mut peers);
        monitor.expect_line(&format!("accepted connection 1 from {first} (1 connection open)"));
        let second = connect(&mut peers);
        monitor.expect_line(&format!("accepted connection 2 from {second} (2 connections open)"));
        peers.write_line("close 1");
        monitor.expect_line(&format!("disconnected connection 1, {first} (1 connection open)"));
        let third = connect(&mut peers);
        monitor.expect_line(&format!("accepted connection 3 from {third} (2 connections open)"));
        drop(peers);
        let output = monitor.expect_success();
        let counts = [" (1 connection open)", " (0 connections open)"];
        let disconnects = output.iter().zip(counts).filter_map(|(line, count)| line.strip_suffix(count));
        let mut disconnects: Vec<String> = disconnects.map(ToString::to_string).collect();
        disconnects.sort();
        let both = [(2, second), (3, third)]
            .map(|(number, from)| format!("disconnected connection {number}, {from}"));
        assert_eq!(disconnects, both, "{kind}: {output:?}");
    }
}

#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test zmq_programs -- --include-ignored"]
fn monitor_reports_an_incompatible_socket_type() {
    let monitor = Program::ours("monitor --port 0 --kind pull");
    let _wrong = Program::theirs(&["ask", &monitor.endpoint(), "Hello"]);
    monitor.expect_line("refused: Provided sockets combination is not compatible (0 connections open)");
}

/// The libzmq client sends heartbeats (PING), and drops the connection after 2 s without a PONG or other
/// traffic. Our server must reply, so that the connection stays open for 3 s.
#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test zmq_programs -- --include-ignored"]
fn listening_program_answers_zmtp_heartbeats() {
    let server = Program::ours("hello server --port 0");
    let client = Program::theirs(&["ping", &server.endpoint()]);
    assert_eq!(client.expect_success(), strings(&["World", "still connected", "World"]));
}

#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test zmq_programs -- --include-ignored"]
fn connecting_programs_answer_zmtp_heartbeats() {
    let config = concat!("-c ", env!("CARGO_MANIFEST_DIR"), "/../01-zmq/config.ini");
    // Each command line has a `{}` per endpoint, and is paired with the socket types that listen there.
    let programs: [(String, &[&str]); 15] = [
        ("hello client {}".into(), &["REP"]),
        ("weather subscriber {}".into(), &["XPUB"]),
        ("proxy publisher {} --every 100ms".into(), &["XSUB"]),
        ("proxy subscriber {}".into(), &["PUB"]),
        ("sensors publisher --connect {} --every 100ms".into(), &["SUB"]),
        ("sensors subscriber -a {}".into(), &["PUB"]),
        ("pipeline source {} --port 0".into(), &["PULL"]),
        ("pipeline worker {} {}".into(), &["PUSH", "PULL"]),
        ("monitor --kind pull --connect {}".into(), &["PUSH"]),
        ("tiers server -p 0 -u {}".into(), &["ROUTER"]),
        ("tiers client -u {} --timeout 20s".into(), &["REP"]),
        ("broker server -u {} --timeout 20s".into(), &["ROUTER"]),
        ("pirate client -u {} --timeout 20s".into(), &["REP"]),
        ("joiner subscriber -u {} --timeout 20s".into(), &["XPUB"]),
        (format!("middleware subscriber -d {{}} {config}"), &["ROUTER"]),
    ];
    let mut running = Vec::new();
    for (command_line, kinds) in programs {
        let theirs: Vec<_> = kinds.iter().map(|kind| Program::theirs(&["accept_and_ping", kind])).collect();
        let resolved = theirs.iter().fold(command_line.clone(), |command_line, one| {
            let at = one.endpoint();
            // The discovery service's address (`-d`) is given without the `tcp://` prefix.
            command_line.replacen(
                "{}",
                if command_line.contains("-d {}") { at.trim_start_matches("tcp://") } else { &at },
                1,
            )
        });
        running.push((command_line, theirs, Program::ours(&resolved)));
    }
    for (command_line, theirs, _ours) in &running {
        for one in theirs {
            assert_eq!(one.next().as_deref(), Some("still connected"), "zmq {command_line}");
        }
    }
}

#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test zmq_programs -- --include-ignored"]
fn monitor_reports_a_sub_reconnecting_to_its_publisher() {
    let first = Program::theirs(&["idle", "PUB", "tcp://127.0.0.1:*"]);
    let at = first.endpoint();
    let monitor = Program::ours(&format!("monitor --kind sub --connect {at}"));
    monitor.expect_line(&format!("connected, connection 1 to {at} (1 connection open)"));
    drop(first);
    monitor.expect_line(&format!("disconnected connection 1, {at} (0 connections open)"));
    let _second = Program::theirs(&["idle", "PUB", &at]);
    monitor.expect_line(&format!("connected, connection 2 to {at} (1 connection open)"));
}

#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test zmq_programs -- --include-ignored"]
fn libzmq_subscriber_that_joins_receives_the_first_message() {
    let publisher = Program::ours("joiner publisher --port 0 -n 3 -m 4");
    let at = publisher.endpoint();
    // The subscriber with the empty prefix also receives the other subscribers' welcome messages.
    let theirs = ["number", ""].map(|prefix| Program::theirs(&["join", &at, prefix, "4"]));
    let ours = Program::ours(&format!("joiner subscriber -u {at} -m 4 --timeout 20s"));
    let numbers = ["number 1", "number 2", "number 3", "number 4"];
    for subscriber in theirs {
        subscriber.expect_line("welcome");
        assert_eq!(subscriber.expect_success(), strings(&numbers));
    }
    ours.expect_line("joined");
    assert_eq!(ours.expect_success(), strings(&numbers));
    assert_eq!(publisher.expect_success(), strings(&["3 joined", "published 4 messages"]));
}

#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test zmq_programs -- --include-ignored"]
fn joiner_succeeds_with_a_welcome_and_times_out_without() {
    let publisher = Program::theirs(&["welcome", "number 1", "number 2", "number 3"]);
    let subscriber = Program::ours(&format!("joiner subscriber -u {} -m 3", publisher.endpoint()));
    assert_eq!(subscriber.expect_success(), strings(&["joined", "number 1", "number 2", "number 3"]));
    assert_eq!(publisher.expect_success(), strings(&["begun number", "ended"]));

    let publisher = Program::theirs(&["publish_to_all", "2", "number 1"]);
    let at = publisher.endpoint();
    let subscriber = Program::ours(&format!("joiner subscriber -u {at} --timeout 2s"));
    let expected =
        format!("error: no welcome from {at} within 2s; does that publisher confirm subscriptions?");
    assert_eq!(subscriber.rest_and_status(), (vec![expected], Some(2)));
    assert_eq!(publisher.expect_success(), strings(&["ended"]));
}
