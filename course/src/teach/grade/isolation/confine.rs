//! Runs an untrusted program in a sandbox that limits its files and resources, and reports how it terminated.
//!
//! The tool re-executes itself twice (see `sandbox.rs`). The outer process creates the namespaces and
//! enforces the limits, and the inner process builds the file system and starts the program. Both run the
//! tool's own code, so the program cannot forge the report. [`Isolation`] describes the fallback for hosts
//! without namespaces.

use super::fault;
use anyhow::{Context, Result, bail};
use course_run::limits::Clock;
use course_run::show;
use course_run::workspace::files;
use serde::{Deserialize, Serialize};
use std::fs;
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The first argument that makes this binary act as the sandbox's outer process, which creates the namespaces
/// and enforces the limits.
pub const OUTER: &str = "confined-outer";

/// The first argument that makes this binary act as the sandbox's inner process, which builds the file system
/// and starts the untrusted program.
#[cfg(target_os = "linux")]
pub const INNER: &str = "confined-inner";

/// The first argument with which the tool only tests whether it can create namespaces.
pub const PROBE: &str = "confined-probe";

/// The mechanism that isolates untrusted programs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Isolation {
    /// Each program runs in new Linux namespaces.
    Namespaces,
    /// The tool runs as root in a container, and relies on that container. Programs run as an unprivileged
    /// user, and tests run in a chroot. They share the container's network.
    Container,
}

/// The advice on grading as root. A plain `sudo` does not find the Rust that rustup has installed for a user.
pub const RUN_AS_ROOT: &str = "run this command as root with `sudo --preserve-env=HOME,CARGO_HOME,RUSTUP_HOME env \"PATH=$PATH\" cargo course …`";

impl Isolation {
    /// Chooses namespaces if they are available, and otherwise the container if the instructor has allowed
    /// that.
    pub fn find(container_allowed: bool) -> Result<Self> {
        let probe = Command::new(CURRENT_EXE).arg(PROBE).env_clear().output();
        let probe = probe.context("cannot re-execute the tool")?;
        let reason = String::from_utf8_lossy(&probe.stderr);
        match (probe.status.success(), is_root()) {
            (true, _) => Ok(Isolation::Namespaces),
            (false, true) if container_allowed => Ok(Isolation::Container),
            (false, true) => bail!(
                "{}; next: in a disposable container that grades one submission, such as Gradescope's, add --in-container; otherwise, start the container with --privileged",
                reason.trim()
            ),
            (false, false) => bail!(
                "{}; next: {RUN_AS_ROOT}, or on Ubuntu allow user namespaces with `sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0`",
                reason.trim()
            ),
        }
    }
}

/// A host file or directory that is visible in the sandbox.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Mount {
    /// The path on the host.
    pub from: PathBuf,
    /// The path inside the sandbox.
    pub to: PathBuf,
    /// Whether the program may modify the mounted files.
    pub writable: bool,
}

impl Mount {
    /// Makes the host's `path` visible under the same name.
    pub fn read_only(path: &Path) -> Self {
        Mount { from: path.into(), to: path.into(), writable: false }
    }
}

/// The value of `PATH` in a sandbox that has the [`system_mounts`].
pub const SYSTEM_PATH: &str = "/usr/local/bin:/usr/bin:/bin";

/// Returns the mounts of the system's programs and libraries.
pub fn system_mounts() -> Vec<Mount> {
    let paths = ["/usr", "/bin", "/lib", "/lib64", "/etc/ld.so.cache", "/etc/alternatives"].map(Path::new);
    paths.into_iter().filter(|path| path.symlink_metadata().is_ok()).map(Mount::read_only).collect()
}

