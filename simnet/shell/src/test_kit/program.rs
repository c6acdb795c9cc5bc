//! A child process whose output a test reads line by line.

use super::{POLL_INTERVAL, TIMEOUT, crashes, explain_lack_of_descriptors, poll};
use crate::ChildGuard;
use crate::WAIT_NOTICE;
use std::io::{BufRead, BufReader, Read, Write};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// How many of a program's last lines a failure message shows.
const SHOWN_LINES: usize = 60;
/// How many characters of each line a failure message shows.
const SHOWN_WIDTH: usize = 400;

/// The variables with which a user changes the colors or the layout of a program's output, even in a pipe.
const TERMINAL_VARIABLES: [&str; 6] =
    ["CLICOLOR", "CLICOLOR_FORCE", "COLUMNS", "FORCE_COLOR", "LINES", "PYTHON_COLORS"];

/// Keeps the user's [`TERMINAL_VARIABLES`] from `command`. Those that the test has set itself stay.
pub(crate) fn ignore_terminal_settings(command: &mut Command) {
    for variable in TERMINAL_VARIABLES {
        if command.get_envs().all(|(name, _)| name != variable) {
            command.env_remove(variable);
        }
    }
}

/// A child process, which is killed on drop. Threads read its output, so that it never blocks on a full pipe.
///
/// Two pipes do not preserve the order between their lines. A test that depends on that order uses
/// [`Program::start_merged`]. The lines and the log omit those that explain a long wait, because they depend on the load
/// of the machine.
#[derive(Debug)]
pub struct Program {
    /// The process.
    pub child: ChildGuard,
    /// The lines of standard output. After [`Program::start_merged`], these include standard error.
    pub stdout: Lines,
    /// The lines of standard error. After [`Program::start_merged`], there are none.
    pub stderr: Lines,
    transcript: Arc<Transcript>,
}

impl Program {
    /// Starts `command` with pipes for its input and both of its outputs.
    ///
    /// # Panics
    /// Panics if the program cannot be started.
    #[track_caller]
    pub fn start(command: &mut Command) -> Self {
        Self::start_with(command, Stdio::piped(), Stdio::piped())
    }

    /// Starts `command` with this standard input and output, and a pipe for standard error.
    ///
    /// # Panics
    /// Panics if the program cannot be started.
    #[track_caller]
    pub fn start_with(command: &mut Command, stdin: Stdio, stdout: Stdio) -> Self {
        let mut program = Self::spawn(command.stdin(stdin).stdout(stdout).stderr(Stdio::piped()));
        if let Some(pipe) = program.child.stdout.take() {
            program.stdout = Lines::read(pipe, Stream::Stdout, &program.transcript);
        }
        if let Some(pipe) = program.child.stderr.take() {
            program.stderr = Lines::read(pipe, Stream::Stderr, &program.transcript);
        }
        program
    }

    /// Starts `command` with one pipe for both of its outputs, as `2>&1` does. [`Program::stdout`] and [`Program::log`]
    /// then have all lines, in the order in which the program has written them.
    ///
    /// # Panics
    /// Panics if the program cannot be started.
    #[track_caller]
    pub fn start_merged(command: &mut Command, stdin: Stdio) -> Self {
        explain_lack_of_descriptors();
        let (reader, writer) = std::io::pipe().expect("a pipe should be created");
        let second_writer = writer.try_clone().expect("the pipe should be duplicated");
        let mut program = Self::spawn(command.stdin(stdin).stdout(writer).stderr(second_writer));
        // The command owns both writers, and the lines cannot end while it keeps them open.
        command.stdout(Stdio::null()).stderr(Stdio::null());

        program.stdout = Lines::read(reader, Stream::Stderr, &program.transcript);
        program
    }

    /// Starts `command`, and returns a program whose lines have ended.
    #[track_caller]
    fn spawn(command: &mut Command) -> Self {
        explain_lack_of_descriptors();
        ignore_terminal_settings(command);
        let command_line = command_line(command);
        let child = match command.spawn() {
            Ok(child) => ChildGuard::new(child),
            Err(error) => panic!("could not start `{command_line}`: {error}"),
        };

        let transcript =
            Arc::new(Transcript { command_line, printed: Mutex::default(), crash: OnceLock::new() });
        crashes::watch(&transcript);
        Program { child, stdout: Lines::ended(&transcript), stderr: Lines::ended(&transcript), transcript }
    }

