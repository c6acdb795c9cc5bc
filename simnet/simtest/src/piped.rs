//! An untraced child process whose stdin and stdout never block us.

use crate::launcher::{ProcessGroup, explain_exec_error};
use crate::program::{Failure, InputPipe, Launch, LineBuffer};
use crate::silence::{MAX_EXIT_TIME, Silence};
use crate::stderr::StderrLog;
use crate::usage;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use simnet::report::wall_clock;
use std::io::{self, ErrorKind, Read};
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::Duration;

/// A child in its own process group. Dropping it kills the group.
pub(crate) struct PipedChild {
    child: Child,
    group: ProcessGroup,
    pub(crate) launch: Launch,
    pub(crate) stdin: InputPipe,
    stdout: ChildStdout,
    pub(crate) output: LineBuffer,
    pub(crate) stderr: StderrLog,
}

impl PipedChild {
    /// Spawns the program, with the additional environment variables `env`.
    pub(crate) fn spawn(launch: &Launch, env: &[(&str, &str)]) -> Result<Self, Failure> {
        let group = ProcessGroup::new(&launch.launcher)
            .map_err(|error| Failure::CannotStart(format!("{}: {error}", launch.launcher.display())))?;
        let mut command = Command::new(&launch.program);
        command.args(&launch.args).envs(env.iter().copied()).process_group(group.id());
        let cannot_start = |error: io::Error| Failure::CannotStart(explain_exec_error(&error));
        let stdin = InputPipe::new().map_err(cannot_start)?;
        let (stderr, stderr_writer) = StderrLog::capture(&launch.stderr).map_err(cannot_start)?;
        command.stdin(stdin.reader.try_clone().map_err(cannot_start)?);
        let mut child = command.stdout(Stdio::piped()).stderr(stderr_writer).spawn().map_err(cannot_start)?;
        let stdout = child.stdout.take().expect("stdout is piped");
        let output = LineBuffer::default();
        Ok(PipedChild { child, group, launch: launch.clone(), stdin, stdout, output, stderr })
    }

    /// Sends `line` and a newline to the child. [`poll`](Self::poll) sends what does not fit in the pipe.
    pub(crate) fn send(&mut self, line: &str) -> Result<(), Failure> {
        self.stdin.push(line)?;
        self.stdin.flush();
        Ok(())
    }

    /// Waits up to `timeout` for output, and appends it to [`output`](Self::output). Returns whether there was
    /// any, and may return `false` before the timeout. It also sends queued input, and fails if the child has
    /// ended or exceeded a limit.
    pub(crate) fn poll(&mut self, timeout: Duration) -> Result<bool, Failure> {
        let mut fds = vec![PollFd::new(&self.stdout, PollFlags::IN)];
        if let Some(writer) = &self.stdin.writer
            && !self.stdin.queued.is_empty()
        {
            fds.push(PollFd::new(writer, PollFlags::OUT));
        }
        usage::of_group(self.group.id()).check_memory(self.launch.max_memory)?;
        let timeout = Timespec::try_from(timeout.min(usage::SAMPLE_INTERVAL)).ok();
        let polled = poll(&mut fds, timeout.as_ref());
        let readable = polled.is_ok() && !fds[0].revents().is_empty();
        self.stdin.flush();
        if !readable {
            return Ok(false);
        }
        let mut buffer = [0; 16 << 10];
        match self.stdout.read(&mut buffer) {
            Err(error) if error.kind() == ErrorKind::Interrupted => Ok(false),
            Ok(0) | Err(_) => Err(self.await_exit()),
            Ok(length) => {
                self.output.push(&buffer[..length])?;
                Ok(true)
            }
        }
    }

    /// See [`Program::close_stdin`](crate::program::Program::close_stdin).
    pub(crate) fn close_stdin(&mut self) -> Silence {
        let mut silence = Silence::of(&self.stdin, &self.output);
        if silence.is_explained() {
            return silence;
        }
        self.stdin.writer = None;
        self.output.take();
        let deadline = wall_clock() + self.launch.step_timeout.min(MAX_EXIT_TIME);
        while wall_clock() < deadline {
            // Polling fails once the program has exited.
            if self.poll(usage::SAMPLE_INTERVAL).is_err() {
                break;
            }
        }
        silence.flushed_lines = self.output.take();
        silence
    }

    /// Waits for a child whose stdout has ended.
    #[allow(clippy::disallowed_methods, reason = "`wait` has no timeout")]
    fn await_exit(&mut self) -> Failure {
        let deadline = wall_clock() + self.launch.step_timeout;
        while wall_clock() < deadline {
            if let Ok(Some(status)) = self.child.try_wait() {
                return Failure::exited(status.code(), status.signal());
            }
            std::thread::sleep(Duration::from_millis(1));
        }
        Failure::Ended("closed its stdout".to_string())
    }
}

impl Drop for PipedChild {
    fn drop(&mut self) {
        // Ignore errors: the child may have exited already. Dropping `group` then kills its descendants.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
