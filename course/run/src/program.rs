//! Builds a lab's binary and runs one experiment with it.

use crate::cargo::Build;
use crate::lab::Lab;
use crate::subject::Subject;
use crate::workspace::{Workspace, files};
use crate::{prints, run, running};
use anyhow::{Context, Result, bail};
use simnet::WorldKind;
use simnet::lab::experiment;
use simnet::local::node::unix_us;
use simnet::text::warn;
use std::io::{self, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Output, Stdio};
use std::sync::OnceLock;

/// The environment variable that configures glibc's allocator.
const GLIBC_TUNABLES: &str = "GLIBC_TUNABLES";

/// The Cargo profile with which a lab's binary is built.
#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Profile {
    /// Shares its build artifacts with `cargo test`
    Dev,
    /// Fully optimized
    Release,
}

/// The parameters of one run of a lab's binary.
#[derive(Clone, Copy)]
pub struct Run<'a> {
    /// Where the nodes run, such as `sim` for the simulation. It is passed to the binary as `--on`.
    pub world: &'a WorldKind,
    /// The value for `--transport`, or `None` for the protocol's default.
    pub transport: Option<&'a str>,
    /// The value for `--seed`, which overrides the seed in the experiment file.
    pub seed: u64,
    /// The experiment file, or `None` for the binary's defaults.
    pub experiment: Option<&'a Path>,
    /// The values for `--exec`: commands that run on Mininet's hosts.
    pub exec: &'a [String],
    /// The flags from [`crate::kubernetes::prepare`], which are passed only in that world.
    pub kubernetes: &'a [String],
    /// Where to write the trace, relative to the workspace root, or `None` to skip tracing.
    pub trace: Option<&'a Path>,
    /// Whether the report includes the requests and faults over time, for `--timeline`.
    pub time_series: bool,
    /// Where to write the log of operations, relative to the current directory.
    pub operations: Option<&'a Path>,
    /// Whether the run is treated as a part of a study, in which a fault without an effect is only a note.
    pub is_in_study: bool,
    /// Whether to discard the handlers' prints, and to capture the binary's stderr. That is returned if the run produces no report.
    pub quiet: bool,
}

/// The result of running a lab's binary.
pub enum Ended {
    /// The binary printed a JSON report on its last line, and exited with status 0, 1 or 3. The status is 2 if
    /// the run of a system was cut short by an error, which has been printed.
    #[expect(missing_docs, reason = "the variant's comment covers the fields")]
    Reported { status: u8, line: String },
    /// The binary printed no report, and exited with status 2 (usage error) or 130 (interrupted). A quiet run
    /// returns the error message.
    #[expect(missing_docs, reason = "the variant's comment covers both fields")]
    Refused { status: u8, said: String },
}

/// Builds the lab's binary and returns its path. If `COURSE_PROGRAM` is set, that binary is used instead. A
/// lab's own tests set it because they already have the binary, and rebuilding it with a different Cargo
/// command takes minutes.
pub fn build(workspace: &Workspace, lab: &Lab, profile: Profile) -> Result<PathBuf> {
    if let Some(program) = std::env::var_os("COURSE_PROGRAM").map(PathBuf::from) {
        if !program.is_file() {
            bail!(
                "COURSE_PROGRAM is {}, which is not a file; next: unset it to build lab {}",
                program.display(),
                lab.short()
            );
        }
        return Ok(program);
    }
    let more: &[&str] = if profile == Profile::Release { &["--release"] } else { &[] };
    Build { root: &workspace.root, target: None, verbose: true }.program(lab, more)
}

