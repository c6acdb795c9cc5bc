//! Runs a short command of an external tool, such as `docker` or `kubectl`.

use super::world::kill;
use simnet_core::report::wall_clock;
use std::io::{self, ErrorKind, Read, Write};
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

/// Runs commands that execute the lines of their stdin, and gives each its input only once all have answered `greeting`.
///
/// # Errors
/// Kills the commands and fails with [`ErrorKind::TimedOut`] after `timeout`.
pub(super) fn outputs_at_once(
    commands: Vec<(Command, String)>,
    greeting: &str,
    timeout: Duration,
) -> io::Result<Vec<Output>> {
    let mut children = Vec::new();
    for (mut command, input) in commands {
        detach(&mut command);
        let mut child = command.spawn()?;
        write_input(&mut child, greeting);
        children.push((child, input));
    }

    let processes: Vec<u32> = children.iter().map(|(child, _)| child.id()).collect();
    let (sender, finished) = mpsc::channel();
    thread::Builder::new().spawn(move || {
        for stdout in children.iter_mut().filter_map(|(child, _)| child.stdout.as_mut()) {
            // A command that has failed reports that through its status.
            let _ = stdout.read_exact(&mut [0]);
        }
        for (child, input) in &mut children {
            write_input(child, input);
        }
        sender.send(children.into_iter().map(|(child, _)| child.wait_with_output()).collect())
    })?;

    finished.recv_timeout(timeout).unwrap_or_else(|_| {
        for process in processes {
            let _ = kill(process);
        }
        Err(ErrorKind::TimedOut.into())
    })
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

    const LONG: Duration = Duration::from_secs(120);

    fn shell(script: &str) -> Command {
        let mut command = Command::new("sh");
        command.args(["-c", script]);
        command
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
