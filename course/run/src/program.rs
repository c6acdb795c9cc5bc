//! A lab's program: builds it, and runs one experiment to its end.

use crate::cargo::Build;
use crate::lab::Lab;
use crate::outcome;
use crate::show;
use crate::workspace::{Workspace, files};
use anyhow::{Context, Result, bail};
use simnet::lab::experiment;
use simnet::text::warn;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The variable for the settings of the system's allocator.
const ALLOCATOR: &str = "GLIBC_TUNABLES";

/// How a program is built.
#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Profile {
    /// As `cargo test` does.
    Dev,
    /// Optimised.
    Release,
}

/// One run of a lab's program.
#[derive(Clone, Copy)]
pub struct Run<'a> {
    /// The world.
    pub world: &'a str,
    /// The transport, where one was requested.
    pub transport: Option<&'a str>,
    /// The seed.
    pub seed: u64,
    /// The experiment file.
    pub experiment: Option<&'a Path>,
    /// The path for the trace, from the workspace's root, where one is wanted.
    pub trace: Option<&'a Path>,
    /// Whether to keep what the program says on standard error. Then it is shown only when the run cannot be reported.
    pub quiet: bool,
}

/// How it ended.
pub enum Ended {
    /// With the report on the last line. The status is 0, 1 or 3.
    #[expect(missing_docs, reason = "the line above explains both")]
    Reported { status: u8, line: String },
    /// Without one, after an error message, which a quiet run returns. The status is 2 for wrong use and 130 for a signal.
    #[expect(missing_docs, reason = "the line above explains both")]
    Refused { status: u8, said: String },
}

/// The lab's program: built now, or built already and named by `COURSE_PROGRAM`. A lab's own test has the program, and another build by another
/// command takes minutes.
pub fn build(workspace: &Workspace, lab: &Lab, profile: Profile) -> Result<PathBuf> {
    if let Some(program) = std::env::var_os("COURSE_PROGRAM").map(PathBuf::from) {
        if !program.is_file() {
            bail!(
                "COURSE_PROGRAM names {}, expected a program that is built; leave it out to have lab {} built",
                program.display(),
                lab.short()
            );
        }
        return Ok(program);
    }
    let more: &[&str] = if profile == Profile::Release { &["--release"] } else { &[] };
    Build { root: &workspace.root, target: None, talk: true }.program(lab, more)
}

impl Run<'_> {
    /// Runs the program, and waits for its end.
    pub fn of(self, workspace: &Workspace, lab: &Lab, program: &Path) -> Result<Ended> {
        let mut command = Command::new(program);
        command.current_dir(&workspace.root).args(["run", "--on", self.world, "--json"]);
        command.arg("--seed").arg(self.seed.to_string());
        if let Some(trace) = self.trace {
            files::make_room(&workspace.root.join(trace))?;
            command.arg("--trace").arg(trace).envs(workspace.commit_variable());
        }
        // It ends with this process.
        command.env("COURSE_TOOL", std::process::id().to_string());
        if self.world == "sim" && std::env::var_os(ALLOCATOR).is_none() {
            // A network of thousands of nodes is simulated a tenth faster in large pages of memory.
            command.env(ALLOCATOR, "glibc.malloc.hugetlb=1");
        }
        if let Some(transport) = self.transport {
            command.args(["--transport", transport]);
        }
        let mut json = tempfile::Builder::new().suffix(".json").tempfile()?;
        if let Some(file) = self.experiment {
            let mut experiment: serde_json::Map<String, serde_json::Value> = experiment::read(file)?;
            // `--seed` has it.
            experiment.remove("seed");
            serde_json::to_writer(&mut json, &experiment)?;
            json.flush()?;
            command.arg("--experiment").arg(json.path());
            // The program runs at the root, and names the file as the user did where it can.
            let file = std::path::absolute(file)?;
            command.env(experiment::USERS_FILE, file.strip_prefix(&workspace.root).unwrap_or(&file));
        }
        command.stderr(if self.quiet { Stdio::piped() } else { Stdio::inherit() });
        let done = command.output().with_context(|| format!("{} could not be started", program.display()))?;
        let stdout = String::from_utf8_lossy(&done.stdout);
        let said = String::from_utf8_lossy(&done.stderr).into_owned();
        if !matches!(done.status.code(), Some(0..=3)) && !said.is_empty() {
            warn(said.trim_end());
        }
        let status = match done.status.code() {
            Some(2) => {
                // It has reported the wrong use on standard error.
                show::out(&stdout);
                return Ok(Ended::Refused { status: 2, said });
            }
            Some(code @ (0 | 1 | 3)) => code as u8,
            // A signal has ended it, which it has reported.
            Some(130) => return Ok(Ended::Refused { status: 130, said }),
            // The status of a Rust program that panicked.
            Some(101) => bail!(
                "the program of lab {} panicked; what it said stands above. Where it is `not yet implemented: Part …`, that is to \
                 be written first; next: cargo course test {}",
                lab.folder.name,
                lab.short()
            ),
            _ => bail!(
                "the program of lab {} ended with {}, expected a status of 0, 1, 2 or 3; what it said stands above",
                lab.folder.name,
                done.status
            ),
        };
        let Some(line) = outcome::line(&stdout) else {
            bail!(
                "the program of lab {} printed nothing, expected a JSON object on its last line",
                lab.folder.name
            );
        };
        Ok(Ended::Reported { status, line: line.to_owned() })
    }
}