/// The resource limits of a sandboxed program.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Limits {
    /// The maximum wall-clock time, not counting the time for which the machine delays the program.
    pub wall_ms: u64,
    /// The maximum CPU time, summed over all processes.
    pub cpu_ms: u64,
    /// The maximum resident memory, summed over all processes.
    pub memory_mb: u64,
    /// The maximum address space of each process.
    pub address_space_mb: u64,
    /// The maximum number of processes and threads.
    pub tasks: u64,
    /// The maximum size of each file that the program writes.
    pub file_mb: u64,
    /// The capacity of each scratch directory.
    pub scratch_mb: u64,
}

/// A program to run, and the sandbox to run it in.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Confined {
    /// The path of the executable inside the sandbox.
    pub program: PathBuf,
    /// The command-line arguments, without the program's name.
    pub arguments: Vec<String>,
    /// The complete environment, apart from `HOME` and `TMPDIR`, which are both `/tmp`.
    pub variables: Vec<(String, String)>,
    /// The working directory inside the sandbox.
    pub folder: PathBuf,
    /// Whether to use namespaces or to rely on the enclosing container.
    pub isolation: Isolation,
    /// The only host files that the program can see.
    pub mounts: Vec<Mount>,
    /// Private, initially empty directories that are discarded afterwards. With namespaces, they are mounted
    /// `noexec`.
    pub scratch: Vec<PathBuf>,
    /// Whether `/proc` is available. Through it, a process can write to its own memory. With
    /// [`Isolation::Container`], this also exposes every file in the container that the program's user can
    /// read.
    pub processes: bool,
    /// The limits at which the program is stopped.
    pub limits: Limits,
    /// The host directory in which the sandbox's root file system is assembled.
    pub root: PathBuf,
    /// The user ID to run as, if the tool runs as root.
    pub user: Option<u32>,
}

/// How a sandboxed program terminated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Termination {
    /// The program exited with this status.
    Exited(i32),
    /// The program was killed by this signal.
    Signalled(i32),
    /// The program exceeded its wall-clock time limit.
    OutOfTime,
    /// The program exceeded its CPU time limit.
    OutOfCpu,
    /// The program exceeded its memory limit.
    OutOfMemory,
}

/// How the sandboxed program ended and how much CPU time it used, as reported by the supervising (outer)
/// process.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Report {
    /// The exit status, signal or exceeded limit.
    pub end: Termination,
    /// The CPU time of the program and all its descendants.
    pub cpu_ms: u64,
    /// The wall-clock time during which the program computed or slept.
    pub own_ms: u64,
    /// What the samples of the program's processes have shown.
    pub observed: Observed,
}

/// What the supervising process has seen in its periodic samples of a program's processes.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct Observed {
    /// The highest resident memory.
    pub peak_mb: u64,
    /// Whether the program had a child process.
    pub had_children: bool,
    /// Whether a signal or a debugger had suspended one of its processes.
    pub was_suspended: bool,
}

/// The outcome and output of a sandboxed program.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// The exit status, signal or exceeded limit.
    pub end: Termination,
    /// The CPU time of the program and all its descendants.
    pub cpu_ms: u64,
    /// The wall-clock time, including the setup of the sandbox.
    pub wall_ms: u64,
    /// The part of `wall_ms` during which the program computed or slept. The rest is due to the machine.
    pub own_ms: u64,
    /// What the samples of the program's processes have shown.
    pub observed: Observed,
    /// Interleaved stdout and stderr. Long output is reduced to the first [`OUTPUT_HEAD_BYTES`] and at least
    /// the last [`OUTPUT_TAIL_BYTES`] bytes.
    pub output: Vec<u8>,
    /// The total size of the output in bytes, before truncation.
    pub written: u64,
}

impl Outcome {
    /// Whether something outside the sandbox may have caused a failure without leaving evidence. Only its parent learns
    /// how a child process has ended, and a crash signal can also come from another process.
    pub fn may_be_disturbed(&self) -> bool {
        match self.end {
            Termination::OutOfMemory => false,
            Termination::Signalled(_) => true,
            _ => self.observed.had_children || self.observed.was_suspended,
        }
    }

