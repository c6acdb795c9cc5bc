//! Runs a child process with a limit on its [own time](own_time), and a memory limit.

pub mod own_time;
pub mod process_tree;

use crate::running;
use own_time::OwnTime;
use process_tree::ProcessTree;
use std::fs::File;
use std::io::{self, Read, Seek};
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

/// The exit status and output of a finished child process.
pub struct Done {
    /// The exit status, or `None` if the process timed out and was killed.
    pub status: Option<ExitStatus>,
    /// Everything written to stdout, with invalid UTF-8 replaced.
    pub stdout: String,
    /// Everything written to stderr, with invalid UTF-8 replaced.
    pub stderr: String,
    /// How long the process ran, and how much of that was its own time.
    pub time: OwnTime,
}

/// The time and the memory that a child process has used.
#[derive(Default)]
pub struct Usage {
    /// How long the process has run, and how much of that was its own time.
    pub time: OwnTime,
    /// The highest resident memory that was observed. It is 0 on systems other than Linux.
    pub peak_mb: u64,
}

/// The default memory limit of each test process in MB, enforced only on Linux. It stops a runaway allocation
/// before the machine runs out of memory.
pub const DEFAULT_MEMORY_MB: u64 = 4_096;

/// Returns a command that runs `program` with at most `memory_mb` MB of data. A shell sets the limit and then `exec`s the
/// program.
pub fn with_memory_limit(program: &Path, memory_mb: u64) -> Command {
    if !cfg!(target_os = "linux") {
        return Command::new(program);
    }
    let mut limited = Command::new("sh");
    limited.arg("-c").arg(format!("ulimit -d {}; exec \"$0\" \"$@\"", memory_mb << 10)).arg(program);
    limited
}

/// The shortest and the longest pause between two checks of the child.
const MIN_PAUSE: Duration = Duration::from_millis(10);
const MAX_PAUSE: Duration = Duration::from_millis(250);

/// The ratio of the child's age to that pause. A quick test is noticed at once, and waiting for a slow one costs little.
const AGE_PER_PAUSE: u32 = 20;

/// The shortest time between two samples of the child's processes.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(40);

/// Runs `command` and captures its output. The process and its descendants are killed once their own time reaches
/// `limit`, or if they have a limit and are [starved](OwnTime::is_starved).
///
/// The output goes to files instead of pipes, because a grandchild that outlives the process would keep a
/// pipe open, and reading it would block forever.
pub fn run(command: &mut Command, limit: Option<Duration>) -> io::Result<Done> {
    let mut stdout = tempfile::tempfile()?;
    let mut stderr = tempfile::tempfile()?;
    command.stdout(stdout.try_clone()?).stderr(stderr.try_clone()?);

    let is_late =
        |Usage { time, .. }: &Usage| limit.is_some_and(|limit| time.total() >= limit || time.is_starved());
    let (status, Usage { time, .. }) = run_until(command, &is_late)?;
    Ok(Done { status, stdout: read_from_start(&mut stdout)?, stderr: read_from_start(&mut stderr)?, time })
}

/// Runs `command`, whose output the caller has redirected. The process and its descendants are killed once `must_stop`
/// returns true, and then there is no exit status.
pub fn run_until(
    command: &mut Command,
    must_stop: &dyn Fn(&Usage) -> bool,
) -> io::Result<(Option<ExitStatus>, Usage)> {
    // The child gets its own process group, so that its descendants can be killed with it.
    let (mut child, _running) = running::start(command.stdin(Stdio::null()))?;
    let mut usage = Usage::default();
    let status = wait(&mut child, must_stop, &mut usage)?;
    Ok((status, usage))
}

fn wait(
    child: &mut Child,
    must_stop: &dyn Fn(&Usage) -> bool,
    usage: &mut Usage,
) -> io::Result<Option<ExitStatus>> {
    let clock = Clock::start();
    let mut tree = ProcessTree::of(child.id());
    let mut last_sample = Duration::ZERO;
    let mut pause = MIN_PAUSE;
    loop {
        let Usage { time, peak_mb } = usage;
        time.elapsed = clock.elapsed();
        if let Some(status) = child.try_wait()? {
            return Ok(Some(status));
        }
        if let Some(observed) = peak_resident_mb(child.id()) {
            *peak_mb = observed;
        }

        let interval = time.elapsed - last_sample;
        if interval >= SAMPLE_INTERVAL {
            last_sample = time.elapsed;
            let processes = tree.now();
            // The child is listed until it has been reaped, so only a system without `/proc` lists nothing.
            time.is_unmeasured = processes.is_empty();
            // A much longer interval means that the machine has delayed this process, and probably the child too.
            time.add_sample(&processes, interval.min(2 * SAMPLE_INTERVAL.max(pause)));
        }

        if must_stop(usage) {
            kill_group(child.id());
            let _ = child.kill();
            child.wait()?;
            return Ok(None);
        }
        pause = (clock.elapsed() / AGE_PER_PAUSE).clamp(MIN_PAUSE, MAX_PAUSE);
        #[allow(clippy::disallowed_methods, reason = "other programs run in real time")]
        std::thread::sleep(pause);
    }
}