impl Run<'_> {
    /// Creates the directory for the files of a system's run, and returns its path from the workspace root. Its name
    /// has the time, so that no later run reuses it, even after it has been deleted.
    fn create_directory(&self, workspace: &Workspace, subject: &dyn Subject) -> Result<PathBuf> {
        let latest = run::path(subject, self.world, None, self.seed, "logs");
        let directory = latest.with_extension(format!("{}.logs", unix_us()));
        files::create_dir(&workspace.root.join(&directory))?;

        #[cfg(unix)]
        if !self.is_in_study {
            // The link is only a convenience, and some file systems have none.
            let link = workspace.root.join(latest);
            let _ = std::fs::remove_dir_all(&link);
            let _ = std::os::unix::fs::symlink(directory.file_name().unwrap_or_default(), link);
        }
        Ok(directory)
    }

    /// Waits for `child` to exit, and passes a simulation's prints on to stderr. Also returns the line with its report.
    fn wait_for_report(&self, mut child: Child) -> io::Result<(Output, Option<String>)> {
        let stdout = BufReader::new(child.stdout.take().expect("stdout is piped"));
        // In a real world, the binary forwards its nodes' prints to stderr. Its replay only repeats them on stdout.
        let shows_prints = !self.quiet && *self.world == WorldKind::Sim;
        std::thread::scope(|scope| {
            let waiting = scope.spawn(|| child.wait_with_output());
            let report = prints::read_report(stdout, |printed| {
                if shows_prints {
                    warn(printed);
                }
            });
            Ok((waiting.join().expect("waiting does not panic")?, report?))
        })
    }

    /// Runs `program` and waits for it to exit.
    pub fn of(self, workspace: &Workspace, subject: &dyn Subject, program: &Path) -> Result<Ended> {
        let mut command = subject.command(program);
        command.current_dir(&workspace.root).args(["run", "--on", self.world.name(), "--json"]);
        command.arg("--seed").arg(self.seed.to_string());
        let is_system = subject.system_file().is_some();
        if is_system {
            command.arg("--logs").arg(self.create_directory(workspace, subject)?);
        } else if let Some(trace) = self.trace {
            files::prepare_output_path(&workspace.root.join(trace))?;
            // Git examines the whole checkout, which takes longer than a short run.
            static COMMIT: OnceLock<Option<(&str, String)>> = OnceLock::new();
            command
                .arg("--trace")
                .arg(trace)
                .envs(COMMIT.get_or_init(|| workspace.commit_variable()).clone());
        }
        // Pass this process's ID, so that the lab's binary can exit when `cargo course` dies.
        command.env("COURSE_TOOL", std::process::id().to_string());
        if *self.world == WorldKind::Sim && std::env::var_os(GLIBC_TUNABLES).is_none() {
            // Huge pages make a simulation with thousands of nodes about 10% faster.
            command.env(GLIBC_TUNABLES, "glibc.malloc.hugetlb=1");
        }
        if let Some(transport) = self.transport {
            command.args(["--transport", transport]);
        }
        if self.time_series {
            command.arg("--time-series");
        }
        if let Some(path) = self.operations {
            command.arg("--operations").arg(std::path::absolute(path)?);
        }
        command.env("COURSE_STUDY", self.is_in_study.to_string());
        for line in self.exec {
            command.args(["--exec", line]);
        }

        if *self.world == WorldKind::Kubernetes {
            command.args(self.kubernetes);
        }

        let mut json = tempfile::Builder::new().suffix(".json").tempfile()?;
        if let Some(file) = self.experiment {
            let mut experiment: serde_json::Map<String, serde_json::Value> = experiment::read(file)?;
            // The seed is passed with `--seed`.
            experiment.remove("seed");
            serde_json::to_writer(&mut json, &experiment)?;
            json.flush()?;
            command.arg("--experiment").arg(json.path());
            // The binary runs in the workspace root, so a root-relative path keeps its error messages short.
            let file = std::path::absolute(file)?;
            command.env(experiment::USERS_FILE, file.trim_prefix(&workspace.root));
        }

        command.stderr(if self.quiet { Stdio::piped() } else { Stdio::inherit() });
        command.stdin(Stdio::null()).stdout(Stdio::piped());
        let wait = |child: Child| {
            let (done, report) = self.wait_for_report(child)?;
            if !matches!(done.status.code(), Some(0..=3)) && !done.stderr.is_empty() {
                warn(String::from_utf8_lossy(&done.stderr).trim_end());
            }
            Ok((done, report))
        };
        let done = if *self.world == WorldKind::Kubernetes || is_system {
            // After Ctrl-C, the prompt must not return before the pods or programs are gone.
            running::with_cleanup(&mut command, wait)
        } else {
            command.spawn().and_then(wait)
        };
        let (done, report) = done.with_context(|| format!("cannot start {}", program.display()))?;
        let said = String::from_utf8_lossy(&done.stderr).into_owned();

        let status = match done.status.code() {
            Some(2) if is_system && report.is_some() => {
                if self.quiet {
                    warn(format_args!("\n{}", said.trim_end()));
                }
                2
            }
            Some(2) => {
                // The binary has already written the usage error to stderr.
                return Ok(Ended::Refused { status: 2, said });
            }
            Some(code @ (0 | 1 | 3)) => code as u8,
            // The binary was interrupted by a signal, and has already reported that.
            Some(130) => return Ok(Ended::Refused { status: 130, said }),
            // A Rust program exits with status 101 when it panics.
            Some(101) => bail!(
                "the binary of lab {} panicked; see its output above; next: cargo course test {}",
                subject.name(),
                subject.argument()
            ),
            _ => bail!(
                "the binary of lab {} ended with {}, expected status 0, 1, 2 or 3; see its output above",
                subject.name(),
                done.status
            ),
        };
        let Some(line) = &report else {
            bail!(
                "the binary of lab {} printed nothing, expected a JSON object on its last line",
                subject.name()
            );
        };
        Ok(Ended::Reported { status, line: subject.complete_report(line)? })
    }
}
