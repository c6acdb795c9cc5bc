//! Tests of the `mapreduce` program. They are not graded.

#[path = "../src/runner/counts.rs"]
mod counts;
#[allow(dead_code, reason = "the tests of the command cover the other methods")]
#[path = "../src/runner/progress.rs"]
mod progress;

use mapreduce::{Output, Roles, Task};
use serde_json::json;
use simnet::lab::Setup;
use simnet::lab::hand_calculation::{FIVE_MS, assert_latencies, simulate};
use simnet::test_kit::Program;
use std::collections::BTreeMap;
use std::fs;
use std::process::Command;
use tempfile::TempDir;

const PROGRAM: &str = env!("CARGO_BIN_EXE_mapreduce");

#[test]
fn program_conforms() {
    simnet::lab::conformance::check::<Roles>("17-mapreduce", PROGRAM, env!("CARGO_TARGET_TMPDIR"));
}

/// A directory with input files, in which the program runs.
struct Workspace(TempDir);

impl Workspace {
    fn with(files: &[(&str, &[u8])]) -> Self {
        let directory = tempfile::tempdir().unwrap();
        fs::create_dir(directory.path().join("tmp")).unwrap();
        for (name, bytes) in files {
            fs::write(directory.path().join(name), bytes).unwrap();
        }
        Workspace(directory)
    }

    fn count(&self, arguments: &str) -> Program {
        self.start("count", arguments)
    }

    fn start(&self, subcommand: &str, arguments: &str) -> Program {
        let mut command = Command::new(PROGRAM);
        command.arg(subcommand).args(arguments.split_whitespace());
        Program::start(command.current_dir(self.0.path()).env("TMPDIR", self.0.path().join("tmp")))
    }

    fn read(&self, name: &str) -> Option<String> {
        fs::read_to_string(self.0.path().join(name)).ok()
    }

    fn temporary_files(&self) -> usize {
        fs::read_dir(self.0.path().join("tmp")).unwrap().count()
    }
}

/// Returns a text of 40,000 lines, and its counts.
fn book() -> (String, String) {
    let mut text = String::new();
    let mut counts: BTreeMap<String, u64> = BTreeMap::new();
    for line in 0..40_000_u64 {
        let words = [format!("a{}", line % 7), format!("b{}", line * line % 5_003)];
        text += &format!("{}\n", words.join(" "));
        for word in words {
            *counts.entry(word).or_default() += 1;
        }
    }
    (text, counts.iter().map(|(word, count)| format!("{word} {count}\n")).collect())
}

/// With real processes, the kill may come after the worker's output has been fetched. Part D's tests force a recomputation.
#[test]
fn count_survives_a_killed_worker() {
    let (text, expected) = book();
    let workspace = Workspace::with(&[("book", text.as_bytes())]);
    workspace.count("book --output counts --kill").expect_exit_with(0, "killed w");
    assert_eq!(workspace.read("counts").as_ref(), Some(&expected));
    assert_eq!(workspace.temporary_files(), 0);

    workspace.count("book --output sequential --sequential").expect_exit(0);
    assert_eq!(workspace.read("sequential"), Some(expected));
}

/// Each expected output comes from a sequential program that shares no code with the lab.
#[test]
fn each_job_equals_a_sequential_program_although_a_worker_is_killed() {
    let (book, _) = book();
    let files = [
        ("note", "a3 only\there\n\nb4  \\n \"b49\""),
        ("empty", ""),
        ("book", &book),
        ("last", "b49 only\n"),
    ];
    let workspace = Workspace::with(&files.map(|(name, text)| (name, text.as_bytes())));

    let mut counts: BTreeMap<&str, u64> = BTreeMap::new();
    let mut index: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    let mut matches = BTreeMap::new();
    for (name, text) in files {
        for word in text.split_whitespace() {
            *counts.entry(word).or_default() += 1;
            let names = index.entry(word).or_default();
            names.push(name);
            names.dedup();
        }
        for (number, line) in (1..).zip(text.lines()).filter(|(_, line)| line.contains("b49")) {
            matches.insert(format!("{name}:{number:06}"), line);
        }
    }
    let jobs: [(&str, String); 3] = [
        ("word-count", counts.iter().map(|(word, count)| format!("{word}\t{count}\n")).collect()),
        ("index", index.iter().map(|(word, names)| format!("{word}\t{}\n", names.join(","))).collect()),
        ("grep --pattern b49", matches.iter().map(|(place, line)| format!("{place}\t{line}\n")).collect()),
    ];

    for (job, expected) in jobs {
        let arguments = format!("{job} note empty book last --output result");
        workspace.start("job", &format!("{arguments} --kill")).expect_exit_with(0, "killed w");
        assert_eq!(workspace.read("result").as_ref(), Some(&expected), "{job}");
        workspace.start("job", &format!("{arguments} --sequential")).expect_exit(0);
        assert_eq!(workspace.read("result"), Some(expected), "{job}");
    }
    assert_eq!(workspace.temporary_files(), 0);
    workspace.start("job", "grep note --output result").expect_exit_with(2, "--pattern");
    workspace
        .start("job", "index note --output result --pattern a")
        .expect_exit_with(2, "only to the job grep");
}