    /// Returns the program's name and arguments.
    pub fn command_line(&self) -> &str {
        &self.transcript.command_line
    }

    /// Returns all of standard error that has arrived so far, whether or not the test has read it. Only a wait for a line
    /// of that stream, or [`Program::expect_exit`], shows that a line has arrived.
    pub fn log(&self) -> String {
        self.transcript.printed().stderr.clone()
    }

    /// Writes `line` and a newline to standard input.
    ///
    /// # Panics
    /// Panics if standard input is closed.
    #[track_caller]
    pub fn write_line(&mut self, line: &str) {
        let stdin = self.child.stdin.as_mut().expect("standard input should be an open pipe");
        if let Err(error) = stdin.write_all(format!("{line}\n").as_bytes()) {
            self.transcript.fail(&format!("did not read `{line}`: {error}"));
        }
    }

    /// Writes `input` on another thread, and then closes standard input. The program need not read it all.
    ///
    /// # Panics
    /// Panics if standard input is closed.
    #[must_use]
    pub fn with_input(mut self, input: impl Into<Vec<u8>>) -> Self {
        let mut stdin = self.child.stdin.take().expect("standard input should be an open pipe");
        let input = input.into();
        std::thread::spawn(move || stdin.write_all(&input));
        self
    }

    /// Sends the signal `name`, such as `INT`, to the process.
    ///
    /// # Panics
    /// Panics if the signal cannot be sent.
    #[track_caller]
    pub fn signal(&self, name: &str) {
        if !signal(self.child.id(), name) {
            self.transcript.fail(&format!("could not be sent SIG{name}"));
        }
    }

    /// Waits for the process to exit, and returns its exit status, which is `None` if a signal ended it.
    ///
    /// # Panics
    /// Panics if the process still runs after [`TIMEOUT`].
    #[track_caller]
    pub fn wait_for_exit(&mut self) -> Option<i32> {
        let what = format!("`{}` exits", self.command_line());
        poll(&what, Some(&self.transcript), || self.child.try_wait().expect("the child should have a status"))
            .code()
    }

    /// Waits until the process has exited and both of its outputs have ended. Asserts the exit status. The unread
    /// lines remain available.
    ///
    /// # Panics
    /// Panics if the status differs, or after [`TIMEOUT`].
    #[track_caller]
    pub fn expect_exit(&mut self, status: i32) {
        let actual = self.wait_for_exit();
        let what = format!("the output of `{}` and of its children ends", self.command_line());
        poll(&what, Some(&self.transcript), || {
            if self.stdout.has_ended() && self.stderr.has_ended() { Some(()) } else { None }
        });

        if actual != Some(status) {
            self.transcript.fail(&format!("exited with the status {actual:?}, expected {status}"));
        }
    }

    /// Like [`Program::expect_exit`], but also asserts that standard error contains `text`.
    ///
    /// # Panics
    /// Panics if the status differs or the text is missing, or after [`TIMEOUT`].
    #[track_caller]
    pub fn expect_exit_with(&mut self, status: i32, text: &str) {
        self.expect_exit(status);
        if !self.log().contains(text) {
            self.transcript.fail(&format!("did not print `{text}` on standard error"));
        }
    }
}

/// The lines that a [`Program`] prints, without their newlines. They end when the program and all children
/// that inherited its pipes have exited.
///
/// A method that times out, or misses the line that it waits for, panics with the program's latest output. Every wait
/// also panics once another program of the test [has crashed](super::fail_after_crash).
#[derive(Debug)]
pub struct Lines {
    unread: Receiver<Vec<u8>>,
    /// The thread that reads the pipe, if the test captures this stream.
    reader: Option<JoinHandle<()>>,
    transcript: Arc<Transcript>,
}

impl Lines {
    /// Starts a thread that reads the lines of `pipe`.
    fn read(pipe: impl Read + Send + 'static, stream: Stream, transcript: &Arc<Transcript>) -> Self {
        let (sender, unread) = channel();
        let shared = transcript.clone();
        let reader = std::thread::spawn(move || forward_lines(pipe, stream, &sender, &shared));
        Lines { unread, reader: Some(reader), transcript: transcript.clone() }
    }

    /// Returns the lines of a stream that the test does not capture.
    fn ended(transcript: &Arc<Transcript>) -> Self {
        let (_, unread) = channel();
        Lines { unread, reader: None, transcript: transcript.clone() }
    }

