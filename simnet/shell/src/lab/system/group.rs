//! A process group that cannot outlive this process.

use rustix::process::{Pid, Signal, kill_process_group};
use std::io;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};

/// Kills its own group at the end of its input, which the kernel closes even if this process gets SIGKILL.
const GUARD: &str = "trap '' HUP INT TERM; read -r _; kill -s KILL 0";

/// A process group, which is killed when this value is dropped.
pub(super) struct Group {
    /// The group's first process. Until it is reaped, no other group can get the same ID.
    guard: Child,
}

impl Group {
    pub fn new() -> io::Result<Self> {
        let mut guard = Command::new("sh");
        guard.args(["-c", GUARD]).process_group(0);
        guard.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        Ok(Group { guard: guard.spawn()? })
    }

    pub fn id(&self) -> u32 {
        self.guard.id()
    }

    /// Starts `command` in this group.
    pub fn spawn(&self, mut command: Command) -> io::Result<tokio::process::Child> {
        command.process_group(self.id().cast_signed());
        tokio::process::Command::from(command).kill_on_drop(true).spawn()
    }

    /// Sends SIGTERM to all processes of the group. Its first process ignores that signal.
    pub fn terminate(&self) {
        let _ = kill_process_group(Pid::from_child(&self.guard), Signal::TERM);
    }

    /// Kills all processes of the group, including paused ones.
    pub fn kill(&self) {
        let _ = kill_process_group(Pid::from_child(&self.guard), Signal::KILL);
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        self.kill();
        let _ = self.guard.wait();
    }
}