    /// Whether the program has timed out after sleeping for longer than it has computed.
    pub fn has_stalled(&self) -> bool {
        self.end == Termination::OutOfTime && self.own_ms > 2 * self.cpu_ms
    }
}

/// The number of bytes kept from the start of the output, which has the compiler's first errors.
const OUTPUT_HEAD_BYTES: usize = 4 << 20;

/// The number of bytes kept from the end of the output, which has a test's result.
const OUTPUT_TAIL_BYTES: usize = 1 << 20;

/// Reads `from` to its end, and returns the truncated output and the total size. A program is never stopped
/// for printing too much.
fn drain(mut from: impl Read) -> io::Result<(Vec<u8>, u64)> {
    let mut first = Vec::new();
    let mut written = (&mut from).take(OUTPUT_HEAD_BYTES as u64).read_to_end(&mut first)? as u64;
    let mut last = Vec::new();
    let mut next = vec![0; 64 << 10];
    loop {
        let read = from.read(&mut next)?;
        if read == 0 {
            break;
        }
        written += read as u64;
        last.extend_from_slice(&next[..read]);
        if last.len() > 2 * OUTPUT_TAIL_BYTES {
            last.drain(..last.len() - OUTPUT_TAIL_BYTES);
        }
    }
    if written > (first.len() + last.len()) as u64 {
        first.extend_from_slice(b"\n(output truncated)\n");
    }
    first.append(&mut last);
    Ok((first, written))
}

/// Returns the file, next to `root`, through which the helper processes report how the program terminated.
pub fn report_path(root: &Path) -> PathBuf {
    root.with_extension("report")
}

/// The running executable, which stays valid even if a newer build has replaced the file.
const CURRENT_EXE: &str = "/proc/self/exe";

impl Confined {
    /// Runs the program to completion. `secret` is sent to its stdin through a pipe, so it can be read only
    /// once.
    ///
    /// Fails if the machine, and not the program, may have caused the way in which the program ended.
    pub fn run(&self, secret: Option<&str>) -> Result<Outcome> {
        let kills_before = fault::out_of_memory_kills();
        let outcome = self.supervise(secret)?;
        match outcome.end {
            Termination::Signalled(signal) if fault::is_outside_signal(signal) => {
                bail!("{}", outcome.end.describe(&self.limits))
            }
            // The kernel may have killed a child, such as the linker or a node, which makes its parent fail or hang.
            Termination::Exited(1..) | Termination::Signalled(_) | Termination::OutOfTime
                if fault::out_of_memory_kills() != kills_before =>
            {
                bail!("the machine ran out of memory")
            }
            _ => Ok(outcome),
        }
    }

    fn supervise(&self, secret: Option<&str>) -> Result<Outcome> {
        files::create_dir(&self.root)?;
        let report = report_path(&self.root);
        files::write(&report, "")?;
        let (output, writer) = io::pipe()?;
        let clock = Clock::start();
        // The `Command` holds the pipe's write ends until it is dropped at the end of this statement.
        let mut child = Command::new(CURRENT_EXE)
            .arg(OUTER)
            .arg(serde_json::to_string(self)?)
            .env_clear()
            .stdin(if secret.is_some() { Stdio::piped() } else { Stdio::null() })
            .stdout(writer.try_clone()?)
            .stderr(writer)
            .spawn()
            .context("cannot re-execute the tool")?;
        if let (Some(mut input), Some(secret)) = (child.stdin.take(), secret) {
            // Ignore a broken pipe. If the program exited before reading, its exit status explains more.
            let _ = input.write_all(secret.as_bytes());
        }
        // This read cannot block forever: the pipe closes once all sandboxed processes have exited, and none
        // of them outlives the supervising (outer) process.
        let (output, written) = drain(output)?;
        let status = child.wait()?;
        let wall_ms = u64::try_from(clock.elapsed().as_millis()).unwrap_or(u64::MAX);
        match serde_json::from_str(&fs::read_to_string(&report)?) {
            Ok(Report { end, cpu_ms, own_ms, observed }) if status.success() => {
                Ok(Outcome { end, cpu_ms, wall_ms, own_ms, observed, output, written })
            }
            // The errors of the two helper processes follow the output of the program.
            _ if status.code().is_some() => {
                bail!("the sandbox failed: {}", show::tail(String::from_utf8_lossy(&output).trim(), 2))
            }
            _ => bail!("the sandbox was killed ({status})"),
        }
    }
}