    fn has_ended(&self) -> bool {
        self.reader.as_ref().is_none_or(JoinHandle::is_finished)
    }

    /// Returns the next line. Invalid UTF-8 is replaced.
    ///
    /// # Errors
    /// Fails if the lines have ended, or if none arrives within `timeout`.
    pub fn next_within(&self, timeout: Duration) -> Result<String, RecvTimeoutError> {
        let line = self.receive(timeout)?;
        Ok(String::from_utf8_lossy(&line).into_owned())
    }

    /// Waits for the next line, and returns its bytes. Returns `None` if the lines have ended.
    #[track_caller]
    pub fn next_bytes(&self) -> Option<Vec<u8>> {
        match self.receive(TIMEOUT) {
            Ok(line) => Some(line),
            Err(RecvTimeoutError::Disconnected) => None,
            Err(RecvTimeoutError::Timeout) => {
                self.transcript.fail(&format!("printed no line for {TIMEOUT:?}"))
            }
        }
    }

    /// Waits for the next line, which must exist.
    #[track_caller]
    pub fn next_line(&self) -> String {
        match self.next_bytes() {
            Some(line) => String::from_utf8_lossy(&line).into_owned(),
            None => self.transcript.fail("exited, although the test expected another line"),
        }
    }

    /// Skips to the next line that contains `text`, and returns it.
    #[track_caller]
    pub fn wait_for(&self, text: &str) -> String {
        self.read_through(text).pop().expect("the last line contains the text")
    }

    /// Returns the lines up to and including the next one that contains `text`.
    #[track_caller]
    pub fn read_through(&self, text: &str) -> Vec<String> {
        let deadline = Instant::now() + TIMEOUT;
        let mut lines: Vec<String> = Vec::new();
        while !lines.last().is_some_and(|line| line.contains(text)) {
            match self.next_before(deadline) {
                Ok(line) => lines.push(line),
                Err(RecvTimeoutError::Disconnected) => {
                    self.transcript.fail(&format!("exited without printing `{text}`"))
                }
                Err(RecvTimeoutError::Timeout) => {
                    self.transcript.fail(&format!("did not print `{text}` within {TIMEOUT:?}"))
                }
            }
        }
        lines
    }

    /// Waits until the lines end, and returns the unread ones.
    #[track_caller]
    pub fn rest(&self) -> Vec<String> {
        let deadline = Instant::now() + TIMEOUT;
        let mut lines = Vec::new();
        loop {
            match self.next_before(deadline) {
                Ok(line) => lines.push(line),
                Err(RecvTimeoutError::Disconnected) => return lines,
                Err(RecvTimeoutError::Timeout) => {
                    self.transcript.fail(&format!("or one of its children did not exit within {TIMEOUT:?}"))
                }
            }
        }
    }

    /// Returns the unread lines that have already arrived.
    pub fn available(&self) -> Vec<String> {
        std::iter::from_fn(|| self.next_within(Duration::ZERO).ok()).collect()
    }

    fn receive(&self, timeout: Duration) -> Result<Vec<u8>, RecvTimeoutError> {
        let start = Instant::now();
        loop {
            let remaining = timeout.saturating_sub(start.elapsed());
            match self.unread.recv_timeout(remaining.min(POLL_INTERVAL)) {
                Err(RecvTimeoutError::Timeout) if remaining > POLL_INTERVAL => {
                    crashes::fail_after_crash_beside(Some(&self.transcript));
                }
                received => return received,
            }
        }
    }

    /// Like [`Lines::next_within`], but also times out if the program never stops printing.
    fn next_before(&self, deadline: Instant) -> Result<String, RecvTimeoutError> {
        let remaining = deadline.checked_duration_since(Instant::now());
        self.next_within(remaining.ok_or(RecvTimeoutError::Timeout)?)
    }
}

/// What a pipe carries.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Stream {
    Stdout,
    /// Standard error, alone or merged with standard output.
    Stderr,
}

/// What a program has printed, for assertions and failure messages.
#[derive(Debug)]
pub(super) struct Transcript {
    command_line: String,
    printed: Mutex<Printed>,
    /// The failure message for the test, once the program has crashed.
    pub(super) crash: OnceLock<String>,
}

#[derive(Debug, Default)]
struct Printed {
    /// The last [`SHOWN_LINES`] lines of both streams.
    latest: Vec<String>,
    stderr: String,
}

