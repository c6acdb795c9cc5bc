//! Tests that a fault of the grading machine never becomes a score. The faults are signals to processes of the test's
//! own grading run.

use super::{Class, FILE, require_sandbox, results_without_times};
use crate::fixture::{self, CommandOutput};
use rustix::process::{Pid, Signal, kill_process};
use simnet::test_kit::Program;
use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::Stdio;
use std::sync::mpsc;
use std::time::Duration;

/// Statements with which a submission waits for [`release`], in a thread with the name that [`is_waiting`] looks for.
const WAIT: &str = r#"
    let wait = || {
        while !std::path::Path::new("/tmp/released").exists() {
            std::thread::sleep(std::time::Duration::from_millis(5));
        }
    };
    std::thread::Builder::new().name("waiting".into()).spawn(wait).unwrap().join().unwrap();"#;

/// Statements with which a submission runs its test again in a child process, and fails if the child does.
const RUN_CHILD: &str = r#"
    let arguments: Vec<String> = std::env::args().collect();
    let mut child = std::process::Command::new(&arguments[0]);
    assert!(child.args(&arguments[1..]).env("IS_CHILD", "1").status().unwrap().success());"#;

/// An item that keeps the compiler busy for long enough to be seen.
const SLOW: &str = "pub const SLOW: u32 = { let mut n = 0; while n < 300_000 { n += 1; } n };";

/// Returns the IDs of all descendants of the process `pid`.
fn descendants(pid: i32) -> Vec<i32> {
    let mut found = Vec::new();
    for thread in fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten() {
        let children = fs::read_to_string(thread.path().join("children")).unwrap_or_default();
        for child in children.split_whitespace().flat_map(str::parse) {
            found.push(child);
            found.extend(descendants(child));
        }
    }
    found
}

/// Whether `pid` is a compiler in the sandbox, and the submission contains `SLOW`.
fn compiles_slow_submission(pid: i32) -> bool {
    let name = fs::read_to_string(format!("/proc/{pid}/comm")).unwrap_or_default();
    let source = fs::read_to_string(format!("/proc/{pid}/root/course/{FILE}")).unwrap_or_default();
    name == "rustc\n" && source.contains("SLOW")
}

/// Whether `pid` is a test that is executing [`WAIT`].
fn is_waiting(pid: i32) -> bool {
    let mut threads = fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
    threads.any(|thread| fs::read_to_string(thread.path().join("comm")).is_ok_and(|name| name == "waiting\n"))
}

/// Returns a number from `/proc/PID/status`.
fn status(pid: i32, key: &str) -> i32 {
    let text = fs::read_to_string(format!("/proc/{pid}/status")).unwrap();
    text.lines().find_map(|line| line.strip_prefix(key)).unwrap().trim().parse().unwrap()
}

/// Waits until the sandbox's outer process has sampled the process `pid`. It sleeps once between two samples.
fn await_samples(pid: i32) {
    let mut outer = pid;
    while !fs::read_to_string(format!("/proc/{outer}/cmdline")).unwrap().contains("confined-outer") {
        outer = status(outer, "PPid:");
    }
    let sleeps = status(outer, "voluntary_ctxt_switches:");
    while status(outer, "voluntary_ctxt_switches:") < sleeps + 10 {
        pause(5);
    }
}

/// Ends the [`WAIT`] of the process `pid`, unless it has already exited.
fn release(pid: i32) {
    let _ = fs::write(format!("/proc/{pid}/root/tmp/released"), "");
}

/// Releases the process `pid` if it is executing [`WAIT`].
fn release_if_waiting(pid: i32) {
    if is_waiting(pid) {
        release(pid);
    }
}

/// Kills the process `pid`, unless it has already exited.
fn kill(pid: i32) {
    let _ = kill_process(Pid::from_raw(pid).expect("a process ID"), Signal::KILL);
}