impl Termination {
    /// Describes the termination for a student, including the limit that was exceeded.
    pub fn describe(&self, limits: &Limits) -> String {
        let seconds = |ms: u64| ms.div_ceil(1_000);
        match self {
            Termination::Exited(code) => format!("exited with status {code}"),
            // SIGXFSZ: the file size limit was exceeded.
            Termination::Signalled(25) => {
                format!("wrote more than {} MB to one file", limits.file_mb)
            }
            Termination::Signalled(9) => {
                "killed by SIGKILL, possibly because the machine ran out of memory".to_owned()
            }
            Termination::Signalled(6) => "aborted (SIGABRT)".to_owned(),
            Termination::Signalled(11) => "segmentation fault (SIGSEGV)".to_owned(),
            Termination::Signalled(signal) => format!("killed by signal {signal}"),
            Termination::OutOfTime => format!("timed out after {} s", seconds(limits.wall_ms)),
            Termination::OutOfCpu => format!("used more than {} s of CPU time", seconds(limits.cpu_ms)),
            Termination::OutOfMemory => format!("used more than {} MB of memory", limits.memory_mb),
        }
    }
}

/// Whether the effective user is root. Always false on platforms other than Unix.
pub(crate) fn is_root() -> bool {
    cfg_select! {
        unix => rustix::process::geteuid().is_root(),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcome(end: Termination, cpu_ms: u64, observed: Observed) -> Outcome {
        Outcome { end, cpu_ms, wall_ms: 1_000, own_ms: 1_000, observed, output: Vec::new(), written: 0 }
    }

    #[test]
    fn only_a_failure_that_may_have_an_outside_cause_needs_a_second_run() {
        let alone = Observed::default();
        let with_children = Observed { had_children: true, ..alone };
        let suspended = Observed { was_suspended: true, ..alone };
        for (end, observed, expected) in [
            (Termination::Exited(101), alone, false),
            (Termination::OutOfTime, alone, false),
            (Termination::OutOfMemory, with_children, false),
            (Termination::Exited(101), suspended, true),
            (Termination::OutOfCpu, with_children, true),
            (Termination::Signalled(6), alone, true),
        ] {
            let outcome = outcome(end, 0, observed);
            assert_eq!(outcome.may_be_disturbed(), expected, "{outcome:?}");
        }
    }

    #[test]
    fn a_program_that_computes_until_its_time_limit_has_not_stalled() {
        assert!(!outcome(Termination::OutOfTime, 990, Observed::default()).has_stalled());
        assert!(outcome(Termination::OutOfTime, 20, Observed::default()).has_stalled());
    }

    #[test]
    fn end_of_a_long_output_is_kept() {
        let output_of = |before: usize| [vec![b'a'; before], b"the end".to_vec()].concat();
        assert_eq!(drain(&output_of(9)[..]).unwrap(), (output_of(9), 16));
        let large = OUTPUT_HEAD_BYTES + 5 * OUTPUT_TAIL_BYTES;
        let (kept, written) = drain(&output_of(large)[..]).unwrap();
        assert_eq!(written, large as u64 + 7);
        assert!(
            kept.ends_with(b"the end") && kept.len() < OUTPUT_HEAD_BYTES + 3 * OUTPUT_TAIL_BYTES,
            "{}",
            kept.len()
        );
    }
}
