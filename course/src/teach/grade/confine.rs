//! Runs an untrusted program: limits the files it can see and the resources it can use, and reports how it ended.
//!
//! The tool starts itself twice (`inside.rs`): the outer process makes the namespaces and watches the limits, the inner one makes the file system and
//! starts the program. Both belong to the tool, so the program cannot forge the report of its end. [`Isolation`] describes the alternative where no
//! namespaces can be made.

use crate::limits::Clock;
use crate::workspace::files;
use anyhow::{Context, Result, bail};
use serde::{Deserialize, Serialize};
use std::fs;
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The first argument that makes the tool the outer process.
pub const OUTER: &str = "confined-outer";

/// The first argument that makes the tool the inner process.
pub const INNER: &str = "confined-inner";

/// The first argument that makes the tool only test whether namespaces can be made.
pub const PROBE: &str = "confined-probe";

/// The isolation of untrusted programs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Isolation {
    /// Namespaces that the tool makes for each program.
    Namespaces,
    /// The container in which the tool runs as root. In it, programs run as a user without rights, and tests see one folder
    /// as their whole file system. They share the container's network.
    Container,
}

impl Isolation {
    /// Namespaces where they can be made; else the container, when the instructor allows it.
    pub fn find(container_allowed: bool) -> Result<Self> {
        let probe = Command::new(ITSELF).arg(PROBE).env_clear().output();
        let probe = probe.context("the tool cannot start itself")?;
        let refusal = String::from_utf8_lossy(&probe.stderr);
        match (probe.status.success(), super::is_root()) {
            (true, _) => Ok(Isolation::Namespaces),
            (false, true) if container_allowed => Ok(Isolation::Container),
            (false, true) => bail!(
                "{}; next: in a container that grades one submission and is thrown away, as Gradescope's, add --in-container; in any \
                 other, start the container with --privileged",
                refusal.trim()
            ),
            (false, false) => bail!(
                "{}; next: grade as root, or allow them: sysctl kernel.apparmor_restrict_unprivileged_userns=0",
                refusal.trim()
            ),
        }
    }
}

/// A part of this machine's files that a confined program can reach.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Mount {
    /// The file or folder here.
    pub from: PathBuf,
    /// Its path for the program.
    pub to: PathBuf,
    /// Whether the program may write there.
    pub writable: bool,
}

/// The resources that a confined program may use.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Limits {
    /// Time by the wall clock.
    pub wall_ms: u64,
    /// Processor time, all processes together.
    pub cpu_ms: u64,
    /// Memory in use, all processes together.
    pub memory_mb: u64,
    /// Address space of one process.
    pub address_space_mb: u64,
    /// Processes and threads.
    pub tasks: u64,
    /// The longest file.
    pub file_mb: u64,
    /// All files in folders of its own together.
    pub scratch_mb: u64,
}

/// A program to run and its surroundings.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Confined {
    /// The program, by its path in the file system that it sees.
    pub program: PathBuf,
    /// Its arguments.
    pub arguments: Vec<String>,
    /// All of its environment, but for `HOME` and `TMPDIR`: both are `/tmp`.
    pub variables: Vec<(String, String)>,
    /// The folder that it starts in.
    pub folder: PathBuf,
    /// Its isolation.
    pub isolation: Isolation,
    /// Files of this machine. All else is absent.
    pub mounts: Vec<Mount>,
    /// Empty folders of its own, gone when it ends. Nothing in them can be run.
    pub scratch: Vec<PathBuf>,
    /// Whether it sees its processes in `/proc`. There a process can write to its own memory. Behind [`Isolation::Container`] such a
    /// program sees the container's files, too, as far as its user may read them.
    pub processes: bool,
    /// The resources that it may use.
    pub limits: Limits,
    /// A folder of the tool's, on which the file system is put together.
    pub root: PathBuf,
    /// The user that it runs as, when the tool runs as root.
    pub user: Option<u32>,
}

/// How a confined program ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum End {
    /// By itself, with this exit status.
    Exited(i32),
    /// By this signal.
    Signalled(i32),
    /// Its time by the wall clock was up.
    OutOfTime,
    /// Its processor time was up.
    OutOfCpu,
    /// It used more memory than it may.
    OutOfMemory,
}

/// The outer process' report on a program that has ended.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Report {
    /// How it ended.
    pub end: End,
    /// The processor time that it took.
    pub cpu_ms: u64,
}

/// The result of a confined program.
#[derive(Clone, Debug)]
pub struct Ended {
    /// How it ended.
    pub end: End,
    /// The processor time that it took.
    pub cpu_ms: u64,
    /// The time that it took by the wall clock.
    pub wall_ms: u64,
    /// Its standard output and standard error, in the order of writing: the first [`FIRST`] and the last [`LAST`] bytes.
    pub output: Vec<u8>,
    /// How many bytes it wrote there.
    pub written: u64,
}

