//! Starts a fresh process for a run, and collects its outcome.
//!
//! The process is the test's own program, started again. Forking would be faster, but is unsafe while other tests
//! hold locks.

use super::child::{self, EarlierCampaign, OUTCOME_MARKER, Request, START_MARKER};
use super::job::{Job, Outcome};
use crate::judge::monitor::Violation;
use crate::judge::warnings;
use crate::judge::work_limit::HANG_TIMEOUT_VARIABLE;
use std::collections::VecDeque;
use std::io::{self, BufRead, BufReader, Write};
use std::process::{Command, ExitStatus, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

/// The number of lines of output that are shown for a process that has ended without an outcome.
const MAX_LAST_LINES: usize = 10;
/// The time after which a trial replay is killed. The test's setup may be waiting for a lock that its parent holds.
const REPLAY_TIMEOUT: Duration = Duration::from_mins(1);
/// The invariant that is violated if a process ends before its run starts.
pub(super) const REACHES_CAMPAIGN: &str = "a fresh process reaches the campaign";

/// How to start the test's program so that it reaches the current campaign.
pub(super) struct TestProgram {
    /// The name of the test's thread. The test harness names it after the test.
    thread: String,
    earlier: Vec<EarlierCampaign>,
    /// The seed whose replay command the process imitates, if it does.
    replayed_seed: Option<u64>,
}

/// What a fresh process has printed.
#[derive(Default)]
struct Printed {
    has_started: bool,
    /// The outcome, as JSON.
    outcome: Option<String>,
    last_lines: VecDeque<String>,
}

impl TestProgram {
    /// # Panics
    /// Panics if this thread has no name, because it then cannot be that of a test.
    pub fn of_this_thread(earlier: Vec<EarlierCampaign>) -> Self {
        let thread = thread::current().name().map(str::to_owned).expect(
            "`in_fresh_processes` cannot identify the test from a thread without a name; \
             start the campaign on the test's own thread",
        );
        TestProgram { thread, earlier, replayed_seed: None }
    }

    /// Makes the process imitate the replay command of `seed`, for at most [`REPLAY_TIMEOUT`].
    pub fn replaying(self, seed: u64) -> Self {
        TestProgram { replayed_seed: Some(seed), ..self }
    }

    /// Runs `job` in a new process.
    ///
    /// # Panics
    /// Panics if the process cannot be started, or ends without an outcome.
    pub fn run(&self, job: Job) -> Outcome {
        let (printed, status) = self.communicate(job).unwrap_or_else(|error| {
            let got = format!("could not run the test in a new process: {error}");
            panic!("{}", Violation::new(REACHES_CAMPAIGN, "the test's program starts", got))
        });
        match &printed.outcome {
            Some(json) => serde_json::from_str(json)
                .unwrap_or_else(|error| panic!("could not read the outcome of the new process: {error}")),
            None => panic!("{}", self.explain_exit(printed, status)),
        }
    }

    fn command(&self, job: &Job) -> io::Result<Command> {
        let mut command = Command::new(std::env::current_exe()?);
        if self.thread == "main" {
            // The program has no test harness.
            command.args(std::env::args_os().skip(1));
        } else {
            command.args([&self.thread, "--exact", "--include-ignored", "--nocapture", "--test-threads=1"]);
        }
        command.env(child::VARIABLE, "1");
        if let Some(seed) = self.replayed_seed {
            command.env("SIMNET_SEED", seed.to_string()).env("SIMNET_KEPT", "0").env_remove("SIMNET_TRACE");
        }
        // A task that never yields must not outlast the time limit for explaining a failure.
        if let Some(remaining) = job.limits.remaining
            && std::env::var_os(HANG_TIMEOUT_VARIABLE).is_none()
        {
            command.env(HANG_TIMEOUT_VARIABLE, (remaining.as_secs() + 1).to_string());
        }
        Ok(command)
    }

    /// Starts the process, sends it `job`, and reads its output until it exits.
    fn communicate(&self, job: Job) -> io::Result<(Printed, ExitStatus)> {
        let (output, writer) = io::pipe()?;
        let mut process =
            self.command(&job)?.stdin(Stdio::piped()).stdout(writer.try_clone()?).stderr(writer).spawn()?;
        let mut input = process.stdin.take().expect("the input is piped");
        let request = Request { thread: self.thread.clone(), earlier: self.earlier.clone().into(), job };
        let line = crate::explain::trace::line(&request);

        // The process may fill its output pipe before it reads the request, so another thread writes that.
        let printed = thread::scope(|scope| {
            // The write fails if the process has ended early, which its output explains.
            scope.spawn(|| input.write_all(line.as_bytes()));
            let (_reading, finished) = mpsc::channel::<()>();
            if self.replayed_seed.is_some() {
                let process = &mut process;
                scope.spawn(move || {
                    if finished.recv_timeout(REPLAY_TIMEOUT) == Err(RecvTimeoutError::Timeout) {
                        _ = process.kill();
                    }
                });
            }
            read_output(BufReader::new(output))
        });
        let status = process.wait()?;
        Ok((printed?, status))
    }

    fn explain_exit(&self, printed: Printed, status: ExitStatus) -> Violation {
        let lines = Vec::from(printed.last_lines).join("\n");
        let got = format!("the process ended with {status}, and its last output was:\n{lines}");
        if printed.has_started {
            return Violation::new("a run does not end its process", "the run returns to the campaign", got);
        }
        let expected = format!("the test `{}` starts the same campaigns whenever it runs", self.thread);
        Violation::new(REACHES_CAMPAIGN, expected, got)
    }
}

/// Reads the output of a process up to its outcome. The output of the run is printed again, so that this test's
/// harness captures it.
fn read_output(output: impl BufRead) -> io::Result<Printed> {
    let mut printed = Printed::default();
    for line in output.split(b'\n') {
        let line = line?;
        let line = String::from_utf8_lossy(&line);
        // A marker follows the program's own text if that has not ended its line.
        if let Some((text, json)) = line.split_once(OUTCOME_MARKER) {
            print!("{text}");
            printed.outcome = Some(json.to_owned());
            break;
        } else if let Some((text, json)) = line.split_once(warnings::MARKER) {
            print!("{text}");
            warnings::print_forwarded(json);
        } else if line.ends_with(START_MARKER) {
            printed.has_started = true;
            printed.last_lines.clear();
        } else {
            printed.add_line(&line);
        }
    }
    Ok(printed)
}

impl Printed {
    /// Remembers `line` among the last lines, and prints it if it is output of the run.
    fn add_line(&mut self, line: &str) {
        if self.has_started {
            println!("{line}");
        }
        if self.last_lines.len() == MAX_LAST_LINES {
            self.last_lines.pop_front();
        }
        self.last_lines.push_back(line.to_owned());
    }
}