impl Transcript {
    fn printed(&self) -> MutexGuard<'_, Printed> {
        self.printed.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn record(&self, stream: Stream, line: &[u8]) {
        let line = String::from_utf8_lossy(line);
        let mut printed = self.printed();
        if printed.latest.len() == SHOWN_LINES {
            printed.latest.remove(0);
        }
        printed.latest.push(line.chars().take(SHOWN_WIDTH).collect());
        if stream == Stream::Stderr {
            printed.stderr.push_str(&line);
            printed.stderr.push('\n');
        }
    }

    #[track_caller]
    fn fail(&self, problem: &str) -> ! {
        let output = self.printed().latest.join("\n");
        panic!("`{}` {problem}; its latest output:\n{output}", self.command_line)
    }
}

/// Sends the signal `name`, such as `KILL`, to a process that the test has started. Returns whether it was
/// sent. This uses the shell's `kill`, because minimal containers have no program of that name.
pub fn signal(process: u32, name: &str) -> bool {
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!("kill -s {name} {process}")]).stderr(Stdio::null());
    shell.status().is_ok_and(|status| status.success())
}

fn command_line(command: &Command) -> String {
    let name = Path::new(command.get_program()).file_name().unwrap_or_default();
    let words: Vec<_> =
        [name].into_iter().chain(command.get_args()).map(|word| word.to_string_lossy()).collect();
    words.join(" ")
}

/// Sends each line of `pipe` to `reader`, until the pipe ends.
fn forward_lines(pipe: impl Read, stream: Stream, reader: &Sender<Vec<u8>>, transcript: &Transcript) {
    for line in BufReader::new(pipe).split(b'\n').map_while(Result::ok) {
        if stream == Stream::Stderr && line.starts_with(WAIT_NOTICE.as_bytes()) {
            continue;
        }
        transcript.record(stream, &line);
        // The test may have dropped the program, and the pipe then ends soon.
        let _ = reader.send(line);
    }

    if stream == Stream::Stderr
        && let Some(crash) =
            crashes::describe(&format!("`{}`", transcript.command_line), &transcript.printed().stderr)
    {
        let _ = transcript.crash.set(crash);
    }
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    fn shell(script: &str) -> Program {
        Program::start(Command::new("sh").args(["-c", script]))
    }

    #[test]
    fn streams_are_read_separately() {
        let mut program = shell(r#"read line; echo "got $line"; printf '\377\n' >&2; exit 3"#);
        program.write_line("input");
        assert_eq!(program.stdout.wait_for("got"), "got input");
        assert_eq!(program.stderr.next_bytes(), Some(vec![0xFF]));
        assert_eq!(program.stderr.next_bytes(), None);
        assert_eq!(program.log(), "\u{FFFD}\n");
        program.expect_exit(3);
    }

    #[test]
    fn merged_streams_keep_their_order() {
        let script = "for n in $(seq 1 2 999); do echo $n; echo $((n + 1)) >&2; done";
        let mut command = Command::new("sh");

        let lines = Program::start_merged(command.args(["-c", script]), Stdio::null()).stdout.rest();

        let in_order: Vec<String> = (1..=1_000).map(|number| number.to_string()).collect();
        assert_eq!(lines, in_order);
    }

    #[test]
    #[should_panic(expected = "exited without printing `ready`; its latest output:\nthe port is taken")]
    fn a_missing_line_is_reported_with_the_other_stream() {
        let program = shell("echo the port is taken >&2; read line");
        program.stderr.next_line();
        program.with_input("").stdout.wait_for("ready");
    }

    #[test]
    #[should_panic(expected = "not yet implemented: Part A: reply")]
    fn a_wait_ends_with_the_todo_of_another_program() {
        let _server = shell("echo 'error: not yet implemented: Part A: reply' >&2; exit 2");

        shell("read line").stdout.wait_for("the reply");
    }

    #[test]
    #[should_panic(expected = "the index is 7")]
    fn polling_ends_with_the_panic_of_a_program() {
        let _server =
            shell(r#"printf "thread 'main' panicked at a.rs:1:1:\nthe index is 7\n" >&2; exit 101"#);

        crate::test_kit::wait_for("the server replies", || None::<()>);
    }

    #[test]
    fn a_process_that_a_signal_ends_has_no_status() {
        let mut program = shell("read line");
        program.signal("TERM");
        assert_eq!(program.wait_for_exit(), None);
    }
}
