//! Tests which commands `course-run` handles itself, and that it forwards all others to the full tool
//! unchanged. Also compares the measures of a run with a hand calculation.

#![cfg(unix)]

use course_run::{links, measures};
use simnet::lab::result::outcome;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Output};

/// Runs `course-run` in this repository, and returns its stdout plus stderr, and its exit status. Both Cargo and the lab's
/// binary are replaced by a script that prints its arguments and exits with status 2.
fn run_with_stubs(arguments: &[&str]) -> (String, Option<i32>) {
    let script = Path::new(env!("CARGO_TARGET_TMPDIR")).join("prints-its-arguments");
    // Write the script once, before any process starts, because a file that is open for writing cannot be
    // executed.
    static WRITTEN: std::sync::Once = std::sync::Once::new();
    WRITTEN.call_once(|| {
        fs::write(&script, "#!/bin/sh\nprintf '[%s]' \"$@\"\nexit 2\n").unwrap();
        fs::set_permissions(&script, fs::Permissions::from_mode(0o755)).unwrap();
    });
    let mut command = Command::new(env!("CARGO_BIN_EXE_course-run"));
    command.args(arguments).env("CARGO", &script).env("COURSE_PROGRAM", &script).env_remove("COURSE_ROOT");
    let Output { status, stdout, stderr } = command.output().unwrap();
    (String::from_utf8([stdout, stderr].concat()).unwrap(), status.code())
}

#[test]
fn single_run_starts_the_lab_binary_without_the_full_tool() {
    let (printed, _) = run_with_stubs(&["run", "07", "--seed", "8"]);
    assert!(printed.contains("[run][--on][sim][--json][--seed][8]"), "{printed}");
}

#[test]
fn real_world_drops_the_prints_of_the_replay() {
    let (printed, status) = run_with_stubs(&["run", "07", "--on", "local"]);

    assert_eq!(status, Some(2), "{printed}");
    assert!(!printed.contains("error"), "the status should be the stub's: {printed}");
    assert!(!printed.contains("[run]"), "{printed}");
}

#[test]
fn other_commands_are_forwarded_unchanged() {
    let commands: [&[&str]; 10] = [
        &[],
        &["--help"],
        &["starter", "../my labs", "--lab", "07"],
        &["run", "--help"],
        &["run", "07", "--sed", "8"],
        &["run", "no-such-lab"],
        &["run", "07", "--experiment", "/dev/stdin"],
        &["run", "07", "--runs", "3"],
        &["run", "07", "--timeline", "run.svg"],
        &["run", "07", "--compare", "sim,local"],
    ];
    for arguments in commands {
        let (printed, status) = run_with_stubs(arguments);
        let passed: String = arguments.iter().map(|word| format!("[{word}]")).collect();
        assert!(printed.ends_with(&format!("/course/Cargo.toml][--]{passed}")), "{arguments:?}: {printed}");
        assert_eq!(status, Some(2), "the full tool's exit status should be passed through");
    }
}

#[test]
fn moved_launcher_starts_the_tool_of_its_new_checkout() {
    let moved = tempfile::tempdir().unwrap();
    let package = moved.path().join("course/run");
    course_run::workspace::files::write(&package.join("Cargo.toml"), "").unwrap();
    // This writes the script of the other tests, which must not be open while a process starts.
    run_with_stubs(&[]);

    let mut launcher = Command::new(env!("CARGO_BIN_EXE_course-run"));
    let output = launcher.env("CARGO", "echo").env("CARGO_MANIFEST_DIR", &package).output().unwrap();

    let printed = String::from_utf8(output.stdout).unwrap();
    assert!(printed.contains(moved.path().join("course/Cargo.toml").to_str().unwrap()), "{printed}");
}

/// Simulates Paxos with 100 clients, and returns a function that formats a measure of that run.
///
/// The proposer and its only acceptor are 1 ms apart. 89 clients are 5 ms from the proposer, 9 are 20 ms from it,
/// `c99` is 50 ms from it, and `c100` 80 ms. `more` is added to the topology.
fn measures_of_paxos(limit: &str, more: &str) -> impl Fn(&str) -> String + use<> {
    let clients =
        |first: u32, last: u32| (first..=last).map(|number| format!("c{number}")).collect::<Vec<_>>();
    let experiment = format!(
        "limit = '{limit}'
        roles = {{ proposers = 1, acceptors = 1, learners = 0, values = {values:?} }}
        [placement.hosts]
        home = ['p1']
        near = ['a1']
        paris = {paris:?}
        rome = {rome:?}
        tokyo = ['c99']
        sydney = ['c100']
        [topology]
        kind = 'custom'
        links = [
            {{ link = 'home-s1' }}, {{ link = 'near-s1', delay = '1ms' }}, {{ link = 'paris-s1', delay = '5ms' }},
            {{ link = 'rome-s1', delay = '20ms' }}, {{ link = 'tokyo-s1', delay = '50ms' }},
            {{ link = 'sydney-s1', delay = '80ms' }},
        ]
        {more}",
        values = ["v"; 100],
        paris = clients(1, 89),
        rome = clients(90, 98),
    );
    let file = tempfile::NamedTempFile::with_suffix(".toml").unwrap();
    fs::write(&file, experiment).unwrap();

    let mut paxos = Command::new(simnet::test_kit::cargo_build(&["-p", "lab-paxos"]));
    let output = paxos
        .args(["run", "--json", "--transport", "datagram", "--experiment"])
        .arg(file.path())
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    let line = String::from_utf8(output.stdout).unwrap();
    let all = measures::with_counters(&outcome::parse(&line).unwrap(), &links::counts(&line).unwrap());
    move |name| {
        let measured = measures::find(&all, "the test", name).unwrap();
        measured.unit.show(measured.number)
    }
}

#[test]
fn each_general_measure_agrees_with_a_hand_calculation() {
    let measure = measures_of_paxos("1s", "");
    for (name, expected) in [
        // The first requests also wait for both phases, which take 4 ms. Later ones take one round trip.
        ("Asked to Answered", "14ms"),
        ("Asked to Answered p90", "40ms"),
        ("Asked to Answered p99", "100ms"),
        ("Asked to Answered longest", "160ms"),
        ("Asked to Answered of c99", "100ms"),
        ("Asked to Answered at rome p99", "40ms"),
        // No answer arrives between 40 and 100 ms, nor between 100 and 160 ms.
        ("silence", "60ms"),
        ("last Answered", "160ms"),
        ("end", "160ms"),
        ("throughput", "625"),
        // There are 100 each of Request and Chosen, and one each of Prepare, Promise, Accept and Accepted.
        ("messages", "204"),
        ("Prepare messages", "1"),
        // Each has 1 byte for its type. A value has 2 bytes, a ballot 2, and a promise 1 for having no proposal.
        ("bytes", &(200 * 3 + 3 + 4 + 5 + 5).to_string()),
        // Each packet has 66 bytes of headers.
        ("paris>s1 bytes", &(89 * (3 + 66)).to_string()),
        ("paris>s1 drops", "0"),
        ("decided", "1"),
    ] {
        assert_eq!(measure(name), expected, "{name}");
    }
}

#[test]
fn drops_are_the_packets_that_find_the_queue_full() {
    // Of 89 simultaneous requests, the link transmits 1 and queues 10. The run ends before any client retries.
    let measure = measures_of_paxos("200ms", "rate = '10mbit'\nqueues = { paris-s1 = 10 }");
    assert_eq!(measure("paris>s1 drops"), "78");
}
