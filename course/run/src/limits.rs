//! Runs a program to its end, or until its time is up.

use crate::running;
use std::fs::File;
use std::io::{self, Read, Seek};
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

/// The result of a program.
pub struct Done {
    /// How it ended; `None` when its time was up and it was killed.
    pub status: Option<ExitStatus>,
    /// Its standard output.
    pub stdout: String,
    /// Its standard error.
    pub stderr: String,
    /// How long it took.
    #[allow(dead_code, reason = "only instructors' commands use it")]
    pub took: Duration,
}

/// The memory that each process of a test may take, in bytes: a loop that collects for ever ends before the machine has none left. Only on Linux.
const MEMORY: u64 = 4 << 30;

/// The command for a program with the limit of its memory. The shell sets it before the program begins, and then becomes the program.
pub fn with_little_memory(program: &Path) -> Command {
    if !cfg!(target_os = "linux") {
        return Command::new(program);
    }
    let mut limited = Command::new("sh");
    limited.arg("-c").arg(format!("ulimit -d {}; exec \"$0\" \"$@\"", MEMORY >> 10)).arg(program);
    limited
}

/// Runs a test program that may take at most `limit`.
///
/// Its output goes to files, not to pipes: a grandchild that outlives the program would keep a pipe open, and reading
/// it would never end.
pub fn run(command: &mut Command, limit: Option<Duration>) -> io::Result<Done> {
    let mut stdout = tempfile::tempfile()?;
    let mut stderr = tempfile::tempfile()?;
    command.stdin(Stdio::null()).stdout(stdout.try_clone()?).stderr(stderr.try_clone()?);
    let clock = Clock::start();
    // A group of its own, so that its children can be killed with it.
    let (mut child, _running) = running::start(command)?;
    let status = match limit {
        None => Some(child.wait()?),
        Some(limit) => wait(&mut child, &clock, limit)?,
    };
    let took = clock.elapsed();
    Ok(Done { status, stdout: whole(&mut stdout)?, stderr: whole(&mut stderr)?, took })
}

fn wait(child: &mut Child, clock: &Clock, limit: Duration) -> io::Result<Option<ExitStatus>> {
    loop {
        if let Some(status) = child.try_wait()? {
            return Ok(Some(status));
        }
        if clock.elapsed() >= limit {
            kill_group(child.id());
            let _ = child.kill();
            child.wait()?;
            return Ok(None);
        }
        #[allow(clippy::disallowed_methods, reason = "other programs run in real time")]
        std::thread::sleep(Duration::from_millis(10));
    }
}

/// Kills a process and all that it has started, by the number of its group.
pub fn kill_group(group: u32) {
    // The standard library kills single processes only; the shell's `kill` is everywhere and kills groups.
    let mut kill = Command::new("sh");
    kill.args(["-c", &format!("kill -KILL -{group}")]).stdout(Stdio::null()).stderr(Stdio::null());
    // A further signal to this program's group, as `timeout` sends one, may end the shell before it has killed.
    while cfg!(unix) && kill.status().is_ok_and(|status| status.code().is_none()) {}
}

/// All that a program has written to this file.
pub fn whole(file: &mut File) -> io::Result<String> {
    file.rewind()?;
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// The wall clock.
#[allow(clippy::disallowed_types, reason = "other programs run in real time")]
pub struct Clock(std::time::Instant);

impl Clock {
    /// Starts it.
    #[allow(clippy::disallowed_types, reason = "other programs run in real time")]
    pub fn start() -> Self {
        Clock(std::time::Instant::now())
    }

    /// The time since then.
    pub fn elapsed(&self) -> Duration {
        self.0.elapsed()
    }
}

/// A duration as a person reads it: `0.8 s`, `2 min 5 s`.
pub fn shown(took: Duration) -> String {
    let tenths = took.as_millis().div_ceil(100);
    match took.as_secs() {
        0..60 => format!("{}.{} s", tenths / 10, tenths % 10),
        seconds => format!("{} min {} s", seconds / 60, seconds % 60),
    }
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    fn sh(script: &str, limit: u64) -> Done {
        run(Command::new("sh").args(["-c", script]), Some(Duration::from_millis(limit))).unwrap()
    }

    #[test]
    fn output_and_status_are_kept() {
        let done = sh("echo out; echo err >&2; exit 3", 10_000);
        assert_eq!((done.stdout.as_str(), done.stderr.as_str()), ("out\n", "err\n"));
        assert_eq!(done.status.and_then(|status| status.code()), Some(3));
    }

    #[test]
    fn a_program_that_hangs_is_killed_with_what_it_started() {
        let done = sh("echo before; sleep 60 & sleep 60", 100);
        assert!(done.status.is_none());
        assert_eq!(done.stdout, "before\n");
        assert!(done.took < Duration::from_secs(30));
    }

    #[test]
    fn times_are_shown_for_people() {
        assert_eq!(shown(Duration::from_millis(1_234)), "1.3 s");
        assert_eq!(shown(Duration::from_secs(125)), "2 min 5 s");
    }
}