#[test]
fn count_accepts_any_line_ending_and_encoding() {
    let long_file = format!("x\n{}", "cr\r".repeat(400_000));
    let workspace = Workspace::with(&[
        ("crlf", b"one two\r\ntwo\r\n"),
        ("bom", b"\xef\xbb\xbfone\ntwo"),
        ("utf16", b"\xff\xfeo\0n\0e\0"),
        ("empty", b""),
        // This would be a single line above the limit if a lone CR did not end a line.
        ("cr", long_file.as_bytes()),
    ]);
    let mut count = workspace.count("crlf bom utf16 empty cr --output counts");
    count.expect_exit(0);
    assert_eq!(workspace.read("counts").unwrap(), "cr 400000\none 3\ntwo 3\nx 1\n");

    workspace.count("empty --output counts --workers 1").expect_exit(0);
    assert_eq!(workspace.read("counts").unwrap(), "");
}

#[test]
fn count_refuses_bad_input_before_it_starts() {
    let long_line = format!("short\r\n{}", "x".repeat(1_000_001));
    let workspace = Workspace::with(&[
        ("good", b"word"),
        ("long", long_line.as_bytes()),
        ("latin1", b"one\ncaf\xe9 caf\xe8"),
        ("surrogate", b"\xff\xfeo\0\0\xd8n\0"),
        ("truncated", b"\xff\xfeo\0n"),
    ]);
    fs::File::create(workspace.0.path().join("huge")).unwrap().set_len(250_000_000).unwrap();
    let cases = [
        ("good missing --output counts", "could not read missing"),
        ("good latin1 --output counts", "latin1: line 2 has the byte 0xe9, which is not UTF-8"),
        ("good surrogate --output counts", "surrogate: it is not valid UTF-16"),
        ("good truncated --output counts", "truncated: it is not valid UTF-16"),
        ("good tmp --output counts", "tmp is a directory"),
        ("good long --output counts", "line 2 of long has 1000001 bytes, but the limit is 1000000"),
        ("good huge --output counts", "the input has 250000004 bytes, but the limit is 250000000"),
        ("good --output ./good", "is also an input"),
        ("good --output missing/counts", "could not write missing/counts"),
        ("good --output counts --kill --workers 1", "--kill needs at least 2 workers"),
    ];
    for (arguments, error) in cases {
        let mut count = workspace.count(arguments);
        count.expect_exit_with(2, error);
        assert!(!count.log().contains("is process"), "{arguments}: {}", count.log());
        assert_eq!(workspace.read("counts"), None, "{arguments}");
    }
    assert_eq!(workspace.read("good").unwrap(), "word");
}

#[test]
fn count_refuses_the_output_of_a_wrong_solution() {
    let check = |files: [&str; 2], words| {
        let files = files.map(str::to_owned);
        counts::check(&counts::parse(&files)?, words)
    };
    let error = |files, words| check(files, words).unwrap_err().to_string();

    check(["a 1\nc 2\n", "b 3\n"], 6).unwrap();
    assert!(error(["a 1\nc 2\n", "a 3\n"], 6).contains("the word `a` has several counts"));
    assert!(error(["a 1\n", "b 3\n"], 6).contains("add up to 4, but the job's counter is 6"));
    assert!(error(["a 1\n", "b\n"], 6).contains("`b` is not a word and a count"));
}

#[test]
fn count_gives_up_after_20_executions_per_task() {
    let mut progress = progress::Progress::new(2, 1);
    for _ in 0..=60 {
        assert!(!progress.is_looping());
        progress.record(Output::Started { task: Task::Map(0), is_local: false });
    }
    assert!(progress.is_looping());
}

#[test]
fn roles_with_too_many_copies_of_the_input_are_refused() {
    let check = |workers: u32| {
        let keys = json!({"workers": workers, "replicas": 200, "maps": 100, "words": 100_000});
        serde_json::from_value::<Roles>(keys).unwrap().check()
    };
    assert_eq!(check(10), Ok(()));
    assert!(check(11).unwrap_err().contains("maps × words × replicas"));
}

#[test]
fn measured_job_takes_thirteen_messages_if_its_tasks_take_no_time() {
    // The map phase is Ask, Assign, Done and Release. The reduce phase is Ask, Assign, Fetch, Fetched, Append, Length,
    // Rename, Renamed and Done.
    let roles = "[roles]\nworkers = 2\nmaps = 2\nreduces = 2\nreplicas = 2\nblock_bytes = 100000";
    let report = simulate(
        env!("CARGO_BIN_EXE_mapreduce"),
        &format!("{roles}\nmap_time = '0ms'\nreduce_time = '0ms'{FIVE_MS}"),
    );
    assert_latencies(&report, &[]);
    assert_eq!(report.outcome["job_time_us"], 13 * 5_000);
}