#[allow(clippy::disallowed_methods, reason = "the grader runs in real time")]
fn pause(millis: u64) {
    std::thread::sleep(Duration::from_millis(millis));
}

impl Class {
    /// Grades the class with generous time limits, and keeps calling `disturb` with each process of that run.
    fn grade_disturbed(&self, disturb: impl FnMut(i32)) -> CommandOutput {
        let class = self.path("class");
        let results = self.path("results");
        let arguments = ["grade", &class, "--out", &results, "--lab", "1", "--jobs", "1", "--limit", "60"];
        self.run_disturbed(&arguments, disturb)
    }

    /// Grades the class, kills the first process that executes [`WAIT`], and releases all others.
    fn grade_and_kill_first_waiting_process(&self) -> CommandOutput {
        let mut killed = None;
        let result = self.grade_disturbed(|pid| {
            if killed == Some(pid) || !is_waiting(pid) {
                return;
            }
            if killed.is_none() {
                await_samples(pid);
                kill(pid);
                killed = Some(pid);
            } else {
                release(pid);
            }
        });
        result.expect(0, &[]);
        assert!(killed.is_some(), "no process has waited:\n{}", result.stderr);
        result
    }

    /// Runs the tool, and keeps calling `disturb` with each process that it starts.
    fn run_disturbed(&self, arguments: &[&str], mut disturb: impl FnMut(i32)) -> CommandOutput {
        let mut command = fixture::command(self.course.root(), arguments);
        command.stdout(File::create(self.path("stdout")).unwrap());
        command.stderr(File::create(self.path("stderr")).unwrap());
        let mut grader = command.spawn().unwrap();
        while grader.try_wait().unwrap().is_none() {
            for pid in descendants(grader.id().cast_signed()) {
                disturb(pid);
            }
            pause(5);
        }
        CommandOutput {
            status: grader.wait().unwrap().code().unwrap_or(-1),
            stdout: fs::read_to_string(self.path("stdout")).unwrap(),
            stderr: fs::read_to_string(self.path("stderr")).unwrap(),
        }
    }
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn a_compiler_that_is_always_killed_leaves_no_score_until_the_command_is_repeated() {
    require_sandbox();
    let class = Class::new();
    let right = class.course.read(FILE);
    class.submit("ada_1001_51_counter.rs", &right);
    class.submit("ben_1002_52_counter.rs", &format!("{right}\n{SLOW}\n"));

    let result = class.grade_disturbed(|pid| {
        if compiles_slow_submission(pid) {
            kill(pid);
        }
    });
    result.expect(3, &["not graded: the compiler did not finish", "1 submission of lab 01"]);
    assert_eq!(class.points()["ben_1002"], "");
    for file in ["tests.csv", "junit.xml"] {
        assert!(class.result(file).contains("ada") && !class.result(file).contains("ben"), "{file}");
    }
    let files: Vec<_> = fs::read_dir(class.path("results/students/ben_1002")).unwrap().flatten().collect();
    assert!(files.len() == 1 && files[0].file_name() == "not-graded.json", "{files:?}");

    class.grade(&["--lab", "1", "--limit", "60"]).expect(0, &["2 submissions"]);
    class.expect_points(&[("ada_1001", 6), ("ben_1002", 6)]);
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn a_failed_regrade_keeps_the_old_result_but_does_not_export_it() {
    require_sandbox();
    let class = Class::new();
    let right = class.course.read(FILE);
    class.submit("ada_1001_51_counter.rs", &right);
    class.submit("ben_1002_52_counter.rs", &right);
    class.grade(&["--lab", "1", "--limit", "60"]).expect(0, &["2 submissions"]);
    let old_result = class.result("students/ben_1002/marks.json");

    class.submit("ben_1002_52_counter.rs", &format!("{right}\n{SLOW}\n"));
    let result = class.grade_disturbed(|pid| {
        if compiles_slow_submission(pid) {
            kill(pid);
        }
    });

    result.expect(3, &["not graded: the compiler did not finish"]);
    assert_eq!(class.result("students/ben_1002/marks.json"), old_result);
    assert!(!Path::new(&class.path("results/students/ben_1002/index.html")).exists());
    assert_eq!(class.totals(), ["ada_1001: 6"]);
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn a_killed_compiler_or_an_unreadable_upload_leaves_no_interview_sheet_until_the_command_is_repeated() {
    require_sandbox();
    let class = Class::new();
    class.submit(&format!("ada/{FILE}"), &format!("{}\n{SLOW}\n", class.course.read(FILE)));
    let submissions = class.path("class");
    let results = class.path("results");
    let arguments = ["interview", &submissions, "--out", &results, "--jobs", "1"];
    class.submit(&format!("ben/{FILE}"), &class.course.read(FILE));
    let second_upload = std::path::PathBuf::from(class.path("class/ben"));

    let result = class.run_disturbed(&arguments, |pid| {
        if compiles_slow_submission(pid) {
            // The tool has listed this upload, but has not read it yet.
            if second_upload.exists() {
                fs::remove_dir_all(&second_upload).unwrap();
            }
            kill(pid);
        }
    });
    result.expect(3, &["ada has no sheet: the compiler did not finish", "ben has no sheet: cannot read ben"]);
    assert!(!class.result("answers.html").contains("ada"));

    class.course.course(&arguments).expect(0, &[]);
    assert!(class.result("answers.html").contains("an undone step leaves no trace"));
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn a_killed_test_is_retried() {
    require_sandbox();
    let class = Class::new();
    class.submit(&format!("ada/{FILE}"), &class.solution_with_prefix(WAIT));

    let result = class.grade_and_kill_first_waiting_process();
    assert!(result.stderr.contains("Retrying ada"), "{}", result.stderr);
    class.expect_points(&[("ada", 6)]);
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn a_test_whose_child_process_is_killed_is_not_charged() {
    require_sandbox();
    let class = Class::new();
    let statements =
        format!("if std::env::var_os(\"IS_CHILD\").is_some() {{ {WAIT} }} else {{ {RUN_CHILD} }}");
    class.submit(&format!("ada/{FILE}"), &class.solution_with_prefix(&statements));

    class.grade_and_kill_first_waiting_process();
    class.expect_points(&[("ada", 6)]);
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn a_submission_cannot_pass_its_own_errors_off_as_faults() {
    require_sandbox();
    let class = Class::new();
    let message = "\"killed by SIGKILL: No space left on device\"";
    class.submit(
        &format!("compiles/{FILE}"),
        &class.solution_with_body(&format!("compile_error!({message})")),
    );
    class.submit(&format!("panics/{FILE}"), &class.solution_with_body(&format!("panic!({message})")));
    for _ in 0..2 {
        class.grade(&["--lab", "1"]).expect(0, &["2 submissions"]);
        class.expect_one_point_each();
    }
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn interrupted_grading_resumes_with_the_same_results() {
    require_sandbox();
    let class = Class::new();
    for number in 1..=3 {
        class.submit(&format!("{number}-right/{FILE}"), &class.course.read(FILE));
        // The first run cannot get past `2-wrong`, because nothing releases it.
        let prefix = if number == 2 { WAIT } else { "" };
        let wrong = class.changed("self.steps += 1;", &format!("{prefix} self.steps += {};", number + 1));
        class.submit(&format!("{number}-wrong/{FILE}"), &wrong);
    }
    let submissions = class.path("class");
    let results = class.path("results");
    let arguments = ["grade", &submissions, "--out", &results, "--lab", "1", "--jobs", "1", "--limit", "60"];
    let mut killed = Program::start(&mut fixture::command(class.course.root(), &arguments));
    killed.stderr.wait_for("Graded 2-right");
    killed.child.stop();
    class.await_locks_of_killed_run(&results);
    // The kill only sometimes interrupts a write, which leaves a file like these.
    for file in [".71-8.tmp", "students/2-wrong/.71-9.tmp"] {
        fs::write(Path::new(&results).join(file), "{").unwrap();
    }

    let resumed = class.run_disturbed(&arguments, release_if_waiting);
    resumed.expect(0, &["6 submissions"]);
    let count =
        |word: &str| resumed.stderr.lines().filter(|line| line.trim_start().starts_with(word)).count();
    assert_eq!((count("Cached"), count("Graded")), (3, 3), "{}", resumed.stderr);
    let interrupted = results_without_times(Path::new(&results));
    fs::remove_dir_all(&results).unwrap();
    class.run_disturbed(&arguments, release_if_waiting).expect(0, &["6 submissions"]);
    assert_eq!(results_without_times(Path::new(&results)), interrupted);
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn regrade_that_is_stopped_while_it_reads_changes_nothing() {
    require_sandbox();
    let class = Class::new();
    class.submit(&format!("ada/{FILE}"), &class.course.read(FILE));
    class.grade(&[]).expect(0, &[]);
    let grades = class.result("grades.csv");
    class.submit(&format!("ada/{FILE}"), &class.changed("+= 1", "+= 2"));
    // The progress lines overflow the pipe, so the run cannot finish reading until this test drains it.
    for number in 0..600 {
        class.submit(&format!("ben{number:0200}/{FILE}"), "");
    }

    let arguments = ["grade", &class.path("class"), "--out", &class.path("results"), "--lab", "1"];
    let mut grader =
        fixture::command(class.course.root(), &arguments).stderr(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(grader.stderr.take().unwrap()).lines().map(Result::unwrap);
    assert!(lines.any(|line| line.contains("Reading ben")));
    grader.kill().unwrap();
    grader.wait().unwrap();

    assert_eq!(class.result("grades.csv"), grades);
    assert_eq!(fs::read_dir(class.path("results/students")).unwrap().count(), 1);
    assert!(!Path::new(&class.path("results/students/ada/not-graded.json")).exists());
}

#[test]
fn sandbox_does_not_start_without_its_grader() {
    for role in ["confined-outer", "confined-inner"] {
        let (reader, mut writer) = std::io::pipe().unwrap();
        drop(reader);
        // A child of another test may hold the reader until it calls `exec`. Writing fails only after that.
        std::io::copy(&mut std::io::repeat(0), &mut writer).unwrap_err();

        // The sandbox looks for its grader before it needs a configuration.
        let mut sandbox = std::process::Command::new(env!("CARGO_BIN_EXE_course"));
        let output = sandbox.arg(role).stdout(writer).output().unwrap();

        assert_eq!(String::from_utf8_lossy(&output.stderr), "the grader has ended\n");
        assert_eq!(output.status.code(), Some(125));
    }
}

#[test]
fn early_interruption_says_that_the_old_results_stand() {
    let class = Class::new();
    class.submit(&format!("ada/{FILE}"), &class.course.read(FILE));
    fs::create_dir_all(class.path("results/students")).unwrap();
    // The run waits for its seeds, because their file is a pipe.
    fixture::shell(class.folder.path(), "mkfifo seeds").expect(0, &[]);
    let seeds = class.path("seeds");
    let arguments = ["grade", &class.path("class"), "--out", &class.path("results"), "--seeds", &seeds];
    let mut grader = Program::start(&mut fixture::command(class.course.root(), &arguments));
    // Opening a pipe blocks until it has a reader, which never happens if the run exits early.
    let (sender, opened) = mpsc::channel();
    #[allow(clippy::disallowed_methods, reason = "opening a FIFO has no timeout of its own")]
    std::thread::spawn(move || sender.send(File::create(seeds)));
    let _writer =
        opened.recv_timeout(Duration::from_secs(60)).expect("`grade` should open its seeds").unwrap();

    grader.signal("INT");

    grader.expect_exit_with(130, "still stand");
}