/// Returns the highest resident memory of a running process so far, if the system reports it.
fn peak_resident_mb(process: u32) -> Option<u64> {
    read_megabytes(&format!("/proc/{process}/status"), "VmHWM:")
}

/// Returns how many processes can run at once, if each needs a core and may use `memory_mb` MB. It is at least 1.
pub fn parallelism(memory_mb: u64) -> usize {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    match read_megabytes("/proc/meminfo", "MemAvailable:") {
        Some(available_mb) => ((available_mb / memory_mb) as usize).clamp(1, cores),
        None => cores,
    }
}

/// Reads the size after `label` in a file of `/proc`.
fn read_megabytes(file: &str, label: &str) -> Option<u64> {
    let text = std::fs::read_to_string(file).ok()?;
    let line = text.lines().find(|line| line.starts_with(label))?;
    let kilobytes: u64 = line.split_whitespace().nth(1)?.parse().ok()?;
    Some(kilobytes >> 10)
}

/// Sends SIGKILL to every process in the process group `group`.
pub fn kill_group(group: u32) {
    // The standard library can kill only single processes, but the shell's portable `kill` accepts a group.
    let mut kill = Command::new("sh");
    kill.args(["-c", &format!("kill -KILL -{group}")]).stdout(Stdio::null()).stderr(Stdio::null());
    // Retry if the shell itself is killed first, by another signal to our own group (`timeout` sends one).
    while cfg!(unix) && kill.status().is_ok_and(|status| status.code().is_none()) {}
}

/// Reads `file` from the beginning, replacing invalid UTF-8.
pub fn read_from_start(file: &mut File) -> io::Result<String> {
    file.rewind()?;
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// A stopwatch that measures real time.
#[allow(clippy::disallowed_types, reason = "other programs run in real time")]
pub struct Clock(std::time::Instant);

impl Clock {
    /// Starts measuring from the current instant.
    #[allow(clippy::disallowed_types, reason = "other programs run in real time")]
    pub fn start() -> Self {
        Clock(std::time::Instant::now())
    }

    /// Returns the time since [`start`](Self::start).
    pub fn elapsed(&self) -> Duration {
        self.0.elapsed()
    }
}

/// Formats a duration for display, as in `0.8 s` or `2 min 5 s`.
pub fn format_duration(took: Duration) -> String {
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
    fn output_and_exit_status_are_captured() {
        let done = sh("echo out; echo err >&2; exit 3", 600_000);
        assert_eq!((done.stdout.as_str(), done.stderr.as_str()), ("out\n", "err\n"));
        assert_eq!(done.status.and_then(|status| status.code()), Some(3));
    }

    #[test]
    fn hung_process_is_killed_with_its_children() {
        let done = sh("sleep 600 & sleep 600", 100);
        assert!(done.status.is_none());
        assert!(done.time.elapsed < Duration::from_mins(10));
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn time_in_which_a_process_cannot_run_is_not_its_own() {
        let mut command = Command::new("sh");
        command.args(["-c", "kill -STOP $$"]);
        let limit = Duration::from_millis(500);
        let (_, done) =
            run_until(&mut command, &|Usage { time, .. }| time.total() >= limit || time.elapsed >= 2 * limit)
                .unwrap();
        assert!(done.time.total() < limit, "{:?}", done.time);
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn computing_in_a_grandchild_is_own_time() {
        let done = sh("sh -c 'while :; do :; done'; exit", 300);
        assert!(done.status.is_none() && done.time.cpu > done.time.asleep, "{:?}", done.time);
    }

    #[test]
    fn durations_are_formatted_in_seconds_or_minutes() {
        assert_eq!(format_duration(Duration::from_millis(1_234)), "1.3 s");
        assert_eq!(format_duration(Duration::from_secs(125)), "2 min 5 s");
    }
}
