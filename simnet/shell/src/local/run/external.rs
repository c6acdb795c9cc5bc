//! Runs a short command of an external tool, such as `docker` or `kubectl`.

use super::world::kill;
use simnet_core::report::wall_clock;
use std::fs::File;
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

/// How often a waiting caller checks whether it has been canceled.
pub(super) const CANCEL_CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// Pipes all standard streams of `command`, and gives it its own process group, so that Ctrl-C reaches only the
/// driver, and does not interrupt the cleanup.
pub(super) fn detach(command: &mut Command) {
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    #[cfg(unix)]
    std::os::unix::process::CommandExt::process_group(command, 0);
}

/// Runs `command` with `input` (at most a few kilobytes) on its stdin, and returns what it has printed.
///
/// # Errors
/// Fails with [`ErrorKind::NotFound`] if the tool is not installed. Kills the command and fails with
/// [`ErrorKind::TimedOut`] after `timeout`, or with [`ErrorKind::Interrupted`] once `is_canceled` returns true.
pub(super) fn output(
    mut command: Command,
    input: &str,
    timeout: Duration,
    is_canceled: &dyn Fn() -> bool,
) -> io::Result<Output> {
    detach(&mut command);
    let mut child = command.spawn()?;
    write_input(&mut child, input);

    let process = child.id();
    let (sender, finished) = mpsc::channel();
    thread::Builder::new().spawn(move || sender.send(child.wait_with_output()))?;

    let deadline = wall_clock() + timeout;
    let reason = loop {
        if let Ok(output) = finished.recv_timeout(CANCEL_CHECK_INTERVAL) {
            return output;
        }
        if is_canceled() {
            break ErrorKind::Interrupted;
        }
        if wall_clock() > deadline {
            break ErrorKind::TimedOut;
        }
    };
    let _ = kill(process);
    Err(reason.into())
}

/// A command that reads its `input` (at most a few kilobytes) from the named pipe `pipe`.
pub(super) struct Batch {
    pub command: Command,
    pub pipe: PathBuf,
    pub input: String,
}

/// Creates a named pipe that every user can read.
pub(super) fn create_pipe(path: &Path) -> io::Result<()> {
    let output = Command::new("mkfifo").args(["-m", "644"]).arg(path).output()?;
    if !output.status.success() {
        return Err(io::Error::other(String::from_utf8_lossy(&output.stderr).trim()));
    }
    Ok(())
}

/// Starts the commands, and gives each its input only once all have opened their pipes or exited. Unlike a printed
/// reply, that does not depend on when a command flushes its output.
///
/// # Errors
/// Kills the commands and fails with [`ErrorKind::TimedOut`] after `timeout`.
pub(super) fn outputs_at_once(mut batches: Vec<Batch>, timeout: Duration) -> io::Result<Vec<Output>> {
    let mut children = Vec::new();
    for batch in &mut batches {
        detach(&mut batch.command);
        children.push(batch.command.spawn()?);
    }

    let processes: Vec<u32> = children.iter().map(Child::id).collect();
    let (sender, finished) = mpsc::channel();
    thread::Builder::new().spawn(move || {
        let pipes: Vec<Option<File>> = children
            .iter_mut()
            .zip(&batches)
            .map(|(child, batch)| await_reader(child, &batch.pipe))
            .collect();
        for (pipe, batch) in pipes.into_iter().zip(&batches) {
            if let Some(mut pipe) = pipe {
                // A command that has failed reports that through its status.
                let _ = pipe.write_all(batch.input.as_bytes());
            }
        }
        sender.send(children.into_iter().map(Child::wait_with_output).collect())
    })?;

    finished.recv_timeout(timeout).unwrap_or_else(|_| {
        for process in processes {
            let _ = kill(process);
        }
        Err(ErrorKind::TimedOut.into())
    })
}

/// Opens `pipe` for writing as soon as it has a reader. Returns `None` if `child` exits first.
fn await_reader(child: &mut Child, pipe: &Path) -> Option<File> {
    let mut options = File::options();
    options.write(true);
    // With this flag, opening fails until there is a reader.
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::custom_flags(&mut options, rustix::fs::OFlags::NONBLOCK.bits() as i32);
    while let Ok(None) = child.try_wait() {
        if let Ok(file) = options.open(pipe) {
            return Some(file);
        }
        thread::park_timeout(Duration::from_millis(1));
    }
    None
}

fn write_input(child: &mut Child, input: &str) {
    if let Some(stdin) = &mut child.stdin {
        // Ignore errors: a command that reads no input may already have exited.
        let _ = stdin.write_all(input.as_bytes());
    }
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    const LONG: Duration = Duration::from_mins(2);

    fn shell(script: &str) -> Command {
        let mut command = Command::new("sh");
        command.args(["-c", script]);
        command
    }

    #[test]
    fn silent_commands_get_their_input_once_all_have_started() {
        let directory = tempfile::tempdir().unwrap();
        let mut batches = Vec::new();
        for (name, script) in [("a", "cat a started"), ("b", "exit 3"), ("c", "echo c >started; cat c")] {
            let pipe = directory.path().join(name);
            create_pipe(&pipe).unwrap();
            let mut command = shell(script);
            command.current_dir(&directory);
            batches.push(Batch { command, pipe, input: format!("for {name} ") });
        }

        let outputs = outputs_at_once(batches, LONG).unwrap();

        assert_eq!(outputs[0].stdout, b"for a c\n");
        assert_eq!(outputs[1].status.code(), Some(3));
        assert_eq!(outputs[2].stdout, b"for c ");
    }

    #[test]
    fn a_command_gets_its_input_and_ends_by_itself_or_is_ended() {
        assert_eq!(output(shell("cat"), "text", LONG, &|| false).unwrap().stdout, b"text");
        let timed_out = output(shell("exec sleep 120"), "", Duration::ZERO, &|| false);
        assert_eq!(timed_out.unwrap_err().kind(), ErrorKind::TimedOut);
        let canceled = output(shell("exec sleep 120"), "", LONG, &|| true);
        assert_eq!(canceled.unwrap_err().kind(), ErrorKind::Interrupted);
    }
}