/// How much is kept of the beginning of a program's output. The first errors of the compiler stand there.
const FIRST: usize = 4 << 20;

/// How much is kept of its end, which says how a test ended.
const LAST: usize = 1 << 20;

/// Reads an output to its end. However much a program prints, it is not stopped for that.
fn drain(mut from: impl Read) -> io::Result<(Vec<u8>, u64)> {
    let mut first = Vec::new();
    let mut written = (&mut from).take(FIRST as u64).read_to_end(&mut first)? as u64;
    let (mut last, mut next) = (Vec::new(), vec![0; 64 << 10]);
    loop {
        let read = from.read(&mut next)?;
        if read == 0 {
            break;
        }
        written += read as u64;
        last.extend_from_slice(&next[..read]);
        if last.len() > 2 * LAST {
            last.drain(..last.len() - LAST);
        }
    }
    if written > (first.len() + last.len()) as u64 {
        first.extend_from_slice(b"\n(some output is left out here)\n");
    }
    first.append(&mut last);
    Ok((first, written))
}

/// The file, beside the root, for the inner process' report of how the program ended.
pub fn report_path(root: &Path) -> PathBuf {
    root.with_extension("report")
}

/// The program of the tool itself, even when a newer build has replaced it since.
const ITSELF: &str = "/proc/self/exe";

impl Confined {
    /// Runs it. `secret` is written to its standard input, which is a pipe: once read, the secret is gone.
    pub fn run(&self, secret: Option<&str>) -> Result<Ended> {
        files::make(&self.root)?;
        let report = report_path(&self.root);
        files::write(&report, "")?;
        let (output, writer) = io::pipe()?;
        let clock = Clock::start();
        // The command holds the writing ends until it is dropped, at the end of this statement.
        let mut child = Command::new(ITSELF)
            .arg(OUTER)
            .arg(serde_json::to_string(self)?)
            .env_clear()
            .stdin(if secret.is_some() { Stdio::piped() } else { Stdio::null() })
            .stdout(writer.try_clone()?)
            .stderr(writer)
            .spawn()
            .context("the tool cannot start itself")?;
        if let (Some(mut input), Some(secret)) = (child.stdin.take(), secret) {
            // A program that ended at once reads no input; how it ended explains more than the broken pipe.
            let _ = input.write_all(secret.as_bytes());
        }
        // It ends when all processes have: none outlives the tool's own part.
        let (output, written) = drain(output)?;
        let status = child.wait()?;
        let wall_ms = u64::try_from(clock.elapsed().as_millis()).unwrap_or(u64::MAX);
        match serde_json::from_str(&fs::read_to_string(&report)?) {
            Ok(Report { end, cpu_ms }) if status.success() => {
                Ok(Ended { end, cpu_ms, wall_ms, output, written })
            }
            _ => bail!(
                "a program could not be confined ({status}): {}",
                String::from_utf8_lossy(&output).trim()
            ),
        }
    }
}

impl End {
    /// How it ended, in words.
    pub fn in_words(&self, limits: &Limits) -> String {
        let seconds = |ms: u64| ms.div_ceil(1_000);
        match self {
            End::Exited(code) => format!("it ended by itself with exit status {code}"),
            // The kernel's limit of the length of files.
            End::Signalled(25) => {
                format!("it wrote more than {} MB into one file", limits.file_mb)
            }
            End::Signalled(9) => {
                "it was killed (signal 9), as the kernel does when memory runs out".to_owned()
            }
            End::Signalled(6) => "it aborted itself (signal 6)".to_owned(),
            End::Signalled(11) => "it touched memory that it does not have (signal 11)".to_owned(),
            End::Signalled(signal) => format!("signal {signal} ended it"),
            End::OutOfTime => format!("it had not ended after {} s", seconds(limits.wall_ms)),
            End::OutOfCpu => format!("it used more than {} s of processor time", seconds(limits.cpu_ms)),
            End::OutOfMemory => format!("it used more than {} MB of memory", limits.memory_mb),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn end_of_a_long_output_is_kept() {
        let said = |before: usize| [vec![b'a'; before], b"the end".to_vec()].concat();
        assert_eq!(drain(&said(9)[..]).unwrap(), (said(9), 16));
        let much = FIRST + 5 * LAST;
        let (kept, written) = drain(&said(much)[..]).unwrap();
        assert_eq!(written, much as u64 + 7);
        assert!(kept.ends_with(b"the end") && kept.len() < FIRST + 3 * LAST, "{}", kept.len());
    }
}
