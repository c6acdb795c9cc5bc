//! `cargo course watch`: a red test turns green under the student's hands, and nothing is left when it ends.
#![cfg(unix)]
#![allow(clippy::disallowed_methods, reason = "the test waits for a program while it writes")]

use crate::fixture;
use crate::fixture::{Fixture, course_in};
use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::thread;
use std::time::Duration;
use tempfile::TempDir;

/// Longer than any step here takes; a test that comes to it fails.
const BOUND: Duration = Duration::from_secs(60);

/// A student's workspace, and the watch that runs in it.
struct Student {
    _place: TempDir,
    root: PathBuf,
    watch: Child,
    keyboard: ChildStdin,
    screen: Receiver<String>,
}

impl Student {
    fn new(arguments: &[&str], port: Option<u16>) -> Self {
        let place = tempfile::tempdir().unwrap();
        let root = place.path().join("my-labs");
        Fixture::new().course(&["starter", root.to_str().unwrap()]).expect(0, &[]);
        let mut command = fixture::command(&root, &[&["watch", "01"], arguments].concat());
        command.envs(port.map(|port| ("TEST_PORT", port.to_string())));
        let mut watch =
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
        let (lines, screen) = channel();
        let stdout = BufReader::new(watch.stdout.take().unwrap());
        thread::spawn(move || stdout.lines().map_while(Result::ok).try_for_each(|line| lines.send(line)));
        let keyboard = watch.stdin.take().unwrap();
        Student { _place: place, root, watch, keyboard, screen }
    }

    /// The screen from now on up to a line that has this text.
    #[track_caller]
    fn sees(&self, text: &str) -> String {
        let mut seen = String::new();
        loop {
            match self.screen.recv_timeout(BOUND) {
                Ok(line) => seen.push_str(&(line + "\n")),
                Err(why) => panic!("expected {text:?} ({why}) after:\n{seen}"),
            }
            if seen.lines().last().is_some_and(|line| line.contains(text)) {
                return seen;
            }
        }
    }

    fn types(&mut self, line: &str) {
        writeln!(self.keyboard, "{line}").unwrap();
    }

    /// Replaces a task's `todo!`, or what was written in its place.
    #[track_caller]
    fn writes(&self, from: &str, to: &str) {
        let path = self.root.join("01-counter/src/counter.rs");
        let text = fs::read_to_string(&path).unwrap();
        assert!(text.contains(from), "no {from:?} in:\n{text}");
        fs::write(path, text.replace(from, to)).unwrap();
    }

    /// Ends the watch as a terminal's Ctrl-C does.
    fn interrupts(&self) {
        let pid = self.watch.id().to_string();
        assert!(Command::new("kill").args(["-INT", &pid]).status().unwrap().success());
    }

    /// The exit status, once the watch has ended.
    fn ends(&mut self) -> Option<i32> {
        // Its standard output is closed when it has ended.
        loop {
            match self.screen.recv_timeout(BOUND) {
                Ok(_) => {}
                Err(RecvTimeoutError::Disconnected) => return self.watch.wait().unwrap().code(),
                Err(RecvTimeoutError::Timeout) => panic!("the watch goes on"),
            }
        }
    }
}

impl Drop for Student {
    fn drop(&mut self) {
        // It ends what it has started when it is told to end. After a test that passed it is gone already.
        let _ = Command::new("kill").arg(self.watch.id().to_string()).stderr(Stdio::null()).status();
        let _ = self.watch.wait();
    }
}

const COUNT: &str = "todo!(\"Part A: count a step\")";

#[test]
fn red_test_turns_green_and_the_next_one_is_shown() {
    let mut student = Student::new(&[], None);
    let screen = student.sees("h: a hint");
    for text in [
        "Lab 01: A counter\n[###.................] 1/6 points   A 1/2  B 0/1\n",
        "part_a_counts_every_step  Part A, 2 points\n  A pass proves: Each step counts once, whatever the seed.\n",
        "write: count a step\n  01-counter/src/counter.rs:15, in `step`\n  Counts a step and gives the sum.\n",
        "test: 01-counter/tests/part_a_counting.rs\nread: 01-counter/README.md:6, \"Part A\"\n",
    ] {
        assert!(screen.contains(text), "no {text:?} in:\n{screen}");
    }
    assert!(!screen.contains("hint 1"), "nobody has asked:\n{screen}");
    for (step, text) in
        [(1, "A step is one more."), (2, "The field is `steps`."), (3, "Add 1, and return the sum.")]
    {
        student.types("h");
        let screen = student.sees("h: a hint");
        assert!(screen.contains(&format!("hint {step} of 3\n  {text}\n")), "{screen}");
    }

    student.writes(COUNT, "self.steps += 2; self.steps");
    let screen = student.sees("h: a hint");
    for text in [
        "rule broken: a step counts once\n  expected: 1\n  got: 2\n  seed: 1 (tried 2 of 20)\n",
        "look at: count a step\n  01-counter/src/counter.rs:14, in `step`\n",
        "hint 1 of 3\n  A step is one more.\n",
    ] {
        assert!(screen.contains(text), "no {text:?} in:\n{screen}");
    }
    assert!(!screen.contains("hint 2"), "it says something else now, and nobody has asked:\n{screen}");
    student.types("h");
    let screen = student.sees("h: a hint");
    let second = "hint 2 of 3\n  Is it this, which breaks the same rule?\n  a step counts twice\n";
    assert!(screen.contains(second), "{screen}");

    student.writes("self.steps += 2; self.steps", "self.steps += 1; self.step");
    let screen = student.sees("h: a hint");
    assert!(screen.contains("01-counter does not build, so no test ran:\n\nerror[E0615]"), "{screen}");

    student.writes("self.steps += 1; self.step", "self.steps += 1; self.steps");
    let screen = student.sees("h: a hint");
    for text in [
        "  green now: part_a_counts_every_step\n",
        "part_b_undo_is_exact  Part B, 3 points\n",
        "write: take a step back\n",
    ] {
        assert!(screen.contains(text), "no {text:?} in:\n{screen}");
    }
    assert!(!screen.contains("hint 1"), "these were for another test:\n{screen}");

    student.writes("todo!(\"Part B: take a step back\")", "self.steps -= 1");
    student.sees("all 6 points; next: cargo course run 01");
    student.types("q");
    assert_eq!(student.ends(), Some(0));
    // What it has seen, the other commands know.
    course_in(&student.root, &["progress"])
        .expect(0, &["01-counter       [####################]    6/6    A 2/2  B 1/1\n"]);
}

