//! The auxiliary processes that `simtest` starts from its own executable.

use rustix::process::{Pid, Signal, getpgrp, getpid, kill_current_process_group, kill_process_group};
use std::io;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};

/// Makes the process a [`ProcessGroup`]'s guard.
const GUARD_ARGUMENT: &str = "--internal-guard";
/// Makes the process copy its stdin to its stdout, as a test program for the tracer.
pub(crate) const ECHO_ARGUMENT: &str = "--internal-echo";

/// Runs an auxiliary process and exits, if `simtest` has started this executable as one. Otherwise it returns
/// at once. A program that runs nodes through this library must call it at the beginning of `main`.
pub fn run_launcher_if_requested() {
    let mut args = std::env::args_os().skip(1);
    // Ignore I/O errors, because they also mean that `simtest` has exited.
    match args.next().as_ref().and_then(|first| first.to_str()) {
        #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
        Some(crate::tracer::ARGUMENT) => crate::tracer::run_launcher(args),
        // A guard waits for the end of its stdin. It kills only a process group that it leads.
        Some(GUARD_ARGUMENT) if getpgrp() == getpid() => {
            let _ = io::copy(&mut io::stdin(), &mut io::sink());
            let _ = kill_current_process_group(Signal::KILL);
        }
        Some(ECHO_ARGUMENT) => {
            for line in io::stdin().lines().map_while(Result::ok) {
                println!("{line}");
            }
        }
        _ => return,
    }
    std::process::exit(0);
}

/// Explains why a program that exists could not be executed.
pub(crate) fn explain_exec_error(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::NotFound => "its interpreter does not exist; check its `#!` line".to_string(),
        _ => error.to_string(),
    }
}

/// A process group for an untraced program, which is killed when this value is dropped or `simtest` dies.
///
/// The group's leader is a **guard** process that reads a pipe from `simtest`. The operating system closes
/// the pipe however `simtest` ends, even after `SIGKILL`, and the guard then kills the group.
pub(crate) struct ProcessGroup {
    guard: Child,
}

impl ProcessGroup {
    pub(crate) fn new(launcher: &Path) -> io::Result<Self> {
        let mut command = Command::new(launcher);
        command.arg(GUARD_ARGUMENT).process_group(0);
        command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        command.spawn().map(|guard| ProcessGroup { guard })
    }

    pub(crate) fn id(&self) -> i32 {
        self.guard.id() as i32
    }
}

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        // Ignore errors: the processes may have exited already.
        let _ = kill_process_group(Pid::from_child(&self.guard), Signal::KILL);
        let _ = self.guard.wait();
    }
}