#[test]
fn hints_of_another_task_are_closed() {
    let mut student = Student::new(&["--part", "b"], None);
    let screen = student.sees("h: a hint");
    assert!(screen.contains("write: count a step\n"), "{screen}");
    for _ in 0..3 {
        student.types("h");
        student.sees("h: a hint");
    }
    student.writes(COUNT, "self.steps += 1; self.steps");
    // It is the same test, and stops at the next task.
    let screen = student.sees("h: a hint");
    assert!(screen.contains("write: take a step back\n") && !screen.contains("hint 1"), "{screen}");
}

#[test]
fn green_tests_run_again_after_the_red_part() {
    let mut student = Student::new(&[], None);
    student.sees("h: a hint");
    student.writes(COUNT, "self.steps += 1; self.steps");
    let screen = student.sees("h: a hint");
    assert!(screen.contains("A 2/2  B 0/1\n  green now: part_a_counts_every_step\n\n"), "{screen}");

    student.writes("self.steps += 1; self.steps", "self.steps += 2; self.steps");
    // The answer about Part B comes first.
    let screen = student.sees("h: a hint");
    assert!(
        screen.contains("A 2/2  B 0/1\n  from an earlier run: Part A; running again now\n\npart_b_"),
        "{screen}"
    );
    let screen = student.sees("h: a hint");
    assert!(screen.contains("A 1/2  B 0/1\n  red again: part_a_counts_every_step\n\npart_a_"), "{screen}");
    student.types("q");
    assert_eq!(student.ends(), Some(0));
}

/// Student code that hangs, and holds a connection to the test as long as it lives.
pub const HANGS: &str = "{
    let port: u16 = std::env::var(\"TEST_PORT\").unwrap().parse().unwrap();
    let _connection = std::net::TcpStream::connect((\"127.0.0.1\", port)).unwrap();
    loop { std::thread::park() }
}";

/// Waits until the hanging code has connected.
pub fn connected(listener: &TcpListener) -> TcpStream {
    let (sender, receiver) = channel();
    let listener = listener.try_clone().unwrap();
    thread::spawn(move || sender.send(listener.accept().unwrap().0));
    let stream = receiver.recv_timeout(BOUND).expect("the student's code runs");
    stream.set_read_timeout(Some(BOUND)).unwrap();
    stream
}

/// Waits until the process at the other end has gone.
#[track_caller]
pub fn assert_gone(mut stream: TcpStream) {
    match stream.read(&mut [0]) {
        Ok(0) => {}
        Err(error) if error.kind() == std::io::ErrorKind::ConnectionReset => {}
        other => panic!("the student's code still runs: {other:?}"),
    }
}

#[test]
fn save_ends_tests_that_hang_and_ctrl_c_leaves_nothing_running() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let mut student = Student::new(&[], Some(listener.local_addr().unwrap().port()));
    student.sees("h: a hint");
    student.writes(COUNT, HANGS);
    let hanging = connected(&listener);
    student.writes(HANGS, "self.steps += 1; self.steps");
    student.sees("green now: part_a_counts_every_step");
    assert_gone(hanging);

    student.writes("self.steps += 1; self.steps", HANGS);
    let hanging = connected(&listener);
    student.interrupts();
    assert_eq!(student.ends(), Some(130));
    assert_gone(hanging);
}

#[test]
fn files_are_looked_at_where_the_system_tells_nothing() {
    let student = Student::new(&["--poll", "--hint=1", "--part", "a"], None);
    assert!(student.sees("h: a hint").contains("hint 1 of 3\n  A step is one more.\n"));
    student.writes(COUNT, "self.steps += 1; self.steps");
    student.sees("Part A is green; next: cargo course watch 01");
}

#[test]
fn wrong_part_and_wrong_number_of_steps_are_refused() {
    let course = Fixture::new();
    course
        .course(&["watch", "01", "--part", "z"])
        .expect_wrong_use(&["read --part z, expected one of: a, b"]);
    course.course(&["watch", "01", "--hint=4"]).expect_wrong_use(&["4 is not in 0..=3"]);
    assert!(!Path::new(&course.path("target")).exists(), "nothing was built");
}
